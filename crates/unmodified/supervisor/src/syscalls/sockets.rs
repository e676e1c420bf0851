//! Sends each syscall on a socket to the module for its family.
//!
//! A program without a network of its own has the host's IP and netlink sockets.

use nix::libc;
use rustix::io::Errno;

use crate::action::Handled;
use crate::action::SyscallAction::PassThrough;
use crate::arguments::{Syscall, TypedHandler as _};
use crate::descriptors::Descriptor;
use crate::ids::{Fd, Tid};
use crate::network::syscalls::ip_sockets::SocketCall;
use crate::network::syscalls::{ip_sockets, netlink};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::{socket_buffers, unix_sockets};

pub fn socket(supervisor: &mut Supervisor, call: &Syscall, family: i32, kind_and_flags: i32, protocol: i32) -> Handled {
    match family {
        _ if supervisor.network.is_none() => Ok(PassThrough),
        libc::AF_INET | libc::AF_INET6 => ip_sockets::socket(call, family, kind_and_flags, protocol),
        libc::AF_NETLINK => netlink::socket(call, kind_and_flags, protocol),
        libc::AF_UNIX => Ok(PassThrough),
        _ => Err(Errno::AFNOSUPPORT),
    }
}

/// `bind`, `listen`, `connect`, `shutdown`, `getsockname`, `getpeername`, `setsockopt` and `getsockopt`.
pub fn dispatch(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    if call.number() == libc::SYS_listen
        && let Some(disk) = &mut supervisor.disk
    {
        disk.note_listener(&supervisor.tasks, call.tid);
    }
    if let Some(call) = SocketCall::of(supervisor, call.tid, call) {
        return ip_sockets::dispatch(supervisor, &call);
    }
    if socket_buffers::is_forcing(call) && supervisor.is_root() {
        return socket_buffers::force.invoke(supervisor, call);
    }
    let file = supervisor.descriptor(call.tid, fd)?;
    match supervisor.netlink_cookie(&file) {
        Some(cookie) => netlink::dispatch(supervisor, call, cookie),
        None => unix_sockets::dispatch(supervisor, call, fd),
    }
}

/// Lets a read or accept on a netlink socket, or on one of the kernel, proceed. It will not block.
pub fn route_receive(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: &Descriptor) -> Handled {
    match supervisor.netlink_cookie(file) {
        Some(cookie) => netlink::receive(supervisor, tid, syscall, cookie),
        None => unix_sockets::receive(supervisor, tid, syscall),
    }
}
