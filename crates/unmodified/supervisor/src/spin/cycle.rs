//! Proves that the state of a thread recurs at a breakpoint, and leads the thread to the least such state.
//!
//! Equal registers prove nothing, since a loop may count in memory. Copying memory at every hit would
//! be slow. So the words that are found to change are followed with the registers, and all memory is
//! compared only when these have recurred. In a large process, all memory is the pages that a lap touches.

use std::collections::{BTreeMap, BTreeSet};

use crate::abi::Address;
use crate::spin::probe::{CpuState, Probe, visible_changes};
use crate::spin::snapshot::{MemorySnapshot, page_of};
use crate::spin::state::LoopRuntime;
use crate::spin::stepping::Stepper;
use crate::spin::tracer::ProbeEnd;

/// How often memory is compared before a probe gives up.
const MAX_COMPARISONS: usize = 4;
/// How many more comparisons may end with the finding that a lap touches further pages.
const MAX_PAGE_SEARCHES: usize = 4;
/// The most instructions in a lap.
pub const MAX_LAP_STEPS: usize = 200_000;
/// The widest operand, apart from that of `xsave`, which is on the stack.
const MAX_OPERAND_BYTES: u64 = 64;

/// A cycle, at whose first state the thread is stopped.
pub struct Cycle {
    /// The states at the hits of one lap.
    pub states: Vec<CpuState>,
    /// The memory at the first of them.
    pub memory: MemorySnapshot,
    /// The words that are known to change within a lap.
    pub words: BTreeSet<Address>,
    /// Whether the bookkeeping of CPython changes from lap to lap, so that laps may take different paths.
    pub has_bookkeeping: bool,
    /// The pages that a lap touches, if `memory` has only those because the process is large.
    pub touched_pages: Option<BTreeSet<Address>>,
}

impl Probe<'_> {
    /// Runs a thread that has just hit the only breakpoint until its registers recur.
    pub fn await_recurrence(&mut self) -> Result<(), ProbeEnd> {
        self.follow(&BTreeSet::new()).map(drop)
    }

    /// Runs a thread that has just hit the only breakpoint until all its state has recurred.
    pub fn find_cycle(&mut self) -> Result<Cycle, ProbeEnd> {
        let mut words = BTreeSet::new();
        let mut before = self.snapshot();
        let page_searches = if self.touched_pages.is_some() { MAX_PAGE_SEARCHES } else { 0 };
        for _ in 0..MAX_COMPARISONS + page_searches {
            let lap = self.follow(&words)?;
            let memory = self.snapshot();
            let Some(states) = lap else {
                // The thread has only now entered its cycle.
                before = memory;
                continue;
            };
            let changes = visible_changes(self.process(), &before, &memory, states[0].sp()).ok_or(ProbeEnd::NoCycle)?;
            if !changes.words.is_empty() {
                // These words may recur in a longer lap.
                words.extend(changes.words.iter().map(|word| word.address));
                before = memory;
            } else if self.finds_new_pages(states.len())? {
                before = self.snapshot();
            } else {
                let touched_pages = self.touched_pages.clone();
                return Ok(Cycle { states, memory, words, has_bookkeeping: changes.has_bookkeeping, touched_pages });
            }
        }
        Err(ProbeEnd::NoCycle)
    }

    /// In a large process, steps through a lap of so many hits. Returns whether it touches pages that were not
    /// compared.
    fn finds_new_pages(&mut self, mut hits: usize) -> Result<bool, ProbeEnd> {
        let Some(mut pages) = self.touched_pages.clone() else { return Ok(false) };
        let tid = self.tid;
        let known_pages = pages.len();
        self.without_breakpoint(|tracer, site| {
            let mut stepper = Stepper::new(tid, site, LoopRuntime::Other)?;
            let start = stepper.next_address();
            for _ in 0..MAX_LAP_STEPS {
                let instruction = stepper.step(tracer)?;
                for address in instruction.accessed.into_iter().flatten().chain([instruction.position.stack]) {
                    // An operand may reach into the next page.
                    let last_byte = address.wrapping_add(MAX_OPERAND_BYTES - 1);
                    pages.insert(page_of(address));
                    pages.insert(page_of(last_byte));
                }
                if stepper.next_address() == start {
                    hits -= 1;
                }
                if hits == 0 {
                    return Ok(());
                }
            }
            Err(ProbeEnd::NoCycle)
        })?;
        let has_new_pages = pages.len() > known_pages;
        self.touched_pages = Some(pages);
        Ok(has_new_pages)
    }

    /// Runs until the registers and `words` are as at an earlier hit. Returns the states on the way, if that is the hit
    /// at which the thread was.
    fn follow(&mut self, words: &BTreeSet<Address>) -> Result<Option<Vec<CpuState>>, ProbeEnd> {
        let mut states = Vec::new();
        let mut seen = BTreeMap::new();
        let mut state = self.state()?;
        loop {
            let values: Vec<_> = words.iter().map(|word| self.word_at(*word)).collect();
            if let Some(earlier) = seen.insert((values, state.clone()), states.len()) {
                return Ok((earlier == 0).then_some(states));
            }
            states.push(state);
            state = self.next_hit()?;
        }
    }

    /// Goes on to the state with the least registers, and among those with the least memory.
    pub fn go_to_least_state(&mut self, mut cycle: Cycle) -> Result<Cycle, ProbeEnd> {
        let least = cycle.states.iter().min().expect("a cycle has a state").clone();
        let candidates: Vec<_> = (0..cycle.states.len()).filter(|index| cycle.states[*index] == least).collect();
        // The thread is in the cycle permanently, so these hits are not wasted.
        self.hits_left += 2 * cycle.states.len();
        let mut position = 0;
        let mut best = candidates[0];
        for candidate in candidates {
            self.advance(&cycle, &mut position, candidate)?;
            if candidate == 0 {
                // The cycle has the memory of this state already.
                continue;
            }
            let memory = self.snapshot();
            if candidate == best || self.is_less(&memory, &cycle.memory, least.sp())? {
                best = candidate;
                cycle.memory = memory;
            }
        }
        self.advance(&cycle, &mut position, best)?;
        cycle.states.rotate_left(best);
        Ok(cycle)
    }

    /// Orders two snapshots by the first word in which they visibly differ.
    fn is_less(&self, memory: &MemorySnapshot, other: &MemorySnapshot, stack: Address) -> Result<bool, ProbeEnd> {
        let changes = visible_changes(self.process(), other, memory, stack).ok_or(ProbeEnd::NoCycle)?;
        Ok(changes.words.first().is_some_and(|word| word.new < word.old))
    }

    /// Runs from one state of a cycle to another.
    fn advance(&mut self, cycle: &Cycle, position: &mut usize, target: usize) -> Result<(), ProbeEnd> {
        while *position != target {
            *position = (*position + 1) % cycle.states.len();
            if self.next_hit()? != cycle.states[*position] {
                return Err(ProbeEnd::NoCycle);
            }
        }
        Ok(())
    }
}
