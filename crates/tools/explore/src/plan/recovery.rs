//! Finds the lines that bring a program's servers back after faults, whichever faults shrinking has removed.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::ClockFault;
use splitbrain_orchestrator::START_TIME;

use crate::action::{Action, Impairment, ProcessAfter, SelectedNodes, ServerAction};
use crate::plan::{Origin, Plan, PlanLine};

/// What follows the heals of a window of episodes.
#[derive(Clone, Debug)]
pub struct EpisodeRecovery {
    /// How long restarted servers may take to become ready.
    pub limit: Span,
    /// The lines that check liveness. The first is a `probe`.
    pub checks: Vec<Action>,
    /// Whether a server whose disk was full is restarted first, as after `EIO`.
    pub restarts_after_full_disk: bool,
}

impl Plan {
    /// Returns whether a correct server may stop serving after a fault, until it is restarted.
    pub(crate) fn permits_hang_after(&self, fault: &ServerAction) -> bool {
        let restarts_after_full_disk = self.recovery.as_ref().is_some_and(|recovery| recovery.restarts_after_full_disk);
        fault.fails_disk_calls() || (fault.fills_disk() && restarts_after_full_disk)
    }

    /// Returns whether a server may start on the page cache that a failed sync has left. A correct one can then lose
    /// data.
    #[cfg(feature = "processes")]
    pub(crate) fn lacks_reboot(&self) -> bool {
        use ServerAction::*;
        let mut failing = ServerSet::default();
        let mut unsynced = ServerSet::default();
        for action in self.actions() {
            let Action::Server(action) = action else { continue };
            let servers = &action.targets();
            match action {
                _ if action.fails_syncs() => {
                    failing.add(servers);
                    unsynced.add(servers);
                }
                _ if action.facts().heals == Some(Impairment::FaultyDisk) => failing.remove(servers),
                Crash(_) => unsynced.remove(servers),
                Kill(_) | RestartWithoutWait(_) | Move(_) if !unsynced.among(servers).is_empty() => return true,
                RestartWithoutWait(_) => unsynced.named.extend(failing.among(servers)),
                _ => {}
            }
        }
        false
    }

    /// Returns whether the user has lines other than waits between the first and the last fault.
    pub(crate) fn acts_between_faults(&self) -> bool {
        let last = self.windows.iter().flat_map(|window| &window.slots).map(|slot| slot.position).max();
        let first = self.first_slot().position;
        let mut statements = self.lines[first..last.unwrap_or(first)].iter().filter_map(PlanLine::statement);
        statements.any(|it| it.action.facts().waits_for.is_none() && it.action.facts().fault_mark.is_none())
    }

    /// Returns the lines that bring back the servers which the faults of a window leave paused, slow or dead. What the
    /// user's own lines have done to servers stays.
    pub(crate) fn recovery_of(&self, window: &[PlanLine], resets_network: bool) -> Vec<PlanLine> {
        let mut damage = Damage::default();
        for line in window {
            if let Action::Server(action) = &line.action {
                damage.note(action);
                if self.permits_hang_after(action) {
                    damage.needs_restart.extend(action.targets().among(&[]));
                }
            } else if let Some(time) = line.action.wait_time() {
                damage.aftermath.0 = damage.aftermath.0.saturating_sub(time.0);
            }
        }
        let mut actions = if resets_network { vec![Action::RESET_NETWORK] } else { Vec::new() };
        if window.iter().any(|line| matches!(line.action, Action::Load(_))) {
            actions.push(Action::Load(None));
        }
        let restart_limit = self.recovery.as_ref().map(|recovery| recovery.limit);
        actions.extend(damage.heals(restart_limit));
        if let Some(limit) = restart_limit
            && window.iter().any(|line| matches!(line.action, Action::Operator(_)))
        {
            actions.push(Action::AwaitActions(limit));
        }
        if self.has_health_check() {
            actions.push(Action::CheckHealth);
        }
        if let Some(recovery) = &self.recovery {
            actions.extend_from_slice(&recovery.checks);
        }
        actions.into_iter().map(|action| PlanLine { origin: Origin::Recovery, action }).collect()
    }
}

/// What the faults of a window may have left. A script does not tell whether a scheduled crash or a disk error has
/// happened, so both cases are healed.
#[derive(Default)]
struct Damage {
    impaired: BTreeMap<Impairment, ServerSet>,
    /// The servers that may be dead, or not ready yet.
    down: ServerSet,
    /// The servers that may have got `EIO` since their start. They need not serve again without a restart.
    needs_restart: BTreeSet<NodeName>,
    /// The servers that were killed or crashed, and not restarted yet.
    ended: BTreeSet<NodeName>,
    /// After a failed sync, only a reboot makes the page cache agree with the disk.
    needs_reboot: BTreeSet<NodeName>,
    /// Whether a disk call may have failed, so that a server may refuse to start.
    has_disk_error: bool,
    /// The faults whose impairment is not healed yet.
    unhealed: Vec<ServerAction>,
    /// What remains of the longest aftermath of the healed faults.
    aftermath: Span,
    /// The sum of the jumps of each clock, in microseconds.
    offsets: BTreeMap<NodeName, i64>,
    rates: BTreeMap<NodeName, ClockRate>,
}

impl Damage {
    fn note(&mut self, action: &ServerAction) {
        let facts = action.facts();
        let servers = &action.targets();
        if let Some(impairment) = facts.causes {
            self.impaired.entry(impairment).or_default().add(servers);
            self.unhealed.push(action.clone());
        }
        if let Some(impairment) = facts.heals {
            self.note_heal(impairment, servers);
        }
        match facts.process {
            ProcessAfter::Unchanged => {}
            ProcessAfter::Dead => self.note_death(servers),
            ProcessAfter::MaybeDown => self.down.add(servers),
            ProcessAfter::Ready => self.down.remove(servers),
        }
        self.has_disk_error |= action.fails_disk_calls() || action.fills_disk();
        if action.fails_syncs() {
            self.needs_reboot.extend(servers.clone().among(&[]));
        }
        match action {
            ServerAction::Restart(_) | ServerAction::RestartWithoutWait(_) | ServerAction::Move(_) => {
                self.note_restart(servers);
            }
            ServerAction::Clock(node, fault) => self.note_clock(*node, *fault),
            _ => {}
        }
    }

    fn note_heal(&mut self, impairment: Impairment, servers: &SelectedNodes) {
        self.impaired.entry(impairment).or_default().remove(servers);
        let is_healed = |fault: &mut ServerAction| {
            let is_selected = *servers == SelectedNodes::All || *servers == fault.targets();
            is_selected && fault.facts().causes == Some(impairment)
        };
        for fault in self.unhealed.extract_if(.., is_healed) {
            self.aftermath = self.aftermath.max(fault.facts().aftermath);
        }
    }

    fn note_death(&mut self, servers: &SelectedNodes) {
        self.down.add(servers);
        // The size of the cluster is unknown, so `all` stands for the servers whose end matters.
        let awaiting_restart = Vec::from_iter(self.needs_restart.clone());
        self.ended.extend(servers.clone().among(&awaiting_restart));
    }

    /// A restart clears earlier disk errors only if it starts a new process, on a healed disk.
    fn note_restart(&mut self, servers: &SelectedNodes) {
        let ended = Vec::from_iter(self.ended.clone());
        let faulty_disks = self.impaired.entry(Impairment::FaultyDisk).or_default();
        for server in servers.clone().among(&ended) {
            let is_new_process = self.ended.remove(&server);
            if is_new_process && !faulty_disks.named.contains(&server) {
                self.needs_restart.remove(&server);
                self.needs_reboot.remove(&server);
            }
        }
    }

    fn note_clock(&mut self, node: NodeName, fault: ClockFault) {
        match fault {
            ClockFault::Jump { offset: Offset::Ahead(span) } => *self.offsets.entry(node).or_default() += span.0 as i64,
            ClockFault::Jump { offset: Offset::Back(span) } => *self.offsets.entry(node).or_default() -= span.0 as i64,
            ClockFault::Rate { rate } => {
                self.rates.insert(node, rate);
            }
        }
    }

    fn has(&self, impairment: Impairment) -> bool {
        self.impaired.get(&impairment).is_some_and(|servers| !servers.is_empty())
    }

    /// Returns the heals. Only episodes have a `restart_limit`, and faults with an aftermath that matters.
    fn heals(&self, restart_limit: Option<Span>) -> Vec<Action> {
        let mut heals = Vec::new();
        for &impairment in Impairment::ALL {
            if self.has(impairment) {
                heals.push(impairment.heal(SelectedNodes::All).into());
            }
        }
        heals.extend(self.clock_heals());
        let aftermath = self.unhealed.iter().map(|fault| fault.facts().aftermath).fold(self.aftermath, Span::max);
        if restart_limit.is_some() && aftermath > Span(0) {
            heals.push(Action::Wait(aftermath));
        }
        heals.extend(self.restarts(restart_limit));
        heals
    }

    /// Returns the actions that give each clock its true date and rate.
    fn clock_heals(&self) -> Vec<Action> {
        let mut heals = Vec::new();
        for (&node, &sum) in &self.offsets {
            if sum != 0 {
                let distance = Span(sum.unsigned_abs());
                let offset = if sum > 0 { Offset::Back(distance) } else { Offset::Ahead(distance) };
                heals.push(ServerAction::Clock(node, ClockFault::Jump { offset }).into());
            }
        }
        for (&node, &rate) in &self.rates {
            if rate != ClockRate::TRUE {
                heals.push(ServerAction::Clock(node, ClockFault::Rate { rate: ClockRate::TRUE }).into());
            }
        }
        heals
    }

    /// Returns the actions that end the servers which may hang after a disk error, and then start all that are down.
    fn restarts(&self, limit: Option<Span>) -> Vec<Action> {
        let mut actions = Vec::new();
        let killed = Vec::from_iter(&self.needs_restart - &self.needs_reboot);
        if !killed.is_empty() {
            actions.push(ServerAction::Kill(killed.into()).into());
        }
        let rebooted = Vec::from_iter(self.needs_reboot.clone());
        if !rebooted.is_empty() {
            actions.push(ServerAction::Crash(rebooted.into()).into());
        }
        if self.down.is_empty() && self.needs_restart.is_empty() && !self.has(Impairment::PendingCrash) {
            return actions;
        }
        let Some(limit) = limit else {
            actions.push(ServerAction::Restart(SelectedNodes::All).into());
            return actions;
        };
        if self.has_disk_error {
            // A server may repair or erase its files before it exits, so only a second refusal ends the test of its data.
            actions.extend([ServerAction::RestartWithoutWait(SelectedNodes::All).into(), Action::Wait(START_TIME)]);
        }
        actions.push(ServerAction::RestartWithin(limit).into());
        actions
    }
}

/// The servers that one kind of fault may still affect.
#[derive(Default)]
struct ServerSet {
    /// Whether a fault hit `all`. Only a heal of `all` clears this, because shrinking changes the number of servers.
    has_all: bool,
    named: BTreeSet<NodeName>,
}

impl ServerSet {
    fn add(&mut self, servers: &SelectedNodes) {
        match servers {
            SelectedNodes::All => self.has_all = true,
            SelectedNodes::Only(servers) => self.named.extend(servers),
        }
    }

    fn remove(&mut self, servers: &SelectedNodes) {
        match servers {
            SelectedNodes::All => *self = Self::default(),
            SelectedNodes::Only(servers) => self.named.retain(|server| !servers.contains(server)),
        }
    }

    /// Returns the named servers that are among these.
    #[cfg(feature = "processes")]
    fn among(&self, servers: &SelectedNodes) -> Vec<NodeName> {
        let mut common = servers.clone().among(&Vec::from_iter(self.named.clone()));
        common.retain(|server| self.named.contains(server));
        common
    }

    fn is_empty(&self) -> bool {
        !self.has_all && self.named.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::fault::{DiskAccess, DiskFault};

    use super::*;
    use crate::action::CrashTrigger;
    use crate::action::tests::{on, servers, wait_ms};

    fn recovery(faults: &[Action]) -> String {
        let window: Vec<_> = faults.iter().cloned().map(PlanLine::fault).collect();
        Plan::from_iter(Plan::default().recovery_of(&window, false)).to_string()
    }

    #[test]
    #[cfg(feature = "processes")]
    fn a_restart_after_a_failed_sync_needs_a_crash() {
        use ServerAction::*;
        for (lines, lacks_reboot) in [("fhr", true), ("fkhr", true), ("fcrhr", true), ("fchrkr", false), ("kr", false)]
        {
            let action = |letter| match letter {
                'f' => Disk(servers(&[1]), DiskFault::Fail(DiskAccess::Syncs)).into(),
                'h' => Disk(servers(&[1]), DiskFault::Heal).into(),
                'c' => on(Crash, 1),
                'k' => on(Kill, 1),
                _ => on(RestartWithoutWait, 1),
            };
            assert_eq!(
                Plan::from_iter(lines.chars().map(action).map(PlanLine::fault)).lacks_reboot(),
                lacks_reboot,
                "{lines}"
            );
        }
    }

    #[test]
    fn a_script_ends_with_running_servers_whichever_lines_shrinking_has_removed() {
        use ServerAction::*;
        let disk = |fault| Disk(servers(&[1]), fault).into();
        let doom = || CrashAt(NodeName::server(1), CrashTrigger::AfterCalls(2)).into();
        assert_eq!(recovery(&[disk(DiskFault::Torn), on(Crash, 1), on(Restart, 1)]), "");
        let slow = disk(DiskFault::Slow { by: Span(1) });
        assert_eq!(recovery(&[slow, Crash(SelectedNodes::All).into(), on(Restart, 1)]), "disk all heal\nrestart all\n");
        assert_eq!(recovery(&[doom(), on(Restart, 1)]), "crash all off\nrestart all\n");
        assert_eq!(recovery(&[on(Kill, 1), on(RestartWithoutWait, 1)]), "restart all\n");
        assert_eq!(recovery(&[doom(), wait_ms(1), on(CancelCrash, 1)]), "restart all\n");
        let failing = || disk(DiskFault::Fail(DiskAccess::Writes));
        assert_eq!(recovery(&[failing(), on(Kill, 1), on(Restart, 1)]), "disk all heal\nkill s1\nrestart all\n");
        assert_eq!(recovery(&[failing(), disk(DiskFault::Heal), on(Kill, 1), on(Restart, 1)]), "");
        let jump = |offset| Clock(NodeName::server(1), ClockFault::Jump { offset }).into();
        assert_eq!(
            recovery(&[jump(Offset::Back(Span::seconds(5))), jump(Offset::Ahead(Span::seconds(2)))]),
            "clock s1 jump +3s\n"
        );
    }
}
