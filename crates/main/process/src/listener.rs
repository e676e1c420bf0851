//! Notices a server that listens on a socket instead of reading `init`, because its script lacks `network=ip`.
//!
//! A listener alone proves nothing: a correct program may open a metrics port and then start slowly. So a listener with
//! `init` unread brings a warning, and the program is given up only after a [`Stall`] of [`STALLED_POLLS`] polls.
//!
//! Deliberately missing: the port number, which may differ in each run and would reach golden files and grades.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Once;
use std::time::Duration;

use nix::unistd::Pid;
use splitbrain_core::base::NodeName;
use splitbrain_orchestrator::{ProtocolError, Runtime, Transport};
use splitbrain_os::progress_line::print_over_progress;

use crate::activity::{computes_below, threads_below};
use crate::node_process::NodeProcess;
use crate::stalled::Stall;

/// For how many polls a listener may be stalled. They are [`limits::LISTENER_POLL`](splitbrain_core::base::limits::LISTENER_POLL) apart.
const STALLED_POLLS: u32 = 4;
/// How often a program that has printed a banner is polled for a listening socket, and the time between the polls.
const BANNER_POLLS: usize = 20;
const BANNER_POLL: Duration = Duration::from_millis(50);
/// The socket tables in `/proc/PID/net`, each with the state of a socket that waits for any peer.
const TABLES: [(&str, &str, Transport); 4] = [
    ("tcp", "0A", Transport::Tcp),
    ("tcp6", "0A", Transport::Tcp),
    ("udp", "07", Transport::Udp),
    ("udp6", "07", Transport::Udp),
];

/// What is known about the sockets of a program that has not answered `init`.
pub(super) struct ListenerMonitor {
    name: NodeName,
    guard: Pid,
    /// The listener that was seen last. It is remembered, because the program is dead when its error is explained.
    seen: Option<Transport>,
    /// Whether a shim reads `init` for the program, so that the pipe does not show whether the program has taken it.
    has_shim: bool,
    /// The stall at the last poll, and the number of polls since it was first seen.
    stall: Option<Stall>,
    stalled_polls: u32,
}

impl ListenerMonitor {
    /// Returns `None` for a built-in node, and for one that is meant to listen.
    pub fn new(name: NodeName, process: NodeProcess, runtime: Runtime) -> Option<Self> {
        let NodeProcess::Guard(guard) = process else { return None };
        if runtime == Runtime::SupervisedSockets {
            return None;
        }
        let has_shim = runtime == Runtime::Shim;
        Some(Self { name, guard, seen: None, has_shim, stall: None, stalled_polls: 0 })
    }

    /// Returns the socket on which the program listens, or did before it died.
    pub fn listener(&self) -> Option<Transport> {
        self.seen.or_else(|| listener_below(self.guard))
    }

    /// Returns whether the program was seen to listen, and may never have read `init`.
    pub fn ignores_init(&self, has_unread_input: bool) -> bool {
        self.seen.is_some() && (self.has_shim || has_unread_input)
    }

    /// Polls the program.
    ///
    /// # Errors
    /// It listens, and cannot get to `init` any more.
    pub fn poll(&mut self, has_unread_input: bool) -> Result<(), ProtocolError> {
        let listener = listener_below(self.guard);
        self.seen = listener.or(self.seen);
        let mut stall = None;
        if let Some(transport) = listener
            && self.ignores_init(has_unread_input)
            && !computes_below(self.guard)
        {
            self.warn(transport);
            stall = Stall::below(self.guard);
        }
        self.stalled_polls = if stall.is_some() && stall == self.stall { self.stalled_polls + 1 } else { 0 };
        self.stall = stall;
        if self.stalled_polls < STALLED_POLLS { Ok(()) } else { Err(ProtocolError::InitUnanswered) }
    }

    /// Looks for the listener of a program that has printed an invalid line, as long as one `may_follow`. Servers print a
    /// banner before they listen.
    pub fn await_listener(&mut self, mut may_follow: impl FnMut() -> bool) {
        for _ in 0..BANNER_POLLS {
            let may_follow = may_follow();
            self.seen = self.listener();
            if self.seen.is_some() || !may_follow {
                return;
            }
            std::thread::sleep(BANNER_POLL);
        }
    }

    /// Warns once for all nodes and runs. This is no warning of the script, because it depends on the speed of the host.
    fn warn(&self, transport: Transport) {
        static WARNED: Once = Once::new();
        WARNED.call_once(|| {
            let name = self.name;
            let advice = transport.advice();
            print_over_progress(&format!("warning: {name} has not responded to `init` yet, and {advice}\n"));
        });
    }
}

/// Returns the transport of a socket on which a process below `parent` listens.
pub(super) fn listener_below(parent: Pid) -> Option<Transport> {
    threads_below(parent).iter().filter(|thread| is_main_thread(thread)).filter_map(|thread| listener_of(thread)).min()
}

fn listener_of(process: &Path) -> Option<Transport> {
    let inodes = socket_inodes(process);
    // Reading a table takes milliseconds.
    if inodes.is_empty() {
        return None;
    }
    for (table, listening_state, transport) in TABLES {
        // A kernel without IPv6 lacks two of the tables.
        let Ok(rows) = fs::read_to_string(process.join("net").join(table)) else { continue };
        for row in rows.lines() {
            let mut columns = row.split_whitespace();
            // The state is in the 4th column, and the inode in the 10th.
            let state = columns.nth(3);
            let inode = columns.nth(5);
            if state == Some(listening_state) && inode.is_some_and(|inode| inodes.contains(inode)) {
                return Some(transport);
            }
        }
    }
    None
}

/// Returns the inodes of the sockets that a process has open.
fn socket_inodes(process: &Path) -> BTreeSet<String> {
    // Errors are ignored: the process may exit, or close an fd, at any time.
    let Ok(fds) = fs::read_dir(process.join("fd")) else { return BTreeSet::new() };
    let links = fds.flatten().filter_map(|fd| fs::read_link(fd.path()).ok());
    let inode_of = |link: PathBuf| Some(link.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.to_owned());
    links.filter_map(inode_of).collect()
}

/// Returns whether a directory `/proc/PID/task/TID` is that of a main thread.
fn is_main_thread(thread: &Path) -> bool {
    thread.file_name() == thread.ancestors().nth(2).and_then(Path::file_name)
}
