//! Counts the abstract states that a search has reached, and which seed reached each of them first.
//!
//! The count is exact, and does not depend on the number of CPUs or machines: the states of several searches are
//! joined one by one.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::run::states::StateCode;

/// The abstract states of a search. They are serialized as a list for each seed that has reached new states: the seed,
/// followed by these states.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Vec<u64>>", into = "Vec<Vec<u64>>")]
pub struct Coverage(BTreeMap<StateCode, u64>);

impl Coverage {
    /// Adds the states that a seed has reached.
    pub fn add(&mut self, seed: u64, states: &BTreeSet<StateCode>) {
        for &state in states {
            // Schedules may finish in any order, so the least seed counts as the first.
            self.0.entry(state).and_modify(|first| *first = seed.min(*first)).or_insert(seed);
        }
    }

    /// Adds the states that other seeds have reached.
    pub fn join(&mut self, other: &Self) {
        for (&state, &seed) in &other.0 {
            self.0.entry(state).and_modify(|first| *first = seed.min(*first)).or_insert(seed);
        }
    }

    /// Removes the states that only seeds after `last` have reached.
    pub fn truncate_after(&mut self, last: u64) {
        self.0.retain(|_, seed| *seed <= last);
    }

    /// Returns the number of states.
    #[must_use]
    pub fn states(&self) -> u64 {
        self.0.len() as u64
    }
}

impl From<Coverage> for Vec<Vec<u64>> {
    fn from(Coverage(states): Coverage) -> Self {
        let mut by_seed = BTreeMap::<u64, Vec<u64>>::new();
        for (state, seed) in states {
            by_seed.entry(seed).or_insert_with(|| vec![seed]).push(state.into());
        }
        by_seed.into_values().collect()
    }
}

/// Numbers that are no states are ignored. The digest of the report is wrong then, which is how damage is noticed.
impl From<Vec<Vec<u64>>> for Coverage {
    fn from(by_seed: Vec<Vec<u64>>) -> Self {
        let states = by_seed.iter().filter_map(|list| list.split_first()).flat_map(|(seed, states)| {
            states.iter().filter_map(|state| Some((StateCode::try_from(*state).ok()?, *seed)))
        });
        Self(states.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_machines_have_seen_adds_up_in_any_order() {
        let seeds: Vec<(u64, BTreeSet<StateCode>)> =
            (1..=9).map(|seed| (seed, (0..5).map(|n| (n * 7) % (seed as u32 + 3)).collect())).collect();
        let of = |part: &dyn Fn(u64) -> bool| {
            let mut coverage = Coverage::default();
            for (seed, states) in seeds.iter().rev().filter(|(seed, _)| part(*seed)) {
                coverage.add(*seed, states);
            }
            coverage
        };
        let mut joined = of(&|seed| seed % 2 == 0);
        joined.join(&of(&|seed| seed % 2 == 1));
        assert_eq!(joined, of(&|_| true));
        let text = serde_json::to_string(&joined).unwrap();
        assert_eq!(serde_json::from_str::<Coverage>(&text).unwrap(), joined);
        joined.truncate_after(4);
        assert_eq!(joined, of(&|seed| seed <= 4));
    }
}
