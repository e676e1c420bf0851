//! Finds the lines that bring a program's servers back after faults, whichever faults shrinking has removed.

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::DiskFault;

use crate::action::{Action, SelectedServers, ServerAction};
use crate::plan::{Origin, PlanLine};

/// Returns the lines that bring back the servers which the faults of a window leave paused, slow or dead. What the
/// user's own lines have done to servers stays.
pub fn recovery_lines(window: &[PlanLine], resets_network: bool) -> Vec<PlanLine> {
    use ServerAction::{
        CancelCrash, Clock, Crash, CrashAt, Disk, Kill, Nominate, Pause, Restart, RestartWithoutWait, Resume,
    };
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
        (doomed, CancelCrash(SelectedServers::All)),
        (slow, Disk(SelectedServers::All, DiskFault::Heal)),
        (paused, Resume(SelectedServers::All)),
        (dead, Restart(SelectedServers::All)),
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
    fn add(&mut self, servers: &SelectedServers) {
        match servers {
            SelectedServers::All => self.has_all = true,
            SelectedServers::Only(servers) => self.named.extend(servers),
        }
    }

    fn remove(&mut self, servers: &SelectedServers) {
        match servers {
            SelectedServers::All => *self = Self::default(),
            SelectedServers::Only(servers) => self.named.retain(|server| !servers.contains(server)),
        }
    }

    fn is_empty(&self) -> bool {
        !self.has_all && self.named.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;

    fn recovery(faults: &str) -> String {
        let window: Vec<_> = faults.lines().map(Action::parse).map(PlanLine::fault).collect();
        Plan::from_iter(recovery_lines(&window, false)).to_string()
    }

    #[test]
    fn a_script_ends_with_running_servers_whichever_lines_shrinking_has_removed() {
        assert_eq!(recovery("disk s1 torn\ncrash s1\nrestart s1\n"), "");
        assert_eq!(recovery("disk s1 slow 20ms\ncrash all\nrestart s1\n"), "disk all heal\nrestart all\n");
        assert_eq!(recovery("crash s1 after 2 calls\nrestart s1\n"), "crash all off\nrestart all\n");
        assert_eq!(recovery("kill s1\nrestart s1 wait=none\n"), "restart all\n");
        assert_eq!(recovery("crash s1 after 2 calls\nwait 1s\ncrash s1 off\n"), "restart all\n");
    }
}
