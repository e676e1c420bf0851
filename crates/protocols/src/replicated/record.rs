//! The records on a replicated server's disk, and the recovery from them when a server starts.
//!
//! A record is a tag and its fields, as `postcard` writes them. Each incarnation begins with a record, so that the next
//! one can tell a new disk from a lost one. A server that has lost its disk may have voted or promised before, and must
//! not do so again.

use serde::Serialize;
use serde::de::DeserializeOwned;
use splitbrain_core::base::Incarnation;
use splitbrain_core::machine::{Outputs, Violation};

/// About how many bytes a record takes, without its entries.
const BYTES_BESIDE_ENTRIES: usize = 32;
/// About how many bytes an entry takes that has the block of a short operation.
const USUAL_ENTRY_BYTES: usize = 128;

/// A record of a replicated protocol.
pub trait ReplicatedRecord: Serialize + DeserializeOwned {
    /// An incarnation began. A later incarnation that finds no record at all has lost its disk.
    const LIFE: Self;
    /// The disk was lost: this server never again votes, promises, accepts, counts for a majority or leads.
    const LEARNER: Self;

    /// Returns how many entries of the log the record holds.
    fn entries(&self) -> usize;

    /// Encodes the record for the disk.
    ///
    /// # Panics
    /// Never: memory takes any number of bytes.
    fn encode(&self) -> Vec<u8> {
        let bytes = Vec::with_capacity(BYTES_BESIDE_ENTRIES + self.entries() * USUAL_ENTRY_BYTES);
        postcard::to_io(self, bytes).expect("memory takes any number of bytes")
    }

    /// Decodes a record from the disk.
    ///
    /// # Errors
    /// If `bytes` are no record.
    fn decode(bytes: &[u8]) -> postcard::Result<Self> {
        postcard::from_bytes(bytes)
    }
}

/// Applies the records of earlier incarnations in order, and persists that another one begins. Returns whether the disk
/// was lost before.
///
/// # Errors
/// If a record cannot be decoded, or does not continue those before it.
pub fn recover_records<R: ReplicatedRecord>(
    incarnation: Incarnation,
    records: &[Vec<u8>],
    mut apply: impl FnMut(R) -> Result<(), String>,
    outputs: &mut Outputs,
) -> Result<bool, Violation> {
    for (number, record) in (1..).zip(records) {
        let record = R::decode(record).map_err(|error| format!("cannot decode it: {error}"));
        record.and_then(&mut apply).map_err(|why| Violation(format!("record {number}: {why}")))?;
    }
    // Every incarnation persists a record. A later one that finds none has therefore lost its disk.
    let is_disk_lost = incarnation > Incarnation(0) && records.is_empty();
    if is_disk_lost {
        outputs.persist(R::LEARNER.encode());
    }
    outputs.persist(R::LIFE.encode());
    Ok(is_disk_lost)
}
