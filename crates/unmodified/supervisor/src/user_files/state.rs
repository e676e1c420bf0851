//! What the supervisor keeps about the user's files.

use splitbrain_files::{ChangeRecorder, PendingChange, RemovalRecorder};

/// The recorders of a node.
pub struct FileRecorders {
    pub(super) changes: ChangeRecorder,
    pub(super) removals: RemovalRecorder,
    /// What the handler of the current syscall has announced.
    pub(super) pending: Vec<PendingChange>,
}
