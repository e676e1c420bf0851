//! Nodes: a machine with its log, which reads and writes lines of the node protocol.
//!
//! - `shell.rs` joins a machine and its log. `step.rs` defines the inputs and outputs of a step, and their lines;
//!   `line_node.rs` reads and writes these on the pipes of a process.
//! - `guard.rs` starts a program of the user's, and ends every process that the program leaves behind.
//!   `process_tree.rs` finds these processes.
//! - `namespaces.rs` gives a program a network of its own, `private_folders.rs` gives it its own `/tmp`, and `relay.rs`
//!   forwards connections out of that network.
//! - `sandbox` runs a program that nobody trusts, for `master grade`.
//! - `late_output.rs` moves to the log what processes write that a command has left in the background.
//! - `addresses.rs` gives nodes their addresses, and finds the recipient of a packet. `name_server.rs` answers questions for
//!   these addresses.
//! - `removal.rs` removes the temporary folder of a master that was killed.
//! - `open_files.rs` raises the limit on open files.
//! - `signals.rs` lists the signals that end a program, and reproduces the way in which a program ends by one.
//!
//! Deliberately missing: nodes on sockets, in real time; they are in [`crate::realtime`].

mod addresses;
mod command;
#[cfg(feature = "programs")]
mod descriptors;
#[cfg(feature = "programs")]
mod guard;
mod late_output;
mod line_node;
pub mod log;
#[cfg(feature = "programs")]
mod name_server;
#[cfg(feature = "programs")]
mod namespaces;
#[cfg(feature = "programs")]
pub mod open_files;
#[cfg(feature = "programs")]
mod private_folders;
#[cfg(feature = "programs")]
mod process_tree;
mod program;
#[cfg(feature = "programs")]
mod relay;
#[cfg(feature = "programs")]
mod removal;
#[cfg(feature = "programs")]
mod sandbox;
mod shell;
#[cfg(feature = "programs")]
pub mod signals;
mod step;

pub use addresses::{
    FIRST_RELAY, address_of, behind, in_family, ipv6_of, is_relay, is_stand_in, recipient, stand_in_for,
};
pub use command::{SMALL_ALLOCATOR, TURN_SECONDS, name_this_process, node_command};
#[cfg(feature = "programs")]
pub use descriptors::{receive_descriptors, send_descriptors};
#[cfg(feature = "programs")]
pub use guard::{END, JOIN_PROCESSOR, NOT_STARTED, PAUSE, die_of, guard, guard_with_network, not_started};
pub use late_output::{LateOutput, read_part};
pub use line_node::{PIPE_BYTES, conclude, refusal_of_message, serve};
#[cfg(feature = "programs")]
pub use name_server::{NAME_SERVER_SETTINGS, ORDER_OF_ADDRESSES, SOURCES_OF_NAMES, answer_packet};
#[cfg(feature = "programs")]
pub use namespaces::{
    NetworkPlace, WENT_INTO_BACKGROUND, enter_private_folders, give_up_rights, run_first_process, run_in_namespaces,
};
#[cfg(feature = "programs")]
pub use private_folders::{FOLDER_OF_NODES, SharedFolders};
#[cfg(feature = "programs")]
pub use process_tree::{Orphans, follow_parent};
pub use program::{client, client_in_session, server};
#[cfg(feature = "programs")]
pub use relay::{RelayRoute, relay};
#[cfg(feature = "programs")]
pub use removal::remove_after_master;
#[cfg(feature = "programs")]
pub use sandbox::{
    ExceededLimit, NOBODY, ResourceLimits, SYSTEM_FOLDERS, Sandbox, SandboxFolders, SandboxReport, enter_own_mounts,
    is_disk_full, limit_folder, run_in_sandbox,
};
pub use shell::{
    DATA_FOLDER, DEFAULT_CLUSTER, Shell, ShellError, SteppedNode, Storage, storage_from_environment, storage_in,
    storage_of_host,
};
pub use step::{LineError, NodeOutput, StepInput, StepOutput};
