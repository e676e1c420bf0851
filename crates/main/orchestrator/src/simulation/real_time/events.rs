//! The events of a real-time run: the outputs of programs, between the events of the queue.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::machine::{Packet, Payload};
use splitbrain_core::trace::{MessageEnd, MessageName};
use splitbrain_protocols::node::NodeOutput;
use splitbrain_proxy::LinkEnds;

use crate::hosts::ProgramOutput;
use crate::protocol_error::Quoted;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Waits for an output of a program that runs in real time, and executes it. Meanwhile it probes whether started
    /// programs are ready. Returns false if there was no output until the next event of the queue is due, or until
    /// `until`. In virtual time there is none.
    pub(crate) fn run_programs(&mut self, until: Time) -> Result<bool, RunError> {
        let until = self.queue.next_time().map_or(until, |due| due.min(until));
        // Events that are due already come first. Otherwise programs that write lines without end would keep a
        // command from ending.
        while until > self.now {
            let Some(run) = &mut self.wall_clock else { return Ok(false) };
            if run.probe_readiness(&mut self.nodes) {
                self.advance_time(self.present().min(until))?;
                return Ok(true);
            }
            if let Some((name, output)) = run.read_programs(&mut self.nodes) {
                let output = output.map_err(|error| self.node_failure(name, error))?;
                self.count_step()?;
                self.advance_time(self.present().min(until))?;
                self.apply_program_output(name, output)?;
                self.assert_invariants();
                return Ok(true);
            }
            if let Some(reason) = self.interruption.early_end() {
                return Err(reason);
            }
            if self.interruption.cancellation().notice() {
                return Err(RunError::Cancelled);
            }
            if run.wait(&mut self.nodes, until) {
                return Ok(false);
            }
        }
        Ok(false)
    }

    fn apply_program_output(&mut self, name: NodeName, output: ProgramOutput) -> Result<(), RunError> {
        match output {
            ProgramOutput::InitOk => Ok(()),
            ProgramOutput::Ended(end) => self.note_program_end(name, &end),
            ProgramOutput::Message(NodeOutput::Send { to, payload: packet @ Payload::Packet(_) }) => {
                // A packet for an address without a node is dropped, as on any network.
                if self.nodes.contains_key(to) {
                    self.send_packet((name, to), packet)?;
                }
                Ok(())
            }
            ProgramOutput::Message(message) => self.send_program_message(name, message),
        }
    }

    /// Sends a message of a program in real time. It belongs to no step, so it needs its own event in the trace.
    fn send_program_message(&mut self, name: NodeName, output: NodeOutput) -> Result<(), RunError> {
        let number = self.next_message_number();
        if let NodeOutput::Send { to, payload } | NodeOutput::SendEarly { to, payload } = &output {
            let message = MessageName { number, from: name, to: *to, kind: payload.kind() };
            self.record_outside(message, payload, MessageEnd::Departure, None)?;
        }
        let line = &|| Quoted::new(b"(a message from a program that runs in real time)");
        self.apply_effect(name, number, output, line)
    }

    /// Sends a packet. One with segmentation offload is split first if a fault of the link picks single packets.
    fn send_packet(&mut self, link: LinkEnds, payload: Payload) -> Result<(), RunError> {
        match &payload {
            Payload::Packet(packet) if self.proxy.picks_messages(link) => {
                let (sender, _) = link;
                let parts = match self.node(sender).device() {
                    Some(device) => device.segment(packet),
                    None => vec![Packet::clone(packet)],
                };
                for part in parts {
                    self.send(link, 0, Payload::packet(part))?;
                }
                Ok(())
            }
            _ => self.send(link, 0, payload),
        }
    }
}
