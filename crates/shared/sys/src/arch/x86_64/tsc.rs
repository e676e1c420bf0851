//! Lets a thread run with `rdtsc` trapped, although it reads the clock now and then.
//!
//! A switch between a thread that traps `rdtsc` and one that does not writes to CR4. In a virtual machine that
//! is a fifth of the cost of a ptrace stop, so a tracer is faster with the setting of its tracees.

use std::ffi::c_void;
use std::marker::PhantomData;
use std::sync::OnceLock;

use nix::libc::{self, PR_TSC_ENABLE, PR_TSC_SIGSEGV, REG_RAX, REG_RCX, REG_RDX, REG_RIP};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

const RDTSC: [u8; 2] = [0x0f, 0x31];
const RDTSCP: [u8; 3] = [0x0f, 0x01, 0xf9];

/// Usually that of the standard library, which reports a stack overflow.
static PREVIOUS_ACTION: OnceLock<nix::Result<SigAction>> = OnceLock::new();

/// While this exists, `rdtsc` traps in the thread that has made it, and a signal handler supplies the result.
#[derive(Debug)]
pub struct TraceeMode(PhantomData<*const ()>);

impl TraceeMode {
    /// Replaces the process's handler for `SIGSEGV`. Any other fault still ends the process.
    ///
    /// # Errors
    /// The kernel refuses the handler.
    pub fn set() -> nix::Result<Self> {
        let action = SigAction::new(SigHandler::SigAction(emulate), SaFlags::SA_ONSTACK, SigSet::all());
        // SAFETY: The handler makes only async-signal-safe calls, and the previous one is only installed again.
        (*PREVIOUS_ACTION.get_or_init(|| unsafe { sigaction(Signal::SIGSEGV, &action) }))?;
        SigSet::from(Signal::SIGSEGV).thread_unblock()?;
        set_mode(PR_TSC_SIGSEGV);
        Ok(Self(PhantomData))
    }

    /// Calls `start` without the trap, which a new process or thread would inherit.
    pub fn suspended<T>(&self, start: impl FnOnce() -> T) -> T {
        set_mode(PR_TSC_ENABLE);
        let started = start();
        set_mode(PR_TSC_SIGSEGV);
        started
    }
}

impl Drop for TraceeMode {
    fn drop(&mut self) {
        set_mode(PR_TSC_ENABLE);
    }
}

fn set_mode(mode: libc::c_int) {
    // SAFETY: The call accesses no memory. If it fails, `rdtsc` just does not trap.
    unsafe { libc::prctl(libc::PR_SET_TSC, mode) };
}

extern "C" fn emulate(_: libc::c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    // SAFETY: With `SA_SIGINFO` the kernel passes a valid `siginfo_t`.
    let is_protection_fault = unsafe { (*info).si_code } == libc::SI_KERNEL;
    // SAFETY: It also passes a valid `ucontext_t`, to which nothing else refers.
    let registers = unsafe { &mut (*context.cast::<libc::ucontext_t>()).uc_mcontext.gregs };
    let code = std::ptr::with_exposed_provenance::<u8>(registers[REG_RIP as usize] as usize);
    // SAFETY: The CPU has fetched the instruction, and a byte is read only if those before it say that it follows.
    let is_at = |opcode: &[u8]| (0..opcode.len()).all(|at| unsafe { code.wrapping_add(at).read() } == opcode[at]);
    let Some(opcode) = [&RDTSC[..], &RDTSCP].into_iter().find(|opcode| is_protection_fault && is_at(opcode)) else {
        if let Some(Ok(previous)) = PREVIOUS_ACTION.get() {
            // SAFETY: The process has had this action before. The instruction is repeated, and faults again.
            let _ = unsafe { sigaction(Signal::SIGSEGV, previous) };
        }
        return;
    };
    set_mode(PR_TSC_ENABLE);
    // SAFETY: Every x86-64 CPU has the instruction.
    let tsc = unsafe { std::arch::x86_64::_rdtsc() };
    set_mode(PR_TSC_SIGSEGV);
    (registers[REG_RAX as usize], registers[REG_RDX as usize]) = ((tsc as u32).into(), ((tsc >> 32) as u32).into());
    if opcode == RDTSCP {
        registers[REG_RCX as usize] = 0;
    }
    registers[REG_RIP as usize] += opcode.len() as i64;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_traps_still_reads_a_rising_counter() {
        // SAFETY: Every x86-64 CPU has the instruction.
        let read = || unsafe { std::arch::x86_64::_rdtsc() };
        let (before, trap) = (read(), TraceeMode::set().unwrap());
        let mut mode = 0;
        // SAFETY: The pointer is valid for one integer.
        unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut mode) };
        let readings = [before, read(), trap.suspended(read), read()];
        assert_eq!(mode, PR_TSC_SIGSEGV);
        assert!(readings.is_sorted(), "{readings:?}");
    }
}
