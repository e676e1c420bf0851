//! Signals and wait statuses of tracees. The types of `nix` cannot represent real-time signals.

use std::io;

use nix::libc;
use rustix::process::{WaitOptions, wait, waitpid};
use splitbrain_sys::ptrace;

use crate::abi::{Plain as _, Siginfo};
use crate::ids::Tid;
use crate::read_cache;

/// How `PTRACE_O_TRACESYSGOOD` marks a syscall stop.
const SYSCALL_STOP: i32 = libc::SIGTRAP | 0x80;

/// A signal number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signal(pub i32);

impl Signal {
    /// The null signal, with which `kill` only checks that its target exists.
    pub const NONE: Self = Self(0);
    pub const SIGALRM: Self = Self(libc::SIGALRM);
    pub const SIGBUS: Self = Self(libc::SIGBUS);
    pub const SIGCHLD: Self = Self(libc::SIGCHLD);
    pub const SIGCONT: Self = Self(libc::SIGCONT);
    pub const SIGFPE: Self = Self(libc::SIGFPE);
    pub const SIGILL: Self = Self(libc::SIGILL);
    pub const SIGKILL: Self = Self(libc::SIGKILL);
    pub const SIGPROF: Self = Self(libc::SIGPROF);
    pub const SIGSEGV: Self = Self(libc::SIGSEGV);
    pub const SIGSTOP: Self = Self(libc::SIGSTOP);
    pub const SIGTRAP: Self = Self(libc::SIGTRAP);
    pub const SIGVTALRM: Self = Self(libc::SIGVTALRM);

    /// Returns whether a `sigset_t` contains this signal.
    pub fn is_in(self, set: u64) -> bool {
        (1..=64).contains(&self.0) && set >> (self.0 - 1) & 1 == 1
    }

    /// Returns whether its default action is to stop the process.
    pub fn may_stop_process(self) -> bool {
        [libc::SIGSTOP, libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU].contains(&self.0)
    }
}

/// Replaces the `siginfo` of the signal at which a thread has stopped.
pub fn set_siginfo(tid: Tid, info: &Siginfo) -> io::Result<()> {
    let mut padded = [0; ptrace::SIGINFO_SIZE];
    padded[..size_of::<Siginfo>()].copy_from_slice(&info.to_bytes());
    ptrace::set_siginfo(tid.as_pid(), &padded)
}

/// Returns the signal mask of a stopped thread.
pub fn blocked_signals(tid: Tid) -> u64 {
    ptrace::sigmask(tid.as_pid()).unwrap_or(0)
}

/// Returns the signals that are pending for a stopped thread or for its process.
pub fn pending_signals(tid: Tid) -> u64 {
    let queued = |queue| ptrace::queued_signals(tid.as_pid(), queue).unwrap_or(0);
    queued(ptrace::SignalQueue::Thread) | queued(ptrace::SignalQueue::Process)
}

/// How far a thread runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Until {
    /// A signal, a ptrace event, or a syscall that the filter stops.
    Event,
    /// Also the entry or exit of any syscall.
    Syscall,
    Instruction,
}

/// A ptrace request that resumes a thread.
#[derive(Clone, Copy, Debug)]
pub struct Resumption {
    pub until: Until,
    pub signal: Signal,
}

impl From<Until> for Resumption {
    fn from(until: Until) -> Self {
        Self { until, signal: Signal::NONE }
    }
}

/// Returns whether a stopped thread has the exit of a syscall ahead of it.
pub fn is_in_syscall(tid: Tid) -> bool {
    const PTRACE_EVENTMSG_SYSCALL_ENTRY: i64 = 1;
    let Ok(info) = nix::sys::ptrace::getsiginfo(tid.as_pid()) else { return false };
    if info.si_code == SYSCALL_STOP {
        return nix::sys::ptrace::getevent(tid.as_pid()) == Ok(PTRACE_EVENTMSG_SYSCALL_ENTRY);
    }
    // Every ptrace event that the supervisor asks for happens within a syscall.
    info.si_signo == libc::SIGTRAP && info.si_code >> 8 > 0
}

/// A change in the state of a thread, as `waitpid` reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitStatus {
    Exited(Tid, i32),
    Signaled(Tid, Signal),
    Stopped(Tid, Signal),
    /// The entry or the exit of a syscall.
    PtraceSyscall(Tid),
    /// One of the `PTRACE_EVENT_` constants.
    PtraceEvent(Tid, i32),
}

/// What ends the wait for a running thread.
#[derive(Clone, Copy, Debug)]
pub enum TraceEvent {
    Stop(WaitStatus),
    /// The watchdog has stopped it because it has computed for long.
    Interrupt,
}

/// What follows an event that the program must not notice, such as the hit of a breakpoint.
pub enum Sequel {
    Resume,
    /// The thread has had another event meanwhile.
    Handle(TraceEvent),
    /// It has been parked, preempted or held, or the node cannot continue.
    EndTurn,
}

impl WaitStatus {
    pub fn tid(self) -> Tid {
        let (Self::Exited(tid, _)
        | Self::Signaled(tid, _)
        | Self::Stopped(tid, _)
        | Self::PtraceSyscall(tid)
        | Self::PtraceEvent(tid, _)) = self;
        tid
    }
}

/// Waits until a thread stops or exits; with `None`, any thread.
pub fn wait_for(tid: Option<Tid>) -> io::Result<WaitStatus> {
    read_cache::invalidate();
    let options = WaitOptions::from_bits_retain(libc::__WALL.cast_unsigned());
    let change = match tid.and_then(|tid| rustix::process::Pid::from_raw(tid.as_raw())) {
        Some(pid) => waitpid(Some(pid), options)?,
        None => wait(options)?,
    };
    let (pid, status) = change.expect("a wait without WNOHANG has a result");
    let tid = Tid::from_raw(pid.as_raw_pid());
    Ok(match (status.exit_status(), status.terminating_signal(), status.stopping_signal(), status.as_raw() >> 16) {
        (Some(code), ..) => WaitStatus::Exited(tid, code),
        (_, Some(signal), ..) => WaitStatus::Signaled(tid, Signal(signal)),
        (_, _, Some(SYSCALL_STOP), _) => WaitStatus::PtraceSyscall(tid),
        (_, _, Some(signal), 0) => WaitStatus::Stopped(tid, Signal(signal)),
        (.., event) => WaitStatus::PtraceEvent(tid, event),
    })
}
