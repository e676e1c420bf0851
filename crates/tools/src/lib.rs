//! The tools built on top of a run: the prompt and saved records ([`console`]), `master test` ([`golden`]),
//! `master grade` ([`grade`]), fault searches on child processes ([`search`]), `master crashes`
//! ([`crashes`]), and the consoles of [`standalone`] nodes.
//! It leaves out the command line of `master`, which is in `src/bin`, and has no influence on the events of a run.

pub mod console;
pub mod crashes;
pub mod golden;
pub mod grade;
pub mod search;
pub mod standalone;
