//! Identifies what a syscall asks about a file, for `repeats.rs`.

use std::fs;

use nix::libc;
use rustix::io::ioctl_fionread;

use crate::abi::Address;
use crate::arch;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::memory::UserMemory;
use crate::process::fdinfo_field;
use crate::registers::Registers;
use crate::spin::progress::repeats::Query;

impl Query {
    /// Returns `None` for a read, and for any syscall that is no query.
    pub fn of_syscall(syscall: &Registers, memory: UserMemory<'_>) -> Option<Self> {
        let path = match syscall.number() {
            arch::SYS_open | arch::SYS_access | arch::SYS_stat | arch::SYS_lstat | arch::SYS_mkdir => syscall.decode(),
            libc::SYS_openat
            | libc::SYS_faccessat
            | libc::SYS_faccessat2
            | libc::SYS_newfstatat
            | libc::SYS_statx
            | libc::SYS_mkdirat => {
                let (_dirfd, path): (Fd, Address) = syscall.decode();
                path
            }
            libc::SYS_close | libc::SYS_fstat | libc::SYS_getdents64 | libc::SYS_ioctl | libc::SYS_epoll_ctl => {
                return Some(Self::Auxiliary);
            }
            // A loop that takes file locks must not pause while it holds one.
            libc::SYS_fcntl if matches!(syscall.decode(), (Fd(_), libc::F_SETFL)) => return Some(Self::Auxiliary),
            _ => return None,
        };
        let path = memory.read_string(path, libc::PATH_MAX as usize).ok()?;
        // With an empty path, the call is an `fstat`.
        Some(if path.is_empty() { Self::Auxiliary } else { Self::Path(path) })
    }

    /// Returns `None` for a read that consumes data.
    pub fn of_read(tid: Tid, file: &Descriptor) -> Option<Self> {
        match file.kind {
            FileKind::Regular => {
                let position = fdinfo_field(tid.as_pid(), file.fd, "pos:")?.parse().ok()?;
                let length = fs::metadata(format!("/proc/{tid}/fd/{}", file.fd)).ok()?.len();
                let file = file.inode;
                Some(if position < length { Self::Read { file, position } } else { Self::ReadAtEnd(file) })
            }
            FileKind::Pipe => (ioctl_fionread(file.dup.as_ref()?) == Ok(0)).then_some(Self::ReadAtEnd(file.inode)),
            _ => None,
        }
    }
}
