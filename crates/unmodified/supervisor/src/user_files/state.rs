//! What the supervisor keeps about the user's files.

use splitbrain_files::{BackupWriter, ChangeRecorder, PendingChange, RemovalRecorder};

/// The recorders of a node.
pub struct FileRecorders {
    pub(super) changes: ChangeRecorder,
    pub(super) removals: RemovalRecorder,
    /// `None` if the node has no private directories.
    pub(super) backups: Option<BackupWriter>,
    /// Whether the user has been told that a backup has failed.
    pub(super) has_warned: bool,
    /// What the handler of the current syscall has announced.
    pub(super) pending: Vec<PendingChange>,
}
