//! Gives a program without a supervisor its [own files](crate::own_files), with mounts.
//!
//! Each own tree becomes an overlay, and all other mounts of the host become read-only. The kernel refuses an overlay
//! to an ordinary user if the tree contains mounts, or before Linux 5.11. The tree then becomes a [`Mirror`].

use std::ffi::CString;
use std::fs::{self, File, Permissions};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::{env, io};

use rustix::fs::{CWD, FileType, Mode, OFlags, mknodat};
use rustix::mount::{MountFlags, OpenTreeFlags, UnmountFlags, mount, unmount};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_os::fixed_modes;
use splitbrain_sys::make_mounts_read_only;

use crate::linux::mounts::{attach, copy_mount, fd_path, mount_storage};
use crate::mirror::{Mirror, ProjectCopies};
use crate::own_files::{OwnFiles, OwnTree, TreeKind};

/// The mirror of a tree without an overlay, within the storage of that tree.
const MIRROR: &str = "mirror";

/// The mounts of a node that are not attached yet, each with its path.
pub(super) struct OwnMounts {
    mounts: Vec<(PathBuf, OwnedFd)>,
    working_directory: io::Result<PathBuf>,
    storage: OwnedFd,
}

impl OwnMounts {
    /// Creates the mounts, and makes the host's read-only. `kept` is the storage of the node's last start.
    pub fn prepare(files: &OwnFiles, kept: Option<OwnedFd>) -> io::Result<Self> {
        let working_directory = env::current_dir();
        fixed_modes::create_dir_all(&files.storage)?;
        // An overlay cannot keep its changes within its own tree, so these need another file system.
        let storage = mount_storage(&files.storage, kept)?;
        let mut mounts = Vec::new();
        for tree in &files.trees {
            mounts.push((tree.path.to_path_buf(), view_of(files, tree)?));
        }
        // A program that walks a directory with the run's files in it would find its trees again in the storage. Only
        // the links of a mirror need that path.
        if !files.trees.iter().any(|tree| files.storage_of(tree).join(MIRROR).exists()) {
            unmount(&*files.storage, UnmountFlags::DETACH)?;
        }
        for path in files.shared.iter().chain([&files.nodes]).map(|path| &**path).chain([Path::new("/proc")]) {
            mounts.push((path.to_owned(), copy_mount(path, OpenTreeFlags::AT_RECURSIVE)?));
        }
        mounts.sort_by(|(one, _), (other, _)| one.cmp(other));
        if !files.shared.iter().any(|shared| shared.parent().is_none()) {
            protect(Path::new("/"))?;
        }
        Ok(Self { mounts, working_directory, storage })
    }

    /// Attaches the mounts. Returns the storage, which can be mounted again at the next start.
    pub fn attach(self) -> io::Result<OwnedFd> {
        // A mount over the root directory would have no effect.
        for (point, mount) in self.mounts.iter().filter(|(point, _)| point.parent().is_some()) {
            // It is missing below the node's private `/run`, or if the node has removed it.
            if !point.exists() {
                fixed_modes::create_dir_all(point)?;
            }
            attach(mount, point)?;
        }
        // The working directory is still the one below the new mounts. One that cannot be entered was of no use before.
        let _ = self.working_directory.and_then(env::set_current_dir);
        Ok(self.storage)
    }
}

/// Returns a mount with the node's view of a tree.
fn view_of(files: &OwnFiles, tree: &OwnTree) -> io::Result<OwnedFd> {
    let storage = files.storage_of(tree);
    if tree.kind == TreeKind::Memory {
        remove_tree(&storage)?;
    }
    let [upper, work, view, host, mirror] = ["upper", "work", "view", "host", MIRROR].map(|name| storage.join(name));
    if !upper.exists() {
        for directory in [&upper, &work, &view, &host] {
            fixed_modes::create_dir_all(directory)?;
        }
        copy_attributes(&tree.path, &upper)?;
        hide_entries(tree, &upper);
    }
    if !mirror.exists() && mount_overlay(&tree.path, &upper, &work, &view).is_ok() {
        let overlay = copy_mount(&view, OpenTreeFlags::empty())?;
        unmount(&view, UnmountFlags::DETACH)?;
        return Ok(overlay);
    }
    attach(&copy_mount(&tree.path, OpenTreeFlags::AT_RECURSIVE)?, &host)?;
    protect(&host)?;
    // Other mounts need their parents to be real directories.
    let points = files.roots().chain([&files.nodes]).filter(|point| **point != tree.path);
    let inner: Vec<_> = points.filter_map(|point| point.strip_prefix(&tree.path).ok()?.parent()).collect();
    let project = (tree.path == files.project).then_some(Path::new(""));
    Mirror { original: &host, kind: tree.kind, inner: &inner, project, copies: ProjectCopies::SmallFiles }
        .create(&mirror)?;
    for point in files.roots().chain([&files.nodes]) {
        let entry = mirror.join(point.strip_prefix(&tree.path).unwrap_or(Path::new("")));
        if entry.is_symlink() && entry.is_dir() {
            fs::remove_file(entry)?;
        }
    }
    copy_attributes(&tree.path, &mirror)?;
    copy_mount(&mirror, OpenTreeFlags::empty())
}

fn mount_overlay(lower: &Path, upper: &Path, work: &Path, point: &Path) -> io::Result<()> {
    // The real paths may have commas and colons.
    let open = |path| rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty()).map(File::from);
    let layers = [open(lower)?, open(upper)?, open(work)?];
    let [lower, upper, work] = layers.each_ref().map(fd_path);
    let options = CString::new(format!("lowerdir={lower},upperdir={upper},workdir={work},userxattr,index=off"))?;
    Ok(mount("overlay", point, "overlay", MountFlags::NOSUID | MountFlags::NODEV, &*options)?)
}

fn copy_attributes(original: &Path, directory: &Path) -> io::Result<()> {
    let original = original.metadata()?;
    // Only root can keep another owner.
    let _ = chown(directory, Some(original.uid()), Some(original.gid()));
    fs::set_permissions(directory, Permissions::from_mode(original.mode() | 0o700))
}

/// Covers the entries that a node does not see with the whiteouts of an overlay.
fn hide_entries(tree: &OwnTree, upper: &Path) {
    if tree.kind == TreeKind::User {
        return;
    }
    for entry in fs::read_dir(&tree.path).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| tree.kind.hides(&entry.path(), kind)) {
            // A kernel that refuses this refuses the overlay too.
            let _ = mknodat(CWD, upper.join(entry.file_name()), FileType::CharacterDevice, Mode::empty(), 0);
        }
    }
}

/// Makes the mounts at a path read-only, unless the kernel is too old for that.
fn protect(path: &Path) -> io::Result<()> {
    match make_mounts_read_only(path) {
        Err(error) if error.kind() == io::ErrorKind::Unsupported => Ok(()),
        result => result,
    }
}
