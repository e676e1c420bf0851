//! Prints the report of a search.

use std::path::Path;

use splitbrain_checker::consistency::SHOW_ANY_SCRIPT;
use splitbrain_core::base::{ShellCommand, ToolError, Verdict, counted, shell_word};
use splitbrain_explore::{ReportedSchedule, SearchReport};
use splitbrain_golden::{BUILT_IN, has_project_system};

use crate::arguments::{ReportFormat, WarningOptions};
use crate::shared::output::{print, prose};
use crate::shared::verdicts::final_verdict;

/// Prints the result of a search.
pub fn print_report(report: &SearchReport, format: ReportFormat) -> Result<Verdict, ToolError> {
    match format {
        ReportFormat::Human => print(text_of(report)),
        ReportFormat::Json => print(serde_json::to_string(report).expect("texts and numbers") + "\n"),
    }
}

/// Returns the final verdict of a search.
pub fn verdict_of(report: &SearchReport, options: WarningOptions) -> Verdict {
    final_verdict(&report.findings(), None, options.policy())
}

fn text_of(report: &SearchReport) -> String {
    let time = report.time.as_deref();
    let with_seed = |found: &ReportedSchedule| {
        // A group of crash points lists its seeds itself.
        let label = if report.points.is_some() { String::new() } else { format!("seed {}: ", found.seed) };
        text_of_finding(&label, found, time)
    };
    let mut text: String = report.found.iter().map(with_seed).collect();
    if report.broken_without_faults && !report.found.is_empty() {
        text += &prose("failed: the script fails without any fault, so nothing was searched; fix this first\n");
    }
    if !report.found_later.is_empty() {
        text.push_str("Shards that kept searching found more failures:\n\n");
        text.extend(report.found_later.iter().map(with_seed));
    }
    text + &verdict_in_words(report) + &statistics(report)
}

/// Returns the verdict, unless findings are the verdict, and what qualifies it.
fn verdict_in_words(report: &SearchReport) -> String {
    let mut text = String::new();
    if report.verdict() == Verdict::Passed {
        let new = if report.accepted.iter().any(|failure| !failure.seeds.is_empty()) { " new" } else { "" };
        let extent = match &report.points {
            Some(points) => format!("at {}", counted(points.tested, "crash point")),
            None => format!("in {}", counted(report.schedules, "schedule")),
        };
        text += &format!("no{new} failure found {extent}\n");
        for group in report.untried_groups() {
            text += &prose(&format!("not tried: {group}\n"));
        }
    }
    if let Some(reason) = report.undecided {
        text += &prose(&format!("undecided: {reason}\n"));
    }
    text.extend(report.accepted.iter().map(|failure| format!("{failure}\n")));
    text.extend(report.early_shards().map(|shard| shard + "\n"));
    for gap in &report.gaps {
        text += &prose(&format!("{gap}\n"));
    }
    if let Some(grounds) = report.grounds() {
        text += &format!("evidence: {grounds}\n");
    }
    text
}

fn statistics(report: &SearchReport) -> String {
    if let Some(points) = &report.points {
        return points.to_string();
    }
    let SearchReport { schedules, states, digest, .. } = report;
    let tally = match &report.tried {
        Some(tally) if *schedules > 0 => format!("\n{tally}\n"),
        _ => String::new(),
    };
    let is_early = *schedules < report.seeds() && report.found.len() < report.findings;
    let of_all = if is_early { format!(" of {}", report.seeds()) } else { String::new() };
    let found = report.found.len() + report.found_later.len();
    format!("{tally}schedules: {schedules}{of_all}, found: {found}, states: {states}\ndigest: {digest}\n")
}

/// Returns `label` and what is wrong, the script that shows it, and the commands that repeat it. `time` is the value
/// of `--time` for these.
pub fn text_of_finding(label: &str, found: &ReportedSchedule, time: Option<&str>) -> String {
    let Some(path) = &found.saved else { return description(label, &found.text, found) };
    let is_built_in = !found.script.lines().any(|line| line.starts_with("run "));
    let system = (is_built_in && has_project_system()).then_some(BUILT_IN);
    let show = ShellCommand::new("master show")
        .optional("--system", system)
        .optional("--plant", found.plant)
        .optional("--time", time)
        .path(path);
    // The evidence of an impossible response names the command that shows what led to it.
    let evidence = found.text.replace(&format!("{SHOW_ANY_SCRIPT} --why "), &format!("{show} --why "));
    let mut text = description(label, &evidence, found);
    if let Some(id) = &found.id {
        text += &format!("id: {id}\n");
    }
    text += &format!("saved: {}\n", shell_word(path));
    // `master` runs the correct servers, which pass the script of a planted bug.
    if found.plant.is_none() {
        text += &format!(
            "repeat: {}\n",
            ShellCommand::new("master -v").optional("--system", system).optional("--time", time).script(path)
        );
    }
    if found.is_debuggable {
        text += &format!("debug: {}\n", ShellCommand::new("master debug").path(path));
    }
    text + &format!("show: {show}\n\n")
}

/// Returns the evidence of a finding, its script, and the notes on that script.
fn description(label: &str, evidence: &str, found: &ReportedSchedule) -> String {
    let mut notes = String::new();
    if let Some(count) = found.repeated {
        notes += &format!("The script failed in {count}; results vary because it runs in real time.\n");
    }
    if let Some(harshest) = found.needs.kinds.last() {
        notes += &format!("faults: {}\n", found.needs.kinds.join(", "));
        notes.extend(found.needs.without.iter().map(|option| format!("to leave out {harshest}: {option}\n")));
    }
    let heading = prose(&format!("{label}{evidence}"));
    format!("{heading}\n\n{}\n{}", found.script, prose(&notes))
}

/// Returns an error if the directory for found scripts is a file.
pub fn check_out(path: &Path) -> Result<(), ToolError> {
    if path.is_dir() || !path.exists() {
        return Ok(());
    }
    let text = format!("error: `{}` is a file, but --out needs a directory for the failing scripts", path.display());
    Err(ToolError::Invalid(text))
}
