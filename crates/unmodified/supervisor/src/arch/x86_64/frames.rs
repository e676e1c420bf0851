//! Where calls and signals leave the state of the code that they interrupt.

use std::mem::offset_of;

use gimli::{Register, Vendor, X86_64};
use nix::libc::{self, REG_RAX, REG_RBP, REG_RIP, REG_RSP};

use crate::abi::Address;
use crate::arch::types::{FrameRegisters, SavedContext};
use crate::arch::x86_64::registers::Registers;
use crate::ids::Tid;
use crate::memory::AddressSpace;
use crate::tracing::Signal;

pub const DWARF_VENDOR: Vendor = Vendor::Default;
pub const DWARF_SP: Register = X86_64::RSP;
pub const DWARF_FP: Register = X86_64::RBP;
pub const DWARF_RETURN_ADDRESS: Register = X86_64::RA;

/// `mov rax, 15; syscall`, to which signal handlers return in glibc, musl and Go.
const SIGRETURN: [u8; 9] = [0x48, 0xc7, 0xc0, 0x0f, 0, 0, 0, 0x0f, 0x05];

impl FrameRegisters {
    /// Returns the caller of a function that has moved the stack pointer by so many bytes.
    pub fn caller_above(self, bytes: u64, memory: &AddressSpace) -> Option<Self> {
        let slot = self.sp.checked_add(bytes)?;
        Some(Self { pc: memory.peek(slot)?, sp: slot + 8, ..self })
    }

    /// Returns the return address of a function that has not moved it. The caller's stack pointer is known.
    pub fn unmoved_return_address(self, caller_sp: Address, memory: &AddressSpace) -> Option<Address> {
        memory.peek(caller_sp.checked_sub(8)?)
    }

    /// If this frame returns from a signal handler, returns the one that the signal has interrupted.
    pub fn before_signal(self, memory: &AddressSpace) -> Option<Self> {
        if memory.peek_bytes(self.pc, SIGRETURN.len()) != SIGRETURN {
            return None;
        }
        let saved = saved_registers(memory, self.sp)?;
        let [pc, sp, frame_pointer] = [REG_RIP, REG_RSP, REG_RBP].map(|index| saved[index as usize]);
        Some(Self { pc, sp, frame_pointer, link: None })
    }
}

impl Registers {
    /// If the single step that has delivered a signal has entered its handler, returns the address of the `siginfo`.
    pub fn siginfo_of_handler(&self, _: Tid, signal: Signal) -> Option<Address> {
        let [number, info, ..] = self.args();
        (number == u64::from(signal.0.cast_unsigned())).then_some(info)
    }

    /// For a thread at the entry of a signal handler.
    pub fn context_of_handler(&self, memory: &AddressSpace) -> Option<SavedContext> {
        let saved = saved_registers(memory, self.args()[2])?;
        Some(SavedContext { pc: saved[REG_RIP as usize], result: saved[REG_RAX as usize].cast_signed() })
    }
}

fn saved_registers(memory: &AddressSpace, ucontext: Address) -> Option<[u64; REG_RIP as usize + 1]> {
    memory.peek(ucontext.checked_add(offset_of!(libc::ucontext_t, uc_mcontext) as u64)?)
}
