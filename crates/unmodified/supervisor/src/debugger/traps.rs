//! Sets the debugger's breakpoints, watchpoints and single steps for one run of a thread, and removes their traces.
//!
//! Breakpoints are in memory only between two syscalls. So no `fork` copies one, and no other module sees one.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use splitbrain_container::debug_link::watched_words;
use splitbrain_sys::ptrace::set_sigmask;

use crate::abi::Address;
use crate::arch::{BREAKPOINT, BREAKPOINT_ADVANCE, BREAKPOINT_SI_CODE, BreakpointCode, DebuggerTraps};
use crate::debugger::state::Debugger;
use crate::ids::Tid;
use crate::memory::AddressSpace;
use crate::process::Process;
use crate::registers::Registers;
use crate::tasks::Tasks;
use crate::tracing::{Resumption, Signal, Until, WaitStatus, blocked_signals, pending_signals};

/// A run of the program's own code, up to the next ptrace stop.
#[derive(Clone, Copy)]
pub(super) struct CodeRun {
    /// The address of its first instruction.
    pub address: Address,
    /// Whether the thread comes from an interrupted syscall.
    pub was_interrupted: bool,
    pub wanted: Resumption,
}

/// What has been changed for a run, and has to be undone after it.
pub(super) struct ActiveTraps {
    run: CodeRun,
    is_stepping: bool,
    debug_registers: DebuggerTraps,
    /// The code that the breakpoints have replaced.
    replaced: Vec<(Address, BreakpointCode)>,
    /// The thread's own signal mask, if `SIGTRAP` had to be unblocked.
    saved_mask: Option<u64>,
}

impl Debugger {
    /// Makes sure that a thread traps wherever the plan may stop it.
    pub(super) fn set_traps(&self, tasks: &mut Tasks, tid: Tid, run: CodeRun) -> io::Result<ActiveTraps> {
        let is_step_wanted = run.wanted.until == Until::Instruction;
        // A handler runs with a new signal mask, so its entry needs a stop.
        let has_signal = run.wanted.signal != Signal::NONE;
        let is_stepping = is_step_wanted
            || has_signal
            || self.plan.breakpoints.contains_key(&run.address)
            || self.step_range(tasks[tid].virtual_tid).is_some();

        // A single step traps anyway, and needs no breakpoints.
        let words = Vec::from_iter(watched_words(&self.plan.watched));
        let guessed = if is_stepping { None } else { self.plan.guessed_breakpoint };
        let debug_registers = tasks[tid].control.add_debugger_traps(tid, words, guessed)?;
        let replaced = if is_stepping { Vec::new() } else { self.insert_breakpoints(tasks.process_of(tid)) };
        let saved_mask = if is_step_wanted || has_signal { None } else { unblock_traps(tid, run.was_interrupted)? };
        Ok(ActiveTraps { run, is_stepping, debug_registers, replaced, saved_mask })
    }

    /// Undoes [`Self::set_traps`] after a thread has stopped. Returns that stop, unless one of these traps has caused it.
    pub(super) fn remove_traps(
        &mut self,
        tasks: &mut Tasks,
        tid: Tid,
        traps: &ActiveTraps,
        status: WaitStatus,
    ) -> io::Result<Option<WaitStatus>> {
        // A thread without registers has exited.
        let Ok(registers) = Registers::of(tid) else { return Ok(Some(status)) };
        traps.remove_breakpoints(&tasks.process_of(tid).memory);
        let has_hit_spin = tasks[tid].control.remove_debugger_traps(tid, &traps.debug_registers)?;
        if !traps.is_stepping || registers.pc() != traps.run.address {
            self.arrivals.remove(&tid);
        }

        let is_trap = status == WaitStatus::Stopped(tid, Signal::SIGTRAP);
        let is_ours = is_trap && traps.claim_trap(tid, registers, has_hit_spin)?;
        if is_ours && traps.is_stepping {
            registers.hide_single_step(&tasks.process_of(tid).memory, traps.run.address);
        }
        // Any other trap unblocks its signal also without a debugger.
        if let Some(mask) = traps.saved_mask
            && (is_ours || !is_trap)
        {
            set_sigmask(tid.as_pid(), mask)?;
        }
        Ok(if is_ours { None } else { Some(status) })
    }

    /// Returns whether the plan has a breakpoint at an address, and the code for which it was set is mapped there.
    pub(super) fn is_active_breakpoint(&self, process: &Process, address: Address) -> bool {
        let Some(code) = self.plan.breakpoints.get(&address) else { return false };
        process.read_without_breakpoints(address, code.len()) == *code
    }

    /// Returns the code that the breakpoints have replaced.
    fn insert_breakpoints(&self, process: &Process) -> Vec<(Address, BreakpointCode)> {
        let mut replaced = Vec::new();
        // In ascending order, no breakpoint changes the code of one that follows.
        for &address in self.plan.breakpoints.keys() {
            if self.is_active_breakpoint(process, address)
                && self.plan.guessed_breakpoint != Some(address)
                && let Some(code) = process.memory.peek::<BreakpointCode>(address)
                && code != BREAKPOINT
            {
                process.memory.poke(address, &BREAKPOINT);
                replaced.push((address, code));
            }
        }
        replaced
    }
}

impl ActiveTraps {
    /// Returns the ptrace request for the run.
    pub fn resumption(&self) -> Resumption {
        let until = if self.is_stepping { Until::Instruction } else { self.run.wanted.until };
        Resumption { until, ..self.run.wanted }
    }

    /// Returns whether only the debugger has caused a thread's `SIGTRAP`. If that came from a breakpoint, moves the
    /// thread back to the replaced instruction.
    fn claim_trap(&self, tid: Tid, registers: Registers, has_hit_spin: bool) -> io::Result<bool> {
        // The supervisor itself waits for this single step.
        if self.run.wanted.until == Until::Instruction {
            return Ok(false);
        }
        Ok(match ptrace::getsiginfo(tid.as_pid())?.si_code {
            BREAKPOINT_SI_CODE if self.replaced.iter().any(|(at, _)| at + BREAKPOINT_ADVANCE == registers.pc()) => {
                registers.with_pc(registers.pc() - BREAKPOINT_ADVANCE).store(tid)?;
                true
            }
            libc::TRAP_TRACE => self.is_stepping && !has_hit_spin,
            libc::TRAP_HWBKPT => !has_hit_spin,
            // The kernel reports the entry into a signal handler like this.
            libc::SIGTRAP => self.is_stepping,
            _ => false,
        })
    }

    fn remove_breakpoints(&self, memory: &AddressSpace) {
        for (address, code) in &self.replaced {
            // A JIT compiler may have replaced the code.
            if memory.peek(*address) == Some(BREAKPOINT) {
                memory.poke(*address, code);
            }
        }
    }
}

/// If `SIGTRAP` is blocked at a trap, the kernel unblocks it and removes its handler. Returns the mask to restore before
/// the program's next syscall could show it.
fn unblock_traps(tid: Tid, was_interrupted: bool) -> io::Result<Option<u64>> {
    let mask = blocked_signals(tid);
    if !Signal::SIGTRAP.is_in(mask) {
        return Ok(None);
    }
    // An interrupted `epoll_pwait` keeps its temporary mask until the signal is delivered.
    if was_interrupted && pending_signals(tid) != 0 {
        return Ok(None);
    }
    set_sigmask(tid.as_pid(), mask & !(1 << (libc::SIGTRAP - 1)))?;
    Ok(Some(mask))
}
