//! Ends and restarts servers, in the ways that the kinds of faults of a search allow.

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::DiskFault;

use crate::action::{SelectedLinks, SelectedNodes, ServerAction};
use crate::faults::kinds::{POWER, PROCESSES, STOPS};
use crate::faults::stage::{Halt, Stage};

/// Ends and restarts all servers, so that they must serve from what they have stored.
pub fn restart_cluster(stage: &mut Stage<'_>) -> Result<(), Halt> {
    let servers = stage.shape.servers.clone();
    if stage.kinds.contains(&POWER) && stage.rng.one_in(2) {
        end(stage, ServerAction::Crash(SelectedNodes::All))?;
    } else {
        end_randomly(stage, servers)?;
    }
    stage.heal_all()
}

/// Returns the weights of the ways in which the search may end these servers.
fn endings(stage: &Stage<'_>, servers: &SelectedNodes) -> Vec<(u64, ServerAction)> {
    let mut endings = Vec::new();
    if stage.kinds.contains(&PROCESSES) || stage.has_disk_error() {
        endings.push((2, ServerAction::Kill(servers.clone())));
    }
    if stage.kinds.contains(&POWER) {
        endings.push((4, ServerAction::Crash(servers.clone())));
    }
    if stage.kinds.contains(&STOPS) && stage.shape.has_packets {
        endings.push((5, ServerAction::Stop { servers: servers.clone(), is_graceful: true }));
        endings.push((1, ServerAction::Stop { servers: servers.clone(), is_graceful: false }));
    }
    endings
}

pub fn can_end_servers(stage: &Stage<'_>) -> bool {
    !endings(stage, &SelectedNodes::All).is_empty()
}

/// Ends those of these servers that run, if the search may.
pub fn end_randomly(stage: &mut Stage<'_>, servers: Vec<NodeName>) -> Result<(), Halt> {
    end_in_drawn_way(stage, servers, true)
}

/// Lets a server run its code for a shutdown, if the search may, or else ends it in another way.
pub fn shut_down(stage: &mut Stage<'_>, server: NodeName) -> Result<(), Halt> {
    if stage.kinds.contains(&STOPS) && stage.shape.has_packets && stage.run.cluster().is_running(server) {
        return end(stage, ServerAction::Stop { servers: server.into(), is_graceful: true });
    }
    end_randomly(stage, vec![server])
}

/// Like [`end_randomly`], but gives them no time to finish anything.
pub fn end_abruptly(stage: &mut Stage<'_>, servers: Vec<NodeName>) -> Result<(), Halt> {
    end_in_drawn_way(stage, servers, false)
}

fn end_in_drawn_way(stage: &mut Stage<'_>, mut servers: Vec<NodeName>, may_shut_down: bool) -> Result<(), Halt> {
    servers.retain(|server| stage.run.cluster().is_running(*server));
    let mut endings = endings(stage, &servers.into());
    endings.retain(|(_, it)| may_shut_down || !matches!(it, ServerAction::Stop { is_graceful: true, .. }));
    if endings.is_empty() {
        return Ok(());
    }
    let weights: Vec<_> = endings.iter().map(|(weight, ending)| (*weight, ending)).collect();
    let ending = stage.rng.weighted(&weights).clone();
    end(stage, ending)
}

/// Ends servers and restarts them at once, if the search may.
pub fn bounce(stage: &mut Stage<'_>, servers: Vec<NodeName>) -> Result<(), Halt> {
    end_randomly(stage, servers.clone())?;
    stage.restart(servers)
}

/// Keeps a server from finishing what it does at this instant, and lets it go on at once.
pub fn interrupt(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if stage.is_cluster() && (!can_end_servers(stage) || stage.rng.one_in(6)) {
        return stage.reset_connections(&SelectedLinks::both_ways(target, stage.others(target)));
    }
    end_abruptly(stage, vec![target])?;
    stage.restart(vec![target])
}

/// Executes a kill, a stop or a crash.
pub fn end(stage: &mut Stage<'_>, ending: ServerAction) -> Result<(), Halt> {
    let servers = ending.targets().among(&stage.shape.servers);
    if !servers.iter().any(|server| stage.run.cluster().is_alive(*server)) {
        return Ok(());
    }
    match &ending {
        ServerAction::Kill(_) => return stage.kill(&servers),
        ServerAction::Crash(crashed) if stage.rng.one_in(2) => {
            stage.perform(ServerAction::Disk(crashed.clone(), DiskFault::Torn))?;
        }
        // A shutdown may take ten seconds.
        ServerAction::Stop { is_graceful: true, .. } => stage.lower_load()?,
        _ => {}
    }
    stage.inject(ending)
}

/// Ends servers. One time in four they return at once, while the messages of their last round are still in flight.
pub fn end_servers(stage: &mut Stage<'_>, ending: ServerAction) -> Result<(), Halt> {
    let servers = ending.targets().among(&stage.shape.servers);
    end(stage, ending)?;
    if servers.len() > 1 {
        // The others must manage without the one that returns last.
        let last = stage.rng.one_of(&servers);
        stage.restart(stage.others(last))
    } else if stage.rng.one_in(4) {
        stage.restart(servers)
    } else {
        Ok(())
    }
}
