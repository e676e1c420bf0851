//! The instructions that reveal the host without a syscall: `rdtsc`, `rdtscp` and `cpuid`.
//!
//! Only some CPUs can trap `cpuid`. There, programs are told that `rdrand` and `rdseed` do not exist; these two cannot be
//! trapped on any CPU.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::{fs, io};

use rustix::process::{TimeStampCounterReadability, set_time_stamp_counter_readability};
use splitbrain_sys::arch::{SYS_arch_prctl, cpuid};

use crate::abi::Address;
use crate::arch::x86_64::registers::Registers;
use crate::memory::AddressSpace;

const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];
const CPUID: &[u8] = &[0x0f, 0xa2];

/// The syscalls that the supervisor makes for each new program. Their failures are ignored.
pub const SETUP_SYSCALLS: &[(i64, &[u64])] = &[];

/// A function that returns four bytes from `getrandom`, in place of the one of `std::random_device`.
pub const RANDOM_DEVICE_CODE: Option<&[u8]> = Some(&[
    0x48, 0x83, 0xec, 0x18, //       sub rsp, 24
    0x48, 0x89, 0xe7, //             mov rdi, rsp
    0xbe, 0x04, 0x00, 0x00, 0x00, // mov esi, 4
    0x31, 0xd2, //                   xor edx, edx
    0xb8, 0x3e, 0x01, 0x00, 0x00, // mov eax, 318
    0x0f, 0x05, //                   syscall
    0x8b, 0x04, 0x24, //             mov eax, [rsp]
    0x48, 0x83, 0xc4, 0x18, //       add rsp, 24
    0xc3, //                         ret
]);

/// An instruction at which a thread has got `SIGSEGV` because the supervisor has asked for that.
pub struct TrappedInstruction(&'static [u8]);

impl TrappedInstruction {
    pub fn at(memory: &AddressSpace, address: Address) -> Option<Self> {
        let code = memory.peek_bytes(address, RDTSCP.len());
        [RDTSC, RDTSCP, CPUID].into_iter().find(|opcode| code.starts_with(opcode)).map(Self)
    }

    /// Returns the registers after the instruction.
    pub fn emulate(&self, Registers(mut registers): Registers, read_counter: impl FnOnce() -> u64) -> Registers {
        if self.0 == CPUID {
            let (leaf, subleaf) = (registers.rax as u32, registers.rcx as u32);
            let result = mask_cpuid(leaf, subleaf, cached_cpuid(leaf, subleaf));
            [registers.rax, registers.rbx, registers.rcx, registers.rdx] = result.map(u64::from);
        } else {
            let counter = read_counter();
            (registers.rax, registers.rdx) = (counter & 0xffff_ffff, counter >> 32);
        }
        if self.0 == RDTSCP {
            // It also returns the number of the CPU.
            registers.rcx = 0;
        }
        registers.rip += self.0.len() as u64;
        Registers(registers)
    }
}

/// Sets the traps that stay across `execve`, in the calling thread.
pub fn set_inherited_traps() -> io::Result<()> {
    Ok(set_time_stamp_counter_readability(TimeStampCounterReadability::RaiseSIGSEGV)?)
}

/// Finds out whether this host has the traps that only some have.
///
/// # Errors
/// The CPU, or the hypervisor, lacks them.
pub fn probe_instruction_traps() -> io::Result<()> {
    let can_fault = fs::read_to_string("/proc/cpuinfo")?.split_ascii_whitespace().any(|flag| flag == "cpuid_fault");
    if can_fault { Ok(()) } else { Err(io::Error::other("this CPU cannot trap `cpuid`")) }
}

/// Returns code that makes `cpuid` fault if the CPU can, and then jumps to `entry`. Each `execve`
/// undoes that setting, so each new program runs this first.
pub fn entry_code(entry: Address) -> Option<Vec<u8>> {
    const CODE: &[u8] = &[
        0xb8, 0x9e, 0x00, 0x00, 0x00, //       mov eax, 158        arch_prctl
        0xbf, 0x12, 0x10, 0x00, 0x00, //       mov edi, 0x1012     ARCH_SET_CPUID
        0x31, 0xf6, //                         xor esi, esi
        0x0f, 0x05, //                         syscall
        0x31, 0xc0, //                         xor eax, eax
        0x31, 0xff, //                         xor edi, edi
        0xff, 0x25, 0x00, 0x00, 0x00, 0x00, // jmp [rip]
    ];
    Some([CODE, &entry.to_le_bytes()].concat())
}

/// Returns whether a syscall is the one in [`entry_code`].
pub fn is_of_entry_code(syscall: &Registers) -> bool {
    const ARCH_SET_CPUID: u64 = 0x1012;
    (syscall.number(), syscall.args()[0]) == (SYS_arch_prctl, ARCH_SET_CPUID)
}

/// Executes `cpuid`, which traps in the supervisor too. The C library asks for the same leaves often, in each process.
fn cached_cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    /// Most leaves ignore the subleaf, so a program may pass any number of different ones.
    const MAX_RESULTS: usize = 1_024;
    thread_local! {
        static RESULTS: RefCell<BTreeMap<(u32, u32), [u32; 4]>> = const { RefCell::new(BTreeMap::new()) };
    }
    RESULTS.with_borrow_mut(|results| {
        if results.len() >= MAX_RESULTS {
            results.clear();
        }
        *results.entry((leaf, subleaf)).or_insert_with(|| cpuid(leaf, subleaf))
    })
}

/// Hides the number of the CPU, and the instructions whose results differ between runs.
fn mask_cpuid(leaf: u32, subleaf: u32, [eax, ebx, ecx, edx]: [u32; 4]) -> [u32; 4] {
    const APIC_ID: u32 = 0xff << 24;
    const RDRAND: u32 = 1 << 30;
    const RDSEED: u32 = 1 << 18;
    /// HLE and RTM: an interrupt aborts a transaction.
    const TRANSACTIONS: u32 = 1 << 4 | 1 << 11;
    const RDPID: u32 = 1 << 22;
    match (leaf, subleaf) {
        (1, _) => [eax, ebx & !APIC_ID, ecx & !RDRAND, edx],
        (7, 0) => [eax, ebx & !(RDSEED | TRANSACTIONS), ecx & !RDPID, edx],
        // The topology leaves have the x2APIC id in edx. AMD's has the ids of the CPU, core and NUMA node.
        (0xb | 0x1f | 0x8000_0026, _) => [eax, ebx, ecx, 0],
        (0x8000_001e, _) => [0, ebx & !0xff, ecx & !0xff, edx],
        _ => [eax, ebx, ecx, edx],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpuid_hides_random_instructions_and_the_number_of_the_cpu() {
        let all = [u32::MAX; 4];
        assert_eq!(mask_cpuid(1, 9, all), [u32::MAX, 0x00ff_ffff, 0xbfff_ffff, u32::MAX]);
        assert_eq!(mask_cpuid(7, 0, all), [u32::MAX, 0xfffb_f7ef, 0xffbf_ffff, u32::MAX]);
        assert_eq!(mask_cpuid(0xb, 1, all)[3], 0);
        assert_eq!([mask_cpuid(0, 0, all), mask_cpuid(7, 1, all)], [all; 2]);
    }
}
