//! The interface through which `master grade` puts nodes into its sandboxes.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use splitbrain_container::EmulatedMounts;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::node_options::UserIds;
use splitbrain_orchestrator::Runtime;

/// Keeps programs that nobody trusts away from the machine and from each other.
pub trait Confinement {
    /// Makes the directory of a node, before any file is written there.
    ///
    /// # Errors
    /// The directory cannot be made.
    fn prepare(&self, node: NodeName) -> Result<(), SystemError>;

    /// Moves a node's copy of the program's directory into its data directory, where a simulated disk covers it.
    /// After a wipe, the node gets a new copy.
    ///
    /// # Errors
    /// The files cannot be moved.
    fn move_copy(&self, node: NodeName, data: &Path) -> io::Result<()>;

    /// Returns the directories that a node can write to, other than its data directory.
    fn scratch_directories(&self, node: NodeName) -> Vec<ScratchDirectory>;

    /// Returns whether nodes can also write to the directories of the host.
    fn shares_host_files(&self) -> bool;

    /// Removes the files of all nodes, for another attempt at the run.
    ///
    /// # Errors
    /// A file cannot be removed.
    fn reset(&self) -> io::Result<()>;

    /// Returns the words that run the words after them in confinement. The master has made all directories of the node.
    ///
    /// # Errors
    /// A directory cannot be made.
    fn command(&self, node: NodeName, runtime: Runtime) -> Result<Vec<OsString>, SystemError>;

    /// Returns what the node's supervisor has to emulate, if its sandbox has no namespaces.
    ///
    /// # Errors
    /// A directory cannot be made.
    fn emulation(&self, node: NodeName) -> Result<Option<SandboxEmulation>, SystemError>;
}

/// The directories and the user that a program would have in a sandbox with namespaces.
pub struct SandboxEmulation {
    /// Its directories.
    pub mounts: EmulatedMounts,
    /// Its user.
    pub user_ids: UserIds,
}

/// A private directory of a node that outlives both a restart and a wipe.
pub struct ScratchDirectory {
    /// Its path for the master.
    pub on_host: PathBuf,
    /// Its path for the node.
    pub in_node: &'static str,
    /// The directory from which it was copied, with the modification times.
    pub original: Option<PathBuf>,
}
