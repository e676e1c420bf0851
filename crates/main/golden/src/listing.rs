//! Lists the selected cases without running them: `master test --list`.

use std::fmt;

use serde::Serialize;
use splitbrain_core::base::ToolError;

use crate::discovery::{ScriptSelection, discover};
use crate::skipping::SkipComment;

/// Returns the selected cases, in the order in which they would be reported.
///
/// # Errors
/// The selection is invalid, or matches no script.
pub fn list(selection: &ScriptSelection) -> Result<Vec<ListedCase>, ToolError> {
    let mut listed = Vec::new();
    for case in discover(selection)?.cases {
        let skipped = match SkipComment::of_case(&case) {
            SkipComment::Reason(reason) => Some(reason),
            SkipComment::Absent | SkipComment::NearMiss(_) => None,
        };
        let script = case.script.display().to_string();
        let protocol = case.protocol.map(|protocol| protocol.name);
        listed.push(ListedCase { shown: case.shown(), script, name: case.name, protocol, skipped });
    }
    Ok(listed)
}

/// A line of the list. Its JSON fields are named as in the report of a run.
#[derive(Serialize)]
#[serde(tag = "type", rename = "case")]
pub struct ListedCase {
    #[serde(skip)]
    shown: String,
    script: String,
    name: String,
    protocol: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    skipped: Option<String>,
}

impl fmt::Display for ListedCase {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.skipped {
            Some(reason) => write!(formatter, "{}  skipped: {reason}", self.shown),
            None => formatter.write_str(&self.shown),
        }
    }
}
