//! The syscalls that change a directory or an inode. The kernel executes them, and the supervisor
//! notes the new file times.

use std::fs::Metadata;
use std::path::Path;

use nix::libc;
use rustix::fs::{AtFlags, CWD};
use rustix::io::Errno;
use splitbrain_disk::{FileChange, HostInode};

use crate::abi::{Address, Timespec, Timeval};
use crate::action::SyscallAction::Return;
use crate::action::{Handled, on_success, rewrite};
use crate::arch;
use crate::arguments::{FromArgs, RawArgs, Syscall};
use crate::disk::names::DiskChange;
use crate::ids::Fd;
use crate::machine::paths::{HostPath, LastLink, PathArg, PathTarget};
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
    Rename { may_replace: bool },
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
    let target = supervisor.locate(call.tid, call, arg, LastLink::Entry)?;
    let PathTarget::Host(path) = target else { return Err(Errno::EXIST) };
    supervisor.before_change(&path.for_supervisor, LastLink::Entry);
    let change = supervisor.begin_name_change(FileChange::Create(&path.for_supervisor))?;
    let tid = call.tid;
    on_success(supervisor.with_host_path(tid, call, arg, &path)?, move |supervisor, result| {
        supervisor.finish_change(change);
        note_new_entry(supervisor, &path);
        Ok(result)
    })
}

pub fn unlink(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath) -> Handled {
    remove(supervisor, call, path.0, 0)
}

pub fn rmdir(supervisor: &mut Supervisor, call: &Syscall, path: CwdPath) -> Handled {
    remove(supervisor, call, path.0, libc::AT_REMOVEDIR)
}

pub fn unlinkat(supervisor: &mut Supervisor, call: &Syscall, path: AtPath, flags: i32) -> Handled {
    remove(supervisor, call, path.0, flags)
}

fn remove(supervisor: &mut Supervisor, call: &Syscall, arg: PathArg, flags: i32) -> Handled {
    let path = locate_for_change(supervisor, call, arg, LastLink::Entry)?;
    let wants_directory = flags & libc::AT_REMOVEDIR != 0;
    if let Some(result) = supervisor.remove_host_entry(&path.for_supervisor, wants_directory) {
        return result.map(|()| Return(0));
    }
    // If the file is missing, the kernel reports that.
    let file = path.metadata().ok();
    let parent = path.parent_metadata();
    let change = supervisor.begin_name_change(FileChange::Remove(&path.for_supervisor))?;
    let mut backup = None;
    if let Some(file) = &file {
        backup = supervisor.back_up(&path.for_supervisor, file)?;
        supervisor.before_removal(&path.for_supervisor, file);
    }
    on_success(supervisor.with_host_path(call.tid, call, arg, &path)?, move |supervisor, result| {
        supervisor.finish_change(change);
        supervisor.confirm_backup(backup);
        if let Some(file) = &file {
            supervisor.note_unlinked(file);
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
    link_or_rename(supervisor, call, old.0, new.0, Naming::Rename { may_replace: true })
}

pub fn renameat(supervisor: &mut Supervisor, call: &Syscall, old: AtPath, new: AtPath) -> Handled {
    link_or_rename(supervisor, call, old.0, new.0, Naming::Rename { may_replace: true })
}

pub fn renameat2(supervisor: &mut Supervisor, call: &Syscall, old: AtPath, new: AtPath, flags: u32) -> Handled {
    let naming =
        if flags & libc::RENAME_EXCHANGE == 0 { Naming::Rename { may_replace: flags == 0 } } else { Naming::Exchange };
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
    let last_link = match naming {
        Naming::Link(last_link) => last_link,
        Naming::Rename { .. } | Naming::Exchange => LastLink::Entry,
    };
    let old = locate_for_change(supervisor, call, old_arg, last_link)?;
    let new = locate_for_change(supervisor, call, new_arg, LastLink::Entry)?;
    if !is_link {
        supervisor.prepare_rename(&old.for_supervisor)?;
    }
    if is_exchange {
        supervisor.prepare_rename(&new.for_supervisor)?;
    }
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
        Naming::Rename { .. } => FileChange::Rename { from, to },
    })?;
    let mut backup = None;
    if matches!(naming, Naming::Rename { may_replace: true })
        && file.is_some()
        && let Some(replaced) = &replaced
    {
        backup = supervisor.back_up(to, replaced)?;
        supervisor.before_replacement(to, replaced);
    }
    let rewritten = supervisor.with_host_paths(call.tid, call, [(old_arg, &old), (new_arg, &new)])?;
    on_success(rewritten, move |supervisor, result| {
        supervisor.finish_change(change);
        match replaced {
            // A rename between two names of one file does nothing.
            Some(replaced) if file.as_ref().map(HostInode::of) == Some(HostInode::of(&replaced)) => return Ok(result),
            Some(exchanged) if is_exchange => supervisor.note_changed(&exchanged, |_, _| ()),
            Some(replaced) => {
                if let Some(file) = &file {
                    supervisor.note_replacement(file, &replaced);
                }
                supervisor.confirm_backup(backup);
                supervisor.note_unlinked(&replaced);
            }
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
    resize(supervisor, call, Target::Path(path.0, LastLink::Follow), |supervisor, path, file| {
        supervisor.begin_truncate(path, file, Some(length))
    })
}

pub fn ftruncate(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, length: u64) -> Handled {
    resize(supervisor, call, Target::Open(fd), |supervisor, path, file| {
        supervisor.begin_truncate(path, file, Some(length))
    })
}

pub fn fallocate(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, mode: i32, start: u64, length: u64) -> Handled {
    resize(supervisor, call, Target::Open(fd), |supervisor, path, file| {
        supervisor.begin_allocate(path, file, mode, start, length)
    })
}

/// Lets the kernel resize a file, after `begin` has told the disk.
fn resize(
    supervisor: &mut Supervisor,
    call: &Syscall,
    target: Target,
    begin: impl FnOnce(&mut Supervisor, &Path, &Metadata) -> Result<DiskChange, Errno>,
) -> Handled {
    let (path, rewritten) = resolve(supervisor, call, target)?;
    if supervisor.is_output_at(call.tid, &path.for_supervisor) {
        // The program takes it for a regular file, so it would not expect an error.
        return Ok(Return(0));
    }
    let Ok(file) = path.metadata() else { return rewrite(rewritten) };
    let change = begin(supervisor, &path.for_supervisor, &file)?;
    on_success(rewritten, move |supervisor, result| {
        supervisor.finish_change(change);
        supervisor.note_changed(&file, |times, date| times.modify = date);
        Ok(result)
    })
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
    change(supervisor, call, target, move |supervisor, file, path| {
        // `mv` and `cp -p` pass on the times of the original. The copy gets its real ones, by which the master
        // recognizes a user's file that has been moved.
        let modified = wanted[1].tv_sec.saturating_mul(SECOND.cast_signed()).saturating_add(wanted[1].tv_nsec);
        if let Some(real) = supervisor.inodes.hidden_times.get(&modified)
            && file.is_file()
        {
            // The program has just done the same. A failure would not concern it.
            let _ = rustix::fs::utimensat(CWD, &path.for_supervisor, real, AtFlags::empty());
        }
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
            let path = HostPath::of_fd(call.tid, fd);
            if let Ok(file) = path.metadata() {
                supervisor.before_change_through(call.tid, fd, HostInode::of(&file));
            }
            Ok((path, call.registers))
        }
        Target::Path(arg, last_link) => {
            let path = locate_for_change(supervisor, call, arg, last_link)?;
            let rewritten = supervisor.with_host_path(call.tid, call, arg, &path)?;
            Ok((path, rewritten))
        }
    }
}

/// Resolves a path argument whose file is about to change. Virtual files cannot change, nor can the names of captured output.
fn locate_for_change(
    supervisor: &mut Supervisor,
    call: &Syscall,
    arg: PathArg,
    link: LastLink,
) -> Result<HostPath, Errno> {
    const MAY_CREATE: [i64; 5] =
        [arch::SYS_link, libc::SYS_linkat, arch::SYS_rename, libc::SYS_renameat, libc::SYS_renameat2];
    let target = match link {
        // Only the name changes.
        LastLink::Entry => supervisor.locate(call.tid, call, arg, link)?,
        LastLink::Keep | LastLink::Follow => supervisor.locate_for_writing(call.tid, call, arg, link)?,
    };
    let PathTarget::Host(path) = target else { return Err(Errno::PERM) };
    let entry = path.for_supervisor.symlink_metadata().ok();
    let is_output = entry.as_ref().is_some_and(|entry| supervisor.captured_output.contains(HostInode::of(entry)));
    if is_output && link == LastLink::Entry {
        return Err(Errno::PERM);
    }
    // After a failed removal, a file at the path would not be the program's.
    if MAY_CREATE.contains(&call.number()) || entry.is_some() {
        supervisor.before_change(&path.for_supervisor, path.last_link);
    }
    Ok(path)
}

/// Notes that the kernel has created the file at a path.
pub fn note_new_entry(supervisor: &mut Supervisor, path: &HostPath) {
    let parent = path.parent_metadata();
    if let Some(parent) = &parent {
        supervisor.warn_if_unfolded(parent);
    }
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
