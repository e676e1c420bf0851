//! How many checks a verdict rests on, and which were skipped.
//!
//! Deliberately missing: the evidence itself. Checks print it, and failures and gaps quote it.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::base::counted;

/// The results of the checks of one run, or of many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct CheckCounts {
    /// The checks that examined something, and found no violation.
    pub held: u64,
    /// The checks that found a violation.
    pub violated: u64,
    /// The checks that ran, and could not decide.
    pub undecided: u64,
    /// How often each check was skipped because it did not apply, by its name.
    pub skipped: BTreeMap<String, u64>,
}

impl CheckCounts {
    /// Adds the checks of another run.
    pub fn add(&mut self, other: &Self) {
        self.held += other.held;
        self.violated += other.violated;
        self.undecided += other.undecided;
        for (name, count) in &other.skipped {
            *self.skipped.entry(name.clone()).or_default() += count;
        }
    }
}

/// Writes `5 checks held, 1 undecided, 2 skipped (durable, leaders)`.
impl fmt::Display for CheckCounts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} held", counted(self.held, "check"))?;
        if self.violated > 0 {
            write!(formatter, ", {} failed", self.violated)?;
        }
        if self.undecided > 0 {
            write!(formatter, ", {} undecided", self.undecided)?;
        }
        if !self.skipped.is_empty() {
            let count: u64 = self.skipped.values().sum();
            let names: Vec<_> = self.skipped.keys().map(String::as_str).collect();
            write!(formatter, ", {count} skipped ({})", names.join(", "))?;
        }
        Ok(())
    }
}
