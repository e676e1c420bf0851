//! The calls that a sweep has seen, and the faults that each has survived.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

const COLUMNS: usize = 80;

/// The results of a sweep. A call is written as `web -> api: POST /orders`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallTally {
    /// For each call of the fault period, the worst result of each fault that had a schedule of its own there.
    pub results: BTreeMap<String, BTreeMap<String, CallResult>>,
    /// Those of them that a run without faults does not make.
    pub recovery: BTreeSet<String>,
    /// The calls that a run without faults makes after that period.
    pub after_period: BTreeSet<String>,
}

/// What a fault at a call has led to, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallResult {
    Survived,
    /// The checks have held, but a part of the load has failed.
    LoadFailed,
    Undecided,
    Accepted,
    Failed,
}

impl CallResult {
    fn label(self) -> &'static str {
        match self {
            Self::Survived => "survived",
            Self::LoadFailed => "survived, but load failed",
            Self::Undecided => "undecided",
            Self::Accepted => "failed, but accepted",
            Self::Failed => "FAILED",
        }
    }
}

impl CallTally {
    pub fn is_empty(&self) -> bool {
        self.results.is_empty()
    }

    /// Returns how many calls of the fault period have no result.
    pub fn untested_count(&self) -> u64 {
        self.results.values().filter(|results| results.is_empty()).count() as u64
    }

    /// Marks the failure of a single schedule as accepted.
    pub fn accept_failures(&mut self) {
        for result in self.results.values_mut().flat_map(BTreeMap::values_mut) {
            *result = CallResult::Accepted.min(*result);
        }
    }

    pub fn add(&mut self, other: &Self) {
        self.recovery.extend(other.recovery.iter().cloned());
        self.after_period.extend(other.after_period.iter().cloned());
        for (call, results) in &other.results {
            let known = self.results.entry(call.clone()).or_default();
            for (fault, &result) in results {
                known.entry(fault.clone()).and_modify(|worst| *worst = result.max(*worst)).or_insert(result);
            }
        }
    }
}

impl Display for CallTally {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (call, results) in &self.results {
            writeln!(f, "{call}{}", if self.recovery.contains(call) { " (only after a fault)" } else { "" })?;
            if results.is_empty() {
                writeln!(f, "  not tested: no schedule had this call as its only target")?;
            }
            for result in BTreeSet::from_iter(results.values()) {
                let mut line = format!("  {}:", result.label());
                for (fault, _) in results.iter().filter(|(_, own)| *own == result) {
                    if line.len() + fault.len() >= COLUMNS {
                        writeln!(f, "{}", std::mem::replace(&mut line, "   ".to_owned()))?;
                    }
                    line += &format!(" {fault}");
                }
                writeln!(f, "{line}")?;
            }
        }
        for call in self.after_period.iter().filter(|call| !self.results.contains_key(*call)) {
            writeln!(f, "{call}\n  not tested: it comes only outside the fault period")?;
        }
        Ok(())
    }
}
