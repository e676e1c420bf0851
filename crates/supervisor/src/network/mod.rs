//! TCP and UDP between programs in virtual time: the IP stack of a node, and what connects that with the sockets of its program.
//!
//! Each socket of the program is one of the kernel's `AF_UNIX`, whose other end the supervisor has. So the kernel decides
//! when a socket is ready, and which process has it. `calls.rs` answers the calls that could tell the difference, and
//! `datagrams.rs` has what is different for UDP.
//! Bytes go from there to the stack, which makes packets of them (`wire.rs`), and the master carries these like any message.

#[path = "sockets.rs"]
pub(super) mod calls;
#[path = "udp.rs"]
pub(super) mod datagrams;
#[path = "control.rs"]
mod orders;
mod requests;
#[path = "device.rs"]
mod wire;

use std::collections::{BTreeMap, VecDeque};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::PathBuf;
use std::{fs, io};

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
use splitbrain_container::{NAME_SERVER_SETTINGS, ORDER_OF_ADDRESSES, SOURCES_OF_NAMES};
use splitbrain_core::addresses::{from_ipv4_alias, in_family, is_ipv4_alias};
use splitbrain_core::gateway::Access;
use splitbrain_core::ip::Segment;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::wire::supervisor::SupervisorEvent;

use crate::network::requests::Requests;
use crate::network::wire::Wire;
use crate::time::{Nanoseconds, SECOND};

/// How many bytes of a connection wait for its program, or for the other node.
const BUFFER_BYTES: usize = 1 << 18;
/// How much faster time goes for `smoltcp` than for the program. It waits at least a second before it retransmits a packet,
/// and Linux 200 ms.
const SPEEDUP: u64 = 5;
/// When Linux retransmits a SYN, in seconds after the first one.
const SYN_RETRIES: [u64; 10] = [1, 2, 3, 4, 5, 7, 11, 19, 35, 67];
/// When Linux gives up: a connection that nobody answers, and one whose data nobody acknowledges.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(131 * SPEEDUP);
const SEND_TIMEOUT: Duration = Duration::from_secs(924 * SPEEDUP);
/// How many sockets of the program can connect at once.
const BACKLOG: i32 = 4_096;
/// The ports that connections from here get.
const FIRST_PORT: u16 = 32_768;
const PORTS: u16 = 28_000;

/// Where a node is in the network of a run.
#[derive(Clone, Debug)]
pub struct PlaceInNetwork {
    pub address: Ipv4Addr,
    /// The file with the names and addresses of all nodes, which programs find as `/etc/hosts`.
    pub hosts: PathBuf,
    /// The directory for the output of commands.
    pub commands: PathBuf,
    /// Where the program begins, if that is not the folder of the master.
    pub folder: Option<PathBuf>,
    /// How requests of workloads reach the program, if they do.
    pub access: Option<Access>,
}

/// The network of a node.
pub(super) struct Network {
    pub place: PlaceInNetwork,
    wire: Wire,
    interface: Interface,
    stack: SocketSet<'static>,
    /// Where the sockets of the program connect to, instead of to another node.
    hub: OwnedFd,
    hub_name: Vec<u8>,
    /// The program's sockets, by their cookies.
    sockets: BTreeMap<u64, calls::Socket>,
    /// The sockets at which the program listens, by their addresses and whether they are for IPv6.
    listeners: BTreeMap<(SocketAddrV4, bool), Listener>,
    connections: BTreeMap<u64, Connection>,
    /// The datagrams of the sockets for these, by their cookies.
    datagrams: BTreeMap<u64, datagrams::Datagrams>,
    /// The commands that run here, by their processes.
    commands: BTreeMap<i32, u64>,
    /// The output of processes that commands have left in the background, by the numbers of the commands.
    late_output: BTreeMap<u64, LateOutput>,
    requests: Requests,
    /// The events that the master gets at the end of this step.
    events: Vec<SupervisorEvent>,
    /// How many connections there were, and the port of the next one from here.
    opened: u64,
    next_port: u16,
}

/// A socket at which the program listens.
struct Listener {
    /// Its name for the kernel.
    name: Vec<u8>,
    /// Whether it takes no connections over IPv4.
    is_v6_only: bool,
    /// The connections that the program has not accepted yet.
    waiting: VecDeque<u64>,
}

/// A connection of the program.
pub(super) struct Connection {
    tcp: SocketHandle,
    /// The supervisor's end of the program's socket.
    end: OwnedFd,
    local: SocketAddrV4,
    remote: SocketAddrV4,
    /// The socket of the program, and the process and the number under which it was opened.
    place: Option<(u64, i32, i32)>,
    stage: Stage,
    syns_sent: usize,
    /// Whether the next `connect` of the program succeeds: the first one did not wait, and the connection is open since.
    reports_success: bool,
    /// How many bytes are in the program's socket so that it does not seem writable before it is connected.
    filler: usize,
    /// Whether the program has closed its direction of the stream, and whether it has been told that the other node has.
    program_closed: bool,
    fin_delivered: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The program has called `connect` at this time.
    Connecting(Nanoseconds),
    Open,
}

/// What the program has to be told of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectionEvent {
    /// The program's socket with this cookie is connected, or cannot be, with this error.
    Answered(u64, Option<Errno>),
    /// The other node has broken the connection off.
    Reset { cookie: u64, process: i32, file: i32 },
}

fn instant(now: Nanoseconds) -> Instant {
    Instant::from_micros(i64::try_from(now / 1_000 * SPEEDUP).unwrap_or(i64::MAX))
}

impl Network {
    /// Returns the network of a node at this place. `chance` decides on sequence numbers and ports.
    pub fn new(place: PlaceInNetwork, chance: u64) -> io::Result<Self> {
        let address = place.address;
        let hub = new_end()?;
        let hub_name = format!("splitbrain-{}", std::process::id()).into_bytes();
        bind(&hub, &SocketAddrUnix::new_abstract_name(&hub_name)?)?;
        listen(&hub, BACKLOG)?;
        let mut wire = Wire { address, hosts: place.hosts.clone(), arrived: VecDeque::new(), sent: Vec::new() };
        let mut config = Config::new(HardwareAddress::Ip);
        config.random_seed = chance;
        let mut interface = Interface::new(config, &mut wire, Instant::ZERO);
        interface.update_ip_addrs(|addresses| {
            let own =
                [address, Ipv4Addr::LOCALHOST].map(|address| [false, true].map(|is_v6| in_family(address, is_v6)));
            let own = own.as_flattened().iter().map(|address| IpCidr::new((*address).into(), 8));
            own.for_each(|own| addresses.push(own).expect("there is room for four"));
        });
        Ok(Self {
            place,
            wire,
            interface,
            stack: SocketSet::new(Vec::new()),
            hub,
            hub_name,
            sockets: BTreeMap::new(),
            listeners: BTreeMap::new(),
            connections: BTreeMap::new(),
            datagrams: BTreeMap::new(),
            commands: BTreeMap::new(),
            late_output: BTreeMap::new(),
            requests: Requests::default(),
            events: Vec::new(),
            opened: 0,
            next_port: FIRST_PORT + (chance % u64::from(PORTS)) as u16,
        })
    }

    /// Takes a packet from another node.
    pub fn receive(&mut self, packet: Vec<u8>) {
        self.wire.arrived.push_back(packet);
    }

    /// Returns the packets for other nodes.
    pub fn take_sent(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.wire.sent)
    }

    /// Returns when the stack has something to do by itself.
    pub fn next_deadline(&mut self, now: Nanoseconds) -> Option<Nanoseconds> {
        let next = self.interface.poll_at(instant(now), &self.stack)?;
        Some(u64::try_from(next.total_micros()).unwrap_or(0).div_ceil(SPEEDUP) * 1_000)
    }

    /// Returns a file by which programs find the addresses of names.
    pub fn file_about_names(&self, path: &[u8]) -> Vec<u8> {
        match path {
            b"/etc/hosts" => fs::read(&self.place.hosts).unwrap_or_default(),
            b"/etc/nsswitch.conf" => SOURCES_OF_NAMES.into(),
            b"/etc/gai.conf" => ORDER_OF_ADDRESSES.into(),
            _ => NAME_SERVER_SETTINGS.into(),
        }
    }

    /// Queues an event for the master.
    pub fn report(&mut self, event: SupervisorEvent) {
        self.events.push(event);
    }

    /// Reports the addresses on which the program listens.
    fn tell_ports(&mut self) {
        let shown = |(address, is_v6): &(SocketAddrV4, bool)| match from_ipv4_alias(*address.ip()) {
            ip if *is_v6 && ip.is_unspecified() => SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), address.port()),
            ip => SocketAddr::new(ip, address.port()),
        };
        let addresses = self.listeners.keys().map(shown).collect();
        // Only the last set of a step matters, and a program may call `listen` in a loop.
        self.events.retain(|event| !matches!(event, SupervisorEvent::Listening { .. }));
        self.report(SupervisorEvent::Listening { addresses });
    }

    /// Forgets the listeners whose sockets the program has closed. Their names are free again.
    pub fn forget_closed_listeners(&mut self) {
        let before = self.listeners.len();
        self.listeners.retain(|_, listener| {
            let name = SocketAddrUnix::new_abstract_name(&listener.name).expect("it was bound to that");
            new_end().and_then(|end| bind(&end, &name)).is_err()
        });
        if self.listeners.len() < before {
            self.tell_ports();
        }
    }

    fn free_port(&mut self) -> u16 {
        let port = self.next_port;
        self.next_port = FIRST_PORT + (port - FIRST_PORT + 1) % PORTS;
        port
    }

    /// Moves everything that can move: packets, and the bytes of the program. Returns whether the program may have something
    /// new to read or to write, and what has become of connections.
    pub fn exchange(&mut self, now: Nanoseconds) -> (bool, Vec<ConnectionEvent>) {
        let sent_before = self.wire.sent.len();
        let (mut has_moved, mut events) = (self.take_datagrams_of_program(), Vec::new());
        has_moved |= self.take_from_program();
        loop {
            let has_arrived = !self.wire.arrived.is_empty();
            while !self.wire.arrived.is_empty() {
                if let Some(is_readable) = self.take_datagram() {
                    has_moved |= is_readable;
                    continue;
                }
                let syn = self.wire.arrived.front().and_then(|packet| syn_in(packet));
                syn.into_iter().for_each(|(from, to)| self.accept_syn(from, to));
                self.interface.poll_ingress_single(instant(now), &mut self.wire, &mut self.stack);
            }
            // A connection takes nothing before it is open, and a server may have written and closed it by then.
            has_moved |= has_arrived && self.take_from_program();
            has_moved |= self.give_to_program(now, &mut events);
            self.exchange_requests();
            while self.interface.poll_egress(instant(now), &mut self.wire, &mut self.stack)
                != smoltcp::iface::PollResult::None
            {}
            if self.wire.arrived.is_empty() {
                self.drop_early_syns(sent_before, now);
                return (has_moved || !events.is_empty(), events);
            }
        }
    }

    /// Drops each SYN that `smoltcp` retransmits before Linux would, among the packets from this one on.
    fn drop_early_syns(&mut self, first: usize, now: Nanoseconds) {
        let connections = &mut self.connections;
        let mut new = self.wire.sent.split_off(first);
        new.retain(|packet| {
            let Some((from, to)) = syn_in(packet) else { return true };
            let is_about = |connection: &&mut Connection| (connection.local, connection.remote) == (from, to);
            let Some(connection) = connections.values_mut().find(is_about) else { return true };
            let Stage::Connecting(begun) = connection.stage else { return true };
            let due = 1 + SYN_RETRIES.iter().filter(|after| now - begun >= *after * SECOND).count();
            std::mem::replace(&mut connection.syns_sent, due) < due
        });
        self.wire.sent.append(&mut new);
    }

    /// Makes a socket of the stack for a SYN, if the program listens at its port. Otherwise the stack answers with a reset.
    fn accept_syn(&mut self, from: SocketAddrV4, to: SocketAddrV4) {
        if self.connections.values().any(|connection| connection.local == to && connection.remote == from) {
            return;
        }
        let Some(place) = self.listener_for(to) else { return };
        let Ok(end) = new_end() else { return };
        let name = SocketAddrUnix::new_abstract_name(&self.listeners[&place].name).expect("it was bound to that");
        match connect(&end, &name) {
            Ok(()) => {}
            // The backlog of the program is full. The SYN is lost, and will be retransmitted.
            Err(Errno::AGAIN) => return drop(self.wire.arrived.pop_front()),
            Err(_) => return drop(self.listeners.remove(&place)),
        }
        let mut tcp = new_tcp();
        tcp.listen(IpListenEndpoint { addr: Some((*to.ip()).into()), port: to.port() }).expect("the port is not 0");
        let number = self.add_connection(tcp, end, (to, from), Stage::Open);
        self.listeners.get_mut(&place).expect("it is there").waiting.push_back(number);
    }

    /// Returns the place of the listener for connections to this address: rather one that is bound to the address than one for
    /// all, and rather one of the same family than one for both.
    fn listener_for(&self, to: SocketAddrV4) -> Option<(SocketAddrV4, bool)> {
        let everywhere = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, to.port());
        let is_v6 = is_ipv4_alias(*to.ip());
        let fits = |place: &(SocketAddrV4, bool)| {
            self.listeners.get(place).is_some_and(|listener| is_v6 || !listener.is_v6_only)
        };
        [(to, is_v6), (everywhere, is_v6), (to, true), (everywhere, true)].into_iter().find(fits)
    }

    fn add_connection(
        &mut self,
        mut tcp: tcp::Socket<'static>,
        end: OwnedFd,
        (local, remote): (SocketAddrV4, SocketAddrV4),
        stage: Stage,
    ) -> u64 {
        tcp.set_nagle_enabled(false);
        let timeout = if stage == Stage::Open { SEND_TIMEOUT } else { CONNECT_TIMEOUT };
        tcp.set_timeout(Some(timeout));
        self.opened += 1;
        let tcp = self.stack.add(tcp);
        let (place, filler, program_closed, fin_delivered) = (None, 0, false, false);
        let reports_success = true;
        let connection = Connection {
            tcp,
            end,
            local,
            remote,
            place,
            stage,
            syns_sent: 0,
            reports_success,
            filler,
            program_closed,
            fin_delivered,
        };
        self.connections.insert(self.opened, connection);
        self.opened
    }

    /// Opens a connection for the socket of a program. `own` is a copy of it.
    fn open(
        &mut self,
        own: &OwnedFd,
        place: (u64, i32, i32),
        ends: (SocketAddrV4, SocketAddrV4),
        now: Nanoseconds,
    ) -> Result<u64, Errno> {
        let (local, remote) = ends;
        connect(own, &SocketAddrUnix::new_abstract_name(&self.hub_name)?)?;
        let end = accept_with(&self.hub, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK)?;
        let mut tcp = new_tcp();
        let endpoint = |address: SocketAddrV4| IpEndpoint::from(address);
        tcp.connect(self.interface.context(), endpoint(remote), endpoint(local)).map_err(|_| Errno::ADDRNOTAVAIL)?;
        let number = self.add_connection(tcp, end, ends, Stage::Connecting(now));
        self.connections.get_mut(&number).expect("it was added").place = Some(place);
        Ok(number)
    }

    /// Hands what the program has written to the stack. Returns whether the program may have room for more.
    fn take_from_program(&mut self) -> bool {
        let mut open: Vec<_> = self.connections.values_mut().filter(|connection| !connection.program_closed).collect();
        let mut files: Vec<_> = open
            .iter()
            .map(|connection| {
                // Before a connection is open, only its end matters.
                let wanted = if connection.stage == Stage::Open { PollFlags::POLLIN } else { PollFlags::empty() };
                PollFd::new(connection.end.as_fd(), wanted)
            })
            .collect();
        if files.is_empty() || !poll(&mut files, PollTimeout::ZERO).is_ok_and(|ready| ready > 0) {
            return false;
        }
        let mut has_moved = false;
        let ready: Vec<_> = files.iter().map(|file| file.any() == Some(true)).collect();
        for (connection, _) in open.iter_mut().zip(ready).filter(|(_, is_ready)| *is_ready) {
            let tcp = self.stack.get_mut::<tcp::Socket<'_>>(connection.tcp);
            if connection.stage != Stage::Open {
                tcp.abort();
                connection.program_closed = true;
            }
            while tcp.can_send() {
                let taken = tcp.send(|room| match recv(&connection.end, room, RecvFlags::DONTWAIT) {
                    Ok((length, _)) => (length, Ok(length)),
                    Err(error) => (0, Err(error)),
                });
                match taken.expect("it can send") {
                    Ok(0) => {
                        let cookie = connection.place.map(|(cookie, ..)| cookie);
                        let socket = cookie.and_then(|cookie| self.sockets.get(&cookie));
                        match socket.is_some_and(|socket| socket.never_lingers()) && has_closed(&connection.end) {
                            true => tcp.abort(),
                            false => tcp.close(),
                        }
                        connection.program_closed = true;
                        break;
                    }
                    Ok(_) => has_moved = true,
                    Err(Errno::AGAIN) => break,
                    // The program has closed its socket with bytes that it has not read.
                    Err(_) => {
                        tcp.abort();
                        connection.program_closed = true;
                        break;
                    }
                }
            }
        }
        has_moved
    }

    /// Gives the program what has arrived for it.
    fn give_to_program(&mut self, now: Nanoseconds, events: &mut Vec<ConnectionEvent>) -> bool {
        let (mut has_moved, mut over) = (false, Vec::new());
        for (number, connection) in &mut self.connections {
            let tcp = self.stack.get_mut::<tcp::Socket<'_>>(connection.tcp);
            if let Stage::Connecting(begun) = connection.stage {
                let (cookie, ..) = connection.place.expect("the program has connected it");
                match tcp.state() {
                    tcp::State::SynSent | tcp::State::SynReceived => continue,
                    tcp::State::Closed if connection.program_closed => {
                        over.push(*number);
                        continue;
                    }
                    tcp::State::Closed => {
                        let is_late = instant(now) >= instant(begun) + CONNECT_TIMEOUT;
                        let error = if is_late { Errno::TIMEDOUT } else { Errno::CONNREFUSED };
                        events.push(ConnectionEvent::Answered(cookie, Some(error)));
                        over.push(*number);
                        continue;
                    }
                    _ => {
                        tcp.set_timeout(Some(SEND_TIMEOUT));
                        connection.stage = Stage::Open;
                        connection.remove_filler();
                        events.push(ConnectionEvent::Answered(cookie, None));
                    }
                }
            }
            while tcp.can_recv() {
                let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
                let given = tcp.recv(|bytes| match send(&connection.end, bytes, flags) {
                    Ok(length) => (length, Ok(length)),
                    Err(error) => (0, Err(error)),
                });
                match given.expect("it can receive") {
                    Ok(_) => has_moved = true,
                    Err(Errno::AGAIN) => break,
                    // Nobody reads this any more.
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
                // An error is ignored: the program has closed its socket.
                let _ = shutdown(&connection.end, Shutdown::Write);
                has_moved = true;
            }
            if state == tcp::State::Closed && is_empty {
                if let Some((cookie, process, file)) = connection.place
                    && !connection.fin_delivered
                {
                    events.push(ConnectionEvent::Reset { cookie, process, file });
                }
                over.push(*number);
            }
        }
        // A reset needs the supervisor's end of the socket, so that stays open until the events were handled.
        over.retain(|number| !events.iter().any(|event| self.is_about(*number, event)));
        over.iter().for_each(|number| self.forget(*number));
        has_moved
    }

    fn is_about(&self, number: u64, event: &ConnectionEvent) -> bool {
        let cookie = self.connections[&number].place.map(|(cookie, ..)| cookie);
        match event {
            ConnectionEvent::Answered(about, error) => error.is_some() && cookie == Some(*about),
            ConnectionEvent::Reset { cookie: about, .. } => cookie == Some(*about),
        }
    }

    fn forget(&mut self, number: u64) {
        if let Some(connection) = self.connections.remove(&number) {
            self.stack.remove(connection.tcp);
            // A socket that is still open can be asked for its address.
            if has_closed(&connection.end)
                && let Some((cookie, ..)) = connection.place
            {
                self.sockets.remove(&cookie);
            }
        }
    }
}

impl Connection {
    /// Lets the program's socket seem full until it is connected. `own` is a copy of it.
    fn fill(&mut self, own: &OwnedFd) {
        // The kernel calls a socket writable while less than a quarter of its buffer is used.
        const BYTES: usize = 1 << 16;
        let flags = SendFlags::DONTWAIT | SendFlags::NOSIGNAL;
        self.filler = send(own, &[0; BYTES], flags).unwrap_or(0);
    }

    fn remove_filler(&mut self) {
        let mut bytes = vec![0; self.filler];
        while self.filler > 0
            && let Ok((length @ 1.., _)) = recv(&self.end, &mut bytes[..self.filler], RecvFlags::DONTWAIT)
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
fn new_end() -> Result<OwnedFd, Errno> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)
}

/// Returns whether the program has closed its socket, and not only ended its stream.
fn has_closed(end: &OwnedFd) -> bool {
    let mut end = [PollFd::new(end.as_fd(), PollFlags::empty())];
    poll(&mut end, PollTimeout::ZERO).is_ok()
        && end[0].revents().is_some_and(|found| found.contains(PollFlags::POLLHUP))
}

/// Returns the sender and the recipient of a packet if it is a SYN that opens a connection.
fn syn_in(packet: &[u8]) -> Option<(SocketAddrV4, SocketAddrV4)> {
    Segment::parse(packet).filter(Segment::is_initial_syn).map(|syn| (syn.from, syn.to))
}
