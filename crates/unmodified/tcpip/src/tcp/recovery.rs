//! Tracks the data in flight: detects losses by time (RACK-TLP, RFC 8985), and limits how much may be in flight.
//!
//! The simulated network never drops a packet for lack of room, so a loss says nothing about congestion. As with
//! BBR, only a growing queue stops the window from growing, and only a timeout slows the sender down.

use std::collections::VecDeque;
use std::ops::Range;

use crate::tcp::round_trip::{MIN_TIMEOUT, RoundTrip};
use crate::time::{MILLISECOND, Nanoseconds, earliest, has_passed};

/// In segments. Linux has 10. With 12, a message of 16 KiB arrives in one piece, as it does on loopback.
const INITIAL_WINDOW: u64 = 12;
/// No buffer holds more segments than this.
const MAX_WINDOW: u64 = 1 << 16;
/// The data of the largest packet, with room for all headers in 64 KiB.
const MAX_PACKET_BYTES: u64 = 65_160;
/// The segments in a packet once one has been lost. Later packets then reveal a loss long before a timeout would.
const SEGMENTS_AFTER_LOSS: u64 = 4;

/// A range that has been sent, and that no cumulative acknowledgement covers yet.
#[derive(Clone, Debug)]
struct Flight {
    range: Range<u64>,
    sent_at: Nanoseconds,
    /// Counts transmissions, of which many have the same time.
    order: u64,
    is_retransmission: bool,
    fate: Fate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Unknown,
    Delivered,
    Lost,
}

/// The most recently sent flight that has been delivered.
#[derive(Clone, Copy, Debug, Default)]
struct Newest {
    rank: (u64, u64),
    round_trip: Nanoseconds,
}

/// What an acknowledgement says.
#[derive(Debug)]
pub struct Acknowledgement {
    pub cumulative: u64,
    pub selective: Vec<Range<u64>>,
    /// How long ago the segment was sent that the peer echoes.
    pub echo_age: Nanoseconds,
}

#[derive(Debug, Default)]
pub struct Recovery {
    pub mss: u64,
    pub round_trip: RoundTrip,
    /// The congestion window, in segments.
    pub window: u64,
    was_window_full: bool,
    /// In the order of their ranges, without gaps.
    flights: VecDeque<Flight>,
    transmissions: u64,
    pub retransmissions: u32,
    newest: Newest,
    highest_delivered: u64,
    /// The longest round trip of a packet that others have overtaken.
    slowest_overtaken: Option<Nanoseconds>,
    /// Whether one segment may be sent although the window is full.
    may_exceed_window: bool,
    /// The end of what was in flight at the last probe. There is no other until that is acknowledged.
    probed_end: Option<u64>,
    /// How many timeouts have expired in a row, and when the first did.
    pub timeouts: u32,
    pub stalled_since: Option<Nanoseconds>,
    timeout_at: Option<Nanoseconds>,
    probe_at: Option<Nanoseconds>,
    reordering_ends_at: Option<Nanoseconds>,
}

impl Recovery {
    pub fn new(mss: u64) -> Self {
        Self { mss, window: INITIAL_WINDOW, ..Self::default() }
    }

    fn segments_in(&self, range: &Range<u64>) -> u64 {
        (range.end - range.start).div_ceil(self.mss)
    }

    fn segments_with(&self, fate: Fate) -> u64 {
        self.flights.iter().filter(|flight| flight.fate == fate).map(|flight| self.segments_in(&flight.range)).sum()
    }

    pub fn segments_in_flight(&self) -> u64 {
        self.segments_with(Fate::Unknown)
    }

    /// Returns how many bytes the next packet may have.
    pub fn allowance(&self) -> u64 {
        let window = if self.timeouts > 0 { 1 } else { self.window };
        let room = window.saturating_sub(self.segments_in_flight()).max(self.may_exceed_window.into());
        let packet = if self.retransmissions > 0 { SEGMENTS_AFTER_LOSS } else { u64::MAX };
        room.min(packet).min((MAX_PACKET_BYTES / self.mss).max(1)) * self.mss
    }

    /// Returns the next range to retransmit, of at most `max_bytes`.
    pub fn take_lost(&mut self, max_bytes: u64, now: Nanoseconds) -> Option<Range<u64>> {
        let first = self.flights.iter().position(|flight| flight.fate == Fate::Lost)?;
        let start = self.flights[first].range.start;
        self.split_at(start + max_bytes);
        let fits = |flight: &&Flight| flight.fate == Fate::Lost && flight.range.end <= start + max_bytes;
        let count = self.flights.range(first..).take_while(fits).count();
        let range = start..self.flights.drain(first..first + count).next_back()?.range.end;
        let flight = Flight { is_retransmission: true, ..self.transmit(range.clone(), now) };
        self.flights.insert(first, flight);
        self.retransmissions += 1;
        Some(range)
    }

    pub fn on_new_data(&mut self, range: Range<u64>, now: Nanoseconds) {
        let flight = self.transmit(range, now);
        self.flights.push_back(flight);
        self.was_window_full |= 2 * self.segments_in_flight() > self.window;
        self.schedule_probe(now);
    }

    fn transmit(&mut self, range: Range<u64>, now: Nanoseconds) -> Flight {
        self.transmissions += 1;
        self.may_exceed_window = false;
        self.timeout_at.get_or_insert(now + self.round_trip.timeout(self.timeouts));
        Flight { range, sent_at: now, order: self.transmissions, is_retransmission: false, fate: Fate::Unknown }
    }

    /// Schedules a tail loss probe. A single segment has to allow for a delayed acknowledgement.
    fn schedule_probe(&mut self, now: Nanoseconds) {
        // As in Linux, there is none while losses are being repaired.
        let is_useful = self.probed_end.is_none()
            && self.flights.iter().all(|it| it.fate == Fate::Unknown && !it.is_retransmission);
        self.probe_at = match (self.round_trip.smoothed, self.timeout_at) {
            (Some(smoothed), Some(timeout_at)) if is_useful => {
                let margin = if self.segments_in_flight() == 1 { MIN_TIMEOUT } else { 2 * MILLISECOND };
                Some(timeout_at.min(now + 2 * smoothed + margin))
            }
            _ => None,
        };
    }

    /// Makes a flight begin at this offset, if one contains it.
    fn split_at(&mut self, offset: u64) {
        let index = self.flights.partition_point(|flight| flight.range.end <= offset);
        if let Some(flight) = self.flights.get_mut(index).filter(|flight| flight.range.start < offset) {
            let rest = Flight { range: offset..flight.range.end, ..flight.clone() };
            flight.range.end = offset;
            self.flights.insert(index + 1, rest);
        }
    }

    pub fn on_acknowledgement(&mut self, acknowledgement: &Acknowledgement, now: Nanoseconds) {
        let Acknowledgement { cumulative, selective, echo_age } = acknowledgement;
        let has_advanced = self.flights.front().is_some_and(|flight| flight.range.start < *cumulative);
        let ranges = std::iter::once(0..*cumulative).chain(selective.iter().cloned());
        let delivered: Vec<_> = ranges.flat_map(|range| self.mark_delivered(range)).collect();
        self.flights.drain(..self.flights.partition_point(|flight| flight.range.end <= *cumulative));
        // The acknowledgement of a retransmission is ambiguous, but its echo is not.
        let is_ambiguous = delivered.iter().any(|flight| flight.is_retransmission);
        if !is_ambiguous && let Some(flight) = delivered.first() {
            self.round_trip.add_sample(now - flight.sent_at);
        } else if has_advanced {
            self.round_trip.add_sample(*echo_age);
        }
        let echoed = now.saturating_sub(*echo_age);
        self.note_order(&delivered, echoed, now);
        if has_advanced {
            self.on_progress(*cumulative, echoed, now);
        }
        if self.was_window_full && !self.round_trip.shows_queue() {
            self.window += delivered.iter().map(|flight| self.segments_in(&flight.range)).sum::<u64>();
        }
        self.was_window_full &= !self.flights.is_empty() && self.window < MAX_WINDOW;
        self.detect_losses(now);
    }

    /// Returns the flights in a range that were not known to be delivered.
    fn mark_delivered(&mut self, range: Range<u64>) -> Vec<Flight> {
        self.split_at(range.start);
        self.split_at(range.end);
        let first = self.flights.partition_point(|flight| flight.range.start < range.start);
        let covered = self.flights.range_mut(first..).take_while(|flight| flight.range.end <= range.end);
        let new = covered.filter_map(|flight| {
            (std::mem::replace(&mut flight.fate, Fate::Delivered) != Fate::Delivered).then(|| flight.clone())
        });
        new.collect()
    }

    /// `echoed` is when the segment was sent that has caused the acknowledgement.
    fn note_order(&mut self, delivered: &[Flight], echoed: Nanoseconds, now: Nanoseconds) {
        let highest = self.highest_delivered;
        for flight in delivered {
            let (rank, round_trip) = ((flight.order, flight.range.end), now - flight.sent_at);
            let is_for_original = flight.is_retransmission && echoed < flight.sent_at;
            if rank > self.newest.rank && !is_for_original {
                self.newest = Newest { rank, round_trip };
            }
            if is_for_original || !flight.is_retransmission && flight.range.end < highest {
                let taken = if is_for_original { now - echoed } else { round_trip };
                self.slowest_overtaken = self.slowest_overtaken.max(Some(taken));
            }
            self.highest_delivered = self.highest_delivered.max(flight.range.end);
        }
    }

    fn on_progress(&mut self, cumulative: u64, echoed: Nanoseconds, now: Nanoseconds) {
        // If that was before the timeout, the data has only been delayed (RFC 3522).
        if self.timeouts > 0 && self.stalled_since.is_some_and(|since| echoed < since) {
            for flight in self.flights.iter_mut().filter(|it| it.fate == Fate::Lost) {
                flight.fate = Fate::Unknown;
            }
        }
        self.probed_end.take_if(|end| *end <= cumulative);
        (self.timeouts, self.stalled_since) = (0, None);
        self.timeout_at = (!self.flights.is_empty()).then(|| now + self.round_trip.timeout(0));
        self.schedule_probe(now);
    }

    /// A flight is lost if a later one was delivered, and it has had the time to arrive out of order.
    fn detect_losses(&mut self, now: Nanoseconds) {
        let patience = match self.slowest_overtaken {
            Some(slowest) => (slowest + slowest / 4).min(self.round_trip.timeout(0)),
            None if self.segments_with(Fate::Delivered) >= 3 => 0,
            None => self.round_trip.minimum / 4,
        };
        let Newest { rank, round_trip } = self.newest;
        self.reordering_ends_at = None;
        for flight in self.flights.iter_mut().filter(|it| it.fate == Fate::Unknown && (it.order, it.range.end) < rank) {
            match flight.sent_at + round_trip + patience {
                due if due <= now => flight.fate = Fate::Lost,
                due => self.reordering_ends_at = earliest([self.reordering_ends_at, Some(due)]),
            }
        }
    }

    pub fn deadline(&self) -> Option<Nanoseconds> {
        earliest([self.timeout_at, self.probe_at, self.reordering_ends_at])
    }

    pub fn is_timeout_due(&self, now: Nanoseconds) -> bool {
        has_passed(self.timeout_at, now) && self.probe_at.is_none()
    }

    pub fn on_timer(&mut self, now: Nanoseconds) {
        if self.is_timeout_due(now) {
            self.on_timeout(now);
        } else if has_passed(self.probe_at, now) {
            self.probe(now);
        } else if has_passed(self.reordering_ends_at, now) {
            self.detect_losses(now);
        }
    }

    /// Sends the last segment again. Its acknowledgement reveals any loss before it.
    fn probe(&mut self, now: Nanoseconds) {
        (self.probe_at, self.may_exceed_window) = (None, true);
        self.probed_end = self.flights.back().map(|last| last.range.end);
        self.timeout_at = Some(now + self.round_trip.timeout(0));
        self.stalled_since.get_or_insert(now);
        if let Some(last) = self.flights.back() {
            self.split_at(last.range.end.saturating_sub(self.mss).max(last.range.start));
            if let Some(last) = self.flights.back_mut() {
                last.fate = Fate::Lost;
            }
        }
    }

    fn on_timeout(&mut self, now: Nanoseconds) {
        for flight in self.flights.iter_mut().filter(|it| it.fate == Fate::Unknown) {
            flight.fate = Fate::Lost;
        }
        self.stalled_since.get_or_insert(now);
        self.reordering_ends_at = None;
        self.timeouts += 1;
        self.timeout_at = Some(now + self.round_trip.timeout(self.timeouts));
    }
}
