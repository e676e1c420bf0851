//! What the supervisor of a wiped node remembers for the checks in `wipes.rs`.

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;

use splitbrain_disk::HostInode;

/// The latest wipe of a node's data directory.
pub struct Wipe {
    /// The name of the node in messages.
    pub(super) node_name: String,
    pub(super) after_incarnation: u64,
    pub(super) has_warned: bool,
    /// The old files with content that the server has found. Loggers and compilers do that too, but then write the file.
    pub(super) suspects: VecDeque<(HostInode, PathBuf)>,
    /// The files that are or have been among the suspects.
    pub(super) examined: BTreeSet<HostInode>,
    /// The old files that the server has opened for writing or renamed since its start.
    pub(super) changed: BTreeSet<HostInode>,
    /// The suspect that the master knows of.
    pub(super) reported: Option<PathBuf>,
}

impl Wipe {
    pub fn new(node_name: String, after_incarnation: u64) -> Self {
        Self {
            node_name,
            after_incarnation,
            has_warned: false,
            suspects: VecDeque::new(),
            examined: BTreeSet::new(),
            changed: BTreeSet::new(),
            reported: None,
        }
    }
}
