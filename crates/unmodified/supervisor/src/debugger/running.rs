//! Decides whether a thread of the debugged process stops before its next instruction, and how it runs on.
//!
//! A trap decides nothing: it only returns control. Each reason to stop is checked just before the thread continues
//! with its own code, so it does not matter whether a breakpoint, a stall or a probe of `spin/` has brought it there.

use std::io;

use splitbrain_container::debug_link::DebugStopCause;

use crate::abi::Address;
use crate::arch::SYSCALL;
use crate::debugger::state::Debugger;
use crate::debugger::traps::CodeRun;
use crate::debugger::view::NodeView;
use crate::ids::{Tid, VirtualPid};
use crate::registers::Registers;
use crate::tracing::{Resumption, Signal, Until, is_in_syscall};

/// How a thread runs to its next ptrace stop.
pub(super) enum NextRun {
    /// As without a debugger.
    Unobserved,
    /// It only enters or leaves a syscall, and so needs no traps.
    Syscall(Until),
    /// It executes its own code, with the traps of the plan.
    Code(CodeRun),
}

impl Debugger {
    /// Makes the stops that are due before a thread continues as `wanted`, and returns how to run it.
    pub(super) fn prepare_run(&mut self, node: &NodeView<'_>, tid: Tid, wanted: Resumption) -> io::Result<NextRun> {
        let process = node.tasks.process_of(tid);
        if self.debugged != Some(process.virtual_pid) {
            return Ok(NextRun::Unobserved);
        }
        self.poll_interrupt();
        if !self.is_observing() {
            self.arrivals.remove(&tid);
            return Ok(NextRun::Unobserved);
        }

        let registers = Registers::of(tid)?;
        let address = registers.pc();
        // Breakpoints have to be removed before every syscall.
        let until = if wanted.until == Until::Instruction { wanted.until } else { Until::Syscall };
        let run =
            CodeRun { address, was_interrupted: registers.was_interrupted(), wanted: Resumption { until, ..wanted } };
        if wanted.signal != Signal::NONE {
            return Ok(NextRun::Code(run));
        }
        if is_in_syscall(tid) || registers.awaits_restart() {
            self.arrivals.insert(tid, registers.syscall_address());
            return Ok(NextRun::Syscall(until));
        }
        // For the program, a syscall that the supervisor restarts is still in progress.
        if let Some(wait) = &node.tasks[tid].interrupted
            && wait.syscall.rewound().has_same_pc_and_sp(&registers)
        {
            return Ok(NextRun::Syscall(until));
        }

        self.stop_if_changed(node, tid);
        self.stop_if_reached(node, tid);
        self.stop_if_step_is_blocked(node, tid);
        self.stop_if_arrived(node, tid, address);
        self.has_run_code = true;
        // A single step over a syscall may leave a trace in a register.
        let is_at_syscall = process.memory.peek_bytes(address, SYSCALL.len()) == SYSCALL;
        Ok(if is_at_syscall { NextRun::Syscall(until) } else { NextRun::Code(run) })
    }

    /// Stops if the planned moment has come, or the user has interrupted the run.
    pub(super) fn stop_if_reached(&mut self, node: &NodeView<'_>, tid: Tid) {
        self.poll_interrupt();
        if self.has_reached_goal() {
            self.stop(node, tid, DebugStopCause::Reached);
        }
    }

    /// While gdb steps over a breakpoint, it listens to no other thread. So that step ends before `next` runs.
    fn stop_if_step_is_blocked(&mut self, node: &NodeView<'_>, next: Tid) {
        if let Some(stepping) = self.only_thread(node)
            && stepping != next
            && let Some((_, range)) = &self.plan.step
            && (node.registers_of)(stepping).is_some_and(|registers| !range.contains(&registers.pc()))
        {
            self.stop(node, stepping, DebugStopCause::StepBlocked);
        }
    }

    /// Stops if a thread has just arrived at a breakpoint, or has left the range through which it steps.
    fn stop_if_arrived(&mut self, node: &NodeView<'_>, tid: Tid, address: Address) {
        let process = node.tasks.process_of(tid);
        // A stall comes first. Otherwise it would hold the thread while gdb steps over its breakpoint.
        if process.has_breakpoint(address) {
            return;
        }
        let last_arrival = self.arrivals.insert(tid, address);
        if last_arrival == Some(address) {
            return;
        }
        let ends_step = self.step_range(node.tasks[tid].virtual_tid).is_some_and(|range| !range.contains(&address));
        let may_report = self.only_thread(node).is_none_or(|only| only == tid);
        if ends_step || (may_report && self.is_active_breakpoint(process, address)) {
            self.stop(node, tid, DebugStopCause::Arrived);
        }
    }

    /// Returns the only thread that may report a breakpoint, if the plan names one that is alive.
    fn only_thread(&self, node: &NodeView<'_>) -> Option<Tid> {
        node.tasks.real_tid(VirtualPid(self.plan.only_thread?))
    }
}
