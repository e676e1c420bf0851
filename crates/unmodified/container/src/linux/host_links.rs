//! Protects the user's files from a node in real time, which sees the host's entries as symbolic links.
//!
//! - Copying such a link, as `cp -r` does, copies the original. Otherwise writes to the supposed copy would change it.
//! - Renaming such a link fails with `EXDEV`, so `mv` copies it.
//! - Removing a file behind such a link fails with `EPERM`, if the file is older than the node.
//!
//! No supervisor sees the syscalls of such a node, so `syscall_service.rs` stops these calls. `io_uring` cannot bypass
//! that, because `socket_filter.rs` refuses it.
//!
//! Deliberately missing: protection in the cases of [`MissingProtection`], of which the master warns.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use nix::libc;
use splitbrain_os::platform::platform;
use splitbrain_os::tree_copy::{copy_tree, unchanged};
use splitbrain_sys::{SyscallReply, arch};

use crate::linux::stopped_syscalls::{Caller, SyscallNumbers};
use crate::missing_protection::MissingProtection;
use crate::private_folders::{MACHINE_ALIAS, host_directory_of};

pub(super) const NAME_CHANGES: [SyscallNumbers; 8] = [
    SyscallNumbers { native: arch::SYS_symlink, i386: 83, arm: 83 },
    SyscallNumbers { native: libc::SYS_symlinkat, i386: 304, arm: 331 },
    SyscallNumbers { native: arch::SYS_unlink, i386: 10, arm: 10 },
    SyscallNumbers { native: arch::SYS_rmdir, i386: 40, arm: 40 },
    SyscallNumbers { native: libc::SYS_unlinkat, i386: 301, arm: 328 },
    SyscallNumbers { native: arch::SYS_rename, i386: 38, arm: 38 },
    SyscallNumbers { native: libc::SYS_renameat, i386: 302, arm: 329 },
    SyscallNumbers { native: libc::SYS_renameat2, i386: 353, arm: 382 },
];

/// Decides one of the [`NAME_CHANGES`]. There is no `caller` if its memory is unreadable.
pub(super) fn reply_to_name_change(number: i64, caller: Option<&Caller<'_>>) -> SyscallReply {
    if let Some(caller) = caller {
        return decide(number, caller).unwrap_or(SyscallReply::Execute);
    }
    // The program must still be able to remove its own files, provided that the user can be told of the risk.
    match MissingProtection::UnreadableMemory.record() {
        Ok(()) => SyscallReply::Execute,
        Err(_) => SyscallReply::Fail(libc::EPERM),
    }
}

/// Returns `None` if the syscall does not concern the host's entries, or has an invalid path, which the kernel reports.
fn decide(number: i64, caller: &Caller<'_>) -> Option<SyscallReply> {
    let is_exchange = number == libc::SYS_renameat2 && caller.argument(4) as u32 & libc::RENAME_EXCHANGE != 0;
    match number {
        arch::SYS_symlink => decide_link(caller, &caller.path(None, 1)?),
        libc::SYS_symlinkat => decide_link(caller, &caller.path(Some(1), 2)?),
        arch::SYS_unlink | arch::SYS_rmdir => decide_removal(&caller.path(None, 0)?),
        libc::SYS_unlinkat => decide_removal(&caller.path(Some(0), 1)?),
        arch::SYS_rename => decide_rename(&caller.path(None, 0)?),
        _ if is_exchange => decide_rename(&caller.path(Some(0), 1)?).or(decide_rename(&caller.path(Some(2), 3)?)),
        _ => decide_rename(&caller.path(Some(0), 1)?),
    }
}

fn decide_link(caller: &Caller<'_>, link: &Path) -> Option<SyscallReply> {
    let original = original_of_relative_link(&caller.text(0)?)?;
    let owner = fs::metadata(&caller.process).ok()?;
    Some(match copy_tree(&original, link, unchanged) {
        Ok(created) => {
            for path in created {
                // Only root's programs can have switched to another user.
                let _ = lchown(path, Some(owner.uid()), Some(owner.gid()));
            }
            SyscallReply::Succeed
        }
        Err(error) => SyscallReply::Fail(error.raw_os_error().unwrap_or(libc::EIO)),
    })
}

fn decide_rename(entry: &Path) -> Option<SyscallReply> {
    original_of_relative_link(&fs::read_link(entry).ok()?)?;
    Some(SyscallReply::Fail(libc::EXDEV))
}

fn decide_removal(entry: &Path) -> Option<SyscallReply> {
    let entry = entry.parent()?.canonicalize().ok()?.join(entry.file_name()?);
    let mut covered = ["/tmp", "/dev/shm"].map(Path::new).into_iter();
    let original = covered.find_map(|it| Some(it.join(entry.strip_prefix(host_directory_of(it)).ok()?)))?;
    let file = entry.symlink_metadata().ok()?;
    let birth = platform().birth_time(&entry, &file).or(file.modified().ok())?;
    // Nodes may share a directory of the host, and must then be able to remove their own files from it.
    if first_start().is_ok_and(|start| birth >= start) {
        return None;
    }
    // The error code alone would not tell the user why.
    // The removal is refused even if this message cannot be written.
    let _ = writeln!(
        io::stderr(),
        "splitbrain: a node may not remove your {}; remove it before the run",
        original.display()
    );
    Some(SyscallReply::Fail(libc::EPERM))
}

/// Returns the entry of the host for which a link with this target stands in real time. A program that copies the link
/// may have made its target absolute.
fn original_of_relative_link(target: &Path) -> Option<PathBuf> {
    let names = target.components().skip_while(|part| !matches!(part, Component::Normal(_)));
    let absolute: PathBuf = [Component::RootDir].into_iter().chain(names).collect();
    let directory = absolute.parent()?;
    (directory.parent()? == Path::new(MACHINE_ALIAS)).then_some(absolute)
}

/// Returns when the node's `/tmp` was created, which survives a restart. If that is unknown, this start counts.
fn first_start() -> io::Result<SystemTime> {
    let tmp = Path::new("/tmp");
    match platform().birth_time(tmp, &tmp.metadata()?) {
        Some(birth) if host_directory_of(tmp).exists() => Ok(birth),
        _ => fs::symlink_metadata(MACHINE_ALIAS)?.modified(),
    }
}
