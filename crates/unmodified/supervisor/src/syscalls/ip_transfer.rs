//! Reads and writes on IP sockets. The supervisor copies the data between the program and the stack.

use nix::libc;
use rustix::io::Errno;
use rustix::net::{RecvFlags, recv};
use splitbrain_tcpip::{Direction, ReadRequest, ReadResult, SocketProtocol, WriteRequest};

use crate::abi::{Address, Iovec, MAX_SOCKADDR_BYTES, Mmsghdr, Msghdr, NULL, Timespec, UIO_MAXIOV, field_address};
use crate::action::SyscallAction::{Block, BlockPartway, Return};
use crate::action::{Handled, execute};
use crate::memory::UserMemory;
use crate::registers::failure;
use crate::state::Supervisor;
use crate::syscalls::ip_sockets::{SocketCall, accept};
use crate::syscalls::transfer::{is_accept, message_flags};

/// The length to which Linux cuts the buffers of one syscall.
const MAX_RW_COUNT: u64 = 0x7fff_f000;
/// The default of `optmem_max`, which limits ancillary data.
const MAX_CONTROL_BYTES: u64 = 1 << 17;

/// The arguments of a read or write, in the form of a `msghdr`.
#[derive(Default)]
struct Message {
    buffers: Vec<Iovec>,
    /// For a write, the `sockaddr` and its length. For a read, the `sockaddr` and the address of its length.
    name: [u64; 2],
    control: [u64; 2],
    /// The `msghdr`, if there is one.
    header: Address,
}

impl Message {
    fn of(memory: UserMemory<'_>, call: &SocketCall) -> Result<Self, Errno> {
        let [_, pointer, count, _, name, name_length] = call.syscall.args();
        let single = |iov_len| vec![Iovec { iov_base: pointer, iov_len }];
        let message = match call.syscall.number() {
            libc::SYS_read | libc::SYS_write => Self { buffers: single(count), ..Self::default() },
            libc::SYS_recvfrom | libc::SYS_sendto => {
                Self { buffers: single(count.min(MAX_RW_COUNT)), name: [name, name_length], ..Self::default() }
            }
            libc::SYS_recvmsg | libc::SYS_sendmsg => return Self::in_header(memory, call, pointer),
            _ => Self { buffers: memory.read_iovecs(pointer, count)?, ..Self::default() },
        };
        message.check_ranges(memory, call)
    }

    fn in_header(memory: UserMemory<'_>, call: &SocketCall, header: Address) -> Result<Self, Errno> {
        let fields: Msghdr = memory.read(header)?;
        let name = match call.syscall.number() {
            libc::SYS_recvmsg | libc::SYS_recvmmsg => [fields.msg_name, field_address!(header, Msghdr, msg_namelen)],
            _ if fields.msg_namelen == 0 => [NULL, 0],
            _ => [fields.msg_name, u64::from(fields.msg_namelen).min(MAX_SOCKADDR_BYTES)],
        };
        let (buffers, control) = (memory.read_message_iovecs(&fields)?, [fields.msg_control, fields.msg_controllen]);
        Self { buffers, name, control, header }.check_ranges(memory, call)
    }

    /// Linux checks these before it consumes any data. It cuts a single buffer first, except in `read` and `write`.
    fn check_ranges(self, memory: UserMemory<'_>, call: &SocketCall) -> Result<Self, Errno> {
        let is_cut = self.buffers.len() == 1 && ![libc::SYS_read, libc::SYS_write].contains(&call.syscall.number());
        let max_length = if is_cut { MAX_RW_COUNT } else { u64::MAX };
        for buffer in &self.buffers {
            memory.check_user_range(buffer.iov_base, buffer.iov_len.min(max_length))?;
        }
        Ok(self)
    }

    fn length(&self) -> usize {
        Iovec::total_length(&self.buffers).min(MAX_RW_COUNT) as usize
    }

    /// Returns the parts of the buffers that hold `length` bytes from an offset on.
    fn slice(&self, offset: usize, length: usize) -> Vec<Iovec> {
        let (mut skip, mut left) = (offset as u64, length as u64);
        let parts = self.buffers.iter().map(|buffer| {
            let start = skip.min(buffer.iov_len);
            let iov_len = (buffer.iov_len - start).min(left);
            (skip, left) = (skip - start, left - iov_len);
            Iovec { iov_base: buffer.iov_base + start, iov_len }
        });
        parts.filter(|part| part.iov_len > 0).collect()
    }

    /// Writes what a read returns besides its data.
    fn report(&self, memory: UserMemory<'_>, result: &ReadResult, flags: i32) -> Result<(), Errno> {
        if self.name[0] != NULL {
            memory.write_sockaddr(self.name[0], self.name[1], &result.name)?;
        }
        if self.header != NULL {
            // Linux drops ancillary data for which it finds no memory.
            let length =
                memory.write_bytes(self.control[0], &result.control).map_or(0, |()| result.control.len() as u64);
            let flags = result.flags | flags & libc::MSG_CMSG_CLOEXEC;
            memory.write(field_address!(self.header, Msghdr, msg_flags), &flags)?;
            memory.write(field_address!(self.header, Msghdr, msg_controllen), &length)?;
        }
        Ok(())
    }
}

/// `read`, its vectored forms, `recvfrom`, `recvmsg`, `recvmmsg`, `accept` and `accept4`.
pub fn read(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    supervisor.clear_sigio(call);
    match call.syscall.number() {
        _ if is_accept(&call.syscall) => return accept(supervisor, call),
        libc::SYS_recvmmsg => return recvmmsg(supervisor, call),
        _ => {}
    }
    let (message, flags) = (Message::of(supervisor.memory(call.tid), call)?, message_flags(&call.syscall));
    if message.length() == 0 && ![libc::SYS_recvfrom, libc::SYS_recvmsg].contains(&call.syscall.number()) {
        return Ok(Return(0));
    }
    let before = supervisor.tasks[call.tid].transferred() as usize;
    match supervisor.read_message(call, &message, flags, before) {
        Ok(result) if result.needs_more && call.may_block(flags) => {
            let copied = if flags & libc::MSG_PEEK == 0 { before + result.length } else { 0 };
            supervisor.wait_for_rest(call, Direction::Receive, copied)
        }
        Ok(result) => Ok(Return((before + result.length) as i64)),
        Err(_) if before > 0 => Ok(Return(before as i64)),
        Err(errno) => supervisor.fail_or_wait(call, Direction::Receive, flags, errno),
    }
}

/// Unlike Linux, this honors the timeout while it waits. See BUGS in recvmmsg(2).
fn recvmmsg(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    let ([_, headers, count, _, timeout, _], flags) = (call.syscall.args(), message_flags(&call.syscall));
    let timeout: Option<Timespec> = supervisor.memory(call.tid).read_optional(timeout)?;
    if timeout.is_some_and(|timeout| !timeout.is_valid()) {
        return Err(Errno::INVAL);
    }
    let first = supervisor.tasks[call.tid].transferred();
    if first == 0 && flags & libc::MSG_ERRQUEUE == 0 {
        supervisor.stack().check_error(call.socket)?;
    }
    let count = u64::from(count as u32);
    for index in first..count {
        let flags = if index > 0 && flags & libc::MSG_WAITFORONE != 0 { flags | libc::MSG_DONTWAIT } else { flags };
        let header = headers.wrapping_add(index * size_of::<Mmsghdr>() as u64);
        let result = Message::in_header(supervisor.memory(call.tid), call, header).and_then(|message| {
            let result = supervisor.read_message(call, &message, flags, 0)?;
            supervisor.memory(call.tid).write(field_address!(header, Mmsghdr, msg_len), &(result.length as u32))?;
            Ok(result)
        });
        match result {
            Ok(result) if result.flags & libc::MSG_OOB != 0 => return Ok(Return(index.cast_signed() + 1)),
            Ok(_) => continue,
            Err(errno) if index == 0 => return supervisor.fail_or_wait(call, Direction::Receive, flags, errno),
            Err(Errno::AGAIN) if waits(call, flags) => {
                let deadline = timeout.map(|timeout| supervisor.clock.deadline_after(timeout));
                return Ok(match supervisor.wait_for_rest(call, Direction::Receive, index as usize)? {
                    BlockPartway { reason, transferred, .. } if deadline.is_some() => {
                        BlockPartway { reason, deadline, transferred }
                    }
                    action => action,
                });
            }
            Err(Errno::AGAIN) => {}
            Err(errno) => supervisor.stack().defer_error(call.socket, errno),
        }
        return Ok(Return(index.cast_signed()));
    }
    Ok(Return(count.cast_signed()))
}

/// Returns whether a call waits if it finds nothing. A read of urgent data or of an error never does.
fn waits(call: &SocketCall, flags: i32) -> bool {
    let is_write = [libc::SYS_sendto, libc::SYS_sendmsg, libc::SYS_sendmmsg].contains(&call.syscall.number());
    (is_write || flags & (libc::MSG_ERRQUEUE | libc::MSG_OOB) == 0) && call.may_block(flags)
}

/// `write`, its vectored forms, `sendto`, `sendmsg` and `sendmmsg`.
pub fn write(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    supervisor.clear_sigio(call);
    match call.syscall.number() {
        libc::SYS_sendmmsg => return sendmmsg(supervisor, call),
        libc::SYS_pwrite64 | libc::SYS_pwritev => return Err(Errno::SPIPE),
        libc::SYS_pwritev2 if call.syscall.args()[3] != u64::MAX => return Err(Errno::SPIPE),
        _ => {}
    }
    let (message, flags) = (Message::of(supervisor.memory(call.tid), call)?, message_flags(&call.syscall));
    if message.length() == 0 && [libc::SYS_writev, libc::SYS_pwritev2].contains(&call.syscall.number()) {
        return Ok(Return(0));
    }
    let before = supervisor.tasks[call.tid].transferred() as usize;
    let written = supervisor.write_message(call, &message, flags, before);
    supervisor.finish_write(call, flags, written, message.length())
}

/// A message that does not fit into a TCP socket ends the call, even a blocking one.
fn sendmmsg(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    let ([_, headers, count, ..], flags) = (call.syscall.args(), message_flags(&call.syscall));
    let count = u64::from(count as u32).min(UIO_MAXIOV);
    for index in 0..count {
        let header = headers.wrapping_add(index * size_of::<Mmsghdr>() as u64);
        let is_whole = Message::in_header(supervisor.memory(call.tid), call, header).and_then(|message| {
            let written = supervisor.write_message(call, &message, flags, 0)?;
            supervisor.memory(call.tid).write(field_address!(header, Mmsghdr, msg_len), &(written as u32))?;
            Ok(written == message.length())
        });
        match is_whole {
            Ok(true) => {}
            Ok(false) => return Ok(Return(index.cast_signed() + 1)),
            Err(errno) if index == 0 => return supervisor.finish_write(call, flags, Err(errno), 0),
            // The error is lost, but not the signal.
            Err(Errno::PIPE) => return supervisor.raise_sigpipe(call, flags, index.cast_signed()),
            Err(_) => return Ok(Return(index.cast_signed())),
        }
    }
    Ok(Return(count.cast_signed()))
}

impl Supervisor {
    fn read_message(
        &mut self,
        call: &SocketCall,
        message: &Message,
        flags: i32,
        copied: usize,
    ) -> Result<ReadResult, Errno> {
        let control_room =
            if message.control[0] == NULL { 0 } else { message.control[1].min(MAX_CONTROL_BYTES) as usize };
        // Only UDP needs to know, and finding out costs a syscall.
        let may_block = self.stack().transport(call.socket) == SocketProtocol::Udp && call.may_block(flags);
        let request =
            ReadRequest { room: message.length().saturating_sub(copied), flags, copied, control_room, may_block };
        let memory = self.tasks.process_of(call.tid).memory.as_user(call.tid);
        let stack = &mut self.network.as_mut().expect("node has a network").stack;
        let result = stack.read(call.socket, &request, |data| {
            if memory.scatter(&message.slice(copied, data.len()), data) == data.len() {
                Ok(())
            } else {
                Err(Errno::FAULT)
            }
        })?;
        message.report(memory, &result, flags).map(|()| result)
    }

    fn write_message(
        &mut self,
        call: &SocketCall,
        message: &Message,
        flags: i32,
        before: usize,
    ) -> Result<usize, Errno> {
        self.stack();
        let (memory, [name, name_length]) = (self.tasks.process_of(call.tid).memory.as_user(call.tid), message.name);
        let name = if name == NULL { None } else { Some(memory.read_sockaddr(name, name_length)?) };
        let control = match message.control {
            [address, length @ ..=MAX_CONTROL_BYTES] => memory.read_bytes(address, length as usize)?,
            _ => return Err(Errno::NOBUFS),
        };
        let length = message.length().saturating_sub(before);
        let request =
            WriteRequest { length, flags, name: name.as_deref(), control: &control, is_continued: before > 0 };
        let stack = &mut self.network.as_mut().expect("node has a network").stack;
        stack.write(call.socket, &request, |length| memory.gather(&message.slice(before, length)))
    }

    /// Decides about a write of `total` bytes, of which this attempt has `written` some.
    pub fn finish_write(
        &mut self,
        call: &SocketCall,
        flags: i32,
        written: Result<usize, Errno>,
        total: usize,
    ) -> Handled {
        let before = self.tasks[call.tid].transferred() as usize;
        match written {
            Ok(count @ 1..) if before + count < total && call.may_block(flags) => {
                self.wait_for_rest(call, Direction::Send, before + count)
            }
            Ok(count) => Ok(Return((before + count) as i64)),
            Err(Errno::AGAIN) if before > 0 => self.wait_for_rest(call, Direction::Send, before),
            Err(_) if before > 0 => Ok(Return(before as i64)),
            Err(Errno::PIPE) => self.raise_sigpipe(call, flags, failure(Errno::PIPE)),
            Err(errno) => self.fail_or_wait(call, Direction::Send, flags, errno),
        }
    }

    pub fn fail_or_wait(&mut self, call: &SocketCall, direction: Direction, flags: i32, errno: Errno) -> Handled {
        match errno {
            Errno::AGAIN if waits(call, flags) => self.wait_for_socket(call, direction, errno),
            Errno::AGAIN => self.fail_empty_poll(),
            errno => Err(errno),
        }
    }

    /// Blocks a thread whose syscall has transferred something already.
    fn wait_for_rest(&mut self, call: &SocketCall, direction: Direction, transferred: usize) -> Handled {
        Ok(match self.wait_for_socket(call, direction, Errno::AGAIN)? {
            Block(reason, deadline) => BlockPartway { reason, deadline, transferred: transferred as u64 },
            _ if transferred > 0 => Return(transferred as i64),
            action => action,
        })
    }

    /// Lets the kernel send `SIGPIPE`, unless the call suppresses it, and then returns `result`.
    fn raise_sigpipe(&mut self, call: &SocketCall, flags: i32, result: i64) -> Handled {
        let is_open = self.descriptor(call.tid, call.file.fd).is_ok_and(|file| file.inode == call.file.inode);
        if flags & libc::MSG_NOSIGNAL != 0 || self.stack().transport(call.socket) == SocketProtocol::Udp || !is_open {
            return Ok(Return(result));
        }
        self.network().tokens.get(call.socket).ok_or(Errno::PIPE)?.break_pipe()?;
        let write = call.syscall.replaced_by(libc::SYS_sendto, [call.file.fd.0 as u64, NULL, 0, 0, NULL, 0]);
        execute(write, move |_, _| Ok(Return(result)))
    }

    /// Removes the bytes with which the supervisor has made a token raise `SIGIO`.
    fn clear_sigio(&self, call: &SocketCall) {
        let is_async = self.network().tokens.get(call.socket).is_some_and(|token| token.is_async);
        if let Some(dup) = &call.file.dup
            && is_async
        {
            // There may be none.
            let _ = recv(dup, &mut [0; 1_024], RecvFlags::DONTWAIT);
        }
    }
}
