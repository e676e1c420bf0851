//! `master crashes`: crashes a server before each of its disk calls in turn, and saves a script for each group of
//! failures.

use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use splitbrain_commands::{check, named_services, parse_checked};
use splitbrain_container::Orphans;
use splitbrain_core::base::{NamedServices, NodeName, Shard, ToolError, Verdict};
use splitbrain_crashes::{CrashReport, CrashScript, CrashSweep, SweepProgress};
use splitbrain_explore::save_new;
use splitbrain_os::workers;
use splitbrain_process::{WallLimit, listen_for_signals};

use crate::arguments::{CrashesArguments, ReportFormat, WallLimits};
use crate::shared::findings::check_out;
use crate::shared::input::{Extent, is_standard_input, read_source};
use crate::shared::notes::note_first_values;
use crate::shared::output::{print, tell};
use crate::shared::scratch::scratch_directory;
use crate::shared::search_progress::{ProgressLine, in_words};
use crate::shared::spawning::processes;
use crate::shared::verdicts::final_verdict;
use crate::shared::waiting::announce;

/// Tests the crash points of a script.
pub fn crashes(arguments: &CrashesArguments) -> Result<Verdict, ToolError> {
    check_out(&arguments.out)?;
    let (source, _) = read_source(Some(&arguments.script), None, Extent::Whole, &arguments.parameters)?;
    let script = parse_checked(&source, |statements| check(statements, None))?;
    note_first_values(&source);
    let name = script.source_name.clone();
    let services = named_services(&script.statements);
    let node = arguments.node.as_ref().map(|text| server(text, &services)).transpose()?;
    let script = CrashScript::new(&script)?;
    let orphans = Orphans::adopt()?;
    let interruption = listen_for_signals()?;
    announce(interruption.waits())?;
    let _limit = arguments.wall_limit.map(|seconds| WallLimit::start(seconds, &interruption)).transpose()?;
    let (directory, removal) = scratch_directory(&interruption)?;
    let progress = CrashProgress { line: ProgressLine::begin(), first_point: OnceLock::new() };
    let report = CrashSweep {
        script: &script,
        node,
        seeds: arguments.seeds.clone(),
        calls: arguments.calls.clone().unwrap_or(1..=u64::MAX),
        is_torn: arguments.torn,
        shard: arguments.shard.unwrap_or(Shard::WHOLE),
        jobs: workers::count(arguments.jobs),
        directory: directory.path(),
        processes: &|nodes| processes(nodes, &WallLimits::default(), &interruption),
        interruption: &interruption,
        progress: &|reached| progress.show(reached),
    }
    .run();
    drop((progress, removal, orphans));
    let mut report = report?;
    save_scripts(&mut report, arguments);
    print(match arguments.format {
        ReportFormat::Human => report.to_string(),
        ReportFormat::Json => serde_json::to_string(&report).expect("texts and numbers") + "\n",
    })?;
    for gap in &report.gaps {
        tell(gap.in_script(&name));
    }
    if report.tested < report.points {
        tell("notice: stopped before all crash points were tested; --calls and --shard select a part of them");
    }
    if let Some(advice) = report.advice() {
        tell(format_args!("notice: {advice}"));
    }
    Ok(match final_verdict(&report.findings(), None, arguments.warnings.policy()) {
        Verdict::Undecided if interruption.happened() => Verdict::Interrupted,
        verdict => verdict,
    })
}

/// Saves the script of each group. The report is still worth printing if that fails.
fn save_scripts(report: &mut CrashReport, arguments: &CrashesArguments) {
    let stem = match arguments.script.file_stem() {
        Some(stem) if !is_standard_input(Some(&arguments.script)) => stem.to_string_lossy(),
        Some(_) | None => "script".into(),
    };
    for group in &mut report.groups {
        let name = format!("{stem}-{}.txt", group.file_word());
        match save_new(&arguments.out, Path::new(&name), &group.script()) {
            Err(error) => tell(format_args!("warning: {name} was not saved: {error}")),
            Ok(path) => group.saved = Some(path),
        }
    }
}

/// The progress of a sweep.
struct CrashProgress {
    line: ProgressLine,
    /// When the first point was finished. The time before it says little about the rate, since it includes counting.
    first_point: OnceLock<Duration>,
}

impl CrashProgress {
    fn show(&self, reached: SweepProgress) {
        match reached {
            SweepProgress::Counting { done, seeds } => {
                self.line.update(|_| vec![format!("counting disk calls: {done} of {seeds} seeds")]);
            }
            SweepProgress::Testing { done, points, failed } => {
                let begun = *self.first_point.get_or_init(|| self.line.elapsed());
                self.line.update(|now| {
                    // After one point there is no rate, and the conversion of the quotient fails.
                    let each = now.saturating_sub(begun).as_secs_f64() / (done - 1) as f64;
                    let left = Duration::try_from_secs_f64(each * (points - done) as f64).ok();
                    let mut parts = vec![format!("{done} of {points} crash points"), format!("failed: {failed}")];
                    parts.extend(left.map(|left| format!("about {} left", in_words(left))));
                    parts
                });
            }
        }
    }
}

/// Parses the value of `--node`. As in scripts, `2` stands for `s2`.
fn server(text: &str, services: &NamedServices) -> Result<NodeName, ToolError> {
    if let [member] = services.resolve(text)[..] {
        return Ok(member);
    }
    match text.parse::<NodeName>().or_else(|_| format!("s{text}").parse()) {
        Ok(name) if name.is_server() => Ok(name),
        _ => Err(ToolError::usage(format!("invalid value '{text}' for '--node': expected one server, such as s1"))),
    }
}
