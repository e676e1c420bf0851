//! Follows the TCP connections between programs by their packets, and counts how many were opened and how they ended.
//!
//! A connection counts from its first packet on, whether that packet arrives or not. Bytes count when they arrive, and
//! once, however often they are sent: sequence numbers identify them.
//!
//! In virtual time the cluster follows connections too, and records their events in the trace.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::rc::Rc;

use crate::base::{NodeName, SystemError, Time};
use crate::ip::Segment;
use crate::trace::packet::PacketFate;
use crate::trace::{Event, EventHeader, Interest, Measure, Observer};

/// Counts connections. Clones share the counts.
#[derive(Clone, Debug, Default)]
pub struct ConnectionCounts(Rc<RefCell<Connections>>);

/// The connections of a run, as far as their packets show them.
#[derive(Debug, Default)]
pub struct Connections {
    /// The last connection between any two endpoints.
    last: BTreeMap<Ends, Connection>,
    counts: BTreeMap<Service, Counts>,
    /// The number of connections so far.
    number: u64,
}

/// The endpoint that connects, and the one that it connects to.
type Ends = (SocketAddr, SocketAddr);
/// The node that connects, the node that it connects to, and the port there.
type Service = (NodeName, NodeName, u16);

/// The name of a connection in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionName {
    /// The number of the connection, from 1.
    pub number: u64,
    /// The node that connects.
    pub from: NodeName,
    /// The node that it connects to.
    pub to: NodeName,
    /// The port there.
    pub port: u16,
}

/// What has become of a connection. Bytes are those from the side that connects, and those back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionEvent {
    /// A program asks for the connection.
    Asked,
    /// The answer has arrived: the connection is open.
    Opened,
    /// The answer has arrived: nobody listens at the port.
    Refused,
    /// Either side has broken the open connection off, and the other one knows it.
    Reset {
        /// The bytes that had arrived.
        bytes: [u64; 2],
    },
    /// Both sides have ended their streams. The last data may still be on its way.
    Closed {
        /// The lengths of the streams.
        bytes: [u64; 2],
    },
}

impl ConnectionEvent {
    /// Returns the name of the event in the saved trace.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Asked => "asked",
            Self::Opened => "opened",
            Self::Refused => "refused",
            Self::Reset { .. } => "reset",
            Self::Closed { .. } => "closed",
        }
    }

    /// Returns the bytes in both directions, if the connection has ended after it was open.
    #[must_use]
    pub fn bytes(self) -> Option<[u64; 2]> {
        match self {
            Self::Asked | Self::Opened | Self::Refused => None,
            Self::Reset { bytes } | Self::Closed { bytes } => Some(bytes),
        }
    }
}

#[derive(Debug)]
struct Connection {
    name: ConnectionName,
    /// The initial sequence number of the side that connects. A SYN with another one opens another connection.
    first: u32,
    state: State,
    /// The stream from the side that connects.
    request: Stream,
    /// The stream back.
    response: Stream,
}

impl Connection {
    fn stream(&mut self, direction: Direction) -> &mut Stream {
        match direction {
            Direction::ToServer => &mut self.request,
            Direction::ToClient => &mut self.response,
        }
    }
}

/// The direction of a segment. The client is the side that connects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    ToServer,
    ToClient,
}

/// One direction of a connection.
#[derive(Debug, Default)]
struct Stream {
    /// The sequence number after the last byte that arrived.
    next: u32,
    arrived_bytes: u64,
    /// The sequence number of the FIN, once that is sent.
    fin: Option<u32>,
}

impl Stream {
    /// Counts the data up to the sequence number `end`, and returns how many bytes of it are new.
    fn receive(&mut self, end: u32) -> u64 {
        let new_bytes = end.wrapping_sub(self.next);
        // Sequence numbers wrap around, so one that is more than half their range ahead is a retransmission.
        if new_bytes > u32::MAX / 2 {
            return 0;
        }
        self.next = end;
        self.arrived_bytes += u64::from(new_bytes);
        u64::from(new_bytes)
    }

    /// Returns the length of the whole stream, once its FIN is sent.
    fn final_length(&self) -> Option<u64> {
        let in_flight = self.fin?.wrapping_sub(self.next);
        Some(self.arrived_bytes + u64::from(in_flight))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// No answer to the first SYN has arrived.
    SynSent,
    /// The answer to the SYN has arrived.
    Open,
    /// The answer to the SYN was a reset.
    Refused,
    /// Either side has reset the open connection.
    Reset,
}

/// The connections to one service, by how they ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counts {
    opened: u64,
    refused: u64,
    unanswered: u64,
    reset: u64,
    bytes_to_server: u64,
    bytes_to_client: u64,
}

impl fmt::Display for Counts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { opened, refused, unanswered, reset, bytes_to_server, bytes_to_client } = *self;
        let outcomes = [(opened, "opened"), (reset, "reset"), (refused, "refused"), (unanswered, "never answered")];
        let mut parts = Vec::new();
        for (count, outcome) in outcomes {
            if count > 0 {
                parts.push(format!("{count} {outcome}"));
            }
        }
        if opened > 0 {
            parts.push(format!("{bytes_to_server} B there, {bytes_to_client} B back"));
        }
        formatter.write_str(&parts.join(", "))
    }
}

/// Writes a line for each pair of nodes and port, in their order.
impl fmt::Display for ConnectionCounts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = &self.0.borrow().counts;
        if counts.is_empty() {
            return write!(formatter, "connections: none by TCP");
        }
        write!(formatter, "connections:")?;
        let names = counts.keys().map(|(from, to, port)| format!("{from} -> {to}:{port}"));
        let names: Vec<_> = names.collect();
        let width = names.iter().map(String::len).max().unwrap_or(0);
        for (name, counts) in names.iter().zip(counts.values()) {
            write!(formatter, "\n  {name:width$}  {counts}")?;
        }
        Ok(())
    }
}

impl Connections {
    /// Takes note of a packet that a node sends, and returns what it changes in its connection.
    pub fn note_sent(
        &mut self,
        link: (NodeName, NodeName),
        packet: &[u8],
    ) -> Option<(ConnectionName, ConnectionEvent)> {
        let (from, to) = link;
        let segment = Segment::parse(packet)?;
        if !segment.is_initial_syn() {
            return self.note_end_of_stream(&segment);
        }
        let ends = segment.ends();
        // The same SYN is sent again.
        if self.last.get(&ends).is_some_and(|last| last.first == segment.number) {
            return None;
        }
        self.number += 1;
        let first = segment.number;
        let port = segment.to.port();
        let name = ConnectionName { number: self.number, from, to, port };
        let connection = Connection {
            name,
            first,
            state: State::SynSent,
            // The SYN takes one sequence number.
            request: Stream { next: first.wrapping_add(1), ..Stream::default() },
            response: Stream::default(),
        };
        self.last.insert(ends, connection);
        self.counts.entry((from, to, port)).or_default().unanswered += 1;
        Some((name, ConnectionEvent::Asked))
    }

    /// Reports a connection as closed when the second side sends its FIN for the first time.
    fn note_end_of_stream(&mut self, segment: &Segment<'_>) -> Option<(ConnectionName, ConnectionEvent)> {
        let (connection, direction) = find(&mut self.last, segment)?;
        if connection.state != State::Open || !segment.has(Segment::FIN) {
            return None;
        }
        let earlier_fin = connection.stream(direction).fin.replace(segment.end());
        if earlier_fin.is_some() {
            return None;
        }
        let bytes = [connection.request.final_length()?, connection.response.final_length()?];
        Some((connection.name, ConnectionEvent::Closed { bytes }))
    }

    /// Takes note of a packet that arrives, and returns what it changes in its connection, other than the number of bytes.
    pub fn note_arrived(&mut self, packet: &[u8]) -> Option<(ConnectionName, ConnectionEvent)> {
        let segment = Segment::parse(packet)?;
        let (connection, direction) = find(&mut self.last, &segment)?;
        let ConnectionName { from, to, port, .. } = connection.name;
        let counts = self.counts.entry((from, to, port)).or_default();
        let is_reset = segment.has(Segment::RST);
        let is_from_server = direction == Direction::ToClient;
        let event = match connection.state {
            State::SynSent if is_from_server && is_reset => {
                connection.state = State::Refused;
                counts.unanswered -= 1;
                counts.refused += 1;
                ConnectionEvent::Refused
            }
            State::SynSent if is_from_server && segment.has(Segment::SYN) => {
                connection.state = State::Open;
                connection.response.next = segment.number.wrapping_add(1);
                counts.unanswered -= 1;
                counts.opened += 1;
                ConnectionEvent::Opened
            }
            State::Open if is_reset => {
                connection.state = State::Reset;
                counts.reset += 1;
                ConnectionEvent::Reset { bytes: [connection.request.arrived_bytes, connection.response.arrived_bytes] }
            }
            // A FIN has a sequence number as well, but is not a byte of the stream.
            State::Open if !segment.data.is_empty() => {
                let new_bytes = connection.stream(direction).receive(segment.end());
                match direction {
                    Direction::ToServer => counts.bytes_to_server += new_bytes,
                    Direction::ToClient => counts.bytes_to_client += new_bytes,
                }
                return None;
            }
            State::SynSent | State::Open | State::Refused | State::Reset => return None,
        };
        Some((connection.name, event))
    }
}

/// Returns the connection of a segment, and its direction.
fn find<'c>(
    connections: &'c mut BTreeMap<Ends, Connection>,
    segment: &Segment<'_>,
) -> Option<(&'c mut Connection, Direction)> {
    let (source, destination) = segment.ends();
    if connections.contains_key(&(source, destination)) {
        Some((connections.get_mut(&(source, destination))?, Direction::ToServer))
    } else {
        Some((connections.get_mut(&(destination, source))?, Direction::ToClient))
    }
}

impl Observer for ConnectionCounts {
    fn observe(&mut self, _header: EventHeader, _event: &Event<'_>) -> Result<(), SystemError> {
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        let Measure::Packet { bytes, fate } = *measure else { return };
        let mut connections = self.0.borrow_mut();
        match fate {
            PacketFate::Sent(link) => connections.note_sent(link, bytes),
            PacketFate::Arrived => connections.note_arrived(bytes),
            PacketFate::Lost(_) => None,
        };
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::LossReason;

    const SYN_ACK: u8 = Segment::SYN | Segment::ACK;

    /// Returns a segment between a port of a client and port 80 of a server.
    fn segment((port, is_back): (u16, bool), flags: u8, number: u32, length: usize) -> Vec<u8> {
        let (client, server) = (([10, 64, 0, 1], port), ([10, 0, 0, 1], 80));
        let (from, to) = if is_back { (server, client) } else { (client, server) };
        let mut bytes = vec![0x45, 0, 0, 0, 0, 0, 0, 0, 64, 6, 0, 0];
        bytes.extend([from.0, to.0].as_flattened());
        bytes.extend([from.1, to.1].map(u16::to_be_bytes).as_flattened());
        bytes.extend([number, 0].map(u32::to_be_bytes).as_flattened());
        bytes.extend([5 << 4, flags, 0, 0, 0, 0, 0, 0]);
        bytes.extend(vec![0; length]);
        bytes
    }

    fn send(counts: &mut ConnectionCounts, bytes: &[u8], arrives: bool) {
        let end = if arrives { PacketFate::Arrived } else { PacketFate::Lost(LossReason::Cut) };
        for fate in [PacketFate::Sent((NodeName::client(1), NodeName::server(1))), end] {
            counts.measure(Time(0), &Measure::Packet { bytes, fate });
        }
    }

    #[test]
    fn a_connection_is_closed_once_both_sides_have_ended_their_streams() {
        let mut connections = Connections::default();
        let ends = (NodeName::client(1), NodeName::server(1));
        let mut events = Vec::new();
        let (there, back, fin) = ((5000, false), (5000, true), Segment::FIN | Segment::ACK);
        for packet in [
            segment(there, Segment::SYN, 99, 0),
            segment(back, SYN_ACK, 7, 0),
            segment(there, fin, 100, 3000),
            segment(there, fin, 100, 3000),
            segment(back, fin, 8, 50),
            segment(back, fin, 8, 50),
        ] {
            events.extend(connections.note_sent(ends, &packet));
            events.extend(connections.note_arrived(&packet));
        }
        let events: Vec<_> = events.into_iter().map(|(_, event)| event).collect();
        let closed = ConnectionEvent::Closed { bytes: [3000, 50] };
        assert_eq!(events, [ConnectionEvent::Asked, ConnectionEvent::Opened, closed]);
    }

    #[test]
    fn ipv4_and_ipv6_connections_are_distinct() {
        let in_ipv6 = |v4: &[u8]| {
            let prefix = [0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
            [&[0x60, 0, 0, 0, 0, 0, 6, 64][..], &prefix, &v4[12..16], &prefix, &v4[16..]].concat()
        };
        let mut counts = ConnectionCounts::default();
        let (there, back) = ((5000, false), (5000, true));
        for packet in
            [segment(there, Segment::SYN, 9, 0), segment(back, SYN_ACK, 7, 0), segment(there, Segment::ACK, 10, 5)]
        {
            send(&mut counts, &packet, true);
            send(&mut counts, &in_ipv6(&packet), true);
        }
        assert_eq!(counts.to_string(), "connections:\n  c1 -> s1:80  2 opened, 10 B there, 0 B back");
    }

    #[test]
    fn retransmissions_are_not_counted() {
        let mut counts = ConnectionCounts::default();
        let last = u32::MAX;
        for (packet, arrives) in [
            (segment((5000, false), Segment::SYN, last, 0), false),
            (segment((5000, false), Segment::SYN, last, 0), true),
            (segment((5000, true), SYN_ACK, 7, 0), true),
            (segment((5000, false), Segment::ACK, 0, 3000), true),
            (segment((5000, false), Segment::ACK, 1000, 1000), true),
            (segment((5000, true), Segment::ACK, 8, 50), false),
            (segment((5000, true), Segment::ACK, 8, 50), true),
            (segment((5000, true), Segment::ACK, 59, 0), true),
            (segment((5000, true), Segment::RST, 59, 0), true),
            (segment((5000, false), Segment::SYN, 99, 0), true),
            (segment((5000, true), Segment::RST, 0, 0), true),
            (segment((5001, false), Segment::SYN, 5, 0), false),
        ] {
            send(&mut counts, &packet, arrives);
        }
        assert_eq!(
            counts.to_string(),
            "connections:\n  c1 -> s1:80  1 opened, 1 reset, 1 refused, 1 never answered, 3000 B there, 50 B back"
        );
    }
}
