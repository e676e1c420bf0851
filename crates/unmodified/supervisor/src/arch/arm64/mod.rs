//! arm64. `encoding.rs` decodes instructions for the other files.

mod control;
mod encoding;
mod frames;
mod functions;
mod layouts;
mod observer;
mod registers;
mod trampoline;
mod traps;
mod vdso;

use std::arch::is_aarch64_feature_detected;

use nix::libc;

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
pub const MACHINE: &str = "aarch64";
/// The kernel's name for the counter.
pub const CLOCK_SOURCE: &str = "arch_sys_counter";
/// The ABI in `seccomp_data`.
pub const AUDIT_ARCH: u32 = 0xc000_00b7;
/// The index of `child_tid` among the arguments of `clone`.
pub const CLONE_CHILD_TID_ARG: usize = 4;
/// `mmap` has no such flag here.
pub const MAP_32BIT: i32 = 0;
/// `libc` lacks it for musl.
#[expect(non_upper_case_globals, reason = "`libc` names it so")]
pub const SYS_kexec_file_load: i64 = 294;
/// The numbers below 424 that are syscalls. From there on, all architectures have the same.
#[cfg(test)]
pub const OWN_SYSCALLS: &[std::ops::RangeInclusive<i64>] = &[0..=243, 260..=294];

/// Whether a tracer can read the first argument of a syscall after that has returned, and can change it for seccomp.
pub const KEEPS_FIRST_ARG: bool = false;
/// Whether the kernel chooses between `EINTR` and a restart by the registers that a tracer leaves at a signal stop.
pub const RESTARTS_AFTER_SIGNAL_STOP: bool = false;

/// Whether a node has `MADV_FREE`. With it, redis would look for a bug of arm64 kernels in `/proc/self/smaps`, and refuse to
/// start because a node has no real figures there.
pub const HAS_MADV_FREE: bool = false;
/// Whether the kernel has `PR_SET_TAGGED_ADDR_CTRL`. A node is refused it: emulated syscalls do not remove tags.
pub const HAS_POINTER_TAGS: bool = true;

/// The part of an instruction that a breakpoint replaces.
pub type BreakpointCode = [u8; 4];
/// `brk #0`.
pub const BREAKPOINT: BreakpointCode = 0xd420_0000_u32.to_le_bytes();
/// How far the hit of a breakpoint moves the program counter, and the `si_code` of its `SIGTRAP`.
pub const BREAKPOINT_ADVANCE: u64 = 0;
pub const BREAKPOINT_SI_CODE: i32 = libc::TRAP_BRKPT;

/// Returns the end of the stack without address randomization, given an address in the real one. Kernels are built for
/// addresses of 39 to 48 bits.
pub fn stack_top(address: Address) -> Address {
    address.next_power_of_two()
}

/// Returns `/proc/cpuinfo`: one CPU. It lists the common features that the host has, since programs choose their code by
/// them.
pub fn cpuinfo() -> String {
    macro_rules! detected {
        ($($feature:tt => $flags:literal),*) => {
            [$(if is_aarch64_feature_detected!($feature) { concat!(" ", $flags) } else { "" }),*].concat()
        };
    }
    let optional = detected!("aes" => "aes pmull", "sha2" => "sha1 sha2", "crc" => "crc32", "lse" => "atomics");
    format!(
        "processor\t: 0\nBogoMIPS\t: 4000.00\nFeatures\t: fp asimd{optional}\nCPU implementer\t: 0x00\n\
         CPU architecture: 8\nCPU variant\t: 0x0\nCPU part\t: 0x000\nCPU revision\t: 0\n\n"
    )
}
