//! What a program gives up in a sandbox: its user, its capabilities and some syscalls.

use std::collections::BTreeMap;
use std::process::exit;
use std::{fs, io};

use nix::libc;
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_dumpable;
use rustix::process::{Gid, Resource, Rlimit, Uid, getegid, geteuid, getrlimit, setrlimit};
use rustix::thread::{CapabilitySet, set_thread_gid, set_thread_groups, set_thread_uid};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};
use splitbrain_sys::{ForkResult, arch, fork};

use crate::linux::capabilities::{keep_capabilities, limit_bounding_set};
use crate::linux::host_errors::while_trying;
use crate::linux::namespaces::map_ids;
use crate::linux::socket_filter::restrict_socket_families;
use crate::process_tree::exit_status;

/// The uid and gid that a program has in a sandbox, whoever runs the master.
pub const NOBODY: u32 = 65_534;
/// How many processes the user's other sandboxes may start, where all count against one limit.
const SPARE_PROCESSES: u64 = 2_000;

/// Lowers a resource limit permanently.
pub(super) fn lower_limit(resource: Resource, max: u64) -> io::Result<()> {
    let max = Some(max.min(getrlimit(resource).maximum.unwrap_or(u64::MAX)));
    Ok(setrlimit(resource, Rlimit { current: max, maximum: max })?)
}

/// Makes this process, which has the namespaces of a sandbox, [`NOBODY`]. The kernel then allows it `processes`.
pub(super) fn become_nobody(processes: u64) -> io::Result<()> {
    leave_root(NOBODY)?;
    // Ubuntu 24.04 grants the namespace, and then refuses its map. There is no way back from that, so a child tries first.
    let ForkResult::Parent { child } = fork()? else { exit(enter_user_namespace().is_err().into()) };
    if !exit_status(child)?.is_some_and(|status| status.success()) {
        return limit_shared_processes(processes);
    }
    enter_user_namespace()?;
    // The kernel counts processes for each user namespace.
    lower_limit(Resource::Nproc, processes)
}

fn enter_user_namespace() -> io::Result<()> {
    let user = geteuid().as_raw();
    let group = getegid().as_raw();
    unshare(CloneFlags::CLONE_NEWUSER)?;
    map_ids(NOBODY, NOBODY, user, group)
}

/// Gives this process another uid and gid, if it is root.
pub(super) fn leave_root(id: u32) -> io::Result<()> {
    // The other user could not do this any more.
    limit_bounding_set(CapabilitySet::empty())?;
    if !geteuid().is_root() {
        return Ok(());
    }
    let refused = while_trying("run a program as another user");
    set_thread_groups(&[]).map_err(&refused)?;
    set_thread_gid(Gid::from_raw(id)).map_err(&refused)?;
    set_thread_uid(Uid::from_raw(id)).map_err(&refused)?;
    // A change of the user makes the files of this process in `/proc` those of root.
    Ok(set_dumpable(true)?)
}

/// Bounds a fork bomb, where the kernel counts its processes together with all others of its user.
pub(super) fn limit_shared_processes(processes: u64) -> io::Result<()> {
    // Unlike the list of processes, this includes those outside of a container.
    let load = fs::read_to_string("/proc/loadavg")?;
    let existing = load.split(['/', ' ']).nth(4).and_then(|count| count.parse().ok()).unwrap_or(0);
    lower_limit(Resource::Nproc, existing + SPARE_PROCESSES + processes)
}

/// Drops all capabilities, and refuses syscalls as an older kernel would: those in `refused`, and those by which a
/// program could keep memory that no process of it has mapped, or reach the keys of the teacher's session.
pub(super) fn restrict_syscalls(mut refused: Vec<i64>) -> io::Result<()> {
    keep_capabilities(CapabilitySet::empty())?;
    // This also refuses `io_uring` and the x32 numbers of all syscalls.
    restrict_socket_families().map_err(while_trying("install the syscall filter"))?;
    refused.extend([libc::SYS_memfd_create, libc::SYS_shmget, libc::SYS_msgget]);
    refused.extend([libc::SYS_keyctl, libc::SYS_add_key, libc::SYS_request_key]);
    // In a user namespace of its own a program could mount a file system in memory without a limit.
    refused.extend([libc::SYS_mount, libc::SYS_fsopen]);
    refused.retain(|number| arch::has_syscall(*number));
    let filter = compile_filter(refused).map_err(io::Error::other)?;
    seccompiler::apply_filter(&filter).map_err(io::Error::other).map_err(while_trying("install the syscall filter"))
}

fn compile_filter(refused: Vec<i64>) -> Result<BpfProgram, seccompiler::BackendError> {
    let rules: BTreeMap<_, _> = refused.into_iter().map(|call| (call, Vec::new())).collect();
    let refusal = SeccompAction::Errno(libc::ENOSYS as u32);
    SeccompFilter::new(rules, SeccompAction::Allow, refusal, std::env::consts::ARCH.try_into()?)?.try_into()
}
