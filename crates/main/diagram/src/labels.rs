//! The label of a message: its type and its values, each after the name of its field, as in `commit term=2 index=3`.
//!
//! Values keep the order of the body, whose author has put the important ones first. `valuesOf` in `page/data.js`
//! follows the same rules.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use splitbrain_core::base::NodeName;

use crate::words::visible;

/// The fields of messages that only number, address or verify the others. They are not shown.
pub(super) const BOOKKEEPING: [&str; 16] = [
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
];

/// The fields whose values are clear without their names: the parts of an operation, as a script writes it, and words.
pub(super) const UNNAMED: [&str; 6] = ["f", "key", "value", "phase", "data", "text"];

/// The fields that are shown once. Entries of a log only repeat them.
pub(super) const SHOWN_ONCE: [&str; 2] = ["term", "ballot"];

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
            label.add(body);
        }
        label
    }

    fn add(&mut self, value: OrderedJson) {
        match value {
            OrderedJson::Null => {}
            OrderedJson::Scalar(text) => self.words.push((self.name.take(), text)),
            OrderedJson::List(items) => {
                for item in items {
                    self.add(item);
                }
            }
            OrderedJson::Fields(fields) => {
                for (name, value) in fields {
                    self.add_field(name, value);
                }
            }
        }
        self.name = None;
    }

    fn add_field(&mut self, name: String, value: OrderedJson) {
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
        self.add(value);
    }
}

/// A JSON value whose fields keep their order.
enum OrderedJson {
    Null,
    Scalar(String),
    List(Vec<Self>),
    Fields(Vec<(String, Self)>),
}

impl<'de> Deserialize<'de> for OrderedJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OrderedVisitor)
    }
}

struct OrderedVisitor;

impl<'de> Visitor<'de> for OrderedVisitor {
    type Value = OrderedJson;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<OrderedJson, E> {
        Ok(OrderedJson::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<OrderedJson, E> {
        Ok(OrderedJson::Scalar(value.to_string()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<OrderedJson, E> {
        Ok(OrderedJson::Scalar(value.to_string()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<OrderedJson, E> {
        Ok(OrderedJson::Scalar(value.to_string()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<OrderedJson, E> {
        Ok(OrderedJson::Scalar(serde_json::Value::from(value).to_string()))
    }

    fn visit_str<E>(self, value: &str) -> Result<OrderedJson, E> {
        Ok(OrderedJson::Scalar(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<OrderedJson, A::Error> {
        std::iter::from_fn(|| list.next_element().transpose()).collect::<Result<_, _>>().map(OrderedJson::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<OrderedJson, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(OrderedJson::Fields)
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
            (r#"{"empty":[],"messages":[1,2],"topology":{"n1":["n2"]}}"#, "messages=1 2 n1: n2"),
        ] {
            assert_eq!(body_in_words("m", body), format!("m {label}"));
        }
    }
}
