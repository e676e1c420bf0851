//! Invariants of protocols with consensus, and a checker that follows a run and reports the first violation.
//!
//! splitbrain-explore feeds the checker. The trait [`ProtocolUnderTest`] has everything that depends on the
//! protocol, such as the state of its servers and the claims of their messages.

mod answers;
mod checker;
mod chosen_log;
mod invariant;
mod leaders;
mod protocol_types;
mod protocol_under_test;
mod state;

pub use checker::{Checker, ServerLife};
pub use invariant::{Invariant, InvariantViolation, check};
pub use protocol_types::{LogEntry, ProtocolTypes};
pub use protocol_under_test::{MessageClaim, ProtocolUnderTest, ServerStep};
pub use state::{ObservedRole, ServerState};

use splitbrain_core::base::NodeName;

/// Returns the name of a server in scripts. The checker numbers servers from 0.
pub fn server_name(index: usize) -> NodeName {
    NodeName::server(u32::try_from(index + 1).expect("a few servers"))
}

/// Returns the number of the server with this name.
pub fn server_index(name: NodeName) -> usize {
    name.number as usize - 1
}

/// Asserts that a check has found this invariant violated.
///
/// # Panics
/// If the check has found another violation, or none.
pub fn assert_violated(invariant: Invariant, checked: Result<(), InvariantViolation>) {
    assert_eq!(checked.map_err(|violation| violation.invariant), Err(invariant));
}
