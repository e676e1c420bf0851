//! Lets a thread run with `rdtsc` and `cpuid` trapped, although it executes them now and then.
//!
//! A switch between a thread that traps `rdtsc` and one that does not writes to CR4, and for `cpuid` to an MSR. In a
//! virtual machine, each write exits to the hypervisor. So a tracer is much faster with the settings of its tracees.

use std::ffi::c_void;
use std::marker::PhantomData;
use std::sync::OnceLock;

use nix::libc::{self, PR_TSC_ENABLE, PR_TSC_SIGSEGV, REG_RAX, REG_RBX, REG_RCX, REG_RDX, REG_RIP};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

const RDTSC: [u8; 2] = [0x0f, 0x31];
const RDTSCP: [u8; 3] = [0x0f, 0x01, 0xf9];
const CPUID: [u8; 2] = [0x0f, 0xa2];
const ARCH_SET_CPUID: libc::c_long = 0x1012;

/// Usually that of the standard library, which reports a stack overflow.
static PREVIOUS_ACTION: OnceLock<nix::Result<SigAction>> = OnceLock::new();

/// While this exists, both trap in the thread that has made it, and a signal handler supplies their results.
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
        trap_rdtsc(true);
        trap_cpuid(true);
        Ok(Self(PhantomData))
    }

    /// Calls `start` without the traps, which a new process or thread would inherit.
    pub fn suspended<T>(&self, start: impl FnOnce() -> T) -> T {
        trap_rdtsc(false);
        trap_cpuid(false);
        let started = start();
        trap_rdtsc(true);
        trap_cpuid(true);
        started
    }
}

impl Drop for TraceeMode {
    fn drop(&mut self) {
        trap_rdtsc(false);
        trap_cpuid(false);
    }
}

fn trap_cpuid(traps: bool) {
    // SAFETY: The call accesses no memory. It fails on a CPU that cannot trap `cpuid`, as it does for the tracees.
    unsafe { libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, libc::c_long::from(!traps)) };
}

fn trap_rdtsc(traps: bool) {
    let mode = if traps { PR_TSC_SIGSEGV } else { PR_TSC_ENABLE };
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
    let Some(opcode) = [&RDTSC[..], &RDTSCP, &CPUID].into_iter().find(|opcode| is_protection_fault && is_at(opcode))
    else {
        if let Some(Ok(previous)) = PREVIOUS_ACTION.get() {
            // SAFETY: The process has had this action before. The instruction is repeated, and faults again.
            let _ = unsafe { sigaction(Signal::SIGSEGV, previous) };
        }
        return;
    };
    if opcode == CPUID {
        emulate_cpuid(registers);
    } else {
        emulate_rdtsc(registers, opcode);
    }
    registers[REG_RIP as usize] += opcode.len() as i64;
}

fn emulate_rdtsc(registers: &mut [libc::greg_t], opcode: &[u8]) {
    trap_rdtsc(false);
    // SAFETY: Every x86-64 CPU has the instruction.
    let tsc = unsafe { std::arch::x86_64::_rdtsc() };
    trap_rdtsc(true);
    (registers[REG_RAX as usize], registers[REG_RDX as usize]) = ((tsc as u32).into(), ((tsc >> 32) as u32).into());
    if opcode == RDTSCP {
        registers[REG_RCX as usize] = 0;
    }
}

fn emulate_cpuid(registers: &mut [libc::greg_t]) {
    trap_cpuid(false);
    let results = cpuid(registers[REG_RAX as usize] as u32, registers[REG_RCX as usize] as u32);
    trap_cpuid(true);
    for (register, result) in [REG_RAX, REG_RBX, REG_RCX, REG_RDX].into_iter().zip(results) {
        registers[register as usize] = result.into();
    }
}

/// Returns eax, ebx, ecx and edx for a leaf and subleaf.
#[must_use]
#[allow(unused_unsafe, reason = "the intrinsic is safe only in recent versions of Rust")]
pub fn cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    // SAFETY: Every x86-64 CPU has the instruction, and it accepts any leaf.
    let result = unsafe { std::arch::x86_64::__cpuid_count(leaf, subleaf) };
    [result.eax, result.ebx, result.ecx, result.edx]
}

#[cfg(test)]
mod tests {
    use test_needs::needs;

    use super::*;

    #[needs(linux)]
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

    #[test]
    fn a_thread_that_traps_gets_the_same_cpuid() {
        // The vendor, and two subleaves with the layout of `xsave`, are the same on all CPUs of a host.
        let read = || [cpuid(0, 0), cpuid(0xd, 0), cpuid(0xd, 2)];
        let before = read();
        let trap = TraceeMode::set().unwrap();
        assert_eq!([read(), trap.suspended(read), read()], [before; 3]);
    }
}
