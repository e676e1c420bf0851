//! Proves that the state of a thread recurs at a breakpoint, and leads the thread to the least such state.
//!
//! Equal registers prove nothing, since a loop may count in memory. Copying memory at every hit would
//! be slow. So the words that are found to change are followed with the registers, and all memory is
//! compared only when these have recurred.

use std::collections::{BTreeMap, BTreeSet};

use crate::abi::Address;
use crate::spin::probe::{CpuState, Probe, ProbeEnd};
use crate::spin::snapshot::MemorySnapshot;

/// How often memory is compared before a probe gives up.
const MAX_COMPARISONS: usize = 4;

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
}

impl Probe<'_> {
    /// Runs a thread that has just hit the only breakpoint until its registers recur.
    pub fn await_recurrence(&mut self) -> Result<(), ProbeEnd> {
        self.follow(&BTreeSet::new()).map(drop)
    }

    /// Runs a thread that has just hit the only breakpoint until all its state has recurred.
    pub fn find_cycle(&mut self) -> Result<Cycle, ProbeEnd> {
        let (mut words, mut before) = (BTreeSet::new(), self.snapshot()?);
        for _ in 0..MAX_COMPARISONS {
            let lap = self.follow(&words)?;
            let memory = self.snapshot()?;
            if let Some(states) = lap {
                let changes = self.supervisor.visible_changes(self.tid, &before, &memory, states[0].general[1]);
                let changes = changes.ok_or(ProbeEnd::NoCycle)?;
                if changes.words.is_empty() {
                    return Ok(Cycle { states, memory, words, has_bookkeeping: changes.has_bookkeeping });
                }
                words.extend(changes.words.iter().map(|word| word.address));
            }
            before = memory;
        }
        Err(ProbeEnd::NoCycle)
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
            let memory = self.snapshot()?;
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
