//! A random schedule for state machines: ours, or those of a user of the library.
//!
//! The [nemesis](crate::nemesis) takes some turns. Then every fault is lifted, so that no check has a reason
//! to excuse the servers, and `verify all` judges the run. If the plan has the check `available`, some schedules
//! instead demand answers while the leader receives no messages.

use splitbrain_core::base::{Dice, Draw, NodeName, Span, limits};
use splitbrain_protocols::{Consistency, Protocol};
use splitbrain_sim::cluster::SimulatedCluster;

use crate::live::{LiveRun, RunEnd};
use crate::nemesis::Nemesis;
use crate::plan::{ScheduleCheck, ScheduleFault, SchedulePlan};
use crate::testbed::{ClusterShape, Feature, Testbed};
use crate::traffic::TrafficObserver;

/// The last line of most schedules.
pub(super) const VERIFY_ALL: &str = "verify all";

/// The cluster of a schedule.
pub(super) struct DrawnCluster {
    /// The command that starts it.
    pub line: String,
    target: ClusterShape,
    has_prevotes: bool,
}

impl DrawnCluster {
    pub fn draw(protocol: &Protocol, seed: u64) -> Self {
        let mut dice = Dice::new(Draw::of(seed).named("cluster"));
        let has_consensus = protocol.consistency == Consistency::Consensus;
        // Three servers need the fewest faults to break a promise. Some mistakes need more, or an even number.
        let servers = dice.weighted(&[(14, 3), (3, 5), (2, 4), (1, 2)]);
        let clients = dice.one_of(&[2, 3, 4]);
        let [reads_by_index, lacks_prevotes] = [2, 3].map(|one_in| has_consensus && dice.one_in(one_in));
        // The protocol of a user of the library has no name in scripts.
        let named = Protocol::named(protocol.name).map(|_| format!(" protocol={}", protocol.name));
        let line = format!(
            "cluster servers={servers} clients={clients}{}{}{}",
            named.unwrap_or_default(),
            if reads_by_index { " reads=index" } else { "" },
            if lacks_prevotes { " prevote=off" } else { "" }
        );
        let mut features = vec![Feature::Links, Feature::TypedMessages, Feature::Processes, Feature::Machines];
        features.extend(has_consensus.then_some(Feature::Consensus));
        let target = ClusterShape {
            servers: (1..=servers).map(NodeName::server).collect(),
            clients: (1..=clients).map(NodeName::client).collect(),
            features,
            plan: SchedulePlan::whole(),
            timeout: limits::election_after(Span(0)),
        };
        Self { line, target, has_prevotes: has_consensus && !lacks_prevotes }
    }
}

/// Executes the schedule of a seed.
pub(super) fn drive(
    run: &mut LiveRun,
    (protocol, plan): (&Protocol, SchedulePlan),
    seed: u64,
    traffic: TrafficObserver,
) -> Result<(), RunEnd> {
    let DrawnCluster { line, target, has_prevotes } = DrawnCluster::draw(protocol, seed);
    let mut dice = Dice::new(Draw::of(seed).named("faults"));
    let has_consensus = protocol.consistency == Consistency::Consensus;
    run.announce(&format!("{line}\n{VERIFY_ALL}"))?;
    run.execute(&line)?;
    // Short schedules make short scripts, and long ones reach more.
    let turns = dice.one_of(&[10, 20, 40, 80]);
    if has_consensus && !dice.one_in(4) && plan.draws(ScheduleFault::Nominations) {
        // Who leads does not depend on the seed of the script then.
        run.execute(&format!("nominate s1\nwait {}", Span::milliseconds(dice.one_of(&[1, 10, 10]))))?;
    }
    let mut nemesis = Nemesis::new(Testbed::new(run, ClusterShape { plan, ..target }, traffic, dice));
    (0..turns).try_for_each(|_| take_turn(&mut nemesis))?;
    let testbed = &mut nemesis.testbed;
    heal_all(testbed)?;
    // Without pre-votes the other servers may elect the server that receives nothing again and again.
    let cuts_off_leader = has_prevotes && plan.allows(ScheduleCheck::Available) && testbed.dice.one_in(16);
    match testbed.cluster().leader().filter(|_| cuts_off_leader) {
        Some(leader) => demand_availability(testbed, leader),
        // A server of the user's may show a lost write in no other way than by a read.
        None => testbed.execute(&format!("get c1 x\n{VERIFY_ALL}")),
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
    if testbed.has(Feature::Consensus) && busy(testbed) < before {
        testbed.probe(ScheduleCheck::Durable)
    } else {
        Ok(())
    }
}

/// Lifts every fault, and waits until late messages have arrived.
fn heal_all(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    // `network reset` and the commands after it heal every fault except those of clocks.
    let clocks = std::mem::take(&mut testbed.heal_commands).into_iter().filter(|command| command.starts_with("clock "));
    let mut lines: Vec<_> = clocks.chain(["network reset".to_owned()]).collect();
    let faults: [(fn(&_, _) -> bool, _); 3] = [
        (SimulatedCluster::has_pending_crash, "crash all off"),
        (SimulatedCluster::has_disk_fault, "disk all heal"),
        (SimulatedCluster::is_paused, "resume all"),
    ];
    let needed = faults.into_iter().filter(|(has_fault, _)| !testbed.servers_with(has_fault).is_empty());
    lines.extend(needed.map(|(_, lifting)| lifting.to_owned()));
    testbed.execute(&lines.join("\n"))?;
    if testbed.servers_with(SimulatedCluster::is_alive) != testbed.target.servers {
        testbed.execute("restart all")?;
    }
    for (client, server) in
        testbed.target.clients.clone().into_iter().zip(testbed.target.servers.clone().into_iter().cycle())
    {
        if !testbed.run.runner().has_server(client) {
            testbed.execute(&format!("joinClient {client} {server}"))?;
        }
    }
    testbed.execute("wait 1s")
}

/// Cuts off all messages to the leader, and lets its clock run fast. The leader still sends, and becomes a candidate
/// before the other servers do. Its term may become the greatest, but the majority must make progress without it.
fn demand_availability(testbed: &mut Testbed<'_>, leader: NodeName) -> Result<(), RunEnd> {
    [ScheduleCheck::Linearizable, ScheduleCheck::Durable, ScheduleCheck::Chains]
        .into_iter()
        .try_for_each(|check| testbed.probe(check))?;
    testbed.execute(&format!("clock {leader} rate 4\ncut * -> {leader}\nverify available"))
}
