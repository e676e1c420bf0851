//! Tests of what users must be able to rely on: no lost write, no harm to the host, and no check that passes without
//! checking.

mod earlier_golden_files;
mod fault_matrix;
mod host;
mod input_files;
mod naive_scripts;
mod printed_commands;
mod released_transcripts;
mod sabotage;
mod standalone;
mod systems;
mod vacuous_checks;
