//! The syscalls on IP sockets that transfer no data. `splitbrain-tcpip` decides, and this file moves the
//! arguments and results, and blocks the thread.

use std::rc::Rc;

use nix::libc;
use rustix::event::PollFlags;
use rustix::fs::OFlags;
use rustix::io::Errno;
use splitbrain_tcpip::{Direction, Family, OptionValue, Queue, SocketId, SocketProtocol};

use crate::abi::{NULL, SOCK_TYPE_MASK};
use crate::action::SyscallAction::{Block, Return, Throttle};
use crate::action::{Handled, execute, on_success};
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::wait::WaitReason;

const SOCKET_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
/// `SOCK_MAX` and `IPPROTO_MAX`.
const TYPES: i32 = 11;
const PROTOCOLS: i32 = 263;
pub const SIOCATMARK: libc::Ioctl = 0x8905;
const SIOCOUTQNSD: libc::Ioctl = 0x894b;

/// A syscall on an IP socket.
pub struct SocketCall {
    pub tid: Tid,
    pub syscall: Registers,
    pub file: Rc<Descriptor>,
    pub socket: SocketId,
}

impl SocketCall {
    pub fn may_block(&self, flags: i32) -> bool {
        flags & libc::MSG_DONTWAIT == 0 && !self.file.flags(self.tid).contains(OFlags::NONBLOCK)
    }
}

pub fn socket(tid: Tid, syscall: &Registers) -> Handled {
    let [family, kind, protocol, ..] = syscall.args().map(|arg| arg as i32);
    let transport = match (kind & SOCK_TYPE_MASK, protocol) {
        _ if kind & !(SOCK_TYPE_MASK | SOCKET_FLAGS) != 0 => return Err(Errno::INVAL),
        (TYPES.., _) | (_, ..0 | PROTOCOLS..) => return Err(Errno::INVAL),
        (libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => SocketProtocol::Tcp,
        (libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => SocketProtocol::Udp,
        // No group is in `ping_group_range`.
        (libc::SOCK_DGRAM, libc::IPPROTO_ICMP | libc::IPPROTO_ICMPV6) => return Err(Errno::ACCESS),
        (libc::SOCK_STREAM | libc::SOCK_DGRAM, _) => return Err(Errno::PROTONOSUPPORT),
        (libc::SOCK_RAW, _) => return Err(Errno::PERM),
        _ => return Err(Errno::SOCKTNOSUPPORT),
    };
    let family = if family == libc::AF_INET6 { Family::V6 } else { Family::V4 };
    with_token(tid, syscall, kind & SOCKET_FLAGS, move |supervisor| Ok(supervisor.stack().open(transport, family)))
}

/// Lets the thread create a token, and gives that to the socket which `make` returns.
fn with_token(
    tid: Tid,
    syscall: &Registers,
    flags: i32,
    make: impl FnOnce(&mut Supervisor) -> Result<SocketId, Errno> + 'static,
) -> Handled {
    let arguments = [libc::AF_UNIX as u64, (libc::SOCK_STREAM | flags) as u64, 0, 0, 0, 0];
    on_success(syscall.replaced_by(libc::SYS_socket, arguments), move |supervisor, fd| {
        let file = supervisor.examine(tid, Fd(fd as i32))?;
        let (FileKind::Socket { cookie: Some(cookie) }, Some(dup)) = (&file.kind, &file.dup) else {
            return Err(Errno::PERM);
        };
        let socket = make(supervisor)?;
        let tokens = &mut supervisor.network.as_mut().expect("node has a network").tokens;
        let added = tokens.add(socket, dup, *cookie, file.inode, &supervisor.poller);
        added.inspect_err(|_| supervisor.close_socket(socket))?;
        supervisor
            .tasks
            .process_of(tid)
            .descriptors
            .insert(Rc::new(Descriptor { kind: FileKind::IpSocket(socket), ..file }));
        Ok(fd)
    })
}

pub fn dispatch(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    let (&SocketCall { tid, socket, .. }, [_, second, third, ..]) = (call, call.syscall.args());
    match call.syscall.number() {
        libc::SYS_bind => {
            let name = supervisor.memory(tid).read_sockaddr(second, third)?;
            supervisor.stack().bind(socket, &name)
        }
        libc::SYS_connect => return connect(supervisor, call),
        libc::SYS_listen => supervisor.stack().listen(socket, second as i32),
        libc::SYS_shutdown => supervisor.stack().shut_down(socket, second as i32),
        libc::SYS_getsockname => {
            let name = supervisor.stack().local_name(socket);
            supervisor.memory(tid).write_sockaddr(second, third, &name)
        }
        libc::SYS_getpeername => {
            let name = supervisor.stack().peer_name(socket)?;
            supervisor.memory(tid).write_sockaddr(second, third, &name)
        }
        libc::SYS_setsockopt => setsockopt(supervisor, call),
        _ => getsockopt(supervisor, call),
    }?;
    Ok(Return(0))
}

fn connect(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    let [_, address, length, ..] = call.syscall.args();
    if supervisor.tasks[call.tid].interrupted.is_none() {
        let name = supervisor.memory(call.tid).read_sockaddr(address, length)?;
        match supervisor.stack().connect(call.socket, &name) {
            Err(Errno::INPROGRESS | Errno::ALREADY) if call.may_block(0) => {}
            result => return result.map(|()| Return(0)),
        }
    }
    match supervisor.stack().finish_connect(call.socket) {
        Err(Errno::ALREADY) => supervisor.wait_for_socket(call, Direction::Send, Errno::INPROGRESS),
        result => result.map(|()| Return(0)),
    }
}

/// `accept` and `accept4`.
pub fn accept(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    let (&SocketCall { tid, socket, .. }, [_, address, length, flags, ..]) = (call, call.syscall.args());
    let flags = if call.syscall.number() == libc::SYS_accept { 0 } else { flags as i32 };
    match supervisor.stack().check_accept(socket) {
        _ if flags & !SOCKET_FLAGS != 0 => return Err(Errno::INVAL),
        Err(Errno::AGAIN) if call.may_block(0) => {
            return supervisor.wait_for_socket(call, Direction::Receive, Errno::AGAIN);
        }
        Err(Errno::AGAIN) => return supervisor.fail_empty_poll(),
        checked => checked?,
    }
    let (memory, size) = (supervisor.memory(tid), supervisor.network().stack.local_name(socket).len());
    let check_pointers = || memory.check_writable(address, size.min(memory.read_socklen(length)?));
    if address != NULL
        && let Err(errno) = check_pointers().and_then(|()| memory.check_writable(length, size_of::<u32>()))
    {
        // Linux drops the connection.
        let (accepted, _) = supervisor.stack().accept(socket)?;
        supervisor.close_socket(accepted);
        return Err(errno);
    }
    with_token(tid, &call.syscall, flags, move |supervisor| {
        let (accepted, name) = supervisor.stack().accept(socket)?;
        if address != NULL {
            // Both pointers have been checked.
            let _ = supervisor.memory(tid).write_sockaddr(address, length, &name);
        }
        Ok(accepted)
    })
}

fn setsockopt(supervisor: &mut Supervisor, call: &SocketCall) -> Result<(), Errno> {
    let [_, level, name, value, length, _] = call.syscall.args();
    let length = usize::try_from(length as i32).map_err(|_| Errno::INVAL)?;
    let bytes = supervisor.memory(call.tid).read_prefix(value, length.min(OptionValue::MAX_BYTES));
    supervisor.network_mut().has_used_linger |= (level as i32, name as i32) == (libc::SOL_SOCKET, libc::SO_LINGER);
    let value = OptionValue { length, bytes: &bytes, is_from_root: supervisor.is_root() };
    supervisor.stack().set_option(call.socket, (level as i32, name as i32), value)
}

fn getsockopt(supervisor: &mut Supervisor, call: &SocketCall) -> Result<(), Errno> {
    let [_, level, name, value, length, _] = call.syscall.args();
    let room = supervisor.memory(call.tid).read_socklen(length)?;
    let bytes = supervisor.stack().get_option(call.socket, (level as i32, name as i32), room)?;
    supervisor.memory(call.tid).write_bytes(value, &bytes)?;
    supervisor.memory(call.tid).write(length, &(bytes.len() as u32))
}

pub fn ioctl(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    let [_, request, result, ..] = call.syscall.args();
    let queue = match request as u32 as libc::Ioctl {
        libc::FIONREAD => Queue::Unread,
        libc::TIOCOUTQ => Queue::Unacknowledged,
        SIOCOUTQNSD => Queue::Unsent,
        SIOCATMARK => Queue::AtMark,
        request => return supervisor.interface_ioctl(call.tid, request as u32, result),
    };
    let length = supervisor.stack().queue_length(call.socket, queue)?;
    supervisor.memory(call.tid).write(result, &length).map(|()| Return(0))
}

/// Returns the action for the `close` of a socket with `SO_LINGER`, which waits until the peer has all data.
pub fn lingering_close(supervisor: &mut Supervisor, syscall: &Registers, socket: SocketId) -> Option<Handled> {
    let time = supervisor.stack().linger_time(socket)?;
    Some(execute(*syscall, move |supervisor, result| {
        supervisor.collect_edges();
        let deadline = Some(supervisor.clock.now().saturating_add(time));
        Ok(if supervisor.stack().is_lingering(socket) {
            Block(WaitReason::Linger(socket), deadline)
        } else {
            Return(result)
        })
    }))
}

impl Supervisor {
    /// Returns the syscall if its first argument is an IP socket. As in Linux, a thread that has been
    /// waiting keeps its socket, even if another thread has closed the fd meanwhile.
    pub fn socket_call(&self, tid: Tid, syscall: &Registers) -> Option<SocketCall> {
        let file = self.tasks[tid].awaited_file().or_else(|| self.descriptor(tid, syscall.fd()).ok())?;
        Some(SocketCall { tid, syscall: *syscall, socket: file.ip_socket()?, file })
    }

    /// Blocks a thread until something happens to its socket. With a timeout of zero it gets `errno`.
    pub fn wait_for_socket(&mut self, call: &SocketCall, direction: Direction, errno: Errno) -> Handled {
        let deadline = self.stack().timeout(call.socket, direction).map(|time| self.clock.deadline_in(time));
        let interests = vec![(Rc::clone(&call.file), PollFlags::all())];
        Ok(self.wait_or_poll(|it| it.watch(call.tid, interests), deadline, failure(errno)))
    }

    /// Fails a nonblocking syscall with `EAGAIN`. A loop of these has to let packets and time pass.
    pub fn fail_empty_poll(&mut self) -> Handled {
        let until = self.clock.count_empty_polls(1).ok_or(Errno::AGAIN)?;
        Ok(Throttle { until, result: failure(Errno::AGAIN) })
    }
}
