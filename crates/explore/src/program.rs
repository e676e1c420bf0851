//! Draws scripts of faults for a user's program: beside a workload, or within a script that the user has
//! written.

use std::collections::BTreeMap;

use splitbrain_core::base::{Dice, Draw, NodeName, Span};
use splitbrain_core::fault::DiskFault;
use splitbrain_script::{LineParser, Nested, Phase, Source};
use splitbrain_sim::experiment::{Statement, TABLE, client_programs, joined_servers, networked_program};

use crate::action::{Action, ClusterSetup, SelectedServers, ServerAction, SetupAction, WorkloadSetup, script_of};
use crate::live::{LiveRun, RunEnd, parse_source};
use crate::nemesis::Nemesis;
use crate::periods::{self, MarkedLines, PlacedFault};
use crate::plan::SchedulePlan;
use crate::recovery::recovery_actions;
use crate::stalls::{RANDOM_THREADS, SCRIPTED_THREADS, has_random_stalls};
use crate::testbed::{ClusterShape, Feature, Testbed};
use crate::traffic::TrafficObserver;

/// How long there are faults, unless the user's script says how long its workload lasts.
const FAULTS_TIME: Span = Span::seconds(10);
/// How long a workload goes on after the faults. Clients wait five seconds for an answer that a fault has prevented,
/// and a workload of which nothing has succeeded is a finding.
const RECOVERY: Span = Span::seconds(6);
/// How much time passes at most until the answers of a workload are judged again.
const JUDGING_INTERVAL: Span = Span::milliseconds(500);
/// How long after the last fault an impossible answer is looked for, the shortest time first.
pub(super) const TAILS: [Span; 3] = [Span::milliseconds(500), Span::seconds(2), Span::seconds(7)];
/// One of this many schedules goes on to the end of its workload, though its answers are judged as they come.
const WHOLE_EVERY: u64 = 5;
/// The lines before the first fault if the user has no script: `seed`, `run`, the servers and the workload.
const GENERATED_LINES: usize = 4;

/// A program to explore.
#[derive(Clone, Copy, Debug)]
pub struct ProgramUnderTest<'a> {
    /// The command of the script that names the program: `run "python3 store.py"`.
    pub command: &'a str,
    /// The number of servers.
    pub servers: u64,
    /// The name of the workload.
    pub workload: &'a str,
    /// Whether the program talks TCP, and a gateway takes the requests of the workload to it.
    pub has_gateway: bool,
}

/// The kinds of faults in the schedules for a program.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the kinds are independent")]
pub struct ProgramFaults {
    /// Whether links are cut, and lose or delay messages.
    pub network: bool,
    /// Whether servers are paused, killed and restarted.
    pub processes: bool,
    /// Whether TCP connections are reset.
    pub resets: bool,
    /// Whether servers lose power, and their disks are slow.
    pub power: bool,
    /// Whether single threads are held at locks and syscalls.
    pub threads: bool,
}

impl ProgramFaults {
    const DEFAULT: Self = Self { network: true, processes: true, resets: false, power: false, threads: false };

    /// Stalls begin with the first line of a script, unlike the faults of the nemesis.
    fn has_only_stalls(self) -> bool {
        let Self { network, processes, resets, power, threads } = self;
        threads && !(network || processes || resets || power)
    }
}

/// What all schedules of a search have in common. The nemesis adds the faults of one seed.
#[derive(Clone, Debug)]
pub struct ProgramSchedule {
    /// The lines up to the one that starts the servers.
    start: Vec<Action>,
    /// The lines from there to the first fault.
    before: Vec<Action>,
    /// The name of the workload, which is started with a drawn rate. `None` if the user's own script says what judges
    /// the servers.
    workload: Option<String>,
    /// How long there are faults.
    time: Span,
    /// The lines after the last fault.
    after: Vec<Action>,
    /// The lines from the first `nemesis` line on. A script that has any needs neither `time` nor `after`.
    marked: Option<MarkedLines>,
    /// The clients whose links have faults too.
    client_hosts: Vec<NodeName>,
    servers: Vec<NodeName>,
    /// Whether the servers talk TCP, so that their messages are packets.
    has_packets: bool,
    faults: ProgramFaults,
    /// Whether a check can see the faults of the nemesis.
    has_check: bool,
    /// Whether a check precedes them.
    has_early_check: bool,
    /// See [`Self::without_waits_from`].
    no_waits_from_line: Option<usize>,
}

impl ProgramSchedule {
    /// Returns the schedules for a program that a workload judges.
    #[must_use]
    pub fn of_program(program: ProgramUnderTest<'_>) -> Self {
        let ProgramUnderTest { command, servers, workload, has_gateway } = program;
        let count = servers as u32;
        let servers = if has_gateway {
            (1..=count).map(NodeName::server).collect()
        } else {
            (0..count).map(NodeName::node).collect()
        };
        let start = if has_gateway {
            SetupAction::Cluster(ClusterSetup::with_servers(count))
        } else {
            SetupAction::Nodes(count)
        };
        Self {
            start: vec![Action::Opaque(command.to_owned()), start.into()],
            before: Vec::new(),
            workload: Some(workload.to_owned()),
            time: FAULTS_TIME,
            after: Vec::new(),
            marked: None,
            client_hosts: Vec::new(),
            servers,
            has_check: true,
            has_early_check: false,
            no_waits_from_line: None,
            has_packets: has_gateway,
            faults: ProgramFaults::DEFAULT,
        }
    }

    /// Returns the schedules that a script has with faults in the periods that it marks, or else after its `workload`,
    /// or else at its end.
    ///
    /// # Errors
    /// The script has errors, or starts no servers before the faults.
    pub fn of_script(source: &Source) -> Result<Self, String> {
        let script = parse_source(source, None)?;
        // Each schedule has a seed of its own, and may go on after the last line.
        let mut statements = script.statements;
        statements.retain(|statement| statement.command.name != "seed" && statement.command.phase != Phase::End);
        let first_mark = statements.iter().position(|statement| statement.action.fault_mark().is_some());
        let (statements, marked) = statements.split_at(first_mark.unwrap_or(statements.len()));
        let marked = first_mark.map(|_| MarkedLines::of(marked));
        // Without a workload or a mark the faults follow the script, and only a command that still runs at a node can
        // see them.
        let is_check = |one: &Statement| {
            let is_async = one.command.nested == Some(Nested::Operation);
            one.action.begins_workload() || is_async && one.nested().action.operation().is_none()
        };
        let lines: Vec<_> = statements.iter().map(without_seed).collect();
        let starts = |one: &Statement| ["cluster", "nodes", "joinServer"].contains(&one.command.name);
        let workload =
            if marked.is_some() { None } else { statements.iter().rposition(|one| one.action.begins_workload()) };
        // Servers that join right after the `workload` line belong to the cluster that it tests.
        let first_fault = workload.map_or(lines.len(), |index| {
            index + 1 + statements[index + 1..].iter().take_while(|one| starts(one)).count()
        });
        let Some(started) = statements[..first_fault].iter().rposition(starts) else {
            let place = match (&marked, workload) {
                (Some(_), _) => " before its first `nemesis` line",
                (None, Some(_)) => " before its `workload` line",
                (None, None) => "",
            };
            return Err(format!("the script starts no servers{place}; add a line such as `cluster servers=3`"));
        };
        let has_packets = networked_program(statements).is_some();
        // Other scripts keep the schedules that their seeds have always had.
        let has_client_hosts = has_packets && (marked.is_some() || client_programs(statements).next().is_some());
        let (head, after) = lines.split_at(first_fault);
        let (start, before) = head.split_at(started + 1);
        let workload_time = workload.and_then(|index| statements[index].action.workload_time());
        let opaque = |lines: &[String]| lines.iter().cloned().map(Action::Opaque).collect();
        Ok(Self {
            start: opaque(start),
            before: opaque(before),
            workload: None,
            time: workload_time.map_or(FAULTS_TIME, |time| Span(time.0.saturating_sub(RECOVERY.0).max(time.0 / 4))),
            after: opaque(after),
            servers: joined_servers(&statements[..first_fault]),
            client_hosts: if has_client_hosts { joined_clients(head) } else { Vec::new() },
            has_check: statements.iter().flat_map(Statement::and_nested).any(is_check)
                || marked.as_ref().is_some_and(MarkedLines::has_check),
            has_early_check: statements.iter().flat_map(Statement::and_nested).any(|it| periods::is_check(it, false)),
            marked,
            no_waits_from_line: None,
            has_packets,
            faults: ProgramFaults::DEFAULT,
        })
    }

    /// Returns the schedules with these kinds of faults.
    ///
    /// # Errors
    /// Resets are asked for, but the servers have no TCP connections; or stalls that the script rules out.
    pub fn with_faults(self, faults: ProgramFaults) -> Result<Self, String> {
        if faults.resets && !self.has_packets {
            return Err("`--faults resets` requires servers that use TCP; add --gateway to --run, or `network=ip` to \
                        the script's `run` command"
                .to_owned());
        }
        let lines: Vec<_> = self.start.iter().chain(&self.after).map(Action::to_string).collect();
        if faults.threads && lines.iter().any(|line| line.ends_with(SCRIPTED_THREADS)) {
            return Err("`--faults threads` conflicts with `threads=scripted` in the script; remove that option and \
                        the `stall` lines"
                .to_owned());
        }
        if faults.threads && !lines.iter().any(|line| line.starts_with("run ")) {
            return Err("`--faults threads` requires a program; add a `run` command to the script".to_owned());
        }
        Ok(Self { faults, ..self })
    }

    /// Returns the kinds of faults that apply to these servers, but are not drawn. Only a run shows whether the servers
    /// can lose power, so that is left to the caller.
    #[must_use]
    pub fn omitted_faults(&self) -> ProgramFaults {
        let ProgramFaults { network, processes, resets, power, .. } = self.faults;
        let has_links = self.servers.len() + self.client_hosts.len() > 1;
        ProgramFaults {
            network: !network && has_links,
            processes: !processes,
            resets: !resets && self.has_packets && has_links,
            power: !power,
            // Stalls test a program's threads and not its fault tolerance, so nobody is reminded of them.
            threads: false,
        }
    }

    /// Returns the schedules for a single server of a program, if the command line and not a script says how many there
    /// are.
    #[must_use]
    pub fn with_one_server(&self) -> Option<Self> {
        let name = self.servers[0];
        let start =
            if self.has_packets { SetupAction::Cluster(ClusterSetup::with_servers(1)) } else { SetupAction::Nodes(1) };
        self.workload.as_ref()?;
        Some(Self { start: vec![self.start[0].clone(), start.into()], servers: vec![name], ..self.clone() })
    }

    /// Returns a word that names the files of findings.
    #[must_use]
    pub fn name(&self) -> &str {
        self.workload.as_deref().unwrap_or("script")
    }

    /// Returns a script that only starts the servers. If the search has stalls, it allows for them but has none.
    #[must_use]
    pub fn start_script(&self) -> String {
        let prepared = |action: &Action| match action {
            Action::Opaque(line) if self.faults.threads && lacks_threads_option(line) => {
                Action::Opaque(format!("{line}{SCRIPTED_THREADS}"))
            }
            _ => action.clone(),
        };
        script_of(&self.start.iter().map(prepared).collect::<Vec<_>>())
    }

    /// Returns whether the script of a run ends with the line that starts the servers.
    #[must_use]
    pub fn ends_at_start(&self, script: &str) -> bool {
        script.lines().count() <= 1 + self.start.len()
    }

    /// Returns whether anything but the end of a server can fail a schedule.
    #[must_use]
    pub fn has_check(&self) -> bool {
        self.has_check || self.has_early_check && self.faults.has_only_stalls()
    }

    /// Returns whether the script marks periods for the faults.
    #[must_use]
    pub fn has_periods(&self) -> bool {
        self.marked.is_some()
    }

    /// Returns the schedules as a seed has them: with random stalls, or without. Among other faults half of the seeds
    /// have none, because stalls make a run slower.
    #[must_use]
    pub fn for_seed(&self, seed: u64) -> Self {
        let has_stalls = self.faults.has_only_stalls() || Draw::of(seed).named("threads").below(2) == 0;
        let mut schedule = self.clone();
        if !(self.faults.threads && has_stalls) {
            return schedule;
        }
        let Self { start, before, after, marked, .. } = &mut schedule;
        let lines = start.iter_mut().chain(before).chain(after).filter_map(|action| match action {
            Action::Opaque(line) => Some(line),
            _ => None,
        });
        for line in lines.chain(marked.iter_mut().flat_map(MarkedLines::lines_mut)) {
            if lacks_threads_option(line) {
                line.push_str(RANDOM_THREADS);
            }
        }
        schedule
    }

    /// Returns which of the `run` lines with random stalls starts each node, counted from 0.
    pub(super) fn stalled_runs(&self) -> BTreeMap<NodeName, usize> {
        let (mut parser, mut owners) = (LineParser::new(&TABLE), BTreeMap::new());
        let (mut runs, mut current) = (0, None);
        for (number, action) in (1..).zip(self.lines_without_faults()) {
            let line = action.to_string();
            drop(parser.parse_line(number, &line));
            if line.starts_with("run ") {
                current = has_random_stalls(&line).then_some(runs);
                runs += usize::from(current.is_some());
            }
            parser.joined().for_each(|node| _ = owners.entry(node).or_insert(current));
        }
        owners.into_iter().filter_map(|(node, owner)| Some((node, owner?))).collect()
    }

    fn lines_without_faults(&self) -> Vec<Action> {
        let marked = self.marked.as_ref().map(|marked| marked.with_faults(&[])).unwrap_or_default();
        [&self.start[..], &self.before, &self.after, &marked].concat()
    }

    /// Returns whether a line of a schedule, counted from 1, is a restart by the nemesis in a cluster of several
    /// servers. Other faults may cut the server off from its peers, so it need not become ready there.
    #[must_use]
    pub fn is_restart_among_faults(&self, script: &str, line: usize) -> bool {
        let user_lines = self.lines_without_faults();
        // Faults are found by their position, which the `stall` lines from shrinking would shift.
        let is_added_stall = |action: &Action| action.command() == "stall" && !user_lines.contains(action);
        let restarts_up_to = |lines: usize| {
            let mut actions: Vec<_> = script.lines().take(lines).map(Action::parse).collect();
            actions.retain(|action| !is_added_stall(action));
            let faults = match self.placed_faults(&actions) {
                Some(placed) => placed.into_iter().map(|fault| fault.action).collect(),
                None => {
                    let [_, faults] = self.changeable(&actions);
                    faults
                }
            };
            faults.iter().filter(|fault| matches!(fault, Action::Server(ServerAction::Restart(_)))).count()
        };
        // The user's lines may be restarts too, but do not add to this count.
        self.servers.len() > 1 && restarts_up_to(line) > restarts_up_to(line.saturating_sub(1))
    }

    /// Returns the same schedules up to this line. From there on, only the restart that ends the faults waits
    /// until servers are ready.
    #[must_use]
    pub fn without_waits_from(&self, line: usize) -> Self {
        Self { no_waits_from_line: Some(line), ..self.clone() }
    }

    /// Executes the schedule of a seed.
    pub fn drive(&self, run: &mut LiveRun, seed: u64, traffic: TrafficObserver) -> Result<(), RunEnd> {
        self.for_seed(seed).drive_as_is(run, seed, traffic)
    }

    fn drive_as_is(&self, run: &mut LiveRun, seed: u64, traffic: TrafficObserver) -> Result<(), RunEnd> {
        let mut dice = Dice::new(Draw::of(seed).named("program"));
        // An impossible order of answers takes many requests at once. Elsewhere a high rate only makes runs slow.
        let rate = dice.one_of(match self.workload.as_deref() {
            Some(name) if name == "lin-kv" || name.starts_with("txn-") => &[20, 50],
            // Only the writes just before a fault are at risk, but each write costs a read from every server.
            Some("durable") => &[10, 20],
            _ => &[2, 10],
        });
        // A client waits long for a server that is dead or cut off, and must not be the only one of that server.
        let clients = self.servers.len() as u32 * dice.one_of(&[3, 8]);
        let time = self.time + RECOVERY;
        let workload = self.workload.clone().map(|name| WorkloadSetup { name, rate, time, clients: Some(clients) });
        let mut head = [&[SetupAction::Seed(seed).into()], &self.start[..], &self.before].concat();
        head.extend(workload.map(|workload| SetupAction::Workload(workload).into()));
        let marked = self.marked.iter().flat_map(|marked| marked.with_faults(&[])).collect::<Vec<_>>();
        run.announce(head.iter().chain(&self.after).chain(&marked))?;
        if self.faults.power {
            run.expect_power_loss();
        }
        run.perform_all(head)?;
        self.check_power_loss(run)?;
        if !self.faults.has_only_stalls() {
            run.begin_faults();
        }
        if let Some(marked) = &self.marked {
            return marked.drive(self.nemesis(run, traffic, dice));
        }
        // The end of a workload takes most of the time, and adds little to the answers that it has judged already.
        let ends_early =
            self.after.is_empty() && run.runner().judges_workload_so_far() && !seed.is_multiple_of(WHOLE_EVERY);
        let first_fault = run.actions().len();
        self.take_turns(self.nemesis(run, traffic, dice))?;
        let recovery = recovery_actions(&run.actions()[first_fault..]);
        run.perform_all([Action::RESET_NETWORK].into_iter().chain(recovery).chain(self.after.iter().cloned()))?;
        if ends_early { judge_tail(run, TAILS[1]) } else { Ok(()) }
    }

    fn nemesis<'r>(&self, run: &'r mut LiveRun, traffic: TrafficObserver, mut dice: Dice) -> Nemesis<'r> {
        let target = self.target(&mut dice);
        let mut testbed = Testbed::new(run, target, traffic, dice);
        testbed.no_waits_from_line = self.no_waits_from_line;
        Nemesis::new(testbed)
    }

    /// Notes whether the servers, which have started, can lose power. Ends the run if they must and cannot.
    fn check_power_loss(&self, run: &mut LiveRun) -> Result<(), RunEnd> {
        let cluster = run.cluster();
        // A supervisor simulates a disk only if the run has asked for one.
        let has_disk = |server: &NodeName| {
            cluster.can_lose_power(*server) || !self.faults.power && cluster.capabilities(*server).supervisor
        };
        let obstacle = if cluster.goes_by_wall_clock() {
            Some("requires virtual time, but the servers run in real time".to_owned())
        } else {
            self.servers.iter().find(|server| !has_disk(server)).map(|server| {
                format!("requires a simulated disk, but {server} is not supervised and does not report its writes")
            })
        };
        run.supports_power_loss = obstacle.is_none();
        obstacle.filter(|_| self.faults.power).map_or(Ok(()), |obstacle| {
            Err(RunEnd::Invalid(format!("`--faults power` {obstacle}; `--faults all` kills servers instead")))
        })
    }

    /// Lets the nemesis take turns for the time of the faults, or until an answer is impossible.
    fn take_turns(&self, mut nemesis: Nemesis<'_>) -> Result<(), RunEnd> {
        let now = |nemesis: &Nemesis<'_>| nemesis.testbed.cluster().now();
        let (mut judged, until) = (now(&nemesis), now(&nemesis) + self.time);
        while now(&nemesis) < until {
            nemesis.await_cue(until - now(&nemesis))?;
            if now(&nemesis) >= judged + JUDGING_INTERVAL {
                judged = now(&nemesis);
                nemesis.testbed.run.probe_workload()?;
            }
            nemesis.act_and_vary()?;
        }
        Ok(())
    }

    fn target(&self, dice: &mut Dice) -> ClusterShape {
        let has_links = self.faults.network && self.servers.len() > 1;
        let features = [
            (Feature::Links, has_links),
            (Feature::TypedMessages, has_links && !self.has_packets),
            (Feature::ClientLinks, self.faults.network && !self.client_hosts.is_empty()),
            (Feature::Processes, self.faults.processes),
            (Feature::Connections, self.faults.resets),
            (Feature::Power, self.faults.power),
        ];
        ClusterShape {
            servers: self.servers.clone(),
            clients: Vec::new(),
            client_hosts: self.client_hosts.clone(),
            plan: SchedulePlan::whole(),
            features: features.into_iter().filter_map(|(feature, has)| has.then_some(feature)).collect(),
            // Nobody knows the timeouts of a program.
            timeout: Span::milliseconds(dice.one_of(&[200, 400, 1_000])),
        }
    }

    /// Splits a schedule, which may have ended early, into the actions that may be changed: those that the search has
    /// generated before the first fault, and the faults.
    pub(super) fn changeable(&self, actions: &[Action]) -> [Vec<Action>; 2] {
        // The seed and the program never change.
        let (setup, first_fault) = match self.workload {
            Some(_) => (actions.iter().take(GENERATED_LINES).skip(2).cloned().collect(), GENERATED_LINES),
            None => (Vec::new(), 1 + self.start.len() + self.before.len()),
        };
        let faults = actions.iter().skip(first_fault).take_while(|action| **action != Action::RESET_NETWORK);
        let mut faults: Vec<_> = faults.cloned().collect();
        faults.extend(self.line_for_disks(faults.iter()));
        [setup, faults]
    }

    /// Returns a line that gives a script simulated disks, if its schedule had them and none of these faults uses them.
    /// Shrinking removes the line unless the failure depends on them.
    fn line_for_disks<'a>(&self, mut faults: impl Iterator<Item = &'a Action>) -> Option<Action> {
        let is_needed = self.faults.power && !faults.any(|fault| ["crash", "disk"].contains(&fault.command()));
        is_needed.then(|| ServerAction::Disk(SelectedServers::All, DiskFault::Heal).into())
    }

    /// Returns the faults of a schedule, which may have ended early, if the script marks periods for them.
    pub(super) fn placed_faults(&self, actions: &[Action]) -> Option<Vec<PlacedFault>> {
        let first_mark = 1 + self.start.len() + self.before.len();
        let mut faults = self.marked.as_ref()?.faults_in(actions.get(first_mark..).unwrap_or_default());
        let for_disks = self.line_for_disks(faults.iter().map(|fault| &fault.action));
        faults.splice(..0, for_disks.map(PlacedFault::first));
        Some(faults)
    }

    /// Returns the script with these [placed](Self::placed_faults) faults.
    pub(super) fn script_with_periods(&self, seed: &Action, faults: &[PlacedFault]) -> String {
        let marked: Vec<_> = self.marked.iter().flat_map(|marked| marked.with_faults(faults)).collect();
        script_of([seed].into_iter().chain(&self.start).chain(&self.before).chain(&marked))
    }

    /// Returns the script with these [changeable](Self::changeable) actions. Its end heals the faults, and its workload
    /// continues after them, so that a correct program passes.
    pub(super) fn script(&self, seed: &Action, changeable: &[Action]) -> String {
        let (head, faults) = match (&self.workload, changeable) {
            (Some(_), [servers, workload, faults @ ..]) => {
                (vec![self.start[0].clone(), servers.clone(), self.workload_with_duration(workload, faults)], faults)
            }
            _ => ([&self.start[..], &self.before].concat(), changeable),
        };
        let faults = &with_joined_waits(faults);
        // The user's own lines may have injected network faults too, which the schedule has healed.
        let resets = self.workload.is_none() || faults.iter().any(may_change_network);
        let ending: Vec<_> =
            resets.then_some(Action::RESET_NETWORK).into_iter().chain(recovery_actions(faults)).collect();
        script_of([seed].into_iter().chain(&head).chain(faults).chain(&ending).chain(&self.after))
    }

    /// Returns the workload with a time that ends [`RECOVERY`] after these faults.
    fn workload_with_duration(&self, workload: &Action, faults: &[Action]) -> Action {
        let Action::Setup(SetupAction::Workload(setup)) = workload else { return workload.clone() };
        // A program that talks TCP takes time to start.
        let start = if self.has_packets { Span::seconds(1) } else { Span(0) };
        let duration = |action: &Action| {
            let is_restart = action.command() == "restart";
            if is_restart { start } else { action.wait_time().unwrap_or_default() }
        };
        let time = faults.iter().map(duration).fold(Span(0), |sum, time| sum + time).min(self.time) + RECOVERY;
        let time = Span::seconds(time.0.div_ceil(Span::seconds(1).0));
        SetupAction::Workload(WorkloadSetup { time, ..setup.clone() }).into()
    }
}

fn lacks_threads_option(line: &str) -> bool {
    line.starts_with("run ") && !line.ends_with(RANDOM_THREADS) && !line.ends_with(SCRIPTED_THREADS)
}

/// Returns the clients that these valid lines join.
fn joined_clients(lines: &[String]) -> Vec<NodeName> {
    let mut parser = LineParser::new(&TABLE);
    (1..).zip(lines).for_each(|(number, line)| drop(parser.parse_line(number, line)));
    parser.joined().filter(|node| !node.is_server()).collect()
}

fn may_change_network(action: &Action) -> bool {
    match action {
        Action::Link(_) | Action::Opaque(_) => true,
        Action::Setup(_) | Action::Wait(_) | Action::Client(_) | Action::Server(_) | Action::Check(_) => false,
    }
}

fn with_joined_waits(actions: &[Action]) -> Vec<Action> {
    let are_waits = |one: &Action, other: &Action| one.wait_time().and(other.wait_time()).is_some();
    let joined = |run: &[Action]| {
        let time = run.iter().filter_map(Action::wait_time).reduce(|sum, time| sum + time);
        time.map_or_else(|| run[0].clone(), Action::Wait)
    };
    actions.chunk_by(are_waits).map(joined).collect()
}

/// Returns the line of a statement, without the option `seed` of `cluster`.
#[must_use]
pub fn without_seed(statement: &Statement) -> String {
    let line = statement.canonical();
    if statement.command.name != "cluster" {
        return line;
    }
    line.split(' ').filter(|word| !word.starts_with("seed=")).collect::<Vec<_>>().join(" ")
}

/// Executes a script up to the first answer that is impossible, and at most until `tail` after its last line. The
/// quiet seconds at the end of a workload, and its final requests, would take most of the time.
pub fn replay_prefix(run: &mut LiveRun, script: &str, tail: Span) -> Result<(), RunEnd> {
    let actions = Action::parse_script(script);
    run.announce(&actions)?;
    for action in actions {
        let is_wait = action.wait_time().is_some();
        run.perform(action)?;
        if is_wait {
            run.probe_workload()?;
        }
    }
    judge_tail(run, tail)
}

/// Judges the answers of a workload for this long, and ends the run without the end of the workload.
fn judge_tail(run: &mut LiveRun, tail: Span) -> Result<(), RunEnd> {
    let until = run.cluster().now() + tail;
    while run.cluster().now() < until && run.runner().judges_workload_so_far() {
        run.wait_until(JUDGING_INTERVAL, &mut |_| false)?;
        run.probe_workload()?;
    }
    Err(RunEnd::Abandoned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_restarts_by_the_nemesis_before_the_recovery_are_among_the_faults() {
        let (start, stall) = ("run \"store\" port=1\ncluster servers=3\n", "stall s1 for 1ms at \"main\"\n");
        for (own, executed) in [
            ("kill s1\nrestart s1\n", "kill s1\nrestart s1\nkill all\n*restart s2\nnetwork reset\nrestart all\n"),
            (
                "nemesis begin\nwait 1s\nrestart s3\nnemesis end\nrestart s1\n",
                "nemesis begin\nkill all\n*restart s1\nwait 1s\nrestart s3\n*restart s2\nnetwork reset\nrestart all\n\
                 nemesis end\nrestart s1\n",
            ),
        ] {
            let source = Source::from_bytes("s.txt", format!("{start}{own}").into_bytes()).unwrap();
            let schedule = ProgramSchedule::of_script(&source).unwrap();
            for stalls in ["", stall] {
                let starred = format!("seed 1\n{}{executed}", start.replace("cluster", &format!("{stalls}cluster")));
                for (number, line) in (1..).zip(starred.lines()) {
                    let is_among = schedule.is_restart_among_faults(&starred.replace('*', ""), number);
                    assert_eq!(is_among, line.starts_with('*'), "line {number} of\n{starred}");
                }
            }
        }
    }

    #[test]
    fn a_schedule_without_a_crash_keeps_its_simulated_disks() {
        let program = ProgramUnderTest { command: "run \"store\"", servers: 1, workload: "echo", has_gateway: false };
        let faults = ProgramFaults { power: true, ..ProgramFaults::DEFAULT };
        let schedule = ProgramSchedule::of_program(program).with_faults(faults).unwrap();
        let faults = |lines: &str| {
            let script = format!("seed 1\nrun \"store\"\nnodes 1\nworkload echo rate=2 time=16s\n{lines}");
            script_of(&schedule.changeable(&Action::parse_script(&script))[1])
        };
        assert_eq!(faults("kill n0\n"), "kill n0\ndisk all heal\n");
        assert_eq!(faults("crash n0\n"), "crash n0\n");
    }
}
