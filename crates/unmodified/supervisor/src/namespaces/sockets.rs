//! Translates the paths in the addresses of Unix sockets.

use std::os::unix::ffi::OsStrExt as _;

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Msghdr, NULL, Plain as _};
use crate::arguments::MsgArgs;
use crate::ids::Fd;
use crate::machine::path_walk::{LastLink, ResolvedPath};
use crate::namespaces::staging::KernelCall;
use crate::own_files::state::PathUse;
use crate::state::Supervisor;
use crate::syscalls::unix_sockets::{AddressBuffer, FAMILY, MAX_ADDRESS_BYTES};

/// `bind`, `connect`, `sendto` and `sendmsg`.
pub fn redirect_address(supervisor: &mut Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let number = call.registers.number();
    let memory = supervisor.memory(call.tid);
    let header = if number == libc::SYS_sendmsg {
        memory.read::<Msghdr>(call.registers.decode::<MsgArgs>().header).ok()
    } else {
        None
    };
    let index = if number == libc::SYS_sendto { 4 } else { 1 };
    let (address, length) = match header {
        Some(header) => (header.msg_name, header.msg_namelen),
        None => call.registers.decode_at(index),
    };
    if address == NULL || length as usize > MAX_ADDRESS_BYTES {
        return Ok(());
    }
    // A bad address is left to the kernel.
    let given = path_in(&memory.read_bytes(address, length as usize).unwrap_or_default()).to_vec();
    let resolved = if number == libc::SYS_bind {
        let resolved = supervisor.resolve_for(PathUse::Create, call.tid, Fd::CWD, &given, LastLink::Entry);
        let resolved = resolved.map_err(|errno| if errno == Errno::EXIST { Errno::ADDRINUSE } else { errno })?;
        resolved.filter(|_| supervisor.has_emulated_mounts(call.tid))
    } else {
        supervisor.resolve_mounts(call.tid, &given, LastLink::Follow)
    };
    let Some(resolved) = resolved.filter(|path| path.is_redirected) else { return Ok(()) };
    if number == libc::SYS_bind && !given.contains(&b'/') {
        // The working directory has just been unfolded. Entering that leaves all room in the address to the name.
        let directory = resolved.on_host.parent().ok_or(Errno::NOENT)?;
        let directory = call.stage_string(supervisor, directory.as_os_str().as_bytes())?;
        return supervisor.inject(call.tid)?.syscall(libc::SYS_chdir, &[directory]).map(drop);
    }
    let mut path = short_path(supervisor, call, &resolved)?;
    // The kernel's name must tell which one the program has given.
    let names = &supervisor.redirection_mut().socket_names;
    while number == libc::SYS_bind
        && names.get(&path).is_some_and(|other| *other != given)
        && fits(&[&path, &b"/"[..]].concat())
    {
        path.insert(0, b'/');
    }
    let msg_name = call.stage(supervisor, &address_of(&path))?;
    let msg_namelen = address_of(&path).len() as u32;
    if let Some(header) = header {
        let copy = call.stage(supervisor, &Msghdr { msg_name, msg_namelen, ..header }.to_bytes())?;
        call.set_arg(index, copy);
    } else {
        call.set_arg(index, msg_name);
        call.set_arg(index + 1, msg_namelen.into());
    }
    if number == libc::SYS_bind {
        supervisor.redirection_mut().socket_names.insert(path, given);
    }
    Ok(())
}

/// Returns a path to the same file that fits into an address. A long one is reached through an fd of its directory.
fn short_path(supervisor: &Supervisor, call: &mut KernelCall, path: &ResolvedPath) -> Result<Vec<u8>, Errno> {
    if fits(path.host_bytes()) {
        return Ok(path.host_bytes().to_vec());
    }
    let (directory, name) = path.on_host.parent().zip(path.on_host.file_name()).ok_or(Errno::NOENT)?;
    let directory = call.stage_string(supervisor, directory.as_os_str().as_bytes())?;
    let fd = supervisor
        .inject(call.tid)?
        .syscall(libc::SYS_openat, &[libc::AT_FDCWD as u64, directory, libc::O_PATH as u64])?;
    call.release_at_exit(libc::SYS_close, [fd, 0]);
    let short = [format!("/dev/fd/{fd}/").as_bytes(), name.as_bytes()].concat();
    if fits(&short) { Ok(short) } else { Err(Errno::NAMETOOLONG) }
}

/// Replaces the address that a syscall reports by the one to which the program has bound the socket.
pub fn restore_address(supervisor: &mut Supervisor, call: &mut KernelCall) {
    if supervisor.redirection_mut().socket_names.is_empty() {
        return;
    }
    let tid = call.tid;
    let Some(buffer) = AddressBuffer::in_arguments(supervisor.memory(tid), &call.registers) else { return };
    call.at_exit(move |supervisor, result| {
        let (0.., Ok((start, length))) = (result, buffer.read(supervisor.memory(tid))) else { return };
        // A small buffer has only the start of the address.
        let mut names = supervisor.redirection_mut().socket_names.range(path_in(&start).to_vec()..);
        let found = names.find(|(real, _)| address_of(real).len() == length);
        if let Some((_, given)) = found.filter(|(real, _)| address_of(real).starts_with(&start)) {
            let shown = address_of(given);
            // The kernel has just written there.
            let _ = buffer.overwrite(supervisor.memory(tid), &shown);
        }
    });
}

/// Returns the path in a `sockaddr`. It is empty for another family and for an abstract name.
fn path_in(address: &[u8]) -> &[u8] {
    address.strip_prefix(&FAMILY).and_then(|name| name.split(|byte| *byte == 0).next()).unwrap_or_default()
}

fn fits(path: &[u8]) -> bool {
    address_of(path).len() <= MAX_ADDRESS_BYTES
}

fn address_of(path: &[u8]) -> Vec<u8> {
    [&FAMILY, path, &[0]].concat()
}
