//! Passes the supervisor's events to the stalls, and applies their decisions.

use std::io;

use splitbrain_core::base::Time;
use splitbrain_core::fault::Stall;

use crate::abi::Address;
use crate::arch::BREAKPOINT;
use crate::breakpoints::registers_before_breakpoint;
use crate::ids::Tid;
use crate::registers::Registers;
use crate::stalls::breakpoints::BreakpointDecision;
use crate::stalls::syscalls::SyscallDecision;
use crate::stalls::unheld::written_file;
use crate::state::Supervisor;
use crate::time::{MICROSECOND, Nanoseconds};
use crate::tracing::{Sequel, Signal, TraceEvent, Until, WaitStatus};
use crate::wait::{Stop, Wait, WaitReason};

impl Supervisor {
    /// Prepares the stalls that are due in a step.
    pub fn begin_step_of_stalls(&mut self, start: Nanoseconds) {
        if let Some(stalls) = &mut self.stalls {
            stalls.begin_step(&mut self.tasks, Time(start / MICROSECOND));
        }
    }

    /// Registers a thread that its process has just created.
    pub fn prepare_stalls_of(&mut self, tid: Tid) {
        if let Some(stalls) = &mut self.stalls {
            stalls.add_thread(&mut self.tasks, tid);
        }
    }

    /// Returns whether a thread is held before the syscall at whose entry it has stopped. It then makes the syscall
    /// again, so that the handler sees files and signals as they are after the stall.
    pub fn stall_before_syscall(&mut self, tid: Tid, syscall: Registers) -> io::Result<bool> {
        let Some(stalls) = &mut self.stalls else { return Ok(false) };
        match stalls.on_syscall(&mut self.tasks, tid, &syscall) {
            SyscallDecision::Pass => Ok(false),
            SyscallDecision::TrackWrite => {
                let network = self.network.as_ref().expect("a node with commands has a network");
                if let Some(path) =
                    written_file(tid, syscall.fd(), &network.config().output_directory, &self.substitutes)
                {
                    stalls.note_unheld_write(&self.tasks, tid, path);
                }
                Ok(false)
            }
            SyscallDecision::Hold(stall) => {
                self.hold(tid, syscall.rewound(), stall)?;
                Ok(true)
            }
        }
    }

    /// Holds a thread at a breakpoint, or lets it execute the instruction there. Passes on the breakpoints of `spin/`.
    pub fn on_breakpoint(&mut self, tid: Tid) -> io::Result<Sequel> {
        // A debug register at the same address has been hit already.
        let registers = registers_before_breakpoint(tid)?.past_debug_registers();
        let address = registers.pc();
        if !self.tasks.process_of(tid).is_stall_breakpoint(address) {
            return self.on_loop_breakpoint(tid, registers);
        }
        let stalls = self.stalls.as_mut().expect("node has stalls");
        match stalls.on_breakpoint(&mut self.tasks, tid, address) {
            BreakpointDecision::Hold(stall) => {
                self.hold(tid, registers, stall)?;
                Ok(Sequel::EndTurn)
            }
            BreakpointDecision::Execute { code, keeps_breakpoint } => {
                registers.store(tid)?;
                self.tasks.process_of(tid).memory.poke(address, &code);
                if keeps_breakpoint { self.step_over(tid, address) } else { Ok(Sequel::Resume) }
            }
        }
    }

    pub fn has_held_thread(&self) -> bool {
        let is_held = |tid| self.tasks.wait(tid).is_some_and(|wait| matches!(wait.reason, WaitReason::Stall));
        self.stalls.is_some() && self.tasks.tids().into_iter().any(is_held)
    }

    /// Blocks a thread, which later continues with these registers.
    fn hold(&mut self, tid: Tid, registers: Registers, stall: Stall) -> io::Result<()> {
        registers.store(tid)?;
        self.tasks[tid].stalls.mark_counted(registers.pc());
        let duration = stall.command.duration.0 * MICROSECOND;
        let wait = Wait {
            syscall: registers,
            reason: WaitReason::Stall,
            deadline: Some(self.clock.now().saturating_add(duration)),
            ticket: self.run_queue.next_ticket(),
            stop: Stop::SyscallExit,
            transferred: 0,
        };
        self.tasks.block(tid, wait);
        self.stalls.as_mut().expect("node has stalls").report(stall);
        Ok(())
    }

    /// Executes the instruction whose breakpoint has just been removed, and sets that again.
    fn step_over(&mut self, tid: Tid, address: Address) -> io::Result<Sequel> {
        let pid = self.tasks[tid].pid;
        let event = self.await_event(tid, Until::Instruction.into(), None)?;
        if let Some(process) = self.tasks.process(pid) {
            process.memory.poke(address, &BREAKPOINT);
        }
        if matches!(event, TraceEvent::Stop(WaitStatus::Stopped(_, Signal::SIGTRAP))) {
            return Ok(Sequel::Resume);
        }
        // Another event, such as a signal, may have come before the instruction. The thread then hits the breakpoint again.
        if self.tasks.thread(tid).is_some() && Registers::of(tid).is_ok_and(|now| now.pc() == address) {
            self.tasks[tid].stalls.mark_counted(address);
        }
        Ok(Sequel::Handle(event))
    }
}
