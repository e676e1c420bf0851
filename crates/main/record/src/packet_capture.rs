//! Writes the packets of programs that talk TCP or UDP to a file for Wireshark.
//!
//! The format is pcapng. One block describes the file, one its only network interface, and one each packet, with a
//! comment if the packet was lost.

use splitbrain_core::base::{SystemError, Time};
use splitbrain_core::trace::{Event, EventHeader, Interest, Measure, Observer, PacketFate, Sink};

/// The name by which the file calls the program that wrote it.
pub const WRITTEN_BY: &str = "splitbrain";

// The types of blocks.
const SECTION_HEADER: u32 = 0x0A0D_0D0A;
const INTERFACE: u32 = 1;
const PACKET: u32 = 6;
/// The link type of packets that begin with the IP header.
const RAW_IP: u16 = 101;
// The codes of options.
const COMMENT: u16 = 1;
const PROGRAM: u16 = 4;

/// Writes each packet that arrives or is lost.
pub struct PacketCapture {
    sink: Sink,
    /// The result of writing packets: `measure` cannot return an error, so the next `observe` does.
    result: Result<(), SystemError>,
}

impl PacketCapture {
    /// Starts a file that is written to `sink`, which should be buffered.
    ///
    /// # Errors
    /// The stream is closed, or full.
    pub fn new(sink: Sink) -> Result<Self, SystemError> {
        sink.bytes(&section_header_block())?;
        sink.bytes(&interface_block())?;
        Ok(Self { sink, result: Ok(()) })
    }
}

fn section_header_block() -> Vec<u8> {
    const BYTE_ORDER_MAGIC: u32 = 0x1A2B_3C4D;
    const MAJOR_VERSION: u16 = 1;
    const MINOR_VERSION: u16 = 0;
    const UNKNOWN_SECTION_LENGTH: u64 = u64::MAX;
    let mut body = Vec::new();
    body.extend(BYTE_ORDER_MAGIC.to_le_bytes());
    body.extend(MAJOR_VERSION.to_le_bytes());
    body.extend(MINOR_VERSION.to_le_bytes());
    body.extend(UNKNOWN_SECTION_LENGTH.to_le_bytes());
    add_option(&mut body, PROGRAM, WRITTEN_BY);
    block(SECTION_HEADER, &body)
}

fn interface_block() -> Vec<u8> {
    const RESERVED: u16 = 0;
    const UNLIMITED_SNAP_LENGTH: u32 = 0;
    let mut body = Vec::new();
    body.extend(RAW_IP.to_le_bytes());
    body.extend(RESERVED.to_le_bytes());
    body.extend(UNLIMITED_SNAP_LENGTH.to_le_bytes());
    block(INTERFACE, &body)
}

fn packet_block(at: Time, packet: &[u8], fate: PacketFate) -> Vec<u8> {
    const INTERFACE_ID: u32 = 0;
    // The time is in microseconds, the unit that pcapng assumes.
    let time_high = (at.0 >> 32) as u32;
    let time_low = at.0 as u32;
    // Packets are never truncated, so the captured and the original length are equal.
    let length = u32::try_from(packet.len()).expect("a packet is short");
    let header = [INTERFACE_ID, time_high, time_low, length, length].map(u32::to_le_bytes);
    let mut body = header.as_flattened().to_vec();
    body.extend(packet);
    pad(&mut body);
    if let PacketFate::Lost(reason) = fate {
        add_option(&mut body, COMMENT, &format!("lost ({reason})"));
    }
    block(PACKET, &body)
}

/// Returns a block: its type, its length, the body, and the length once more.
fn block(kind: u32, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len() + 12).expect("a packet is short").to_le_bytes();
    [&kind.to_le_bytes()[..], &length, body, &length].concat()
}

/// Adds an option and the mark that ends all options, so a block has at most one.
fn add_option(body: &mut Vec<u8>, code: u16, text: &str) {
    body.extend(code.to_le_bytes());
    body.extend(u16::try_from(text.len()).expect("a short text").to_le_bytes());
    body.extend(text.as_bytes());
    pad(body);
    body.extend([0; 4]);
}

/// Pads to a multiple of four bytes, where every part of a block must begin.
fn pad(body: &mut Vec<u8>) {
    body.resize(body.len().next_multiple_of(4), 0);
}

impl Observer for PacketCapture {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        std::mem::replace(&mut self.result, Ok(()))?;
        if let Event::End { .. } | Event::Stopped { .. } = event { self.sink.flush() } else { Ok(()) }
    }

    fn measure(&mut self, at: Time, measure: &Measure<'_>) {
        let Measure::Packet { bytes, fate } = *measure else { return };
        // A packet is written once, when its fate is known.
        if matches!(fate, PacketFate::Sent(_)) {
            return;
        }
        // The first error is kept until the next event reports it.
        if self.result.is_ok() {
            self.result = self.sink.bytes(&packet_block(at, bytes, fate));
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}
