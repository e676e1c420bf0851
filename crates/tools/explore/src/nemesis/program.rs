//! Generates the schedules for a user's program: executes its plan, and lets the nemesis fill the fault windows.

use std::collections::BTreeSet;

use splitbrain_commands::{Script, TABLE, ThreadMode, networked_program};
use splitbrain_core::base::{Draw, Rng, Span};
use splitbrain_orchestrator::SimulatedCluster;
use splitbrain_protocols::Protocol;
use splitbrain_script::{Assignment, Source, parse};

use crate::action::{Action, ClusterSetup, ServerAction, WorkloadSetup};
use crate::error::SearchSetupError;
use crate::faults::kinds::{FaultKinds, POWER, STOPS, THREADS};
use crate::faults::rapid_faults;
use crate::faults::shape::ClusterShape;
use crate::faults::testbed::Testbed;
use crate::nemesis::Nemesis;
use crate::nemesis::declarations::operations_of;
use crate::plan::windows::{DEFAULT_FAULT_TIME, RECOVERY_TIME, SlotFaults, WindowKind};
use crate::plan::{Origin, Plan, PlanLine, takes_time};
use crate::run::failure::{FailureCause, ScheduleFailure};
use crate::run::live::{LiveRun, RunEnd, SCRIPT_NAME, ServerSupport, parse_schedule};
use crate::run::traffic::TrafficObserver;

/// The longest time between two checks of a workload's responses.
const CHECK_INTERVAL: Span = Span::milliseconds(500);
/// How long after the last fault an impossible response is looked for, the shortest time first.
pub const TAILS: [Span; 3] = [Span::milliseconds(500), Span::seconds(2), Span::seconds(7)];
/// One of this many schedules continues to the end of its workload, although responses are checked as they come.
const WHOLE_EVERY: u64 = 5;
/// After this many seeds, the order of the kinds of faults repeats.
pub const KIND_CYCLE: u64 = 8;

/// What all schedules of a search have in common. The nemesis adds the faults of one seed.
#[derive(Clone, Debug)]
pub struct ProgramSchedule {
    pub(crate) plan: Plan,
    pub(crate) cluster: ClusterShape,
    pub(crate) kinds: FaultKinds,
    /// The option for which all servers must run under the supervisor.
    pub(crate) needs_supervisor: Option<String>,
    /// The parameters of the script, which its saved forms keep.
    pub parameters: Vec<Assignment>,
}

impl ProgramSchedule {
    /// Returns the schedules for a `run` line whose servers a workload checks.
    ///
    /// # Errors
    /// The line is invalid, or rules out one of the kinds.
    pub fn of_program(run: &str, servers: u32, workload: &str, kinds: FaultKinds) -> Result<Self, SearchSetupError> {
        let mut source = Source::empty(SCRIPT_NAME);
        // Errors show the line as a schedule has it.
        source.push_line(&Action::Seed(1).to_string());
        source.push_line(run);
        let script = parse(&TABLE, &source).map_err(|errors| SearchSetupError::InvalidRunLine(errors.to_string()))?;
        let start = start_servers(servers, networked_program(&script.statements).is_some());
        let mut plan = Plan::compile(&script);
        plan.lines.extend([start, open_workload(workload)].map(PlanLine::user));
        Self::new(plan, kinds)
    }

    /// Returns the schedules for a user's script. If its last line is a `workload` without options, the search sets them.
    ///
    /// # Errors
    /// The script starts no servers before the faults, or rules out one of the kinds.
    pub fn of_script(script: &Script, kinds: FaultKinds) -> Result<Self, SearchSetupError> {
        let mut plan = Plan::compile(script);
        if let Some(last) = plan.lines.last_mut()
            && let ["workload", name] = last.to_string().split(' ').collect::<Vec<_>>()[..]
        {
            *last = PlanLine::user(open_workload(name));
        }
        Ok(Self { parameters: script.parameters.clone(), ..Self::new(plan, kinds)? })
    }

    /// Makes the built-in servers of a script run this protocol.
    ///
    /// # Errors
    /// The script runs a program.
    pub fn under(mut self, protocol: &Protocol) -> Result<Self, SearchSetupError> {
        if self.plan.lines.iter().any(PlanLine::is_run) {
            return Err(SearchSetupError::ProtocolOfProgram);
        }
        let choice = parse_schedule(&format!("protocol {}", protocol.name), None).expect("a valid command");
        self.plan.set_protocol(choice.statements[0].clone());
        Ok(self)
    }

    fn new(plan: Plan, kinds: FaultKinds) -> Result<Self, SearchSetupError> {
        let plan = plan.with_windows()?;
        let nodes: BTreeSet<_> =
            plan.actions().take(plan.first_slot().position).flat_map(Action::joined_nodes).collect();
        let (servers, clients): (Vec<_>, Vec<_>) = nodes.into_iter().partition(|node| node.is_server());
        let statements = plan.statements_before_periods();
        let has_packets = networked_program(&statements).is_some();
        let client_hosts = if has_packets { clients } else { Vec::new() };
        let operations = operations_of(&plan, servers.len());
        let cluster = ClusterShape {
            servers,
            services: plan.services(),
            client_hosts,
            has_packets,
            operations,
            ..ClusterShape::default()
        };
        if kinds.contains(&THREADS) {
            check_stalls(&plan)?;
        }
        Ok(Self { plan, cluster, kinds, needs_supervisor: None, parameters: Vec::new() })
    }

    /// Returns the schedules for servers with this support, which a run has shown.
    #[cfg(feature = "processes")]
    pub(crate) fn narrowed_to(&self, support: ServerSupport) -> Self {
        let mut schedule = self.clone();
        schedule.cluster.support = support;
        schedule.kinds = self.kinds.supported_by(&schedule.cluster);
        // Other servers have no files but those that they report.
        if schedule.kinds.needs_disks() && support.is_supervised {
            use crate::plan::windows::Installation;
            // Whoever names a fault of the disks wants the writes of commands tested too.
            let is_named = self.kinds.requires_disks();
            schedule.plan.sync_installation(if is_named { Installation::Start } else { Installation::Setup });
        }
        schedule
    }

    /// Returns whether the nemesis has a fault of the selected kinds.
    #[must_use]
    pub fn has_rapid_faults(&self) -> bool {
        !rapid_faults(&self.cluster, &self.kinds).is_empty()
    }

    /// Returns a word that names the files of findings.
    #[must_use]
    pub fn name(&self) -> &str {
        self.plan.generated_workload().map_or("script", |workload| &workload.name)
    }

    /// Returns plans that only start the servers. If the search has stalls, they allow for them but have none.
    #[must_use]
    pub fn startup_plans(&self) -> Vec<Plan> {
        let mut all: Plan = self.plan.startup()[1..].iter().cloned().collect();
        if self.kinds.contains(&THREADS) {
            all.set_default_threads(ThreadMode::Scripted);
        }
        if !self.plan.is_generated() {
            return vec![all];
        }
        // If several servers fail, any of them may be reported first. A single server gives the same message every time.
        let mut single = all.clone();
        single.replace_setup(&start_servers(1, self.cluster.has_packets));
        vec![single, all]
    }

    /// Returns whether a run has got no further than starting the servers.
    pub(crate) fn ends_at_start(&self, executed: &Plan) -> bool {
        executed.lines.len() <= self.plan.startup().len()
    }

    /// Returns whether anything but the end of a server can fail a schedule.
    #[must_use]
    pub fn has_check(&self) -> bool {
        self.plan.has_check_from(if self.kinds.has_only_stalls() { 0 } else { self.plan.first_slot().position })
    }

    /// Returns whether the script has a `healthcheck` that follows the faults.
    #[must_use]
    pub fn has_health_check(&self) -> bool {
        self.plan.has_health_check()
    }

    /// Returns whether the script marks periods for the faults.
    #[must_use]
    pub fn has_periods(&self) -> bool {
        self.plan.has_periods()
    }

    /// Returns the kinds of faults of a seed. The first of every eight seeds have only the milder ones, so that a bug
    /// which needs no others is found without them. One more has no disk errors, which excuse a failed start.
    pub(crate) fn kinds_of_seed(&self, seed: u64) -> FaultKinds {
        let kinds = match seed % KIND_CYCLE {
            1 => self.kinds.up_to(&STOPS),
            2 | 6 => self.kinds.up_to(&POWER),
            _ => self.kinds.clone(),
        };
        if kinds.is_empty() { self.kinds.clone() } else { kinds }
    }

    /// Returns the unfilled plan of a seed. Among other faults only half of the seeds have stalls, which slow a run.
    pub(crate) fn plan_for_seed(&self, seed: u64) -> Plan {
        let mut plan = self.plan.with_seed(seed);
        let is_drawn = self.kinds.has_only_stalls() || Draw::of(seed).named("threads").below(2) == 0;
        if self.kinds.contains(&THREADS) && is_drawn {
            plan.set_default_threads(ThreadMode::Random);
        }
        plan
    }

    /// Returns the line of a failure, from 1, if a restart by the nemesis has waited there in vain for one of several
    /// servers. Other faults may cut the server off from its peers, so it need not become ready yet.
    #[must_use]
    pub fn premature_wait(&self, executed: &Plan, failure: &ScheduleFailure) -> Option<usize> {
        let FailureCause::NotReady { line } = failure.cause else { return None };
        let PlanLine { origin, action } = executed.lines.get(line.checked_sub(1)?)?;
        let is_drawn_restart = *origin == Origin::Fault && matches!(action, Action::Server(ServerAction::Restart(_)));
        if is_drawn_restart && self.cluster.servers.len() > 1 { Some(line) } else { None }
    }

    /// Executes the schedule of a seed. From `no_waits_from_line` on, only recovery waits until servers are ready.
    pub fn drive(
        &self,
        run: &mut LiveRun,
        seed: u64,
        traffic: TrafficObserver,
        no_waits_from_line: Option<usize>,
    ) -> Result<(), RunEnd> {
        let mut plan = self.plan_for_seed(seed);
        let mut rng = Rng::new(Draw::of(seed).named("program"));
        self.draw_load(&mut plan, &mut rng);
        self.begin(run, &plan)?;
        // The end of a workload takes most of the time, and adds little to the responses that are checked already.
        let ends_early = plan.first_slot().position == plan.lines.len()
            && run.runner.judges_workload_so_far()
            && !seed.is_multiple_of(WHOLE_EVERY);
        // The timeouts of a program are unknown.
        let timeout = Span::milliseconds(rng.one_of(&[200, 400, 1_000]));
        let mut testbed = Testbed::new(run, self.cluster.clone(), timeout, traffic, rng);
        testbed.no_waits_from_line = no_waits_from_line;
        let mut faults = rapid_faults(&self.cluster, &self.kinds_of_seed(seed));
        if faults.is_empty() {
            faults = rapid_faults(&self.cluster, &self.kinds);
        }
        fill_windows(&mut Nemesis::new(testbed, faults), &plan)?;
        if !ends_early {
            return Ok(());
        }
        check_tail(run, TAILS[1])?;
        // If the faults have kept requests from succeeding, only the rest of the workload can test the servers.
        if run.is_judged() { Err(RunEnd::Abandoned) } else { Ok(()) }
    }

    /// Executes the plan with a wait in place of the faults of each slot.
    #[cfg(feature = "processes")]
    pub(crate) fn drive_without_faults(&self, run: &mut LiveRun, seed: u64) -> Result<(), RunEnd> {
        let mut plan = self.plan.with_seed(seed);
        self.draw_load(&mut plan, &mut Rng::new(Draw::of(seed).named("program")));
        self.begin(run, &plan)?;
        let slots = plan.windows.iter().flat_map(|window| &window.slots).filter(|slot| slot.time > Span(0));
        let waits = slots.map(|slot| (slot.position, vec![Action::Wait(slot.time)])).collect();
        run.perform_ending(&plan.with_faults(&waits).lines[plan.first_slot().position..])
    }

    /// Draws the rate and the clients of a workload, if the search chooses them.
    pub(crate) fn draw_load(&self, plan: &mut Plan, rng: &mut Rng) {
        let workload = plan.generated_workload().cloned();
        // An impossible order of responses takes many requests at once. Elsewhere a high rate only makes runs slow.
        let rate = rng.one_of(match workload.as_ref().map(|workload| &*workload.name) {
            Some(name) if name == "lin-kv" || name == "register" || name.starts_with("txn-") => &[20, 50],
            // Only the writes just before a fault are at risk, but each write costs a read from every server.
            Some("durable") => &[10, 20],
            _ => &[2, 10],
        });
        // A client waits long for a server that is dead or cut off, and must not be the only one of that server.
        let clients = Some(self.cluster.servers.len() as u32 * rng.one_of(&[3, 8]));
        if let Some(workload) = workload {
            plan.replace_setup(&Action::Workload(WorkloadSetup { rate, clients, ..workload }));
        }
    }

    /// Executes the lines before the first window.
    pub(crate) fn begin(&self, run: &mut LiveRun, plan: &Plan) -> Result<(), RunEnd> {
        // A period is invalid without its waits.
        let known = if plan.has_periods() { &plan.with_faults(&SlotFaults::new()) } else { plan };
        run.announce(known.actions())?;
        if self.kinds.needs_disks() {
            run.runner.expect_disk_faults(false);
        }
        run.perform_lines(&plan.lines[..plan.first_slot().position])?;
        let cluster = run.cluster();
        if self.needs_supervisor.is_some() || self.kinds.requires_simulation() {
            for server in &self.cluster.servers {
                cluster.check_host_supervises(*server, "search with these options")?;
            }
        }
        run.support = self.support_in(cluster);
        if let Some(option) = &self.needs_supervisor
            && !run.support.is_supervised
        {
            return Err(RunEnd::Invalid(format!(
                "{option} requires servers that run under the supervisor, in virtual time"
            )));
        }
        if let Some(need) = self.kinds.unmet_need(&ClusterShape { support: run.support, ..self.cluster.clone() }) {
            return Err(RunEnd::Invalid(format!("{need}; `--faults all` selects the kinds that the servers support")));
        }
        run.dependencies = plan.dependencies();
        run.has_stalls = self.kinds.contains(&THREADS);
        if !self.kinds.has_only_stalls() {
            run.begin_faults(self.kinds.has_network_faults());
        }
        Ok(())
    }

    /// Returns what the servers support, once they have started.
    fn support_in(&self, cluster: &SimulatedCluster) -> ServerSupport {
        let servers = || self.cluster.servers.iter().copied();
        let is_virtual = !cluster.goes_by_wall_clock();
        let is_supervised = |server| cluster.capabilities(server).supervisor;
        ServerSupport {
            is_supervised: is_virtual && servers().all(is_supervised),
            can_lose_power: is_virtual
                && servers().all(|server| is_supervised(server) || cluster.can_lose_power(server)),
            has_idle_disks: false,
        }
    }
}

/// Returns a workload for which each seed chooses the rate and the clients.
fn open_workload(name: &str) -> Action {
    let time = DEFAULT_FAULT_TIME + RECOVERY_TIME;
    Action::Workload(WorkloadSetup { name: name.to_owned(), rate: 1, time, clients: None })
}

/// Returns an error unless a search can stall the threads of the servers.
fn check_stalls(plan: &Plan) -> Result<(), SearchSetupError> {
    // A program that starts in a period keeps the stalls that the script gives it.
    let later = if plan.has_periods() { &[] } else { &plan.lines[plan.first_slot().position..] };
    let lines = || plan.startup().iter().chain(later);
    if lines().any(|line| line.threads() == Some(ThreadMode::Scripted)) {
        return Err(SearchSetupError::OwnStalls);
    }
    if lines().any(PlanLine::is_run) { Ok(()) } else { Err(SearchSetupError::NoThreads) }
}

/// Programs that use the node protocol expect Maelstrom's names.
fn start_servers(servers: u32, has_packets: bool) -> Action {
    if has_packets { Action::Cluster(ClusterSetup { servers, ..Default::default() }) } else { Action::Nodes(servers) }
}

/// Executes a plan from its first window on, with the faults that the nemesis chooses.
fn fill_windows(nemesis: &mut Nemesis<'_>, plan: &Plan) -> Result<(), RunEnd> {
    let mut next = plan.first_slot().position;
    for window in &plan.windows {
        let begin = nemesis.testbed.run.plan.lines.len();
        for slot in &window.slots {
            nemesis.testbed.run.perform_lines(&plan.lines[next..slot.position])?;
            next = slot.position;
            match window.kind {
                WindowKind::Workload | WindowKind::Default => take_turns(nemesis, slot.time)?,
                WindowKind::Period if slot.time == Span(0) && !takes_time(&plan.lines[next]) => {}
                WindowKind::Period => take_turns_in_period(nemesis, slot.time)?,
            }
        }
        let Testbed { run, pending_heals, .. } = &mut nemesis.testbed;
        pending_heals.clear();
        run.perform_lines(&plan.recovery_of(&run.plan.lines[begin..], true))?;
    }
    nemesis.testbed.run.perform_ending(&plan.lines[next..])
}

/// Lets the nemesis take turns until `time` has passed, or until a response is impossible.
fn take_turns(nemesis: &mut Nemesis<'_>, time: Span) -> Result<(), RunEnd> {
    let mut checked = nemesis.now();
    let until = nemesis.now() + time;
    while nemesis.now() < until {
        nemesis.await_cue(until - nemesis.now())?;
        if nemesis.now() >= checked + CHECK_INTERVAL {
            checked = nemesis.now();
            nemesis.testbed.run.probe_workload()?;
        }
        nemesis.act_and_vary()?;
    }
    Ok(())
}

/// Lets the nemesis take turns until it has waited for `time`. The time that restarts take does not count, because
/// shrinking removes them.
fn take_turns_in_period(nemesis: &mut Nemesis<'_>, time: Span) -> Result<(), RunEnd> {
    let mut left = time;
    loop {
        // The first turn meets the messages that the user's last line has caused.
        nemesis.act_and_vary()?;
        if left == Span(0) {
            return nemesis.testbed.run.probe_workload();
        }
        let begin = nemesis.now();
        nemesis.await_cue(left)?;
        left = Span(left.0.saturating_sub((nemesis.now() - begin).0));
    }
}

/// Executes a filled plan up to the first impossible response, and at most until `tail` after its last line. The quiet
/// seconds at the end of a workload, and its final requests, would take most of the time.
pub fn replay_prefix(run: &mut LiveRun, plan: &Plan, tail: Span) -> Result<(), RunEnd> {
    run.announce(plan.actions())?;
    for line in &plan.lines {
        run.perform_line(line.clone())?;
        if line.action.wait_time().is_some() {
            run.probe_workload()?;
        }
    }
    check_tail(run, tail)?;
    Err(RunEnd::Abandoned)
}

/// Checks the responses of a workload for this long.
fn check_tail(run: &mut LiveRun, tail: Span) -> Result<(), RunEnd> {
    let until = run.cluster().now() + tail;
    while run.cluster().now() < until && run.runner.judges_workload_so_far() {
        run.wait_until(CHECK_INTERVAL, &mut |_| false)?;
        run.probe_workload()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::SelectedNodes;
    use crate::action::tests::on;

    /// Returns the lines at which a server need not become ready.
    fn premature_waits(schedule: &ProgramSchedule) -> Vec<String> {
        let faults = vec![ServerAction::Kill(SelectedNodes::All).into(), on(ServerAction::Restart, 2)];
        let plan = schedule.plan.with_faults(&[(schedule.plan.first_slot().position, faults)].into());
        let failure = |line| ScheduleFailure::new(FailureCause::NotReady { line }, "not ready", String::new());
        let lines = (0..=plan.lines.len()).filter_map(|line| schedule.premature_wait(&plan, &failure(line)));
        lines.map(|line| plan.lines[line - 1].to_string()).collect()
    }

    #[test]
    fn restarts_by_the_user_and_by_the_recovery_remain_checks() {
        for lines in ["kill s1\nrestart s1\n", "nemesis begin\nwait 1s\nrestart s3\nnemesis end\nrestart s1\n"] {
            let script = parse_schedule(&format!("run \"store\" port=1\ncluster servers=3\n{lines}"), None).unwrap();
            let schedule = ProgramSchedule::of_script(&script, FaultKinds::default()).unwrap();
            assert_eq!(premature_waits(&schedule), ["restart s2"]);
        }
    }

    #[test]
    fn the_recovery_remains_a_check_without_network_faults() {
        let schedule = ProgramSchedule::of_program("run \"store\" gateway=redis", 3, "lin-kv", FaultKinds::default());
        assert_eq!(premature_waits(&schedule.unwrap()), ["restart s2"]);
    }
}
