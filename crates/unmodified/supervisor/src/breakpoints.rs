//! Recognizes the breakpoint instructions of `stalls/` and `spin/`, and hides them from other modules.

use std::io;

use nix::sys::ptrace;

use crate::abi::Address;
use crate::arch::{BREAKPOINT, BREAKPOINT_ADVANCE, BREAKPOINT_SI_CODE, BreakpointCode};
use crate::ids::Tid;
use crate::process::Process;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::tracing::Sequel;

impl Process {
    /// Returns the code that a breakpoint at this address replaces, if there can be one.
    fn replaced_code(&self, address: Address) -> Option<BreakpointCode> {
        let of_stall = self.breakpoints.sites.get(&address).map(|site| site.replaced);
        of_stall.or_else(|| self.spin.replaced_code(address))
    }
}

impl Supervisor {
    /// Returns whether a thread has got its `SIGTRAP` from a breakpoint of ours.
    pub fn is_at_breakpoint(&self, tid: Tid) -> io::Result<bool> {
        let process = self.tasks.process_of(tid);
        Ok((!process.breakpoints.sites.is_empty() || process.spin.has_breakpoints())
            && ptrace::getsiginfo(tid.as_pid())?.si_code == BREAKPOINT_SI_CODE
            && process.replaced_code(before_breakpoint(tid)?.pc()).is_some())
    }

    /// Handles a thread that [is at a breakpoint](Self::is_at_breakpoint).
    pub fn on_breakpoint(&mut self, tid: Tid) -> io::Result<Sequel> {
        // A debug register at the same address has been hit already.
        let (process, registers) = (self.tasks.process_of(tid), before_breakpoint(tid)?.past_debug_registers());
        let is_of_loop = process.spin.is_breakpoint_set(registers.pc());
        if is_of_loop || !process.breakpoints.sites.contains_key(&registers.pc()) {
            self.on_loop_breakpoint(tid, registers)
        } else {
            self.on_stall_breakpoint(tid, registers)
        }
    }

    pub fn has_breakpoint(&self, tid: Tid, address: Address) -> bool {
        let process = self.tasks.process_of(tid);
        process.replaced_code(address).is_some() && process.memory.peek(address) == Some(BREAKPOINT)
    }

    /// Reads memory as far as it is mapped, and as it would be without breakpoints.
    pub fn read_without_breakpoints(&self, tid: Tid, start: Address, length: usize) -> Vec<u8> {
        let process = self.tasks.process_of(tid);
        // The range may begin or end within a breakpoint.
        let skipped = start as usize % BREAKPOINT.len();
        let (first, whole_length) = (start - skipped as u64, (skipped + length).next_multiple_of(BREAKPOINT.len()));
        let mut bytes = process.memory.peek_bytes(first, whole_length);
        for (code, address) in bytes.as_chunks_mut().0.iter_mut().zip((first..).step_by(BREAKPOINT.len())) {
            if *code == BREAKPOINT {
                *code = process.replaced_code(address).unwrap_or(BREAKPOINT);
            }
        }
        bytes.into_iter().skip(skipped).take(length).collect()
    }

    /// Takes back a breakpoint that the step into a signal handler has executed, because the signal was ignored or
    /// blocked. The thread hits it again when it continues.
    pub fn undo_breakpoint(&self, tid: Tid) -> io::Result<()> {
        if self.is_at_breakpoint(tid)? {
            before_breakpoint(tid)?.store(tid)?;
        }
        Ok(())
    }
}

fn before_breakpoint(tid: Tid) -> nix::Result<Registers> {
    Registers::of(tid).map(|registers| registers.with_pc(registers.pc().wrapping_sub(BREAKPOINT_ADVANCE)))
}
