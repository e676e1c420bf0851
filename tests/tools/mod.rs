//! Tests of the prompt, records, `master test`, `master crashes` and `master grade`.

mod crashes;
mod golden_files;
pub mod golden_runner;
mod grade;
mod prompt;
mod record;
mod terminal;
