//! Delta debugging on a list, within a budget of attempts.

use std::ops::Range;

use splitbrain_core::base::log_target::SEARCH;

use crate::action::{Action, total_wait};
use crate::shrink::simplification::simpler_actions;

/// Removes parts of a list while it still fails.
pub struct Shrinker<'f, T> {
    pub items: Vec<T>,
    pub fails: &'f dyn Fn(&[T]) -> bool,
    /// How many of the first items are not removed.
    pub kept: usize,
    /// How many more candidates may be tried.
    pub budget: usize,
}

impl<T: Clone + PartialEq> Shrinker<'_, T> {
    /// Takes a step only when those before it remove nothing more: the later ones try many more candidates.
    pub fn repeat_steps(&mut self, steps: &[fn(&mut Self)]) {
        let mut next = 0;
        while next < steps.len() && self.budget > 0 {
            let before = self.items.clone();
            steps[next](self);
            next = if self.items == before { next + 1 } else { 0 };
        }
    }

    /// Spends an attempt on a candidate, and takes it if it fails. Returns whether it was taken.
    pub fn attempt(&mut self, candidate: Vec<T>) -> bool {
        if self.budget == 0 {
            return false;
        }
        self.budget -= 1;
        let fails = (self.fails)(&candidate);
        log::debug!(target: SEARCH, "shrink to {} lines, fails: {fails}, budget: {}", candidate.len(), self.budget);
        if fails {
            self.items = candidate;
        }
        fails
    }

    /// Takes the first candidate that differs from the items and fails. Returns whether there was one.
    pub fn take_first_failing(&mut self, candidates: impl IntoIterator<Item = Vec<T>>) -> bool {
        for candidate in candidates {
            if self.budget == 0 {
                break;
            }
            if candidate != self.items && self.attempt(candidate) {
                return true;
            }
        }
        false
    }

    /// Removes all items at once, then halves of them, and so on.
    #[cfg(feature = "processes")]
    pub fn drop_items(&mut self) {
        let mut size = self.items.len() - self.kept;
        while size > 0 {
            for range in self.ranges(self.items.len(), size) {
                self.replace(range, &[]);
            }
            size /= 2;
        }
    }

    pub fn replace(&mut self, old: Range<usize>, new: &[T]) -> bool {
        self.take_first_failing([spliced(&self.items, old, new)])
    }

    /// Splits the removable items before `end` into ranges. The last comes first: no earlier event depends on it, and
    /// its removal shifts no other range.
    pub fn ranges(&self, end: usize, size: usize) -> Vec<Range<usize>> {
        (self.kept + 1..=end).rev().step_by(size).map(|end| end.saturating_sub(size).max(self.kept)..end).collect()
    }
}

/// A line that shrinking may remove or simplify.
pub trait ShrinkableLine: Clone + PartialEq {
    fn action(&self) -> &Action;

    /// Returns a line with another action in the same place.
    fn with_action(&self, action: Action) -> Self;
}

impl ShrinkableLine for Action {
    fn action(&self) -> &Action {
        self
    }

    fn with_action(&self, action: Action) -> Self {
        action
    }
}

impl<L: ShrinkableLine> Shrinker<'_, L> {
    /// Removes many lines at once, then fewer. Where lines are needed for the time that they take, a wait takes their
    /// place, so that later lines meet the same events.
    pub fn drop_lines(&mut self) {
        let mut size = (self.items.len() - self.kept).div_ceil(2);
        while size > 0 {
            // A check at the end is usually needed, and would spoil every removal that includes it.
            let ends_with_check = size > 1 && self.items.last().is_some_and(|last| last.action().is_verify());
            for range in self.ranges(self.items.len() - usize::from(ends_with_check), size) {
                if !self.replace(range.clone(), &[])
                    && range.len() > 1
                    && let Some(time) = total_wait(self.items[range.clone()].iter().map(L::action))
                {
                    let wait = self.items[range.start].with_action(Action::Wait(time));
                    self.replace(range, &[wait]);
                }
            }
            size /= 2;
        }
    }

    pub fn simplify_lines(&mut self) {
        self.simplify_lines_in(0..self.items.len());
    }

    pub fn simplify_lines_in(&mut self, range: Range<usize>) {
        for at in range.rev() {
            let lines = self.items.clone();
            self.take_first_failing(simpler_actions(lines[at].action()).into_iter().map(|actions| {
                let new: Vec<_> = actions.into_iter().map(|action| lines[at].with_action(action)).collect();
                spliced(&lines, at..at + 1, &new)
            }));
        }
    }
}

pub fn spliced<T: Clone>(items: &[T], old: Range<usize>, new: &[T]) -> Vec<T> {
    [&items[..old.start], new, &items[old.end..]].concat()
}
