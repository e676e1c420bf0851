//! A map with nodes as keys that finds most of them without a search.
//!
//! A simulation looks up several nodes and links at each event, and most clusters number their nodes without a gap.

use crate::base::identity::{NodeKind, NodeName};

/// A map from nodes to values: a sorted vector in which the position of most nodes follows from their number.
#[derive(Clone, Debug)]
pub struct NodeMap<T> {
    /// The nodes and their values, sorted by name.
    entries: Vec<(NodeName, T)>,
    /// The position and the number of the first node of each kind. This is only a hint: it is out of date for a kind
    /// without nodes.
    first: [(usize, u32); NodeKind::COUNT],
}

impl<T> Default for NodeMap<T> {
    fn default() -> Self {
        Self { entries: Vec::new(), first: Default::default() }
    }
}

impl<T> NodeMap<T> {
    /// Returns the position of a node, or as an error the position at which to insert the node.
    fn position(&self, name: NodeName) -> Result<usize, usize> {
        let (position, number) = self.first[name.kind as usize];
        // The guess is right if the numbers of this kind have no gap. If it is wrong, or wraps around, the name at that
        // position differs, and a binary search follows.
        let guess = position.wrapping_add(name.number.wrapping_sub(number) as usize);
        match self.entries.get(guess) {
            Some((found, _)) if *found == name => Ok(guess),
            Some(_) | None => self.entries.binary_search_by_key(&name, |(name, _)| *name),
        }
    }

    /// Updates `first` after an insertion or a removal.
    fn update_hints(&mut self) {
        // Backwards, so that the first node of a kind is written last and stays.
        for (position, (name, _)) in self.entries.iter().enumerate().rev() {
            self.first[name.kind as usize] = (position, name.number);
        }
    }

    /// Returns the value of a node.
    #[must_use]
    pub fn get(&self, name: NodeName) -> Option<&T> {
        let position = self.position(name).ok()?;
        Some(&self.entries[position].1)
    }

    /// Returns the value of a node for changes.
    #[must_use]
    pub fn get_mut(&mut self, name: NodeName) -> Option<&mut T> {
        let position = self.position(name).ok()?;
        Some(&mut self.entries[position].1)
    }

    /// Returns the value of a node for changes. A node without a value gets the default first.
    pub fn get_or_default(&mut self, name: NodeName) -> &mut T
    where
        T: Default,
    {
        let position = match self.position(name) {
            Ok(position) => position,
            Err(position) => {
                self.entries.insert(position, (name, T::default()));
                self.update_hints();
                position
            }
        };
        &mut self.entries[position].1
    }

    /// Returns whether the node has a value.
    #[must_use]
    pub fn contains_key(&self, name: NodeName) -> bool {
        self.position(name).is_ok()
    }

    /// Sets the value of a node, and replaces an earlier one.
    pub fn insert(&mut self, name: NodeName, new: T) {
        match self.position(name) {
            Ok(position) => self.entries[position].1 = new,
            Err(position) => {
                self.entries.insert(position, (name, new));
                self.update_hints();
            }
        }
    }

    /// Removes a node, and returns its value.
    pub fn remove(&mut self, name: NodeName) -> Option<T> {
        let position = self.position(name).ok()?;
        let (_, removed) = self.entries.remove(position);
        self.update_hints();
        Some(removed)
    }

    /// Returns whether no node has a value.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns all nodes with their values, in the order of their names.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (NodeName, &T)> {
        self.entries.iter().map(|(name, one)| (*name, one))
    }

    /// Returns all nodes with their values for changes, in the order of their names.
    pub fn iter_mut(&mut self) -> impl DoubleEndedIterator<Item = (NodeName, &mut T)> {
        self.entries.iter_mut().map(|(name, one)| (*name, one))
    }

    /// Returns all nodes, in the order of their names.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = NodeName> {
        self.entries.iter().map(|(name, _)| *name)
    }

    /// Returns the values, in the order of the nodes' names.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.entries.iter().map(|(_, one)| one)
    }

    /// Returns the values for changes, in the order of the nodes' names.
    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut T> {
        self.entries.iter_mut().map(|(_, one)| one)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::base::Rng;
    use crate::base::draw::Draw;

    /// The map equals a `BTreeMap` after any sequence of insertions and removals.
    #[test]
    fn behaves_like_a_btree_map() {
        let mut rng = Rng::new(Draw::of(1));
        let (mut map, mut tree) = (NodeMap::default(), BTreeMap::new());
        for round in 0..20_000 {
            let kind = rng.one_of(&[NodeKind::Server, NodeKind::Node, NodeKind::Client, NodeKind::Service]);
            let number = rng.one_of(&[0, 1, 2, 3, 4, 5, 9, 1_000_000, u32::MAX]);
            let name = NodeName { kind, number };
            match rng.below(4) {
                0 => {
                    map.insert(name, round);
                    tree.insert(name, round);
                }
                1 => assert_eq!(map.remove(name), tree.remove(&name)),
                2 => assert_eq!(map.get_or_default(name), tree.entry(name).or_default()),
                _ => assert_eq!((map.get(name), map.contains_key(name)), (tree.get(&name), tree.contains_key(&name))),
            }
            assert!(map.iter().eq(tree.iter().map(|(name, one)| (*name, one))));
        }
    }
}
