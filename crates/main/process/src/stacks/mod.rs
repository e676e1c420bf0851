//! Saves the stacks of supervised programs when a run fails. `collector.rs` gets them from the supervisors,
//! `digest.rs` chooses the few that are printed, and `text.rs` formats them.

mod collector;
mod digest;
mod text;

pub use collector::{STACKS_FILE, StackCollector};
