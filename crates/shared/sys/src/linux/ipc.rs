//! Removes System V objects and POSIX message queues, which outlive their processes.
//!
//! Each function does nothing if there is no such object, or if this user may not remove it.

use std::ffi::CStr;
use std::num::NonZeroI32;
use std::ptr;

use nix::libc;

/// Removes the shared memory segment with a key. Processes that have it attached keep it.
pub fn remove_shared_memory(key: NonZeroI32) {
    // SAFETY: The call takes only numbers.
    let id = unsafe { libc::shmget(key.get(), 0, 0) };
    // SAFETY: `IPC_RMID` ignores the buffer, and unmaps nothing.
    unsafe { libc::shmctl(id, libc::IPC_RMID, ptr::null_mut()) };
}

/// Removes the semaphore set with a key.
pub fn remove_semaphores(key: NonZeroI32) {
    // SAFETY: The call takes only numbers.
    let id = unsafe { libc::semget(key.get(), 0, 0) };
    // SAFETY: `IPC_RMID` takes no fourth argument.
    unsafe { libc::semctl(id, 0, libc::IPC_RMID) };
}

/// Removes the System V message queue with a key.
pub fn remove_messages(key: NonZeroI32) {
    // SAFETY: The call takes only numbers.
    let id = unsafe { libc::msgget(key.get(), 0) };
    // SAFETY: `IPC_RMID` ignores the buffer.
    unsafe { libc::msgctl(id, libc::IPC_RMID, ptr::null_mut()) };
}

/// Removes a POSIX message queue. `name` has no leading slash.
pub fn remove_queue(name: &CStr) {
    // SAFETY: The kernel reads `name` up to its NUL, and keeps no pointer to it.
    unsafe { libc::syscall(libc::SYS_mq_unlink, name.as_ptr()) };
}
