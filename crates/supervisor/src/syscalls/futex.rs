//! Futexes: the words by which threads wait for each other. Who has waited longest is woken first.

use nix::libc;

use crate::date::ends_at_date;
use crate::registers::Registers;
use crate::state::Supervisor;
use crate::thread::Decision::{self, Answer, GiveUp, Wait};
use crate::thread::{Cause, Futex, State, Wait as ThreadWait};

/// The clock that shows the date, and the one that counts from the start of the machine.
const REAL_TIME: u64 = 0;
const MONOTONIC: u64 = 1;
/// The bits of an operation that are flags.
const FLAGS: i32 = libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME;

/// The bits of a lock that hold the number of its owner.
const OWNER: u32 = libc::FUTEX_TID_MASK;
/// The error of a call that does not wait for a lock.
const LOCKED: i64 = -(libc::EAGAIN as i64);

/// Takes note of where a thread lists its robust locks.
pub(super) fn set_robust_list(supervisor: &mut Supervisor, id: i32, call: &Registers) -> Decision {
    supervisor.threads.get_mut(&id).expect("it runs").robust_locks = call.arguments()[0];
    Decision::Make
}

/// Answers a call of `futex`.
pub(super) fn futex(supervisor: &mut Supervisor, id: i32, registers: &Registers) -> Decision {
    let [address, operation, value, time, other, last] = registers.arguments();
    let (value, operation) = (value as u32, operation as i32);
    let is_private = operation & libc::FUTEX_PRIVATE_FLAG != 0;
    let futex = supervisor.futex(id, address, is_private);
    match operation & !FLAGS {
        waiting @ (libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET) => {
            if supervisor.memory_of(id).word(address) != value {
                return Answer(-i64::from(libc::EAGAIN));
            }
            let is_date = operation & libc::FUTEX_CLOCK_REALTIME != 0;
            let clock = if is_date { REAL_TIME } else { MONOTONIC };
            let is_absolute = waiting == libc::FUTEX_WAIT_BITSET;
            let deadline = (time != 0).then(|| supervisor.deadline_in(id, time, is_absolute.then_some(clock)));
            let mask = if is_absolute { last as u32 } else { u32::MAX };
            Wait(Cause::Futex { futex, mask }, deadline)
        }
        libc::FUTEX_WAKE => Answer(supervisor.wake(&futex, u32::MAX, value)),
        libc::FUTEX_WAKE_BITSET => Answer(supervisor.wake(&futex, last as u32, value)),
        operation @ (libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE) => {
            if operation == libc::FUTEX_CMP_REQUEUE && supervisor.memory_of(id).word(address) != last as u32 {
                return Answer(-i64::from(libc::EAGAIN));
            }
            let woken = supervisor.wake(&futex, u32::MAX, value);
            let other = supervisor.futex(id, other, is_private);
            Answer(woken + supervisor.requeue(&futex, &other, time as u32))
        }
        libc::FUTEX_WAKE_OP => {
            let word = supervisor.memory_of(id).word(other);
            let (changed, holds) = operate(last as u32, word);
            supervisor.memory_of(id).write(other, &changed.to_le_bytes());
            let woken = supervisor.wake(&futex, u32::MAX, value);
            let other = supervisor.futex(id, other, is_private);
            Answer(woken + if holds { supervisor.wake(&other, u32::MAX, time as u32) } else { 0 })
        }
        operation @ (libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 | libc::FUTEX_TRYLOCK_PI) => {
            let clock = if ends_at_date(registers) { REAL_TIME } else { MONOTONIC };
            let deadline = (time != 0).then(|| supervisor.deadline_in(id, time, Some(clock)));
            match supervisor.lock(id, address) {
                LOCKED if operation != libc::FUTEX_TRYLOCK_PI => Wait(Cause::Futex { futex, mask: u32::MAX }, deadline),
                result => Answer(result),
            }
        }
        libc::FUTEX_UNLOCK_PI => {
            supervisor.hand_over(id, address, &futex, 0);
            Answer(0)
        }
        _ => GiveUp("a condition variable with priority inheritance"),
    }
}

/// Carries out the operation of `FUTEX_WAKE_OP` on a word. Returns the new word, and whether the old one satisfies the
/// comparison. Source: futex(2).
fn operate(code: u32, word: u32) -> (u32, bool) {
    let argument = code >> 12 & 0xfff;
    let argument = if code >> 31 == 1 { 1 << (argument & 31) } else { argument };
    let changed = match code >> 28 & 7 {
        0 => argument,
        1 => word.wrapping_add(argument),
        2 => word | argument,
        3 => word & !argument,
        _ => word ^ argument,
    };
    let compared = code & 0xfff;
    let holds = match code >> 24 & 15 {
        0 => word == compared,
        1 => word != compared,
        2 => word < compared,
        3 => word <= compared,
        4 => word > compared,
        _ => word >= compared,
    };
    (changed, holds)
}

impl Supervisor {
    /// Gives a thread a lock that names its owner, if it is free. Else the owner finds out that somebody waits.
    fn lock(&self, thread: i32, address: u64) -> i64 {
        let (memory, own) = (self.memory_of(thread), self.threads[&thread].number.cast_unsigned());
        let word = memory.word(address);
        let (changed, result) = match word & OWNER {
            0 => (word | own, 0),
            owner if owner == own => (word, -i64::from(libc::EDEADLK)),
            _ => (word | libc::FUTEX_WAITERS, LOCKED),
        };
        memory.write(address, &changed.to_le_bytes());
        result
    }

    /// Gives a lock that names its owner to the thread that has waited longest for it.
    fn hand_over(&mut self, from: i32, address: u64, futex: &Futex, flags: u32) {
        let waiting = self.waiting(|cause| matches!(cause, Cause::Futex { futex: other, .. } if other == futex));
        let owner = waiting.first().map_or(0, |next| self.threads[next].number.cast_unsigned());
        let waiters = if waiting.len() > 1 { libc::FUTEX_WAITERS } else { 0 };
        self.memory_of(from).write(address, &(owner | waiters | flags).to_le_bytes());
        waiting.first().into_iter().for_each(|next| self.end_wait(*next, 0));
    }

    /// Frees the robust locks of a process that ends.
    pub(super) fn free_robust_locks_of(&mut self, process: i32) {
        self.threads_of(process).into_iter().for_each(|thread| self.free_robust_locks(thread));
    }

    /// Frees the robust locks that a thread holds when it ends, and marks them for the next owner. The kernel does not find
    /// them, since they name the virtual pid of the thread. Source: `Documentation/locking/robust-futexes.rst` of Linux.
    pub(super) fn free_robust_locks(&mut self, id: i32) {
        const MOST_LOCKS: usize = 2_048;
        const INHERITS: u64 = 1;
        let list = self.threads[&id].robust_locks;
        if list == 0 {
            return;
        }
        let memory = self.memory_of(id);
        let (distance, unfinished) = (memory.number(list + 8), memory.number(list + 16));
        let next =
            |entry: &u64| Some(memory.number(entry & !INHERITS)).filter(|next| *next != 0 && next & !INHERITS != list);
        let mut entries: Vec<_> = std::iter::successors(next(&list), next).take(MOST_LOCKS).collect();
        entries.extend((unfinished != 0).then_some(unfinished));
        for entry in entries {
            let address = (entry & !INHERITS).wrapping_add(distance);
            let word = self.memory_of(id).word(address);
            if word & OWNER != self.threads[&id].number.cast_unsigned() {
                continue;
            }
            let futex = self.futex(id, address, false);
            if entry & INHERITS != 0 {
                self.hand_over(id, address, &futex, libc::FUTEX_OWNER_DIED);
            } else {
                let freed = word & libc::FUTEX_WAITERS | libc::FUTEX_OWNER_DIED;
                self.memory_of(id).write(address, &freed.to_le_bytes());
                // All try again: the first one may be ending too.
                self.wake(&futex, u32::MAX, u32::MAX);
            }
        }
    }

    /// Wakes up to `most` threads that wait for this futex. Returns how many.
    pub(super) fn wake(&mut self, futex: &Futex, mask: u32, most: u32) -> i64 {
        let waits_here = |cause: &Cause| matches!(cause, Cause::Futex { futex: other, mask: own } if other == futex && own & mask != 0);
        let mut waiting = self.waiting(waits_here);
        waiting.truncate(usize::try_from(most).unwrap_or(usize::MAX));
        waiting.iter().for_each(|id| self.end_wait(*id, 0));
        i64::try_from(waiting.len()).expect("there are few threads")
    }

    /// Lets up to `most` threads that wait for one futex wait for another. Returns how many.
    fn requeue(&mut self, from: &Futex, to: &Futex, most: u32) -> i64 {
        let mut waiting = self.waiting(|cause| matches!(cause, Cause::Futex { futex, .. } if futex == from));
        waiting.truncate(usize::try_from(most).unwrap_or(usize::MAX));
        for id in &waiting {
            if let State::Waits(ThreadWait { cause: Cause::Futex { futex, .. }, .. }) =
                &mut self.threads.get_mut(id).expect("it waits").state
            {
                *futex = to.clone();
            }
        }
        i64::try_from(waiting.len()).expect("there are few threads")
    }
}
