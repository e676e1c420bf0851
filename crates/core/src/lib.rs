//! The part of splitbrain that runs in a node: state machines, their messages and logs, and the protocols.
//!
//! The simulator (`splitbrain`) and the nodes in real time (`splitbrain-realtime`) both build on this package. Programs
//! of users depend on `splitbrain`, which exports these modules.

pub mod base;
#[doc(hidden)]
pub mod client;
#[doc(hidden)]
pub mod fault;
pub mod ledger;
pub mod machine;
#[doc(hidden)]
pub mod node;
pub mod protocol;
pub mod store;
#[doc(hidden)]
pub mod trace;
pub mod wire;
#[doc(hidden)]
pub mod wording;
