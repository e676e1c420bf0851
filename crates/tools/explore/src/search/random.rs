//! The random schedules of a user's program: which runs make up the schedule of a seed, and how a failure is shrunk.
//!
//! The first run shows which faults the servers support. It is the calibration if there is one, and otherwise the run
//! without faults.

use std::cell::Cell;

use splitbrain_core::base::log_target::SEARCH;
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::{Code, Finding};

use crate::action::Action;
use crate::episodes::calibration::Calibration;
use crate::episodes::schedule::{EpisodeRun, calibrate};
use crate::error::SearchError;
use crate::faults::activity::ActivityObserver;
use crate::faults::attribution::{kinds_in, mildest_kinds_in};
use crate::faults::kinds::{FaultKind, KINDS};
use crate::nemesis::program::{KIND_CYCLE, ProgramSchedule};
use crate::plan::Plan;
use crate::run::ScheduleOutcome;
use crate::run::failure::FailureCause;
use crate::run::gaps::{gaps_of_both_runs, is_lack_of_evidence};
use crate::run::live::ServerSupport;
use crate::search::ScheduleRunner;
use crate::search::accepted::identify;
use crate::search::baseline::Baseline;
use crate::search::context::{CampaignEvent, SearchContext};
use crate::search::generator::{Generator, NamedFailure};
use crate::search::processes::ProgramRunner;
use crate::search::program::{ProgramSearch, check_startup, report_of_program};
use crate::search::report::{NeededFaults, SearchReport};
use crate::search::shrinking::{ShrinkTrials, shrink_within_limit};
use crate::shrink::Counterexample;
use crate::shrink::repeat::FailureCount;

const NO_DISK_CALL: &str = "no server changed anything in {data}, so a crash could lose nothing; keep the data there";

/// A random search whose run without faults is over.
pub(super) struct RandomFaults<'s> {
    search: &'s ProgramSearch,
    /// It has only the kinds of faults that the servers support.
    schedule: ProgramSchedule,
    calibration: Calibration,
}

impl<'s> RandomFaults<'s> {
    /// Calibrates the search, and executes the script without faults.
    pub fn begin(search: &'s ProgramSearch, context: &SearchContext<'_>) -> Result<(Self, Baseline), SystemError> {
        let runner = &context.program_runner()?;
        let mut faults = Self { search, schedule: search.schedule.clone(), calibration: Calibration::default() };
        let is_calibrated = faults.wants_episodes() && search.schedule.plan.has_steered_workload();
        if is_calibrated {
            let support = faults.calibrate(runner);
            faults.schedule = search.schedule.narrowed_to(support);
        }
        // Such a script has no line that the calibration has not run.
        if search.schedule.plan.generated_workload().is_some() && faults.calibration.has_passed_without_faults {
            return Ok((faults, Baseline::Searchable(Vec::new())));
        }
        let support = Cell::new(ServerSupport::default());
        let baseline = Baseline::of(search.schedule.plan.seed(), &|seed| {
            let outcome = faults.run_without_faults(runner, seed);
            support.set(outcome.support);
            outcome
        });
        // The plan of a failure must stay that of its schedule.
        if !is_calibrated && !matches!(baseline, Baseline::Failed(_)) {
            faults.schedule = search.schedule.narrowed_to(support.get());
        }
        Ok((faults, baseline))
    }

    /// Returns whether the options and the script call for episodes.
    fn wants_episodes(&self) -> bool {
        let ProgramSchedule { kinds, cluster, plan, .. } = &self.schedule;
        let has_free_time = cluster.has_packets && plan.ends_with_workload() && !kinds.has_only_stalls();
        kinds.needs_episodes() || self.search.liveness.is_requested() || has_free_time
    }

    fn has_episodes(&self) -> bool {
        self.wants_episodes() && self.schedule.cluster.support.is_supervised
    }

    /// Measures the servers, and returns what they support.
    fn calibrate(&mut self, runner: &ProgramRunner) -> ServerSupport {
        let Self { schedule, calibration, .. } = self;
        let outcome = runner.confirm_on_new_processes(&mut |config| {
            *calibration = Calibration::default();
            let observer = ActivityObserver::default();
            let drive = &mut |run: &mut _| calibrate(schedule, run, &observer, calibration);
            let outcome = config.drive(drive, vec![Box::new(observer.clone())]);
            calibration.activity = observer.notes();
            outcome
        });
        log::debug!(target: SEARCH, "{calibration:?}");
        outcome.support
    }

    fn run_without_faults(&self, runner: &ProgramRunner, seed: u64) -> ScheduleOutcome {
        // Episodes wait until the servers have formed, and set the pace of a workload.
        if self.has_episodes() && self.schedule.kinds.needs_episodes() {
            return self.run_episodes(runner, seed, false);
        }
        runner.confirm_on_new_processes(&mut |config| {
            config.draw(&|run, _| self.schedule.drive_without_faults(run, seed), None)
        })
    }

    /// Executes the runs of a seed until one fails.
    fn run_seed(&self, runner: &ProgramRunner, seed: u64) -> ScheduleOutcome {
        let rapid = || self.with_kinds(runner.draw(&self.schedule, seed));
        let episodes = || self.with_kinds(self.run_episodes(runner, seed, true));
        if !self.has_episodes() {
            return rapid();
        }
        if !self.has_rapid_faults(seed) {
            return episodes();
        }
        let first = rapid();
        if first.failure.is_some() { first } else { joined(first, episodes()) }
    }

    /// Rapid faults aim at the types of messages. Packets have none, so episodes find more there, if a workload tells
    /// them how the servers react.
    fn has_rapid_faults(&self, seed: u64) -> bool {
        let ProgramSchedule { kinds, cluster, plan, .. } = &self.schedule;
        let prefers_episodes = kinds.needs_episodes() && cluster.has_packets && plan.has_steered_workload();
        self.schedule.has_rapid_faults() && (!prefers_episodes || seed.is_multiple_of(KIND_CYCLE))
    }

    fn run_episodes(&self, runner: &ProgramRunner, seed: u64, has_faults: bool) -> ScheduleOutcome {
        let Self { schedule, calibration, .. } = self;
        let liveness = self.search.liveness;
        let outcome = runner.confirm_on_new_processes(&mut |config| {
            let observer = ActivityObserver::knowing(&calibration.activity);
            let episodes = EpisodeRun { schedule, calibration, liveness, seed, has_faults, observer: observer.clone() };
            config.draw(&|run, traffic| episodes.drive(run, traffic), Some(Box::new(observer)))
        });
        log::trace!(target: SEARCH, "seed {seed} has run:\n{}", outcome.plan);
        outcome
    }

    /// Notes which kinds of faults a run has had.
    fn with_kinds(&self, mut outcome: ScheduleOutcome) -> ScheduleOutcome {
        let mut tried = mildest_kinds_in(&outcome.plan, self.schedule.cluster.has_packets);
        tried.retain(|kind| self.schedule.kinds.contains(kind));
        outcome.tally.kinds = tried.iter().map(|kind| kind.name.to_owned()).collect();
        if self.schedule.kinds.needs_disks() && outcome.support.has_idle_disks {
            outcome.gaps.push(Finding::new(Code::IdleDisks, NO_DISK_CALL).into());
        }
        outcome
    }

    fn kinds_in(&self, plan: &Plan) -> Vec<&'static FaultKind> {
        kinds_in(plan, &self.schedule.kinds, self.schedule.cluster.has_packets)
    }

    /// Returns the kinds of faults that a shrunk plan has, and how to search without the harshest.
    fn needs_of(&self, plan: &Plan) -> NeededFaults {
        let kinds = self.kinds_in(plan);
        let others = kinds.last().map(|harshest| self.schedule.kinds.without(harshest));
        NeededFaults {
            kinds: kinds.iter().map(|kind| kind.name.to_owned()).collect(),
            without: others.filter(|others| !others.is_empty()).map(|others| format!("--faults {others}")),
        }
    }

    /// Returns the shortest plan that fails in the same way, or `None` if the plan does not fail again.
    fn shrink_faults(&self, found: &Counterexample, trials: &ShrinkTrials<'_>) -> Option<Counterexample> {
        let schedule = &self.schedule;
        // The limit does not apply to the runs that confirm the failure.
        let has_failed = Cell::new(false);
        let run = |plan: &Plan, tail| {
            let is_unfair = plan.lacks_reboot() && !found.plan.lacks_reboot();
            if has_failed.get() && (is_unfair || !trials.admits_attempt()) {
                return None;
            }
            // A plan that merely isolates a restarted server would still fail after the bug is fixed.
            let failure = trials.runner.run(plan, tail).filter(|it| schedule.premature_wait(plan, it).is_none())?;
            has_failed.set(true);
            Some(failure)
        };
        found.shrunk_for_program(schedule, &run, &|plan, tail| trials.runner.random_stalls(plan, tail))
    }

    fn shrink_in_virtual_time(
        &self,
        found: &Counterexample,
        context: &SearchContext<'_>,
    ) -> Result<Counterexample, SystemError> {
        let shorter = shrink_within_limit(found, context, |trials| self.shrink_faults(found, trials))?;
        if shorter.is_none() && !context.is_over() {
            let seed = found.seed;
            let may_be_timeout = found.failure.cause == FailureCause::NodeFault;
            let other = if may_be_timeout { ", or the machine was too busy for --step-limit" } else { "" };
            context.warn(format!("seed {seed} failed once but not when rerun: the program is nondeterministic{other}"));
        }
        Ok(shorter.unwrap_or_else(|| found.completed(&self.schedule)))
    }

    /// A program in real time may fail only in some runs, so its failures are also counted.
    fn shrink_in_real_time(
        &self,
        found: &Counterexample,
        context: &SearchContext<'_>,
    ) -> (Counterexample, FailureCount) {
        (context.notify)(CampaignEvent::Shrinking(found));
        if context.shrink_limit.is_some() {
            context.warn("--shrink-limit has no effect in real time; use --wall-limit".to_owned());
        }
        found.repeated(&self.schedule, &|plan| {
            (context.notify)(CampaignEvent::Attempt);
            // The attempts run in parallel, so each needs a runner of its own.
            let runner = match context.program_runner() {
                Ok(runner) => runner,
                Err(error) => {
                    log::debug!(target: SEARCH, "an attempt has not run, and does not count: {error}");
                    return None;
                }
            };
            let failure = runner.run(plan, None);
            if failure.is_none() && context.is_over() { None } else { Some(failure) }
        })
    }

    /// Returns a warning if a failure may be one that the system permits.
    fn caveat(&self, found: &Counterexample) -> Option<&'static str> {
        let may_be_by_design =
            found.failure.cause == FailureCause::Outage && !self.search.liveness.restarts_after_full_disk;
        found.plan.actions().find_map(|action| match action {
            Action::Server(action) if action.fills_disk() && may_be_by_design => {
                Some("if the servers need a restart after a full disk by design, add --restart-after-full-disk")
            }
            Action::Server(action) => action.facts().caveat,
            _ => None,
        })
    }

    /// Returns a notice about the times that the search has measured and required, if it has had episodes.
    fn liveness_notice(&self) -> Option<String> {
        let Self { schedule, calibration, .. } = self;
        if !self.has_episodes() {
            return None;
        }
        if !schedule.plan.has_steered_workload() && !schedule.plan.has_health_check() {
            let notice = "only the script's own lines check liveness, because no workload runs during all faults";
            return Some(notice.to_owned());
        }
        calibration.goal.as_ref()?;
        let limit = self.search.liveness.limit_for(calibration);
        Some(format!("{calibration}; after the faults they had to serve within {limit} (--recovery-limit)"))
    }
}

impl Generator for RandomFaults<'_> {
    fn runner<'r>(&'r self, context: &'r SearchContext<'_>, worker: usize) -> ScheduleRunner<'r> {
        context.worker(worker, |runner, seed| {
            let mut outcome = self.run_seed(runner, seed);
            identify(&mut outcome, &self.search.accepted);
            outcome
        })
    }

    fn shrink(&self, found: Counterexample, context: &SearchContext<'_>) -> Result<NamedFailure, SearchError> {
        check_startup(&found, &self.schedule, context)?;
        let id = found.failure.id();
        let (found, repeated) = if found.uses_wall_clock {
            let (shorter, count) = self.shrink_in_real_time(&found, context);
            (shorter, Some(count))
        } else {
            (self.shrink_in_virtual_time(&found, context)?, None)
        };
        if let Some(caveat) = self.caveat(&found) {
            context.warn(format!("seed {}: {caveat}", found.seed));
        }
        let needs = self.needs_of(&found.plan);
        let mut named = report_of_program(found, &self.schedule, context)?;
        named.reported.id = Some(id);
        named.reported.repeated = repeated;
        named.reported.needs = needs;
        Ok(named)
    }

    fn complete(&self, mut report: SearchReport, _context: &SearchContext<'_>) -> Result<SearchReport, SearchError> {
        let ProgramSchedule { kinds, cluster, .. } = &self.schedule;
        if let Some(tally) = &report.tried {
            let untried = KINDS.iter().filter(|kind| !tally.kinds.contains(kind.name));
            report.untried = untried.map(|kind| (kind.name.to_owned(), kinds.why_untried(kind, cluster))).collect();
        }
        if report.verdict() == Verdict::Passed {
            report.notice = self.liveness_notice();
        }
        Ok(report)
    }
}

/// Returns the outcome of a seed whose first run has not failed. The seed lacks evidence or faults only if both runs do.
fn joined(mut first: ScheduleOutcome, mut second: ScheduleOutcome) -> ScheduleOutcome {
    // The search may have ended before the second run.
    if second.steps == 0 && second.failure.is_none() {
        return first;
    }
    let has_lack = |run: &ScheduleOutcome| run.gaps.iter().any(|it| is_lack_of_evidence(&it.gap));
    let lacks_evidence = has_lack(&first) && has_lack(&second);
    second.gaps = gaps_of_both_runs(&first.gaps, &second.gaps);
    second.gaps.retain(|it| lacks_evidence || !is_lack_of_evidence(&it.gap));
    second.tally.add_run(&first.tally);
    second.states.append(&mut first.states);
    second.steps += first.steps;
    second
}
