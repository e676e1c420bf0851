//! Reads and writes on IP sockets. The supervisor copies the data between the program and the stack.

use nix::libc;
use rustix::io::Errno;
use rustix::net::{RecvFlags, recv};
use splitbrain_tcpip::{Direction, ReadRequest, ReadResult, SocketProtocol, WriteRequest};

use crate::abi::{Address, Iovec, MAX_SOCKADDR_BYTES, Mmsghdr, Msghdr, NULL, Timespec, UIO_MAXIOV, field_address};
use crate::action::SyscallAction::{Block, BlockPartway, Return};
use crate::action::{Handled, execute};
use crate::arguments::{PositionedArgs, TransferArgs, TypedHandler as _};
use crate::ids::Fd;
use crate::memory::UserMemory;
use crate::network::syscalls::ip_sockets::{SocketCall, accept, accept4, wait_for_socket};
use crate::registers::failure;
use crate::state::Supervisor;
use crate::syscalls::transfer::message_flags;

/// The length to which Linux cuts the buffers of one syscall.
const MAX_RW_COUNT: u64 = 0x7fff_f000;
/// The default of `optmem_max`, which limits ancillary data.
const MAX_CONTROL_BYTES: u64 = 1 << 17;

/// The arguments of a read or write, in the form of a `msghdr`.
#[derive(Default)]
struct Message {
    buffers: Vec<Iovec>,
    /// The `sockaddr`.
    name: Address,
    /// For a write, the length of the name. For a read, the address of that length.
    name_length: u64,
    /// The ancillary data.
    control: Address,
    control_length: u64,
    /// The `msghdr`, if there is one.
    header: Address,
}

impl Message {
    fn of(memory: UserMemory<'_>, call: &SocketCall) -> Result<Self, Errno> {
        let TransferArgs { pointer, count, .. } = call.decode();
        let single = |iov_len| vec![Iovec { iov_base: pointer, iov_len }];
        let message = match call.number() {
            libc::SYS_read | libc::SYS_write => Self { buffers: single(count), ..Self::default() },
            libc::SYS_recvfrom | libc::SYS_sendto => {
                let (_, _flags, name, name_length): (TransferArgs, i32, Address, u64) = call.decode();
                Self { buffers: single(count.min(MAX_RW_COUNT)), name, name_length, ..Self::default() }
            }
            libc::SYS_recvmsg | libc::SYS_sendmsg => return Self::in_header(memory, call, pointer),
            _ => Self { buffers: memory.read_iovecs(pointer, count)?, ..Self::default() },
        };
        message.check_ranges(memory, call)
    }

    fn in_header(memory: UserMemory<'_>, call: &SocketCall, header: Address) -> Result<Self, Errno> {
        let fields: Msghdr = memory.read(header)?;
        let (name, name_length) = match call.number() {
            libc::SYS_recvmsg | libc::SYS_recvmmsg => (fields.msg_name, field_address!(header, Msghdr, msg_namelen)),
            _ if fields.msg_namelen == 0 => (NULL, 0),
            _ => (fields.msg_name, u64::from(fields.msg_namelen).min(MAX_SOCKADDR_BYTES)),
        };
        let buffers = memory.read_message_iovecs(&fields)?;
        let message = Self {
            buffers,
            name,
            name_length,
            control: fields.msg_control,
            control_length: fields.msg_controllen,
            header,
        };
        message.check_ranges(memory, call)
    }

    /// Linux checks these before it consumes any data. It cuts a single buffer first, except in `read` and `write`.
    fn check_ranges(self, memory: UserMemory<'_>, call: &SocketCall) -> Result<Self, Errno> {
        let is_cut = self.buffers.len() == 1 && ![libc::SYS_read, libc::SYS_write].contains(&call.number());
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
        let mut skip = offset as u64;
        let mut left = length as u64;
        let mut parts = Vec::new();
        for buffer in &self.buffers {
            let start = skip.min(buffer.iov_len);
            let iov_len = (buffer.iov_len - start).min(left);
            skip -= start;
            left -= iov_len;
            if iov_len > 0 {
                parts.push(Iovec { iov_base: buffer.iov_base + start, iov_len });
            }
        }
        parts
    }

    /// Writes what a read returns besides its data.
    fn report(&self, memory: UserMemory<'_>, result: &ReadResult, flags: i32) -> Result<(), Errno> {
        if self.name != NULL {
            memory.write_sockaddr(self.name, self.name_length, &result.name)?;
        }
        if self.header != NULL {
            // Linux drops ancillary data for which it finds no memory.
            let length = memory.write_bytes(self.control, &result.control).map_or(0, |()| result.control.len() as u64);
            let flags = result.flags | flags & libc::MSG_CMSG_CLOEXEC;
            memory.write(field_address!(self.header, Msghdr, msg_flags), &flags)?;
            memory.write(field_address!(self.header, Msghdr, msg_controllen), &length)?;
        }
        Ok(())
    }
}

/// `read`, its vectored forms, `recvfrom`, `recvmsg`, `recvmmsg`, `accept` and `accept4`.
pub fn read(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    clear_sigio(supervisor, call);
    match call.number() {
        libc::SYS_accept => return accept.invoke(supervisor, call),
        libc::SYS_accept4 => return accept4.invoke(supervisor, call),
        libc::SYS_recvmmsg => return recvmmsg.invoke(supervisor, call),
        _ => {}
    }
    let message = Message::of(supervisor.memory(call.tid), call)?;
    let flags = message_flags(call);
    if message.length() == 0 && ![libc::SYS_recvfrom, libc::SYS_recvmsg].contains(&call.number()) {
        return Ok(Return(0));
    }
    let before = supervisor.tasks[call.tid].transferred() as usize;
    match read_message(supervisor, call, &message, flags, before) {
        Ok(result) if result.needs_more && call.may_block(flags) => {
            let copied = if flags & libc::MSG_PEEK == 0 { before + result.length } else { 0 };
            wait_for_rest(supervisor, call, Direction::Receive, copied)
        }
        Ok(result) => Ok(Return((before + result.length) as i64)),
        Err(_) if before > 0 => Ok(Return(before as i64)),
        Err(errno) => fail_or_wait(supervisor, call, Direction::Receive, flags, errno),
    }
}

/// Unlike Linux, this honors the timeout while it waits. See BUGS in recvmmsg(2).
fn recvmmsg(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    _: Fd,
    headers: Address,
    count: u32,
    flags: i32,
    timeout: Address,
) -> Handled {
    let timeout: Option<Timespec> = supervisor.memory(call.tid).read_optional(timeout)?;
    if timeout.is_some_and(|timeout| !timeout.is_valid()) {
        return Err(Errno::INVAL);
    }
    let first = supervisor.tasks[call.tid].transferred();
    if first == 0 && flags & libc::MSG_ERRQUEUE == 0 {
        supervisor.stack().check_error(call.socket)?;
    }
    let count = u64::from(count);
    for index in first..count {
        let flags = if index > 0 && flags & libc::MSG_WAITFORONE != 0 { flags | libc::MSG_DONTWAIT } else { flags };
        let header = headers.wrapping_add(index * size_of::<Mmsghdr>() as u64);
        let result = Message::in_header(supervisor.memory(call.tid), call, header).and_then(|message| {
            let result = read_message(supervisor, call, &message, flags, 0)?;
            supervisor.memory(call.tid).write(field_address!(header, Mmsghdr, msg_len), &(result.length as u32))?;
            Ok(result)
        });
        match result {
            Ok(result) if result.flags & libc::MSG_OOB != 0 => return Ok(Return(index.cast_signed() + 1)),
            Ok(_) => continue,
            Err(errno) if index == 0 => return fail_or_wait(supervisor, call, Direction::Receive, flags, errno),
            Err(Errno::AGAIN) if waits(call, flags) => {
                let deadline = timeout.map(|timeout| supervisor.clock.deadline_after(timeout));
                return Ok(match wait_for_rest(supervisor, call, Direction::Receive, index as usize)? {
                    BlockPartway { reason, transferred, .. } if deadline.is_some() => {
                        BlockPartway { reason, deadline, transferred }
                    }
                    action => action,
                });
            }
            Err(Errno::AGAIN) => {}
            // The call returns the messages so far, and the next one gets the error.
            Err(errno) => supervisor.stack().defer_error(call.socket, errno),
        }
        return Ok(Return(index.cast_signed()));
    }
    Ok(Return(count.cast_signed()))
}

/// Returns whether a call waits if it finds nothing. A read of urgent data or of an error never does.
fn waits(call: &SocketCall, flags: i32) -> bool {
    let is_write = [libc::SYS_sendto, libc::SYS_sendmsg, libc::SYS_sendmmsg].contains(&call.number());
    (is_write || flags & (libc::MSG_ERRQUEUE | libc::MSG_OOB) == 0) && call.may_block(flags)
}

/// `write`, its vectored forms, `sendto`, `sendmsg` and `sendmmsg`.
pub fn write(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    clear_sigio(supervisor, call);
    match call.number() {
        libc::SYS_sendmmsg => return sendmmsg.invoke(supervisor, call),
        libc::SYS_pwrite64 | libc::SYS_pwritev => return Err(Errno::SPIPE),
        // An offset of -1 means the current position, which a socket accepts.
        libc::SYS_pwritev2 if call.decode::<PositionedArgs>().offset != u64::MAX => return Err(Errno::SPIPE),
        _ => {}
    }
    let message = Message::of(supervisor.memory(call.tid), call)?;
    let flags = message_flags(call);
    if message.length() == 0 && [libc::SYS_writev, libc::SYS_pwritev2].contains(&call.number()) {
        return Ok(Return(0));
    }
    let before = supervisor.tasks[call.tid].transferred() as usize;
    let written = write_message(supervisor, call, &message, flags, before);
    finish_write(supervisor, call, flags, written, message.length())
}

/// A message that does not fit into a TCP socket ends the call, even a blocking one.
fn sendmmsg(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    _: Fd,
    headers: Address,
    count: u32,
    flags: i32,
) -> Handled {
    let count = u64::from(count).min(UIO_MAXIOV);
    for index in 0..count {
        let header = headers.wrapping_add(index * size_of::<Mmsghdr>() as u64);
        let is_whole = Message::in_header(supervisor.memory(call.tid), call, header).and_then(|message| {
            let written = write_message(supervisor, call, &message, flags, 0)?;
            supervisor.memory(call.tid).write(field_address!(header, Mmsghdr, msg_len), &(written as u32))?;
            Ok(written == message.length())
        });
        match is_whole {
            Ok(true) => {}
            Ok(false) => return Ok(Return(index.cast_signed() + 1)),
            Err(errno) if index == 0 => return finish_write(supervisor, call, flags, Err(errno), 0),
            // The error is lost, but not the signal.
            Err(Errno::PIPE) => return raise_sigpipe(supervisor, call, flags, index.cast_signed()),
            Err(_) => return Ok(Return(index.cast_signed())),
        }
    }
    Ok(Return(count.cast_signed()))
}

/// Reads into the buffers of a message, after the bytes that earlier attempts have `copied`.
fn read_message(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    message: &Message,
    flags: i32,
    copied: usize,
) -> Result<ReadResult, Errno> {
    let control_room = if message.control == NULL { 0 } else { message.control_length.min(MAX_CONTROL_BYTES) as usize };
    // Only UDP needs to know, and finding out costs a syscall.
    let may_block = supervisor.stack().transport(call.socket) == SocketProtocol::Udp && call.may_block(flags);
    let request = ReadRequest { room: message.length().saturating_sub(copied), flags, copied, control_room, may_block };
    let memory = supervisor.tasks.process_of(call.tid).memory.as_user(call.tid);
    let stack = &mut supervisor.network.as_mut().expect("node has a network").stack;
    let result = stack.read(call.socket, &request, |data| {
        if memory.scatter(&message.slice(copied, data.len()), data) == data.len() { Ok(()) } else { Err(Errno::FAULT) }
    })?;
    message.report(memory, &result, flags).map(|()| result)
}

/// Writes as much of a message as fits, after the bytes that were written `before`.
fn write_message(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    message: &Message,
    flags: i32,
    before: usize,
) -> Result<usize, Errno> {
    // This advances the time of the stack, which is borrowed alongside the memory below.
    supervisor.stack();
    let memory = supervisor.tasks.process_of(call.tid).memory.as_user(call.tid);
    let name = if message.name == NULL { None } else { Some(memory.read_sockaddr(message.name, message.name_length)?) };
    if message.control_length > MAX_CONTROL_BYTES {
        return Err(Errno::NOBUFS);
    }
    let control = memory.read_bytes(message.control, message.control_length as usize)?;
    let length = message.length().saturating_sub(before);
    let request = WriteRequest { length, flags, name: name.as_deref(), control: &control, is_continued: before > 0 };
    let stack = &mut supervisor.network.as_mut().expect("node has a network").stack;
    stack.write(call.socket, &request, |length| memory.gather(&message.slice(before, length)))
}

/// Decides about a write of `total` bytes, of which this attempt has `written` some.
pub fn finish_write(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    flags: i32,
    written: Result<usize, Errno>,
    total: usize,
) -> Handled {
    let before = supervisor.tasks[call.tid].transferred() as usize;
    match written {
        Ok(count @ 1..) if before + count < total && call.may_block(flags) => {
            wait_for_rest(supervisor, call, Direction::Send, before + count)
        }
        Ok(count) => Ok(Return((before + count) as i64)),
        Err(Errno::AGAIN) if before > 0 => wait_for_rest(supervisor, call, Direction::Send, before),
        Err(_) if before > 0 => Ok(Return(before as i64)),
        Err(Errno::PIPE) => raise_sigpipe(supervisor, call, flags, failure(Errno::PIPE)),
        Err(errno) => fail_or_wait(supervisor, call, Direction::Send, flags, errno),
    }
}

/// Handles the error of a call that has transferred nothing: `EAGAIN` blocks it, if it may block.
pub fn fail_or_wait(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    direction: Direction,
    flags: i32,
    errno: Errno,
) -> Handled {
    match errno {
        Errno::AGAIN if waits(call, flags) => wait_for_socket(supervisor, call, direction, errno),
        errno => Err(errno),
    }
}

/// Blocks a thread whose syscall has transferred something already.
fn wait_for_rest(supervisor: &mut Supervisor, call: &SocketCall, direction: Direction, transferred: usize) -> Handled {
    Ok(match wait_for_socket(supervisor, call, direction, Errno::AGAIN)? {
        Block(reason, deadline) => BlockPartway { reason, deadline, transferred: transferred as u64 },
        _ if transferred > 0 => Return(transferred as i64),
        action => action,
    })
}

/// Lets the kernel send `SIGPIPE`, unless the call suppresses it, and then returns `result`.
fn raise_sigpipe(supervisor: &mut Supervisor, call: &SocketCall, flags: i32, result: i64) -> Handled {
    let is_open = supervisor.descriptor(call.tid, call.file.fd).is_ok_and(|file| file.inode == call.file.inode);
    if flags & libc::MSG_NOSIGNAL != 0 || supervisor.stack().transport(call.socket) == SocketProtocol::Udp || !is_open {
        return Ok(Return(result));
    }
    supervisor.network().tokens.get(call.socket).ok_or(Errno::PIPE)?.break_pipe()?;
    let write = call.replaced_by(libc::SYS_sendto, [call.file.fd.0 as u64, NULL, 0, 0, NULL, 0]);
    execute(write, move |_, _| Ok(Return(result)))
}

/// Removes the bytes with which the supervisor has made a token raise `SIGIO`.
fn clear_sigio(supervisor: &Supervisor, call: &SocketCall) {
    let is_async = supervisor.network().tokens.get(call.socket).is_some_and(|token| token.is_async);
    if let Some(dup) = &call.file.dup
        && is_async
    {
        // There may be none.
        let _ = recv(dup, &mut [0; 1_024], RecvFlags::DONTWAIT);
    }
}
