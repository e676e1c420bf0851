//! Refuses the changes to the host's files that Landlock cannot: those of modes, owners, times and extended attributes.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use nix::libc;
use rustix::fs::{Mode, OFlags, open};
use splitbrain_sys::{SyscallReply, arch};

use crate::config::RawPath;
use crate::linux::mounts::fd_path;
use crate::linux::stopped_syscalls::{Caller, SyscallNumbers};

pub(super) const ATTRIBUTE_SYSCALLS: [SyscallNumbers; 19] = [
    SyscallNumbers { native: arch::SYS_chmod, i386: 15, arm: 15 },
    SyscallNumbers { native: libc::SYS_fchmod, i386: 94, arm: 94 },
    SyscallNumbers { native: libc::SYS_fchmodat, i386: 306, arm: 333 },
    SyscallNumbers { native: arch::SYS_fchmodat2, i386: 452, arm: 452 },
    SyscallNumbers { native: arch::SYS_chown, i386: 212, arm: 212 },
    SyscallNumbers { native: arch::SYS_lchown, i386: 198, arm: 198 },
    SyscallNumbers { native: libc::SYS_fchown, i386: 207, arm: 207 },
    SyscallNumbers { native: libc::SYS_fchownat, i386: 298, arm: 325 },
    SyscallNumbers { native: arch::SYS_utime, i386: 30, arm: 30 },
    SyscallNumbers { native: arch::SYS_utimes, i386: 271, arm: 269 },
    SyscallNumbers { native: arch::SYS_futimesat, i386: 299, arm: 326 },
    SyscallNumbers { native: libc::SYS_utimensat, i386: 320, arm: 348 },
    // 32-bit programs have a second one for 64-bit times.
    SyscallNumbers { native: libc::SYS_utimensat, i386: 412, arm: 412 },
    SyscallNumbers { native: libc::SYS_setxattr, i386: 226, arm: 226 },
    SyscallNumbers { native: libc::SYS_lsetxattr, i386: 227, arm: 227 },
    SyscallNumbers { native: libc::SYS_fsetxattr, i386: 228, arm: 228 },
    SyscallNumbers { native: libc::SYS_removexattr, i386: 235, arm: 235 },
    SyscallNumbers { native: libc::SYS_lremovexattr, i386: 236, arm: 236 },
    SyscallNumbers { native: libc::SYS_fremovexattr, i386: 237, arm: 237 },
];

/// Allows the [`ATTRIBUTE_SYSCALLS`] only below some paths.
pub(super) struct AttributeLimits {
    writable: Vec<PathBuf>,
}

impl AttributeLimits {
    pub fn new(writable: &[RawPath]) -> Self {
        Self { writable: writable.iter().filter_map(|path| path.canonicalize().ok()).collect() }
    }

    /// There is no `caller` if its memory is unreadable.
    pub fn reply_to(&self, number: i64, caller: Option<&Caller<'_>>) -> SyscallReply {
        // If the file cannot be opened, the syscall fails too.
        let is_allowed = caller.is_some_and(|caller| changed_file(number, caller).is_none_or(|it| self.allows(&it)));
        if is_allowed { SyscallReply::Execute } else { SyscallReply::Fail(libc::EACCES) }
    }

    fn allows(&self, file: &File) -> bool {
        let (Ok(path), Ok(status)) = (fs::read_link(fd_path(file)), file.metadata()) else { return false };
        let has_no_name = path.is_relative() || status.nlink() == 0;
        has_no_name || self.writable.iter().any(|writable| path.starts_with(writable))
    }
}

/// Opens the file that one of the [`ATTRIBUTE_SYSCALLS`] names.
fn changed_file(number: i64, caller: &Caller<'_>) -> Option<File> {
    let at = |flags: i32| match caller.path_with_own_proc(Some(0), 1) {
        Some(path) => (Some(path), flags & libc::AT_SYMLINK_NOFOLLOW != 0),
        None => (Some(caller.descriptor(Some(0))), false),
    };
    let (path, keeps_link) = match number {
        libc::SYS_fchmod | libc::SYS_fchown | libc::SYS_fsetxattr | libc::SYS_fremovexattr => {
            (Some(caller.descriptor(Some(0))), false)
        }
        arch::SYS_lchown | libc::SYS_lsetxattr | libc::SYS_lremovexattr => (caller.path_with_own_proc(None, 0), true),
        libc::SYS_fchmodat | arch::SYS_futimesat => at(0),
        arch::SYS_fchmodat2 | libc::SYS_utimensat => at(caller.argument(3) as i32),
        libc::SYS_fchownat => at(caller.argument(4) as i32),
        _ => (caller.path_with_own_proc(None, 0), false),
    };
    let mut flags = OFlags::PATH | OFlags::CLOEXEC;
    flags.set(OFlags::NOFOLLOW, keeps_link);
    open(path?, flags, Mode::empty()).ok().map(File::from)
}
