//! All unsafe code of splitbrain, behind a safe API: `fork`, and four `ptrace` requests. It leaves out all policy,
//! and every syscall for which `nix` or `rustix` has a safe wrapper that suffices.
//!
//! Every function is sound for all arguments, and every unsafe block says why. Nothing here depends on the CPU architecture.

mod fork;
pub mod ptrace;

pub use fork::fork;
pub use nix::unistd::ForkResult;
