//! The records on a replicated server's disk.
//!
//! A record is a tag and its fields, as `postcard` writes them. Each incarnation begins with a record, so that the next
//! one can tell a new disk from a lost one. A server that has lost its disk may have voted or promised before, and must
//! not do so again.

use serde::Serialize;
use serde::de::DeserializeOwned;
use splitbrain_core::base::Incarnation;
use splitbrain_core::ledger::StoredStateError;
use splitbrain_core::machine::Outputs;

/// About how many bytes a record takes, without its entries.
const RECORD_OVERHEAD_BYTES: usize = 32;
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
        let bytes = Vec::with_capacity(RECORD_OVERHEAD_BYTES + self.entries() * USUAL_ENTRY_BYTES);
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

/// Decodes a record, with the reason in words if that fails.
pub fn decode_record<R: ReplicatedRecord>(bytes: &[u8]) -> Result<R, StoredStateError> {
    R::decode(bytes).map_err(|error| StoredStateError(format!("cannot decode it: {error}")))
}

/// Persists that another incarnation begins. `has_records` says whether earlier ones have left any. Returns whether the
/// disk was lost.
pub fn begin_incarnation<R: ReplicatedRecord>(
    incarnation: Incarnation,
    has_records: bool,
    outputs: &mut Outputs,
) -> bool {
    // Every incarnation persists a record. A later one that finds none has therefore lost its disk.
    let is_disk_lost = incarnation > Incarnation(0) && !has_records;
    if is_disk_lost {
        outputs.persist(R::LEARNER.encode());
    }
    outputs.persist(R::LIFE.encode());
    is_disk_lost
}
