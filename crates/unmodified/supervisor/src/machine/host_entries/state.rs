//! Which of the host's directories a node has inspected, and which it has unfolded.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::path::{Path, PathBuf};

use nix::libc;
use splitbrain_disk::HostInode;

use crate::arch;
use crate::machine::path_walk::LastLink;

/// What a node has done with the host's entries. All paths are the supervisor's, without symbolic links on the way.
#[derive(Default)]
pub struct HostEntries {
    /// The link to each inspected directory, by the path of the original.
    pub(super) inspected: BTreeMap<PathBuf, PathBuf>,
    /// Whether `inspected` has the links in the copy of the project.
    pub(super) has_project_links: bool,
    /// The link through which a program has last looked at a directory, by the path of the original.
    visited: BTreeMap<PathBuf, PathBuf>,
    /// The last lookup, if it was an inspection. It counts only if the next one is no part of a `realpath`.
    latest: Option<Inspection>,
    pub(super) unfolded: BTreeSet<HostInode>,
    /// Files that the node has created, but that have replaced one of the user's, as with `sed -i`.
    pub(super) replacements: BTreeSet<HostInode>,
    /// Whether the user has been told that new files in an unfolded directory stay private.
    pub(super) has_warned: bool,
}

struct Inspection {
    /// The path that the program has passed.
    given: Vec<u8>,
    original: PathBuf,
    link: PathBuf,
}

/// A file of the host that a link stands for.
pub struct HostEntry {
    /// Its path in the node, and for the supervisor.
    pub in_node: PathBuf,
    pub(super) on_host: PathBuf,
    pub metadata: Metadata,
}

impl HostEntries {
    /// Notes that a program looks up a path. `realpath` goes from a directory straight on to an entry of it, and only
    /// asks what that is.
    pub fn note_lookup(&mut self, given: &[u8], syscall: i64, last_link: LastLink) {
        const QUERIES: [i64; 5] =
            [arch::SYS_lstat, libc::SYS_newfstatat, libc::SYS_statx, arch::SYS_readlink, libc::SYS_readlinkat];
        let Some(latest) = self.latest.take() else { return };
        let is_below = given.strip_prefix(latest.given.as_slice()).is_some_and(|rest| rest.starts_with(b"/"));
        let is_realpath = is_below && last_link == LastLink::Keep && QUERIES.contains(&syscall);
        if !is_realpath {
            self.inspected.insert(latest.original, latest.link);
        }
    }

    /// Notes that a program has looked at the entry behind `link`, under the path `given`.
    pub fn note_inspection(&mut self, given: &[u8], link: &Path, entry: &HostEntry) {
        if entry.metadata.is_dir()
            && let (Ok(original), Some(link)) = (entry.on_host.canonicalize(), in_real_directory(link))
        {
            self.visited.insert(original.clone(), link.clone());
            self.latest = Some(Inspection { given: given.to_vec(), original, link });
        }
    }

    /// Returns the private directory in which the node has found a directory of the host.
    pub fn parent_of_link_to(&self, directory: &Path) -> Option<PathBuf> {
        let link = self.visited.get(&directory.canonicalize().ok()?)?;
        link.parent().map(Path::to_owned)
    }

    /// Notes that an inode now belongs to a new file.
    pub fn note_created(&mut self, file: HostInode) {
        self.replacements.remove(&file);
        self.unfolded.remove(&file);
    }

    pub(super) fn is_unfolded(&self, path: &Path) -> bool {
        path.symlink_metadata().is_ok_and(|file| file.is_dir() && self.unfolded.contains(&HostInode::of(&file)))
    }

    /// Returns the private directory that has taken the place of a directory of the host, which may still be open.
    pub fn unfolded_from(&self, directory: &Path) -> Option<PathBuf> {
        if self.unfolded.is_empty() {
            return None;
        }
        let directory = directory.canonicalize().ok()?;
        let (link, below) = self.inspected_above(&directory).next()?;
        let private: PathBuf = link.iter().chain(below).collect();
        self.is_unfolded(&private).then_some(private)
    }

    /// Returns the links to the inspected directories at or above a path, innermost first, each with the rest of the path.
    pub(super) fn inspected_above<'a>(&'a self, path: &'a Path) -> impl Iterator<Item = (&'a PathBuf, &'a Path)> {
        path.ancestors().filter_map(|above| self.inspected.get(above).zip(path.strip_prefix(above).ok()))
    }
}

/// Resolves the symbolic links in a path, except at its end.
pub fn in_real_directory(path: &Path) -> Option<PathBuf> {
    Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
}
