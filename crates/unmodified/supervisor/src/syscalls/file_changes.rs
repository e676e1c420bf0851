//! The syscalls that change a directory or an inode. The kernel executes them, and the supervisor
//! notes the new file times.

use std::fs::Metadata;

use nix::libc;
use rustix::io::Errno;
use splitbrain_disk::{FileChange, HostInode};

use crate::abi::{Address, Timespec, Timeval};
use crate::action::SyscallAction::Return;
use crate::action::{Handled, on_success, rewrite};
use crate::arguments::{FromArgs, RawArgs, Syscall};
use crate::disk::names::DiskChange;
use crate::ids::Fd;
use crate::machine::paths::{HostPath, LastLink, PathArg, PathTarget};
use crate::own_files::state::PathUse;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::stat::USER_XATTR;
use crate::time::SECOND;

/// A path argument that is relative to the working directory.
#[derive(Clone, Copy)]
pub struct CwdPath(PathArg);

/// Two arguments: a directory fd, and a path that is relative to it.
#[derive(Clone, Copy)]
pub struct AtPath(PathArg);

impl FromArgs for CwdPath {
    fn from_args(args: &mut RawArgs) -> Self {
        Self(PathArg { dirfd: None, path: args.take_index() })
    }
}

impl FromArgs for AtPath {
    fn from_args(args: &mut RawArgs) -> Self {
        Self(PathArg { dirfd: Some(args.take_index()), path: args.take_index() })
    }
}

/// How a syscall names the file that it changes.
#[derive(Clone, Copy)]
enum Target {
    Path(PathArg, LastLink),
    Open(Fd),
}

/// How a file gets a new name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Naming {
    Link(LastLink),
    Rename,
    Exchange,
}

/// `mkdir` and `mknod`.
pub fn mkdir(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath) -> Handled {
    create(supervisor, call, path.0)
}

/// `mkdirat` and `mknodat`.
pub fn mkdirat(supervisor: &mut Supervisor, call: &Syscall, path: AtPath) -> Handled {
    create(supervisor, call, path.0)
}

pub fn symlink(supervisor: &mut Supervisor, call: &Syscall, _target: Address, path: CwdPath) -> Handled {
    create(supervisor, call, path.0)
}

pub fn symlinkat(supervisor: &mut Supervisor, call: &Syscall, _target: Address, path: AtPath) -> Handled {
    create(supervisor, call, path.0)
}

fn create(supervisor: &mut Supervisor, call: &Syscall, arg: PathArg) -> Handled {
    let target = supervisor.locate_for(PathUse::Create, call.tid, call, arg, LastLink::Entry)?;
    let PathTarget::Host(path) = target else { return Err(Errno::EXIST) };
    let change = supervisor.begin_name_change(FileChange::Create(&path.for_supervisor))?;
    let tid = call.tid;
    on_success(supervisor.with_host_path(tid, call, arg, &path)?, move |supervisor, result| {
        supervisor.finish_change(change);
        note_new_entry(supervisor, &path);
        Ok(result)
    })
}

/// `unlink` and `rmdir`.
pub fn unlink(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath) -> Handled {
    remove(supervisor, call, path.0)
}

pub fn unlinkat(supervisor: &mut Supervisor, call: &Syscall, path: AtPath) -> Handled {
    remove(supervisor, call, path.0)
}

fn remove(supervisor: &mut Supervisor, call: &Syscall, arg: PathArg) -> Handled {
    let path = locate_for_change(supervisor, PathUse::Remove, call, arg, LastLink::Entry)?;
    // If the file is missing, the kernel reports that.
    let file = path.metadata().ok();
    let parent = path.parent_metadata();
    let change = supervisor.begin_name_change(FileChange::Remove(&path.for_supervisor))?;
    on_success(supervisor.with_host_path(call.tid, call, arg, &path)?, move |supervisor, result| {
        supervisor.finish_change(change);
        if let Some(file) = &file {
            supervisor.note_unlinked(file);
            supervisor.note_removed_directory(&path, file);
        }
        note_directories_changed(supervisor, &[parent]);
        Ok(result)
    })
}

pub fn link(supervisor: &mut Supervisor, call: &Syscall, old: CwdPath, new: CwdPath) -> Handled {
    link_or_rename(supervisor, call, old.0, new.0, Naming::Link(LastLink::Keep))
}

pub fn linkat(supervisor: &mut Supervisor, call: &Syscall, old: AtPath, new: AtPath, flags: i32) -> Handled {
    let last_link = if flags & libc::AT_SYMLINK_FOLLOW == 0 { LastLink::Keep } else { LastLink::Follow };
    link_or_rename(supervisor, call, old.0, new.0, Naming::Link(last_link))
}

pub fn rename(supervisor: &mut Supervisor, call: &Syscall, old: CwdPath, new: CwdPath) -> Handled {
    link_or_rename(supervisor, call, old.0, new.0, Naming::Rename)
}

pub fn renameat(supervisor: &mut Supervisor, call: &Syscall, old: AtPath, new: AtPath) -> Handled {
    link_or_rename(supervisor, call, old.0, new.0, Naming::Rename)
}

pub fn renameat2(supervisor: &mut Supervisor, call: &Syscall, old: AtPath, new: AtPath, flags: u32) -> Handled {
    let naming = if flags & libc::RENAME_EXCHANGE == 0 { Naming::Rename } else { Naming::Exchange };
    link_or_rename(supervisor, call, old.0, new.0, naming)
}

fn link_or_rename(
    supervisor: &mut Supervisor,
    call: &Syscall,
    old_arg: PathArg,
    new_arg: PathArg,
    naming: Naming,
) -> Handled {
    let is_link = matches!(naming, Naming::Link(_));
    let is_exchange = naming == Naming::Exchange;
    let (old_use, last_link, new_use) = match naming {
        Naming::Link(last_link) => (PathUse::Link, last_link, PathUse::Create),
        Naming::Rename => (PathUse::Move, LastLink::Entry, PathUse::Replace),
        Naming::Exchange => (PathUse::Move, LastLink::Entry, PathUse::Move),
    };
    let old = locate_for_change(supervisor, old_use, call, old_arg, last_link)?;
    let new = locate_for_change(supervisor, new_use, call, new_arg, LastLink::Entry)?;
    // Either may be missing.
    let file = old.metadata().ok();
    let replaced = new.metadata().ok();
    let parents = [if is_link { None } else { old.parent_metadata() }, new.parent_metadata()];
    let from = &old.for_supervisor;
    let to = &new.for_supervisor;
    supervisor.check_move_after_wipe(call.tid, from, to);
    if is_exchange {
        supervisor.check_move_after_wipe(call.tid, to, from);
    }
    let change = supervisor.begin_name_change(match naming {
        Naming::Link(_) => FileChange::Link(to),
        Naming::Exchange => FileChange::Exchange(from, to),
        Naming::Rename => FileChange::Rename { from, to },
    })?;
    let rewritten = supervisor.with_host_paths(call.tid, call, [(old_arg, &old), (new_arg, &new)])?;
    on_success(rewritten, move |supervisor, result| {
        supervisor.finish_change(change);
        let is_same_file = replaced.as_ref().map(HostInode::of) == file.as_ref().map(HostInode::of);
        if let Some(replaced) = replaced.as_ref().filter(|_| !is_exchange && !is_same_file) {
            supervisor.note_removed_directory(&new, replaced);
        }
        if [&file, &replaced].into_iter().flatten().any(Metadata::is_dir) {
            supervisor.note_renamed_directory(&old, &new, is_exchange);
        }
        match replaced {
            // A rename between two names of one file does nothing.
            Some(_) if is_same_file => return Ok(result),
            Some(exchanged) if is_exchange => supervisor.note_changed(&exchanged, |_, _| ()),
            Some(replaced) => supervisor.note_unlinked(&replaced),
            None => {}
        }
        if let Some(file) = &file {
            supervisor.note_changed(file, |_, _| ());
        }
        note_directories_changed(supervisor, &parents);
        supervisor.note_outside_name(&new.for_supervisor);
        Ok(result)
    })
}

pub fn truncate(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath, length: u64) -> Handled {
    resize(supervisor, call, Target::Path(path.0, LastLink::Follow), length)
}

pub fn ftruncate(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, length: u64) -> Handled {
    resize(supervisor, call, Target::Open(fd), length)
}

/// Lets the kernel resize a file, after telling the disk.
fn resize(supervisor: &mut Supervisor, call: &Syscall, target: Target, length: u64) -> Handled {
    let (path, rewritten) = resolve(supervisor, call, target)?;
    if supervisor.is_output_at(call.tid, &path.for_supervisor) {
        // The program takes it for a regular file, so it would not expect an error.
        return Ok(Return(0));
    }
    let Ok(file) = path.metadata() else { return rewrite(rewritten) };
    let change = supervisor.begin_truncate(&path.for_supervisor, &file, Some(length))?;
    on_success(rewritten, move |supervisor, result| {
        finish_resize(supervisor, change, &file);
        Ok(result)
    })
}

pub fn fallocate(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, mode: i32, start: u64, length: u64) -> Handled {
    let (path, mut rewritten) = resolve(supervisor, call, Target::Open(fd))?;
    if supervisor.is_output_at(call.tid, &path.for_supervisor) {
        return Ok(Return(0));
    }
    let Ok(file) = path.metadata() else { return rewrite(rewritten) };
    let change = supervisor.begin_allocate(&path.for_supervisor, &file, mode, start, length)?;
    let end = start.saturating_add(length);
    let only_reserves =
        mode & !libc::FALLOC_FL_KEEP_SIZE == 0 && file.is_file() && length > 0 && i64::try_from(end).is_ok();
    if only_reserves {
        // The last byte alone gives the same length and the same errors.
        rewritten = rewritten.with_arg(2, end - 1).with_arg(3, 1);
    }
    on_success(rewritten, move |supervisor, result| {
        finish_resize(supervisor, change, &file);
        if only_reserves {
            supervisor.inodes.note_reserved(&path.for_supervisor, &file, start..end);
        } else if mode & libc::FALLOC_FL_ZERO_RANGE == 0 {
            supervisor.inodes.note_freed(&file, start);
        }
        Ok(result)
    })
}

fn finish_resize(supervisor: &mut Supervisor, change: DiskChange, before: &Metadata) {
    supervisor.finish_change(change);
    supervisor.note_changed(before, |times, date| times.modify = date);
}

/// `chmod` and `chown`.
pub fn chmod(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath) -> Handled {
    change_inode(supervisor, call, Target::Path(path.0, LastLink::Follow))
}

/// `fchmod` and `fchown`.
pub fn fchmod(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    change_inode(supervisor, call, Target::Open(fd))
}

pub fn lchown(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath) -> Handled {
    change_inode(supervisor, call, Target::Path(path.0, LastLink::Keep))
}

pub fn fchmodat(supervisor: &mut Supervisor, call: &Syscall, path: AtPath) -> Handled {
    change_inode(supervisor, call, Target::Path(path.0, LastLink::Follow))
}

pub fn fchownat(
    supervisor: &mut Supervisor,
    call: &Syscall,
    path: AtPath,
    _owner: u32,
    _group: u32,
    flags: u64,
) -> Handled {
    change_inode(supervisor, call, Target::Path(path.0, LastLink::of_at_flags(flags)))
}

/// Lets the kernel change a mode or an owner, which sets only the file's ctime.
fn change_inode(supervisor: &mut Supervisor, call: &Syscall, target: Target) -> Handled {
    change(supervisor, call, target, |supervisor, file, _| supervisor.note_changed(file, |_, _| ()))
}

/// `setxattr` and `removexattr`.
pub fn setxattr(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath, name: Address) -> Handled {
    change_xattr(supervisor, call, Target::Path(path.0, LastLink::Follow), name)
}

/// `lsetxattr` and `lremovexattr`.
pub fn lsetxattr(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath, name: Address) -> Handled {
    change_xattr(supervisor, call, Target::Path(path.0, LastLink::Keep), name)
}

/// `fsetxattr` and `fremovexattr`.
pub fn fsetxattr(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, name: Address) -> Handled {
    change_xattr(supervisor, call, Target::Open(fd), name)
}

fn change_xattr(supervisor: &mut Supervisor, call: &Syscall, target: Target, name: Address) -> Handled {
    // The other namespaces depend on the host.
    if supervisor.memory(call.tid).read_string(name, USER_XATTR.len())? != USER_XATTR {
        return Err(Errno::OPNOTSUPP);
    }
    change(supervisor, call, target, |supervisor, file, path| {
        supervisor.note_changed(file, |_, _| ());
        supervisor.note_extended_attribute(&path.for_supervisor, file);
    })
}

pub fn utime(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath, times: Address) -> Handled {
    let seconds = supervisor.memory(call.tid).read_optional::<[i64; 2]>(times)?;
    let wanted = seconds.map(|both| both.map(|tv_sec| Timespec { tv_sec, tv_nsec: 0 }));
    set_times(supervisor, call, Target::Path(path.0, LastLink::Follow), wanted)
}

pub fn utimes(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath, times: Address) -> Handled {
    let wanted = read_timevals(supervisor, call, times)?;
    set_times(supervisor, call, Target::Path(path.0, LastLink::Follow), wanted)
}

pub fn futimesat(supervisor: &mut Supervisor, call: &Syscall, path: AtPath, times: Address) -> Handled {
    let wanted = read_timevals(supervisor, call, times)?;
    set_times(supervisor, call, Target::Path(path.0, LastLink::Follow), wanted)
}

pub fn utimensat(supervisor: &mut Supervisor, call: &Syscall, path: AtPath, times: Address, flags: u64) -> Handled {
    let wanted = supervisor.memory(call.tid).read_optional(times)?;
    set_times(supervisor, call, Target::Path(path.0, LastLink::of_at_flags(flags)), wanted)
}

fn read_timevals(supervisor: &Supervisor, call: &Syscall, address: Address) -> Result<Option<[Timespec; 2]>, Errno> {
    let to_timespec = |time: Timeval| Timespec { tv_sec: time.tv_sec, tv_nsec: time.tv_usec.saturating_mul(1_000) };
    let times = supervisor.memory(call.tid).read_optional::<[Timeval; 2]>(address)?;
    Ok(times.map(|both| both.map(to_timespec)))
}

/// Sets the access time and the modification time. `None` sets both to the current date.
fn set_times(supervisor: &mut Supervisor, call: &Syscall, target: Target, wanted: Option<[Timespec; 2]>) -> Handled {
    let wanted = wanted.unwrap_or([Timespec { tv_sec: 0, tv_nsec: libc::UTIME_NOW }; 2]);
    change(supervisor, call, target, move |supervisor, file, _| {
        supervisor.note_changed(file, |times, date| {
            for (time, Timespec { tv_sec, tv_nsec }) in [&mut times.access, &mut times.modify].into_iter().zip(wanted) {
                *time = match tv_nsec {
                    libc::UTIME_OMIT => *time,
                    libc::UTIME_NOW => date,
                    _ => tv_sec.saturating_mul(SECOND.cast_signed()).saturating_add(tv_nsec),
                };
            }
        });
    })
}

/// Lets the kernel change a file. `note` gets the earlier state of the file.
fn change(
    supervisor: &mut Supervisor,
    call: &Syscall,
    target: Target,
    note: impl FnOnce(&mut Supervisor, &Metadata, &HostPath) + 'static,
) -> Handled {
    let (path, rewritten) = resolve(supervisor, call, target)?;
    let Ok(file) = path.metadata() else { return rewrite(rewritten) };
    on_success(rewritten, move |supervisor, result| {
        note(supervisor, &file, &path);
        Ok(result)
    })
}

/// Returns the file that a syscall changes, and the registers with which the kernel reaches it.
fn resolve(supervisor: &mut Supervisor, call: &Syscall, target: Target) -> Result<(HostPath, Registers), Errno> {
    match target {
        Target::Open(fd) => {
            supervisor.prepare_use_of_fd(call.tid, fd, PathUse::Modify)?;
            Ok((HostPath::of_fd(call.tid, fd), call.registers))
        }
        Target::Path(arg, last_link) => {
            let path = locate_for_change(supervisor, PathUse::Modify, call, arg, last_link)?;
            let rewritten = supervisor.with_host_path(call.tid, call, arg, &path)?;
            Ok((path, rewritten))
        }
    }
}

/// Resolves a path argument whose file is about to change. Virtual files cannot change, nor can the names of captured output.
fn locate_for_change(
    supervisor: &mut Supervisor,
    usage: PathUse,
    call: &Syscall,
    arg: PathArg,
    link: LastLink,
) -> Result<HostPath, Errno> {
    let target = supervisor.locate_for(usage, call.tid, call, arg, link)?;
    let PathTarget::Host(path) = target else { return Err(Errno::PERM) };
    let entry = path.for_supervisor.symlink_metadata().ok();
    let is_output = entry.as_ref().is_some_and(|entry| supervisor.captured_output.contains(HostInode::of(entry)));
    if is_output && link == LastLink::Entry {
        return Err(Errno::PERM);
    }
    Ok(path)
}

/// Notes that the kernel has created the file at a path.
pub fn note_new_entry(supervisor: &mut Supervisor, path: &HostPath) {
    let parent = path.parent_metadata();
    note_directories_changed(supervisor, std::slice::from_ref(&parent));
    let Ok(file) = path.metadata() else { return };
    supervisor.note_created(HostInode::of(&file));
    supervisor.inodes.inherit_mount(&file, parent.as_ref());
}

fn note_directories_changed(supervisor: &mut Supervisor, directories: &[Option<Metadata>]) {
    for directory in directories.iter().flatten() {
        supervisor.note_changed(directory, |times, date| times.modify = date);
    }
}
