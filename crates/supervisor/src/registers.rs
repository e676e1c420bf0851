//! The registers of a stopped thread, read by the syscall convention of x86-64.

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use rustix::io::Errno;

use crate::ids::{Fd, Pid, Tid};

/// The bytes below the stack pointer that a function may use (System V ABI, section 3.2.2).
pub const RED_ZONE: u64 = 128;
/// The length of the `syscall` instruction.
const SYSCALL_BYTES: u64 = 2;
/// The syscall number that makes the kernel skip the syscall.
const SKIP_SYSCALL: u64 = u64::MAX;

// The kernel's internal results of an interrupted syscall, from `include/linux/errno.h`.
const ERESTARTSYS: i64 = 512;
const ERESTARTNOINTR: i64 = 513;
const ERESTARTNOHAND: i64 = 514;
const ERESTART_RESTARTBLOCK: i64 = 516;

/// In the upper half of an fd argument, which the kernel ignores, this makes the filter stop a syscall
/// that it otherwise lets pass.
pub const TRAP_MARK: u32 = 0x7472_6170;

/// The general-purpose registers of a thread.
#[derive(Clone, Copy, Debug)]
pub struct Registers(pub user_regs_struct);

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
    pub fn of(tid: Tid) -> nix::Result<Self> {
        ptrace::getregs(tid.as_pid()).map(Self)
    }

    #[rustfmt::skip]
    pub fn zeroed() -> Self {
        Self(user_regs_struct {
            r15: 0, r14: 0, r13: 0, r12: 0, rbp: 0, rbx: 0, r11: 0, r10: 0, r9: 0, r8: 0, rax: 0, rcx: 0, rdx: 0, rsi: 0,
            rdi: 0, orig_rax: 0, rip: 0, cs: 0, eflags: 0, rsp: 0, ss: 0, fs_base: 0, gs_base: 0, ds: 0, es: 0, fs: 0, gs: 0,
        })
    }

    /// Returns the fields in their order.
    #[rustfmt::skip]
    pub fn to_words(self) -> [u64; 27] {
        let it = self.0;
        [
            it.r15, it.r14, it.r13, it.r12, it.rbp, it.rbx, it.r11, it.r10, it.r9, it.r8, it.rax, it.rcx, it.rdx, it.rsi,
            it.rdi, it.orig_rax, it.rip, it.cs, it.eflags, it.rsp, it.ss, it.fs_base, it.gs_base, it.ds, it.es, it.fs, it.gs,
        ]
    }

    pub fn store(self, tid: Tid) -> nix::Result<()> {
        ptrace::setregs(tid.as_pid(), self.0)
    }

    /// Returns the syscall number; it is negative outside a syscall.
    pub fn number(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub fn args(&self) -> [u64; 6] {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = self.0;
        [rdi, rsi, rdx, r10, r8, r9]
    }

    /// Returns the first argument of a syscall that takes an fd there.
    pub fn fd(&self) -> Fd {
        Fd::from_arg(self.0.rdi)
    }

    pub fn with_args(mut self, args: [u64; 6]) -> Self {
        let registers = &mut self.0;
        [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9] = args;
        self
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
    pub fn replaced_by(mut self, number: i64, args: [u64; 6]) -> Self {
        self.0.orig_rax = number.cast_unsigned();
        self.with_args(args)
    }

    pub fn with_trap_mark(self) -> Self {
        self.with_arg(0, u64::from(TRAP_MARK) << 32 | self.0.rdi & u64::from(u32::MAX))
    }

    /// Returns the registers without the [`TRAP_MARK`], if they have it.
    pub fn without_trap_mark(self) -> Option<Self> {
        let is_marked = self.can_have_trap_mark() && self.0.rdi >> 32 == u64::from(TRAP_MARK);
        is_marked.then(|| self.with_arg(0, self.0.rdi & u64::from(u32::MAX)))
    }

    pub fn can_have_trap_mark(&self) -> bool {
        [libc::SYS_read, libc::SYS_write, libc::SYS_writev, libc::SYS_epoll_pwait].contains(&self.number())
    }

    /// Turns the registers at the exit of a rewritten syscall into those at the exit of `original`.
    pub fn at_exit_of(mut self, original: &Self) -> Self {
        // This would make the kernel continue the rewritten syscall, with its zero timeout.
        if self.result() == -ERESTART_RESTARTBLOCK {
            self.0.rax = (-ERESTARTNOHAND).cast_unsigned();
        }
        self.replaced_by(original.number(), original.args())
    }

    /// Returns the result at a syscall exit: a negative errno on failure.
    pub fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    /// Makes the syscall return `result`. At a syscall entry, the kernel then skips it.
    pub fn returning(mut self, result: i64) -> Self {
        (self.0.orig_rax, self.0.rax) = (SKIP_SYSCALL, result.cast_unsigned());
        self
    }

    /// Returns the registers as the kernel leaves them when a signal interrupts the syscall.
    pub fn interrupted(mut self, after_handler: AfterHandler) -> Self {
        if !self.was_interrupted() {
            let errno = match after_handler {
                AfterHandler::MayRestart => ERESTARTSYS,
                AfterHandler::Fails => ERESTARTNOHAND,
            };
            self.0.rax = (-errno).cast_unsigned();
        }
        self
    }

    pub fn was_interrupted(&self) -> bool {
        self.number() >= 0 && is_interruption(self.result())
    }

    /// Returns whether the kernel has yet to decide between a restart of the syscall and `EINTR`.
    pub fn awaits_restart(&self) -> bool {
        self.was_interrupted() && self.result() != failure(Errno::INTR)
    }

    /// Returns whether both have the same instruction pointer and stack pointer.
    pub fn has_same_rip_and_rsp(&self, other: &Self) -> bool {
        (self.0.rip, self.0.rsp) == (other.0.rip, other.0.rsp)
    }

    pub fn is_same_syscall(&self, other: &Self) -> bool {
        self.number() == other.number() && self.has_same_rip_and_rsp(other)
    }

    /// Returns the registers before a syscall by the `syscall` instruction at an address.
    pub fn about_to_call(mut self, number: i64, instruction: u64) -> Self {
        (self.0.rax, self.0.orig_rax, self.0.rip) = (number.cast_unsigned(), SKIP_SYSCALL, instruction);
        self.past_debug_registers()
    }

    /// Makes the CPU ignore a hardware breakpoint at the next instruction.
    pub fn past_debug_registers(mut self) -> Self {
        const RESUME_FLAG: u64 = 1 << 16;
        self.0.eflags |= RESUME_FLAG;
        self
    }

    /// Moves back to the `syscall` instruction, so that the thread restarts the syscall.
    pub fn rewound(mut self) -> Self {
        (self.0.rax, self.0.orig_rax) = (self.0.orig_rax, SKIP_SYSCALL);
        self.0.rip -= SYSCALL_BYTES;
        self
    }
}
