//! Recognizes the breakpoint instructions of `stalls/` and `spin/`, and hides them from other modules.

use std::io;

use nix::sys::ptrace;

use crate::abi::Address;
use crate::arch::{BREAKPOINT, BREAKPOINT_ADVANCE, BREAKPOINT_SI_CODE, BreakpointCode};
use crate::ids::Tid;
use crate::process::Process;
use crate::registers::Registers;

impl Process {
    /// Returns whether one of its threads has got its `SIGTRAP` from a breakpoint of ours.
    pub fn is_at_breakpoint(&self, tid: Tid) -> io::Result<bool> {
        if !self.has_breakpoints() {
            return Ok(false);
        }
        if ptrace::getsiginfo(tid.as_pid())?.si_code != BREAKPOINT_SI_CODE {
            return Ok(false);
        }
        // The program may have breakpoint instructions of its own.
        let address = registers_before_breakpoint(tid)?.pc();
        Ok(self.replaced_code(address).is_some())
    }

    /// Returns whether the breakpoint at an address belongs to `stalls/`. If both want it, it belongs to `spin/`.
    pub fn is_stall_breakpoint(&self, address: Address) -> bool {
        !self.spin.is_breakpoint_set(address) && self.breakpoints.replaced_code(address).is_some()
    }

    /// Returns whether a breakpoint of ours is in memory at this address now.
    pub fn has_breakpoint(&self, address: Address) -> bool {
        self.replaced_code(address).is_some() && self.memory.peek(address) == Some(BREAKPOINT)
    }

    /// Reads memory as far as it is mapped, and as it would be without breakpoints.
    pub fn read_without_breakpoints(&self, start: Address, length: usize) -> Vec<u8> {
        if !self.has_breakpoints() {
            return self.memory.peek_bytes(start, length);
        }
        // The range may begin or end within a breakpoint.
        let skipped = start as usize % BREAKPOINT.len();
        let aligned_start = start - skipped as u64;
        let aligned_length = (skipped + length).next_multiple_of(BREAKPOINT.len());
        let mut bytes = self.memory.peek_bytes(aligned_start, aligned_length);
        let (chunks, _) = bytes.as_chunks_mut();
        let addresses = (aligned_start..).step_by(BREAKPOINT.len());
        for (code, address) in chunks.iter_mut().zip(addresses) {
            if *code == BREAKPOINT {
                *code = self.replaced_code(address).unwrap_or(BREAKPOINT);
            }
        }
        bytes.into_iter().skip(skipped).take(length).collect()
    }

    /// Takes back a breakpoint that the step into a signal handler has executed, because the signal was ignored or
    /// blocked. The thread hits it again when it continues.
    pub fn undo_breakpoint(&self, tid: Tid) -> io::Result<()> {
        if self.is_at_breakpoint(tid)? {
            registers_before_breakpoint(tid)?.store(tid)?;
        }
        Ok(())
    }

    fn has_breakpoints(&self) -> bool {
        !self.breakpoints.is_empty() || self.spin.has_breakpoints()
    }

    /// Returns the code that a breakpoint at this address replaces, if there can be one.
    fn replaced_code(&self, address: Address) -> Option<BreakpointCode> {
        let of_stall = self.breakpoints.replaced_code(address);
        of_stall.or_else(|| self.spin.replaced_code(address))
    }
}

/// Returns the registers that a thread had before the breakpoint instruction that it has just executed.
pub fn registers_before_breakpoint(tid: Tid) -> nix::Result<Registers> {
    let registers = Registers::of(tid)?;
    Ok(registers.with_pc(registers.pc().wrapping_sub(BREAKPOINT_ADVANCE)))
}
