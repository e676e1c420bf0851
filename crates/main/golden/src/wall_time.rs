//! Measures wall time: how long scripts take, and how long the runner has waited for other processes.
//!
//! The outcome of a script never depends on wall time. It limits only two waits: for the runs of an interrupted runner,
//! and for another runner that writes the same golden files.

use std::time::{Duration, Instant};

use splitbrain_core::base::limits;

/// The interval at which the runner polls for an interruption.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long the runs of an interrupted runner may take to exit. Each run ends its own nodes first.
pub(super) const EXIT_TIMEOUT: Duration = Duration::from_secs(2 * limits::LEAVE_WALL_SECONDS);

/// A span of wall time.
pub type WallTime = Duration;

/// Formats a time as `0.03 s`.
pub(super) fn in_seconds(time: WallTime) -> String {
    let hundredths = (time.as_micros() + 5_000) / 10_000;
    format!("{}.{:02} s", hundredths / 100, hundredths % 100)
}

/// Returns the current instant. Wall time enters this directory only here.
pub(super) fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hundredths_of_a_second_are_rounded() {
        let texts = [0, 4_999, 5_000, 28_000, 995_000, 61_230_000].map(|time| in_seconds(WallTime::from_micros(time)));
        assert_eq!(texts, ["0.00 s", "0.00 s", "0.01 s", "0.03 s", "1.00 s", "61.23 s"]);
    }
}
