//! Runs one case as often as it needs: once, then for `--repeat`, and for `--seeds`.
//!
//! [`CaseJudge`] derives an outcome from the first run. Later runs can only replace that outcome by another one that is
//! derived from a run.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Sender, channel};

use splitbrain_core::base::{Span, SystemError, Verdict};
use splitbrain_core::finding::{Finding, FindingClass};
use splitbrain_orchestrator::Interruption;
use splitbrain_os::children::ResidentChild;
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_os::workers::Worker;
use splitbrain_record::KeptRecords;

use crate::accepting::accept;
use crate::case::{Case, TRANSCRIPT};
use crate::case_output::has_golden_files;
use crate::command_lines::{accept_command, repeating_command, run_command, test_command};
use crate::directory::interrupted;
use crate::divergence::{Divergence, RunPair};
use crate::excuses::{apply_marks, is_not_offered, why_not_tried};
use crate::golden_output::GoldenOutput;
use crate::header::GoldenKind;
use crate::judge::CaseJudge;
use crate::log_ends::ends_of_logs;
use crate::marks::SearchMark;
use crate::message_count::explain_count;
use crate::mode::Mode;
use crate::outcome::{CaseOutcome, CaseStatus, DifferenceKind, GoldenDifference, text};
use crate::run::{RunResult, RunStarter, Suite};
use crate::run_page::{PageDrawer, time_of_line};
use crate::searching::run_search;
use crate::skipping::SkipComment;
use crate::variation::variations;
use crate::wall_time::WallTime;

/// Runs cases, and compares their output with golden files.
pub(super) struct CaseRunner<'a> {
    pub(super) suite: &'a Suite,
    pub(super) starter: &'a RunStarter<'a>,
    /// The process that runs this thread's scripts with only built-in nodes.
    pub(super) resident: RefCell<Option<ResidentChild>>,
    /// The temporary directory for the records of runs.
    pub(super) temporary: &'a Path,
    /// The directory for the records of runs that did not pass, if these are kept.
    pub(super) kept: Option<&'a KeptRecords>,
    /// Ends the work on a record that is being kept.
    pub(super) interruption: &'a Interruption,
    /// Draws the pages of runs that did not pass, if a report needs them.
    pub(super) pages: Option<&'a PageDrawer>,
    /// The scripts that have a transcript for at least one of their cases.
    pub(super) accepted_scripts: &'a BTreeSet<PathBuf>,
    /// The channel to the thread that reports.
    pub(super) worker: &'a Worker<'a, Case, Progress>,
}

/// A message from a thread that runs cases to the thread that reports.
pub(super) enum Progress {
    /// Golden files are about to be written from a run in which operations were not answered. The reporting thread
    /// sends an answer once it has told the user, and only then are the files written.
    Accepts(Box<CaseOutcome>, Sender<()>),
    /// The case at this position begins to run.
    Started(usize),
    /// The case at this position has finished.
    Finished(usize, Box<CaseOutcome>),
}

/// The records of the runs of a case.
struct CaseRecords {
    first: TemporaryDirectory,
    /// The record of a repeated run that differs from the first.
    differing: Option<TemporaryDirectory>,
    /// Whether the outcome is about the repeated run.
    is_about_repeated: bool,
}

impl CaseRunner<'_> {
    /// Runs and compares one case. `position` is its index among all cases.
    pub(super) fn run(&self, case: &Case, position: usize) -> CaseOutcome {
        let judge = CaseJudge { suite: self.suite, case, accepted_scripts: self.accepted_scripts };
        let mut runs = CaseRuns { runner: self, case, judge, wall: WallTime::default(), notices: Vec::new() };
        match SkipComment::of_case(case) {
            SkipComment::Reason(reason) => return self.skip(case, reason),
            SkipComment::NearMiss(notice) => runs.notices.push(notice),
            SkipComment::Absent => {}
        }
        if let Some(error) = &case.marks.error {
            let differences = vec![GoldenDifference::problem(&case.script, error)];
            return CaseOutcome { differences, ..self.without_run(case, CaseStatus::Mistake) };
        }
        if let Some(reason) = why_not_tried(self.suite, case) {
            return CaseOutcome { reason: Some(reason), ..self.without_run(case, CaseStatus::NotOffered) };
        }
        let result = match &case.marks.search {
            Some(mark) => runs.search(mark),
            None => runs.run_all().map(|(mut outcome, records)| {
                apply_marks(self.suite, &mut outcome);
                self.add_evidence(&mut outcome, position, &records);
                outcome
            }),
        };
        let outcome = result.unwrap_or_else(|failure| {
            let differences = vec![GoldenDifference::problem(&case.script, failure)];
            CaseOutcome { differences, ..self.without_run(case, CaseStatus::Environment) }
        });
        let notice = if runs.notices.is_empty() { None } else { Some(runs.notices.join("; ")) };
        CaseOutcome { wall: runs.wall, notice, ..outcome }
    }

    /// Runs a prerequisite only for what it measures. If that fails, the scenarios that follow report the cause.
    pub(super) fn measure_failover(&self, case: &Case) -> Option<Span> {
        let run = self.starter.run(case, None, false, self.temporary, &mut self.resident.borrow_mut()).ok()?;
        run.executed()?.outcome.needed_failover
    }

    /// Returns the outcome of a case that is not run.
    pub(super) fn skip(&self, case: &Case, reason: String) -> CaseOutcome {
        CaseOutcome { reason: Some(reason), ..self.without_run(case, CaseStatus::Skipped) }
    }

    fn without_run(&self, case: &Case, status: CaseStatus) -> CaseOutcome {
        CaseOutcome::new(case, status, run_command(self.suite, case, None))
    }

    /// Hands an outcome to the thread that reports. Returns whether it is a failure.
    pub(super) fn report(&self, position: usize, outcome: CaseOutcome) -> bool {
        let is_failure = outcome.status.is_failure();
        if self.suite.fails_fast && is_failure {
            self.worker.cancel_rest();
        }
        self.worker.send(Progress::Finished(position, Box::new(outcome)));
        is_failure
    }

    /// Adds what the records say about a case that did not pass, and keeps those that explain something.
    fn add_evidence(&self, outcome: &mut CaseOutcome, position: usize, records: &CaseRecords) {
        if self.is_shutting_down() {
            return;
        }
        let first = records.first.path();
        let differing = records.differing.as_ref().map(TemporaryDirectory::path);
        let record = if records.is_about_repeated { differing.unwrap_or(first) } else { first };
        if outcome.status.needs_evidence() {
            outcome.evidence.page = self.pages.map(|pages| pages.draw(self.starter, position, record, outcome));
            outcome.evidence.logs = ends_of_logs(record, &outcome.stderr, self.starter.suite.is_verbose);
        }
        // An interruption may have come during the drawing, and then no report would name a kept record.
        if self.is_shutting_down() {
            return;
        }
        let Some(kept) = self.kept else { return };
        match differing {
            Some(differing) => outcome.evidence.keep_both([first, differing], record, kept, self.interruption),
            None if outcome.status.needs_evidence() => outcome.evidence.keep(record, kept, self.interruption),
            None => {}
        }
    }

    /// Accepts the proposal of an outcome without asking. A failure to write concerns only this case.
    fn accept(&self, outcome: &mut CaseOutcome) {
        let Some(proposal) = outcome.proposal.take() else { return };
        let result = self.warn_of_unanswered(outcome);
        if let Err(failure) = result.and_then(|()| accept(outcome, &proposal, &self.starter.processes)) {
            outcome.status = CaseStatus::Environment;
            outcome.differences.push(GoldenDifference::problem(&outcome.case.script, failure));
        }
    }

    /// Tells the user if golden files are about to be accepted from a run with unanswered operations. Fails if the
    /// reporting thread has ended, because the runner is exiting then.
    fn warn_of_unanswered(&self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        if outcome.unanswered().is_none() {
            return Ok(());
        }
        let (answer, is_told) = channel();
        self.worker.send(Progress::Accepts(Box::new(outcome.clone()), answer));
        if is_told.recv().is_ok() {
            return Ok(());
        }
        Err(SystemError { attempt: format!("accept {}", outcome.case.golden.display()), source: interrupted() })
    }

    fn is_shutting_down(&self) -> bool {
        self.starter.processes.is_shutting_down()
    }
}

/// The runs of one case.
struct CaseRuns<'a> {
    runner: &'a CaseRunner<'a>,
    case: &'a Case,
    judge: CaseJudge<'a>,
    /// How long the runs so far took.
    wall: WallTime,
    notices: Vec<String>,
}

/// A repeated run that differs from the first.
struct DifferingRun {
    run: RunResult,
    /// The differences in what golden files compare. If there are none, the runs differ only in events or logs.
    differences: Vec<GoldenDifference>,
    divergence: Divergence,
}

impl CaseRuns<'_> {
    /// Makes all runs of the case. Returns its outcome, and the records that may explain it.
    fn run_all(&mut self) -> Result<(CaseOutcome, CaseRecords), SystemError> {
        let (first, output) = self.run_with_own_seed()?;
        let differing = match self.repeat(&first, &output)? {
            Some(differing) if !differing.differences.is_empty() => {
                return Ok(self.not_deterministic(first, output.kind, differing));
            }
            other => other,
        };
        // This is no failure: golden files may allow for random values, and a program may log its real path.
        if let Some(differing) = &differing {
            self.notices.push(differing.divergence.summary.clone());
        }
        let mut outcome = self.conclude(&first, &output)?;
        let mut records = CaseRecords { first: first.record, differing: None, is_about_repeated: false };
        if let Some(DifferingRun { run, divergence, .. }) = differing {
            if outcome.status.is_passed() {
                outcome.repeat = repeating_command(self.runner.suite, self.case);
            }
            outcome.evidence.divergence = Some(divergence);
            records.differing = Some(run.record);
        }
        if let Some(record) = self.try_seeds(&mut outcome)? {
            records.first = record;
        }
        Ok((outcome, records))
    }

    /// Runs the search that the case is.
    fn search(&mut self, mark: &SearchMark) -> Result<CaseOutcome, SystemError> {
        let mut outcome = run_search(self.runner.starter, self.case, mark)?;
        self.wall += outcome.wall;
        self.notices.extend(outcome.notice.take());
        apply_marks(self.runner.suite, &mut outcome);
        Ok(outcome)
    }

    /// Judges the first run, and accepts its output if the user has asked for that.
    fn conclude(&mut self, first: &RunResult, output: &GoldenOutput) -> Result<CaseOutcome, SystemError> {
        let suite = self.runner.suite;
        let mut outcome = self.judge.judge(first, output)?;
        if first.verdict() == Verdict::Passed && suite.new_goldens.is_some_and(|kind| kind != output.kind) {
            let path = self.case.golden.join(TRANSCRIPT);
            self.notices.push(format!("--golden applies only to new files; delete {} first", path.display()));
        }
        if let Mode::Accept(_) = suite.mode {
            self.runner.accept(&mut outcome);
        }
        if matches!(outcome.status, CaseStatus::New | CaseStatus::Differs) {
            // `master test` and not `master run`, because the run itself would pass.
            outcome.repeat = test_command(suite, self.case).to_string();
            if !outcome.differences.iter().any(GoldenDifference::must_be_edited) {
                outcome.accept = Some(accept_command(suite, self.case));
            }
        }
        if let [GoldenDifference { path, what: DifferenceKind::Differs(difference) }, ..] = &mut outcome.differences[..]
            && path.ends_with(TRANSCRIPT)
        {
            outcome.evidence.new_types = first.executed().and_then(|run| explain_count(difference, &run.sent));
        }
        outcome.evidence.moment = moment_of_difference(&outcome, output);
        Ok(outcome)
    }

    /// Repeats the run for `--repeat`. Returns the first run with other compared output, or else the first with other
    /// events, or else the first with other logs.
    fn repeat(&mut self, first: &RunResult, output: &GoldenOutput) -> Result<Option<DifferingRun>, SystemError> {
        let mut differing: Option<DifferingRun> = None;
        for number in 2..=self.runner.suite.repeat.get() {
            let (run, again) = self.run_with_own_seed()?;
            let differences = variations(self.case, number, [(first.end, &output.files), (run.end, &again.files)])?;
            let records = [first.record.path(), run.record.path()];
            let outcomes = [first, &run].map(|run| run.executed().map(|executed| &executed.outcome));
            let pair = RunPair { script: &self.case.script, number, records, outcomes };
            if !differences.is_empty() {
                let divergence = pair.explain();
                return Ok(Some(DifferingRun { run, differences, divergence }));
            }
            let has_other_events = differing.as_ref().is_some_and(|known| known.divergence.is_in_events());
            if has_other_events || self.runner.is_shutting_down() {
                continue;
            }
            let Some(divergence) = pair.compare() else { continue };
            // A differing event explains more than a differing log, so it replaces one.
            if differing.is_none() || divergence.is_in_events() {
                differing = Some(DifferingRun { run, differences, divergence });
            }
        }
        Ok(differing)
    }

    /// Returns the outcome and the records of a case whose runs differ in what its golden files compare.
    fn not_deterministic(
        &self,
        first: RunResult,
        golden: GoldenKind,
        differing: DifferingRun,
    ) -> (CaseOutcome, CaseRecords) {
        let DifferingRun { run, differences, divergence } = differing;
        let mut outcome = self.judge.outcome(CaseStatus::NotDeterministic, &first, golden);
        outcome.differences = differences;
        outcome.evidence.divergence = Some(divergence);
        outcome.repeat = repeating_command(self.runner.suite, self.case);
        // A failed run explains more than one that passed.
        let is_about_repeated = first.verdict() == Verdict::Passed;
        let explaining = if is_about_repeated { &run } else { &first };
        explaining.explain(&mut outcome);
        (outcome, CaseRecords { first: first.record, differing: Some(run.record), is_about_repeated })
    }

    /// Runs a case that has passed with each further seed, and returns the record of the first run that does not pass.
    /// Golden files are not compared, because they show the script's own seed. Misses do not count, because the test
    /// has taken place under that seed.
    fn try_seeds(&mut self, outcome: &mut CaseOutcome) -> Result<Option<TemporaryDirectory>, SystemError> {
        let runner = self.runner;
        let Some(seeds) = runner.suite.seeds.clone() else { return Ok(None) };
        // Another seed may show a violation where this one has only shown a lack.
        if !matches!(outcome.status, CaseStatus::Passed(_)) && !is_not_offered(runner.suite, outcome) {
            return Ok(None);
        }
        let held_with_own_seed = outcome.basis.checks.held;
        for seed in seeds.take_while(|_| !runner.is_shutting_down()) {
            let run = self.run(Some(seed), false)?;
            outcome.extra_seeds += 1;
            if let Some(executed) = run.executed() {
                outcome.basis.checks.add(&executed.outcome.checks);
            }
            let counts = |finding: &&Finding| finding.code.info().class != FindingClass::Miss;
            let status = CaseStatus::decided(run.findings().filter(counts), run.stop(), runner.suite.policy);
            if status.is_failure() {
                *outcome = CaseOutcome {
                    basis: outcome.basis.clone(),
                    extra_seeds: outcome.extra_seeds,
                    repeat: run_command(runner.suite, self.case, Some(seed)),
                    ..self.judge.outcome(status, &run, outcome.golden)
                };
                run.explain(outcome);
                if is_not_offered(runner.suite, outcome) {
                    continue;
                }
                self.notices.push(format!("passes with its own seed, but not with seed {seed}"));
                return Ok(Some(run.record));
            }
            let gaps = run.executed().into_iter().flat_map(|executed| &executed.outcome.gaps);
            add_gaps_of_seed(&mut outcome.gaps, gaps.filter(counts), seed);
        }
        if outcome.status.is_passed() && outcome.basis.checks.held == held_with_own_seed {
            let notice = "--seeds compares no golden files, and this script has no other check; add an `expect`";
            self.notices.push(notice.to_owned());
        }
        Ok(None)
    }

    fn run_with_own_seed(&mut self) -> Result<(RunResult, GoldenOutput), SystemError> {
        let run = self.run(None, has_golden_files(self.runner.suite, self.case)?)?;
        let output = GoldenOutput::of_case(self.runner.suite, self.case, run.executed())?;
        Ok((run, output))
    }

    fn run(&mut self, seed: Option<u64>, has_golden_files: bool) -> Result<RunResult, SystemError> {
        let CaseRunner { starter, temporary, resident, .. } = self.runner;
        let run = starter.run(self.case, seed, has_golden_files, temporary, &mut resident.borrow_mut())?;
        self.wall += run.wall_time;
        Ok(run)
    }
}

/// Adds the warnings of a run with another seed, unless their lines have such a warning already.
fn add_gaps_of_seed<'g>(known: &mut Vec<Finding>, gaps: impl Iterator<Item = &'g Finding>, seed: u64) {
    for gap in gaps {
        if !known.iter().any(|other| (other.code, other.line) == (gap.code, gap.line)) {
            let mut gap = gap.clone();
            gap.message = format!("with seed {seed}, {}", gap.message);
            known.push(gap);
        }
    }
}

/// Returns the virtual time at which the transcript of a run first differs from its golden file, in seconds.
fn moment_of_difference(outcome: &CaseOutcome, output: &GoldenOutput) -> Option<String> {
    // Printed lines have no times, and a run that failed has a moment that explains more.
    if output.kind != GoldenKind::Transcript || outcome.status != CaseStatus::Differs {
        return None;
    }
    let difference = outcome.differences.iter().find(|difference| difference.path.ends_with(TRANSCRIPT))?;
    let transcript = text(output.files.get(TRANSCRIPT)?).ok()?;
    time_of_line(transcript, difference.what.diff()?.first_found_line()).map(str::to_owned)
}
