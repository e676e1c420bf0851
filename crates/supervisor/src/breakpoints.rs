//! Recognizes the `int3` breakpoints of `stalls/` and `spin/`, and hides them from other modules.

use std::io;

use nix::libc;
use nix::sys::ptrace;

use crate::abi::Address;
use crate::ids::Tid;
use crate::instructions::INT3;
use crate::process::Process;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::tracing::Sequel;

impl Process {
    /// Returns the byte that a breakpoint at this address replaces, if there can be one.
    fn replaced_byte(&self, address: Address) -> Option<u8> {
        let of_stall = self.breakpoints.sites.get(&address).map(|site| site.first_byte);
        of_stall.or_else(|| Some(self.spin.counting.breakpoints.get(&address)?.code[0]))
    }
}

impl Supervisor {
    /// Returns whether a thread has got its `SIGTRAP` from a breakpoint of ours.
    pub fn is_at_breakpoint(&self, tid: Tid) -> io::Result<bool> {
        let process = self.tasks.process_of(tid);
        Ok(!(process.breakpoints.sites.is_empty() && process.spin.counting.breakpoints.is_empty())
            && ptrace::getsiginfo(tid.as_pid())?.si_code == libc::SI_KERNEL
            && process.replaced_byte(before_breakpoint(tid)?.0.rip).is_some())
    }

    /// Handles a thread that [is at a breakpoint](Self::is_at_breakpoint).
    pub fn on_breakpoint(&mut self, tid: Tid) -> io::Result<Sequel> {
        // A debug register at the same address has been hit already.
        let (process, registers) = (self.tasks.process_of(tid), before_breakpoint(tid)?.past_debug_registers());
        let is_of_loop = process.spin.counting.breakpoints.get(&registers.0.rip).is_some_and(|it| it.is_set);
        if is_of_loop || !process.breakpoints.sites.contains_key(&registers.0.rip) {
            self.on_loop_breakpoint(tid, registers)
        } else {
            self.on_stall_breakpoint(tid, registers)
        }
    }

    pub fn has_breakpoint(&self, tid: Tid, address: Address) -> bool {
        let process = self.tasks.process_of(tid);
        process.replaced_byte(address).is_some() && process.memory.peek(address) == Some(INT3)
    }

    /// Reads memory as far as it is mapped, and as it would be without breakpoints.
    pub fn read_without_breakpoints(&self, tid: Tid, start: Address, length: usize) -> Vec<u8> {
        let process = self.tasks.process_of(tid);
        let mut bytes = process.memory.peek_bytes(start, length);
        for (byte, address) in bytes.iter_mut().zip(start..) {
            if *byte == INT3 {
                *byte = process.replaced_byte(address).unwrap_or(INT3);
            }
        }
        bytes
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
    let mut registers = Registers::of(tid)?;
    registers.0.rip = registers.0.rip.wrapping_sub(1);
    Ok(registers)
}
