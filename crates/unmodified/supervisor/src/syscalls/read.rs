//! The syscalls that read from an fd or accept on it. The kernel gets one only when it cannot block.

use std::rc::Rc;

use nix::libc;
use rustix::event::PollFlags;
use rustix::fs::OFlags;
use rustix::io::{Errno, ioctl_fionread};
use rustix::net::SocketType;
use rustix::net::sockopt::{Timeout, socket_type};
use rustix::termios::{LocalModes, SpecialCodeIndex, tcgetattr};

use crate::abi::{Address, Iovec, Pollfd};
use crate::action::SyscallAction::{Block, PassThrough, Restart};
use crate::action::{Handled, execute};
use crate::arguments::Syscall;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::machine::virtual_files::Content;
use crate::network::syscalls::ip_sockets::SocketCall;
use crate::network::syscalls::ip_transfer;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::random::fill_with_random;
use crate::syscalls::signals::read_signalfd;
use crate::syscalls::sockets::route_receive;
use crate::syscalls::timers::check_timerfd_cancelled;
use crate::syscalls::transfer::{attempt_transfer, check_read_args, message_flags, rest_of, socket_deadline};
use crate::time::{MILLISECOND, Nanoseconds};

fn is_plain_read(syscall: &Registers) -> bool {
    [libc::SYS_read, libc::SYS_readv, libc::SYS_preadv2].contains(&syscall.number())
}

/// `read`, its vectored forms, `recvfrom`, `recvmsg`, `recvmmsg`, `accept` and `accept4`.
pub fn read(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let tid = call.tid;
    if let Some(socket_call) = SocketCall::of(supervisor, tid, call) {
        return ip_transfer::read(supervisor, &socket_call);
    }
    let Ok(file) = supervisor.descriptor(tid, fd) else { return Ok(PassThrough) };
    if supervisor.tasks[tid].awaited_file().is_some_and(|awaited| awaited.inode != file.inode) {
        // Another thread has closed the fd meanwhile. The data of the next file with that number is not for this one.
        return Err(Errno::BADF);
    }
    if supervisor.network.is_some() && file.inode == supervisor.streams.stdin_inode {
        supervisor.console.note_read(tid, !supervisor.streams.is_stdin_empty());
    }
    match &file.kind {
        FileKind::Substitute(substitute) if is_plain_read(call) => match substitute.file.content {
            Content::Random => {
                fill_with_random(supervisor, tid, &check_read_args(supervisor.memory(tid), call)?.buffers)
            }
            Content::Directory(_) => Err(Errno::ISDIR),
            _ => Ok(PassThrough),
        },
        FileKind::Regular if is_plain_read(call) => supervisor.read_from_disk(tid, call, &file),
        FileKind::Epoll => Ok(PassThrough),
        FileKind::Socket { .. } if waits_for_all(tid, call, &file) => read_all(supervisor, tid, call, file),
        FileKind::Socket { .. } | FileKind::Unknown => read_from_stream(supervisor, tid, call, file),
        kind if kind.can_block() && is_plain_read(call) => read_from_stream(supervisor, tid, call, file),
        _ => Ok(PassThrough),
    }
}

/// `pread64` and `preadv`, which wait only for a slow disk.
pub fn pread(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let file = supervisor.descriptor(call.tid, fd).ok().filter(|file| matches!(file.kind, FileKind::Regular));
    file.map_or(Ok(PassThrough), |file| supervisor.read_from_disk(call.tid, call, &file))
}

/// An offset of -1 means the file position. Like the filter, this looks only at its lower half.
pub fn preadv2(
    supervisor: &mut Supervisor,
    call: &Syscall,
    fd: Fd,
    _iovecs: Address,
    _count: u64,
    offset: i32,
) -> Handled {
    if offset == -1 { read(supervisor, call, fd) } else { pread(supervisor, call, fd) }
}

fn read_from_stream(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: Rc<Descriptor>) -> Handled {
    let is_known_ready = std::mem::take(&mut supervisor.tasks[tid].read_is_ready).then_some(true);
    match is_known_ready.or_else(|| supervisor.is_ready(tid, &file, PollFlags::IN)) {
        Some(true) => read_without_blocking(supervisor, tid, syscall, &file),
        Some(false) => wait_for_data(supervisor, tid, syscall, Rc::clone(&file))
            .unwrap_or_else(|| read_without_blocking(supervisor, tid, syscall, &file)),
        None => {
            // Let the thread itself poll the fd first.
            let pollfd = Pollfd { fd: file.fd.0, events: libc::POLLIN, revents: 0 };
            let read = *syscall;
            execute(supervisor.poll_in_place_of(tid, syscall, &[pollfd]).0, move |supervisor, ready| {
                let wait = if ready == 0 { wait_for_data(supervisor, tid, &read, file) } else { None };
                wait.unwrap_or_else(|| {
                    supervisor.tasks[tid].read_is_ready = true;
                    Ok(Restart { transferred: 0 })
                })
            })
        }
    }
}

/// Decides about a read that finds nothing. Returns `None` if the kernel answers it at once.
fn wait_for_data(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: Rc<Descriptor>) -> Option<Handled> {
    let flags = file.flags(tid);
    if flags.contains(OFlags::NONBLOCK)
        || message_flags(syscall) & (libc::MSG_DONTWAIT | libc::MSG_ERRQUEUE | libc::MSG_OOB) != 0
    {
        return None;
    }
    let buffers = check_read_args(supervisor.memory(tid), syscall).ok()?.buffers;
    if flags & OFlags::ACCMODE == OFlags::WRONLY || is_plain_read(syscall) && Iovec::total_length(&buffers) == 0 {
        return None;
    }
    if matches!(file.kind, FileKind::Pipe)
        && file.dup.is_some()
        && !supervisor.inodes.mounts.is_pipe_device(file.inode.device)
    {
        // A FIFO that has never had a writer is at its end, although `poll` does not say so.
        let interests = vec![(file, PollFlags::IN)];
        return Some(attempt_transfer(supervisor, tid, *syscall, interests, 0, None));
    }
    let terminal_deadline = || terminal_timeout(&file).map(|timeout| supervisor.clock.now() + timeout);
    let deadline = socket_deadline(supervisor, &file, Timeout::Recv).or_else(terminal_deadline);
    Some(Ok(Block(supervisor.watch(tid, vec![(file, PollFlags::IN)]), deadline)))
}

/// Returns after how long the read of a terminal returns 0, if it is set up that way. See termios(3).
fn terminal_timeout(file: &Descriptor) -> Option<Nanoseconds> {
    let FileKind::Device = file.kind else { return None };
    let settings = tcgetattr(file.dup.as_ref()?).ok()?;
    let has_timeout =
        !settings.local_modes.contains(LocalModes::ICANON) && settings.special_codes[SpecialCodeIndex::VMIN] == 0;
    has_timeout.then(|| u64::from(settings.special_codes[SpecialCodeIndex::VTIME]) * 100 * MILLISECOND)
}

fn waits_for_all(tid: Tid, syscall: &Registers, file: &Descriptor) -> bool {
    message_flags(syscall) & (libc::MSG_WAITALL | libc::MSG_DONTWAIT) == libc::MSG_WAITALL
        && syscall.number() != libc::SYS_recvmmsg
        && file.dup.as_ref().is_some_and(|dup| socket_type(dup) == Ok(SocketType::STREAM))
        && !file.flags(tid).contains(OFlags::NONBLOCK)
}

/// A blocking read from a stream with `MSG_WAITALL`.
fn read_all(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: Rc<Descriptor>) -> Handled {
    let buffers = check_read_args(supervisor.memory(tid), syscall)?.buffers;
    let total = Iovec::total_length(&buffers);
    let deadline = socket_deadline(supervisor, &file, Timeout::Recv);
    if message_flags(syscall) & libc::MSG_PEEK == 0 {
        let rest = rest_of(&supervisor.tasks, tid, syscall, &buffers);
        let interests = vec![(file, PollFlags::IN)];
        return attempt_transfer(supervisor, tid, rest, interests, total, deadline);
    }
    let has_all = file.dup.as_ref().is_none_or(|dup| ioctl_fionread(dup).is_ok_and(|bytes| bytes >= total));
    if has_all || supervisor.is_ready(tid, &file, PollFlags::RDHUP) == Some(true) {
        return route_receive(supervisor, tid, syscall, &file);
    }
    Ok(Block(supervisor.watch(tid, vec![(file, PollFlags::IN | PollFlags::RDHUP)]), deadline))
}

/// Lets a read or accept proceed that will not block. Some have results that must be translated.
fn read_without_blocking(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: &Descriptor) -> Handled {
    match file.kind {
        FileKind::Socket { .. } => route_receive(supervisor, tid, syscall, file),
        FileKind::Signalfd => read_signalfd(supervisor, tid, syscall),
        FileKind::Notifier => check_timerfd_cancelled(supervisor, tid, file).map(|()| PassThrough),
        _ => Ok(PassThrough),
    }
}
