//! What a program of the user's runs in: a guard process, and if asked for, a network, folders and limits of its own.
//!
//! - `guard.rs` starts the program, and ends every process that the program leaves behind. `process_tree.rs` finds
//!   these processes. `command.rs` has the command lines of guards and nodes.
//! - `namespaces.rs` gives a program a network of its own, `private_folders.rs` gives it its own `/tmp`, and `relay.rs`
//!   forwards connections out of that network.
//! - `capabilities.rs` and `socket_filter.rs` take from a program what would let it reach the host. `host_errors.rs` says
//!   why the host could not isolate it.
//! - `sandbox` runs a program that nobody trusts, for `master grade`.
//! - `late_output.rs` moves to the log what processes write that a command has left in the background.
//! - `addresses.rs` gives nodes their addresses, and finds the recipient of a packet. `name_server.rs` answers questions for
//!   these addresses.
//! - `removal.rs` removes the temporary folder of a master that was killed.

mod addresses;
#[cfg(feature = "programs")]
mod capabilities;
mod command;
#[cfg(feature = "programs")]
mod descriptors;
#[cfg(feature = "programs")]
mod guard;
#[cfg(feature = "programs")]
mod host_errors;
mod late_output;
#[cfg(feature = "programs")]
mod name_server;
#[cfg(feature = "programs")]
mod namespaces;
#[cfg(feature = "programs")]
mod private_folders;
#[cfg(feature = "programs")]
mod process_tree;
#[cfg(feature = "programs")]
mod relay;
#[cfg(feature = "programs")]
mod removal;
#[cfg(feature = "programs")]
mod sandbox;
#[cfg(feature = "programs")]
mod socket_filter;

pub use addresses::{
    FIRST_RELAY, address_of, behind, in_family, ipv6_of, is_relay, is_stand_in, recipient, stand_in_for,
};
#[cfg(feature = "programs")]
pub use capabilities::{SERVER_CAPABILITIES, keep_capabilities};
pub use command::{SANDBOX_COMMAND, SMALL_ALLOCATOR, TURN_SECONDS, name_this_process, node_command};
#[cfg(feature = "programs")]
pub use descriptors::{receive_descriptors, send_descriptors};
#[cfg(feature = "programs")]
pub use guard::{END, Guarded, JOIN_PROCESSOR, NOT_STARTED, PAUSE, die_of, guard, guard_with_network, not_started};
#[cfg(feature = "programs")]
pub use host_errors::{full_file_system, is_refusal, refusal};
pub use late_output::{LateOutput, read_part};
#[cfg(feature = "programs")]
pub use name_server::{NAME_SERVER_SETTINGS, ORDER_OF_ADDRESSES, SOURCES_OF_NAMES, answer_packet};
#[cfg(feature = "programs")]
pub use namespaces::{
    NetworkPlace, REFUSED, WENT_INTO_BACKGROUND, enter_private_folders, run_first_process, run_in_namespaces,
};
#[cfg(feature = "programs")]
pub use private_folders::{FOLDER_OF_NODES, PRIVATE_DIRECTORIES, SharedFolders};
#[cfg(feature = "programs")]
pub use process_tree::{Orphans, follow_parent};
#[cfg(feature = "programs")]
pub use relay::{RelayRoute, relay};
#[cfg(feature = "programs")]
pub use removal::remove_after_master;
#[cfg(feature = "programs")]
pub use sandbox::{
    ExceededLimit, NOBODY, ResourceLimits, SYSTEM_FOLDERS, Sandbox, SandboxFolders, SandboxReport, enter_own_mounts,
    is_disk_full, limit_folder, run_in_sandbox,
};
#[cfg(feature = "programs")]
pub use socket_filter::restrict_socket_families;
