//! The label of a message: its type and its values, each after the name of its field, as in `commit term=2 index=3`.
//!
//! Values keep the order of the body, whose author has put the important ones first. `valuesOf` in `page/data.js`
//! follows the same rules.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use splitbrain_core::base::NodeName;
use splitbrain_core::gateway::{LOCAL_FIELD, TEXT_FIELD};

use crate::words::visible;

/// The fields of messages that only number, address or verify the others. They are not shown.
pub(super) const BOOKKEEPING: [&str; 18] = [
    "type",
    "msg_id",
    "in_reply_to",
    "session",
    "sequence",
    "incarnation",
    "clock",
    "stamp",
    "request",
    "client",
    "nonce",
    "previous",
    "hash",
    "round",
    "more",
    "src",
    TEXT_FIELD,
    LOCAL_FIELD,
];

/// The fields whose values are clear without their names: the parts of an operation, as a script writes it, and words.
pub(super) const UNNAMED: [&str; 6] = ["f", "key", "value", "phase", "data", "text"];

/// The fields that are shown once. Entries of a log only repeat them.
pub(super) const SHOWN_ONCE: [&str; 2] = ["term", "ballot"];

/// Each level of a body is parsed again, so deeper ones are left out.
const MAX_DEPTH: usize = 32;

/// Returns the label of a message.
pub(super) fn body_in_words(kind: &str, body: &str) -> String {
    let words = Label::of(body, &SHOWN_ONCE).words.into_iter().map(|(name, value)| match name {
        Some(name) => format!(" {name}={value}"),
        None => format!(" {value}"),
    });
    visible(&format!("{kind}{}", words.collect::<String>()))
}

/// Returns the values in the body of a message, without their names.
pub(super) fn values_in_words(body: &str) -> String {
    let values: Vec<_> = Label::of(body, &[]).words.into_iter().map(|(_, value)| value).collect();
    visible(&values.join(" "))
}

/// The words of a label so far.
#[derive(Default)]
struct Label {
    /// The values, each with its name if that is shown.
    words: Vec<(Option<String>, String)>,
    /// The name of the next value. Only the first value of a list has one.
    name: Option<String>,
    /// The fields that are not shown again.
    seen: Vec<String>,
    shown_once: &'static [&'static str],
}

impl Label {
    fn of(body: &str, shown_once: &'static [&'static str]) -> Self {
        let mut label = Self { shown_once, ..Self::default() };
        if let Ok(body) = serde_json::from_str(body) {
            label.add(body, 0);
        }
        label
    }

    fn add(&mut self, value: &RawValue, depth: usize) {
        let text = value.get();
        match text.as_bytes()[0] {
            b'n' => {}
            b'[' | b'{' if depth == MAX_DEPTH => self.words.push((self.name.take(), "…".to_owned())),
            b'[' => {
                for item in serde_json::from_str::<Vec<&RawValue>>(text).unwrap_or_default() {
                    self.add(item, depth + 1);
                }
            }
            b'{' => {
                let OrderedFields(fields) = serde_json::from_str(text).unwrap_or_default();
                for (name, value) in fields {
                    self.add_field(name, value, depth + 1);
                }
            }
            b'"' => self.words.push((self.name.take(), serde_json::from_str(text).unwrap_or_else(|_| text.to_owned()))),
            _ => self.words.push((self.name.take(), text.to_owned())),
        }
        self.name = None;
    }

    fn add_field(&mut self, name: String, value: &RawValue, depth: usize) {
        if BOOKKEEPING.contains(&name.as_str()) || self.seen.contains(&name) {
            return;
        }
        if self.shown_once.contains(&name.as_str()) {
            self.seen.push(name.clone());
        }
        let is_node = name.contains(|c: char| c.is_ascii_digit()) && name.parse::<NodeName>().is_ok();
        self.name = if is_node || name.parse::<u64>().is_ok() {
            // Such a name is data itself, as in a topology.
            self.words.push((None, format!("{name}:")));
            None
        } else if UNNAMED.contains(&name.as_str()) {
            None
        } else if name == "number" {
            // The number of a ballot is `ballot=2`.
            self.name.take().or(Some(name))
        } else {
            Some(name)
        };
        self.add(value, depth);
    }
}

/// The fields of an object, in their order.
#[derive(Default)]
struct OrderedFields<'j>(Vec<(String, &'j RawValue)>);

impl<'de> Deserialize<'de> for OrderedFields<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(FieldsVisitor)
    }
}

struct FieldsVisitor;

impl<'de> Visitor<'de> for FieldsVisitor {
    type Value = OrderedFields<'de>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(OrderedFields)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_names_its_fields_in_the_order_of_the_body() {
        for (body, label) in [
            (r#"{"type":"commit","term":2,"last":{"index":3,"term":1}}"#, "term=2 index=3"),
            (r#"{"ballot":{"number":4,"server":"s3"},"base":null,"length":1}"#, "ballot=4 server=s3 length=1"),
            (r#"{"msg_id":1,"key":"a","from":1,"to":-2.5}"#, "a from=1 to=-2.5"),
            (r#"{"entries":[{"operation":{"f":"put","key":"a","value":"1"}}],"ok":true}"#, "put a 1 ok=true"),
            (r#"{"id":1180591620717411303425,"at":[1.50,1e999]}"#, "id=1180591620717411303425 at=1.50 1e999"),
            (r#"{"empty":[],"messages":[1,2],"topology":{"n1":["n2"]}}"#, "messages=1 2 n1: n2"),
        ] {
            assert_eq!(body_in_words("m", body), format!("m {label}"));
        }
    }
}
