//! Runs a search for `master explore` or `master crashes`, and prints its result.

use std::path::Path;

use splitbrain_commands::{Script, check, parse_checked};
use splitbrain_container::Orphans;
use splitbrain_core::base::{ToolError, Verdict};
use splitbrain_explore::{Campaign, SearchContext, SearchReport, SearchSubject, SearchedPart};
use splitbrain_orchestrator::Interruption;
use splitbrain_process::{TimeMode, WallLimit, listen_for_signals};

use crate::arguments::{ParameterOptions, SearchOutput, WallLimits, WarningOptions};
use crate::shared::findings::{print_report, verdict_of};
use crate::shared::input::{Extent, read_source};
use crate::shared::notes::note_first_values;
use crate::shared::output::tell;
use crate::shared::scratch::scratch_directory;
use crate::shared::search_progress::SearchProgress;
use crate::shared::spawning::processes;
use crate::shared::waiting::announce;

/// The options that all searches have. Limits are in seconds of real time.
pub struct SearchRun<'r> {
    pub out: &'r Path,
    pub jobs: usize,
    pub output: SearchOutput,
    pub warnings: WarningOptions,
    pub wall_limit: Option<u64>,
    pub shrink_limit: Option<u64>,
    pub step_limit: u64,
    pub time: TimeMode,
}

impl SearchRun<'_> {
    /// Searches for schedules that fail, shrinks and saves them, and prints the report.
    pub fn search(&self, subject: &SearchSubject, part: SearchedPart) -> Result<Verdict, ToolError> {
        let is_in_memory = matches!(subject, SearchSubject::Protocol(_));
        let orphans = if is_in_memory { None } else { Some(Orphans::adopt()?) };
        let interruption = listen_for_signals()?;
        // Schedules in memory never wait, and would pay for the notices in each command.
        if !is_in_memory {
            announce(interruption.waits())?;
        }
        let _limit = self.wall_limit.map(|seconds| WallLimit::start(seconds, &interruption)).transpose()?;
        let (directory, removal) = scratch_directory(&interruption)?;
        let last_seed = part.seeds.last;
        let progress = SearchProgress::begin(part.seeds.count(), self.wall_limit, self.jobs);
        let limits = WallLimits { step: self.step_limit, run: None };
        let context = SearchContext {
            jobs: self.jobs,
            directory: directory.path(),
            processes: &|nodes| {
                let processes = processes(nodes, &limits, &interruption);
                if is_in_memory { processes } else { processes.with_time(self.time) }
            },
            interruption: &interruption,
            shrink_limit: self.shrink_limit,
            notify: &|event| progress.show(event),
        };
        let result = Campaign { subject, part, out: self.out, context }.run();
        drop((progress, removal, orphans));
        let report = result?;
        print_report(&report, self.output)?;
        if let Some(notice) = &report.notice {
            tell(format_args!("notice: {notice}"));
        }
        if interruption.early_end().is_some() && !report.broken_without_faults {
            explain_early_end(&report, last_seed, &interruption);
        }
        Ok(match verdict_of(&report, self.warnings) {
            Verdict::Passed | Verdict::Undecided if interruption.happened() => Verdict::Interrupted,
            verdict => verdict,
        })
    }
}

fn explain_early_end(report: &SearchReport, last_seed: u64, interruption: &Interruption) {
    if let Some(points) = &report.points {
        if points.tested < points.points {
            tell("notice: stopped before all crash points were tested; --calls and --shard select a part of them");
        }
    } else if report.schedules == 0 && !interruption.happened() {
        tell("warning: no schedule finished within --wall-limit, so there is no result; raise the limit");
    } else if report.shard.is_none() && report.schedules < report.seeds() {
        let next = report.first + report.schedules;
        tell(format_args!("notice: the search stopped early; continue it with `--seeds {next}..{last_seed}`"));
    }
}

/// Reads the script of a search.
pub fn read_script(path: &Path, parameters: &ParameterOptions) -> Result<Script, ToolError> {
    let (source, _) = read_source(Some(path), None, Extent::Whole, parameters)?;
    let script = parse_checked(&source, |statements| check(statements, None))?;
    note_first_values(&source);
    Ok(script)
}
