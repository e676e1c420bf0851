//! The arithmetic of spin loops: how often probes and checks happen, and how long idle threads wait.

use std::time::Duration;

use crate::time::{MILLISECOND, Nanoseconds, SECOND};

/// How long a thread may compute before it is probed. Few threads that work get that far without a syscall.
pub const FIRST_PROBE_AFTER: Duration = Duration::from_millis(40);
/// How long it may in a process that is known to spin, and how long a probe waits for a hit.
pub const QUICK_PROBE_AFTER: Duration = Duration::from_millis(1);

/// Returns how long a process may compute after a failed probe that has cost the supervisor this much CPU time.
pub fn probe_backoff(cost: Duration, known_states: usize) -> Duration {
    // The tracee pays about as much again for its stops, so probes get about 2 % of a program that only computes.
    let factor = if known_states == 0 { 128 } else { 8 };
    cost * factor
}

/// Returns how many hits a probe waits for registers to recur, after so many have failed without a syscall in between.
pub fn hits_per_probe(failures: u32) -> usize {
    32 << (failures / 2).min(7)
}

/// Decides which parks at a site compare all memory. Each such check finds more of the pages that change, so
/// the checks get rarer.
#[derive(Debug, Default)]
pub struct CheckSchedule {
    full_checks: u32,
    partial_checks_since: u32,
}

impl CheckSchedule {
    pub fn is_full_check_due(&self) -> bool {
        self.partial_checks_since + 1 >= 1 << self.level()
    }

    pub fn count_full_check(&mut self) {
        self.full_checks = self.full_checks.saturating_add(1);
        self.partial_checks_since = 0;
    }

    /// Counts a park that has compared only the hot pages. Returns how long it may last without a full check.
    pub fn count_partial_check(&mut self) -> Nanoseconds {
        self.partial_checks_since += 1;
        (5 * MILLISECOND) << self.level()
    }

    /// Returns how often the interval between full checks has doubled.
    fn level(&self) -> u32 {
        (self.full_checks / 2).min(8)
    }
}

/// Returns the pause of a thread that may be waiting for a time, and has been idle for so long. This bounds how late it
/// notices that time.
pub fn idle_pause(idle_for: Nanoseconds) -> Nanoseconds {
    (idle_for / 16).clamp(2 * MILLISECOND, 128 * MILLISECOND)
}

/// For so long after any activity, threads that spin may still be passing work to each other.
pub const GRACE: Nanoseconds = 10 * MILLISECOND;

/// Only futex waits up to this length are prolonged. That for the GIL takes 5 ms.
pub const MAX_SHORT_TIMEOUT: Nanoseconds = 6 * MILLISECOND;

/// Returns by how much a futex wait of an idle thread is prolonged, if there has been no activity for so long.
pub fn prolongation(quiet_for: Nanoseconds) -> Nanoseconds {
    (2 * quiet_for).min(4 * SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_checks_get_rarer_but_never_end() {
        let mut schedule = CheckSchedule::default();
        let (mut full, mut longest) = (Vec::new(), 0);
        for park in 0..2_000 {
            if schedule.is_full_check_due() {
                schedule.count_full_check();
                full.push(park);
            } else {
                longest = schedule.count_partial_check();
            }
        }
        assert_eq!(full[..8], [0, 1, 3, 5, 9, 13, 21, 29]);
        assert_eq!(full.windows(2).map(|pair| pair[1] - pair[0]).max(), Some(256));
        assert_eq!(longest, 1_280 * MILLISECOND);
    }

    #[test]
    fn probes_search_longer_after_failures_up_to_a_bound() {
        assert_eq!([0, 1, 2, 14, u32::MAX].map(hits_per_probe), [32, 32, 64, 4_096, 4_096]);
    }

    #[test]
    fn an_idle_thread_is_late_by_a_sixteenth_within_bounds() {
        assert_eq!([0, 160, 60_000].map(|ms| idle_pause(ms * MILLISECOND) / MILLISECOND), [2, 10, 128]);
    }

    #[test]
    fn waits_grow_with_the_quiet_time_up_to_a_bound() {
        assert_eq!([10, 9_000].map(|ms| prolongation(ms * MILLISECOND) / MILLISECOND), [20, 4_000]);
    }
}
