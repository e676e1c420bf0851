//! Waits for calls between programs, and loses or holds their packets. The command `intercept` sets these traps.
//!
//! Deliberately missing: what a fault does to processes, and when it ends. That is up to whoever has set the trap.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use splitbrain_core::base::NodeName;
use splitbrain_core::ip::{IpPacket, Segment, acknowledgment_packet};
use splitbrain_core::trace::{LossReason, MessageEvent};
use splitbrain_proxy::{CallEvent, CallTracker, InjectedReset, ReplyKind, SendKind};

use crate::queue::MessageDue;
use crate::run_error::RunError;
use crate::simulation::held::HeldMessage;
use crate::simulation::state::SimulatedCluster;

/// The calls of a run, and the traps that wait for them.
#[derive(Debug, Default)]
pub struct Interceptor {
    /// `None` unless calls are needed. It must see a connection from its beginning.
    pub tracker: Option<CallTracker>,
    /// All requests and replies so far, if a sweep wants them.
    pub log: Option<Vec<SeenCall>>,
    /// Whether a sweep can inject faults now.
    pub is_in_period: bool,
    /// Whether nodes have exchanged UDP datagrams meanwhile, in which no calls are found.
    pub has_datagrams: bool,
    /// The traps that still wait, by their IDs.
    pub traps: BTreeMap<usize, CallTrap>,
    /// The traps that were triggered in the last step, until they are taken.
    pub triggered: Vec<(usize, SeenCall)>,
    /// The IDs of all traps that have been triggered, in that order.
    pub history: Vec<usize>,
    /// For each held direction of a connection, its trap and its packets.
    held: BTreeMap<(SocketAddr, SocketAddr), (usize, Vec<HeldMessage>)>,
}

/// A request or a reply between two nodes.
#[derive(Clone, Debug)]
pub struct SeenCall {
    /// The node that has connected.
    pub caller: NodeName,
    /// The node that it has connected to.
    pub callee: NodeName,
    /// What was sent.
    pub event: CallEvent,
    /// See [`Interceptor::is_in_period`].
    pub is_in_period: bool,
    /// How many traps were triggered before it.
    pub earlier_faults: usize,
}

/// One of the two nodes of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallParty {
    /// It sends the request.
    Caller,
    /// It sends the reply.
    Callee,
}

/// Waits for one request or reply.
#[derive(Debug)]
pub struct CallTrap {
    /// The possible callers.
    pub callers: Vec<NodeName>,
    /// The possible callees.
    pub callees: Vec<NodeName>,
    /// The name of the call.
    pub name: String,
    /// Whose packet it waits for.
    pub sender: CallParty,
    /// The kind of reply, if only one counts.
    pub reply: Option<ReplyKind>,
    /// How many matches are still to pass.
    pub skipped: u64,
    /// The party whose program must be running undisturbed.
    pub victim: Option<CallParty>,
    /// What happens to the packet.
    pub action: PacketAction,
}

/// What a trap does with its packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketAction {
    /// Nothing.
    Pass,
    /// The packet is lost, and both ends get a RST.
    Reset,
    /// Its data is lost, and only its sender gets a RST. The recipient gets one when it sends something.
    Silence,
    /// It waits with all later packets of its direction, until [`SimulatedCluster::release_call`].
    Hold,
}

impl SeenCall {
    /// Returns the node of a party.
    #[must_use]
    pub fn node(&self, party: CallParty) -> NodeName {
        match party {
            CallParty::Caller => self.caller,
            CallParty::Callee => self.callee,
        }
    }
}

impl CallTrap {
    fn matches(&self, SeenCall { caller, callee, event, .. }: &SeenCall) -> bool {
        self.name == *event.name.text
            && event.reply.is_some() == (self.sender == CallParty::Callee)
            && (self.reply.is_none() || self.reply == event.reply)
            && self.callers.contains(caller)
            && self.callees.contains(callee)
    }
}

impl Interceptor {
    pub(super) fn held_count(&self) -> u64 {
        self.held.values().map(|(_, messages)| messages.len() as u64).sum()
    }
}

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
            Some((id, PacketAction::Hold)) => self.calls.held.entry(segment.ends()).or_default().0 = id,
            Some((_, action @ (PacketAction::Reset | PacketAction::Silence))) => {
                self.break_connection(message, &segment, action)?;
                return Ok(true);
            }
            Some((_, PacketAction::Pass)) | None => {}
        }
        let Some((_, held)) = self.calls.held.get_mut(&segment.ends()) else { return Ok(false) };
        held.push(HeldMessage { message: message.clone(), has_arrived: false });
        self.record_message(message, MessageEvent::Held)?;
        Ok(true)
    }

    /// Counts the events of a packet, which triggers at most one trap.
    fn trigger_trap(&mut self, message: &MessageDue, events: Vec<CallEvent>) -> Option<(usize, PacketAction)> {
        let mut found = None;
        for event in events {
            let (caller, callee) =
                if event.reply.is_none() { (message.from, message.to) } else { (message.to, message.from) };
            let earlier_faults = self.calls.history.len();
            let call = SeenCall { caller, callee, event, is_in_period: self.calls.is_in_period, earlier_faults };
            let is_due = |trap: &CallTrap| {
                trap.skipped == 0
                    && trap.matches(&call)
                    && trap.victim.is_none_or(|it| self.is_undisturbed(call.node(it)))
            };
            if let Some((&id, _)) = self.calls.traps.iter().find(|(_, trap)| is_due(trap)) {
                found.get_or_insert((id, call.clone()));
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
        self.calls.triggered.push((id, call));
        Some((id, self.calls.traps.remove(&id)?.action))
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
