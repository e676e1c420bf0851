//! A SHA-256 digest, and the hash of a block.

use std::fmt;
use std::str::FromStr;

use serde::de::{Deserialize, Deserializer, Error as _, Visitor};
use serde::ser::{Serialize, Serializer};
use sha2::{Digest, Sha256};

use crate::ledger::cache;
use crate::ledger::nonce::Nonce;

/// A SHA-256 digest. Its text is 64 lower-case hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Hash(pub [u8; 32]);

/// Returns the hash of a block: SHA-256(operation ‖ nonce ‖ previous hash), without separators. The nonce is in
/// decimal. For the first block the text `None` takes the place of the previous hash.
pub fn of_block(operation: &str, nonce: Nonce, previous: Option<Hash>) -> Hash {
    cache::hash(operation, nonce, previous)
}

/// Computes the hash of a block. `message` contains the operation, and the rest of the hashed text is appended to it.
pub(super) fn of_linked(message: &mut String, nonce: Nonce, previous: Option<Hash>) -> Hash {
    message.push_str(itoa::Buffer::new().format(nonce.0));
    match previous {
        Some(previous) => message.push_str(const_hex::Buffer::<32>::new().format(&previous.0)),
        None => message.push_str("None"),
    }
    Hash(Sha256::digest(message.as_bytes()).into())
}

impl fmt::Display for Hash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(const_hex::Buffer::<32>::new().format(&self.0))
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// The error for a string that is not a SHA-256 digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a hash must be 64 lowercase hexadecimal digits")]
pub struct NotAHash;

impl FromStr for Hash {
    type Err = NotAHash;

    fn from_str(text: &str) -> Result<Self, NotAHash> {
        // `const_hex` would also accept capital letters and the prefix `0x`.
        if text.len() != 64 || text.bytes().any(|c| c.is_ascii_uppercase()) {
            return Err(NotAHash);
        }
        const_hex::decode_to_array(text).map(Self).map_err(|_| NotAHash)
    }
}

/// Writes a hash as text in formats for people, such as JSON, and as bytes in others.
impl Serialize for Hash {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() { serializer.collect_str(self) } else { serializer.serialize_bytes(&self.0) }
    }
}

impl<'de> Deserialize<'de> for Hash {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
        } else {
            deserializer.deserialize_bytes(Bytes)
        }
    }
}

/// Reads the bytes of a hash.
struct Bytes;

impl Visitor<'_> for Bytes {
    type Value = Hash;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the 32 bytes of a hash")
    }

    fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<Hash, E> {
        bytes.try_into().map(Hash).map_err(|_| E::invalid_length(bytes.len(), &self))
    }
}
