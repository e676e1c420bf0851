//! `verify all`: checks every property that the servers promise, as one procedure at its line.
//!
//! 1. Check the run as the script has left it. Under consensus, the last of these checks ends the faults.
//! 2. Recover, if this is the last line. Elsewhere the faults stay, because later lines rely on them.
//! 3. Compare the recovered servers.
//! 4. Test the dumps on which a comparison has relied.
//! 5. Read the writes back.
//! 6. Judge the history again, with all operations of these steps.
//! 7. Write the checks that have held to the transcript, and print their number.
//!
//! A violation is reported at once, so that a later error cannot lose it. A check that has nothing to examine is
//! skipped, and named in the outcome of the run.

use splitbrain_checker::history::Call;
use splitbrain_core::base::{Verdict, counted};
use splitbrain_core::finding::{Code, Finding, GapKind, Severity};
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::Consistency;
use splitbrain_system::{DumpKind, Evidence, Inspected};

use crate::commands::verification::answers::{judge_later_responses, warn_of_failed_reads};
use crate::commands::verification::chains::find_late_fork;
use crate::commands::verification::dump_evidence::test_doubtful_dumps;
use crate::commands::verification::read_back::{Occasion, READ_BACK, ReadBackResult, WriteSearch};
use crate::commands::verification::recovery::{CONVERGED, PROGRESS, compare_recovered, recover_for_good};
use crate::commands::verification::{
    ALL, CHAINS, DURABLE, LEADERS, LINEARIZABLE, MESSAGES, ORDERED, PropertyOutcome, RunCheck, SESSIONS, conclude,
    promised_checks, verdict_line,
};
use crate::dump_reliance::rely_on_dumps;
use crate::judge::{CheckOutcome, Examined, UndecidedCause};
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, ServerProgram};

/// Takes the result of a check. It gets those that have held last.
type ResultHandler<'h> = dyn FnMut(&mut Experiment, &'static str, PropertyOutcome) -> Result<(), RunError> + 'h;

/// What the procedure has found, beyond the results of its checks.
#[derive(Default)]
pub(super) struct Summary {
    held: Vec<&'static str>,
    skipped: Vec<&'static str>,
    violated: Vec<&'static str>,
    /// Whether anything has failed, or is undecided.
    pub has_problem: bool,
    has_evidence_about_servers: bool,
    is_read_back: bool,
    /// The faults of the run before the recovery, in words.
    exercised: String,
}

/// One execution of the procedure.
struct Procedure<'p> {
    evidence: &'p Evidence,
    checks: Vec<&'static RunCheck>,
    occasion: Occasion,
    handler: &'p mut ResultHandler<'p>,
    /// The checks that have held so far.
    held: Vec<(&'static str, Examined)>,
    /// That servers differed under a fault, until they are compared without it.
    excused_divergence: Option<UndecidedCause>,
    is_progress_undecided: bool,
    summary: Summary,
}

pub(super) fn verify_all(experiment: &mut Experiment, evidence: &Evidence) -> Result<(), RunError> {
    let position = evidence.position();
    let summary = check_everything(experiment, evidence, &mut conclude_part)?;
    let script = ScriptOperations::of(evidence, position);
    note_what_servers_hide(experiment);
    if experiment.settings().server_program.has_unknown_agreement() {
        return experiment.warn(&RunWarning::AgreementUnknown);
    }
    if summary.has_problem {
        return Ok(());
    }
    if summary.held.is_empty() && !(summary.is_read_back && experiment.settings().is_sampled()) {
        return conclude(experiment, ALL, PropertyOutcome::no_evidence("nothing happened that could be checked"));
    }
    if let Some(reason) = find_lack_of_evidence(experiment, &summary, script) {
        let names: Vec<_> = summary.skipped.iter().map(|name| format!("`{name}`")).collect();
        let skipped = if names.is_empty() { String::new() } else { format!("; `verify` skipped {}", names.join(", ")) };
        return experiment.report(Finding::new(Code::ChecksSkipped, format!("{ALL}: {reason}{skipped}")));
    }
    // Reading back may be all that these servers allow.
    let count = counted(summary.held.len().max(1) as u64, "check");
    experiment.print_pass(&verdict_line(ALL, Verdict::Passed, &format!("{count}; the run had {}", summary.exercised)))
}

/// Concludes one of the checks. Only the transcript says that it holds, so that a pass is one line.
fn conclude_part(experiment: &mut Experiment, name: &'static str, outcome: PropertyOutcome) -> Result<(), RunError> {
    let CheckOutcome::Held(examined) = outcome else { return conclude(experiment, name, outcome) };
    experiment.transcribe(&verdict_line(name, Verdict::Passed, examined.description()))?;
    experiment.conclude(name, CheckOutcome::Held(examined))
}

/// Executes the procedure, and passes the result of each check to `handler`.
pub(super) fn check_everything<'p>(
    experiment: &mut Experiment,
    evidence: &'p Evidence,
    handler: &'p mut ResultHandler<'p>,
) -> Result<Summary, RunError> {
    let earlier_problems = count_problems(experiment);
    let position = evidence.position();
    let mut procedure = Procedure {
        evidence,
        checks: promised_checks(experiment),
        occasion: Occasion::of(experiment),
        handler,
        held: Vec::new(),
        excused_divergence: None,
        is_progress_undecided: false,
        summary: Summary::default(),
    };
    procedure.run_checks(experiment)?;
    procedure.summary.exercised = evidence.notes().exercised();
    if procedure.summary.violated.is_empty() && !procedure.is_progress_undecided {
        procedure.examine_final_state(experiment)?;
    }
    procedure.judge_again(experiment, position)?;
    // A server may have exited meanwhile, a dump may have failed, or the recovery may have cancelled a fault.
    procedure.summary.has_problem |= count_problems(experiment) > earlier_problems;
    procedure.finish(experiment)
}

/// Notes that `verify all` relies on the stores of servers that implement `inspect`. Only they show what a server holds
/// that serves no read. The comparison of servers with sockets has noted that itself.
fn doubt_inspected_stores(experiment: &mut Experiment) -> Result<(), RunError> {
    let is_program = matches!(experiment.settings().server_program, ServerProgram::User(_));
    if !is_program || experiment.settings().is_sampled() || !may_expect_recovery(experiment) {
        return Ok(());
    }
    let mut servers = experiment.system().replicas();
    servers.retain(|server| experiment.cluster().is_running(*server));
    let stores = experiment.client().read_stores(&servers)?;
    if stores.iter().any(|(_, store)| matches!(store, Inspected::Shown(_))) {
        rely_on_dumps(experiment, &[DumpKind::Store])?;
    }
    Ok(())
}

/// Returns how many findings keep the run from passing.
fn count_problems(experiment: &Experiment) -> usize {
    experiment.judge().findings().filter(|finding| finding.severity >= Severity::Undecided).count()
}

impl Procedure<'_> {
    fn run_checks(&mut self, experiment: &mut Experiment) -> Result<(), RunError> {
        // The faults that keep the servers apart end, and the servers are compared again.
        let compares_again = self.promises(PROGRESS) || self.occasion.is_last;
        for check in self.checks.clone() {
            let outcome = match check.evaluate(experiment, self.evidence)? {
                PropertyOutcome::Undecided(cause) if cause.kind == GapKind::NoEvidence => {
                    PropertyOutcome::NotApplicable(cause.text)
                }
                PropertyOutcome::Undecided(cause)
                    if check.name == CONVERGED && compares_again && !experiment.has_lost_disks() =>
                {
                    self.excused_divergence = Some(cause);
                    continue;
                }
                PropertyOutcome::NotApplicable(reason) if check.name == CONVERGED && self.promises(PROGRESS) => {
                    PropertyOutcome::NotApplicable(format!("{reason}; `{PROGRESS}` compares them after their recovery"))
                }
                other => other,
            };
            self.is_progress_undecided |= check.name == PROGRESS && matches!(outcome, CheckOutcome::Undecided(_));
            self.take(experiment, check.name, outcome)?;
        }
        if self.has_held(PROGRESS) {
            self.note_late_convergence(experiment)?;
        }
        Ok(())
    }

    /// Recovers, compares, tests the dumps, and reads back.
    fn examine_final_state(&mut self, experiment: &mut Experiment) -> Result<(), RunError> {
        let mut search = WriteSearch::plan(experiment, self.evidence, self.promises_final_values(experiment));
        let is_confirmed = search.is_confirmed_by_stores(experiment, self.evidence, self.occasion)?;
        let is_built_in = matches!(experiment.settings().server_program, ServerProgram::Protocol(_));
        // This keeps the schedules of a search short, and later lines from noticing the check.
        let is_done = is_confirmed && self.excused_divergence.is_none() && (is_built_in || !self.occasion.is_last);
        if !is_done && may_expect_recovery(experiment) {
            let has_recovered = self.occasion.is_last && recover_for_good(experiment)?;
            self.compare(experiment, has_recovered)?;
            // Operations that were pending have ended.
            search = WriteSearch::plan(experiment, self.evidence, self.promises_final_values(experiment));
        }
        if !self.summary.violated.is_empty() {
            return Ok(());
        }
        doubt_inspected_stores(experiment)?;
        // Later lines would see the write of this test, unless `progress` has written such keys anyway.
        if self.occasion.is_last || self.has_held(PROGRESS) {
            for views in test_doubtful_dumps(experiment, self.occasion.is_last)? {
                self.summary.has_problem = true;
                self.held.retain(|(name, _)| !relies_on(name, &views));
            }
        }
        let result =
            if is_done { ReadBackResult::Confirmed } else { search.run(experiment, self.evidence, self.occasion)? };
        match result {
            ReadBackResult::Confirmed => self.summary.is_read_back = true,
            ReadBackResult::Skipped => {}
            ReadBackResult::Violated(name, violation) => self.take(experiment, name, violation.into())?,
            ReadBackResult::Undecided(reason) => {
                self.summary.has_problem = true;
                let message = format!("`verify all` could not read the writes back: {}", reason.replace('\n', ": "));
                experiment.report(Finding::new(Code::WritesNotReadBack, message))?;
            }
        }
        Ok(())
    }

    fn compare(&mut self, experiment: &mut Experiment, has_recovered: bool) -> Result<(), RunError> {
        if !self.promises(CONVERGED) {
            return Ok(());
        }
        let has_changed = has_recovered || self.occasion.is_last && self.excused_divergence.is_some();
        match compare_recovered(experiment, self.evidence, has_changed)? {
            Some(outcome) => {
                self.excused_divergence = None;
                self.take(experiment, CONVERGED, outcome)
            }
            None if has_changed => self.note_late_convergence(experiment),
            None => Ok(()),
        }
    }

    /// Judges what the servers did and hold after `position`, at which the checks began.
    fn judge_again(&mut self, experiment: &mut Experiment, position: u64) -> Result<(), RunError> {
        if self.summary.violated.is_empty()
            && let Some(fork) = find_late_fork(experiment)?
        {
            self.take(experiment, CHAINS, fork)?;
        }
        let has_responses = ScriptOperations::of(self.evidence, position) == ScriptOperations::SomeSucceeded;
        for check in self.checks.clone() {
            if self.summary.violated.contains(&check.name) {
                continue;
            }
            let outcome = match check.name {
                LINEARIZABLE | ORDERED | SESSIONS => judge_later_responses(experiment, self.evidence, check, position),
                LEADERS => check.evaluate(experiment, self.evidence)?,
                _ => continue,
            };
            let is_reported = [PROGRESS, DURABLE].iter().any(|name| self.summary.violated.contains(name));
            // A check that was skipped at first is the only one to see the responses that the script has got meanwhile.
            let is_relied_on = self.has_held(check.name) || has_responses && self.summary.skipped.contains(&check.name);
            match &outcome {
                // The wrong response is the one that a probe or a read has just failed on.
                CheckOutcome::Violated(_) if is_reported && [LINEARIZABLE, ORDERED].contains(&check.name) => {
                    self.withdraw(check.name);
                }
                CheckOutcome::Violated(_) => self.take(experiment, check.name, outcome)?,
                CheckOutcome::Undecided(cause) if cause.kind != GapKind::NoEvidence && is_relied_on => {
                    self.take(experiment, check.name, outcome)?;
                }
                CheckOutcome::Undecided(_) | CheckOutcome::Held(_) | CheckOutcome::NotApplicable(_) => {}
            }
        }
        Ok(())
    }

    /// Passes on the checks that have held to the end.
    fn finish(mut self, experiment: &mut Experiment) -> Result<Summary, RunError> {
        if let Some(cause) = self.excused_divergence.take() {
            self.take(experiment, CONVERGED, CheckOutcome::Undecided(cause))?;
        }
        if self.has_held(SESSIONS) && !self.summary.is_read_back && !self.summary.has_problem {
            self.summary.has_problem = warn_of_failed_reads(experiment, self.evidence)?;
        }
        let mut summary = self.summary;
        for (name, examined) in self.held {
            summary.held.push(name);
            summary.has_evidence_about_servers |= examined.is_sufficient();
            (self.handler)(experiment, name, CheckOutcome::Held(examined))?;
        }
        if summary.is_read_back && !summary.has_evidence_about_servers {
            summary.has_evidence_about_servers = true;
            experiment.conclude(READ_BACK, CheckOutcome::held_for(1, "store"))?;
        }
        Ok(summary)
    }

    /// Keeps a check that has held for the end, and passes on any other result.
    fn take(
        &mut self,
        experiment: &mut Experiment,
        name: &'static str,
        outcome: PropertyOutcome,
    ) -> Result<(), RunError> {
        self.withdraw(name);
        match outcome {
            CheckOutcome::Held(examined) => {
                self.held.push((name, examined));
                return Ok(());
            }
            CheckOutcome::Violated(_) => {
                self.summary.violated.push(name);
                self.summary.has_problem = true;
            }
            CheckOutcome::Undecided(_) => self.summary.has_problem = true,
            CheckOutcome::NotApplicable(ref reason) => {
                self.summary.skipped.push(name);
                experiment.judge_mut().note_omission(name, reason);
            }
        }
        (self.handler)(experiment, name, outcome)
    }

    /// Notes that the servers have converged, if they differed while a fault was active.
    fn note_late_convergence(&mut self, experiment: &mut Experiment) -> Result<(), RunError> {
        let Some(cause) = self.excused_divergence.take() else { return Ok(()) };
        let reason = format!("{}; they converged once the faults had ended", cause.text);
        self.take(experiment, CONVERGED, CheckOutcome::NotApplicable(reason))
    }

    fn withdraw(&mut self, name: &str) {
        self.held.retain(|(held, _)| *held != name);
    }

    fn has_held(&self, name: &str) -> bool {
        self.held.iter().any(|(held, _)| *held == name)
    }

    fn promises(&self, name: &str) -> bool {
        self.checks.iter().any(|check| check.name == name)
    }

    /// Returns whether the checks imply that every acknowledged write can be read after a recovery.
    fn promises_final_values(&self, experiment: &Experiment) -> bool {
        let is_implied = match experiment.consistency() {
            Consistency::Consensus => {
                (self.promises(LINEARIZABLE) || self.promises(ORDERED)) && self.promises(PROGRESS)
            }
            Consistency::Eventual => self.promises(CONVERGED),
        };
        is_implied && experiment.settings().promises.get(DURABLE) != Some(&false)
    }
}

/// Returns whether the servers must come to a correct state once the faults have ended.
fn may_expect_recovery(experiment: &Experiment) -> bool {
    !experiment.judge().expects_wrong_data()
        && !experiment.has_lost_disks()
        && !experiment.settings().server_program.has_unknown_agreement()
}

/// Returns whether the check `name` is void if these views cannot show writes.
fn relies_on(name: &str, views: &[DumpKind]) -> bool {
    match name {
        CHAINS => views.contains(&DumpKind::Chain),
        CONVERGED => true,
        _ => false,
    }
}

/// Notes the checks that a user's servers do not allow.
fn note_what_servers_hide(experiment: &mut Experiment) {
    match experiment.consistency() {
        Consistency::Eventual if experiment.settings().is_sampled() => {
            experiment.judge_mut().skip(SESSIONS, "servers with sockets do not stamp their writes");
        }
        Consistency::Consensus if matches!(experiment.settings().server_program, ServerProgram::User(_)) => {
            let reason = "the servers do not show their disks, so only a crash in the script can reveal a lost write";
            experiment.judge_mut().skip(DURABLE, reason);
        }
        Consistency::Eventual | Consistency::Consensus => {}
    }
}

/// What has become of the operations of the script. One that was pending may have succeeded during `verify all`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ScriptOperations {
    None,
    AllFailed,
    /// One has shown something about a key.
    SomeSucceeded,
}

impl ScriptOperations {
    /// Leaves out the probes of the procedure, which began at `position`. A workload goes on during it.
    fn of(evidence: &Evidence, position: u64) -> Self {
        let all = evidence.operations();
        let is_of_script = |call: &&Call| call.begun.number <= position || call.workload.is_some();
        let operations: Vec<_> = all.iter().filter(is_of_script).collect();
        if operations.is_empty() {
            Self::None
        } else if operations.iter().any(|call| call.succeeded().is_some() || call.is_mismatch()) {
            Self::SomeSucceeded
        } else {
            Self::AllFailed
        }
    }
}

/// Returns why the checks that have held are too little for a pass.
fn find_lack_of_evidence(experiment: &Experiment, summary: &Summary, script: ScriptOperations) -> Option<&'static str> {
    // The network delivers messages even if servers never respond. Checking it is enough only if the user asked for
    // that.
    let wants_only_network = experiment.settings().promises.get(MESSAGES) == Some(&true)
        || promised_checks(experiment).iter().all(|check| check.name == MESSAGES);
    let has_only_checked_network = !wants_only_network && !summary.has_evidence_about_servers;
    // Commands at nodes can have made the state that servers with sockets show.
    let is_tested_otherwise = summary.held.contains(&PROGRESS) || experiment.system().has_other_writers();
    match script {
        ScriptOperations::AllFailed if has_only_checked_network => {
            Some("no operation succeeded, so only the network was checked")
        }
        _ if has_only_checked_network => Some("only the network was checked"),
        _ if summary.skipped.is_empty() => None,
        ScriptOperations::None if is_tested_otherwise => None,
        ScriptOperations::None | ScriptOperations::AllFailed => Some("no operation in the script succeeded"),
        ScriptOperations::SomeSucceeded => None,
    }
}
