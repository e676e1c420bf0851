//! A random schedule for state machines: ours, or those of a user of the library.
//!
//! The [nemesis](crate::nemesis) takes some turns. Then every fault is healed, so that no check has a reason
//! to excuse the servers, and `verify all` judges the run. If the check `available` is on, some schedules
//! instead demand answers while the leader receives no messages.

use splitbrain_core::base::{Dice, Draw, NodeName, Span, limits};
use splitbrain_core::fault::DiskFault;
use splitbrain_protocols::{Consistency, Protocol};
use splitbrain_sim::cluster::{InMemory, Interruption, SimulatedCluster};

use crate::action::{
    Action, CheckAction, ClientAction, ClusterSetup, KeyOperation, KeyRequest, LinkAction, SelectedLinks,
    SelectedNodes, SelectedServers, ServerAction, SetupAction,
};
use crate::nemesis::Nemesis;
use crate::nemesis::faults::FAST_CLOCK;
use crate::nemesis::table::faults_for;
use crate::nemesis::testbed::{ClusterShape, Testbed};
use crate::run::failure::{FirstFailure, RunFailure};
use crate::run::live::{LiveRun, RunEnd};
use crate::run::traffic::TrafficObserver;
use crate::run::{ScheduleOutcome, ServersUnderTest, Watch};
use crate::switches::{ScheduleCheck, ScheduleFault, SearchSwitches};

/// The cluster of a schedule.
pub(crate) struct DrawnCluster {
    /// The line that starts it.
    pub setup: ClusterSetup,
    target: ClusterShape,
    has_prevotes: bool,
}

impl DrawnCluster {
    pub fn draw(protocol: &Protocol, seed: u64) -> Self {
        let mut dice = Dice::new(Draw::of(seed).named("cluster"));
        let has_consensus = protocol.consistency == Consistency::Consensus;
        // Three servers need the fewest faults to break a promise. Some bugs need more, or an even number.
        let servers = dice.weighted(&[(14, 3), (3, 5), (2, 4), (1, 2)]);
        let clients = dice.one_of(&[2, 3, 4]);
        let [reads_by_index, lacks_prevotes] = [2, 3].map(|one_in| has_consensus && dice.one_in(one_in));
        let protocol = Protocol::named(protocol.name).map(|named| named.name);
        let setup = ClusterSetup { servers, clients: Some(clients), protocol, reads_by_index, lacks_prevotes };
        let target = ClusterShape {
            servers: (1..=servers).map(NodeName::server).collect(),
            clients: (1..=clients).map(NodeName::client).collect(),
            client_hosts: Vec::new(),
            has_machines: true,
            has_consensus,
            has_packets: false,
            can_lose_power: true,
            switches: SearchSwitches::whole(),
        };
        Self { setup, target, has_prevotes: has_consensus && !lacks_prevotes }
    }
}

/// Executes the random schedule of a seed with servers in memory.
#[must_use]
pub fn draw_schedule(
    seed: u64,
    servers: impl Into<ServersUnderTest>,
    interruption: &Interruption,
    watch: &Watch<'_>,
) -> ScheduleOutcome {
    let (servers, seen) = (servers.into(), FirstFailure::default());
    let driver = |run: &mut LiveRun, traffic| drive(run, servers, seed, traffic);
    let outcome = servers.config(InMemory, interruption).draw(&driver, watch(&seen));
    ScheduleOutcome { failure: seen.take().map(RunFailure::from).or(outcome.failure), ..outcome }
}

/// Returns the script of the random schedule of a seed under a protocol.
#[must_use]
pub fn script_of_seed(protocol: &'static Protocol, seed: u64) -> String {
    draw_schedule(seed, protocol, &Interruption::default(), &|_| None).plan.to_string()
}

fn drive(run: &mut LiveRun, servers: ServersUnderTest, seed: u64, traffic: TrafficObserver) -> Result<(), RunEnd> {
    let ServersUnderTest { protocol, switches, .. } = servers;
    let DrawnCluster { setup, target, has_prevotes } = DrawnCluster::draw(protocol, seed);
    let mut dice = Dice::new(Draw::of(seed).named("faults"));
    let start = Action::from(SetupAction::Cluster(setup));
    run.announce([&start, &Action::VERIFY_ALL])?;
    run.perform(start)?;
    // Short schedules make short scripts, and long ones reach more.
    let turns = dice.one_of(&[10, 20, 40, 80]);
    if target.has_consensus && !dice.one_in(4) && switches.draws(ScheduleFault::Nominations) {
        // Who leads does not depend on the seed of the script then.
        run.perform(ServerAction::Nominate(NodeName::server(1)))?;
        run.perform(Action::Wait(Span::milliseconds(dice.one_of(&[1, 10, 10]))))?;
    }
    let target = ClusterShape { switches, ..target };
    let faults = faults_for(&target, None);
    let mut nemesis = Nemesis::new(Testbed::new(run, target, limits::election_after(Span(0)), traffic, dice), faults);
    for _ in 0..turns {
        take_turn(&mut nemesis)?;
    }
    let testbed = &mut nemesis.testbed;
    heal_all(testbed)?;
    // Without pre-votes the other servers may elect the server that receives nothing again and again.
    let cuts_off_leader = has_prevotes && switches.allows(ScheduleCheck::Available) && testbed.dice.one_in(16);
    match testbed.cluster().leader() {
        Some(leader) if cuts_off_leader => demand_availability(testbed, leader),
        Some(_) | None => {
            // A user's server may show a lost write only in a read.
            let get = KeyOperation { client: NodeName::client(1), key: 'x', request: KeyRequest::Get };
            testbed.run.perform_all([ClientAction::Call(get).into(), Action::VERIFY_ALL])
        }
    }
}

fn take_turn(nemesis: &mut Nemesis<'_>) -> Result<(), RunEnd> {
    nemesis.act()?;
    let busy = |testbed: &Testbed<'_>| {
        testbed.target.clients.iter().filter(|client| testbed.run.runner().is_busy(**client)).count()
    };
    let before = busy(&nemesis.testbed);
    nemesis.await_cue(limits::TIME_OF_A_RUN)?;
    // A write that was acknowledged too early reaches the other disks soon, unless more faults follow.
    let testbed = &mut nemesis.testbed;
    if testbed.target.has_consensus && busy(testbed) < before { testbed.probe(ScheduleCheck::Durable) } else { Ok(()) }
}

/// Heals every fault, and waits until late messages have arrived.
fn heal_all(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let mut heals = std::mem::take(&mut testbed.pending_heals);
    heals.retain(is_needed_at_end);
    heals.push(Action::RESET_NETWORK);
    let for_all_servers: [(fn(&_, _) -> bool, _); 3] = [
        (SimulatedCluster::has_pending_crash, ServerAction::CancelCrash(SelectedServers::All)),
        (SimulatedCluster::has_disk_fault, ServerAction::Disk(SelectedServers::All, DiskFault::Heal)),
        (SimulatedCluster::is_paused, ServerAction::Resume(SelectedServers::All)),
    ];
    let needed = for_all_servers.into_iter().filter(|(has_fault, _)| !testbed.servers_with(has_fault).is_empty());
    heals.extend(needed.map(|(_, heal)| heal.into()));
    testbed.run.perform_all(heals)?;
    if testbed.servers_with(SimulatedCluster::is_alive) != testbed.target.servers {
        testbed.perform(ServerAction::Restart(SelectedServers::All))?;
    }
    for (client, server) in
        testbed.target.clients.clone().into_iter().zip(testbed.target.servers.clone().into_iter().cycle())
    {
        if !testbed.run.runner().has_server(client) {
            testbed.perform(ClientAction::Join { client, server })?;
        }
    }
    testbed.perform(Action::Wait(Span::seconds(1)))
}

/// Returns whether [`heal_all`] must execute a pending heal, because none of its actions for the whole cluster covers
/// it.
fn is_needed_at_end(heal: &Action) -> bool {
    use ServerAction::{
        CancelCrash, Clock, Crash, CrashAt, Disk, Kill, Nominate, Pause, Restart, RestartWithoutWait, Resume,
    };
    match heal {
        Action::Server(Clock(..)) => true,
        Action::Link(_)
        | Action::Server(CancelCrash(_) | Disk(..) | Resume(_) | Restart(_) | RestartWithoutWait(_)) => false,
        // These heal nothing.
        Action::Server(Crash(_) | CrashAt(..) | Kill(_) | Pause(_) | Nominate(_))
        | Action::Setup(_)
        | Action::Wait(_)
        | Action::Client(_)
        | Action::Check(_)
        | Action::User(_) => false,
    }
}

/// Cuts off all messages to the leader, and lets its clock run fast. The leader still sends, and becomes a candidate
/// before the other servers do. Its term may become the greatest, but the majority must make progress without it.
fn demand_availability(testbed: &mut Testbed<'_>, leader: NodeName) -> Result<(), RunEnd> {
    for check in [ScheduleCheck::Linearizable, ScheduleCheck::Durable, ScheduleCheck::Chains] {
        testbed.probe(check)?;
    }
    testbed.perform(ServerAction::Clock(leader, FAST_CLOCK))?;
    testbed.perform(LinkAction::Cut(SelectedLinks::one_way(SelectedNodes::Any, leader)))?;
    testbed.perform(CheckAction::Verify(ScheduleCheck::Available))
}
