//! The one client for a system under test. Scripts, workloads and checks perform operations, read state and read writes
//! back through it, whatever the servers are: built in, on the node protocol, or with sockets.
//!
//! A [`System`] holds the cluster, its members, and what clients and checks know. Nothing on it takes time. Its owner
//! is a [`Timekeeper`], who lets time pass. A [`SystemClient`] joins the two, and does all that takes time:
//!
//! | job | methods |
//! |---|---|
//! | perform operations | [`submit`](SystemClient::submit), [`await_answer`](SystemClient::await_answer) |
//! | read state | [`read_stores`](SystemClient::read_stores), [`read_chains`](SystemClient::read_chains) |
//! | wait for equal state | [`let_servers_agree`](SystemClient::let_servers_agree) |
//! | read writes back | [`read_back`](SystemClient::read_back), [`read_keys`](SystemClient::read_keys) |
//!
//! Every method that returns a `RunError` fails only if the run cannot continue.
//!
//! Deliberately missing: the syntax of scripts, faults, verdicts and output. splitbrain-commands has those.

mod client;
mod system;

mod client_links;
mod member_change;
mod members;
mod replicas;
mod settings;

mod evidence;
mod node_commands;
mod operations;
mod sessions;

mod convergence;
mod differences;
mod dump_facts;
mod inspection;
mod read_back;
mod states;

pub use client::{SystemClient, Timekeeper};
pub use client_links::ClientLinks;
pub use convergence::{Component, Stabilized};
pub use differences::{blocks, differing_blocks, differing_keys};
pub use dump_facts::{Doubt, DumpFacts, DumpKind, STEADY_TIME};
pub use evidence::{Evidence, RunNotes};
pub use inspection::{Inspected, StoreEntries, describe_block, first_lines, group_equal, names, quoted};
pub use member_change::MemberChange;
pub use node_commands::{
    CommandEnd, CommandSpec, CommandTicket, EndedCommand, NodeCommands, ROUND_PLACEHOLDER, StartedCommands,
    cached_test_gap,
};
pub use operations::{OperationTicket, PendingOperations};
pub use read_back::{KeyReads, ReadBack, ReadError, Readers, Retries};
pub use sessions::{Sessions, fill_in_pattern};
pub use settings::{DEFAULT_SEED, DELAYS_IN_A_TIMEOUT, Settings};
pub use states::{PollPauses, SampledRole, States, WholeStates};
pub use system::System;
