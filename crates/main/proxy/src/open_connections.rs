//! Tracks the sequence numbers of open TCP connections, and builds the packets that reset them.
//!
//! An endpoint accepts a RST only with exactly the sequence number that it expects next (RFC 5961, section 3.2). That is
//! the end of what has arrived if its ACK is delayed, and the number in its last ACK if data is missing. So it gets a RST
//! for each. If both are wrong, it sends another packet, and the reply to that has the right number.
//!
//! Deliberately missing: statistics, which `Connections` in splitbrain-core keeps for the whole run.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use splitbrain_core::base::NodeName;
use splitbrain_core::ip::{Segment, reset_packet};

use crate::link::LinkEnds;

/// The most connections that are tracked. Closed ones are removed at once, but some never end visibly.
const MAX_CONNECTIONS: usize = 1 << 17;

/// The TCP connections that are open or in their handshake, and those that `reset` has ended.
#[derive(Debug, Default)]
pub struct OpenConnections {
    /// The connections by their endpoints, in ascending order.
    connections: BTreeMap<[SocketAddr; 2], Connection>,
    /// The number of packets sent so far.
    packets: u64,
    /// Whether any connection was ever reset. Most runs have none, and need not look for stray packets.
    has_resets: bool,
}

/// A RST that the network sends in the name of a node.
#[derive(Debug, PartialEq, Eq)]
pub struct InjectedReset {
    /// The apparent sender, and the recipient.
    pub link: LinkEnds,
    /// The port of the service, for the message type.
    pub port: u16,
    /// The IP packet.
    pub packet: Vec<u8>,
}

#[derive(Debug)]
struct Connection {
    /// The endpoints, in the order of the key.
    endpoints: [Endpoint; 2],
    /// The port in the message type of its packets.
    service_port: u16,
    is_reset: bool,
    /// The value of [`OpenConnections::packets`] at its last packet.
    last_used: u64,
}

/// The sequence numbers of one endpoint, as far as packets have shown them.
#[derive(Debug)]
struct Endpoint {
    node: NodeName,
    /// The number after the last one that it has sent.
    sent: Option<u32>,
    /// The number after the last one that has arrived at it.
    arrived: Option<u32>,
    /// The greatest acknowledgment number that it has sent.
    acknowledged: Option<u32>,
    /// The number after its FIN.
    fin: Option<u32>,
}

impl OpenConnections {
    /// Notes a packet that a node sends, whether it will arrive or not.
    pub fn note_sent(&mut self, link: LinkEnds, segment: &Segment<'_>) {
        let (key, sender) = key_of(segment);
        self.packets += 1;
        if segment.is_initial_syn() && !self.connections.get(&key).is_some_and(|old| old.has_syn(sender, segment)) {
            self.make_room();
            self.connections.insert(key, Connection::opened_by(segment, link, sender));
        }
        // A RST may be lost, so it ends the connection only when it arrives.
        if segment.has(Segment::RST) {
            return;
        }
        let Some(connection) = self.connections.get_mut(&key) else { return };
        connection.last_used = self.packets;
        let endpoint = &mut connection.endpoints[sender];
        advance(&mut endpoint.sent, segment.next_number());
        if let Some(acknowledged) = segment.acknowledged() {
            advance(&mut endpoint.acknowledged, acknowledged);
        }
        if segment.has(Segment::FIN) {
            endpoint.fin = Some(segment.next_number());
        }
        // A reset connection stays, so that its stray packets are recognized.
        if connection.is_closed() && !connection.is_reset {
            self.connections.remove(&key);
        }
    }

    /// Notes a packet of a node that arrives.
    pub fn note_arrived(&mut self, segment: &Segment<'_>) {
        let (key, sender) = key_of(segment);
        if segment.has(Segment::RST) {
            self.connections.remove(&key);
        } else if let Some(connection) = self.connections.get_mut(&key) {
            advance(&mut connection.endpoints[1 - sender].arrived, segment.next_number());
        }
    }

    /// Returns the pairs of nodes that have an open connection, each in ascending order.
    #[must_use]
    pub fn connected_nodes(&self) -> BTreeSet<LinkEnds> {
        self.connections.values().filter(|connection| !connection.is_reset).map(Connection::nodes).collect()
    }

    /// Marks the open connections on these links as reset, and returns the packets that tell their endpoints.
    pub fn reset(&mut self, links: &BTreeSet<LinkEnds>) -> Vec<InjectedReset> {
        let mut resets = Vec::new();
        for (key, connection) in &mut self.connections {
            if connection.is_reset || !links.contains(&connection.nodes()) {
                continue;
            }
            self.has_resets = true;
            resets.extend(connection.reset(key));
        }
        resets
    }

    /// Does what [`reset`](Self::reset) does, for the connection of one segment.
    pub fn reset_one(&mut self, segment: &Segment<'_>) -> Vec<InjectedReset> {
        let (key, _) = key_of(segment);
        self.has_resets = true;
        self.connections.get_mut(&key).map(|connection| connection.reset(&key)).unwrap_or_default()
    }

    /// Returns whether a packet belongs to a connection that was reset. Such a packet must not arrive.
    #[must_use]
    #[inline]
    pub fn is_stray(&self, packet: &[u8]) -> bool {
        if !self.has_resets {
            return false;
        }
        let Some(segment) = Segment::parse(packet) else { return false };
        let (key, _) = key_of(&segment);
        self.connections.get(&key).is_some_and(|connection| connection.is_reset)
    }

    /// Returns the reply to a stray packet, whose sender has not accepted a RST yet. A RST gets no reply.
    #[must_use]
    pub fn reply_to_stray(&self, packet: &[u8]) -> Option<InjectedReset> {
        let segment = Segment::parse(packet)?;
        if segment.has(Segment::RST) {
            return None;
        }
        let (key, sender) = key_of(&segment);
        let connection = self.connections.get(&key)?;
        let expected = segment.acknowledged()?;
        Some(connection.rst(&key, sender, expected))
    }

    /// Forgets half of the connections if the table is full: first those that are not established, then the idlest.
    fn make_room(&mut self) {
        if self.connections.len() < MAX_CONNECTIONS {
            return;
        }
        let priority = |connection: &Connection| (connection.is_established(), connection.last_used);
        let mut priorities: Vec<_> = self.connections.values().map(priority).collect();
        let (_, &mut median, _) = priorities.select_nth_unstable(MAX_CONNECTIONS / 2);
        self.connections.retain(|_, connection| priority(connection) >= median);
    }
}

impl Connection {
    /// Returns the connection that a SYN opens. `sender` is the index of the SYN's sender in the key.
    fn opened_by(syn: &Segment<'_>, (from, to): LinkEnds, sender: usize) -> Self {
        let nodes = if sender == 0 { [from, to] } else { [to, from] };
        let endpoints = nodes.map(|node| Endpoint { node, sent: None, arrived: None, acknowledged: None, fin: None });
        let (source, destination) = syn.ends();
        // The nodes of a shared machine name the listener's port, and all others the lower one.
        let is_shared = destination.ip().is_loopback() || source.ip().is_loopback() || source.ip() == destination.ip();
        let service_port = if is_shared { destination.port() } else { source.port().min(destination.port()) };
        Self { endpoints, service_port, is_reset: false, last_used: 0 }
    }

    fn reset(&mut self, key: &[SocketAddr; 2]) -> Vec<InjectedReset> {
        self.is_reset = true;
        let mut resets = Vec::new();
        for (recipient, endpoint) in self.endpoints.iter().enumerate() {
            for number in endpoint.expected() {
                resets.push(self.rst(key, recipient, number));
            }
        }
        resets
    }

    /// Returns its two nodes, in ascending order.
    fn nodes(&self) -> LinkEnds {
        let [one, other] = &self.endpoints;
        (one.node.min(other.node), one.node.max(other.node))
    }

    /// Returns whether a SYN belongs to this connection: it is a retransmission, or part of a simultaneous open.
    fn has_syn(&self, sender: usize, syn: &Segment<'_>) -> bool {
        let Endpoint { sent, acknowledged, .. } = self.endpoints[sender];
        !self.is_reset && acknowledged.is_none() && sent.is_none_or(|sent| sent == syn.next_number())
    }

    fn is_established(&self) -> bool {
        !self.is_reset && self.endpoints.iter().all(|endpoint| endpoint.acknowledged.is_some())
    }

    /// Returns whether both FINs are acknowledged.
    fn is_closed(&self) -> bool {
        let [one, other] = &self.endpoints;
        one.is_fin_acknowledged_by(other) && other.is_fin_acknowledged_by(one)
    }

    /// Builds a RST with the sequence number `number` for the endpoint at the index `recipient`.
    fn rst(&self, key: &[SocketAddr; 2], recipient: usize, number: u32) -> InjectedReset {
        let sender = 1 - recipient;
        let from = &self.endpoints[sender];
        let to = &self.endpoints[recipient];
        // An endpoint that waits for the reply to its SYN checks only the acknowledgment number.
        let packet = reset_packet(key[sender], key[recipient], number, to.sent.unwrap_or(0));
        InjectedReset { link: (from.node, to.node), port: self.service_port, packet }
    }
}

impl Endpoint {
    fn is_fin_acknowledged_by(&self, peer: &Self) -> bool {
        self.fin.is_some() && self.fin == peer.acknowledged
    }

    /// Returns the sequence numbers that it may expect next. There are none if it does not know of the connection.
    fn expected(&self) -> Vec<u32> {
        let mut numbers: Vec<_> = self.acknowledged.into_iter().chain(self.arrived).collect();
        numbers.dedup();
        // An endpoint that has sent only its SYN accepts any sequence number.
        if numbers.is_empty() && self.sent.is_some() { vec![0] } else { numbers }
    }
}

/// Returns the key of a segment's connection, and the index of its sender in the key.
fn key_of(segment: &Segment<'_>) -> ([SocketAddr; 2], usize) {
    let (from, to) = segment.ends();
    if from <= to { ([from, to], 0) } else { ([to, from], 1) }
}

/// Raises a sequence number to `new`, unless that is older. Sequence numbers wrap around.
fn advance(number: &mut Option<u32>, new: u32) {
    if number.is_none_or(|old| new.wrapping_sub(old) <= u32::MAX / 2) {
        *number = Some(new);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACK: u8 = Segment::ACK;
    const SYN: u8 = Segment::SYN;

    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    enum Side {
        Client,
        Server,
    }
    use Side::{Client, Server};

    /// A table, and the client's address for the next packets.
    struct Bench(OpenConnections, SocketAddr);

    impl Bench {
        fn new() -> Self {
            Self(OpenConnections::default(), "10.64.0.1:5000".parse().unwrap())
        }

        fn established() -> Self {
            let mut bench = Self::new();
            bench.deliver(Client, SYN, (u32::MAX - 1, 0), 0);
            bench.deliver(Server, SYN | ACK, (6, u32::MAX), 0);
            bench.deliver(Client, ACK, (u32::MAX, 7), 0);
            bench
        }

        fn send(&mut self, side: Side, flags: u8, (number, acknowledged): (u32, u32), length: usize) -> Vec<u8> {
            let (client, server) = ((NodeName::client(1), self.1), (NodeName::server(1), ([10, 0, 0, 1], 80).into()));
            let (from, to) = if side == Client { (client, server) } else { (server, client) };
            let mut packet = [reset_packet(from.1, to.1, number, acknowledged), vec![0; length]].concat();
            packet[33] = flags;
            self.0.note_sent((from.0, to.0), &Segment::parse(&packet).unwrap());
            packet
        }

        fn deliver(&mut self, side: Side, flags: u8, numbers: (u32, u32), length: usize) {
            let packet = self.send(side, flags, numbers, length);
            self.0.note_arrived(&Segment::parse(&packet).unwrap());
        }

        fn reset(&mut self) -> Vec<(Side, u32, u32)> {
            let links = self.0.connected_nodes();
            self.0.reset(&links).iter().map(numbers).collect()
        }
    }

    /// Returns the recipient of a RST, its sequence number and its acknowledgment number.
    fn numbers(reset: &InjectedReset) -> (Side, u32, u32) {
        let segment = Segment::parse(&reset.packet).unwrap();
        (if reset.link.1.is_server() { Server } else { Client }, segment.number, segment.acknowledged().unwrap())
    }

    #[test]
    fn reset_sends_each_expected_sequence_number_once() {
        let mut bench = Bench::established();
        bench.deliver(Client, ACK, (u32::MAX, 7), 11);
        bench.send(Server, ACK, (7, u32::MAX), 100);
        assert_eq!(bench.reset(), [(Server, u32::MAX, 107), (Server, 10, 107), (Client, 7, 10)]);
        assert_eq!(bench.reset(), []);
    }

    #[test]
    fn reset_refuses_syn_in_flight() {
        let mut bench = Bench::new();
        let syn = bench.send(Client, SYN, (99, 0), 0);
        assert_eq!(bench.reset(), [(Client, 0, 100)]);
        assert!(bench.0.is_stray(&syn));
    }

    #[test]
    fn stray_packets_get_a_reset_until_the_ports_are_used_again() {
        let mut bench = Bench::established();
        bench.reset();
        let (ack, rst) = (bench.send(Server, ACK, (7, 42), 0), bench.send(Server, Segment::RST | ACK, (7, 42), 0));
        assert!(bench.0.is_stray(&ack) && bench.0.is_stray(&rst));
        assert_eq!(bench.0.reply_to_stray(&ack).as_ref().map(numbers), Some((Server, 42, 7)));
        assert_eq!(bench.0.reply_to_stray(&rst), None);
        let syn = bench.send(Client, SYN, (u32::MAX - 1, 0), 0);
        assert!(!bench.0.is_stray(&syn));
    }

    #[test]
    fn closed_connection_is_forgotten() {
        let mut bench = Bench::established();
        bench.deliver(Client, Segment::FIN | ACK, (u32::MAX, 7), 0);
        bench.deliver(Server, Segment::FIN | ACK, (7, 0), 0);
        assert_eq!(bench.0.connections.len(), 1);
        bench.deliver(Client, ACK, (0, 8), 0);
        assert!(bench.0.connections.is_empty());

        let mut bench = Bench::established();
        bench.deliver(Server, Segment::RST, (7, 0), 0);
        assert!(bench.0.connections.is_empty());
    }

    #[test]
    fn unanswered_syns_neither_fill_the_table_nor_displace_an_idle_connection() {
        let mut bench = Bench::established();
        for number in 0..=MAX_CONNECTIONS as u32 {
            bench.1 = (std::net::Ipv4Addr::from_bits(number), 5000).into();
            bench.send(Client, SYN, (1, 0), 0);
        }
        assert!(bench.0.connections.len() < MAX_CONNECTIONS);
        assert!(bench.0.connections.values().any(Connection::is_established));
    }
}
