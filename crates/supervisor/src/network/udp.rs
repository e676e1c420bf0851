//! The program's UDP sockets.
//!
//! Each bound socket has a peer `AF_UNIX` socket in the supervisor, its proxy. A send with an
//! address is emulated, and becomes a packet at once. One without goes through the kernel to the
//! proxy. What arrives is written to the proxy, and `senders` remembers the source. Every read of a
//! socket is intercepted, so that queue stays in step with the kernel's.
//!
//! A datagram for a closed port is answered with ICMP, and a connected sender gets `ECONNREFUSED`.
//!
//! Deliberately missing: multicast and segmentation offload, whose socket options are rejected.
//! `SO_BROADCAST`, `SO_REUSEPORT` and `IP_PKTINFO` are accepted but have no effect, and ancillary
//! data is dropped. Sending without any destination fails with `ENOTCONN` and not `EDESTADDRREQ`;
//! after a disconnect, the datagram is silently lost.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;

use nix::libc;
use rustix::io::Errno;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType, bind, connect, recv, send,
    socket_with,
};
use smoltcp::phy::ChecksumCapabilities;
use smoltcp::wire::{
    Icmpv4DstUnreachable, Icmpv4Packet, Icmpv4Repr, IpProtocol, Ipv4Cidr, Ipv4Packet, Ipv4Repr, UDP_HEADER_LEN,
    UdpPacket, UdpRepr,
};
use splitbrain_core::addresses::is_ipv4_alias;

use crate::abi::{Address, Iovec, Mmsghdr, Msghdr, NULL, UIO_MAXIOV, field_address};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, execute};
use crate::ids::Tid;
use crate::network::Network;
use crate::network::sockets::{IpSocket, Sockaddr, Socket, or_localhost};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::syscalls::read::{ReadArgs, recv_flags};
use crate::syscalls::transfer::Sending;

/// The largest UDP payload in IPv4.
const MAX_PAYLOAD_BYTES: usize = 65_507;
/// How many datagrams the program's socket holds at once: the default of `max_dgram_qlen`.
const MAX_QUEUED_IN_SOCKET: usize = 10;
/// The default of `SO_RCVBUF`, beyond which datagrams are dropped, and Linux's overhead for each.
const RECEIVE_BUFFER_BYTES: usize = 212_992;
const OVERHEAD_BYTES: usize = 768;
/// The length to which Linux cuts the buffers of one syscall.
const MAX_RW_COUNT: u64 = 0x7fff_f000;
const HOP_LIMIT: u8 = 64;

/// A datagram from this sender, or an ICMP error about one that the program has sent.
struct Arrival {
    sender: Result<SocketAddrV4, Errno>,
    payload: Vec<u8>,
}

/// The supervisor's side of a bound UDP socket.
pub struct UdpEndpoint {
    /// The supervisor's end of the program's socket, and its abstract name.
    proxy_fd: OwnedFd,
    proxy_name: Vec<u8>,
    /// The abstract name of the program's socket.
    name: Vec<u8>,
    /// What the program's socket has no room for yet.
    backlog: VecDeque<Arrival>,
    /// The sources of the datagrams in the program's socket. An error is queued there as an empty one.
    senders: VecDeque<Result<SocketAddrV4, Errno>>,
}

impl UdpEndpoint {
    /// Creates the proxy for the program's socket with this name.
    fn new(name: Vec<u8>, cookie: u64) -> Result<Self, Errno> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let proxy_fd = socket_with(AddressFamily::UNIX, SocketType::DGRAM, flags, None)?;
        let proxy_name = format!("splitbrain-{}-end-{cookie}", std::process::id()).into_bytes();
        bind(&proxy_fd, &SocketAddrUnix::new_abstract_name(&proxy_name)?)?;
        let endpoint = Self { proxy_fd, proxy_name, name, backlog: VecDeque::new(), senders: VecDeque::new() };
        if endpoint.reconnect() { Ok(endpoint) } else { Err(Errno::ADDRNOTAVAIL) }
    }

    /// Connects the proxy with the program's socket. Returns whether that is still open.
    pub fn reconnect(&self) -> bool {
        SocketAddrUnix::new_abstract_name(&self.name).is_ok_and(|name| connect(&self.proxy_fd, &name).is_ok())
    }

    /// Queues an arrival, or drops it if the receive buffer is full.
    fn push(&mut self, arrival: Arrival) {
        let backlog: usize = self.backlog.iter().map(|arrival| arrival.payload.len() + OVERHEAD_BYTES).sum();
        if backlog < RECEIVE_BUFFER_BYTES {
            self.backlog.push_back(arrival);
            self.flush_backlog();
        }
    }

    /// Moves as much of the backlog to the program's socket as fits.
    fn flush_backlog(&mut self) {
        while self.senders.len() < MAX_QUEUED_IN_SOCKET
            && let Some(arrival) = self.backlog.pop_front()
        {
            match send(&self.proxy_fd, &arrival.payload, SendFlags::DONTWAIT | SendFlags::NOSIGNAL) {
                Ok(_) => self.senders.push_back(arrival.sender),
                // Try again after the program's next read.
                Err(Errno::AGAIN) if !self.senders.is_empty() => return self.backlog.push_front(arrival),
                // The program has closed its socket.
                Err(_) => {}
            }
        }
    }
}

impl Network {
    /// Creates the endpoint of a socket that has just been bound, and drops those of closed sockets.
    pub(super) fn open_udp(&mut self, cookie: u64, name: Vec<u8>) -> Result<(), Errno> {
        self.flush_connected_udp();
        let (sockets, new) = (&mut self.sockets, UdpEndpoint::new(name, cookie)?);
        self.udp.retain(|cookie, endpoint| {
            let is_open = endpoint.name != new.name && endpoint.reconnect();
            if !is_open {
                sockets.remove(cookie);
            }
            is_open
        });
        self.udp.insert(cookie, new);
        Ok(())
    }

    /// Sends what the program has written to connected sockets. Returns whether there was anything.
    pub(super) fn flush_connected_udp(&mut self) -> bool {
        let (mut taken, mut payload) = (Vec::new(), Vec::new());
        for (cookie, endpoint) in &self.udp {
            let Socket { local: Some(local), remote: Some(remote), .. } = &self.sockets[cookie] else { continue };
            payload.resize(MAX_PAYLOAD_BYTES + 1, 0);
            while let Ok((length, _)) = recv(&endpoint.proxy_fd, &mut payload[..], RecvFlags::DONTWAIT) {
                taken.push((*local, *remote, payload[..length].to_vec()));
            }
        }
        for (local, remote, payload) in &taken {
            self.send_datagram(*local, *remote, payload);
        }
        !taken.is_empty()
    }

    /// Returns the source address for datagrams from `local` to `to`, if there is a route.
    fn source(&self, local: SocketAddrV4, to: SocketAddrV4) -> Result<SocketAddrV4, Errno> {
        let is_loopback = to.ip().is_loopback();
        if !is_loopback && !Ipv4Cidr::new(self.nic.address, 8).contains_addr(to.ip()) {
            return Err(Errno::NETUNREACH);
        }
        match local.ip() {
            ip if ip.is_unspecified() => Ok(SocketAddrV4::new(self.nic.source_for(*to.ip()), local.port())),
            ip if ip.is_loopback() && !self.nic.is_local(*to.ip()) => Err(Errno::INVAL),
            _ => Ok(local),
        }
    }

    /// Sends a datagram. One that is too long is dropped.
    fn send_datagram(&mut self, from: SocketAddrV4, to: SocketAddrV4, payload: &[u8]) {
        if payload.len() > MAX_PAYLOAD_BYTES {
            return;
        }
        let ports = UdpRepr { src_port: from.port(), dst_port: to.port() };
        let header = Ipv4Repr {
            src_addr: *from.ip(),
            dst_addr: *to.ip(),
            next_header: IpProtocol::Udp,
            payload_len: UDP_HEADER_LEN + payload.len(),
            hop_limit: HOP_LIMIT,
        };
        let before = self.nic.rx_queue.len();
        self.nic.send(&header, |bytes| {
            let (from, to) = (header.src_addr.into(), header.dst_addr.into());
            let write = |into: &mut [u8]| into.copy_from_slice(payload);
            let mut packet = UdpPacket::new_unchecked(bytes);
            ports.emit(&mut packet, &from, &to, payload.len(), write, &ChecksumCapabilities::default());
        });
        // Loopback delivery is immediate, and so is its ICMP error.
        while self.nic.rx_queue.len() > before {
            let packet = self.nic.rx_queue.pop_back().expect("there are more than before");
            self.receive_packet(&packet);
        }
    }

    /// Handles the next packet if it is UDP or ICMP, and then returns whether a socket became readable.
    pub(super) fn receive_next_datagram(&mut self) -> Option<bool> {
        let packet = self.nic.rx_queue.pop_front()?;
        let taken = self.receive_packet(&packet);
        if taken.is_none() {
            self.nic.rx_queue.push_front(packet);
        }
        taken
    }

    fn receive_packet(&mut self, packet: &[u8]) -> Option<bool> {
        // A malformed datagram is dropped.
        match Ipv4Packet::new_checked(packet).ok()?.next_header() {
            IpProtocol::Udp => Some(self.on_datagram(packet).unwrap_or(false)),
            IpProtocol::Icmp => Some(self.on_icmp(packet).unwrap_or(false)),
            _ => None,
        }
    }

    /// Delivers a datagram to its socket, or replies with ICMP "port unreachable".
    fn on_datagram(&mut self, packet: &[u8]) -> Option<bool> {
        let checksums = ChecksumCapabilities::default();
        let packet = Ipv4Packet::new_checked(packet).ok()?;
        let header = Ipv4Repr::parse(&packet, &checksums).ok()?;
        let datagram = UdpPacket::new_checked(packet.payload()).ok()?;
        let (from, to) = (header.src_addr, header.dst_addr);
        let ports = UdpRepr::parse(&datagram, &from.into(), &to.into(), &checksums).ok()?;
        let (from, to) = (SocketAddrV4::new(from, ports.src_port), SocketAddrV4::new(to, ports.dst_port));
        while let Some(cookie) = self.socket_for(from, to) {
            let endpoint = self.udp.get_mut(&cookie)?;
            if endpoint.reconnect() {
                endpoint.push(Arrival { sender: Ok(from), payload: datagram.payload().to_vec() });
                return Some(true);
            }
            self.udp.remove(&cookie);
            self.sockets.remove(&cookie);
        }
        // The sender needs only the UDP header to find its socket.
        let header = Ipv4Repr { payload_len: UDP_HEADER_LEN, ..header };
        let data = &packet.payload()[..UDP_HEADER_LEN];
        let error = Icmpv4Repr::DstUnreachable { reason: Icmpv4DstUnreachable::PortUnreachable, header, data };
        let answer = Ipv4Repr {
            src_addr: header.dst_addr,
            dst_addr: header.src_addr,
            next_header: IpProtocol::Icmp,
            payload_len: error.buffer_len(),
            hop_limit: HOP_LIMIT,
        };
        self.nic.send(&answer, |payload| error.emit(&mut Icmpv4Packet::new_unchecked(payload), &checksums));
        Some(false)
    }

    /// Returns the socket for a datagram. It prefers a connected one, then one with a specific address.
    fn socket_for(&self, from: SocketAddrV4, to: SocketAddrV4) -> Option<u64> {
        let fitting = self.udp.keys().filter_map(|cookie| {
            let socket = &self.sockets[cookie];
            let Socket { local, remote, is_v6, .. } = socket;
            let local = local.filter(|local| local.port() == to.port())?;
            let is_wildcard = local.ip().is_unspecified();
            let fits = (is_wildcard || local.ip() == to.ip()) && remote.is_none_or(|remote| remote == from);
            let takes_family = if is_ipv4_alias(*to.ip()) { *is_v6 } else { !socket.is_v6_only() };
            (fits && takes_family).then_some((remote.is_some(), !is_wildcard, !is_v6, *cookie))
        });
        fitting.max().map(|(.., cookie)| cookie)
    }

    /// Reports an ICMP "unreachable" to a connected socket.
    fn on_icmp(&mut self, packet: &[u8]) -> Option<bool> {
        let packet = Ipv4Packet::new_checked(packet).ok()?;
        let error = Icmpv4Packet::new_checked(packet.payload()).ok()?;
        let error = Icmpv4Repr::parse(&error, &ChecksumCapabilities::default()).ok()?;
        let Icmpv4Repr::DstUnreachable { header, data, .. } = error else { return None };
        let ports = UdpPacket::new_unchecked(data);
        let from = SocketAddrV4::new(header.src_addr, ports.src_port());
        let to = SocketAddrV4::new(header.dst_addr, ports.dst_port());
        let cookie = self.socket_for(to, from).filter(|cookie| self.sockets[cookie].remote.is_some())?;
        let endpoint = self.udp.get_mut(&cookie)?;
        // A socket has one error at a time.
        if endpoint.senders.iter().chain(endpoint.backlog.iter().map(|arrival| &arrival.sender)).all(Result::is_ok) {
            endpoint.push(Arrival { sender: Err(Errno::CONNREFUSED), payload: Vec::new() });
        }
        Some(true)
    }
}

/// Rejects the socket options for multicast and for segmentation offload.
pub(super) fn check_option(level: i32, name: i32) -> Result<(), Errno> {
    match (level, name) {
        (libc::IPPROTO_IP, libc::IP_ADD_MEMBERSHIP | libc::IP_ADD_SOURCE_MEMBERSHIP)
        | (libc::IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP)
        | (libc::IPPROTO_IP | libc::IPPROTO_IPV6, libc::MCAST_JOIN_GROUP | libc::MCAST_JOIN_SOURCE_GROUP) => {
            Err(Errno::NODEV)
        }
        (libc::IPPROTO_UDP, libc::UDP_SEGMENT | libc::UDP_GRO) => Err(Errno::NOPROTOOPT),
        _ => Ok(()),
    }
}

impl Supervisor {
    /// Returns the socket of a read, if that is a bound UDP socket.
    fn udp_socket(&self, tid: Tid, syscall: &Registers) -> Option<IpSocket> {
        // Most programs have none, and their reads should not pay for the lookup.
        let endpoints = self.network.as_ref().map(|network| &network.udp).filter(|udp| !udp.is_empty())?;
        self.ip_socket(tid, syscall.fd()).filter(|socket| endpoints.contains_key(&socket.cookie))
    }

    /// Lets a read proceed. On a UDP socket, keeps the kernel from reporting an `AF_UNIX` sender.
    pub fn receive_on_ip_socket(&mut self, tid: Tid, syscall: &Registers) -> Handled {
        let Some(socket) = self.udp_socket(tid, syscall) else { return self.receive_without_sender(tid, syscall) };
        // After these checks, `EFAULT` from the kernel means that it has consumed a datagram.
        let ReadArgs { buffers, msg_name } = self.check_read_args(tid, syscall)?;
        // Linux cuts a single buffer before it checks the range, except in `read`.
        let max_length = if buffers.len() == 1 && syscall.number() != libc::SYS_read { MAX_RW_COUNT } else { u64::MAX };
        for buffer in &buffers {
            self.memory(tid).check_user_range(buffer.iov_base, buffer.iov_len.min(max_length))?;
        }
        // Unlike `recv`, these consume neither a datagram nor an error if they have no room.
        if [libc::SYS_read, libc::SYS_readv].contains(&syscall.number()) && Iovec::total_length(&buffers) == 0 {
            return Ok(PassThrough);
        }
        let ([fd, message, ..], flags) = (syscall.args(), recv_flags(syscall));
        if flags & libc::MSG_ERRQUEUE != 0 {
            return Err(Errno::AGAIN);
        }
        let network = self.network_mut();
        // A nonblocking read must find what another local socket has just sent.
        network.flush_connected_udp();
        let endpoint = network.udp.get_mut(&socket.cookie).expect("the socket is bound");
        if let Some(Err(errno)) = endpoint.senders.front().copied() {
            // Discard the empty datagram that stood for the error.
            let _ = recv(&socket.dup, &mut [0; 1], RecvFlags::DONTWAIT);
            endpoint.senders.pop_front();
            endpoint.flush_backlog();
            return Err(errno);
        }
        let rewritten = match syscall.number() {
            libc::SYS_recvfrom => syscall.with_arg(4, NULL).with_arg(5, NULL),
            libc::SYS_recvmsg | libc::SYS_recvmmsg => {
                self.tasks.process_of(tid).memory.poke(field_address!(message, Msghdr, msg_name), &NULL);
                // `recvmmsg` may return a single message.
                let flags = (flags & !libc::MSG_WAITFORONE) as u64;
                syscall.replaced_by(libc::SYS_recvmsg, [fd, message, flags, 0, 0, 0])
            }
            _ => *syscall,
        };
        let read = *syscall;
        execute(rewritten, move |supervisor, result| supervisor.report_sender(tid, &read, msg_name, result).map(Return))
    }

    /// Writes the source address of the datagram that a thread has read. Returns the final result.
    fn report_sender(&mut self, tid: Tid, syscall: &Registers, msg_name: Address, result: i64) -> Result<i64, Errno> {
        let [_, message, .., src_addr, addrlen] = syscall.args();
        let (address, length) = match syscall.number() {
            libc::SYS_recvfrom => (src_addr, addrlen),
            libc::SYS_recvmsg | libc::SYS_recvmmsg => {
                self.tasks.process_of(tid).memory.poke(field_address!(message, Msghdr, msg_name), &msg_name);
                (msg_name, field_address!(message, Msghdr, msg_namelen))
            }
            _ => (NULL, NULL),
        };
        let has_datagram = result >= 0 || result == failure(Errno::FAULT);
        if !has_datagram {
            return Ok(result);
        }
        let Some(socket) = self.udp_socket(tid, syscall) else { return Ok(result) };
        let endpoint = self.network_mut().udp.get_mut(&socket.cookie).expect("the socket is bound");
        let sender = endpoint.senders.front().copied();
        if recv_flags(syscall) & libc::MSG_PEEK == 0 {
            endpoint.senders.pop_front();
            endpoint.flush_backlog();
        }
        let Ok(received) = u32::try_from(result) else { return Ok(result) };
        if let Some(Ok(sender)) = sender.filter(|_| address != NULL) {
            self.move_addr_to_user(tid, address, length, &self.network().socket(socket.cookie).encode(sender))?;
        }
        if syscall.number() == libc::SYS_recvmmsg {
            self.memory(tid).write(field_address!(message, Mmsghdr, msg_len), &received)?;
            return Ok(1);
        }
        Ok(result)
    }

    /// Emulates sending one datagram, to `name` or else to the socket's peer. Returns its length.
    fn send_udp(
        &mut self,
        tid: Tid,
        socket: &IpSocket,
        name: Option<Sockaddr>,
        iovecs: &[Iovec],
    ) -> Result<u32, Errno> {
        let to = match name {
            Some(name) => or_localhost(name.parse()?),
            None => self.network().socket(socket.cookie).remote.ok_or(Errno::DESTADDRREQ)?,
        };
        if Iovec::total_length(iovecs) > MAX_PAYLOAD_BYTES as u64 {
            return Err(Errno::MSGSIZE);
        }
        if to.port() == 0 {
            return Err(Errno::INVAL);
        }
        let payload = self.memory(tid).gather(iovecs)?;
        let network = self.network_mut();
        let local = network.autobind(socket)?;
        let from = network.source(local, to)?;
        // Datagrams leave in the order in which the program has sent them.
        network.flush_connected_udp();
        network.send_datagram(from, to, &payload);
        Ok(payload.len() as u32)
    }

    /// Emulates sending what a `msghdr` describes. Ancillary data is only checked for faults.
    fn send_message(&mut self, tid: Tid, socket: &IpSocket, header: &Msghdr) -> Result<u32, Errno> {
        /// The default of `optmem_max`.
        const MAX_CONTROL_BYTES: u64 = 1 << 17;
        let memory = self.memory(tid);
        let iovecs = memory.read_message_iovecs(header)?;
        let name_length = header.msg_namelen.min(Sockaddr::MAX_BYTES);
        let has_name = header.msg_name != NULL && name_length > 0;
        let name = has_name.then(|| Sockaddr::read(memory, header.msg_name, name_length.into())).transpose()?;
        memory.read_bytes(header.msg_control, header.msg_controllen.min(MAX_CONTROL_BYTES) as usize)?;
        self.send_udp(tid, socket, name, &iovecs)
    }

    /// Emulates a send with an address on a UDP socket. The kernel passes everything else to the proxy.
    pub fn send_on_ip_socket(&mut self, tid: Tid, syscall: &Registers) -> Result<Sending, Errno> {
        let [_, pointer, count, _, dest_addr, addrlen] = syscall.args();
        let socket = self.ip_socket(tid, syscall.fd()).ok_or(Errno::NOTSOCK)?;
        let is_stream = self.network().socket(socket.cookie).is_stream;
        let sent = match syscall.number() {
            libc::SYS_sendto if dest_addr != NULL => {
                let name = Sockaddr::read(self.memory(tid), dest_addr, addrlen)?;
                if is_stream {
                    // TCP ignores the address, but `AF_UNIX` would reject it.
                    return Ok(Sending::ByKernel(Some(syscall.with_arg(4, NULL).with_arg(5, 0))));
                }
                self.send_udp(tid, &socket, Some(name), &[Iovec { iov_base: pointer, iov_len: count }])?
            }
            libc::SYS_sendmsg if !is_stream => match self.memory(tid).read::<Msghdr>(pointer)? {
                header if header.msg_name == NULL => return Ok(Sending::ByKernel(None)),
                header => self.send_message(tid, &socket, &header)?,
            },
            libc::SYS_sendmmsg if !is_stream => self.send_messages(tid, &socket, pointer, count as u32)?,
            _ => return Ok(Sending::ByKernel(None)),
        };
        Ok(Sending::Done(sent.into()))
    }

    /// Emulates `sendmmsg`. Returns how many messages were sent.
    fn send_messages(&mut self, tid: Tid, socket: &IpSocket, messages: Address, count: u32) -> Result<u32, Errno> {
        let mut send_one = |message: Address| {
            let header = self.memory(tid).read(message)?;
            let length = self.send_message(tid, socket, &header)?;
            self.memory(tid).write(field_address!(message, Mmsghdr, msg_len), &length)
        };
        let count = count.min(UIO_MAXIOV as u32);
        for sent in 0..count {
            if let Err(errno) = send_one(messages.wrapping_add(u64::from(sent) * size_of::<Mmsghdr>() as u64)) {
                // After a success the error is dropped. The program meets it when it sends the rest.
                return if sent == 0 { Err(errno) } else { Ok(sent) };
            }
        }
        Ok(count)
    }
}

impl Network {
    /// Connects a UDP socket, or disconnects it if the address is `AF_UNSPEC`.
    pub(super) fn connect_udp(&mut self, socket: &IpSocket, peer: &Sockaddr) -> Result<(), Errno> {
        let remote = if peer.is_unspec() { None } else { Some(or_localhost(peer.parse()?)) };
        let mut local = self.autobind(socket)?;
        let was_wildcard = std::mem::take(&mut self.socket_mut(socket.cookie).was_bound_to_wildcard);
        if remote.is_none() && was_wildcard {
            local.set_ip(Ipv4Addr::UNSPECIFIED);
        }
        let is_wildcard = local.ip().is_unspecified();
        // Earlier datagrams still go to the previous peer.
        self.flush_connected_udp();
        if let Some(remote) = remote {
            local = self.source(local, remote)?;
            connect(&socket.dup, &SocketAddrUnix::new_abstract_name(&self.udp[&socket.cookie].proxy_name)?)?;
        }
        let state = self.socket_mut(socket.cookie);
        (state.local, state.remote) = (Some(local), remote);
        state.was_bound_to_wildcard = remote.is_some() && (is_wildcard || was_wildcard);
        Ok(())
    }
}
