//! Notices a server that listens on a socket instead of reading `init`, because its script lacks `network=ip`.
//!
//! A listener alone proves nothing: a correct program may open a metrics port and then start slowly. So a program is
//! given up only if it also leaves `init` unread for [`IDLE_POLLS`] polls, in which it neither computes nor sleeps through.
//!
//! Deliberately missing: the port number, which may differ in each run and would reach golden files and grades.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;

use crate::cluster::hosts::activity::{computes_below, threads_below};
use crate::cluster::hosts::timekeeping::Timekeeping;
use crate::cluster::protocol_error::Transport;

/// For how many polls a program may listen idly. They are [`limits::LISTENER_POLL`](crate::base::limits::LISTENER_POLL) apart.
const IDLE_POLLS: u32 = 6;
/// The socket tables in `/proc/PID/net`, each with the state of a socket that waits for any peer.
const TABLES: [(&str, &str, Transport); 4] = [
    ("tcp", "0A", Transport::Tcp),
    ("tcp6", "0A", Transport::Tcp),
    ("udp", "07", Transport::Udp),
    ("udp6", "07", Transport::Udp),
];

/// What is known about the sockets of a program that has not answered `init`.
#[derive(Default)]
pub(super) struct ListenerMonitor {
    /// The listener that was seen last. It is remembered, because the program is dead when its error is explained.
    pub seen: Option<Transport>,
    /// Whether a shim reads `init` for the program, so that the pipe does not show whether the program has taken it.
    pub has_shim: bool,
    idle_polls: u32,
    /// The sleeps at the first of these polls.
    sleeps: BTreeSet<Sleep>,
}

/// One sleep: the directory of a thread in `/proc`, and how often the thread had blocked by then.
type Sleep = (PathBuf, String);

impl ListenerMonitor {
    pub fn new(timekeeping: Timekeeping) -> Self {
        Self { has_shim: timekeeping == Timekeeping::Shim, ..Self::default() }
    }

    /// Polls the program below `guard`. Returns its listener once there is no reason to wait any longer.
    pub fn poll(&mut self, guard: Pid, is_init_unread: bool) -> Option<Transport> {
        let listener = listener_below(guard);
        self.seen = listener.or(self.seen);
        if listener.is_none() || !is_init_unread || computes_below(guard) {
            self.idle_polls = 0;
            return None;
        }
        let sleeps = threads_below(guard).into_iter().filter_map(sleep_of).collect();
        if self.idle_polls >= IDLE_POLLS && self.sleeps.is_disjoint(&sleeps) {
            return listener;
        }
        if self.idle_polls.is_multiple_of(IDLE_POLLS) {
            (self.idle_polls, self.sleeps) = (0, sleeps);
        }
        self.idle_polls += 1;
        None
    }
}

/// Returns the transport of a socket on which a process below `parent` listens.
pub(super) fn listener_below(parent: Pid) -> Option<Transport> {
    threads_below(parent).iter().filter(|thread| is_main_thread(thread)).filter_map(|thread| listener_of(thread)).min()
}

fn listener_of(process: &Path) -> Option<Transport> {
    let links = fs::read_dir(process.join("fd")).ok()?.flatten().filter_map(|fd| fs::read_link(fd.path()).ok());
    let inode_of = |link: PathBuf| Some(link.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.to_owned());
    let inodes: BTreeSet<_> = links.filter_map(inode_of).collect();
    let has_listener = |(table, state, _): &&(&str, &str, Transport)| {
        fs::read_to_string(process.join("net").join(table)).unwrap_or_default().lines().any(|line| {
            let mut fields = line.split_whitespace();
            fields.nth(3) == Some(state) && fields.nth(5).is_some_and(|inode| inodes.contains(inode))
        })
    };
    // Reading a table takes milliseconds.
    TABLES.iter().filter(|_| !inodes.is_empty()).find(has_listener).map(|(.., transport)| *transport)
}

/// Returns whether a directory `/proc/PID/task/TID` is that of a main thread.
fn is_main_thread(thread: &Path) -> bool {
    thread.file_name() == thread.ancestors().nth(2).and_then(Path::file_name)
}

/// Returns the sleep of a thread that waits for a time, after which the program may still read `init`.
fn sleep_of(thread: PathBuf) -> Option<Sleep> {
    /// Event loops of idle servers have longer timeouts.
    const MAX_DELAY_MS: u64 = 20_000;
    let text = fs::read_to_string(thread.join("syscall")).ok()?;
    let mut words = text.split(' ');
    let number: libc::c_long = words.next()?.parse().ok()?;
    let mut argument = |index| u64::from_str_radix(words.nth(index)?.strip_prefix("0x")?, 16).ok();
    #[cfg(target_arch = "x86_64")]
    let number = match number {
        libc::SYS_select => libc::SYS_pselect6,
        libc::SYS_epoll_wait => libc::SYS_epoll_pwait,
        other => other,
    };
    let is_sleep = match number {
        libc::SYS_nanosleep | libc::SYS_clock_nanosleep => true,
        libc::SYS_pselect6 => argument(0)? == 0,
        // The background threads of runtimes wait with timeouts all the time.
        libc::SYS_futex => is_main_thread(&thread) && argument(3)? != 0,
        libc::SYS_epoll_pwait => is_main_thread(&thread) && argument(3)? <= MAX_DELAY_MS,
        _ => false,
    };
    let status = fs::read_to_string(thread.join("status")).ok().filter(|_| is_sleep)?;
    let blocked = status.lines().find(|line| line.starts_with("voluntary_ctxt_switches"))?.to_owned();
    Some((thread, blocked))
}
