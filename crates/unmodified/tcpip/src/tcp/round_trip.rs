//! Estimates the round-trip time, and derives the retransmission timeout (RFC 6298, with Linux's bounds).

use crate::time::{MILLISECOND, Nanoseconds, SECOND};

pub const INITIAL_TIMEOUT: Nanoseconds = SECOND;
pub const MIN_TIMEOUT: Nanoseconds = 200 * MILLISECOND;
const MAX_TIMEOUT: Nanoseconds = 120 * SECOND;
/// This covers a delayed acknowledgement.
const QUEUE_TOLERANCE: Nanoseconds = 50 * MILLISECOND;

#[derive(Clone, Copy, Debug, Default)]
pub struct RoundTrip {
    /// `None` before the first sample.
    pub smoothed: Option<Nanoseconds>,
    pub variation: Nanoseconds,
    pub minimum: Nanoseconds,
}

impl RoundTrip {
    pub fn add_sample(&mut self, sample: Nanoseconds) {
        *self = match self.smoothed {
            None => Self { smoothed: Some(sample), variation: sample / 2, minimum: sample },
            Some(smoothed) => Self {
                smoothed: Some((7 * smoothed + sample) / 8),
                variation: (3 * self.variation + smoothed.abs_diff(sample)) / 4,
                minimum: self.minimum.min(sample),
            },
        };
    }

    /// Returns whether round trips are longer than jitter can explain.
    pub fn shows_queue(self) -> bool {
        self.smoothed.is_some_and(|smoothed| smoothed > 2 * (self.minimum + self.variation) + QUEUE_TOLERANCE)
    }

    /// Returns the timeout after so many have expired in a row.
    pub fn timeout(self, expired: u32) -> Nanoseconds {
        let first = self.smoothed.map_or(INITIAL_TIMEOUT, |smoothed| smoothed + MIN_TIMEOUT.max(4 * self.variation));
        (first << expired.min(10)).min(MAX_TIMEOUT)
    }
}
