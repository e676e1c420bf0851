//! The operations on one key as the searches for an order take them, and the limits and results of these searches.
//!
//! A history that does not hold is searched many times, for its first wrong answer. So values are compared as texts
//! only once, and then have numbers.

use std::collections::BTreeMap;

use crate::consistency::operation::{CheckedOperation, HistoryAction, ModelName};

/// An action whose values are indices of [`KeyHistory::texts`].
pub(super) type Action = HistoryAction<usize>;

/// All operations on a key, in the order of their invocations.
pub(super) struct NumberedKey<'h> {
    pub model: ModelName,
    texts: Vec<&'h str>,
    /// The action of each operation, with the line of its invocation and that of its end.
    operations: Vec<(Action, u64, Option<u64>)>,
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
    pub place: usize,
    pub action: &'h Action,
    /// The line of the invocation.
    pub begun: u64,
    /// The line of the end; `None` if the operation may take effect at any time after its invocation, or never.
    pub ended: Option<u64>,
}

impl<'h> NumberedKey<'h> {
    /// Numbers the values of operations, which must be in the order of their invocations.
    pub fn of(operations: &[&'h CheckedOperation], model: ModelName) -> Self {
        let (mut numbers, mut texts) = (BTreeMap::new(), Vec::new());
        let mut number = |text: &'h String| {
            *numbers.entry(SortKey::of(text)).or_insert_with(|| {
                texts.push(text.as_str());
                texts.len() - 1
            })
        };
        let operations = operations.iter().map(|one| (one.action.map(&mut number), one.begun, one.ended)).collect();
        Self { model, texts, operations }
    }

    /// Returns the line in which an operation was answered.
    pub fn end_of(&self, place: usize) -> u64 {
        self.operations[place].2.expect("it was answered")
    }

    /// Returns the operations up to a line, as if the history ended there: those in progress have an unknown outcome.
    pub fn until(&self, line: u64) -> KeyHistory<'_> {
        let begun = &self.operations[..self.operations.partition_point(|(_, begun, _)| *begun <= line)];
        let candidates = begun.iter().enumerate().map(|(place, (action, begun, ended))| Candidate {
            place,
            action,
            begun: *begun,
            ended: ended.filter(|ended| *ended <= line),
        });
        let mut operations = Vec::with_capacity(begun.len());
        // A read without an answer says nothing.
        operations.extend(candidates.filter(|one| one.ended.is_some() || !one.action.is_read()));
        KeyHistory { model: self.model, texts: &self.texts, operations }
    }
}

/// The key under which a value is sorted. Values are often counted up, so with their lengths first, those of one time
/// are close together. Most comparisons, and all of short values, need no look at the text.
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
    text.bytes().zip((0..u64::BITS).step_by(8).rev()).fold(0, |start, (byte, shift)| start | u64::from(byte) << shift)
}

/// How many steps a search makes before it looks at the clock again, so that this costs little.
pub(super) const STEPS_BETWEEN_LOOKS: u64 = 4_096;

/// The limits of a search.
#[derive(Clone, Copy)]
pub struct Budget<'b> {
    /// How many bytes the search may remember.
    pub bytes: usize,
    /// Returns whether the time for the search is over.
    pub is_over: &'b dyn Fn() -> bool,
}

impl<'b> Budget<'b> {
    /// Returns the budget of a search whose verdict somebody waits for: 1 GiB, until `is_over` returns `true`.
    #[must_use]
    pub fn until(is_over: &'b dyn Fn() -> bool) -> Self {
        Self { bytes: 1 << 30, is_over }
    }

    /// Returns whether there is no time left for a pass over so many operations. For a few there always is.
    pub(super) fn is_over_before(&self, operations: usize) -> bool {
        operations as u64 >= STEPS_BETWEEN_LOOKS && (self.is_over)()
    }
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Found {
    /// An order that explains all answers, as indices of operations. Operations of unknown outcome may be missing.
    Order(Vec<usize>),
    /// No order explains all answers.
    Nothing,
    /// No order explains all answers, and that of the operation at this index is the first that none explains.
    NothingAt(usize),
    /// The budget was used up.
    TooLarge,
}
