//! Finds the lines that bring a program's servers back after faults, whichever faults shrinking has removed.

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;
use splitbrain_core::fault::DiskFault;

use crate::action::{Action, SelectedServers, ServerAction};

/// Returns the actions that bring back the servers which these faults leave paused, slow or dead.
pub fn recovery_actions(faults: &[Action]) -> Vec<Action> {
    use ServerAction::{
        CancelCrash, Clock, Crash, CrashAt, Disk, Kill, Nominate, Pause, Restart, RestartWithoutWait, Resume,
    };
    let [mut paused, mut dead, mut slow, mut doomed]: [StoppedServers; 4] = Default::default();
    for fault in faults {
        let Action::Server(action) = fault else { continue };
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
    heals.into_iter().filter(|(stopped, _)| !stopped.is_empty()).map(|(_, heal)| heal.into()).collect()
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
    use crate::action::script_of;

    fn recovery(faults: &str) -> String {
        script_of(&recovery_actions(&Action::parse_script(faults)))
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
