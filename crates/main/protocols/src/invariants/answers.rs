//! Compares the answers to clients with the chosen log.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::NodeName;
use splitbrain_core::store::Value;
use splitbrain_core::wire::control::ReadMode;
use splitbrain_core::wire::{Request, Response};

use crate::invariants::chosen_log::{ChosenLog, ExpectedResponse};
use crate::invariants::invariant::{Invariant, InvariantViolation, check};
use crate::invariants::protocol_types::ProtocolTypes;

/// A get that adds no block.
#[derive(Debug)]
struct Get {
    key: Value,
    /// The length of the chain that answers had shown when the client first sent the get.
    known: usize,
}

/// The answers that clients have received so far.
#[derive(Debug)]
pub struct Answers {
    reads: ReadMode,
    /// The gets that add no block, by client and sequence number.
    gets: BTreeMap<(NodeName, u64), Get>,
    answered: BTreeSet<(NodeName, u64)>,
    answered_without_block: usize,
    /// The longest chain that any answer has shown.
    known: usize,
}

impl Answers {
    /// Creates an empty record of answers, for servers that answer gets as `reads` says.
    pub fn new(reads: ReadMode) -> Self {
        Self { reads, gets: BTreeMap::new(), answered: BTreeSet::new(), answered_without_block: 0, known: 0 }
    }

    /// Notes a request of a client, which may be a repetition.
    pub fn ask(&mut self, client: NodeName, request: &Request) {
        match (request, self.reads) {
            (Request::Read(read), ReadMode::Index) => {
                let new = || Get { key: read.key.clone(), known: self.known };
                self.gets.entry((client, read.msg_id)).or_insert_with(new);
            }
            (Request::Read(_) | Request::Write(_) | Request::CompareAndSet(_), ReadMode::Chain | ReadMode::Index) => {}
        }
    }

    /// Returns how many requests were answered.
    pub fn count(&self) -> usize {
        self.answered.len()
    }

    /// Returns how often gets without a block were answered.
    pub fn without_block(&self) -> usize {
        self.answered_without_block
    }

    /// Checks an answer that a server sends to a client.
    pub fn check<S: ProtocolTypes>(
        &mut self,
        chosen: &ChosenLog<S>,
        client: NodeName,
        response: &Response,
    ) -> Result<(), InvariantViolation> {
        let sequence = response.in_reply_to();
        let actual = ExpectedResponse::of(response);
        let height = match self.gets.get(&(client, sequence)) {
            Some(get) => {
                // Without a block, the get may have read the store at any height from `known` on.
                let height = chosen.height_of_read(&get.key, get.known, &actual);
                check(Invariant::LinearizableRead, height.is_some(), || {
                    let Get { key, known } = get;
                    format!(
                        "read {sequence} of key {key} by {client} returned {actual:?}, which matches no state at \
                         height {known} or later"
                    )
                })?;
                self.answered_without_block += 1;
                height
            }
            None => {
                let expected = chosen.expected(client, sequence);
                check(Invariant::CorrectAnswer, expected.is_some_and(|(expected, _)| *expected == actual), || {
                    format!("request {sequence} of {client} returned {response:?}, expected {expected:?}")
                })?;
                expected.map(|(_, height)| *height)
            }
        };
        self.known = self.known.max(height.unwrap_or_default());
        self.answered.insert((client, sequence));
        Ok(())
    }
}
