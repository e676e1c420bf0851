//! A key or a value: a string, an integer, or any other literal of Python.
//!
//! A value is displayed as plain text. Blocks hash its [canonical text](Value::canonical): no two values share one, and
//! the canonical text of ordinary characters is the text itself.
//!
//! Values are ordered: texts by their bytes, then integers of 64 bits by their size, then all others by the bytes of
//! their Python repr. Two values are equal if they are of one kind and print alike. So `1` and `1.0` are two values,
//! and so are two dicts with another order of keys.
//!
//! Deliberately missing: access to the members of a list or dict, which no command needs.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, Visitor};
use serde::ser::{Serialize, SerializeMap, Serializer};

use crate::store::literal::{Literal, LiteralError, LocatedLiteralError, read};

/// A key or a value.
///
/// In JSON a value is a string, an integer, or `{"literal":"{'phone': -5}"}`. An integer that JavaScript would round is
/// written as a literal, and may be read in either form. In binary formats a value is an enum with a tag.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    /// A string, of any characters.
    Text(Arc<str>),
    /// A whole number.
    Integer(i64),
    /// The Python repr of any other literal; also of an integer that needs more than 64 bits.
    Literal(Arc<str>),
}

impl Value {
    /// Creates a string.
    pub fn text(text: &str) -> Self {
        Self::Text(text.into())
    }

    /// Reads a value from a literal of Python: `'a'` is the text `a`.
    ///
    /// # Errors
    /// If `text` is not exactly one literal.
    pub fn from_literal(text: &str) -> Result<Self, LocatedLiteralError> {
        let (literal, length) = read(text)?;
        let rest = text[length..].trim_start_matches([' ', '\t']);
        if !rest.is_empty() {
            return Err(LocatedLiteralError {
                error: LiteralError::TrailingText,
                range: text.len() - rest.len()..text.len(),
            });
        }
        Ok(literal.value())
    }

    /// Returns the canonical text. A string of ASCII letters, digits and `_./:@+-` is its own. Other texts are JSON
    /// strings, in which non-ASCII characters are not escaped. Any other value is `=` and its Python repr.
    pub fn canonical(&self) -> Canonical<'_> {
        Canonical(self)
    }

    /// Returns the other value that prints the same, if there is one. The text `1` and the integer 1 are such a pair.
    pub fn look_alike(&self) -> Option<Self> {
        let Self::Text(text) = self else { return Some(Self::text(&self.to_string())) };
        let parsed = Self::from_literal(text).ok()?;
        // A literal that differs from its own repr, such as `0x10`, does not print alike.
        if matches!(parsed, Self::Text(_)) || parsed.to_string() != **text {
            return None;
        }
        Some(parsed)
    }

    /// Returns the value as Python prints it within a list, where a string has quotes.
    pub fn repr(&self) -> Cow<'_, str> {
        match self {
            Self::Text(text) => Literal::Text(text.as_ref().to_owned()).to_string().into(),
            Self::Integer(integer) => integer.to_string().into(),
            Self::Literal(repr) => repr.as_ref().into(),
        }
    }

    /// Appends the bytes that digests cover: the kind, and the text after its length, so that no two values share them.
    pub fn write_for_digest(&self, bytes: &mut Vec<u8>) {
        let (kind, text) = match self {
            Self::Text(text) => (0, text),
            Self::Integer(integer) => {
                bytes.push(1);
                bytes.extend_from_slice(&integer.to_le_bytes());
                return;
            }
            Self::Literal(repr) => (2, repr),
        };
        bytes.push(kind);
        bytes.extend_from_slice(&(text.len() as u64).to_le_bytes());
        bytes.extend_from_slice(text.as_bytes());
    }

    /// Returns about how many bytes the value takes on the wire.
    pub fn encoded_bytes(&self) -> usize {
        const QUOTES: usize = 2;
        const LONGEST_INTEGER: usize = "-9223372036854775808".len();
        const WRAPPER: usize = r#"{"literal":""}"#.len();
        match self {
            Self::Text(text) => text.len() + QUOTES,
            Self::Integer(integer) if is_safe_integer(*integer) => LONGEST_INTEGER,
            Self::Integer(_) => LONGEST_INTEGER + WRAPPER,
            Self::Literal(repr) => repr.len() + WRAPPER,
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::text(text)
    }
}

impl Literal {
    /// Returns the value of the literal.
    pub fn value(&self) -> Value {
        match self {
            Self::Text(text) => Value::text(text),
            Self::Integer(digits) => match digits.parse() {
                Ok(integer) => Value::Integer(integer),
                Err(_) => Value::Literal(digits.as_str().into()),
            },
            Self::None
            | Self::Boolean(_)
            | Self::Float(_)
            | Self::Tuple(_)
            | Self::List(_)
            | Self::Set(_)
            | Self::Dictionary(_) => Value::Literal(self.to_string().into()),
        }
    }
}

/// Writes the value as plain text.
impl fmt::Display for Value {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) | Self::Literal(text) => formatter.write_str(text),
            Self::Integer(integer) => write!(formatter, "{integer}"),
        }
    }
}

/// Displays a value in canonical form.
#[derive(Clone, Copy, Debug)]
pub struct Canonical<'a>(&'a Value);

impl fmt::Display for Canonical<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Text(text) if is_plain(text) => formatter.write_str(text),
            Value::Text(text) => {
                formatter.write_str(&serde_json::to_string(&**text).expect("every text is a JSON string"))
            }
            Value::Integer(integer) => write!(formatter, "={integer}"),
            Value::Literal(repr) => write!(formatter, "={repr}"),
        }
    }
}

/// Whether each byte may be part of a canonical text without quotes.
const PLAIN: [bool; 256] = {
    let mut plain = [false; 256];
    let mut byte = 0;
    while byte < 256 {
        plain[byte] = (byte as u8).is_ascii_alphanumeric();
        byte += 1;
    }
    let others = b"_./:@+-";
    let mut index = 0;
    while index < others.len() {
        plain[others[index] as usize] = true;
        index += 1;
    }
    plain
};

/// Returns whether a string is its own canonical text. This is a loop, because `all` takes more than twice as long for
/// a long value in a build without optimization, such as that of `cargo run`.
fn is_plain(text: &str) -> bool {
    for byte in text.as_bytes() {
        if !PLAIN[usize::from(*byte)] {
            return false;
        }
    }
    !text.is_empty()
}

/// The key of the JSON object that stands for a literal.
const LITERAL: &str = "literal";

/// The form of a value in formats that do not mark the type of a value.
#[derive(serde::Serialize, serde::Deserialize)]
enum Tagged<'a> {
    Text(#[serde(borrow)] Cow<'a, str>),
    Integer(i64),
    Literal(#[serde(borrow)] Cow<'a, str>),
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            return self.tagged().serialize(serializer);
        }
        match self {
            Self::Text(text) => serializer.serialize_str(text),
            Self::Integer(integer) if is_safe_integer(*integer) => serializer.serialize_i64(*integer),
            Self::Integer(_) | Self::Literal(_) => {
                let mut object = serializer.serialize_map(Some(1))?;
                object.serialize_entry(LITERAL, &*self.repr())?;
                object.end()
            }
        }
    }
}

/// Returns whether an integer stays exact in programs that read all JSON numbers as floating point, as JavaScript does.
fn is_safe_integer(integer: i64) -> bool {
    /// The greatest integer n for which n + 1 is exact as well: `Number.MAX_SAFE_INTEGER`.
    const GREATEST: u64 = (1 << 53) - 1;
    integer.unsigned_abs() <= GREATEST
}

impl Value {
    fn tagged(&self) -> Tagged<'_> {
        match self {
            Self::Text(text) => Tagged::Text(text.as_ref().into()),
            Self::Integer(integer) => Tagged::Integer(*integer),
            Self::Literal(repr) => Tagged::Literal(repr.as_ref().into()),
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return deserializer.deserialize_any(JsonVisitor);
        }
        match Tagged::deserialize(deserializer)? {
            Tagged::Text(text) => Ok(Self::text(&text)),
            Tagged::Integer(integer) => Ok(Self::Integer(integer)),
            // The bytes may come from any sender, so the text may be no literal.
            Tagged::Literal(repr) => Self::from_literal(&repr).map_err(D::Error::custom),
        }
    }
}

/// Reads a value from JSON. A literal may be written in any form that Python reads.
struct JsonVisitor;

impl<'de> Visitor<'de> for JsonVisitor {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a key or value: a string, a 64-bit integer, or an object with the key `literal`")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Value, E> {
        Ok(Value::text(text))
    }

    fn visit_i64<E: Error>(self, integer: i64) -> Result<Value, E> {
        Ok(Value::Integer(integer))
    }

    fn visit_u64<E: Error>(self, integer: u64) -> Result<Value, E> {
        i64::try_from(integer)
            .map(Value::Integer)
            .map_err(|_| E::custom("the integer does not fit into a signed 64-bit integer"))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Value, A::Error> {
        let entry = object.next_entry::<Cow<'de, str>, Cow<'de, str>>()?;
        let Some((_, text)) = entry.filter(|(key, _)| key == LITERAL) else {
            return Err(A::Error::custom("an object used as a value must have exactly one key, `literal`"));
        };
        if object.next_key::<Cow<'de, str>>()?.is_some() {
            return Err(A::Error::custom("an object used as a value must have exactly one key, `literal`"));
        }
        Value::from_literal(&text).map_err(|error| A::Error::custom(format!("invalid Python literal: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn canonical(text: &str) -> String {
        Value::text(text).canonical().to_string()
    }

    #[test]
    fn ordinary_texts_are_their_own_canonical_text() {
        for text in ["a", "1", "-5", "_./:@+-", "http://x/y"] {
            assert_eq!(canonical(text), text);
        }
    }

    #[test]
    fn other_texts_are_json_strings() {
        assert_eq!(canonical(""), r#""""#);
        assert_eq!(canonical("a b"), r#""a b""#);
        assert_eq!(canonical("=1"), r#""=1""#);
        assert_eq!(canonical("say \"no\"\n"), r#""say \"no\"\n""#);
        assert_eq!(canonical("Grüße"), "\"Grüße\"");
    }

    #[test]
    fn the_integer_and_its_digits_differ() {
        assert_eq!(Value::Integer(1).canonical().to_string(), "=1");
        assert_eq!(Value::Integer(-5).canonical().to_string(), "=-5");
        assert_eq!(Value::from_literal("{'a':1}").unwrap().canonical().to_string(), "={'a': 1}");
        assert_ne!(Value::Integer(1), Value::text("1"));
    }

    #[test]
    fn json_preserves_the_type() {
        for value in values() {
            let json = serde_json::to_string(&value).unwrap();
            assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), value, "{json}");
        }
        let refused = ["1.5", "null", "[1]", "18446744073709551615", "true", "{}", r#"{"other":"1"}"#];
        let no_literals =
            [r#"{"literal":1}"#, r#"{"literal":"x"}"#, r#"{"literal":"1 2"}"#, r#"{"literal":"1","a":1}"#];
        for json in refused.into_iter().chain(no_literals) {
            assert!(serde_json::from_str::<Value>(json).is_err(), "{json}");
        }
    }

    #[test]
    fn json_literal_is_normalized() {
        let value = Value::from_literal("{'phone':-5}").unwrap();
        assert_eq!(serde_json::to_string(&value).unwrap(), r#"{"literal":"{'phone': -5}"}"#);
        let from = |json| serde_json::from_str::<Value>(json).unwrap();
        assert_eq!(from(r#"{"literal":"{ 'phone' : -5, }"}"#), value);
        assert_eq!(from(r#"{"literal":"'a'"}"#), Value::text("a"));
        assert_eq!(from(r#"{"literal":"0x10"}"#), Value::Integer(16));
    }

    #[test]
    fn large_integer_is_written_as_literal_and_read_in_both_forms() {
        let greatest = 9_007_199_254_740_991;
        for (integer, json) in [
            (greatest, "9007199254740991"),
            (-greatest, "-9007199254740991"),
            (greatest + 1, r#"{"literal":"9007199254740992"}"#),
            (i64::MIN, r#"{"literal":"-9223372036854775808"}"#),
        ] {
            assert_eq!(serde_json::to_string(&Value::Integer(integer)).unwrap(), json);
            for written in [json, &integer.to_string()] {
                assert_eq!(serde_json::from_str::<Value>(written).unwrap(), Value::Integer(integer));
            }
        }
    }

    #[test]
    fn binary_encoding_preserves_the_type() {
        for value in values() {
            let bytes = postcard::to_stdvec(&value).unwrap();
            assert_eq!(postcard::from_bytes::<Value>(&bytes).unwrap(), value, "{value}");
        }
        assert_eq!(postcard::to_stdvec(&Value::text("abc")).unwrap(), b"\0\x03abc");
        assert!(postcard::from_bytes::<Value>(b"\x02\x01x").is_err(), "`x` is no literal");
        assert!(postcard::from_bytes::<Value>(b"\x03\x01x").is_err(), "there is no fourth kind");
    }

    #[test]
    fn values_are_ordered_by_kind_and_then_as_they_print() {
        let mut ordered = values();
        ordered.sort();
        let shown: Vec<_> = ordered.iter().map(|value| value.canonical().to_string()).collect();
        let expected = ["\"\"", "1", "\"é\\u0000\\\"\"", "=-9223372036854775808", "=-1", "=1"];
        assert_eq!(shown[..6], expected);
        assert!(shown[6..].is_sorted(), "{shown:?}");
    }

    fn values() -> Vec<Value> {
        let literals = ["None", "True", "1.0", "-0.0", "(1,)", "[1, 'a']", "{'phone': -5}", "{1, 2}", "set()"];
        let integers = ["9223372036854775808", "-9223372036854775809", "-9223372036854775808", "-1", "1"];
        let texts = [Value::text("1"), Value::text(""), Value::text("é\u{0}\"")];
        let read = |text| Value::from_literal(text).unwrap();
        texts.into_iter().chain(literals.map(read)).chain(integers.map(read)).collect()
    }
}
