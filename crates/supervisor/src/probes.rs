//! Finds out what the host lets a supervisor do.

use std::{fs, io};

use splitbrain_core::base::{Draw, NodeKind, NodeName};

use crate::abi::PAGE_BYTES;
use crate::ids::Tid;
use crate::spin::probe::set_debug_registers;
use crate::state::Supervisor;

/// Starts a process under ptrace.
///
/// # Errors
/// The kernel refuses.
pub fn probe_ptrace() -> io::Result<()> {
    start_tracee().map(drop)
}

/// Sets a hardware breakpoint in such a process.
///
/// # Errors
/// The kernel refuses.
pub fn probe_breakpoints() -> io::Result<()> {
    set_debug_registers(start_tracee()?, &[PAGE_BYTES], None)
        .map_err(|error| io::Error::other(format!("the kernel refused to set a hardware breakpoint: {}", error.desc())))
}

/// Looks for the CPU's ability to trap `cpuid`.
///
/// # Errors
/// The CPU, or the hypervisor, lacks it.
pub fn probe_cpuid_faulting() -> io::Result<()> {
    let can_fault = fs::read_to_string("/proc/cpuinfo")?.split_ascii_whitespace().any(|flag| flag == "cpuid_fault");
    if can_fault { Ok(()) } else { Err(io::Error::other("this CPU cannot trap `cpuid`")) }
}

/// Returns a thread that stays stopped until this process exits.
fn start_tracee() -> io::Result<Tid> {
    const LIMIT_MS: u64 = 1_000;
    let name = NodeName { kind: NodeKind::Server, number: 0 };
    let (mut supervisor, [input, output]) = Supervisor::new(name, 0, Draw::of(0), LIMIT_MS)
        .map_err(|error| io::Error::other(format!("could not set up a supervisor: {error}")))?;
    supervisor.start_program(&["true".to_owned()], [input, output])?;
    Ok(Tid::leader_of(supervisor.program.pid.expect("the program has been started")))
}
