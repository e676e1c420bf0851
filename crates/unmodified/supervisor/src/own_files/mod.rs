//! Keeps a node's changes away from the host's files, and from other nodes.
//!
//! A node reads the host's files at their usual paths. Before it changes something in one of its own trees, each
//! directory on the way is *unfolded*: it gets a counterpart in the node's storage, with a marked link for each entry.
//! A link is replaced by a copy when its file is about to change. `machine/path_walk.rs` leads a path into the storage,
//! and through a marked link back to the original. The kernel then executes the syscall, so no file operation is
//! emulated. `{copy}` is a data directory that starts with such links.
//!
//! Invariants:
//! 1. A syscall that changes a file gets a path of the host only if that path is shared.
//! 2. A process has a directory of the host open only under one path of the node. One that it would reach by another
//!    path, as in `{copy}`, is unfolded first.
//! 3. A copy has the inode number and the times of its original.
//!
//! | file | job |
//! |---|---|
//! | `mounts.rs` | turns the node's trees and shared paths into rows of its `PathMap` |
//! | `path_uses.rs` | decides what must happen before a syscall uses a path |
//! | `open_files.rs` | does the same for a change through an fd |
//! | `unfolding.rs` | unfolds directories and copies files |
//! | `shared_files.rs` | adds the files that other nodes really create to the unfolded directories |
//!
//! Deliberately missing: moving an fd or a mapping to the copy when another one writes the file, hard links between
//! copies, extended attributes of copies, and the names that programs outside the run add to an unfolded directory.

mod mounts;
mod open_files;
mod path_uses;
mod shared_files;
pub mod state;
mod unfolding;
