//! A random schedule for state machines: ours, or those of a user of the library.
//!
//! The [nemesis](crate::nemesis) takes some turns. Then every fault is healed, so that no check has a reason
//! to excuse the servers, and `verify all` judges the run. If the check `available` is on, some schedules
//! instead demand answers while the leader receives no messages.

use splitbrain_core::base::{Draw, NodeName, Rng, Span, limits};
use splitbrain_orchestrator::{InMemory, Interruption, SimulatedCluster};
use splitbrain_protocols::{Consistency, Protocol};

use crate::action::{
    Action, ClusterSetup, Impairment, KeyOperation, KeyRequest, LinkAction, SelectedLinks, SelectedNodes, ServerAction,
};
use crate::faults::clocks::FAST_CLOCK;
use crate::faults::kinds::FaultKinds;
use crate::faults::rapid_faults;
use crate::faults::shape::ClusterShape;
use crate::faults::testbed::Testbed;
use crate::nemesis::Nemesis;
use crate::run::failure::FirstFailure;
use crate::run::live::{LiveRun, RunEnd};
use crate::run::traffic::TrafficObserver;
use crate::run::{ScheduleOutcome, ServersUnderTest, Watch};
use crate::switches::{ScheduleCheck, ScheduleFault};

/// Draws the cluster of a seed.
pub(crate) fn draw_cluster(protocol: &Protocol, seed: u64) -> ClusterSetup {
    let mut rng = Rng::new(Draw::of(seed).named("cluster"));
    let has_consensus = protocol.consistency == Consistency::Consensus;
    ClusterSetup {
        // Three servers need the fewest faults to violate a guarantee. Some bugs need more, or an even number.
        servers: rng.weighted(&[(14, 3), (3, 5), (2, 4), (1, 2)]),
        clients: Some(rng.one_of(&[2, 3, 4])),
        protocol: Protocol::named(protocol.name).map(|named| named.name),
        reads_by_index: has_consensus && rng.one_in(2),
        lacks_prevotes: has_consensus && rng.one_in(3),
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
    let servers = servers.into();
    let seen = FirstFailure::default();
    let driver = |run: &mut LiveRun, traffic| drive(run, servers, seed, traffic);
    let outcome = servers.config(Box::new(InMemory), interruption).draw(&driver, watch(&seen));
    ScheduleOutcome { failure: seen.take().or(outcome.failure), ..outcome }
}

/// Returns the script of the random schedule of a seed under a protocol.
#[must_use]
pub fn script_of_seed(protocol: &'static Protocol, seed: u64) -> String {
    draw_schedule(seed, protocol, &Interruption::default(), &|_| None).plan.to_string()
}

fn drive(run: &mut LiveRun, servers: ServersUnderTest, seed: u64, traffic: TrafficObserver) -> Result<(), RunEnd> {
    let ServersUnderTest { protocol, switches, .. } = servers;
    let setup = draw_cluster(protocol, seed);
    let has_consensus = protocol.consistency == Consistency::Consensus;
    let has_prevotes = has_consensus && !setup.lacks_prevotes;
    let mut rng = Rng::new(Draw::of(seed).named("faults"));
    let start = Action::Cluster(setup);
    let (servers, clients) = start.joined_nodes().into_iter().partition(|node| node.is_server());
    run.announce([&start, &Action::VerifyAll])?;
    run.perform(start)?;
    // Short schedules make short scripts, and long ones reach more.
    let turns = rng.one_of(&[10, 20, 40, 80]);
    if has_consensus && !rng.one_in(4) && switches.draws(ScheduleFault::Nominations) {
        // Who leads does not depend on the seed of the script then.
        run.perform(ServerAction::Nominate(NodeName::server(1)))?;
        run.perform(Action::Wait(Span::milliseconds(rng.one_of(&[1, 10, 10]))))?;
    }
    let target = ClusterShape { servers, clients, has_consensus, machines: Some(switches), ..ClusterShape::default() };
    let faults = rapid_faults(&target, &FaultKinds::of(&[]));
    let mut nemesis = Nemesis::new(Testbed::new(run, target, limits::election_after(Span(0)), traffic, rng), faults);
    for _ in 0..turns {
        take_turn(&mut nemesis)?;
    }
    let testbed = &mut nemesis.testbed;
    heal_all(testbed)?;
    // Without pre-votes the other servers may elect the server that receives nothing again and again.
    let cuts_off_leader = has_prevotes && switches.allows(ScheduleCheck::Available) && testbed.rng.one_in(16);
    if cuts_off_leader && let Some(leader) = testbed.cluster().leader() {
        return demand_availability(testbed, leader);
    }
    // A user's server may show a lost write only in a read.
    let get = KeyOperation { client: NodeName::client(1), key: 'x', request: KeyRequest::Get, async_id: None };
    testbed.perform(Action::Operation(get))?;
    testbed.perform(Action::VerifyAll)
}

fn take_turn(nemesis: &mut Nemesis<'_>) -> Result<(), RunEnd> {
    nemesis.act()?;
    let busy = |testbed: &Testbed<'_>| {
        testbed.target.clients.iter().filter(|client| testbed.run.runner.is_busy(**client)).count()
    };
    let before = busy(&nemesis.testbed);
    nemesis.await_cue(limits::TIME_OF_A_RUN)?;
    // A write that was acknowledged too early reaches the other disks soon, unless more faults follow.
    let testbed = &mut nemesis.testbed;
    if testbed.target.has_consensus && busy(testbed) < before { testbed.probe(ScheduleCheck::Durable) } else { Ok(()) }
}

/// Heals every fault, and waits until late messages have arrived.
fn heal_all(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    // Only clocks have no command that heals the whole cluster.
    testbed.pending_heals.retain(|heal| matches!(heal, Action::Server(ServerAction::Clock(..))));
    testbed.pending_heals.push(Action::RESET_NETWORK);
    for impairment in Impairment::ALL {
        let impaired = testbed.servers_with(|cluster, server| impairment.affects(cluster, server));
        if !impaired.is_empty() {
            testbed.pending_heals.push(impairment.heal(SelectedNodes::All).into());
        }
    }
    testbed.heal_active_faults()?;
    if testbed.servers_with(SimulatedCluster::is_alive) != testbed.target.servers {
        testbed.perform(ServerAction::Restart(SelectedNodes::All))?;
    }
    let ClusterShape { clients, servers, .. } = &testbed.target;
    for (&client, &server) in clients.iter().zip(servers.iter().cycle()) {
        if !testbed.run.runner.has_server(client) {
            testbed.run.perform(Action::Join(client, server))?;
        }
    }
    testbed.perform(Action::Wait(Span::seconds(1)))
}

/// Cuts off all messages to the leader, and lets its clock run fast. The leader still sends, and becomes a candidate
/// before the other servers do. Its term may become the greatest, but the majority must make progress without it.
fn demand_availability(testbed: &mut Testbed<'_>, leader: NodeName) -> Result<(), RunEnd> {
    for check in [ScheduleCheck::Linearizable, ScheduleCheck::Durable, ScheduleCheck::Chains] {
        testbed.probe(check)?;
    }
    testbed.perform(ServerAction::Clock(leader, FAST_CLOCK))?;
    testbed.perform(LinkAction::Cut(SelectedLinks::one_way(SelectedNodes::All, leader)))?;
    testbed.perform(Action::Verify(ScheduleCheck::Available))
}
