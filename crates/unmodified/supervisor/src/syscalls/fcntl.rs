//! The syscalls on an fd as such: closing it, file locks, the owner of `SIGIO`, and `ioctl`.

use nix::libc;
use rustix::io::Errno;
use splitbrain_tcpip::SocketId;

use crate::abi::{Address, Flock, Plain as _, field_address};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success, rewrite};
use crate::arguments::{FcntlArgs, Syscall};
use crate::descriptors::FileKind;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::machine::file_locks::would_deadlock;
use crate::network::Network;
use crate::network::syscalls::ip_sockets::{self, SIOCATMARK, SocketCall};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::blocking::attempt;
use crate::terminal::TERMINAL_REQUESTS;
use crate::wait::Channel;

pub const F_SETOWN_EX: i32 = 15;
pub const F_GETOWN_EX: i32 = 16;
/// The types in `struct f_owner_ex`.
const F_OWNER_TID: i32 = 0;
const F_OWNER_PGRP: i32 = 2;
const FIOSETOWN: libc::Ioctl = 0x8901;
const SIOCSPGRP: libc::Ioctl = 0x8902;
const FIOGETOWN: libc::Ioctl = 0x8903;
const SIOCGPGRP: libc::Ioctl = 0x8904;

pub fn close(supervisor: &mut Supervisor, call: &Syscall, number: u32) -> Handled {
    let fd = saturating_fd(number);
    let may_linger = supervisor.network.as_ref().is_some_and(Network::has_used_linger);
    let socket = if may_linger { ip_socket_of(supervisor, call.tid, fd) } else { None };
    supervisor.note_closed(call.tid, fd..=fd);
    socket.and_then(|socket| ip_sockets::lingering_close(supervisor, call, socket)).unwrap_or(Ok(PassThrough))
}

pub fn close_range(supervisor: &mut Supervisor, call: &Syscall, first: u32, last: u32) -> Handled {
    supervisor.note_closed(call.tid, saturating_fd(first)..=saturating_fd(last.max(first)));
    Ok(PassThrough)
}

/// `dup2` and `dup3`, which close their second fd.
pub fn dup2(supervisor: &mut Supervisor, call: &Syscall, _old: Fd, new: u32) -> Handled {
    close_range(supervisor, call, new, new)
}

/// These syscalls take unsigned fds, and programs pass the largest number for "all".
fn saturating_fd(number: u32) -> Fd {
    Fd(i32::try_from(number).unwrap_or(i32::MAX))
}

/// The commands for which `table.rs` stops the program.
pub fn fcntl(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, command: i32, arg: u64) -> Handled {
    let tid = call.tid;
    let lock = |command: i32, waits| attempt(call.with_arg(1, command as u64), Channel::FileSystem, waits, None);
    match command {
        libc::F_SETLKW if would_deadlock(supervisor, tid, call) => Err(Errno::DEADLK),
        libc::F_SETLKW => lock(libc::F_SETLK, Some(Errno::AGAIN)),
        libc::F_OFD_SETLKW => lock(libc::F_OFD_SETLK, Some(Errno::AGAIN)),
        command @ (libc::F_SETLK | libc::F_OFD_SETLK) => lock(command, None),
        libc::F_GETLK | libc::F_OFD_GETLK => on_success(call.registers, move |supervisor, result| {
            let Flock { l_type, l_pid, .. } = supervisor.memory(tid).read(arg)?;
            let has_owner = i32::from(l_type) != libc::F_UNLCK && l_pid > 0;
            if has_owner {
                translate_id_at(supervisor, tid, field_address!(arg, Flock, l_pid))?;
            }
            Ok(result)
        }),
        libc::F_SETFL => {
            if arg as i32 & libc::O_ASYNC != 0 {
                expect_sigio(supervisor, tid, fd);
            }
            // As in `open`. On a pipe the flag means something else.
            let is_file = matches!(supervisor.descriptor(tid, fd)?.kind, FileKind::Regular);
            let arg =
                supervisor.with_append_kept(tid, call).map_or(arg, |corrected| corrected.decode::<FcntlArgs>().arg);
            rewrite(call.with_arg(2, if is_file { arg & !(libc::O_DIRECT as u64) } else { arg }))
        }
        libc::F_SETOWN => rewrite(call.with_pid(2, real_owner(supervisor, tid, fd, VirtualPid::from_arg(arg))?)),
        libc::F_GETOWN => on_success(call.registers, |supervisor, owner| {
            Ok(supervisor.tasks.virtual_pid(Pid::from_raw(owner as i32)).into())
        }),
        F_SETOWN_EX => match supervisor.memory(tid).read::<[i32; 2]>(arg)? {
            // `kernel_signals.rs` does not look at the signals of single threads.
            [F_OWNER_TID, _] => Err(Errno::INVAL),
            [kind, id] => {
                let owner = VirtualPid(if kind == F_OWNER_PGRP { id.saturating_neg() } else { id });
                let real = real_owner(supervisor, tid, fd, owner)?;
                rewrite(call.with_arg(2, supervisor.write_scratch(tid, &[kind, real.as_raw().abs()].to_bytes())))
            }
        },
        F_GETOWN_EX => translate_output(call.registers, tid, arg.wrapping_add(size_of::<i32>() as u64)),
        // A lease would make `open` wait in real time. Linux says this if leases are turned off.
        libc::F_SETLEASE => Err(Errno::INVAL),
        libc::F_NOTIFY => {
            supervisor.kernel_signals.expect();
            Ok(PassThrough)
        }
        _ => Ok(PassThrough),
    }
}

/// The requests for which `table.rs` stops the program.
pub fn ioctl(supervisor: &mut Supervisor, call: &Syscall, fd: Fd, request: u32, arg: Address) -> Handled {
    let tid = call.tid;
    let with_id = |supervisor: &Supervisor, id: Pid| {
        rewrite(call.with_arg(2, supervisor.write_scratch(tid, &id.as_raw().to_bytes())))
    };
    let request = request as libc::Ioctl;
    let file = supervisor.descriptor(tid, fd)?;
    if supervisor.is_isatty_of_assertions(tid, call) {
        return Ok(Return(0));
    }
    if TERMINAL_REQUESTS.contains(&request) {
        let is_emulated = supervisor.is_terminal(file.inode);
        return if is_emulated { supervisor.control_terminal(tid, request, arg) } else { Ok(PassThrough) };
    }
    match (request, &file.kind) {
        (libc::TIOCSCTTY | libc::FIOASYNC, _) => {
            expect_sigio(supervisor, tid, fd);
            Ok(PassThrough)
        }
        (libc::TIOCSPGRP, _) => {
            let group = supervisor.tasks.real_group(VirtualPid(supervisor.memory(tid).read(arg)?));
            supervisor.kernel_signals.expect();
            // The kernel checks the terminal first, and knows no group with the largest id.
            with_id(supervisor, group.unwrap_or(Pid::from_raw(i32::MAX)))
        }
        (FIOSETOWN | SIOCSPGRP, _) => {
            let owner = real_owner(supervisor, tid, fd, VirtualPid(supervisor.memory(tid).read(arg)?))?;
            with_id(supervisor, owner)
        }
        (libc::TIOCGPGRP | libc::TIOCGSID | FIOGETOWN | SIOCGPGRP, _) => translate_output(call.registers, tid, arg),
        (_, FileKind::IpSocket(_)) => {
            let socket_call = SocketCall::of(supervisor, tid, call).ok_or(Errno::BADF)?;
            ip_sockets::ioctl(supervisor, &socket_call, request as u32, arg)
        }
        (SIOCATMARK | libc::FIONREAD | libc::TIOCOUTQ, _) | (_, FileKind::Device | FileKind::Unknown) => {
            Ok(PassThrough)
        }
        (_, FileKind::Socket { .. }) if supervisor.network.is_none() => Ok(PassThrough),
        (request, FileKind::Socket { .. }) => supervisor.interface_ioctl(tid, request as u32, arg),
        // What is left concerns one kind of file system or disk.
        _ => Err(Errno::NOTTY),
    }
}

/// Lets the kernel store the id of a process or process group, and translates it.
fn translate_output(syscall: Registers, tid: Tid, address: Address) -> Handled {
    on_success(syscall, move |supervisor, result| translate_id_at(supervisor, tid, address).map(|()| result))
}

/// Translates a real pid, or negated process group id, in a thread's memory.
pub fn translate_id_at(supervisor: &Supervisor, tid: Tid, address: Address) -> Result<(), Errno> {
    let id: i32 = supervisor.memory(tid).read(address)?;
    let pid = supervisor.tasks.virtual_pid(Pid::from_raw(id.saturating_abs()));
    supervisor.memory(tid).write(address, &(pid.0 * id.signum()))
}

/// Translates the recipient of `SIGIO` and `SIGURG`. 0 means nobody.
fn real_owner(supervisor: &mut Supervisor, tid: Tid, fd: Fd, owner: VirtualPid) -> Result<Pid, Errno> {
    supervisor.kernel_signals.expect();
    let real = if owner.0 == 0 { None } else { Some(supervisor.tasks.real_pid_or_group(owner).ok_or(Errno::SRCH)?) };
    if let Some(socket) = ip_socket_of(supervisor, tid, fd) {
        supervisor.network_mut().set_socket_owner(socket, real);
    }
    Ok(real.unwrap_or(Pid::from_raw(0)))
}

fn expect_sigio(supervisor: &mut Supervisor, tid: Tid, fd: Fd) {
    supervisor.kernel_signals.expect();
    if let Some(socket) = ip_socket_of(supervisor, tid, fd) {
        supervisor.network_mut().enable_sigio(socket);
    }
}

fn ip_socket_of(supervisor: &Supervisor, tid: Tid, fd: Fd) -> Option<SocketId> {
    supervisor.descriptor(tid, fd).ok()?.ip_socket()
}
