//! What a standalone server needs of its machine besides steps, so that it can run for months.
//!
//! Deliberately missing: files, and when to write a checkpoint. See `node::checkpoint` in splitbrain-protocols.

use crate::base::NodeName;
use crate::ledger::{BlocksInRecord, Chain, StoredStateError};
use crate::machine::Violation;

/// A machine that can restart from a checkpoint, and can leave its old blocks on the disk.
///
/// Before its first input, such a machine may get a checkpoint, and then the records that follow it, one by one. After
/// each flush, every block of its chain must be in one of its records.
#[doc(hidden)]
pub trait StandaloneMachine {
    /// Applies a record of an earlier incarnation.
    ///
    /// # Errors
    /// If the record cannot be decoded, or does not continue those before it.
    fn recover(&mut self, record: &[u8]) -> Result<(), StoredStateError>;

    /// Appends a checkpoint to `out`. It replaces all records so far, which must be durable, except for their blocks.
    fn save(&self, out: &mut Vec<u8>);

    /// Restores a checkpoint in a new machine.
    ///
    /// # Errors
    /// If it is not a checkpoint of this protocol. The machine must not be used then.
    fn restore(&mut self, checkpoint: &[u8]) -> Result<(), StoredStateError>;

    /// Returns the machine's chain.
    fn chain(&mut self) -> &mut Chain;

    /// Returns how many blocks of the chain can never change.
    fn decided(&self) -> u64;

    /// Removes the decided blocks up to `height` from memory.
    fn evict(&mut self, height: u64);

    /// Returns the function that reads the blocks in this machine's records.
    fn blocks_in_record(&self) -> BlocksInRecord;

    /// Returns the latest session of a client that the machine knows. It ignores requests of earlier ones.
    fn latest_session(&self, client: NodeName) -> Option<u64>;

    /// Applies the records of a whole log.
    ///
    /// # Errors
    /// See [`recover`](Self::recover).
    fn recover_all(&mut self, records: &[Vec<u8>]) -> Result<(), Violation> {
        for (number, record) in (1..).zip(records) {
            self.recover_numbered(number, record)?;
        }
        Ok(())
    }

    /// Applies a record, which errors call by its number.
    ///
    /// # Errors
    /// See [`recover`](Self::recover).
    fn recover_numbered(&mut self, number: u64, record: &[u8]) -> Result<(), Violation> {
        self.recover(record).map_err(|why| Violation(format!("record {number}: {why}")))
    }
}
