//! Shards: equal parts of some work, for machines that share it.

use std::fmt;
use std::num::NonZeroUsize;
use std::str::FromStr;

/// The `index`-th of `count` shards, which holds the `index`-th piece of work and every `count`-th piece after it. Each
/// piece is in exactly one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    count: NonZeroUsize,
    /// From 1 to `count`.
    index: NonZeroUsize,
}

impl Shard {
    /// The only shard of work that is not shared.
    pub const WHOLE: Self = Self { count: NonZeroUsize::MIN, index: NonZeroUsize::MIN };

    /// Returns the first of `count` shards. `None` if `count` is 0.
    #[must_use]
    pub fn first_of(count: usize) -> Option<Self> {
        NonZeroUsize::new(count).map(|count| Self { count, index: NonZeroUsize::MIN })
    }

    /// Returns whether this shard holds the piece of work at `position`, which counts from 0.
    #[must_use]
    pub fn holds(self, position: usize) -> bool {
        position % self.count == self.index.get() - 1
    }

    /// Returns the index of this shard, which counts from 1.
    #[must_use]
    pub fn index(self) -> usize {
        self.index.get()
    }

    /// Returns the number of shards.
    #[must_use]
    pub fn count(self) -> usize {
        self.count.get()
    }

    /// Returns all shards of the work that this one belongs to.
    pub fn all(self) -> impl Iterator<Item = Self> {
        (1..=self.count.get()).filter_map(NonZeroUsize::new).map(move |index| Self { index, ..self })
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.index, self.count)
    }
}

/// The error of a string that names no shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a shard I/N with I from 1 to N, such as 2/3")]
pub struct ShardError;

impl FromStr for Shard {
    type Err = ShardError;

    fn from_str(text: &str) -> Result<Self, ShardError> {
        let (index, count) = text.split_once('/').ok_or(ShardError)?;
        let index: NonZeroUsize = index.parse().map_err(|_| ShardError)?;
        let count: NonZeroUsize = count.parse().map_err(|_| ShardError)?;
        if index <= count { Ok(Self { count, index }) } else { Err(ShardError) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_position_is_in_exactly_one_shard() {
        for count in 1..6 {
            let shards: Vec<Shard> = (1..=count).map(|index| format!("{index}/{count}").parse().unwrap()).collect();
            assert_eq!(shards[0].all().collect::<Vec<_>>(), shards);
            for position in 0..20 {
                assert_eq!(shards.iter().filter(|shard| shard.holds(position)).count(), 1, "{position} of {count}");
            }
        }
    }

    #[test]
    fn invalid_shard_is_rejected() {
        for text in ["", "1", "0/3", "4/3", "1/0", "-1/3", "1/3/2", "a/b", " 1/3"] {
            assert_eq!(text.parse::<Shard>(), Err(ShardError), "{text}");
        }
    }
}
