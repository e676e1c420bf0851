//! Records the instructions of a thread for a few rounds of its loop, across its syscalls.
//!
//! Only counts decide where a window ends. This file touches no tracee.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::abi::Address;
use crate::registers::Registers;
use crate::spin::polling::evidence::{Evidence, Heap, evidence_in};
use crate::spin::waiting::ExecutedInstruction;

/// A window has so many rounds, unless it reaches one of the limits first.
const ROUNDS: usize = 6;
const STEPS_OF_SHORT_WINDOW: usize = 1 << 14;
const STEPS_OF_LONG_WINDOW: usize = 1 << 16;
/// Short rounds are cheap, so a window has more of them.
const MIN_STEPS: usize = 1 << 11;
/// So many steps lead from a poll back to the function with the loop.
const STEPS_FOR_LOCATION: usize = 1 << 7;
const MAX_POLLS_PER_KIND: usize = 32;
/// A loop with no more instructions than these does little but poll.
const MIN_STEPS_PER_POLL: u64 = 64;
/// Few waits take so many instructions from one poll to the next.
const STEPS_OF_WORK: usize = 1 << 15;
/// The length that is assumed of longer rounds. It allows 5,000 of them in a second.
const ASSUMED_STEPS_OF_WORK: u64 = 400_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WindowLength {
    /// The thread is known to wait, so the window only has to show where.
    Location,
    Short,
    Long,
}

/// The instructions that a thread has executed since its observation began.
pub(super) struct Window {
    /// The code of the vDSO is left out, because it counts the reads of the clock.
    instructions: Vec<ExecutedInstruction>,
    vdso: Range<Address>,
    is_in_vdso: bool,
    heap: Heap,
    length: WindowLength,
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

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct WindowSummary {
    pub evidence: Evidence,
    pub steps_per_poll: u64,
}

impl Window {
    pub fn new(vdso: Range<Address>, heap: Heap, length: WindowLength) -> Self {
        Self {
            instructions: Vec::new(),
            vdso,
            is_in_vdso: false,
            heap,
            length,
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

    pub fn add(&mut self, instruction: ExecutedInstruction) {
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

    pub fn is_full(&self) -> bool {
        if self.length == WindowLength::Location {
            return self.steps() >= STEPS_FOR_LOCATION;
        }
        let polls = self.reads + self.stops;
        let kinds_of_polls = self.stop_positions.len().max(1);
        let rounds = if self.stops > 0 { self.stops / kinds_of_polls } else { self.reads };
        let has_rounds = rounds >= ROUNDS && self.steps() >= MIN_STEPS.max(ROUNDS * self.first_round.steps);
        let is_at_limit =
            polls >= MAX_POLLS_PER_KIND * kinds_of_polls || self.is_cut() || self.steps_since_poll >= STEPS_OF_WORK;
        has_rounds || is_at_limit
    }

    fn is_cut(&self) -> bool {
        // Without a poll, a short window goes on until it shows whether the round is long enough to be work.
        let is_short = self.length == WindowLength::Short && self.steps_since_poll < STEPS_OF_SHORT_WINDOW / 2;
        self.steps() >= if is_short { STEPS_OF_SHORT_WINDOW } else { STEPS_OF_LONG_WINDOW }
    }

    pub fn steps(&self) -> usize {
        self.instructions.len()
    }

    /// Returns an instruction of the outermost function, which has the loop.
    pub fn loop_address(&self) -> Option<Address> {
        self.instructions.iter().map(|instruction| instruction.position).max().map(|position| position.address)
    }

    pub fn summarize(&self) -> WindowSummary {
        if self.length == WindowLength::Location {
            return WindowSummary::default();
        }
        if self.steps_since_poll >= STEPS_OF_WORK {
            return WindowSummary { evidence: Evidence::Works, steps_per_poll: ASSUMED_STEPS_OF_WORK };
        }
        let mean = self.steps() / (self.reads + self.stops).max(1);
        // Rounding keeps a few instructions more or less, as with another version of libc, from changing the schedule.
        let steps_per_poll = 1 << (mean as u64).max(MIN_STEPS_PER_POLL).ilog2();
        let mut evidence = evidence_in(&self.instructions, self.heap);
        if self.is_cut() {
            // The window may have too few rounds to show a counter.
            evidence = evidence.max(Evidence::Changes);
        }
        WindowSummary { evidence, steps_per_poll }
    }
}
