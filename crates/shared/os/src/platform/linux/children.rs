//! Kills everything that a process has started.
//!
//! A process may leave its group and session, and outlive its parent. So the topmost process becomes a subreaper: the
//! kernel makes it the parent of every process below it that loses its own, and all of them appear among its children
//! in the end.
//!
//! Deliberately missing: a way to end processes that this user may not signal.

use std::collections::BTreeSet;
use std::{fs, io};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid, waitpid};
use nix::unistd::Pid;
use rustix::process::{WaitId, WaitIdOptions};

/// The largest number of scans for children. Each scan finds processes whose parents were killed after the scan before.
const MAX_SCANS: usize = 1_000;

/// Makes `waitid` report a child that has ended, without blocking or reaping.
const PEEK: WaitPidFlag = WaitPidFlag::WEXITED.union(WaitPidFlag::WNOHANG).union(WaitPidFlag::WNOWAIT);

/// Kills and reaps all children except `spared`, and then the children that it adopts because of that, until none is
/// left.
pub(super) fn end_children(spared: &BTreeSet<i32>) {
    for _ in 0..MAX_SCANS {
        if is_childless() {
            return;
        }
        // A scan of /proc is lazy, so each child is killed as soon as it is found. After the scan, a process that keeps
        // replacing itself would be gone already.
        let mut killed = Vec::new();
        let mut has_survivors = !spared.is_empty();
        for child in children().filter(|child| !spared.contains(child)) {
            let child = Pid::from_raw(child);
            match kill(child, Signal::SIGKILL) {
                Ok(()) => killed.push(child),
                Err(_) => has_survivors = true,
            }
        }
        // Nothing was killed, and yet there are children. If none is spared and none refused the signal, one of them
        // started during the scan: scan again.
        if killed.is_empty() && has_survivors {
            return;
        }
        // Reap the youngest first: the first process of a PID namespace, which is older, ends only after all others
        // there are reaped.
        for child in killed.into_iter().rev() {
            // This returns soon, because SIGKILL was sent. An error means that the child was reaped already.
            let _ = waitpid(child, None);
        }
    }
}

/// Reaps the children that have ended, except `child`, whose pid stays its own until it is reaped.
pub(super) fn reap_all_but(child: Pid) {
    // An error means that there are no children.
    while let Ok(status) = waitid(Id::All, PEEK)
        && let Some(ended) = status.pid()
    {
        // `waitid` would return `child` again and again. Others behind it are reaped at the end of the guard.
        if ended == child || waitpid(ended, Some(WaitPidFlag::WNOHANG)).is_err() {
            return;
        }
    }
}

/// Returns whether this process has no children. This is the usual case, and spares the scan of all processes.
pub(super) fn is_childless() -> bool {
    waitid(Id::All, PEEK) == Err(Errno::ECHILD)
}

/// Returns the processes whose parent is this one, in ascending order.
pub(super) fn children() -> Box<dyn Iterator<Item = i32>> {
    match listed_children() {
        Ok(listed) if !listed.is_empty() => Box::new(listed.into_iter()),
        Ok(_) | Err(_) => Box::new(scanned_children()),
    }
}

/// Reads the kernel's lists of children, which only exist with `CONFIG_PROC_CHILDREN`.
fn listed_children() -> io::Result<BTreeSet<i32>> {
    let mut children = BTreeSet::new();
    for thread in fs::read_dir(format!("/proc/{}/task", std::process::id()))? {
        let list = fs::read_to_string(thread?.path().join("children"))?;
        children.extend(list.split_whitespace().flat_map(str::parse::<i32>));
    }
    Ok(children)
}

/// Finds the children among all processes of the machine.
fn scanned_children() -> impl Iterator<Item = i32> {
    // Errors are skipped: a process may end during the scan, and without /proc there is nothing to scan.
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter(|pid| is_child(*pid))
}

fn is_child(pid: i32) -> bool {
    let Some(pid) = rustix::process::Pid::from_raw(pid) else { return false };
    // This succeeds only for a child, and costs much less than reading the parent from /proc.
    let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    rustix::process::waitid(WaitId::Pid(pid), peek).is_ok()
}
