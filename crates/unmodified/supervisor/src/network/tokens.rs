//! Tokens: the kernel's stand-ins for the IP sockets of a program.
//!
//! A token is an `AF_UNIX` socket that carries no data. The kernel tracks it through `dup`, `fork`,
//! `execve` and `SCM_RIGHTS`, and keeps its `O_NONBLOCK`. The supervisor holds its other end, which
//! hangs up when the last fd is closed.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustix::event::PollFlags;
use rustix::io::Errno;
use rustix::net::{
    AddressFamily, SendFlags, Shutdown, SocketAddrUnix, SocketFlags, SocketType, accept_with, bind, connect, listen,
    send, shutdown, socket_with,
};
use splitbrain_disk::HostInode;
use splitbrain_tcpip::SocketId;

use crate::ids::Pid;
use crate::poller::{DescriptorId, Poller, Registration};

/// The tokens of a node.
pub struct Tokens {
    /// The socket to which each token is connected, and its name.
    listener: OwnedFd,
    name: SocketAddrUnix,
    by_socket: BTreeMap<SocketId, Token>,
    /// By `SO_COOKIE`, which all duplicates of an fd share.
    by_cookie: BTreeMap<u64, SocketId>,
    /// By the id under which the poller reports the hangup.
    by_watch: BTreeMap<DescriptorId, SocketId>,
}

/// The supervisor's side of a token.
pub struct Token {
    other_end: Rc<OwnedFd>,
    _hangup: Registration,
    cookie: u64,
    pub inode: HostInode,
    /// Whether the program has asked for `SIGIO`.
    pub is_async: bool,
    /// Who gets `SIGURG`: a process, or a negated process group.
    pub owner: Option<Pid>,
}

impl Tokens {
    pub fn new() -> io::Result<Self> {
        let listener =
            socket_with(AddressFamily::UNIX, SocketType::STREAM, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK, None)?;
        let name = SocketAddrUnix::new_abstract_name(format!("splitbrain-{}", std::process::id()).as_bytes())?;
        bind(&listener, &name)?;
        listen(&listener, 1)?;
        Ok(Self { listener, name, by_socket: BTreeMap::new(), by_cookie: BTreeMap::new(), by_watch: BTreeMap::new() })
    }

    /// Makes a new `AF_UNIX` socket of the program the token of an IP socket.
    pub fn add(
        &mut self,
        socket: SocketId,
        dup: &OwnedFd,
        cookie: u64,
        inode: HostInode,
        poller: &Poller,
    ) -> Result<(), Errno> {
        connect(dup, &self.name)?;
        let other_end = Rc::new(accept_with(&self.listener, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK)?);
        let watch = poller.next_id();
        let hangup = poller.register(watch, &other_end, None, PollFlags::empty()).ok_or(Errno::NOMEM)?;
        self.by_socket
            .insert(socket, Token { other_end, _hangup: hangup, cookie, inode, is_async: false, owner: None });
        self.by_cookie.insert(cookie, socket);
        self.by_watch.insert(watch, socket);
        Ok(())
    }

    pub fn socket_with_cookie(&self, cookie: u64) -> Option<SocketId> {
        self.by_cookie.get(&cookie).copied()
    }

    pub fn socket_with_inode(&self, inode: HostInode) -> Option<SocketId> {
        self.by_socket.iter().find(|(_, token)| token.inode == inode).map(|(socket, _)| *socket)
    }

    /// Returns `None` for a socket that the program does not have.
    pub fn get(&self, socket: SocketId) -> Option<&Token> {
        self.by_socket.get(&socket)
    }

    pub fn get_mut(&mut self, socket: SocketId) -> Option<&mut Token> {
        self.by_socket.get_mut(&socket)
    }

    /// If an edge of the poller is the hangup of a token, forgets that token, and returns its socket.
    pub fn take_closed(&mut self, edge: DescriptorId) -> Option<SocketId> {
        let socket = self.by_watch.remove(&edge)?;
        self.by_cookie.remove(&self.by_socket.remove(&socket)?.cookie);
        Some(socket)
    }
}

impl Token {
    /// Makes the kernel send `SIGIO`, with the owner and the signal that the program has set.
    pub fn raise_sigio(&self) {
        // This fails only if the program has neither read nor written after hundreds of these signals.
        let _ = send(&self.other_end, &[0], SendFlags::DONTWAIT | SendFlags::NOSIGNAL);
    }

    /// Makes each write to the token fail with `EPIPE`, and raise `SIGPIPE`.
    pub fn break_pipe(&self) -> Result<(), Errno> {
        shutdown(&self.other_end, Shutdown::Read)
    }
}
