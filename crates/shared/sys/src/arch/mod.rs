//! What depends on the architecture, and needs unsafe code or is used outside of the supervisor. The supervisor's module
//! `arch` has the rest.

#[cfg_attr(all(target_os = "linux", target_arch = "x86_64"), path = "x86_64/mod.rs")]
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), path = "arm64.rs")]
mod native;
#[cfg(target_os = "linux")]
pub mod syscalls;

pub use self::native::*;
#[cfg(target_os = "linux")]
pub use self::syscalls::*;

/// Whether there is a supervisor for this architecture, on Linux.
pub const HAS_SUPERVISOR: bool = cfg!(any(target_arch = "x86_64", target_arch = "aarch64"));
/// The architectures that have one, for messages.
pub const SUPERVISED_ARCHITECTURES: &str = "x86-64 or arm64";
/// The platform of the container images that the supervisor can run.
pub const IMAGE_PLATFORM: &str = if cfg!(target_arch = "x86_64") { "linux/amd64" } else { "linux/arm64" };

/// Returns an auxiliary vector, or a part of one, as a supervised program sees it.
#[must_use]
pub fn without_hidden_features(auxv: &[u8]) -> Vec<u8> {
    let mut words: Vec<_> = auxv.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
    for [kind, value] in words.as_chunks_mut().0 {
        if let Some((_, bits)) = HIDDEN_FEATURES.iter().find(|(hidden, _)| hidden == kind) {
            *value &= !bits;
        }
    }
    words.into_iter().flat_map(u64::to_le_bytes).collect()
}
