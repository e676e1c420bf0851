//! The operations that have not taken effect yet in a search. Each step costs as much as operations overlap, however
//! long the history is. Operations are put back in the reverse order of their removal.

use std::collections::{BTreeMap, BTreeSet};

use crate::consistency::key::Candidate;
use crate::consistency::model::Effect;
use crate::consistency::word::TextHash;

/// Operations whose ends are known, in the order of their invocations: a list that is linked in both directions.
pub(super) struct OpenList {
    /// The neighbours of each operation. The last entry is both ends of the list.
    links: Vec<[usize; 2]>,
}

impl OpenList {
    /// Returns the list of those among so many operations for which `is_listed` holds.
    pub fn of(count: usize, is_listed: impl Fn(usize) -> bool) -> Self {
        let (mut links, mut last) = (vec![[count; 2]; count + 1], count);
        for index in (0..count).filter(|index| is_listed(*index)).chain([count]) {
            (links[last][1], links[index][0]) = (index, last);
            last = index;
        }
        Self { links }
    }

    pub fn remove(&mut self, index: usize) {
        let [before, after] = self.links[index];
        (self.links[before][1], self.links[after][0]) = (after, before);
    }

    pub fn put_back(&mut self, index: usize) {
        let [before, after] = self.links[index];
        (self.links[before][1], self.links[after][0]) = (index, index);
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
        let end = self.links.len() - 1;
        std::iter::successors(Some(self.links[end][1]), |index| Some(self.links[*index][1]))
            .take_while(move |index| *index != end)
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
        let (mut open, mut last) = (Self::default(), BTreeMap::new());
        for index in (0..operations.len()).filter(|index| operations[*index].ended.is_none()) {
            match last.insert(&effects[index], index) {
                Some(earlier) => drop(open.next.insert(earlier, index)),
                None => drop(open.offered.insert((needed(&effects[index]), index))),
            }
        }
        open
    }

    pub fn remove(&mut self, index: usize, effect: &Effect) {
        self.offered.remove(&(needed(effect), index));
        self.offered.extend(self.next.get(&index).map(|next| (needed(effect), *next)));
    }

    pub fn put_back(&mut self, index: usize, effect: &Effect) {
        if let Some(next) = self.next.get(&index) {
            self.offered.remove(&(needed(effect), *next));
        }
        self.offered.insert((needed(effect), index));
    }

    /// Returns the operations that need this value, or none, and began before the end of another operation.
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

fn needed(effect: &Effect) -> Option<TextHash> {
    if let Effect::Replace(from, _) = effect { Some(*from) } else { None }
}
