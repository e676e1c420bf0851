//! Writes the packets of programs that talk TCP or UDP to a file for Wireshark.
//!
//! The format is pcapng. One block describes the file, one its only network interface, and one each packet, with a
//! comment if the packet was lost.

use splitbrain_core::base::{SystemError, Time};
use splitbrain_core::trace::{Event, EventHeader, Interest, Measure, Observer, PacketFate, Sink};

/// The name by which the file calls the program that wrote it.
pub const WRITTEN_BY: &str = "splitbrain";

// The types of blocks.
const FILE: u32 = 0x0A0D_0D0A;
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
        let (byte_order, version, any_length) = (0x1A2B_3C4D_u32, [1_u16, 0], u64::MAX);
        let mut file = [&byte_order.to_le_bytes()[..], version.map(u16::to_le_bytes).as_flattened()].concat();
        file.extend(any_length.to_le_bytes());
        add_option(&mut file, PROGRAM, WRITTEN_BY);
        sink.bytes(&block(FILE, &file))?;
        let any_size = 0_u32;
        let interface = [&RAW_IP.to_le_bytes()[..], &[0, 0], &any_size.to_le_bytes()].concat();
        sink.bytes(&block(INTERFACE, &interface))?;
        Ok(Self { sink, result: Ok(()) })
    }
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
        let Measure::Packet { bytes, fate: fate @ (PacketFate::Arrived | PacketFate::Lost(_)) } = *measure else {
            return;
        };
        let length = u32::try_from(bytes.len()).expect("a packet is short");
        // The time is in two halves, and in microseconds, the unit that pcapng assumes.
        let (interface, high, low) = (0_u32, (at.0 >> 32) as u32, at.0 as u32);
        let mut body = [interface, high, low, length, length].map(u32::to_le_bytes).as_flattened().to_vec();
        body.extend(bytes);
        pad(&mut body);
        if let PacketFate::Lost(reason) = fate {
            add_option(&mut body, COMMENT, &format!("lost ({reason})"));
        }
        // Keeps the first error until the next event reports it.
        self.result = std::mem::replace(&mut self.result, Ok(())).and_then(|()| self.sink.bytes(&block(PACKET, &body)));
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}
