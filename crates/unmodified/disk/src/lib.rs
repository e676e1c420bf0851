//! Takes unsynced changes from a directory, as a power loss does. `docs/programs/disks.md` states what survives.
//!
//! The kernel executes every change on the real files. Just before that, the caller lets the [`UndoLog`] note how to
//! take the change back. A sync drops notes, and a power loss applies the remaining ones in place. A change that the log
//! never hears of therefore survives, and cannot make a correct program fail.
//!
//! | file | job |
//! |---|---|
//! | `log.rs` | the `UndoLog`: changes, syncs, and the bound on its size |
//! | `file_log.rs` | the unsynced writes and lengths of one file |
//! | `mappings.rs`, `uncopied.rs` | find stores into mapped files |
//! | `kept.rs` | the unsynced changes that the log cannot take back |
//! | `names.rs` | the unsynced names, and the order in which they become durable |
//! | `power_loss.rs`, `tearing.rs` | undo the changes, and draw those that survive |
//! | `pages.rs`, `tree.rs` | read and restore the real files |
//! | `notes.rs` | what outlives a power loss: holes (`space.rs`), and files outside the directory (`outside.rs`) |
//!
//! Deliberately missing: ptrace, time, and faults other than power loss and failed syncs, which are in
//! splitbrain-supervisor. Changes of modes, owners, times and extended attributes are never undone.

#![cfg(target_os = "linux")]

mod file_log;
mod kept;
mod log;
mod mappings;
mod names;
mod notes;
mod outside;
mod page_set;
mod pages;
mod power_loss;
mod space;
mod tearing;
#[cfg(test)]
mod tests;
mod tree;
mod uncopied;

pub use kept::{KeptChange, LogLimit};
pub use log::{CallLabel, FileChange, LOG_BYTES, PreparedChange, StartedSync, SyncTarget, UndoLog};
pub use notes::FileNotes;
pub use outside::{MAX_OUTSIDE_FILES, OutsideFiles, RecoveredFile};
pub use power_loss::PowerLoss;
pub use space::{Space, SpaceChange};
pub use tree::HostInode;
