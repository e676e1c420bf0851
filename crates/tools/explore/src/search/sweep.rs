//! Numbers the schedules of a sweep, so that a campaign can run them like the seeds of a random search.
//!
//! The later schedules depend on what the screening schedules have seen. So each shard runs all of those, but counts
//! only its own.
//!
//! The costly schedules, with an outage or a power loss, come last among the screening schedules, and last among the
//! others.

use std::sync::OnceLock;

use splitbrain_commands::InterceptFault;
use splitbrain_core::base::SystemError;
use splitbrain_core::finding::{Code, Finding, GapKind};

use crate::error::SearchError;
use crate::run::ScheduleOutcome;
use crate::run::call_tally::CallTally;
use crate::search::ScheduleRunner;
use crate::search::baseline::Baseline;
use crate::search::context::{CampaignEvent, SearchContext};
use crate::search::generator::{Generator, NamedFailure};
use crate::search::processes::ProgramRunner;
use crate::search::program::{ProgramSearch, check_startup, report_of_program};
use crate::search::report::{NeededFaults, SearchReport};
use crate::search::shrinking::shrink_within_limit;
use crate::search::sweep_trial::{SweepSetting, SweptSchedule, execute, with_fewest_intercepts};
use crate::shrink::Counterexample;
use crate::sweep::catalog::{CallGroup, Parties, split_after_period};
use crate::sweep::overview::SweepOverview;
use crate::sweep::rounds::{RoundSupport, pack};
use crate::sweep::run::RoundCalls;
use crate::sweep::schedules::{MAX_TRIED_REQUESTS, SweepRound, SweepStage};

/// Each call takes about eight runs.
const MAX_CALLS: usize = 500;

const NO_CALLS: &str = "the fault period has no TCP call between two nodes to which these faults apply; run the load in \
                        it, on another node than the servers (a gateway runs on theirs)";
const DATAGRAMS: &str = "the sweep does not cover UDP; also search without --calls";
const LATE_NODES: &str = "the sweep does not cover nodes that join in the fault period; start them before it";
const IN_SECOND_ROUND: &str =
    "the script fails in its second round; its load and checks must work after earlier rounds";

/// A sweep whose run without faults is over.
pub(super) struct CallSweep<'s> {
    setting: SweepSetting<'s>,
    /// The calls of the run without faults.
    normal: SweepStage<'s>,
    /// The calls of its second round, if the script has rounds.
    second_round: Option<Vec<CallGroup>>,
    screening: SweepPhase,
    screened: Vec<OnceLock<SweptSchedule>>,
    later: OnceLock<SweepPhase>,
    overview: SweepOverview,
}

/// The rounds of each screening schedule, or of each other one, in the order of their numbers.
type SweepPhase = Vec<Vec<SweepRound>>;

impl<'s> CallSweep<'s> {
    /// Runs the script without faults.
    pub fn begin(
        search: &'s ProgramSearch,
        findings: usize,
        context: &'s SearchContext<'s>,
    ) -> Result<(Self, Baseline), SystemError> {
        let runner = &context.program_runner()?;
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
        let setting = setting_of(search, findings, &first, context);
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
            screening: SweepPhase::default(),
            screened: Vec::new(),
            later: OnceLock::new(),
            overview,
        };
        sweep.plan_screening();
        let baseline = Baseline::of(schedule.plan.seed(), &|_| outcome.clone())
            .with_gaps(sweep.gaps(&first), schedule.plan.seed());
        if matches!(baseline, Baseline::Searchable(_)) {
            (context.notify)(CampaignEvent::Surveyed(&sweep.overview));
        }
        Ok((sweep, baseline))
    }

    fn plan_screening(&mut self) {
        self.screening = self.phase_of(self.normal.screening());
        self.screened = self.screening.iter().map(|_| OnceLock::new()).collect();
        let later = self.phase_of(self.normal.after_screening(&[]));
        let all = self.screening.iter().chain(&later);
        self.overview.schedules = all.clone().count() as u64;
        if self.second_round.is_some() {
            self.overview.rounds = Some(all.map(|rounds| rounds.len() as u64).sum());
        }
    }

    /// Orders schedules by their cost, and packs them into runs if the script has rounds.
    fn phase_of(&self, mut schedules: Vec<SweepRound>) -> SweepPhase {
        schedules.sort_by_key(SweepRound::cost);
        let Some(second) = &self.second_round else { return schedules.into_iter().map(|one| vec![one]).collect() };
        let parts = schedules.chunk_by(|one, next| one.cost() == next.cost());
        parts.flat_map(|part| pack(part.to_vec(), &self.normal.groups, second)).collect()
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
        } else if self.known_schedules() == 0 {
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
    fn known_schedules(&self) -> u64 {
        self.later.get().map_or(self.overview.schedules, |later| (self.screened.len() + later.len()) as u64)
    }

    /// Executes the schedule with a number, from 1.
    fn run_number(&self, runner: &ProgramRunner, number: u64) -> ScheduleOutcome {
        let index = (number - 1) as usize;
        let Some(later_index) = index.checked_sub(self.screened.len()) else {
            return self.screened(runner, index).outcome.clone();
        };
        let later = self.later.get_or_init(|| self.phase_of(self.normal.after_screening(&self.recoveries(runner))));
        match later.get(later_index) {
            Some(rounds) => self.setting.try_rounds(runner, rounds).outcome,
            None => ScheduleOutcome { is_past_end: true, ..ScheduleOutcome::default() },
        }
    }

    /// Returns the faults that a shrunk failure has, and how to sweep without the last of them.
    fn needs_of(&self, found: &Counterexample) -> NeededFaults {
        let is_needed = |fault: &InterceptFault| found.plan.intercepts().any(|it| it.fault == fault);
        let words = self.normal.faults.iter().map(|fault| fault.word);
        let kinds: Vec<_> = self.normal.faults.iter().filter(|it| is_needed(it)).map(|it| it.word.to_owned()).collect();
        let others: Vec<_> = words.filter(|word| kinds.last().is_some_and(|last| last != word)).collect();
        let without = if others.is_empty() { None } else { Some(format!("--calls {}", others.join(","))) };
        NeededFaults { kinds, without }
    }

    /// Returns why the sweep has not tried a fault, if it has not.
    fn why_untried(&self, fault: &'static InterceptFault) -> Option<&'static str> {
        if !self.normal.faults.contains(&fault) {
            return Some("--calls leaves them out");
        }
        let mut rounds = self.screening.iter().chain(self.later.get().into_iter().flatten()).flatten();
        let is_planned = rounds.any(|round| round.faults.iter().any(|action| action.fault == fault));
        if is_planned { None } else { Some("they apply to no call") }
    }

    fn screened(&self, runner: &ProgramRunner, index: usize) -> &SweptSchedule {
        self.screened[index].get_or_init(|| self.setting.try_rounds(runner, &self.screening[index]))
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

impl Generator for CallSweep<'_> {
    fn count(&self) -> Option<u64> {
        Some(self.known_schedules())
    }

    fn runner<'r>(&'r self, context: &'r SearchContext<'_>, worker: usize) -> ScheduleRunner<'r> {
        context.worker(worker, |runner, number| self.run_number(runner, number))
    }

    fn shrink(&self, found: Counterexample, context: &SearchContext<'_>) -> Result<NamedFailure, SearchError> {
        check_startup(&found, self.setting.schedule, context)?;
        let mut found = shrink_within_limit(&found, context, |trials| with_fewest_intercepts(&found, trials))?;
        found.describe_intercepts();
        // The ID covers only the calls that shrinking has left.
        let id = found.failure.id();
        let needs = self.needs_of(&found);
        let mut named = report_of_program(found, self.setting.schedule, context)?;
        named.reported.id = Some(id);
        named.reported.needs = needs;
        Ok(named)
    }

    fn complete(&self, mut report: SearchReport, context: &SearchContext<'_>) -> Result<SearchReport, SearchError> {
        let count = self.known_schedules();
        if report.first > 1 || report.last < count {
            context.warn(format!("--seeds selects only a part of the sweep, which has at least {count} schedules"));
        }
        if report.tried.is_some() {
            let untried =
                |fault: &'static InterceptFault| Some((fault.word.to_owned(), self.why_untried(fault)?.to_owned()));
            report.untried = InterceptFault::ALL.into_iter().filter_map(untried).collect();
        }
        Ok(report)
    }
}

fn setting_of<'s>(
    search: &'s ProgramSearch,
    findings: usize,
    without_faults: &RoundCalls,
    context: &'s SearchContext<'s>,
) -> SweepSetting<'s> {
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
        context,
        wants_several_findings: findings > 1,
        known_calls: parties.names(log),
        parties,
        normal,
        blank_tally,
    }
}
