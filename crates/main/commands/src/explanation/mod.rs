//! Explains the result of an operation in words, for the terminal, the prompt and all reports.
//!
//! Guarantees:
//! 1. Every sentence follows from the [`RunJournal`], and from what the script has declared about its servers.
//! 2. The same sentences serve every kind of system. A fact that a system does not report is left out.
//!
//! Deliberately missing: guesses at bugs in servers, and whether a whole history is legal, which the checkers decide.

mod connections;
mod facts;
mod fault_record;
mod faults;
mod journal;
mod operations;
mod reach;
mod values;

pub use facts::{Explainer, FailureSubject, ServersNeeded};
pub use fault_record::FaultTarget;
pub use journal::RunJournal;
