//! x86-64.

mod control;
mod frames;
mod functions;
mod layouts;
mod observer;
mod registers;
mod trampoline;
mod traps;
mod vdso;

use nix::libc;
pub use nix::libc::{MAP_32BIT, SYS_kexec_file_load};
use splitbrain_sys::arch::USER_SPACE_END;

pub use self::control::*;
pub use self::frames::*;
pub use self::functions::*;
pub use self::layouts::*;
pub use self::observer::*;
pub use self::registers::*;
pub use self::trampoline::*;
pub use self::traps::*;
pub use self::vdso::*;
use crate::abi::Address;

/// What `uname -m` prints.
pub const MACHINE: &str = "x86_64";
/// The kernel's name for the counter.
pub const CLOCK_SOURCE: &str = "tsc";
/// The ABI in `seccomp_data`.
pub const AUDIT_ARCH: u32 = 0xc000_003e;
/// The index of `child_tid` among the arguments of `clone`.
pub const CLONE_CHILD_TID_ARG: usize = 3;
/// The numbers below 424 that are syscalls. From there on, all architectures have the same.
#[cfg(test)]
pub const OWN_SYSCALLS: &[std::ops::RangeInclusive<i64>] = &[0..=336];

/// Whether a tracer can read the first argument of a syscall after that has returned, and can change it for seccomp.
pub const KEEPS_FIRST_ARG: bool = true;
/// Whether the kernel chooses between `EINTR` and a restart by the registers that a tracer leaves at a signal stop.
pub const RESTARTS_AFTER_SIGNAL_STOP: bool = true;

/// Whether a node has `MADV_FREE`.
pub const HAS_MADV_FREE: bool = true;
/// Whether the kernel has `PR_SET_TAGGED_ADDR_CTRL`.
pub const HAS_POINTER_TAGS: bool = false;

/// The part of an instruction that a breakpoint replaces.
pub type BreakpointCode = [u8; 1];
/// `int3`.
pub const BREAKPOINT: BreakpointCode = [0xcc];
/// How far the hit of a breakpoint moves the program counter, and the `si_code` of its `SIGTRAP`.
pub const BREAKPOINT_ADVANCE: u64 = 1;
pub const BREAKPOINT_SI_CODE: i32 = libc::SI_KERNEL;

/// Returns the end of the stack without address randomization, given an address in the real one.
pub fn stack_top(_: Address) -> Address {
    USER_SPACE_END
}

/// Returns `/proc/cpuinfo`: one CPU at the rate of the virtual TSC. It lists the features of x86-64-v2 and v3 that the
/// host has, since programs choose their code by them.
pub fn cpuinfo() -> String {
    macro_rules! detected {
        ($($feature:tt => $flag:literal),*) => {
            [$(if is_x86_feature_detected!($feature) { concat!(" ", $flag) } else { "" }),*].concat()
        };
    }
    let optional = detected!("sse3" => "pni", "ssse3" => "ssse3", "cmpxchg16b" => "cx16", "sse4.1" => "sse4_1",
        "sse4.2" => "sse4_2", "popcnt" => "popcnt", "aes" => "aes", "pclmulqdq" => "pclmulqdq", "xsave" => "xsave",
        "avx" => "avx", "f16c" => "f16c", "fma" => "fma", "lzcnt" => "abm", "bmi1" => "bmi1", "avx2" => "avx2",
        "bmi2" => "bmi2");
    format!(
        "processor\t: 0\nvendor_id\t: splitbrain\ncpu family\t: 6\nmodel\t\t: 0\nmodel name\t: Virtual CPU\nstepping\t: 0\n\
         cpu MHz\t\t: 2000.000\ncache size\t: 4096 KB\nphysical id\t: 0\nsiblings\t: 1\ncore id\t\t: 0\ncpu cores\t: 1\n\
         flags\t\t: fpu tsc cx8 cmov mmx fxsr sse sse2 syscall lm constant_tsc nonstop_tsc lahf_lm{optional}\n\
         bogomips\t: 4000.00\ncache_alignment\t: 64\n\n"
    )
}
