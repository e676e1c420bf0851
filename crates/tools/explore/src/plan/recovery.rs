//! Finds the lines that bring a program's servers back after faults, whichever faults shrinking has removed.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{ClockRate, NodeName, Offset, Span};
use splitbrain_core::fault::{ClockFault, DiskFault};

use crate::action::{Action, SelectedNodes, ServerAction};
use crate::plan::{Origin, Plan, PlanLine};

/// How long a server may take to exit after an error of its disk.
const EXIT_TIME: Span = Span::seconds(5);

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
        match fault {
            ServerAction::Disk(_, DiskFault::Fail(_)) | ServerAction::FailFiles(..) => true,
            ServerAction::Disk(_, DiskFault::Full) => {
                self.recovery.as_ref().is_some_and(|it| it.restarts_after_full_disk)
            }
            _ => false,
        }
    }

    /// Returns whether a server may start on the page cache that a failed sync has left. A correct one can then lose
    /// data.
    #[cfg(feature = "processes")]
    pub(crate) fn lacks_reboot(&self) -> bool {
        use ServerAction::*;
        let (mut failing, mut unsynced) = (ServerSet::default(), ServerSet::default());
        for action in self.actions() {
            let Action::Server(action) = action else { continue };
            let servers = &action.targets();
            match action {
                _ if action.fails_syncs() => {
                    failing.add(servers);
                    unsynced.add(servers);
                }
                Disk(_, DiskFault::Heal) => failing.remove(servers),
                Crash(_) => unsynced.remove(servers),
                Kill(_) | RestartWithoutWait(_) if !unsynced.among(servers).is_empty() => return true,
                RestartWithoutWait(_) => unsynced.named.extend(failing.among(servers)),
                _ => {}
            }
        }
        false
    }

    /// Returns whether the user has lines other than waits between the first and the last fault.
    #[cfg(feature = "processes")]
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
        actions.extend(damage.heals(self.recovery.as_ref().map(|recovery| recovery.limit)));
        actions.extend(self.recovery.iter().flat_map(|recovery| recovery.checks.clone()));
        actions.into_iter().map(|action| PlanLine { origin: Origin::Recovery, action }).collect()
    }
}

/// What the faults of a window may have left. A script does not tell whether a scheduled crash or a disk error has
/// happened, so both cases are healed.
#[derive(Default)]
struct Damage {
    paused: ServerSet,
    dead: ServerSet,
    doomed: ServerSet,
    faulty_disks: ServerSet,
    /// The servers that may have got `EIO` since their start. They need not serve again without a restart.
    needs_restart: BTreeSet<NodeName>,
    /// The servers that were killed or crashed, and not restarted yet.
    ended: BTreeSet<NodeName>,
    /// After a failed sync, only a reboot makes the page cache agree with the disk.
    needs_reboot: BTreeSet<NodeName>,
    /// For each disk fault that is not healed: how long after its heal a sync may still block, or a server may exit.
    lingering: Vec<(SelectedNodes, Span)>,
    /// What remains of that time for the healed ones.
    aftermath: Span,
    /// The sum of the jumps of each clock, in microseconds.
    offsets: BTreeMap<NodeName, i64>,
    rates: BTreeMap<NodeName, ClockRate>,
}

impl Damage {
    fn note(&mut self, action: &ServerAction) {
        use ServerAction::*;
        let servers = &action.targets();
        if matches!(action, Restart(_) | RestartWithoutWait(_)) {
            for server in servers.clone().among(&Vec::from_iter(self.ended.clone())) {
                if self.ended.remove(&server) && !self.faulty_disks.named.contains(&server) {
                    self.needs_restart.remove(&server);
                    self.needs_reboot.remove(&server);
                }
            }
        }
        match action {
            Pause(_) => self.paused.add(servers),
            Resume(_) => self.paused.remove(servers),
            Kill(_) | Crash(_) => {
                self.dead.add(servers);
                self.ended.extend(servers.clone().among(&Vec::from_iter(self.needs_restart.clone())));
            }
            Restart(_) | RestartWithin(_) => self.dead.remove(servers),
            // The final `restart` waits until these servers are ready.
            Stop { .. } | RestartWithoutWait(_) => self.dead.add(servers),
            CrashAt(..) => self.doomed.add(servers),
            CancelCrash(_) => {
                self.doomed.remove(servers);
                self.dead.add(servers);
            }
            Disk(_, DiskFault::Heal) => {
                self.faulty_disks.remove(servers);
                for (_, time) in
                    self.lingering.extract_if(.., |(hit, _)| hit == servers || *servers == SelectedNodes::All)
                {
                    self.aftermath = self.aftermath.max(time);
                }
            }
            Disk(_, DiskFault::Slow { by }) => {
                self.faulty_disks.add(servers);
                // The syncs of several threads may be queued.
                self.lingering.push((servers.clone(), by.times(3)));
            }
            Disk(_, DiskFault::Full | DiskFault::Lie) => {
                self.faulty_disks.add(servers);
                self.dead.add(servers);
                self.lingering.push((servers.clone(), EXIT_TIME));
            }
            Disk(_, DiskFault::Fail(_)) | FailFiles(..) => {
                self.faulty_disks.add(servers);
                if action.fails_syncs() {
                    self.needs_reboot.extend(servers.clone().among(&[]));
                }
            }
            Clock(node, ClockFault::Jump { offset }) => {
                *self.offsets.entry(*node).or_default() += match offset {
                    Offset::Ahead(span) => span.0 as i64,
                    Offset::Back(span) => -(span.0 as i64),
                };
            }
            Clock(node, ClockFault::Rate { rate }) => {
                self.rates.insert(*node, *rate);
            }
            Nominate(_) | Disk(_, DiskFault::Torn | DiskFault::Flip { .. } | DiskFault::Wipe) => {}
        }
    }

    /// Returns the heals. Only episodes have a `limit`, and faults with an aftermath that matters.
    fn heals(self, limit: Option<Span>) -> Vec<Action> {
        use ServerAction::*;
        let lasting = [
            (&self.doomed, CancelCrash(SelectedNodes::All)),
            (&self.faulty_disks, Disk(SelectedNodes::All, DiskFault::Heal)),
            (&self.paused, Resume(SelectedNodes::All)),
        ];
        let mut heals: Vec<Action> =
            lasting.into_iter().filter(|(servers, _)| !servers.is_empty()).map(|(_, heal)| heal.into()).collect();
        for (node, sum) in self.offsets.into_iter().filter(|(_, sum)| *sum != 0) {
            let distance = Span(sum.unsigned_abs());
            let offset = if sum > 0 { Offset::Back(distance) } else { Offset::Ahead(distance) };
            heals.push(Clock(node, ClockFault::Jump { offset }).into());
        }
        for (node, _) in self.rates.into_iter().filter(|(_, rate)| *rate != ClockRate::TRUE) {
            heals.push(Clock(node, ClockFault::Rate { rate: ClockRate::TRUE }).into());
        }
        let aftermath = self.lingering.iter().map(|(_, time)| *time).fold(self.aftermath, Span::max);
        if limit.is_some() && aftermath > Span(0) {
            heals.push(Action::Wait(aftermath));
        }
        let killed = &self.needs_restart - &self.needs_reboot;
        if !killed.is_empty() {
            heals.push(Kill(Vec::from_iter(killed).into()).into());
        }
        if !self.needs_reboot.is_empty() {
            heals.push(Crash(Vec::from_iter(self.needs_reboot).into()).into());
        }
        if !self.dead.is_empty() || !self.needs_restart.is_empty() || !self.doomed.is_empty() {
            heals.push(limit.map_or(Restart(SelectedNodes::All), RestartWithin).into());
        }
        heals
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
    use splitbrain_core::fault::DiskAccess;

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
