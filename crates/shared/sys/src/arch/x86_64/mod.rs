//! x86-64.

mod hook;
mod tracee_mode;

use std::cell::Cell;

pub use self::hook::{HOOK, Hook};
pub use self::tracee_mode::{TraceeMode, cpuid};

/// `e_machine` of an ELF file.
pub const ELF_MACHINE: u16 = 62;
/// Tells gdb the layout of the registers.
pub const GDB_TARGET: &str = "<target><architecture>i386:x86-64</architecture><osabi>GNU/Linux</osabi></target>";
/// Whether gdb expects a watchpoint to stop before the write, and so steps once more.
pub const GDB_STEPS_AFTER_WATCHPOINT: bool = false;
/// The code at which the dynamic loader announces libraries: `nop`, `ret`, or `endbr64` and `ret`.
pub const LOADER_HOOKS: [&[u8]; 3] = [&[0x90], &[0xc3], &[0xf3, 0x0f, 0x1e, 0xfa, 0xc3]];
/// The bits to clear in the auxiliary vector, by type. Here programs ask `cpuid` instead.
pub const HIDDEN_FEATURES: &[(u64, u64)] = &[];
/// The end of the addresses that the kernel chooses for a program.
pub const USER_SPACE_END: u64 = (1 << 47) - 4_096;
/// The end of those that a program can ask for, with five levels of page tables.
pub const MAX_USER_SPACE_END: u64 = (1 << 56) - 4_096;

/// What the traps that only some hosts have give a user.
pub const TRAPS_PURPOSE: &str = "hiding the CPU's random number generator";
/// What happens without them.
pub const TRAPS_CONSEQUENCE: &str = "a program that uses `rdrand` or `rdseed` may not repeat";
/// How to get them.
pub const TRAPS_REMEDY: &str = "use a CPU with the flag `cpuid_fault` in /proc/cpuinfo";

thread_local! {
    static TRAP: Cell<Option<TraceeMode>> = const { Cell::new(None) };
}

/// Gives the calling thread the CPU settings of tracees, unless it has them. Only its speed changes.
///
/// A new process would inherit the trap for `rdtsc`, and crash. So whatever starts one calls [`leave_tracee_mode`].
pub fn enter_tracee_mode() {
    TRAP.set(TRAP.take().or_else(|| TraceeMode::set().ok()));
}

/// Undoes [`enter_tracee_mode`].
pub fn leave_tracee_mode() {
    TRAP.set(None);
}
