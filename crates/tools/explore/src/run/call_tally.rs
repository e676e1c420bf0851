//! The calls that a sweep has seen, and the faults that each has survived.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};
use splitbrain_core::base::counted;

const COLUMNS: usize = 80;

/// The results of a sweep. A call is written as `web -> api: POST /orders`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallTally {
    /// For each call of the fault period, the worst result of each fault that had a schedule of its own there.
    pub results: BTreeMap<String, BTreeMap<String, CallResult>>,
    /// Those of them that a run without faults does not make.
    pub recovery: BTreeSet<String>,
    /// The calls that come after that period, in any run.
    pub after_period: BTreeSet<String>,
    /// The calls that come before that period.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub before_period: BTreeSet<String>,
    /// The writes that servers make only after a fault, and in some run only after the period.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub late_recovery: BTreeSet<String>,
    /// For each call with a result, which of its requests have had a fault.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub requests: BTreeMap<String, RequestTally>,
}

/// The requests of one call in the fault period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestTally {
    /// How many there are without faults, or at most in a recovery.
    pub count: u64,
    /// The numbers of those that have had a fault of their own, from 1.
    pub tried: BTreeSet<u64>,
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

    /// Returns how many calls come only before or after the fault period, and so get no fault.
    pub fn outside_period_count(&self) -> u64 {
        self.before_period.union(&self.after_period).filter(|call| !self.results.contains_key(*call)).count() as u64
    }

    /// Returns a write of a recovery that has had no fault, because it comes too late.
    pub fn first_untested_late_write(&self) -> Option<&str> {
        self.late_recovery.iter().find(|call| !self.results.contains_key(*call)).map(String::as_str)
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
        self.before_period.extend(other.before_period.iter().cloned());
        self.late_recovery.extend(other.late_recovery.iter().cloned());
        for (call, requests) in &other.requests {
            let known = self.requests.entry(call.clone()).or_default();
            known.count = known.count.max(requests.count);
            known.tried.extend(&requests.tried);
        }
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
            if let Some(RequestTally { count, tried }) = self.requests.get(call) {
                let tried = tried.len() as u64;
                writeln!(f, "  {tried} of {} tried", counted(tried.max(*count), "request"))?;
            }
        }
        for call in self.after_period.iter().filter(|call| !self.results.contains_key(*call)) {
            writeln!(f, "{call}\n  not tested: it comes only outside the fault period")?;
        }
        // Migrations may have hundreds of calls.
        let is_listed = |call: &String| self.results.contains_key(call) || self.after_period.contains(call);
        let early: Vec<_> = self.before_period.iter().filter(|call| !is_listed(call)).collect();
        if !early.is_empty() {
            writeln!(f, "not tested, because they come only before the fault period:")?;
        }
        early.into_iter().try_for_each(|call| writeln!(f, "  {call}"))
    }
}
