//! Which of the host's files a node has for itself, and which it shares with the host.
//!
//! A node reads the host's files at their usual paths. What it changes in one of its *own trees* goes to its storage,
//! what it changes below a *shared* path reaches the host, and all other changes fail. Three mechanisms apply this:
//!
//! | program | mechanism |
//! |---|---|
//! | under a supervisor | `own_files/` in splitbrain-supervisor, with the links of `marked_links.rs` |
//! | without one, in namespaces | `linux/overlays.rs` |
//! | without both | `mirror.rs` for the working directory, and `linux/write_limits.rs` for the rest |

use std::fs::FileType;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use splitbrain_core::base::Draw;

use crate::config::RawPath;

/// The files of a node. All paths of the host are absolute, and have no symbolic links.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OwnFiles {
    /// The directories whose changes stay on the node. One may lie in another, and the innermost counts.
    pub trees: Vec<OwnTree>,
    /// The files and directories whose changes reach the host.
    pub shared: Vec<RawPath>,
    /// The master's working directory.
    pub project: RawPath,
    /// The directory of all nodes.
    pub nodes: RawPath,
    /// The directory for the node's changes. It outlives a restart, and may not exist yet.
    pub storage: RawPath,
}

/// A directory of the host, with all that is below it, of which a node has its own view.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OwnTree {
    /// Its path, on the host and in the node.
    pub path: RawPath,
    /// What it is for.
    pub kind: TreeKind,
}

/// What a tree is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TreeKind {
    /// A directory of the user, such as the project or the home.
    User,
    /// `/tmp`.
    Tmp,
    /// `/dev/shm`, whose changes end with the program.
    Memory,
}

impl OwnFiles {
    /// The name of the storage of [`TreeKind::Tmp`].
    pub const TMP: &str = "tmp";

    /// Returns the directory for the changes of a tree. It is the same at each start, whatever other trees there are.
    #[must_use]
    pub fn storage_of(&self, tree: &OwnTree) -> PathBuf {
        self.storage.join(match tree.kind {
            TreeKind::Tmp => Self::TMP.to_owned(),
            TreeKind::Memory => "shm".to_owned(),
            TreeKind::User => format!("{:x}", Draw::of(0).named(&tree.path.to_string_lossy()).below(u64::MAX)),
        })
    }

    /// Returns the paths of all trees and of all that is shared.
    pub fn roots(&self) -> impl Iterator<Item = &RawPath> {
        self.trees.iter().map(|tree| &tree.path).chain(&self.shared)
    }
}

impl TreeKind {
    /// Returns whether a node does not see an entry of the host at the top of such a tree. These are the files by which
    /// the programs of one machine find each other.
    #[must_use]
    pub fn hides(self, entry: &Path, kind: FileType) -> bool {
        match self {
            Self::User => false,
            Self::Tmp => kind.is_socket() || kind.is_fifo() || has_name_of_lock(entry),
            // Files are shared memory. Directories are data that a user keeps in memory for speed.
            Self::Memory => !kind.is_dir(),
        }
    }
}

/// Matches the locks of servers and X displays, the directory of X sockets, and the statistics of Java processes.
fn has_name_of_lock(entry: &Path) -> bool {
    let name = entry.file_name().unwrap_or_default().to_string_lossy();
    name.rsplit(|character: char| !character.is_alphabetic()).next() == Some("lock")
        || name.ends_with("-unix")
        || name.starts_with("hsperfdata_")
}
