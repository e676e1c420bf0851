//! The syscalls on IP sockets that transfer no data. `splitbrain-tcpip` decides, and this file moves the
//! arguments and results, and blocks the thread.

use std::ops::Deref;
use std::rc::Rc;

use nix::libc;
use rustix::event::PollFlags;
use rustix::fs::OFlags;
use rustix::io::Errno;
use splitbrain_tcpip::{Direction, Family, OptionValue, Queue, SocketId, SocketProtocol};

use crate::abi::{Address, NULL, SOCK_TYPE_MASK};
use crate::action::SyscallAction::{Block, Return};
use crate::action::{Handled, execute, on_success};
use crate::arguments::{Syscall, TypedHandler as _};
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

impl Deref for SocketCall {
    type Target = Registers;

    fn deref(&self) -> &Registers {
        &self.syscall
    }
}

impl SocketCall {
    /// Returns the syscall if its first argument is an IP socket. As in Linux, a thread that has been
    /// waiting keeps its socket, even if another thread has closed the fd meanwhile.
    pub fn of(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<Self> {
        let file = supervisor.tasks[tid].awaited_file().or_else(|| supervisor.descriptor(tid, syscall.fd()).ok())?;
        Some(Self { tid, syscall: *syscall, socket: file.ip_socket()?, file })
    }

    /// Returns whether the file and these `MSG_` flags allow the call to wait.
    pub fn may_block(&self, flags: i32) -> bool {
        flags & libc::MSG_DONTWAIT == 0 && !self.file.flags(self.tid).contains(OFlags::NONBLOCK)
    }
}

/// `kind` is the type of the socket, with its flags.
pub fn socket(call: &Syscall, family: i32, kind: i32, protocol: i32) -> Handled {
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
    with_token(call.tid, call, kind & SOCKET_FLAGS, move |supervisor| Ok(supervisor.stack().open(transport, family)))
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
        if let Err(errno) = tokens.add(socket, dup, *cookie, file.inode, &supervisor.poller) {
            supervisor.close_socket(socket);
            return Err(errno);
        }
        let file = Descriptor { kind: FileKind::IpSocket(socket), ..file };
        supervisor.tasks.process_of(tid).descriptors.insert(Rc::new(file));
        Ok(fd)
    })
}

pub fn dispatch(supervisor: &mut Supervisor, call: &SocketCall) -> Handled {
    match call.number() {
        libc::SYS_bind => bind.invoke(supervisor, call),
        libc::SYS_connect => connect.invoke(supervisor, call),
        libc::SYS_listen => listen.invoke(supervisor, call),
        libc::SYS_shutdown => shutdown.invoke(supervisor, call),
        libc::SYS_getsockname => getsockname.invoke(supervisor, call),
        libc::SYS_getpeername => getpeername.invoke(supervisor, call),
        libc::SYS_setsockopt => setsockopt.invoke(supervisor, call),
        _ => getsockopt.invoke(supervisor, call),
    }
}

fn bind(supervisor: &mut Supervisor, call: &SocketCall, _: Fd, address: Address, length: u64) -> Handled {
    let name = supervisor.memory(call.tid).read_sockaddr(address, length)?;
    supervisor.stack().bind(call.socket, &name)?;
    Ok(Return(0))
}

fn listen(supervisor: &mut Supervisor, call: &SocketCall, _: Fd, backlog: i32) -> Handled {
    supervisor.stack().listen(call.socket, backlog)?;
    Ok(Return(0))
}

fn shutdown(supervisor: &mut Supervisor, call: &SocketCall, _: Fd, how: i32) -> Handled {
    supervisor.stack().shut_down(call.socket, how)?;
    Ok(Return(0))
}

fn getsockname(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    _: Fd,
    address: Address,
    length_address: Address,
) -> Handled {
    let name = supervisor.stack().local_name(call.socket);
    supervisor.memory(call.tid).write_sockaddr(address, length_address, &name)?;
    Ok(Return(0))
}

fn getpeername(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    _: Fd,
    address: Address,
    length_address: Address,
) -> Handled {
    let name = supervisor.stack().peer_name(call.socket)?;
    supervisor.memory(call.tid).write_sockaddr(address, length_address, &name)?;
    Ok(Return(0))
}

fn connect(supervisor: &mut Supervisor, call: &SocketCall, _: Fd, address: Address, length: u64) -> Handled {
    // A thread that restarts the syscall after a wait has begun to connect already.
    if supervisor.tasks[call.tid].interrupted.is_none() {
        let name = supervisor.memory(call.tid).read_sockaddr(address, length)?;
        match supervisor.stack().connect(call.socket, &name) {
            Err(Errno::INPROGRESS | Errno::ALREADY) if call.may_block(0) => {}
            result => return result.map(|()| Return(0)),
        }
    }
    match supervisor.stack().finish_connect(call.socket) {
        Err(Errno::ALREADY) => wait_for_socket(supervisor, call, Direction::Send, Errno::INPROGRESS),
        result => result.map(|()| Return(0)),
    }
}

pub fn accept(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    fd: Fd,
    address: Address,
    length_address: Address,
) -> Handled {
    accept4(supervisor, call, fd, address, length_address, 0)
}

pub fn accept4(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    _: Fd,
    address: Address,
    length_address: Address,
    flags: i32,
) -> Handled {
    let &SocketCall { tid, socket, .. } = call;
    match supervisor.stack().check_accept(socket) {
        _ if flags & !SOCKET_FLAGS != 0 => return Err(Errno::INVAL),
        Err(Errno::AGAIN) if call.may_block(0) => {
            return wait_for_socket(supervisor, call, Direction::Receive, Errno::AGAIN);
        }
        checked => checked?,
    }
    let memory = supervisor.memory(tid);
    let name_bytes = supervisor.network().stack.local_name(socket).len();
    // Once the token exists, the syscall must not fail.
    let check_pointers = || {
        let room = memory.read_socklen(length_address)?;
        memory.check_writable(address, name_bytes.min(room))?;
        memory.check_writable(length_address, size_of::<u32>())
    };
    if address != NULL
        && let Err(errno) = check_pointers()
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
            let _ = supervisor.memory(tid).write_sockaddr(address, length_address, &name);
        }
        Ok(accepted)
    })
}

fn setsockopt(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    _: Fd,
    level: i32,
    name: i32,
    value: Address,
    length: i32,
) -> Handled {
    let length = usize::try_from(length).map_err(|_| Errno::INVAL)?;
    let bytes = supervisor.memory(call.tid).read_prefix(value, length.min(OptionValue::MAX_BYTES));
    if level == libc::SOL_SOCKET && name == libc::SO_LINGER {
        supervisor.network_mut().has_used_linger = true;
    }
    let value = OptionValue { length, bytes: &bytes, is_from_root: supervisor.is_root() };
    supervisor.stack().set_option(call.socket, (level, name), value)?;
    Ok(Return(0))
}

fn getsockopt(
    supervisor: &mut Supervisor,
    call: &SocketCall,
    _: Fd,
    level: i32,
    name: i32,
    value: Address,
    length_address: Address,
) -> Handled {
    let room = supervisor.memory(call.tid).read_socklen(length_address)?;
    let bytes = supervisor.stack().get_option(call.socket, (level, name), room)?;
    supervisor.memory(call.tid).write_bytes(value, &bytes)?;
    supervisor.memory(call.tid).write(length_address, &(bytes.len() as u32))?;
    Ok(Return(0))
}

pub fn ioctl(supervisor: &mut Supervisor, call: &SocketCall, request: u32, result: Address) -> Handled {
    let queue = match request as libc::Ioctl {
        libc::FIONREAD => Queue::Unread,
        libc::TIOCOUTQ => Queue::Unacknowledged,
        SIOCOUTQNSD => Queue::Unsent,
        SIOCATMARK => Queue::AtMark,
        _ => return supervisor.interface_ioctl(call.tid, request, result),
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

/// Blocks a thread until something happens to its socket. With a timeout of zero it gets `errno`.
pub fn wait_for_socket(supervisor: &mut Supervisor, call: &SocketCall, direction: Direction, errno: Errno) -> Handled {
    let deadline = supervisor.stack().timeout(call.socket, direction).map(|time| supervisor.clock.deadline_in(time));
    let interests = vec![(Rc::clone(&call.file), PollFlags::all())];
    Ok(supervisor.wait_or_poll(|it| it.watch(call.tid, interests), deadline, failure(errno)))
}
