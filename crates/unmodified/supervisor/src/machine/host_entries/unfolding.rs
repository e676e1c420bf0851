//! Replaces the link to a directory of the host with a private tree, whose files are copied when a node changes them.
//!
//! The whole tree becomes private at once. If some later changes still reached the host, the original could get into a
//! state that no program has produced, such as a git branch whose commit is missing.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};

use splitbrain_disk::HostInode;

use crate::machine::host_entries::state::HostEntry;
use crate::machine::path_walk::{LastLink, MAX_SYMLINKS};
use crate::state::Supervisor;

/// Precedes the file name in the target of a link in an unfolded tree. So a node recognizes it even after a restart.
const COPY_ON_WRITE: &str = "/././";

/// Unfolds a link to a directory, and all directories below it.
pub(super) fn unfold(supervisor: &mut Supervisor, link: &Path, original: &HostEntry) -> io::Result<()> {
    let mut pending = unfold_directory(supervisor, link, original)?;
    while let Some(link) = pending.pop() {
        let Some(original) = supervisor.host_entry_at(&link) else { continue };
        // The run's own directory may lie inside the original, and with it the tree that is being built.
        if supervisor.host_entries.is_unfolded(&original.on_host) {
            continue;
        }
        // A directory that cannot be listed stays a link.
        if fs::read_dir(&original.on_host).is_ok() {
            pending.extend(unfold_directory(supervisor, &link, &original)?);
        }
    }
    Ok(())
}

/// Replaces a link with a directory of links. Returns those that lead to directories.
fn unfold_directory(supervisor: &mut Supervisor, link: &Path, original: &HostEntry) -> io::Result<Vec<PathBuf>> {
    let mut entries = fs::read_dir(&original.on_host)?.collect::<io::Result<Vec<_>>>()?;
    // The host's order must not decide the inode numbers that the node sees.
    entries.sort_by_cached_key(fs::DirEntry::file_name);
    fs::remove_file(link)?;
    fs::create_dir(link)?;
    let mut subdirectories = Vec::new();
    for entry in entries {
        let name = entry.file_name();
        let private = link.join(&name);
        let kind = entry.file_type()?;
        if kind.is_symlink() {
            // A relative link must lead to the private tree too.
            symlink(fs::read_link(entry.path())?, &private)?;
        } else {
            let mut target = original.in_node.clone().into_os_string();
            target.push(if kind.is_file() { COPY_ON_WRITE } else { "/" });
            target.push(name);
            symlink(target, &private)?;
        }
        // The disk may know the inode as that of a deleted file.
        supervisor.note_unnamed_file(&private.symlink_metadata()?);
        if kind.is_dir() {
            subdirectories.push(private);
        }
    }
    fs::set_permissions(link, Permissions::from_mode(original.metadata.mode() | 0o700))?;
    let inode = adopt(supervisor, link, original)?;
    supervisor.host_entries.unfolded.insert(inode);
    Ok(subdirectories)
}

/// If a path leads to a file of the host through an unfolded tree, replaces the link there with a copy of the file.
/// Returns whether it has done so.
pub fn copy_on_write(supervisor: &mut Supervisor, path: &Path, last_link: LastLink) -> io::Result<bool> {
    let Some(link) = find_marked_link(path, last_link) else { return Ok(false) };
    let Some(original) = supervisor.host_entry_at(&link) else { return Ok(false) };
    let mut source = File::open(&original.on_host)?;
    fs::remove_file(&link)?;
    let mut copy = File::create_new(&link)?;
    io::copy(&mut source, &mut copy)?;
    copy.set_permissions(original.metadata.permissions())?;
    adopt(supervisor, &link, &original)?;
    Ok(true)
}

/// Returns the link with the mark [`COPY_ON_WRITE`] that is at a path, or to which other links lead from there.
fn find_marked_link(path: &Path, last_link: LastLink) -> Option<PathBuf> {
    let mut link = path.to_owned();
    for _ in 0..MAX_SYMLINKS {
        // This fails for anything but a link.
        let target = fs::read_link(&link).ok()?;
        let directory = target.as_os_str().as_bytes().strip_suffix(target.file_name()?.as_bytes())?;
        if directory.ends_with(COPY_ON_WRITE.as_bytes()) {
            return Some(link);
        }
        if last_link != LastLink::Follow {
            return None;
        }
        link = link.parent()?.join(target);
    }
    None
}

/// Makes a new file or directory, which has taken the place of a link, one of the node's own.
fn adopt(supervisor: &mut Supervisor, path: &Path, original: &HostEntry) -> io::Result<HostInode> {
    // Only root can keep another owner.
    let _ = chown(path, Some(original.metadata.uid()), Some(original.metadata.gid()));
    let file = path.symlink_metadata()?;
    let parent = path.parent().map(Path::metadata).transpose()?;
    supervisor.note_unnamed_file(&file);
    supervisor.note_created(HostInode::of(&file));
    supervisor.inodes.inherit_mount(&file, parent.as_ref());
    Ok(HostInode::of(&file))
}
