//! Writes JSON: bodies with a serializer, and objects with few known fields without one.
//!
//! A serializer processes names and types one by one, which takes several times as long, and splitbrain's nodes write
//! such objects at each event.

use serde::Serialize;

use crate::base::NodeName;

/// Appends a body as JSON.
///
/// # Panics
/// If the body is not representable in JSON: a bug of its type.
pub fn write_json(out: &mut Vec<u8>, body: &impl Serialize) {
    serde_json::to_writer(out, body).expect("bodies are representable in JSON");
}

/// Appends a body as JSON: `kind` as its `type`, and after it `fields`. `kind` consists of letters and `_`, and no
/// field is called `type`.
///
/// # Panics
/// If `fields` is not a struct with named fields, or not representable in JSON: a bug of its type.
pub fn write_typed(out: &mut Vec<u8>, kind: &str, fields: &impl Serialize) {
    out.extend_from_slice(br#"{"type":""#);
    out.extend_from_slice(kind.as_bytes());
    out.push(b'"');
    // The fields continue the object that begins with the type. So their opening brace becomes a comma, or is removed
    // if there are no fields.
    let brace = out.len();
    write_json(out, fields);
    assert_eq!(out[brace], b'{', "the fields of `{kind}` have no names");
    if out[brace + 1] == b'}' {
        out.remove(brace);
    } else {
        out[brace] = b',';
    }
}

/// Writes one JSON object, field by field. Names and words are written without escapes: they must not contain quotes,
/// backslashes or control characters.
pub struct ObjectWriter<'o> {
    out: &'o mut Vec<u8>,
    has_fields: bool,
}

impl<'o> ObjectWriter<'o> {
    /// Begins an object at the end of `out`.
    #[inline]
    pub fn begin(out: &'o mut Vec<u8>) -> Self {
        Self { out, has_fields: false }
    }

    /// Appends a field, whose value `write` appends.
    #[inline]
    pub fn field(&mut self, name: &str, write: impl FnOnce(&mut Vec<u8>)) -> &mut Self {
        write_name(self.out, !self.has_fields, name);
        self.has_fields = true;
        write(self.out);
        self
    }

    /// Appends a field with a number.
    #[inline]
    pub fn number(&mut self, name: &str, number: u64) -> &mut Self {
        self.field(name, |out| write_number(out, number))
    }

    /// Appends a field with a word that needs no escapes.
    #[inline]
    pub fn word(&mut self, name: &str, word: &str) -> &mut Self {
        debug_assert!(!word.bytes().any(|byte| byte < b' ' || matches!(byte, b'"' | b'\\')), "`{word}` needs escapes");
        self.field(name, |out| {
            out.push(b'"');
            out.extend_from_slice(word.as_bytes());
            out.push(b'"');
        })
    }

    /// Appends a field with a node's name.
    #[inline]
    pub fn node(&mut self, name: &str, node: NodeName) -> &mut Self {
        self.field(name, |out| {
            out.push(b'"');
            node.write_onto(out);
            out.push(b'"');
        })
    }

    /// Appends a field with any value, written by the serializer.
    pub fn value(&mut self, name: &str, value: &impl Serialize) -> &mut Self {
        self.field(name, |out| write_json(out, value))
    }

    /// Ends the object.
    #[inline]
    pub fn end(&mut self) {
        // The opening brace is written with the first field.
        self.out.extend_from_slice(if self.has_fields { b"}" } else { b"{}" });
    }
}

/// Appends the name of a field, and what separates it from the value and from the field before.
#[inline]
pub fn write_name(out: &mut Vec<u8>, is_first: bool, name: &str) {
    out.extend_from_slice(if is_first { b"{\"" } else { b",\"" });
    out.extend_from_slice(name.as_bytes());
    out.extend_from_slice(b"\":");
}

/// Appends a number in decimal.
#[inline]
pub fn write_number(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

/// Parses a whole number as JSON writes it: decimal, without leading zeros.
pub fn parse_whole(digits: &str) -> Option<u64> {
    let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
    if has_leading_zero || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok()
}

/// Splits a text at the first `separator`, an ASCII character. This is for separators within the first few bytes, where
/// a loop is several times as fast as `split_once`.
pub fn split_near(text: &str, separator: u8) -> Option<(&str, &str)> {
    let index = text.bytes().position(|byte| byte == separator)?;
    Some((&text[..index], &text[index + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_has_its_fields_in_their_order() {
        let mut out = Vec::new();
        ObjectWriter::begin(&mut out).end();
        ObjectWriter::begin(&mut out)
            .number("a", 10)
            .word("b", "x")
            .node("c", NodeName::server(2))
            .value("d", &"\"")
            .end();
        assert_eq!(String::from_utf8(out).unwrap(), r#"{}{"a":10,"b":"x","c":"s2","d":"\""}"#);
    }

    #[test]
    fn type_is_the_first_field() {
        #[derive(Serialize)]
        struct Nothing {}
        #[derive(Serialize)]
        struct Two<'a> {
            a: u64,
            b: &'a str,
        }
        let mut out = b"before".to_vec();
        write_typed(&mut out, "two", &Two { a: 1, b: "{}" });
        write_typed(&mut out, "none", &Nothing {});
        assert_eq!(String::from_utf8(out).unwrap(), r#"before{"type":"two","a":1,"b":"{}"}{"type":"none"}"#);
    }

    #[test]
    #[should_panic(expected = "the fields of `list` have no names")]
    fn write_typed_panics_without_named_fields() {
        write_typed(&mut Vec::new(), "list", &[1]);
    }
}
