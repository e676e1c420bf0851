//! `SO_SNDBUFFORCE` and `SO_RCVBUFFORCE`, which only a node with `user=root` may use, whoever runs the master.
//!
//! Deliberately missing: Unix and netlink buffers beyond the node's `wmem_max` and `rmem_max`. They are the kernel's,
//! which grants more only to the host's root.

use nix::libc;
use rustix::io::Errno;
use rustix::net::sockopt::{set_socket_recv_buffer_size, set_socket_send_buffer_size};
use splitbrain_tcpip::CORE_BUFFER_BYTES;

use crate::abi::Address;
use crate::action::Handled;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::arguments::Syscall;
use crate::descriptors::FileKind;
use crate::ids::Fd;
use crate::registers::Registers;
use crate::state::Supervisor;

/// Returns whether a syscall sets one of the two options.
pub fn is_forcing(syscall: &Registers) -> bool {
    let (_fd, level, name): (Fd, i32, i32) = syscall.decode();
    syscall.number() == libc::SYS_setsockopt
        && matches!((level, name), (libc::SOL_SOCKET, libc::SO_SNDBUFFORCE | libc::SO_RCVBUFFORCE))
}

/// Sets the size of a buffer of a Unix or netlink socket for the node's root.
pub fn force(
    supervisor: &mut Supervisor,
    call: &Syscall,
    fd: Fd,
    _level: i32,
    name: i32,
    value: Address,
    length: i32,
) -> Handled {
    let file = supervisor.descriptor(call.tid, fd)?;
    let (FileKind::Socket { .. }, Some(socket)) = (&file.kind, &file.dup) else { return Ok(PassThrough) };
    if length < size_of::<i32>() as i32 {
        return Err(Errno::INVAL);
    }
    let size = supervisor.memory(call.tid).read::<i32>(value)?.clamp(0, CORE_BUFFER_BYTES) as usize;
    if name == libc::SO_SNDBUFFORCE {
        set_socket_send_buffer_size(socket, size)?;
    } else {
        set_socket_recv_buffer_size(socket, size)?;
    }
    Ok(Return(0))
}
