//! Code that several groups of tests share. `deadline`, `needs` and `series` are crates, which unit tests use too.

pub mod binary;
pub mod compiler;
pub mod consensus;
pub mod files;
pub mod generated;
pub mod hosts;
pub mod in_memory;
pub mod manual;
pub mod messages;
pub mod ports;
pub mod process_state;
#[path = "needs/programs.rs"]
mod programs;
pub mod project;
pub mod pseudo_terminal;
pub mod python;
pub mod sampling;
pub mod text;
pub mod waiting;
