//! Shows a node with a network the aliases of `network/autobound.rs` in place of the kernel's random socket names.
//!
//! This applies on every host, because Unix sockets are always in the host's network namespace.
//! Deliberately missing: the names of other nodes' sockets, and a name that its buffer truncates.

use nix::libc;
use rustix::io::Errno;
use rustix::net::sockopt::{socket_passcred, socket_type};
use rustix::net::{SocketAddrUnix, SocketType, getsockname};

use crate::abi::{Address, Mmsghdr, Msghdr, field_address};
use crate::action::SyscallAction;
use crate::arguments::{BindArgs, MmsgArgs};
use crate::descriptors::FileKind;
use crate::ids::Tid;
use crate::namespaces::staging::KernelCall;
use crate::registers::{Registers, failure};
use crate::state::Supervisor;
use crate::syscalls::unix_sockets::{AddressBuffer, FAMILY};

/// The start of an abstract address, and its length with five digits.
const ABSTRACT: [u8; 3] = [FAMILY[0], FAMILY[1], 0];
const ADDRESS_BYTES: usize = ABSTRACT.len() + 5;

/// Translates the autobound names in what the handler of a syscall has left to the kernel.
pub fn translate_autobound(
    supervisor: &mut Supervisor,
    tid: Tid,
    syscall: &Registers,
    action: SyscallAction,
) -> SyscallAction {
    let Some(network) = &supervisor.network else { return action };
    if !network.has_autobound_names() && !network.has_used_passcred() && syscall.number() != libc::SYS_bind {
        return action;
    }
    let Some(mut call) = KernelCall::of(tid, syscall, &action) else { return action };
    note_new_name(supervisor, &mut call);
    show_aliases(supervisor, &mut call);
    if let Err(errno) = pass_real_names(supervisor, &mut call) {
        call.skip(failure(errno));
    }
    call.into_action(syscall, action)
}

fn note_new_name(supervisor: &Supervisor, call: &mut KernelCall) {
    let number = call.registers.number();
    let may_bind = match number {
        libc::SYS_bind => call.registers.decode::<BindArgs>().length as usize == FAMILY.len(),
        libc::SYS_connect
        | libc::SYS_write
        | libc::SYS_writev
        | libc::SYS_sendto
        | libc::SYS_sendmsg
        | libc::SYS_sendmmsg => supervisor.network().has_used_passcred(),
        _ => false,
    };
    if !may_bind {
        return;
    }
    let Ok(file) = supervisor.descriptor(call.tid, call.registers.fd()) else { return };
    let (FileKind::Socket { .. }, Some(socket)) = (&file.kind, file.dup.clone()) else { return };
    let binds = match number {
        libc::SYS_bind => true,
        libc::SYS_connect => socket_passcred(&socket) == Ok(true),
        _ => socket_passcred(&socket) == Ok(true) && socket_type(&socket) != Ok(SocketType::STREAM),
    };
    if binds && getsockname(&socket).is_ok_and(|address| address.addr_len() as usize == FAMILY.len()) {
        // A syscall that fails may still bind.
        call.at_exit(move |supervisor, _| {
            if let Ok(address) = getsockname(&socket)
                && address.addr_len() as usize == ADDRESS_BYTES
                && let Ok(address) = SocketAddrUnix::try_from(address)
                && let Some(name) = address.abstract_name()
            {
                supervisor.network_mut().add_autobound_name(name);
            }
        });
    }
}

fn show_aliases(supervisor: &Supervisor, call: &mut KernelCall) {
    if !supervisor.network().has_autobound_names() {
        return;
    }
    let tid = call.tid;
    let is_batch = call.registers.number() == libc::SYS_recvmmsg;
    let buffers: Vec<_> = if is_batch {
        let as_recvmsg = |header| call.registers.replaced_by(libc::SYS_recvmsg, [0, header, 0, 0, 0, 0]);
        headers_of(&call.registers).map(|header| AddressBuffer::of(supervisor, tid, &as_recvmsg(header))).collect()
    } else {
        vec![AddressBuffer::of(supervisor, tid, &call.registers)]
    };
    if buffers.iter().all(Option::is_none) {
        return;
    }
    call.at_exit(move |supervisor, result| {
        let Ok(count) = usize::try_from(result) else { return };
        let memory = supervisor.memory(tid);
        let network = supervisor.network();
        for buffer in buffers.iter().take(if is_batch { count } else { 1 }).flatten() {
            if let Ok((address, ADDRESS_BYTES)) = buffer.read(memory)
                && let Some(alias) = address.strip_prefix(&ABSTRACT).and_then(|real| network.autobound_alias(real))
            {
                // The kernel has just written there.
                let _ = buffer.overwrite(memory, &[&ABSTRACT, alias].concat());
            }
        }
    });
}

fn pass_real_names(supervisor: &Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let index = match call.registers.number() {
        libc::SYS_bind | libc::SYS_connect => 1,
        libc::SYS_sendto => 4,
        libc::SYS_sendmsg | libc::SYS_sendmmsg => return pass_real_names_in_headers(supervisor, call),
        _ => return Ok(()),
    };
    let (address, length): (Address, u32) = call.registers.decode_at(index);
    if let Some(real) = real_address(supervisor, call.tid, address, length) {
        let staged = call.stage(supervisor, &real)?;
        call.set_arg(index, staged);
    }
    Ok(())
}

/// The headers are changed in place, because `sendmmsg` stores its results in them.
fn pass_real_names_in_headers(supervisor: &Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let tid = call.tid;
    for header in headers_of(&call.registers) {
        let Ok(Msghdr { msg_name, msg_namelen, .. }) = supervisor.memory(tid).read(header) else { break };
        if let Some(real) = real_address(supervisor, tid, msg_name, msg_namelen) {
            let field = field_address!(header, Msghdr, msg_name);
            supervisor.tasks.process_of(tid).memory.poke(field, &call.stage(supervisor, &real)?);
            call.at_exit(move |supervisor, _| supervisor.tasks.process_of(tid).memory.poke(field, &msg_name));
        }
    }
    Ok(())
}

/// Returns the kernel's address for one of the program, if that is an alias.
fn real_address(supervisor: &Supervisor, tid: Tid, address: Address, length: u32) -> Option<Vec<u8>> {
    if length as usize != ADDRESS_BYTES {
        return None;
    }
    let given = supervisor.memory(tid).read_bytes(address, ADDRESS_BYTES).ok()?;
    Some([&ABSTRACT, supervisor.network().real_autobound_name(given.strip_prefix(&ABSTRACT)?)?].concat())
}

/// Returns where each `msghdr` of a `sendmsg`, `sendmmsg` or `recvmmsg` is.
fn headers_of(syscall: &Registers) -> impl Iterator<Item = Address> + use<> {
    let MmsgArgs { headers, count, .. } = syscall.decode();
    let count = if syscall.number() == libc::SYS_sendmsg { 1 } else { count.min(libc::UIO_MAXIOV as u32) };
    (0..u64::from(count)).map(move |index| headers.wrapping_add(index * size_of::<Mmsghdr>() as u64))
}
