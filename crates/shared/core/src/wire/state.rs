//! The changes of a node's state in one step, as the node reports them in `done`.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error as _};
use serde::ser::{Serialize, Serializer};

use crate::store::Value;
use crate::wire::json::{ObjectWriter, parse_whole, split_near};

/// A digest of everything in a server's store. Two servers of one protocol have equal stores if their digests are
/// equal. In messages it is written as 32 hexadecimal digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Digest(pub u128);

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(const_hex::Buffer::<16>::new().format(&self.0.to_be_bytes()))
    }
}

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Digest {
    /// Parses 32 lower-case hexadecimal digits.
    fn read(text: &str) -> Option<Self> {
        // The decoder also accepts capitals and a prefix `0x`. They are refused, so that a digest has only one text.
        if text.len() != 32 || text.bytes().any(|byte| byte.is_ascii_uppercase()) {
            return None;
        }
        let bytes = const_hex::decode_to_array(text).ok()?;
        Some(Self(u128::from_be_bytes(bytes)))
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        Self::read(&text).ok_or_else(|| D::Error::custom("a digest must be 32 lowercase hexadecimal digits"))
    }
}

/// The role of a server in a protocol with consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServerRole {
    /// The leader, which orders all operations.
    Leader,
    /// A server that tries to become the leader.
    Candidate,
    /// A server that accepts the log of a leader.
    Follower,
    /// A server that has lost its disk, and only copies decided blocks.
    Learner,
}

impl fmt::Display for ServerRole {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Leader => "leader",
            Self::Candidate => "candidate",
            Self::Follower => "follower",
            Self::Learner => "learner",
        })
    }
}

/// The fields of a node's state that a step changed. Fields without a change are absent.
///
/// The JSON is `{"digest":"…","length":3,"store":[["a","1"]]}`. A user's own server may leave out the fields that it
/// does not have, and add others, which the master ignores.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(default)]
pub struct StateChange {
    /// The digest of the store.
    pub digest: Option<Digest>,
    /// The length of the chain, in blocks.
    pub length: Option<u64>,
    /// The role of the server.
    pub role: Option<ServerRole>,
    /// The greatest ballot number or term that the server knows. Of two leaders, the one with the greater number leads.
    pub term: Option<u64>,
    /// The number of requests and blocks that wait to be decided.
    pub queued: Option<u64>,
    /// The keys whose values changed, with their new values, in the order of the changes.
    pub store: Vec<(Value, Value)>,
}

impl StateChange {
    /// Appends the changes as JSON.
    pub fn encode(&self, out: &mut Vec<u8>) {
        // `parse_encoded` relies on this order of the fields.
        let Self { digest, length, role, term, queued, store } = self;
        let mut object = ObjectWriter::begin(out);
        if let Some(digest) = digest {
            object.word("digest", const_hex::Buffer::<16>::new().format(&digest.0.to_be_bytes()));
        }
        if let Some(length) = length {
            object.number("length", *length);
        }
        if let Some(role) = role {
            object.value("role", role);
        }
        if let Some(term) = term {
            object.number("term", *term);
        }
        if let Some(queued) = queued {
            object.number("queued", *queued);
        }
        if !store.is_empty() {
            object.value("store", store);
        }
        object.end();
    }

    /// Parses the most common change, which a gossip server reports at each write: a digest, a length and perhaps a
    /// store, as [`StateChange::encode`] writes them. Returns `None` for any other text, valid or not, which the caller
    /// gives to the JSON parser.
    pub(super) fn parse_encoded(json: &str) -> Option<Self> {
        let (digest, rest) = json.strip_prefix(r#"{"digest":""#)?.split_at_checked(2 * size_of::<Digest>())?;
        let fields = rest.strip_prefix(r#"","length":"#)?.strip_suffix('}')?;
        let (length, store) = match split_near(fields, b',') {
            Some((length, store)) => (length, serde_json::from_str(store.strip_prefix(r#""store":"#)?).ok()?),
            None => (fields, Vec::new()),
        };
        Some(Self { digest: Some(Digest::read(digest)?), length: Some(parse_whole(length)?), store, ..Self::default() })
    }

    /// Returns whether the step changed nothing.
    pub fn is_empty(&self) -> bool {
        let Self { digest, length, role, term, queued, store } = self;
        digest.is_none() && length.is_none() && role.is_none() && term.is_none() && queued.is_none() && store.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Tests every combination of fields.
    #[test]
    fn every_combination_of_fields_round_trips() {
        let whole = StateChange {
            digest: Some(Digest(0xab)),
            length: Some(3),
            role: Some(ServerRole::Leader),
            term: Some(7),
            queued: Some(0),
            store: vec![("a\"},".into(), Value::Integer(1)), ("b".into(), "é".into())],
        };
        let written = |change: &StateChange| {
            let mut json = Vec::new();
            change.encode(&mut json);
            String::from_utf8(json).unwrap()
        };
        assert_eq!(written(&StateChange::default()), "{}");
        insta::assert_snapshot!(written(&whole), @r#"{"digest":"000000000000000000000000000000ab","length":3,"role":"leader","term":7,"queued":0,"store":[["a\"},",1],["b","é"]]}"#);
        for fields in 0..64 {
            let mut change = whole.clone();
            let has = |field: u32| fields >> field & 1 == 1;
            change.digest.take_if(|_| !has(0));
            change.length.take_if(|_| !has(1));
            change.role.take_if(|_| !has(2));
            change.term.take_if(|_| !has(3));
            change.queued.take_if(|_| !has(4));
            change.store.truncate(if has(5) { 2 } else { 0 });
            let json = written(&change);
            assert_eq!(serde_json::from_str::<StateChange>(&json).unwrap(), change);
            let is_of_gossip = has(0) && has(1) && ![2, 3, 4].iter().any(|field| has(*field));
            assert_eq!(StateChange::parse_encoded(&json), is_of_gossip.then_some(change), "{json}");
        }
    }

    #[test]
    fn a_digest_is_exactly_32_lower_case_digits() {
        for text in ["", "ab", "+0000000000000000000000000000000", "000000000000000000000000000000AB"] {
            assert!(serde_json::from_str::<Digest>(&format!("{text:?}")).is_err(), "{text}");
        }
    }
}
