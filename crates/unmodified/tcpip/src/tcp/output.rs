//! Builds the segments that a connection sends.

use std::ops::Range;

use splitbrain_core::ip::Segment;

use crate::options::{CORK, NO_DELAY};
use crate::packet::{TcpSegment, WINDOW_SHIFT};
use crate::tcp::connection::{Probes, TcpConnection, TcpContext, TcpState};
use crate::tcp::sender::{Batching, Sender};
use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds, has_passed};

/// What the timestamps option takes from each segment.
pub const TIMESTAMPS_BYTES: u64 = 12;
/// How long `TCP_CORK` and `MSG_MORE` hold data back at most.
const CORK_TIME: Nanoseconds = 200 * MILLISECOND;
/// A program that writes this soon after it has received data is taken to answer.
const ANSWER_TIME: Nanoseconds = 40 * MILLISECOND;

pub fn stamp_of(now: Nanoseconds) -> u32 {
    (now / MICROSECOND) as u32
}

impl TcpConnection {
    /// Sends the first SYN.
    pub fn open(&mut self, context: TcpContext<'_>) {
        self.enter(TcpState::SynSent, context.now);
        self.send_syn(context);
    }

    pub fn send_syn(&mut self, context: TcpContext<'_>) {
        self.receiver.edge = Self::receive_capacity(context.options);
        self.probes = Probes { count: self.probes.count + 1, last_at: context.now };
        self.outgoing.push(self.syn(context));
    }

    pub fn syn(&self, context: TcpContext<'_>) -> TcpSegment {
        TcpSegment {
            flags: if self.state == TcpState::SynSent { Segment::SYN } else { Segment::SYN | Segment::ACK },
            sequence: self.own_base.wrapping_sub(1),
            acknowledgement: self.peer_base,
            window: self.receiver.edge.min(u16::MAX.into()) as u16,
            mss: self.own_mss,
            stamp: stamp_of(context.now),
            echo: self.peer_stamp,
            ..TcpSegment::default()
        }
    }

    /// Sends what the windows allow, and an acknowledgement if one is due.
    pub fn flush(&mut self, context: TcpContext<'_>) {
        if self.state.is_handshake() || self.state == TcpState::Closed {
            return;
        }
        let (now, batching) = (context.now, self.batching(context));
        self.send_data(batching, context);
        let is_held = batching == Batching::Hold && self.sender.unsent() > 0;
        self.uncork_at = is_held.then(|| self.uncork_at.unwrap_or(now + CORK_TIME));
        self.window_closed = self.sender.is_window_closed().then(|| self.window_closed.unwrap_or((now, 0)));
        let capacity = Self::receive_capacity(context.options);
        let is_cramped =
            self.state != TcpState::TimeWait && self.receiver.needs_window_update(capacity, self.sender.recovery.mss);
        if has_passed(self.acks.due, now) || is_cramped {
            let acknowledgement = self.segment_at(self.sender.next, context);
            self.outgoing.push(acknowledgement);
        }
    }

    fn batching(&self, context: TcpContext<'_>) -> Batching {
        match context.options.is_on(CORK) || self.expects_more {
            true if has_passed(self.uncork_at, context.now) => Batching::Send,
            true => Batching::Hold,
            false if context.options.is_on(NO_DELAY) => Batching::Send,
            false => Batching::Nagle,
        }
    }

    /// Sends data that is held back, as setting `TCP_NODELAY` does.
    pub fn push(&mut self, context: TcpContext<'_>) {
        if self.state.is_open() {
            self.send_data(Batching::Send, context);
        }
    }

    /// Sends all of a finished stream that is not acknowledged, and at least its FIN, whatever the windows allow.
    pub fn send_all_again(&mut self, context: TcpContext<'_>) {
        let Sender { acked, written, is_finished, .. } = self.sender;
        if !is_finished || self.state == TcpState::TimeWait {
            return;
        }
        let mss = self.sender.recovery.mss;
        for start in (acked..written).step_by(mss as usize) {
            let segment = self.segment_with(&(start..written.min(start + mss)), context);
            self.outgoing.push(segment);
        }
        let fin = TcpSegment { flags: Segment::FIN | Segment::ACK, ..self.segment_at(written, context) };
        self.outgoing.push(fin);
    }

    fn send_data(&mut self, batching: Batching, context: TcpContext<'_>) {
        while let Some(range) = self.sender.take_range(batching, context.now) {
            self.acks.is_interactive |= self.acks.last_data_at.is_some_and(|at| context.now - at < ANSWER_TIME);
            let segment = self.segment_with(&range, context);
            self.outgoing.push(segment);
        }
    }

    fn segment_with(&mut self, range: &Range<u64>, context: TcpContext<'_>) -> TcpSegment {
        let mut segment = TcpSegment { data: self.sender.data_in(range), ..self.segment_at(range.start, context) };
        segment.flags |= if segment.data.is_empty() { 0 } else { Segment::PSH };
        segment.flags |= if range.end > self.sender.written { Segment::FIN } else { 0 };
        if let Ok(pointer @ 1..) = u16::try_from(self.sender.urgent_end.saturating_sub(range.start)) {
            (segment.flags, segment.urgent_pointer) = (segment.flags | Segment::URG, pointer);
        }
        segment
    }

    /// Returns a segment without data, which acknowledges all that has arrived.
    fn segment_at(&mut self, offset: u64, context: TcpContext<'_>) -> TcpSegment {
        self.receiver.open_window(Self::receive_capacity(context.options), self.sender.recovery.mss);
        self.acks.due = None;
        let number = |offset: u64| self.peer_base.wrapping_add(offset as u32);
        TcpSegment {
            flags: Segment::ACK,
            sequence: self.own_base.wrapping_add(offset as u32),
            acknowledgement: number(self.receiver.next()),
            window: (self.receiver.offered() >> WINDOW_SHIFT).min(u16::MAX.into()) as u16,
            stamp: stamp_of(context.now),
            echo: self.peer_stamp,
            sack: self
                .receiver
                .early_ranges()
                .into_iter()
                .map(|range| [number(range.start), number(range.end)])
                .collect(),
            ..TcpSegment::default()
        }
    }

    /// Sends a segment with an old sequence number, which a live peer has to acknowledge.
    pub fn send_probe(&mut self, context: TcpContext<'_>) {
        self.probes = Probes { count: self.probes.count + 1, last_at: context.now };
        let probe = self.segment_at(self.sender.acked.wrapping_sub(1), context);
        self.outgoing.push(probe);
    }

    /// Ends the connection with RST. What the program has written goes first, as far as it could have left.
    pub fn abort(&mut self, context: TcpContext<'_>) {
        if self.sender.unsent() > 0 {
            self.flush(context);
        }
        let reset = TcpSegment {
            flags: Segment::RST | Segment::ACK,
            sack: Vec::new(),
            ..self.segment_at(self.sender.next, context)
        };
        self.outgoing.push(reset);
        self.enter(TcpState::Closed, context.now);
    }
}
