//! Runs all selected scripts, several at once, and reports them in order.
//!
//! Each worker thread takes the next case. The calling thread reports outcomes, and polls for an interruption. When the
//! runner is interrupted, it asks every run to exit, and kills those that are still there after a timeout.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Instant;

use splitbrain_core::base::{SystemError, ToolError, Verdict};
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};
use splitbrain_orchestrator::Interruption;
use splitbrain_os::children::{ChildProcesses, ShutdownStage};
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_os::workers::{self, Worker};
use splitbrain_process::Removal;
use splitbrain_record::KeptRecords;

use crate::basis::Basis;
use crate::case::{Case, TestedServers};
use crate::case_runner::{CaseRunner, Progress};
use crate::difference::visible;
use crate::directory::unreferenced;
use crate::discovery::{FoundScripts, ScriptSelection, discover};
use crate::excuses::{check_required, is_required};
use crate::outcome::{CaseOutcome, CaseStatus, UNREFERENCED};
use crate::prerequisites::{Admission, PrerequisiteResult, Prerequisites};
use crate::report::Reporters;
use crate::review::Review;
use crate::run::{RunStarter, Suite};
use crate::run_page::PageDrawer;
use crate::system_file::belongs_to;
use crate::wall_time::{EXIT_TIMEOUT, POLL_INTERVAL, WallTime, now};

/// A case without a result, because the suite was interrupted or has stopped early.
pub struct UnfinishedCase {
    /// The case.
    pub case: Case,
    /// Whether the interruption has ended its run.
    pub was_running: bool,
}

/// The totals of a suite.
pub struct Summary {
    /// The number of selected scripts.
    pub scripts: usize,
    /// The number of cases: a script for several protocols has one for each.
    pub cases: usize,
    /// How many cases ended with each status.
    pub counts: BTreeMap<CaseStatus, usize>,
    /// The other cases, in their order.
    pub unfinished: Vec<UnfinishedCase>,
    /// For each name of a skipped check: the first case that has skipped it, and why.
    pub skipped_checks: BTreeMap<String, (String, String)>,
    /// Remarks on the selection that are no warnings.
    pub notes: Vec<String>,
    /// What the cases have examined.
    pub basis: Basis,
    /// What the cases run on.
    pub subjects: BTreeSet<TestedServers>,
    /// How many runs had a seed of `--seeds`.
    pub extra_seeds: u64,
    /// How many cases passed although no transcript was compared.
    pub without_transcript: usize,
    /// How many files did not run as scripts, because an ignore file lists them.
    pub ignored_files: usize,
    /// The gaps that concern no single case.
    pub gaps: Vec<Finding>,
    policy: VerdictPolicy,
    /// The values of `--require`.
    required: Vec<String>,
    /// Golden files that no script produces. They are searched for only if all scripts are selected, and by the first shard.
    pub unreferenced: Vec<PathBuf>,
    /// Scripts that were not run because of their extensions, such as `A.TXT`. They are listed where unreferenced
    /// golden files are.
    pub left_out: Vec<PathBuf>,
    /// The wall time of the suite.
    pub wall: WallTime,
    /// Whether a signal has ended the suite early.
    pub is_interrupted: bool,
}

impl Summary {
    /// Creates the totals of a suite in which no case has finished.
    fn new(suite: &Suite, found: &FoundScripts) -> Self {
        let scripts: BTreeSet<_> = found.cases.iter().map(|case| &case.script).collect();
        Self {
            scripts: scripts.len(),
            cases: found.cases.len(),
            subjects: found.cases.iter().map(Case::subject).collect(),
            counts: BTreeMap::new(),
            unfinished: Vec::new(),
            skipped_checks: BTreeMap::new(),
            notes: names_differing_in_case(&found.cases),
            basis: Basis::default(),
            extra_seeds: 0,
            without_transcript: 0,
            ignored_files: found.ignored_files,
            gaps: found.gaps.clone(),
            policy: suite.policy,
            required: suite.required.clone(),
            unreferenced: Vec::new(),
            left_out: found.left_out.clone(),
            wall: WallTime::default(),
            is_interrupted: false,
        }
    }

    fn add(&mut self, outcome: &CaseOutcome) {
        *self.counts.entry(outcome.status).or_default() += 1;
        self.basis.add(&outcome.basis);
        for (check, reason) in outcome.run.iter().flat_map(|run| &run.skip_reasons) {
            self.skipped_checks.entry(check.clone()).or_insert_with(|| (outcome.case.shown(), reason.clone()));
        }
        if let Some(measured) = &outcome.case.measured {
            let note = format!(
                "scenarios ran with {measured}, as their prerequisite has measured; to require a shorter time, \
                 give the system file a line such as `param failover = 4s`"
            );
            if !self.notes.contains(&note) {
                self.notes.push(note);
            }
        }
        if outcome.status == CaseStatus::Skipped && is_required(&outcome.case, &self.required) {
            let message = format!("--require selects {}, but it was skipped", outcome.case.shown());
            self.gaps.push(Finding::new(Code::NothingTested, message));
        }
        self.extra_seeds += outcome.extra_seeds;
        self.without_transcript += usize::from(outcome.passed_without_transcript());
    }

    /// Returns how many cases were run to a result.
    pub(super) fn cases_run(&self) -> usize {
        self.counts.values().sum::<usize>() - self.skipped()
    }

    /// Returns how many cases have passed, or were accepted.
    pub(super) fn passed(&self) -> usize {
        self.counts.iter().filter(|(status, _)| status.is_passed()).map(|(_, count)| count).sum()
    }

    /// Returns the gaps that concern no single case, and keep the suite from passing.
    pub(super) fn blocking_gaps(&self) -> impl Iterator<Item = &Finding> {
        self.gaps.iter().filter(|gap| decide([*gap], None, self.policy) != Verdict::Passed)
    }

    /// Returns whether the warnings that concern no single case fail the suite.
    pub(super) fn has_denied_warnings(&self) -> bool {
        decide(&self.gaps, None, self.policy) == Verdict::Failed
    }

    pub(super) fn skipped(&self) -> usize {
        self.counts.get(&CaseStatus::Skipped).copied().unwrap_or(0)
    }

    /// Returns the verdict that decides the exit code: the worst of the cases and of the suite's own findings.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        if self.is_interrupted {
            return Verdict::Interrupted;
        }
        let orphan = |path: &PathBuf| Finding::new(Code::GoldenFileUnused, UNREFERENCED).about(path.display());
        let orphans: Vec<_> = self.unreferenced.iter().map(orphan).collect();
        let own = decide(self.gaps.iter().chain(&orphans), None, self.policy);
        self.counts.keys().map(|status| status.verdict()).fold(own, Verdict::max)
    }
}

/// Runs the selected scripts and reports their outcomes.
///
/// # Errors
/// Nothing was run, or a report cannot be written.
pub fn test(
    suite: &Suite,
    interruption: &Interruption,
    reports: &mut Reporters,
    review: Option<Review>,
) -> Result<Verdict, ToolError> {
    let found = discover(&suite.selection)?;
    check_required(suite, &found.cases)?;
    let mut summary = Summary::new(suite, &found);
    summary.gaps.extend(unused_snapshots_option(suite, &found));
    let temporary = TemporaryDirectory::with_prefix("splitbrain-test-");
    let temporary = temporary.map_err(SystemError::while_trying(|| {
        format!("create a directory for the runs in {}", std::env::temp_dir().display())
    }))?;
    let _removal = Removal::at_exit(interruption, temporary.path(), suite.program.clone());
    let kept = KeptRecords::open()?;
    let start = now();
    reports.begin(&found.cases)?;
    let starter = RunStarter { suite, processes: ChildProcesses::default(), search_turn: Mutex::default() };
    let pages = reports.need_pages().then(PageDrawer::default);
    let prerequisites = Prerequisites::among(&found.cases, &found.prerequisites);
    let work = |worker: &Worker<'_, Case, Progress>| {
        let runner = CaseRunner {
            interruption,
            suite,
            starter: &starter,
            resident: RefCell::default(),
            temporary: temporary.path(),
            kept: kept.as_ref(),
            pages: pages.as_ref(),
            accepted_scripts: &found.accepted_scripts,
            worker,
        };
        while !starter.processes.is_shutting_down()
            && let Some((position, case)) = worker.take()
        {
            run_after_prerequisites(&runner, &prerequisites, position, case);
        }
    };
    let mut states = vec![CaseState::Waiting; found.cases.len()];
    workers::run(&found.cases, suite.jobs, work, |progress| {
        // The worker threads are joined before an error is returned, so their runs have to end.
        report_in_order(&progress, &starter, interruption, reports, review, &mut summary, &mut states)
            .inspect_err(|_| starter.processes.shut_down(ShutdownStage::Terminating))
    })?;
    for (case, state) in found.cases.iter().zip(states).filter(|(_, state)| *state != CaseState::Reported) {
        let was_running = state == CaseState::Running && interruption.happened();
        summary.unfinished.push(UnfinishedCase { case: case.clone(), was_running });
    }
    if interruption.happened() {
        summary.is_interrupted = true;
    } else if let Some(goldens) = &found.goldens {
        let ScriptSelection { scripts, snapshots, system, .. } = &suite.selection;
        summary.unreferenced = unreferenced(scripts, snapshots, goldens)?;
        summary.unreferenced.retain(|path| belongs_to(path.strip_prefix(snapshots).unwrap_or(path), system.as_ref()));
    }
    // A shard may pass without a case, so it may pass with only skipped ones too.
    if summary.skipped() == summary.cases && suite.selection.shard.is_none() {
        summary.gaps.push(Finding::new(Code::NothingTested, "all cases were skipped"));
    }
    summary.wall = start.elapsed();
    reports.end(&summary)?;
    Ok(summary.verdict())
}

fn run_after_prerequisites(runner: &CaseRunner<'_>, prerequisites: &Prerequisites<'_>, position: usize, case: &Case) {
    let run = |position, case: &Case| {
        runner.worker.send(Progress::Started(position));
        let outcome = runner.run(case, position);
        let needed_failover = outcome.run.as_ref().and_then(|run| run.needed_failover);
        PrerequisiteResult { blocks_others: runner.report(position, outcome), needed_failover }
    };
    let run_prerequisite = |position: Option<usize>, case: &Case| match position {
        Some(position) => run(position, case),
        None => PrerequisiteResult { blocks_others: false, needed_failover: runner.measure_failover(case) },
    };
    match prerequisites.admit(position, case, run_prerequisite) {
        Admission::Run(measured) => _ = run(position, &Case { measured, ..case.clone() }),
        Admission::BlockedBy(failed) => {
            let reason = format!("its prerequisite {} did not pass", visible(&failed.name));
            runner.report(position, runner.skip(case, reason));
        }
        Admission::Finished => {}
    }
}

/// Returns a gap if the directory of `--snapshots` is missing, or has no transcript of any script. Scripts with
/// checks pass without a transcript, so they would not notice a wrong directory.
fn unused_snapshots_option(suite: &Suite, found: &FoundScripts) -> Option<Finding> {
    let selection = &suite.selection;
    if !selection.is_snapshots_named || suite.may_write() || found.has_transcripts {
        return None;
    }
    let problem =
        if selection.lacks_named_snapshots() { "no such directory" } else { "no script has a transcript there" };
    let message = format!(
        "--snapshots {}: {problem}; correct the path, or create the golden files with --accept",
        visible(&selection.snapshots.display().to_string())
    );
    let needs_none = found.cases.iter().all(|case| case.marks.scenario.is_some());
    Some(Finding::new(if needs_none { Code::UnusedSelection } else { Code::TranscriptNotFound }, message))
}

/// Returns a note for each two scripts whose golden directories are one on a file system that ignores case.
fn names_differing_in_case(cases: &[Case]) -> Vec<String> {
    let mut by_directory = BTreeMap::new();
    let mut notes = Vec::new();
    for case in cases {
        let first: &Case = by_directory.entry(case.golden.to_string_lossy().to_lowercase()).or_insert(case);
        if first.golden != case.golden {
            notes.push(visible(&format!(
                "the golden directories of {} and {} differ only in case, so macOS would mix them; rename one",
                first.shown(),
                case.shown()
            )));
        }
    }
    notes
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CaseState {
    Waiting,
    Running,
    Reported,
}

/// Reports outcomes in the order of the cases, whatever order they finish in.
fn report_in_order(
    progress: &Receiver<Progress>,
    RunStarter { suite, processes, .. }: &RunStarter<'_>,
    interruption: &Interruption,
    reports: &mut Reporters,
    mut review: Option<Review>,
    summary: &mut Summary,
    states: &mut [CaseState],
) -> Result<(), SystemError> {
    let mut waiting = BTreeMap::new();
    let mut next = 0;
    // Later cases are not reported even if they have finished, so that the report does not depend on their speed.
    let mut has_stopped = false;
    let mut terminated: Option<Instant> = None;
    loop {
        match progress.recv_timeout(POLL_INTERVAL) {
            // A run that was asked to exit has an incomplete transcript.
            Ok(_) if has_stopped || interruption.happened() => {}
            Ok(Progress::Accepts(outcome, answer)) => {
                reports.each(|report| report.accepts(&outcome))?;
                // The send fails if the worker thread has panicked. The panic is reported when the thread is
                // joined.
                let _ = answer.send(());
            }
            Ok(Progress::Started(position)) => states[position] = CaseState::Running,
            Ok(Progress::Finished(position, outcome)) => {
                reports.finished(&outcome);
                waiting.insert(position, outcome);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
        // A finished outcome waits until all cases before it have been reported.
        while !has_stopped && let Some(mut outcome) = waiting.remove(&next) {
            states[next] = CaseState::Reported;
            next += 1;
            if let Some(review) = &mut review {
                review.offer(&mut outcome, processes, interruption)?;
                has_stopped = review.has_quit();
            }
            has_stopped |= suite.fails_fast && outcome.status.is_failure();
            summary.add(&outcome);
            reports.each(|report| report.outcome(&outcome))?;
        }
        match terminated {
            None if has_stopped || interruption.happened() => {
                processes.shut_down(ShutdownStage::Terminating);
                terminated = Some(now());
            }
            // Runs that are started after this are killed too, see `ChildProcesses::add`.
            Some(since) if since.elapsed() >= EXIT_TIMEOUT => processes.shut_down(ShutdownStage::Killed),
            None | Some(_) => {}
        }
    }
    // These have finished before an interruption, but after a case that has not.
    for (position, outcome) in waiting.into_iter().filter(|_| !has_stopped) {
        states[position] = CaseState::Reported;
        summary.add(&outcome);
        reports.each(|report| report.outcome(&outcome))?;
    }
    Ok(())
}
