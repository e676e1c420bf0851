//! The two seccomp filters of a tracee: one stops it at the syscalls in the table, and one makes
//! `fsync` and `fdatasync` return 0 without doing anything.
//!
//! A sync is free because it could change nothing. It would take no virtual time, and killing a
//! node leaves the host's page cache intact, so no write is ever lost. Waiting for the disk would
//! only slow the run down. Power loss is not simulated.

use std::collections::BTreeMap;
use std::io;

use nix::libc;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch, apply_filter,
};

use crate::syscalls::{NETWORK_SYSCALLS, SYSCALLS, Trap};

/// What decides at which syscalls a program stops.
#[derive(Clone, Copy)]
pub struct Profile {
    pub is_go: bool,
    pub has_network: bool,
}

/// Installs both filters in the calling process. They stay across `fork` and `execve`.
pub fn install_filters(profile: Profile) -> io::Result<()> {
    for filter in [skip_sync_filter(), trace_filter(profile)] {
        apply_filter(&filter.map_err(io::Error::other)?).map_err(io::Error::other)?;
    }
    Ok(())
}

fn trace_filter(profile: Profile) -> Result<BpfProgram, BackendError> {
    let mut rules: BTreeMap<i64, Vec<SeccompRule>> = BTreeMap::new();
    let network_syscalls = if profile.has_network { NETWORK_SYSCALLS } else { &[] };
    for syscall in SYSCALLS.iter().chain(network_syscalls) {
        // A syscall without rules always matches.
        rules.entry(syscall.number).or_default().extend(match syscall.trap {
            Trap::Always => None,
            Trap::UnlessInGo(..) if !profile.is_go => None,
            Trap::If(index, value) => Some(rule(index, SeccompCmpOp::Eq, value)?),
            Trap::IfBit(index, bit) => Some(rule(index, SeccompCmpOp::MaskedEq(bit), bit)?),
            Trap::Unless(index, value) | Trap::UnlessInGo(index, value) => Some(rule(index, SeccompCmpOp::Ne, value)?),
        });
    }
    SeccompFilter::new(rules, SeccompAction::Allow, SeccompAction::Trace(0), TargetArch::x86_64)?.try_into()
}

/// Leaves out fds 0 to 2: loggers sync them, and expect the `EINVAL` of a pipe.
fn skip_sync_filter() -> Result<BpfProgram, BackendError> {
    let is_above_stderr = rule(0, SeccompCmpOp::Gt, libc::STDERR_FILENO as u64)?;
    let rules = [libc::SYS_fsync, libc::SYS_fdatasync].map(|number| (number, vec![is_above_stderr.clone()]));
    SeccompFilter::new(rules.into(), SeccompAction::Allow, SeccompAction::Errno(0), TargetArch::x86_64)?.try_into()
}

/// Compares the lower 32 bits of an argument.
fn rule(index: u8, operator: SeccompCmpOp, value: u64) -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![SeccompCondition::new(index, SeccompCmpArgLen::Dword, operator, value)?])
}
