//! Keeps what the programs of a run have reported about their assertions.

use std::collections::BTreeMap;

use splitbrain_core::base::{Incarnation, NodeName, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::assertion::{AssertionKind, AssertionOutput, AssertionReport, AssertionResult};
use splitbrain_core::wording::CommandFailure;

/// The assertions of all nodes. An assertion is the same on every node, so only its first failure counts.
#[derive(Debug, Default)]
pub struct Assertions {
    by_id: BTreeMap<String, KnownAssertion>,
    /// For each `sometimes` or `reachable` assertion that has held, the node at which it did first, in that order.
    pub first_reached_at: Vec<NodeName>,
    outputs: BTreeMap<(NodeName, Incarnation), AssertionOutput>,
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
    /// Records that a program has declared or evaluated an assertion. Returns the failure if it is the first.
    pub(super) fn note(&mut self, node: NodeName, at: Time, report: AssertionReport) -> Option<CommandFailure> {
        let AssertionReport { id, message, kind, result, place, details } = report;
        let new = || KnownAssertion { message: message.clone(), kind, has_held: false, has_failed: false };
        let known = self.by_id.entry(id).or_insert_with(new);
        if result == AssertionResult::Held && !known.has_held && !kind.can_fail() {
            self.first_reached_at.push(node);
        }
        known.has_held |= result == AssertionResult::Held;
        if result == AssertionResult::Failed && !known.has_failed {
            known.has_failed = true;
            let mut evidence = String::new();
            if let Some(location) = place {
                evidence += &format!("\n  at {location}");
            }
            if let Some(details) = details {
                evidence += &format!("\n  details: {details}");
            }
            return Some(CommandFailure::AssertionFailed(node, kind.name(), message, at, evidence));
        }
        None
    }

    pub(super) fn note_output(&mut self, node: NodeName, incarnation: Incarnation, output: AssertionOutput) {
        self.outputs.insert((node, incarnation), output);
    }

    /// Returns the gap of a run that ends now, if assertions may have stayed in a buffer.
    #[must_use]
    pub fn unflushed_gap(&self) -> Option<Finding> {
        let node_with = |wanted| self.outputs.iter().find(|(_, output)| **output == wanted).map(|((node, _), _)| node);
        if let Some(node) = node_with(AssertionOutput::Incomplete) {
            let message = format!("{node} wrote only the start of an assertion; write each line whole, and flush it");
            return Some(Finding::new(Code::AssertionUnreadable, message));
        }
        if node_with(AssertionOutput::Complete).is_some() {
            return None;
        }
        let node = node_with(AssertionOutput::Empty)?;
        // This is only a note, because a correct program that writes only violations looks the same.
        let message = format!(
            "{node} opened the file of assertions, but wrote nothing, so violations may have stayed in a buffer; flush \
             each line, and declare an assertion at startup"
        );
        Some(Finding::new(Code::NoAssertionWritten, message))
    }

    /// Returns all assertions that were declared or evaluated.
    pub fn known(&self) -> impl Iterator<Item = &KnownAssertion> {
        self.by_id.values()
    }

    /// Returns whether an assertion checks the run. An SDK reports only the first evaluation, so that holds for the whole
    /// run.
    #[must_use]
    pub fn can_fail(&self) -> bool {
        self.known().any(|it| it.kind.can_fail() && (it.has_held || !it.kind.must_hold_once()))
    }
}
