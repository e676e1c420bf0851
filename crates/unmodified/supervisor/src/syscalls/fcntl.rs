//! The syscalls on an fd as such: closing it, file locks, the owner of `SIGIO`, and `ioctl`.

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, Flock, Plain as _, field_address};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success, rewrite};
use crate::descriptors::FileKind;
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::network::tokens::Token;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::blocking::attempt;
use crate::syscalls::ip_sockets::{self, SIOCATMARK};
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

/// `close`, `close_range`, and `dup2` and `dup3`, which close their second fd.
pub fn close(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [first, second, ..] = syscall.args().map(|arg| Fd((arg as u32).min(i32::MAX as u32).cast_signed()));
    let closed = match syscall.number() {
        libc::SYS_close => first..=first,
        libc::SYS_close_range => first..=second.max(first),
        _ => second..=second,
    };
    let may_linger =
        syscall.number() == libc::SYS_close && supervisor.network.as_ref().is_some_and(|it| it.has_used_linger);
    let socket =
        if may_linger { supervisor.descriptor(tid, first).ok().and_then(|file| file.ip_socket()) } else { None };
    supervisor.tasks.process_of(tid).descriptors.forget(closed);
    supervisor.has_closed_fds = supervisor.network.is_some();
    supervisor.tasks.waiters.notify(&Channel::FileSystem);
    socket.and_then(|socket| ip_sockets::lingering_close(supervisor, syscall, socket)).unwrap_or(Ok(PassThrough))
}

/// The commands for which `table.rs` stops the program.
pub fn fcntl(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, command, arg, ..] = syscall.args();
    let lock = |command: i32, waits| attempt(syscall.with_arg(1, command as u64), Channel::FileSystem, waits, None);
    match command as i32 {
        libc::F_SETLKW if supervisor.would_deadlock(tid, syscall) => Err(Errno::DEADLK),
        libc::F_SETLKW => lock(libc::F_SETLK, Some(Errno::AGAIN)),
        libc::F_OFD_SETLKW => lock(libc::F_OFD_SETLK, Some(Errno::AGAIN)),
        command @ (libc::F_SETLK | libc::F_OFD_SETLK) => lock(command, None),
        libc::F_GETLK | libc::F_OFD_GETLK => on_success(*syscall, move |supervisor, result| {
            let Flock { l_type, l_pid, .. } = supervisor.memory(tid).read(arg)?;
            let has_owner = i32::from(l_type) != libc::F_UNLCK && l_pid > 0;
            if has_owner { supervisor.translate_id_at(tid, field_address!(arg, Flock, l_pid)) } else { Ok(()) }
                .map(|()| result)
        }),
        libc::F_SETFL => {
            if arg as i32 & libc::O_ASYNC != 0 {
                supervisor.expect_sigio(tid, syscall.fd());
            }
            // As in `open`. On a pipe the flag means something else.
            let is_file = matches!(supervisor.descriptor(tid, syscall.fd())?.kind, FileKind::Regular);
            let arg = supervisor.with_append_kept(tid, syscall).map_or(arg, |corrected| corrected.args()[2]);
            rewrite(syscall.with_arg(2, if is_file { arg & !(libc::O_DIRECT as u64) } else { arg }))
        }
        libc::F_SETOWN => {
            rewrite(syscall.with_pid(2, supervisor.real_owner(tid, syscall.fd(), VirtualPid::from_arg(arg))?))
        }
        libc::F_GETOWN => on_success(*syscall, |supervisor, owner| {
            Ok(supervisor.tasks.virtual_pid(Pid::from_raw(owner as i32)).into())
        }),
        F_SETOWN_EX => match supervisor.memory(tid).read::<[i32; 2]>(arg)? {
            // `kernel_signals.rs` does not look at the signals of single threads.
            [F_OWNER_TID, _] => Err(Errno::INVAL),
            [kind, id] => {
                let owner = VirtualPid(if kind == F_OWNER_PGRP { id.saturating_neg() } else { id });
                let real = supervisor.real_owner(tid, syscall.fd(), owner)?;
                rewrite(syscall.with_arg(2, supervisor.write_scratch(tid, &[kind, real.as_raw().abs()].to_bytes())))
            }
        },
        F_GETOWN_EX => translate_output(*syscall, tid, arg.wrapping_add(size_of::<i32>() as u64)),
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
pub fn ioctl(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, request, arg, ..] = syscall.args();
    let with_id = |supervisor: &Supervisor, id: Pid| {
        rewrite(syscall.with_arg(2, supervisor.write_scratch(tid, &id.as_raw().to_bytes())))
    };
    let (request, file) = (request as u32 as libc::Ioctl, supervisor.descriptor(tid, syscall.fd())?);
    if supervisor.is_isatty_of_assertions(tid, syscall) {
        return Ok(Return(0));
    }
    if TERMINAL_REQUESTS.contains(&request) {
        let is_emulated = supervisor.is_terminal(file.inode);
        return if is_emulated { supervisor.control_terminal(tid, request, arg) } else { Ok(PassThrough) };
    }
    match (request, &file.kind) {
        (libc::TIOCSCTTY | libc::FIOASYNC, _) => {
            supervisor.expect_sigio(tid, syscall.fd());
            Ok(PassThrough)
        }
        (libc::TIOCSPGRP, _) => {
            let group = supervisor.tasks.real_group(VirtualPid(supervisor.memory(tid).read(arg)?));
            supervisor.kernel_signals.expect();
            // The kernel checks the terminal first, and knows no group with the largest id.
            with_id(supervisor, group.unwrap_or(Pid::from_raw(i32::MAX)))
        }
        (FIOSETOWN | SIOCSPGRP, _) => {
            let owner = supervisor.real_owner(tid, syscall.fd(), VirtualPid(supervisor.memory(tid).read(arg)?))?;
            with_id(supervisor, owner)
        }
        (libc::TIOCGPGRP | libc::TIOCGSID | FIOGETOWN | SIOCGPGRP, _) => translate_output(*syscall, tid, arg),
        (_, FileKind::IpSocket(_)) => {
            let call = supervisor.socket_call(tid, syscall).ok_or(Errno::BADF)?;
            ip_sockets::ioctl(supervisor, &call)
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
    on_success(syscall, move |supervisor, result| supervisor.translate_id_at(tid, address).map(|()| result))
}

impl Supervisor {
    /// Translates a real pid, or negated process group id, in a thread's memory.
    pub fn translate_id_at(&self, tid: Tid, address: Address) -> Result<(), Errno> {
        let id: i32 = self.memory(tid).read(address)?;
        self.memory(tid).write(address, &(self.tasks.virtual_pid(Pid::from_raw(id.saturating_abs())).0 * id.signum()))
    }

    /// Translates the recipient of `SIGIO` and `SIGURG`. 0 means nobody.
    fn real_owner(&mut self, tid: Tid, fd: Fd, owner: VirtualPid) -> Result<Pid, Errno> {
        self.kernel_signals.expect();
        let real = if owner.0 == 0 { None } else { Some(self.tasks.real_pid_or_group(owner).ok_or(Errno::SRCH)?) };
        if let Some(token) = self.token_of(tid, fd) {
            token.owner = real;
        }
        Ok(real.unwrap_or(Pid::from_raw(0)))
    }

    fn expect_sigio(&mut self, tid: Tid, fd: Fd) {
        self.kernel_signals.expect();
        if let Some(token) = self.token_of(tid, fd) {
            token.is_async = true;
        }
    }

    fn token_of(&mut self, tid: Tid, fd: Fd) -> Option<&mut Token> {
        let socket = self.descriptor(tid, fd).ok()?.ip_socket()?;
        self.network_mut().tokens.get_mut(socket)
    }
}
