//! What the kernel tells about traced threads, and how they go on with a signal. `nix` has no type for real-time signals,
//! and fails where one comes.

use std::io;

use nix::libc;
use nix::unistd::Pid;
use rustix::process::{WaitOptions, wait, waitpid};
use splitbrain_sys::ptrace;

/// The number of a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Signal(pub i32);

impl Signal {
    /// Not a signal, but the question whether there is somebody who would get one.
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

    /// Returns whether a mask of signals has this one.
    pub fn is_in(self, mask: u64) -> bool {
        self.0 > 0 && mask >> (self.0 - 1) & 1 == 1
    }

    /// Returns whether the signal stops a process that has no handler for it.
    pub fn may_stop_process(self) -> bool {
        [libc::SIGSTOP, libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU].contains(&self.0)
    }

    /// Lets a thread go on with this signal.
    pub fn deliver(self, thread: Pid) -> io::Result<()> {
        ptrace::cont(thread, self.0)
    }

    /// Lets a thread go on with this signal, until it has entered the handler or has carried out an instruction.
    pub fn deliver_and_step(self, thread: Pid) -> io::Result<()> {
        ptrace::step(thread, self.0)
    }
}

/// Decides what a handler finds out about the signal with which a thread has stopped: the reason, and two numbers whose
/// meaning depends on that.
pub(super) fn set_information(thread: i32, signal: Signal, reason: i32, [first, second]: [u64; 2]) -> io::Result<()> {
    let mut information = [0; ptrace::SIGINFO_SIZE];
    information[..4].copy_from_slice(&signal.0.to_le_bytes());
    information[8..12].copy_from_slice(&reason.to_le_bytes());
    information[16..24].copy_from_slice(&first.to_le_bytes());
    information[24..32].copy_from_slice(&second.to_le_bytes());
    ptrace::set_siginfo(Pid::from_raw(thread), &information)
}

/// Returns the signals that a stopped thread blocks.
pub(super) fn blocked_signals(thread: i32) -> u64 {
    ptrace::sigmask(Pid::from_raw(thread)).unwrap_or(0)
}

/// What has stopped or ended a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitStatus {
    Exited(Pid, i32),
    Signaled(Pid, Signal),
    Stopped(Pid, Signal),
    /// The beginning or the end of a call.
    PtraceSyscall(Pid),
    /// One of the events `PTRACE_EVENT_`.
    PtraceEvent(Pid, i32),
}

impl WaitStatus {
    pub fn pid(&self) -> Pid {
        let (Self::Exited(thread, _)
        | Self::Signaled(thread, _)
        | Self::Stopped(thread, _)
        | Self::PtraceSyscall(thread)
        | Self::PtraceEvent(thread, _)) = self;
        *thread
    }
}

/// Waits until a thread has stopped or ended, or any of them.
pub(super) fn wait_for(thread: Option<Pid>) -> io::Result<WaitStatus> {
    const OF_CALL: i32 = libc::SIGTRAP | 0x80;
    let options = WaitOptions::from_bits_retain(libc::__WALL.cast_unsigned());
    let stop = match thread.and_then(|thread| rustix::process::Pid::from_raw(thread.as_raw())) {
        Some(thread) => waitpid(Some(thread), options)?,
        None => wait(options)?,
    };
    let (thread, status) = stop.expect("it waits");
    let thread = Pid::from_raw(thread.as_raw_pid());
    Ok(match (status.exit_status(), status.terminating_signal(), status.stopping_signal(), status.as_raw() >> 16) {
        (Some(code), ..) => WaitStatus::Exited(thread, code),
        (_, Some(signal), ..) => WaitStatus::Signaled(thread, Signal(signal)),
        (_, _, Some(OF_CALL), _) => WaitStatus::PtraceSyscall(thread),
        (_, _, Some(signal), 0) => WaitStatus::Stopped(thread, Signal(signal)),
        (.., event) => WaitStatus::PtraceEvent(thread, event),
    })
}
