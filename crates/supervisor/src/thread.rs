//! A thread of the program: its state, what becomes of its syscalls, and why it blocks.

use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::io::Errno;

use crate::abi::{Address, NULL};
use crate::ids::{Pid, VirtualPid};
use crate::registers::Registers;
use crate::run_queue::Ticket;
use crate::time::Nanoseconds;
use crate::tracing::Signal;

/// A traced thread. Unless it is the one that runs, it is in a ptrace stop.
#[derive(Debug)]
pub struct Thread {
    pub virtual_tid: VirtualPid,
    /// The process to which it belongs.
    pub pid: Pid,
    pub state: State,
    /// The futex that the kernel clears when the thread exits, or null. See set_tid_address(2).
    pub clear_child_tid: Address,
    /// Its `robust_list_head`, or null.
    pub robust_list: Address,
    /// The wait that was interrupted, until the thread has restarted its syscall.
    pub interrupted: Option<Wait>,
    /// Whether a `poll` has just shown that its next syscall, a read, will not block.
    pub read_is_ready: bool,
}

/// Whether a thread can run.
#[derive(Debug)]
pub(crate) enum State {
    Runnable(Resume),
    /// With [`WaitReason::Retry`] it is stopped after a syscall that found nothing. With most other
    /// causes it is stopped at the entry of a syscall that the kernel has not executed.
    Blocked(Wait),
}

/// How to resume a stopped thread.
#[derive(Debug)]
pub enum Resume {
    Continue,
    WithRegisters(Registers),
    WithSignal(Signal),
    /// Deliver a signal and single-step, to stop at the first instruction of its handler.
    IntoHandler(Signal),
    /// Run to the next syscall stop, and do this there. The registers are those with which the
    /// program made its syscall.
    ToSyscallStop(Registers, OnExit),
}

/// The result of a syscall handler. With an error the kernel skips the syscall, and the program
/// gets that errno.
pub type Handled = Result<SyscallAction, Errno>;

/// What a handler decides to do with a syscall.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "an action is applied at once, and never stored")]
pub enum SyscallAction {
    /// The kernel executes it unchanged.
    PassThrough,
    /// The kernel executes it with these registers. At its exit the program's arguments are
    /// restored.
    Rewrite(Registers, OnExit),
    /// It is emulated, and returns this result.
    Return(i64),
    /// The thread blocks. At the deadline the syscall times out as it would in the kernel.
    Block(WaitReason, Option<Nanoseconds>),
    /// It is emulated, but the thread is busy-waiting, and gets the result only after a pause.
    Throttle { until: Nanoseconds, result: i64 },
    /// The program cannot continue in virtual time, because it uses this.
    Unsupported(&'static str),
}

/// What remains to be done at the exit of a rewritten syscall.
#[derive(Clone, Debug)]
pub enum OnExit {
    /// Nothing but to restore the arguments.
    RestoreArgs,
    /// Replace the result.
    Return(i64),
    /// Translate the real pid that the syscall returns.
    TranslatePid,
    /// Undo a change that was made to the program's memory for the kernel's sake.
    RestoreMemory(Patch),
    /// Replace the figures of `sysinfo` that differ between runs.
    SanitizeSysinfo {
        uptime_seconds: u64,
    },
    /// Zero the `rusage` at this address, if the syscall has succeeded.
    ZeroRusage(Address),
    /// Fill the empty file that was created in place of the one that the program opens.
    FillFile(FileContent),
    /// Overwrite code at this offset in the mapping that `mmap` returns.
    PatchCode {
        offset: u64,
        code: &'static [u8],
    },
    /// Decide whether the rest of a partial write has to wait. This stop is the entry of that write.
    EnterWrite {
        written: u64,
    },
    /// Add the result to the bytes that were written before.
    FinishWrite {
        written: u64,
    },
    RegisterTimerfd,
    RegisterSocket,
    /// `room` is the program's `addrlen`, if it wants the peer's address and its pointers are good.
    RegisterAccepted {
        room: Option<u32>,
    },
    /// Report the sender of the datagram that was read. `msg_name` is the program's own, or null.
    ReportSender {
        msg_name: Address,
    },
    /// Wait until these processes, which the syscall has killed, have exited.
    AwaitExit(Vec<Pid>),
    /// Block the thread if the attempt has found nothing.
    CheckAttempt(NonblockingAttempt),
    /// Restart the read if the `poll` that was made in its place found the fd readable.
    ReadIfReady,
}

/// Bytes for an address in the program's memory.
#[derive(Clone, Debug)]
pub struct Patch {
    pub address: Address,
    pub bytes: Vec<u8>,
}

/// The deterministic content of a file that would differ between runs.
#[derive(Clone, Debug)]
pub enum FileContent {
    Text(Vec<u8>),
    /// For `/dev/urandom`. `read` is emulated and never runs out; other syscalls get these bytes.
    Random(Vec<u8>),
}

/// A blocking syscall that the kernel executes in a form that does not block.
#[derive(Clone, Debug)]
pub struct NonblockingAttempt {
    pub deadline: Option<Nanoseconds>,
    /// The `fd_set`s of a `select`, which an empty attempt clears.
    pub fd_sets: Vec<Patch>,
    pub kind: AttemptKind,
}

/// How an attempt reports that it would have blocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptKind {
    /// By this result, which is also that of a timeout.
    WouldBlockIf(i64),
    /// By the result 0. A positive one is a real pid.
    Wait4,
    /// By a `si_pid` of 0. Any other is a real pid.
    Waitid,
    /// By `EAGAIN`. Otherwise its `siginfo` may hold a real pid.
    Sigtimedwait,
}

/// The syscall in which a thread is blocked.
#[derive(Clone, Debug)]
pub struct Wait {
    pub syscall: Registers,
    pub reason: WaitReason,
    pub deadline: Option<Nanoseconds>,
    /// What the syscall returns at the deadline.
    pub timeout_result: i64,
    pub ticket: Ticket,
}

/// What a blocked thread waits for, apart from its deadline and from signals.
#[derive(Clone, Debug)]
pub(crate) enum WaitReason {
    /// A wakeup of this futex whose bitset overlaps this one.
    Futex { key: FutexKey, bitset: u32 },
    /// Nothing else.
    Sleep,
    /// Nothing else: it has been busy-waiting, and has to pause. Input ends the pause early.
    Throttled,
    /// The end of the TCP handshake of the socket with this cookie.
    Connect { cookie: u64 },
    /// A line on stdin, to read it.
    StdinRead,
    /// A line on stdin, in a `poll` or `select` of that fd alone. `ready` reports it.
    StdinPoll { ready: Patch },
    /// Data or events on an fd, of which the supervisor polls a duplicate. It was last found empty
    /// at generation `seen`.
    Readable { dup: Rc<OwnedFd>, seen: Generation },
    /// Room on an fd, for the rest of a write.
    Writable { dup: Rc<OwnedFd>, written: u64 },
    /// Something that only the syscall itself can detect. It is restarted, with its `fd_sets`
    /// restored, once the generation differs from `seen`.
    Retry { seen: Generation, fd_sets: Vec<Patch> },
    /// `SIGCONT`: its process is in a group-stop.
    GroupStop,
    /// The exit or `execve` of the child that it has created with `vfork`.
    Vfork { child: Pid },
}

/// Changes whenever something happens that may have made an fd ready.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Generation(u64);

impl Generation {
    pub fn advance(&mut self) {
        self.0 += 1;
    }
}

/// Identifies a futex, as the kernel's `union futex_key` does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FutexKey {
    Private(Pid, Address),
    /// In a shared mapping: the device and inode of its file, and the offset in that.
    Shared {
        file_id: String,
        offset: u64,
    },
}

impl Thread {
    pub fn new(pid: Pid, virtual_tid: VirtualPid) -> Self {
        Self {
            virtual_tid,
            pid,
            state: State::Runnable(Resume::Continue),
            clear_child_tid: NULL,
            robust_list: NULL,
            interrupted: None,
            read_is_ready: false,
        }
    }

    /// Takes how to resume the thread, at the start of its turn.
    pub fn take_resume(&mut self) -> Resume {
        match &mut self.state {
            State::Runnable(resume) => std::mem::replace(resume, Resume::Continue),
            State::Blocked(_) => Resume::Continue,
        }
    }

    pub fn wait(&self) -> Option<&Wait> {
        if let State::Blocked(wait) = &self.state { Some(wait) } else { None }
    }

    pub fn wait_mut(&mut self) -> Option<&mut Wait> {
        if let State::Blocked(wait) = &mut self.state { Some(wait) } else { None }
    }
}
