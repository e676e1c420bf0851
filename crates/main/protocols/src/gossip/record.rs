//! The records on the disk of a gossip server: one JSON object each.
//!
//! ```text
//! {"type":"life","incarnation":1}
//! {"type":"write","entry":{"key":"a","value":"1","stamp":…,"request":…,"nonce":1},"hash":"0b54…"}
//! ```
//!
//! A write is persisted when it wins, so the records are in the order in which writes won. The writes alone therefore
//! restore the store, the chain and the clock.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::Incarnation;
use splitbrain_core::ledger::{Hash, RequestId};
use splitbrain_core::wire::Stamp;
use splitbrain_core::wire::json::{ObjectWriter, write_json};

use crate::gossip::messages::GossipWrite;

/// Most records take at most this many bytes.
const USUAL_BYTES: usize = 512;

/// A record on the disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum GossipRecord<'a> {
    /// An incarnation began. No later one may use its number in stamps.
    Life {
        /// The number of the incarnation.
        incarnation: Incarnation,
    },
    /// A write has won on this server.
    Write {
        /// The write.
        entry: Cow<'a, GossipWrite>,
        /// The hash of the write's block.
        hash: Hash,
    },
}

impl GossipRecord<'_> {
    /// Encodes the record for the disk.
    ///
    /// # Panics
    /// Never: records are representable in JSON.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(USUAL_BYTES);
        match self {
            Self::Life { .. } => write_json(&mut bytes, self),
            Self::Write { entry, hash } => ObjectWriter::begin(&mut bytes)
                .word("type", "write")
                .field("entry", |out| write_entry(out, entry))
                .word("hash", const_hex::Buffer::<32>::new().format(&hash.0))
                .end(),
        }
        bytes
    }

    /// Decodes a record from the disk.
    ///
    /// # Errors
    /// If `bytes` are not a record.
    pub fn decode(bytes: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(bytes)
    }
}

/// Appends a write as JSON. `serde_json` would produce the same bytes, but takes several times as long.
fn write_entry(out: &mut Vec<u8>, entry: &GossipWrite) {
    let GossipWrite { key, value, stamp, request, nonce } = entry;
    let Stamp { clock, server, incarnation } = *stamp;
    let RequestId { client, session, sequence } = *request;
    ObjectWriter::begin(out)
        .value("key", key)
        .value("value", value)
        .field("stamp", |out| {
            let mut stamp = ObjectWriter::begin(out);
            stamp.number("clock", clock).node("server", server).number("incarnation", incarnation.0.into()).end();
        })
        .field("request", |out| {
            let mut request = ObjectWriter::begin(out);
            request.node("client", client).number("session", session).number("sequence", sequence).end();
        })
        .number("nonce", nonce.0)
        .end();
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::NodeName;
    use splitbrain_core::ledger::Nonce;
    use splitbrain_core::store::Value;

    use super::*;

    /// Existing disks hold records that `serde_json` has written.
    #[test]
    fn record_encoding_matches_serde() {
        let request = RequestId { client: NodeName::client(5), session: u64::MAX, sequence: 3 };
        let stamp = Stamp { clock: 7, server: NodeName::server(1), incarnation: Incarnation(2) };
        for value in ["a\"\n".into(), Value::Integer(-1), Value::from_literal("[1, 'é']").unwrap()] {
            let entry = GossipWrite { key: value.clone(), value, stamp, request, nonce: Nonce(12) };
            let write = GossipRecord::Write { entry: Cow::Owned(entry), hash: Hash([0xa5; 32]) };
            for record in [write, GossipRecord::Life { incarnation: Incarnation(3) }] {
                let bytes = record.encode();
                assert_eq!(String::from_utf8_lossy(&bytes), serde_json::to_string(&record).unwrap());
                assert_eq!(GossipRecord::decode(&bytes).unwrap(), record);
            }
        }
    }
}
