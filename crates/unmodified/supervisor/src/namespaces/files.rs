//! Gives the kernel the host's paths, and the program those of the node.

use std::fs;
use std::os::unix::ffi::OsStringExt as _;
use std::path::Path;

use nix::libc;
use rustix::io::Errno;
use splitbrain_container::EmulatedMounts;

use crate::abi::{Address, Iovec};
use crate::action::Handled;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::arch;
use crate::arguments::Syscall;
use crate::descriptors::fd_link;
use crate::ids::Fd;
use crate::machine::mounts::{Mount, PRIVATE};
use crate::machine::path_walk::{LastLink, ResolvedPath};
use crate::namespaces::path_map::PathMap;
use crate::namespaces::staging::KernelCall;
use crate::namespaces::state::{EmulatedNamespaces, PathArgument, PathRedirection};
use crate::own_files::state::PathUse;
use crate::state::Supervisor;

/// Begins to emulate the namespaces.
pub fn emulate_mounts(supervisor: &mut Supervisor, mounts: &EmulatedMounts) {
    supervisor.namespaces = Some(EmulatedNamespaces::new(mounts));
    supervisor.redirection = Some(PathRedirection { paths: PathMap::new(&mounts.table), ..PathRedirection::default() });
    for (root, mount) in mounts.private.iter().zip(PRIVATE) {
        if let Some(root) = root {
            assign_to_mount(supervisor, root, mount);
        }
    }
}

/// Notes which existing files are in the directory behind an emulated mount.
pub fn assign_to_mount(supervisor: &mut Supervisor, root: &Path, mount: &'static Mount) {
    let mut unvisited = vec![root.to_owned()];
    while let Some(path) = unvisited.pop() {
        let Ok(file) = path.symlink_metadata() else { continue };
        if !mount.is_persistent() {
            supervisor.inodes.forget(&file);
        }
        supervisor.inodes.assign_to_mount(&file, mount);
        if file.is_dir() {
            unvisited.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path()));
        }
    }
}

/// Replaces the paths among the arguments of a syscall.
pub fn redirect(supervisor: &mut Supervisor, call: &mut KernelCall, paths: &[PathArgument]) -> Result<(), Errno> {
    check_mount_points(&supervisor.redirection().paths, call.registers.number(), paths)?;
    for PathArgument { index, resolved, .. } in paths {
        if call.registers.number() == libc::SYS_chdir {
            let pid = supervisor.tasks[call.tid].pid;
            let directory = resolved.in_node.clone();
            call.at_exit(move |supervisor, result| {
                if result == 0 {
                    supervisor.note_entered_directory(pid, &directory);
                }
            });
        }
        if resolved.is_redirected {
            let address = call.stage_string(supervisor, resolved.host_bytes())?;
            call.set_arg(*index, address);
        }
    }
    Ok(())
}

/// Refuses to link or rename across mounts, and to remove or rename a mount point.
fn check_mount_points(map: &PathMap, number: i64, paths: &[PathArgument]) -> Result<(), Errno> {
    let is_link = [arch::SYS_link, libc::SYS_linkat].contains(&number);
    let is_rename = [arch::SYS_rename, libc::SYS_renameat, libc::SYS_renameat2].contains(&number);
    if let [old, new] = paths
        && crosses_mounts(map, &old.resolved, &new.resolved, is_link)
    {
        return Err(Errno::XDEV);
    }
    let removes = [arch::SYS_rmdir, arch::SYS_unlink, libc::SYS_unlinkat].contains(&number);
    let is_busy = |path: &Path| map.has_mount_point_in(path) && (is_rename || removes && map.source_at(path).is_some());
    if (is_rename || removes) && paths.iter().any(|path| is_busy(&path.resolved.in_node)) {
        Err(Errno::BUSY)
    } else {
        Ok(())
    }
}

/// Returns whether a `link` or a `rename` has to fail with `EXDEV`. The kernel reports the errors of its lookups first.
fn crosses_mounts(map: &PathMap, old: &ResolvedPath, new: &ResolvedPath, is_link: bool) -> bool {
    let from = if is_link { Some(old.in_node.as_path()) } else { old.in_node.parent() };
    let is_one_mount = from.zip(new.in_node.parent()).is_none_or(|(from, to)| map.is_one_file_system(from, to));
    // The mount of an open file, as in `/proc/self/fd/3`, is unknown.
    if is_one_mount || old.is_of_kernel {
        return false;
    }
    let exists = |path: &ResolvedPath| path.on_host.symlink_metadata().is_ok();
    if is_link && (!exists(old) || exists(new) || new.host_bytes().ends_with(b"/")) {
        return false;
    }
    [old, new].iter().all(|path| path.on_host.parent().is_some_and(Path::is_dir))
}

pub fn getcwd(supervisor: &mut Supervisor, call: &mut KernelCall, buffer: Iovec) -> Result<(), Errno> {
    let Some(directory) = supervisor.resolve_mounts(call.tid, b".", LastLink::Keep) else { return Ok(()) };
    if fs::read_link(fd_link(call.tid, Fd::CWD)).is_ok_and(|real| real == directory.in_node) {
        return Ok(());
    }
    if !directory.on_host.exists() {
        return Err(Errno::NOENT);
    }
    let path = [directory.in_node.into_os_string().into_vec(), vec![0]].concat();
    if path.len() as u64 > buffer.iov_len {
        return Err(Errno::RANGE);
    }
    supervisor.memory(call.tid).write_bytes(buffer.iov_base, &path)?;
    call.skip(path.len() as i64);
    Ok(())
}

pub fn inotify_add_watch(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, path: Address, mask: u32) -> Handled {
    let tid = call.tid;
    let last_link = if mask & libc::IN_DONT_FOLLOW == 0 { LastLink::Follow } else { LastLink::Keep };
    let given = supervisor.memory(tid).read_string(path, libc::PATH_MAX as usize)?;
    if !supervisor.has_emulated_mounts(tid) {
        return Ok(PassThrough);
    }
    match supervisor.resolve_for(PathUse::Pin, tid, Fd::CWD, &given, last_link)?.filter(|path| path.is_redirected) {
        Some(path) if path.host_bytes().len() >= libc::PATH_MAX as usize => Err(Errno::NAMETOOLONG),
        Some(path) => {
            let args = [fd.to_arg(), supervisor.scratch_string(tid, path.host_bytes()), mask.into()];
            Ok(Return(supervisor.inject(tid)?.syscall(call.number(), &args)?.cast_signed()))
        }
        None => Ok(PassThrough),
    }
}
