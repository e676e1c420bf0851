//! Emulates `rdtsc` and `rdtscp`, which would reveal real time without a syscall.
//!
//! `PR_SET_TSC` makes both instructions raise `SIGSEGV`. The supervisor intercepts that signal,
//! puts a TSC derived from virtual time into the registers, and skips the instruction.

use std::io;

use rustix::process::{TimeStampCounterReadability, set_time_stamp_counter_readability};

use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;

const RDTSC: &[u8] = &[0x0f, 0x31];
const RDTSCP: &[u8] = &[0x0f, 0x01, 0xf9];

/// Makes reading the TSC fault, in the calling thread and in all that it starts or executes.
pub fn trap_rdtsc() -> io::Result<()> {
    Ok(set_time_stamp_counter_readability(TimeStampCounterReadability::RaiseSIGSEGV)?)
}

impl Supervisor {
    /// Returns the registers after the instruction at which a thread has got `SIGSEGV`, if that
    /// reads the TSC. Any other fault is the program's own.
    pub fn emulate_rdtsc(&mut self, tid: Tid) -> io::Result<Option<Registers>> {
        let Registers(mut registers) = Registers::of(tid)?;
        let process = self.tasks.process_of(tid);
        let code = process.memory.peek_bytes(registers.rip, RDTSCP.len());
        let Some(instruction) = [RDTSC, RDTSCP].into_iter().find(|opcode| code.starts_with(opcode)) else {
            return Ok(None);
        };
        if instruction == RDTSCP {
            // It also returns the number of the CPU.
            registers.rcx = 0;
        }
        // The launcher reads the TSC an unpredictable number of times, which must leave no trace.
        let tsc = if process.has_execed() { self.clock.tick_tsc() } else { self.clock.last_tsc() };
        (registers.rax, registers.rdx) = (tsc & 0xffff_ffff, tsc >> 32);
        registers.rip += instruction.len() as u64;
        Ok(Some(Registers(registers)))
    }
}
