//! All tests from outside: of the programs `master`, `server` and `client`, and of the library. Unit tests are beside
//! the code.
//!
//! They are one program, because each test program links the whole of splitbrain again. `cargo test --test suite` runs
//! all of them, and `cargo test --test suite golden::` one group. A group has the name of the crate that it tests. `trust`
//! and `project` span all crates. The directories without a `mod.rs` have the programs and data that tests run.

// Gives each `#[test]` a deadline.
#[macro_use]
extern crate test_deadline;

mod checker;
mod console;
mod crashes;
mod diagram;
mod explore;
mod golden;
mod grade;
mod library;
mod orchestrator;
mod process;
mod project;
mod protocols;
mod record;
mod script;
mod standalone;
mod supervisor;
mod support;
mod trust;
