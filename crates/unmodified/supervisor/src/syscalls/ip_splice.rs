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
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::Tid;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::ip_sockets::SocketCall;
use crate::syscalls::transfer::Nonblocking;

/// Returns `None` if neither file is an IP socket.
pub fn splice(
    supervisor: &mut Supervisor,
    tid: Tid,
    syscall: &Registers,
    from: &Rc<Descriptor>,
    to: &Rc<Descriptor>,
) -> Option<Handled> {
    if ![libc::SYS_sendfile, libc::SYS_splice].contains(&syscall.number()) {
        return None;
    }
    let call = |file: &Rc<Descriptor>, socket| SocketCall { tid, syscall: *syscall, file: Rc::clone(file), socket };
    let args = syscall.args();
    let (offsets, length, flags) = match syscall.number() {
        libc::SYS_sendfile => ([args[2], NULL], args[3], 0),
        _ => ([args[1], args[3]], args[4], args[5] as u32),
    };
    let (is_sendfile, length) = (syscall.number() == libc::SYS_sendfile, length.min(i32::MAX as u64) as usize);
    let is_nonblocking = flags & libc::SPLICE_F_NONBLOCK != 0;
    Some(match (&from.kind, &to.kind) {
        (FileKind::Regular | FileKind::Substitute(_) | FileKind::MemoryDevice, FileKind::IpSocket(socket))
            if is_sendfile =>
        {
            supervisor.send_file(&call(to, *socket), from, offsets[0], length)
        }
        (FileKind::Pipe, FileKind::IpSocket(_)) | (FileKind::IpSocket(_), FileKind::Pipe) if offsets != [NULL; 2] => {
            Err(Errno::SPIPE)
        }
        (FileKind::Pipe, FileKind::IpSocket(socket)) if !is_sendfile => {
            let wait = supervisor.wait_for_pipe(tid, from, PollFlags::IN, is_nonblocking);
            wait.unwrap_or_else(|| supervisor.send_pipe(&call(to, *socket), from, length))
        }
        (FileKind::IpSocket(socket), FileKind::Pipe) => {
            let wait = supervisor.wait_for_pipe(tid, to, PollFlags::OUT, is_nonblocking);
            wait.unwrap_or_else(|| supervisor.fill_pipe(&call(from, *socket), to, length))
        }
        (FileKind::IpSocket(_), _) | (_, FileKind::IpSocket(_)) => Err(Errno::INVAL),
        _ => return None,
    })
}

impl Supervisor {
    fn send_file(&mut self, call: &SocketCall, from: &Descriptor, offset: Address, count: usize) -> Handled {
        let given: Option<i64> = self.memory(call.tid).read_optional(offset)?;
        let mut file = File::from(self.dup_fd(call.tid, from.fd).ok_or(Errno::BADF)?);
        let start = match given {
            _ if from.flags(call.tid) & OFlags::ACCMODE == OFlags::WRONLY => return Err(Errno::BADF),
            Some(start) => u64::try_from(start).map_err(|_| Errno::INVAL)?,
            None => file.stream_position().map_err(errno_of)?,
        };
        let (before, metadata) = (self.tasks[call.tid].transferred() as usize, file.metadata().map_err(errno_of)?);
        let available = if metadata.is_file() { metadata.len().saturating_sub(start) as usize } else { usize::MAX };
        let length = available.min(count - before);
        if length == 0 {
            return Ok(Return(before as i64));
        }
        let request = WriteRequest { length, is_continued: before > 0, ..WriteRequest::default() };
        let written = self.stack().write(call.socket, &request, |length| {
            let mut data = vec![0; length];
            file.read_exact_at(&mut data, start).map(|()| data).map_err(errno_of)
        });
        let end = start + written.unwrap_or(0) as u64;
        match given {
            Some(_) => self.memory(call.tid).write(offset, &end)?,
            None => file.seek(SeekFrom::Start(end)).map(drop).map_err(errno_of)?,
        }
        self.finish_write(call, 0, written, before + length)
    }

    /// Returns `None` if a pipe is ready.
    fn wait_for_pipe(
        &mut self,
        tid: Tid,
        pipe: &Rc<Descriptor>,
        wanted: PollFlags,
        is_nonblocking: bool,
    ) -> Option<Handled> {
        match self.is_ready(tid, pipe, wanted) {
            Some(false) if is_nonblocking || pipe.flags(tid).contains(OFlags::NONBLOCK) => Some(self.fail_empty_poll()),
            Some(false) => Some(Ok(Block(self.watch(tid, vec![(Rc::clone(pipe), wanted)]), None))),
            _ => None,
        }
    }

    fn send_pipe(&mut self, call: &SocketCall, pipe: &Descriptor, count: usize) -> Handled {
        let mut pipe = File::from(pipe.dup.as_ref().ok_or(Errno::BADF)?.try_clone().map_err(errno_of)?);
        let length = count.min(ioctl_fionread(&pipe)? as usize);
        if length == 0 {
            return Ok(Return(0));
        }
        let written = self.stack().write(call.socket, &WriteRequest { length, ..WriteRequest::default() }, |length| {
            let mut data = vec![0; length];
            pipe.read_exact(&mut data).map(|()| data).map_err(errno_of)
        });
        self.finish_write(call, 0, written, 0)
    }

    fn fill_pipe(&mut self, call: &SocketCall, pipe: &Descriptor, room: usize) -> Handled {
        let (_nonblocking, dup, mut written) = (Nonblocking::set(pipe), pipe.dup.as_ref().ok_or(Errno::BADF)?, 0);
        // The socket keeps what the pipe has no room for.
        let peek = ReadRequest { room, flags: libc::MSG_PEEK, ..ReadRequest::default() };
        if let Err(errno) =
            self.stack().read(call.socket, &peek, |data| rustix::io::write(dup, data).map(|count| written = count))
        {
            return self.fail_or_wait(call, Direction::Receive, 0, errno);
        }
        if written > 0 {
            self.stack().read(call.socket, &ReadRequest { room: written, ..ReadRequest::default() }, |_| Ok(()))?;
        }
        Ok(Return(written as i64))
    }
}
