//! Sends, holds, loses and delivers messages.
//!
//! `SimulatedCluster::send` loses messages to dead nodes. `loss_reason` finds the messages in flight whose link was
//! cut, or whose recipient died. The proxy decides everything else.
//!
//! A held link stops messages when they are sent, and those in flight when they arrive. When it is released, those that
//! had arrived are delivered at once, and then the others are sent with the delay of the link, both in their order. A
//! cut loses all held messages.

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeKind, NodeName, Time};
use splitbrain_core::ip::Segment;
use splitbrain_core::machine::{AnyInput, Payload};
use splitbrain_core::trace::{
    Event, Interest, LossReason, Measure, MessageCounts, MessageEvent, MessageName, PacketFate, is_heartbeat,
    packet_in_body,
};
use splitbrain_protocols::node::StepInput;
use splitbrain_proxy::{Arrival, ArrivalResult, HoldBypass, LinkEnds, SendKind, SendResult, SentMessage, Transit};

use crate::queue::{MessageDue, MessageOrigin};
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

/// The number of messages in flight from which on [`SimulatedCluster::flood`] reports them.
const FLOOD: u64 = 10_000;

impl SimulatedCluster {
    /// Sends a message from one node to another, or to a member that was never started.
    pub(super) fn send(&mut self, (from, to): LinkEnds, number: u64, payload: Payload) -> Result<(), RunError> {
        let message = self.new_message((from, to), number, payload);
        if let Some(packet) = message.ip_packet() {
            self.orphans.note_sent(packet);
        }
        let Some(segments) = self.segments_of(&message)? else { return self.send_message(message) };
        for segment in segments {
            self.send_message(segment)?;
        }
        Ok(())
    }

    /// Returns a message for the present incarnation of its recipient.
    pub(super) fn new_message(&self, (from, to): LinkEnds, number: u64, payload: Payload) -> MessageDue {
        let decoded_packet =
            if let Payload::Text(body) = &payload { packet_in_body(&body.kind, &body.json).map(Rc::new) } else { None };
        MessageDue {
            number,
            from,
            to,
            incarnation: self.nodes.get(to).map_or(Incarnation(0), |node| node.incarnation),
            epoch: 0,
            hold_bypass: HoldBypass::None,
            origin: MessageOrigin::Node,
            is_in_backlog: false,
            payload,
            decoded_packet,
        }
    }

    /// Records a new message, and passes it to the proxy unless its connection was reset or its recipient is dead.
    fn send_message(&mut self, message: MessageDue) -> Result<(), RunError> {
        let (from, to) = message.link();
        self.note_sent(&message)?;
        self.note_link_use((from, to), message.payload.kind());
        if let Some(sent) = &mut self.sent_messages {
            sent.note((from, to), message.payload.kind());
        }
        // A member that was never started counts as dead, and so the message to it is lost.
        let is_started = self.nodes.contains_key(to) || self.endpoints.contains(to);
        if is_started {
            self.operations.note_send(from, to, message.payload.kind());
            self.watches.note_send(from, to, message.payload.kind());
        }
        if let Some(packet) = message.ip_packet()
            && self.open_connections.is_stray(packet)
        {
            self.lose(&message, LossReason::Reset)?;
            if let Some(reset) = self.open_connections.reply_to_stray(packet) {
                self.inject_reset(reset)?;
            }
            return Ok(());
        }
        if self.intercept(&message)? {
            return Ok(());
        }
        // A message to a dead node is lost at once. On a slow link it would otherwise delay messages to the next
        // incarnation of the recipient. A cut is the reason of the loss if there is one, so that the cut counts as
        // effective.
        if !self.has_recipient(&message) && (!is_started || !self.proxy.is_cut_one_way((from, to))) {
            return self.lose(&message, LossReason::Dead);
        }
        self.transmit(message, SendKind::Sent)
    }

    /// Counts a new message, and shows it to the observers.
    pub(super) fn note_sent(&mut self, message: &MessageDue) -> Result<(), RunError> {
        let (from, to) = message.link();
        self.count(message, |counts| &mut counts.sent);
        if from.kind != NodeKind::Client && to.kind != NodeKind::Client {
            self.endpoints.server_messages += 1;
        } else if to.is_server() {
            *self.counted.to_servers.entry(from).or_default() += 1;
        }
        if self.trace.wants(Interest::Measures) {
            let measure = Measure::Sent { message: message.name(), body: &message.payload };
            self.trace.measure(self.now, measure);
        }
        self.note_packet(message, PacketFate::Sent((from, to)))
    }

    /// Passes a message to the proxy, and executes its decision: the message is lost, held, or queued to arrive.
    pub(super) fn transmit(&mut self, message: MessageDue, send_kind: SendKind) -> Result<(), RunError> {
        let MessageDue { from, to, ref payload, .. } = message;
        let packet_length = message.ip_packet().map(<[u8]>::len);
        match self.proxy.send(&SentMessage { now: self.now, from, to, payload, packet_length, send_kind }) {
            SendResult::Lost(reason) => self.lose(&message, reason),
            SendResult::Held => {
                self.record_message(&message, MessageEvent::Held)?;
                self.held.add(message, false);
                Ok(())
            }
            SendResult::Passes(transit) => self.schedule_arrival(message, transit),
        }
    }

    /// Queues a message that the proxy has let pass, and its duplicate if there is one.
    fn schedule_arrival(&mut self, mut message: MessageDue, transit: Transit) -> Result<(), RunError> {
        let Transit { epoch, arrival, copy, hold_bypass, let_through } = transit;
        message.epoch = epoch;
        message.hold_bypass = hold_bypass;
        if let_through {
            self.record_message(&message, MessageEvent::LetThrough)?;
        }
        self.record_arrival(&message, arrival)?;
        if let Some(copy_arrival) = copy
            && !self.relay.carries(&message)
        {
            let copy = self.duplicate(&message, copy_arrival)?;
            self.queue.add_message(arrival.at, message);
            self.queue.add_message(copy_arrival.at, copy);
            return Ok(());
        }
        // The master reads packets of programs only when no event is due. So a packet without a delay is the
        // next event, and does not have to go through the queue.
        let is_next = arrival.at <= self.now && matches!(message.payload, Payload::Packet(_));
        if is_next && !self.is_paused(message.to) {
            return self.arrive(message);
        }
        self.queue.add_message(arrival.at, message);
        Ok(())
    }

    /// Records that the network duplicates a message, and returns the copy.
    fn duplicate(&mut self, message: &MessageDue, arrival: Arrival) -> Result<MessageDue, RunError> {
        let copy = MessageDue { number: self.next_message_number(), ..message.clone() };
        self.count(message, |counts| &mut counts.duplicated);
        self.operations.note_copy(message.from, message.payload.kind());
        self.record_message(message, MessageEvent::Duplicated { copy: copy.number })?;
        self.record_arrival(&copy, arrival)?;
        Ok(copy)
    }

    /// If the message is a packet, shows it to the observers, and records what it changes in its TCP connection.
    fn note_packet(&mut self, message: &MessageDue, fate: PacketFate) -> Result<(), RunError> {
        let Some(bytes) = message.ip_packet() else { return Ok(()) };
        if self.trace.wants(Interest::Measures) {
            self.trace.measure(self.now, Measure::Packet { bytes, fate });
        }
        if message.origin == MessageOrigin::Node
            && let Some(segment) = Segment::parse(bytes)
        {
            match fate {
                PacketFate::Sent(link) => self.open_connections.note_sent(link, &segment),
                PacketFate::Arrived => self.open_connections.note_arrived(&segment),
                PacketFate::Lost(_) => {}
            }
        }
        // In real time the trace has no packets, and so no connections either.
        if matches!(message.payload, Payload::Packet(_)) {
            return Ok(());
        }
        let change = match fate {
            PacketFate::Sent(link) => self.connections.note_sent(link, bytes),
            PacketFate::Arrived => self.connections.note_arrived(bytes),
            PacketFate::Lost(_) => None,
        };
        if let Some((connection, event)) = change {
            self.record(Event::Connection(connection, event))?;
        }
        Ok(())
    }

    /// Returns a new number for a message that is not among the outputs of a step. Those get theirs in `effects.rs`.
    pub(super) fn next_message_number(&mut self) -> u64 {
        self.numbers.message += 1;
        self.numbers.message
    }

    /// Records that a fault has delayed or reordered a message, if one has.
    fn record_arrival(&mut self, message: &MessageDue, arrival: Arrival) -> Result<(), RunError> {
        if let Some(event) = arrival.event {
            self.record_message(message, event)?;
        }
        Ok(())
    }

    /// Handles a message that has reached the end of its link: it is delivered, lost or held.
    pub(super) fn arrive(&mut self, message: MessageDue) -> Result<(), RunError> {
        if let Some(reason) = self.loss_reason(&message) {
            return self.lose(&message, reason);
        }
        match self.proxy.arrive(message.link(), message.payload.kind(), message.hold_bypass) {
            ArrivalResult::Passes => {}
            ArrivalResult::LetThrough => self.record_message(&message, MessageEvent::LetThrough)?,
            ArrivalResult::Waits if message.is_in_backlog => {}
            ArrivalResult::Waits => {
                self.record_message(&message, MessageEvent::Held)?;
                self.held.add(message, true);
                return Ok(());
            }
        }
        self.deliver(&message)
    }

    /// Hands a message to its recipient: a network device, an emulated endpoint, the shared machine, or a node's step.
    fn deliver(&mut self, message: &MessageDue) -> Result<(), RunError> {
        self.count(message, |counts| &mut counts.delivered);
        self.note_arrival_for_console(message)?;
        let MessageDue { number, from, to, ref payload, .. } = *message;
        if let Payload::Packet(packet) = payload {
            self.count_step()?;
            self.note_packet(message, PacketFate::Arrived)?;
            if let Some(program) = self.node(to).device() {
                program.take_packet(&packet.bytes);
            }
            return Ok(());
        }
        // The recipient sees the node in whose name the message was sent, which may be another one than the sender.
        let speaker = payload.speaker().unwrap_or(from);
        let name = MessageName { from: speaker, ..message.name() };
        if self.trace.wants(Interest::Measures) {
            self.trace.measure(self.now, Measure::Arrived { message: name });
        }
        if self.endpoints.contains(to) {
            return self.arrive_at_endpoint(name, payload);
        }
        if self.is_console_request(message) {
            return self.arrive_at_console(name, payload);
        }
        if self.relay.receives(message) {
            return self.receive_response(name, payload);
        }
        self.note_packet(message, PacketFate::Arrived)?;
        if self.answer_for_dead(message)? {
            return Ok(());
        }
        self.conduct.note_received(speaker, to, payload.kind());
        self.step(to, Some(number), StepInput::Input(AnyInput::Message { from: speaker, payload }))?;
        self.operations.note_taken(from, to);
        Ok(())
    }

    /// Returns why a message in flight will be lost, or `None` if it will arrive, provided that nothing changes until
    /// then.
    pub(super) fn loss_reason(&self, message: &MessageDue) -> Option<LossReason> {
        let is_on_link = message.origin == MessageOrigin::Node && !message.is_in_backlog;
        // Each cut begins a new epoch of the link, so the message was sent before a cut.
        if is_on_link && self.proxy.epoch(message.link()) != message.epoch {
            Some(LossReason::Cut)
        } else if !self.has_recipient(message) {
            Some(LossReason::Dead)
        } else if is_on_link && message.ip_packet().is_some_and(|packet| self.open_connections.is_stray(packet)) {
            Some(LossReason::Reset)
        } else {
            None
        }
    }

    pub(super) fn lose(&mut self, message: &MessageDue, reason: LossReason) -> Result<(), RunError> {
        self.count(message, |counts| &mut counts.lost);
        self.relay.note_loss(message);
        self.note_packet(message, PacketFate::Lost(reason))?;
        self.record_message(message, MessageEvent::Lost(reason))
    }

    pub(super) fn record_message(&mut self, message: &MessageDue, event: MessageEvent) -> Result<(), RunError> {
        // Packets are not in the trace: there are very many, and no two runs have the same.
        if matches!(message.payload, Payload::Packet(_)) {
            return Ok(());
        }
        self.record(Event::Message(message.name(), event))
    }

    /// Increments the counter that `number` selects, in the totals and, for a heartbeat, in those of heartbeats.
    fn count(&mut self, message: &MessageDue, number: impl Fn(&mut MessageCounts) -> &mut u64) {
        *number(&mut self.counted.all) += 1;
        if is_heartbeat(message.payload.kind()) {
            *number(&mut self.counted.heartbeats) += 1;
        }
    }
}

/// Counting messages.
impl SimulatedCluster {
    /// Returns the counts of all messages so far, by what became of them.
    #[must_use]
    pub fn message_counts(&self) -> MessageCounts {
        MessageCounts {
            in_flight: self.queue.message_count(),
            held: self.held.count() + self.calls.held_count(),
            ..self.counted.all
        }
    }

    /// Returns the counts of all messages except heartbeats. This is slow, because it reads the whole event queue.
    #[must_use]
    pub(crate) fn message_counts_without_heartbeats(&self) -> MessageCounts {
        let in_flight = self.queue.messages().filter(|message| is_heartbeat(message.payload.kind())).count() as u64;
        let held = self.held.all().filter(|message| is_heartbeat(message.payload.kind())).count() as u64;
        self.message_counts().without(MessageCounts { in_flight, held, ..self.counted.heartbeats })
    }

    /// Returns a sentence about the messages in flight, if there are so many that servers probably answer each other in
    /// an endless loop.
    #[must_use]
    pub fn flood(&self) -> Option<String> {
        let count = self.queue.message_count();
        if count < FLOOD {
            return None;
        }
        let mut types: BTreeMap<&str, u64> = BTreeMap::new();
        for message in self.queue.messages() {
            *types.entry(message.payload.kind()).or_default() += 1;
        }
        let (kind, most) = types.into_iter().max_by_key(|(_, count)| *count)?;
        let now = self.now;
        Some(format!(
            "at {now} s, {count} messages are in flight, {most} of them `{kind}`; are the servers forwarding it in an \
             endless loop?"
        ))
    }

    /// Returns the messages in flight that will arrive if nothing changes until then.
    pub fn messages_in_flight(&self) -> impl Iterator<Item = MessageName<'_>> {
        self.queue.messages().filter(|message| self.loss_reason(message).is_none()).map(MessageDue::name)
    }

    /// Returns the messages that are held and can still arrive, link by link, and in the order in which they would.
    pub fn held_messages(&self) -> impl Iterator<Item = MessageName<'_>> {
        self.held.all().filter(|message| self.has_recipient(message)).map(MessageDue::name)
    }

    /// Returns whether a message is in flight from one node to another. This is slow, because it reads the whole event
    /// queue.
    #[must_use]
    pub fn is_in_flight(&self, from: NodeName, to: NodeName) -> bool {
        self.queue.messages().any(|message| message.link() == (from, to))
    }

    /// Returns when the last message arrives that is now in flight between servers. Messages that will be lost or held
    /// do not count, and neither do those to a paused server.
    #[must_use]
    pub fn last_arrival_between_servers(&self) -> Option<Time> {
        self.queue.last_arrival(|message| {
            let waits = || self.proxy.would_hold(message.link(), message.payload.kind(), message.hold_bypass);
            let is_between_servers = message.from.is_server() && message.to.is_server();
            is_between_servers && self.loss_reason(message).is_none() && !waits() && !self.is_paused(message.to)
        })
    }

    /// Returns whether a message from one server to another waits for a slow disk, before it is in flight.
    #[must_use]
    pub fn has_delayed_server_message(&self) -> bool {
        let servers = self.nodes.iter().filter(|(name, _)| name.is_server());
        let mut delayed = servers.flat_map(|(_, server)| server.disk.delayed_messages());
        delayed.any(|(_, to)| to.is_server())
    }
}
