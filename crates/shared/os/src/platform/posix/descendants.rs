//! Finds and kills the processes of a program without a subreaper.
//!
//! A process belongs to the program if it has the program's mark in its environment, or if its parent or a member of
//! its group belongs to it. The guard has a session of its own, so the program cannot join a group of other processes.
//!
//! Deliberately missing: an orphan in another group whose environment is cleared, or hidden as that of Apple's programs
//! is. `ps` does not tell a mark from an equal argument. Without `ps`, only the program's group ends.

use std::collections::BTreeSet;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::{Pid, getpgrp};
use serde::{Deserialize, Serialize};

const VARIABLE: &str = "SPLITBRAIN_MARK";
/// The largest number of scans. Each finds the processes that were started during the one before.
const MAX_SCANS: usize = 100;

static COMMON_PREFIX: OnceLock<ProcessMark> = OnceLock::new();

/// A value in the environment of one program, which its descendants inherit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProcessMark(String);

impl ProcessMark {
    /// Returns a mark that no other program on this host has.
    #[must_use]
    pub fn unique() -> Self {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let Self(prefix) = COMMON_PREFIX.get_or_init(|| {
            // A process in a container may have the same pid. Without randomness, the pid alone has to do.
            let random = getrandom::u64().unwrap_or(0);
            Self(format!("{:08x}{random:016x}", std::process::id()))
        });
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        Self(format!("{prefix}{count:016x}"))
    }

    /// Returns the beginning of all marks that this process has made, if there are any.
    pub(super) fn common_prefix() -> Option<&'static Self> {
        COMMON_PREFIX.get()
    }

    /// Marks the process of a command.
    pub fn apply_to(&self, command: &mut Command) {
        command.env(VARIABLE, &self.0);
    }
}

/// A line of `ps`.
#[derive(Clone, Copy, Debug)]
struct ListedProcess {
    pid: Pid,
    parent: Pid,
    group: Pid,
    is_marked: bool,
}

/// Kills the processes whose marks begin with `mark`, those of the stopped `group`, and all that belong to them.
pub(super) fn kill_marked(mark: &ProcessMark, group: Option<Pid>) {
    // Groups are stopped until a scan finds no new one, and only then killed: orphans could not be traced to them.
    // Errors of `killpg` are ignored, because a group may have ended since the scan.
    let mut stopped = BTreeSet::from_iter(group);
    for _ in 0..MAX_SCANS {
        let mut processes = parse(&list_processes(), mark);
        // A program may join the group of its guard.
        processes.retain(|process| process.group != getpgrp());
        let found = groups_of_program(&processes, stopped.clone());
        if found == stopped {
            break;
        }
        // Whole groups are signalled, because a process may replace itself faster than `ps` runs.
        for &group in found.difference(&stopped) {
            let _ = killpg(group, Signal::SIGSTOP);
        }
        stopped = found;
    }
    for group in stopped {
        let _ = killpg(group, Signal::SIGKILL);
    }
}

/// Lists the processes of this user, with their environments. Linux and macOS share these options only without a dash.
fn list_processes() -> String {
    let mut ps = Command::new("/bin/ps");
    ps.args(["xeww", "-o", "pid,ppid,pgid,command"]).env_clear().process_group(0);
    match ps.output() {
        Ok(output) => String::from_utf8_lossy(&output.stdout).into_owned(),
        // Without `ps`, the caller still kills the program's own group.
        Err(_) => String::new(),
    }
}

fn parse(listing: &str, mark: &ProcessMark) -> Vec<ListedProcess> {
    let assignment = format!(" {VARIABLE}={}", mark.0);
    let parse_line = |line: &str| {
        let mut ids = line.split_whitespace().map_while(|word| word.parse().ok()).map(Pid::from_raw);
        Some(ListedProcess {
            pid: ids.next()?,
            parent: ids.next()?,
            group: ids.next()?,
            is_marked: line.contains(&assignment),
        })
    };
    // To `killpg`, 0 is the caller's own group, and 1 may be every process.
    listing.lines().filter_map(parse_line).filter(|process| process.group.as_raw() > 1).collect()
}

/// Adds to `groups` those of marked processes, and those of the children of their members.
fn groups_of_program(processes: &[ListedProcess], mut groups: BTreeSet<Pid>) -> BTreeSet<Pid> {
    let mut members = BTreeSet::new();
    // A child may be listed before its parent, so this repeats until nothing is added.
    loop {
        let before = members.len();
        for process in processes {
            if process.is_marked || groups.contains(&process.group) || members.contains(&process.parent) {
                members.insert(process.pid);
                groups.insert(process.group);
            }
        }
        if members.len() == before {
            return groups;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_found_by_marks_and_parents() {
        let listing = "  PID  PPID  PGID COMMAND
            5    41     5 child of a daemon's worker
           10     9    10 master
           11    10    11 guard
           12    11    12 program
           20    12    20 session without an environment
           30     1    30 another node SPLITBRAIN_MARK=a2
           40     1    39 daemon HOME=/ SPLITBRAIN_MARK=a1 TZ=UTC
           41     1    39 worker
           50     0     0 in another namespace SPLITBRAIN_MARK=a1";
        let found = |mark: &str, known: Option<i32>| {
            let processes = parse(listing, &ProcessMark(mark.to_owned()));
            let groups = groups_of_program(&processes, BTreeSet::from_iter(known.map(Pid::from_raw)));
            Vec::from_iter(groups.into_iter().map(Pid::as_raw))
        };
        assert_eq!(found("a1", Some(12)), [5, 12, 20, 39]);
        assert_eq!(found("a", None), [5, 30, 39]);
        assert!(found("b", None).is_empty());
    }
}
