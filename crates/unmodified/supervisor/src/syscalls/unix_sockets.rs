//! `AF_UNIX` sockets. They are the kernel's, apart from the pids in credentials, and from abstract names.
//!
//! Abstract names belong to the host's network namespace. Those of stream sockets get a prefix, so that
//! nodes do not collide with each other or with the host. Deliberately missing: that for datagram
//! sockets, and for the addresses from `recvmmsg`. `namespaces/autobind.rs` hides the names that the kernel chooses.

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;
use rustix::net::sockopt::{Timeout, socket_passcred, socket_type};
use rustix::net::{SocketAddrAny, SocketAddrUnix, SocketType, getpeername, getsockname};

use crate::abi::{Address, Cmsghdr, Msghdr, NULL, field_address};
use crate::action::SyscallAction::{Block, PassThrough, Return};
use crate::action::{Handled, execute, on_success};
use crate::arguments::{BindArgs, DatagramArgs, MsgArgs, SocketNameArgs, SockoptArgs, Syscall};
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid, VirtualPid};
use crate::machine::paths::{LastLink, PathTarget};
use crate::memory::UserMemory;
use crate::namespaces::user::host_ids;
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::syscalls::fcntl::translate_id_at;
use crate::syscalls::file_changes::note_new_entry;
use crate::syscalls::transfer::{Nonblocking, is_accept, socket_deadline};
use crate::wait::{Channel, WaitReason};

pub const FAMILY: [u8; 2] = (libc::AF_UNIX as u16).to_le_bytes();
pub const MAX_ADDRESS_BYTES: usize = size_of::<libc::sockaddr_un>();
const NSCD_SOCKET: &[u8] = b"/var/run/nscd/socket";
/// How many control messages of one `msghdr` are searched for credentials.
const MAX_CONTROL_MESSAGES: usize = 64;

pub fn dispatch(supervisor: &mut Supervisor, call: &Syscall, fd: Fd) -> Handled {
    let file = supervisor.descriptor(call.tid, fd)?;
    match call.number() {
        _ if !matches!(file.kind, FileKind::Socket { .. }) => Ok(PassThrough),
        libc::SYS_bind => bind(supervisor, call, call.decode(), &file),
        libc::SYS_connect => connect(supervisor, call, call.decode(), &file),
        libc::SYS_getsockname | libc::SYS_getpeername if supervisor.network.is_some() => {
            get_name(supervisor, call, call.decode(), &file)
        }
        libc::SYS_setsockopt => setsockopt(supervisor, call.decode()),
        libc::SYS_getsockopt => getsockopt(call, call.decode()),
        _ => Ok(PassThrough),
    }
}

fn setsockopt(supervisor: &mut Supervisor, args: SockoptArgs) -> Handled {
    if args.level == libc::SOL_SOCKET
        && args.name == libc::SO_PASSCRED
        && let Some(network) = &mut supervisor.network
    {
        network.note_passcred();
    }
    Ok(PassThrough)
}

fn getsockopt(call: &Syscall, args: SockoptArgs) -> Handled {
    if args.level != libc::SOL_SOCKET || args.name != libc::SO_PEERCRED {
        return Ok(PassThrough);
    }
    let tid = call.tid;
    on_success(call.registers, move |supervisor, result| {
        let length = supervisor.memory(tid).read::<u32>(args.length_address)? as usize;
        if length >= size_of::<i32>() {
            translate_credentials(supervisor, tid, args.value, length)?;
        }
        Ok(result)
    })
}

/// Returns the `sun_path` of a `bind` or `connect`; `None` for another family or a bad address.
fn read_name(memory: UserMemory<'_>, args: BindArgs) -> Option<Vec<u8>> {
    let length = args.length as usize;
    if length > MAX_ADDRESS_BYTES {
        return None;
    }
    Some(memory.read_bytes(args.address, length).ok()?.strip_prefix(&FAMILY)?.to_vec())
}

/// Returns what the abstract names of this node begin with. Its length is the same on every host.
fn private_prefix() -> [u8; 4] {
    std::process::id().to_le_bytes()
}

fn with_private_name(
    supervisor: &Supervisor,
    tid: Tid,
    syscall: &Registers,
    file: &Descriptor,
    name: &[u8],
) -> Registers {
    let is_stream = || file.dup.as_ref().is_some_and(|dup| socket_type(dup) != Ok(SocketType::DGRAM));
    let [0, name @ ..] = name else { return *syscall };
    // A name of the maximum length is mostly padding.
    let mut address = [&FAMILY[..], &[0], &private_prefix(), name].concat();
    let is_too_long = address.get(MAX_ADDRESS_BYTES..).is_some_and(|excess| excess.iter().any(|byte| *byte != 0));
    if supervisor.network.is_none() || is_too_long || !is_stream() {
        return *syscall;
    }
    address.truncate(MAX_ADDRESS_BYTES);
    syscall.with_arg(1, supervisor.write_scratch(tid, &address)).with_arg(2, address.len() as u64)
}

fn bind(supervisor: &mut Supervisor, call: &Syscall, args: BindArgs, file: &Descriptor) -> Handled {
    let tid = call.tid;
    let Some(name) = read_name(supervisor.memory(tid), args) else { return Ok(PassThrough) };
    // Without a name, the kernel would bind five random hex digits.
    let is_unnamed = || file.dup.as_ref().and_then(|dup| listed_name(supervisor, getsockname(dup).ok()?)).is_none();
    let name = match name.is_empty() && is_unnamed() {
        true => format!("\0{:05x}", supervisor.inodes.number_of_socket(file.inode) & 0xf_ffff).into_bytes(),
        false => name,
    };
    let path: Vec<_> = name.iter().copied().take_while(|byte| *byte != 0).collect();
    on_success(with_private_name(supervisor, tid, call, file, &name), move |supervisor, result| {
        if !path.is_empty()
            && let Ok(PathTarget::Host(path)) = supervisor.locate_path(tid, Fd::CWD, path, LastLink::Keep)
        {
            note_new_entry(supervisor, &path);
        }
        Ok(result)
    })
}

fn connect(supervisor: &mut Supervisor, call: &Syscall, args: BindArgs, file: &Descriptor) -> Handled {
    let Some(name) = read_name(supervisor.memory(call.tid), args) else { return Ok(PassThrough) };
    // The host's name service cache does not know the nodes, and answers in real time.
    if name.starts_with(NSCD_SOCKET) {
        return Err(Errno::NOENT);
    }
    let is_blocking = !file.flags(call.tid).contains(OFlags::NONBLOCK);
    let nonblocking = Nonblocking::set(file);
    let deadline = socket_deadline(supervisor, file, Timeout::Send);
    execute(with_private_name(supervisor, call.tid, call, file, &name), move |_, result| {
        drop(nonblocking);
        // The backlog is full. No event of this socket tells when that changes.
        let must_wait = is_blocking && result == failure(Errno::AGAIN);
        Ok(if must_wait { Block(WaitReason::on(Channel::Anything), deadline) } else { PassThrough })
    })
}

/// `getsockname` and `getpeername`.
fn get_name(supervisor: &Supervisor, call: &Syscall, args: SocketNameArgs, file: &Descriptor) -> Handled {
    let real = match call.number() {
        libc::SYS_getsockname => file.dup.as_ref().and_then(|dup| getsockname(dup).ok()),
        _ => peer_of(file),
    };
    let Some(shown) = real.and_then(without_prefix) else { return Ok(PassThrough) };
    supervisor.memory(call.tid).write_sockaddr(args.address, args.length_address, &shown).map(|()| Return(0))
}

fn peer_of(file: &Descriptor) -> Option<SocketAddrAny> {
    getpeername(file.dup.as_ref()?).ok()?
}

/// `rustix` takes an unnamed address for an abstract one, and panics at a path that fills all of `sun_path`.
fn as_named(real: SocketAddrAny) -> Option<SocketAddrUnix> {
    let has_name = (FAMILY.len() + 1..=MAX_ADDRESS_BYTES).contains(&(real.addr_len() as usize));
    has_name.then(|| real.try_into())?.ok()
}

/// Returns the `sockaddr_un` that the program has given, if the real one has the node's prefix.
fn without_prefix(real: SocketAddrAny) -> Option<Vec<u8>> {
    let real = as_named(real)?;
    Some([&FAMILY[..], &[0], real.abstract_name()?.strip_prefix(&private_prefix())?].concat())
}

/// Returns the name of a socket as `/proc/net/unix` has it, with `@` for each NUL.
pub fn listed_name(supervisor: &Supervisor, real: SocketAddrAny) -> Option<String> {
    let real = as_named(real)?;
    let name = match real.abstract_name() {
        Some(name) => {
            let alias = supervisor.network.as_ref().and_then(|network| network.autobound_alias(name));
            [&[0], name.strip_prefix(&private_prefix()).or(alias).unwrap_or(name)].concat()
        }
        None => real.path_bytes()?.to_vec(),
    };
    Some(String::from_utf8_lossy(&name).replace('\0', "@"))
}

/// A read or accept that will not block.
pub fn receive(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let Ok(file) = supervisor.descriptor(tid, syscall.fd()) else { return Ok(PassThrough) };
    let has_credentials = || file.dup.as_ref().is_some_and(|dup| socket_passcred(dup) == Ok(true));
    let message =
        (syscall.number() == libc::SYS_recvmsg && has_credentials()).then_some(syscall.decode::<MsgArgs>().header);
    let is_accept = is_accept(syscall);
    let buffer = match AddressBuffer::of(supervisor, tid, syscall) {
        Some(buffer) if is_accept || peer_of(&file).and_then(without_prefix).is_some() => Some(buffer),
        _ => None,
    };
    if message.is_none() && buffer.is_none() {
        return Ok(PassThrough);
    }
    on_success(*syscall, move |supervisor, result| {
        if let Some((address, length)) = message.and_then(|message| find_credentials(supervisor.memory(tid), message)) {
            translate_credentials(supervisor, tid, address, length)?;
        }
        let connection = if is_accept { supervisor.descriptor(tid, Fd(result as i32))? } else { file };
        match buffer.zip(peer_of(&connection).and_then(without_prefix)) {
            Some((buffer, shown)) => buffer.overwrite(supervisor.memory(tid), &shown).map(|()| result),
            None => Ok(result),
        }
    })
}

/// Where a syscall reports the address of a socket.
pub struct AddressBuffer {
    address: Address,
    length: Address,
    /// What `length` pointed to before the syscall.
    room: usize,
}

impl AddressBuffer {
    /// Returns `None` if the program wants no address, or if its names have no prefix.
    pub fn of(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<Self> {
        supervisor.network.as_ref()?;
        Self::in_arguments(supervisor.memory(tid), syscall)
    }

    /// Returns `None` if the program wants no address.
    pub fn in_arguments(memory: UserMemory<'_>, syscall: &Registers) -> Option<Self> {
        let (address, length) = match syscall.number() {
            libc::SYS_accept | libc::SYS_accept4 | libc::SYS_getsockname | libc::SYS_getpeername => {
                let args: SocketNameArgs = syscall.decode();
                (args.address, args.length_address)
            }
            libc::SYS_recvfrom => {
                let args: DatagramArgs = syscall.decode();
                (args.address, args.length_address)
            }
            libc::SYS_recvmsg => {
                let MsgArgs { header, .. } = syscall.decode();
                (memory.read::<Msghdr>(header).ok()?.msg_name, field_address!(header, Msghdr, msg_namelen))
            }
            _ => return None,
        };
        let room = (address != NULL).then(|| memory.read::<u32>(length))?.ok()? as usize;
        Some(Self { address, length, room })
    }

    /// Returns as much of the reported address as has fitted, and its full length.
    pub fn read(&self, memory: UserMemory<'_>) -> Result<(Vec<u8>, usize), Errno> {
        let length = memory.read::<u32>(self.length)? as usize;
        Ok((memory.read_bytes(self.address, length.min(self.room))?, length))
    }

    /// Replaces the address that the kernel has reported, if any.
    pub fn overwrite(&self, memory: UserMemory<'_>, shown: &[u8]) -> Result<(), Errno> {
        let real_length = memory.read::<u32>(self.length)? as usize;
        let mut bytes = shown.to_vec();
        if real_length == 0 {
            return Ok(());
        }
        bytes.resize(real_length.max(shown.len()).min(self.room), 0);
        memory.write_bytes(self.address, &bytes)?;
        memory.write(self.length, &(shown.len() as u32))
    }
}

/// Translates the first `length` bytes of a `struct ucred`: a pid, a uid and a gid.
fn translate_credentials(supervisor: &Supervisor, tid: Tid, address: Address, length: usize) -> Result<(), Errno> {
    translate_id_at(supervisor, tid, address)?;
    supervisor.translate_user_at(tid, address + 4, (length / 4).clamp(1, 3) - 1)
}

/// Executes a `sendmsg` with the real ids in its credentials. Returns `None` if it passes none.
pub fn send_credentials(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<Handled> {
    let (address, _) = find_credentials(supervisor.memory(tid), syscall.decode::<MsgArgs>().header)?;
    let given @ [pid, ids @ ..]: [u32; 3] = supervisor.memory(tid).read(address).ok()?;
    let pid = supervisor.tasks.real_pid(VirtualPid(pid.cast_signed()))?.as_raw().cast_unsigned();
    let [uid, gid] = if supervisor.emulated_owner(tid) == Some(ids) { host_ids() } else { ids };
    supervisor.tasks.process_of(tid).memory.poke(address, &[pid, uid, gid]);
    Some(execute(*syscall, move |supervisor, _| {
        supervisor.tasks.process_of(tid).memory.poke(address, &given);
        Ok(PassThrough)
    }))
}

/// Returns the address and the length of the `SCM_CREDENTIALS` of a `msghdr`.
fn find_credentials(memory: UserMemory<'_>, message: Address) -> Option<(Address, usize)> {
    const HEADER_BYTES: u64 = size_of::<Cmsghdr>() as u64;
    let Msghdr { msg_control, msg_controllen, .. } = memory.read(message).ok()?;
    let mut offset = 0_u64;
    for _ in 0..MAX_CONTROL_MESSAGES {
        let address =
            (offset.checked_add(HEADER_BYTES + 4)? <= msg_controllen).then_some(msg_control.wrapping_add(offset))?;
        let Cmsghdr { cmsg_len, cmsg_level, cmsg_type } = memory.read(address).ok()?;
        if (cmsg_level, cmsg_type) == (libc::SOL_SOCKET, libc::SCM_CREDENTIALS) {
            return Some((address + HEADER_BYTES, cmsg_len.saturating_sub(HEADER_BYTES) as usize));
        }
        offset = offset.checked_add(cmsg_len.checked_next_multiple_of(size_of::<u64>() as u64)?)?;
    }
    None
}
