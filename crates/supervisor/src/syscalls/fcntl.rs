//! The syscalls on an fd as such: closing it, file locks, the owner of `SIGIO`, `ioctl` and `epoll_ctl`.

use std::fs;

use nix::libc;
use rustix::io::Errno;

use crate::abi::{Address, Flock, Plain as _, field_address};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, on_success, rewrite};
use crate::descriptors::{FileKind, fd_link};
use crate::ids::{Fd, Pid, Tid, VirtualPid};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::syscalls::blocking::attempt;
use crate::wait::Channel;

pub const F_SETOWN_EX: i32 = 15;
pub const F_GETOWN_EX: i32 = 16;
/// The types in `struct f_owner_ex`.
const F_OWNER_TID: i32 = 0;
const F_OWNER_PGRP: i32 = 2;
const FIOSETOWN: u64 = 0x8901;
const SIOCSPGRP: u64 = 0x8902;
const FIOGETOWN: u64 = 0x8903;
const SIOCGPGRP: u64 = 0x8904;
const SIOCATMARK: u64 = 0x8905;

/// `close`, `close_range`, and `dup2` and `dup3`, which close their second fd.
pub fn close(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [first, second, ..] = syscall.args().map(|arg| Fd((arg as u32).min(i32::MAX as u32).cast_signed()));
    let closed = match syscall.number() {
        libc::SYS_close => first..=first,
        libc::SYS_close_range => first..=second.max(first),
        _ => second..=second,
    };
    supervisor.tasks.process_of(tid).descriptors.forget(closed);
    supervisor.tasks.waiters.notify(&Channel::FileSystem);
    Ok(PassThrough)
}

/// `EPOLL_CTL_ADD`. Programs watch the mount table, but the kernel cannot poll its substitute. Mounts
/// never change, so there is nothing to register.
pub fn epoll_add(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let [_, _, fd, event, ..] = syscall.args();
    // The descriptor table would duplicate each socket, which most never need.
    let file = fs::metadata(fd_link(tid, Fd::from_arg(fd))).ok().and_then(|file| supervisor.substitutes.find(&file));
    if !file.is_some_and(|it| it.file.path.ends_with("/mounts") || it.file.path.ends_with("/mountinfo")) {
        return Ok(PassThrough);
    }
    supervisor.memory(tid).read_bytes(event, size_of::<libc::epoll_event>())?;
    match supervisor.descriptor(tid, syscall.fd())?.kind {
        FileKind::Epoll => Ok(Return(0)),
        _ => Err(Errno::INVAL),
    }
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
                supervisor.kernel_signals.expect();
            }
            // As in `open`. On a pipe the flag means something else.
            let is_file = matches!(supervisor.descriptor(tid, syscall.fd())?.kind, FileKind::Regular);
            rewrite(syscall.with_arg(2, if is_file { arg & !(libc::O_DIRECT as u64) } else { arg }))
        }
        libc::F_SETOWN => rewrite(syscall.with_pid(2, supervisor.real_owner(VirtualPid::from_arg(arg))?)),
        libc::F_GETOWN => on_success(*syscall, |supervisor, owner| {
            Ok(supervisor.tasks.virtual_pid(Pid::from_raw(owner as i32)).into())
        }),
        F_SETOWN_EX => match supervisor.memory(tid).read::<[i32; 2]>(arg)? {
            // `kernel_signals.rs` does not look at the signals of single threads.
            [F_OWNER_TID, _] => Err(Errno::INVAL),
            [kind, id] => {
                let real =
                    supervisor.real_owner(VirtualPid(if kind == F_OWNER_PGRP { id.saturating_neg() } else { id }))?;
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
    match (u64::from(request as u32), &supervisor.descriptor(tid, syscall.fd())?.kind) {
        (libc::TIOCSCTTY | libc::FIOASYNC, _) => {
            supervisor.kernel_signals.expect();
            Ok(PassThrough)
        }
        (libc::TIOCSPGRP, _) => {
            let group = supervisor.tasks.real_group(VirtualPid(supervisor.memory(tid).read(arg)?));
            supervisor.kernel_signals.expect();
            // The kernel checks the terminal first, and knows no group with the largest id.
            with_id(supervisor, group.unwrap_or(Pid::from_raw(i32::MAX)))
        }
        (FIOSETOWN | SIOCSPGRP, _) => {
            let owner = supervisor.real_owner(VirtualPid(supervisor.memory(tid).read(arg)?))?;
            with_id(supervisor, owner)
        }
        (libc::TIOCGPGRP | libc::TIOCGSID | FIOGETOWN | SIOCGPGRP, _) => translate_output(*syscall, tid, arg),
        (SIOCATMARK, _) | (_, FileKind::Device | FileKind::Unknown) => Ok(PassThrough),
        (_, FileKind::Socket { .. }) if supervisor.network.is_none() => Ok(PassThrough),
        (request, FileKind::Socket { .. }) => supervisor.interface_ioctl(tid, request, arg),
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
    fn real_owner(&mut self, owner: VirtualPid) -> Result<Pid, Errno> {
        self.kernel_signals.expect();
        if owner.0 == 0 { Ok(Pid::from_raw(0)) } else { self.tasks.real_pid_or_group(owner).ok_or(Errno::SRCH) }
    }
}
