//! TCP and UDP in virtual time: the node's IP stack, and its link to the program's sockets.
//!
//! Each IP socket of the program is really an `AF_UNIX` socket, whose other end the supervisor holds.
//! So the kernel still decides when a socket is ready, and which processes share it. `sockets.rs`
//! emulates the syscalls that would reveal the difference, and `udp.rs` those for datagrams. Bytes
//! pass from the supervisor's end through `smoltcp` to `device.rs`, and the master routes the
//! packets like any message. `interfaces.rs`, `socket_table.rs` and `netlink.rs` describe all this to
//! the program.

mod control;
mod device;
pub mod interfaces;
pub mod netlink;
mod netlink_messages;
mod requests;
mod socket_table;
pub mod sockets;
mod udp;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::PathBuf;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use rustix::io::Errno;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, Shutdown, SocketAddrUnix, SocketFlags, SocketType, accept_with, bind, connect,
    listen, recv, send, shutdown, socket_with,
};
use smoltcp::iface::{Config, Interface, SocketHandle, SocketSet};
use smoltcp::socket::tcp;
use smoltcp::time::{Duration, Instant};
use smoltcp::wire::{HardwareAddress, IpCidr, IpEndpoint, IpListenEndpoint};
use splitbrain_container::NodeUser;
use splitbrain_core::addresses::{from_ipv4_alias, in_family, is_ipv4_alias};
use splitbrain_core::gateway::Access;
use splitbrain_core::ip::Segment;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::wire::supervisor::SupervisorEvent;

use crate::ids::{Fd, Pid};
use crate::network::device::VirtualNic;
use crate::network::requests::Requests;
use crate::time::{MICROSECOND, Nanoseconds, SECOND};

/// The size of the send buffer and of the receive buffer of a connection.
const BUFFER_BYTES: usize = 1 << 18;
/// How much faster time runs for `smoltcp`, to turn its minimum RTO of 1 s into Linux's 200 ms.
const SPEEDUP: u64 = 5;
/// When Linux retransmits a SYN, in seconds after the first one.
const SYN_RETRIES: [u64; 10] = [1, 2, 3, 4, 5, 7, 11, 19, 35, 67];
/// When Linux gives up on an unanswered SYN, and on unacknowledged data.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(131 * SPEEDUP);
const SEND_TIMEOUT: Duration = Duration::from_secs(924 * SPEEDUP);
/// The backlog of the proxy listener.
const BACKLOG: i32 = 4_096;
/// The range of ephemeral ports.
const FIRST_PORT: u16 = 32_768;
const PORTS: u16 = 28_000;

/// The network settings of a node.
#[derive(Clone, Debug)]
pub struct NetworkConfig {
    /// The node's IP address.
    pub address: Ipv4Addr,
    /// The file with the names and addresses of all nodes, which programs see as `/etc/hosts`.
    pub hosts: PathBuf,
    /// The directory for the output of commands.
    pub output_directory: PathBuf,
    /// The user that the script has named. The supervisor already runs as that user.
    pub user: Option<NodeUser>,
    /// Another path of the master's working directory, under which the program and commands start there.
    pub project_directory: Option<PathBuf>,
    /// The program's working directory, if that is not the master's.
    pub working_directory: Option<PathBuf>,
    /// How requests of workloads reach the program, if they do.
    pub access: Option<Access>,
}

/// The network of a node.
pub struct Network {
    pub config: NetworkConfig,
    pub hostname: String,
    pub netlink: netlink::NetlinkSockets,
    nic: VirtualNic,
    interface: Interface,
    tcp_sockets: SocketSet<'static>,
    /// The listening socket to which outgoing connections of the program really go.
    proxy_listener: OwnedFd,
    proxy_listener_name: Vec<u8>,
    /// The program's sockets, by `SO_COOKIE`, which all duplicates of an fd share.
    sockets: BTreeMap<u64, sockets::Socket>,
    /// The program's listening sockets, by address and by whether they are `AF_INET6`.
    listeners: BTreeMap<(SocketAddrV4, bool), Listener>,
    connections: BTreeMap<u64, Connection>,
    /// The bound UDP sockets, by cookie.
    udp: BTreeMap<u64, udp::UdpEndpoint>,
    /// The ids of the running commands, by their first processes.
    commands: BTreeMap<Pid, u64>,
    /// The output of processes that commands have left in the background, by command.
    late_output: BTreeMap<u64, LateOutput>,
    requests: Requests,
    /// The events that the master gets at the end of this step.
    events: Vec<SupervisorEvent>,
    /// The id of the latest connection.
    last_connection: u64,
    next_port: u16,
}

/// A listening socket of the program.
struct Listener {
    cookie: u64,
    /// Its abstract `AF_UNIX` name.
    name: Vec<u8>,
    /// `IPV6_V6ONLY`.
    is_v6_only: bool,
    /// The connections that the program has not accepted yet.
    accept_queue: VecDeque<u64>,
}

/// A connection of the program.
pub(crate) struct Connection {
    tcp: SocketHandle,
    /// The supervisor's end of the program's socket.
    proxy_fd: OwnedFd,
    local: SocketAddrV4,
    remote: SocketAddrV4,
    /// `None` until the program has accepted it.
    owner: Option<Owner>,
    stage: Stage,
    syns_sent: usize,
    /// Whether the next `connect` returns 0, as it does once after a nonblocking one has succeeded.
    reports_success: bool,
    /// How many dummy bytes keep the program's socket from being writable until it is connected.
    filler: usize,
    /// Whether the program has shut down its direction, and whether it has seen the peer's FIN.
    program_closed: bool,
    fin_delivered: bool,
}

/// The program's socket of a connection, and the fd under which it got that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    cookie: u64,
    pid: Pid,
    fd: Fd,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The program has called `connect` at this time.
    Connecting(Nanoseconds),
    Established,
}

/// A change of a connection that the program has to see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionEvent {
    /// The handshake of the socket with this cookie has succeeded, or has failed with this errno.
    Handshake(u64, Option<Errno>),
    /// The peer has reset the connection.
    Reset(Owner),
}

fn instant(now: Nanoseconds) -> Instant {
    Instant::from_micros(i64::try_from(now / MICROSECOND * SPEEDUP).unwrap_or(i64::MAX))
}

impl Network {
    /// `seed` determines sequence numbers and ephemeral ports.
    pub fn new(config: NetworkConfig, hostname: String, seed: u64) -> io::Result<Self> {
        let address = config.address;
        let proxy_listener = new_proxy_socket()?;
        let proxy_listener_name = format!("splitbrain-{}", std::process::id()).into_bytes();
        bind(&proxy_listener, &SocketAddrUnix::new_abstract_name(&proxy_listener_name)?)?;
        listen(&proxy_listener, BACKLOG)?;
        let mut nic =
            VirtualNic { address, hosts: config.hosts.clone(), rx_queue: VecDeque::new(), tx_queue: Vec::new() };
        let mut settings = Config::new(HardwareAddress::Ip);
        settings.random_seed = seed;
        let mut interface = Interface::new(settings, &mut nic, Instant::ZERO);
        interface.update_ip_addrs(|addresses| {
            let local =
                [address, Ipv4Addr::LOCALHOST].map(|address| [false, true].map(|is_v6| in_family(address, is_v6)));
            let local = local.as_flattened().iter().map(|address| IpCidr::new((*address).into(), 8));
            local.for_each(|cidr| addresses.push(cidr).expect("there is room for four"));
        });
        Ok(Self {
            config,
            hostname,
            netlink: netlink::NetlinkSockets::default(),
            nic,
            interface,
            tcp_sockets: SocketSet::new(Vec::new()),
            proxy_listener,
            proxy_listener_name,
            sockets: BTreeMap::new(),
            listeners: BTreeMap::new(),
            connections: BTreeMap::new(),
            udp: BTreeMap::new(),
            commands: BTreeMap::new(),
            late_output: BTreeMap::new(),
            requests: Requests::default(),
            events: Vec::new(),
            last_connection: 0,
            next_port: FIRST_PORT + (seed % u64::from(PORTS)) as u16,
        })
    }

    /// Takes a packet from another node.
    pub fn receive(&mut self, packet: Vec<u8>) {
        self.nic.rx_queue.push_back(packet);
    }

    /// Returns the packets for other nodes.
    pub fn take_sent(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.nic.tx_queue)
    }

    /// Returns when the stack's next timer expires.
    pub fn next_deadline(&mut self, now: Nanoseconds) -> Option<Nanoseconds> {
        let next = self.interface.poll_at(instant(now), &self.tcp_sockets)?;
        Some(u64::try_from(next.total_micros()).unwrap_or(0).div_ceil(SPEEDUP) * MICROSECOND)
    }

    /// Queues an event for the master.
    pub fn report(&mut self, event: SupervisorEvent) {
        self.events.push(event);
    }

    /// Reports the addresses on which the program listens.
    fn report_listeners(&mut self) {
        let shown = |(address, is_v6): &(SocketAddrV4, bool)| match from_ipv4_alias(*address.ip()) {
            ip if *is_v6 && ip.is_unspecified() => SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), address.port()),
            ip => SocketAddr::new(ip, address.port()),
        };
        let addresses = self.listeners.keys().map(shown).collect();
        // Only the last set of a step matters, and a program may call `listen` in a loop.
        self.events.retain(|event| !matches!(event, SupervisorEvent::Listening { .. }));
        self.report(SupervisorEvent::Listening { addresses });
    }

    /// Forgets the listeners whose sockets the program has closed. The sign is that their names can be bound.
    pub fn forget_closed_listeners(&mut self) {
        let before = self.listeners.len();
        self.listeners.retain(|_, listener| {
            let name = SocketAddrUnix::new_abstract_name(&listener.name).expect("the name has been bound before");
            new_proxy_socket().and_then(|proxy_fd| bind(&proxy_fd, &name)).is_err()
        });
        if self.listeners.len() < before {
            self.report_listeners();
        }
    }

    fn ephemeral_port(&mut self) -> u16 {
        let port = self.next_port;
        self.next_port = FIRST_PORT + (port - FIRST_PORT + 1) % PORTS;
        port
    }

    /// Moves packets and the program's bytes until nothing can move. Returns whether a socket may have
    /// become ready, and the changes of connections.
    pub fn exchange(&mut self, now: Nanoseconds) -> (bool, Vec<ConnectionEvent>) {
        let sent_before = self.nic.tx_queue.len();
        let (mut has_progressed, mut events) = (self.flush_connected_udp(), Vec::new());
        has_progressed |= self.pump_tx();
        loop {
            let has_arrived = !self.nic.rx_queue.is_empty();
            while !self.nic.rx_queue.is_empty() {
                if let Some(is_readable) = self.receive_next_datagram() {
                    has_progressed |= is_readable;
                    continue;
                }
                let syn = self.nic.rx_queue.front().and_then(|packet| syn_in(packet));
                syn.into_iter().for_each(|(from, to)| self.accept_syn(from, to));
                self.interface.poll_ingress_single(instant(now), &mut self.nic, &mut self.tcp_sockets);
            }
            // A server may have written and closed before the handshake was complete.
            has_progressed |= has_arrived && self.pump_tx();
            has_progressed |= self.pump_rx(now, &mut events);
            self.exchange_requests();
            while self.interface.poll_egress(instant(now), &mut self.nic, &mut self.tcp_sockets)
                != smoltcp::iface::PollResult::None
            {}
            if self.nic.rx_queue.is_empty() {
                self.drop_early_syns(sent_before, now);
                return (has_progressed || !events.is_empty(), events);
            }
        }
    }

    /// Drops each SYN that `smoltcp` retransmits before Linux would, from the index `first` of the queue on.
    fn drop_early_syns(&mut self, first: usize, now: Nanoseconds) {
        let connections = &mut self.connections;
        let mut new = self.nic.tx_queue.split_off(first);
        new.retain(|packet| {
            let Some((from, to)) = syn_in(packet) else { return true };
            let is_match = |connection: &&mut Connection| (connection.local, connection.remote) == (from, to);
            let Some(connection) = connections.values_mut().find(is_match) else { return true };
            let Stage::Connecting(started) = connection.stage else { return true };
            let due = 1 + SYN_RETRIES.iter().filter(|after| now - started >= *after * SECOND).count();
            std::mem::replace(&mut connection.syns_sent, due) < due
        });
        self.nic.tx_queue.append(&mut new);
    }

    /// Creates a `smoltcp` socket for a SYN, if the program listens there. Otherwise the stack sends RST.
    fn accept_syn(&mut self, from: SocketAddrV4, to: SocketAddrV4) {
        if self.connections.values().any(|connection| connection.local == to && connection.remote == from) {
            return;
        }
        let Some(key) = self.listener_for(to) else { return };
        let Ok(proxy_fd) = new_proxy_socket() else { return };
        let name =
            SocketAddrUnix::new_abstract_name(&self.listeners[&key].name).expect("the name has been bound before");
        match connect(&proxy_fd, &name) {
            Ok(()) => {}
            // The backlog of the program is full. The SYN is lost, and will be retransmitted.
            Err(Errno::AGAIN) => return drop(self.nic.rx_queue.pop_front()),
            Err(_) => return drop(self.listeners.remove(&key)),
        }
        let mut tcp = new_tcp();
        tcp.listen(IpListenEndpoint { addr: Some((*to.ip()).into()), port: to.port() }).expect("the port is not 0");
        let id = self.add_connection(tcp, proxy_fd, (to, from), Stage::Established);
        self.listeners.get_mut(&key).expect("the listener was just found").accept_queue.push_back(id);
    }

    /// Returns the key of the listener for an address. It prefers the same family to dual-stack, and a
    /// specific address to the wildcard.
    fn listener_for(&self, to: SocketAddrV4) -> Option<(SocketAddrV4, bool)> {
        let wildcard = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, to.port());
        let is_v6 = is_ipv4_alias(*to.ip());
        let fits =
            |key: &(SocketAddrV4, bool)| self.listeners.get(key).is_some_and(|listener| is_v6 || !listener.is_v6_only);
        [(to, is_v6), (wildcard, is_v6), (to, true), (wildcard, true)].into_iter().find(fits)
    }

    fn add_connection(
        &mut self,
        mut tcp: tcp::Socket<'static>,
        proxy_fd: OwnedFd,
        (local, remote): (SocketAddrV4, SocketAddrV4),
        stage: Stage,
    ) -> u64 {
        tcp.set_nagle_enabled(false);
        let timeout = if stage == Stage::Established { SEND_TIMEOUT } else { CONNECT_TIMEOUT };
        tcp.set_timeout(Some(timeout));
        self.last_connection += 1;
        let tcp = self.tcp_sockets.add(tcp);
        let (owner, filler, program_closed, fin_delivered) = (None, 0, false, false);
        let reports_success = true;
        let connection = Connection {
            tcp,
            proxy_fd,
            local,
            remote,
            owner,
            stage,
            syns_sent: 0,
            reports_success,
            filler,
            program_closed,
            fin_delivered,
        };
        self.connections.insert(self.last_connection, connection);
        self.last_connection
    }

    /// Starts the handshake for a socket of the program. Returns the id of the connection.
    fn open(
        &mut self,
        dup: &OwnedFd,
        owner: Owner,
        ends: (SocketAddrV4, SocketAddrV4),
        now: Nanoseconds,
    ) -> Result<u64, Errno> {
        let (local, remote) = ends;
        connect(dup, &SocketAddrUnix::new_abstract_name(&self.proxy_listener_name)?)?;
        let proxy_fd = accept_with(&self.proxy_listener, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK)?;
        let mut tcp = new_tcp();
        let endpoint = |address: SocketAddrV4| IpEndpoint::from(address);
        tcp.connect(self.interface.context(), endpoint(remote), endpoint(local)).map_err(|_| Errno::ADDRNOTAVAIL)?;
        let id = self.add_connection(tcp, proxy_fd, ends, Stage::Connecting(now));
        self.connections.get_mut(&id).expect("the connection was just added").owner = Some(owner);
        Ok(id)
    }

    /// Passes what the program has written to the stack. Returns whether that has made room.
    fn pump_tx(&mut self) -> bool {
        let mut open: Vec<_> = self.connections.values_mut().filter(|connection| !connection.program_closed).collect();
        let mut pollfds: Vec<_> = open
            .iter()
            .map(|connection| {
                // Before a connection is open, only a hangup matters.
                let wanted =
                    if connection.stage == Stage::Established { PollFlags::POLLIN } else { PollFlags::empty() };
                PollFd::new(connection.proxy_fd.as_fd(), wanted)
            })
            .collect();
        if pollfds.is_empty() || !poll(&mut pollfds, PollTimeout::ZERO).is_ok_and(|ready| ready > 0) {
            return false;
        }
        let mut has_progressed = false;
        let ready: Vec<_> = pollfds.iter().map(|pollfd| pollfd.any() == Some(true)).collect();
        for (connection, _) in open.iter_mut().zip(ready).filter(|(_, is_ready)| *is_ready) {
            let tcp = self.tcp_sockets.get_mut::<tcp::Socket<'_>>(connection.tcp);
            if connection.stage != Stage::Established {
                tcp.abort();
                connection.program_closed = true;
            }
            while tcp.can_send() {
                let taken = tcp.send(|room| match recv(&connection.proxy_fd, room, RecvFlags::DONTWAIT) {
                    Ok((length, _)) => (length, Ok(length)),
                    Err(error) => (0, Err(error)),
                });
                match taken.expect("can_send was checked") {
                    Ok(0) => {
                        let cookie = connection.cookie();
                        let socket = cookie.and_then(|cookie| self.sockets.get(&cookie));
                        match socket.is_some_and(|socket| socket.resets_on_close()) && has_closed(&connection.proxy_fd)
                        {
                            true => tcp.abort(),
                            false => tcp.close(),
                        }
                        connection.program_closed = true;
                        break;
                    }
                    Ok(_) => has_progressed = true,
                    Err(Errno::AGAIN) => break,
                    // The program has closed its socket with unread data.
                    Err(_) => {
                        tcp.abort();
                        connection.program_closed = true;
                        break;
                    }
                }
            }
        }
        has_progressed
    }

    /// Passes received data and events to the program. Returns whether a socket has become readable.
    fn pump_rx(&mut self, now: Nanoseconds, events: &mut Vec<ConnectionEvent>) -> bool {
        let (mut has_progressed, mut closed) = (false, Vec::new());
        for (id, connection) in &mut self.connections {
            let tcp = self.tcp_sockets.get_mut::<tcp::Socket<'_>>(connection.tcp);
            if let Stage::Connecting(started) = connection.stage {
                let cookie = connection.cookie().expect("an outgoing connection has an owner");
                match tcp.state() {
                    tcp::State::SynSent | tcp::State::SynReceived => continue,
                    tcp::State::Closed if connection.program_closed => {
                        closed.push(*id);
                        continue;
                    }
                    tcp::State::Closed => {
                        let is_late = instant(now) >= instant(started) + CONNECT_TIMEOUT;
                        let error = if is_late { Errno::TIMEDOUT } else { Errno::CONNREFUSED };
                        events.push(ConnectionEvent::Handshake(cookie, Some(error)));
                        closed.push(*id);
                        continue;
                    }
                    _ => {
                        tcp.set_timeout(Some(SEND_TIMEOUT));
                        connection.stage = Stage::Established;
                        connection.remove_filler();
                        events.push(ConnectionEvent::Handshake(cookie, None));
                    }
                }
            }
            while tcp.can_recv() {
                let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
                let given = tcp.recv(|bytes| match send(&connection.proxy_fd, bytes, flags) {
                    Ok(length) => (length, Ok(length)),
                    Err(error) => (0, Err(error)),
                });
                match given.expect("can_recv was checked") {
                    Ok(_) => has_progressed = true,
                    Err(Errno::AGAIN) => break,
                    // The program has closed its socket.
                    Err(_) => {
                        tcp.abort();
                        connection.program_closed = true;
                        break;
                    }
                }
            }
            let (state, is_empty) = (tcp.state(), !tcp.can_recv());
            let has_fin = matches!(
                state,
                tcp::State::CloseWait | tcp::State::LastAck | tcp::State::Closing | tcp::State::TimeWait
            );
            if is_empty && has_fin && !connection.fin_delivered {
                connection.fin_delivered = true;
                // This fails only if the program has closed its socket.
                let _ = shutdown(&connection.proxy_fd, Shutdown::Write);
                has_progressed = true;
            }
            if state == tcp::State::Closed && is_empty {
                if let Some(owner) = connection.owner
                    && !connection.fin_delivered
                {
                    events.push(ConnectionEvent::Reset(owner));
                }
                closed.push(*id);
            }
        }
        // A reset needs the supervisor's end of the socket, so that stays open until the events were handled.
        closed.retain(|id| !events.iter().any(|event| self.event_closes(*id, event)));
        closed.iter().for_each(|id| self.remove_connection(*id));
        has_progressed
    }

    fn event_closes(&self, id: u64, event: &ConnectionEvent) -> bool {
        let cookie = self.connections[&id].cookie();
        match event {
            ConnectionEvent::Handshake(other, error) => error.is_some() && cookie == Some(*other),
            ConnectionEvent::Reset(owner) => cookie == Some(owner.cookie),
        }
    }

    fn remove_connection(&mut self, id: u64) {
        if let Some(connection) = self.connections.remove(&id) {
            self.tcp_sockets.remove(connection.tcp);
            // `getsockname` must keep working on a socket that is still open.
            if has_closed(&connection.proxy_fd)
                && let Some(cookie) = connection.cookie()
            {
                self.sockets.remove(&cookie);
            }
        }
    }
}

impl Connection {
    fn cookie(&self) -> Option<u64> {
        self.owner.map(|owner| owner.cookie)
    }

    /// Fills the program's socket, so that it is not writable until it is connected.
    fn fill(&mut self, dup: &OwnedFd) {
        // The kernel reports a socket as writable while less than a quarter of its buffer is used.
        const BYTES: usize = 1 << 16;
        let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
        self.filler = send(dup, &[0; BYTES], flags).unwrap_or(0);
    }

    fn remove_filler(&mut self) {
        let mut bytes = vec![0; self.filler];
        while self.filler > 0
            && let Ok((length @ 1.., _)) = recv(&self.proxy_fd, &mut bytes[..self.filler], RecvFlags::DONTWAIT)
        {
            self.filler -= length;
        }
    }
}

fn new_tcp() -> tcp::Socket<'static> {
    let buffer = || tcp::SocketBuffer::new(vec![0; BUFFER_BYTES]);
    tcp::Socket::new(buffer(), buffer())
}

/// Returns a new socket that the supervisor connects with one of the program.
fn new_proxy_socket() -> Result<OwnedFd, Errno> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)
}

/// Returns whether the program has closed its socket, and not just shut it down.
fn has_closed(proxy_fd: &OwnedFd) -> bool {
    let mut fds = [PollFd::new(proxy_fd.as_fd(), PollFlags::empty())];
    poll(&mut fds, PollTimeout::ZERO).is_ok()
        && fds[0].revents().is_some_and(|found| found.contains(PollFlags::POLLHUP))
}

/// Returns the source and destination of a packet if it is a SYN that opens a connection.
fn syn_in(packet: &[u8]) -> Option<(SocketAddrV4, SocketAddrV4)> {
    Segment::parse(packet).filter(Segment::is_initial_syn).map(|syn| (syn.from, syn.to))
}
