//! What depends on the architecture, and needs unsafe code or is used outside of the supervisor. The supervisor's module
//! `arch` has the rest.

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod arm64;
#[cfg(target_os = "linux")]
pub mod syscalls;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod x86_64;

// A machine without a supervisor needs some of these names too, but never uses their values.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub use self::arm64::*;
#[cfg(target_os = "linux")]
pub use self::syscalls::*;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use self::x86_64::*;

/// Whether there is a supervisor for this architecture, on Linux.
pub const HAS_SUPERVISOR: bool = cfg!(any(target_arch = "x86_64", target_arch = "aarch64"));
/// The architectures that have one, for messages.
pub const SUPERVISED_ARCHITECTURES: &str = "x86-64 or arm64";
