//! Mounts the [private `/run`](crate::private_folders) of a node, and has the parts from which other mounts are made.

use std::ffi::CStr;
use std::fs::File;
use std::os::fd::{AsFd as _, AsRawFd as _, OwnedFd};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::{env, fs, io};

use rustix::fs::CWD;
use rustix::mount::{
    MountFlags, MoveMountFlags, OpenTreeFlags, UnmountFlags, mount, mount_bind, move_mount, open_tree, unmount,
};
use rustix::process::pivot_root;
use splitbrain_os::fixed_modes;

use crate::node_namespaces::NodeNamespaces;
use crate::private_folders::{FOLDER_OF_NODES, RunSkeleton, STORAGE_FOLDER, create_fixed_paths};

/// The devices of a sandbox and of an image.
pub(super) const DEVICES: [&str; 5] = ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"];
const DEVICE_LINKS: [(&str, &str); 4] =
    [("fd", "/proc/self/fd"), ("stdin", "fd/0"), ("stdout", "fd/1"), ("stderr", "fd/2")];

/// Mounts the directories of a supervised node. `kept` is the storage of its last start. Returns the storage.
pub(super) fn mount_for_supervisor(node: &NodeNamespaces, kept: Option<OwnedFd>) -> io::Result<OwnedFd> {
    let here = env::current_dir();
    let run = fs::canonicalize("/run")?;
    let mut mounts = Vec::new();
    if let Some(nodes) = &node.nodes {
        mounts.push((Path::new(FOLDER_OF_NODES), copy_mount(nodes, OpenTreeFlags::AT_RECURSIVE)?));
    }
    for root in node.roots_below(&run) {
        mounts.push((root, copy_mount(root, OpenTreeFlags::AT_RECURSIVE)?));
    }
    mount_private_run(node.user.is_none())?;
    create_fixed_paths(&run)?;
    for (point, mount) in mounts {
        fixed_modes::create_dir_all(point)?;
        attach(&mount, point)?;
    }
    // The working directory may be below the new mounts. One that cannot be entered was of no use before.
    let _ = here.and_then(env::set_current_dir);
    mount_storage(Path::new(STORAGE_FOLDER), kept)
}

/// Covers the host's `/run` with an empty copy of its directories.
pub(super) fn mount_private_run(keeps_owners: bool) -> io::Result<()> {
    let run = fs::canonicalize("/run")?;
    let skeleton = RunSkeleton::read(&run);
    mount_in_memory(&run, c"mode=755")?;
    skeleton.create_in(&run, keeps_owners)
}

/// Mounts the storage of a node's last start, or a new one. Returns it in the form that the next start needs.
pub(super) fn mount_storage(point: &Path, kept: Option<OwnedFd>) -> io::Result<OwnedFd> {
    match kept {
        Some(kept) => attach(&kept, point)?,
        None => mount_in_memory(point, c"mode=755")?,
    }
    copy_mount(point, OpenTreeFlags::empty())
}

/// Returns a path to an open file that has no unusual characters.
pub(super) fn fd_path(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}

pub(super) fn mount_in_memory(folder: &Path, options: &CStr) -> io::Result<()> {
    Ok(mount("tmpfs", folder, "tmpfs", MountFlags::NOSUID | MountFlags::NODEV, options)?)
}

/// Returns a copy of the mount at `folder`, which is not attached to any path yet.
pub(super) fn copy_mount(folder: &Path, flags: OpenTreeFlags) -> io::Result<OwnedFd> {
    let flags = flags | OpenTreeFlags::OPEN_TREE_CLONE | OpenTreeFlags::OPEN_TREE_CLOEXEC;
    Ok(open_tree(CWD, folder, flags)?)
}

pub(super) fn attach(mount: &OwnedFd, folder: &Path) -> io::Result<()> {
    Ok(move_mount(mount.as_fd(), "", CWD, folder, MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH)?)
}

/// Puts the [`DEVICES`] and the links to the standard streams into an empty directory.
pub(super) fn mount_devices(dev: &Path) -> io::Result<()> {
    for device in DEVICES {
        let point = dev.join(device.trim_start_matches("/dev/"));
        File::create(&point)?;
        mount_bind(device, point)?;
    }
    for (name, target) in DEVICE_LINKS {
        symlink(target, dev.join(name))?;
    }
    Ok(())
}

/// Makes a mount point the root of this mount namespace, and drops all other mounts.
pub(super) fn change_root(root: &Path) -> io::Result<()> {
    env::set_current_dir(root)?;
    // This mounts the old root over the new one, from where it is removed.
    pivot_root(".", ".")?;
    Ok(unmount(".", UnmountFlags::DETACH)?)
}
