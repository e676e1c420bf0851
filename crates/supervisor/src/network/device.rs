//! The network device of a node: packets that have arrived, and those that leave.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

use smoltcp::phy::{ChecksumCapabilities, Device, DeviceCapabilities, Medium, RxToken, TxToken};
use smoltcp::time::Instant;
use smoltcp::wire::{Ipv4Packet, Ipv4Repr};
use splitbrain_container::answer_packet;
use splitbrain_core::addresses::{in_family, is_ipv4_alias};
use splitbrain_core::ip::IpPacket;

/// The largest packet. The fewer packets carry a stream, the fewer steps the nodes take.
const PACKET_BYTES: usize = 16_384;

/// The device. What a node sends to itself comes back at once, and so does the answer to a question for a name.
#[derive(Debug)]
pub struct Wire {
    pub address: Ipv4Addr,
    /// The file with the names and addresses of all nodes.
    pub hosts: PathBuf,
    pub arrived: VecDeque<Vec<u8>>,
    pub sent: Vec<Vec<u8>>,
}

impl Wire {
    /// Returns whether this node has an address.
    pub fn is_own(&self, address: Ipv4Addr) -> bool {
        address.is_loopback() || in_family(address, false) == self.address
    }

    /// Returns the address from which this node reaches another one.
    pub fn source_for(&self, to: Ipv4Addr) -> Ipv4Addr {
        in_family(if to.is_loopback() { Ipv4Addr::LOCALHOST } else { self.address }, is_ipv4_alias(to))
    }

    /// Sends a packet whose payload `write` writes.
    pub fn send(&mut self, header: &Ipv4Repr, write: impl FnOnce(&mut [u8])) {
        Leaving(self).consume(header.buffer_len() + header.payload_len, |packet| {
            header.emit(&mut Ipv4Packet::new_unchecked(&mut *packet), &ChecksumCapabilities::default());
            write(&mut packet[header.buffer_len()..]);
        });
    }
}

impl Device for Wire {
    type RxToken<'a> = Arrived;
    type TxToken<'a> = Leaving<'a>;

    fn receive(&mut self, _: Instant) -> Option<(Arrived, Leaving<'_>)> {
        self.arrived.pop_front().map(|packet| (Arrived(packet), Leaving(self)))
    }

    fn transmit(&mut self, _: Instant) -> Option<Leaving<'_>> {
        Some(Leaving(self))
    }

    fn capabilities(&self) -> DeviceCapabilities {
        let mut capabilities = DeviceCapabilities::default();
        capabilities.medium = Medium::Ip;
        capabilities.max_transmission_unit = PACKET_BYTES;
        capabilities.checksum = ChecksumCapabilities::default();
        capabilities
    }
}

/// A packet for the stack.
pub struct Arrived(Vec<u8>);

impl RxToken for Arrived {
    fn consume<R, F: FnOnce(&[u8]) -> R>(self, read: F) -> R {
        read(&self.0)
    }
}

/// Room for a packet of the stack.
pub struct Leaving<'a>(&'a mut Wire);

impl TxToken for Leaving<'_> {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        let mut packet = vec![0; length];
        let result = write(&mut packet);
        let destination = IpPacket::parse(&packet).map(|packet| packet.destination);
        if matches!(destination, Some(IpAddr::V4(address)) if self.0.is_own(address)) {
            self.0.arrived.push_back(packet);
        } else if let Some(answer) = answer_packet(&packet, &self.0.hosts) {
            self.0.arrived.push_back(answer);
        } else {
            self.0.sent.push(packet);
        }
        result
    }
}
