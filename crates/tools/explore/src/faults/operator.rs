//! What operators do: changes of the members, upgrades and declared actions, each in the midst of other faults.
//!
//! A run changes either the members or the version, because the command line for new servers is that of the old one.
//!
//! Deliberately missing: disk errors during an action. An upgrade would restart a server that needs a reboot.

use std::cmp::Ordering;
use std::sync::Arc;

use splitbrain_commands::WorkloadRun;
use splitbrain_core::base::{NodeKind, NodeName, Span};

use crate::action::{Action, OperatorAction};
use crate::faults::definition::{Effect, EpisodeForm, Fault};
use crate::faults::kinds::{ACTIONS, MEMBERS, NETWORK, POWER, PROCESSES, UPGRADES};
use crate::faults::shape::{ClusterShape, always};
use crate::faults::stage::{Halt, Injector, Stage};
use crate::faults::{network, power, processes, restarts};

pub static FAULTS: &[Fault] = &[MEMBER_CHANGE, UPGRADE, OTHER_ACTION];

/// With fewer members, none is removed before another has been added.
const MIN_MEMBERS: usize = 3;

const fn form(weight: u64, applies_to: fn(&ClusterShape) -> bool, inject: Injector) -> EpisodeForm {
    EpisodeForm { weight, applies_to, effect: Effect::Maintains, inject }
}

/// A server is added or removed, or one replaces another.
const MEMBER_CHANGE: Fault =
    Fault { kind: Some(&MEMBERS), rapid: None, episode: Some(form(8, always, change_members)) };

fn change_members(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if has_ordered(stage, |action| matches!(action, OperatorAction::Upgrade(_))) {
        return upgrade(stage, target);
    }
    if !prepare(stage)? {
        return Ok(());
    }
    let operations = stage.shape.operations.clone();
    let members = stage.shape.servers.len();
    let added = stage.actions.iter().filter(|action| matches!(action, OperatorAction::Add(_))).count() as u32;
    let new = NodeName::server(operations.last_number + added + 1);
    let mut removable = stage.shape.servers.clone();
    removable.retain(|server| !operations.named_servers.contains(server));
    // A client may know only the first servers, so most of those stay.
    let has_clients =
        !stage.shape.client_hosts.is_empty() || stage.run.runner.workload().is_some_and(WorkloadRun::has_drivers);
    let is_first = |server: &NodeName| server.number <= operations.last_number;
    if has_clients && has_ordered(stage, |action| matches!(action, OperatorAction::Remove(it) if is_first(it))) {
        removable.retain(|server| !is_first(server));
    }
    let old = if removable.contains(&target) { Some(target) } else { stage.rng.any_of(&removable) };

    let has_usual_names = stage.shape.servers.iter().all(|server| server.kind == NodeKind::Server);
    let addition = (operations.can_add && has_usual_names).then_some(OperatorAction::Add(new));
    let removal = if operations.can_remove { old.map(OperatorAction::Remove) } else { None };
    // The cluster returns to its first size, and otherwise one server replaces another.
    let mut changes = match members.cmp(&operations.size) {
        Ordering::Less => vec![addition],
        Ordering::Greater => vec![removal],
        Ordering::Equal if members < MIN_MEMBERS && addition.is_none() => Vec::new(),
        Ordering::Equal if members < MIN_MEMBERS || stage.rng.one_in(2) => vec![addition, removal],
        Ordering::Equal => vec![removal, addition],
    };
    if stage.rng.one_in(3) {
        changes.truncate(1);
    }
    let changes: Vec<_> = changes.into_iter().flatten().collect();
    if changes.is_empty() { Ok(()) } else { operate(stage, changes, old.unwrap_or(target)) }
}

/// One server, or each in turn, restarts with the next version.
const UPGRADE: Fault = Fault { kind: Some(&UPGRADES), rapid: None, episode: Some(form(6, always, upgrade)) };

fn upgrade(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if has_ordered(stage, |action| matches!(action, OperatorAction::Add(_) | OperatorAction::Remove(_))) {
        return change_members(stage, target);
    }
    let mut old = stage.run.runner.replicas();
    old.retain(|server| !has_ordered(stage, |action| *action == OperatorAction::Upgrade(*server)));
    if old.is_empty() || !prepare(stage)? {
        return Ok(());
    }
    let first = old.iter().position(|server| *server == target).unwrap_or(0);
    old.rotate_left(first);
    old.truncate(stage.rng.one_of(&[1, 1, 2, usize::MAX]));
    for server in old {
        operate(stage, vec![OperatorAction::Upgrade(server)], server)?;
        // An operator goes on only when the cluster has recovered.
        if !stage.rest(Span(0))? {
            break;
        }
    }
    Ok(())
}

/// A declared command runs on a server, such as a compaction.
const OTHER_ACTION: Fault = Fault { kind: Some(&ACTIONS), rapid: None, episode: Some(form(8, always, perform)) };

fn perform(stage: &mut Stage<'_>, target: NodeName) -> Result<(), Halt> {
    if !prepare(stage)? {
        return Ok(());
    }
    let names = stage.shape.operations.actions.clone();
    let name = Arc::clone(&names[stage.rng.index(names.len())]);
    let mut servers = stage.run.runner.replicas();
    let one = if servers.contains(&target) { target } else { stage.rng.one_of(&servers) };
    if !stage.rng.one_in(3) {
        servers = vec![one];
    }
    operate(stage, servers.into_iter().map(|server| OperatorAction::Perform(Arc::clone(&name), server)).collect(), one)
}

fn has_ordered(stage: &Stage<'_>, is_meant: impl Fn(&OperatorAction) -> bool) -> bool {
    stage.actions.iter().any(is_meant)
}

/// Heals all faults. Returns whether the cluster is whole then, as an operator would want it.
fn prepare(stage: &mut Stage<'_>) -> Result<bool, Halt> {
    stage.heal_all()?;
    let cluster = stage.run.cluster();
    let is_sound = |server: &NodeName| cluster.is_running(*server) && !cluster.has_damaged_disk(*server);
    Ok(stage.shape.servers.iter().all(is_sound)
        && stage.needs_restart.is_empty()
        && !stage.run.runner.has_pending_actions())
}

/// Begins actions, with a fault before or during them, and waits for their end. `subject` is a likely target.
fn operate(stage: &mut Stage<'_>, actions: Vec<OperatorAction>, subject: NodeName) -> Result<(), Halt> {
    // A power loss must not meet the installation of a new server, so faults aim only at the present ones.
    let present = stage.shape.servers.clone();
    let new = actions.iter().find_map(|it| if let OperatorAction::Add(new) = it { Some(*new) } else { None });
    if new.is_some() {
        stage.trigger = None;
    }
    stage.send_rounds(1)?;
    let is_hit_before = stage.rng.one_in(2);
    if is_hit_before {
        // One server then misses the action, and writes before it.
        strike(stage, &present, subject)?;
        stage.address_all();
        if stage.rng.one_in(2) && stage.await_write()? {
            stage.burst_writes(8)?;
        }
    }
    if stage.kinds.contains(&POWER) && stage.rng.one_in(3) {
        power::slow_down_syncs(stage, present.clone().into())?;
    }
    for action in actions {
        stage.inject(action)?;
    }
    stage.await_action_progress()?;
    if stage.rng.one_in(if is_hit_before { 3 } else { 1 }) {
        if stage.rng.one_in(2) {
            stage.heal_all()?;
        }
        strike(stage, &present, subject)?;
    }
    stage.address_all();
    if stage.await_write()? {
        stage.send_rounds(2)?;
    }
    stage.heal_all()?;
    stage.lower_load()?;
    stage.perform(Action::AwaitActions(stage.recovery_limit()))?;
    stage.follow_members();
    if let Some(new) = new.filter(|new| stage.run.cluster().has_program_disk(*new)) {
        stage.perform(Action::SyncDisks(new.into()))?;
    }
    stage.send_rounds(1)
}

/// Cuts off, pauses or ends one of these servers, as far as the search may.
fn strike(stage: &mut Stage<'_>, servers: &[NodeName], subject: NodeName) -> Result<(), Halt> {
    let any = stage.rng.one_of(servers);
    let leader = stage.guess_leader(servers).unwrap_or(any);
    let target = stage.rng.weighted(&[(3, leader), (3, any), (1, subject)]);
    let mut faults: Vec<(u64, Injector)> = vec![(1, |_, _| Ok(()))];
    if stage.kinds.contains(&NETWORK) && stage.is_cluster() {
        faults.push((6, network::episode_partition));
    }
    if stage.kinds.contains(&PROCESSES) {
        faults.push((1, processes::episode_pause));
    }
    if restarts::can_end_servers(stage) {
        faults.push((4, |stage, target| restarts::end_abruptly(stage, vec![target])));
        faults.push((2, restarts::interrupt));
    }
    stage.rng.weighted(&faults)(stage, target)
}
