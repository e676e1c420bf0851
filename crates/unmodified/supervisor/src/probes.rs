//! Finds out what the host lets a supervisor do.

use std::io;

use splitbrain_core::base::{Draw, NodeKind, NodeName};

use crate::abi::MIN_PAGE_BYTES;
use crate::arch::{ThreadControl, set_inherited_traps};
use crate::ids::Tid;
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
    ThreadControl::default()
        .set_breakpoints(start_tracee()?, &[MIN_PAGE_BYTES], None)
        .map_err(|error| io::Error::other(format!("the kernel refused to set a hardware breakpoint: {}", error.desc())))
}

/// Returns a thread that stays stopped until this process exits.
fn start_tracee() -> io::Result<Tid> {
    const LIMIT_MS: u64 = 1_000;
    let name = NodeName { kind: NodeKind::Server, number: 0 };
    let (mut supervisor, [input, output]) = Supervisor::new(name, 0, Draw::of(0), LIMIT_MS)
        .map_err(|error| io::Error::other(format!("could not set up a supervisor: {error}")))?;
    supervisor.start_program(&["true".to_owned()], [input, output])?;
    // The stopped tracee never makes this call. In a run, a refusal would be reported as an error of the program.
    set_inherited_traps()
        .map_err(|error| io::Error::other(format!("the kernel refused to trap reads of the CPU's counter: {error}")))?;
    Ok(Tid::leader_of(supervisor.program.pid.expect("the program has been started")))
}
