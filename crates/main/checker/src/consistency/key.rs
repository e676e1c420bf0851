//! The input, the limits and the result of a search for an order of the operations on one key.
//!
//! Finding the first invalid result of a history takes many searches. So values are interned: they are compared as
//! strings only once, and by their indices from then on.

use std::collections::BTreeMap;

use crate::consistency::operation::{CheckedOperation, HistoryAction, ModelName};

/// An action whose values are indices of [`KeyHistory::texts`].
pub(super) type Action = HistoryAction<usize>;

/// All operations on a key, in the order of their invocations.
pub(super) struct NumberedKey<'h> {
    pub model: ModelName,
    texts: Vec<&'h str>,
    operations: Vec<NumberedOperation>,
}

struct NumberedOperation {
    action: Action,
    /// The line of the invocation.
    begun: u64,
    /// The line of the completion; `None` if the outcome is unknown.
    ended: Option<u64>,
}

/// The operations on a key up to some line, in the order of their invocations.
pub(super) struct KeyHistory<'h> {
    pub model: ModelName,
    /// The distinct values, in the order in which operations name them first.
    pub texts: &'h [&'h str],
    pub operations: Vec<Candidate<'h>>,
}

/// An operation, with what a search needs of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'h> {
    /// The index among all operations on the key.
    pub index: usize,
    pub action: &'h Action,
    /// The line of the invocation.
    pub begun: u64,
    /// The line of the end; `None` if the operation may take effect at any time after its invocation, or never.
    pub ended: Option<u64>,
}

impl<'h> NumberedKey<'h> {
    /// Numbers the values of operations, which must be in the order of their invocations.
    pub fn of(operations: &[&'h CheckedOperation], model: ModelName) -> Self {
        let mut numbers = BTreeMap::new();
        let mut texts = Vec::new();
        let mut number = |text: &'h String| {
            *numbers.entry(SortKey::of(text)).or_insert_with(|| {
                texts.push(text.as_str());
                texts.len() - 1
            })
        };
        let numbered = operations.iter().map(|operation| NumberedOperation {
            action: operation.action.map(&mut number),
            begun: operation.begun,
            ended: operation.ended,
        });
        let operations = numbered.collect();
        Self { model, texts, operations }
    }

    /// Returns the line in which an operation was answered.
    pub fn end_of(&self, index: usize) -> u64 {
        self.operations[index].ended.expect("it was answered")
    }

    /// Returns the operations up to a line, as if the history ended there: those in progress have an unknown outcome.
    pub fn until(&self, line: u64) -> KeyHistory<'_> {
        let invoked = self.operations.partition_point(|operation| operation.begun <= line);
        let mut operations = Vec::with_capacity(invoked);
        for (index, operation) in self.operations[..invoked].iter().enumerate() {
            let ended = operation.ended.filter(|ended| *ended <= line);
            // A read without a response constrains no order.
            if ended.is_none() && operation.action.is_read() {
                continue;
            }
            operations.push(Candidate { index, action: &operation.action, begun: operation.begun, ended });
        }
        KeyHistory { model: self.model, texts: &self.texts, operations }
    }
}

/// The key under which a value is interned. Values are often consecutive numbers, which stay close together if their
/// lengths are compared first. Most comparisons, and all of short values, never dereference the string.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SortKey<'h> {
    length: usize,
    start: u64,
    long_text: Option<&'h str>,
}

impl<'h> SortKey<'h> {
    fn of(text: &'h str) -> Self {
        Self {
            length: text.len(),
            start: first_bytes(text),
            long_text: (text.len() > size_of::<u64>()).then_some(text),
        }
    }
}

/// Returns the first eight bytes of a string, padded with zeros. A smaller number means a lexicographically smaller
/// text.
pub(super) fn first_bytes(text: &str) -> u64 {
    let mut prefix = 0;
    for (byte, shift) in text.bytes().zip((0..u64::BITS).step_by(8).rev()) {
        prefix |= u64::from(byte) << shift;
    }
    prefix
}

/// How many steps a search makes between two reads of the clock, which is slow compared with a step.
pub(super) const STEPS_PER_CLOCK_CHECK: u64 = 4_096;

/// The limits of a search.
#[derive(Clone, Copy)]
pub struct Budget<'b> {
    /// How many bytes the search may remember.
    pub bytes: usize,
    /// Returns whether the time for the search is over.
    pub is_over: &'b dyn Fn() -> bool,
}

impl<'b> Budget<'b> {
    /// Returns the default budget: 1 GiB of memory, and time until `is_over` returns `true`.
    #[must_use]
    pub fn until(is_over: &'b dyn Fn() -> bool) -> Self {
        Self { bytes: 1 << 30, is_over }
    }

    /// Returns whether a search must give up, after this many steps and with this much memory in use.
    pub(super) fn is_exhausted(&self, steps: u64, used_bytes: usize) -> bool {
        if used_bytes > self.bytes {
            return true;
        }
        steps.is_multiple_of(STEPS_PER_CLOCK_CHECK) && (self.is_over)()
    }

    /// Returns whether there is no time left for a pass over this many operations. A short pass is always allowed.
    pub(super) fn is_over_before(&self, operations: usize) -> bool {
        operations as u64 >= STEPS_PER_CLOCK_CHECK && (self.is_over)()
    }
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Found {
    /// An order that explains all responses, as indices of operations. Operations of unknown outcome may be missing.
    Order(Vec<usize>),
    /// No order explains all responses.
    Nothing,
    /// No order explains all responses, and that of the operation at this index is the first that none explains.
    NothingAt(usize),
    /// The budget was used up.
    TooLarge,
}
