//! The capabilities that a program under test keeps: those that a server needs within its node.
//!
//! Deliberately missing: protection of files. A program that root has started still has uid 0, which owns most files of
//! the host, including those in `/dev`, `/proc/sys` and `/sys`.

use std::io;

use nix::sys::prctl::set_no_new_privs;
use rustix::io::Errno;
use rustix::process::geteuid;
use rustix::thread::{
    CapabilitySet, CapabilitySets, capabilities, capability_is_in_bounding_set, remove_capability_from_bounding_set,
    set_capabilities,
};

/// What a server needs to own its files, switch to another user, signal its workers, bind a low port and lock memory.
/// `su` and `sshd` fail without `AUDIT_WRITE`.
pub const SERVER_CAPABILITIES: CapabilitySet = CapabilitySet::CHOWN
    .union(CapabilitySet::DAC_OVERRIDE)
    .union(CapabilitySet::FOWNER)
    .union(CapabilitySet::FSETID)
    .union(CapabilitySet::KILL)
    .union(CapabilitySet::SETGID)
    .union(CapabilitySet::SETUID)
    .union(CapabilitySet::SETPCAP)
    .union(CapabilitySet::NET_BIND_SERVICE)
    .union(CapabilitySet::IPC_LOCK)
    .union(CapabilitySet::SYS_CHROOT)
    .union(CapabilitySet::AUDIT_WRITE);

/// Drops all capabilities except `allowed`, for this process and for every program that it starts.
///
/// # Errors
/// The kernel refuses.
pub fn keep_capabilities(allowed: CapabilitySet) -> io::Result<()> {
    // Without `SETPCAP` the bounding set cannot shrink. This flag alone keeps `exec` from granting capabilities then.
    set_no_new_privs()?;
    limit_bounding_set(allowed)?;
    let own = capabilities(None)?;
    // The kernel keeps the ambient set within the inheritable one, so this empties both.
    let inheritable = CapabilitySet::empty();
    let (effective, permitted) = (own.effective & allowed, own.permitted & allowed);
    Ok(set_capabilities(None, CapabilitySets { effective, permitted, inheritable })?)
}

/// Drops the capabilities of a new user namespace, as `exec` would: root keeps its bounding set, and others keep none.
pub(super) fn drop_namespace_capabilities() -> io::Result<()> {
    let own = capabilities(None)?;
    let mut kept = CapabilitySet::empty();
    if geteuid().is_root() {
        kept.extend(own.permitted.iter().filter(|it| capability_is_in_bounding_set(*it) == Ok(true)));
    }
    Ok(set_capabilities(None, CapabilitySets { effective: kept, permitted: kept, ..own })?)
}

/// Removes all capabilities except `allowed` from the bounding set, if this process may change that set.
pub(super) fn limit_bounding_set(allowed: CapabilitySet) -> io::Result<()> {
    // Counting bits also covers the capabilities of future kernels.
    let all = (0..u64::BITS).map(|bit| CapabilitySet::from_bits_retain(1 << bit));
    for capability in all.filter(|capability| !allowed.contains(*capability)) {
        match remove_capability_from_bounding_set(capability) {
            // The kernel has no further capabilities, or this process lacks `SETPCAP`.
            Err(Errno::INVAL | Errno::PERM) => break,
            result => result?,
        }
    }
    Ok(())
}
