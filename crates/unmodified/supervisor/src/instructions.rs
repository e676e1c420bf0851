//! Emulates the instructions that reveal the host without a syscall, such as a read of the CPU's counter.
//!
//! The kernel makes them raise `SIGSEGV`. The supervisor intercepts that signal, puts the results into
//! the registers, and skips the instruction.

use std::io;

use crate::arch::TrappedInstruction;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::run_queue::STOP_COST;
use crate::state::Supervisor;
use crate::time::Nanoseconds;

impl Supervisor {
    /// Returns the registers after the instruction at which a thread has got `SIGSEGV`, if that is one of
    /// the trapped ones, and how long the thread has to pause. Any other fault is the program's own.
    pub fn emulate_instruction(&mut self, tid: Tid) -> io::Result<Option<(Registers, Option<Nanoseconds>)>> {
        let (before, process) = (Registers::of(tid)?, self.tasks.process_of(tid));
        let Some(instruction) = TrappedInstruction::at(&process.memory, before.pc()) else { return Ok(None) };
        let (has_execed, mut pause) = (process.has_execed(), None);
        // Only this counts as a stop, because the other instructions do not trap on every host.
        let after = instruction.emulate(before, || {
            // The launcher reads the counter an unpredictable number of times, which must leave no trace.
            let counter = if has_execed { self.clock.tick_counter() } else { self.clock.last_counter() };
            pause = if has_execed { self.pace_counter_read(tid, &before).max(self.cost_of_call()) } else { None };
            self.count_stop(tid, STOP_COST);
            counter
        });
        Ok(Some((after, pause)))
    }
}
