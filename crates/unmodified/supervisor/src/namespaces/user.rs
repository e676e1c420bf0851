//! The syscalls about emulated ids. These are the [credentials](crate::machine::credentials) of a process if it has any.
//! Otherwise they are those of the script's user, as in a user namespace with one mapped id.

use nix::libc;
use rustix::io::Errno;
use rustix::process::{getegid, geteuid};
use rustix::thread::{CapabilitySet, capabilities};

use crate::abi::Address;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::action::{Handled, SyscallAction};
use crate::arch;
use crate::arguments::{Syscall, TypedHandler as _};
use crate::ids::Tid;
use crate::machine::credentials::UNCHANGED;
use crate::namespaces::staging::KernelCall;
use crate::registers::{Registers, failure};
use crate::state::Supervisor;

const NGROUPS_MAX: u32 = 1 << 16;

/// Returns the uid and the gid by which the kernel knows the node's user.
pub fn host_ids() -> [u32; 2] {
    [geteuid().as_raw(), getegid().as_raw()]
}

/// `getuid`, `geteuid`, `getgid` and `getegid`.
pub fn get_id(supervisor: &mut Supervisor, call: &Syscall) -> Handled {
    let Some([user, group]) = supervisor.emulated_ids(supervisor.tasks[call.tid].pid) else { return Ok(PassThrough) };
    let id = match call.number() {
        libc::SYS_getuid => user.real,
        libc::SYS_geteuid => user.effective,
        libc::SYS_getgid => group.real,
        _ => group.effective,
    };
    Ok(Return(id.into()))
}

/// `getresuid` and `getresgid`.
pub fn get_ids(
    supervisor: &mut Supervisor,
    call: &Syscall,
    real: Address,
    effective: Address,
    saved: Address,
) -> Handled {
    let Some([user, group]) = supervisor.emulated_ids(supervisor.tasks[call.tid].pid) else { return Ok(PassThrough) };
    let ids = if call.number() == libc::SYS_getresuid { user } else { group };
    for (address, id) in [real, effective, saved].into_iter().zip(ids.to_array()) {
        supervisor.memory(call.tid).write(address, &id)?;
    }
    Ok(Return(0))
}

/// The syscalls that set uids or gids. Each takes up to three.
pub fn set_ids(supervisor: &mut Supervisor, call: &Syscall, first: u32, second: u32, third: u32) -> Handled {
    let new_ids = [first, second, third];
    if let Some(credentials) = &mut supervisor.tasks.process_of_mut(call.tid).credentials {
        return match call.number() {
            libc::SYS_setgroups if credentials.is_privileged() => set_groups.invoke(supervisor, call),
            libc::SYS_setgroups => Err(Errno::PERM),
            number => Ok(Return(credentials.change(number, new_ids)?.into())),
        };
    }
    let Some(id) = supervisor.emulated_id() else { return refuse_hiding(supervisor, call.number(), new_ids) };
    let set = |is_mapped: bool| if is_mapped { Ok(Return(0)) } else { Err(Errno::INVAL) };
    let are_mapped = |ids: &[u32]| ids.iter().all(|new| [id, UNCHANGED].contains(new));
    match call.number() {
        libc::SYS_setuid | libc::SYS_setgid => set(first == id),
        libc::SYS_setreuid | libc::SYS_setregid => set(are_mapped(&new_ids[..2])),
        libc::SYS_setresuid | libc::SYS_setresgid => set(are_mapped(&new_ids[..3])),
        libc::SYS_setgroups => Err(Errno::PERM),
        // `setfsuid` and `setfsgid` return the previous id.
        _ => Ok(Return(id.into())),
    }
}

fn set_groups(supervisor: &mut Supervisor, call: &Syscall, count: u32, list: Address) -> Handled {
    if count > NGROUPS_MAX {
        return Err(Errno::INVAL);
    }
    let mut groups = supervisor.memory(call.tid).read_array::<u32>(list, count as usize)?;
    groups.sort_unstable();
    if let Some(credentials) = &mut supervisor.tasks.process_of_mut(call.tid).credentials {
        credentials.groups = groups;
    }
    Ok(Return(0))
}

/// Ends the run if root's program switches to ids under which the supervisor could no longer translate its paths.
fn refuse_hiding(supervisor: &Supervisor, number: i64, new_ids: [u32; 3]) -> Handled {
    let [uid, gid] = host_ids();
    let (old, new) = match number {
        libc::SYS_setuid | libc::SYS_setfsuid => (uid, &new_ids[..1]),
        libc::SYS_setreuid => (uid, &new_ids[..2]),
        libc::SYS_setresuid => (uid, &new_ids[..3]),
        libc::SYS_setgid | libc::SYS_setfsgid => (gid, &new_ids[..1]),
        libc::SYS_setregid => (gid, &new_ids[..2]),
        libc::SYS_setresgid => (gid, &new_ids[..3]),
        _ => return Ok(PassThrough),
    };
    let own = capabilities(None)?.effective;
    let could_hide =
        own.intersects(CapabilitySet::SETUID | CapabilitySet::SETGID) && !own.contains(CapabilitySet::SYS_PTRACE);
    if !could_hide || new.iter().all(|id| [old, UNCHANGED].contains(id)) {
        return Ok(PassThrough);
    }
    supervisor.host_refusal.set(Some(
        "the program switches to another user or group, whose processes root may not inspect here; start it as that \
         user with the `run` option `user`, or use `docker run --cap-add SYS_PTRACE`",
    ));
    Err(Errno::PERM)
}

/// `setuid` and its kin, which stop on every host.
pub fn setuid(supervisor: &mut Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let syscall = Syscall { tid: call.tid, registers: call.registers };
    if let Return(result) = set_ids.invoke(supervisor, &syscall)? {
        call.skip(result);
    }
    Ok(())
}

/// Gives the kernel its own ids, if the syscall is a form of `chown` and the program's ids are emulated.
pub fn translate_chown(supervisor: &Supervisor, tid: Tid, syscall: &Registers, action: SyscallAction) -> SyscallAction {
    if ![arch::SYS_chown, arch::SYS_lchown, libc::SYS_fchown, libc::SYS_fchownat].contains(&syscall.number()) {
        return action;
    }
    let Some(id) = supervisor.emulated_id() else { return action };
    let Some(mut call) = KernelCall::of(tid, syscall, &action) else { return action };
    let first = if call.registers.number() == libc::SYS_fchownat { 2 } else { 1 };
    let wanted @ [uid, gid] = [first, first + 1].map(|index| call.registers.decode_at::<u32>(index));
    for (index, (new, host_id)) in (first..).zip(wanted.into_iter().zip(host_ids())) {
        if new != UNCHANGED {
            call.set_arg(index, host_id.into());
        }
    }
    match &supervisor.tasks.process_of(tid).credentials {
        Some(credentials) if !credentials.may_give_to(uid, gid) => call.skip(failure(Errno::PERM)),
        None if wanted.iter().any(|new| ![id, UNCHANGED].contains(new)) => call.skip(failure(Errno::INVAL)),
        _ => {}
    }
    call.into_action(syscall, action)
}
