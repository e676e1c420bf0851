//! Stands in for the mounts of a node's own files on every host, and for its mount, user and IPC namespaces on a host
//! that refuses them.
//!
//! This is a layer between the syscall handlers and the kernel. A handler decides as it would on any host, and then
//! the arguments that the kernel gets, and the results that it returns, are translated. The extra ptrace stops do not
//! count towards a turn, so threads run in the same order as with real namespaces.
//!
//! | file | job |
//! |---|---|
//! | `hooks.rs` | what the rest of the supervisor calls |
//! | `state.rs` | what is remembered |
//! | `path_map.rs`, `resolved_path.rs` | translate paths, as bind mounts would |
//! | `files.rs`, `exec.rs`, `sockets.rs` | the syscalls that take or return a path |
//! | `user.rs` | the ids of the user that the script has named |
//! | `ipc.rs`, `ipc_keys.rs` | the keys of System V objects, and the names of POSIX message queues |
//! | `autobind.rs` | the random names of Unix sockets, on every host |
//! | `staging.rs` | puts translated arguments into the tracee |
//!
//! Deliberately missing: the capabilities of `user=root`, paths within a `chroot`, addresses in `sendmmsg` and
//! `recvmmsg`, and an ELF interpreter at a path that only the node has.

pub mod autobind;
mod exec;
pub mod files;
mod hooks;
pub mod ipc;
mod ipc_keys;
mod node_paths;
pub mod path_map;
pub mod resolved_path;
mod sockets;
pub mod staging;
pub mod state;
pub mod user;
