//! Executes one numbered schedule of a sweep, and records what its faults have led to.
//!
//! A round that does not pass, or whose call does not come, runs again alone. Only if a failure needs earlier rounds
//! does its script keep them.

use std::collections::{BTreeSet, VecDeque};

use splitbrain_core::finding::{Code, Finding};

use crate::action::intercept::InterceptAction;
use crate::nemesis::program::ProgramSchedule;
use crate::run::ScheduleOutcome;
use crate::run::call_tally::{CallResult, CallTally, RequestTally};
use crate::run::failure::ScheduleFailure;
use crate::run::gaps::{can_follow_from_faults, gaps_of_both_runs};
use crate::search::accepted::{AcceptedFailure, identify};
use crate::search::context::SearchContext;
use crate::search::processes::ProgramRunner;
use crate::search::shrinking::ShrinkTrials;
use crate::shrink::Counterexample;
use crate::sweep::catalog::{CallGroup, Parties, split_after_period};
use crate::sweep::run::{RoundCalls, run_rounds};
use crate::sweep::schedules::SweepRound;

const NOT_REPEATED: &str = "a call of an earlier run did not come again, so its fault was not tested; the runs must \
                            repeat, see `master help manual troubleshooting`";

/// What all schedules of a sweep have in common.
pub(super) struct SweepSetting<'s> {
    pub schedule: &'s ProgramSchedule,
    pub parties: Parties,
    pub accepted: &'s [AcceptedFailure],
    pub context: &'s SearchContext<'s>,
    /// Whether the search goes on after a finding.
    pub wants_several_findings: bool,
    /// The calls in the fault period of the run without faults.
    pub normal: Vec<CallGroup>,
    /// All calls of that run, and a tally that lists them.
    pub known_calls: BTreeSet<String>,
    pub blank_tally: CallTally,
}

/// The result of a numbered schedule.
pub(super) struct SweptSchedule {
    pub outcome: ScheduleOutcome,
    pub passed: Vec<PassedRound>,
}

/// A round without a failure. Its calls show how the programs recover.
pub(super) struct PassedRound {
    pub triggered: Vec<InterceptAction>,
    pub groups: Vec<CallGroup>,
}

/// A numbered schedule that is being executed.
struct Trial<'t> {
    setting: &'t SweepSetting<'t>,
    runner: &'t ProgramRunner,
    /// The rounds that are still to run.
    pending: VecDeque<SweepRound>,
    /// The sum of the runs so far.
    outcome: Option<ScheduleOutcome>,
    passed: Vec<PassedRound>,
}

impl SweepSetting<'_> {
    /// Executes the rounds of a schedule.
    pub fn try_rounds(&self, runner: &ProgramRunner, rounds: &[SweepRound]) -> SweptSchedule {
        let pending = rounds.iter().cloned().collect();
        let mut trial = Trial { setting: self, runner, pending, outcome: None, passed: Vec::new() };
        while !trial.pending.is_empty() && !trial.is_over() {
            trial.run_pending();
        }
        SweptSchedule { outcome: trial.outcome.unwrap_or_default(), passed: trial.passed }
    }

    /// Lists the calls of a round, and the result of its fault if it has only one.
    fn tally_of(&self, round: &SweepRound, calls: &RoundCalls, groups: &[CallGroup], result: CallResult) -> CallTally {
        let mut tally = self.blank_tally.clone();
        let is_normal = |group: &CallGroup| self.normal.iter().any(|known| known.key == group.key);
        for group in groups.iter().filter(|group| !is_normal(group)) {
            tally.results.entry(group.key.to_string()).or_default();
            tally.recovery.insert(group.key.to_string());
        }
        tally.after_period.extend(self.parties.names(split_after_period(&calls.log).1));
        let late_writes = self.parties.late_writes(&calls.log).into_iter().map(|key| key.to_string());
        tally.late_recovery = late_writes.filter(|call| !self.known_calls.contains(call)).collect();
        if let [fault] = &round.faults[..]
            && calls.triggered.contains(fault)
        {
            let call = fault.call.to_string();
            let group = self.normal.iter().chain(groups).find(|group| group.key == fault.call);
            let count = group.map_or(0, CallGroup::request_count);
            let tried = self.parties.trapped_request(&calls.log, &fault.call).into_iter().collect();
            tally.requests.insert(call.clone(), RequestTally { count, tried });
            tally.results.insert(call, [(fault.fault.word.to_owned(), result)].into());
        }
        tally
    }
}

impl Trial<'_> {
    fn has_failed(&self) -> bool {
        self.outcome.as_ref().is_some_and(|outcome| outcome.failure.is_some())
    }

    fn is_over(&self) -> bool {
        self.has_failed() && !self.setting.wants_several_findings
    }

    /// Starts the application, and executes as many pending rounds as pass.
    fn run_pending(&mut self) {
        let faults: Vec<_> = self.pending.iter().map(SweepRound::all_faults).collect();
        let (mut outcome, seen) = execute(self.runner, self.setting.schedule, &faults);
        let mut rounds: Vec<_> = self.pending.drain(..seen.len().max(1)).collect();
        if seen.len() <= 1 {
            return self.conclude(&rounds[0], outcome, &seen.into_iter().next().unwrap_or_default());
        }
        let has_passed = outcome.failure.is_none() && !outcome.is_undecided;
        let suspect = if has_passed { None } else { rounds.pop() };
        let mut missed = Vec::new();
        for (round, calls) in rounds.into_iter().zip(&seen) {
            if has_missed_its_call(&round, calls) {
                missed.push(round);
            } else {
                let result = if outcome.tally.unjudged > 0 { CallResult::Undecided } else { result_of_pass(calls) };
                self.record(&round, calls, result, &mut outcome);
            }
        }
        // A search reports these if all its schedules have them, but here a single round may be the cause.
        let has_always_failed = seen.iter().all(|calls| calls.has_failed_load);
        outcome.gaps.retain(|it| !can_follow_from_faults(&it.gap) || has_always_failed && !it.gap.is_undecided());
        let alone = suspect.and_then(|round| self.run_alone(&round));
        outcome.failure.take_if(|failure| alone.is_some_and(|alone| alone.is_like(failure)));
        self.find_cause_among_rounds(&mut outcome);
        self.add(outcome);
        for round in missed {
            if !self.is_over() {
                self.run_alone(&round);
            }
        }
    }

    /// Executes a round in a run of its own. Returns its failure, accepted or not.
    fn run_alone(&mut self, round: &SweepRound) -> Option<ScheduleFailure> {
        let (outcome, seen) = execute(self.runner, self.setting.schedule, &[round.all_faults()]);
        let failure = outcome.failure.clone();
        self.conclude(round, outcome, &seen.into_iter().next().unwrap_or_default());
        failure
    }

    /// Adds the outcome of a run with one round.
    fn conclude(&mut self, round: &SweepRound, mut outcome: ScheduleOutcome, calls: &RoundCalls) {
        let result = if outcome.failure.is_some() {
            CallResult::Failed
        } else if outcome.is_undecided || outcome.tally.unjudged > 0 {
            CallResult::Undecided
        } else {
            result_of_pass(calls)
        };
        self.record(round, calls, result, &mut outcome);
        if round.causes.is_empty() && has_missed_its_call(round, calls) {
            outcome.gaps.push(Finding::new(Code::NotRepeated, NOT_REPEATED).into());
        }
        self.find_cause(&mut outcome);
        if let Some(accepted) = outcome.accepted.first()
            && !self.setting.accepted.iter().any(|known| accepted.has_symptom(&known.id))
        {
            // The accepted call has ended the run, and may have hidden the other faults.
            let mut others = round.clone();
            others.faults.retain(|fault| !accepted.calls.contains(&fault.call.to_string()));
            if (1..round.faults.len()).contains(&others.faults.len()) {
                self.pending.push_front(others);
            }
        }
        self.add(outcome);
    }

    fn record(&mut self, round: &SweepRound, calls: &RoundCalls, result: CallResult, outcome: &mut ScheduleOutcome) {
        let groups = self.setting.parties.groups(&calls.log);
        outcome.tally.calls.add(&self.setting.tally_of(round, calls, &groups, result));
        // The numbers of later schedules must not depend on whether the search goes on after a finding.
        if result != CallResult::Failed && !self.has_failed() {
            self.passed.push(PassedRound { triggered: calls.triggered.clone(), groups });
        }
    }

    /// Gives a failure its ID, or sets it aside as accepted. The ID covers only the calls that the failure needs.
    fn find_cause(&self, outcome: &mut ScheduleOutcome) {
        let accepted = self.setting.accepted;
        let is_accepted_at_any_call =
            |failure: &ScheduleFailure| accepted.iter().any(|known| failure.has_symptom(&known.id));
        if !outcome.failure.as_ref().is_some_and(is_accepted_at_any_call) {
            self.shrink(outcome);
        }
        identify(outcome, accepted);
    }

    /// Does the same for a failure that needs an earlier round. The faults to blame had seemed to be survived.
    fn find_cause_among_rounds(&self, outcome: &mut ScheduleOutcome) {
        if self.shrink(outcome) {
            for fault in outcome.plan.intercepts() {
                let results = outcome.tally.calls.results.entry(fault.call.to_string()).or_default();
                results.insert(fault.fault.word.to_owned(), CallResult::Failed);
            }
        }
        identify(outcome, self.setting.accepted);
    }

    /// Removes the faults that a finding does not need, if its ID is compared with others. Returns whether it is.
    /// Otherwise the search ends here, and shrinks the finding after it has told the user.
    fn shrink(&self, outcome: &mut ScheduleOutcome) -> bool {
        let is_id_compared = self.setting.wants_several_findings || !self.setting.accepted.is_empty();
        let Some(failure) = outcome.failure.take_if(|failure| is_id_compared && failure.cause.blames_servers()) else {
            return false;
        };
        let found = Counterexample::new(0, outcome.plan.clone(), failure);
        let shorter = with_fewest_intercepts(&found, &ShrinkTrials::new(self.runner, self.setting.context));
        outcome.plan = shorter.plan;
        outcome.failure = Some(shorter.failure);
        true
    }

    /// Adds a run to the outcome of the schedule.
    fn add(&mut self, mut run: ScheduleOutcome) {
        if let Some(evidence) = &mut run.tally.evidence {
            // The list of calls says more.
            evidence.load.no_traffic_seen = false;
        }
        let Some(sum) = &mut self.outcome else {
            self.outcome = Some(run);
            return;
        };
        if sum.failure.is_none() {
            sum.plan = run.plan;
            sum.failure = run.failure;
            sum.failure_id = run.failure_id;
        } else if let Some(failure) = run.failure {
            sum.later_failures.push((run.plan, failure));
        }
        sum.tally.add_run(&run.tally);
        sum.accepted.append(&mut run.accepted);
        sum.gaps = gaps_of_both_runs(&sum.gaps, &run.gaps);
        sum.states.append(&mut run.states);
        sum.steps += run.steps;
    }
}

/// Removes the faults that a failure does not need.
pub(super) fn with_fewest_intercepts(found: &Counterexample, trials: &ShrinkTrials<'_>) -> Counterexample {
    found.with_fewest_intercepts(&|plan| if trials.admits_attempt() { trials.runner.run(plan, None) } else { None })
}

/// Executes a run with these faults in its rounds.
pub(super) fn execute(
    runner: &ProgramRunner,
    schedule: &ProgramSchedule,
    rounds: &[Vec<InterceptAction>],
) -> (ScheduleOutcome, Vec<RoundCalls>) {
    let mut seen = Vec::new();
    let outcome = runner.confirm_on_new_processes(&mut |config| {
        let (outcome, calls) = run_rounds(config, schedule, rounds);
        seen = calls;
        outcome
    });
    (outcome, seen)
}

/// Among several faults, one may prevent the call of another.
fn has_missed_its_call(round: &SweepRound, calls: &RoundCalls) -> bool {
    matches!(&round.faults[..], [single] if !calls.triggered.contains(single))
}

fn result_of_pass(calls: &RoundCalls) -> CallResult {
    if calls.has_failed_load { CallResult::LoadFailed } else { CallResult::Survived }
}
