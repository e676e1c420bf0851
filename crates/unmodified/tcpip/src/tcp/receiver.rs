//! The receiving half of a connection: puts data in order, keeps it for the program, and offers a window.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// How many ranges fit into a SACK option, beside the timestamps.
const MAX_SACK_RANGES: usize = 3;

/// What the program can still do with the byte at the urgent mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UrgentByte {
    Announced,
    Available(u8),
    Read,
}

#[derive(Debug, Default)]
pub struct Receiver {
    /// The data that is in order, from the offset `read` on.
    buffer: VecDeque<u8>,
    pub read: u64,
    /// Data beyond a gap, by offset. The pieces neither overlap nor touch.
    early: BTreeMap<u64, Vec<u8>>,
    /// The offset of the latest data that arrived early.
    latest_early: u64,
    /// The offset of the FIN, which may have arrived early.
    end: Option<u64>,
    /// The right edge of the window that the peer has been offered.
    pub edge: u64,
    /// The urgent mark, until the program has read past it.
    pub urgent: Option<(u64, UrgentByte)>,
}

impl Receiver {
    pub fn unread(&self) -> u64 {
        self.buffer.len() as u64
    }

    fn received(&self) -> u64 {
        self.read + self.unread()
    }

    pub fn has_ended(&self) -> bool {
        self.end == Some(self.received())
    }

    /// Returns the offset that the peer has to send next.
    pub fn next(&self) -> u64 {
        self.received() + u64::from(self.has_ended())
    }

    pub fn has_gaps(&self) -> bool {
        !self.early.is_empty()
    }

    /// Takes what is new and within the window of the data at an offset.
    pub fn accept(&mut self, start: u64, data: &[u8], has_fin: bool) {
        let end = start + data.len() as u64;
        if has_fin && (self.received()..=self.edge).contains(&end) {
            self.end = Some(end);
        }
        let (from, to) = (start.max(self.received()), end.min(self.edge));
        let Some(data) = data.get((from - start) as usize..to.saturating_sub(start) as usize) else { return };
        if from > self.received() {
            self.keep_early(from, data);
        } else {
            self.buffer.extend(data);
        }
        while let (received, Some(piece)) = (self.received(), self.early.first_entry())
            && *piece.key() <= received
        {
            let (start, data) = piece.remove_entry();
            self.buffer.extend(data.get((received - start) as usize..).unwrap_or_default());
        }
    }

    pub fn look_for_urgent_byte(&mut self, start: u64, data: &[u8]) {
        if let Some((mark, byte @ UrgentByte::Announced)) = &mut self.urgent
            && let Some(value) = mark.checked_sub(start).and_then(|index| data.get(index as usize))
        {
            *byte = UrgentByte::Available(*value);
        }
    }

    fn keep_early(&mut self, start: u64, data: &[u8]) {
        if data.is_empty() {
            return;
        }
        self.latest_early = start;
        let touching = self.early.range(..=start).next_back().filter(|(at, piece)| *at + piece.len() as u64 >= start);
        let first = touching.map_or(start, |(at, _)| *at);
        let mut merged = self.early.remove(&first).unwrap_or_default();
        let append = |merged: &mut Vec<u8>, at: u64, data: &[u8]| {
            merged.extend(data.get(merged.len() - (at - first) as usize..).unwrap_or_default());
        };
        append(&mut merged, start, data);
        while let Some((&at, _)) = self.early.range(first..=first + merged.len() as u64).next() {
            append(&mut merged, at, &self.early.remove(&at).unwrap_or_default());
        }
        self.early.insert(first, merged);
    }

    /// Returns the ranges for a SACK option: the one that has changed last, and then the highest ones.
    pub fn early_ranges(&self) -> Vec<Range<u64>> {
        if !self.has_gaps() {
            return Vec::new();
        }
        let ranges = self.early.iter().rev().map(|(start, data)| *start..start + data.len() as u64);
        let (latest, others): (Vec<_>, Vec<_>) = ranges.partition(|range| range.contains(&self.latest_early));
        latest.into_iter().chain(others).take(MAX_SACK_RANGES).collect()
    }

    /// Moves the urgent mark, as Linux's `tcp_check_urg` does. Returns whether it is a new one.
    pub fn announce_urgent(&mut self, mark: u64, is_inline: bool) -> bool {
        if mark < self.next() || self.urgent.is_some_and(|(old, _)| mark <= old) {
            return false;
        }
        if self.is_at_mark() && !is_inline && !self.buffer.is_empty() {
            self.consume(1);
        }
        self.urgent = Some((mark, UrgentByte::Announced));
        true
    }

    pub fn is_at_mark(&self) -> bool {
        self.urgent.is_some_and(|(mark, _)| mark == self.read)
    }

    /// Returns how far the urgent mark is ahead of the program.
    pub fn distance_to_mark(&self) -> Option<u64> {
        self.urgent.map(|(mark, _)| mark - self.read)
    }

    pub fn unread_data(&mut self) -> &[u8] {
        self.buffer.make_contiguous()
    }

    pub fn consume(&mut self, count: usize) {
        self.buffer.drain(..count);
        self.read += count as u64;
        self.urgent.take_if(|(mark, _)| *mark < self.read);
    }

    /// Returns the window that the peer knows.
    pub fn offered(&self) -> u64 {
        self.edge.saturating_sub(self.received())
    }

    /// Opens the window as far as the buffer allows, but not in small steps (RFC 9293, section 3.8.6.2.2).
    pub fn open_window(&mut self, capacity: u64, mss: u64) {
        if self.read + capacity >= self.edge + mss.min(capacity / 2) {
            self.edge = self.read + capacity;
        }
    }

    /// Returns whether reads have made so much room that the peer should be told.
    pub fn needs_window_update(&self, capacity: u64, mss: u64) -> bool {
        let (offered, free) = (self.offered(), capacity.saturating_sub(self.unread()));
        self.end.is_none() && 2 * offered <= capacity && free >= (2 * offered).max(offered + mss.min(capacity / 2))
    }
}
