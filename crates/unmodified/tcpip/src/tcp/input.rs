//! Handles a segment that arrives for a connection (RFC 9293, section 3.10.7, and RFC 5961).

use rustix::io::Errno;
use splitbrain_core::ip::Segment;

use crate::options::URGENT_INLINE;
use crate::packet::{TcpSegment, WINDOW_SHIFT};
use crate::tcp::connection::{Probes, TcpConnection, TcpContext, TcpState};
use crate::tcp::output::{TIMESTAMPS_BYTES, stamp_of};
use crate::tcp::recovery::Acknowledgement;
use crate::time::{MICROSECOND, MILLISECOND, Nanoseconds};

/// How long an acknowledgement waits for data that it could accompany.
pub const ACK_DELAY: Nanoseconds = 40 * MILLISECOND;
/// A number that is further than this from the expected one belongs to an earlier connection.
const MAX_DISTANCE: u64 = 1 << 22;
const MIN_MSS: u64 = 48;

/// Returns the offset of a sequence number that is close to the offset `near`. That of the SYN is -1.
fn offset_of(number: u32, base: u32, near: u64) -> Option<i64> {
    let distance = number.wrapping_sub(base).wrapping_sub(near as u32).cast_signed();
    (u64::from(distance.unsigned_abs()) <= MAX_DISTANCE).then(|| near.cast_signed() + i64::from(distance))
}

impl TcpConnection {
    /// Answers the SYN that opens a connection.
    pub fn on_syn(&mut self, syn: &TcpSegment, context: TcpContext<'_>) {
        self.learn_from(syn);
        self.enter(TcpState::SynReceived, context.now);
        self.send_syn(context);
    }

    fn learn_from(&mut self, syn: &TcpSegment) {
        (self.peer_base, self.peer_stamp) = (syn.sequence.wrapping_add(1), syn.stamp);
        self.sender.limit = syn.window.into();
        // A segment must not exceed half of the window, or only one would ever be in flight.
        let mss = u64::from(syn.mss.min(self.own_mss)).saturating_sub(TIMESTAMPS_BYTES);
        self.sender.recovery.mss = mss.min(u64::from(syn.window) / 2).max(MIN_MSS);
    }

    pub fn on_segment(&mut self, segment: &TcpSegment, context: TcpContext<'_>) {
        if self.state == TcpState::SynSent {
            return self.on_answer_to_syn(segment, context);
        }
        let (now, next) = (context.now, self.receiver.next());
        let start = offset_of(segment.sequence, self.peer_base, next);
        if segment.has(Segment::RST) {
            if let Some(start) = start {
                self.on_reset(start, now);
            }
            return;
        }
        if self.state == TcpState::SynReceived && !self.complete_handshake(segment, start, context) {
            return;
        }
        let acked = offset_of(segment.acknowledgement, self.own_base, self.sender.acked);
        let acked = acked.and_then(|acked| u64::try_from(acked).ok()).filter(|acked| *acked <= self.sender.next);
        let is_plain_ack = segment.has(Segment::ACK) && !segment.has(Segment::SYN);
        let (Some(start), Some(acked), true) = (start, acked, is_plain_ack) else {
            // The answer makes a peer that has restarted send RST. Answering a mere ACK could go on forever.
            if segment.length() > 0 {
                self.acks.due = Some(now);
            }
            return;
        };
        (self.last_heard_at, self.probes.count) = (now, 0);
        // RFC 7323 would echo nothing that is out of order. This tells the sender which transmission has arrived.
        if segment.length() > 0 {
            self.peer_stamp = segment.stamp;
        }
        self.on_acknowledgement(segment, acked, now);
        match u64::try_from(start) {
            Ok(start) if start + u64::from(segment.length()) > next => self.on_data(segment, start, context),
            // A duplicate, or a probe, which has the number of the last byte that was acknowledged.
            _ if segment.length() > 0 || start + 1 == next.cast_signed() => self.acks.due = Some(now),
            _ => {}
        }
    }

    /// Returns whether a segment is a probe, or repeats only what has been received.
    pub fn is_duplicate(&self, segment: &TcpSegment) -> bool {
        if self.state.is_handshake() || segment.has(Segment::RST) {
            return false;
        }
        let next = self.receiver.next();
        let Some(start) = offset_of(segment.sequence, self.peer_base, next) else { return false };
        start + i64::from(segment.length().max(1)) <= next.cast_signed()
    }

    fn on_answer_to_syn(&mut self, segment: &TcpSegment, context: TcpContext<'_>) {
        match (segment.has(Segment::ACK), segment.has(Segment::RST), segment.has(Segment::SYN)) {
            (true, ..) if segment.acknowledgement != self.own_base => self.outgoing.extend(segment.rejection()),
            (true, true, _) => self.fail(Errno::CONNREFUSED, context.now),
            (true, false, true) => {
                self.learn_from(segment);
                self.establish(segment, context.now);
                self.acks.due = Some(context.now);
            }
            // Both ends have called `connect`, or a socket is connecting to itself.
            (false, false, true) => self.on_syn(segment, context),
            (false, true, _) | (_, false, false) => {}
        }
    }

    /// Returns whether the rest of the segment has to be handled.
    fn complete_handshake(&mut self, segment: &TcpSegment, start: Option<i64>, context: TcpContext<'_>) -> bool {
        match (segment.has(Segment::ACK), start) {
            (true, Some(_)) if segment.acknowledgement == self.own_base => self.establish(segment, context.now),
            (true, _) => self.outgoing.extend(segment.rejection()),
            (false, _) if segment.has(Segment::SYN) => self.outgoing.push(self.syn(context)),
            (false, _) => {}
        }
        self.state == TcpState::Established
    }

    fn establish(&mut self, segment: &TcpSegment, now: Nanoseconds) {
        self.sender.recovery.round_trip.add_sample(echo_age(segment, now));
        (self.probes, self.last_heard_at) = (Probes::default(), now);
        self.enter(TcpState::Established, now);
    }

    fn on_reset(&mut self, start: i64, now: Nanoseconds) {
        let next = self.receiver.next().cast_signed();
        if start == next || start + 1 == next && self.receiver.has_ended() {
            self.fail(if self.state == TcpState::CloseWait { Errno::PIPE } else { Errno::CONNRESET }, now);
        } else if start > next {
            // The peer answers this with an RST that has the exact number.
            self.acks.due = Some(now);
        }
    }

    fn on_acknowledgement(&mut self, segment: &TcpSegment, cumulative: u64, now: Nanoseconds) {
        let offset = |number| u64::try_from(offset_of(number, self.own_base, self.sender.acked)?).ok();
        let selective = segment.sack.iter().filter_map(|[start, end]| Some(offset(*start)?..offset(*end)?)).collect();
        let acknowledgement = Acknowledgement { cumulative, selective, echo_age: echo_age(segment, now) };
        self.sender.on_acknowledgement(&acknowledgement, u64::from(segment.window) << WINDOW_SHIFT, now);
        match self.state {
            _ if !self.sender.is_fin_acked() => {}
            TcpState::FinWait1 => self.enter(TcpState::FinWait2, now),
            TcpState::Closing => self.enter(TcpState::TimeWait, now),
            TcpState::LastAck => self.enter(TcpState::Closed, now),
            _ => {}
        }
    }

    fn on_data(&mut self, segment: &TcpSegment, start: u64, context: TcpContext<'_>) {
        let now = context.now;
        if segment.has(Segment::URG) {
            let mark = start + u64::from(segment.urgent_pointer.saturating_sub(1));
            self.has_new_mark |= self.receiver.announce_urgent(mark, context.options.is_on(URGENT_INLINE));
        }
        self.receiver.look_for_urgent_byte(start, &segment.data);
        let has_new_data = !segment.data.is_empty() && start + segment.data.len() as u64 > self.receiver.next();
        match self.state {
            _ if segment.length() == 0 => return,
            // Nobody will read it (RFC 1122, section 4.2.2.13).
            TcpState::FinWait1 | TcpState::FinWait2 if context.is_read_shut && has_new_data => {
                self.outgoing.extend(segment.rejection());
                return self.fail(Errno::CONNRESET, now);
            }
            TcpState::Established | TcpState::FinWait1 | TcpState::FinWait2 => {}
            _ => return self.acks.due = Some(now),
        }
        let is_next = start == self.receiver.next() && !self.receiver.has_gaps();
        self.receiver.accept(start, &segment.data, segment.has(Segment::FIN));
        let is_small = segment.data.len() as u64 <= self.sender.recovery.mss && !segment.has(Segment::FIN);
        let may_wait = is_next && is_small && self.acks.is_interactive && self.acks.due.is_none() && !self.is_local;
        (self.acks.due, self.acks.last_data_at) = (Some(if may_wait { now + ACK_DELAY } else { now }), Some(now));
        match self.state {
            _ if !self.receiver.has_ended() => {}
            TcpState::Established => self.enter(TcpState::CloseWait, now),
            TcpState::FinWait1 => self.enter(TcpState::Closing, now),
            _ => self.enter(TcpState::TimeWait, now),
        }
    }
}

fn echo_age(segment: &TcpSegment, now: Nanoseconds) -> Nanoseconds {
    u64::from(stamp_of(now).wrapping_sub(segment.echo)) * MICROSECOND
}
