//! The time of a run that uses real time.

use std::time::{Duration, Instant};

use nix::poll::{PollFd, poll};
use splitbrain_core::base::{Span, Time};

/// The longest wait. After it the master checks whether the run was interrupted.
const LONGEST_WAIT: Duration = Duration::from_millis(100);

/// A clock that shows the time of a run.
#[derive(Clone, Copy, Debug)]
pub struct WallClock {
    started: Instant,
    /// The time of the run at `started`.
    start_time: Time,
}

impl WallClock {
    /// Starts a clock that shows `start_time` now.
    #[must_use]
    pub fn from(start_time: Time) -> Self {
        Self { started: Instant::now(), start_time }
    }

    /// Returns the time of the run.
    #[must_use]
    pub fn now(self) -> Time {
        self.start_time + Span(u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX))
    }

    /// Waits for one of these file descriptors or for the time `until`, at most [`LONGEST_WAIT`]. Returns whether
    /// `until` was reached.
    #[must_use]
    pub fn wait(self, pipes: &mut [PollFd<'_>], until: Time) -> bool {
        let now = self.now();
        if now >= until {
            return true;
        }
        let left = Duration::from_micros(until.0 - now.0).min(LONGEST_WAIT);
        // An error is ignored: after an interrupted wait the caller waits again.
        #[cfg(target_os = "linux")]
        if nix::poll::ppoll(pipes, Some(left.into()), None) != Err(nix::Error::ENOSYS) {
            return false;
        }
        // Without `ppoll`, the timeout is in milliseconds. Rounding it down would make the caller spin.
        let timeout_ms = u16::try_from(left.as_micros().div_ceil(1_000)).unwrap_or(u16::MAX);
        let _ = poll(pipes, timeout_ms);
        false
    }
}
