//! Numbers the schedules of a sweep, so that a campaign can run them like the seeds of a random search.
//!
//! The later schedules depend on what the screening schedules have seen. So each shard runs all of those, but counts
//! only its own.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use splitbrain_commands::InterceptFault;
use splitbrain_core::gap::{Gap, GapKind, Impact};

use crate::action::intercept::InterceptAction;
use crate::nemesis::program::ProgramSchedule;
use crate::run::ScheduleOutcome;
use crate::run::call_tally::{CallResult, CallTally};
use crate::search::baseline::Baseline;
use crate::search::processes::ProgramRunner;
use crate::sweep::catalog::{CallGroup, Parties};
use crate::sweep::run::{RunCalls, run_intercepts};
use crate::sweep::schedules::{SweepSchedule, SweepStage};

/// Each call takes about eight runs.
const MAX_CALLS: usize = 500;

const NO_CALLS: &str = "the fault period has no TCP call between two nodes to which these faults apply; run the load in \
                        it, on another node than the servers (a gateway runs on theirs)";
const DATAGRAMS: &str = "the sweep does not cover UDP; also search with `--faults survivable`";
const LATE_NODES: &str = "the sweep does not cover nodes that join in the fault period; start them before it";
const NOT_REPEATED: &str = "a call of an earlier run did not come again, so its fault was not tested; the runs must \
                            repeat, see `master help manual troubleshooting`";

/// A sweep whose run without faults is over.
pub(super) struct CallSweep<'s> {
    schedule: &'s ProgramSchedule,
    parties: Parties,
    /// The calls of the run without faults.
    normal: SweepStage<'s>,
    after_period: BTreeSet<String>,
    screening: Vec<(SweepSchedule, OnceLock<SweptRun>)>,
    later: OnceLock<Vec<SweepSchedule>>,
}

struct SweptRun {
    outcome: ScheduleOutcome,
    triggered: Vec<InterceptAction>,
    groups: Vec<CallGroup>,
}

impl<'s> CallSweep<'s> {
    /// Runs the script without faults.
    pub fn begin(
        schedule: &'s ProgramSchedule,
        faults: &'s [&'static InterceptFault],
        runner: &ProgramRunner,
    ) -> (Self, Baseline) {
        let (mut outcome, calls) = execute(runner, schedule, &[]);
        // They are about faults that miss the load, which these cannot.
        outcome.load.warnings.retain(|warning| warning.gap.kind != GapKind::NoEffect);
        let parties = Parties::of(&schedule.plan);
        let normal = SweepStage { causes: &[], groups: parties.groups(&calls.log), faults };
        let screening = normal.screening().into_iter().map(|schedule| (schedule, OnceLock::new())).collect();
        let after_period = calls.log.iter().rev().take_while(|call| !call.is_in_period);
        let after_period = after_period.filter_map(|call| Some(parties.key_of(call)?.to_string())).collect();
        let sweep = Self { schedule, parties, normal, after_period, screening, later: OnceLock::new() };
        let baseline = Baseline::of(schedule.plan.seed(), &|_| outcome.clone())
            .with_gaps(sweep.gaps(&calls), schedule.plan.seed());
        (sweep, baseline)
    }

    fn gaps(&self, calls: &RunCalls) -> Vec<Gap> {
        let mut gaps = Vec::new();
        if let Some(group) = self.normal.groups.get(MAX_CALLS) {
            let message = format!(
                "the load makes more than {MAX_CALLS} different calls, such as `{}`; shorten it, or put a digit into each ID",
                group.key
            );
            gaps.push(Gap::new(GapKind::Inconclusive, Impact::Undecided, message));
        } else if self.count() == 0 {
            gaps.push(Gap::new(GapKind::NoEvidence, Impact::Undecided, NO_CALLS));
        }
        if let Some(call) = self.parties.first_late_write(&calls.log) {
            let message = format!(
                "`{call}` comes only after the fault period, so it gets no fault; if it is background work, add a `wait` \
                 before `nemesis end`"
            );
            gaps.push(Gap::warning(GapKind::NoEffect, message));
        }
        if calls.has_datagrams {
            gaps.push(Gap::warning(GapKind::NoEffect, DATAGRAMS));
        }
        if calls.log.iter().any(|call| call.is_in_period && self.parties.key_of(call).is_none()) {
            gaps.push(Gap::warning(GapKind::NoEffect, LATE_NODES));
        }
        gaps
    }

    /// Returns the number of schedules. It grows by those of recovery calls when the screening is over.
    pub fn count(&self) -> u64 {
        let later = self.later.get().map_or_else(|| self.normal.after_screening(&[]).len(), Vec::len);
        (self.screening.len() + later) as u64
    }

    /// Executes a schedule. They are numbered from 1.
    pub fn run_number(&self, runner: &ProgramRunner, number: u64) -> ScheduleOutcome {
        let index = (number - 1) as usize;
        if index < self.screening.len() {
            return self.screened(runner, index).outcome.clone();
        }
        let later = self.later.get_or_init(|| self.normal.after_screening(&self.recoveries(runner)));
        match later.get(index - self.screening.len()) {
            Some(schedule) => self.run(runner, schedule).outcome,
            None => ScheduleOutcome { is_past_end: true, ..ScheduleOutcome::default() },
        }
    }

    fn screened(&self, runner: &ProgramRunner, index: usize) -> &SweptRun {
        let (schedule, run) = &self.screening[index];
        run.get_or_init(|| self.run(runner, schedule))
    }

    /// Returns the calls that only faults have brought about, for each screening run that has passed.
    fn recoveries(&self, runner: &ProgramRunner) -> Vec<SweepStage<'_>> {
        let runs = (0..self.screening.len()).map(|index| self.screened(runner, index));
        let mut stages = Vec::new();
        for run in runs.filter(|run| run.outcome.failure.is_none()) {
            let groups = run.groups.iter().filter(|group| group.adds_to(&self.normal.groups)).cloned().collect();
            stages.push(SweepStage { causes: &run.triggered, groups, faults: self.normal.faults });
        }
        stages
    }

    fn run(&self, runner: &ProgramRunner, schedule: &SweepSchedule) -> SweptRun {
        let (mut outcome, calls) = execute(runner, self.schedule, &[&schedule.causes[..], &schedule.faults].concat());
        let groups = self.parties.groups(&calls.log);
        let results =
            self.normal.groups.iter().chain(&groups).map(|group| (group.key.to_string(), [].into())).collect();
        let is_new = |group: &&CallGroup| self.normal.groups.iter().all(|known| known.key != group.key);
        let recovery = groups.iter().filter(is_new).map(|group| group.key.to_string()).collect();
        outcome.tally.calls = CallTally { results, recovery, after_period: self.after_period.clone() };
        if let Some(evidence) = &mut outcome.tally.evidence {
            // The list of calls says more.
            evidence.load.no_traffic_seen = false;
        }
        if let [single] = &schedule.faults[..] {
            if calls.triggered.contains(single) {
                let result = result_of(&outcome);
                outcome
                    .tally
                    .calls
                    .results
                    .insert(single.call.to_string(), [(single.fault.word.to_owned(), result)].into());
            } else if schedule.causes.is_empty() {
                outcome.gaps.push(Gap::new(GapKind::Inconclusive, Impact::Undecided, NOT_REPEATED).into());
            }
        }
        SweptRun { outcome, triggered: calls.triggered, groups }
    }
}

fn execute(
    runner: &ProgramRunner,
    schedule: &ProgramSchedule,
    faults: &[InterceptAction],
) -> (ScheduleOutcome, RunCalls) {
    let mut seen = RunCalls::default();
    let outcome = runner.confirm_on_new_processes(&mut |config| {
        let (outcome, calls) = run_intercepts(config, schedule, faults);
        seen = calls;
        outcome
    });
    (outcome, seen)
}

fn result_of(outcome: &ScheduleOutcome) -> CallResult {
    if outcome.failure.is_some() {
        CallResult::Failed
    } else if outcome.is_undecided || outcome.tally.unjudged > 0 {
        CallResult::Undecided
    } else if outcome.tally.evidence.as_ref().is_some_and(|evidence| evidence.load.failed > 0) {
        CallResult::LoadFailed
    } else {
        CallResult::Survived
    }
}
