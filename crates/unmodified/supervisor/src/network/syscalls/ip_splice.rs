//! `sendfile` and `splice` between an IP socket and a file or pipe. The supervisor copies the data.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::FileExt as _;
use std::rc::Rc;

use nix::libc;
use rustix::event::PollFlags;
use rustix::fs::OFlags;
use rustix::io::{Errno, ioctl_fionread};
use splitbrain_tcpip::{Direction, ReadRequest, WriteRequest};

use crate::abi::{Address, NULL};
use crate::action::SyscallAction::{Block, Return};
use crate::action::{Handled, errno_of};
use crate::arguments::CopyArgs;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::network::syscalls::ip_sockets::SocketCall;
use crate::network::syscalls::ip_transfer::{fail_or_wait, finish_write};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::transfer::Nonblocking;

/// Returns `None` if neither file is an IP socket.
pub fn splice(
    supervisor: &mut Supervisor,
    tid: Tid,
    syscall: &Registers,
    from: &Rc<Descriptor>,
    to: &Rc<Descriptor>,
) -> Option<Handled> {
    let CopyArgs { from_offset, to_offset, length, flags, .. } = match syscall.number() {
        libc::SYS_splice => syscall.decode(),
        libc::SYS_sendfile => {
            let (to, from, from_offset, length): (Fd, Fd, Address, u64) = syscall.decode();
            CopyArgs { from, from_offset, to, to_offset: NULL, length, flags: 0 }
        }
        _ => return None,
    };
    let length = length.min(i32::MAX as u64) as usize;
    let is_sendfile = syscall.number() == libc::SYS_sendfile;
    let is_nonblocking = flags as u32 & libc::SPLICE_F_NONBLOCK != 0;
    let has_offset = from_offset != NULL || to_offset != NULL;
    let call = |file: &Rc<Descriptor>, socket| SocketCall { tid, syscall: *syscall, file: Rc::clone(file), socket };
    Some(match (&from.kind, &to.kind) {
        (FileKind::Regular | FileKind::Substitute(_) | FileKind::MemoryDevice, FileKind::IpSocket(socket))
            if is_sendfile =>
        {
            send_file(supervisor, &call(to, *socket), from, from_offset, length)
        }
        (FileKind::Pipe, FileKind::IpSocket(_)) | (FileKind::IpSocket(_), FileKind::Pipe) if has_offset => {
            Err(Errno::SPIPE)
        }
        (FileKind::Pipe, FileKind::IpSocket(socket)) if !is_sendfile => {
            let wait = wait_for_pipe(supervisor, tid, from, PollFlags::IN, is_nonblocking);
            wait.unwrap_or_else(|| send_pipe(supervisor, &call(to, *socket), from, length))
        }
        (FileKind::IpSocket(socket), FileKind::Pipe) => {
            let wait = wait_for_pipe(supervisor, tid, to, PollFlags::OUT, is_nonblocking);
            wait.unwrap_or_else(|| fill_pipe(supervisor, &call(from, *socket), to, length))
        }
        (FileKind::IpSocket(_), _) | (_, FileKind::IpSocket(_)) => Err(Errno::INVAL),
        _ => return None,
    })
}

/// Sends up to `count` bytes of a file. Advances the offset at the address `offset`, or else the position of the file.
fn send_file(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    from: &Descriptor,
    offset: Address,
    count: usize,
) -> Handled {
    let given: Option<i64> = supervisor.memory(call.tid).read_optional(offset)?;
    let mut file = File::from(supervisor.dup_fd(call.tid, from.fd).ok_or(Errno::BADF)?);
    let start = match given {
        _ if from.flags(call.tid) & OFlags::ACCMODE == OFlags::WRONLY => return Err(Errno::BADF),
        Some(start) => u64::try_from(start).map_err(|_| Errno::INVAL)?,
        None => file.stream_position().map_err(errno_of)?,
    };
    // A blocking call restarts after each part.
    let before = supervisor.tasks[call.tid].transferred() as usize;
    let metadata = file.metadata().map_err(errno_of)?;
    let available = if metadata.is_file() { metadata.len().saturating_sub(start) as usize } else { usize::MAX };
    let length = available.min(count - before);
    if length == 0 {
        return Ok(Return(before as i64));
    }
    let request = WriteRequest { length, is_continued: before > 0, ..WriteRequest::default() };
    let written = supervisor.stack().write(call.socket, &request, |length| {
        let mut data = vec![0; length];
        file.read_exact_at(&mut data, start).map(|()| data).map_err(errno_of)
    });
    let end = start + written.unwrap_or(0) as u64;
    match given {
        Some(_) => supervisor.memory(call.tid).write(offset, &end)?,
        None => file.seek(SeekFrom::Start(end)).map(drop).map_err(errno_of)?,
    }
    finish_write(supervisor, call, 0, written, before + length)
}

/// Returns `None` if a pipe is ready.
fn wait_for_pipe(
    supervisor: &mut Supervisor,
    tid: Tid,
    pipe: &Rc<Descriptor>,
    wanted: PollFlags,
    is_nonblocking: bool,
) -> Option<Handled> {
    match supervisor.is_ready(tid, pipe, wanted) {
        Some(false) if is_nonblocking || pipe.flags(tid).contains(OFlags::NONBLOCK) => Some(Err(Errno::AGAIN)),
        Some(false) => Some(Ok(Block(supervisor.watch(tid, vec![(Rc::clone(pipe), wanted)]), None))),
        _ => None,
    }
}

/// Sends up to `count` of the bytes that a pipe holds now.
fn send_pipe(supervisor: &mut Supervisor, call: &SocketCall, pipe: &Descriptor, count: usize) -> Handled {
    let mut pipe = File::from(pipe.dup.as_ref().ok_or(Errno::BADF)?.try_clone().map_err(errno_of)?);
    let length = count.min(ioctl_fionread(&pipe)? as usize);
    if length == 0 {
        return Ok(Return(0));
    }
    let written =
        supervisor.stack().write(call.socket, &WriteRequest { length, ..WriteRequest::default() }, |length| {
            let mut data = vec![0; length];
            pipe.read_exact(&mut data).map(|()| data).map_err(errno_of)
        });
    finish_write(supervisor, call, 0, written, 0)
}

/// Moves up to `room` bytes from a socket into a pipe.
fn fill_pipe(supervisor: &mut Supervisor, call: &SocketCall, pipe: &Descriptor, room: usize) -> Handled {
    let _nonblocking = Nonblocking::set(pipe);
    let dup = pipe.dup.as_ref().ok_or(Errno::BADF)?;
    let mut written = 0;
    // The socket keeps what the pipe has no room for.
    let peek = ReadRequest { room, flags: libc::MSG_PEEK, ..ReadRequest::default() };
    if let Err(errno) =
        supervisor.stack().read(call.socket, &peek, |data| rustix::io::write(dup, data).map(|count| written = count))
    {
        return fail_or_wait(supervisor, call, Direction::Receive, 0, errno);
    }
    if written > 0 {
        supervisor.stack().read(call.socket, &ReadRequest { room: written, ..ReadRequest::default() }, |_| Ok(()))?;
    }
    Ok(Return(written as i64))
}
