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
    pub log: Option<Vec<ListPiece>>,
    /// The requests that wait to be decided.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue: Option<Vec<ListPiece>>,
    /// The keys with their values, as `a:1`. Only for servers that do not report changes of their stores; for the
    /// others, the trace has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store: Option<Vec<String>>,
}

/// A piece of a list that has changed. Most steps change little of a long list, so its pieces refer to the list before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum ListPiece {
    /// The items of the list before, from the first index up to the second.
    Kept(usize, usize),
    /// An item that the list before did not have.
    New(String),
}

impl ListPiece {
    /// Returns the pieces of `now`, which refer to `before`.
    #[must_use]
    pub fn between(before: &[String], now: &[String]) -> Vec<Self> {
        let mut pieces = Vec::new();
        for item in now {
            if let Some(Self::Kept(_, end)) = pieces.last_mut()
                && before.get(*end) == Some(item)
            {
                *end += 1;
            } else if let Some(index) = before.iter().position(|known| known == item) {
                pieces.push(Self::Kept(index, index + 1));
            } else {
                pieces.push(Self::New(item.clone()));
            }
        }
        pieces
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_new_items_are_repeated() {
        let list = |items: &str| Vec::from_iter(items.chars().map(String::from));
        for (before, now, pieces) in [
            ("", "a", r#"["a"]"#),
            ("abc", "", "[]"),
            ("abcd", "bcde", r#"[[1,4],"e"]"#),
            ("abcd", "adxbc", r#"[[0,1],[3,4],"x",[1,3]]"#),
        ] {
            assert_eq!(serde_json::to_string(&ListPiece::between(&list(before), &list(now))).unwrap(), pieces);
        }
    }
}
