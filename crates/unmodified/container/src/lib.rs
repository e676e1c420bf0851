//! Isolates a user program: under a guard process and, on request, with its own network, directories and resource
//! limits. It leaves out time, which splitbrain-supervisor controls, and knows nothing of scripts or other nodes.
//!
//! - `guard.rs` starts the program, and kills every process that the program leaves behind. `process_tree.rs` ends
//!   nodes with the master. `command.rs` builds the command lines of guards and nodes.
//! - `config.rs` passes a helper process its configuration, such as that in `supervisor_config.rs`.
//!   `debug_link.rs` connects a supervisor to `master debug`.
//!   `stack_files.rs` carries stacks back to the master.
//! - `program_variables.rs` keeps the variables of `env=` from acting on helper processes.
//! - `linux` has the namespaces and the sandbox. `node_namespaces.rs` and `private_folders.rs` describe those of a node.
//! - `own_files.rs` says which files a node has for itself. `marked_links.rs`, `mirror.rs` and `project_copy.rs`
//!   stand in for the host's files there, and `file_uses.rs` tells the master what a node has done with them.
//! - `wipe_findings.rs` tells the master when a node without a supervisor could have kept its data through a wipe.
//! - Where the host refuses namespaces, `emulated_mounts.rs` lets the supervisor stand in for them.
//! - `node_user.rs` runs a program as the same user on every host.
//! - `name_server.rs` answers DNS queries for the addresses of nodes.
//! - `syscall_log.rs` has the format of a supervisor's syscall log.
//! - `removal.rs` removes the temporary directory of a master that was killed.

mod command;
mod config;
pub mod debug_link;
mod descriptors;
mod emulated_mounts;
mod file_uses;
mod guard;
#[cfg(target_os = "linux")]
mod linux;
mod marked_links;
mod mirror;
mod name_server;
mod node_namespaces;
mod node_user;
mod own_files;
mod private_folders;
mod process_tree;
mod program_variables;
mod project_copy;
mod removal;
mod stack_files;
mod supervisor_config;
mod syscall_log;
mod wipe_findings;

pub use command::{
    SANDBOX_COMMAND, SMALL_ALLOCATOR, SUPERVISOR_COMMAND, TURN_SECONDS, node_command, own_command, program_command,
};
pub use config::{RawPath, encode_config, receive_config, send_configs};
pub use descriptors::{receive_descriptors, send_descriptors};
pub use emulated_mounts::EmulatedMounts;
pub use file_uses::{FILE_USES, FileUse, FileUseWriter, UseKind};
pub use guard::{
    END, FileProtection, GuardConfig, Guarded, JOIN_PROCESSOR, PAUSE, SAVE_STACKS, die_of, guard, not_started,
};
#[cfg(target_os = "linux")]
pub use linux::*;
pub use marked_links::{
    link_entries, link_entries_of_copy, link_to_original, original_of_link, original_of_target, target_in_copy,
};
pub use mirror::{Mirror, ProjectCopies};
pub use name_server::{GAI_CONF, NSSWITCH_CONF, RESOLV_CONF, answer_packet, refuse_packet};
pub use node_namespaces::{DeviceConfig, ImageMounts, NodeNamespaces, REFUSED, RelayRoute};
pub use node_user::{HOME_FOLDER, NodeUser};
pub use own_files::{OwnFiles, OwnTree, TreeKind};
pub use private_folders::{FOLDER_OF_NODES, PRIVATE_DIRECTORIES, PROJECT_FOLDER, STORAGE_FOLDER};
pub use process_tree::{Orphans, follow_parent};
pub use program_variables::{escape_variable, program_variable, unescape_variables};
pub use removal::remove_after_master;
pub use stack_files::{NamedFrame, StackFiles, Suspicion, ThreadStack};
pub use supervisor_config::{
    AdapterCommands, DiskConfig, ImageVolumes, NO_PATCHING, NetworkConfig, STRESS_INTERVAL, SupervisorConfig,
};
pub use syscall_log::{MAX_SYSCALL_LOG_BYTES, SyscallLogConfig, SyscallLogOptions, SyscallRecord, SyscallRecordKind};
pub use wipe_findings::{WipeFinding, WipeMonitorConfig};
