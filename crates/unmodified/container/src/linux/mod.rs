//! Isolation, which exists only on Linux.
//!
//! - `guard.rs` starts a program with it, and `executable.rs` executes the program's file.
//! - `namespaces.rs` gives a program a network namespace, `mounts.rs` gives it a private `/run`, and `relay.rs` forwards
//!   connections out of that namespace. `ipc_keys.rs` cleans up after a node that has no namespaces.
//! - `capabilities.rs` drops capabilities and `socket_filter.rs` blocks socket families that would let a program reach
//!   the host. `host_errors.rs` explains why the host could not isolate it, and `probes.rs` tries whether it can.
//! - `overlays.rs` gives a program without a supervisor its own files. `write_limits.rs` and
//!   `attribute_limits.rs` stand in without namespaces.
//! - `wipe_monitor.rs` watches what a wiped node uses. `syscall_service.rs` passes it the syscalls that
//!   `stopped_syscalls.rs` stops. `old_files.rs` decides which files are older than the wipe.
//! - `image_root.rs` makes an image the root directory of a node.
//! - `bpf.rs` has the parts of filters.
//! - `sandbox` runs an untrusted program, for `master grade`.

mod attribute_limits;
mod bpf;
mod capabilities;
mod executable;
mod guard;
mod host_errors;
mod image_root;
mod ipc_keys;
mod mounts;
mod namespaces;
mod old_files;
mod overlays;
mod probes;
mod relay;
mod sandbox;
mod socket_filter;
mod stopped_syscalls;
mod syscall_service;
mod wipe_monitor;
mod write_limits;

pub use capabilities::{SERVER_CAPABILITIES, keep_capabilities};
pub use executable::{Executable, is_foreign_program, program_paths};
pub use guard::isolating_guard;
pub use host_errors::{is_refusal, refusal};
pub use ipc_keys::HostIpcKey;
pub use namespaces::{WENT_INTO_BACKGROUND, run_first_process, run_in_namespaces};
pub use probes::{probe_fixed_addresses, probe_mounts, probe_network_device, probe_sandbox};
pub use relay::relay;
pub use sandbox::{
    ExceededLimit, LandlockOptions, NOBODY, ResourceLimits, SYSTEM_FOLDERS, Sandbox, SandboxFolders, SandboxIsolation,
    SandboxReport, enter_own_mounts, holds_more_than, is_disk_full, limit_folder, probe_landlock, run_in_sandbox,
};
pub use socket_filter::{CONFINED_FAMILIES, X32_SYSCALL_BIT, restrict_socket_families};
