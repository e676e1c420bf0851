//! The syscalls that read from an fd or accept on it. The kernel gets one only when it cannot block.

use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileTypeExt as _;
use std::rc::Rc;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl};
use rustix::io::Errno;
use rustix::net::sockopt::{Timeout, socket_timeout};

use crate::abi::{Address, Iovec, Msghdr, NULL, Plain as _, Pollfd, Timespec};
use crate::ids::{Fd, Tid};
use crate::memory::access_ok;
use crate::process::fdinfo_field;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::streams::is_readable;
use crate::thread::SyscallAction::{Block, PassThrough, Rewrite};
use crate::thread::{Handled, OnExit, Resume, WaitReason};
use crate::time::Nanoseconds;

/// Where a read puts what it receives.
pub struct ReadArgs {
    pub buffers: Vec<Iovec>,
    /// The `msg_name` of a `recvmsg` or `recvmmsg`; otherwise null.
    pub msg_name: Address,
}

/// Returns whether [`read`] is the handler of a syscall.
pub fn is_read(syscall: &Registers) -> bool {
    const READS: [i64; 5] =
        [libc::SYS_read, libc::SYS_readv, libc::SYS_recvfrom, libc::SYS_recvmsg, libc::SYS_recvmmsg];
    READS.contains(&syscall.number()) || is_accept(syscall)
}

pub fn is_accept(syscall: &Registers) -> bool {
    [libc::SYS_accept, libc::SYS_accept4].contains(&syscall.number())
}

/// Returns the `MSG_` flags of a read.
pub fn recv_flags(syscall: &Registers) -> i32 {
    match syscall.number() {
        libc::SYS_recvfrom | libc::SYS_recvmmsg => syscall.args()[3] as i32,
        libc::SYS_recvmsg => syscall.args()[2] as i32,
        _ => 0,
    }
}

/// `read`, `readv`, `recvfrom`, `recvmsg`, `recvmmsg`, `accept` and `accept4`.
pub fn read(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let fd = syscall.fd();
    let is_stdin = fd == Fd::STDIN && supervisor.has_node_stdin(tid);
    let metadata = if is_stdin { None } else { fs::metadata(format!("/proc/{tid}/fd/{fd}")).ok() };
    if is_stdin || metadata.as_ref().is_some_and(|file| supervisor.streams.is_stdin(file)) {
        let would_block = !supervisor.streams.has_input() && supervisor.streams.is_stdin_blocking();
        return if would_block {
            block(supervisor, tid, syscall, WaitReason::StdinRead, None)
        } else {
            Ok(PassThrough)
        };
    }
    if syscall.number() == libc::SYS_read
        && metadata.as_ref().is_some_and(|file| supervisor.random.is_random_file(file))
    {
        let [_, buffer, length, ..] = syscall.args();
        return supervisor.fill_with_random(tid, buffer, length);
    }
    if recv_flags(syscall) & libc::MSG_DONTWAIT != 0 {
        return supervisor.read_without_blocking(tid, syscall);
    }
    let kind = metadata.map(|file| file.file_type());
    if kind.is_none_or(|kind| kind.is_file() || kind.is_char_device() || kind.is_dir()) {
        return Ok(PassThrough);
    }
    let Some(dup) = supervisor.pollable_dup(tid, fd) else {
        // Let the thread itself poll the fd first.
        let pollfd = supervisor.write_scratch(tid, &Pollfd { fd: fd.0, events: libc::POLLIN, revents: 0 }.to_bytes());
        return Ok(Rewrite(syscall.replaced_by(libc::SYS_poll, [pollfd, 1, 0, 0, 0, 0]), OnExit::ReadIfReady));
    };
    if fcntl_getfl(&dup).is_ok_and(|flags| flags.contains(OFlags::NONBLOCK)) || is_readable(&dup) {
        return supervisor.read_without_blocking(tid, syscall);
    }
    // `SO_RCVTIMEO`.
    let timeout = socket_timeout(&dup, Timeout::Recv).ok().flatten();
    let timeout = timeout.map(|timeout| u64::try_from(timeout.as_nanos()).unwrap_or(Nanoseconds::MAX / 2));
    let deadline = timeout.map(|timeout| supervisor.clock.now() + timeout);
    block(supervisor, tid, syscall, supervisor.readable(dup), deadline)
}

/// Blocks a read, unless the kernel will reject its arguments at once.
fn block(
    supervisor: &Supervisor,
    tid: Tid,
    syscall: &Registers,
    reason: WaitReason,
    deadline: Option<Nanoseconds>,
) -> Handled {
    Ok(if supervisor.check_read_args(tid, syscall).is_ok() { Block(reason, deadline) } else { PassThrough })
}

/// `close`, `dup2` and `dup3` on fd 0.
pub fn replace_stdin(supervisor: &mut Supervisor, tid: Tid, _: &Registers) -> Handled {
    supervisor.tasks.process_of_mut(tid).has_node_stdin = None;
    Ok(PassThrough)
}

impl Supervisor {
    /// Returns whether fd 0 of a thread is the pipe that the supervisor feeds.
    pub fn has_node_stdin(&mut self, tid: Tid) -> bool {
        let pid = self.tasks[tid].pid;
        *self.tasks[pid].has_node_stdin.get_or_insert_with(|| {
            fs::metadata(format!("/proc/{pid}/fd/0")).is_ok_and(|file| self.streams.is_stdin(&file))
        })
    }

    /// Returns a duplicate of an fd, if polling that tells whether the thread would block.
    pub fn pollable_dup(&self, tid: Tid, fd: Fd) -> Option<OwnedFd> {
        Some(self.tasks.process_of(tid)).filter(|process| !process.has_signalfd)?.dup_fd(fd)
    }

    /// Returns the cause for waiting on an fd that has just been found empty.
    pub fn readable(&self, dup: OwnedFd) -> WaitReason {
        WaitReason::Readable { dup: Rc::new(dup), seen: self.generation }
    }

    /// Checks the pointers that Linux checks before it waits for data, or consumes any.
    pub fn check_read_args(&self, tid: Tid, syscall: &Registers) -> Result<ReadArgs, Errno> {
        let (memory, [_, pointer, count, _, timeout, _]) = (self.memory(tid), syscall.args());
        if syscall.number() == libc::SYS_recvmmsg {
            memory.read_optional::<Timespec>(timeout)?;
        }
        let (buffers, msg_name) = match syscall.number() {
            libc::SYS_read | libc::SYS_recvfrom => {
                access_ok(pointer)?;
                (vec![Iovec { iov_base: pointer, iov_len: count }], NULL)
            }
            libc::SYS_readv => (memory.read_iovecs(pointer, count)?, NULL),
            libc::SYS_recvmsg | libc::SYS_recvmmsg => {
                let message: Msghdr = memory.read(pointer)?;
                (memory.read_message_iovecs(&message)?, message.msg_name)
            }
            _ => (Vec::new(), NULL),
        };
        Ok(ReadArgs { buffers, msg_name })
    }

    /// Lets a read or accept proceed that will not block. On an IP socket it has to be rewritten,
    /// since the kernel does not know the peer's address.
    pub fn read_without_blocking(&mut self, tid: Tid, syscall: &Registers) -> Handled {
        if is_accept(syscall) { Ok(self.accept(tid, syscall)) } else { self.receive_datagram(tid, syscall) }
    }

    /// Continues a read after the `poll` that was made in its place.
    pub fn read_if_ready(&mut self, tid: Tid, syscall: Registers, ready_fds: i64) -> Option<Resume> {
        if ready_fds == 0 && self.is_blocking(tid, syscall.fd()) && self.check_read_args(tid, &syscall).is_ok() {
            self.block_for_retry(tid, syscall);
            return None;
        }
        self.tasks[tid].read_is_ready = true;
        Some(Resume::WithRegisters(syscall.rewound()))
    }

    /// Returns whether an fd is open, and lacks `O_NONBLOCK`.
    fn is_blocking(&self, tid: Tid, fd: Fd) -> bool {
        let flags = fdinfo_field(self.tasks[tid].pid, fd, "flags:");
        flags.and_then(|flags| i32::from_str_radix(&flags, 8).ok()).is_some_and(|flags| flags & libc::O_NONBLOCK == 0)
    }
}
