//! The syscalls on netlink sockets. `network/netlink.rs` has their state, and this file moves the arguments and results.

use std::ops::Deref;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, Iovec, Msghdr, NULL, Plain as _, SOCK_TYPE_MASK, field_address};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success};
use crate::arguments::{DatagramArgs, MsgArgs, Syscall, TypedHandler as _};
use crate::descriptors::FileKind;
use crate::ids::{Fd, Tid};
use crate::network::netlink::{KERNEL, NetlinkSocket, SockaddrNl};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::transfer::{buffers_of, check_read_args, is_accept, message_flags};

/// The default of `SO_SNDBUF`, which limits a request.
const MAX_REQUEST_BYTES: u64 = 212_992;

/// A syscall on the netlink socket with this cookie.
struct NetlinkCall {
    tid: Tid,
    syscall: Registers,
    cookie: u64,
}

impl Deref for NetlinkCall {
    type Target = Registers;

    fn deref(&self) -> &Registers {
        &self.syscall
    }
}

/// Lets the thread create the `AF_UNIX` socket that stands in for a netlink socket.
pub fn socket(call: &Syscall, kind_and_flags: i32, protocol: i32) -> Handled {
    let kind = kind_and_flags & SOCK_TYPE_MASK;
    if ![libc::SOCK_RAW, libc::SOCK_DGRAM].contains(&kind) {
        return Err(Errno::SOCKTNOSUPPORT);
    }
    if ![libc::NETLINK_ROUTE, libc::NETLINK_SOCK_DIAG].contains(&protocol) {
        return Err(Errno::PROTONOSUPPORT);
    }
    let tid = call.tid;
    let datagram = kind_and_flags & !SOCK_TYPE_MASK | libc::SOCK_DGRAM;
    on_success(call.with_args([libc::AF_UNIX as u64, datagram as u64, 0, 0, 0, 0]), move |supervisor, fd| {
        let file = supervisor.descriptor(tid, Fd(fd as i32))?;
        if let (FileKind::Socket { cookie: Some(cookie) }, Some(dup)) = (&file.kind, &file.dup) {
            supervisor.network_mut().netlink.add(dup, *cookie, kind, protocol)?;
        }
        Ok(fd)
    })
}

pub fn dispatch(supervisor: &mut Supervisor, call: &Syscall, cookie: u64) -> Handled {
    let call = &NetlinkCall { tid: call.tid, syscall: call.registers, cookie };
    match call.number() {
        libc::SYS_bind => bind.invoke(supervisor, call),
        libc::SYS_connect => connect.invoke(supervisor, call),
        libc::SYS_getsockname => getsockname.invoke(supervisor, call),
        libc::SYS_getpeername => getpeername.invoke(supervisor, call),
        libc::SYS_setsockopt => setsockopt.invoke(supervisor, call),
        libc::SYS_getsockopt => getsockopt.invoke(supervisor, call),
        _ => Err(Errno::OPNOTSUPP),
    }
}

fn bind(supervisor: &mut Supervisor, call: &NetlinkCall, _: Fd, address: Address, length: u32) -> Handled {
    let wanted = read_address(supervisor, call.tid, address, length)?;
    let pid = pid_of(supervisor, call.tid);
    socket_of(supervisor, call.cookie).bind(wanted, pid);
    Ok(Return(0))
}

fn connect(supervisor: &mut Supervisor, call: &NetlinkCall, _: Fd, address: Address, length: u32) -> Handled {
    let peer = read_address(supervisor, call.tid, address, length)?;
    if peer.nl_pid != KERNEL.nl_pid {
        return Err(Errno::PERM);
    }
    let pid = pid_of(supervisor, call.tid);
    socket_of(supervisor, call.cookie).ensure_bound(pid);
    Ok(Return(0))
}

fn getsockname(
    supervisor: &mut Supervisor,
    call: &NetlinkCall,
    _: Fd,
    address: Address,
    length_address: Address,
) -> Handled {
    let own = socket_of(supervisor, call.cookie).address();
    supervisor.memory(call.tid).write_sockaddr(address, length_address, &own.to_bytes())?;
    Ok(Return(0))
}

fn getpeername(
    supervisor: &mut Supervisor,
    call: &NetlinkCall,
    _: Fd,
    address: Address,
    length_address: Address,
) -> Handled {
    supervisor.memory(call.tid).write_sockaddr(address, length_address, &KERNEL.to_bytes())?;
    Ok(Return(0))
}

fn setsockopt(_: &mut Supervisor, _: &NetlinkCall, _: Fd, level: i32, name: i32) -> Handled {
    match (level, name) {
        (libc::SOL_SOCKET, _) => Ok(PassThrough),
        (libc::SOL_NETLINK, libc::NETLINK_ADD_MEMBERSHIP | libc::NETLINK_DROP_MEMBERSHIP | libc::NETLINK_EXT_ACK) => {
            Ok(Return(0))
        }
        _ => Err(Errno::NOPROTOOPT),
    }
}

fn getsockopt(
    supervisor: &mut Supervisor,
    call: &NetlinkCall,
    _: Fd,
    level: i32,
    name: i32,
    value: Address,
    length_address: Address,
) -> Handled {
    if level != libc::SOL_SOCKET {
        return Err(Errno::NOPROTOOPT);
    }
    let socket = socket_of(supervisor, call.cookie);
    // For these options, the kernel would describe the `AF_UNIX` socket.
    let result = match name {
        libc::SO_DOMAIN => libc::AF_NETLINK,
        libc::SO_TYPE => socket.kind(),
        libc::SO_PROTOCOL => socket.protocol(),
        _ => return Ok(PassThrough),
    };
    supervisor.memory(call.tid).write_sockaddr(value, length_address, &result.to_bytes())?;
    Ok(Return(0))
}

/// Emulates a write of requests, and returns its length.
pub fn send(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, cookie: u64) -> Result<i64, Errno> {
    let buffers = buffers_of(supervisor.memory(tid), syscall).ok_or(Errno::FAULT)?;
    if Iovec::total_length(&buffers) > MAX_REQUEST_BYTES {
        return Err(Errno::MSGSIZE);
    }
    let requests = supervisor.memory(tid).gather(&buffers)?;
    let pid = pid_of(supervisor, tid);
    let socket = socket_of(supervisor, cookie);
    socket.ensure_bound(pid);
    let protocol = socket.protocol();
    let port_id = socket.address().nl_pid;
    let replies = supervisor.answer_netlink(protocol, port_id, &requests);
    let dup = dup_of(supervisor, tid, syscall.fd())?;
    socket_of(supervisor, cookie).queue_replies(&dup, replies)?;
    Ok(requests.len() as i64)
}

/// Emulates a read that does not block.
pub fn receive(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, cookie: u64) -> Handled {
    if is_accept(syscall) || syscall.number() == libc::SYS_recvmmsg {
        return Err(Errno::OPNOTSUPP);
    }
    let args = check_read_args(supervisor.memory(tid), syscall)?;
    let flags = message_flags(syscall);
    let dup = dup_of(supervisor, tid, syscall.fd())?;
    let reply = socket_of(supervisor, cookie).next_reply(&dup, flags & libc::MSG_PEEK != 0)?;

    let memory = supervisor.memory(tid);
    let copied = memory.scatter(&args.buffers, &reply);
    let expected = Iovec::total_length(&args.buffers).min(reply.len() as u64);
    if (copied as u64) < expected {
        return Err(Errno::FAULT);
    }
    let (sender, sender_length) = match syscall.number() {
        libc::SYS_recvfrom => {
            let DatagramArgs { address, length_address, .. } = syscall.decode();
            (address, length_address)
        }
        libc::SYS_recvmsg => {
            let MsgArgs { header, .. } = syscall.decode();
            let result_flags = if copied < reply.len() { libc::MSG_TRUNC } else { 0 };
            memory.write(field_address!(header, Msghdr, msg_controllen), &0_u64)?;
            memory.write(field_address!(header, Msghdr, msg_flags), &result_flags)?;
            (args.msg_name, field_address!(header, Msghdr, msg_namelen))
        }
        _ => (NULL, NULL),
    };
    if sender != NULL {
        memory.write_sockaddr(sender, sender_length, &KERNEL.to_bytes())?;
    }
    // With `MSG_TRUNC`, a program asks how large its buffer has to be.
    let length = if flags & libc::MSG_TRUNC == 0 { copied } else { reply.len() };
    Ok(Return(length as i64))
}

fn read_address(supervisor: &Supervisor, tid: Tid, address: Address, length: u32) -> Result<SockaddrNl, Errno> {
    let address: SockaddrNl = supervisor.memory(tid).read(address)?;
    let is_valid = length as usize >= size_of::<SockaddrNl>() && address.nl_family == KERNEL.nl_family;
    if is_valid { Ok(address) } else { Err(Errno::INVAL) }
}

fn socket_of(supervisor: &mut Supervisor, cookie: u64) -> &mut NetlinkSocket {
    supervisor.network_mut().netlink.get_mut(cookie)
}

/// Returns the pid that a thread sees, which is the default port id of its sockets.
fn pid_of(supervisor: &Supervisor, tid: Tid) -> u32 {
    supervisor.tasks.process_of(tid).virtual_pid.0.cast_unsigned()
}

fn dup_of(supervisor: &Supervisor, tid: Tid, fd: Fd) -> Result<Rc<OwnedFd>, Errno> {
    supervisor.descriptor(tid, fd)?.dup.clone().ok_or(Errno::BADF)
}
