//! All that differs between x86-64 and arm64. No other module names a register or an architecture.
//!
//! Both directories have the same files and export the same names. What needs unsafe code, or is also used by other
//! crates, is in `splitbrain_sys::arch`: the syscall numbers above all.
//!
//! | file | job |
//! |---|---|
//! | `mod.rs` | constants, and what a node sees of its CPU |
//! | `registers.rs` | the registers, and the syscall convention |
//! | `control.rs` | debug registers, and what it takes to resume or step a thread |
//! | `traps.rs` | the instructions that reveal the host, such as a read of the counter |
//! | `vdso.rs` | the machine code that replaces the vDSO |
//! | `layouts.rs` | structs of the kernel |
//! | `frames.rs` | stack frames and signal frames |
//! | `functions.rs` | decodes a function for `stalls/` |
//! | `observer.rs` | decodes single steps for `spin/` |
//! | `trampoline.rs` | the way into the hook of `syscall_buffer/` |
//!
//! The kernel's ptrace interface differs in three ways on arm64, apart from the registers:
//!
//! 1. The result of a syscall overwrites its first argument, and older kernels show seccomp the original one.
//!    See [`KEEPS_FIRST_ARG`].
//! 2. An interrupted syscall is rewound before the signal stop, and not after it. See [`RESTARTS_AFTER_SIGNAL_STOP`].
//! 3. A thread cannot step through an atomic sequence, or continue from a hardware breakpoint. [`ThreadControl`] hides
//!    that.

#[cfg(target_arch = "aarch64")]
mod arm64;
mod types;
#[cfg(target_arch = "x86_64")]
mod x86_64;

pub use splitbrain_sys::arch::*;

#[cfg(target_arch = "aarch64")]
pub use self::arm64::*;
pub use self::types::*;
#[cfg(target_arch = "x86_64")]
pub use self::x86_64::*;
