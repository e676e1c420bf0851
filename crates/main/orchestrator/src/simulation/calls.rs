//! Waits for calls between programs, and loses or holds their packets. The command `intercept` sets these traps.
//!
//! Deliberately missing: what a fault does to processes, and when it ends. That is up to whoever has set the trap.

use splitbrain_core::base::NodeName;
use splitbrain_core::ip::{IpPacket, Segment, acknowledgment_packet, closing_packet};
use splitbrain_core::trace::{LossReason, MessageEvent};
use splitbrain_proxy::{CallEvent, InjectedReset, SendKind};

use crate::queue::MessageDue;
use crate::run_error::RunError;
use crate::simulation::call_traps::{CallTrap, PacketAction, SeenCall};
use crate::simulation::held::HeldMessage;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Shows a message to the traps when it is sent. Returns whether one of them has lost or held it.
    pub(super) fn intercept(&mut self, message: &MessageDue) -> Result<bool, RunError> {
        let (Some(tracker), Some(packet)) = (&mut self.calls.tracker, &message.decoded_packet) else {
            return Ok(false);
        };
        let Some(segment) = Segment::parse(packet) else {
            let is_datagram = IpPacket::parse(packet).and_then(|packet| packet.datagram()).is_some();
            self.calls.has_datagrams |= is_datagram && self.calls.is_in_period;
            return Ok(false);
        };
        let events = tracker.note_sent(&segment, self.now);
        match self.trigger_trap(message, events) {
            Some((id, PacketAction::Hold, _)) => self.calls.held.entry(segment.ends()).or_default().0 = id,
            Some((_, action @ (PacketAction::Reset | PacketAction::Silence), _)) => {
                self.break_connection(message, &segment, action)?;
                return Ok(true);
            }
            Some((_, PacketAction::HttpError(status), call)) => {
                self.close_with_reply(message, &segment, &call, http_error(status).as_bytes())?;
                return Ok(true);
            }
            Some((_, PacketAction::Truncate, call)) => {
                self.close_with_reply(message, &segment, &call, &segment.data[..call.event.truncated_length])?;
                return Ok(true);
            }
            Some((_, PacketAction::Pass, _)) | None => {}
        }
        let Some((_, held)) = self.calls.held.get_mut(&segment.ends()) else { return Ok(false) };
        held.push(HeldMessage { message: message.clone(), has_arrived: false });
        self.record_message(message, MessageEvent::Held)?;
        Ok(true)
    }

    /// Counts the events of a packet, which triggers at most one trap.
    fn trigger_trap(
        &mut self,
        message: &MessageDue,
        events: Vec<CallEvent>,
    ) -> Option<(usize, PacketAction, SeenCall)> {
        let mut found = None;
        for event in events {
            let (caller, callee) =
                if event.reply.is_none() { (message.from, message.to) } else { (message.to, message.from) };
            let earlier_faults = self.calls.history.len();
            let is_in_period = self.calls.is_in_period;
            let mut call = SeenCall { caller, callee, event, is_in_period, earlier_faults, is_trapped: false };
            let is_due = |trap: &CallTrap| {
                trap.skipped == 0
                    && trap.matches(&call)
                    && trap.victim.is_none_or(|it| self.is_undisturbed(call.node(it)))
            };
            if let Some((&id, _)) = self.calls.traps.iter().find(|(_, trap)| is_due(trap))
                && found.is_none()
            {
                call.is_trapped = true;
                found = Some((id, call.clone()));
            }
            for trap in self.calls.traps.values_mut().filter(|trap| trap.matches(&call)) {
                trap.skipped = trap.skipped.saturating_sub(1);
            }
            if let Some(log) = &mut self.calls.log {
                log.push(call);
            }
        }
        let (id, call) = found?;
        self.calls.history.push(id);
        self.calls.triggered.push((id, call.clone()));
        Some((id, self.calls.traps.remove(&id)?.action, call))
    }

    fn is_undisturbed(&self, node: NodeName) -> bool {
        // A trap of the same step may be about to end the program.
        self.runs_program(node) && !self.is_paused(node) && !self.is_stopping(node) && self.calls.triggered.is_empty()
    }

    fn break_connection(
        &mut self,
        message: &MessageDue,
        segment: &Segment<'_>,
        action: PacketAction,
    ) -> Result<(), RunError> {
        self.lose(message, LossReason::Drop)?;
        let mut packets = self.open_connections.reset_one(segment);
        if action == PacketAction::Silence {
            packets.retain(|reset| reset.link.1 == message.from);
            // Without an acknowledgment the recipient would retransmit its request, and learn of the reset.
            let (from, to) = segment.ends();
            let packet = acknowledgment_packet(from, to, segment.number, segment.acknowledged().unwrap_or(0));
            packets.push(InjectedReset { link: message.link(), port: from.port(), packet });
        }
        for packet in packets {
            self.inject_reset(packet)?;
        }
        Ok(())
    }

    /// Ends a connection as a proxy would: in place of this packet, the caller gets a last reply.
    fn close_with_reply(
        &mut self,
        message: &MessageDue,
        segment: &Segment<'_>,
        call: &SeenCall,
        reply: &[u8],
    ) -> Result<(), RunError> {
        self.lose(message, LossReason::Drop)?;
        let (from, to) = segment.ends();
        let acknowledged = segment.acknowledged().unwrap_or(0);
        let (port, packet) = if call.event.reply.is_some() {
            (from.port(), closing_packet(from, to, segment.number, acknowledged, reply))
        } else {
            (to.port(), closing_packet(to, from, acknowledged, segment.end(), reply))
        };
        let mut packets = self.open_connections.reset_one(segment);
        packets.retain(|reset| reset.link.1 == call.callee);
        packets.push(InjectedReset { link: (call.callee, call.caller), port, packet });
        for packet in packets {
            self.inject_reset(packet)?;
        }
        Ok(())
    }

    /// Sends on the packets that a trap has held.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn release_call(&mut self, trap: usize) -> Result<(), RunError> {
        let direction = self.calls.held.iter().find(|(_, (id, _))| *id == trap).map(|(ends, _)| *ends);
        let Some((_, held)) = direction.and_then(|ends| self.calls.held.remove(&ends)) else { return Ok(()) };
        self.send_on(held, SendKind::Released)
    }
}

/// Returns the response of a load balancer. Its body is HTML, whatever the API would return.
fn http_error(status: &str) -> String {
    let body = format!("<html><body><h1>{status}</h1></body></html>\n");
    let headers = format!("Content-Type: text/html\r\nContent-Length: {}\r\nConnection: close", body.len());
    format!("HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}")
}
