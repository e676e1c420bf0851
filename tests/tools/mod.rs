//! Tests of the prompt, records, `master test` and `master grade`.

mod golden_files;
pub mod golden_runner;
mod grade;
mod prompt;
mod record;
mod terminal;
