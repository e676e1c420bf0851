//! Where calls and signals leave the state of the code that they interrupt.

use gimli::{AArch64, Register, Vendor};
use nix::libc;
use nix::sys::ptrace::getsiginfo;

use crate::abi::Address;
use crate::arch::arm64::registers::{PC, Registers, UserRegisters, frame_of};
use crate::arch::types::{FrameRegisters, SavedContext};
use crate::ids::Tid;
use crate::memory::AddressSpace;
use crate::tracing::Signal;

pub const DWARF_VENDOR: Vendor = Vendor::AArch64;
pub const DWARF_SP: Register = AArch64::SP;
pub const DWARF_FP: Register = AArch64::X29;
pub const DWARF_RETURN_ADDRESS: Register = AArch64::X30;

/// `mov x8, #139; svc #0`, to which signal handlers return.
const SIGRETURN: [u32; 2] = [0xd280_1168, 0xd400_0001];
/// The offset of the registers in `struct rt_sigframe`, which is on top of a handler's stack. A `siginfo`, the start of a
/// `ucontext` and the address of the fault precede them.
const SAVED_REGISTERS: u64 = 128 + 176 + 8;

impl FrameRegisters {
    /// Returns the caller of a function that has moved the stack pointer by so many bytes. Go saves the return address at
    /// the bottom of a frame.
    pub fn caller_above(self, bytes: u64, memory: &AddressSpace) -> Option<Self> {
        let pc = if bytes == 0 { self.link? } else { memory.peek(self.sp)? };
        Some(Self { pc, sp: self.sp.checked_add(bytes)?, link: None, ..self })
    }

    /// Returns the return address of a function that has not moved it. The caller's stack pointer is known.
    pub fn unmoved_return_address(self, _: Address, _: &AddressSpace) -> Option<Address> {
        self.link
    }

    /// If this frame returns from a signal handler, returns the one that the signal has interrupted.
    pub fn before_signal(self, memory: &AddressSpace) -> Option<Self> {
        if memory.peek(self.pc) != Some(SIGRETURN) {
            return None;
        }
        saved_registers(memory, self.sp).as_ref().map(frame_of)
    }
}

impl Registers {
    /// If the single step that has delivered a signal has entered its handler, returns the address of the `siginfo`.
    pub fn siginfo_of_handler(&self, tid: Tid, _: Signal) -> Option<Address> {
        // After an ordinary instruction, the code is `TRAP_TRACE`.
        (getsiginfo(tid.as_pid()).ok()?.si_code == libc::SIGTRAP).then_some(self.sp())
    }

    /// For a thread at the entry of a signal handler.
    pub fn context_of_handler(&self, memory: &AddressSpace) -> Option<SavedContext> {
        let saved = saved_registers(memory, self.sp())?;
        Some(SavedContext { pc: saved[PC], result: saved[0].cast_signed() })
    }
}

fn saved_registers(memory: &AddressSpace, signal_frame: Address) -> Option<UserRegisters> {
    memory.peek(signal_frame.checked_add(SAVED_REGISTERS)?)
}
