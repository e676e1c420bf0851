//! Isolates a user program: under a guard process and, on request, with its own network, directories and resource
//! limits. It leaves out time, which splitbrain-supervisor controls, and knows nothing of scripts or other nodes.
//!
//! - `guard.rs` starts the program, and kills every process that the program leaves behind. `process_tree.rs` finds
//!   these processes. `command.rs` builds the command lines of guards and nodes.
//! - `config.rs` passes a helper process its configuration, such as that in `supervisor_config.rs`.
//! - `namespaces.rs` gives a program a network namespace, `private_folders.rs` gives it a private `/tmp`, and `relay.rs`
//!   forwards connections out of that namespace.
//! - Where the host refuses namespaces, `emulated_mounts.rs` and `ipc_keys.rs` let the supervisor stand in for them.
//! - `node_user.rs` runs a program as the same user on every host.
//! - `capabilities.rs` drops capabilities and `socket_filter.rs` blocks socket families that would let a program reach
//!   the host. `host_errors.rs` explains why the host could not isolate it, and `probes.rs` tries whether it can.
//! - `sandbox` runs an untrusted program, for `master grade`.
//! - `name_server.rs` answers DNS queries for the addresses of nodes.
//! - `removal.rs` removes the temporary directory of a master that was killed.

mod capabilities;
mod command;
mod config;
mod descriptors;
mod emulated_mounts;
mod guard;
mod host_errors;
mod ipc_keys;
mod name_server;
mod namespaces;
mod node_user;
mod private_folders;
mod probes;
mod process_tree;
mod relay;
mod removal;
mod sandbox;
mod socket_filter;
mod supervisor_config;

pub use capabilities::{SERVER_CAPABILITIES, keep_capabilities};
pub use command::{
    SANDBOX_COMMAND, SMALL_ALLOCATOR, SUPERVISOR_COMMAND, TURN_SECONDS, name_this_process, node_command,
    program_command,
};
pub use config::{RawPath, encode_config, receive_config, send_configs};
pub use descriptors::{receive_descriptors, send_descriptors};
pub use emulated_mounts::EmulatedMounts;
pub use guard::{END, GuardConfig, Guarded, JOIN_PROCESSOR, PAUSE, die_of, guard, not_started};
pub use host_errors::{full_file_system, is_refusal, refusal};
pub use ipc_keys::HostIpcKey;
pub use name_server::{GAI_CONF, NSSWITCH_CONF, RESOLV_CONF, answer_packet};
pub use namespaces::{
    DeviceConfig, NodeNamespaces, REFUSED, WENT_INTO_BACKGROUND, run_first_process, run_in_namespaces,
};
pub use node_user::NodeUser;
pub use private_folders::{FOLDER_OF_NODES, PRIVATE_DIRECTORIES, PROJECT_FOLDER, leads_to_machine};
pub use probes::{probe_fixed_addresses, probe_mounts, probe_network_device, probe_sandbox};
pub use process_tree::{Orphans, follow_parent};
pub use relay::{RelayRoute, relay};
pub use removal::remove_after_master;
pub use sandbox::{
    ExceededLimit, NOBODY, ResourceLimits, SYSTEM_FOLDERS, Sandbox, SandboxFolders, SandboxReport, enter_own_mounts,
    is_disk_full, limit_folder, run_in_sandbox,
};
pub use socket_filter::restrict_socket_families;
pub use supervisor_config::{AdapterCommands, DiskConfig, NetworkConfig, SupervisorConfig};
