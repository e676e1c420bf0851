//! The syscalls that change a directory or an inode. The kernel executes them, and the supervisor
//! notes the new file times.

use std::fs::Metadata;

use nix::libc;
use rustix::fs::{AtFlags, CWD, utimensat};
use rustix::io::Errno;
use splitbrain_disk::{FileChange, HostInode};

use crate::abi::{Timespec, Timeval};
use crate::action::SyscallAction::Return;
use crate::action::{Handled, on_success, rewrite};
use crate::arch;
use crate::ids::Tid;
use crate::machine::paths::{HostPath, LastLink, PathArg, PathTarget};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::stat::USER_XATTR;
use crate::time::SECOND;

/// `mkdir`, `mknod` and `symlink`, with their `at` forms.
pub fn create(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let arg = match syscall.number() {
        arch::SYS_mkdir | arch::SYS_mknod => PathArg::FIRST,
        arch::SYS_symlink => PathArg { dirfd: None, path: 1 },
        libc::SYS_symlinkat => PathArg { dirfd: Some(1), path: 2 },
        _ => PathArg::FIRST_AT,
    };
    let PathTarget::Host(path) = supervisor.locate(tid, syscall, arg, LastLink::Entry)? else {
        return Err(Errno::EXIST);
    };
    supervisor.before_change(&path.for_supervisor, LastLink::Entry);
    let change = supervisor.begin_name_change(FileChange::Create(&path.for_supervisor))?;
    on_success(supervisor.with_host_path(tid, syscall, arg, &path)?, move |supervisor, result| {
        supervisor.finish_change(change);
        supervisor.note_new_entry(&path);
        Ok(result)
    })
}

/// `unlink`, `unlinkat` and `rmdir`.
pub fn remove(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let arg = if syscall.number() == libc::SYS_unlinkat { PathArg::FIRST_AT } else { PathArg::FIRST };
    let path = supervisor.locate_for_change(tid, syscall, arg, LastLink::Entry)?;
    let wants_directory = match syscall.number() {
        libc::SYS_unlinkat => syscall.args()[2] as i32 & libc::AT_REMOVEDIR != 0,
        number => number == arch::SYS_rmdir,
    };
    if let Some(result) = supervisor.remove_host_entry(&path.for_supervisor, wants_directory) {
        return result.map(|()| Return(0));
    }
    let (file, parent) = (path.metadata().ok(), path.parent_metadata());
    let change = supervisor.begin_name_change(FileChange::Remove(&path.for_supervisor))?;
    if let Some(file) = &file {
        supervisor.before_removal(&path.for_supervisor, file);
    }
    on_success(supervisor.with_host_path(tid, syscall, arg, &path)?, move |supervisor, result| {
        supervisor.finish_change(change);
        if let Some(file) = &file {
            supervisor.note_unlinked(file);
        }
        supervisor.note_directories_changed(&[parent]);
        Ok(result)
    })
}

/// `link` and `rename`, with their `at` forms.
pub fn link_or_rename(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let number = syscall.number();
    let (old_arg, new_arg) = match number {
        arch::SYS_link | arch::SYS_rename => (PathArg::FIRST, PathArg { dirfd: None, path: 1 }),
        _ => (PathArg::FIRST_AT, PathArg { dirfd: Some(2), path: 3 }),
    };
    let is_link = [arch::SYS_link, libc::SYS_linkat].contains(&number);
    let follows = number == libc::SYS_linkat && syscall.args()[4] as i32 & libc::AT_SYMLINK_FOLLOW != 0;
    let is_exchange = number == libc::SYS_renameat2 && syscall.args()[4] as u32 & libc::RENAME_EXCHANGE != 0;
    let last_link = match (is_link, follows) {
        (true, true) => LastLink::Follow,
        (true, false) => LastLink::Keep,
        (false, _) => LastLink::Entry,
    };
    let old = supervisor.locate_for_change(tid, syscall, old_arg, last_link)?;
    let new = supervisor.locate_for_change(tid, syscall, new_arg, LastLink::Entry)?;
    let (file, replaced) = (old.metadata().ok(), new.metadata().ok());
    let parents = [if is_link { None } else { old.parent_metadata() }, new.parent_metadata()];
    let (from, to) = (&old.for_supervisor, &new.for_supervisor);
    if !is_link && (supervisor.has_host_entries(from) || is_exchange && supervisor.has_host_entries(to)) {
        // Writes below the new name would change the user's files. After this error, `mv` makes a copy.
        return Err(Errno::XDEV);
    }
    let change = supervisor.begin_name_change(match (is_link, is_exchange) {
        (true, _) => FileChange::Link(to),
        (false, true) => FileChange::Exchange(from, to),
        (false, false) => FileChange::Rename { from, to },
    })?;
    let may_replace = !is_link && (number != libc::SYS_renameat2 || syscall.args()[4] as u32 == 0);
    if may_replace
        && file.is_some()
        && let Some(replaced) = &replaced
    {
        supervisor.before_replacement(to, replaced);
    }
    on_success(supervisor.with_host_path(tid, syscall, old_arg, &old)?, move |supervisor, result| {
        supervisor.finish_change(change);
        match replaced {
            Some(replaced) if file.as_ref().map(HostInode::of) == Some(HostInode::of(&replaced)) => return Ok(result),
            Some(exchanged) if is_exchange => supervisor.note_changed(&exchanged, |_, _| ()),
            Some(replaced) => {
                if let Some(file) = &file {
                    supervisor.note_replacement(file, &replaced);
                }
                supervisor.note_unlinked(&replaced);
            }
            None => {}
        }
        if let Some(file) = &file {
            supervisor.note_changed(file, |_, _| ());
        }
        supervisor.note_directories_changed(&parents);
        supervisor.note_outside_name(&new.for_supervisor);
        Ok(result)
    })
}

/// `truncate`, `ftruncate` and `fallocate`.
pub fn resize(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let arg = (syscall.number() == libc::SYS_truncate).then_some((PathArg::FIRST, LastLink::Follow));
    let (path, rewritten) = target(supervisor, tid, syscall, arg)?;
    if supervisor.is_output_at(tid, &path.for_supervisor) {
        // The program takes it for a regular file, so it would not expect an error.
        return Ok(Return(0));
    }
    let Ok(file) = path.metadata() else { return rewrite(rewritten) };
    let change = match syscall.number() {
        libc::SYS_fallocate => supervisor.begin_allocate(&path.for_supervisor, &file, syscall)?,
        _ => supervisor.begin_truncate(&path.for_supervisor, &file, Some(syscall.args()[1]))?,
    };
    on_success(rewritten, move |supervisor, result| {
        supervisor.finish_change(change);
        supervisor.note_changed(&file, |times, date| times.modify = date);
        Ok(result)
    })
}

/// `chmod` and `chown`, in all their forms.
pub fn change_inode(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let arg = match syscall.number() {
        libc::SYS_fchmod | libc::SYS_fchown => None,
        arch::SYS_lchown => Some((PathArg::FIRST, LastLink::Keep)),
        libc::SYS_fchmodat => Some((PathArg::FIRST_AT, LastLink::Follow)),
        libc::SYS_fchownat => Some((PathArg::FIRST_AT, LastLink::of_at_flags(syscall.args()[4]))),
        _ => Some((PathArg::FIRST, LastLink::Follow)),
    };
    change(supervisor, tid, syscall, arg, |supervisor, file, _| supervisor.note_changed(file, |_, _| ()))
}

/// `setxattr` and `removexattr`, with their `l` and `f` forms.
pub fn change_xattr(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    if supervisor.memory(tid).read_string(syscall.args()[1], USER_XATTR.len())? != USER_XATTR {
        return Err(Errno::OPNOTSUPP);
    }
    let arg = match syscall.number() {
        libc::SYS_fsetxattr | libc::SYS_fremovexattr => None,
        libc::SYS_lsetxattr | libc::SYS_lremovexattr => Some((PathArg::FIRST, LastLink::Keep)),
        _ => Some((PathArg::FIRST, LastLink::Follow)),
    };
    change(supervisor, tid, syscall, arg, |supervisor, file, path| {
        supervisor.note_changed(file, |_, _| ());
        supervisor.note_extended_attribute(&path.for_supervisor, file);
    })
}

/// `utime`, `utimes`, `futimesat` and `utimensat`.
pub fn set_times(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let ([_, second, third, flags, ..], memory) = (syscall.args(), supervisor.memory(tid));
    let from_timeval = |time: Timeval| Timespec { tv_sec: time.tv_sec, tv_nsec: time.tv_usec.saturating_mul(1_000) };
    let timevals =
        |address| memory.read_optional::<[Timeval; 2]>(address).map(|times| times.map(|it| it.map(from_timeval)));
    let (arg, last_link, wanted) = match syscall.number() {
        arch::SYS_utime => {
            let seconds = memory.read_optional::<[i64; 2]>(second)?;
            (PathArg::FIRST, LastLink::Follow, seconds.map(|it| it.map(|tv_sec| Timespec { tv_sec, tv_nsec: 0 })))
        }
        arch::SYS_utimes => (PathArg::FIRST, LastLink::Follow, timevals(second)?),
        arch::SYS_futimesat => (PathArg::FIRST_AT, LastLink::Follow, timevals(third)?),
        _ => (PathArg::FIRST_AT, LastLink::of_at_flags(flags), memory.read_optional(third)?),
    };
    let wanted = wanted.unwrap_or([Timespec { tv_sec: 0, tv_nsec: libc::UTIME_NOW }; 2]);
    change(supervisor, tid, syscall, Some((arg, last_link)), move |supervisor, file, path| {
        // `mv` and `cp -p` pass on the times of the original. The copy gets its real ones, by which the master
        // recognizes a file of the user's that has been moved.
        let modified = wanted[1].tv_sec.saturating_mul(SECOND.cast_signed()).saturating_add(wanted[1].tv_nsec);
        if let Some(real) = supervisor.inodes.hidden_times.get(&modified)
            && file.is_file()
        {
            // The program has just done the same. A failure would not concern it.
            let _ = utimensat(CWD, &path.for_supervisor, real, AtFlags::empty());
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

/// Lets the kernel change the file at a path, or without `arg` that of the first argument. `note` gets
/// the earlier state of the file.
fn change(
    supervisor: &mut Supervisor,
    tid: Tid,
    syscall: &Registers,
    arg: Option<(PathArg, LastLink)>,
    note: impl FnOnce(&mut Supervisor, &Metadata, &HostPath) + 'static,
) -> Handled {
    let (path, rewritten) = target(supervisor, tid, syscall, arg)?;
    let Ok(file) = path.metadata() else { return rewrite(rewritten) };
    on_success(rewritten, move |supervisor, result| {
        note(supervisor, &file, &path);
        Ok(result)
    })
}

/// Returns the file that a syscall changes, and the registers with which the kernel reaches it.
fn target(
    supervisor: &mut Supervisor,
    tid: Tid,
    syscall: &Registers,
    arg: Option<(PathArg, LastLink)>,
) -> Result<(HostPath, Registers), Errno> {
    let Some((arg, last_link)) = arg else {
        let path = HostPath::of_fd(tid, syscall.fd());
        if let Ok(file) = path.metadata() {
            supervisor.before_change_through(tid, syscall.fd(), HostInode::of(&file));
        }
        return Ok((path, *syscall));
    };
    let path = supervisor.locate_for_change(tid, syscall, arg, last_link)?;
    let rewritten = supervisor.with_host_path(tid, syscall, arg, &path)?;
    Ok((path, rewritten))
}

impl Supervisor {
    fn locate_for_change(
        &mut self,
        tid: Tid,
        syscall: &Registers,
        arg: PathArg,
        link: LastLink,
    ) -> Result<HostPath, Errno> {
        match self.locate(tid, syscall, arg, link)? {
            PathTarget::Host(path) => {
                use arch::{SYS_link, SYS_rename};
                use libc::{SYS_linkat, SYS_renameat, SYS_renameat2};
                // After a failed removal, a file at the path would not be the program's.
                let may_create =
                    [SYS_link, SYS_linkat, SYS_rename, SYS_renameat, SYS_renameat2].contains(&syscall.number());
                let entry = path.for_supervisor.symlink_metadata().ok();
                let is_output = entry.as_ref().is_some_and(|it| self.captured_output.contains(HostInode::of(it)));
                if is_output && link == LastLink::Entry {
                    return Err(Errno::PERM);
                }
                if may_create || entry.is_some() {
                    self.before_change(&path.for_supervisor, path.last_link);
                }
                Ok(path)
            }
            PathTarget::Virtual(_) => Err(Errno::PERM),
        }
    }

    /// Notes that the kernel has created the file at a path.
    pub fn note_new_entry(&mut self, path: &HostPath) {
        let parent = path.parent_metadata();
        if let Some(parent) = &parent {
            self.warn_if_unfolded(parent);
        }
        self.note_directories_changed(std::slice::from_ref(&parent));
        if let Ok(file) = &path.metadata() {
            self.note_created(HostInode::of(file));
            self.inodes.inherit_mount(file, parent.as_ref());
        }
    }

    fn note_directories_changed(&mut self, directories: &[Option<Metadata>]) {
        for directory in directories.iter().flatten() {
            self.note_changed(directory, |times, date| times.modify = date);
        }
    }
}
