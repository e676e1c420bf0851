//! Parses and writes the JSON of users' programs and scripts, so that each number keeps its digits.
//!
//! A [`Json`] holds only 64 bits of a number, and not its spelling. So a scalar that it would change becomes a
//! *literal*: a string of [`LITERAL_MARK`] and the scalar's text. [`to_text`] writes that text again.
//!
//! Deliberately missing: the order of an object's fields, and the feature `arbitrary_precision` of `serde_json`. Cargo
//! would turn that on for the users of the library too, whose tagged enums could then no longer have floats.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::de::Error as _;
use serde_json::value::RawValue;
use serde_json::{Number, Value as Json};

/// The first character of a literal: a noncharacter, which Unicode reserves for internal use.
pub const LITERAL_MARK: char = '\u{ffff}';
/// How a literal begins in the JSON that `serde_json` writes.
const LITERAL_OPENING: &str = "\"\u{ffff}";
/// The limit of `serde_json` for nested values.
const MAX_DEPTH: usize = 128;

/// Parses JSON without changing any value.
///
/// # Errors
/// The text is not JSON, is nested too deeply, or has half of a surrogate pair in the name of a field.
pub fn parse(text: &str) -> serde_json::Result<Json> {
    match serde_json::from_str(text) {
        Ok(json) if is_exact(&json) => Ok(json),
        Ok(_) | Err(_) => parse_raw(serde_json::from_str(text)?, MAX_DEPTH),
    }
}

/// Like [`parse`], for bytes.
///
/// # Errors
/// See [`parse`]. The bytes may also not be UTF-8.
pub fn parse_bytes(bytes: &[u8]) -> serde_json::Result<Json> {
    parse(str::from_utf8(bytes).map_err(serde_json::Error::custom)?)
}

/// Returns whether `serde_json` has certainly kept all scalars, and none could be taken for a literal.
fn is_exact(json: &Json) -> bool {
    match json {
        Json::Null | Json::Bool(_) => true,
        Json::Number(number) => !number.is_f64(),
        Json::String(text) => !text.contains(LITERAL_MARK),
        Json::Array(items) => items.iter().all(is_exact),
        Json::Object(fields) => fields.iter().all(|(name, value)| !name.contains(LITERAL_MARK) && is_exact(value)),
    }
}

fn parse_raw(raw: &RawValue, remaining_depth: usize) -> serde_json::Result<Json> {
    let text = raw.get();
    let Some(depth) = remaining_depth.checked_sub(1) else {
        return Err(serde_json::Error::custom("recursion limit exceeded"));
    };
    match text.as_bytes()[0] {
        b'[' => {
            let items: Vec<&RawValue> = serde_json::from_str(text)?;
            items.into_iter().map(|item| parse_raw(item, depth)).collect()
        }
        b'{' => {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text)?;
            fields.into_iter().map(|(name, value)| Ok((escaped(name), parse_raw(value, depth)?))).collect()
        }
        // JSON allows an escape for half of a surrogate pair, which no Rust string can hold.
        b'"' => Ok(serde_json::from_str(text).map_or_else(|_| string_literal(text), escaped).into()),
        b't' | b'f' | b'n' => serde_json::from_str(text),
        _ => Ok(match nearest_number(text) {
            Some(number) if number.to_string() == text => number.into(),
            Some(_) | None => literal(text),
        }),
    }
}

/// Returns the value of a number. `None` for an integer beyond 64 bits, and for a float that is out of range.
fn nearest_number(text: &str) -> Option<Number> {
    if text.contains(['.', 'e', 'E']) {
        // The parser of `serde_json` may be off by one bit.
        return Number::from_f64(text.parse().ok()?);
    }
    match text.parse::<u64>() {
        Ok(unsigned) => Some(unsigned.into()),
        Err(_) => text.parse::<i64>().ok().map(Number::from),
    }
}

/// Turns a string that has the mark into a literal, so that no part of it can be taken for another one.
fn escaped(text: String) -> String {
    if text.contains(LITERAL_MARK) { string_literal(&Json::from(text).to_string()) } else { text }
}

fn string_literal(quoted: &str) -> String {
    format!("{LITERAL_MARK}{}", quoted.replace(LITERAL_MARK, "\\uffff"))
}

/// Returns the literal with this text.
#[must_use]
pub fn literal(text: &str) -> Json {
    format!("{LITERAL_MARK}{text}").into()
}

/// Returns the text of a literal; `None` for any other value.
#[must_use]
pub fn literal_of(json: &Json) -> Option<&str> {
    json.as_str()?.strip_prefix(LITERAL_MARK)
}

/// Returns a form in which the spellings of a value are equal. As in Maelstrom, integers of any size are exact, other
/// numbers are compared as floats of 64 bits, and an integer equals no float.
#[must_use]
pub fn canonical(json: &Json) -> Json {
    match json {
        Json::Array(items) => items.iter().map(canonical).collect(),
        Json::Object(fields) => fields.iter().map(|(name, value)| (name.clone(), canonical(value))).collect(),
        Json::String(_) => match literal_of(json).and_then(nearest_number) {
            Some(number) => canonical(&number.into()),
            None => json.clone(),
        },
        // The two zeros are equal, but have different texts.
        Json::Number(number) if number.is_f64() && number.as_f64() == Some(0.0) => 0.0.into(),
        Json::Null | Json::Bool(_) | Json::Number(_) => json.clone(),
    }
}

/// Writes a value that may have literals as JSON.
#[must_use]
pub fn to_text(json: &Json) -> String {
    with_plain_literals(json.to_string())
}

/// Returns the characters of a string, and any other value as JSON.
#[must_use]
pub fn as_text(json: &Json) -> Cow<'_, str> {
    match (literal_of(json), json) {
        (Some(text), _) => serde_json::from_str::<String>(text).map_or(text.into(), Cow::Owned),
        (None, Json::String(text)) => text.into(),
        (None, other) => to_text(other).into(),
    }
}

/// Replaces each literal in a message that quotes JSON by its text.
#[must_use]
pub fn with_plain_literals(message: String) -> String {
    if !message.contains(LITERAL_OPENING) {
        return message;
    }
    let mut plain = String::new();
    let mut rest = message.as_str();
    while let Some(at) = rest.find(LITERAL_OPENING) {
        let mut strings = serde_json::Deserializer::from_str(&rest[at..]).into_iter::<String>();
        let Some(Ok(marked)) = strings.next() else { break };
        plain.push_str(&rest[..at]);
        plain.push_str(&marked[LITERAL_MARK.len_utf8()..]);
        rest = &rest[at + strings.byte_offset()..];
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Returns texts of JSON without spaces, in which the fields of each object are sorted.
    fn any_json() -> impl Strategy<Value = String> {
        let scalar = prop_oneof![
            r"-?(0|[1-9][0-9]{0,45})(\.[0-9]{1,30})?([eE][+-]?[0-9]{1,3})?",
            any::<f64>().prop_map(|float| Json::from(float).to_string()),
            r#""([a-z1.é]|\\"|\\\\|\\uffff){0,6}""#,
            r#"null|true|false|"\\ud800""#,
        ];
        scalar.prop_recursive(4, 24, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(|items| format!("[{}]", items.join(","))),
                (inner.clone(), inner).prop_map(|(one, other)| format!(r#"{{"a":{one},"b\"\uffff":{other}}}"#)),
            ]
        })
    }

    proptest! {
        #[test]
        fn any_json_is_written_as_it_was_read(text in any_json()) {
            prop_assert_eq!(to_text(&parse(&text).unwrap()), text);
        }
    }

    #[test]
    fn only_spellings_of_one_value_are_equal() {
        let key = |text| canonical(&parse(text).unwrap()).to_string();
        for (one, other) in [("1.0", "1.00"), ("1e21", "1E+21"), ("-0.0", "0e0"), ("-0", "0"), ("[0.50]", "[5e-1]")] {
            assert_eq!(key(one), key(other));
        }
        let different = [
            ("1", "1.0"),
            ("1180591620717411303424", "1180591620717411303425"),
            ("946684800.2857143", "946684800.2857144"),
            ("1.50", r#""1.50""#),
            ("1e999", r#""\uffff1e999""#),
        ];
        for (one, other) in different {
            assert_ne!(key(one), key(other));
        }
    }

    #[test]
    fn a_scalar_has_its_characters_as_text() {
        for (json, text) in [("1.50", "1.50"), (r#""a""#, "a"), (r#""a\uffff""#, "a\u{ffff}"), ("[1e9]", "[1e9]")] {
            assert_eq!(as_text(&parse(json).unwrap()), text);
        }
    }

    #[test]
    fn invalid_and_deep_json_is_refused() {
        for text in ["[1.5", "01.5", "", &format!("{}1.5{}", "[".repeat(5_000), "]".repeat(5_000))] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
