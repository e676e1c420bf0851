//! Paces a thread that repeats a futile syscall: a `connect` that is refused, a `recv` at the end of a stream or on an
//! empty nonblocking socket, a poll or a sleep with a zero timeout, a `stat` of one path, or `sched_yield`.
//!
//! `clock.rs` makes such a thread pause for 2 ms, which is still 500 steps in each second of a long wait. Here the
//! pauses grow, and end early at whatever could change the result: an input of the node, or another thread's work.

use nix::libc;

use crate::action::SyscallAction::{self, Block, Execute, PassAs, PassThrough, Return, Throttle};
use crate::arch;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::spin::pacing::{MAX_SHORT_TIMEOUT, polling_pause};
use crate::spin::state::SyscallLoop;
use crate::state::Supervisor;
use crate::time::Nanoseconds;
use crate::wait::{Channel, WaitReason};

/// So many syscalls in a row may be futile without a pause, as when a server closes many connections.
const FREE_FAILURES: u64 = 1_000;
/// The pauses of `clock.rs` take about 0.2 s until there are so many. Shorter busy-waits stay precise.
const SHORT_PAUSES: u64 = 192;
/// The paths of so many lookups in a row are not compared, which costs a read of the program's memory.
const FREE_LOOKUPS: u64 = 100;
/// These may be part of any loop. `idling.rs` paces the loops that only read the clock.
pub const IDLE_SYSCALLS: [i64; 3] = [libc::SYS_futex, libc::SYS_clock_gettime, libc::SYS_gettimeofday];
/// These read files, unless the supervisor itself answers them.
const FILE_WORK: [i64; 4] = [arch::SYS_open, libc::SYS_openat, libc::SYS_read, libc::SYS_readv];

impl SyscallLoop {
    fn is_paced(&self) -> bool {
        self.failures > FREE_FAILURES || self.pauses > SHORT_PAUSES
    }
}

/// Returns whether a syscall on an IP socket has got anywhere, or `None` for other syscalls.
fn has_progressed(number: i64, result: i64) -> Option<bool> {
    use libc::{SYS_accept, SYS_accept4, SYS_connect, SYS_read, SYS_readv, SYS_recvfrom, SYS_recvmmsg, SYS_recvmsg};
    use libc::{SYS_sendmmsg, SYS_sendmsg, SYS_sendto, SYS_write, SYS_writev};
    const READS: [i64; 5] = [SYS_read, SYS_readv, SYS_recvfrom, SYS_recvmsg, SYS_recvmmsg];
    const WRITES: [i64; 5] = [SYS_write, SYS_writev, SYS_sendto, SYS_sendmsg, SYS_sendmmsg];
    match number {
        _ if [libc::EAGAIN, libc::EINPROGRESS].map(|errno| -i64::from(errno)).contains(&result) => None,
        _ if READS.contains(&number) || WRITES.contains(&number) => Some(result > 0),
        _ if [SYS_connect, SYS_accept, SYS_accept4].contains(&number) => Some(result >= 0),
        _ => None,
    }
}

impl Supervisor {
    /// Returns what becomes of a syscall, given the decision of its handler.
    pub fn pace_syscall_loop(&mut self, tid: Tid, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        if self.tasks.thread(tid).is_none() || IDLE_SYSCALLS.contains(&syscall.number()) {
            return action;
        }
        let action = self.pace_event_loop(tid, syscall, action);
        let repeats_lookup = self.repeats_lookup(tid, syscall);
        let (now, state) = (self.clock.now(), &mut self.tasks[tid].spin.syscall_loop);
        match &action {
            Return(_) | PassThrough | PassAs(..) if repeats_lookup => state.failures += 1,
            Return(result) => match has_progressed(syscall.number(), *result) {
                Some(false) => state.failures += 1,
                Some(true) => *state = SyscallLoop::default(),
                None => return action,
            },
            Block(WaitReason::Sleep, Some(deadline))
                if *deadline <= now && syscall.number() != libc::SYS_sched_yield =>
            {
                state.failures += 1;
            }
            Throttle { .. } => state.pauses += 1,
            // A thread that polls between two pieces of work with files is not waiting.
            _ if FILE_WORK.contains(&syscall.number()) => *state = SyscallLoop::default(),
            _ => return action,
        }
        if !state.is_paced() {
            return action;
        }
        let pause = polling_pause(now - *state.first_pause.get_or_insert(now));
        let until = self.clock.deadline_in(pause);
        match action {
            Return(result) | Throttle { result, .. } => Throttle { until, result },
            PassThrough => Execute(*syscall, Box::new(move |_, result| Ok(Throttle { until, result }))),
            PassAs(rewritten, after) => Execute(
                rewritten,
                Box::new(move |supervisor, result| {
                    after(supervisor, result);
                    Ok(Throttle { until, result })
                }),
            ),
            _ => Throttle { until, result: 0 },
        }
    }

    fn pace_event_loop(&mut self, tid: Tid, syscall: &Registers, action: SyscallAction) -> SyscallAction {
        let is_epoll = [arch::SYS_epoll_wait, libc::SYS_epoll_pwait].contains(&syscall.number());
        let is_event_loop = is_epoll && !self.tasks.process_of(tid).is_go;
        let thread = &mut self.tasks[tid];
        match action {
            // How often a wait is retried depends on the kernel.
            Block(..) if thread.interrupted.is_some() => action,
            Block(reason, deadline) if is_event_loop => {
                Block(reason, thread.spin.event_loop.pace(self.clock.now(), deadline))
            }
            _ => {
                thread.spin.event_loop.end_polling(self.clock.now());
                action
            }
        }
    }

    /// Returns whether a syscall asks about the same path as the ones before it.
    fn repeats_lookup(&mut self, tid: Tid, syscall: &Registers) -> bool {
        let address = match syscall.number() {
            arch::SYS_access | arch::SYS_stat | arch::SYS_lstat => syscall.args()[0],
            libc::SYS_faccessat | libc::SYS_faccessat2 | libc::SYS_newfstatat | libc::SYS_statx => syscall.args()[1],
            _ => {
                self.tasks[tid].spin.syscall_loop.lookups = 0;
                return false;
            }
        };
        self.tasks[tid].spin.syscall_loop.lookups += 1;
        if self.tasks[tid].spin.syscall_loop.lookups <= FREE_LOOKUPS {
            return false;
        }
        let path = self.memory(tid).read_string(address, libc::PATH_MAX as usize).ok();
        let state = &mut self.tasks[tid].spin.syscall_loop;
        let is_repeated = path.is_some() && state.last_path == path;
        if !is_repeated {
            *state = SyscallLoop { lookups: state.lookups, last_path: path, ..SyscallLoop::default() };
        }
        is_repeated
    }

    /// Notes that a thread blocks. That ends its loop, unless it waits for the GIL or for the next refusal.
    pub fn note_block_in_loop(&mut self, tid: Tid, number: i64, reason: &WaitReason, deadline: Option<Nanoseconds>) {
        let is_short = deadline.is_some_and(|deadline| deadline <= self.clock.now() + MAX_SHORT_TIMEOUT);
        let is_part_of_loop = match reason {
            WaitReason::Throttled { .. } => true,
            WaitReason::Futex { .. } => is_short,
            _ => number == libc::SYS_connect,
        };
        if !is_part_of_loop {
            self.tasks[tid].spin.syscall_loop = SyscallLoop::default();
        }
    }

    /// Ends the long pauses after the turn of a thread, unless that only spins too.
    pub fn wake_syscall_loops_after(&mut self, tid: Tid) {
        let thread = self.tasks.thread(tid);
        if thread.is_none_or(|thread| !thread.spin.syscall_loop.is_paced() && thread.spin.idle.is_none()) {
            self.wake_syscall_loops();
        }
    }

    pub fn wake_syscall_loops(&mut self) {
        for tid in self.tasks.blocked_on(&Channel::Pause) {
            if self.tasks[tid].spin.syscall_loop.is_paced() {
                self.time_out(tid);
            }
        }
    }
}
