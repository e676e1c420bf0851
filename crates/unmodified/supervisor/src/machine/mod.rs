//! The machine that a node's programs see. It is the same on every host.
//!
//! | file | job |
//! |---|---|
//! | `limits.rs` | resource limits |
//! | `mounts.rs` | the mount table, device numbers and `statfs` |
//! | `inodes.rs`, `file_times.rs`, `journal.rs` | inode numbers and file times |
//! | `sparse_files.rs` | the space that a file takes |
//! | `file_locks.rs` | who holds which lock: `/proc/locks`, and deadlocks |
//! | `ipc_ids.rs`, `ipc_table.rs` | the ids of System V objects, and `/proc/sysvipc` |
//! | `user.rs`, `credentials.rs` | the user, if the script or an image names one |
//! | `paths.rs` | the path arguments of syscalls, for their handlers and for the kernel |
//! | `resolver.rs`, `path_walk.rs` | resolve a path through symlinks, mounts and virtual files |
//! | `system_files.rs`, `process_files.rs` | the virtual files in `/proc`, `/sys`, `/dev` and `/etc` |
//! | `virtual_files.rs`, `substitutes.rs` | the anonymous files that stand in for open virtual files |
//!
//! Deliberately missing: a virtual CPU model.

pub mod credentials;
pub mod file_locks;
mod file_times;
pub mod inodes;
pub mod ipc_ids;
pub mod ipc_table;
mod journal;
pub mod limits;
pub mod mounts;
pub mod path_walk;
pub mod paths;
pub mod process_files;
pub mod real_stat;
mod resolver;
pub mod sparse_files;
pub mod substitutes;
mod system_files;
pub mod user;
pub mod virtual_files;

pub const KERNEL_RELEASE: &str = "6.1.0";
pub const KERNEL_VERSION: &str = "#1 SMP splitbrain";
pub const MEMORY_BYTES: u64 = 8 << 30;
pub const FREE_MEMORY_BYTES: u64 = 7 << 30;
