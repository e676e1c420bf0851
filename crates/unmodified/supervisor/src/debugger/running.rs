//! Runs a thread of the debugged process, and hides the ptrace stops that only the debugger needs.
//!
//! A trap decides nothing: it only returns control. Each reason to stop is checked just before the thread continues
//! with its own code, so it does not matter whether a breakpoint, a stall or a probe of `spin/` has brought it there.
//!
//! Breakpoints are in memory only between two syscalls. So no `fork` copies one, and no other module sees one.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use splitbrain_container::debug_link::{DebugStopCause, watched_words};
use splitbrain_sys::ptrace::set_sigmask;

use crate::abi::Address;
use crate::arch::{BREAKPOINT, BREAKPOINT_ADVANCE, BREAKPOINT_SI_CODE, BreakpointCode, SYSCALL};
use crate::ids::{Tid, VirtualPid};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::tracing::{Resumption, Signal, Until, WaitStatus, blocked_signals, is_in_syscall, pending_signals};

impl Supervisor {
    /// Does what [`Self::run_thread`] promises.
    pub fn run_debugged(&mut self, tid: Tid, mut wanted: Resumption) -> io::Result<WaitStatus> {
        while self.is_debugged(tid) {
            self.debugger_mut().poll_interrupt();
            if !self.debugger().is_observing() {
                self.debugger_mut().arrivals.remove(&tid);
                break;
            }
            match self.run_observed(tid, wanted)? {
                Some(WaitStatus::PtraceSyscall(_)) if wanted.until != Until::Syscall => {}
                Some(status) => return Ok(status),
                None => self.watchdog.restart_limit(),
            }
            wanted.signal = Signal::NONE;
        }
        self.run_to_ptrace_stop(tid, wanted)
    }

    /// Runs a thread to its next ptrace stop. Returns that, unless it is a trap of the debugger.
    fn run_observed(&mut self, tid: Tid, wanted: Resumption) -> io::Result<Option<WaitStatus>> {
        let registers = Registers::of(tid)?;
        let address = registers.pc();
        let until = if wanted.until == Until::Instruction { wanted.until } else { Until::Syscall };
        if wanted.signal != Signal::NONE {
            return self.run_code(tid, &registers, Resumption { until, ..wanted });
        }
        let is_rewound = self.tasks[tid]
            .interrupted
            .as_ref()
            .is_some_and(|wait| wait.syscall.rewound().has_same_pc_and_sp(&registers));
        if is_in_syscall(tid) || registers.awaits_restart() {
            self.debugger_mut().arrivals.insert(tid, registers.syscall_address());
        } else if !is_rewound {
            self.stop_before_instruction(tid, address);
            self.debugger_mut().has_run_code = true;
            // A single step over a syscall may leave a trace in a register.
            if self.tasks.process_of(tid).memory.peek_bytes(address, SYSCALL.len()) != SYSCALL {
                return self.run_code(tid, &registers, until.into());
            }
        }
        self.run_to_ptrace_stop(tid, until.into()).map(Some)
    }

    fn stop_before_instruction(&mut self, tid: Tid, address: Address) {
        self.stop_if_changed(tid);
        self.stop_if_reached(tid);
        self.stop_if_step_is_blocked(tid);
        // A stall comes first. Otherwise it would hold the thread while gdb steps over its breakpoint.
        if self.has_breakpoint(tid, address) || self.debugger_mut().arrivals.insert(tid, address) == Some(address) {
            return;
        }
        let id = self.tasks[tid].virtual_tid.0;
        let ends_step = self
            .debugger()
            .plan
            .step
            .as_ref()
            .is_some_and(|(thread, range)| *thread == id && !range.contains(&address));
        if ends_step || self.only_thread().is_none_or(|only| only == tid) && self.is_active_breakpoint(tid, address) {
            self.stop_for_debugger(tid, DebugStopCause::Arrived);
        }
    }

    pub(super) fn stop_if_reached(&mut self, tid: Tid) {
        self.debugger_mut().poll_interrupt();
        if self.debugger().has_reached_goal() {
            self.stop_for_debugger(tid, DebugStopCause::Reached);
        }
    }

    /// While gdb steps over a breakpoint, it listens to no other thread. So that step ends before `next` runs.
    fn stop_if_step_is_blocked(&mut self, next: Tid) {
        if let Some(stepping) = self.only_thread()
            && stepping != next
            && let Some((_, range)) = &self.debugger().plan.step
            && self.registers_of(stepping).is_some_and(|registers| !range.contains(&registers.pc()))
        {
            self.stop_for_debugger(stepping, DebugStopCause::StepBlocked);
        }
    }

    fn only_thread(&self) -> Option<Tid> {
        self.tasks.real_tid(VirtualPid(self.debugger().plan.only_thread?))
    }

    fn is_active_breakpoint(&self, tid: Tid, address: Address) -> bool {
        let code = self.debugger().plan.breakpoints.get(&address);
        code.is_some_and(|code| self.read_without_breakpoints(tid, address, code.len()) == *code)
    }

    /// Runs the program's own code, with the traps of the plan.
    fn run_code(&mut self, tid: Tid, before: &Registers, wanted: Resumption) -> io::Result<Option<WaitStatus>> {
        let address = before.pc();
        let plan = &self.debugger().plan;
        let is_stepping = wanted.until == Until::Instruction
            // A handler runs with a new signal mask.
            || wanted.signal != Signal::NONE
            || plan.breakpoints.contains_key(&address)
            || plan.step.as_ref().is_some_and(|(thread, _)| *thread == self.tasks[tid].virtual_tid.0);
        let (words, guessed) =
            (Vec::from_iter(watched_words(&plan.watched)), if is_stepping { None } else { plan.guessed_breakpoint });
        let traps = self.tasks[tid].control.add_debugger_traps(tid, words, guessed)?;
        let replaced = if is_stepping { Vec::new() } else { self.insert_breakpoints(tid) };
        let mask = if wanted.signal == Signal::NONE && wanted.until != Until::Instruction {
            unblock_traps(tid, before)?
        } else {
            None
        };
        let until = if is_stepping { Until::Instruction } else { wanted.until };
        let status = self.run_to_ptrace_stop(tid, Resumption { until, ..wanted })?;
        let Ok(registers) = Registers::of(tid) else { return Ok(Some(status)) };
        self.remove_breakpoints(tid, &replaced);
        let has_hit_spin = self.tasks[tid].control.remove_debugger_traps(tid, &traps)?;
        if !is_stepping || registers.pc() != address {
            self.debugger_mut().arrivals.remove(&tid);
        }
        let is_trap = status == WaitStatus::Stopped(tid, Signal::SIGTRAP);
        let is_ours = is_trap
            && wanted.until != Until::Instruction
            && match ptrace::getsiginfo(tid.as_pid())?.si_code {
                BREAKPOINT_SI_CODE if replaced.iter().any(|(at, _)| at + BREAKPOINT_ADVANCE == registers.pc()) => {
                    registers.with_pc(registers.pc() - BREAKPOINT_ADVANCE).store(tid)?;
                    true
                }
                libc::TRAP_TRACE => is_stepping && !has_hit_spin,
                libc::TRAP_HWBKPT => !has_hit_spin,
                // The kernel reports the entry into a signal handler like this.
                libc::SIGTRAP => is_stepping,
                _ => false,
            };
        if is_ours && is_stepping {
            registers.hide_single_step(&self.tasks.process_of(tid).memory, address);
        }
        // Any other trap unblocks its signal also without a debugger.
        if let Some(mask) = mask
            && (is_ours || !is_trap)
        {
            set_sigmask(tid.as_pid(), mask)?;
        }
        Ok((!is_ours).then_some(status))
    }

    /// Returns the code that the breakpoints have replaced.
    fn insert_breakpoints(&self, tid: Tid) -> Vec<(Address, BreakpointCode)> {
        let memory = &self.tasks.process_of(tid).memory;
        let mut replaced = Vec::new();
        // In ascending order, no breakpoint changes the code of one that follows.
        for &address in self.debugger().plan.breakpoints.keys() {
            if self.is_active_breakpoint(tid, address)
                && self.debugger().plan.guessed_breakpoint != Some(address)
                && let Some(code) = memory.peek(address).filter(|code| *code != BREAKPOINT)
            {
                memory.poke(address, &BREAKPOINT);
                replaced.push((address, code));
            }
        }
        replaced
    }

    fn remove_breakpoints(&self, tid: Tid, replaced: &[(Address, BreakpointCode)]) {
        let memory = &self.tasks.process_of(tid).memory;
        for (address, code) in replaced {
            // A JIT compiler may have replaced the code.
            if memory.peek(*address) == Some(BREAKPOINT) {
                memory.poke(*address, code);
            }
        }
    }
}

/// If `SIGTRAP` is blocked at a trap, the kernel unblocks it and removes its handler. Returns the mask to restore before
/// the program's next syscall could show it.
fn unblock_traps(tid: Tid, registers: &Registers) -> io::Result<Option<u64>> {
    let mask = blocked_signals(tid);
    // An interrupted `epoll_pwait` keeps its temporary mask until the signal is delivered.
    if !Signal::SIGTRAP.is_in(mask) || registers.was_interrupted() && pending_signals(tid) != 0 {
        return Ok(None);
    }
    set_sigmask(tid.as_pid(), mask & !(1 << (libc::SIGTRAP - 1)))?;
    Ok(Some(mask))
}
