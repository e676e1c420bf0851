//! The syscalls on IP sockets. Each is really an `AF_UNIX` socket, and the program must not notice.
//!
//! Deliberately missing: raw and packet sockets.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use nix::libc;
use rustix::fs::{OFlags, fcntl_getfl};
use rustix::io::Errno;
use rustix::net::sockopt::socket_cookie;
use rustix::net::{SendFlags, SocketAddrUnix, send};
use smoltcp::wire::Ipv4Cidr;
use splitbrain_core::addresses::{from_ipv4_alias, to_ipv4_alias};

use crate::abi::{Address, Linger, Msghdr, NULL, Plain, SockaddrIn, SockaddrIn6, Timeval, field_address};
use crate::action::SyscallAction::{Block, PassThrough, Return};
use crate::action::{Handled, execute, on_success};
use crate::descriptors::FileKind;
use crate::ids::{Fd, Tid};
use crate::machine::inodes::InodeKey;
use crate::memory::UserMemory;
use crate::network::udp::check_option;
use crate::network::{ConnectionEvent, Listener, Network, Owner, Stage};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::wait::{Channel, WaitReason};

const WILDCARD: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
/// The bits of a socket's type that are not flags.
pub const SOCK_TYPE_MASK: i32 = 0xf;
/// How many bytes of a socket option are stored.
const MAX_OPTION_BYTES: usize = 64;

/// An IP socket that was looked up by an fd of the program.
pub struct IpSocket {
    pub dup: Rc<OwnedFd>,
    pub cookie: u64,
    pub inode: InodeKey,
}

/// The emulated state of an IP socket.
#[derive(Debug, Default)]
pub struct Socket {
    /// Whether `connect` has narrowed the wildcard address of a UDP socket. Disconnecting undoes that.
    pub was_bound_to_wildcard: bool,
    /// Whether it is `AF_INET6`. IPv4 addresses then appear as `::ffff:10.0.0.1`.
    pub is_v6: bool,
    pub is_stream: bool,
    pub inode: InodeKey,
    pub local: Option<SocketAddrV4>,
    pub remote: Option<SocketAddrV4>,
    is_listening: bool,
    /// `SO_ERROR`: why a nonblocking `connect` has failed.
    error: Option<Errno>,
    /// The options that the program has set, by level and name.
    options: BTreeMap<(i32, i32), Vec<u8>>,
}

impl Socket {
    pub fn is_v6_only(&self) -> bool {
        let option = self.options.get(&(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY));
        self.is_v6 && option.is_some_and(|option| option.iter().any(|byte| *byte != 0))
    }

    /// Returns whether `SO_LINGER` is on with a timeout of 0, so that `close` sends RST.
    pub fn resets_on_close(&self) -> bool {
        let option = self.options.get(&(libc::SOL_SOCKET, libc::SO_LINGER));
        let linger = option.filter(|bytes| bytes.len() >= size_of::<Linger>()).map(|bytes| Linger::decode(bytes));
        linger.is_some_and(|linger| linger.l_onoff != 0 && linger.l_linger == 0)
    }

    /// Encodes an address as a `sockaddr` of this socket's family.
    pub fn encode(&self, address: SocketAddrV4) -> Vec<u8> {
        let (port, ip) = (address.port().to_be_bytes(), *address.ip());
        if !self.is_v6 {
            let sin_family = libc::AF_INET as u16;
            return SockaddrIn { sin_family, sin_port: port, sin_addr: ip.octets(), sin_zero: [0; 8] }.to_bytes();
        }
        let sin6_family = libc::AF_INET6 as u16;
        SockaddrIn6 { sin6_family, sin6_port: port, sin6_addr: as_ipv6(ip).octets(), ..SockaddrIn6::zeroed() }
            .to_bytes()
    }
}

/// Returns an address of the stack as an `AF_INET6` socket shows it.
pub fn as_ipv6(ip: Ipv4Addr) -> Ipv6Addr {
    match from_ipv4_alias(ip) {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv6Addr::UNSPECIFIED,
        IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        IpAddr::V6(ip) => ip,
    }
}

/// A `sockaddr` of any family, as the program has passed it.
pub struct Sockaddr(Vec<u8>);

impl Sockaddr {
    /// The size of `sockaddr_storage`.
    pub const MAX_BYTES: u32 = 128;

    /// As the kernel's `move_addr_to_kernel`.
    pub fn read(memory: UserMemory<'_>, address: Address, length: u64) -> Result<Self, Errno> {
        match length as u32 {
            length @ ..=Self::MAX_BYTES => memory.read_bytes(address, length as usize).map(Self),
            _ => Err(Errno::INVAL),
        }
    }

    fn family(&self) -> Option<i32> {
        self.0.first_chunk().map(|bytes| u16::from_le_bytes(*bytes).into())
    }

    pub fn is_unspec(&self) -> bool {
        self.family() == Some(libc::AF_UNSPEC)
    }

    /// The stack has only IPv4, so an IPv6 address becomes its IPv4 alias.
    pub fn parse(&self) -> Result<SocketAddrV4, Errno> {
        /// Linux accepts a `sockaddr_in6` without `sin6_scope_id`.
        const SIN6_LEN_RFC2133: usize = 24;
        let (ip, port) = match (self.family(), self.0.len()) {
            (Some(libc::AF_INET), length) if length >= size_of::<SockaddrIn>() => {
                let SockaddrIn { sin_addr, sin_port, .. } = SockaddrIn::decode(&self.0);
                (sin_addr.into(), sin_port)
            }
            (Some(libc::AF_INET6), SIN6_LEN_RFC2133..) => {
                let SockaddrIn6 { sin6_addr, sin6_port, .. } = SockaddrIn6::decode(&[&self.0[..], &[0; 4]].concat());
                let ip = Ipv6Addr::from(sin6_addr);
                let mapped = if ip.is_unspecified() { Some(Ipv4Addr::UNSPECIFIED) } else { ip.to_ipv4_mapped() };
                (mapped.or_else(|| to_ipv4_alias(ip)).ok_or(Errno::NETUNREACH)?, sin6_port)
            }
            (None | Some(libc::AF_INET | libc::AF_INET6), _) => return Err(Errno::INVAL),
            _ => return Err(Errno::AFNOSUPPORT),
        };
        Ok(SocketAddrV4::new(ip, u16::from_be_bytes(port)))
    }
}

/// As a destination, the wildcard address means localhost.
pub fn or_localhost(to: SocketAddrV4) -> SocketAddrV4 {
    if to.ip().is_unspecified() { SocketAddrV4::new(Ipv4Addr::LOCALHOST, to.port()) } else { to }
}

/// Returns the abstract `AF_UNIX` name of the socket that is bound to an address.
fn abstract_name(address: SocketAddrV4, is_v6: bool) -> Vec<u8> {
    let family = if is_v6 { "6-" } else { "" };
    format!("splitbrain-{}-{family}{address}", std::process::id()).into_bytes()
}

pub fn socket(tid: Tid, syscall: &Registers) -> Handled {
    let [family, kind, ..] = syscall.args().map(|arg| arg as i32);
    let (is_v6, is_stream) = match kind & SOCK_TYPE_MASK {
        kind @ (libc::SOCK_STREAM | libc::SOCK_DGRAM) => (family == libc::AF_INET6, kind == libc::SOCK_STREAM),
        _ => return Err(Errno::PERM),
    };
    on_success(syscall.with_arg(0, libc::AF_UNIX as u64).with_arg(2, 0), move |supervisor, fd| {
        if let Some(IpSocket { cookie, inode, .. }) = supervisor.any_socket(tid, Fd(fd as i32)) {
            supervisor.network_mut().sockets.insert(cookie, Socket { is_v6, is_stream, inode, ..Socket::default() });
        }
        Ok(fd)
    })
}

pub fn dispatch(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let socket = &supervisor.ip_socket(tid, syscall.fd()).ok_or(Errno::NOTSOCK)?;
    match syscall.number() {
        libc::SYS_bind => bind(supervisor, tid, syscall, socket),
        libc::SYS_listen => listen(supervisor, socket),
        libc::SYS_connect => connect(supervisor, tid, syscall, socket),
        libc::SYS_getsockname => getsockname(supervisor, tid, syscall, socket),
        libc::SYS_getpeername => getpeername(supervisor, tid, syscall, socket),
        libc::SYS_setsockopt => setsockopt(supervisor, tid, syscall, socket),
        _ => getsockopt(supervisor, tid, syscall, socket),
    }
}

fn bind(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, socket: &IpSocket) -> Handled {
    let [_, address, length, ..] = syscall.args();
    let address = Sockaddr::read(supervisor.memory(tid), address, length)?.parse()?;
    supervisor.network_mut().bind(socket, address)?;
    Ok(Return(0))
}

fn listen(supervisor: &mut Supervisor, socket: &IpSocket) -> Handled {
    let network = supervisor.network_mut();
    let local = network.autobind(socket)?;
    let state = network.socket_mut(socket.cookie);
    state.is_listening = true;
    let (is_v6, is_v6_only) = (state.is_v6, state.is_v6_only());
    let listener = Listener {
        cookie: socket.cookie,
        name: abstract_name(local, is_v6),
        is_v6_only,
        accept_queue: VecDeque::new(),
    };
    network.listeners.insert((local, is_v6), listener);
    network.report_listeners();
    Ok(PassThrough)
}

fn connect(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, socket: &IpSocket) -> Handled {
    let [_, address, length, ..] = syscall.args();
    let peer = Sockaddr::read(supervisor.memory(tid), address, length);
    let (now, cookie) = (supervisor.clock.now(), socket.cookie);
    let owner = Owner { cookie, pid: supervisor.tasks[tid].pid, fd: syscall.fd() };
    let network = supervisor.network_mut();
    if !network.socket(cookie).is_stream {
        return network.connect_udp(socket, &peer?).map(|()| Return(0));
    }
    let to = or_localhost(peer?.parse()?);
    if let Some(connection) = network.connections.values_mut().find(|connection| connection.cookie() == Some(cookie)) {
        return match connection.stage {
            Stage::Connecting(_) => Err(Errno::ALREADY),
            Stage::Established if std::mem::take(&mut connection.reports_success) => Ok(Return(0)),
            Stage::Established => Err(Errno::ISCONN),
        };
    }
    let port = network.socket(cookie).local.map_or_else(|| network.ephemeral_port(), |local| local.port());
    let local = SocketAddrV4::new(network.nic.source_for(*to.ip()), port);
    let state = network.socket_mut(cookie);
    (state.local, state.remote) = (Some(local), Some(to));
    if !to.ip().is_loopback() && !Ipv4Cidr::new(network.nic.address, 8).contains_addr(to.ip()) {
        return Err(Errno::NETUNREACH);
    }
    let id = network.open(&socket.dup, owner, (local, to), now)?;
    let connection = network.connections.get_mut(&id).expect("the connection was just opened");
    if fcntl_getfl(&socket.dup).is_ok_and(|flags| flags.contains(OFlags::NONBLOCK)) {
        connection.fill(&socket.dup);
        return Err(Errno::INPROGRESS);
    }
    connection.reports_success = false;
    Ok(Block(WaitReason::Connect { cookie }, None))
}

fn getsockname(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, socket: &IpSocket) -> Handled {
    get_name(supervisor, tid, syscall, socket, |socket| Ok(socket.local.unwrap_or(WILDCARD)))
}

fn getpeername(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, socket: &IpSocket) -> Handled {
    get_name(supervisor, tid, syscall, socket, |socket| socket.remote.ok_or(Errno::NOTCONN))
}

fn get_name(
    supervisor: &Supervisor,
    tid: Tid,
    syscall: &Registers,
    socket: &IpSocket,
    name_of: fn(&Socket) -> Result<SocketAddrV4, Errno>,
) -> Handled {
    let [_, address, length, ..] = syscall.args();
    let state = supervisor.network().socket(socket.cookie);
    supervisor.move_addr_to_user(tid, address, length, &state.encode(name_of(state)?))?;
    Ok(Return(0))
}

/// Options are stored for `getsockopt`. Only a few have an effect.
fn setsockopt(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, socket: &IpSocket) -> Handled {
    let [_, level, name, value, length, _] = syscall.args();
    let (level, name) = (level as i32, name as i32);
    check_option(level, name)?;
    let length = MAX_OPTION_BYTES.min(length as u32 as usize);
    let value = supervisor.memory(tid).read_prefix(value, length);
    // Linux reads only the option's type, however large the length is.
    let type_size = match (level, name) {
        (libc::SOL_SOCKET, libc::SO_LINGER) => size_of::<Linger>(),
        (libc::SOL_SOCKET, libc::SO_RCVTIMEO | libc::SO_SNDTIMEO) => size_of::<Timeval>(),
        _ => size_of::<i32>(),
    };
    if value.len() < length.min(type_size) {
        return Err(Errno::FAULT);
    }
    supervisor.network_mut().socket_mut(socket.cookie).options.insert((level, name), value);
    // `syscalls/transfer.rs` asks the kernel for these.
    Ok(if level == libc::SOL_SOCKET && [libc::SO_RCVTIMEO, libc::SO_SNDTIMEO].contains(&name) {
        PassThrough
    } else {
        Return(0)
    })
}

fn getsockopt(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, socket: &IpSocket) -> Handled {
    let [_, level, name, value, length, _] = syscall.args();
    let (level, name) = (level as i32, name as i32);
    check_option(level, name)?;
    // A fault here must leave `SO_ERROR` pending.
    let room = supervisor.memory(tid).read(length)?;
    let state = supervisor.network_mut().socket_mut(socket.cookie);
    let computed = match (level == libc::SOL_SOCKET).then_some(name) {
        Some(libc::SO_ERROR) => Some(state.error.take().map_or(0, Errno::raw_os_error)),
        Some(libc::SO_TYPE) => Some(if state.is_stream { libc::SOCK_STREAM } else { libc::SOCK_DGRAM }),
        Some(libc::SO_DOMAIN) => Some(if state.is_v6 { libc::AF_INET6 } else { libc::AF_INET }),
        Some(libc::SO_PROTOCOL) => Some(if state.is_stream { libc::IPPROTO_TCP } else { libc::IPPROTO_UDP }),
        Some(libc::SO_ACCEPTCONN) => Some(i32::from(state.is_listening)),
        _ => None,
    };
    let bytes = match (computed, state.options.get(&(level, name))) {
        (None, Some(stored)) => stored.clone(),
        (computed, _) => computed.unwrap_or(0).to_bytes(),
    };
    write_truncated(supervisor.memory(tid), value, length, room, &bytes)?;
    Ok(Return(0))
}

/// Writes at most `room` bytes to `buffer`, and the full length to the `socklen_t` at `length`.
pub fn write_truncated(
    memory: UserMemory<'_>,
    buffer: Address,
    length: Address,
    room: u32,
    bytes: &[u8],
) -> Result<(), Errno> {
    memory.write_bytes(buffer, &bytes[..bytes.len().min(room as usize)])?;
    memory.write(length, &(bytes.len() as u32))
}

impl Supervisor {
    /// Looks up an fd of a thread. Returns `None` unless the program takes it for an IP socket.
    pub fn ip_socket(&self, tid: Tid, fd: Fd) -> Option<IpSocket> {
        self.any_socket(tid, fd)
            .filter(|socket| self.network.as_ref().is_some_and(|it| it.has_ip_socket(socket.cookie)))
    }

    fn any_socket(&self, tid: Tid, fd: Fd) -> Option<IpSocket> {
        let file = self.descriptor(tid, fd).ok()?;
        let FileKind::Socket { cookie } = file.kind else { return None };
        Some(IpSocket { dup: file.dup.clone()?, cookie: cookie?, inode: file.inode })
    }

    /// Writes as many bytes as the `socklen_t` at `length` allows, and stores the full length there.
    pub fn move_addr_to_user(&self, tid: Tid, buffer: Address, length: Address, bytes: &[u8]) -> Result<(), Errno> {
        let memory = self.memory(tid);
        write_truncated(memory, buffer, length, memory.read(length)?, bytes)
    }

    /// Lets a read proceed whose sender the kernel must not report, because that is the supervisor.
    pub fn receive_without_sender(&self, tid: Tid, syscall: &Registers) -> Handled {
        let (read, [_, message, _, _, sender, _]) = (*syscall, syscall.args());
        let name = field_address!(message, Msghdr, msg_name);
        match (syscall.number(), self.memory(tid)) {
            (libc::SYS_recvfrom, _) if sender != NULL => on_success(syscall.with_arg(4, NULL), move |it, length| {
                it.report_no_sender(tid, &read).map(|()| length)
            }),
            (libc::SYS_recvmsg, memory) if memory.read::<Address>(name)? != NULL => {
                let own: Address = memory.read(name)?;
                self.tasks.process_of(tid).memory.poke(name, &NULL);
                execute(*syscall, move |supervisor, result| {
                    supervisor.tasks.process_of(tid).memory.poke(name, &own);
                    if result >= 0 { supervisor.report_no_sender(tid, &read) } else { Ok(()) }.map(|()| PassThrough)
                })
            }
            _ => Ok(PassThrough),
        }
    }

    /// Writes what a read from a TCP socket returns besides data: no address, flags or control messages.
    pub fn report_no_sender(&self, tid: Tid, syscall: &Registers) -> Result<(), Errno> {
        let (memory, [_, message, _, _, sender, length]) = (self.memory(tid), syscall.args());
        match syscall.number() {
            libc::SYS_recvmsg => {
                let header = Msghdr { msg_namelen: 0, msg_controllen: 0, msg_flags: 0, ..memory.read(message)? };
                memory.write(message, &header)
            }
            _ if sender == NULL => Ok(()),
            _ => memory.write(length, &0_u32),
        }
    }

    /// Lets an `accept` proceed. On an IP socket, keeps the kernel from reporting an `AF_UNIX` peer.
    pub fn accept(&self, tid: Tid, syscall: &Registers) -> Handled {
        let [_, address, length, ..] = syscall.args();
        let Some(listener) = self.ip_socket(tid, syscall.fd()) else { return Ok(PassThrough) };
        let (memory, size) = (self.memory(tid), self.network().socket(listener.cookie).encode(WILDCARD).len());
        let check_pointers = || {
            let room: u32 = memory.read(length)?;
            memory.check_writable(address, size.min(room as usize))?;
            memory.write(length, &room).map(|()| room)
        };
        // With a bad pointer Linux drops the connection, and only the kernel can take back the new
        // fd. An address with a NULL addrlen pointer makes it do that, and fail with `EFAULT`.
        let room = if address == NULL { None } else { check_pointers().ok() };
        let address = if room.is_some() { NULL } else { address };
        let accept = *syscall;
        execute(syscall.with_arg(1, address).with_arg(2, NULL), move |supervisor, result| {
            supervisor.register_accepted(tid, &accept, room, result);
            Ok(PassThrough)
        })
    }

    /// Records the socket that `accept` has returned, and writes the peer's address.
    /// `room` is the program's `addrlen`, if it wants that address and its pointers are good.
    fn register_accepted(&mut self, tid: Tid, syscall: &Registers, room: Option<u32>, result: i64) {
        let accepted = Fd::from_result(result).and_then(|fd| Some((fd, self.any_socket(tid, fd)?)));
        let is_dequeued = accepted.is_some() || result == failure(Errno::FAULT);
        if !is_dequeued {
            return;
        }
        let Some(listener) = self.ip_socket(tid, syscall.fd()) else { return };
        let pid = self.tasks[tid].pid;
        let network = self.network_mut();
        let Socket { is_v6, local, .. } = *network.socket(listener.cookie);
        let id = local.and_then(|local| network.listeners.get_mut(&(local, is_v6))?.accept_queue.pop_front());
        let Some((fd, IpSocket { cookie, inode, .. })) = accepted else { return };
        let (local, remote) =
            id.and_then(|id| network.connections.get_mut(&id)).map_or((local, WILDCARD), |connection| {
                connection.owner = Some(Owner { cookie, pid, fd });
                (Some(connection.local), connection.remote)
            });
        let socket = Socket { is_v6, is_stream: true, inode, local, remote: Some(remote), ..Socket::default() };
        let peer = socket.encode(remote);
        network.sockets.insert(cookie, socket);
        let [_, address, length, ..] = syscall.args();
        if let Some(room) = room {
            // `accept` has checked both pointers.
            let _ = write_truncated(self.memory(tid), address, length, room, &peer);
        }
    }

    /// Shows the program the end of a handshake, or a reset.
    pub fn on_connection_event(&mut self, event: ConnectionEvent) {
        match event {
            ConnectionEvent::Handshake(cookie, error) => {
                if error.is_some() {
                    self.network_mut().remove_connection_of(cookie);
                }
                if let Some(tid) = self.tasks.blocked_on(&Channel::Connect(cookie)).first() {
                    self.wake(*tid, error.map_or(0, failure));
                } else if let Some(socket) = self.network_mut().sockets.get_mut(&cookie) {
                    socket.error = error;
                }
            }
            ConnectionEvent::Reset(Owner { cookie, pid, fd }) => {
                // The kernel reports `ECONNRESET` if the supervisor closes its end with unread data.
                let dup = self.tasks.process(pid).and_then(|process| process.dup_fd(fd));
                if let Some(dup) = dup.filter(|dup| socket_cookie(dup) == Ok(cookie)) {
                    let _ = send(&dup, &[0], SendFlags::DONTWAIT | SendFlags::NOSIGNAL);
                }
                self.network_mut().remove_connection_of(cookie);
            }
        }
    }
}

impl Network {
    pub fn has_ip_socket(&self, cookie: u64) -> bool {
        self.sockets.contains_key(&cookie)
    }

    pub(super) fn socket(&self, cookie: u64) -> &Socket {
        self.sockets.get(&cookie).expect("the socket is registered")
    }

    pub(super) fn socket_mut(&mut self, cookie: u64) -> &mut Socket {
        self.sockets.get_mut(&cookie).expect("the socket is registered")
    }

    fn remove_connection_of(&mut self, cookie: u64) {
        if let Some((&id, _)) = self.connections.iter().find(|(_, connection)| connection.cookie() == Some(cookie)) {
            self.remove_connection(id);
        }
    }

    /// Returns the local address of a socket, after binding it to an ephemeral port if it has none.
    pub(super) fn autobind(&mut self, socket: &IpSocket) -> Result<SocketAddrV4, Errno> {
        self.socket(socket.cookie).local.map_or_else(|| self.bind(socket, WILDCARD), Ok)
    }

    /// Binds a socket, and returns its address. Port 0 asks for an ephemeral port.
    fn bind(&mut self, socket: &IpSocket, wanted: SocketAddrV4) -> Result<SocketAddrV4, Errno> {
        let ip = *wanted.ip();
        if !ip.is_unspecified() && !self.nic.is_local(ip) {
            return Err(Errno::ADDRNOTAVAIL);
        }
        let Socket { local: None, is_v6, is_stream, .. } = *self.socket(socket.cookie) else {
            return Err(Errno::INVAL);
        };
        let (address, name) = loop {
            let address = SocketAddrV4::new(ip, if wanted.port() == 0 { self.ephemeral_port() } else { wanted.port() });
            let name = abstract_name(address, is_v6);
            // The name encodes the address, so the kernel detects conflicts.
            match rustix::net::bind(&socket.dup, &SocketAddrUnix::new_abstract_name(&name)?) {
                Err(Errno::ADDRINUSE) if wanted.port() == 0 => {}
                bound => break bound.map(|()| (address, name))?,
            }
        };
        if !is_stream {
            self.open_udp(socket.cookie, name)?;
        }
        self.socket_mut(socket.cookie).local = Some(address);
        Ok(address)
    }
}
