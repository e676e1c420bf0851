//! All unsafe code of splitbrain, behind a safe API: `fork`, some `ptrace` requests, CPU clocks, shared memory,
//! seccomp listeners, the removal of IPC objects, what programs inherit, and the instructions in [`arch`]. It leaves out
//! all policy, and every syscall for which `nix` or `rustix` has a safe wrapper that suffices.
//!
//! Every function is sound for all arguments, and every unsafe block says why.

#[cfg(test)]
#[macro_use]
extern crate test_deadline;

pub mod arch;
mod inheritance;
#[cfg(target_os = "linux")]
mod linux;
mod pages;

pub use arch::{enter_tracee_mode, leave_tracee_mode};
pub use inheritance::{adopt_fd, is_ignored, pass_fd, start_new_session};
#[cfg(target_os = "linux")]
pub use linux::*;
pub use pages::page_bytes;
