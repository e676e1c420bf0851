//! Packets as the stack handles them. Those on the loopback interface never become bytes.

use std::net::SocketAddr;

use splitbrain_core::base::NodeName;
use splitbrain_core::ip::{Marks, Segment};

/// The window scale that every SYN announces. It allows windows of 1 MiB.
pub const WINDOW_SHIFT: u8 = 4;

/// An IP packet. Both addresses have the same family, and neither is IPv4-mapped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetPacket {
    pub source: SocketAddr,
    pub destination: SocketAddr,
    pub marks: Marks,
    pub payload: PacketBody,
    /// On a shared machine, the other node that it goes to or comes from.
    pub hop: Option<Hop>,
}

/// The way to another node of a shared machine, which the addresses of a packet do not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hop {
    /// That node.
    pub node: NodeName,
    /// The port by which fault commands select the packet.
    pub service_port: u16,
}

/// A packet that leaves the node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutgoingPacket {
    /// The IP packet.
    pub bytes: Vec<u8>,
    /// `None` if it also leaves the machine.
    pub hop: Option<Hop>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PacketBody {
    Tcp(TcpSegment),
    Udp(Vec<u8>),
    /// The ICMP reply to a datagram for a closed port, with the start of its data. It has the ports
    /// that a UDP reply would have.
    PortUnreachable(Vec<u8>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TcpSegment {
    pub flags: u8,
    pub sequence: u32,
    pub acknowledgement: u32,
    pub window: u16,
    pub urgent_pointer: u16,
    /// The maximum segment size. Only a SYN has one.
    pub mss: u16,
    /// The sender's clock in microseconds, and the value that it echoes (RFC 7323).
    pub stamp: u32,
    pub echo: u32,
    /// Ranges of sequence numbers that have arrived out of order (RFC 2018).
    pub sack: Vec<[u32; 2]>,
    pub data: Vec<u8>,
}

impl NetPacket {
    /// Returns a packet in the opposite direction.
    pub fn reply(&self, payload: PacketBody) -> Self {
        Self { source: self.destination, destination: self.source, marks: Marks::default(), payload, hop: self.hop }
    }
}

impl TcpSegment {
    pub fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// Returns whether the segment asks for a new connection.
    pub fn is_opening(&self) -> bool {
        self.flags & (Segment::SYN | Segment::ACK | Segment::RST) == Segment::SYN
    }

    /// Returns how many sequence numbers the segment occupies.
    pub fn length(&self) -> u32 {
        self.data.len() as u32 + u32::from(self.has(Segment::SYN)) + u32::from(self.has(Segment::FIN))
    }

    /// Returns the RST that rejects this segment (RFC 9293, section 3.10.7.1). Nothing rejects an RST.
    pub fn rejection(&self) -> Option<Self> {
        let acknowledgement = self.sequence.wrapping_add(self.length());
        match self.flags {
            _ if self.has(Segment::RST) => None,
            _ if self.has(Segment::ACK) => {
                Some(Self { flags: Segment::RST, sequence: self.acknowledgement, ..Self::default() })
            }
            _ => Some(Self { flags: Segment::RST | Segment::ACK, acknowledgement, ..Self::default() }),
        }
    }
}
