//! The operations of a store: `put`, `get`, `cas`.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::store::value::Value;

/// An operation. It is displayed as its canonical text, which blocks hash: `put a 1`, `get a`, `cas k a b`.
///
/// In JSON: `{"f":"put","key":"a","value":"1"}`, `{"f":"get","key":"a"}`, `{"f":"cas","key":"k","from":"a","to":"b"}`.
/// In binary formats it is an enum with a tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Sets `key` to `value`.
    Put {
        /// The key.
        key: Value,
        /// The new value.
        value: Value,
    },
    /// Reads the value of `key`.
    Get {
        /// The key.
        key: Value,
    },
    /// Sets `key` to `to` if its value is `from`.
    Cas {
        /// The key.
        key: Value,
        /// The expected value.
        from: Value,
        /// The new value.
        to: Value,
    },
}

/// The form of an operation in formats with field names.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Operation", tag = "f", rename_all = "snake_case")]
enum Named {
    Put { key: Value, value: Value },
    Get { key: Value },
    Cas { key: Value, from: Value, to: Value },
}

/// The form of an operation in formats without field names.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Operation")]
enum Tagged {
    Put { key: Value, value: Value },
    Get { key: Value },
    Cas { key: Value, from: Value, to: Value },
}

impl Serialize for Operation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            Named::serialize(self, serializer)
        } else {
            Tagged::serialize(self, serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Operation {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            Named::deserialize(deserializer)
        } else {
            Tagged::deserialize(deserializer)
        }
    }
}

impl Operation {
    /// Returns the key that the operation reads or writes.
    pub fn key(&self) -> &Value {
        match self {
            Self::Put { key, .. } | Self::Get { key } | Self::Cas { key, .. } => key,
        }
    }

    /// Replaces `{key}`, `{value}`, `{from}` and `{to}`, as far as the operation has them. What is inserted is not
    /// searched again.
    pub fn fill_in(&self, template: &str, escape: fn(&str) -> String) -> String {
        let values = match self {
            Self::Get { key } => vec![("{key}", key)],
            Self::Put { key, value } => vec![("{key}", key), ("{value}", value)],
            Self::Cas { key, from, to } => vec![("{key}", key), ("{from}", from), ("{to}", to)],
        };
        let mut text = String::new();
        let mut rest = template;
        while let Some(character) = rest.chars().next() {
            if let Some((name, value)) = values.iter().find(|(name, _)| rest.starts_with(name)) {
                text += &escape(&value.to_string());
                rest = &rest[name.len()..];
            } else {
                text.push(character);
                rest = &rest[character.len_utf8()..];
            }
        }
        text
    }

    /// Returns about how many bytes the operation takes encoded.
    pub fn encoded_bytes(&self) -> usize {
        match self {
            Self::Get { key } => key.encoded_bytes(),
            Self::Put { key, value } => key.encoded_bytes() + value.encoded_bytes(),
            Self::Cas { key, from, to } => key.encoded_bytes() + from.encoded_bytes() + to.encoded_bytes(),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Every block hashes this text, so it is written without format strings, which are slower.
        let (name, words): (_, &[&Value]) = match self {
            Self::Put { key, value } => ("put", &[key, value]),
            Self::Get { key } => ("get", &[key]),
            Self::Cas { key, from, to } => ("cas", &[key, from, to]),
        };
        formatter.write_str(name)?;
        for word in words {
            formatter.write_str(" ")?;
            word.canonical().fmt(formatter)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_canonical_text_names_the_operation_and_its_words() {
        let key = Value::text("k");
        assert_eq!(Operation::Put { key: key.clone(), value: Value::text("a b") }.to_string(), r#"put k "a b""#);
        assert_eq!(Operation::Get { key: key.clone() }.to_string(), "get k");
        let cas = Operation::Cas { key, from: Value::Integer(1), to: Value::text("1") };
        assert_eq!(cas.to_string(), "cas k =1 1");
    }

    #[test]
    fn operation_round_trips_through_json_and_binary() {
        let (key, value) = (Value::text("k"), Value::from_literal("[1]").unwrap());
        let put = Operation::Put { key: key.clone(), value: value.clone() };
        let cas = Operation::Cas { key: key.clone(), from: value, to: Value::Integer(1) };
        for operation in [put, Operation::Get { key }, cas] {
            let json = serde_json::to_string(&operation).unwrap();
            assert_eq!(serde_json::from_str::<Operation>(&json).unwrap(), operation, "{json}");
            let bytes = postcard::to_stdvec(&operation).unwrap();
            assert_eq!(postcard::from_bytes::<Operation>(&bytes).unwrap(), operation, "{operation}");
        }
        let put = serde_json::to_string(&Operation::Put { key: "a".into(), value: "1".into() }).unwrap();
        assert_eq!(put, r#"{"f":"put","key":"a","value":"1"}"#);
    }
}
