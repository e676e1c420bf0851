//! Writes lines that are one JSON object each, field by field, into a buffer that is reused for the next line.
//!
//! Every run writes such a line for every step. So no value is built in memory first, and text that is JSON already is
//! copied as it is.

use serde::Serialize;

use crate::base::user_json;
use crate::trace::event::FieldVisitor;
use crate::wire::json::{write_json, write_name};

/// A line that is being written. Fields keep the order in which they are added.
#[derive(Debug, Default)]
pub struct JsonLine {
    bytes: Vec<u8>,
}

impl JsonLine {
    /// Begins a new line, and drops the last one.
    pub fn begin(&mut self) -> &mut Self {
        self.bytes.clear();
        self
    }

    /// Adds a field. `name` must need no escapes.
    pub fn field(&mut self, name: &str, value: impl Serialize) -> &mut Self {
        self.name(name);
        write_json(&mut self.bytes, &value);
        self
    }

    /// Adds a field whose value comes from [`user_json::parse`].
    pub fn user_json(&mut self, name: &str, value: &serde_json::Value) -> &mut Self {
        self.name(name);
        self.bytes.extend_from_slice(user_json::to_text(value).as_bytes());
        self
    }

    /// Adds a field, if there is a value for it.
    pub fn field_if_any(&mut self, name: &str, value: Option<impl Serialize>) -> &mut Self {
        match value {
            Some(value) => self.field(name, value),
            None => self,
        }
    }

    /// Ends the object, and returns the line with its line break.
    pub fn end(&mut self) -> &[u8] {
        self.bytes.extend_from_slice(b"}\n");
        &self.bytes
    }

    fn name(&mut self, name: &str) {
        let is_first = self.bytes.is_empty();
        write_name(&mut self.bytes, is_first, name);
    }
}

impl FieldVisitor for JsonLine {
    fn kind(&mut self, _number: u8, name: &str) -> &mut Self {
        self.field("kind", name)
    }

    fn json(&mut self, name: &str, value: &impl Serialize) -> &mut Self {
        self.field(name, value)
    }

    /// Adds a field that is one line of JSON already, without its line break; `null` if that line is empty.
    fn line(&mut self, name: &str, line: &[u8]) -> &mut Self {
        self.name(name);
        let line = line.strip_suffix(b"\n").unwrap_or(line);
        self.bytes.extend_from_slice(if line.is_empty() { b"null" } else { line });
        self
    }

    /// Adds a field that is an array with one element for each line.
    fn lines(&mut self, name: &str, lines: &[u8]) -> &mut Self {
        self.name(name);
        self.bytes.push(b'[');
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', lines) {
            if start > 0 {
                self.bytes.push(b',');
            }
            self.bytes.extend_from_slice(&lines[start..end]);
            start = end + 1;
        }
        self.bytes.push(b']');
        self
    }

    fn saved(&mut self, name: &str, value: impl Serialize) -> &mut Self {
        self.field(name, value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_order_and_raw_json_are_preserved() {
        let mut line = JsonLine::default();
        line.begin().field("left", "over").end();
        let text = line
            .begin()
            .field("text", "a \"b\"\n")
            .field_if_any("nothing", None::<u64>)
            .line("line", b"{ \"x\" : 1.0 }\n")
            .line("none", b"")
            .lines("lines", b"{\"a\":1}\n{}\n")
            .lines("no_lines", b"")
            .end();
        let expected = concat!(
            r#"{"text":"a \"b\"\n","line":{ "x" : 1.0 },"none":null,"#,
            r#""lines":[{"a":1},{}],"no_lines":[]}"#,
            "\n"
        );
        assert_eq!(String::from_utf8_lossy(text), expected);
    }
}
