//! The size of the host's memory pages.

use nix::libc;

/// Returns the page size of this host.
///
/// rustix would read it from `/proc/self/auxv` before Linux 6.4, and panic in a process that cannot open that.
#[must_use]
pub fn page_bytes() -> u64 {
    // SAFETY: It takes no pointer, and returns a value that the C library has had since the start.
    unsafe { libc::sysconf(libc::_SC_PAGESIZE) }.cast_unsigned()
}
