//! What the supervisor keeps about a node's own files, besides its `PathMap`.

use std::path::PathBuf;

use rustix::fs::OFlags;
use splitbrain_container::{FileUseWriter, OwnFiles};

/// The own files of a node.
pub struct OwnFilesState {
    pub config: OwnFiles,
    pub uses: FileUseWriter,
    pub shared_changes: SharedChanges,
}

/// How far a node has read the log of file uses.
pub struct SharedChanges {
    /// This process's path of the directory of all nodes.
    pub(super) nodes: PathBuf,
    pub(super) offset: u64,
    /// Only one node is in a step at a time, so one read in each step is enough.
    pub(super) is_current: bool,
}

/// What a syscall does with a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathUse {
    /// It only asks about the file.
    Look,
    /// It keeps the file or directory, as a working directory or as its program.
    Hold,
    Open(OFlags),
    /// It gives a file this name, unless the name exists.
    Create,
    /// It gives a file this name in any case.
    Replace,
    Remove,
    /// It gives the file another name in place of this one.
    Move,
    /// It gives the file a further name.
    Link,
    /// It changes the content or the attributes of the file.
    Modify,
    /// It waits for changes of the file, or locks it. So this must be the file that later changes reach.
    Pin,
}
