//! Files that exist only in the supervisor, and the table of those that are open.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::rc::Rc;

use splitbrain_disk::HostInode;

/// A file that exists only in the supervisor.
#[derive(Clone, Debug)]
pub struct VirtualFile {
    pub path: String,
    pub content: Content,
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
    pub(super) by_inode: BTreeMap<HostInode, Rc<Substitute>>,
    pub(super) open_at_last_sweep: usize,
}

impl Substitutes {
    pub fn find(&self, file: &Metadata) -> Option<Rc<Substitute>> {
        self.by_inode.get(&HostInode::of(file)).cloned()
    }
}
