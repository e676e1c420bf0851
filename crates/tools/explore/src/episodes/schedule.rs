//! Executes a plan, fills its fault windows with episodes, and checks liveness after them.

use std::collections::BTreeSet;

use splitbrain_commands::ServiceGoal;
use splitbrain_core::base::{Draw, NodeName, Rng, Span};
use splitbrain_core::finding::{Code, Finding};

use crate::action::{Action, LinkAction, SelectedLinks, ServerAction, WorkloadSetup};
use crate::episodes::calibration::{Calibration, STARTUP_LIMIT};
use crate::episodes::deck::FaultDeck;
use crate::episodes::environment::draw_environment;
use crate::episodes::series;
use crate::faults::activity::ActivityObserver;
use crate::faults::kinds::{DISKS, MEMBERS, NETWORK, PROCESSES};
use crate::faults::stage::{Halt, MILLISECOND, Stage, SteeredLoad};
use crate::nemesis::program::{KIND_CYCLE, ProgramSchedule};
use crate::plan::Plan;
use crate::plan::recovery::EpisodeRecovery;
use crate::plan::windows::{FaultWindow, WindowKind};
use crate::run::live::{LiveRun, RunEnd};
use crate::run::traffic::TrafficObserver;

const NO_LEADER: &str = "`role` never named a leader, so the search guessed it; check that command";
const NO_LIVENESS: &str = "liveness was not checked, because reads and writes did not succeed even without faults";

/// What the servers must do besides passing the checks of their script.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Liveness {
    /// The time within which they must serve again. `None` derives it from the calibration.
    pub limit: Option<Span>,
    /// Whether a majority must serve while the other servers stay faulty.
    pub of_majority: bool,
    /// Whether a server may stop serving after a full disk, until it is restarted.
    pub restarts_after_full_disk: bool,
}

impl Liveness {
    /// Returns whether the user has asked for a check of liveness.
    pub(crate) fn is_requested(self) -> bool {
        self.limit.is_some() || self.of_majority
    }

    /// Returns the user's limit, or else the default for the measured times.
    pub(crate) fn limit_for(self, calibration: &Calibration) -> Span {
        self.limit.unwrap_or_else(|| calibration.recovery_limit())
    }
}

/// One run of episodes.
pub struct EpisodeRun<'e> {
    pub schedule: &'e ProgramSchedule,
    pub calibration: &'e Calibration,
    pub liveness: Liveness,
    pub seed: u64,
    /// Without faults, the run only awaits the servers, and gives them the load of one episode.
    pub has_faults: bool,
    pub observer: ActivityObserver,
}

/// Executes the calibration run. Its seed is fixed, so that all shards measure the same.
#[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs have episodes"))]
pub fn calibrate(
    schedule: &ProgramSchedule,
    run: &mut LiveRun,
    observer: &ActivityObserver,
    calibration: &mut Calibration,
) -> Result<(), RunEnd> {
    schedule.begin(run, &with_workload(schedule, schedule.plan.with_seed(1), 1, 4))?;
    if run.support.is_supervised {
        calibration.measure(run, &schedule.cluster.servers, observer)?;
    }
    Err(RunEnd::Abandoned)
}

/// Sets the pace of a generated workload. It needs no time of its own, because `load` keeps it running.
fn with_workload(schedule: &ProgramSchedule, mut plan: Plan, rate: u32, clients_per_server: u32) -> Plan {
    if let Some(workload) = plan.generated_workload().cloned() {
        let clients = Some(schedule.cluster.servers.len() as u32 * clients_per_server);
        plan.replace_setup(&Action::Workload(WorkloadSetup { rate, clients, time: MILLISECOND, ..workload }));
    }
    plan
}

impl EpisodeRun<'_> {
    /// Executes the schedule.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only programs have episodes"))]
    pub fn drive(&self, run: &mut LiveRun, traffic: TrafficObserver) -> Result<(), RunEnd> {
        let schedule = self.schedule;
        let mut rng = Rng::new(Draw::of(self.seed).named("episodes"));
        // Each restart hides what a server has leaked.
        let spares_servers =
            self.seed % KIND_CYCLE == 4 && schedule.cluster.servers.len() > 1 && schedule.kinds.contains(&NETWORK);
        let kinds = if spares_servers { schedule.kinds.without(&PROCESSES) } else { schedule.kinds_of_seed(self.seed) };
        // The check of a majority names its servers in advance.
        let kinds = if self.liveness.of_majority { kinds.without(&MEMBERS) } else { kinds };
        let rate = rng.one_of(&[200, 500]);
        let clients = if spares_servers { 20 } else { 10 };
        let plan = if self.has_faults { schedule.plan_for_seed(self.seed) } else { schedule.plan.with_seed(self.seed) };
        let mut plan = with_workload(schedule, plan, rate, clients);
        plan.recovery = Some(Box::new(self.recovery(&mut rng)));
        run.plan.recovery.clone_from(&plan.recovery);
        let may_fail_reads = kinds.contains(&DISKS) && rng.one_in(2);
        if may_fail_reads {
            run.runner.expect_disk_faults(true);
        }
        schedule.begin(run, &plan)?;
        if self.calibration.goal.is_none() && plan.has_steered_workload() {
            let code = if self.liveness.is_requested() { Code::LivenessNotChecked } else { Code::LivenessSkipped };
            run.runner.report_all([Finding::new(code, NO_LIVENESS)])?;
        }
        let mut stage = Stage {
            run,
            plan: &plan,
            shape: schedule.cluster.clone(),
            kinds,
            compacts: self.calibration.compacts,
            episodes: 0,
            trigger: None,
            has_role_named_leader: None,
            rng,
            traffic,
            observer: self.observer.clone(),
            scale: Span::seconds(1),
            startup: self.calibration.startup,
            latency: MILLISECOND,
            goal: self.goal(),
            load: None,
            may_fail_reads,
            slots: Vec::new(),
            active: Vec::new(),
            actions: Vec::new(),
            hit: BTreeSet::new(),
            needs_restart: BTreeSet::new(),
            needs_reboot: BTreeSet::new(),
        };
        let mut next = plan.first_slot().position;
        for window in &plan.windows {
            stage.run.perform_lines(&plan.lines[next..window.slots[0].position])?;
            next = window.slots[window.slots.len() - 1].position;
            let begin = stage.run.plan.lines.len();
            if let Err(Halt::Run(end)) = self.fill(&mut stage, window) {
                return Err(end);
            }
            if stage.has_role_named_leader == Some(false) {
                stage.run.runner.report_all([Finding::new(Code::LeaderGuessed, NO_LEADER)])?;
            }
            stage.active.clear();
            stage.hit.clear();
            stage.needs_restart.clear();
            stage.needs_reboot.clear();
            stage.trigger = None;
            stage.run.perform_lines(&plan.recovery_of(&stage.run.plan.lines[begin..], true))?;
        }
        stage.run.perform_ending(&plan.lines[next..])
    }

    /// Returns what the servers must serve. User lines between the faults may take some of them away.
    fn goal(&self) -> Option<ServiceGoal> {
        let has_user_lines = self.schedule.plan.acts_between_faults();
        self.calibration.goal.clone().map(|goal| if has_user_lines { ServiceGoal::default() } else { goal })
    }

    /// Returns what ends each window of the schedule.
    fn recovery(&self, rng: &mut Rng) -> EpisodeRecovery {
        let limit = self.liveness.limit_for(self.calibration);
        let restarts_after_full_disk = self.liveness.restarts_after_full_disk;
        let Some(goal) = self.goal() else {
            return EpisodeRecovery { limit, checks: Vec::new(), restarts_after_full_disk };
        };
        let mut checks = vec![Action::Probe(goal, limit)];
        if self.liveness.of_majority && self.has_faults {
            let minority = self.draw_minorities(rng);
            let mut majority = self.schedule.cluster.servers.clone();
            majority.retain(|server| !minority.contains(server));
            let kinds = &self.schedule.kinds;
            let (fault, heal) = if kinds.contains(&PROCESSES) && rng.one_in(2) {
                (ServerAction::Kill(minority.into()).into(), ServerAction::RestartWithin(limit).into())
            } else {
                (LinkAction::Cut(SelectedLinks::both_ways(minority, majority.clone())).into(), Action::RESET_NETWORK)
            };
            majority.retain(|server| self.calibration.addressed.contains(server));
            if !majority.is_empty() {
                let probe = Action::Probe(ServiceGoal { servers: Some(majority), each: None }, limit);
                // Replicas may need time to catch up before they can stand in.
                let rest = Action::Wait(self.calibration.failover.unwrap_or(Span::seconds(1)).times(5));
                checks.extend([rest, fault, probe, heal, checks[0].clone()]);
            }
        }
        EpisodeRecovery { limit, checks, restarts_after_full_disk }
    }

    /// Draws a largest minority of each service.
    fn draw_minorities(&self, rng: &mut Rng) -> Vec<NodeName> {
        let mut minorities = Vec::new();
        for mut majority in self.schedule.cluster.replica_groups() {
            // Consecutive seeds try each server.
            let mut minority = vec![majority.remove((self.seed % majority.len() as u64) as usize)];
            while minority.len() + 2 < majority.len() {
                minority.push(majority.remove(rng.index(majority.len())));
            }
            minorities.extend(minority);
        }
        minorities
    }

    /// Runs the episodes of a window.
    fn fill(&self, stage: &mut Stage<'_>, window: &FaultWindow) -> Result<(), Halt> {
        stage.slots = if window.kind == WindowKind::Workload { Vec::new() } else { window.slots.clone() };
        stage.latency = MILLISECOND;
        stage.scale = match (self.calibration.failover, stage.time_left()) {
            (Some(failover), None) => failover,
            (Some(failover), Some(time)) => failover.min(Span(time.0 / 3)),
            (None, Some(time)) => stage.draw_time(Span(time.0 / 40), Span(time.0 / 5)),
            (None, None) => stage.draw_time(Span::milliseconds(200), Span::seconds(3)),
        }
        .max(Span::milliseconds(10));
        if let Some(workload) = stage.run.runner.workload()
            && stage.plan.has_steered_workload()
        {
            let busy_rate = workload.pace.rate;
            let load = SteeredLoad { busy_rate, addressed: None, current: None };
            stage.load = if busy_rate > 0 { Some(load) } else { None };
            stage.lower_load()?;
        }
        // A system need not survive faults before it has formed.
        if let Some(goal) = self.goal()
            && window.slots[0].position == stage.plan.first_slot().position
        {
            stage.perform(Action::Probe(goal, STARTUP_LIMIT.max(self.calibration.recovery_limit())))?;
        }
        if self.has_faults {
            draw_environment(stage)?;
            if let Some(faults) = FaultDeck::new(stage) {
                return series::run(stage, faults, self.seed);
            }
        }
        // The run reports that it had no fault.
        stage.burst(100)?;
        stage.idle_to_end()
    }
}
