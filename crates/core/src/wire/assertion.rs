//! The assertions that a program reports in the format of the Antithesis SDKs. `docs/assertions.md` describes it.
//!
//! Deliberately missing: `display_type`, which is free text, and the SDKs' other lines, such as `antithesis_setup`.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::base::beginning;
use crate::wire::printed::on_one_line;

/// The file to which a supervised program appends its assertions. It exists only in the supervisor.
pub const ASSERTIONS_FILE: &str = "/sys/antithesis/sdk.jsonl";
/// The environment variables that name that file and its directory.
pub const ASSERTION_VARIABLES: [(&str, &str); 2] =
    [("ANTITHESIS_SDK_LOCAL_OUTPUT", ASSERTIONS_FILE), ("ANTITHESIS_OUTPUT_DIR", "/sys/antithesis")];

/// The most characters that are kept of a text, and of the details.
const MAX_TEXT_CHARACTERS: usize = 300;
const MAX_DETAILS_CHARACTERS: usize = 2_000;

/// What an assertion claims.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AssertionKind {
    /// The condition is true whenever it is evaluated, and some run evaluates it.
    Always,
    /// The condition is true whenever it is evaluated.
    AlwaysOrUnreachable,
    /// No run gets there.
    Unreachable,
    /// The condition is true in some run.
    Sometimes,
    /// Some run gets there.
    Reachable,
}

impl AssertionKind {
    /// Returns the name of the function in the SDKs.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::AlwaysOrUnreachable => "always_or_unreachable",
            Self::Unreachable => "unreachable",
            Self::Sometimes => "sometimes",
            Self::Reachable => "reachable",
        }
    }

    /// Returns whether a single run can violate it.
    #[must_use]
    pub fn can_fail(self) -> bool {
        matches!(self, Self::Always | Self::AlwaysOrUnreachable | Self::Unreachable)
    }

    /// Returns whether it must hold in at least one run of a search.
    #[must_use]
    pub fn must_hold_once(self) -> bool {
        matches!(self, Self::Always | Self::Sometimes | Self::Reachable)
    }
}

/// What one line says about an assertion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AssertionResult {
    /// It exists, but has neither held nor failed.
    Declared,
    /// It was reached, and its condition, if it has one, was true.
    Held,
    /// It is violated.
    Failed,
}

/// A declaration or evaluation of an assertion. Its texts have a bounded length, and no control characters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AssertionReport {
    /// Reports with the same id concern the same assertion.
    pub id: String,
    /// What the programmer has called it.
    pub message: String,
    /// What it claims.
    pub kind: AssertionKind,
    /// What has happened.
    pub result: AssertionResult,
    /// Its place in the source, as in `server.py:12 in main`.
    pub place: Option<String>,
    /// The values that the program has attached, as JSON.
    pub details: Option<String>,
}

#[derive(Deserialize)]
struct SdkAssertion {
    id: Option<String>,
    message: String,
    assert_type: SdkAssertionType,
    hit: bool,
    must_hit: bool,
    condition: Option<bool>,
    #[serde(default)]
    location: Json,
    #[serde(default)]
    details: Json,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum SdkAssertionType {
    Always,
    Sometimes,
    Reachability,
}

impl AssertionReport {
    /// Parses a line of the file. Returns `None` for a valid line that is not about an assertion.
    ///
    /// # Errors
    /// The line is not a JSON object, or its assertion lacks a field.
    pub fn parse(line: &str) -> Result<Option<Self>, String> {
        let invalid = |why: &dyn std::fmt::Display| format!("{}: {}", shown(&why.to_string()), shown(line));
        let mut fields: serde_json::Map<String, Json> =
            serde_json::from_str(line).map_err(|_| invalid(&"not a JSON object"))?;
        let Some(assertion) = fields.remove("antithesis_assert") else { return Ok(None) };
        let SdkAssertion { id, message, assert_type, hit, must_hit, condition, location, details } =
            serde_json::from_value(assertion).map_err(|error| invalid(&error))?;
        let kind = match (assert_type, must_hit) {
            (SdkAssertionType::Always, true) => AssertionKind::Always,
            (SdkAssertionType::Always, false) => AssertionKind::AlwaysOrUnreachable,
            (SdkAssertionType::Sometimes, _) => AssertionKind::Sometimes,
            (SdkAssertionType::Reachability, true) => AssertionKind::Reachable,
            (SdkAssertionType::Reachability, false) => AssertionKind::Unreachable,
        };
        let result = match (kind, condition) {
            _ if !hit => AssertionResult::Declared,
            (AssertionKind::Unreachable, _) => AssertionResult::Failed,
            (AssertionKind::Reachable, _) | (_, Some(true)) => AssertionResult::Held,
            (_, None) => return Err(invalid(&"missing field `condition`")),
            (AssertionKind::Sometimes, Some(false)) => AssertionResult::Declared,
            (AssertionKind::Always | AssertionKind::AlwaysOrUnreachable, Some(false)) => AssertionResult::Failed,
        };
        let has_details = !details.is_null() && details.as_object().is_none_or(|fields| !fields.is_empty());
        Ok(Some(Self {
            id: shown(id.as_ref().unwrap_or(&message)),
            message: shown(&message),
            kind,
            result,
            place: place_of(&location),
            details: has_details
                .then(|| on_one_line(&beginning(&details.to_string(), MAX_DETAILS_CHARACTERS)).into_owned()),
        }))
    }
}

fn shown(text: &str) -> String {
    on_one_line(&beginning(text, MAX_TEXT_CHARACTERS)).into_owned()
}

/// Only the name of the file is kept: SDKs report absolute paths, which differ between hosts.
fn place_of(location: &Json) -> Option<String> {
    let text_of = |field: &str| location[field].as_str().filter(|text| !text.is_empty());
    let file = text_of("file")?.rsplit('/').next()?;
    let line = location["begin_line"].as_u64().map(|line| format!(":{line}")).unwrap_or_default();
    let function = text_of("function").map(|function| format!(" in {function}")).unwrap_or_default();
    Some(shown(&format!("{file}{line}{function}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parsed(fields: &Json) -> Result<Option<AssertionReport>, String> {
        AssertionReport::parse(&json!({ "antithesis_assert": fields }).to_string())
    }

    #[test]
    fn every_combination_of_fields_has_its_result() {
        use AssertionResult::{Declared, Failed, Held};
        for (assert_type, must_hit, name, if_true, if_false) in [
            ("always", true, "always", Held, Failed),
            ("always", false, "always_or_unreachable", Held, Failed),
            ("reachability", false, "unreachable", Failed, Failed),
            ("reachability", true, "reachable", Held, Held),
            ("sometimes", true, "sometimes", Held, Declared),
        ] {
            for (hit, condition, result) in
                [(false, false, Declared), (false, true, Declared), (true, true, if_true), (true, false, if_false)]
            {
                let fields = json!({
                    "message": "m", "assert_type": assert_type, "must_hit": must_hit, "hit": hit, "condition": condition
                });
                let report = parsed(&fields).unwrap().unwrap();
                assert_eq!((report.kind.name(), report.result), (name, result), "{fields}");
            }
        }
    }

    #[test]
    fn texts_stay_on_one_line_and_show_no_directory() {
        let location = json!({"file": "/srv/app/lock.py", "begin_line": 7, "function": "grant"});
        let report = parsed(&json!({
            "message": "a\nb", "assert_type": "always", "must_hit": true, "hit": true, "condition": false,
            "location": location, "details": {"owners": "x".repeat(9_000)}
        }));
        let report = report.unwrap().unwrap();
        assert_eq!(report.place.as_deref(), Some("lock.py:7 in grant"));
        assert!(!report.message.contains('\n') && report.details.unwrap().len() < 2_100);
    }

    #[test]
    fn other_events_are_skipped_and_broken_lines_are_errors() {
        assert_eq!(AssertionReport::parse(r#"{"antithesis_setup":{"status":"complete"}}"#), Ok(None));
        assert_eq!(AssertionReport::parse("[1]"), Err("not a JSON object: [1]".to_owned()));
        let unevaluated = json!({"message": "m", "assert_type": "always", "must_hit": true, "hit": true});
        assert!(parsed(&unevaluated).unwrap_err().starts_with("missing field `condition`"));
    }
}
