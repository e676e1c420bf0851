//! The name of a call, which has none of the values that differ between its requests.

use std::sync::Arc;

use splitbrain_core::base::without_values;
use xxhash_rust::xxh3::xxh3_64;

/// A longer name is shortened, and ends with a hash.
const MAX_CHARACTERS: usize = 64;

/// What the requests of one kind have in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallName {
    /// As in `POST /orders/*`. It is printable ASCII, and needs no escapes in a script.
    pub text: Arc<str>,
    /// What the call probably does.
    pub purpose: CallPurpose,
    /// Whether it gives only the position of the request in its connection, because the protocol is unknown.
    pub is_position: bool,
}

/// What a call probably does. A sweep begins with the first of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CallPurpose {
    /// It may change data.
    Write,
    /// It reads data.
    Read,
    /// It sets up or tests the connection.
    Session,
}

/// Tells the replies with which a caller has work to do from those of idle polls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplyKind {
    /// Any reply that is none of the others.
    Data,
    /// No rows, nil, zero, or HTTP's 204 and 404.
    Empty,
    /// An error.
    Error,
}

impl ReplyKind {
    /// Returns its word in scripts.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Empty => "empty",
            Self::Error => "error",
        }
    }
}

impl CallName {
    pub(super) fn new(text: &str, purpose: CallPurpose) -> Self {
        let is_plain = |it: &char| (*it == ' ' || it.is_ascii_graphic()) && !"\"\\`${}".contains(*it);
        let mut plain: String = text.chars().filter(is_plain).collect();
        if plain.len() > MAX_CHARACTERS {
            let end = format!("...{}", short_hash(plain.as_bytes()));
            plain.replace_range(MAX_CHARACTERS - end.len().., &end);
        }
        Self { text: plain.into(), purpose, is_position: false }
    }

    /// Names commands that are sent together. A batch has the same name whatever its size.
    pub(super) fn joined(parts: &[Self]) -> Option<Self> {
        let purpose = parts.iter().map(|part| part.purpose).min()?;
        let mut texts = Vec::new();
        for part in parts {
            if !texts.contains(&&*part.text) {
                texts.push(&*part.text);
            }
        }
        Some(Self::new(&texts.join("; "), purpose))
    }
}

pub(super) fn short_hash(bytes: &[u8]) -> String {
    format!("{:04x}", xxh3_64(bytes) as u16)
}

/// Returns a key, a channel or a part of a path without its IDs.
pub(super) fn key_template(key: &[u8]) -> String {
    without_values(&String::from_utf8_lossy(key))
}
