//! The problems behind a finding, as data: which calls are wrong, and what shows it.
//!
//! A call is named by the number of the event in which it began. The saved trace has problems beside the text of their
//! finding, so that `master show` can mark and draw them. They are in no hash and no transcript.

use serde::{Deserialize, Serialize};

use crate::base::user_json::with_plain_literals;
use crate::base::{NodeName, Time};
use crate::finding::Code;
use crate::trace::FailureKind;

/// One thing that a check has found wrong.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Problem {
    /// What is wrong, in one or more lines.
    pub text: String,
    /// The calls whose answers are wrong, or cannot all be right.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub wrong: Vec<u64>,
    /// The calls that the wrong answers contradict, or whose effect is lost.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub witnesses: Vec<u64>,
    /// When it went wrong, if no call shows that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<Time>,
    /// What can be drawn of the problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exhibit: Option<Exhibit>,
    /// The kind of the finding that begins with this problem, if the check tells kinds apart.
    #[serde(skip)]
    pub kind: Option<FailureKind>,
    /// The code of the finding that begins with this problem, if a workload has found it.
    #[serde(skip)]
    pub code: Option<Code>,
    /// What tells it from other problems with that code: the name of an anomaly, or a kind of request.
    #[serde(skip)]
    pub operand: Option<String>,
    /// The problem in one line, if the first line of `text` cannot be understood alone.
    #[serde(skip)]
    pub summary: Option<String>,
}

impl Problem {
    /// The most problems of one finding that are shown and saved.
    pub const MAX_SHOWN: usize = 10;

    /// Returns a problem that consists in the answers to these calls.
    pub fn of(wrong: impl IntoIterator<Item = u64>, text: String) -> Self {
        Self { wrong: wrong.into_iter().collect(), ..Self::from(text) }
    }

    /// Sets the code.
    #[must_use]
    pub fn with_code(self, code: Code) -> Self {
        Self { code: Some(code), ..self }
    }

    /// Sets the operand.
    #[must_use]
    pub fn about(self, operand: impl Into<String>) -> Self {
        Self { operand: Some(operand.into()), ..self }
    }

    /// Adds calls that the wrong answers contradict.
    #[must_use]
    pub fn against(mut self, witnesses: impl IntoIterator<Item = u64>) -> Self {
        self.witnesses.extend(witnesses);
        self
    }
}

/// A problem that names no call.
impl From<String> for Problem {
    fn from(text: String) -> Self {
        Self { text: with_plain_literals(text), ..Self::default() }
    }
}

/// The evidence of a problem, in a form that can be drawn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Exhibit {
    /// An answer about one key that no order of the operations explains.
    Register {
        /// The last calls on the key up to that answer, the write that it contradicts and the write of its value, in the
        /// order in which they began.
        calls: Vec<u64>,
        /// Those of `calls` that have taken effect in an order which explains all earlier answers, in that order.
        order: Vec<u64>,
        /// The values that the key can have held during the call.
        possible: Vec<String>,
    },
    /// Elements of a set that servers lack in the end.
    Elements {
        /// The servers that answered a final read.
        servers: Vec<NodeName>,
        /// The first elements that some server lacks.
        lost: Vec<LostElement>,
        /// How many further elements some server lacks.
        more: usize,
    },
    /// Transactions of which each must come before the next, and the last before the first.
    Cycle {
        /// Each call, with the reason why it comes before the next.
        steps: Vec<(u64, String)>,
        /// The indices of the steps whose only reason is that the next call began after their end.
        #[serde(default)]
        real_time: Vec<usize>,
        /// The name of the anomaly, such as `G1c`.
        #[serde(default)]
        anomaly: String,
        /// The case distinction, if the cycle exists only in one order of two writes. `steps` is then the first cycle
        /// in it, or empty.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        conflict: Option<WriteConflict>,
    },
    /// A claim of the script that does not hold.
    Expectation {
        /// The claim.
        expected: String,
        /// What was there instead.
        found: String,
        /// The script's own words for the failure, if it has any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        message: Option<String>,
    },
    /// An exhibit of a later release.
    #[serde(other)]
    Unknown,
}

/// Two writes to one key, of which neither can come first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteConflict {
    /// The key.
    pub key: String,
    /// Both orders of the writes.
    pub orders: Box<[WriteOrder; 2]>,
}

/// Why one of two writes cannot come first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteOrder {
    /// The call whose write is assumed to come first.
    pub first: u64,
    /// The cycle that follows, as in [`Exhibit::Cycle`]. Empty if the cycle depends on the order of other writes.
    pub steps: Vec<(u64, String)>,
    /// The indices of the steps whose only reason is that the next call began after their end.
    pub real_time: Vec<usize>,
    /// Two such other writes, if the check has kept them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflict: Option<WriteConflict>,
}

/// An element that was added, and that servers lack in the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostElement {
    /// The element.
    pub element: String,
    /// The call that added the element.
    pub added: u64,
    /// The servers that lack the element.
    pub lacking: Vec<NodeName>,
}
