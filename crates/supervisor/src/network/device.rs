//! The node's network device for `smoltcp`: a receive queue and a transmit queue of IP packets.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

use smoltcp::phy::{ChecksumCapabilities, Device, DeviceCapabilities, Medium, RxToken, TxToken};
use smoltcp::time::Instant;
use smoltcp::wire::{Ipv4Packet, Ipv4Repr};
use splitbrain_container::answer_packet;
use splitbrain_core::addresses::{in_family, is_ipv4_alias};
use splitbrain_core::ip::IpPacket;

/// The MTU is large, because each packet costs its recipient a step.
pub const MTU: usize = 16_384;

/// The device. Packets to the node itself loop back at once, and DNS queries are answered at once.
#[derive(Debug)]
pub struct VirtualNic {
    pub address: Ipv4Addr,
    /// The hosts file, from which DNS queries are answered.
    pub hosts: PathBuf,
    pub rx_queue: VecDeque<Vec<u8>>,
    pub tx_queue: Vec<Vec<u8>>,
}

impl VirtualNic {
    /// Returns whether an address belongs to this node.
    pub fn is_local(&self, address: Ipv4Addr) -> bool {
        address.is_loopback() || in_family(address, false) == self.address
    }

    /// Returns the source address for packets to `to`.
    pub fn source_for(&self, to: Ipv4Addr) -> Ipv4Addr {
        in_family(if to.is_loopback() { Ipv4Addr::LOCALHOST } else { self.address }, is_ipv4_alias(to))
    }

    /// Sends a packet whose payload `write` writes.
    pub fn send(&mut self, header: &Ipv4Repr, write: impl FnOnce(&mut [u8])) {
        Tx(self).consume(header.buffer_len() + header.payload_len, |packet| {
            header.emit(&mut Ipv4Packet::new_unchecked(&mut *packet), &ChecksumCapabilities::default());
            write(&mut packet[header.buffer_len()..]);
        });
    }
}

impl Device for VirtualNic {
    type RxToken<'a> = Rx;
    type TxToken<'a> = Tx<'a>;

    fn receive(&mut self, _: Instant) -> Option<(Rx, Tx<'_>)> {
        self.rx_queue.pop_front().map(|packet| (Rx(packet), Tx(self)))
    }

    fn transmit(&mut self, _: Instant) -> Option<Tx<'_>> {
        Some(Tx(self))
    }

    fn capabilities(&self) -> DeviceCapabilities {
        let mut capabilities = DeviceCapabilities::default();
        capabilities.medium = Medium::Ip;
        capabilities.max_transmission_unit = MTU;
        capabilities.checksum = ChecksumCapabilities::default();
        capabilities
    }
}

/// A received packet.
pub struct Rx(Vec<u8>);

impl RxToken for Rx {
    fn consume<R, F: FnOnce(&[u8]) -> R>(self, read: F) -> R {
        read(&self.0)
    }
}

/// The right to transmit one packet.
pub struct Tx<'a>(&'a mut VirtualNic);

impl TxToken for Tx<'_> {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        let mut packet = vec![0; length];
        let result = write(&mut packet);
        let destination = IpPacket::parse(&packet).map(|packet| packet.destination);
        if matches!(destination, Some(IpAddr::V4(address)) if self.0.is_local(address)) {
            self.0.rx_queue.push_back(packet);
        } else if let Some(answer) = answer_packet(&packet, &self.0.hosts) {
            self.0.rx_queue.push_back(answer);
        } else {
            self.0.tx_queue.push(packet);
        }
        result
    }
}
