//! Makes an image the root directory of a node.
//!
//! An overlay takes the node's changes, so the image stays as it is. The master keeps that mount for the node's next
//! start, and with it the device and inode numbers by which supervisors know its files. Of the host, the node sees only
//! the directory of all nodes and a few devices. `/proc` and `/sys` are for the supervisor.

use std::ffi::CString;
use std::fs::File;
use std::os::fd::OwnedFd;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, io};

use nix::sys::statfs::{BTRFS_SUPER_MAGIC, EXT4_SUPER_MAGIC, FsType, statfs};
use rustix::fs::{XattrFlags, setxattr};
use rustix::mount::{MountFlags, OpenTreeFlags, mount, mount_bind, mount_bind_recursive};
use splitbrain_core::run_directory::remove_tree;
use splitbrain_os::fixed_modes;
use splitbrain_os::rooted_path::resolve_in;
use splitbrain_os::tree_copy::{EntryChoice, copy_contents, copy_tree, unchanged};

use crate::linux::host_errors::{refusal, while_trying};
use crate::linux::mounts::{attach, change_root, copy_mount, fd_path, mount_devices, mount_in_memory};
use crate::node_namespaces::ImageMounts;
use crate::private_folders::FOLDER_OF_NODES;

/// `nix` lacks this for musl.
const XFS_SUPER_MAGIC: FsType = FsType(0x5846_5342);
/// The files that every container has. The supervisor provides their content.
const NETWORK_FILES: [&str; 4] = ["hostname", "hosts", "mtab", "resolv.conf"];

/// Changes the root of this mount namespace. `kept` is the root of the node's last start. Returns the new root.
pub(super) fn enter_image(image: &ImageMounts, kept: Option<OwnedFd>, nodes: &Path) -> io::Result<OwnedFd> {
    // This comes first, because the new mounts are below that directory.
    let nodes = copy_mount(nodes, OpenTreeFlags::AT_RECURSIVE)?;
    let root = create_directory(&image.scratch, "root")?;
    if let Some(kept) = kept {
        attach(&kept, &root)?;
    } else {
        mount_overlay(image, &root)?;
        add_files(image, &root)?;
    }
    let kept = copy_mount(&root, OpenTreeFlags::empty())?;
    mount_run(&create_directory(&root, "/run")?)?;
    for volume in &image.volumes {
        let point = create_directory(&root, volume)?;
        // The supervisor knows the files of a volume by their paths, so a crash would spare them elsewhere.
        if point.strip_prefix(&root) != volume.strip_prefix("/") {
            return Err(at_path(volume)(io::Error::other("it is behind a symbolic link that the image does not have")));
        }
        mount_volume(&image.storage_of(volume), &point).map_err(at_path(volume))?;
    }
    for volume in &image.inner_volumes {
        create_directory(&root, volume)?;
    }
    create_directory(&root, &image.working_directory)?;
    // No link of the image may lead into a directory of the host, so all paths are resolved before the first is mounted.
    let [dev, proc, sys, nodes_point] =
        ["/dev", "/proc", "/sys", FOLDER_OF_NODES].map(|path| create_directory(&root, path));
    mount_dev(&dev?).map_err(while_trying("mount /dev"))?;
    mount_bind_recursive("/proc", proc?)?;
    mount_bind_recursive("/sys", sys?)?;
    attach(&nodes, &nodes_point?)?;
    change_root(&root).map_err(while_trying("change the root directory"))?;
    env::set_current_dir("/")?;
    Ok(kept)
}

fn mount_overlay(image: &ImageMounts, root: &Path) -> io::Result<()> {
    let layers = create_directory(&image.scratch, "layers")?;
    // Many file systems cannot hold an upper layer, such as NFS and the root of a container.
    if ![EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC].contains(&statfs(&layers)?.filesystem_type()) {
        mount_in_memory(&layers, c"mode=755")?;
    }
    let has_attributes = |name: &str| setxattr(&layers, name, b"y", XattrFlags::empty()).is_ok();
    let attributes = if has_attributes("user.splitbrain") {
        "userxattr"
    } else if has_attributes("trusted.splitbrain") {
        "redirect_dir=off,metacopy=off"
    } else {
        let reason = "before Linux 6.6, images need a run directory on ext4, XFS or Btrfs; set TMPDIR or --out to one";
        return Err(refusal(reason.to_owned()));
    };
    // The real paths may have commas and colons.
    let lower = File::open(&image.root)?;
    let upper = File::open(create_directory(&layers, "upper")?)?;
    let work = File::open(create_directory(&layers, "work")?)?;
    let [lower, upper, work] = [&lower, &upper, &work].map(fd_path);
    // `xino` gives all files one device. Without `volatile`, unmounting would sync the host's whole file system.
    let options = format!("lowerdir={lower},upperdir={upper},workdir={work},{attributes},index=off,xino=on,volatile");
    mount("overlay", root, "overlay", MountFlags::NOSUID | MountFlags::NODEV, &*CString::new(options)?).map_err(|error| {
        refusal(format!(
            "the kernel refused to mount the image: {error}; images need Linux 5.11 with overlayfs, and a directory \
             that is used as an image must contain neither the run directory nor mounts"
        ))
    })
}

/// Adds what the script and the network need to a new root.
fn add_files(image: &ImageMounts, root: &Path) -> io::Result<()> {
    for (source, path) in &image.copies {
        copy_into(root, source, path).map_err(at_path(path))?;
    }
    let etc = create_directory(root, "/etc")?;
    for path in NETWORK_FILES.map(|name| etc.join(name)) {
        if path.symlink_metadata().is_err() {
            File::create_new(path)?;
        }
    }
    Ok(())
}

/// Replaces what the image has at a path, as a bind mount would hide it.
fn copy_into(root: &Path, source: &Path, path: &Path) -> io::Result<()> {
    let target = resolve_in(root, path)?;
    if target.exists() && target.is_dir() != source.is_dir() {
        return Err(io::Error::other("a file cannot replace a directory, nor a directory a file; name the full path"));
    }
    remove_tree(&target)?;
    fixed_modes::create_dir_all(target.parent().unwrap_or(root))?;
    copy_tree(source, &target, |path, file| match unchanged(path, file)? {
        // Whether the group may write depends on the umask of a checkout.
        EntryChoice::Copy(mode) => Ok(EntryChoice::Copy(mode & 0o755)),
        choice => Ok(choice),
    })?;
    Ok(())
}

/// As in Docker, a new volume starts with the files that it covers.
fn mount_volume(storage: &Path, point: &Path) -> io::Result<()> {
    // Such a link would be resolved on the host. The data directory itself has a path without links.
    if storage.ancestors().any(Path::is_symlink) {
        return Err(io::Error::other("its directory in `{data}` has been replaced by a symbolic link"));
    }
    if !storage.exists() {
        fixed_modes::create_dir_all(storage.parent().unwrap_or(storage))?;
        copy_tree(point, storage, unchanged)?;
    }
    Ok(mount_bind(storage, point)?)
}

/// As on any node, `/run` is in memory, so that lock files do not outlive the program. It starts with the image's files.
fn mount_run(run: &Path) -> io::Result<()> {
    let covered = File::open(run)?;
    mount_in_memory(run, c"mode=755")?;
    copy_contents(fd_path(&covered).as_ref(), run, unchanged)?;
    Ok(())
}

fn mount_dev(dev: &Path) -> io::Result<()> {
    mount_in_memory(dev, c"mode=755")?;
    mount_devices(dev)?;
    mount_in_memory(&create_directory(dev, "shm")?, c"mode=1777")?;
    mount("devpts", create_directory(dev, "pts")?, "devpts", MountFlags::NOSUID, c"ptmxmode=666")?;
    symlink("pts/ptmx", dev.join("ptmx"))
}

fn create_directory(root: &Path, path: impl AsRef<Path>) -> io::Result<PathBuf> {
    let directory = resolve_in(root, path.as_ref()).map_err(at_path(path.as_ref()))?;
    fixed_modes::create_dir_all(&directory).map_err(at_path(path.as_ref()))?;
    Ok(directory)
}

fn at_path(path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("could not create `{}` in the image: {error}", path.display()))
}
