//! Records the instructions of a thread for a few rounds of its loop, across its syscalls and pauses.
//!
//! The thread has the same stops as at full speed, and only counts decide where a window begins and ends.

use std::collections::BTreeSet;
use std::ops::Range;

use splitbrain_sys::ptrace::{set_sigmask, sigmask};

use crate::abi::Address;
use crate::arch::SYSCALL;
use crate::ids::Tid;
use crate::maps::mappings_in;
use crate::process::is_ignored;
use crate::registers::Registers;
use crate::spin::progress::evidence::{Evidence, Heap, evidence_in};
use crate::spin::runtimes::runtime_of;
use crate::spin::state::LoopRuntime;
use crate::spin::stepping::Stepper;
use crate::spin::tracer::{ProbeEnd, Tracer};
use crate::spin::waiting::ExecutedInstruction;
use crate::tasks::Tasks;
use crate::tracing::{Signal, TraceEvent, Until, WaitStatus, is_in_syscall};

/// A window has so many rounds, unless it reaches one of the limits first.
const ROUNDS: usize = 6;
const MAX_STEPS: usize = 1 << 18;
const MAX_POLLS_PER_KIND: usize = 32;
/// A loop with no more instructions than these does little but poll.
pub(super) const MIN_STEPS_PER_POLL: u64 = 64;
/// No wait takes so many instructions from one poll to the next.
const STEPS_OF_WORK: usize = 1 << 16;
/// The length that is assumed of longer rounds. It allows 5,000 of them in a second.
const ASSUMED_STEPS_OF_WORK: u64 = 400_000;

/// The instructions that a thread has executed since its observation began.
pub(super) struct Window {
    /// The code of the vDSO is left out, because it counts the reads of the clock.
    instructions: Vec<ExecutedInstruction>,
    vdso: Range<Address>,
    is_in_vdso: bool,
    heap: Heap,
    reads: usize,
    stops: usize,
    /// The positions of the stops, by stack pointer and program counter. A round has each at least once.
    stop_positions: BTreeSet<[Address; 2]>,
    steps_since_poll: usize,
    first_round: FirstRound,
}

/// Finds the length of a round: after the first, the function with the loop executes no new code.
#[derive(Default)]
struct FirstRound {
    outermost_stack: Address,
    code: BTreeSet<Address>,
    has_bytecode: bool,
    steps: usize,
}

impl FirstRound {
    fn add(&mut self, instruction: &ExecutedInstruction, steps: usize) {
        let position = instruction.position;
        if position.stack < self.outermost_stack {
            return;
        }
        self.outermost_stack = position.stack;
        self.has_bytecode |= instruction.bytecode.is_some();
        let code = if self.has_bytecode { instruction.bytecode } else { Some(position.address) };
        if code.is_some_and(|address| self.code.insert(address)) {
            self.steps = steps;
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct WindowSummary {
    pub evidence: Evidence,
    pub steps_per_poll: u64,
}

impl Window {
    pub fn new(tasks: &Tasks, tid: Tid) -> Self {
        let mappings = mappings_in(tid.as_pid(), &(0..Address::MAX));
        // Runtimes with a JIT compiler have a garbage collector.
        let has_jit = mappings.iter().any(|mapping| mapping.access.contains('x') && mapping.path.is_none());
        let heap = match runtime_of(tasks, tid) {
            _ if tasks.process_of(tid).is_go => Heap::Go,
            LoopRuntime::Other if has_jit => Heap::Collected,
            _ => Heap::Reused,
        };
        let vdso = mappings.into_iter().find(|mapping| mapping.path.as_deref() == Some("[vdso]"));
        Self {
            instructions: Vec::new(),
            vdso: vdso.map_or(0..0, |mapping| mapping.addresses),
            is_in_vdso: false,
            heap,
            reads: 0,
            stops: 0,
            stop_positions: BTreeSet::new(),
            steps_since_poll: 0,
            first_round: FirstRound::default(),
        }
    }

    pub fn count_stop(&mut self, registers: &Registers) {
        // It has been counted as a read.
        if self.is_in_vdso {
            return;
        }
        self.stops += 1;
        self.stop_positions.insert([registers.sp(), registers.pc()]);
        self.steps_since_poll = 0;
    }

    /// Steps a thread until the window is full. `sees_syscalls` passes on the stops at their entries and exits.
    ///
    /// # Errors
    /// `Event` if the thread has had another stop, and `NoCycle` if its next instruction cannot be stepped.
    pub fn fill(&mut self, tracer: &mut dyn Tracer, tid: Tid, sees_syscalls: bool) -> Result<(), ProbeEnd> {
        loop {
            if !is_in_syscall(tid) {
                match self.step_keeping_signals(tracer, tid) {
                    Err(ProbeEnd::NoCycle) if is_at_syscall(tracer, tid)? => {}
                    end => return end,
                }
            }
            // A single step over a syscall may leave a trace in a register.
            match tracer.run(tid, Until::Syscall, None)? {
                TraceEvent::Stop(WaitStatus::PtraceSyscall(_)) if !sees_syscalls => {}
                // It was sent just before the thread's last stop.
                TraceEvent::Interrupt => {}
                event @ TraceEvent::Stop(_) => return Err(ProbeEnd::Event(event)),
            }
        }
    }

    /// The trap of a single step resets `SIGTRAP` to its default, if the thread blocks or ignores it.
    fn step_keeping_signals(&mut self, tracer: &mut dyn Tracer, tid: Tid) -> Result<(), ProbeEnd> {
        const TRAP_BIT: u64 = 1 << (Signal::SIGTRAP.0 - 1);
        if Registers::of(tid)?.awaits_restart() || is_ignored(tid.as_pid(), Signal::SIGTRAP) {
            return Err(ProbeEnd::NoCycle);
        }
        let mask = sigmask(tid.as_pid())?;
        if mask & TRAP_BIT == 0 {
            return self.step_until_full(tracer, tid);
        }
        set_sigmask(tid.as_pid(), mask & !TRAP_BIT)?;
        let end = self.step_until_full(tracer, tid);
        // This fails only if the thread has been killed, which `end` reports.
        let _ = set_sigmask(tid.as_pid(), mask);
        end
    }

    fn step_until_full(&mut self, tracer: &mut dyn Tracer, tid: Tid) -> Result<(), ProbeEnd> {
        let mut stepper = Stepper::for_thread(tracer.tasks(), tid)?;
        while !self.is_full() {
            self.add(stepper.step(tracer)?);
        }
        Ok(())
    }

    fn add(&mut self, instruction: ExecutedInstruction) {
        let was_in_vdso = self.is_in_vdso;
        self.is_in_vdso = self.vdso.contains(&instruction.position.address);
        if !self.is_in_vdso {
            self.instructions.push(instruction);
            self.first_round.add(&instruction, self.instructions.len());
            self.steps_since_poll += 1;
        } else if !was_in_vdso {
            self.reads += 1;
            self.steps_since_poll = 0;
        }
    }

    fn is_full(&self) -> bool {
        let polls = self.reads + self.stops;
        let kinds_of_polls = self.stop_positions.len().max(1);
        let rounds = if self.stops > 0 { self.stops / kinds_of_polls } else { self.reads };
        let has_rounds = rounds >= ROUNDS && self.steps() >= ROUNDS * self.first_round.steps;
        let is_at_limit = polls >= MAX_POLLS_PER_KIND * kinds_of_polls
            || self.steps() >= MAX_STEPS
            || self.steps_since_poll >= STEPS_OF_WORK;
        has_rounds || is_at_limit
    }

    pub fn steps(&self) -> usize {
        self.instructions.len()
    }

    /// Returns an instruction of the outermost function, which has the loop.
    pub fn loop_address(&self) -> Option<Address> {
        self.instructions.iter().map(|instruction| instruction.position).max().map(|position| position.address)
    }

    pub fn summarize(&self) -> WindowSummary {
        if self.steps_since_poll >= STEPS_OF_WORK {
            return WindowSummary { evidence: Evidence::Works, steps_per_poll: ASSUMED_STEPS_OF_WORK };
        }
        let mean = self.steps() / (self.reads + self.stops).max(1);
        // Rounding keeps a few instructions more or less, as in a patched syscall, from changing the schedule.
        let steps_per_poll = 1 << (mean as u64).max(MIN_STEPS_PER_POLL).ilog2();
        WindowSummary { evidence: evidence_in(&self.instructions, self.heap), steps_per_poll }
    }
}

fn is_at_syscall(tracer: &dyn Tracer, tid: Tid) -> nix::Result<bool> {
    let address = Registers::of(tid)?.pc();
    Ok(tracer.tasks().process_of(tid).memory.peek(address) == Some(SYSCALL))
}
