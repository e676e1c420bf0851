//! Binds the master and its nodes to CPUs.
//!
//! In steps of virtual time either the master or one node works, so all of them share one CPU: a message arrives
//! there in half the time. In real time nodes work at the same time, and use all CPUs. All errors are
//! ignored, because the CPU only changes the speed.

use std::sync::OnceLock;

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

/// The calling thread.
const THIS_THREAD: Pid = Pid::from_raw(0);

/// Returns the CPUs on which the master may run: all, unless the user has chosen some, as with `taskset`.
pub(super) fn allowed_cpus() -> CpuSet {
    static ALLOWED: OnceLock<CpuSet> = OnceLock::new();
    *ALLOWED.get_or_init(|| sched_getaffinity(THIS_THREAD).unwrap_or_default())
}

/// Binds the calling thread, and the processes that it starts from now on, to the CPU on which it runs.
pub(super) fn pin_to_current_cpu() {
    // The first call saves the CPUs that the user allows, before the next line replaces them.
    allowed_cpus();
    let _ = sched_getcpu().and_then(pin_to);
}

/// Binds the calling thread, and the processes that it starts from now on, to a CPU that depends on `number`.
/// Threads with successive numbers get different CPUs, as far as there are enough.
pub(super) fn pin_to_nth_cpu(number: usize) {
    pin_to_nth(&allowed_cpus(), number);
}

/// Binds this process and all that it starts to one CPU permanently, as `taskset` would. Successive numbers get
/// different CPUs. This has to come before all other functions of this file.
pub fn keep_to_processor(number: usize) {
    pin_to_nth(&sched_getaffinity(THIS_THREAD).unwrap_or_default(), number);
}

fn pin_to(cpu: usize) -> nix::Result<()> {
    let mut cpus = CpuSet::new();
    cpus.set(cpu)?;
    sched_setaffinity(THIS_THREAD, &cpus)
}

fn pin_to_nth(set: &CpuSet, number: usize) {
    let members: Vec<_> = (0..CpuSet::count()).filter(|cpu| set.is_set(*cpu) == Ok(true)).collect();
    if !members.is_empty() {
        let _ = pin_to(members[number % members.len()]);
    }
}

/// Calls `start`, and lets the processes that it starts run on all CPUs of the master.
pub(super) fn on_all_cpus<T>(start: impl FnOnce() -> T) -> T {
    let before = sched_getaffinity(THIS_THREAD);
    unpin();
    let started = start();
    let _ = before.and_then(|cpus| sched_setaffinity(THIS_THREAD, &cpus));
    started
}

/// Lets the calling thread, and the processes that it starts from now on, run on all CPUs of the master.
pub(super) fn unpin() {
    let _ = sched_setaffinity(THIS_THREAD, &allowed_cpus());
}
