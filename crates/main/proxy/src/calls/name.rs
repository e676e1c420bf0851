//! The name of a call, which has none of the values that differ between its requests.

use std::sync::Arc;

use splitbrain_core::base::without_values;
use xxhash_rust::xxh3::xxh3_64;

/// A longer name is shortened, and ends with a hash.
const MAX_CHARACTERS: usize = 64;
/// How much of a request is kept for messages.
pub(super) const MAX_SHOWN_BYTES: usize = 500;

/// What the requests of one kind have in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallName {
    /// As in `POST /orders/*`. It is printable ASCII, and needs no escapes in a script.
    pub text: Arc<str>,
    /// What the call probably does.
    pub purpose: CallPurpose,
    /// Whether it gives only a position in a connection, and so does not tell operations apart.
    pub is_position: bool,
}

/// A request with its name.
#[derive(Clone, Debug)]
pub(super) struct NamedRequest {
    pub name: CallName,
    /// Its beginning with its values, on one line.
    pub text: Arc<str>,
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

    pub(super) fn of_position(text: &str) -> Self {
        Self { is_position: true, ..Self::new(text, CallPurpose::Write) }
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

impl NamedRequest {
    pub fn new(name: CallName, request: &[u8]) -> Self {
        let shown = &request[..request.len().min(MAX_SHOWN_BYTES)];
        let mut text = String::new();
        for byte in shown.trim_ascii() {
            match byte {
                b' ' | b'\t' | b'\r' | b'\n' if text.ends_with(' ') => {}
                b' ' | b'\t' | b'\r' | b'\n' => text.push(' '),
                b'!'..=b'~' => text.push(char::from(*byte)),
                _ => text += &format!("\\x{byte:02x}"),
            }
        }
        if shown.len() < request.len() {
            text += "...";
        }
        Self { name, text: text.into() }
    }

    /// Returns a request that is shown by its name, because it may have a password.
    pub fn without_text(name: CallName) -> Self {
        Self { text: Arc::clone(&name.text), name }
    }

    /// See [`CallName::joined`].
    pub fn joined(parts: &[Self]) -> Option<Self> {
        let name = CallName::joined(&Vec::from_iter(parts.iter().map(|part| part.name.clone())))?;
        let text = Vec::from_iter(parts.iter().map(|part| &*part.text)).join("; ");
        Some(Self::new(name, text.as_bytes()))
    }
}

pub(super) fn short_hash(bytes: &[u8]) -> String {
    format!("{:04x}", xxh3_64(bytes) as u16)
}

/// Returns a key, a channel or a part of a path without its IDs.
pub(super) fn key_template(key: &[u8]) -> String {
    without_values(&String::from_utf8_lossy(key))
}
