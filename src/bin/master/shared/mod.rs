//! What several subcommands share. Nothing here imports a subcommand.

pub mod common;
pub mod findings;
pub mod manual;
pub mod memory;
pub mod notes;
pub mod repeat;
pub mod search_progress;
