//! Says which nodes of a run log their syscalls, and in which files.

use std::collections::BTreeSet;
use std::path::PathBuf;

use splitbrain_container::{SyscallLogConfig, SyscallLogOptions};
use splitbrain_core::base::{Incarnation, NodeName};

/// The syscall logs of a run.
#[derive(Clone, Debug)]
pub struct SyscallLogs {
    /// An absolute path within the directory of nodes, since a supervisor may see no other.
    pub directory: PathBuf,
    /// `None` stands for all nodes.
    pub nodes: Option<BTreeSet<NodeName>>,
    /// What the logs show.
    pub options: SyscallLogOptions,
}

impl SyscallLogs {
    /// Returns the path of a log, which exists only if the node was selected and has run under the supervisor.
    #[must_use]
    pub fn file_of(&self, node: NodeName, incarnation: Incarnation) -> PathBuf {
        self.directory.join(format!("{node}.{}", incarnation.0))
    }

    pub(super) fn config_of(&self, node: NodeName, incarnation: Incarnation) -> Option<SyscallLogConfig> {
        if let Some(selected) = &self.nodes
            && !selected.contains(&node)
        {
            return None;
        }
        Some(SyscallLogConfig { file: self.file_of(node, incarnation).into(), options: self.options.clone() })
    }
}
