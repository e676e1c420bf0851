//! Netlink sockets. `netlink_messages.rs` answers their requests.
//!
//! The program really has an `AF_UNIX` datagram socket that is connected to itself. The replies wait in
//! the supervisor, and one datagram in that socket makes it readable while there are any. Interfaces
//! never change, so a subscription to their events yields nothing.

use std::collections::{BTreeMap, VecDeque};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::libc;
use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, socket_with};

use crate::abi::{Address, Iovec, Msghdr, NULL, Plain as _, SOCK_TYPE_MASK, field_address, plain_structs};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success};
use crate::descriptors::FileKind;
use crate::ids::{Fd, Tid};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::transfer::{is_accept, message_flags};

/// The default of `SO_SNDBUF`, which limits a request.
const MAX_REQUEST_BYTES: u64 = 212_992;
/// How many replies may be unread.
const MAX_REPLIES: usize = 1 << 12;
/// So many closed sockets may pile up before the supervisor looks for them.
const MAX_CLOSED: usize = 64;

plain_structs! {
    /// `struct sockaddr_nl`.
    pub struct SockaddrNl {
        pub nl_family: u16,
        pub padding: u16,
        pub nl_pid: u32,
        pub nl_groups: u32,
    }
}

const KERNEL: SockaddrNl = SockaddrNl { nl_family: libc::AF_NETLINK as u16, padding: 0, nl_pid: 0, nl_groups: 0 };

/// The netlink sockets of a node, by cookie.
#[derive(Default)]
pub struct NetlinkSockets {
    sockets: BTreeMap<u64, NetlinkSocket>,
    open_at_last_sweep: usize,
}

struct NetlinkSocket {
    kind: i32,
    protocol: i32,
    /// Its port id is 0 until it is bound.
    address: SockaddrNl,
    replies: VecDeque<Vec<u8>>,
}

impl NetlinkSockets {
    pub fn has(&self, cookie: u64) -> bool {
        self.sockets.contains_key(&cookie)
    }

    fn add(&mut self, cookie: u64, socket: NetlinkSocket) {
        if self.sockets.len() > 2 * self.open_at_last_sweep + MAX_CLOSED {
            // The name of a closed socket can be bound again.
            let probe = || socket_with(AddressFamily::UNIX, SocketType::DGRAM, SocketFlags::CLOEXEC, None);
            self.sockets
                .retain(|cookie, _| probe().and_then(|probe| rustix::net::bind(probe, &name_of(*cookie)?)).is_err());
            self.open_at_last_sweep = self.sockets.len();
        }
        self.sockets.insert(cookie, socket);
    }
}

fn name_of(cookie: u64) -> Result<SocketAddrUnix, Errno> {
    SocketAddrUnix::new_abstract_name(format!("splitbrain-{}-netlink-{cookie}", std::process::id()).as_bytes())
}

pub fn socket(tid: Tid, syscall: &Registers) -> Handled {
    let [_, kind_and_flags, protocol, ..] = syscall.args().map(|arg| arg as i32);
    let kind = kind_and_flags & SOCK_TYPE_MASK;
    if ![libc::SOCK_RAW, libc::SOCK_DGRAM].contains(&kind) {
        return Err(Errno::SOCKTNOSUPPORT);
    }
    if ![libc::NETLINK_ROUTE, libc::NETLINK_SOCK_DIAG].contains(&protocol) {
        return Err(Errno::PROTONOSUPPORT);
    }
    let datagram = kind_and_flags & !SOCK_TYPE_MASK | libc::SOCK_DGRAM;
    on_success(syscall.with_args([libc::AF_UNIX as u64, datagram as u64, 0, 0, 0, 0]), move |supervisor, fd| {
        let file = supervisor.descriptor(tid, Fd(fd as i32))?;
        if let (FileKind::Socket { cookie: Some(cookie) }, Some(dup)) = (&file.kind, &file.dup) {
            rustix::net::bind(dup, &name_of(*cookie)?)?;
            rustix::net::connect(dup, &name_of(*cookie)?)?;
            supervisor
                .network_mut()
                .netlink
                .add(*cookie, NetlinkSocket { kind, protocol, address: KERNEL, replies: VecDeque::new() });
        }
        Ok(fd)
    })
}

pub fn dispatch(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, cookie: u64) -> Handled {
    let [_, address, length, ..] = syscall.args();
    match syscall.number() {
        libc::SYS_bind => {
            let wanted = read_address(supervisor, tid, address, length)?;
            supervisor.bind_netlink(tid, cookie, wanted.nl_pid).address.nl_groups = wanted.nl_groups;
        }
        libc::SYS_connect if read_address(supervisor, tid, address, length)?.nl_pid != 0 => return Err(Errno::PERM),
        libc::SYS_connect => drop(supervisor.bind_netlink(tid, cookie, 0)),
        libc::SYS_getsockname => {
            let own = supervisor.netlink_socket(cookie).address;
            supervisor.memory(tid).write_sockaddr(address, length, &own.to_bytes())?;
        }
        libc::SYS_getpeername => supervisor.memory(tid).write_sockaddr(address, length, &KERNEL.to_bytes())?,
        libc::SYS_setsockopt | libc::SYS_getsockopt => return option(supervisor, tid, syscall, cookie),
        _ => return Err(Errno::OPNOTSUPP),
    }
    Ok(Return(0))
}

fn read_address(supervisor: &Supervisor, tid: Tid, address: Address, length: u64) -> Result<SockaddrNl, Errno> {
    let address: SockaddrNl = supervisor.memory(tid).read(address)?;
    let is_valid = length as u32 as usize >= size_of::<SockaddrNl>() && address.nl_family == KERNEL.nl_family;
    if is_valid { Ok(address) } else { Err(Errno::INVAL) }
}

fn option(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, cookie: u64) -> Handled {
    let ([_, level, name, value, length, _], is_set) = (syscall.args(), syscall.number() == libc::SYS_setsockopt);
    let NetlinkSocket { kind, protocol, .. } = *supervisor.netlink_socket(cookie);
    let result = match (level as i32, name as i32) {
        (libc::SOL_SOCKET, libc::SO_DOMAIN) if !is_set => libc::AF_NETLINK,
        (libc::SOL_SOCKET, libc::SO_TYPE) if !is_set => kind,
        (libc::SOL_SOCKET, libc::SO_PROTOCOL) if !is_set => protocol,
        (libc::SOL_SOCKET, _) => return Ok(PassThrough),
        (libc::SOL_NETLINK, libc::NETLINK_ADD_MEMBERSHIP | libc::NETLINK_DROP_MEMBERSHIP | libc::NETLINK_EXT_ACK)
            if is_set =>
        {
            return Ok(Return(0));
        }
        _ => return Err(Errno::NOPROTOOPT),
    };
    supervisor.memory(tid).write_sockaddr(value, length, &result.to_bytes()).map(|()| Return(0))
}

/// Emulates a write of requests, and returns its length.
pub fn send(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, cookie: u64) -> Result<i64, Errno> {
    let buffers = supervisor.buffers_of(tid, syscall).ok_or(Errno::FAULT)?;
    if Iovec::total_length(&buffers) > MAX_REQUEST_BYTES {
        return Err(Errno::MSGSIZE);
    }
    let requests = supervisor.memory(tid).gather(&buffers)?;
    let NetlinkSocket { protocol, address, .. } = *supervisor.bind_netlink(tid, cookie, 0);
    let replies = supervisor.answer_netlink(protocol, address.nl_pid, &requests);
    let (dup, queue) = (dup_of(supervisor, tid, syscall)?, &mut supervisor.netlink_socket(cookie).replies);
    if queue.len() >= MAX_REPLIES {
        return Err(Errno::NOBUFS);
    }
    if queue.is_empty() && !replies.is_empty() {
        rustix::net::send(&dup, &[0], SendFlags::DONTWAIT)?;
    }
    queue.extend(replies);
    Ok(requests.len() as i64)
}

/// Emulates a read that does not block.
pub fn receive(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, cookie: u64) -> Handled {
    if is_accept(syscall) || syscall.number() == libc::SYS_recvmmsg {
        return Err(Errno::OPNOTSUPP);
    }
    let (args, flags, dup) =
        (supervisor.check_read_args(tid, syscall)?, message_flags(syscall), dup_of(supervisor, tid, syscall)?);
    let queue = &mut supervisor.netlink_socket(cookie).replies;
    let reply =
        if flags & libc::MSG_PEEK == 0 { queue.pop_front() } else { queue.front().cloned() }.ok_or(Errno::AGAIN)?;
    if queue.is_empty() {
        rustix::net::recv(&dup, &mut [0], RecvFlags::DONTWAIT)?;
    }
    let (memory, [_, message, .., sender, sender_length]) = (supervisor.memory(tid), syscall.args());
    let copied = memory.scatter(&args.buffers, &reply);
    if (copied as u64) < Iovec::total_length(&args.buffers).min(reply.len() as u64) {
        return Err(Errno::FAULT);
    }
    let (sender, sender_length) = match syscall.number() {
        libc::SYS_recvfrom => (sender, sender_length),
        libc::SYS_recvmsg => {
            memory.write(field_address!(message, Msghdr, msg_controllen), &0_u64)?;
            memory.write(
                field_address!(message, Msghdr, msg_flags),
                &if copied < reply.len() { libc::MSG_TRUNC } else { 0 },
            )?;
            (args.msg_name, field_address!(message, Msghdr, msg_namelen))
        }
        _ => (NULL, NULL),
    };
    if sender != NULL {
        supervisor.memory(tid).write_sockaddr(sender, sender_length, &KERNEL.to_bytes())?;
    }
    Ok(Return(if flags & libc::MSG_TRUNC == 0 { copied } else { reply.len() } as i64))
}

fn dup_of(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Result<Rc<OwnedFd>, Errno> {
    supervisor.descriptor(tid, syscall.fd())?.dup.clone().ok_or(Errno::BADF)
}

impl Supervisor {
    fn netlink_socket(&mut self, cookie: u64) -> &mut NetlinkSocket {
        self.network_mut().netlink.sockets.get_mut(&cookie).expect("the socket is registered")
    }

    /// Gives a socket a port id, unless it has one. Only the kernel sends to it, so the id need not be unique.
    fn bind_netlink(&mut self, tid: Tid, cookie: u64, wanted: u32) -> &mut NetlinkSocket {
        let pid = self.tasks.process_of(tid).virtual_pid.0.cast_unsigned();
        let socket = self.netlink_socket(cookie);
        socket.address.nl_pid = [socket.address.nl_pid, wanted].into_iter().find(|id| *id != 0).unwrap_or(pid);
        socket
    }
}
