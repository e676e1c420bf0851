//! Prints the report of a search.
//!
//! A pass takes two lines, and more only for what qualifies it, such as a warning. `--verbose` adds the statistics.

use std::path::Path;

use splitbrain_checker::consistency::SHOW_ANY_SCRIPT;
use splitbrain_core::base::{ShellCommand, ToolError, Verdict, counted, shell_word};
use splitbrain_explore::{ReportedSchedule, SearchReport, Tally};
use splitbrain_golden::{BUILT_IN, has_project_system};

use crate::arguments::{ReportFormat, SearchOutput, WarningOptions};
use crate::shared::output::{print, prose};
use crate::shared::verdicts::final_verdict;

/// Prints the result of a search.
pub fn print_report(report: &SearchReport, output: SearchOutput) -> Result<Verdict, ToolError> {
    match output.format {
        ReportFormat::Human if output.verbose => print(text_of(report) + &statistics(report)),
        ReportFormat::Human => print(text_of(report) + &essential_statistics(report)),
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
    text + &verdict_in_words(report)
}

/// Returns the verdict, unless findings are the verdict, and what qualifies it.
fn verdict_in_words(report: &SearchReport) -> String {
    let mut text = String::new();
    if report.verdict() == Verdict::Passed {
        text += &prose(&headline_of_pass(report));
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

/// Says how far a search has got, and what it has left out.
fn headline_of_pass(report: &SearchReport) -> String {
    let new = if report.accepted.iter().any(|failure| !failure.seeds.is_empty()) { " new" } else { "" };
    let extent = match &report.points {
        Some(points) => format!("at {}", counted(points.tested, "crash point")),
        None if report.schedules < report.seeds() => format!("in {} of {} schedules", report.schedules, report.seeds()),
        None => format!("in {}", counted(report.schedules, "schedule")),
    };
    let mut untried: Vec<_> = report.untried.keys().cloned().collect();
    let calls = report.tried.as_ref().map_or(0, |tally| tally.calls.outside_period_count());
    if calls > 0 {
        untried.push(format!("{} outside the fault period", counted(calls, "call")));
    }
    let untried = if untried.is_empty() { String::new() } else { format!("; not tried: {}", untried.join(", ")) };
    format!("no{new} failure found {extent}{untried}\n")
}

/// Returns the part of the statistics that a reader must not miss.
fn essential_statistics(report: &SearchReport) -> String {
    let mut text = report.tried.as_ref().map(Tally::limitations).unwrap_or_default();
    if report.verdict() != Verdict::Passed {
        text += &match &report.points {
            Some(points) => points.to_string(),
            None => format!("{}\n", totals(report)),
        };
    }
    text
}

fn statistics(report: &SearchReport) -> String {
    let mut text: String =
        report.untried_groups().iter().map(|group| prose(&format!("not tried: {group}\n"))).collect();
    if let Some(points) = &report.points {
        return text + &points.to_string();
    }
    if report.schedules > 0
        && let Some(tally) = &report.tried
    {
        text += &format!("\n{tally}\n");
    }
    text + &format!("{}, states: {}\ndigest: {}\n", totals(report), report.states, report.digest)
}

fn totals(report: &SearchReport) -> String {
    let is_early = report.schedules < report.seeds() && report.found.len() < report.findings;
    let of_all = if is_early { format!(" of {}", report.seeds()) } else { String::new() };
    format!("schedules: {}{of_all}, found: {}", report.schedules, report.found.len() + report.found_later.len())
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
