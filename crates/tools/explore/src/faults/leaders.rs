//! Faults that force a change of the leader.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{LinkAction, SelectedLinks, ServerAction};
use crate::faults::definition::{Fault, RapidForm};
use crate::faults::kinds::{NETWORK, PACKETS, PROCESSES};
use crate::faults::network::{episode_partition, may_hold, partition_around};
use crate::faults::processes::episode_pause;
use crate::faults::shape::{has_consensus, has_links};
use crate::faults::stage::{Halt, Stage};
use crate::faults::testbed::Testbed;
use crate::run::live::RunEnd;
use crate::switches::ScheduleFault::{Crashes, Nominations, Partitions};

pub static FAULTS: &[Fault] = &[NOMINATION, DEPOSITION];

/// A follower is asked to lead.
const NOMINATION: Fault = Fault {
    kind: None,
    rapid: Some(RapidForm {
        weight: 12,
        applies_to: has_consensus,
        switches: &[Nominations],
        inject: rapid_nomination,
    }),
    episode: None,
};

fn rapid_nomination(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    let leader = testbed.cluster().leader();
    let others = testbed.servers_with(|cluster, server| cluster.is_alive(server) && Some(server) != leader);
    let Some(server) = testbed.rng.any_of(&others) else { return Ok(()) };
    // A server that has just started knows no leader, and need not wait until it misses one.
    if testbed.rng.one_in(3) && testbed.draws(Crashes) {
        testbed.perform(ServerAction::Crash(server.into()))?;
        testbed.perform(ServerAction::Restart(server.into()))?;
    }
    testbed.perform(ServerAction::Nominate(server))
}

/// The leader is replaced in the middle of a round.
const DEPOSITION: Fault = Fault {
    kind: Some(&NETWORK),
    rapid: Some(RapidForm { weight: 12, applies_to: has_links, switches: &[Partitions], inject: rapid_deposition }),
    episode: None,
};

/// Separates the leader from others, in place of earlier faults, and nominates another server. A round that the leader
/// has begun reaches only a part of the servers.
fn rapid_deposition(testbed: &mut Testbed<'_>) -> Result<(), RunEnd> {
    if let Some(leader) = testbed.current_leader() {
        testbed.heal_active_faults()?;
        if may_hold(testbed) && testbed.rng.one_in(3) {
            withhold_answers(testbed, leader)?;
        }
        partition_around(testbed, leader)?;
    }
    if testbed.target.has_consensus && testbed.draws(Nominations) { rapid_nomination(testbed) } else { Ok(()) }
}

/// Holds what other servers send to this one, until there is some of it. These messages are old when they arrive.
fn withhold_answers(testbed: &mut Testbed<'_>, server: NodeName) -> Result<(), RunEnd> {
    let links = SelectedLinks::one_way(testbed.servers_with(|_, other| other != server), server);
    testbed.inject(LinkAction::Hold(links.into()))?;
    let mut has_any = |cluster: &SimulatedCluster| cluster.held_messages().any(|message| message.to == server);
    testbed.run.wait_until(testbed.timeout, &mut has_any)
}

/// Makes a server unreachable for the others, and may send requests that get stuck in it.
pub fn silence(stage: &mut Stage<'_>, target: NodeName, sends_requests: bool) -> Result<(), Halt> {
    let others = stage.others(target);
    let links = SelectedLinks::both_ways(target, others.clone());
    match stage.rng.below(12) {
        0 if stage.kinds.contains(&PROCESSES) => episode_pause(stage, target)?,
        1 | 2 if stage.kinds.contains(&PACKETS) => stage.inject(LinkAction::Hold(links.into()))?,
        // The responses to its last requests will arrive after the failover.
        3..=5 if stage.kinds.contains(&PACKETS) => {
            stage.inject(LinkAction::Hold(SelectedLinks::one_way(others.clone(), target).into()))?;
            if sends_requests {
                stage.send_rounds(1)?;
                stage.drain()?;
            }
            let time = stage.draw_time(Span(stage.scale.0 / 6), Span(stage.scale.0 / 2));
            stage.wait(time)?;
            stage.inject(LinkAction::Hold(SelectedLinks::one_way(target, others).into()))?;
        }
        _ => {
            episode_partition(stage, target)?;
            if stage.rng.one_in(if sends_requests { 5 } else { 2 }) {
                stage.reset_connections(&links)?;
            }
        }
    }
    if sends_requests {
        stage.address(&[target]);
        stage.send_rounds(2)?;
    }
    Ok(())
}
