//! What a handler decides to do with a syscall, and how a stopped thread is resumed.

use rustix::io::Errno;

use crate::ids::Pid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::time::Nanoseconds;
use crate::tracing::Signal;
use crate::wait::WaitReason;

/// The result of a syscall handler. With an error the program gets that errno.
pub type Handled = Result<SyscallAction, Errno>;

/// Runs at the exit of a syscall that the kernel has executed, with the kernel's result.
pub type OnExit = Box<dyn FnOnce(&mut Supervisor, i64) -> Handled>;

/// Like [`OnExit`], but it decides nothing.
pub type AfterSyscall = Box<dyn FnOnce(&mut Supervisor, i64)>;

/// What becomes of a syscall. It is decided at the entry, and after [`SyscallAction::Execute`] again at the exit.
pub enum SyscallAction {
    /// The kernel executes it unchanged. At the exit: the program gets the kernel's result.
    PassThrough,
    /// The kernel executes it with these registers. The program's own are restored at the exit.
    Execute(Registers, OnExit),
    /// The kernel executes it with these registers, but the thread is scheduled as after `PassThrough`.
    PassAs(Registers, AfterSyscall),
    /// The program gets this result.
    Return(i64),
    /// The thread blocks. At the deadline the syscall times out as it would in the kernel.
    Block(WaitReason, Option<Nanoseconds>),
    /// The thread blocks, having transferred so much in all. That is its result at the deadline.
    BlockPartway { reason: WaitReason, deadline: Option<Nanoseconds>, transferred: u64 },
    /// The thread is busy-waiting, and gets the result only after a pause.
    Throttle { until: Nanoseconds, result: i64 },
    /// The thread makes the syscall again, having transferred so many bytes in all.
    Restart { transferred: u64 },
    /// At the exit: the syscall returns when these processes, which it has killed, are gone.
    AwaitExit(Vec<Pid>),
    /// The program cannot continue in virtual time, because it uses this.
    Unsupported(&'static str),
}

/// How to resume a stopped thread.
#[derive(Default)]
pub enum Resume {
    #[default]
    Continue,
    WithRegisters(Registers),
    WithSignal(Signal),
    /// Deliver a signal and single-step, to stop at the first instruction of its handler.
    IntoHandler(Signal),
    /// Run to the exit of the syscall that the program has made with these registers.
    ToSyscallExit(Registers, OnExit),
    /// Likewise, but that stop does not count, and cannot end the turn.
    ToUncountedExit(Registers, AfterSyscall),
}

/// Lets the kernel execute `rewritten`, and then decides by its result.
pub fn execute(rewritten: Registers, on_exit: impl FnOnce(&mut Supervisor, i64) -> Handled + 'static) -> Handled {
    Ok(SyscallAction::Execute(rewritten, Box::new(on_exit)))
}

/// Lets the kernel execute `rewritten` in place of the program's syscall.
pub fn rewrite(rewritten: Registers) -> Handled {
    execute(rewritten, |_, _| Ok(SyscallAction::PassThrough))
}

/// Lets the kernel execute `rewritten`. If that succeeds, `finish` turns its result into the program's.
pub fn on_success(
    rewritten: Registers,
    finish: impl FnOnce(&mut Supervisor, i64) -> Result<i64, Errno> + 'static,
) -> Handled {
    execute(rewritten, |supervisor, result| match result {
        ..0 => Ok(SyscallAction::PassThrough),
        _ => finish(supervisor, result).map(SyscallAction::Return),
    })
}

/// Returns the errno for a syscall that the supervisor has failed to execute for the program.
#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
pub fn errno_of(error: std::io::Error) -> Errno {
    Errno::from_io_error(&error).unwrap_or(Errno::IO)
}
