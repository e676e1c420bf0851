//! Blocking transfers that may be larger than the room or the data in a pipe or socket.
//!
//! The kernel executes the syscall while the file is nonblocking. After a partial result the thread
//! restarts it for the rest, and after `EAGAIN` it blocks in the supervisor.

use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::io::Errno;
use rustix::net::sockopt::{Timeout, socket_timeout};

use crate::abi::{Address, Iovec, Msghdr, NULL, Timespec};
use crate::action::SyscallAction::{Block, PassThrough, Restart, Return};
use crate::action::{Handled, execute};
use crate::arguments::{DatagramArgs, MmsgArgs, MsgArgs, PositionedArgs, TransferArgs};
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::Tid;
use crate::memory::{UserMemory, access_ok};
use crate::readiness::FileInterest;
use crate::registers::{Registers, failure, is_interruption};
use crate::state::Supervisor;
use crate::tasks::Tasks;
use crate::time::Nanoseconds;

/// Where a read puts what it receives.
pub struct ReadArgs {
    pub buffers: Vec<Iovec>,
    /// The `msg_name` of a `recvmsg` or `recvmmsg`; otherwise null.
    pub msg_name: Address,
}

pub fn is_accept(syscall: &Registers) -> bool {
    [libc::SYS_accept, libc::SYS_accept4].contains(&syscall.number())
}

/// Returns the `MSG_` flags of a read or write.
pub fn message_flags(syscall: &Registers) -> i32 {
    match syscall.number() {
        libc::SYS_recvfrom | libc::SYS_sendto => syscall.decode::<DatagramArgs>().flags,
        libc::SYS_recvmmsg | libc::SYS_sendmmsg => syscall.decode::<MmsgArgs>().flags,
        libc::SYS_recvmsg | libc::SYS_sendmsg => syscall.decode::<MsgArgs>().flags,
        libc::SYS_preadv2 | libc::SYS_pwritev2 if syscall.decode::<PositionedArgs>().flags & libc::RWF_NOWAIT != 0 => {
            libc::MSG_DONTWAIT
        }
        _ => 0,
    }
}

/// Makes an open file nonblocking until it is dropped. No other thread runs meanwhile.
pub struct Nonblocking(Rc<OwnedFd>, OFlags);

impl Nonblocking {
    pub fn set(file: &Descriptor) -> Option<Self> {
        let dup = file.dup.as_ref()?;
        let flags = fcntl_getfl(dup).ok()?;
        fcntl_setfl(dup, flags | OFlags::NONBLOCK).ok().map(|()| Self(Rc::clone(dup), flags))
    }
}

impl Drop for Nonblocking {
    fn drop(&mut self) {
        // The file had these flags before.
        let _ = fcntl_setfl(&self.0, self.1);
    }
}

/// Attempts `rest`, the syscall for what is still missing, and otherwise waits for `interests`. The transfer is
/// complete with `total` bytes in all. With 0, any result completes it.
pub fn attempt_transfer(
    supervisor: &mut Supervisor,
    tid: Tid,
    rest: Registers,
    interests: Vec<FileInterest>,
    total: u64,
    deadline: Option<Nanoseconds>,
) -> Handled {
    let nonblocking: Vec<_> = interests.iter().filter_map(|(file, _)| Nonblocking::set(file)).collect();
    let before = supervisor.tasks[tid].transferred();
    execute(rest, move |supervisor, result| {
        // Without duplicates the syscall has really blocked, until the watchdog interrupted it.
        let would_block = result == failure(Errno::AGAIN) || nonblocking.is_empty() && is_interruption(result);
        let transferred = before + u64::try_from(result).unwrap_or(0);
        Ok(match result {
            _ if would_block => Block(supervisor.watch(tid, interests), deadline),
            1.. if transferred < total => Restart { transferred },
            _ if before > 0 => Return(transferred.cast_signed()),
            _ => PassThrough,
        })
    })
}

/// Returns the deadline that `SO_RCVTIMEO` or `SO_SNDTIMEO` sets for a syscall that blocks now.
pub fn socket_deadline(supervisor: &Supervisor, file: &Descriptor, direction: Timeout) -> Option<Nanoseconds> {
    let FileKind::Socket { .. } = file.kind else { return None };
    let timeout = socket_timeout(file.dup.as_ref()?, direction).ok()??;
    Some(supervisor.clock.now().saturating_add(u64::try_from(timeout.as_nanos()).unwrap_or(Nanoseconds::MAX)))
}

/// Returns the buffers of a read or write; `None` for another syscall, or for a bad pointer.
pub fn buffers_of(memory: UserMemory<'_>, syscall: &Registers) -> Option<Vec<Iovec>> {
    let TransferArgs { pointer, count, .. } = syscall.decode();
    match syscall.number() {
        libc::SYS_read | libc::SYS_recvfrom | libc::SYS_write | libc::SYS_pwrite64 | libc::SYS_sendto => {
            Some(vec![Iovec { iov_base: pointer, iov_len: count }])
        }
        libc::SYS_readv | libc::SYS_preadv2 | libc::SYS_writev | libc::SYS_pwritev | libc::SYS_pwritev2 => {
            memory.read_iovecs(pointer, count).ok()
        }
        libc::SYS_recvmsg | libc::SYS_sendmsg => memory.read_message_iovecs(&memory.read(pointer).ok()?).ok(),
        _ => None,
    }
}

/// Returns the syscall with which a read or write begins or continues. It continues without addresses, at the first
/// buffer that has not been transferred in full.
pub fn rest_of(tasks: &Tasks, tid: Tid, syscall: &Registers, buffers: &[Iovec]) -> Registers {
    let transferred = tasks[tid].transferred();
    let mut end = 0;
    if transferred == 0 {
        return *syscall;
    }
    let current = buffers.iter().find(|buffer| {
        end += buffer.iov_len;
        end > transferred
    });
    let Some(Iovec { iov_base, iov_len }) = current else { return *syscall };
    let remaining = end - transferred;
    let (number, flags) = match syscall.number() {
        libc::SYS_recvfrom | libc::SYS_recvmsg => (libc::SYS_recvfrom, message_flags(syscall)),
        libc::SYS_sendto | libc::SYS_sendmsg => (libc::SYS_sendto, message_flags(syscall)),
        _ => (libc::SYS_write, 0),
    };
    let start = iov_base + iov_len - remaining;
    syscall.replaced_by(number, [syscall.fd().to_arg(), start, remaining, flags as u64, 0, 0])
}

/// Returns how much a read or write has transferred that the watchdog has interrupted; `None` if the
/// thread is in no such syscall, or if that is complete or has failed.
pub fn unfinished_transfer(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<u64> {
    if syscall.was_interrupted() {
        return syscall.can_have_trap_mark().then_some(0);
    }
    if ![libc::SYS_write, libc::SYS_writev].contains(&syscall.number()) {
        return None;
    }
    let total = Iovec::total_length(&buffers_of(supervisor.memory(tid), syscall)?);
    let is_blocking = !supervisor.examine(tid, syscall.fd()).ok()?.flags(tid).contains(OFlags::NONBLOCK);
    u64::try_from(syscall.result()).ok().filter(|written| is_blocking && (1..total).contains(written))
}

/// Checks the pointers that Linux checks before it waits for data, or consumes any.
pub fn check_read_args(memory: UserMemory<'_>, syscall: &Registers) -> Result<ReadArgs, Errno> {
    let TransferArgs { pointer, count, .. } = syscall.decode();
    if syscall.number() == libc::SYS_recvmmsg {
        memory.read_optional::<Timespec>(syscall.decode::<MmsgArgs>().timeout)?;
    }
    let (buffers, msg_name) = match syscall.number() {
        libc::SYS_read | libc::SYS_recvfrom => {
            access_ok(pointer)?;
            (vec![Iovec { iov_base: pointer, iov_len: count }], NULL)
        }
        libc::SYS_readv | libc::SYS_preadv2 => (memory.read_iovecs(pointer, count)?, NULL),
        libc::SYS_recvmsg | libc::SYS_recvmmsg => {
            let message: Msghdr = memory.read(pointer)?;
            (memory.read_message_iovecs(&message)?, message.msg_name)
        }
        _ => (Vec::new(), NULL),
    };
    Ok(ReadArgs { buffers, msg_name })
}
