//! The commands of scripts, one file for each subject.
//!
//! To add a command:
//! 1. Add a type in the file of its subject, and declare its arguments with `arguments!`. Put its help into the method
//!    `info`, and its behavior into `run`. In the method `facts`, state what checks and searches must know about it.
//! 2. If the command is a check, pass a `CheckOutcome` to `Experiment::conclude`. A check that ends without one is
//!    undecided.
//! 3. List the type in [`TABLE`]. The command then has help, completion and a YAML form.
//! 4. Demonstrate it in a script with a golden file, and name that script in `info`.

pub(super) mod action_definitions;
pub(super) mod actions;
pub(super) mod checkup;
mod clients;
pub(super) mod clusters;
pub(super) mod concurrency;
mod connections;
mod consensus;
pub mod console_lines;
mod consoles;
mod crashes;
mod delays;
mod disks;
pub mod drive;
mod drivers;
mod dumps;
pub(super) mod expectations;
pub(super) mod expected_results;
pub(super) mod fault_periods;
pub(super) mod health;
pub(super) mod intercepts;
pub mod leaders;
mod links;
pub(super) mod load;
mod lookups;
mod messages;
pub(super) mod networks;
mod operations;
mod partitions;
mod pauses;
pub(super) mod programs;
mod resets;
pub(super) mod run;
mod server_names;
mod servers;
mod service_wait;
mod services;
mod settings;
mod setup;
mod snapshots;
mod stabilization;
pub(super) mod stalls;
mod stops;
mod table;
mod time;
pub(super) mod verification;
pub(super) mod workloads;

pub use table::TABLE;
