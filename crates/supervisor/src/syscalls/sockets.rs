//! Sends each syscall on a socket to the module for its family.
//!
//! A program without a network of its own has the host's IP and netlink sockets.

use nix::libc;
use rustix::io::Errno;

use crate::abi::NULL;
use crate::action::Handled;
use crate::action::SyscallAction::PassThrough;
use crate::descriptors::FileKind;
use crate::ids::Tid;
use crate::network::{netlink, sockets};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::read::is_accept;
use crate::syscalls::transfer::Sending;
use crate::syscalls::unix_sockets;

enum Family {
    Ip,
    Netlink {
        cookie: u64,
    },
    /// `AF_UNIX`, a socket of the host, or no socket at all.
    Kernel,
}

pub fn socket(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    match syscall.args()[0] as i32 {
        _ if supervisor.network.is_none() => Ok(PassThrough),
        libc::AF_INET | libc::AF_INET6 => sockets::socket(tid, syscall),
        libc::AF_NETLINK => netlink::socket(tid, syscall),
        libc::AF_UNIX => Ok(PassThrough),
        _ => Err(Errno::AFNOSUPPORT),
    }
}

/// `bind`, `listen`, `connect`, `getsockname`, `getpeername`, `setsockopt` and `getsockopt`.
pub fn dispatch(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    match supervisor.family_of(tid, syscall) {
        Family::Ip => sockets::dispatch(supervisor, tid, syscall),
        Family::Netlink { cookie } => netlink::dispatch(supervisor, tid, syscall, cookie),
        Family::Kernel => unix_sockets::dispatch(supervisor, tid, syscall),
    }
}

impl Supervisor {
    fn family_of(&self, tid: Tid, syscall: &Registers) -> Family {
        let Some(network) = &self.network else { return Family::Kernel };
        match self
            .descriptor(tid, syscall.fd())
            .map(|file| if let FileKind::Socket { cookie } = file.kind { cookie } else { None })
        {
            Ok(Some(cookie)) if network.has_ip_socket(cookie) => Family::Ip,
            Ok(Some(cookie)) if network.netlink.has(cookie) => Family::Netlink { cookie },
            _ => Family::Kernel,
        }
    }

    pub fn route_send(&mut self, tid: Tid, syscall: &Registers) -> Result<Sending, Errno> {
        match self.family_of(tid, syscall) {
            Family::Ip => self.send_on_ip_socket(tid, syscall),
            Family::Netlink { cookie } => netlink::send(self, tid, syscall, cookie).map(Sending::Done),
            Family::Kernel if syscall.number() == libc::SYS_sendmsg && syscall.args()[1] != NULL => {
                Ok(self.patch_credentials(tid, syscall).map_or(Sending::ByKernel(None), Sending::WithCredentials))
            }
            Family::Kernel => Ok(Sending::ByKernel(None)),
        }
    }

    /// Lets a read or accept proceed that will not block.
    pub fn route_receive(&mut self, tid: Tid, syscall: &Registers) -> Handled {
        match self.family_of(tid, syscall) {
            Family::Ip if is_accept(syscall) => self.accept(tid, syscall),
            Family::Ip => self.receive_on_ip_socket(tid, syscall),
            Family::Netlink { cookie } => netlink::receive(self, tid, syscall, cookie),
            Family::Kernel => unix_sockets::receive(self, tid, syscall),
        }
    }
}
