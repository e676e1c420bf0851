//! `AF_UNIX` sockets. They are the kernel's, apart from the pids in credentials, and from abstract names.
//!
//! Abstract names belong to the host's network namespace. Those of stream sockets get a prefix, so that
//! nodes do not collide with each other or with the host. Deliberately missing: that for datagrams, and
//! for the address that `accept` returns.

use nix::libc;
use rustix::fs::OFlags;
use rustix::io::Errno;
use rustix::net::SocketType;
use rustix::net::sockopt::{Timeout, socket_passcred, socket_type};

use crate::abi::{Address, Cmsghdr, Msghdr};
use crate::action::SyscallAction::{Block, PassThrough};
use crate::action::{Handled, execute, on_success};
use crate::descriptors::{Descriptor, FileKind};
use crate::ids::{Fd, Tid, VirtualPid};
use crate::machine::paths::{LastLink, PathTarget};
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::syscalls::transfer::{CredentialsPatch, Nonblocking};
use crate::wait::{Channel, WaitReason};

const FAMILY: [u8; 2] = (libc::AF_UNIX as u16).to_le_bytes();
const MAX_ADDRESS_BYTES: usize = size_of::<libc::sockaddr_un>();
const NSCD_SOCKET: &[u8] = b"/var/run/nscd/socket";
/// How many control messages of one `msghdr` are searched for credentials.
const MAX_CONTROL_MESSAGES: usize = 64;

pub fn dispatch(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let file = supervisor.descriptor(tid, syscall.fd())?;
    let [_, level, name, value, length, _] = syscall.args();
    match syscall.number() {
        _ if !matches!(file.kind, FileKind::Socket { .. }) => Ok(PassThrough),
        libc::SYS_bind => bind(supervisor, tid, syscall, &file),
        libc::SYS_connect => connect(supervisor, tid, syscall, &file),
        libc::SYS_getsockname | libc::SYS_getpeername if supervisor.network.is_some() => {
            get_name(supervisor, tid, syscall)
        }
        libc::SYS_getsockopt if (level as i32, name as i32) == (libc::SOL_SOCKET, libc::SO_PEERCRED) => {
            on_success(*syscall, move |supervisor, result| match supervisor.memory(tid).read::<u32>(length)? as usize {
                length if length < size_of::<i32>() => Ok(result),
                _ => supervisor.translate_id_at(tid, value).map(|()| result),
            })
        }
        _ => Ok(PassThrough),
    }
}

/// Returns the `sun_path` of a `bind` or `connect`; `None` for another family or a bad address.
fn read_name(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Option<Vec<u8>> {
    let [_, address, length, ..] = syscall.args();
    let length = Some(length as u32 as usize).filter(|length| *length <= MAX_ADDRESS_BYTES)?;
    Some(supervisor.memory(tid).read_bytes(address, length).ok()?.strip_prefix(&FAMILY)?.to_vec())
}

/// Returns what the abstract names of this node begin with. Its length is the same on every host.
fn private_prefix() -> Vec<u8> {
    [&FAMILY[..], &[0], &std::process::id().to_le_bytes()].concat()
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
    let mut address = [&private_prefix(), name].concat();
    let is_too_long = address.get(MAX_ADDRESS_BYTES..).is_some_and(|excess| excess.iter().any(|byte| *byte != 0));
    if supervisor.network.is_none() || is_too_long || !is_stream() {
        return *syscall;
    }
    address.truncate(MAX_ADDRESS_BYTES);
    syscall.with_arg(1, supervisor.write_scratch(tid, &address)).with_arg(2, address.len() as u64)
}

fn bind(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: &Descriptor) -> Handled {
    let Some(name) = read_name(supervisor, tid, syscall) else { return Ok(PassThrough) };
    let path: Vec<_> = name.iter().copied().take_while(|byte| *byte != 0).collect();
    on_success(with_private_name(supervisor, tid, syscall, file, &name), move |supervisor, result| {
        if !path.is_empty()
            && let Ok(PathTarget::Host(path)) = supervisor.locate_path(tid, Fd::CWD, path, LastLink::Keep)
        {
            supervisor.note_new_entry(&path);
        }
        Ok(result)
    })
}

fn connect(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers, file: &Descriptor) -> Handled {
    let Some(name) = read_name(supervisor, tid, syscall) else { return Ok(PassThrough) };
    // The host's name service cache does not know the nodes, and answers in real time.
    if name.starts_with(NSCD_SOCKET) {
        return Err(Errno::NOENT);
    }
    let is_blocking = !file.flags(tid).contains(OFlags::NONBLOCK);
    let (nonblocking, deadline) = (Nonblocking::set(file), supervisor.socket_deadline(file, Timeout::Send));
    execute(with_private_name(supervisor, tid, syscall, file, &name), move |_, result| {
        drop(nonblocking);
        // The backlog is full. No event of this socket tells when that changes.
        let must_wait = is_blocking && result == failure(Errno::AGAIN);
        Ok(if must_wait { Block(WaitReason::on(Channel::Anything), deadline) } else { PassThrough })
    })
}

/// `getsockname` and `getpeername`. The kernel writes to the scratch area, so that a short buffer gets
/// the start of the program's name.
fn get_name(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, address, length, ..] = syscall.args();
    let real_length = supervisor.write_scratch(tid, &(MAX_ADDRESS_BYTES as u32 + 1).to_le_bytes());
    let real_address = real_length + size_of::<u64>() as u64;
    on_success(syscall.with_arg(1, real_address).with_arg(2, real_length), move |supervisor, result| {
        let memory = supervisor.memory(tid);
        let real = memory.read_bytes(real_address, memory.read::<u32>(real_length)? as usize)?;
        let shown = real.strip_prefix(&private_prefix()[..]).map(|name| [&FAMILY[..], &[0], name].concat());
        supervisor.move_addr_to_user(tid, address, length, &shown.unwrap_or(real)).map(|()| result)
    })
}

pub fn receive(supervisor: &Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let has_credentials =
        || Some(socket_passcred(supervisor.descriptor(tid, syscall.fd()).ok()?.dup.as_ref()?) == Ok(true));
    if syscall.number() != libc::SYS_recvmsg || has_credentials() != Some(true) {
        return Ok(PassThrough);
    }
    let message = syscall.args()[1];
    on_success(*syscall, move |supervisor, result| {
        supervisor
            .find_credentials(tid, message)
            .map_or(Ok(()), |pid| supervisor.translate_id_at(tid, pid))
            .map(|()| result)
    })
}

impl Supervisor {
    /// Puts the real pid into the credentials that a `sendmsg` passes, if there are any.
    pub fn patch_credentials(&self, tid: Tid, syscall: &Registers) -> Option<CredentialsPatch> {
        let address = self.find_credentials(tid, syscall.args()[1])?;
        let virtual_pid = VirtualPid(self.memory(tid).read(address).ok()?);
        self.tasks.process_of(tid).memory.poke(address, &self.tasks.real_pid(virtual_pid)?.as_raw());
        Some(CredentialsPatch { address, virtual_pid })
    }

    /// Returns the address of the pid in the `SCM_CREDENTIALS` of a `msghdr`.
    fn find_credentials(&self, tid: Tid, message: Address) -> Option<Address> {
        const HEADER_BYTES: u64 = size_of::<Cmsghdr>() as u64;
        let Msghdr { msg_control, msg_controllen, .. } = self.memory(tid).read(message).ok()?;
        let mut offset = 0_u64;
        for _ in 0..MAX_CONTROL_MESSAGES {
            let address = (offset.checked_add(HEADER_BYTES + 4)? <= msg_controllen)
                .then_some(msg_control.wrapping_add(offset))?;
            let Cmsghdr { cmsg_len, cmsg_level, cmsg_type } = self.memory(tid).read(address).ok()?;
            if (cmsg_level, cmsg_type) == (libc::SOL_SOCKET, libc::SCM_CREDENTIALS) {
                return Some(address + HEADER_BYTES);
            }
            offset = offset.checked_add(cmsg_len.checked_next_multiple_of(size_of::<u64>() as u64)?)?;
        }
        None
    }
}
