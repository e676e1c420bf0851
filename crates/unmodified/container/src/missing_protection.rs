//! Tells the master that a node in real time has used the user's files while `linux/host_links.rs` could not protect them.
//!
//! The master reads the node's private `/run`, even after the node has ended. An empty marker directory there says why
//! protection was missing. The kernel records the use: every link to an entry of the host leads through the link
//! [`MACHINE_ALIAS`], whose access time is 0 until a program follows it.
//!
//! Deliberately missing: which process has used which file, and whether it has only read it.

use std::fmt::{self, Display, Formatter};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::private_folders::{MACHINE, MACHINE_ALIAS};

/// Why the user's files are not protected from a node.
#[derive(Clone, Copy)]
pub enum MissingProtection {
    /// The kernel allows a process only one seccomp listener, and the host has taken it. Or the kernel is too old.
    NoListener,
    /// The paths of a syscall could not be read.
    UnreadableMemory,
}

impl MissingProtection {
    /// Returns the cause if the node whose private `/run` is at this path has used the user's files without protection.
    #[must_use]
    pub fn find_in(run: &Path) -> Option<Self> {
        let status = |path: &Path| run.join(path.strip_prefix("/run").ok()?).symlink_metadata().ok();
        if status(Path::new(MACHINE_ALIAS))?.atime() == 0 {
            return None;
        }
        [Self::NoListener, Self::UnreadableMemory].into_iter().find(|cause| status(&cause.marker()).is_some())
    }

    /// Records the cause for the node in which this process runs.
    ///
    /// # Errors
    /// The node's `/run` cannot be written.
    pub fn record(self) -> io::Result<()> {
        fs::create_dir_all(self.marker())
    }

    fn marker(self) -> PathBuf {
        Path::new(MACHINE).join(match self {
            Self::NoListener => "no-listener",
            Self::UnreadableMemory => "unreadable-memory",
        })
    }
}

/// Writes the warning. It names no node, so that a run has it only once.
impl Display for MissingProtection {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let cause = match self {
            Self::NoListener => "this host uses seccomp notifications itself, or is older than Linux 5.7",
            Self::UnreadableMemory => "`master` may not read the memory of one of its programs",
        };
        write!(
            f,
            "a node has used your files in /tmp or /dev/shm, and nothing protected them from being removed or \
             overwritten, because {cause}; check them, and keep them elsewhere or use virtual time (`master help \
             manual disks`)"
        )
    }
}
