//! Known failures, past which a search goes on.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::counted;

use crate::run::ScheduleOutcome;
use crate::run::finding::{FailureCause, Finding};

const ID_DIGITS: usize = 8;

/// A value of `--accept`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedFailure {
    /// See [`Finding::id`].
    pub id: String,
    /// Why the user accepts it.
    pub reason: String,
    /// The schedules that have ended with it.
    pub seeds: BTreeSet<u64>,
}

/// Gives the failure of a program's schedule its ID, and removes the failure if it is accepted.
pub(super) fn identify(outcome: &mut ScheduleOutcome, accepted: &[AcceptedFailure]) {
    let is_finding =
        |failure: &&Finding| !matches!(failure.cause, FailureCause::InvalidScript | FailureCause::Environment);
    outcome.failure_id = outcome.failure.as_ref().filter(is_finding).map(Finding::id);
    if accepted.iter().any(|known| outcome.failure_id.as_ref() == Some(&known.id)) {
        outcome.failure = None;
        // The run has ended at the failure, so it is no evidence for a pass.
        outcome.tally.unjudged = 1;
        outcome.tally.evidence = None;
    }
}

impl FromStr for AcceptedFailure {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (id, reason) = text.split_once('=').unwrap_or((text, ""));
        if id.len() != ID_DIGITS || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err("expected ID=REASON, with the eight characters that follow `id:` in a finding");
        }
        if reason.trim().is_empty() || reason.contains(char::is_control) {
            return Err("expected a reason in one line after the ID, as in '1a2b3c4d=mail may be sent twice'");
        }
        Ok(Self { id: id.to_lowercase(), reason: reason.to_owned(), seeds: BTreeSet::new() })
    }
}

impl Display for AcceptedFailure {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "accepted: {} in {}: {}", self.id, counted(self.seeds.len() as u64, "schedule"), self.reason)
    }
}
