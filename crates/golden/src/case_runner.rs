//! Runs one case, and compares repeated runs with each other, and the run with its golden files.

use std::path::Path;
use std::process::ExitStatus;
use std::sync::mpsc::{Sender, channel};

use splitbrain_core::base::{ShellCommand, SystemError, Verdict};
use splitbrain_core::gap::Gap;
use splitbrain_core::wire::control::Revision;
use splitbrain_host::children::end_in_words;
use splitbrain_host::temporary::TemporaryDirectory;
use splitbrain_host::workers::Worker;
use splitbrain_record::{KeptRecords, saved_files};

use crate::accepting::write_goldens;
use crate::case::{Case, SCRIPTS, SNAPSHOTS, TRANSCRIPT, can_fail, has_checks, has_command, has_network, runs_program};
use crate::comparison::{compare, compare_transcript, kind_of};
use crate::discovery::ScriptSelection;
use crate::divergence::{Divergence, RunPair};
use crate::earlier_rules::{ComparedRun, EarlierRules};
use crate::evidence::{RunEvidence, ends_of_logs};
use crate::folder::{golden_files, interrupted, read};
use crate::header::GoldenKind;
use crate::message_count::explain_count;
use crate::mode::Mode;
use crate::outcome::{CaseOutcome, CaseStatus, Finding, FindingKind, GoldenFault, GoldenFiles, text};
use crate::outside::is_outside;
use crate::run::{RunResult, RunStarter, Suite};
use crate::run_page::{PageDrawer, time_of_line};
use crate::skipping::SkipComment;
use crate::variation::variations;
use crate::wall_time::WallTime;

/// Runs cases, and compares their output with golden files.
pub(super) struct CaseRunner<'a> {
    pub(super) suite: &'a Suite,
    pub(super) starter: &'a RunStarter<'a>,
    /// The temporary directory in which runs write their snapshots.
    pub(super) temporary: &'a Path,
    /// The place for the records of runs that did not pass, if these are kept.
    pub(super) kept: Option<&'a KeptRecords>,
    /// Draws the pages of runs that did not pass, if a report needs them.
    pub(super) pages: Option<&'a PageDrawer>,
    /// Whether outcomes must carry the output that a review may accept.
    pub(super) is_reviewed: bool,
    /// The channel to the thread that reports.
    pub(super) worker: &'a Worker<'a, Case, Progress>,
}

/// A message from a thread that runs cases to the thread that reports.
pub(super) enum Progress {
    /// Golden files are about to be written from a run in which operations were not answered. The reporting thread
    /// sends an answer once it has told the user, and only then are the files written.
    Accepts(Box<CaseOutcome>, Sender<()>),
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
    /// Runs and compares one case. `position` is its place among all cases.
    pub(super) fn run(&self, case: &Case, position: usize) -> CaseOutcome {
        let mut outcome = CaseOutcome {
            case: case.clone(),
            status: CaseStatus::Passed,
            end: None,
            wall: WallTime::default(),
            golden: GoldenKind::default(),
            findings: Vec::new(),
            stderr: String::new(),
            evidence: RunEvidence::default(),
            run: None,
            notice: None,
            accept: None,
            repeat: self.with_case(ShellCommand::new("master -v"), case).to_string(),
            debug: None,
            skipped: None,
            proposed: None,
        };
        match SkipComment::of(&case.script) {
            SkipComment::Reason(reason) => {
                return CaseOutcome { status: CaseStatus::Skipped, skipped: Some(reason), ..outcome };
            }
            SkipComment::NearMiss(notice) => outcome.add_notice(&notice),
            SkipComment::Absent => {}
        }
        let records = self.run_and_compare(&mut outcome);
        match records.and_then(|records| Ok(self.try_seeds(&mut outcome)?.unwrap_or(records))) {
            Ok(records) if !self.starter.processes.is_shutting_down() => {
                self.add_evidence(&mut outcome, position, &records);
            }
            Ok(_) => {}
            Err(failure) => {
                outcome.status = CaseStatus::Environment;
                outcome.findings.push(problem(&case.script, failure.to_string()));
            }
        }
        outcome
    }

    /// Adds what the records say about a case that did not pass, and keeps those that explain something.
    fn add_evidence(&self, outcome: &mut CaseOutcome, position: usize, records: &CaseRecords) {
        let (first, differing) = (records.first.path(), records.differing.as_ref().map(TemporaryDirectory::path));
        let record = if records.is_about_repeated { differing.unwrap_or(first) } else { first };
        if outcome.status.needs_evidence() {
            outcome.evidence.page = self.pages.map(|pages| pages.draw(self.starter, position, record, outcome));
            outcome.evidence.logs = ends_of_logs(record, &outcome.stderr);
        }
        // An interruption may have come during the drawing, and then no report would name a kept record.
        if self.starter.processes.is_shutting_down() {
            return;
        }
        let Some(kept) = self.kept else { return };
        match differing {
            Some(differing) => outcome.evidence.keep_both([first, differing], record, kept),
            None if outcome.status.needs_evidence() => outcome.evidence.keep(record, kept),
            None => {}
        }
    }

    fn run_and_compare(&self, outcome: &mut CaseOutcome) -> Result<CaseRecords, SystemError> {
        let mut first = self.run_once(outcome, Revision::Latest)?;
        outcome.end = Some(first.end);
        outcome.run.clone_from(&first.outcome);
        let files = self.compared_files(outcome, &mut first)?;
        let mut differing = None;
        for number in 2..=self.suite.repeat.get() {
            let mut run = self.run_once(outcome, Revision::Latest)?;
            let again = self.compared_files(outcome, &mut run)?;
            outcome.findings = variations(&outcome.case, number, [(first.end, &files), (run.end, &again)])?;
            let records = [first.record.path(), run.record.path()];
            let outcomes = [first.outcome.as_ref(), run.outcome.as_ref()];
            let pair = RunPair { script: &outcome.case.script, number, records, outcomes };
            if !outcome.findings.is_empty() {
                outcome.evidence.divergence = Some(pair.explain());
                outcome.status = CaseStatus::NotDeterministic;
                // The standard error of a failed run explains more than that of one that passed.
                let is_about_repeated = first.end.success();
                note_stderr(outcome, if is_about_repeated { &run } else { &first });
                outcome.repeat = self.repeating_command(&outcome.case);
                return Ok(CaseRecords { first: first.record, differing: Some(run.record), is_about_repeated });
            }
            // The first run with other events is reported, or else the first with other output.
            let known = outcome.evidence.divergence.as_ref().map(Divergence::is_in_events);
            if known != Some(true)
                && !self.starter.processes.is_shutting_down()
                && let Some(found) = pair.compare().filter(|found| known.is_none() || found.is_in_events())
            {
                (outcome.evidence.divergence, differing) = (Some(found), Some(run.record));
            }
        }
        // This is no failure: golden files may allow for random values, and a program may log its real path.
        if let Some(summary) = outcome.evidence.divergence.as_ref().map(|divergence| divergence.summary.clone()) {
            outcome.add_notice(&summary);
            if first.end.success() {
                outcome.repeat = self.repeating_command(&outcome.case);
            }
        }
        outcome.status = CaseStatus::of_end(first.end);
        if outcome.status == CaseStatus::Passed
            && outcome.golden != GoldenKind::Expectations
            && let Some(run) = &mut outcome.run
        {
            run.note_golden_file();
            if run.verdict == Verdict::Undecided {
                outcome.status = CaseStatus::Undecided;
            }
        }
        if outcome.status == CaseStatus::Passed && self.suite.new_goldens.is_some_and(|kind| kind != outcome.golden) {
            let path = outcome.case.golden.join(TRANSCRIPT);
            outcome.add_notice(&format!("--golden applies only to new files; delete {} first", path.display()));
        }
        if outcome.status == CaseStatus::Passed {
            self.compare_files(outcome, &files)?;
        } else {
            note_stderr(outcome, &first);
            outcome.findings.extend(problem_of_end(&outcome.case.script, first.end));
            self.add_differences(outcome, &files)?;
        }
        if self.suite.mode == Mode::Compare {
            self.try_earlier_revisions(outcome, &first, &files)?;
        }
        if let [Finding { path, what: FindingKind::Differs(difference) }, ..] = &mut outcome.findings[..]
            && path.ends_with(TRANSCRIPT)
        {
            outcome.evidence.new_types = first.sent.and_then(|sent| explain_count(difference, &sent));
        }
        outcome.evidence.moment = moment_of_difference(outcome, &files);
        if self.is_reviewed && outcome.status.is_failure() && outcome.accept.is_some() {
            outcome.proposed = Some(files);
        }
        Ok(CaseRecords { first: first.record, differing, is_about_repeated: false })
    }

    /// Runs a case that has passed with each further seed, and returns the record of the first run that does not pass.
    /// Golden files are not compared, because they show the script's own seed.
    fn try_seeds(&self, outcome: &mut CaseOutcome) -> Result<Option<CaseRecords>, SystemError> {
        let (Some(seeds), CaseStatus::Passed) = (self.suite.seeds.clone(), outcome.status) else { return Ok(None) };
        if !has_command(&outcome.case, |one| (one.is_check || one.must_succeed) && one.name != "snapshot") {
            outcome.add_notice("--seeds compares no golden files, and this script has no other check; add an `expect`");
        }
        for seed in seeds.take_while(|_| !self.starter.processes.is_shutting_down()) {
            let run = self.run_with_seed(outcome, Revision::Latest, Some(seed))?;
            if !run.end.success() {
                outcome.add_notice(&format!("passes with its own seed, but not with seed {seed}"));
                let repeat = ShellCommand::new("master -v").option("--seed", seed.to_string());
                outcome.repeat = self.with_case(repeat, &outcome.case).to_string();
                note_stderr(outcome, &run);
                outcome.findings.extend(problem_of_end(&outcome.case.script, run.end));
                (outcome.status, outcome.end, outcome.run) = (CaseStatus::of_end(run.end), Some(run.end), run.outcome);
                return Ok(Some(CaseRecords { first: run.record, differing: None, is_about_repeated: false }));
            }
            if let (Some(first), Some(other)) = (&mut outcome.run, run.outcome) {
                add_gaps_of_seed(&mut first.gaps, other.gaps, seed);
            }
        }
        Ok(None)
    }

    /// Lets the case pass with a notice if it passes under an earlier revision. Otherwise the outcome stays that of the
    /// current revision.
    fn try_earlier_revisions(
        &self,
        outcome: &mut CaseOutcome,
        first: &RunResult,
        files: &GoldenFiles,
    ) -> Result<(), SystemError> {
        let Some(script) = &first.outcome else { return Ok(()) };
        let differs = match outcome.status {
            CaseStatus::Differs => true,
            CaseStatus::Failed | CaseStatus::Undecided => findings(&outcome.case, files)?.iter().any(is_difference),
            _ => false,
        };
        let current = ComparedRun { outcome: script, verdict: CaseStatus::of_end(first.end).verdict(), differs };
        let matching = self.suite.earlier_rules.find_match(current, |revision| {
            let mut run = self.run_once(outcome, revision)?;
            let files = self.compared_files(outcome, &mut run)?;
            Ok((run.end.success() && findings(&outcome.case, &files)?.is_empty()).then_some(run))
        })?;
        if let Some(run) = matching {
            let accept = self.command(&outcome.case).literal("--accept");
            outcome.add_notice(&current.notice(format_args!("to update them, run: {accept}")));
            (outcome.status, outcome.end, outcome.run) = (CaseStatus::Passed, Some(run.end), run.outcome);
            outcome.findings.clear();
            outcome.stderr.clear();
        }
        Ok(())
    }

    /// Returns the files of a run in the form in which golden files contain them. In place of the transcript this may
    /// be only what was printed.
    fn compared_files(&self, outcome: &mut CaseOutcome, run: &mut RunResult) -> Result<GoldenFiles, SystemError> {
        let (mut files, printed) = (std::mem::take(&mut run.files), run.printed.take());
        let golden = read(&outcome.case.golden.join(TRANSCRIPT))?;
        let transcript = files.remove(TRANSCRIPT).flatten();
        let needs_none = || printed.as_ref().is_some_and(Vec::is_empty) && has_checks(&outcome.case);
        outcome.golden = match (&golden, self.suite.new_goldens) {
            (Some(golden), _) => kind_of(golden),
            (None, Some(kind)) => kind,
            // A script that prints nothing and has checks of its own needs no golden file: the checks decide. One
            // outside the scripts directory does, or forgetting --scripts would let it pass without its golden files.
            (None, None) if self.suite.mode == Mode::Compare && needs_none() && !is_outside(&outcome.case) => {
                outcome.golden = GoldenKind::Expectations;
                return Ok(files);
            }
            // On a machine without a supervisor, the times in a transcript are those of the wall clock.
            (None, None) if has_network(&outcome.case) => GoldenKind::Printed,
            (None, None) => GoldenKind::Transcript,
        };
        let held = match outcome.golden {
            GoldenKind::Transcript => transcript,
            GoldenKind::Printed => printed,
            // Such a golden file contains nothing of the run, so it is compared with itself.
            GoldenKind::Expectations => Some(golden.clone().unwrap_or_default()),
        };
        let is_new = golden.is_none() && outcome.golden != GoldenKind::Transcript;
        let new = |held: Vec<u8>| outcome.golden.golden(&String::from_utf8_lossy(&held)).into_bytes();
        files.insert(TRANSCRIPT.to_owned(), if is_new { held.map(new) } else { held });
        Ok(files)
    }

    fn run_once(&self, outcome: &mut CaseOutcome, revision: Revision) -> Result<RunResult, SystemError> {
        self.run_with_seed(outcome, revision, None)
    }

    fn run_with_seed(
        &self,
        outcome: &mut CaseOutcome,
        revision: Revision,
        seed: Option<u64>,
    ) -> Result<RunResult, SystemError> {
        let run = self.starter.run(&outcome.case, revision, seed, self.temporary)?;
        outcome.wall += run.wall_time;
        for warning in saved_files(run.record.path()).lines() {
            outcome.add_notice(warning);
        }
        Ok(run)
    }

    /// Adds the difference in the transcript to the outcome of a run that did not pass. It does not change the
    /// status, but helps to explain the failure.
    fn add_differences(&self, outcome: &mut CaseOutcome, files: &GoldenFiles) -> Result<(), SystemError> {
        // A run with an error, or with a failure of the machine, has ended too early for a useful comparison.
        if matches!(outcome.status, CaseStatus::Mistake | CaseStatus::Environment) {
            return Ok(());
        }
        let is_shown = |finding: &Finding| is_difference(finding) && finding.path.ends_with(TRANSCRIPT);
        outcome.findings.extend(findings(&outcome.case, files)?.into_iter().filter(is_shown));
        Ok(())
    }

    fn compare_files(&self, outcome: &mut CaseOutcome, files: &GoldenFiles) -> Result<(), SystemError> {
        let findings = findings(&outcome.case, files)?;
        if let Some(fault) = vacuous_golden(outcome, files, &findings) {
            outcome.status = CaseStatus::Failed;
            outcome.repeat = self.command(&outcome.case).to_string();
            let path = outcome.case.golden.join(TRANSCRIPT);
            outcome.findings.push(Finding { path, what: FindingKind::Fault(fault) });
            return Ok(());
        }
        let is_problem = |finding: &Finding| matches!(finding.what, FindingKind::Problem(_));
        outcome.status = match findings.as_slice() {
            [] => return Ok(()),
            some if some.iter().any(is_problem) => CaseStatus::Failed,
            // A case is new only if it has no golden file at all. Otherwise it lacks a single snapshot, which is a
            // difference.
            [one, ..]
                if matches!(one.what, FindingKind::Missing { .. })
                    && golden_files(&outcome.case.golden)?.is_empty() =>
            {
                CaseStatus::New
            }
            _ => CaseStatus::Differs,
        };
        if outcome.status != CaseStatus::Failed {
            if let Mode::Accept(_) = self.suite.mode {
                return self.accept(outcome, &findings, files);
            }
            // `master test` and not `master run`, because the run itself would pass.
            outcome.repeat = self.command(&outcome.case).to_string();
            if !findings.iter().any(|one| matches!(&one.what, FindingKind::Fault(fault) if fault.must_be_edited())) {
                outcome.accept = Some(self.command(&outcome.case).literal("--accept").to_string());
            }
        }
        outcome.findings.extend(findings);
        Ok(())
    }

    /// Accepts the output of this run.
    fn accept(&self, outcome: &mut CaseOutcome, findings: &[Finding], files: &GoldenFiles) -> Result<(), SystemError> {
        if outcome.unanswered().is_some() {
            self.tell_of_unanswered(outcome)?;
        }
        write_goldens(outcome, findings, files, &self.starter.processes)
    }

    /// Tells the user that golden files are about to be accepted from a run with unanswered operations. Fails if the
    /// reporting thread has ended, because the runner is exiting then.
    fn tell_of_unanswered(&self, outcome: &CaseOutcome) -> Result<(), SystemError> {
        let (answer, is_told) = channel();
        self.worker.send(Progress::Accepts(Box::new(outcome.clone()), answer));
        if is_told.recv().is_ok() {
            return Ok(());
        }
        Err(SystemError { attempt: format!("accept {}", outcome.case.golden.display()), source: interrupted() })
    }

    /// Returns the `master test` command line that runs the case again.
    fn command(&self, case: &Case) -> ShellCommand {
        let ScriptSelection { scripts, snapshots, .. } = &self.suite.selection;
        let folders = [("--scripts", scripts, SCRIPTS), ("--snapshots", snapshots, SNAPSHOTS)].into_iter();
        let folders = folders.filter(|(_, folder, default)| *folder != Path::new(default));
        let test = folders.fold(ShellCommand::new("master test"), |test, (name, folder, _)| test.option(name, folder));
        self.with_case(test.flag("--no-earlier-rules", self.suite.earlier_rules == EarlierRules::Refused), case)
    }

    fn repeating_command(&self, case: &Case) -> String {
        self.command(case).option("--repeat", self.suite.repeat.to_string()).to_string()
    }

    /// Adds the options of the runs and the arguments of the case to a command.
    fn with_case(&self, command: ShellCommand, case: &Case) -> ShellCommand {
        command
            .arguments(&self.suite.run_options)
            .script(&case.script)
            .arguments(case.set_options())
            .optional("--protocol", case.protocol.map(|protocol| protocol.name))
    }
}

/// Adds the warnings of a run with another seed, unless their lines have such a warning already.
fn add_gaps_of_seed(known: &mut Vec<Gap>, gaps: Vec<Gap>, seed: u64) {
    for mut gap in gaps {
        if !known.iter().any(|other| (other.kind, other.line) == (gap.kind, gap.line)) {
            gap.message = format!("with seed {seed}, {}", gap.message);
            known.push(gap);
        }
    }
}

/// Returns a fault if the golden file holds nothing of the run, and the script checks nothing itself.
fn vacuous_golden(outcome: &CaseOutcome, files: &GoldenFiles, findings: &[Finding]) -> Option<GoldenFault> {
    // A new golden file already has its header.
    let is_empty = |printed: &str| printed.is_empty() || printed == GoldenKind::Printed.golden("");
    let prints_nothing = files.get(TRANSCRIPT).is_some_and(|printed| text(printed).is_ok_and(is_empty));
    let fault = match outcome.golden {
        GoldenKind::Expectations => GoldenFault::ChecksNothing,
        GoldenKind::Printed
            if prints_nothing
                && !runs_program(&outcome.case)
                && findings.iter().all(|one| one.what.difference().is_none()) =>
        {
            GoldenFault::PrintsNothing
        }
        GoldenKind::Printed | GoldenKind::Transcript => return None,
    };
    (!can_fail(&outcome.case)).then_some(fault)
}

fn is_difference(finding: &Finding) -> bool {
    matches!(finding.what, FindingKind::Differs(_))
}

fn problem(path: &Path, words: String) -> Finding {
    Finding { path: path.to_owned(), what: FindingKind::Problem(words) }
}

/// Keeps the standard error of a run without the lines about what to do next, which the runner prints itself.
fn note_stderr(outcome: &mut CaseOutcome, run: &RunResult) {
    const OMITTED_PREFIXES: [&str; 3] = ["repeat: ", "debug: ", "accepted: "];
    let text = run.stderr.text();
    outcome.debug = text.lines().rev().find_map(|line| line.strip_prefix("debug: ")).map(str::to_owned);
    outcome.stderr = text
        .split_inclusive('\n')
        .filter(|line| !OMITTED_PREFIXES.iter().any(|start| line.starts_with(start)))
        .collect();
}

/// Returns a finding for an end of the run that its standard error does not explain.
fn problem_of_end(script: &Path, end: ExitStatus) -> Option<Finding> {
    let how = end_in_words(end);
    match end.code().map(Verdict::of_exit_code) {
        None => Some(problem(script, format!("the run {how}"))),
        Some(None) => Some(problem(script, format!("the run {how}, which is a bug in splitbrain"))),
        Some(Some(_)) => None,
    }
}

/// Returns the virtual time at which the transcript of a run first differs from its golden file, in seconds.
fn moment_of_difference(outcome: &CaseOutcome, files: &GoldenFiles) -> Option<String> {
    // Printed lines have no times, and a run that failed has a moment that explains more.
    if outcome.golden != GoldenKind::Transcript || outcome.status != CaseStatus::Differs {
        return None;
    }
    let finding = outcome.findings.iter().find(|finding| finding.path.ends_with(TRANSCRIPT))?;
    let transcript = text(files.get(TRANSCRIPT)?).ok()?;
    time_of_line(transcript, finding.what.difference()?.first_found_line()).map(str::to_owned)
}

/// Compares all golden files of a case with the output of its run. The finding about the transcript comes first.
fn findings(case: &Case, files: &GoldenFiles) -> Result<Vec<Finding>, SystemError> {
    let mut findings = Vec::new();
    let (transcript, snapshots): (Vec<_>, Vec<_>) = files.iter().partition(|(name, _)| *name == TRANSCRIPT);
    for (name, bytes) in transcript.into_iter().chain(snapshots) {
        let path = case.golden.join(name);
        let compare = if name == TRANSCRIPT { compare_transcript } else { compare };
        match text(bytes) {
            Ok(found) => findings.extend(compare(read(&path)?.as_deref(), found).map(|what| Finding { path, what })),
            Err(reason) => findings.push(problem(&path, reason.to_owned())),
        }
    }
    let made = |name: &String| files.contains_key(name);
    let not_made = golden_files(&case.golden)?.into_iter().filter(|name| !made(name));
    findings.extend(not_made.map(|name| Finding { path: case.golden.join(name), what: FindingKind::NotMade }));
    Ok(findings)
}
