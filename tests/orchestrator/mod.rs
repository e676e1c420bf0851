//! Tests of runs: determinism, faults, expectations, `verify`, comparisons and replay.

mod compare;
mod determinism;
mod explanations;
mod failed_expectations;
mod faults;
mod first_failure;
mod model;
mod node_selection;
pub mod recordings;
mod replay;
mod server_state;
mod traces;
mod unanswered;
mod verify;
mod wording;
