//! The faults that look into TCP packets: resets of connections, and segmentation on links with a rate.
//!
//! An injected RST counts as a message from the peer. No fault of the link applies to it, but it waits for a paused node.

use std::collections::BTreeSet;
use std::rc::Rc;

use splitbrain_core::ip::split_into_segments;
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{MessageEvent, packet_body};
use splitbrain_proxy::{HoldBypass, InjectedReset, LinkEnds};

use crate::queue::{MessageDue, MessageOrigin};
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns the pairs of nodes with a TCP connection that is open or in its handshake.
    #[must_use]
    pub fn connected_nodes(&self) -> BTreeSet<LinkEnds> {
        self.open_connections.connected_nodes()
    }

    /// Resets the TCP connections on these links, which must include both directions. Returns whether a live node had
    /// any.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn reset_connections(&mut self, links: &[LinkEnds]) -> Result<bool, RunError> {
        let mut resets = self.open_connections.reset(&links.iter().copied().collect());
        resets.retain(|reset| self.is_alive(reset.link.1));
        let has_any = !resets.is_empty();
        for reset in resets {
            self.inject_reset(reset)?;
        }
        Ok(has_any)
    }

    /// Queues a RST, which arrives without delay.
    pub(super) fn inject_reset(&mut self, InjectedReset { link, port, packet }: InjectedReset) -> Result<(), RunError> {
        let kind = format!("tcp:{port}");
        let (number, payload) = match self.node(link.1).device() {
            // Packets in real time are not in the trace, and need no number.
            Some(device) => (0, Payload::packet(device.frame(&kind, &packet))),
            None => (self.next_message_number(), Payload::text(&kind, &packet_body(&kind, &packet))),
        };
        let message = self.new_message(link, number, payload);
        let message = MessageDue { origin: MessageOrigin::Network, hold_bypass: HoldBypass::Reported, ..message };
        self.note_sent(&message)?;
        self.record_message(&message, MessageEvent::Injected)?;
        self.queue.add_message(self.now, message);
        Ok(())
    }

    /// Returns the segments of a supervised node's TCP packet, if it exceeds the MTU and its link has a rate. The first
    /// segment keeps the number of the message. In real time, the sender's device splits packets.
    pub(super) fn segments_of(&mut self, message: &MessageDue) -> Result<Option<Vec<MessageDue>>, RunError> {
        let Some(packet) = &message.decoded_packet else { return Ok(None) };
        if !self.proxy.has_rate(message.link()) {
            return Ok(None);
        }
        let Some(segments) = split_into_segments(packet) else { return Ok(None) };
        let second = self.numbers.message + 1;
        let count = segments.len() as u64;
        self.numbers.message += count - 1;
        self.record_message(message, MessageEvent::Split { second, count })?;
        let kind = message.payload.kind();
        let segment = |(number, packet): (u64, Vec<u8>)| {
            let payload = Payload::text(kind, &packet_body(kind, &packet));
            MessageDue { number, payload, decoded_packet: Some(Rc::new(packet)), ..message.clone() }
        };
        let numbers = std::iter::once(message.number).chain(second..);
        Ok(Some(numbers.zip(segments).map(segment).collect()))
    }
}
