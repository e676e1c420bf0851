//! What the registers of a stopped thread say about its syscall, on any architecture.

use nix::libc;
use rustix::io::Errno;

use crate::abi::Address;
pub use crate::arch::Registers;
use crate::arch::SYSCALL;
use crate::ids::{Fd, Pid};

/// The syscall number that makes the kernel skip the syscall.
const SKIP_SYSCALL: i64 = -1;

// The kernel's internal results of an interrupted syscall, from `include/linux/errno.h`.
const ERESTARTSYS: i64 = 512;
const ERESTARTNOINTR: i64 = 513;
const ERESTARTNOHAND: i64 = 514;
const ERESTART_RESTARTBLOCK: i64 = 516;

/// In the upper half of an `int` argument, which the kernel ignores, this makes the filter stop a syscall
/// that it otherwise lets pass.
pub const TRAP_MARK: u32 = 0x7472_6170;
/// The argument of `epoll_pwait` that gets the mark. That syscall is marked at its entry, when the filter may no longer see a
/// change of the first. Other syscalls get the mark in their fd.
pub const MARKED_POLL_ARG: usize = 2;

/// What becomes of an interrupted syscall after a signal handler has run.
#[derive(Clone, Copy, Debug)]
pub enum AfterHandler {
    /// It is restarted if the handler has `SA_RESTART`.
    MayRestart,
    /// It fails with `EINTR`.
    Fails,
}

/// Returns the result by which a syscall reports an error.
pub const fn failure(errno: Errno) -> i64 {
    -(errno.raw_os_error() as i64)
}

/// Returns whether the result of a syscall says that a signal has interrupted it.
pub fn is_interruption(result: i64) -> bool {
    let errnos = [i64::from(libc::EINTR), ERESTARTSYS, ERESTARTNOINTR, ERESTARTNOHAND, ERESTART_RESTARTBLOCK];
    errnos.contains(&result.wrapping_neg())
}

impl Registers {
    /// Returns the first argument of a syscall that takes an fd there.
    pub fn fd(&self) -> Fd {
        Fd::from_arg(self.args()[0])
    }

    /// Replaces one argument. `index` counts from 0.
    pub fn with_arg(self, index: usize, value: u64) -> Self {
        let mut args = self.args();
        args[index] = value;
        self.with_args(args)
    }

    /// Replaces one argument by a real pid, which is negative for a process group.
    pub fn with_pid(self, index: usize, pid: Pid) -> Self {
        self.with_arg(index, i64::from(pid.as_raw()).cast_unsigned())
    }

    /// Makes the kernel execute another syscall in place of this one.
    pub fn replaced_by(self, number: i64, args: [u64; 6]) -> Self {
        self.with_number(number).with_args(args)
    }

    pub fn with_trap_mark(self) -> Self {
        let (index, value) = self.markable_arg();
        self.with_arg(index, u64::from(TRAP_MARK) << 32 | value & u64::from(u32::MAX))
    }

    /// Returns the registers without the [`TRAP_MARK`], if they have it.
    pub fn without_trap_mark(self) -> Option<Self> {
        let (index, value) = self.markable_arg();
        let is_marked = self.can_have_trap_mark() && value >> 32 == u64::from(TRAP_MARK);
        is_marked.then(|| self.with_arg(index, value & u64::from(u32::MAX)))
    }

    fn markable_arg(&self) -> (usize, u64) {
        let index = if self.number() == libc::SYS_epoll_pwait { MARKED_POLL_ARG } else { 0 };
        (index, self.args()[index])
    }

    pub fn can_have_trap_mark(&self) -> bool {
        matches!(self.number(), libc::SYS_read | libc::SYS_write | libc::SYS_writev | libc::SYS_epoll_pwait)
    }

    /// Turns the registers at the exit of a rewritten syscall into those at the exit of `original`.
    pub fn at_exit_of(self, original: &Self) -> Self {
        // `ERESTART_RESTARTBLOCK` would make the kernel continue the rewritten syscall, with its zero timeout.
        let result = if self.result() == -ERESTART_RESTARTBLOCK { -ERESTARTNOHAND } else { self.result() };
        self.replaced_by(original.number(), original.args()).with_result(result)
    }

    /// Makes the syscall return `result`. At a syscall entry, the kernel then skips it.
    pub fn returning(self, result: i64) -> Self {
        self.with_number(SKIP_SYSCALL).with_result(result)
    }

    /// Returns the registers as the kernel leaves them when a signal interrupts the syscall.
    pub fn interrupted(self, after_handler: AfterHandler) -> Self {
        match after_handler {
            _ if self.was_interrupted() => self,
            AfterHandler::MayRestart => self.with_result(-ERESTARTSYS),
            AfterHandler::Fails => self.with_result(-ERESTARTNOHAND),
        }
    }

    pub fn was_interrupted(&self) -> bool {
        self.number() >= 0 && is_interruption(self.result())
    }

    /// Returns whether the kernel has yet to decide between a restart of the syscall and `EINTR`.
    pub fn awaits_restart(&self) -> bool {
        self.was_interrupted() && self.result() != failure(Errno::INTR)
    }

    pub fn has_same_pc_and_sp(&self, other: &Self) -> bool {
        (self.pc(), self.sp()) == (other.pc(), other.sp())
    }

    pub fn is_same_syscall(&self, other: &Self) -> bool {
        self.number() == other.number() && self.has_same_pc_and_sp(other)
    }

    /// Returns the address of the instruction that has made the syscall.
    pub fn syscall_address(&self) -> Address {
        self.pc().wrapping_sub(SYSCALL.len() as u64)
    }

    /// Returns the registers before a syscall with the same arguments, by the instruction at an address.
    pub fn about_to_call(self, number: i64, instruction: Address) -> Self {
        self.before(number, instruction).past_debug_registers()
    }

    /// Moves back to the syscall instruction, so that the thread restarts the syscall.
    pub fn rewound(self) -> Self {
        self.before(self.number(), self.syscall_address())
    }

    /// Undoes [`Self::rewound`]: returns the registers at the entry of the syscall that the next instruction makes.
    pub fn entering_syscall(self) -> Self {
        self.with_number(self.loaded_number()).with_pc(self.pc() + SYSCALL.len() as u64)
    }

    fn before(self, number: i64, instruction: Address) -> Self {
        // The first argument may share its register with a result.
        self.replaced_by(SKIP_SYSCALL, self.args()).with_loaded_number(number).with_pc(instruction)
    }
}
