//! The types that the checker needs of a protocol with consensus.

use std::fmt::Debug;
use std::rc::Rc;

use splitbrain_core::ledger::Block;

/// The types of a protocol. The type that implements this trait holds no data itself.
pub trait ProtocolTypes: Copy + Debug + Default + Eq + 'static {
    /// The number of a leader: a ballot or a term.
    type Number: Copy + Debug + Ord;
    /// What a server has promised, or voted for.
    type Promises: Clone + Debug + Default + Eq;
    /// An entry of a log.
    type Entry: LogEntry;
}

/// An entry of a log.
pub trait LogEntry: Clone + Debug + Eq {
    /// Returns the block of the entry, if it has one.
    fn block(&self) -> Option<&Rc<Block>>;
}
