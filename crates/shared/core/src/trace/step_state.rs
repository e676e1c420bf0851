//! What a server held after a step. The trace lacks that, so a replay finds it, and a run directory saves it.

use serde::{Deserialize, Serialize};

use crate::base::NodeName;

/// The parts of a server's state that one of its steps has changed.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepState {
    /// The number of the step's event in the trace.
    pub event: u64,
    /// The server that took the step.
    pub node: NodeName,
    /// The parts that have changed. All others are as before.
    pub parts: StateParts,
}

/// The parts of what a server holds, as lines of text. In a [`StepState`], `None` means that the part has not changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateParts {
    /// The decided blocks: how many of the first are as before, and all after them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chain: Option<(usize, Vec<String>)>,
    /// The entries of the log that are not decided.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<Vec<String>>,
    /// The requests that wait to be decided.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue: Option<Vec<String>>,
    /// The keys with their values, as `a:1`. Only for servers that do not report changes of their stores; for the
    /// others, the trace has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store: Option<Vec<String>>,
}
