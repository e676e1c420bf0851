//! What a client has asked for: its text, and the key and values by which messages are related to it.

use std::fmt;

use splitbrain_core::store::Operation;

/// The request of an operation.
#[derive(Debug)]
pub enum DrawnRequest {
    /// An operation of a built-in client: `put a 1`.
    Store(Operation),
    /// A message of a workload or of `call`: `read key=1`.
    Message {
        /// The `type` of the body.
        kind: String,
        /// The other fields in alphabetical order, with their values as JSON.
        fields: Vec<(String, String)>,
    },
    /// The command line of `exec`. It is opaque, so its key and values are guesses.
    Exec(String),
}

impl DrawnRequest {
    /// Returns the name of the operation, such as `put`.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Store(Operation::Put { .. }) => "put",
            Self::Store(Operation::Get { .. }) => "get",
            Self::Store(Operation::Cas { .. }) => "cas",
            Self::Message { kind, .. } => kind,
            Self::Exec(_) => "exec",
        }
    }

    /// Returns the key, or an empty string if there is none.
    pub(super) fn key(&self) -> String {
        match self {
            Self::Store(operation) => operation.key().canonical().to_string(),
            Self::Message { fields, .. } => {
                // Other requests, such as `add element=3`, are about their only value.
                let field = fields.iter().find(|(name, _)| name == "key").or(fields.first());
                field.map(|(_, value)| value.clone()).unwrap_or_default()
            }
            // As in `redis-cli get x`.
            Self::Exec(command) => command.rsplit([' ', '=']).next().unwrap_or_default().to_owned(),
        }
    }

    /// Returns the values that a message must contain to replicate the request.
    pub(super) fn values(&self) -> Vec<String> {
        match self {
            Self::Store(Operation::Get { .. }) => vec![self.key()],
            Self::Store(Operation::Put { key, value }) => [key, value].map(|it| it.canonical().to_string()).into(),
            Self::Store(Operation::Cas { key, from, to }) => {
                [key, from, to].map(|it| it.canonical().to_string()).into()
            }
            // A server need not pass on the old value of a compare-and-set.
            Self::Message { fields, .. } => {
                fields.iter().filter(|(name, _)| name != "from").map(|(_, value)| value.clone()).collect()
            }
            Self::Exec(command) => {
                let words = command.split(' ').filter(|word| !word.starts_with("from="));
                words.map(|word| word.split_once('=').map_or(word, |(_, value)| value).to_owned()).collect()
            }
        }
    }
}

impl fmt::Display for DrawnRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Store(operation) => operation.fmt(formatter),
            Self::Message { kind, fields } => {
                formatter.write_str(kind)?;
                fields.iter().try_for_each(|(name, value)| write!(formatter, " {name}={value}"))
            }
            Self::Exec(command) => write!(formatter, "exec {command}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_of_a_compare_and_set_is_not_its_first_field() {
        let fields = [("from", "1"), ("key", "7"), ("to", "2")].map(|(name, value)| (name.into(), value.into()));
        let request = DrawnRequest::Message { kind: "cas".to_owned(), fields: fields.into() };
        assert_eq!(request.to_string(), "cas from=1 key=7 to=2");
        assert_eq!(request.key(), "7");
        assert_eq!(request.values(), ["7", "2"]);
    }
}
