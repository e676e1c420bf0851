//! What the rest of the supervisor may ask and change about single IP sockets and epoll instances.

use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use splitbrain_core::base::NodeName;
use splitbrain_disk::HostInode;
use splitbrain_tcpip::{SocketId, SocketProtocol};

use crate::ids::Pid;
use crate::network::Network;
use crate::network::epolls::EpollId;
use crate::poller::DescriptorId;

/// A socket, as the log of syscalls and the stacks of threads show it.
pub struct SocketDescription {
    /// `TCP` or `UDP`.
    pub protocol: &'static str,
    pub local: SocketAddr,
    pub peer: Option<SocketAddr>,
    /// The node of the peer, if all nodes share one address.
    pub peer_on_localhost: Option<NodeName>,
}

impl Network {
    /// Returns the socket whose token has this `SO_COOKIE`.
    pub fn socket_with_cookie(&self, cookie: u64) -> Option<SocketId> {
        self.tokens.socket_with_cookie(cookie)
    }

    /// Returns the socket whose token has this inode.
    pub fn socket_with_inode(&self, inode: HostInode) -> Option<SocketId> {
        self.tokens.socket_with_inode(inode)
    }

    pub fn is_tcp(&self, socket: SocketId) -> bool {
        self.stack.transport(socket) == SocketProtocol::Tcp
    }

    /// Returns `None` if the program has closed the socket.
    pub fn describe_socket(&self, socket: SocketId) -> Option<SocketDescription> {
        self.tokens.get(socket)?;
        let protocol = if self.is_tcp(socket) { "TCP" } else { "UDP" };
        let (local, peer) = self.stack.ends(socket);
        Some(SocketDescription { protocol, local, peer, peer_on_localhost: self.stack.peer_on_localhost(socket) })
    }

    /// Sets who gets `SIGURG`: a process, or a negated process group.
    pub fn set_socket_owner(&mut self, socket: SocketId, owner: Option<Pid>) {
        if let Some(token) = self.tokens.get_mut(socket) {
            token.owner = owner;
        }
    }

    /// Makes each wakeup of a socket raise `SIGIO`.
    pub fn enable_sigio(&mut self, socket: SocketId) {
        if let Some(token) = self.tokens.get_mut(socket) {
            token.is_async = true;
        }
    }

    /// Returns whether any program has set `SO_LINGER`, so that `close` may have to wait.
    pub fn has_used_linger(&self) -> bool {
        self.has_used_linger
    }

    /// If an edge of the poller means that a socket has lost its last fd, returns that socket. The caller closes it.
    pub fn take_closed_socket(&mut self, edge: DescriptorId) -> Option<SocketId> {
        self.tokens.take_closed(edge)
    }

    /// Returns the id of the epoll instance of which `dup` is a duplicate. A new instance gets one.
    pub fn identify_epoll(&mut self, dup: &OwnedFd) -> Option<EpollId> {
        self.epolls.identify(dup)
    }

    /// Returns whether an epoll instance has events of IP sockets.
    pub fn is_epoll_ready(&self, id: EpollId) -> bool {
        self.epolls.is_ready(id, &self.stack)
    }

    pub fn is_any_epoll_ready(&self) -> bool {
        self.epolls.is_any_ready(&self.stack)
    }
}
