//! Paces a thread that repeats a futile syscall: a `connect` that is refused, a `recv` at the end of a stream or on an
//! empty nonblocking socket, a poll or a sleep with a zero timeout, a `stat` of one path, or `sched_yield`.
//!
//! `clock.rs` makes such a thread pause for 2 ms, which is still 500 steps in each second of a long wait. Here the
//! pauses grow, and end early at whatever could change the result: an input of the node, or another thread's work.

use nix::libc;

use crate::abi::Address;
use crate::action::SyscallAction::{self, Block, PassAs, PassThrough, Return, Throttle};
use crate::arch;
use crate::ids::{Fd, Tid};
use crate::registers::Registers;
use crate::spin::pacing::{MAX_SHORT_TIMEOUT, polling_pause};
use crate::spin::state::SyscallLoop;
use crate::tasks::Tasks;
use crate::time::Nanoseconds;
use crate::wait::WaitReason;

/// So many syscalls in a row may be futile without a pause, as when a server closes many connections.
const FREE_FAILURES: u64 = 1_000;
/// The short pauses before backoff begins, about 0.2 s in total. Shorter busy-waits stay precise.
const SHORT_PAUSES: u64 = 192;
/// The paths of so many lookups in a row are not compared, which costs a read of the program's memory.
const FREE_LOOKUPS: u64 = 100;
/// These may be part of any loop. `idling.rs` paces the loops that only read the clock.
pub const IDLE_SYSCALLS: [i64; 3] = [libc::SYS_futex, libc::SYS_clock_gettime, libc::SYS_gettimeofday];
/// These read files, unless the supervisor itself answers them.
const FILE_WORK: [i64; 4] = [arch::SYS_open, libc::SYS_openat, libc::SYS_read, libc::SYS_readv];

impl SyscallLoop {
    /// Returns whether the thread has been futile for so long that its pauses grow.
    pub fn is_paced(&self) -> bool {
        self.failures > FREE_FAILURES || self.pauses > SHORT_PAUSES
    }

    /// Counts a syscall as futile or as progress. Returns how long the thread pauses after it, if so.
    fn count(
        &mut self,
        number: i64,
        action: &SyscallAction,
        repeats_lookup: bool,
        now: Nanoseconds,
    ) -> Option<Nanoseconds> {
        match action {
            Return(_) | PassThrough | PassAs(..) if repeats_lookup => self.failures += 1,
            Return(result) => match has_progressed(number, *result) {
                Some(false) => self.failures += 1,
                Some(true) => *self = Self::default(),
                None => return None,
            },
            Block(WaitReason::Sleep, Some(deadline)) if *deadline <= now && number != libc::SYS_sched_yield => {
                self.failures += 1;
            }
            Throttle { .. } => self.pauses += 1,
            // A thread that polls between two pieces of work with files is not waiting.
            _ if FILE_WORK.contains(&number) => *self = Self::default(),
            _ => return None,
        }
        if !self.is_paced() {
            return None;
        }
        let first_pause = *self.first_pause.get_or_insert(now);
        Some(polling_pause(now - first_pause))
    }

    /// Notes that the thread blocks. That ends its loop, unless it waits for the GIL or for the next refusal.
    pub fn note_block(&mut self, number: i64, reason: &WaitReason, deadline: Option<Nanoseconds>, now: Nanoseconds) {
        let is_part_of_loop = match reason {
            WaitReason::Throttled { .. } => true,
            WaitReason::Futex { .. } => deadline.is_some_and(|deadline| deadline <= now + MAX_SHORT_TIMEOUT),
            _ => number == libc::SYS_connect,
        };
        if !is_part_of_loop {
            *self = Self::default();
        }
    }
}

/// Returns whether a syscall on an IP socket has got anywhere, or `None` for other syscalls and for one that would
/// block.
fn has_progressed(number: i64, result: i64) -> Option<bool> {
    use libc::{SYS_accept, SYS_accept4, SYS_connect, SYS_read, SYS_readv, SYS_recvfrom, SYS_recvmmsg, SYS_recvmsg};
    use libc::{SYS_sendmmsg, SYS_sendmsg, SYS_sendto, SYS_write, SYS_writev};
    const READS: [i64; 5] = [SYS_read, SYS_readv, SYS_recvfrom, SYS_recvmsg, SYS_recvmmsg];
    const WRITES: [i64; 5] = [SYS_write, SYS_writev, SYS_sendto, SYS_sendmsg, SYS_sendmmsg];
    const CONNECTS: [i64; 3] = [SYS_connect, SYS_accept, SYS_accept4];
    let would_block = result == -i64::from(libc::EAGAIN) || result == -i64::from(libc::EINPROGRESS);
    if would_block {
        return None;
    }
    if READS.contains(&number) || WRITES.contains(&number) {
        Some(result > 0)
    } else if CONNECTS.contains(&number) {
        Some(result >= 0)
    } else {
        None
    }
}

/// Returns how long a thread pauses after a syscall, if so, given the decision of the handler. The pause of an event
/// loop becomes the deadline in `action` instead.
pub(super) fn pace(
    tasks: &mut Tasks,
    tid: Tid,
    syscall: &Registers,
    action: &mut SyscallAction,
    now: Nanoseconds,
) -> Option<Nanoseconds> {
    let number = syscall.number();
    if tasks.thread(tid).is_none() || IDLE_SYSCALLS.contains(&number) {
        return None;
    }
    pace_event_loop(tasks, tid, number, action, now);
    let repeats_lookup = repeats_lookup(tasks, tid, syscall);
    tasks[tid].spin.syscall_loop.count(number, action, repeats_lookup, now)
}

fn pace_event_loop(tasks: &mut Tasks, tid: Tid, number: i64, action: &mut SyscallAction, now: Nanoseconds) {
    let is_epoll = [arch::SYS_epoll_wait, libc::SYS_epoll_pwait].contains(&number);
    let is_event_loop = is_epoll && !tasks.process_of(tid).is_go;
    let thread = &mut tasks[tid];
    match action {
        // How often a wait is retried depends on the kernel.
        Block(..) if thread.interrupted.is_some() => {}
        Block(_, deadline) if is_event_loop => *deadline = thread.spin.event_loop.pace(now, *deadline),
        _ => thread.spin.event_loop.end_polling(now),
    }
}

/// Returns whether a syscall asks about the same path as the ones before it.
fn repeats_lookup(tasks: &mut Tasks, tid: Tid, syscall: &Registers) -> bool {
    let address = match syscall.number() {
        arch::SYS_access | arch::SYS_stat | arch::SYS_lstat => syscall.decode::<Address>(),
        libc::SYS_faccessat | libc::SYS_faccessat2 | libc::SYS_newfstatat | libc::SYS_statx => {
            let (_dirfd, path): (Fd, Address) = syscall.decode();
            path
        }
        _ => {
            tasks[tid].spin.syscall_loop.lookups = 0;
            return false;
        }
    };
    tasks[tid].spin.syscall_loop.lookups += 1;
    if tasks[tid].spin.syscall_loop.lookups <= FREE_LOOKUPS {
        return false;
    }
    // The syscall itself reports an unreadable path.
    let path = tasks.process_of(tid).memory.as_user(tid).read_string(address, libc::PATH_MAX as usize).ok();
    let state = &mut tasks[tid].spin.syscall_loop;
    let is_repeated = path.is_some() && state.last_path == path;
    if !is_repeated {
        *state = SyscallLoop { lookups: state.lookups, last_path: path, ..SyscallLoop::default() };
    }
    is_repeated
}

/// Returns whether the turn of a thread may have changed what the syscalls of others return: it has not only spun.
pub(super) fn has_worked(tasks: &Tasks, tid: Tid) -> bool {
    let Some(thread) = tasks.thread(tid) else { return true };
    !thread.spin.repeats_syscalls() && thread.spin.idle.is_none()
}
