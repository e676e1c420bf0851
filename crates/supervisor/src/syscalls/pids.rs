//! The syscalls that take or return a pid or tid, which has to be translated.

use rustix::io::Errno;

use crate::abi::{CapHeader, Plain as _, field_address};
use crate::ids::{Tid, VirtualPid};
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::SyscallAction::{PassThrough, Return, Rewrite};
use crate::thread::{Handled, OnExit, Patch};

/// As an argument, 0 means the caller.
const CALLER: VirtualPid = VirtualPid(0);

pub fn getpid(supervisor: &mut Supervisor, tid: Tid, _: &Registers) -> Handled {
    Ok(Return(supervisor.tasks.process_of(tid).virtual_pid.into()))
}

pub fn getppid(supervisor: &mut Supervisor, tid: Tid, _: &Registers) -> Handled {
    let tasks = &supervisor.tasks;
    if supervisor.program.pid == Some(tasks[tid].pid) {
        return Ok(Return(VirtualPid::SUPERVISOR.into()));
    }
    let parent = tasks.process_of(tid).parent.filter(|parent| tasks.is_alive(*parent));
    Ok(Return(parent.map_or(VirtualPid::INIT, |parent| tasks[parent].virtual_pid).into()))
}

pub fn gettid(supervisor: &mut Supervisor, tid: Tid, _: &Registers) -> Handled {
    Ok(Return(supervisor.tasks[tid].virtual_tid.into()))
}

pub fn set_tid_address(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    supervisor.tasks[tid].clear_child_tid = syscall.args()[0];
    gettid(supervisor, tid, syscall)
}

pub fn translate_pid_in_arg0(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    translate_pid_in_arg(supervisor, syscall, 0)
}

pub fn translate_pid_in_arg1(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    translate_pid_in_arg(supervisor, syscall, 1)
}

fn translate_pid_in_arg(supervisor: &Supervisor, syscall: &Registers, index: usize) -> Handled {
    if syscall.args()[index] == 0 {
        return Ok(PassThrough);
    }
    Ok(Rewrite(with_real_pid(supervisor, *syscall, index)?, OnExit::RestoreArgs))
}

pub fn setpgid(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    Ok(Rewrite(with_real_pid(supervisor, with_real_pid(supervisor, *syscall, 0)?, 1)?, OnExit::RestoreArgs))
}

/// `getpgid` and `getsid`.
pub fn translate_arg0_and_result(supervisor: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    Ok(Rewrite(with_real_pid(supervisor, *syscall, 0)?, OnExit::TranslatePid))
}

/// `getpgrp` and `setsid`.
pub fn translate_result(_: &mut Supervisor, _: Tid, syscall: &Registers) -> Handled {
    Ok(Rewrite(*syscall, OnExit::TranslatePid))
}

fn with_real_pid(supervisor: &Supervisor, syscall: Registers, index: usize) -> Result<Registers, Errno> {
    match VirtualPid::from_arg(syscall.args()[index]) {
        CALLER => Ok(syscall),
        pid => Ok(syscall.with_pid(index, supervisor.tasks.real_pid(pid).ok_or(Errno::SRCH)?)),
    }
}

/// `capget` and `capset`, whose pid is in a struct.
pub fn translate_cap_header(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let address = field_address!(syscall.args()[0], CapHeader, pid);
    // A fault is left to the kernel, which does not read the pid if the version is wrong.
    let virtual_pid = supervisor.memory(tid).read(address).map_or(CALLER, VirtualPid);
    if virtual_pid == CALLER {
        return Ok(PassThrough);
    }
    let pid = supervisor.tasks.real_pid(virtual_pid).ok_or(Errno::SRCH)?;
    // The header may be read-only.
    supervisor.tasks.process_of(tid).memory.poke(address, &pid.as_raw());
    Ok(Rewrite(*syscall, OnExit::RestoreMemory(Patch { address, bytes: virtual_pid.0.to_bytes() })))
}
