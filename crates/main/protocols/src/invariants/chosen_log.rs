//! The chosen log, and the result of each request in it. It is a model without servers, with which their answers are
//! compared.

use std::collections::BTreeMap;

use splitbrain_core::base::NodeName;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::{ErrorCode, Response};

use crate::invariants::protocol_types::{LogEntry, ProtocolTypes};

/// The result of a request at its index in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpectedResponse {
    /// The write took effect.
    Written,
    /// The swap took effect.
    Swapped,
    /// The get has read this value.
    Read(Value),
    /// The request was refused.
    Refused(ErrorCode),
}

/// The chosen log: a majority of disks has held each entry under one ballot or term.
#[derive(Debug)]
pub struct ChosenLog<S: ProtocolTypes> {
    /// The entries, each with the ballot or term under which it was first chosen.
    pub log: Vec<(S::Entry, S::Number)>,
    /// The number of entries that have a block.
    height: usize,
    /// The values of each key in order, each with the height at which it was written.
    values: BTreeMap<Value, Vec<(usize, Value)>>,
    /// The result of each request that has a block, with the height of that block.
    expected: BTreeMap<(NodeName, u64), (ExpectedResponse, usize)>,
}

impl<S: ProtocolTypes> ChosenLog<S> {
    /// Creates an empty log.
    pub fn new() -> Self {
        Self { log: Vec::new(), height: 0, values: BTreeMap::new(), expected: BTreeMap::new() }
    }

    /// Returns the number of entries.
    pub fn length(&self) -> usize {
        self.log.len()
    }

    /// Returns the number of blocks.
    pub fn height(&self) -> usize {
        self.height
    }

    /// Returns whether `entry` was chosen at `index`, counted from 0.
    pub fn is_at(&self, index: usize, entry: &S::Entry) -> bool {
        self.log.get(index).is_some_and(|(chosen, _)| chosen == entry)
    }

    /// Adds an entry that was chosen under `number`.
    pub fn push(&mut self, entry: S::Entry, number: S::Number) {
        if let Some(block) = entry.block() {
            self.height += 1;
            let expected = self.apply(&block.operation);
            self.expected.insert((block.request.client, block.request.sequence), (expected, self.height));
        }
        self.log.push((entry, number));
    }

    /// Returns the result of a request and the height of its block, if the request is chosen.
    pub fn expected(&self, client: NodeName, sequence: u64) -> Option<&(ExpectedResponse, usize)> {
        self.expected.get(&(client, sequence))
    }

    /// Returns the least height from `from` on at which a get of `key` has the result `read`.
    pub fn height_of_read(&self, key: &Value, from: usize, read: &ExpectedResponse) -> Option<usize> {
        // The key is missing until its first write, and each value lasts until the next write.
        let mut result = ExpectedResponse::Refused(ErrorCode::KEY_DOES_NOT_EXIST);
        let mut valid_from = 0;
        for (written_at, value) in self.values.get(key).into_iter().flatten() {
            if *written_at > from && result == *read {
                break;
            }
            result = ExpectedResponse::Read(value.clone());
            valid_from = *written_at;
        }
        if result == *read { Some(from.max(valid_from)) } else { None }
    }

    fn value(&self, key: &Value) -> Option<&Value> {
        self.values.get(key)?.last().map(|(_, value)| value)
    }

    fn set(&mut self, key: &Value, value: &Value) {
        self.values.entry(key.clone()).or_default().push((self.height, value.clone()));
    }

    fn apply(&mut self, operation: &Operation) -> ExpectedResponse {
        match operation {
            Operation::Get { key } => match self.value(key) {
                Some(value) => ExpectedResponse::Read(value.clone()),
                None => ExpectedResponse::Refused(ErrorCode::KEY_DOES_NOT_EXIST),
            },
            Operation::Put { key, value } => {
                self.set(key, value);
                ExpectedResponse::Written
            }
            Operation::Cas { key, from, to } => match self.value(key) {
                None => ExpectedResponse::Refused(ErrorCode::KEY_DOES_NOT_EXIST),
                Some(found) if found == from => {
                    self.set(key, to);
                    ExpectedResponse::Swapped
                }
                Some(_) => ExpectedResponse::Refused(ErrorCode::PRECONDITION_FAILED),
            },
        }
    }
}

impl ExpectedResponse {
    /// Returns the result that a response reports.
    pub fn of(response: &Response) -> Self {
        match response {
            Response::Read(read) => Self::Read(read.value.clone()),
            Response::Write(_) => Self::Written,
            Response::CompareAndSet(_) => Self::Swapped,
            Response::Error(error) => Self::Refused(error.code),
        }
    }
}
