//! The assertions that a program reports in the format of the Antithesis SDKs. `docs/programs/assertions.md` describes it.
//!
//! Deliberately missing: `display_type`, which is free text, and the SDKs' other lines, such as `antithesis_setup`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use serde_json::value::RawValue;

use crate::base::beginning;
use crate::base::user_json;
use crate::wire::printed::on_one_line;

/// The file to which a supervised program appends its assertions. It exists only in the supervisor.
pub const ASSERTIONS_FILE: &str = "/sys/antithesis/sdk.jsonl";
/// The environment variables that name that file and its directory.
pub const ASSERTION_VARIABLES: [(&str, &str); 2] =
    [("ANTITHESIS_SDK_LOCAL_OUTPUT", ASSERTIONS_FILE), ("ANTITHESIS_OUTPUT_DIR", "/sys/antithesis")];

/// The line that Python's SDK prints on standard output, before an empty one, only because these variables are set.
pub const SDK_BANNER: &str = "Assertion output will be sent to: \"/sys/antithesis/sdk.jsonl\"";

/// Returns a program's output without the [`SDK_BANNER`].
#[must_use]
pub fn without_sdk_banner(output: &str) -> String {
    let mut parts = output.split(SDK_BANNER);
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        // The banner's own line break goes too, and so does the empty line after it.
        let part = part.strip_prefix('\n').unwrap_or(part);
        let part = part.strip_prefix('\n').unwrap_or(part);
        text.push_str(part);
    }
    text
}

/// What a node has written to the file of assertions since it first opened that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AssertionOutput {
    /// Nothing, so lines may be in a buffer of the program.
    Empty,
    /// Only whole lines.
    Complete,
    /// The start of a line, without its end.
    Incomplete,
}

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
    #[serde(default, deserialize_with = "present")]
    condition: Option<Json>,
    #[serde(default)]
    location: Json,
    /// Not parsed here, so that deep nesting or a lone surrogate cannot hide a violation.
    details: Option<Box<RawValue>>,
}

/// Distinguishes `null` from a missing field.
fn present<'de, D: serde::Deserializer<'de>>(field: D) -> Result<Option<Json>, D::Error> {
    Json::deserialize(field).map(Some)
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum SdkAssertionType {
    Always,
    Sometimes,
    Reachability,
}

/// A line that is not a valid assertion. Both fields are shortened and escaped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}: {line}")]
pub struct InvalidAssertion {
    reason: String,
    line: String,
}

impl AssertionReport {
    /// Parses a line of the file. Returns `None` for a valid line that is not about an assertion.
    ///
    /// # Errors
    /// The line is not a JSON object, or its assertion lacks a field.
    pub fn parse(line: &str) -> Result<Option<Self>, InvalidAssertion> {
        let invalid =
            |why: &dyn std::fmt::Display| InvalidAssertion { reason: sanitize(&why.to_string()), line: sanitize(line) };
        let mut fields: BTreeMap<String, Box<RawValue>> =
            serde_json::from_str(&quote_non_finite_numbers(line)).map_err(|_| invalid(&"not a JSON object"))?;
        let Some(assertion) = fields.remove("antithesis_assert") else { return Ok(None) };
        let assertion: SdkAssertion = serde_json::from_str(assertion.get()).map_err(|error| invalid(&error))?;
        let result = assertion.result().map_err(|reason| invalid(&reason))?;
        Ok(Some(Self {
            id: sanitize(assertion.id.as_ref().unwrap_or(&assertion.message)),
            message: sanitize(&assertion.message),
            kind: assertion.kind(),
            result,
            place: format_location(&assertion.location),
            details: assertion.compact_details(),
        }))
    }
}

impl SdkAssertion {
    fn kind(&self) -> AssertionKind {
        match self.assert_type {
            SdkAssertionType::Always if self.must_hit => AssertionKind::Always,
            SdkAssertionType::Always => AssertionKind::AlwaysOrUnreachable,
            SdkAssertionType::Sometimes => AssertionKind::Sometimes,
            SdkAssertionType::Reachability if self.must_hit => AssertionKind::Reachable,
            SdkAssertionType::Reachability => AssertionKind::Unreachable,
        }
    }

    fn result(&self) -> Result<AssertionResult, &'static str> {
        if !self.hit {
            return Ok(AssertionResult::Declared);
        }
        let if_false = match self.kind() {
            AssertionKind::Unreachable => return Ok(AssertionResult::Failed),
            AssertionKind::Reachable => return Ok(AssertionResult::Held),
            // It may still hold later, or in another run.
            AssertionKind::Sometimes => AssertionResult::Declared,
            AssertionKind::Always | AssertionKind::AlwaysOrUnreachable => AssertionResult::Failed,
        };
        let condition = self.condition.as_ref().ok_or("missing field `condition`")?;
        let is_true = truth_of(condition).ok_or("`condition` is a boolean in quotes")?;
        Ok(if is_true { AssertionResult::Held } else { if_false })
    }

    /// Returns the details as one line of bounded length, unless they are empty.
    fn compact_details(&self) -> Option<String> {
        let raw = self.details.as_ref()?.get();
        let compact = match user_json::parse(raw) {
            Ok(json) => user_json::to_text(&json),
            Err(_) => raw.to_owned(),
        };
        if compact == "{}" {
            return None;
        }
        Some(on_one_line(&beginning(&compact, MAX_DETAILS_CHARACTERS)).into_owned())
    }
}

/// Applies Python's rules, because its SDK writes the condition unconverted. The string "false" is true by these, but
/// is more likely a mistake of a program without an SDK.
fn truth_of(condition: &Json) -> Option<bool> {
    Some(match condition {
        Json::Null => false,
        Json::Bool(value) => *value,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) if text.eq_ignore_ascii_case("false") => return None,
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(fields) => !fields.is_empty(),
    })
}

/// Turns the numbers that JSON lacks, as Python and C++ write them, into strings.
fn quote_non_finite_numbers(line: &str) -> String {
    const NUMBERS: [&str; 7] = ["NaN", "Infinity", "-Infinity", "nan", "-nan", "inf", "-inf"];
    let mut json = String::with_capacity(line.len());
    let mut rest = line;
    let mut is_in_string = false;
    let mut is_escaped = false;
    while let Some(character) = rest.chars().next() {
        if !is_in_string && let Some(number) = NUMBERS.into_iter().find(|number| rest.starts_with(number)) {
            json.extend(["\"", number, "\""]);
            rest = &rest[number.len()..];
            continue;
        }
        if character == '"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = character == '\\' && !is_escaped;
        json.push(character);
        rest = &rest[character.len_utf8()..];
    }
    json
}

fn sanitize(text: &str) -> String {
    on_one_line(&beginning(text, MAX_TEXT_CHARACTERS)).into_owned()
}

/// Only the name of the file is kept: SDKs report absolute paths, which differ between hosts.
fn format_location(location: &Json) -> Option<String> {
    let text_of = |field: &str| location[field].as_str().filter(|text| !text.is_empty());
    let file = text_of("file")?.rsplit('/').next()?;
    let mut text = file.to_owned();
    if let Some(line) = location["begin_line"].as_u64() {
        text += &format!(":{line}");
    }
    if let Some(function) = text_of("function") {
        text += &format!(" in {function}");
    }
    Some(sanitize(&text))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parsed(fields: &Json) -> Result<Option<AssertionReport>, InvalidAssertion> {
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
        assert_eq!(AssertionReport::parse("[1]").unwrap_err().to_string(), "not a JSON object: [1]");
        let unevaluated = json!({"message": "m", "assert_type": "always", "must_hit": true, "hit": true});
        assert!(parsed(&unevaluated).unwrap_err().to_string().starts_with("missing field `condition`"));
    }
}
