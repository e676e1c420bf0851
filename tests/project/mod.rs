//! Tests of the repository as a whole: its golden files, README, help, generated pages and source rules.

mod architecture;
mod golden;
mod help;
mod man;
mod manual;
mod readme;
mod reference;
