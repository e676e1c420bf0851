//! Timeouts, and the blocking syscalls that only the kernel can decide: waits for children, signals and
//! file locks.
//!
//! The kernel executes a form of the syscall that does not block. If that finds nothing, the thread
//! blocks in the supervisor, and repeats the attempt whenever its channel is notified.

use nix::libc;
use nix::sys::signal::kill;
use rustix::io::Errno;

use crate::abi::{Address, NULL, Plain as _, Rusage, SiginfoHead, Timeval};
use crate::action::SyscallAction::{self, Block, PassThrough, Return};
use crate::action::{Handled, execute};
use crate::arch;
use crate::arguments::Syscall;
use crate::descriptors::FileKind;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::own_files::state::PathUse;
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::syscalls::aio::{complete_aio, take_aio_events};
use crate::syscalls::poll::time_out_select;
use crate::tasks::Tasks;
use crate::time::Nanoseconds;
use crate::wait::{Channel, Wait, WaitReason};

const WNOHANG: u64 = libc::WNOHANG as u64;

/// `rt_sigtimedwait`, on which `sigwait` and `sigwaitinfo` are built.
pub fn sigtimedwait(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _set: Address,
    info: Address,
    timeout: Address,
) -> Handled {
    let tid = call.tid;
    let deadline = supervisor.read_deadline(tid, timeout)?;
    let channel = Channel::Signals(supervisor.tasks[tid].pid);
    execute(call.with_arg(2, supervisor.zero_timeout(tid)), move |supervisor, result| match result {
        _ if result == failure(Errno::AGAIN) => {
            Ok(supervisor.wait_or_poll(|_| WaitReason::on(channel), deadline, result))
        }
        0.. if info != NULL => supervisor.translate_siginfo(tid, info).map(|()| PassThrough),
        _ => Ok(PassThrough),
    })
}

pub fn flock(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, operation: u64) -> Handled {
    const LOCK_NB: u64 = libc::LOCK_NB as u64;
    // A lock on an original would exclude the other nodes.
    supervisor.prepare_use_of_fd(call.tid, fd, PathUse::Pin)?;
    let waits = (operation & LOCK_NB == 0).then_some(Errno::AGAIN);
    attempt(call.with_arg(1, operation | LOCK_NB), Channel::FileSystem, waits, None)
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

pub fn wait4(
    supervisor: &mut Supervisor,
    call: &Syscall,
    pid: VirtualPid,
    _status: Address,
    options: u64,
    rusage: Address,
) -> Handled {
    let tid = call.tid;
    let translated = match pid {
        VirtualPid(-1 | 0) => call.registers,
        id => call.with_pid(0, supervisor.tasks.real_pid_or_group(id).ok_or(Errno::CHILD)?),
    };
    execute(translated.with_arg(2, options | WNOHANG).with_arg(3, NULL), move |supervisor, result| match result {
        0 => Ok(wait_for_child(supervisor, tid, options)),
        1.. => {
            let child = Pid::from_raw(result as i32);
            account_child(supervisor, tid, child, options, rusage)?;
            Ok(Return(supervisor.tasks.virtual_pid(child).into()))
        }
        _ => Ok(after_failed_wait(&mut supervisor.tasks, tid)),
    })
}

pub fn waitid(
    supervisor: &mut Supervisor,
    call: &Syscall,
    idtype: u32,
    id: VirtualPid,
    infop: Address,
    options: u64,
    rusage: Address,
) -> Handled {
    let tid = call.tid;
    let real = match (idtype, id) {
        (libc::P_PID, id @ VirtualPid(1..)) => Some(supervisor.tasks.real_pid(id).ok_or(Errno::CHILD)?),
        (libc::P_PGID, id @ VirtualPid(1..)) => Some(supervisor.tasks.real_group(id).ok_or(Errno::CHILD)?),
        _ => None,
    };
    // Only the `siginfo` tells whether a child was found.
    let info = if infop == NULL { supervisor.write_scratch(tid, &[]) } else { infop };
    let nonblocking = real.map_or(call.registers, |real| call.with_pid(1, real)).with_arg(2, info);
    execute(nonblocking.with_arg(3, options | WNOHANG).with_arg(4, NULL), move |supervisor, result| {
        if result < 0 {
            return Ok(after_failed_wait(&mut supervisor.tasks, tid));
        }
        if supervisor.memory(tid).read::<SiginfoHead>(info)?.si_pid == 0 {
            return Ok(wait_for_child(supervisor, tid, options));
        }
        let child = supervisor.translate_si_pid(tid, info)?;
        account_child(supervisor, tid, child, options, rusage).map(|()| PassThrough)
    })
}

impl Supervisor {
    /// Decides about a syscall that has found nothing. With a zero timeout it returns `result`.
    pub fn wait_or_poll(
        &self,
        reason: impl FnOnce(&Self) -> WaitReason,
        deadline: Option<Nanoseconds>,
        result: i64,
    ) -> SyscallAction {
        if self.clock.has_passed(deadline) { Return(result) } else { Block(reason(self), deadline) }
    }

    /// Wakes a thread whose deadline has come.
    pub fn time_out(&mut self, tid: Tid) {
        let Some(Wait { syscall, reason, transferred, .. }) = self.tasks.wait(tid).cloned() else { return };
        for request in std::mem::take(&mut self.tasks[tid].delayed_aio) {
            complete_aio(&mut self.tasks, tid, request);
        }
        let result = match (reason, syscall.number()) {
            (WaitReason::Throttled { result, .. } | WaitReason::Disk { result } | WaitReason::Cost { result }, _) => {
                Ok(result)
            }
            _ if transferred > 0 => Ok(transferred.cast_signed()),
            (WaitReason::Sleep | WaitReason::Linger(_) | WaitReason::Spinning { .. } | WaitReason::Stall, _) => Ok(0),
            // Linux looks at the fds once more, and so reports one that another thread has closed.
            (WaitReason::Event(watch), arch::SYS_poll | libc::SYS_ppoll | arch::SYS_select | libc::SYS_pselect6)
                if watch.files.iter().any(|file| self.tasks.process_of(tid).descriptors.get(file.fd).is_none()) =>
            {
                return self.restart(tid);
            }
            (WaitReason::Event(watch), libc::SYS_connect) if !watch.files.is_empty() => Err(Errno::INPROGRESS),
            (_, arch::SYS_poll | libc::SYS_ppoll | arch::SYS_epoll_wait | libc::SYS_epoll_pwait) => Ok(0),
            (_, arch::SYS_select | libc::SYS_pselect6) => time_out_select(self, tid, &syscall),
            (_, libc::SYS_io_getevents) => take_aio_events(self, tid, syscall.decode()),
            (_, libc::SYS_futex | libc::SYS_mq_timedsend | libc::SYS_mq_timedreceive) => Err(Errno::TIMEDOUT),
            (WaitReason::Event(watch), _) if watch.files.iter().any(|file| matches!(file.kind, FileKind::Device)) => {
                Ok(0)
            }
            _ => Err(Errno::AGAIN),
        };
        self.wake(tid, result.unwrap_or_else(failure));
    }
}

fn wait_for_child(supervisor: &mut Supervisor, tid: Tid, options: u64) -> SyscallAction {
    let deadline = (options & WNOHANG != 0).then_some(supervisor.clock.now());
    let pid = supervisor.tasks[tid].pid;
    supervisor.wait_or_poll(|_| WaitReason::on(Channel::Signals(pid)), deadline, 0)
}

/// Reaps a child that a wait has reported, and reports its CPU time.
fn account_child(
    supervisor: &mut Supervisor,
    tid: Tid,
    child: Pid,
    options: u64,
    rusage: Address,
) -> Result<(), Errno> {
    let cpu_time = supervisor.tasks.process(child).map_or(0, |child| child.cpu_time + child.children_cpu_time);
    if options & libc::WNOWAIT as u64 == 0 && supervisor.tasks.reap(child).is_some() {
        supervisor.tasks.process_of_mut(tid).children_cpu_time += cpu_time;
    }
    let usage = Rusage { ru_utime: Timeval::from_nanoseconds(cpu_time), ..Rusage::zeroed() };
    supervisor.memory(tid).write_optional(rusage, &usage)
}

/// A wait that fails with `EFAULT` has reaped a child without saying which: find it.
fn after_failed_wait(tasks: &mut Tasks, tid: Tid) -> SyscallAction {
    let parent = Some(tasks[tid].pid);
    for zombie in tasks.processes_where(|process| process.parent == parent && process.is_zombie) {
        if kill(zombie, None) == Err(nix::Error::ESRCH) {
            tasks.reap(zombie);
        }
    }
    PassThrough
}
