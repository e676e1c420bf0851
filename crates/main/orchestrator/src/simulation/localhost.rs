//! The machine that the nodes of `network=localhost` share: its ports, and the connections of nodes that have died.
//!
//! The machine outlives its nodes. So a TCP packet to a dead node is not lost: it crosses the link, and the master
//! answers it over the link back, as the kernel would.

use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_core::ip::Segment;
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{Death, MessageEnd, MessageName, packet_body};
use splitbrain_core::wire::ports::LastPacket;
use splitbrain_proxy::MachineAnswer;

use crate::node_spec::ServerProgram;
use crate::queue::MessageDue;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Tells a node before its step how the ports of the others have changed.
    pub(super) fn send_port_changes(&mut self, name: NodeName) {
        if self.ports.has(name) {
            let changes = self.ports.take_unseen(name, self.now);
            self.node(name).supervisor().expect("it is supervised").foreign_ports.extend(changes);
        }
    }

    /// Records how the ports of a node have changed in its step.
    pub(super) fn note_port_changes(&mut self, name: NodeName) {
        if self.ports.has(name) {
            let supervisor = self.node(name).supervisor().expect("it is supervised");
            for change in std::mem::take(&mut supervisor.own_ports) {
                self.ports.record(change, self.now);
            }
        }
    }

    /// Frees the ports of a node that is about to die, and returns the packets that close its connections.
    pub(super) fn close_sockets(&mut self, name: NodeName, death: Death) -> Result<Vec<LastPacket>, RunError> {
        if !self.ports.has(name) {
            return Ok(Vec::new());
        }
        self.ports.leave(name);
        // The supervisor has exited.
        if death == Death::Refused {
            return Ok(Vec::new());
        }
        let packets = self.node(name).stepped().expect("it is supervised").close_sockets();
        packets.map_err(|error| self.node_failure(name, error))
    }

    /// Sends the last packets of a node that has just died.
    pub(super) fn send_last_packets(&mut self, name: NodeName, packets: Vec<LastPacket>) -> Result<(), RunError> {
        if packets.is_empty() {
            return Ok(());
        }
        let incarnation = self.node(name).incarnation;
        let again = self.orphans.adopt((name, incarnation), &packets, self.now);
        self.queue.add_retransmission(again, name, incarnation);
        for packet in packets {
            self.send_for_dead(name, packet)?;
        }
        Ok(())
    }

    /// Retransmits the last packets of a dead node that have not been acknowledged.
    pub(super) fn retransmit_last_packets(&mut self, name: NodeName, incarnation: Incarnation) -> Result<(), RunError> {
        let Some((packets, again)) = self.orphans.retransmit((name, incarnation), self.now) else { return Ok(()) };
        self.queue.add_retransmission(again, name, incarnation);
        for packet in packets {
            self.send_for_dead(name, packet)?;
        }
        Ok(())
    }

    /// Returns whether anyone is there to take a message: the incarnation that it was sent to, or the shared machine.
    pub(super) fn has_recipient(&self, message: &MessageDue) -> bool {
        if self.is_incarnation_alive(message.to, message.incarnation) {
            return true;
        }
        // The machine responds only to TCP.
        let shares_machine = self.program_of(message.to).is_some_and(ServerProgram::is_on_localhost);
        shares_machine && message.ip_packet().and_then(Segment::parse).is_some()
    }

    /// Answers a message that has arrived, if it is for a dead node or one of its connections. Returns whether it is.
    pub(super) fn answer_for_dead(&mut self, message: &MessageDue) -> Result<bool, RunError> {
        let Some(segment) = message.ip_packet().and_then(Segment::parse) else { return Ok(false) };
        let answer = match self.orphans.answer(&segment, self.now) {
            Some(answer) => answer,
            None if self.is_alive(message.to) => return Ok(false),
            None => MachineAnswer::rejecting(&segment),
        };
        self.record_outside(message.name(), &message.payload, MessageEnd::Arrival, None)?;
        if let MachineAnswer::Packet(bytes) = answer {
            let kind = message.payload.kind().to_owned();
            self.send_for_dead(message.to, LastPacket { to: message.from, kind, bytes })?;
        }
        Ok(true)
    }

    /// Sends a packet on behalf of a dead node, as its kernel would.
    fn send_for_dead(&mut self, from: NodeName, LastPacket { to, kind, bytes }: LastPacket) -> Result<(), RunError> {
        let number = self.next_message_number();
        let payload = Payload::text(&kind, &packet_body(&kind, &bytes));
        self.record_outside(MessageName { number, from, to, kind: &kind }, &payload, MessageEnd::Departure, None)?;
        self.send((from, to), number, payload)
    }
}
