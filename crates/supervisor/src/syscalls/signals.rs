//! Signals: the syscalls that send them, the waits that they interrupt, and their delivery.
//!
//! The kernel queues and delivers all signals. But a thread that is blocked in the supervisor is in
//! a ptrace stop, and would not notice one. So the supervisor wakes it to restart its syscall, and
//! the kernel delivers the signal on the way. No signal reaches a process outside the node.

use std::io;

use nix::libc;
use nix::sys::{ptrace, signal};
use nix::unistd::getpgid;
use rustix::io::Errno;

use crate::abi::{Address, NULL, Siginfo, SiginfoHead, Timespec, field_address};
use crate::ids::{Pid, Tid, VirtualPid};
use crate::process::{fdinfo_field, has_handler};
use crate::registers::{AfterHandler, Registers, failure};
use crate::state::Supervisor;
use crate::thread::SyscallAction::{self, PassThrough, Return, Rewrite};
use crate::thread::{Handled, OnExit, Resume, Thread, Wait, WaitReason};
use crate::tracing::{Signal, blocked_signals};

/// The values of `si_code` for which the kernel sets `si_pid`. For `SIGCHLD` it always does, and
/// with `sigqueue` the program sets it.
const CODES_WITH_PID: [i32; 3] = [libc::SI_USER, libc::SI_TKILL, libc::SI_MESGQ];

// The requests, besides `F_SETOWN`, that choose who gets `SIGIO` for an fd.
pub const F_SETOWN_EX: u64 = 15;
pub const FIOSETOWN: u64 = 0x8901;
pub const SIOCSPGRP: u64 = 0x8902;

/// The syscalls that fail with `EINTR` after a handler has run, even with `SA_RESTART`.
const NEVER_RESTARTED: [i64; 8] = [
    libc::SYS_pause,
    libc::SYS_poll,
    libc::SYS_ppoll,
    libc::SYS_select,
    libc::SYS_pselect6,
    libc::SYS_epoll_wait,
    libc::SYS_epoll_pwait,
    libc::SYS_rt_sigtimedwait,
];

/// `kill` and `rt_sigqueueinfo`.
pub fn kill(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [target, number, info, ..] = syscall.args();
    if syscall.number() == libc::SYS_rt_sigqueueinfo {
        supervisor.memory(tid).read::<Siginfo>(info)?;
    }
    let (tasks, signal) = (&supervisor.tasks, Signal(number as i32));
    let group = |pgid: Pid| (tasks.process_group(pgid), Pid::from_raw(-pgid.as_raw()));
    let (recipients, real_target) = match VirtualPid::from_arg(target) {
        VirtualPid(0) => group(getpgid(Some(tasks[tid].pid)).map_err(|_| Errno::SRCH)?),
        VirtualPid(-1) => signal_all_but_first(supervisor, tid, signal)?,
        VirtualPid(id @ ..0) => group(tasks.real_pid(VirtualPid(id.saturating_neg())).ok_or(Errno::SRCH)?),
        pid => tasks.real_pid(pid).map(|pid| (vec![pid], pid)).ok_or(Errno::SRCH)?,
    };
    if !recipients.iter().any(|pid| tasks.is_alive(*pid)) {
        // Signalling a zombie succeeds.
        return if recipients.is_empty() { Err(Errno::SRCH) } else { Ok(Return(0)) };
    }
    let mut rewritten = syscall.with_pid(0, real_target);
    if let [pid] = recipients[..]
        && syscall.number() == libc::SYS_kill
        && let Some(thread) = supervisor.recipient_thread(pid, signal)
    {
        // The kernel would pick the running thread, since all others are stopped.
        rewritten = syscall.replaced_by(libc::SYS_tgkill, [0, 0, number, 0, 0, 0]);
        rewritten = rewritten.with_pid(0, pid).with_pid(1, thread.as_pid());
    }
    Ok(supervisor.send_signal(tid, rewritten, &recipients, signal))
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

/// `tgkill` and `rt_tgsigqueueinfo`, and `tkill`, which lacks their first argument.
pub fn tgkill(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let args = syscall.args();
    if syscall.number() == libc::SYS_rt_tgsigqueueinfo {
        supervisor.memory(tid).read::<Siginfo>(args[3])?;
    }
    let tid_index = usize::from(syscall.number() != libc::SYS_tkill);
    let target = supervisor.tasks.real_tid(VirtualPid::from_arg(args[tid_index])).ok_or(Errno::SRCH)?;
    let (pid, signal) = (supervisor.tasks[target].pid, Signal(args[tid_index + 1] as i32));
    let rewritten = syscall.with_pid(0, pid).with_pid(tid_index, target.as_pid());
    if signal == Signal::SIGKILL && pid != supervisor.tasks[tid].pid {
        supervisor.release_robust_futexes_of(pid);
        return Ok(Rewrite(rewritten, OnExit::AwaitExit(vec![pid])));
    }
    if signal != Signal::NONE {
        supervisor.interrupt(target);
        supervisor.end_group_stop(pid, signal);
    }
    Ok(Rewrite(rewritten, OnExit::RestoreArgs))
}

pub fn pidfd_send_signal(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, signal, info, ..] = syscall.args();
    supervisor.memory(tid).read_optional::<Siginfo>(info)?;
    let pid = fdinfo_field(tid.as_pid(), syscall.fd(), "Pid:").and_then(|pid| pid.parse().ok()).map(Pid::from_raw);
    let pid = pid.filter(|pid| supervisor.tasks.is_alive(*pid)).ok_or(Errno::SRCH)?;
    Ok(supervisor.send_signal(tid, *syscall, &[pid], Signal(signal as i32)))
}

/// `signalfd` and `signalfd4`.
pub fn signalfd(supervisor: &mut Supervisor, tid: Tid, _: &Registers) -> Handled {
    supervisor.tasks.process_of_mut(tid).has_signalfd = true;
    Ok(PassThrough)
}

/// Translates the pid of `F_SETOWN`. The requests that pass it in memory are not supported.
pub fn set_owner(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    let [_, request, owner, ..] = syscall.args();
    if syscall.number() != libc::SYS_fcntl || request != libc::F_SETOWN as u64 {
        return Err(Errno::INVAL);
    }
    match VirtualPid::from_arg(owner) {
        VirtualPid(0) => Ok(PassThrough),
        owner => {
            let owner = supervisor.tasks.real_pid_or_group(owner).ok_or(Errno::SRCH)?;
            Ok(Rewrite(syscall.with_pid(2, owner), OnExit::RestoreArgs))
        }
    }
}

impl Supervisor {
    /// Lets the kernel execute `rewritten`, which signals `recipients`, and prepares them for it.
    fn send_signal(&mut self, sender: Tid, rewritten: Registers, recipients: &[Pid], signal: Signal) -> SyscallAction {
        let sender = self.tasks[sender].pid;
        self.note_termination_request(sender, recipients, signal);
        let killed: Vec<_> =
            recipients.iter().copied().filter(|pid| signal == Signal::SIGKILL && *pid != sender).collect();
        killed.iter().for_each(|pid| self.release_robust_futexes_of(*pid));
        if killed.is_empty() && signal != Signal::NONE {
            recipients.iter().for_each(|pid| self.interrupt_process(*pid, signal));
            recipients.iter().for_each(|pid| self.end_group_stop(*pid, signal));
        }
        Rewrite(rewritten, OnExit::AwaitExit(killed))
    }

    /// Wakes the thread that will handle a signal to a process.
    pub fn interrupt_process(&mut self, pid: Pid, signal: Signal) {
        if let Some(tid) = self.recipient_thread(pid, signal) {
            self.interrupt(tid);
        }
    }

    /// Lets the parent of a process notice the `SIGCHLD` that the kernel has sent it.
    pub fn notify_parent(&mut self, child: Pid) {
        if let Some(parent) = self.tasks[child].parent {
            self.interrupt_process(parent, Signal::SIGCHLD);
        }
    }

    /// Wakes a thread, if it is blocked, so that the kernel can deliver a pending signal.
    pub fn interrupt(&mut self, tid: Tid) {
        let Some(wait) = self.tasks.thread(tid).and_then(Thread::wait).cloned() else { return };
        match wait.reason {
            // These are uninterruptible.
            WaitReason::Vfork { .. } | WaitReason::GroupStop => {}
            WaitReason::Throttled => self.wake(tid, wait.timeout_result),
            WaitReason::Writable { written: written @ 1.., .. } => self.wake(tid, written.cast_signed()),
            _ => self.restart(tid, wait),
        }
    }

    /// Returns the oldest thread of a process that does not block a signal.
    fn recipient_thread(&self, pid: Pid, signal: Signal) -> Option<Tid> {
        let sigmask = |tid: Tid| self.temporary_sigmask(tid).unwrap_or_else(|| blocked_signals(tid));
        self.tasks.threads_of(pid).into_iter().find(|tid| !signal.is_in(sigmask(*tid)))
    }

    /// Returns the signal mask that is an argument of the syscall in which a thread is blocked.
    fn temporary_sigmask(&self, tid: Tid) -> Option<u64> {
        let (memory, syscall) = (self.memory(tid), self.tasks[tid].wait()?.syscall);
        let address = match syscall.number() {
            libc::SYS_epoll_pwait => syscall.args()[4],
            libc::SYS_ppoll => syscall.args()[3],
            // This argument points to a struct that starts with the pointer.
            libc::SYS_pselect6 => memory.read_optional(syscall.args()[5]).ok()??,
            _ => NULL,
        };
        memory.read_optional(address).ok()?
    }

    /// Blocks a thread that has entered a group-stop, and makes its siblings follow.
    fn on_group_stop(&mut self, tid: Tid) -> io::Result<()> {
        self.block(tid, Registers::of(tid)?, WaitReason::GroupStop);
        let pid = self.tasks[tid].pid;
        let mut others = self.tasks.threads_of(pid);
        others.retain(|tid| !matches!(self.tasks[*tid].wait(), Some(Wait { reason: WaitReason::GroupStop, .. })));
        // The kernel notifies the parent when the last thread has stopped.
        if others.is_empty() {
            self.notify_parent(pid);
        }
        others.into_iter().for_each(|tid| self.interrupt(tid));
        Ok(())
    }

    /// Resumes the stopped threads of a process, if `signal` is `SIGCONT`.
    fn end_group_stop(&mut self, pid: Pid, signal: Signal) {
        for tid in self.tasks.blocked_on(|reason| signal == Signal::SIGCONT && matches!(reason, WaitReason::GroupStop))
        {
            if self.tasks[tid].pid == pid {
                self.make_runnable(tid, Resume::Continue);
            }
        }
    }

    /// Handles a signal-delivery-stop or a group-stop.
    pub fn on_signal(&mut self, tid: Tid, signal: Signal) -> io::Result<Option<Resume>> {
        // Only a group-stop has no `siginfo`: see ptrace(2).
        if signal.may_stop_process() && ptrace::getsiginfo(tid.as_pid()).is_err() {
            return self.on_group_stop(tid).map(|()| None);
        }
        if signal == Signal::SIGCONT {
            let pid = self.tasks[tid].pid;
            self.notify_parent(pid);
            // `SIGCONT` discards a pending `SIGSTOP`, which may have stood for a timer.
            self.announce_expired_timers(pid);
        }
        let timer_signal = if signal == Signal::SIGSTOP { self.take_timer_signal(tid)? } else { None };
        let signal = timer_signal.unwrap_or(signal);
        self.mark_syscall_interrupted(tid, signal)?;
        Ok(Some(match signal {
            Signal::SIGBUS | Signal::SIGFPE | Signal::SIGILL | Signal::SIGTRAP | Signal::SIGSEGV => {
                Resume::WithSignal(signal)
            }
            _ => Resume::IntoHandler(signal),
        }))
    }

    /// If a thread was about to restart a syscall, makes it look interrupted inside that. The kernel
    /// then chooses between `EINTR` and a restart, as it would without the supervisor.
    fn mark_syscall_interrupted(&mut self, tid: Tid, signal: Signal) -> io::Result<()> {
        let Some(wait) = self.tasks[tid].interrupted.take() else { return Ok(()) };
        if !Registers::of(tid)?.has_same_rip_and_rsp(&wait.syscall.rewound()) {
            return Ok(());
        }
        // Without a handler the signal would not have ended the sleep.
        if let Err(errno) = self.write_remaining_sleep(tid, &wait)
            && has_handler(self.tasks[tid].pid, signal)
        {
            return Ok(wait.syscall.returning(failure(errno)).store(tid)?);
        }
        let may_restart = wait.deadline.is_none() && !NEVER_RESTARTED.contains(&wait.syscall.number());
        wait.syscall
            .interrupted(if may_restart { AfterHandler::MayRestart } else { AfterHandler::Fails })
            .store(tid)?;
        self.tasks[tid].interrupted = Some(wait);
        Ok(())
    }

    /// Writes the `rem` argument of an interrupted relative sleep.
    fn write_remaining_sleep(&self, tid: Tid, wait: &Wait) -> Result<(), Errno> {
        let args = wait.syscall.args();
        let address = match wait.syscall.number() {
            libc::SYS_nanosleep => args[1],
            libc::SYS_clock_nanosleep if args[1] & libc::TIMER_ABSTIME as u64 == 0 => args[3],
            _ => NULL,
        };
        let Some(deadline) = wait.deadline else { return Ok(()) };
        self.memory(tid).write_optional(address, &Timespec::from_nanoseconds(self.clock.until(deadline)))
    }

    /// Handles the single step after a signal was delivered. If that has entered a handler,
    /// translates the pid in the handler's `siginfo`.
    pub fn on_handler_entry(&mut self, tid: Tid, signal: Signal) -> io::Result<()> {
        let [number, info, ..] = Registers::of(tid)?.args();
        if number != u64::from(signal.0.cast_unsigned()) {
            return Ok(());
        }
        // The kernel has ended the interrupted syscall, or will restart it with a new timeout.
        self.tasks[tid].interrupted = None;
        // Without `SA_SIGINFO` the kernel leaves the struct uninitialized.
        if self.memory(tid).read::<SiginfoHead>(info).is_ok_and(|info| info.si_signo == signal.0) {
            // Without a syscall to fail, a fault has no one to go to. It must not end the supervisor.
            let _ = self.translate_si_pid(tid, info);
        }
        Ok(())
    }

    /// Replaces the real pid in a `siginfo` by the virtual one. Returns the real one.
    pub fn translate_si_pid(&self, tid: Tid, address: Address) -> Result<Pid, Errno> {
        let memory = self.memory(tid);
        let info: SiginfoHead = memory.read(address)?;
        let sender = Pid::from_raw(info.si_pid);
        // For timers, faults and `SIGIO`, another member of the union is in its place.
        if CODES_WITH_PID.contains(&info.si_code) || info.si_signo == libc::SIGCHLD {
            memory.write(field_address!(address, SiginfoHead, si_pid), &self.tasks.virtual_pid(sender).0)?;
        }
        Ok(sender)
    }
}
