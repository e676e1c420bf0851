//! Netlink sockets. `netlink_messages.rs` answers their requests.
//!
//! The program really has an `AF_UNIX` datagram socket that is connected to itself. The replies wait in
//! the supervisor, and one datagram in that socket makes it readable while there are any. Interfaces
//! never change, so a subscription to their events yields nothing.

use std::collections::{BTreeMap, VecDeque};
use std::os::fd::OwnedFd;

use nix::libc;
use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, socket_with};

use crate::abi::plain_structs;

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

/// The address of the kernel, and of a socket that is not bound.
pub const KERNEL: SockaddrNl = SockaddrNl { nl_family: libc::AF_NETLINK as u16, padding: 0, nl_pid: 0, nl_groups: 0 };

/// The netlink sockets of a node, by cookie.
#[derive(Default)]
pub struct NetlinkSockets {
    sockets: BTreeMap<u64, NetlinkSocket>,
    open_at_last_sweep: usize,
}

pub struct NetlinkSocket {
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

    pub fn get_mut(&mut self, cookie: u64) -> &mut NetlinkSocket {
        self.sockets.get_mut(&cookie).expect("the socket is registered")
    }

    /// Turns a new datagram socket of the program into a netlink socket.
    pub fn add(&mut self, dup: &OwnedFd, cookie: u64, kind: i32, protocol: i32) -> Result<(), Errno> {
        rustix::net::bind(dup, &name_of(cookie)?)?;
        rustix::net::connect(dup, &name_of(cookie)?)?;
        if self.sockets.len() > 2 * self.open_at_last_sweep + MAX_CLOSED {
            self.sockets.retain(|cookie, _| !is_closed(*cookie));
            self.open_at_last_sweep = self.sockets.len();
        }
        self.sockets.insert(cookie, NetlinkSocket { kind, protocol, address: KERNEL, replies: VecDeque::new() });
        Ok(())
    }
}

impl NetlinkSocket {
    /// Returns `SOCK_RAW` or `SOCK_DGRAM`.
    pub fn kind(&self) -> i32 {
        self.kind
    }

    pub fn protocol(&self) -> i32 {
        self.protocol
    }

    pub fn address(&self) -> SockaddrNl {
        self.address
    }

    /// Binds the socket for the process `pid`. A port id of 0 stands for that pid.
    pub fn bind(&mut self, wanted: SockaddrNl, pid: u32) {
        self.ensure_bound(if wanted.nl_pid == 0 { pid } else { wanted.nl_pid });
        self.address.nl_groups = wanted.nl_groups;
    }

    /// Gives the socket a port id, unless it has one. Only the kernel sends to it, so the id need not be unique.
    pub fn ensure_bound(&mut self, port_id: u32) {
        if self.address.nl_pid == 0 {
            self.address.nl_pid = port_id;
        }
    }

    /// Queues replies, and makes the program's socket `dup` readable.
    pub fn queue_replies(&mut self, dup: &OwnedFd, replies: Vec<Vec<u8>>) -> Result<(), Errno> {
        if self.replies.len() >= MAX_REPLIES {
            return Err(Errno::NOBUFS);
        }
        if self.replies.is_empty() && !replies.is_empty() {
            rustix::net::send(dup, &[0], SendFlags::DONTWAIT)?;
        }
        self.replies.extend(replies);
        Ok(())
    }

    /// Returns the next reply. After the last one, the program's socket `dup` is no longer readable.
    pub fn next_reply(&mut self, dup: &OwnedFd, is_peek: bool) -> Result<Vec<u8>, Errno> {
        if is_peek {
            return self.replies.front().cloned().ok_or(Errno::AGAIN);
        }
        let reply = self.replies.pop_front().ok_or(Errno::AGAIN)?;
        if self.replies.is_empty() {
            rustix::net::recv(dup, &mut [0], RecvFlags::DONTWAIT)?;
        }
        Ok(reply)
    }
}

/// Returns whether the program has closed a socket, whose name can then be bound again.
fn is_closed(cookie: u64) -> bool {
    let probe = socket_with(AddressFamily::UNIX, SocketType::DGRAM, SocketFlags::CLOEXEC, None);
    probe.and_then(|probe| rustix::net::bind(probe, &name_of(cookie)?)).is_ok()
}

fn name_of(cookie: u64) -> Result<SocketAddrUnix, Errno> {
    SocketAddrUnix::new_abstract_name(format!("splitbrain-{}-netlink-{cookie}", std::process::id()).as_bytes())
}
