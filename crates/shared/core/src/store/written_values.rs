//! Remembers the values that were written to each key, to explain errors with values that print alike, such as `1`
//! and `'1'`.
//!
//! Deliberately missing: the present state of a store, and the writes of others.

use std::collections::BTreeSet;

use crate::store::{Operation, Value};

/// The keys that operations have written, each with its values.
#[derive(Debug, Default)]
pub struct WrittenValues(BTreeSet<(Value, Value)>);

impl WrittenValues {
    /// Returns whether nothing was written.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Notes the key and the value that an operation writes.
    pub fn note(&mut self, operation: &Operation) {
        if let Operation::Put { key, value } | Operation::Cas { key, to: value, .. } = operation {
            self.0.insert((key.clone(), value.clone()));
        }
    }

    /// Returns whether `key` was written.
    pub fn has_key(&self, key: &Value) -> bool {
        self.values_of(key).next().is_some()
    }

    /// Returns whether `value` was written to `key`.
    pub fn has(&self, key: &Value, value: &Value) -> bool {
        self.0.contains(&(key.clone(), value.clone()))
    }

    /// Explains why `key` has no value, if only a key that prints alike was written.
    pub fn explain_key(&self, key: &Value) -> Option<String> {
        let alike = key.look_alike()?;
        if self.has_key(key) || !self.has_key(&alike) {
            return None;
        }
        Some(describe_mismatch(&alike, key))
    }

    /// Explains why `key` has another value than `expected`, if only a value that prints alike was written.
    pub fn explain_value(&self, key: &Value, expected: &Value) -> Option<String> {
        let alike = expected.look_alike()?;
        if self.has(key, expected) || !self.has(key, &alike) {
            return None;
        }
        Some(describe_mismatch(&alike, expected))
    }

    fn values_of(&self, key: &Value) -> impl Iterator<Item = &Value> {
        // The empty text is the least value.
        let first = (key.clone(), Value::text(""));
        self.0.range(first..).take_while(move |(known, _)| known == key).map(|(_, value)| value)
    }
}

fn describe_mismatch(written: &Value, named: &Value) -> String {
    format!("{} was written, but this command uses {}", with_type(written), with_type(named))
}

fn with_type(value: &Value) -> String {
    let kind = match value {
        Value::Text(_) => "string",
        Value::Integer(_) => "integer",
        Value::Literal(_) => "literal",
    };
    format!("the {kind} {}", value.repr())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn type_mismatch_is_explained() {
        let (text, integer) = (Value::text, Value::Integer);
        let mut written = WrittenValues::default();
        written.note(&Operation::Put { key: text("x"), value: text("1") });
        written.note(&Operation::Cas { key: integer(7), from: integer(0), to: integer(5) });
        let value = |key, expected| written.explain_value(&key, &expected).unwrap_or_default();
        assert_eq!(value(text("x"), integer(1)), "the string '1' was written, but this command uses the integer 1");
        assert_eq!(value(integer(7), text("5")), "the integer 5 was written, but this command uses the string '5'");
        assert_eq!([value(text("x"), integer(2)), value(text("x"), text("1"))], ["", ""]);
        let key = |key| written.explain_key(&key).unwrap_or_default();
        assert_eq!(key(text("7")), "the integer 7 was written, but this command uses the string '7'");
        assert_eq!([key(integer(7)), key(text("x")), key(text("y"))], ["", "", ""]);
    }
}
