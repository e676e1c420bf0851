//! Numbers the schedules of a sweep, so that a campaign can run them like the seeds of a random search.
//!
//! The later schedules depend on what the screening schedules have seen. So each shard runs all of those, but counts
//! only its own.
//!
//! Users keep the numbers, so the order in which schedules run is a separate *position*. Outages come last among the
//! screening schedules, and last among the others. They cannot all wait until the end, because the calls that follow
//! a screened outage decide the later numbers.

use std::sync::OnceLock;
use std::time::Duration;

use splitbrain_commands::InterceptFault;
use splitbrain_core::finding::{Code, Finding, GapKind};

use crate::run::ScheduleOutcome;
use crate::run::call_tally::CallTally;
use crate::search::SeedRange;
use crate::search::baseline::Baseline;
use crate::search::processes::ProgramRunner;
use crate::search::program::ProgramSearch;
use crate::search::sweep_trial::{SweepSetting, SweptSchedule, execute};
use crate::sweep::catalog::{CallGroup, Parties, split_after_period};
use crate::sweep::rounds::{RoundSupport, pack};
use crate::sweep::run::RoundCalls;
use crate::sweep::schedules::{MAX_TRIED_REQUESTS, SweepRound, SweepStage};

/// Each call takes about eight runs.
const MAX_CALLS: usize = 500;

const NO_CALLS: &str = "the fault period has no TCP call between two nodes to which these faults apply; run the load in \
                        it, on another node than the servers (a gateway runs on theirs)";
const DATAGRAMS: &str = "the sweep does not cover UDP; also search with `--faults survivable`";
const LATE_NODES: &str = "the sweep does not cover nodes that join in the fault period; start them before it";
const IN_SECOND_ROUND: &str =
    "the script fails in its second round; its load and checks must work after earlier rounds";

/// What the run without faults says about the size of a sweep. Calls that only faults bring about add to it.
pub struct SweepOverview {
    /// The calls of the fault period, each with the number of its requests.
    pub calls: Vec<(String, u64)>,
    /// How many schedules there are. Each starts the application.
    pub schedules: u64,
    /// How many rounds they have together. `None` if the script has no rounds.
    pub rounds: Option<u64>,
    /// Whether it has none only because a check lacks the number of the round.
    pub has_check_without_round: bool,
    /// The real time before the fault period.
    pub setup_time: Duration,
    /// The real time of the period and the checks.
    pub round_time: Duration,
}

/// A sweep whose run without faults is over.
pub(super) struct CallSweep<'s> {
    setting: SweepSetting<'s>,
    /// The calls of the run without faults.
    normal: SweepStage<'s>,
    /// The calls of its second round, if the script has rounds.
    second_round: Option<Vec<CallGroup>>,
    seeds: SeedRange,
    screening: SweepPhase,
    screened: Vec<OnceLock<SweptSchedule>>,
    later: OnceLock<SweepPhase>,
    pub overview: SweepOverview,
}

/// The screening schedules, or all others.
#[derive(Default)]
struct SweepPhase {
    /// The rounds of each schedule, in the order of their numbers.
    schedules: Vec<Vec<SweepRound>>,
    /// Their numbers, in the order in which they run.
    order: Vec<u64>,
}

impl<'s> CallSweep<'s> {
    /// Runs the script without faults.
    pub fn begin(
        search: &'s ProgramSearch,
        seeds: SeedRange,
        findings: usize,
        runner: &ProgramRunner,
    ) -> (Self, Baseline) {
        let schedule = &search.schedule;
        let round_support = RoundSupport::of(&schedule.plan);
        let has_rounds = round_support == RoundSupport::Full;
        let (mut outcome, seen) = execute(runner, schedule, &vec![Vec::new(); if has_rounds { 2 } else { 1 }]);
        // They are about faults that miss the load, which these cannot.
        outcome.load.warnings.retain(|warning| warning.gap.kind != GapKind::NoEffect);
        if let Some(failure) = &mut outcome.failure
            && seen.len() == 2
        {
            failure.text = format!("{IN_SECOND_ROUND}\n{}", failure.text);
        }
        let mut seen = seen.into_iter();
        let first = seen.next().unwrap_or_default();
        let setting = setting_of(search, findings, &first);
        let second = seen.next();
        // The first round also loads code and opens connections.
        let round_time = second.as_ref().unwrap_or(&first).time;
        let second_round = second.map(|second| setting.parties.groups(&second.log));
        let faults: &[&'static InterceptFault] = &search.call_faults;
        let normal = SweepStage { causes: &[], groups: setting.normal.clone(), faults };
        let calls = normal.groups.iter().map(|group| (group.key.to_string(), group.request_count())).collect();
        let overview = SweepOverview {
            calls,
            schedules: 0,
            rounds: None,
            has_check_without_round: round_support == RoundSupport::LoadOnly,
            setup_time: first.setup_time,
            round_time,
        };
        let mut sweep = Self {
            setting,
            normal,
            second_round,
            seeds,
            screening: SweepPhase::default(),
            screened: Vec::new(),
            later: OnceLock::new(),
            overview,
        };
        sweep.plan_screening();
        let baseline = Baseline::of(schedule.plan.seed(), &|_| outcome.clone())
            .with_gaps(sweep.gaps(&first), schedule.plan.seed());
        (sweep, baseline)
    }

    fn plan_screening(&mut self) {
        self.screening = self.phase_of(self.normal.screening(), 0);
        self.screened = self.screening.schedules.iter().map(|_| OnceLock::new()).collect();
        let later = self.phase_of(self.normal.after_screening(&[]), self.screened.len());
        let all = self.screening.schedules.iter().chain(&later.schedules);
        self.overview.schedules = all.clone().count() as u64;
        if self.second_round.is_some() {
            self.overview.rounds = Some(all.map(|rounds| rounds.len() as u64).sum());
        }
    }

    /// Numbers and orders schedules that follow `earlier` others.
    fn phase_of(&self, schedules: Vec<SweepRound>, earlier: usize) -> SweepPhase {
        let schedules: Vec<_> = match &self.second_round {
            Some(second) => {
                let (outages, others) = schedules.into_iter().partition(SweepRound::has_outage);
                [others, outages].into_iter().flat_map(|part| pack(part, &self.normal.groups, second)).collect()
            }
            None => schedules.into_iter().map(|schedule| vec![schedule]).collect(),
        };
        let mut numbered: Vec<_> = (earlier as u64 + 1..).zip(&schedules).collect();
        // A search that continues another one must get further with each schedule.
        if self.seeds.first == 1 {
            numbered.sort_by_key(|(number, rounds)| (*number > self.seeds.last, rounds[0].has_outage()));
        }
        let order = numbered.into_iter().map(|(number, _)| number).collect();
        SweepPhase { schedules, order }
    }

    fn gaps(&self, calls: &RoundCalls) -> Vec<Finding> {
        let parties = &self.setting.parties;
        let mut gaps = Vec::new();
        if let Some(group) = self.normal.groups.get(MAX_CALLS) {
            let message = format!(
                "the load makes more than {MAX_CALLS} different calls, such as `{}`; shorten it, or put a digit into each ID",
                group.key
            );
            gaps.push(Finding::new(Code::IncompleteSweep, message));
        } else if self.count() == 0 {
            gaps.push(Finding::new(Code::NoCalls, NO_CALLS));
        }
        if let Some(call) = parties.late_writes(&calls.log).first() {
            let message = format!(
                "`{call}` comes only after the fault period, so it gets no fault; if it is background work, add a `wait` \
                 before `nemesis end`"
            );
            gaps.push(Finding::new(Code::CallsNotSwept, message));
        }
        let has_untried_requests =
            |group: &&CallGroup| group.is_position && group.request_count() > MAX_TRIED_REQUESTS as u64;
        if let Some(group) = self.normal.groups.iter().find(has_untried_requests) {
            let message = format!(
                "`{}` has {} requests, which its name does not tell apart, but only the first {MAX_TRIED_REQUESTS} and \
                 the last are tried; shorten the load, or turn off TLS",
                group.key,
                group.request_count()
            );
            gaps.push(Finding::new(Code::CallsNotSwept, message));
        }
        if calls.has_datagrams {
            gaps.push(Finding::new(Code::CallsNotSwept, DATAGRAMS));
        }
        if calls.log.iter().any(|call| call.is_in_period && parties.key_of(call).is_none()) {
            gaps.push(Finding::new(Code::CallsNotSwept, LATE_NODES));
        }
        gaps
    }

    /// Returns the number of schedules. It grows by those of recovery calls when the screening is over.
    pub fn count(&self) -> u64 {
        self.later.get().map_or(self.overview.schedules, |later| (self.screened.len() + later.order.len()) as u64)
    }

    /// Returns the numbers of the schedules in the order in which they run, as far as they are known.
    fn order(&self) -> impl Iterator<Item = u64> {
        self.screening.order.iter().chain(self.later.get().into_iter().flat_map(|later| &later.order)).copied()
    }

    /// Returns the position of a schedule, from 1, if that differs from its number.
    pub fn position_of(&self, number: u64) -> Option<u64> {
        let position = self.order().position(|other| other == number)? as u64 + 1;
        (position != number).then_some(position)
    }

    /// Returns the lowest number among the schedules that follow this position.
    pub fn first_after(&self, position: u64) -> Option<u64> {
        self.order().skip(position as usize).min()
    }

    /// Executes the schedule at a position, from 1.
    pub fn run_position(&self, runner: &ProgramRunner, position: u64) -> ScheduleOutcome {
        let index = (position - 1) as usize;
        let screening = self.screened.len();
        if let Some(&number) = self.screening.order.get(index) {
            let outcome = self.screened(runner, number as usize - 1).outcome.clone();
            return ScheduleOutcome { number: Some(number), ..outcome };
        }
        let later =
            self.later.get_or_init(|| self.phase_of(self.normal.after_screening(&self.recoveries(runner)), screening));
        let Some(&number) = later.order.get(index - screening) else {
            return ScheduleOutcome { is_past_end: true, ..ScheduleOutcome::default() };
        };
        let rounds = &later.schedules[number as usize - 1 - screening];
        ScheduleOutcome { number: Some(number), ..self.setting.try_rounds(runner, rounds).outcome }
    }

    fn screened(&self, runner: &ProgramRunner, index: usize) -> &SweptSchedule {
        self.screened[index].get_or_init(|| self.setting.try_rounds(runner, &self.screening.schedules[index]))
    }

    /// Returns the calls that only faults have brought about, for each round of the screening that has passed.
    fn recoveries(&self, runner: &ProgramRunner) -> Vec<SweepStage<'_>> {
        let mut stages = Vec::new();
        for round in (0..self.screened.len()).flat_map(|index| &self.screened(runner, index).passed) {
            let groups = round.groups.iter().filter(|group| group.adds_to(&self.normal.groups)).cloned().collect();
            stages.push(SweepStage { causes: &round.triggered, groups, faults: self.normal.faults });
        }
        stages
    }
}

fn setting_of<'s>(search: &'s ProgramSearch, findings: usize, without_faults: &RoundCalls) -> SweepSetting<'s> {
    let parties = Parties::of(&search.schedule.plan);
    let log = &without_faults.log;
    let normal = parties.groups(log);
    let period = log.iter().position(|call| call.is_in_period).unwrap_or(log.len());
    let blank_tally = CallTally {
        results: normal.iter().map(|group| (group.key.to_string(), [].into())).collect(),
        before_period: parties.names(&log[..period]),
        after_period: parties.names(split_after_period(log).1),
        ..CallTally::default()
    };
    SweepSetting {
        schedule: &search.schedule,
        accepted: &search.accepted,
        shrink_limit: search.shrink_limit,
        wants_several_findings: findings > 1,
        known_calls: parties.names(log),
        parties,
        normal,
        blank_tally,
    }
}
