//! Asks whether a process may tell the kernel where its heap and stack are.

use nix::libc;

/// Returns whether the kernel has `PR_SET_MM_MAP`.
#[must_use]
pub fn can_set_memory_map() -> bool {
    let mut size: libc::c_uint = 0;
    // SAFETY: This operation only stores an `unsigned int` through its pointer. The unused arguments have to be 0.
    unsafe { libc::prctl(libc::PR_SET_MM, libc::PR_SET_MM_MAP_SIZE as usize, &raw mut size, 0_usize, 0_usize) == 0 }
}
