//! Tests of servers and clients in real time: real processes with their consoles on pipes or terminals, and TCP between
//! them.
//!
//! `harness/checker.rs` compares the answers that clients got with the chains of all servers. For a longer run of
//! crashes: `SPLITBRAIN_KILL_ROUNDS=50 cargo test --test suite kill_rounds`; `SPLITBRAIN_KILL_SEED` repeats one.

mod bad_histories;
mod bootstrap;
mod checkpoints;
mod client_bench;
mod command_line;
mod console_errors;
mod consoles;
mod crashes;
mod delay;
mod disks;
mod five_terminals;
mod forks;
mod gossip;
pub mod harness;
mod kill_rounds;
mod links;
mod log_recovery;
mod open_port;
mod operations;
mod recording;
mod refusals;
mod rejected_clients;
mod released_directories;
mod restore;
mod secrets;
mod sessions;
mod shell_scripts;
mod shutdown;
mod silent_connections;
mod terminal;
mod tour;
