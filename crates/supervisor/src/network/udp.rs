//! UDP: the sockets of the program for datagrams.
//!
//! Each has a port and an end at the supervisor. A datagram with an address stops the program at its call, and becomes a
//! packet there. One without an address goes to the end by itself, because the kernel connects a socket with its end when the
//! program connects it. What arrives is written to the end, and `senders` says from whom it is: every call that reads from a
//! socket stops the program, so the supervisor knows what was read.
//!
//! What finds no socket is answered as Linux does it, and a connected socket then has the error `ECONNREFUSED`.
//!
//! Deliberately missing: multicast and broadcast, several sockets at one port, ancillary data such as `IP_PKTINFO`, and
//! segmentation by the kernel. The calls that want these get an error. A socket that sends without any address gets `ENOTCONN`
//! and not `EDESTADDRREQ`, and after it was separated from its peer the datagram is lost without an error.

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

use crate::network::Network;
use crate::network::calls::{ANYWHERE, Socket, bind_socket, refuse};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::Decision::{self, Answer, Make, MakeAs};
use crate::thread::{AtEnd, Task};

/// The longest datagram of IPv4.
const LONGEST_DATAGRAM: usize = 65_507;
/// How many datagrams are in a socket of the program at once. The kernel has room for 11, or more where it is told so.
const MOST_IN_SOCKET: usize = 10;
/// How many bytes wait for a socket before further datagrams are lost, and what Linux counts beside the text of each.
const MOST_WAITING_BYTES: usize = 212_992;
const BYTES_BESIDE_TEXT: usize = 768;
/// How many messages one `sendmmsg` can send.
const MOST_MESSAGES: u64 = 1_024;
const HOP_LIMIT: u8 = 64;

/// The places in a `msghdr`, and behind it the length that `sendmmsg` and `recvmmsg` write.
const NAME_LENGTH: u64 = 8;
const TEXTS: u64 = 16;
const TRANSFERRED: u64 = 56;
const MESSAGE_BYTES: u64 = 64;

/// What arrives at a socket: a datagram from this sender, or an error about one that the program has sent.
struct Arrival {
    sender: Result<SocketAddrV4, Errno>,
    text: Vec<u8>,
}

/// The datagrams of a socket that has a port.
pub(super) struct Datagrams {
    /// The supervisor's end of the program's socket, and its name for the kernel.
    end: OwnedFd,
    end_name: Vec<u8>,
    /// The name of the program's socket.
    name: Vec<u8>,
    /// What the program's socket has no room for yet.
    waiting: VecDeque<Arrival>,
    /// Where the datagrams in the program's socket come from. An empty one stands for an error.
    senders: VecDeque<Result<SocketAddrV4, Errno>>,
}

impl Datagrams {
    /// Returns the datagrams of the program's socket with this name.
    fn new(name: Vec<u8>, cookie: u64) -> Result<Self, Errno> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let end = socket_with(AddressFamily::UNIX, SocketType::DGRAM, flags, None)?;
        let end_name = format!("splitbrain-{}-end-{cookie}", std::process::id()).into_bytes();
        bind(&end, &SocketAddrUnix::new_abstract_name(&end_name)?)?;
        let own = Self { end, end_name, name, waiting: VecDeque::new(), senders: VecDeque::new() };
        if own.is_open() { Ok(own) } else { Err(Errno::ADDRNOTAVAIL) }
    }

    /// Connects the end with the program's socket. Returns whether that is still open.
    fn is_open(&self) -> bool {
        SocketAddrUnix::new_abstract_name(&self.name).is_ok_and(|name| connect(&self.end, &name).is_ok())
    }

    /// Takes what has arrived for the program, if there is room.
    fn push(&mut self, arrival: Arrival) {
        let waiting: usize = self.waiting.iter().map(|arrival| arrival.text.len() + BYTES_BESIDE_TEXT).sum();
        if waiting < MOST_WAITING_BYTES {
            self.waiting.push_back(arrival);
            self.hand_over();
        }
    }

    /// Writes to the program's socket what that has room for.
    fn hand_over(&mut self) {
        while self.senders.len() < MOST_IN_SOCKET
            && let Some(arrival) = self.waiting.pop_front()
        {
            match send(&self.end, &arrival.text, SendFlags::DONTWAIT | SendFlags::NOSIGNAL) {
                Ok(_) => self.senders.push_back(arrival.sender),
                // The program reads what is there, and then gets this one.
                Err(Errno::AGAIN) if !self.senders.is_empty() => return self.waiting.push_front(arrival),
                // The program has closed its socket.
                Err(_) => {}
            }
        }
    }
}

impl Network {
    /// Prepares a socket of the program for datagrams, now that it has a port, and forgets those that were closed.
    pub(super) fn open_datagrams(&mut self, cookie: u64, name: Vec<u8>) -> Result<(), Errno> {
        self.take_datagrams_of_program();
        let (sockets, new) = (&mut self.sockets, Datagrams::new(name, cookie)?);
        self.datagrams.retain(|cookie, datagrams| {
            let is_open = datagrams.name != new.name && datagrams.is_open();
            if !is_open {
                sockets.remove(cookie);
            }
            is_open
        });
        self.datagrams.insert(cookie, new);
        Ok(())
    }

    /// Sends what the program has written to connected sockets. Returns whether there was anything.
    pub(super) fn take_datagrams_of_program(&mut self) -> bool {
        let (mut taken, mut text) = (Vec::new(), Vec::new());
        for (cookie, datagrams) in &self.datagrams {
            let Socket { local: Some(local), remote: Some(remote), .. } = &self.sockets[cookie] else { continue };
            text.resize(LONGEST_DATAGRAM + 1, 0);
            while let Ok((length, _)) = recv(&datagrams.end, &mut text[..], RecvFlags::DONTWAIT) {
                taken.push((*local, *remote, text[..length].to_vec()));
            }
        }
        for (local, remote, text) in &taken {
            self.send_datagram(*local, *remote, text);
        }
        !taken.is_empty()
    }

    /// Returns the address from which a socket reaches another, or an error if there is no way.
    fn source(&self, local: SocketAddrV4, to: SocketAddrV4) -> Result<SocketAddrV4, Errno> {
        let is_near = to.ip().is_loopback();
        if !is_near && !Ipv4Cidr::new(self.wire.address, 8).contains_addr(to.ip()) {
            return Err(Errno::NETUNREACH);
        }
        match local.ip() {
            ip if ip.is_unspecified() => Ok(SocketAddrV4::new(self.wire.source_for(*to.ip()), local.port())),
            ip if ip.is_loopback() && !self.wire.is_own(*to.ip()) => Err(Errno::INVAL),
            _ => Ok(local),
        }
    }

    /// Sends a datagram. One that is too long gets lost.
    fn send_datagram(&mut self, from: SocketAddrV4, to: SocketAddrV4, text: &[u8]) {
        if text.len() > LONGEST_DATAGRAM {
            return;
        }
        let ports = UdpRepr { src_port: from.port(), dst_port: to.port() };
        let header = Ipv4Repr {
            src_addr: *from.ip(),
            dst_addr: *to.ip(),
            next_header: IpProtocol::Udp,
            payload_len: UDP_HEADER_LEN + text.len(),
            hop_limit: HOP_LIMIT,
        };
        let before = self.wire.arrived.len();
        self.wire.send(&header, |payload| {
            let (from, to) = (header.src_addr.into(), header.dst_addr.into());
            let write = |into: &mut [u8]| into.copy_from_slice(text);
            let mut packet = UdpPacket::new_unchecked(payload);
            ports.emit(&mut packet, &from, &to, text.len(), write, &ChecksumCapabilities::default());
        });
        // What a node sends to itself is there at once, and so is the answer that there is no socket.
        while self.wire.arrived.len() > before {
            let packet = self.wire.arrived.pop_back().expect("there are more than before");
            self.take_packet(&packet);
        }
    }

    /// Takes the next packet if it is about datagrams. Returns whether the program has something new to read then.
    pub(super) fn take_datagram(&mut self) -> Option<bool> {
        let packet = self.wire.arrived.pop_front()?;
        let taken = self.take_packet(&packet);
        if taken.is_none() {
            self.wire.arrived.push_front(packet);
        }
        taken
    }

    fn take_packet(&mut self, packet: &[u8]) -> Option<bool> {
        // What is damaged gets lost.
        match Ipv4Packet::new_checked(packet).ok()?.next_header() {
            IpProtocol::Udp => Some(self.on_datagram(packet).unwrap_or(false)),
            IpProtocol::Icmp => Some(self.on_error(packet).unwrap_or(false)),
            _ => None,
        }
    }

    /// Gives a datagram to its socket, or answers that there is none.
    fn on_datagram(&mut self, packet: &[u8]) -> Option<bool> {
        let checksums = ChecksumCapabilities::default();
        let packet = Ipv4Packet::new_checked(packet).ok()?;
        let header = Ipv4Repr::parse(&packet, &checksums).ok()?;
        let datagram = UdpPacket::new_checked(packet.payload()).ok()?;
        let (from, to) = (header.src_addr, header.dst_addr);
        let ports = UdpRepr::parse(&datagram, &from.into(), &to.into(), &checksums).ok()?;
        let (from, to) = (SocketAddrV4::new(from, ports.src_port), SocketAddrV4::new(to, ports.dst_port));
        while let Some(cookie) = self.socket_for(from, to) {
            let datagrams = self.datagrams.get_mut(&cookie)?;
            if datagrams.is_open() {
                datagrams.push(Arrival { sender: Ok(from), text: datagram.payload().to_vec() });
                return Some(true);
            }
            self.datagrams.remove(&cookie);
            self.sockets.remove(&cookie);
        }
        // The beginning of a datagram is enough for its sender.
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
        self.wire.send(&answer, |payload| error.emit(&mut Icmpv4Packet::new_unchecked(payload), &checksums));
        Some(false)
    }

    /// Returns the socket for a datagram: rather one that is connected, or bound to the address, than one for all.
    fn socket_for(&self, from: SocketAddrV4, to: SocketAddrV4) -> Option<u64> {
        let fitting = self.datagrams.keys().filter_map(|cookie| {
            let socket = &self.sockets[cookie];
            let Socket { local, remote, is_v6, .. } = socket;
            let local = local.filter(|local| local.port() == to.port())?;
            let is_everywhere = local.ip().is_unspecified();
            let fits = (is_everywhere || local.ip() == to.ip()) && remote.is_none_or(|remote| remote == from);
            let takes_family = if is_ipv4_alias(*to.ip()) { *is_v6 } else { !socket.is_v6_only() };
            (fits && takes_family).then_some((remote.is_some(), !is_everywhere, !is_v6, *cookie))
        });
        fitting.max().map(|(.., cookie)| cookie)
    }

    /// Tells a connected socket that another node has no socket for its datagrams.
    fn on_error(&mut self, packet: &[u8]) -> Option<bool> {
        let packet = Ipv4Packet::new_checked(packet).ok()?;
        let error = Icmpv4Packet::new_checked(packet.payload()).ok()?;
        let error = Icmpv4Repr::parse(&error, &ChecksumCapabilities::default()).ok()?;
        let Icmpv4Repr::DstUnreachable { header, data, .. } = error else { return None };
        let ports = UdpPacket::new_unchecked(data);
        let from = SocketAddrV4::new(header.src_addr, ports.src_port());
        let to = SocketAddrV4::new(header.dst_addr, ports.dst_port());
        let cookie = self.socket_for(to, from).filter(|cookie| self.sockets[cookie].remote.is_some())?;
        let datagrams = self.datagrams.get_mut(&cookie)?;
        // A socket has one error at a time.
        if datagrams.senders.iter().chain(datagrams.waiting.iter().map(|arrival| &arrival.sender)).all(Result::is_ok) {
            datagrams.push(Arrival { sender: Err(Errno::CONNREFUSED), text: Vec::new() });
        }
        Some(true)
    }
}

/// Returns the error for an option that sockets do not have here: groups of receivers, and long texts that the kernel cuts
/// into datagrams.
pub(super) fn missing_option(level: u64, name: u64) -> Option<Errno> {
    const JOIN_GROUP: i32 = 42;
    const JOIN_SOURCE_GROUP: i32 = 46;
    match (level as i32, name as i32) {
        (libc::IPPROTO_IP, libc::IP_ADD_MEMBERSHIP | libc::IP_ADD_SOURCE_MEMBERSHIP)
        | (libc::IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP)
        | (libc::IPPROTO_IP | libc::IPPROTO_IPV6, JOIN_GROUP | JOIN_SOURCE_GROUP) => Some(Errno::NODEV),
        (libc::IPPROTO_UDP, libc::UDP_SEGMENT | libc::UDP_GRO) => Some(Errno::NOPROTOOPT),
        _ => None,
    }
}

impl Supervisor {
    /// Returns a copy of a socket from which a thread reads datagrams, and its cookie.
    fn datagrams_of(&self, id: i32, call: &Registers) -> Option<(OwnedFd, u64)> {
        let datagrams = &self.network.as_ref()?.datagrams;
        // Most programs have none, and then need not wait for the question which socket it is.
        let socket = if datagrams.is_empty() { None } else { self.socket(id, call.arguments()[0]) };
        socket.filter(|(_, cookie)| datagrams.contains_key(cookie))
    }

    /// Returns whether a call reads a datagram. The thread then stops again before it does.
    pub(crate) fn reads_datagram(&self, id: i32, call: &Registers) -> bool {
        self.datagrams_of(id, call).is_some()
    }

    /// Lets a thread read, if possible a datagram with its sender, whom the kernel does not know.
    pub(crate) fn read_datagram(&mut self, id: i32, call: &Registers) -> Decision {
        let Some((own, cookie)) = self.datagrams_of(id, call) else { return Make };
        let [file, message, ..] = call.arguments();
        let flags = flags_of(call);
        if flags & libc::MSG_ERRQUEUE as u64 != 0 {
            return refuse(Errno::AGAIN);
        }
        let network = self.network.as_mut().expect("it has sockets");
        // A call that does not wait finds what another socket of the program has sent just now.
        network.take_datagrams_of_program();
        let datagrams = network.datagrams.get_mut(&cookie).expect("it is there");
        if let Some(Err(error)) = datagrams.senders.front().copied() {
            // An error of this call is ignored: the datagram is there, and empty.
            let _ = recv(&own, &mut [0; 1], RecvFlags::DONTWAIT);
            datagrams.senders.pop_front();
            datagrams.hand_over();
            return refuse(error);
        }
        let (changed, name) = match call.call() {
            libc::SYS_recvfrom => (call.with(4, 0).with(5, 0), 0),
            libc::SYS_recvmsg | libc::SYS_recvmmsg => {
                let name = self.memory_of(id).number(message);
                self.memory_of(id).write_numbers(message, &[0]);
                // One message is an answer to a call that wants several.
                let flags = flags & !(libc::MSG_WAITFORONE as u64);
                (call.instead(libc::SYS_recvmsg, [file, message, flags, 0, 0, 0]), name)
            }
            _ => (*call, 0),
        };
        MakeAs(changed, AtEnd { call: *call, task: Task::NoteDatagram { name } })
    }

    /// Writes the sender of a datagram that a thread has read. `name` is the address for that in a `msghdr`. Returns the
    /// result of the call.
    pub(crate) fn on_datagram(&mut self, id: i32, call: &Registers, name: u64, result: i64) -> i64 {
        let [_, message, .., address, length] = call.arguments();
        let has_message = [libc::SYS_recvmsg, libc::SYS_recvmmsg].contains(&call.call());
        if has_message {
            self.memory_of(id).write_numbers(message, &[name]);
        }
        let (Ok(read), Some((_, cookie))) = (u32::try_from(result), self.datagrams_of(id, call)) else { return result };
        let network = self.network.as_mut().expect("it has sockets");
        let datagrams = network.datagrams.get_mut(&cookie).expect("it is there");
        let sender = if flags_of(call) & libc::MSG_PEEK as u64 == 0 {
            let sender = datagrams.senders.pop_front();
            datagrams.hand_over();
            sender
        } else {
            datagrams.senders.front().copied()
        };
        let is_v6 = network.sockets[&cookie].is_v6;
        let place = match call.call() {
            libc::SYS_recvfrom => [address, length],
            _ if has_message => [name, message + NAME_LENGTH],
            _ => [0, 0],
        };
        if let Some(Ok(sender)) = sender {
            self.write_address(id, place, sender, is_v6);
        }
        if call.call() == libc::SYS_recvmmsg {
            self.memory_of(id).write(message + TRANSFERRED, &read.to_le_bytes());
            return 1;
        }
        result
    }

    /// Connects a socket for datagrams, or separates it from its peer if the address has no family.
    pub(super) fn connect_datagrams(&mut self, id: i32, own: &OwnedFd, cookie: u64, address: u64) -> Result<(), Errno> {
        let has_family = self.memory_of(id).read(address, 2) != [0, 0];
        let remote = if has_family { Some(near(self.read_address(id, address)?)) } else { None };
        let mut local = self.port_of(own, cookie)?;
        let network = self.network.as_mut().expect("it has sockets");
        let was_bound_to_all =
            std::mem::take(&mut network.sockets.get_mut(&cookie).expect("it is there").was_bound_to_all);
        if !has_family && was_bound_to_all {
            local.set_ip(Ipv4Addr::UNSPECIFIED);
        }
        let is_bound_to_all = local.ip().is_unspecified();
        // What was sent before goes to the peer of that time.
        network.take_datagrams_of_program();
        let local = remote.map_or(Ok(local), |remote| network.source(local, remote))?;
        if has_family {
            connect(own, &SocketAddrUnix::new_abstract_name(&network.datagrams[&cookie].end_name)?)?;
        }
        let socket = network.sockets.get_mut(&cookie).expect("it is there");
        (socket.local, socket.remote) = (Some(local), remote);
        socket.was_bound_to_all = has_family && (is_bound_to_all || was_bound_to_all);
        Ok(())
    }

    /// Returns the address of a socket for datagrams, which gets a port if it has none.
    fn port_of(&mut self, own: &OwnedFd, cookie: u64) -> Result<SocketAddrV4, Errno> {
        let local = |supervisor: &Self| supervisor.network.as_ref().and_then(|network| network.sockets[&cookie].local);
        if local(self).is_none() {
            bind_socket(self, own, cookie, ANYWHERE)?;
        }
        Ok(local(self).expect("it was bound"))
    }

    /// Sends a datagram to the address that stands at `name`, or to the peer of the socket if that is 0. Returns its length.
    fn send_to(
        &mut self,
        id: i32,
        (own, cookie): (&OwnedFd, u64),
        name: u64,
        texts: &[(u64, u64)],
    ) -> Result<usize, Errno> {
        let peer = self.network.as_ref().and_then(|network| network.sockets[&cookie].remote);
        let to = if name == 0 { peer.ok_or(Errno::DESTADDRREQ)? } else { near(self.read_address(id, name)?) };
        let length = texts.iter().fold(0_u64, |sum, (_, length)| sum.saturating_add(*length));
        let length = usize::try_from(length).ok().filter(|length| *length <= LONGEST_DATAGRAM).ok_or(Errno::MSGSIZE)?;
        let memory = self.memory_of(id);
        let text: Vec<_> = texts.iter().flat_map(|(address, length)| memory.read(*address, *length as usize)).collect();
        if text.len() < length {
            return Err(Errno::FAULT);
        }
        if to.port() == 0 {
            return Err(Errno::INVAL);
        }
        let local = self.port_of(own, cookie)?;
        let network = self.network.as_mut().expect("it has sockets");
        let from = network.source(local, to)?;
        // Datagrams leave in the order in which the program has sent them.
        network.take_datagrams_of_program();
        network.send_datagram(from, to, &text);
        Ok(length)
    }

    /// Sends what a `msghdr` describes.
    fn send_message(&mut self, id: i32, socket: (&OwnedFd, u64), message: u64) -> Result<usize, Errno> {
        let memory = self.memory_of(id);
        let (texts, count) = (memory.number(message + TEXTS), memory.number(message + TEXTS + 8));
        let texts = (0..count.min(MOST_MESSAGES)).map(|place| texts + 16 * place);
        let texts: Vec<_> = texts.map(|place| (memory.number(place), memory.number(place + 8))).collect();
        self.send_to(id, socket, memory.number(message), &texts)
    }

    fn is_stream(&self, cookie: u64) -> bool {
        self.network.as_ref().is_some_and(|network| network.sockets[&cookie].is_stream)
    }
}

/// Returns the flags of a call that reads.
fn flags_of(call: &Registers) -> u64 {
    match call.call() {
        libc::SYS_recvfrom | libc::SYS_recvmmsg => call.arguments()[3],
        libc::SYS_recvmsg => call.arguments()[2],
        _ => 0,
    }
}

/// Returns this node where no address is named.
fn near(to: SocketAddrV4) -> SocketAddrV4 {
    if to.ip().is_unspecified() { SocketAddrV4::new(Ipv4Addr::LOCALHOST, to.port()) } else { to }
}

fn answer(sent: Result<usize, Errno>) -> Decision {
    sent.map_or_else(refuse, |length| Answer(i64::try_from(length).expect("it is small")))
}

/// `sendto` with an address.
pub(crate) fn sendto(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, text, length, _, name, _] = call.arguments();
    let Some((own, cookie)) = supervisor.socket(id, file) else { return Make };
    if supervisor.is_stream(cookie) {
        // TCP does not look at the address.
        return MakeAs(call.with(4, 0).with(5, 0), AtEnd { call: *call, task: Task::RestoreArguments });
    }
    answer(supervisor.send_to(id, (&own, cookie), name, &[(text, length)]))
}

pub(crate) fn sendmsg(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, message, ..] = call.arguments();
    // A connected socket sends by itself.
    if supervisor.memory_of(id).number(message) == 0 {
        return Make;
    }
    match supervisor.socket(id, file) {
        Some((own, cookie)) if !supervisor.is_stream(cookie) => {
            answer(supervisor.send_message(id, (&own, cookie), message))
        }
        _ => Make,
    }
}

pub(crate) fn sendmmsg(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, messages, count, ..] = call.arguments();
    let Some((own, cookie)) = supervisor.socket(id, file).filter(|(_, cookie)| !supervisor.is_stream(*cookie)) else {
        return Make;
    };
    let mut sent = 0;
    for message in (0..count.min(MOST_MESSAGES)).map(|place| messages + MESSAGE_BYTES * place) {
        match supervisor.send_message(id, (&own, cookie), message) {
            Ok(length) => supervisor.memory_of(id).write(message + TRANSFERRED, &(length as u32).to_le_bytes()),
            Err(error) if sent == 0 => return refuse(error),
            // The program finds the error when it sends the rest.
            Err(_) => break,
        }
        sent += 1;
    }
    Answer(sent)
}
