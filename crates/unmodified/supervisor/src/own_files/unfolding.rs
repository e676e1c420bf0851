//! Replaces a marked link with the node's own file: a directory of further links, or a copy.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown};
use std::path::{Path, PathBuf};

use splitbrain_container::{TreeKind, link_entries, link_entries_of_copy, original_of_link};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_os::fixed_modes;
use splitbrain_os::tree_copy::{copy_tree, unchanged};

use crate::machine::mounts::{SHARED_MEMORY, TMP};
use crate::namespaces::path_map::MountRole;
use crate::own_files::path_uses::is_copyable;
use crate::state::Supervisor;

/// The name of a copy until it is complete. No thread of the node runs meanwhile.
const INCOMPLETE: &str = ".splitbrain-incomplete";
/// What the owner of a directory needs to change its entries.
const WRITE_AND_SEARCH: u32 = 0o300;

/// How much of a regular file its copy gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CopiedContent {
    All,
    /// The file is about to be emptied.
    Nothing,
}

/// An entry of the node that is still the host's.
struct FoldedEntry<'a> {
    in_node: &'a Path,
    own: PathBuf,
    original: PathBuf,
    kind: TreeKind,
}

/// Gives the node its own file at a path, and its own directories above that.
pub(super) fn make_own(supervisor: &mut Supervisor, in_node: &Path, content: CopiedContent) -> io::Result<()> {
    let Some((point, _)) = supervisor.redirection().paths.mount_of(in_node) else { return Ok(()) };
    let path: Vec<_> = in_node.ancestors().take_while(|ancestor| ancestor.starts_with(point)).collect();
    for in_node in path.into_iter().rev() {
        if let Some(entry) = folded_entry(supervisor, in_node) {
            replace(supervisor, &entry, content)?;
        }
    }
    Ok(())
}

/// Gives the node its own copy of everything in a directory, apart from other mounts.
pub(super) fn copy_all_below(supervisor: &mut Supervisor, directory: &Path) -> io::Result<()> {
    let mut unvisited = vec![directory.to_owned()];
    while let Some(in_node) = unvisited.pop() {
        make_own(supervisor, &in_node, CopiedContent::All)?;
        let paths = &supervisor.redirection().paths;
        let is_shared = paths.mount_of(&in_node).is_some_and(|(_, mount)| mount.role == MountRole::Shared);
        let Some(own) = paths.own_path(&in_node).filter(|own| !is_shared && !own.is_symlink()) else { continue };
        let mut entries: Vec<_> =
            fs::read_dir(own).into_iter().flatten().flatten().map(|it| in_node.join(it.file_name())).collect();
        // The host's entries in `/tmp` are not listed, and so not part of it.
        let is_listed = |entry: &Path| {
            !paths.is_temporary_directory(&in_node) || paths.own_path(entry) == Some(paths.on_host(entry))
        };
        entries.retain(|entry| paths.source_at(entry).is_none() && is_listed(entry));
        // The host's order must not decide the inode numbers that the node sees.
        entries.sort();
        unvisited.append(&mut entries);
    }
    Ok(())
}

/// Frees the name of a file that the host has removed since its directory was unfolded.
pub(super) fn remove_dangling_link(own: &Path) {
    if original_of_link(own).is_some_and(|original| original.symlink_metadata().is_err()) {
        // If this fails, so does the syscall.
        let _ = fs::remove_file(own);
    }
}

fn folded_entry<'a>(supervisor: &Supervisor, in_node: &'a Path) -> Option<FoldedEntry<'a>> {
    let paths = &supervisor.redirection().paths;
    let own = paths.own_path(in_node)?;
    match paths.mount_of(in_node)? {
        (point, mount) if point == in_node => match mount.role {
            MountRole::Tree { kind, .. } if mount.source != own => {
                Some(FoldedEntry { in_node, own, original: mount.source.clone(), kind })
            }
            _ => None,
        },
        _ => Some(FoldedEntry { in_node, original: original_of_link(&own)?, own, kind: TreeKind::User }),
    }
}

/// Puts the node's own file in the place of the original. After an error the node still sees the original.
fn replace(supervisor: &mut Supervisor, entry: &FoldedEntry<'_>, content: CopiedContent) -> io::Result<()> {
    let file = entry.original.symlink_metadata()?;
    if !is_copyable(&file) {
        return Ok(());
    }
    let directory = entry.own.parent().expect("the storage is not the root directory");
    fixed_modes::create_dir_all(directory)?;
    let has_own_path = supervisor.redirection().paths.in_node(&entry.original) == entry.in_node;
    let new = directory.join(INCOMPLETE);
    while_writable(directory, || {
        let created = create_counterpart(supervisor, entry, &file, &new, content).and_then(|()| {
            remove_tree(&entry.own)?;
            fs::rename(&new, &entry.own)
        });
        created.or_else(|error| remove_tree(&new).and(Err(error)))
    })?;
    if file.is_dir() {
        supervisor.redirection_mut().paths.note_unfolded(entry.in_node, has_own_path.then_some(&entry.original));
    }
    adopt(supervisor, entry, &file)
}

fn create_counterpart(
    supervisor: &Supervisor,
    entry: &FoldedEntry<'_>,
    file: &Metadata,
    new: &Path,
    content: CopiedContent,
) -> io::Result<()> {
    if file.is_dir() {
        fs::create_dir(new)?;
        let files = &supervisor.own_files.as_ref().expect("only own files are unfolded").config;
        if supervisor.data_directory.as_ref().is_some_and(|data| entry.own.starts_with(data)) {
            link_entries_of_copy(files, &entry.original, new)?;
        } else {
            link_entries(&entry.original, new, entry.kind)?;
        }
    } else if file.is_file() && content == CopiedContent::Nothing {
        File::create_new(new)?;
    } else {
        if file.is_file() {
            // The copy would skip a file that cannot be read, and hide the reason.
            File::open(&entry.original)?;
        }
        copy_tree(&entry.original, new, unchanged)?;
    }
    // Only root can keep another owner.
    let _ = lchown(new, Some(file.uid()), Some(file.gid()));
    if file.is_symlink() { Ok(()) } else { fs::set_permissions(new, file.permissions()) }
}

/// A file in a read-only directory can still be written, and so must be copied.
fn while_writable(directory: &Path, change: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let mode = directory.metadata()?.mode();
    if mode & WRITE_AND_SEARCH == WRITE_AND_SEARCH {
        return change();
    }
    fs::set_permissions(directory, Permissions::from_mode(mode | WRITE_AND_SEARCH))?;
    let result = change();
    fs::set_permissions(directory, Permissions::from_mode(mode)).and(result)
}

/// Lets the node and its disk take the new file for the original.
fn adopt(supervisor: &mut Supervisor, entry: &FoldedEntry<'_>, original: &Metadata) -> io::Result<()> {
    let copy = entry.own.symlink_metadata()?;
    match entry.kind {
        TreeKind::User => supervisor.note_copied(original, &copy, entry.in_node),
        TreeKind::Tmp => supervisor.inodes.note_mount_point(&copy, &TMP),
        TreeKind::Memory => supervisor.inodes.note_mount_point(&copy, &SHARED_MEMORY),
    }
    // The disk may know the new inodes as those of deleted files.
    supervisor.note_unnamed_file(&copy);
    if copy.is_dir() && supervisor.disk.is_some() {
        for link in fs::read_dir(&entry.own)? {
            supervisor.note_unnamed_file(&link?.metadata()?);
        }
    }
    Ok(())
}
