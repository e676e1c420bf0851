//! The types that all parts of splitbrain share: node names, virtual time, values, blocks, the node protocol, faults
//! and trace events. It leaves out the protocols and the simulation, starts no process and opens no socket.
//!
//! A module imports only modules that are declared before it.

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

pub mod base;

pub mod checks;
pub mod finding;

pub mod wording;

pub mod fault;

pub mod store;

pub mod ledger;

pub mod ip;

pub mod framing;

pub mod http;

pub mod http_request;

pub mod wire;

pub mod machine;

pub mod trace;

pub mod addresses;
pub mod gateway;
pub mod late_output;
pub mod node_options;
pub mod run_directory;
