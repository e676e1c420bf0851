//! Timeouts, and the blocking syscalls that only the kernel can decide: waits for children, signals and
//! file locks.
//!
//! The kernel executes a form of the syscall that does not block. If that finds nothing, the thread
//! blocks in the supervisor, and repeats the attempt whenever its channel is notified.

use nix::libc;
use nix::sys::signal::kill;
use rustix::io::Errno;

use crate::abi::{Address, NULL, Plain as _, Rusage, SiginfoHead, Timeval};
use crate::action::SyscallAction::{self, Block, PassThrough, Return, Throttle};
use crate::action::{Handled, execute};
use crate::arch;
use crate::descriptors::FileKind;
use crate::ids::{Pid, Tid, VirtualPid};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::time::Nanoseconds;
use crate::wait::{Channel, Wait, WaitReason};

const WNOHANG: u64 = libc::WNOHANG as u64;

/// `rt_sigtimedwait`, on which `sigwait` and `sigwaitinfo` are built.
pub fn sigtimedwait(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, info, timeout, ..] = syscall.args();
    let (deadline, channel) = (supervisor.read_deadline(tid, timeout)?, Channel::Signals(supervisor.tasks[tid].pid));
    execute(syscall.with_arg(2, supervisor.zero_timeout(tid)), move |supervisor, result| match result {
        _ if result == failure(Errno::AGAIN) => {
            Ok(supervisor.wait_or_poll(|_| WaitReason::on(channel), deadline, result))
        }
        0.. if info != NULL => supervisor.translate_siginfo(tid, info).map(|()| PassThrough),
        _ => Ok(PassThrough),
    })
}

pub fn flock(_: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    const LOCK_NB: u64 = libc::LOCK_NB as u64;
    let operation = syscall.args()[1];
    let waits = (operation & LOCK_NB == 0).then_some(Errno::AGAIN);
    attempt(syscall.with_arg(1, operation | LOCK_NB), Channel::FileSystem, waits, None)
}

/// Lets the kernel execute `nonblocking`. With the error `would_block` the thread waits on `channel`.
/// Success may be what other threads wait for there.
pub fn attempt(
    nonblocking: Registers,
    channel: Channel,
    would_block: Option<Errno>,
    deadline: Option<Nanoseconds>,
) -> Handled {
    execute(nonblocking, move |supervisor, result| {
        if would_block.is_some_and(|errno| result == failure(errno)) {
            return Ok(supervisor.wait_or_poll(|_| WaitReason::on(channel), deadline, result));
        }
        supervisor.tasks.waiters.notify(&channel);
        Ok(PassThrough)
    })
}

pub fn wait4(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [pid, _, options, rusage, ..] = syscall.args();
    let translated = match VirtualPid::from_arg(pid) {
        VirtualPid(-1 | 0) => *syscall,
        id => syscall.with_pid(0, supervisor.tasks.real_pid_or_group(id).ok_or(Errno::CHILD)?),
    };
    execute(translated.with_arg(2, options | WNOHANG).with_arg(3, NULL), move |supervisor, result| match result {
        0 => Ok(supervisor.wait_for_child(tid, options)),
        1.. => {
            let child = Pid::from_raw(result as i32);
            supervisor.account_child(tid, child, options, rusage)?;
            Ok(Return(supervisor.tasks.virtual_pid(child).into()))
        }
        _ => Ok(supervisor.after_failed_wait(tid)),
    })
}

pub fn waitid(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [idtype, id, infop, options, rusage, _] = syscall.args();
    let real = match (idtype as u32, VirtualPid::from_arg(id)) {
        (libc::P_PID, id @ VirtualPid(1..)) => Some(supervisor.tasks.real_pid(id).ok_or(Errno::CHILD)?),
        (libc::P_PGID, id @ VirtualPid(1..)) => Some(supervisor.tasks.real_group(id).ok_or(Errno::CHILD)?),
        _ => None,
    };
    // Only the `siginfo` tells whether a child was found.
    let info = if infop == NULL { supervisor.write_scratch(tid, &[]) } else { infop };
    let nonblocking = real.map_or(*syscall, |real| syscall.with_pid(1, real)).with_arg(2, info);
    execute(nonblocking.with_arg(3, options | WNOHANG).with_arg(4, NULL), move |supervisor, result| {
        if result < 0 {
            return Ok(supervisor.after_failed_wait(tid));
        }
        if supervisor.memory(tid).read::<SiginfoHead>(info)?.si_pid == 0 {
            return Ok(supervisor.wait_for_child(tid, options));
        }
        let child = supervisor.translate_si_pid(tid, info)?;
        supervisor.account_child(tid, child, options, rusage).map(|()| PassThrough)
    })
}

impl Supervisor {
    /// Decides about a syscall that has found nothing. With a zero timeout it returns `result`, after a
    /// pause if the thread is busy-waiting.
    pub fn wait_or_poll(
        &mut self,
        reason: impl FnOnce(&Self) -> WaitReason,
        deadline: Option<Nanoseconds>,
        result: i64,
    ) -> SyscallAction {
        if !self.clock.has_passed(deadline) {
            return Block(reason(self), deadline);
        }
        self.clock.count_empty_polls(1).map_or(Return(result), |until| Throttle { until, result })
    }

    /// Wakes a thread whose deadline has come.
    pub fn time_out(&mut self, tid: Tid) {
        let Some(Wait { syscall, reason, transferred, .. }) = self.tasks.wait(tid).cloned() else { return };
        for request in std::mem::take(&mut self.tasks[tid].delayed_aio) {
            self.complete_aio(tid, request);
        }
        let result = match (reason, syscall.number()) {
            (WaitReason::Throttled { result, .. } | WaitReason::Disk { result }, _) => Ok(result),
            _ if transferred > 0 => Ok(transferred.cast_signed()),
            (WaitReason::Sleep | WaitReason::Linger(_) | WaitReason::Spinning { .. } | WaitReason::Stall, _) => Ok(0),
            (WaitReason::Event(watch), libc::SYS_connect) if !watch.files.is_empty() => Err(Errno::INPROGRESS),
            (_, arch::SYS_poll | libc::SYS_ppoll | arch::SYS_epoll_wait | libc::SYS_epoll_pwait) => Ok(0),
            (_, arch::SYS_select | libc::SYS_pselect6) => self.time_out_select(tid, &syscall),
            (_, libc::SYS_io_getevents) => self.take_aio_events(tid, &syscall),
            (_, libc::SYS_futex | libc::SYS_mq_timedsend | libc::SYS_mq_timedreceive) => Err(Errno::TIMEDOUT),
            (WaitReason::Event(watch), _) if watch.files.iter().any(|file| matches!(file.kind, FileKind::Device)) => {
                Ok(0)
            }
            _ => Err(Errno::AGAIN),
        };
        self.wake(tid, result.unwrap_or_else(failure));
    }

    fn wait_for_child(&mut self, tid: Tid, options: u64) -> SyscallAction {
        let (deadline, pid) = ((options & WNOHANG != 0).then_some(self.clock.now()), self.tasks[tid].pid);
        self.wait_or_poll(|_| WaitReason::on(Channel::Signals(pid)), deadline, 0)
    }

    /// Reaps a child that a wait has reported, and reports its CPU time.
    fn account_child(&mut self, tid: Tid, child: Pid, options: u64, rusage: Address) -> Result<(), Errno> {
        let cpu_time = self.tasks.process(child).map_or(0, |child| child.cpu_time + child.children_cpu_time);
        if options & libc::WNOWAIT as u64 == 0 && self.tasks.reap(child).is_some() {
            self.tasks.process_of_mut(tid).children_cpu_time += cpu_time;
        }
        let usage = Rusage { ru_utime: Timeval::from_nanoseconds(cpu_time), ..Rusage::zeroed() };
        self.memory(tid).write_optional(rusage, &usage)
    }

    /// A wait that fails with `EFAULT` has reaped a child without saying which: find it.
    fn after_failed_wait(&mut self, tid: Tid) -> SyscallAction {
        let parent = Some(self.tasks[tid].pid);
        for zombie in self.tasks.processes_where(|process| process.parent == parent && process.is_zombie) {
            if kill(zombie, None) == Err(nix::Error::ESRCH) {
                self.tasks.reap(zombie);
            }
        }
        PassThrough
    }
}
