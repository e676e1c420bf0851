//! Files that exist only in the supervisor, and the table of those that are open.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, Metadata};
use std::path::Path;
use std::rc::Rc;

use splitbrain_disk::HostInode;

/// So many closed substitutes may pile up before the supervisor looks for them.
const MAX_CLOSED: usize = 128;

/// A file that exists only in the supervisor.
#[derive(Clone, Debug)]
pub struct VirtualFile {
    pub path: String,
    pub content: Content,
}

impl VirtualFile {
    /// Returns its path, if it is a directory.
    pub fn directory_path(&self) -> Option<String> {
        matches!(self.content, Content::Directory(_)).then(|| self.path.clone())
    }
}

#[derive(Clone, Debug)]
pub enum Content {
    Text(Vec<u8>),
    /// An endless stream from the node's generator.
    Random,
    /// A new UUID at each `open`.
    Uuid,
    /// Empty at each `open`. The supervisor reads what is written to it.
    Assertions,
    /// The names of its entries.
    Directory(Vec<String>),
    Link(String),
}

/// What a directory of virtual files has under a name.
pub enum VirtualEntry {
    Virtual(Content),
    /// The host's file with this path, which reveals nothing of the host.
    Host(String),
}

/// A virtual file that some process may have open.
pub struct Substitute {
    pub file: VirtualFile,
    /// Keeps the kernel from giving the inode to another file.
    pub backing: File,
}

/// The substitutes of a node.
#[derive(Default)]
pub struct Substitutes {
    by_inode: BTreeMap<HostInode, Rc<Substitute>>,
    open_at_last_sweep: usize,
}

impl Substitutes {
    pub fn find(&self, file: &Metadata) -> Option<Rc<Substitute>> {
        self.by_inode.get(&HostInode::of(file)).cloned()
    }

    pub fn insert(&mut self, inode: HostInode, substitute: Rc<Substitute>) {
        self.by_inode.insert(inode, substitute);
    }

    /// A sweep looks at every fd of the node, so it waits until the table has doubled.
    pub fn needs_sweep(&self) -> bool {
        self.by_inode.len() > 2 * self.open_at_last_sweep + MAX_CLOSED
    }

    pub fn keep_only(&mut self, open: &BTreeSet<HostInode>) {
        self.by_inode.retain(|inode, _| open.contains(inode));
        self.open_at_last_sweep = self.by_inode.len();
    }
}

/// Returns whether this is a directory of the host in which some files are virtual.
pub fn has_virtual_files(directory: &Path) -> bool {
    matches!(directory.as_os_str().as_encoded_bytes(), b"/dev" | b"/etc")
}

/// Returns whether an absolute path begins with a directory in which only virtual files exist.
pub fn is_all_virtual(path: &Path) -> bool {
    matches!(top_directory(path), b"proc" | b"sys")
}

/// Returns whether an absolute path begins with a directory that has any virtual files.
pub fn may_be_virtual(path: &Path) -> bool {
    matches!(top_directory(path), b"proc" | b"sys" | b"dev" | b"etc")
}

fn top_directory(path: &Path) -> &[u8] {
    path.iter().nth(1).unwrap_or_default().as_encoded_bytes()
}
