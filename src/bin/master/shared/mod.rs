//! What several subcommands share. Nothing here imports a subcommand.

pub mod findings;
pub mod golden_mode;
pub mod input;
pub mod manual;
pub mod memory;
pub mod notes;
pub mod output;
pub mod repeat;
pub mod scratch;
pub mod search;
pub mod search_progress;
pub mod spawning;
pub mod suite;
pub mod verdicts;
pub mod waiting;
