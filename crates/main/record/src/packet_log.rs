//! Prints the messages of nodes as they are sent and received, each in one line with its time.

use serde::Deserialize;
use serde_json::value::RawValue;
use splitbrain_core::base::{SystemError, Time};
use splitbrain_core::trace::{Event, EventHeader, Interest, MessageEnd, NodeEvent, Observer, Sink};
use splitbrain_core::wire::disk::DISK;
use splitbrain_core::wire::envelope::{CLOCK, MASTER};

/// Prints messages that are sent, or received, or both.
pub struct PacketLog {
    /// The stream to which messages are printed.
    pub out: Sink,
    /// Whether messages are printed when they are sent.
    pub shows_sent: bool,
    /// Whether messages are printed when they are received.
    pub shows_received: bool,
}

/// A line that a node reads or writes.
#[derive(Deserialize)]
struct Packet<'a> {
    src: &'a str,
    dest: &'a str,
    #[serde(borrow)]
    body: &'a RawValue,
}

impl PacketLog {
    /// Prints the messages among the lines that a node reads (`Arrival`) or writes (`Departure`).
    fn print(&self, at: Time, end: MessageEnd, lines: &[u8]) -> Result<(), SystemError> {
        let (is_wanted, verb) = match end {
            MessageEnd::Departure => (self.shows_sent, "send"),
            MessageEnd::Arrival => (self.shows_received, "recv"),
        };
        if !is_wanted {
            return Ok(());
        }
        for line in lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let Ok(Packet { src, dest, body }) = serde_json::from_slice(line) else { continue };
            // Lines between a node and its clock, its disk or the master control the node, and are not messages.
            let pseudo_nodes = [CLOCK, MASTER, DISK];
            if !pseudo_nodes.contains(&src) && !pseudo_nodes.contains(&dest) {
                self.out.line(format_args!(r#"{at} {verb} {{"src":"{src}","dest":"{dest}","body":{body}}}"#))?;
            }
        }
        Ok(())
    }
}

impl Observer for PacketLog {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Node(_, NodeEvent::Step { line, outputs, .. }) => {
                self.print(header.at, MessageEnd::Arrival, line)?;
                self.print(header.at, MessageEnd::Departure, outputs)
            }
            Event::Outside { message, end, body, .. } => {
                let body = String::from_utf8_lossy(body);
                let line = format!(r#"{{"src":"{}","dest":"{}","body":{body}}}"#, message.from, message.to);
                self.print(header.at, *end, line.as_bytes())
            }
            _ => Ok(()),
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines]
    }
}
