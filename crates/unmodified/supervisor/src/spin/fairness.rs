//! Hands a lock over to a thread that a spinning thread would otherwise starve.
//!
//! A loop that takes a lock in each round may be parked while it holds the lock. It wakes the waiter at its next
//! unlock, but has taken the lock again before the waiter runs. The GIL of Python 2 is such a lock.

use crate::abi::Address;
use crate::action::SyscallAction::{self, Return, Throttle};
use crate::ids::Tid;
use crate::spin::state::LockWaits;
use crate::state::Supervisor;

impl Supervisor {
    /// Notes that a thread blocks on a futex without a timeout.
    pub fn count_lock_wait(&mut self, tid: Tid, address: Address) {
        let waits = &mut self.tasks[tid].spin.lock_waits;
        *waits = LockWaits { address, count: if waits.address == address { waits.count.saturating_add(1) } else { 1 } };
    }

    /// Returns how a `FUTEX_WAKE` ends that has woken so many threads.
    pub fn after_futex_wake(&mut self, tid: Tid, address: Address, woken: i64) -> SyscallAction {
        let is_starving = |other: Tid| {
            let waits = self.tasks[other].spin.lock_waits;
            waits.address == address && waits.count > 1
        };
        let must_yield =
            woken > 0 && self.tasks[tid].spin.idle.is_some() && self.run_queue.last().is_some_and(is_starving);
        self.tasks[tid].spin.lock_waits = LockWaits::default();
        if must_yield { Throttle { until: self.clock.now(), result: woken } } else { Return(woken) }
    }
}
