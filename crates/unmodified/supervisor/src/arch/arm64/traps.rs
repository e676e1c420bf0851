//! The instructions that reveal the host without a syscall: reads of the counter and of its frequency, random numbers,
//! and the signatures of pointers.
//!
//! Only Linux 6.12 and later can trap the counter. Random numbers cannot be trapped, so programs are told that they do
//! not exist.

use std::io;

use nix::libc;
use rustix::process::time_stamp_counter_readability;

use crate::abi::Address;
use crate::arch::arm64::encoding::{INSTRUCTION_BYTES, Instruction};
use crate::arch::arm64::registers::Registers;
use crate::memory::AddressSpace;

// `mrs` without its target.
const READ_CNTFRQ: u32 = 0xd53b_e000;
const READ_CNTVCT: u32 = 0xd53b_e040;
const READ_CNTVCTSS: u32 = 0xd53b_e0c0;
/// The rate of the virtual counter.
const COUNTER_HZ: u64 = 2_000_000_000;
const PR_PAC_SET_ENABLED_KEYS: u64 = 60;
const ALL_ADDRESS_KEYS: u64 = 0xf;

/// The syscalls that the supervisor makes for each new program, because `execve` undoes them. Their failures are ignored.
pub const SETUP_SYSCALLS: &[(i64, &[u64])] = &[
    (libc::SYS_prctl, &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64]),
    // The keys are random, so signed return addresses would differ between runs.
    (libc::SYS_prctl, &[PR_PAC_SET_ENABLED_KEYS, ALL_ADDRESS_KEYS, 0]),
];

/// Here `std::random_device` already makes a syscall.
pub const RANDOM_DEVICE_CODE: Option<&[u8]> = None;

/// An instruction at which a thread has got `SIGSEGV` because the supervisor has asked for that.
pub struct TrappedInstruction(Instruction);

impl TrappedInstruction {
    pub fn at(memory: &AddressSpace, address: Address) -> Option<Self> {
        let trapped = Self(Instruction(memory.peek(address)?));
        [READ_CNTFRQ, READ_CNTVCT, READ_CNTVCTSS].contains(&trapped.without_target()).then_some(trapped)
    }

    /// Returns the registers after the instruction.
    pub fn emulate(&self, registers: Registers, read_counter: impl FnOnce() -> u64) -> Registers {
        let value = if self.without_target() == READ_CNTFRQ { COUNTER_HZ } else { read_counter() };
        registers.with_target(self.0.rd(), value).with_pc(registers.pc() + INSTRUCTION_BYTES)
    }

    fn without_target(&self) -> u32 {
        self.0.0 & !0x1f
    }
}

/// No trap stays across `execve`.
pub fn set_inherited_traps() -> io::Result<()> {
    Ok(())
}

/// Finds out whether this host has the traps that only some have.
///
/// # Errors
/// The kernel lacks them.
pub fn probe_instruction_traps() -> io::Result<()> {
    time_stamp_counter_readability()
        .map(drop)
        .map_err(|_| io::Error::other("this kernel cannot trap the CPU's counter"))
}

/// No code runs before a program's entry point.
pub fn entry_code(_: Address) -> Option<Vec<u8>> {
    None
}

pub fn is_of_entry_code(_: &Registers) -> bool {
    false
}
