//! Hands a lock over to a thread that a spinning thread would otherwise starve.
//!
//! A loop that takes a lock in each round may be parked while it holds the lock. It wakes the waiter at its next
//! unlock, but has taken the lock again before the waiter runs. The GIL of Python 2 is such a lock.

use crate::abi::Address;
use crate::ids::Tid;
use crate::spin::state::{LockWaits, ThreadSpin};
use crate::tasks::Tasks;

impl ThreadSpin {
    /// Notes that the thread blocks on a futex without a timeout.
    pub(super) fn count_lock_wait(&mut self, address: Address) {
        if self.lock_waits.address != address {
            self.lock_waits = LockWaits { address, count: 0 };
        }
        self.lock_waits.count = self.lock_waits.count.saturating_add(1);
    }

    /// Returns whether the thread has been woken from this futex before, only to wait on it again.
    fn is_starving_on(&self, address: Address) -> bool {
        self.lock_waits.address == address && self.lock_waits.count > 1
    }
}

/// Notes a `FUTEX_WAKE`. Returns whether the waker must yield to the thread that it has woken.
pub(super) fn note_futex_wake(tasks: &mut Tasks, waker: Tid, address: Address, woken: Option<Tid>) -> bool {
    let spin = &tasks[waker].spin;
    // A loop of syscalls releases the GIL of Python 3 for each, and so never gets the request to hand it over.
    let polls_by_syscall = spin.pace.is_polling() && spin.idle.is_none();
    let is_starved = |woken: Tid| spin.idle.is_some() && tasks[woken].spin.is_starving_on(address);
    let must_yield = woken.is_some_and(|woken| polls_by_syscall || is_starved(woken));
    tasks[waker].spin.lock_waits = LockWaits::default();
    must_yield
}
