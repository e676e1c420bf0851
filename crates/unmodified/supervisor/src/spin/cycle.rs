//! Proves that the state of a thread recurs at a breakpoint, and leads the thread to the least such state.
//!
//! Equal registers prove nothing, since a loop may count in memory. Copying memory at every hit would
//! be slow. So the words that are found to change are followed with the registers, and all memory is
//! compared only when these have recurred. In a large process, all memory is the pages that a lap touches.

use std::collections::{BTreeMap, BTreeSet};

use crate::abi::{Address, MIN_PAGE_BYTES};
use crate::spin::probe::{CpuState, Probe, ProbeEnd};
use crate::spin::snapshot::MemorySnapshot;
use crate::spin::state::LoopRuntime;
use crate::spin::stepping::Stepper;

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
        let (mut words, mut before) = (BTreeSet::new(), self.snapshot());
        for _ in 0..MAX_COMPARISONS + if self.touched_pages.is_some() { MAX_PAGE_SEARCHES } else { 0 } {
            let lap = self.follow(&words)?;
            let memory = self.snapshot();
            if let Some(states) = lap {
                let changes = self.supervisor.visible_changes(self.tid, &before, &memory, states[0].general[1]);
                let changes = changes.ok_or(ProbeEnd::NoCycle)?;
                if changes.words.is_empty() {
                    if self.finds_new_pages(states.len())? {
                        before = self.snapshot();
                        continue;
                    }
                    let (has_bookkeeping, touched_pages) = (changes.has_bookkeeping, self.touched_pages.clone());
                    return Ok(Cycle { states, memory, words, has_bookkeeping, touched_pages });
                }
                words.extend(changes.words.iter().map(|word| word.address));
            }
            before = memory;
        }
        Err(ProbeEnd::NoCycle)
    }

    /// In a large process, steps through a lap of so many hits. Returns whether it touches pages that were not compared.
    fn finds_new_pages(&mut self, mut hits: usize) -> Result<bool, ProbeEnd> {
        let Some(mut pages) = self.touched_pages.clone() else { return Ok(false) };
        let (tid, known) = (self.tid, pages.len());
        self.without_breakpoint(|supervisor, site| {
            let mut stepper = Stepper::new(tid, site, LoopRuntime::Other)?;
            let start = stepper.next_address();
            for _ in 0..MAX_LAP_STEPS {
                let instruction = stepper.step(supervisor)?;
                for address in instruction.accessed.into_iter().flatten().chain([instruction.position.stack]) {
                    pages.extend(
                        [address, address.wrapping_add(MAX_OPERAND_BYTES - 1)].map(|it| it & !(MIN_PAGE_BYTES - 1)),
                    );
                }
                hits -= usize::from(stepper.next_address() == start);
                if hits == 0 {
                    return Ok(());
                }
            }
            Err(ProbeEnd::NoCycle)
        })?;
        Ok(self.touched_pages.insert(pages).len() > known)
    }

    /// Runs until the registers and `words` are as at an earlier hit. Returns the states on the way, if that is the hit
    /// at which the thread was.
    fn follow(&mut self, words: &BTreeSet<Address>) -> Result<Option<Vec<CpuState>>, ProbeEnd> {
        let (mut states, mut seen, mut state) = (Vec::new(), BTreeMap::new(), self.state()?);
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
        let (mut position, mut best) = (0, candidates[0]);
        for candidate in candidates {
            self.advance(&cycle, &mut position, candidate)?;
            if candidate == 0 {
                continue;
            }
            let memory = self.snapshot();
            let changes = || self.supervisor.visible_changes(self.tid, &cycle.memory, &memory, least.general[1]);
            if candidate == best || changes().ok_or(ProbeEnd::NoCycle)?.words.first().is_some_and(|it| it.new < it.old)
            {
                (best, cycle.memory) = (candidate, memory);
            }
        }
        self.advance(&cycle, &mut position, best)?;
        cycle.states.rotate_left(best);
        Ok(cycle)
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
