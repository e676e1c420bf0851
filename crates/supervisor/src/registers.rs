//! The registers of a stopped thread, as calls of x86-64 use them.

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use nix::unistd::Pid;

/// The length of the instruction that makes a call.
const CALL_BYTES: u64 = 2;
/// The number of a call that the kernel leaves out.
const NO_CALL: u64 = u64::MAX;

/// How the kernel marks an interrupted call. It lets the call fail if a handler was called; with the first one, only if the
/// handler was installed without `SA_RESTART`.
const ERESTARTSYS: i64 = 512;
const ERESTARTNOHAND: i64 = 514;
const ERESTARTNOINTR: i64 = 513;
const ERESTART_RESTARTBLOCK: i64 = 516;

/// The registers of a thread.
#[derive(Clone, Copy, Debug)]
pub(super) struct Registers(pub user_regs_struct);

impl Registers {
    pub fn of(thread: Pid) -> nix::Result<Self> {
        ptrace::getregs(thread).map(Self)
    }

    pub fn store(self, thread: Pid) -> nix::Result<()> {
        ptrace::setregs(thread, self.0)
    }

    /// Returns the number of the call that the thread makes.
    pub fn call(&self) -> i64 {
        self.0.orig_rax.cast_signed()
    }

    pub fn arguments(&self) -> [u64; 6] {
        let user_regs_struct { rdi, rsi, rdx, r10, r8, r9, .. } = self.0;
        [rdi, rsi, rdx, r10, r8, r9]
    }

    pub fn with_arguments(mut self, arguments: [u64; 6]) -> Self {
        let own = &mut self.0;
        [own.rdi, own.rsi, own.rdx, own.r10, own.r8, own.r9] = arguments;
        self
    }

    /// Returns the registers with one argument changed, by its number from 0.
    pub fn with(self, argument: usize, value: u64) -> Self {
        let mut arguments = self.arguments();
        arguments[argument] = value;
        self.with_arguments(arguments)
    }

    /// Returns the registers of another call, which the kernel carries out in place of this one.
    pub fn instead(mut self, call: i64, arguments: [u64; 6]) -> Self {
        self.0.orig_rax = call.cast_unsigned();
        self.with_arguments(arguments)
    }

    /// Returns what a call has returned; an error is negative.
    pub fn result(&self) -> i64 {
        self.0.rax.cast_signed()
    }

    /// Returns the registers after the call, with this result. The kernel does not carry the call out.
    pub fn answered(mut self, result: i64) -> Self {
        (self.0.orig_rax, self.0.rax) = (NO_CALL, result.cast_unsigned());
        self
    }

    /// Returns the registers of a call that a signal has broken off, as the kernel leaves them. If a handler was called, the
    /// kernel lets the call fail, unless it `is_made_again` and the handler allows that.
    pub fn interrupted(mut self, is_made_again: bool) -> Self {
        if !self.was_interrupted() {
            let error = if is_made_again { ERESTARTSYS } else { ERESTARTNOHAND };
            self.0.rax = (-error).cast_unsigned();
        }
        self
    }

    /// Returns whether a signal has broken off a call.
    pub fn was_interrupted(&self) -> bool {
        let errors = [i64::from(libc::EINTR), ERESTARTSYS, ERESTARTNOINTR, ERESTARTNOHAND, ERESTART_RESTARTBLOCK];
        self.call() >= 0 && errors.contains(&-self.result())
    }

    /// Returns whether these are the registers of the same call, made from the same place.
    pub fn is_same_call(&self, other: &Self) -> bool {
        self.call() == other.call() && (self.0.rip, self.0.rsp) == (other.0.rip, other.0.rsp)
    }

    /// Returns the registers before the call, so that the thread makes it again.
    pub fn before_call(mut self) -> Self {
        (self.0.rax, self.0.orig_rax) = (self.0.orig_rax, NO_CALL);
        self.0.rip -= CALL_BYTES;
        self
    }
}
