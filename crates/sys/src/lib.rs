//! All unsafe code of splitbrain, behind a safe API: `fork`, some `ptrace` requests, CPU clocks, `cpuid`, a trap for
//! `rdtsc`, shared memory, the hook of the syscall buffer, the removal of IPC objects, and what programs inherit. It
//! leaves out all policy, and every syscall for which `nix` or `rustix` has a safe wrapper that suffices.
//!
//! Every function is sound for all arguments, and every unsafe block says why.

mod inheritance;
#[cfg(target_os = "linux")]
mod linux;
mod tracee_mode;

pub use inheritance::{adopt_fd, is_ignored, pass_fd, start_new_session};
#[cfg(target_os = "linux")]
pub use linux::*;
pub use tracee_mode::{enter_tracee_mode, leave_tracee_mode};
