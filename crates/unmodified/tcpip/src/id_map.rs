//! A map for the tables of sockets, threads and processes. Each packet or stop looks up the same id dozens of times, so
//! the last one is found without a search.

use std::cell::Cell;

/// A map that iterates in the order of its ids.
#[derive(Debug)]
pub struct IdMap<K, V> {
    /// Sorted. The values are large, and stay in place when entries move.
    entries: Vec<(K, Box<V>)>,
    /// The index that was found last. It may be stale.
    hint: Cell<usize>,
}

impl<K, V> Default for IdMap<K, V> {
    fn default() -> Self {
        Self { entries: Vec::new(), hint: Cell::new(0) }
    }
}

impl<K: Copy + Ord, V> IdMap<K, V> {
    /// Returns the value of an id.
    pub fn get(&self, id: K) -> Option<&V> {
        let index = self.index_of(id)?;
        Some(&self.entries.as_slice()[index].1)
    }

    /// Returns the value of an id, for a change.
    pub fn get_mut(&mut self, id: K) -> Option<&mut V> {
        let index = self.index_of(id)?;
        Some(&mut self.entries.as_mut_slice()[index].1)
    }

    /// Returns whether an id has a value.
    pub fn contains(&self, id: K) -> bool {
        self.index_of(id).is_some()
    }

    /// Adds or replaces the value of an id.
    pub fn insert(&mut self, id: K, value: V) {
        match self.search(id) {
            Ok(index) => *self.entries[index].1 = value,
            Err(index) => self.entries.insert(index, (id, Box::new(value))),
        }
    }

    /// Takes the value of an id.
    pub fn remove(&mut self, id: K) -> Option<V> {
        Some(*self.entries.remove(self.index_of(id)?).1)
    }

    /// Returns all entries.
    pub fn iter(&self) -> impl Iterator<Item = (K, &V)> {
        self.entries.iter().map(|(id, value)| (*id, &**value))
    }

    /// Returns all values, for changes.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.entries.iter_mut().map(|(_, value)| &mut **value)
    }

    fn index_of(&self, id: K) -> Option<usize> {
        let hint = self.hint.get();
        // Unlike a `Vec`, a slice is indexed without calls in an unoptimized build too.
        let entries = self.entries.as_slice();
        if hint < entries.len() && entries[hint].0 == id { Some(hint) } else { self.search(id).ok() }
    }

    #[cold]
    fn search(&self, id: K) -> Result<usize, usize> {
        self.entries.binary_search_by_key(&id, |(known, _)| *known).inspect(|index| self.hint.set(*index))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stale_hint_finds_no_other_entry() {
        let mut map = IdMap::default();
        for (id, value) in [(3, 'a'), (1, 'b'), (2, 'c'), (3, 'd')] {
            map.insert(id, value);
            assert_eq!(map.get(id), Some(&value));
        }
        assert_eq!([map.remove(2), map.remove(2)], [Some('c'), None]);
        assert_eq!(map.iter().collect::<Vec<_>>(), [(1, &'b'), (3, &'d')]);
    }
}
