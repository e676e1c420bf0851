//! The subcommands of `master`, one module for each. A subcommand calls the crates that do the work, and returns the
//! verdict that becomes the exit code.

pub mod check;
pub mod compare;
pub mod completions;
pub mod crashes;
pub mod debug;
pub mod doctor;
pub mod explore;
pub mod fmt;
#[cfg(target_os = "linux")]
pub mod grade;
pub mod help;
pub mod history;
pub mod init;
pub mod maelstrom;
pub mod man;
pub mod node;
pub mod replay;
pub mod run;
pub mod schema;
pub mod show;
pub mod test;
