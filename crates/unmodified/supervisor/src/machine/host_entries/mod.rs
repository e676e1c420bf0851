//! The host's entries in a node's `/tmp`, `/dev/shm` and copy of the project. They are symbolic links, but programs see
//! the originals. The links cannot be renamed, so a new name never leads to the user's files.
//!
//! A program that finds a directory there may descend into it and remove everything, as `rm -r` does. That must not
//! destroy the user's files. So once a node has *inspected* a directory, by a lookup that does not follow links, it
//! removes files below it only from its own view: the link is *unfolded* into a private tree (`unfolding.rs`), and the
//! file is removed from that. Until then, writes and other removals reach the host, the latter after a backup
//! ([`Supervisor::back_up`]).

pub mod state;
pub mod unfolding;

use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use splitbrain_container::{FOLDER_OF_NODES, host_link_target};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_disk::{FileChange, HostInode};

use crate::action::errno_of;
use crate::machine::host_entries::state::{HostEntry, in_real_directory};
use crate::machine::host_entries::unfolding::{copy_on_write, unfold};
use crate::machine::path_walk::LastLink;
use crate::state::Supervisor;

impl Supervisor {
    /// Returns the file of the host that the entry at a path stands for.
    pub fn host_entry_at(&self, path: &Path) -> Option<HostEntry> {
        // Other nodes have no private directories.
        self.network.as_ref()?;
        let in_node = host_link_target(path)?;
        let on_host = self.path_on_host(&in_node, LastLink::Keep);
        let metadata = on_host.symlink_metadata().ok()?;
        Some(HostEntry { in_node, on_host, metadata })
    }

    /// Makes sure that no write below the new name of an entry can change the user's files. Fails with `EXDEV` if the
    /// entry contains one that is still shared with the host. After that error, `mv` makes a copy.
    pub fn prepare_rename(&mut self, path: &Path) -> Result<(), Errno> {
        if self.network.is_none() {
            return Ok(());
        }
        for link in host_links_in(path.components().as_path()) {
            copy_on_write(self, &link, LastLink::Keep).map_err(errno_of)?;
            if link.is_symlink() {
                return Err(Errno::XDEV);
            }
        }
        Ok(())
    }

    /// Removes an entry of the host from the node's view. Returns `None` if the kernel has to execute the removal.
    pub fn remove_host_entry(&mut self, path: &Path, wants_directory: bool) -> Option<Result<(), Errno>> {
        // This drops a slash at the end.
        let entry = path.components().as_path();
        if self.host_entry_at(entry).is_some_and(|original| original.metadata.is_dir()) {
            return Some(remove_private(self, entry, wants_directory));
        }
        inspect_project_links(self);
        let (link, below) = protecting_link(self, entry)?;
        Some(unfold_down_to(self, link, &below).and_then(|private| remove_private(self, &private, wants_directory)))
    }

    /// Notes that a rename has put `file` in the place of `replaced`, whose protection it inherits.
    pub fn note_replacement(&mut self, file: &Metadata, replaced: &Metadata) {
        if !is_own_file(self, replaced) {
            self.host_entries.replacements.insert(HostInode::of(file));
        }
    }

    /// Warns once if a node adds to an unfolded directory, because the user would look for these files on the host.
    pub fn warn_if_unfolded(&mut self, directory: &Metadata) {
        let entries = &mut self.host_entries;
        if entries.has_warned || !entries.unfolded.contains(&HostInode::of(directory)) {
            return;
        }
        entries.has_warned = true;
        let message = "a node has removed some of your files from a directory in /tmp, /dev/shm or its copy of the \
                       project, and then added others; since that removal, its changes to the directory are private \
                       to the node, and end with the run; let it work in a copy that it makes with `cp -r`";
        self.unreported_gaps.push(Finding::new(Code::UserFiles, message));
    }
}

/// Counts the links in the copy of the project as inspected. Unlike those in `/tmp` they are listed with their types,
/// so a program can descend into them without a lookup.
fn inspect_project_links(supervisor: &mut Supervisor) {
    if std::mem::replace(&mut supervisor.host_entries.has_project_links, true) {
        return;
    }
    let project = supervisor.network.as_ref().and_then(|network| network.config().project_directory.as_ref());
    let Some(copy) = project.filter(|project| project.starts_with(FOLDER_OF_NODES)) else { return };
    for link in host_links_in(&supervisor.path_on_host(copy, LastLink::Follow)) {
        if let Some(original) = supervisor.host_entry_at(&link).and_then(|entry| entry.on_host.canonicalize().ok()) {
            supervisor.host_entries.inspected.insert(original, link);
        }
    }
}

fn is_own_file(supervisor: &Supervisor, file: &Metadata) -> bool {
    let inode = HostInode::of(file);
    supervisor.inodes.was_created(inode) && !supervisor.host_entries.replacements.contains(&inode)
}

/// Returns the link through which the node has inspected a directory above an entry, and the rest of the entry's path.
fn protecting_link(supervisor: &Supervisor, entry: &Path) -> Option<(PathBuf, PathBuf)> {
    if supervisor.host_entries.inspected.is_empty() {
        return None;
    }
    let entry = in_real_directory(entry)?;
    // The run's own directory may be inside a linked one, such as `target`.
    if entry.starts_with(supervisor.path_on_host(FOLDER_OF_NODES.as_ref(), LastLink::Follow)) {
        return None;
    }
    let is_own = is_own_file(supervisor, &entry.symlink_metadata().ok()?);
    let mut found = None;
    for (link, below) in supervisor.host_entries.inspected_above(&entry) {
        if below.as_os_str().is_empty() {
            continue;
        }
        // Nodes may share a directory of the host, and must then be able to remove their own files from it.
        if supervisor.host_entries.is_unfolded(link) || !is_own && supervisor.host_entry_at(link).is_some() {
            found = Some((link.clone(), below.to_owned()));
        }
    }
    found
}

/// Unfolds the links on the way from `link` to its descendant `below`. Returns the private path of that.
fn unfold_down_to(supervisor: &mut Supervisor, link: PathBuf, below: &Path) -> Result<PathBuf, Errno> {
    let mut private = link;
    for name in below {
        match supervisor.host_entry_at(&private) {
            Some(original) => unfold(supervisor, &private, &original).map_err(errno_of)?,
            None if supervisor.host_entries.is_unfolded(&private) => {}
            None => return Err(Errno::NOENT),
        }
        private.push(name);
    }
    Ok(private)
}

/// Removes an entry of a private directory. For a link to the host, it fails as it would for the original.
fn remove_private(supervisor: &mut Supervisor, path: &Path, wants_directory: bool) -> Result<(), Errno> {
    let entry = path.symlink_metadata().map_err(errno_of)?;
    let original = supervisor.host_entry_at(path);
    let is_directory = original.as_ref().map_or(&entry, |original| &original.metadata).is_dir();
    let has_entries = |it: HostEntry| fs::read_dir(it.on_host).is_ok_and(|mut entries| entries.next().is_some());
    match (is_directory, wants_directory) {
        (true, false) => return Err(Errno::ISDIR),
        (false, true) => return Err(Errno::NOTDIR),
        (true, true) if original.is_some_and(has_entries) => return Err(Errno::NOTEMPTY),
        _ => {}
    }
    let change = supervisor.begin_name_change(FileChange::Remove(path))?;
    let removed = if entry.is_dir() { fs::remove_dir(path) } else { fs::remove_file(path) };
    removed.map_err(errno_of)?;
    supervisor.finish_change(change);
    supervisor.host_entries.unfolded.remove(&HostInode::of(&entry));
    supervisor.note_unlinked(&entry);
    Ok(())
}

/// Returns the links at or below a path that stand for entries of the host.
fn host_links_in(root: &Path) -> Vec<PathBuf> {
    let Ok(file) = root.symlink_metadata() else { return Vec::new() };
    let mut links = Vec::new();
    let mut unvisited = vec![(root.to_owned(), file.file_type())];
    while let Some((path, kind)) = unvisited.pop() {
        if kind.is_dir() {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            unvisited.extend(entries.filter_map(|entry| Some((entry.path(), entry.file_type().ok()?))));
        } else if kind.is_symlink() && host_link_target(&path).is_some() {
            links.push(path);
        }
    }
    links
}
