//! Gives the kernel the host's paths, and the program those of the node.

use std::fs;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use rustix::io::Errno;
use splitbrain_container::EmulatedMounts;

use crate::action::Handled;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::descriptors::fd_link;
use crate::ids::{Fd, Pid, Tid};
use crate::machine::mounts::PRIVATE;
use crate::namespaces::path_map::{LastLink, PathMap, ResolvedPath};
use crate::namespaces::staging::KernelCall;
use crate::namespaces::state::{EmulatedNamespaces, PathArgument};
use crate::registers::Registers;
use crate::state::Supervisor;

impl Supervisor {
    /// Begins to emulate the namespaces, and notes which existing files are in the private directories.
    pub fn emulate_mounts(&mut self, mounts: &EmulatedMounts) {
        self.namespaces = Some(EmulatedNamespaces::new(mounts));
        for (root, mount) in mounts.private.iter().zip(PRIVATE) {
            let mut unvisited = vec![root.to_path_buf()];
            while let Some(path) = unvisited.pop() {
                let Ok(file) = path.symlink_metadata() else { continue };
                if mounts.is_first_start || !mount.is_persistent() {
                    self.inodes.forget(&file);
                }
                self.inodes.assign_to_mount(&file, mount);
                if file.is_dir() {
                    unvisited.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path()));
                }
            }
        }
    }

    /// Returns the path by which the node knows a file for which the kernel has reported `path`.
    pub fn path_in_node(&self, path: PathBuf) -> PathBuf {
        match &self.namespaces {
            Some(namespaces) => namespaces.paths.in_node(&path),
            None => path,
        }
    }

    /// Returns the path by which the supervisor reaches a path of the node, which may be relative to the master's
    /// working directory.
    pub fn path_on_host(&self, path: &Path, last_link: LastLink) -> PathBuf {
        self.resolve_for_supervisor(path, last_link).map_or_else(|| path.to_owned(), |path| path.on_host)
    }

    /// Returns the host's path of the directory in which a process is about to start.
    pub fn enter_directory(&mut self, path: &Path) -> PathBuf {
        let Some(resolved) = self.resolve_for_supervisor(path, LastLink::Follow) else { return path.to_owned() };
        self.namespaces_mut().paths.prefer(&resolved.in_node);
        resolved.on_host
    }

    fn resolve_for_supervisor(&self, path: &Path, last_link: LastLink) -> Option<ResolvedPath> {
        let paths = &self.namespaces.as_ref()?.paths;
        let start = paths.in_node(&std::env::current_dir().unwrap_or_default());
        paths.resolve(Tid::leader_of(Pid::this()), start, path.as_os_str().as_bytes(), last_link).ok()
    }

    /// Walks a path of a thread through the emulated mounts. Returns `None` if they do not apply to it.
    pub fn resolve_mounts(
        &self,
        tid: Tid,
        dirfd: Fd,
        given: &[u8],
        last_link: LastLink,
    ) -> Result<Option<ResolvedPath>, Errno> {
        let Some(EmulatedNamespaces { paths, .. }) = &self.namespaces else { return Ok(None) };
        let is_in_chroot = self.tasks.process_of(tid).has_own_view
            && fs::read_link(format!("/proc/{tid}/root")).is_ok_and(|root| root != Path::new("/"));
        if is_in_chroot || given.is_empty() || given.len() >= libc::PATH_MAX as usize {
            return Ok(None);
        }
        if given.starts_with(b"/") {
            return paths.resolve(tid, PathBuf::new(), given, last_link).map(Some);
        }
        match fs::read_link(fd_link(tid, dirfd)) {
            Ok(start) if start.is_absolute() => paths.resolve(tid, paths.in_node(&start), given, last_link).map(Some),
            _ => Ok(None),
        }
    }

    /// For code that only runs on a node with emulated namespaces.
    pub(super) fn namespaces_mut(&mut self) -> &mut EmulatedNamespaces {
        self.namespaces.as_mut().expect("the namespaces are emulated")
    }
}

/// Replaces the paths among the arguments of a syscall.
pub fn redirect(supervisor: &mut Supervisor, call: &mut KernelCall, paths: &[PathArgument]) -> Result<(), Errno> {
    check_mount_points(&supervisor.namespaces_mut().paths, call.registers.number(), paths)?;
    for PathArgument { index, resolved, .. } in paths {
        if call.registers.number() == libc::SYS_chdir {
            supervisor.namespaces_mut().paths.prefer(&resolved.in_node);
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
    let is_link = [libc::SYS_link, libc::SYS_linkat].contains(&number);
    if let [old, new] = paths {
        let (old, new) = (&old.resolved, &new.resolved);
        // The links in `/proc` were not followed.
        let is_known = old.in_node != Path::new("/proc");
        let from = if is_link { Some(old.in_node.as_path()) } else { old.in_node.parent() };
        let [from, to] = [from, new.in_node.parent()].map(|path| map.mount_point_of(path?));
        // The kernel reports the errors of its lookups first.
        let has_parent = |path: &ResolvedPath| path.on_host.parent().is_some_and(Path::is_dir);
        let exists = |path: &ResolvedPath| path.on_host.symlink_metadata().is_ok();
        let can_link = || exists(old) && !exists(new) && !new.host_bytes().ends_with(b"/");
        if is_known && from != to && has_parent(old) && has_parent(new) && (!is_link || can_link()) {
            return Err(Errno::XDEV);
        }
    }
    let removes = paths.len() == 2 && !is_link || [libc::SYS_rmdir, libc::SYS_unlinkat].contains(&number);
    let is_mount_point = |path: &Path| map.mount_point_of(path) == Some(path);
    if removes && paths.iter().any(|path| is_mount_point(&path.resolved.in_node)) { Err(Errno::BUSY) } else { Ok(()) }
}

pub fn getcwd(supervisor: &Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let [buffer, room, ..] = call.registers.args();
    let is_removed = !fs::metadata(fd_link(call.tid, Fd::CWD)).is_ok_and(|directory| directory.nlink() > 0);
    let path = match supervisor.resolve_mounts(call.tid, Fd::CWD, b".", LastLink::Keep)? {
        Some(path) if !is_removed => [path.in_node.into_os_string().into_vec(), vec![0]].concat(),
        _ => return Ok(()),
    };
    if path.len() as u64 > room {
        return Err(Errno::RANGE);
    }
    supervisor.memory(call.tid).write_bytes(buffer, &path)?;
    call.skip(path.len() as i64);
    Ok(())
}

pub fn inotify_add_watch(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [fd, path, mask, ..] = syscall.args();
    let last_link = if mask as u32 & libc::IN_DONT_FOLLOW == 0 { LastLink::Follow } else { LastLink::Keep };
    let given = supervisor.memory(tid).read_string(path, libc::PATH_MAX as usize)?;
    match supervisor.resolve_mounts(tid, Fd::CWD, &given, last_link)?.filter(|path| path.is_redirected) {
        Some(path) if path.host_bytes().len() >= libc::PATH_MAX as usize => Err(Errno::NAMETOOLONG),
        Some(path) => {
            let args = [fd, supervisor.scratch_string(tid, path.host_bytes()), mask];
            Ok(Return(supervisor.inject(tid)?.syscall(syscall.number(), &args)?.cast_signed()))
        }
        None => Ok(PassThrough),
    }
}
