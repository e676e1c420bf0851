//! The syscall handlers. `table.rs` classifies every syscall, and yields both the seccomp filter and
//! the dispatch. So a new syscall needs only a row there, and a handler if it is emulated. The handlers for IP
//! sockets, netlink and epoll are in `network/syscalls/`.
//!
//! A handler accesses the program's pointers through `Supervisor::memory`, in the order in which
//! Linux does, so that a bad one fails with `EFAULT`.

mod aio;
mod blocking;
pub mod date;
pub mod directories;
mod fcntl;
mod file_changes;
mod file_syncs;
pub mod futex;
mod ipc;
mod open;
mod pids;
mod poll;
mod random;
mod read;
pub mod signals;
mod socket_buffers;
mod sockets;
mod stat;
mod system;
mod table;
mod time;
pub mod timers;
pub mod transfer;
pub mod unix_sockets;
mod write;

use std::sync::LazyLock;

use rustix::io::Errno;

use crate::action::{Handled, SyscallAction};
use crate::arch::has_syscall;
use crate::arguments::Syscall;
use crate::ids::Tid;
use crate::registers::{Registers, failure};
use crate::run_queue::STOP_COST;
use crate::state::Supervisor;
#[cfg(test)]
pub use crate::syscalls::table::syscall_names_of_any_architecture;
pub use crate::syscalls::table::{LAST_SYSCALL, name_of, syscall_names};

/// Decides what becomes of the syscall at whose entry a thread has stopped.
type Handler = fn(&mut Supervisor, &Syscall) -> Handled;

/// What happens to a syscall.
pub enum Class {
    /// The kernel executes it, because its result does not depend on the host.
    Pass,
    /// It returns 0 without a stop, because it could have no effect on a node.
    Skip,
    /// It fails without a stop, as it does on an older kernel or without privileges.
    Refuse(Errno),
    /// Like `Refuse`, but some programs cannot do without it. To explain their deaths, it may fail in a stop that does
    /// not count.
    Deny(Errno),
    /// If `trap` stops it, `handler` decides. The stop counts as `cost` towards the end of the turn.
    Emulate { trap: Trap, handler: Handler, cost: u64 },
    /// Like `Pass`, unless the namespaces or the ids are emulated. Then the handler may return a result, in a stop that
    /// does not count.
    Namespaced(Handler),
    /// It always stops, but that stop does not count. The kernel executes it unless the handler returns a result.
    Observed(Handler),
}

/// When an emulated syscall stops the program. Otherwise the kernel executes it.
pub enum Trap {
    Always,
    /// It returns 0 without a stop, as with [`Class::Skip`].
    Skip,
    /// If all tests of one of these rules hold.
    If(&'static [&'static [Test]]),
    /// As the function says for the kind of program.
    Depending(fn(Profile) -> Trap),
}

/// Compares some bits of an argument with a value.
pub struct Test {
    /// Counts the 32-bit halves of the arguments, lower half first.
    pub word: u32,
    pub mask: u32,
    pub value: u32,
    pub is_equal: bool,
}

/// What the start of a program and its filter may depend on.
#[derive(Clone, Copy)]
pub struct Profile {
    /// Whether the program is written in Go.
    pub is_go: bool,
    /// Whether the program is for another host.
    pub is_foreign: bool,
    /// Whether the node has a network.
    pub has_network: bool,
    /// Whether the node has a terminal, which implies a network.
    pub has_terminal: bool,
    /// Whether the syscalls of [`Class::Deny`] stop.
    pub notes_refusals: bool,
    /// Whether threads can be held, also before they use the standard streams.
    pub has_stalls: bool,
    /// Whether syscalls take time, so that those of [`Class::Pass`] stop too.
    pub has_cost: bool,
    /// Whether the supervisor stands in for the node's namespaces.
    pub emulates_namespaces: bool,
    /// Whether it redirects paths.
    pub emulates_mounts: bool,
    /// Whether it emulates the uids and gids of processes.
    pub emulates_ids: bool,
    /// Whether the program runs in a container image.
    pub is_in_image: bool,
    /// Whether the supervisor chooses the addresses of mappings.
    pub places_mappings: bool,
    /// Whether the script has named a user other than root.
    pub is_ordinary_user: bool,
    /// What the node's disk needs.
    pub disk: DiskStops,
}

/// The syscalls that stop only for a simulated disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskStops {
    /// The node has no such disk.
    None,
    /// Those that change or sync files.
    Changes,
    /// Also those that read them.
    Reads,
}

/// Returns the class of a syscall; `None` for a number that the table does not know.
pub fn class_of(number: i64) -> Option<&'static Class> {
    static BY_NUMBER: LazyLock<Vec<Option<&Class>>> = LazyLock::new(|| {
        let mut classes = vec![None; LAST_SYSCALL as usize + 1];
        for (numbers, class) in table::TABLE {
            for number in numbers.iter().filter(|number| has_syscall(**number)) {
                classes[*number as usize] = Some(class);
            }
        }
        classes
    });
    *BY_NUMBER.get(usize::try_from(number).ok()?)?
}

/// Returns what a stop at a syscall counts towards the end of the turn.
pub fn cost_of(number: i64) -> u64 {
    if let Some(Class::Emulate { cost, .. }) = class_of(number) { *cost } else { STOP_COST }
}

/// Runs the handler of a syscall.
pub fn handle(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    match class_of(syscall.number()) {
        Some(Class::Emulate { handler, .. } | Class::Namespaced(handler) | Class::Observed(handler)) => {
            handler(supervisor, &Syscall { tid, registers: *syscall })
        }
        Some(Class::Deny(errno)) => {
            supervisor.note_refusal(tid, syscall.number(), failure(*errno));
            Err(*errno)
        }
        // A seccomp filter of the program itself has asked for the stop.
        Some(Class::Pass | Class::Skip | Class::Refuse(_)) => Ok(SyscallAction::PassThrough),
        None => {
            if supervisor.unknown_syscalls.insert(syscall.number()) {
                eprintln!("warning: splitbrain does not know syscall {}, which fails with ENOSYS", syscall.number());
            }
            Err(Errno::NOSYS)
        }
    }
}
