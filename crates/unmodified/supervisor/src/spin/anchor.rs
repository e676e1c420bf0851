//! Probes a thread that real time has interrupted, and finds the anchor of its cycle.
//!
//! The anchor must not depend on where the interrupt came. It is the instruction with the lowest
//! address among those that a lap executes least often. A probe may always fail, which only costs time.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::abi::Address;
use crate::spin::cycle::{Cycle, MAX_LAP_STEPS};
use crate::spin::probe::{CpuState, Probe};
use crate::spin::tracer::ProbeEnd;

/// The most hits that the search for an anchor may take, once there is a cycle.
const MAX_SEARCH_HITS: usize = 20_000;
/// For so many laps an anchor must be hit alike, if bookkeeping changes. An instruction of CPython that is
/// specialized in vain alternates between two paths within 84 laps.
const REGULAR_LAPS: usize = 100;

/// An instruction of a cycle, and how often a lap executes it. The least is the best anchor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Landmark {
    count: usize,
    address: Address,
}

impl Probe<'_> {
    /// Proves that an interrupted thread is in a cycle, and leads it to the least state at the anchor. Its registers
    /// must recur within `max_hits`.
    pub fn prove(&mut self, max_hits: usize) -> Result<Cycle, ProbeEnd> {
        self.tracer.leave_atomic(self.tid)?;
        let address = self.state()?.pc();
        let cycle = self.find_cycle_on(&[address], max_hits)?;
        let start = Landmark { count: cycle.states.len(), address };
        self.hits_left = MAX_SEARCH_HITS;
        let anchor = match self.known_anchor(start)? {
            Some(anchor) => anchor,
            None => self.choose_anchor(start, &cycle)?,
        };
        drop(cycle);
        self.run_to(anchor)?;
        let cycle = self.find_cycle()?;
        self.go_to_least_state(cycle)
    }

    /// Finds a cycle at the last of the rarest instructions that a thread has passed.
    pub fn find_cycle_on(&mut self, path: &[Address], max_hits: usize) -> Result<Cycle, ProbeEnd> {
        self.hits_left = max_hits;
        let rarest = first_rarest(path.iter().rev(), &landmarks(path));
        // The first hit may come before the thread has executed anything.
        self.run_to(rarest.address)?;
        // Most threads that compute fail here, before any memory is copied.
        self.await_recurrence()?;
        self.hits_left = 4 * max_hits;
        self.find_cycle()
    }

    /// Returns the anchor of an earlier park, if a lap passes through its state. That saves the single steps.
    fn known_anchor(&mut self, start: Landmark) -> Result<Option<Address>, ProbeEnd> {
        let mut laps = BTreeMap::new();
        for known in self.known_states() {
            let anchor = known[0];
            if let Entry::Vacant(lap) = laps.entry(anchor) {
                self.set_breakpoints(&[start.address, anchor]);
                lap.insert(self.lap(start, anchor)?);
            }
            if laps[&anchor].iter().any(|state| state.general == known) {
                return Ok(Some(anchor));
            }
        }
        Ok(None)
    }

    /// Steps through a lap, and returns the best anchor among the instructions that every lap executes.
    fn choose_anchor(&mut self, start: Landmark, cycle: &Cycle) -> Result<Address, ProbeEnd> {
        let path = self.step_through_lap(start)?;
        let candidates = landmarks(&path);
        if !cycle.has_bookkeeping {
            return Ok(candidates[0].address);
        }
        // This differs between probes, so one that is not in every lap does not make all of them fail.
        let reference = first_rarest(path.iter(), &candidates);
        self.run_to(reference.address)?;
        for candidate in candidates {
            // One lap in thousands tries to specialize, which must not decide.
            if self.is_regular(reference, candidate)? || self.is_regular(reference, candidate)? {
                return Ok(candidate.address);
            }
        }
        Err(ProbeEnd::NoCycle)
    }

    /// Returns the addresses of the instructions of a lap.
    fn step_through_lap(&mut self, start: Landmark) -> Result<Vec<Address>, ProbeEnd> {
        self.set_breakpoints(&[]);
        let mut path = Vec::new();
        let mut passes = 0;
        while passes < start.count {
            if path.len() == MAX_LAP_STEPS {
                return Err(ProbeEnd::NoCycle);
            }
            let address = self.step()?;
            if address == start.address {
                passes += 1;
            }
            path.push(address);
        }
        Ok(path)
    }

    /// Returns whether a candidate is hit equally often, and with the same states, in many laps.
    fn is_regular(&mut self, reference: Landmark, candidate: Landmark) -> Result<bool, ProbeEnd> {
        /// With so many times its hits in one lap, it is the reference that laps leave out.
        const SKIPPED_LAPS: usize = 8;
        self.set_breakpoints(&[reference.address, candidate.address]);
        let mut first = None;
        for _ in 0..REGULAR_LAPS {
            let states = self.lap(reference, candidate.address)?;
            if states.len() >= SKIPPED_LAPS * candidate.count {
                return Err(ProbeEnd::NoCycle);
            }
            if states.len() != candidate.count || *first.get_or_insert_with(|| states.clone()) != states {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Runs one lap from a hit of `start`, and returns the states at `watched`. Both must have breakpoints.
    fn lap(&mut self, start: Landmark, watched: Address) -> Result<Vec<CpuState>, ProbeEnd> {
        let mut states = Vec::new();
        let mut passes = 0;
        while passes < start.count {
            let state = self.next_hit()?;
            if state.pc() == start.address {
                passes += 1;
            }
            if state.pc() == watched {
                states.push(state);
            }
        }
        Ok(states)
    }

    fn run_to(&mut self, address: Address) -> Result<(), ProbeEnd> {
        self.set_breakpoints(&[address]);
        self.next_hit().map(drop)
    }
}

/// Returns the first instruction of a path that is as rare as the best of its sorted `landmarks`.
fn first_rarest<'a>(path: impl Iterator<Item = &'a Address>, landmarks: &[Landmark]) -> Landmark {
    let mut as_rarest = path.map(|address| Landmark { address: *address, ..landmarks[0] });
    as_rarest.find(|it| landmarks.binary_search(it).is_ok()).expect("a path has a step")
}

/// Returns the instructions of a path, the best anchor first.
fn landmarks(path: &[Address]) -> Vec<Landmark> {
    let mut sorted = path.to_vec();
    sorted.sort_unstable();
    let mut landmarks: Vec<_> =
        sorted.chunk_by(Address::eq).map(|same| Landmark { count: same.len(), address: same[0] }).collect();
    landmarks.sort_unstable();
    landmarks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_anchor_is_the_same_wherever_a_lap_begins() {
        let mut path = [30, 10, 11, 10, 11, 25, 20, 10];
        for _ in 0..path.len() {
            path.rotate_left(1);
            let order: Vec<_> = landmarks(&path).iter().map(|it| (it.count, it.address)).collect();
            assert_eq!(order, [(1, 20), (1, 25), (1, 30), (2, 11), (3, 10)]);
        }
    }
}
