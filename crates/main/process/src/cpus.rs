//! Binds the master and its nodes to CPUs.
//!
//! In steps of virtual time either the master or one node works, so all of them share one CPU: a message arrives
//! there in half the time. In real time nodes work at the same time, and use all CPUs. All errors are
//! ignored, because the CPU only changes the speed.

use std::sync::OnceLock;

use nix::unistd::Pid;
use splitbrain_os::platform::platform;

/// The calling thread.
pub(super) const THIS_THREAD: Pid = Pid::from_raw(0);

/// Returns the CPUs on which the master may run: all, unless the user has chosen some, as with `taskset`.
pub(super) fn allowed_cpus() -> &'static [usize] {
    static ALLOWED: OnceLock<Vec<usize>> = OnceLock::new();
    ALLOWED.get_or_init(|| platform().cpus_of(THIS_THREAD))
}

/// Binds the calling thread, and the processes that it starts from now on, to the CPU on which it runs.
pub(super) fn pin_to_current_cpu() {
    // The first call saves the CPUs that the user allows, before the next line replaces them.
    allowed_cpus();
    platform().set_cpus(THIS_THREAD, platform().current_cpu().as_slice());
}

/// Binds the calling thread, and the processes that it starts from now on, to a CPU that depends on `number`.
/// Threads with successive numbers get different CPUs, as far as there are enough.
pub(super) fn pin_to_nth_cpu(number: usize) {
    pin_to_nth(allowed_cpus(), number);
}

/// Binds this process and all that it starts to one CPU permanently, as `taskset` would. Successive numbers get
/// different CPUs. This has to come before all other functions of this file.
pub fn keep_to_processor(number: usize) {
    pin_to_nth(&platform().cpus_of(THIS_THREAD), number);
}

fn pin_to_nth(cpus: &[usize], number: usize) {
    if !cpus.is_empty() {
        platform().set_cpus(THIS_THREAD, &[cpus[number % cpus.len()]]);
    }
}

/// Calls `start`, and lets the processes that it starts run on all CPUs of the master.
pub(super) fn on_all_cpus<T>(start: impl FnOnce() -> T) -> T {
    let before = platform().cpus_of(THIS_THREAD);
    unpin();
    let started = start();
    platform().set_cpus(THIS_THREAD, &before);
    started
}

/// Lets the calling thread, and the processes that it starts from now on, run on all CPUs of the master.
pub(super) fn unpin() {
    platform().set_cpus(THIS_THREAD, allowed_cpus());
}
