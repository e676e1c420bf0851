//! Signals: the syscalls that send them, the waits that they interrupt, and their delivery.
//!
//! The kernel queues and delivers all signals. But a thread that is blocked in the supervisor is in
//! a ptrace stop, and would not notice one. So the supervisor wakes it to restart its syscall, and
//! the kernel delivers the signal on the way. No signal reaches a process outside the node.

use std::io;
use std::mem::offset_of;

use nix::libc;
use nix::sys::{ptrace, signal};
use nix::unistd::getpgid;
use rustix::io::Errno;

use crate::abi::{Address, Iovec, NULL, Plain as _, Siginfo, SiginfoHead, Timespec, field_address};
use crate::action::SyscallAction::{AwaitExit, Block, PassThrough, Return};
use crate::action::{Handled, Resume, execute, on_success, rewrite};
use crate::arch::{self, RESTARTS_AFTER_SIGNAL_STOP};
use crate::arguments::{ClockNanosleepArgs, EpollWaitArgs, PpollArgs, SelectArgs, SigmaskArgs, Syscall};
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::memory::UserMemory;
use crate::process::{fdinfo_field, has_handler, is_blocked};
use crate::readiness::TemporaryMask;
use crate::registers::{AfterHandler, Registers, failure};
use crate::run_queue::STOP_COST;
use crate::state::Supervisor;
use crate::syscalls::futex::release_robust_futexes_of;
use crate::syscalls::poll::update_select_timeout;
use crate::syscalls::timers::{announce_expired_timers, take_timer_signal};
use crate::syscalls::transfer::check_read_args;
use crate::tasks::Tasks;
use crate::tracing::{Signal, blocked_signals};
use crate::wait::{Channel, Stop, Wait, WaitReason};

/// The values of `si_code` for which the kernel sets `si_pid`. For `SIGCHLD` it always does, and
/// with `sigqueue` the program sets it.
const CODES_WITH_PID: [i32; 3] = [libc::SI_USER, libc::SI_TKILL, libc::SI_MESGQ];

/// The syscalls that fail with `EINTR` after a handler has run, even with `SA_RESTART`.
const NEVER_RESTARTED: [i64; 14] = [
    libc::SYS_rt_sigsuspend,
    libc::SYS_io_getevents,
    libc::SYS_semop,
    libc::SYS_semtimedop,
    libc::SYS_msgsnd,
    libc::SYS_msgrcv,
    arch::SYS_pause,
    arch::SYS_poll,
    libc::SYS_ppoll,
    arch::SYS_select,
    libc::SYS_pselect6,
    arch::SYS_epoll_wait,
    libc::SYS_epoll_pwait,
    libc::SYS_rt_sigtimedwait,
];

pub fn rt_sigqueueinfo(
    supervisor: &mut Supervisor,
    call: &Syscall,
    target: VirtualPid,
    signal: Signal,
    info: Address,
) -> Handled {
    supervisor.memory(call.tid).read::<Siginfo>(info)?;
    kill(supervisor, call, target, signal)
}

pub fn kill(supervisor: &mut Supervisor, call: &Syscall, target: VirtualPid, signal: Signal) -> Handled {
    let tid = call.tid;
    let tasks = &supervisor.tasks;
    let group = |pgid: Pid| (tasks.process_group(pgid), Pid::from_raw(-pgid.as_raw()));
    let (recipients, real_target) = match target {
        VirtualPid(0) => group(getpgid(Some(tasks[tid].pid)).map_err(|_| Errno::SRCH)?),
        VirtualPid(-1) => signal_all_but_first(supervisor, tid, signal)?,
        VirtualPid(id @ ..0) => group(tasks.real_group(VirtualPid(id.saturating_neg())).ok_or(Errno::SRCH)?),
        // Programs check that their parent is alive.
        VirtualPid::SUPERVISOR => {
            return if signal == Signal::NONE { Ok(Return(0)) } else { Err(Errno::PERM) };
        }
        // The id of any thread stands for its process.
        id => {
            let pid = tasks.real_tid(id).map(|tid| tasks[tid].pid).or_else(|| tasks.real_pid(id)).ok_or(Errno::SRCH)?;
            (vec![pid], pid)
        }
    };
    if !recipients.iter().any(|pid| tasks.is_alive(*pid)) {
        // Signalling a zombie succeeds.
        return if recipients.is_empty() { Err(Errno::SRCH) } else { Ok(Return(0)) };
    }
    let mut rewritten = call.with_pid(0, real_target);
    if let [pid] = recipients[..]
        && call.number() == libc::SYS_kill
        && let Some(thread) = supervisor.recipient_thread(pid, signal)
    {
        // The kernel would pick the running thread, since all others are stopped.
        rewritten = call.replaced_by(libc::SYS_tgkill, [0, 0, signal.0 as u64, 0, 0, 0]);
        rewritten = rewritten.with_pid(0, pid).with_pid(1, thread.as_pid());
    }
    send_signal(supervisor, tid, rewritten, &recipients, signal)
}

/// Emulates `kill(-1)`, which in the kernel would reach all processes of the user. Returns the
/// node's other processes, and the first of them, which is left for the program's syscall to signal.
fn signal_all_but_first(supervisor: &Supervisor, tid: Tid, signal: Signal) -> Result<(Vec<Pid>, Pid), Errno> {
    let mut others = supervisor.tasks.live_processes();
    others.retain(|pid| *pid != supervisor.tasks[tid].pid);
    let first = *others.first().ok_or(Errno::SRCH)?;
    let standard = signal::Signal::try_from(signal.0).ok();
    if standard.is_none() && signal != Signal::NONE {
        // The supervisor cannot send real-time signals.
        return Err(Errno::PERM);
    }
    for pid in &others[1..] {
        // This fails only if the process is exiting.
        let _ = signal::kill(*pid, standard);
    }
    Ok((others, first))
}

pub fn rt_tgsigqueueinfo(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _process: VirtualPid,
    thread: VirtualPid,
    signal: Signal,
    info: Address,
) -> Handled {
    supervisor.memory(call.tid).read::<Siginfo>(info)?;
    tkill(supervisor, call, thread, signal)
}

pub fn tgkill(
    supervisor: &mut Supervisor,
    call: &Syscall,
    _process: VirtualPid,
    thread: VirtualPid,
    signal: Signal,
) -> Handled {
    tkill(supervisor, call, thread, signal)
}

/// Also serves `tgkill` and `rt_tgsigqueueinfo`, which name the process before the thread.
pub fn tkill(supervisor: &mut Supervisor, call: &Syscall, thread: VirtualPid, signal: Signal) -> Handled {
    let tid_index = if call.number() == libc::SYS_tkill { 0 } else { 1 };
    let target = supervisor.tasks.real_tid(thread).ok_or(Errno::SRCH)?;
    let pid = supervisor.tasks[target].pid;
    let rewritten = call.with_pid(0, pid).with_pid(tid_index, target.as_pid());
    let sender = supervisor.tasks[call.tid].pid;
    supervisor.note_provoked_crashes(sender, &[pid], signal);
    if signal == Signal::SIGKILL && pid != sender {
        release_robust_futexes_of(supervisor, pid);
        return send_and_await_killed(rewritten, vec![pid]);
    }
    if signal != Signal::NONE {
        if !temporary_sigmask(supervisor, target).is_some_and(|mask| signal.is_in(mask)) {
            supervisor.interrupt(target);
        }
        supervisor.tasks.waiters.notify(&Channel::Signals(pid));
        supervisor.end_group_stop(pid, signal);
    }
    rewrite(rewritten)
}

fn send_and_await_killed(kill: Registers, killed: Vec<Pid>) -> Handled {
    execute(kill, |_, result| Ok(if result < 0 { PassThrough } else { AwaitExit(killed) }))
}

/// For timers, faults and `SIGIO`, another member of the union is in the place of `si_pid`.
fn has_real_pid(signal: i32, code: i32) -> bool {
    CODES_WITH_PID.contains(&code) || signal == libc::SIGCHLD
}

pub fn pidfd_send_signal(
    supervisor: &mut Supervisor,
    call: &Syscall,
    fd: Fd,
    signal: Signal,
    info: Address,
) -> Handled {
    supervisor.memory(call.tid).read_optional::<Siginfo>(info)?;
    let pid = fdinfo_field(call.tid.as_pid(), fd, "Pid:").and_then(|pid| pid.parse().ok()).ok_or(Errno::BADF)?;
    let pid = Some(Pid::from_raw(pid)).filter(|pid| supervisor.tasks.process(*pid).is_some()).ok_or(Errno::SRCH)?;
    send_signal(supervisor, call.tid, call.registers, &[pid], signal)
}

/// `signalfd` and `signalfd4`.
pub fn signalfd(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    supervisor.note_signalfd(call.tid);
    Ok(PassThrough)
}

/// Notes `SA_RESTART`, which `/proc` does not show.
pub fn sigaction(
    supervisor: &mut Supervisor,
    call: &Syscall,
    signal: i32,
    action: Address,
    _old_action: Address,
    mask_bytes: u64,
) -> Handled {
    if (1..=64).contains(&signal)
        && mask_bytes == 8
        && let Ok(Some([_handler, flags, _restorer, _mask])) =
            supervisor.memory(call.tid).read_optional::<[u64; 4]>(action)
    {
        let signals = &mut supervisor.tasks.process_of_mut(call.tid).restarting_signals;
        let bit = 1 << (signal - 1);
        *signals = if flags & libc::SA_RESTART as u64 == 0 { *signals & !bit } else { *signals | bit };
    }
    Ok(PassThrough)
}

pub fn sigsuspend(supervisor: &mut Supervisor, call: &Syscall, mask: Address) -> Handled {
    supervisor.memory(call.tid).read::<u64>(mask)?;
    let mask = check_temporary_sigmask(supervisor.memory(call.tid), call)?;
    mask.and_then(|mask| mask.interruption(call.tid, call)).unwrap_or(Ok(Block(WaitReason::Sleep, None)))
}

/// Returns the address of the signal mask that a syscall sets while it waits, or null, and its size.
fn sigmask_argument(memory: UserMemory<'_>, syscall: &Registers) -> Result<SigmaskArgs, Errno> {
    Ok(match syscall.number() {
        libc::SYS_rt_sigsuspend => syscall.decode(),
        libc::SYS_ppoll => syscall.decode::<PpollArgs>().sigmask,
        libc::SYS_epoll_pwait => syscall.decode::<EpollWaitArgs>().sigmask,
        libc::SYS_pselect6 => {
            let SelectArgs { sigmask, .. } = syscall.decode();
            let [address, size] = memory.read_optional::<[u64; 2]>(sigmask)?.unwrap_or_default();
            SigmaskArgs { address, size }
        }
        _ => SigmaskArgs { address: NULL, size: 0 },
    })
}

impl Supervisor {
    /// Wakes the thread that will handle a signal to a process.
    pub fn interrupt_process(&mut self, pid: Pid, signal: Signal) {
        if let Some(tid) = self.recipient_thread(pid, signal) {
            self.interrupt(tid);
        }
        self.tasks.waiters.notify(&Channel::Signals(pid));
    }

    /// Lets the parent of a process notice the `SIGCHLD` that the kernel has sent it.
    pub fn notify_parent(&mut self, child: Pid) {
        if let Some(parent) = self.tasks[child].parent {
            self.interrupt_process(parent, Signal::SIGCHLD);
        }
    }

    /// Wakes a thread, if it is blocked, so that the kernel can deliver a pending signal.
    pub fn interrupt(&mut self, tid: Tid) {
        let Some(wait) = self.tasks.wait(tid) else { return };
        match wait.reason {
            // These are uninterruptible.
            WaitReason::Vfork { .. }
            | WaitReason::GroupStop
            | WaitReason::Disk { .. }
            | WaitReason::Cost { .. }
            | WaitReason::Stall => {}
            WaitReason::Throttled { result, .. } => self.wake(tid, result),
            WaitReason::Linger(_) | WaitReason::Spinning { .. } => self.wake(tid, 0),
            _ => self.restart(tid),
        }
    }

    /// Returns the oldest thread of a process that does not block a signal.
    pub fn recipient_thread(&self, pid: Pid, signal: Signal) -> Option<Tid> {
        let sigmask = |tid: Tid| temporary_sigmask(self, tid).unwrap_or_else(|| blocked_signals(tid));
        self.tasks.threads_of(pid).into_iter().find(|tid| !signal.is_in(sigmask(*tid)))
    }

    /// Resumes the stopped threads of a process, if `signal` is `SIGCONT`.
    pub fn end_group_stop(&mut self, pid: Pid, signal: Signal) {
        if signal == Signal::SIGCONT {
            let mut stopped = self.tasks.threads_of(pid);
            stopped.retain(|tid| is_in_group_stop(&self.tasks, *tid));
            for tid in stopped {
                self.make_runnable(tid, Resume::Continue);
            }
        }
    }

    /// Handles a signal-delivery-stop or a group-stop.
    pub fn on_signal(&mut self, tid: Tid, signal: Signal) -> io::Result<Option<Resume>> {
        self.count_stop(tid, STOP_COST);
        // Only a group-stop has no `siginfo`: see ptrace(2).
        if signal.may_stop_process() && ptrace::getsiginfo(tid.as_pid()).is_err() {
            return on_group_stop(self, tid).map(|()| None);
        }
        if signal == Signal::SIGCONT {
            let pid = self.tasks[tid].pid;
            self.notify_parent(pid);
            // `SIGCONT` discards a pending `SIGSTOP`, which may have stood for a timer.
            announce_expired_timers(&self.tasks, pid);
        }
        let timer_signal = if signal == Signal::SIGSTOP { take_timer_signal(self, tid)? } else { None };
        let signal = timer_signal.unwrap_or(signal);
        mark_syscall_interrupted(self, tid, signal)?;
        self.save_stacks_if_fatal(tid, signal);
        Ok(Some(match signal {
            Signal::SIGBUS | Signal::SIGFPE | Signal::SIGILL | Signal::SIGTRAP | Signal::SIGSEGV => {
                Resume::WithSignal(signal)
            }
            _ => Resume::IntoHandler(signal),
        }))
    }

    /// Handles the single step after a signal was delivered. If that has entered a handler,
    /// translates the pid in the handler's `siginfo`.
    pub fn on_handler_entry(&mut self, tid: Tid, signal: Signal) -> io::Result<()> {
        let Some(info) = Registers::of(tid)?.siginfo_of_handler(tid, signal) else { return Ok(()) };
        // The kernel has ended the interrupted syscall, or will restart it with a new timeout.
        self.tasks[tid].interrupted = None;
        // Without `SA_SIGINFO` the kernel leaves the struct uninitialized.
        if self.memory(tid).read::<SiginfoHead>(info).is_ok_and(|info| info.si_signo == signal.0) {
            // Without a syscall to fail, a fault has no one to go to. It must not end the supervisor.
            let _ = self.translate_siginfo(tid, info);
        }
        Ok(())
    }

    /// Removes what is real from a whole `siginfo`: the sender's pid, and the CPU times of a child.
    pub fn translate_siginfo(&self, tid: Tid, address: Address) -> Result<(), Errno> {
        self.translate_si_pid(tid, address)?;
        match self.memory(tid).read(address)? {
            libc::SIGCHLD => self.memory(tid).write(field_address!(address, Siginfo, rest), &[0_u64; 2]),
            _ => Ok(()),
        }
    }

    /// Replaces the real pid in a `siginfo` by the virtual one. Returns the real one.
    pub fn translate_si_pid(&self, tid: Tid, address: Address) -> Result<Pid, Errno> {
        let memory = self.memory(tid);
        let info: SiginfoHead = memory.read(address)?;
        let sender = Pid::from_raw(info.si_pid);
        if has_real_pid(info.si_signo, info.si_code) {
            memory.write(field_address!(address, SiginfoHead, si_pid), &self.tasks.virtual_pid(sender).0)?;
            self.translate_user_at(tid, field_address!(address, Siginfo, si_uid), usize::from(info.si_pid != 0))?;
        }
        Ok(sender)
    }
}

/// Lets the kernel execute `rewritten`, which signals `recipients`, and prepares them for it.
fn send_signal(
    supervisor: &mut Supervisor,
    sender: Tid,
    rewritten: Registers,
    recipients: &[Pid],
    signal: Signal,
) -> Handled {
    let sender = supervisor.tasks[sender].pid;
    supervisor.note_termination_request(sender, recipients, signal);
    supervisor.note_provoked_crashes(sender, recipients, signal);
    let killed: Vec<_> = recipients.iter().copied().filter(|pid| signal == Signal::SIGKILL && *pid != sender).collect();
    for pid in &killed {
        release_robust_futexes_of(supervisor, *pid);
    }
    if killed.is_empty() && signal != Signal::NONE {
        for pid in recipients {
            supervisor.interrupt_process(*pid, signal);
        }
        for pid in recipients {
            supervisor.end_group_stop(*pid, signal);
        }
    }
    send_and_await_killed(rewritten, killed)
}

/// Returns the signal mask that is an argument of the syscall in which a thread is blocked.
fn temporary_sigmask(supervisor: &Supervisor, tid: Tid) -> Option<u64> {
    sigmask_of(supervisor.memory(tid), &supervisor.tasks.wait(tid)?.syscall)
}

fn sigmask_of(memory: UserMemory<'_>, syscall: &Registers) -> Option<u64> {
    let SigmaskArgs { address, .. } = sigmask_argument(memory, syscall).ok()?;
    memory.read_optional(address).ok()?
}

/// Checks the signal mask that a syscall sets while it waits, and returns it if there is one.
pub fn check_temporary_sigmask(memory: UserMemory<'_>, syscall: &Registers) -> Result<Option<TemporaryMask>, Errno> {
    let SigmaskArgs { address, size } = sigmask_argument(memory, syscall)?;
    if address != NULL && size != size_of::<u64>() as u64 {
        return Err(Errno::INVAL);
    }
    Ok(memory.read_optional(address)?.map(|blocked| TemporaryMask { address, blocked }))
}

/// Lets the read of a signalfd proceed, and translates the pids in its `signalfd_siginfo`s.
pub fn read_signalfd(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    const INFO_BYTES: usize = size_of::<libc::signalfd_siginfo>();
    let buffers = check_read_args(supervisor.memory(tid), syscall)?.buffers;
    on_success(*syscall, move |supervisor, length| {
        let filled: Vec<_> =
            buffers.iter().map(|it| Iovec { iov_len: it.iov_len.min(length.cast_unsigned()), ..*it }).collect();
        let mut bytes = supervisor.memory(tid).gather(&filled)?;
        bytes.truncate(length as usize);
        for info in bytes.chunks_exact_mut(INFO_BYTES) {
            let [signal, _, code, pid] = <[i32; 4]>::decode(info);
            let pid = if has_real_pid(signal, code) { supervisor.tasks.virtual_pid(Pid::from_raw(pid)).0 } else { pid };
            if let Some([id, _]) = supervisor.emulated_owner(tid)
                && pid != 0
            {
                info[offset_of!(libc::signalfd_siginfo, ssi_uid)..][..size_of::<u32>()]
                    .copy_from_slice(&id.to_le_bytes());
            }
            info[offset_of!(libc::signalfd_siginfo, ssi_pid)..][..size_of::<i32>()].copy_from_slice(&pid.to_le_bytes());
            // The real CPU times of a child.
            info[offset_of!(libc::signalfd_siginfo, ssi_utime)..offset_of!(libc::signalfd_siginfo, ssi_addr)].fill(0);
        }
        supervisor.memory(tid).scatter(&buffers, &bytes);
        Ok(length)
    })
}

/// Blocks a thread that has entered a group-stop, and makes its siblings follow.
fn on_group_stop(supervisor: &mut Supervisor, tid: Tid) -> io::Result<()> {
    // The thread may be about to restart a syscall, and has to remember its deadline.
    let interrupted = supervisor.tasks[tid].interrupted.take();
    supervisor.block(tid, Registers::of(tid)?, Stop::SyscallExit, WaitReason::GroupStop, None);
    supervisor.tasks[tid].interrupted = interrupted;
    let pid = supervisor.tasks[tid].pid;
    let mut others = supervisor.tasks.threads_of(pid);
    others.retain(|tid| !is_in_group_stop(&supervisor.tasks, *tid));
    // The kernel notifies the parent when the last thread has stopped.
    if others.is_empty() {
        supervisor.notify_parent(pid);
    }
    for tid in others {
        supervisor.interrupt(tid);
    }
    Ok(())
}

fn is_in_group_stop(tasks: &Tasks, tid: Tid) -> bool {
    matches!(tasks.wait(tid), Some(Wait { reason: WaitReason::GroupStop, .. }))
}

/// If a thread was about to restart a syscall, makes it look interrupted inside that. The kernel
/// then chooses between `EINTR` and a restart, as it would without the supervisor.
fn mark_syscall_interrupted(supervisor: &mut Supervisor, tid: Tid, signal: Signal) -> io::Result<()> {
    let Some(wait) = supervisor.tasks[tid].interrupted.take() else { return Ok(()) };
    let registers = Registers::of(tid)?;
    if !registers.has_same_pc_and_sp(&wait.syscall.rewound()) {
        // If the kernel has interrupted the syscall itself, it may restart it.
        supervisor.tasks[tid].interrupted = registers.was_interrupted().then_some(wait);
        return Ok(());
    }
    if sigmask_of(supervisor.memory(tid), &wait.syscall).is_some_and(|mask| signal.is_in(mask)) {
        // Another signal has woken the thread. This one must not end its syscall.
        supervisor.tasks[tid].interrupted = Some(wait);
        return Ok(());
    }
    if wait.transferred > 0 {
        // Only a handler ends a transfer early.
        if has_handler(supervisor.tasks[tid].pid, signal) {
            return Ok(wait.syscall.returning(wait.transferred.cast_signed()).store(tid)?);
        }
        supervisor.tasks[tid].interrupted = Some(wait);
        return Ok(());
    }
    update_select_timeout(supervisor, tid, &wait.syscall, wait.deadline);
    // Without a handler the signal would not have ended the sleep.
    if let Err(errno) = write_remaining_sleep(supervisor, tid, &wait)
        && has_handler(supervisor.tasks[tid].pid, signal)
    {
        return Ok(wait.syscall.returning(failure(errno)).store(tid)?);
    }
    let may_restart = wait.deadline.is_none() && !NEVER_RESTARTED.contains(&wait.syscall.number());
    let after_handler = if may_restart { AfterHandler::MayRestart } else { AfterHandler::Fails };
    interrupted_by(&supervisor.tasks, tid, wait.syscall, signal, after_handler).store(tid)?;
    supervisor.tasks[tid].interrupted = Some(wait);
    Ok(())
}

/// Returns the registers with which a syscall ends or is restarted as Linux would have it.
fn interrupted_by(
    tasks: &Tasks,
    tid: Tid,
    syscall: Registers,
    signal: Signal,
    after_handler: AfterHandler,
) -> Registers {
    if RESTARTS_AFTER_SIGNAL_STOP {
        return syscall.interrupted(after_handler);
    }
    let pid = tasks[tid].pid;
    let is_restarted = matches!(after_handler, AfterHandler::MayRestart) && signal.is_in(tasks[pid].restarting_signals);
    if is_restarted || !has_handler(pid, signal) || is_blocked(tid, signal) {
        syscall.rewound()
    } else {
        syscall.returning(failure(Errno::INTR))
    }
}

/// Writes the `rem` argument of an interrupted relative sleep.
fn write_remaining_sleep(supervisor: &Supervisor, tid: Tid, wait: &Wait) -> Result<(), Errno> {
    let address = match wait.syscall.number() {
        libc::SYS_nanosleep => {
            let (_duration, remaining): (Address, Address) = wait.syscall.decode();
            remaining
        }
        libc::SYS_clock_nanosleep => {
            let ClockNanosleepArgs { flags, remaining, .. } = wait.syscall.decode();
            if flags & libc::TIMER_ABSTIME == 0 { remaining } else { NULL }
        }
        _ => NULL,
    };
    let Some(deadline) = wait.deadline else { return Ok(()) };
    supervisor.memory(tid).write_optional(address, &Timespec::from_nanoseconds(supervisor.clock.until(deadline)))
}
