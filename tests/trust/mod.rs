//! Tests of what users must be able to rely on: no lost write, no harm to the host, and no check that passes without
//! checking.

mod fault_matrix;
mod golden_files;
mod host;
mod input_files;
mod naive_scripts;
mod printed_commands;
mod sabotage;
mod standalone;
mod systems;
mod vacuous_checks;
