//! Tracks the user's files that nodes change, move or remove, so that `master` never destroys one.
//!
//! Supervisors record what their programs do, and the master acts on these records:
//!
//! | subject | in a supervisor | shared | in the master |
//! |---|---|---|---|
//! | changes outside the run, which a rerun must undo | `recorder.rs` | `journal.rs` | `undo.rs` |
//! | files moved into directories that end with the run | `removals.rs` | `original_file.rs` | `originals.rs` recognizes them, and `moved_files.rs` saves them |
//! | files removed from the host's `/tmp` and `/dev/shm` | `backups.rs` | `saving.rs` | `moved_files.rs` reports them |
//!
//! Only `undo.rs` changes a user's file, and only if the journal explains every change of that file.
//!
//! `survivors.rs` decides when a file outside the data directory defeats a crash or a wipe.
//!
//! Deliberately missing: protection from the nodes' own writes, which reach the user's files as they would without
//! splitbrain.

mod backups;
mod journal;
mod moved_files;
mod original_file;
mod originals;
mod recorder;
mod removals;
mod saving;
mod survivors;
#[cfg(test)]
mod tests;
mod undo;

pub use backups::{Backup, BackupWriter, backup_cutoff, inherit_backup_cutoff};
pub use journal::{NODE_ENTRIES, remove_journal};
pub use moved_files::{NodeDirectories, SAVED_FILES};
pub use originals::{UserFiles, entries_below, files_below};
pub use recorder::{ChangeRecorder, PendingChange};
pub use removals::RemovalRecorder;
pub use survivors::{Actor, SurvivedFault, SurvivorRead, is_in_cache};
pub use undo::{OutsideChanges, UndoObstacle};
