//! What the programs offer on top of a run: the prompt and saved records ([`console`]), `master test` ([`golden`]),
//! `master grade` ([`grade`]), searches with processes ([`search`]), and the consoles of [`standalone`] nodes. It leaves
//! out command lines, which the programs in `src/bin` parse, and it decides nothing that a trace shows.

pub mod console;
pub mod golden;
pub mod grade;
pub mod search;
pub mod standalone;
