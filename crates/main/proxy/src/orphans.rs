//! The TCP connections of killed nodes under `network=localhost`, which the machine still has to close.
//!
//! As Linux does for a process that has exited, it retransmits their data and FINs until the peers acknowledge them,
//! acknowledges the peers' FINs, and answers new data with RST.
//!
//! Deliberately missing: flow and congestion control. Each retransmission has all unacknowledged segments.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::ip::{Segment, acknowledgment_packet, reset_packet};
use splitbrain_core::wire::ports::LastPacket;

/// Linux's shortest retransmission timeout.
const FIRST_TIMEOUT: Span = Span::milliseconds(200);
/// The time that Linux's 8 retransmissions for a closed socket take.
const LIFETIME: Span = Span::milliseconds(102_200);

/// The connections that have outlived their nodes.
#[derive(Debug, Default)]
pub struct OrphanedConnections {
    /// By the dead endpoint and the live one.
    connections: BTreeMap<(SocketAddr, SocketAddr), Orphan>,
}

#[derive(Debug)]
struct Orphan {
    owner: (NodeName, Incarnation),
    since: Time,
    /// The segments that the peer has not acknowledged, each with the sequence number after it.
    unacknowledged: Vec<(u32, LastPacket)>,
    /// The sequence number after the FIN.
    sent: u32,
    /// The sequence number after the last byte that the node had received.
    received: u32,
}

impl Orphan {
    fn has_expired(&self, now: Time) -> bool {
        now >= self.since + LIFETIME
    }
}

/// What the machine does with a segment in place of a node.
#[derive(Debug, PartialEq, Eq)]
pub enum MachineAnswer {
    /// It sends nothing.
    Silence,
    /// It sends this packet back.
    Packet(Vec<u8>),
}

impl MachineAnswer {
    /// Returns the answer to a segment that belongs to no connection. Nothing rejects a RST.
    #[must_use]
    pub fn rejecting(segment: &Segment<'_>) -> Self {
        if segment.has(Segment::RST) {
            return Self::Silence;
        }
        let (from, to) = segment.ends();
        Self::Packet(reset_packet(to, from, segment.acknowledged().unwrap_or(0), segment.next_number()))
    }
}

impl OrphanedConnections {
    /// Takes over the connections of a node that dies, from its last packets. Returns when to call
    /// [`OrphanedConnections::retransmit`].
    pub fn adopt(&mut self, owner: (NodeName, Incarnation), packets: &[LastPacket], now: Time) -> Time {
        self.connections.retain(|_, orphan| !orphan.has_expired(now));
        for packet in packets {
            let Some(segment) = Segment::parse(&packet.bytes) else { continue };
            if segment.has(Segment::RST) {
                self.connections.remove(&segment.ends());
                continue;
            }
            let new = || Orphan { owner, since: now, unacknowledged: Vec::new(), sent: 0, received: 0 };
            let orphan = self.connections.entry(segment.ends()).or_insert_with(new);
            orphan.sent = segment.next_number();
            orphan.received = segment.acknowledged().unwrap_or(0);
            orphan.unacknowledged.push((segment.next_number(), packet.clone()));
        }
        now + FIRST_TIMEOUT
    }

    /// Returns the packets of a dead node that have to be sent again, and when to ask next.
    #[must_use]
    pub fn retransmit(&self, owner: (NodeName, Incarnation), now: Time) -> Option<(Vec<LastPacket>, Time)> {
        let is_waiting = |orphan: &&Orphan| orphan.owner == owner && !orphan.unacknowledged.is_empty();
        let waiting = self.connections.values().filter(is_waiting);
        // All connections of one incarnation were adopted at the same time.
        let first = waiting.clone().next()?;
        if first.has_expired(now) {
            return None;
        }
        let packets = waiting.flat_map(|orphan| &orphan.unacknowledged).map(|(_, packet)| packet.clone());
        // Exponential backoff: the sum of all earlier timeouts plus the first is twice the last.
        let elapsed = now - first.since;
        Some((packets.collect(), now + elapsed + FIRST_TIMEOUT))
    }

    /// Notes a packet of a live node. A new connection replaces an orphan with the same endpoints.
    #[inline]
    pub fn note_sent(&mut self, packet: &[u8]) {
        if !self.connections.is_empty()
            && let Some(segment) = Segment::parse(packet).filter(Segment::is_initial_syn)
        {
            let (from, to) = segment.ends();
            self.connections.remove(&(from, to));
            self.connections.remove(&(to, from));
        }
    }

    /// Handles a segment that arrives. Returns `None` if it is not for an orphan.
    pub fn answer(&mut self, segment: &Segment<'_>, now: Time) -> Option<MachineAnswer> {
        let (live, dead) = segment.ends();
        let ends = (dead, live);
        let orphan = self.connections.get_mut(&ends)?;
        if orphan.has_expired(now) {
            return None;
        }
        let has_new_data = !segment.data.is_empty() && is_after(segment.end(), orphan.received);
        if segment.has(Segment::RST) || has_new_data {
            self.connections.remove(&ends);
            return Some(MachineAnswer::rejecting(segment));
        }
        if let Some(acknowledged) = segment.acknowledged() {
            orphan.unacknowledged.retain(|(end, _)| is_after(*end, acknowledged));
        }
        if !segment.has(Segment::FIN) {
            return Some(MachineAnswer::Silence);
        }
        Some(MachineAnswer::Packet(acknowledgment_packet(dead, live, orphan.sent, segment.next_number())))
    }
}

/// Compares sequence numbers, which wrap around.
fn is_after(number: u32, other: u32) -> bool {
    number.wrapping_sub(other).cast_signed() > 0
}
