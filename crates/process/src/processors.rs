//! Binds the master and its nodes to processors.
//!
//! In steps of virtual time either the master or one node works, so all of them share one processor: a message arrives
//! there in half the time. By the wall clock nodes work at the same time, and use all processors. All errors are
//! ignored, because the processor only changes the speed.

use std::sync::OnceLock;

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

/// The calling thread.
const THIS_THREAD: Pid = Pid::from_raw(0);

/// Returns the processors on which the master may run: all, unless the user has chosen some, as with `taskset`.
pub(super) fn allowed_processors() -> CpuSet {
    static ALLOWED: OnceLock<CpuSet> = OnceLock::new();
    *ALLOWED.get_or_init(|| sched_getaffinity(THIS_THREAD).unwrap_or_default())
}

/// Binds the calling thread, and the processes that it starts from now on, to the processor on which it runs.
pub(super) fn stay_on_this_processor() {
    // The first call saves the processors that the user allows, before the next line replaces them.
    allowed_processors();
    let _ = sched_getcpu().and_then(stay_on);
}

/// Binds the calling thread, and the processes that it starts from now on, to a processor that depends on `number`.
/// Threads with successive numbers get different processors, as far as there are enough.
pub(super) fn stay_on_processor(number: usize) {
    pin_to_nth(&allowed_processors(), number);
}

/// Binds this process and all that it starts to one processor for good, as `taskset` would. Successive numbers get
/// different processors. This has to come before all other functions of this file.
pub fn keep_to_processor(number: usize) {
    pin_to_nth(&sched_getaffinity(THIS_THREAD).unwrap_or_default(), number);
}

fn stay_on(processor: usize) -> nix::Result<()> {
    let mut processors = CpuSet::new();
    processors.set(processor)?;
    sched_setaffinity(THIS_THREAD, &processors)
}

fn pin_to_nth(set: &CpuSet, number: usize) {
    let members: Vec<_> = (0..CpuSet::count()).filter(|processor| set.is_set(*processor) == Ok(true)).collect();
    if !members.is_empty() {
        let _ = stay_on(members[number % members.len()]);
    }
}

/// Calls `start`, and lets the processes that it starts run on all processors of the master.
pub(super) fn on_all_processors<T>(start: impl FnOnce() -> T) -> T {
    let before = sched_getaffinity(THIS_THREAD);
    leave_this_processor();
    let started = start();
    let _ = before.and_then(|processors| sched_setaffinity(THIS_THREAD, &processors));
    started
}

/// Lets the calling thread, and the processes that it starts from now on, run on all processors of the master.
pub(super) fn leave_this_processor() {
    let _ = sched_setaffinity(THIS_THREAD, &allowed_processors());
}
