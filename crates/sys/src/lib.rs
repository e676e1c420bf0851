//! All unsafe code of splitbrain, behind a safe API: `fork`, some `ptrace` requests, CPU clocks, `cpuid`, a trap for
//! `rdtsc`, the removal of IPC objects, and what programs inherit. It leaves out all policy, and every syscall for which
//! `nix` or `rustix` has a safe wrapper that suffices.
//!
//! Every function is sound for all arguments, and every unsafe block says why.

#[cfg(target_arch = "x86_64")]
mod cpu;
mod cpu_clocks;
mod fork;
mod inheritance;
pub mod ipc;
pub mod ptrace;
#[cfg(target_arch = "x86_64")]
mod tsc;

#[cfg(target_arch = "x86_64")]
pub use cpu::cpuid;
pub use cpu_clocks::{thread_cpu_time, user_cpu_time};
pub use fork::fork;
pub use inheritance::{adopt_fd, close_other_fds_on_exec, pass_fd, reset_signal_actions};
pub use nix::unistd::ForkResult;
#[cfg(target_arch = "x86_64")]
pub use tsc::TscTrap;
