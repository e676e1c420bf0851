//! Mounts the [private directories](crate::private_folders) of a node.

use std::ffi::CStr;
use std::fs::{DirEntry, File};
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_OMIT, utimensat};
use rustix::mount::{
    MountFlags, MoveMountFlags, OpenTreeFlags, UnmountFlags, mount, mount_bind, move_mount, open_tree, unmount,
};
use rustix::process::pivot_root;

use crate::config::RawPath;
use crate::node_user::{HOME_FOLDER, NodeUser};
use crate::private_folders::{
    FOLDER_OF_NODES, HOME_IN_TMP, LinkStyle, MACHINE, MACHINE_ALIAS, PROJECT_FOLDER, RunSkeleton, host_directory_of,
    is_linked_in_memory, is_linked_in_tmp, link_host_entries, shared_entries,
};

/// The devices of a sandbox and of an image.
pub(super) const DEVICES: [&str; 5] = ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"];
const DEVICE_LINKS: [(&str, &str); 4] =
    [("fd", "/proc/self/fd"), ("stdin", "fd/0"), ("stdout", "fd/1"), ("stderr", "fd/2")];

/// Mounts private directories in this mount namespace. `kept` is the `/tmp` of the node's last start. Returns the
/// private directories, of which the first can be mounted again at the next start.
pub(super) fn mount_private_folders(
    kept: Option<OwnedFd>,
    shared: &[RawPath],
    nodes: Option<&RawPath>,
    user: Option<NodeUser<'_>>,
    style: LinkStyle,
) -> io::Result<[OwnedFd; 3]> {
    let here = env::current_dir();
    let nodes = nodes.map(|nodes| copy_mount(nodes, OpenTreeFlags::AT_RECURSIVE)).transpose()?;
    // A working directory that this user cannot enter has no second path.
    let project = if nodes.is_some() { copy_mount(Path::new("."), OpenTreeFlags::AT_RECURSIVE).ok() } else { None };
    let [temporary, memory] = ["/tmp", "/dev/shm"].map(CoveredFolder::new);
    let (temporary, memory) = (temporary?, memory?);
    let run = fs::canonicalize("/run")?;
    let skeleton = RunSkeleton::read(&run);
    mount_in_memory(&run, c"mode=755")?;
    skeleton.create_in(&run, user.is_none())?;
    let is_first_start = kept.is_none();
    match kept {
        Some(kept) => attach(&kept, &temporary.path)?,
        None => mount_in_memory(&temporary.path, c"mode=1777")?,
    }
    let kept = copy_mount(&temporary.path, OpenTreeFlags::empty())?;
    if user.is_some() {
        let home = temporary.path.join(HOME_IN_TMP);
        fs::create_dir_all(&home)?;
        fs::create_dir_all(HOME_FOLDER)?;
        attach(&copy_mount(&home, OpenTreeFlags::empty())?, Path::new(HOME_FOLDER))?;
    }
    mount_in_memory(&memory.path, c"mode=1777")?;
    let directories = [kept, File::open(&memory.path)?.into(), File::open("/run")?.into()];
    if matches!(style, LinkStyle::Relative) {
        create_alias()?;
    }
    // A link that the program has removed since its first start stays removed.
    temporary.uncover(shared, style, |entry| is_first_start && is_linked_in_tmp(entry))?;
    memory.uncover(shared, style, is_linked_in_memory)?;
    if let Some(nodes) = nodes {
        fs::create_dir_all(FOLDER_OF_NODES)?;
        attach(&nodes, Path::new(FOLDER_OF_NODES))?;
    }
    if let Some(project) = project {
        fs::create_dir_all(PROJECT_FOLDER)?;
        attach(&project, Path::new(PROJECT_FOLDER))?;
    }
    // The working directory still refers to the directory below the new mounts. Enter it again by its path, so that
    // relative paths lead to what is mounted now. A directory that cannot be entered was no working directory before.
    let _ = here.and_then(env::set_current_dir);
    Ok(directories)
}

/// Creates [`MACHINE_ALIAS`] with the access time 0, so that [its first use shows](crate::missing_protection).
fn create_alias() -> io::Result<()> {
    fs::create_dir_all(MACHINE)?;
    symlink(".", MACHINE_ALIAS)?;
    let last_access = Timespec { tv_sec: 0, tv_nsec: 0 };
    let last_modification = Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT };
    Ok(utimensat(CWD, MACHINE_ALIAS, &Timestamps { last_access, last_modification }, AtFlags::SYMLINK_NOFOLLOW)?)
}

/// A directory of the host over which a private one is mounted.
struct CoveredFolder {
    /// Its path without symbolic links.
    path: PathBuf,
    /// The directory with everything that is mounted below it.
    machine: OwnedFd,
}

impl CoveredFolder {
    fn new(path: &str) -> io::Result<Self> {
        let path = fs::canonicalize(path)?;
        let machine = copy_mount(&path, OpenTreeFlags::AT_RECURSIVE)?;
        Ok(Self { path, machine })
    }

    /// Mounts the entries with shared directories at their own places, and links the others that `is_linked` chooses.
    fn uncover(&self, shared: &[RawPath], style: LinkStyle, is_linked: impl Fn(&DirEntry) -> bool) -> io::Result<()> {
        let Some(names) = shared_entries(&self.path, shared) else { return attach(&self.machine, &self.path) };
        let machine = host_directory_of(&self.path);
        fs::create_dir_all(&machine)?;
        attach(&self.machine, &machine)?;
        for name in names {
            let place = self.path.join(name);
            // Another program of this server may have had a link there.
            if place.is_symlink() {
                fs::remove_file(&place)?;
            }
            fs::create_dir_all(&place)?;
            attach(&copy_mount(&machine.join(name), OpenTreeFlags::AT_RECURSIVE)?, &place)?;
        }
        link_host_entries(&self.path, &machine, &self.path, style, is_linked)
    }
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
