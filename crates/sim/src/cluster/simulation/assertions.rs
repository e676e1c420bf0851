//! Keeps what the programs of a run have reported about their assertions.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::wire::assertion::{AssertionKind, AssertionReport, AssertionResult};
use splitbrain_core::wording::CommandFailure;

/// The assertions of all nodes. An assertion is the same on every node, so only its first failure counts.
#[derive(Debug, Default)]
pub struct Assertions {
    by_id: BTreeMap<String, KnownAssertion>,
    unreported_failures: Vec<CommandFailure>,
    /// The first line that a node could not use, after the reason.
    skipped: Option<(NodeName, String)>,
}

/// An assertion that a program has declared or evaluated.
#[derive(Debug)]
pub struct KnownAssertion {
    /// What the programmer has called it.
    pub message: String,
    /// What it claims.
    pub kind: AssertionKind,
    /// Whether it has held at least once.
    pub has_held: bool,
    has_failed: bool,
}

impl Assertions {
    pub(super) fn note(&mut self, (node, at): (NodeName, Time), report: AssertionReport) {
        let AssertionReport { id, message, kind, result, place, details } = report;
        let new = || KnownAssertion { message: message.clone(), kind, has_held: false, has_failed: false };
        let known = self.by_id.entry(id).or_insert_with(new);
        known.has_held |= result == AssertionResult::Held;
        if result == AssertionResult::Failed && !std::mem::replace(&mut known.has_failed, true) {
            let lines = [place.map(|it| format!("\n  at {it}")), details.map(|it| format!("\n  details: {it}"))];
            let evidence = lines.into_iter().flatten().collect();
            self.unreported_failures.push(CommandFailure::AssertionFailed(node, kind.name(), message, at, evidence));
        }
    }

    pub(super) fn note_skipped(&mut self, node: NodeName, why: String) {
        self.skipped.get_or_insert((node, why));
    }

    pub(super) fn has_unreported_failures(&self) -> bool {
        !self.unreported_failures.is_empty()
    }

    /// Returns the failures since the last call.
    pub fn take_failures(&mut self) -> Vec<CommandFailure> {
        std::mem::take(&mut self.unreported_failures)
    }

    /// Returns the first node that has written a line that is not a valid assertion, and what is wrong with it.
    #[must_use]
    pub fn skipped(&self) -> Option<&(NodeName, String)> {
        self.skipped.as_ref()
    }

    /// Returns all assertions that were declared or evaluated.
    pub fn known(&self) -> impl Iterator<Item = &KnownAssertion> {
        self.by_id.values()
    }
}
