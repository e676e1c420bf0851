//! Holds single threads for a stretch of virtual time, so that races between threads show.
//!
//! A thread can be held before a syscall that does I/O, and at a breakpoint. It then waits like any blocked thread,
//! except that no signal wakes it. A hit without a stall costs no virtual time and counts towards no limit of a turn.
//! So a run depends only on its stalls, and repeats if the script names them instead of drawing them.
//!
//! | file | job |
//! |---|---|
//! | `policy.rs` | decides which hits become stalls |
//! | `breakpoints.rs` | sets breakpoints in a process, and steps over them |
//! | `sites.rs` | finds the instructions at which a function synchronizes |
//! | `node.rs`, `state.rs` | the state of a node, a process and a thread |
//! | `callers.rs` | finds the program's function that has made a syscall |
//! | `unheld.rs` | reports processes that may race, but are never held |
//!
//! Deliberately missing: weak memory order, torn accesses, and breakpoints in code that is generated at run time.

mod breakpoints;
mod callers;
pub mod node;
mod policy;
mod sites;
pub mod state;
mod unheld;

use std::io;
use std::rc::Rc;

use nix::libc;
use splitbrain_core::base::Time;
use splitbrain_core::fault::{SYSCALL_PREFIX, Stall};
use splitbrain_core::wire::supervisor::Observation;

use crate::ids::Tid;
use crate::registers::Registers;
use crate::stalls::node::Stalls;
use crate::stalls::policy::{HitDecision, PlaceName};
use crate::state::Supervisor;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::wait::{Stop, Wait, WaitReason};

impl Supervisor {
    /// Prepares the stalls that are due in a step.
    pub fn begin_step_of_stalls(&mut self, start: Nanoseconds) {
        let Some(stalls) = &mut self.stalls else { return };
        let places = stalls.policy.begin_step(Time(start / MICROSECOND));
        if !places.is_empty() {
            for pid in self.tasks.live_processes() {
                self.arm_places(pid, &places);
            }
        }
    }

    /// Returns whether a thread is held before the syscall at whose entry it has stopped. It then makes the syscall
    /// again, so that the handler sees files and signals as they are after the stall.
    pub fn stall_before_syscall(&mut self, tid: Tid, syscall: Registers) -> io::Result<bool> {
        if self.stalls.is_none() {
            return Ok(false);
        }
        self.follow_mappings(tid, syscall.number());
        let rewound = syscall.rewound();
        let is_counted = self.tasks[tid].stalls.counted.remove(&rewound.pc());
        let (thread, process) = (&self.tasks[tid], self.tasks.process_of(tid));
        let is_retry =
            thread.read_is_ready || thread.interrupted.as_ref().is_some_and(|it| it.syscall.is_same_syscall(&syscall));
        // A command with one thread races with nothing but the network, which has its own faults.
        let may_race = process.has_execed() && (process.breakpoints.created_threads > 0 || process.command.is_none());
        let Some(name) = name_of_io(syscall.number()) else { return Ok(false) };
        if !may_race && ["write", "pwrite"].contains(&name) {
            self.note_unheld_write(tid, syscall.fd());
        }
        if !may_race || is_counted || is_retry {
            return Ok(false);
        }
        let (command, is_random) = match self.count_hit(tid, &format!("{SYSCALL_PREFIX}{name}").into()) {
            HitDecision::Pass | HitDecision::Retire => return Ok(false),
            HitDecision::Scripted(command) => (command, false),
            HitDecision::Random(command) => (command, true),
        };
        let (function, code) = self.calling_function(tid, &syscall).unzip();
        let (thread, next) = (self.thread_number(tid), Some(name.to_owned()));
        self.hold(tid, rewound, Stall { command, is_random, thread, function, code, next }).map(|()| true)
    }

    pub fn has_held_thread(&self) -> bool {
        let is_held = |tid| self.tasks.wait(tid).is_some_and(|wait| matches!(wait.reason, WaitReason::Stall));
        self.stalls.is_some() && self.tasks.tids().into_iter().any(is_held)
    }

    /// For code that only runs on a node with stalls.
    fn stalls_mut(&mut self) -> &mut Stalls {
        self.stalls.as_mut().expect("node has stalls")
    }

    fn count_hit(&mut self, tid: Tid, place: &PlaceName) -> HitDecision {
        let thread = &mut self.tasks[tid];
        let count = thread.stalls.hits.entry(Rc::clone(place)).or_default();
        *count += 1;
        let key = [thread.virtual_tid.0 as u64, *count];
        self.stalls_mut().policy.on_hit(place, key)
    }

    fn thread_number(&self, tid: Tid) -> u32 {
        self.tasks[tid].stalls.index + 1
    }

    /// Blocks a thread, which later continues with these registers.
    fn hold(&mut self, tid: Tid, registers: Registers, stall: Stall) -> io::Result<()> {
        registers.store(tid)?;
        self.tasks[tid].stalls.counted.insert(registers.pc());
        let deadline = Some(self.clock.now().saturating_add(stall.command.duration.0 * MICROSECOND));
        let (reason, ticket) = (WaitReason::Stall, self.run_queue.next_ticket());
        let wait = Wait { syscall: registers, reason, deadline, ticket, stop: Stop::SyscallExit, transferred: 0 };
        self.tasks.block(tid, wait);
        self.stalls_mut().unreported.push(Observation::Stall(stall));
        Ok(())
    }
}

/// Names the syscalls that other threads or nodes can observe. Variants of one share its name. Futexes and polls are
/// left out, because runtimes make them for their own purposes.
fn name_of_io(number: i64) -> Option<&'static str> {
    use libc::*;

    use crate::arch::{SYS_creat, SYS_mkdir, SYS_open, SYS_rename, SYS_rmdir, SYS_unlink};
    #[expect(non_upper_case_globals, reason = "libc names them so")]
    Some(match number {
        SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg => "read",
        SYS_write | SYS_writev | SYS_sendto | SYS_sendmsg | SYS_sendmmsg | SYS_sendfile => "write",
        SYS_pwrite64 | SYS_pwritev | SYS_pwritev2 => "pwrite",
        SYS_fsync | SYS_fdatasync | SYS_sync_file_range => "fsync",
        SYS_open | SYS_openat | SYS_creat => "open",
        SYS_close => "close",
        SYS_rename | SYS_renameat | SYS_renameat2 => "rename",
        SYS_unlink | SYS_unlinkat | SYS_rmdir => "unlink",
        SYS_mkdir | SYS_mkdirat => "mkdir",
        SYS_truncate | SYS_ftruncate => "truncate",
        SYS_flock => "flock",
        SYS_accept | SYS_accept4 => "accept",
        SYS_connect => "connect",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use splitbrain_core::fault::STALLED_SYSCALLS;

    use super::*;

    #[test]
    fn scripts_can_name_exactly_the_syscalls_that_have_stalls() {
        assert_eq!((0..512).filter_map(name_of_io).collect::<BTreeSet<_>>(), BTreeSet::from(STALLED_SYSCALLS));
    }
}
