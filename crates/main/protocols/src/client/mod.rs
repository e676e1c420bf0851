//! Client sessions, which send a user's operations to servers and return the results.

pub mod consensus;
pub mod eventual;

pub use consensus::ConsensusSession;
pub use eventual::EventualSession;
