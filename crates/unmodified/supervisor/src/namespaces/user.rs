//! Shows a program the ids of the user that the script has named, as a user namespace with one mapped id would.

use nix::libc;
use rustix::io::Errno;
use rustix::process::{getegid, geteuid};
use rustix::thread::{CapabilitySet, capabilities};

use crate::abi::Address;
use crate::action::Handled;
use crate::action::SyscallAction::{PassThrough, Return};
use crate::ids::Tid;
use crate::namespaces::staging::KernelCall;
use crate::registers::Registers;
use crate::state::Supervisor;

/// The id that leaves a value as it is.
const UNCHANGED: u32 = u32::MAX;

impl Supervisor {
    /// Returns the uid of the node's user, which is also its gid, if the kernel knows it by others.
    pub fn emulated_id(&self) -> Option<u32> {
        self.namespaces.as_ref().and(self.user()).map(|user| user.id())
    }

    /// Translates `count` uids and gids that the kernel has stored at an address.
    pub fn translate_user_at(&self, tid: Tid, address: Address, count: usize) -> Result<(), Errno> {
        self.emulated_id().map_or(Ok(()), |id| self.memory(tid).write_bytes(address, &id.to_le_bytes().repeat(count)))
    }
}

/// Returns the uid and the gid by which the kernel knows the node's user.
pub fn host_ids() -> [u32; 2] {
    [geteuid().as_raw(), getegid().as_raw()]
}

/// The syscalls that get or set a uid or a gid.
pub fn ids(supervisor: &mut Supervisor, tid: Tid, syscall: &Registers) -> Handled {
    let Some(id) = supervisor.emulated_id() else { return refuse_hiding(supervisor, syscall) };
    let args = syscall.args();
    let set = |is_mapped: bool| if is_mapped { Ok(Return(0)) } else { Err(Errno::INVAL) };
    let are_mapped = |ids: &[u64]| ids.iter().all(|new| [id, UNCHANGED].contains(&(*new as u32)));
    match syscall.number() {
        libc::SYS_getresuid | libc::SYS_getresgid => {
            for address in &args[..3] {
                supervisor.memory(tid).write(*address, &id)?;
            }
            Ok(Return(0))
        }
        libc::SYS_setuid | libc::SYS_setgid => set(args[0] as u32 == id),
        libc::SYS_setreuid | libc::SYS_setregid => set(are_mapped(&args[..2])),
        libc::SYS_setresuid | libc::SYS_setresgid => set(are_mapped(&args[..3])),
        libc::SYS_setgroups => Err(Errno::PERM),
        // `setfsuid` and `setfsgid` return the previous id.
        _ => Ok(Return(id.into())),
    }
}

/// Ends the run if root's program switches to ids under which the supervisor could no longer translate its paths.
fn refuse_hiding(supervisor: &Supervisor, syscall: &Registers) -> Handled {
    let ([uid, gid], args) = (host_ids(), syscall.args());
    let (old, new) = match syscall.number() {
        libc::SYS_setuid | libc::SYS_setfsuid => (uid, &args[..1]),
        libc::SYS_setreuid => (uid, &args[..2]),
        libc::SYS_setresuid => (uid, &args[..3]),
        libc::SYS_setgid | libc::SYS_setfsgid => (gid, &args[..1]),
        libc::SYS_setregid => (gid, &args[..2]),
        libc::SYS_setresgid => (gid, &args[..3]),
        _ => return Ok(PassThrough),
    };
    let own = capabilities(None)?.effective;
    let could_hide =
        own.intersects(CapabilitySet::SETUID | CapabilitySet::SETGID) && !own.contains(CapabilitySet::SYS_PTRACE);
    if !could_hide || new.iter().all(|id| [old, UNCHANGED].contains(&(*id as u32))) {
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
    if let Return(result) = ids(supervisor, call.tid, &call.registers)? {
        call.skip(result);
    }
    Ok(())
}

/// `chown` in all its forms.
pub fn chown(supervisor: &Supervisor, call: &mut KernelCall) -> Result<(), Errno> {
    let Some(id) = supervisor.emulated_id() else { return Ok(()) };
    let first = if call.registers.number() == libc::SYS_fchownat { 2 } else { 1 };
    for (index, host_id) in (first..).zip(host_ids()) {
        match call.registers.args()[index] as u32 {
            UNCHANGED => {}
            new if new == id => call.set_arg(index, host_id.into()),
            _ => return Err(Errno::INVAL),
        }
    }
    Ok(())
}
