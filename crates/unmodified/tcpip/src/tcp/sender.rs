//! The sending half of a connection: its buffer, the peer's window, and when a small segment may leave.

use std::collections::VecDeque;
use std::ops::Range;

use crate::tcp::recovery::{Acknowledgement, Recovery};
use crate::time::Nanoseconds;

/// What happens to data that does not fill a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Batching {
    Send,
    /// It waits while an earlier small segment is unacknowledged (Nagle's algorithm, in Minshall's form).
    Nagle,
    Hold,
}

/// `acked <= next`, and `next` exceeds `written` only by the FIN.
#[derive(Debug, Default)]
pub struct Sender {
    /// The data from `acked` to `written`.
    buffer: VecDeque<u8>,
    pub acked: u64,
    pub next: u64,
    pub written: u64,
    /// Whether a FIN follows the data.
    pub is_finished: bool,
    /// The right edge of the peer's window.
    pub limit: u64,
    /// The end of the last segment that was not full.
    last_small_end: u64,
    /// The offset after the last urgent byte.
    pub urgent_end: u64,
    pub recovery: Recovery,
}

impl Sender {
    pub fn new(mss: u64) -> Self {
        Self { recovery: Recovery::new(mss), ..Self::default() }
    }

    pub fn write(&mut self, data: &[u8]) {
        self.buffer.extend(data);
        self.written += data.len() as u64;
    }

    /// Returns how many bytes are unsent or unacknowledged.
    pub fn queued(&self) -> u64 {
        self.buffer.len() as u64
    }

    pub fn unsent(&self) -> u64 {
        self.written.saturating_sub(self.next)
    }

    pub fn is_idle(&self) -> bool {
        self.acked == self.next && self.unsent() == 0
    }

    pub fn is_fin_acked(&self) -> bool {
        self.acked > self.written
    }

    /// Returns whether only a window update can get the data moving again.
    pub fn is_window_closed(&self) -> bool {
        self.acked == self.next && self.unsent() > 0 && self.limit <= self.next
    }

    pub fn on_acknowledgement(&mut self, acknowledgement: &Acknowledgement, window: u64, now: Nanoseconds) {
        let newly_acked = acknowledgement.cumulative.saturating_sub(self.acked);
        self.buffer.drain(..self.buffer.len().min(newly_acked as usize));
        self.acked += newly_acked;
        self.limit = self.limit.max(acknowledgement.cumulative + window);
        self.recovery.on_acknowledgement(acknowledgement, now);
    }

    /// Returns the range that the next packet carries, if one may be sent now.
    pub fn take_range(&mut self, batching: Batching, now: Nanoseconds) -> Option<Range<u64>> {
        let allowance = Some(self.recovery.allowance()).filter(|bytes| *bytes > 0)?;
        self.recovery.take_lost(allowance, now).or_else(|| self.take_new(allowance, batching, now))
    }

    fn take_new(&mut self, allowance: u64, batching: Batching, now: Nanoseconds) -> Option<Range<u64>> {
        let mut end = self.written.min(self.limit).min(self.next + allowance).max(self.next);
        let (partial, is_tail) = ((end - self.next) % self.recovery.mss, end == self.written);
        let waits = match batching {
            // A segment that the window cuts short waits for a larger window (RFC 9293, section 3.8.6.2.1).
            _ if !is_tail => self.acked < self.next,
            _ if self.is_finished || self.urgent_end > self.next => false,
            Batching::Send => false,
            Batching::Nagle => self.acked < self.last_small_end,
            Batching::Hold => true,
        };
        if waits {
            end -= partial;
        } else if partial > 0 {
            self.last_small_end = end;
        }
        let range = self.next..end + u64::from(self.is_finished && is_tail);
        (!range.is_empty()).then(|| {
            self.next = range.end;
            self.recovery.on_new_data(range.clone(), now);
            range
        })
    }

    /// Returns the data in a range, which may include the FIN.
    pub fn data_in(&mut self, range: &Range<u64>) -> Vec<u8> {
        let [start, end] = [range.start, range.end].map(|offset| (offset.min(self.written) - self.acked) as usize);
        let (front, back) = self.buffer.as_slices();
        let split = front.len();
        [&front[start.min(split)..end.min(split)], &back[start.saturating_sub(split)..end.saturating_sub(split)]]
            .concat()
    }

    /// Drops the data, when the connection has ended.
    pub fn discard(&mut self) {
        self.buffer = VecDeque::new();
    }
}
