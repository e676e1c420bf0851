//! Finds the lines that bring a program's servers back after faults, whichever faults shrinking has removed.

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::DiskFault;

use crate::action::{Action, SelectedNodes, ServerAction};
use crate::plan::{Origin, PlanLine};

/// Returns the lines that bring back the servers which the faults of a window leave paused, slow or dead. What the
/// user's own lines have done to servers stays.
pub fn recovery_lines(window: &[PlanLine], resets_network: bool) -> Vec<PlanLine> {
    use ServerAction::*;
    let [mut paused, mut dead, mut slow, mut doomed]: [StoppedServers; 4] = Default::default();
    for line in window {
        let Action::Server(action) = &line.action else { continue };
        match action {
            Pause(servers) => paused.add(servers),
            Resume(servers) => paused.remove(servers),
            Kill(servers) | Crash(servers) => dead.add(servers),
            Restart(servers) => dead.remove(servers),
            // The final `restart` waits until these servers are ready.
            RestartWithoutWait(servers) => dead.add(servers),
            // A script does not tell whether a scheduled crash has happened, so both cases are healed.
            CrashAt(server, _) => doomed.add(&(*server).into()),
            CancelCrash(servers) => {
                doomed.remove(servers);
                dead.add(servers);
            }
            Disk(servers, DiskFault::Slow { .. }) => slow.add(servers),
            Disk(servers, DiskFault::Heal) => slow.remove(servers),
            // `torn` needs no heal, and the others are drawn only for state machines.
            Nominate(_) | Clock(..) | Disk(..) => {}
        }
    }
    dead.named.extend(&doomed.named);
    let heals = [
        (doomed, CancelCrash(SelectedNodes::All)),
        (slow, Disk(SelectedNodes::All, DiskFault::Heal)),
        (paused, Resume(SelectedNodes::All)),
        (dead, Restart(SelectedNodes::All)),
    ];
    let mut actions = if resets_network { vec![Action::RESET_NETWORK] } else { Vec::new() };
    actions.extend(heals.into_iter().filter(|(stopped, _)| !stopped.is_empty()).map(|(_, heal)| heal.into()));
    actions.into_iter().map(|action| PlanLine { origin: Origin::Recovery, action }).collect()
}

/// The servers that one kind of fault may have left stopped.
#[derive(Default)]
struct StoppedServers {
    /// Whether a fault hit `all`. Only a heal of `all` clears this, because shrinking changes the number of servers.
    has_all: bool,
    named: BTreeSet<NodeName>,
}

impl StoppedServers {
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

    fn is_empty(&self) -> bool {
        !self.has_all && self.named.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Span;

    use super::*;
    use crate::action::CrashTrigger;
    use crate::action::tests::{on, servers, wait_ms};
    use crate::plan::Plan;

    fn recovery(faults: &[Action]) -> String {
        let window: Vec<_> = faults.iter().cloned().map(PlanLine::fault).collect();
        Plan::from_iter(recovery_lines(&window, false)).to_string()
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
    }
}
