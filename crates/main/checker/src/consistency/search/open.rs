//! The operations that have not taken effect yet in a search. The cost of a step depends on how many operations are
//! concurrent, not on the length of the history. Operations must be put back in the reverse order of their removal.

use std::collections::{BTreeMap, BTreeSet};

use crate::consistency::key::Candidate;
use crate::consistency::model::Effect;
use crate::consistency::text_hash::TextHash;

/// A doubly linked list of completed operations, in the order of their invocations.
pub(super) struct OpenList {
    /// The neighbours of each operation. The last entry is a sentinel, which closes the list into a ring.
    links: Vec<Link>,
}

#[derive(Clone, Copy)]
struct Link {
    previous: usize,
    next: usize,
}

impl OpenList {
    /// Returns the list of the indices below `count` for which `is_listed` holds.
    pub fn of(count: usize, is_listed: impl Fn(usize) -> bool) -> Self {
        let sentinel = count;
        let mut links = vec![Link { previous: sentinel, next: sentinel }; count + 1];
        let mut last = sentinel;
        for index in (0..count).filter(|index| is_listed(*index)).chain([sentinel]) {
            links[last].next = index;
            links[index].previous = last;
            last = index;
        }
        Self { links }
    }

    pub fn remove(&mut self, index: usize) {
        // The operation keeps its own links, which `put_back` needs.
        let Link { previous, next } = self.links[index];
        self.links[previous].next = next;
        self.links[next].previous = previous;
    }

    pub fn put_back(&mut self, index: usize) {
        let Link { previous, next } = self.links[index];
        self.links[previous].next = index;
        self.links[next].previous = index;
    }

    /// Returns the operations that began before the end of this one.
    pub fn before_end_of(&self, other: usize, operations: &[Candidate<'_>]) -> impl Iterator<Item = usize> {
        self.all().take_while(move |index| Some(operations[*index].begun) < operations[other].ended)
    }

    /// Returns the operation that ends first.
    pub fn first_to_end(&self, operations: &[Candidate<'_>]) -> Option<usize> {
        let mut all = self.all();
        let mut first = all.next()?;
        for index in all {
            // This operation and all later ones begin too late to end first.
            if Some(operations[index].begun) >= operations[first].ended {
                break;
            }
            if operations[index].ended < operations[first].ended {
                first = index;
            }
        }
        Some(first)
    }

    fn all(&self) -> impl Iterator<Item = usize> {
        let sentinel = self.links.len() - 1;
        let ring = std::iter::successors(Some(self.links[sentinel].next), |index| Some(self.links[*index].next));
        ring.take_while(move |index| *index != sentinel)
    }
}

/// Operations of unknown outcome. Of those with the same effect only the first is offered: it can do all that a later
/// one can.
#[derive(Default)]
pub(super) struct OpenUnknown {
    /// The operations that are offered, each with the value that it needs if it is a compare-and-set.
    offered: BTreeSet<(Option<TextHash>, usize)>,
    /// The next operation with the same effect as each one.
    next: BTreeMap<usize, usize>,
}

impl OpenUnknown {
    pub fn of(operations: &[Candidate<'_>], effects: &[Effect]) -> Self {
        let mut open = Self::default();
        let mut last_with_effect = BTreeMap::new();
        for index in (0..operations.len()).filter(|index| operations[*index].ended.is_none()) {
            let effect = &effects[index];
            if let Some(earlier) = last_with_effect.insert(effect, index) {
                open.next.insert(earlier, index);
            } else {
                open.offered.insert((expected_value(effect), index));
            }
        }
        open
    }

    pub fn remove(&mut self, index: usize, effect: &Effect) {
        self.offered.remove(&(expected_value(effect), index));
        if let Some(next) = self.next.get(&index) {
            self.offered.insert((expected_value(effect), *next));
        }
    }

    pub fn put_back(&mut self, index: usize, effect: &Effect) {
        if let Some(next) = self.next.get(&index) {
            self.offered.remove(&(expected_value(effect), *next));
        }
        self.offered.insert((expected_value(effect), index));
    }

    /// Returns the offered operations that began before the end of `other`: the compare-and-sets that expect `value`,
    /// or all unconditional operations if that is `None`.
    pub fn before_end_of(
        &self,
        other: usize,
        value: Option<TextHash>,
        operations: &[Candidate<'_>],
    ) -> impl Iterator<Item = usize> {
        let offered = self.offered.range((value, 0)..(value, usize::MAX)).map(|(_, index)| *index);
        offered.take_while(move |index| Some(operations[*index].begun) < operations[other].ended)
    }
}

/// Returns the value that a compare-and-set expects.
fn expected_value(effect: &Effect) -> Option<TextHash> {
    if let Effect::Replace(from, _) = effect { Some(*from) } else { None }
}
