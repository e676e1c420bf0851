//! A sequence of random draws from one key, for random scripts and schedules.
//!
//! What a run itself draws uses a separate [`Draw`] for each purpose instead, so that one message more changes no other
//! draw.

use crate::base::draw::Draw;

/// A generator of random draws: a key, and the number of draws made from it so far.
#[derive(Clone, Debug)]
pub struct Rng {
    key: Draw,
    drawn: u64,
}

impl Rng {
    /// Returns a generator that draws from `key`.
    #[must_use]
    pub fn new(key: Draw) -> Self {
        Self { key, drawn: 0 }
    }

    /// Draws a whole number below `bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.drawn += 1;
        self.key.numbered(self.drawn).below(bound)
    }

    /// Draws the index of one of `count` items.
    pub fn index(&mut self, count: usize) -> usize {
        usize::try_from(self.below(count as u64)).expect("below a usize")
    }

    /// Draws `true` once in `count` times.
    pub fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    /// Draws one of `items`, each as often as the weight before it says; the first if all weights are 0.
    pub fn weighted<T: Copy>(&mut self, items: &[(u64, T)]) -> T {
        let total_weight: u64 = items.iter().map(|(weight, _)| weight).sum();
        let drawn = self.below(total_weight.max(1));
        let mut cumulative_weight = 0;
        for &(weight, item) in items {
            cumulative_weight += weight;
            if drawn < cumulative_weight {
                return item;
            }
        }
        items[0].1
    }

    /// Draws one of `items`, if there are any.
    pub fn any_of<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        if items.is_empty() {
            return None;
        }
        Some(self.one_of(items))
    }

    /// Draws one of `items`.
    pub fn one_of<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.index(items.len())]
    }
}
