//! Shows a program the ids of the user that the script has named, as a user namespace with one mapped id would.

use nix::libc;
use rustix::io::Errno;
use rustix::process::{getegid, geteuid};
use rustix::thread::{CapabilitySet, capabilities};

use crate::abi::Address;
use crate::action::Handled;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::arguments::{Syscall, TypedHandler as _};
use crate::namespaces::staging::KernelCall;
use crate::state::Supervisor;

/// The id that leaves a value as it is.
const UNCHANGED: u32 = u32::MAX;

/// Returns the uid and the gid by which the kernel knows the node's user.
pub fn host_ids() -> [u32; 2] {
    [geteuid().as_raw(), getegid().as_raw()]
}

/// `getuid`, `geteuid`, `getgid` and `getegid`.
pub fn get_id(supervisor: &mut Supervisor, _: &Syscall) -> Handled {
    let Some(id) = supervisor.emulated_id() else { return Ok(PassThrough) };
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
    let Some(id) = supervisor.emulated_id() else { return Ok(PassThrough) };
    for address in [real, effective, saved] {
        supervisor.memory(call.tid).write(address, &id)?;
    }
    Ok(Return(0))
}

/// The syscalls that set uids or gids. Each takes up to three.
pub fn set_ids(supervisor: &mut Supervisor, call: &Syscall, first: u32, second: u32, third: u32) -> Handled {
    let new_ids = [first, second, third];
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

/// `chown` in all its forms.
pub fn chown(supervisor: &Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let Some(id) = supervisor.emulated_id() else { return Ok(()) };
    let first = if call.registers.number() == libc::SYS_fchownat { 2 } else { 1 };
    for (index, host_id) in (first..).zip(host_ids()) {
        match call.registers.decode_at::<u32>(index) {
            UNCHANGED => {}
            new if new == id => call.set_arg(index, host_id.into()),
            _ => return Err(Errno::INVAL),
        }
    }
    Ok(())
}
