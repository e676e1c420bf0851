//! The calls about sockets of the internet. The program has one of `AF_UNIX` in place of each, and must not notice.
//!
//! Deliberately missing: sockets for whole packets.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl};
use rustix::io::Errno;
use rustix::net::sockopt::socket_cookie;
use rustix::net::{SendFlags, SocketAddrUnix, bind as bind_to, send};
use smoltcp::wire::Ipv4Cidr;
use splitbrain_core::addresses::{from_ipv4_alias, to_ipv4_alias};

use crate::network::datagrams::missing_option;
use crate::network::{ConnectionEvent, Listener};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::Decision::{self, Answer, Make, MakeAs, Wait};
use crate::thread::{AtEnd, Cause, Task};

const IPV4: u64 = libc::AF_INET as u64;
const IPV6: u64 = libc::AF_INET6 as u64;
pub(super) const ANYWHERE: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
/// The bits of the kind of a socket that are no flags.
const KIND: u64 = 0xf;
/// Where the C library looks for `nscd`.
const NAME_CACHE: &[u8] = b"/var/run/nscd/socket";
/// How many bytes of an option are kept.
const LONGEST_OPTION: usize = 64;

/// A socket of the program.
#[derive(Debug, Default)]
pub(super) struct Socket {
    /// Whether `connect` has chosen the local address of a socket for datagrams, which has it until it is separated.
    pub was_bound_to_all: bool,
    /// Whether the program has made it for addresses of IPv6. One of IPv4 is then written `::ffff:10.0.0.1`.
    pub is_v6: bool,
    pub is_stream: bool,
    pub local: Option<SocketAddrV4>,
    pub remote: Option<SocketAddrV4>,
    listens: bool,
    /// Why it could not be connected, until the program has asked.
    error: Option<Errno>,
    /// The options that the program has set, by level and name.
    options: BTreeMap<(u64, u64), Vec<u8>>,
}

pub(super) fn refuse(error: Errno) -> Decision {
    Answer(-i64::from(error.raw_os_error()))
}

impl Supervisor {
    /// Returns a copy of a file of a thread and its cookie, if it is a socket of the internet for the program.
    pub(super) fn socket(&self, id: i32, file: u64) -> Option<(OwnedFd, u64)> {
        let network = self.network.as_ref()?;
        let copy = self.process_of(id).copy_of(file)?;
        let cookie = socket_cookie(&copy).ok()?;
        network.sockets.contains_key(&cookie).then_some((copy, cookie))
    }

    /// Reads the address of a socket. One of IPv6 becomes its stand-in.
    pub(super) fn read_address(&self, id: i32, address: u64) -> Result<SocketAddrV4, Errno> {
        let bytes = self.memory_of(id).read(address, 28);
        let [family, _, high, low, rest @ ..] = bytes.as_slice() else { return Err(Errno::INVAL) };
        let port = u16::from_be_bytes([*high, *low]);
        let ip = match (u64::from(*family), rest) {
            (IPV4, [a, b, c, d, ..]) => Ipv4Addr::new(*a, *b, *c, *d),
            (IPV6, [_, _, _, _, ip @ ..]) => {
                let ip = <[u8; 16]>::try_from(ip.get(..16).ok_or(Errno::INVAL)?).expect("16 bytes");
                let ip = std::net::Ipv6Addr::from(ip);
                match ip.to_ipv4_mapped() {
                    Some(ip) => ip,
                    None if ip.is_unspecified() => Ipv4Addr::UNSPECIFIED,
                    None => to_ipv4_alias(ip).ok_or(Errno::NETUNREACH)?,
                }
            }
            _ => return Err(Errno::AFNOSUPPORT),
        };
        Ok(SocketAddrV4::new(ip, port))
    }

    /// Writes the address of a socket, and its length, as far as there is room.
    pub(super) fn write_address(&self, id: i32, [into, length]: [u64; 2], address: SocketAddrV4, is_v6: bool) {
        if into == 0 || length == 0 {
            return;
        }
        let (port, ip) = (address.port().to_be_bytes(), address.ip());
        let bytes = if is_v6 {
            let ip = match from_ipv4_alias(*ip) {
                IpAddr::V4(ip) if ip.is_unspecified() => std::net::Ipv6Addr::UNSPECIFIED,
                IpAddr::V4(ip) => ip.to_ipv6_mapped(),
                IpAddr::V6(ip) => ip,
            };
            [&[IPV6 as u8, 0], &port[..], &[0; 4], &ip.octets(), &[0; 4]].concat()
        } else {
            [&[IPV4 as u8, 0], &port[..], &ip.octets(), &[0; 8]].concat()
        };
        self.write_with_length(id, [into, length], &bytes);
    }

    /// Writes what has room, and how long all of it is.
    fn write_with_length(&self, id: i32, [into, length]: [u64; 2], bytes: &[u8]) {
        let memory = self.memory_of(id);
        let room = bytes.len().min(memory.word(length) as usize);
        memory.write(into, &bytes[..room]);
        memory.write(length, &(bytes.len() as u32).to_le_bytes());
    }

    /// Takes note of a socket that the kernel has made in place of one of the internet.
    pub(crate) fn on_socket(&mut self, id: i32, call: &Registers, file: i64) {
        let Ok(file) = u64::try_from(file) else { return };
        let cookie = self.process_of(id).copy_of(file).and_then(|copy| socket_cookie(&copy).ok());
        if let (Some(network), Some(cookie)) = (&mut self.network, cookie) {
            let [family, kind, ..] = call.arguments();
            let (is_v6, is_stream) = (family == IPV6, kind & KIND == libc::SOCK_STREAM as u64);
            network.sockets.insert(cookie, Socket { is_v6, is_stream, ..Socket::default() });
        }
    }

    /// Lets a thread accept a connection or read a datagram, if it does that at a socket of the internet: the kernel does not
    /// know from whom it is.
    pub(crate) fn accept(&mut self, id: i32, call: &Registers) -> Decision {
        if ![libc::SYS_accept, libc::SYS_accept4].contains(&call.call()) {
            return self.read_datagram(id, call);
        }
        if self.socket(id, call.arguments()[0]).is_none() {
            return Make;
        }
        MakeAs(call.with(1, 0).with(2, 0), AtEnd { call: *call, task: Task::NoteConnection })
    }

    /// Takes note of a connection that the program has accepted.
    pub(crate) fn on_connection(&mut self, id: i32, call: &Registers, file: i64) {
        let [listener, address, length, ..] = call.arguments();
        let process = self.threads[&id].process;
        let (Ok(file), Some((_, listener))) = (i32::try_from(file), self.socket(id, listener)) else { return };
        let copy = u64::try_from(file).ok().and_then(|file| self.process_of(id).copy_of(file));
        let Some(cookie) = copy.and_then(|copy| socket_cookie(&copy).ok()) else { return };
        let network = self.network.as_mut().expect("it has sockets");
        let Socket { is_v6, local, .. } = network.sockets[&listener];
        let waiting = local.and_then(|local| network.listeners.get_mut(&(local, is_v6))?.waiting.pop_front());
        let connection = waiting.and_then(|number| network.connections.get_mut(&number));
        let (local, remote) = connection.map_or((local, ANYWHERE), |connection| {
            connection.place = Some((cookie, process, file));
            (Some(connection.local), connection.remote)
        });
        network
            .sockets
            .insert(cookie, Socket { is_v6, is_stream: true, local, remote: Some(remote), ..Socket::default() });
        self.write_address(id, [address, length], remote, is_v6);
    }

    /// Tells the program what has become of a connection.
    pub(crate) fn on_connection_event(&mut self, event: ConnectionEvent) {
        let network = self.network.as_mut().expect("it has events");
        match event {
            ConnectionEvent::Answered(cookie, error) => {
                let waiting = self.threads.iter().find_map(|(id, thread)| {
                    matches!(thread.wait()?.cause, Cause::Connection { cookie: about } if about == cookie)
                        .then_some(*id)
                });
                if error.is_some() {
                    network.forget_socket(cookie);
                }
                match waiting {
                    Some(id) => self.end_wait(id, error.map_or(0, |error| -i64::from(error.raw_os_error()))),
                    None => network.sockets.get_mut(&cookie).into_iter().for_each(|socket| socket.error = error),
                }
            }
            ConnectionEvent::Reset { cookie, process, file } => {
                // The kernel reports a reset if the supervisor closes its end with bytes that it has not read.
                let copy = u64::try_from(file).ok().and_then(|file| self.processes.get(&process)?.copy_of(file));
                if let Some(copy) = copy.filter(|copy| socket_cookie(copy) == Ok(cookie)) {
                    let _ = send(&copy, &[0], SendFlags::DONTWAIT | SendFlags::NOSIGNAL);
                }
                network.forget_socket(cookie);
            }
        }
    }
}

impl super::Network {
    /// Forgets the connection of a socket.
    fn forget_socket(&mut self, cookie: u64) {
        let is_about = |connection: &super::Connection| connection.place.is_some_and(|(about, ..)| about == cookie);
        let about = self.connections.iter().find(|(_, connection)| is_about(connection)).map(|(number, _)| *number);
        about.into_iter().for_each(|number| self.forget(number));
    }
}

pub(crate) fn socket(_: &mut Supervisor, _: i32, call: &Registers) -> Decision {
    // The kernel ignores the upper half of these arguments.
    let [family, kind, ..] = call.arguments().map(|argument| argument & 0xffff_ffff);
    let is_stream = kind & KIND == libc::SOCK_STREAM as u64;
    match family {
        IPV4 | IPV6 if is_stream || kind & KIND == libc::SOCK_DGRAM as u64 => {
            MakeAs(call.with(0, libc::AF_UNIX as u64).with(2, 0), AtEnd { call: *call, task: Task::NoteSocket })
        }
        IPV4 | IPV6 => refuse(Errno::PERM),
        // These would show the network of this machine.
        _ if [libc::AF_NETLINK, libc::AF_PACKET].map(|family| family as u64).contains(&family) => {
            refuse(Errno::AFNOSUPPORT)
        }
        _ => Make,
    }
}

impl Socket {
    /// Returns whether the program wants no packets of IPv4 here.
    pub fn is_v6_only(&self) -> bool {
        let option = self.options.get(&(libc::IPPROTO_IPV6 as u64, libc::IPV6_V6ONLY as u64));
        self.is_v6 && option.is_some_and(|option| option.iter().any(|byte| *byte != 0))
    }

    /// Returns whether a close of this socket resets the connection, by the option `SO_LINGER` with no time.
    pub fn never_lingers(&self) -> bool {
        let linger = self.options.get(&(libc::SOL_SOCKET as u64, libc::SO_LINGER as u64));
        linger.is_some_and(|linger| linger.first() == Some(&1) && linger[4..].iter().all(|byte| *byte == 0))
    }
}

/// Returns the name by which the kernel knows a socket with this address.
fn name_of(address: SocketAddrV4, is_v6: bool) -> Vec<u8> {
    let family = if is_v6 { "6-" } else { "" };
    format!("splitbrain-{}-{family}{address}", std::process::id()).into_bytes()
}

/// Gives a socket of the program an address.
pub(super) fn bind_socket(
    supervisor: &mut Supervisor,
    own: &OwnedFd,
    cookie: u64,
    wanted: SocketAddrV4,
) -> Result<(), Errno> {
    let network = supervisor.network.as_mut().expect("it has sockets");
    let ip = wanted.ip();
    if !ip.is_unspecified() && !network.wire.is_own(*ip) {
        return Err(Errno::ADDRNOTAVAIL);
    }
    let Socket { local, is_v6, is_stream, .. } = network.sockets[&cookie];
    if local.is_some() {
        return Err(Errno::INVAL);
    }
    let (address, name) = loop {
        let port = if wanted.port() == 0 { network.free_port() } else { wanted.port() };
        let address = SocketAddrV4::new(*ip, port);
        let name = name_of(address, is_v6);
        // The kernel refuses a name that another socket has.
        match bind_to(own, &SocketAddrUnix::new_abstract_name(&name)?) {
            Err(Errno::ADDRINUSE) if wanted.port() == 0 => {}
            bound => break bound.map(|()| (address, name))?,
        }
    };
    if !is_stream {
        network.open_datagrams(cookie, name)?;
    }
    network.sockets.get_mut(&cookie).expect("it is there").local = Some(address);
    Ok(())
}

pub(crate) fn bind(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, address, ..] = call.arguments();
    let Some((own, cookie)) = supervisor.socket(id, file) else { return Make };
    let bound = supervisor.read_address(id, address);
    bound.and_then(|address| bind_socket(supervisor, &own, cookie, address)).map_or_else(refuse, |()| Answer(0))
}

pub(crate) fn listen(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let Some((own, cookie)) = supervisor.socket(id, call.arguments()[0]) else { return Make };
    let is_bound = supervisor.network.as_ref().is_some_and(|network| network.sockets[&cookie].local.is_some());
    if !is_bound && let Err(error) = bind_socket(supervisor, &own, cookie, ANYWHERE) {
        return refuse(error);
    }
    let network = supervisor.network.as_mut().expect("it has sockets");
    let socket = network.sockets.get_mut(&cookie).expect("it is there");
    socket.listens = true;
    let (local, is_v6, is_v6_only) = (socket.local.expect("it is bound"), socket.is_v6, socket.is_v6_only());
    let listener = Listener { name: name_of(local, is_v6), is_v6_only, waiting: VecDeque::new() };
    network.listeners.insert((local, is_v6), listener);
    network.tell_ports();
    Make
}

pub(crate) fn connect(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, address, ..] = call.arguments();
    let Some((own, cookie)) = supervisor.socket(id, file) else {
        // The cache of this machine for names knows no nodes.
        let path = supervisor.memory_of(id).read(address + 2, NAME_CACHE.len());
        return if supervisor.network.is_some() && path == NAME_CACHE { refuse(Errno::NOENT) } else { Make };
    };
    if supervisor.network.as_ref().is_some_and(|network| !network.sockets[&cookie].is_stream) {
        return supervisor.connect_datagrams(id, &own, cookie, address).map_or_else(refuse, |()| Answer(0));
    }
    let to = match supervisor.read_address(id, address) {
        Ok(to) if to.ip().is_unspecified() => SocketAddrV4::new(Ipv4Addr::LOCALHOST, to.port()),
        Ok(to) => to,
        Err(error) => return refuse(error),
    };
    let (now, process) = (supervisor.now, supervisor.threads[&id].process);
    let network = supervisor.network.as_mut().expect("it has sockets");
    let is_about = |connection: &&mut super::Connection| connection.place.is_some_and(|(about, ..)| about == cookie);
    if let Some(connection) = network.connections.values_mut().find(is_about) {
        return match connection.stage {
            super::Stage::Connecting(_) => refuse(Errno::ALREADY),
            // The first call after that says that the connection is open.
            super::Stage::Open if std::mem::take(&mut connection.reports_success) => Answer(0),
            super::Stage::Open => refuse(Errno::ISCONN),
        };
    }
    let port = network.sockets[&cookie].local.map(|local| local.port());
    let port = port.unwrap_or_else(|| network.free_port());
    let local = SocketAddrV4::new(network.wire.source_for(*to.ip()), port);
    let socket = network.sockets.get_mut(&cookie).expect("it is there");
    (socket.local, socket.remote) = (Some(local), Some(to));
    if !to.ip().is_loopback() && !Ipv4Cidr::new(network.wire.address, 8).contains_addr(to.ip()) {
        return refuse(Errno::NETUNREACH);
    }
    let place = (cookie, process, i32::try_from(file).expect("it is open"));
    let number = match network.open(&own, place, (local, to), now) {
        Ok(number) => number,
        Err(error) => return refuse(error),
    };
    if fcntl_getfl(&own).is_ok_and(|flags| flags.contains(OFlags::NONBLOCK)) {
        network.connections.get_mut(&number).expect("it was opened").fill(&own);
        return refuse(Errno::INPROGRESS);
    }
    network.connections.get_mut(&number).expect("it was opened").reports_success = false;
    Wait(Cause::Connection { cookie }, None)
}

pub(crate) fn getsockname(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, address, length, ..] = call.arguments();
    let Some((_, cookie)) = supervisor.socket(id, file) else { return Make };
    let Socket { local, is_v6, .. } = supervisor.network.as_ref().expect("it has sockets").sockets[&cookie];
    supervisor.write_address(id, [address, length], local.unwrap_or(ANYWHERE), is_v6);
    Answer(0)
}

pub(crate) fn getpeername(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, address, length, ..] = call.arguments();
    let Some((_, cookie)) = supervisor.socket(id, file) else { return Make };
    let Socket { remote, is_v6, .. } = supervisor.network.as_ref().expect("it has sockets").sockets[&cookie];
    let Some(remote) = remote else { return refuse(Errno::NOTCONN) };
    supervisor.write_address(id, [address, length], remote, is_v6);
    Answer(0)
}

pub(crate) fn setsockopt(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, level, name, value, length, _] = call.arguments();
    let Some((_, cookie)) = supervisor.socket(id, file) else { return Make };
    if let Some(error) = missing_option(level, name) {
        return refuse(error);
    }
    let value = supervisor.memory_of(id).read(value, LONGEST_OPTION.min(length as usize));
    let network = supervisor.network.as_mut().expect("it has sockets");
    network.sockets.get_mut(&cookie).expect("it is there").options.insert((level, name), value);
    // The kernel keeps this one, for `waiting.rs`.
    let is_limit = (level, name) == (libc::SOL_SOCKET as u64, libc::SO_RCVTIMEO as u64);
    if is_limit { Make } else { Answer(0) }
}

pub(crate) fn getsockopt(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    let [file, level, name, value, length, _] = call.arguments();
    let Some((_, cookie)) = supervisor.socket(id, file) else { return Make };
    if let Some(error) = missing_option(level, name) {
        return refuse(error);
    }
    let network = supervisor.network.as_mut().expect("it has sockets");
    let socket = network.sockets.get_mut(&cookie).expect("it is there");
    let of_socket = (level == libc::SOL_SOCKET as u64).then_some(name as i32);
    let known = match of_socket {
        Some(libc::SO_ERROR) => Some(socket.error.take().map_or(0, Errno::raw_os_error)),
        Some(libc::SO_TYPE) => Some(if socket.is_stream { libc::SOCK_STREAM } else { libc::SOCK_DGRAM }),
        Some(libc::SO_DOMAIN) => Some(if socket.is_v6 { libc::AF_INET6 } else { libc::AF_INET }),
        Some(libc::SO_PROTOCOL) => Some(if socket.is_stream { libc::IPPROTO_TCP } else { libc::IPPROTO_UDP }),
        Some(libc::SO_ACCEPTCONN) => Some(i32::from(socket.listens)),
        _ => None,
    };
    let bytes = match (known, socket.options.get(&(level, name))) {
        (Some(known), _) => known.to_le_bytes().to_vec(),
        (None, Some(set)) => set.clone(),
        (None, None) => vec![0; 4],
    };
    supervisor.write_with_length(id, [value, length], &bytes);
    Answer(0)
}
