//! Emulates the instructions that reveal the host without a syscall: `rdtsc`, `rdtscp` and `cpuid`.
//!
//! The kernel makes them raise `SIGSEGV`. The supervisor intercepts that signal, puts the results into
//! the registers, and skips the instruction. Only some CPUs can trap `cpuid`. There, programs are told
//! that `rdrand` and `rdseed` do not exist; these two cannot be trapped on any CPU.

use std::io;

use iced_x86::{Decoder, DecoderOptions};
use rustix::process::{TimeStampCounterReadability, set_time_stamp_counter_readability};

use crate::abi::Address;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::state::Supervisor;
use crate::time::Nanoseconds;

pub const INT3: u8 = 0xcc;
pub const SYSCALL: [u8; 2] = [0x0f, 0x05];
const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];
const CPUID: &[u8] = &[0x0f, 0xa2];

/// Makes reading the TSC fault, in the calling thread and in all that it starts or executes.
pub fn trap_rdtsc() -> io::Result<()> {
    Ok(set_time_stamp_counter_readability(TimeStampCounterReadability::RaiseSIGSEGV)?)
}

/// Returns code that makes `cpuid` fault if the CPU can, and then jumps to `entry`. Each `execve`
/// undoes that setting, so each new program runs this first.
pub fn trap_cpuid_and_jump(entry: Address) -> Vec<u8> {
    const CODE: &[u8] = &[
        0xb8, 0x9e, 0x00, 0x00, 0x00, //       mov eax, 158        arch_prctl
        0xbf, 0x12, 0x10, 0x00, 0x00, //       mov edi, 0x1012     ARCH_SET_CPUID
        0x31, 0xf6, //                         xor esi, esi
        0x0f, 0x05, //                         syscall
        0x31, 0xc0, //                         xor eax, eax
        0x31, 0xff, //                         xor edi, edi
        0xff, 0x25, 0x00, 0x00, 0x00, 0x00, // jmp [rip]
    ];
    [CODE, &entry.to_le_bytes()].concat()
}

/// Returns the length of the instruction with which some code ends. The code may begin in the middle of another one.
///
/// Instructions cannot be decoded backwards. But decoders that start at different offsets soon agree, so they vote.
pub fn length_of_last_instruction(code: &[u8]) -> Option<usize> {
    const VOTERS: usize = 32;
    let mut votes = Vec::new();
    for start in 0..code.len().min(VOTERS) {
        if let Some(last) = Decoder::new(64, &code[start..], DecoderOptions::NONE).into_iter().last()
            && !last.is_invalid()
        {
            votes.push(last.len());
        }
    }
    votes.iter().copied().max_by_key(|length| votes.iter().filter(|vote| *vote == length).count())
}

impl Supervisor {
    /// Returns the registers after the instruction at which a thread has got `SIGSEGV`, if that is one of
    /// the trapped ones, and until when the thread has to pause. Any other fault is the program's own.
    pub fn emulate_instruction(&mut self, tid: Tid) -> io::Result<Option<(Registers, Option<Nanoseconds>)>> {
        let Registers(mut registers) = Registers::of(tid)?;
        let process = self.tasks.process_of(tid);
        let code = process.memory.peek_bytes(registers.rip, RDTSCP.len());
        let Some(instruction) = [RDTSC, RDTSCP, CPUID].into_iter().find(|opcode| code.starts_with(opcode)) else {
            return Ok(None);
        };
        let mut pause = None;
        if instruction == CPUID {
            // This stop is not counted, because it does not occur on every host.
            let (leaf, subleaf) = (registers.rax as u32, registers.rcx as u32);
            let result = mask_cpuid(leaf, subleaf, splitbrain_sys::cpuid(leaf, subleaf));
            [registers.rax, registers.rbx, registers.rcx, registers.rdx] = result.map(u64::from);
        } else {
            // The launcher reads the TSC an unpredictable number of times, which must leave no trace.
            let has_execed = process.has_execed();
            let tsc = if has_execed { self.clock.tick_tsc() } else { self.clock.last_tsc() };
            pause = if has_execed { self.pace_tsc_polling(tid) } else { None };
            (registers.rax, registers.rdx) = (tsc & 0xffff_ffff, tsc >> 32);
            self.count_stop(tid, STOP_COST);
        }
        if instruction == RDTSCP {
            // It also returns the number of the CPU.
            registers.rcx = 0;
        }
        registers.rip += instruction.len() as u64;
        Ok(Some((Registers(registers), pause)))
    }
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
    fn the_last_instruction_is_found_wherever_the_code_begins() {
        // The bytes of `syscall` are also the end of the second instruction.
        let instructions: [&[u8]; 4] = [&[0x48, 0x89, 0x07], &[0xb8, 0, 0, 0x0f, 0x05], &SYSCALL, &[0x55]];
        for count in 40..44 {
            let code = instructions.repeat(11)[..=count].concat();
            for start in 0..11 {
                assert_eq!(length_of_last_instruction(&code[start..]), Some(instructions[count % 4].len()));
            }
        }
    }

    #[test]
    fn cpuid_hides_random_instructions_and_the_number_of_the_cpu() {
        let all = [u32::MAX; 4];
        assert_eq!(mask_cpuid(1, 9, all), [u32::MAX, 0x00ff_ffff, 0xbfff_ffff, u32::MAX]);
        assert_eq!(mask_cpuid(7, 0, all), [u32::MAX, 0xfffb_f7ef, 0xffbf_ffff, u32::MAX]);
        assert_eq!(mask_cpuid(0xb, 1, all)[3], 0);
        assert_eq!([mask_cpuid(0, 0, all), mask_cpuid(7, 1, all)], [all; 2]);
    }
}
