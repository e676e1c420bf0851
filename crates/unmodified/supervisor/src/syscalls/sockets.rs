//! Sends each syscall on a socket to the module for its family.
//!
//! A program without a network of its own has the host's IP and netlink sockets.

use nix::libc;
use rustix::io::Errno;

use crate::action::Handled;
use crate::action::SyscallAction::PassThrough;
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::Tid;
use crate::network::netlink;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::{ip_sockets, socket_buffers, unix_sockets};

pub fn socket(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    match syscall.args()[0] as i32 {
        _ if supervisor.network.is_none() => Ok(PassThrough),
        libc::AF_INET | libc::AF_INET6 => ip_sockets::socket(tid, syscall),
        libc::AF_NETLINK => netlink::socket(tid, syscall),
        libc::AF_UNIX => Ok(PassThrough),
        _ => Err(Errno::AFNOSUPPORT),
    }
}

/// `bind`, `listen`, `connect`, `shutdown`, `getsockname`, `getpeername`, `setsockopt` and `getsockopt`.
pub fn dispatch(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    if syscall.number() == libc::SYS_listen {
        supervisor.note_listener(tid);
    }
    if let Some(call) = supervisor.socket_call(tid, syscall) {
        return ip_sockets::dispatch(supervisor, &call);
    }
    if socket_buffers::is_forcing(syscall) && supervisor.is_root() {
        return socket_buffers::force(supervisor, tid, syscall);
    }
    match supervisor.netlink_cookie(&*supervisor.descriptor(tid, syscall.fd())?) {
        Some(cookie) => netlink::dispatch(supervisor, tid, syscall, cookie),
        None => unix_sockets::dispatch(supervisor, tid, syscall),
    }
}

impl Supervisor {
    /// Returns the cookie of a file if it is an emulated netlink socket.
    pub fn netlink_cookie(&self, file: &Descriptor) -> Option<u64> {
        let FileKind::Socket { cookie } = file.kind else { return None };
        cookie.filter(|cookie| self.network.as_ref().is_some_and(|network| network.netlink.has(*cookie)))
    }

    /// Lets a read or accept on a netlink socket, or on one of the kernel, proceed. It will not block.
    pub fn route_receive(&mut self, tid: Tid, syscall: &Registers, file: &Descriptor) -> Handled {
        match self.netlink_cookie(file) {
            Some(cookie) => netlink::receive(self, tid, syscall, cookie),
            None => unix_sockets::receive(self, tid, syscall),
        }
    }
}
