//! The syscalls that take or return a pid or tid, which has to be translated.

use nix::libc;
use rustix::io::Errno;
use rustix::thread::CapabilitySet;

use crate::abi::{Address, CapHeader, field_address};
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, execute, on_success, rewrite};
use crate::arguments::Syscall;
use crate::ids::{Pid, VirtualPid};
use crate::machine::process_files::virtual_parent;
use crate::registers::Registers;
use crate::state::Supervisor;

/// Whether a process may have new namespaces depends on the host. One that is not traced would escape.
pub const FORBIDDEN_CLONE_FLAGS: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET
    | libc::CLONE_UNTRACED;

/// As an argument, 0 means the caller.
const CALLER: VirtualPid = VirtualPid(0);

pub fn getpid(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    Ok(Return(supervisor.tasks.process_of(call.tid).virtual_pid.into()))
}

pub fn getppid(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    Ok(Return(virtual_parent(supervisor, supervisor.tasks[call.tid].pid).into()))
}

pub fn gettid(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    Ok(Return(supervisor.tasks[call.tid].virtual_tid.into()))
}

pub fn set_tid_address(supervisor: &mut Supervisor, call: &Syscall, address: Address) -> Handled {
    supervisor.tasks[call.tid].clear_child_tid = address;
    gettid(supervisor, call)
}

/// For the syscalls whose first argument is a pid or tid.
pub fn translate_argument(supervisor: &mut Supervisor, call: &Syscall, pid: VirtualPid) -> Handled {
    match pid {
        VirtualPid(..=0) => Ok(PassThrough),
        // The parent of a node's first processes exists, but is out of reach.
        VirtualPid::SUPERVISOR => Err(Errno::PERM),
        _ => rewrite(with_real_pid(supervisor, call.registers, pid)?),
    }
}

pub fn setpgid(supervisor: &mut Supervisor, call: &Syscall, pid: VirtualPid, group: VirtualPid) -> Handled {
    let rewritten = with_real_pid(supervisor, call.registers, pid)?;
    match group {
        VirtualPid(..=0) => rewrite(rewritten),
        group => rewrite(rewritten.with_pid(1, supervisor.tasks.real_group(group).ok_or(Errno::PERM)?)),
    }
}

/// `getpgid` and `getsid`.
pub fn translate_argument_and_result(supervisor: &mut Supervisor, call: &Syscall, pid: VirtualPid) -> Handled {
    let rewritten = with_real_pid(supervisor, call.registers, pid)?;
    translate_result(supervisor, &Syscall { registers: rewritten, ..*call })
}

/// `getpgrp` and `setsid`.
pub fn translate_result(_: &mut Supervisor, call: &Syscall) -> Handled {
    on_success(call.registers, |supervisor, pid| Ok(supervisor.tasks.virtual_pid(Pid::from_raw(pid as i32)).into()))
}

fn with_real_pid(supervisor: &Supervisor, syscall: Registers, pid: VirtualPid) -> Result<Registers, Errno> {
    match pid {
        CALLER => Ok(syscall),
        pid => Ok(syscall.with_pid(0, supervisor.tasks.real_pid(pid).ok_or(Errno::SRCH)?)),
    }
}

/// `capget` and `capset`, whose pid is in a struct.
pub fn translate_cap_header(supervisor: &mut Supervisor, call: &Syscall, header: Address) -> Handled {
    let tid = call.tid;
    if call.number() == libc::SYS_capset {
        note_capset(supervisor, call);
    }
    let address = field_address!(header, CapHeader, pid);
    // A fault is left to the kernel, which does not read the pid if the version is wrong.
    let virtual_pid = supervisor.memory(tid).read(address).map_or(CALLER, VirtualPid);
    if virtual_pid == CALLER {
        return Ok(PassThrough);
    }
    let pid = supervisor.tasks.real_pid(virtual_pid).ok_or(Errno::SRCH)?;
    // The header may be read-only.
    supervisor.tasks.process_of(tid).memory.poke(address, &pid.as_raw());
    execute(call.registers, move |supervisor, _| {
        supervisor.tasks.process_of(tid).memory.poke(address, &virtual_pid.0);
        Ok(PassThrough)
    })
}

/// Notes whether a process with emulated ids asks for the right to change them. It has that only if the node began as root.
fn note_capset(supervisor: &mut Supervisor, call: &Syscall) {
    let effective: u32 = supervisor.memory(call.tid).read(call.decode_at::<Address>(1)).unwrap_or(0);
    let is_raised = supervisor.is_root() && u64::from(effective) & CapabilitySet::SETGID.bits() != 0;
    if let Some(credentials) = &mut supervisor.tasks.process_of_mut(call.tid).credentials {
        credentials.has_raised_capabilities = is_raised && credentials.user.effective != 0;
    }
}
