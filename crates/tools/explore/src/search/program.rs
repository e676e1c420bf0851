//! Decides which runs make up the schedule of a seed for a user's program, and joins their outcomes.

use std::sync::OnceLock;

use splitbrain_commands::{InterceptFault, Statement};
use splitbrain_core::base::log_target::SEARCH;

use crate::action::Action;
use crate::episodes::calibration::Calibration;
use crate::episodes::schedule::{EpisodeRun, Liveness, calibrate};
use crate::error::SearchSetupError;
use crate::faults::activity::ActivityObserver;
use crate::faults::kinds::{DISKS, FaultKinds, POWER};
use crate::nemesis::program::ProgramSchedule;
use crate::plan::PlanLine;
use crate::plan::windows::WindowKind;
use crate::run::ScheduleOutcome;
use crate::run::failure::FailureCause;
use crate::run::gaps::{gaps_of_both_runs, is_lack_of_evidence};
use crate::search::accepted::AcceptedFailure;
use crate::search::baseline::Baseline;
use crate::search::processes::ProgramRunner;
use crate::shrink::Counterexample;

/// In a search of episodes, one of this many seeds also has the rapid faults of the nemesis, which find other bugs.
const RAPID_EVERY: u64 = 8;

/// The search of a user's program.
pub struct ProgramSearch {
    /// What its schedules have in common.
    pub schedule: ProgramSchedule,
    /// The seconds of real time that shrinking one failure may take, if the user has set it.
    pub(super) shrink_limit: Option<u64>,
    /// The faults of a sweep of calls. Empty in a random search.
    pub(super) call_faults: Vec<&'static InterceptFault>,
    /// The failures past which it goes on.
    pub accepted: Vec<AcceptedFailure>,
    liveness: Liveness,
    /// Measured by the first thread that needs it.
    calibration: OnceLock<Calibration>,
}

impl ProgramSearch {
    /// Returns a search that has not begun.
    ///
    /// # Errors
    /// The liveness that is asked for cannot be checked.
    pub fn new(
        mut schedule: ProgramSchedule,
        liveness: Liveness,
        shrink_limit: Option<u64>,
    ) -> Result<Self, SearchSetupError> {
        if liveness.restarts_after_full_disk && !schedule.kinds.contains(&DISKS) {
            return Err(SearchSetupError::NoFullDisks);
        }
        if liveness.is_requested() {
            let option = if liveness.of_majority { "--majority-serves" } else { "--recovery-limit" };
            if !schedule.plan.has_steered_workload() {
                return Err(SearchSetupError::NoWorkload(option));
            }
            if liveness.of_majority {
                check_majority_can_serve(&schedule)?;
            }
            schedule.needs_supervisor.get_or_insert_with(|| option.to_owned());
        }
        Ok(Self {
            schedule,
            shrink_limit,
            liveness,
            call_faults: Vec::new(),
            accepted: Vec::new(),
            calibration: OnceLock::new(),
        })
    }

    /// Turns the search into a sweep of calls. Without any faults, it has all that are not opt-in.
    ///
    /// # Errors
    /// The script cannot be swept.
    pub fn sweeping_calls(mut self, faults: &[&'static InterceptFault]) -> Result<Self, SearchSetupError> {
        let plan = &self.schedule.plan;
        if !self.schedule.cluster.has_packets {
            return Err(SearchSetupError::NoCalls);
        }
        let may_intercept = |it: &Statement| it.command.name == "intercept" || it.action.facts().takes_orders;
        if plan.lines.iter().filter_map(PlanLine::statement).flat_map(Statement::and_nested).any(may_intercept) {
            return Err(SearchSetupError::OwnIntercepts);
        }
        if plan.windows.len() > 1 || plan.windows[0].kind == WindowKind::Default {
            return Err(SearchSetupError::NoSweepPeriod);
        }
        let slots = &plan.windows[0].slots;
        let period = &plan.lines[slots[0].position..slots[slots.len() - 1].position];
        if period.iter().any(|line| line.action.command() == "probe") {
            return Err(SearchSetupError::ProbeInSweep);
        }
        let is_selected =
            |fault: &&InterceptFault| if faults.is_empty() { !fault.is_opt_in() } else { faults.contains(fault) };
        self.call_faults = InterceptFault::ALL.into_iter().filter(is_selected).collect();
        self.schedule.kinds = if faults.iter().any(|fault| fault.is_power_loss()) {
            FaultKinds::of(&[&POWER])
        } else {
            FaultKinds::of(&[])
        };
        self.schedule.needs_supervisor = Some("--calls".to_owned());
        Ok(self)
    }

    /// Returns a notice about the times that the search has measured and required, if it has had episodes.
    #[must_use]
    pub fn liveness_notice(&self) -> Option<String> {
        let calibration = self.calibration.get()?;
        if !self.schedule.plan.has_steered_workload() && !self.schedule.plan.has_health_check() {
            return Some(
                "only the script's own lines check liveness, because no workload runs during all faults".to_owned(),
            );
        }
        calibration.goal.as_ref()?;
        let limit = self.liveness.limit_for(calibration);
        Some(format!("{calibration}; after the faults they had to serve within {limit} (--recovery-limit)"))
    }

    /// Returns a warning if a failure may be one that the system permits.
    pub(super) fn caveat(&self, found: &Counterexample) -> Option<&'static str> {
        let may_be_by_design = found.failure.cause == FailureCause::Outage && !self.liveness.restarts_after_full_disk;
        found.plan.actions().find_map(|action| match action {
            Action::Server(action) if action.fills_disk() && may_be_by_design => {
                Some("if the servers need a restart after a full disk by design, add --restart-after-full-disk")
            }
            Action::Server(action) => action.facts().caveat,
            _ => None,
        })
    }

    /// Executes the script without faults.
    pub(super) fn run_baseline(&self, runner: &ProgramRunner) -> Baseline {
        let schedule = &self.schedule;
        Baseline::of(schedule.plan.seed(), &|seed| {
            // Episodes wait until the servers have formed, and set the pace of a workload.
            if schedule.kinds.needs_episodes() && schedule.plan.has_steered_workload() {
                return self.drive_episodes(runner, seed, false);
            }
            runner.confirm_on_new_processes(&mut |config| {
                config.draw(&|run, _| schedule.drive_without_faults(run, seed), None)
            })
        })
    }

    /// Executes the runs of a seed until one fails.
    pub(super) fn run_seed(&self, runner: &ProgramRunner, seed: u64) -> ScheduleOutcome {
        let schedule = &self.schedule;
        if !schedule.kinds.needs_episodes() {
            // This run comes first, so that the seeds of releases find what they have found.
            let rapid = runner.draw(schedule, seed);
            if rapid.failure.is_some() || !self.adds_episodes(runner, &rapid) {
                return rapid;
            }
            return joined(rapid, self.run_episodes(runner, seed));
        }
        let outcome = self.run_episodes(runner, seed);
        if outcome.failure.is_none() && seed.is_multiple_of(RAPID_EVERY) && schedule.has_rapid_faults() {
            return joined(outcome, runner.draw(schedule, seed));
        }
        outcome
    }

    /// Returns whether episodes and a liveness check follow a run of rapid faults.
    fn adds_episodes(&self, runner: &ProgramRunner, rapid: &ScheduleOutcome) -> bool {
        if self.liveness.is_requested() {
            return true;
        }
        let schedule = &self.schedule;
        schedule.cluster.has_packets
            && rapid.is_supervised
            && schedule.plan.ends_with_workload()
            && !schedule.kinds.has_only_stalls()
            && self.calibration(runner).goal.is_some()
    }

    fn run_episodes(&self, runner: &ProgramRunner, seed: u64) -> ScheduleOutcome {
        self.drive_episodes(runner, seed, true)
    }

    fn drive_episodes(&self, runner: &ProgramRunner, seed: u64, has_faults: bool) -> ScheduleOutcome {
        let schedule = &self.schedule;
        let liveness = self.liveness;
        let calibration = self.calibration(runner);
        let outcome = runner.confirm_on_new_processes(&mut |config| {
            let observer = ActivityObserver::knowing(&calibration.activity);
            let episodes = EpisodeRun { schedule, calibration, liveness, seed, has_faults, observer: observer.clone() };
            config.draw(&|run, traffic| episodes.drive(run, traffic), Some(Box::new(observer)))
        });
        log::trace!(target: SEARCH, "seed {seed} has run:\n{}", outcome.plan);
        outcome
    }

    fn calibration(&self, runner: &ProgramRunner) -> &Calibration {
        self.calibration.get_or_init(|| self.calibrate(runner))
    }

    fn calibrate(&self, runner: &ProgramRunner) -> Calibration {
        let mut calibration = Calibration::default();
        if self.schedule.plan.has_steered_workload() {
            runner.confirm_on_new_processes(&mut |config| {
                calibration = Calibration::default();
                let observer = ActivityObserver::default();
                let drive = &mut |run: &mut _| calibrate(&self.schedule, run, &observer, &mut calibration);
                let outcome = config.drive(drive, vec![Box::new(observer.clone())]);
                calibration.activity = observer.notes();
                outcome
            });
        }
        log::debug!(target: SEARCH, "{calibration:?}");
        calibration
    }
}

/// Returns an error unless a majority remains when the search takes a minority away.
fn check_majority_can_serve(schedule: &ProgramSchedule) -> Result<(), SearchSetupError> {
    if schedule.cluster.servers.len() < 3 {
        return Err(SearchSetupError::TooFewServers);
    }
    if schedule.cluster.replica_groups().is_empty() {
        return Err(SearchSetupError::TooFewReplicas);
    }
    if schedule.plan.acts_between_faults() {
        return Err(SearchSetupError::LinesBetweenFaults);
    }
    Ok(())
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
