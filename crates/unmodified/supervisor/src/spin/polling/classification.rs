//! Says which calls of a thread are the same.

use std::fs;

use nix::libc;
use rustix::io::ioctl_fionread;

use crate::abi::{Address, Iovec};
use crate::arch;
use crate::arguments::TransferArgs;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::memory::UserMemory;
use crate::process::fdinfo_field;
use crate::registers::Registers;
use crate::spin::polling::call::{Call, Fingerprint};
use crate::syscalls::cost_of;

/// Two writes are the same if they agree in so many bytes of so many buffers.
const COMPARED_BYTES: u64 = 256;
const COMPARED_BUFFERS: usize = 4;

/// The syscalls that take data or a connection from an fd.
pub(super) const READS: [i64; 7] = [
    libc::SYS_read,
    libc::SYS_readv,
    libc::SYS_recvfrom,
    libc::SYS_recvmsg,
    libc::SYS_recvmmsg,
    libc::SYS_accept,
    libc::SYS_accept4,
];

/// Returns whether a syscall is neither a repetition nor new.
pub(super) fn is_neutral(number: i64) -> bool {
    // Runtimes make these for locks, memory and ids, while they wait and while they work.
    const OF_RUNTIMES: [i64; 6] =
        [libc::SYS_futex, libc::SYS_getpid, libc::SYS_gettid, libc::SYS_getrandom, libc::SYS_mmap, libc::SYS_madvise];
    // A stop that only a simulated disk needs must not change the schedule.
    OF_RUNTIMES.contains(&number) || cost_of(number) == 0
}

/// Returns whether a syscall says by itself that the thread is waiting: a yield, or a poll with a zero timeout.
pub(super) fn is_impatient(syscall: &Registers) -> bool {
    let [_, _, third, fourth, ..] = syscall.args();
    match syscall.number() {
        libc::SYS_sched_yield => true,
        arch::SYS_poll => third as i32 == 0,
        arch::SYS_epoll_wait | libc::SYS_epoll_pwait => fourth as i32 == 0,
        _ => false,
    }
}

impl Call {
    /// Describes any syscall that is not one of [`READS`].
    pub fn of_syscall(syscall: &Registers, lines: u64, memory: UserMemory<'_>) -> Self {
        let number = syscall.number();
        // The syscall itself reports a bad pointer.
        let path_at = |address: Address| memory.read_string(address, libc::PATH_MAX as usize).unwrap_or_default();
        if let Some(buffers) = written_buffers(syscall, memory) {
            let has_offset = matches!(number, libc::SYS_pwrite64 | libc::SYS_pwritev | libc::SYS_pwritev2);
            let prefix_of = |it: &Iovec| memory.read_prefix(it.iov_base, it.iov_len.min(COMPARED_BYTES) as usize);
            let prefixes: Vec<_> = buffers.iter().take(COMPARED_BUFFERS).map(prefix_of).collect();
            let offset = has_offset.then(|| syscall.args()[3]);
            let bytes = Fingerprint::of((Iovec::total_length(&buffers), offset, prefixes));
            return Self::Write { target: Fingerprint::of((number, syscall.fd().0)), bytes, lines };
        }
        match number {
            arch::SYS_time
            | libc::SYS_clock_gettime
            | libc::SYS_gettimeofday
            | libc::SYS_times
            | libc::SYS_getrusage => Self::ReadClock,
            libc::SYS_sched_yield => Self::Yield,
            _ if FIRST_IS_PATH.contains(&number) => Self::Request(Fingerprint::of((number, path_at(syscall.decode())))),
            _ if SECOND_IS_PATH.contains(&number) => {
                let (_dirfd, path): (Fd, Address) = syscall.decode();
                Self::Request(Fingerprint::of((number, path_at(path))))
            }
            _ => Self::Request(Fingerprint::of(number)),
        }
    }

    /// Describes one of [`READS`]. On an IP socket, only its result shows whether it is an input.
    pub fn of_read(tid: Tid, file: &Descriptor) -> Self {
        let has_data = || file.dup.as_ref().is_some_and(|dup| ioctl_fionread(dup).is_ok_and(|bytes| bytes > 0));
        match file.kind {
            FileKind::Regular => Self::Request(Fingerprint::of(unread_part(tid, file.fd))),
            FileKind::Pipe | FileKind::Socket { .. } | FileKind::Device if has_data() => Self::Input,
            _ => Self::Request(Fingerprint::of(libc::SYS_read)),
        }
    }
}

/// Returns the buffers of a syscall that writes from memory. The syscall itself reports a bad pointer.
pub(super) fn written_buffers(syscall: &Registers, memory: UserMemory<'_>) -> Option<Vec<Iovec>> {
    let TransferArgs { pointer, count, .. } = syscall.decode();
    let buffers = match syscall.number() {
        libc::SYS_write | libc::SYS_pwrite64 | libc::SYS_sendto => {
            Ok(vec![Iovec { iov_base: pointer, iov_len: count }])
        }
        libc::SYS_writev | libc::SYS_pwritev | libc::SYS_pwritev2 => memory.read_iovecs(pointer, count),
        libc::SYS_sendmsg => memory.read(pointer).and_then(|header| memory.read_message_iovecs(&header)),
        _ => return None,
    };
    Some(buffers.unwrap_or_default())
}

const FIRST_IS_PATH: [i64; 9] = [
    arch::SYS_open,
    arch::SYS_access,
    arch::SYS_stat,
    arch::SYS_lstat,
    arch::SYS_readlink,
    arch::SYS_mkdir,
    arch::SYS_rmdir,
    arch::SYS_unlink,
    arch::SYS_rename,
];
const SECOND_IS_PATH: [i64; 12] = [
    libc::SYS_openat,
    libc::SYS_faccessat,
    libc::SYS_faccessat2,
    libc::SYS_newfstatat,
    libc::SYS_statx,
    libc::SYS_readlinkat,
    libc::SYS_mkdirat,
    libc::SYS_unlinkat,
    libc::SYS_renameat2,
    libc::SYS_fchmodat,
    libc::SYS_fchownat,
    libc::SYS_utimensat,
];

/// Returns the position in a regular file, and its length. `None` if the process hides its files.
fn unread_part(tid: Tid, fd: Fd) -> Option<(String, u64)> {
    let position = fdinfo_field(tid.as_pid(), fd, "pos:")?;
    Some((position, fs::metadata(format!("/proc/{tid}/fd/{fd}")).ok()?.len()))
}
