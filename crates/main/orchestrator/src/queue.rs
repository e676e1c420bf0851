//! The event queue: everything that is due, in the one order in which it happens.
//!
//! Events are ordered by time, class and creation number. At one instant disks come first, then events that waited for
//! a paused node, then messages, then timers. Within a class, events are in the order of their creation. Faults and
//! control messages take effect at once, and are queued only while their node is paused. In real-time runs,
//! operations are queued too.
//!
//! A timer is late if the clock of its node was set ahead, or runs fast. Late timers come before those that are on
//! time, the latest first, so that the timers of one node fire in the order of their deadlines.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time};
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::MessageName;
use splitbrain_core::wire::control::Control;
use splitbrain_core::wire::disk::DiskSpace;
use splitbrain_proxy::{HoldBypass, LinkEnds};

/// The class of an event. At one instant, events are ordered by class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Disk,
    Deferred,
    Message,
    Timer,
}

/// The position of an event in the order, which also identifies the event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventKey {
    at: Time,
    class: Class,
    /// How far the clock of the timer's node is past the deadline when the timer fires. 0 for all other events.
    lateness: Reverse<Span>,
    number: u64,
}

impl EventKey {
    /// Returns when the event is due.
    #[must_use]
    pub fn at(&self) -> Time {
        self.at
    }

    /// Returns whether the event waited for a paused node.
    #[must_use]
    pub fn was_deferred(&self) -> bool {
        self.class == Class::Deferred
    }
}

/// A message between its send and its arrival.
#[derive(Clone, Debug)]
pub struct MessageDue {
    /// The number of the message in the trace.
    pub number: u64,
    /// The sender.
    pub from: NodeName,
    /// The recipient.
    pub to: NodeName,
    /// The incarnation of the recipient when the message was sent. Later incarnations do not receive it.
    pub incarnation: Incarnation,
    /// The epoch of the link when the message was sent.
    pub epoch: u32,
    /// Whether the message passes holds.
    pub hold_bypass: HoldBypass,
    /// Who has made the message.
    pub origin: MessageOrigin,
    /// Whether the recipient has got it with the backlog of a pause. No fault of the link can stop it then.
    pub is_in_backlog: bool,
    /// The body of the message.
    pub payload: Payload,
    /// The IP packet that the body has in hexadecimal, if any. It is decoded once, when the message is sent. The
    /// pointer is thin because the queue moves every message, and few are packets.
    pub decoded_packet: Option<Rc<Vec<u8>>>,
}

/// The maker of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageOrigin {
    /// Its sender.
    Node,
    /// The network, in the name of the sender. No fault of the link stops such a message.
    Network,
}

impl MessageDue {
    /// Returns the IP packet that the message carries, in virtual or in real time.
    #[must_use]
    pub fn ip_packet(&self) -> Option<&[u8]> {
        if let Payload::Packet(packet) = &self.payload {
            // The device's virtio header precedes the packet.
            return Some(&packet.bytes[packet.bytes.len() - packet.length..]);
        }
        self.decoded_packet.as_deref().map(Vec::as_slice)
    }

    /// Returns the name of the message in the trace.
    #[must_use]
    pub fn name(&self) -> MessageName<'_> {
        MessageName { number: self.number, from: self.from, to: self.to, kind: self.payload.kind() }
    }

    /// Returns the ends of the link that the message uses.
    #[must_use]
    pub fn link(&self) -> LinkEnds {
        (self.from, self.to)
    }
}

/// A timer that a node has set.
#[derive(Clone, Debug)]
pub struct TimerDue {
    /// The node that has set the timer.
    pub node: NodeName,
    /// The id of the timer, which the node has chosen.
    pub id: Cow<'static, str>,
    /// When the timer was set, by the master's clock.
    pub set_at: Time,
    /// The duration of the timer, by the node's clock.
    pub after: Span,
    /// The deadline, by the node's clock.
    pub deadline: Time,
}

/// When a timer is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DueTime {
    /// The time by the master's clock.
    pub at: Time,
    /// How far the node's clock is past the deadline at that time.
    pub lateness: Span,
}

/// A control message that waits until its paused node is resumed.
#[derive(Debug)]
pub enum DeferredControl {
    /// A control message for the machine.
    Control(Box<Control>),
    /// The news whether the node's disk has space left.
    DiskSpace(DiskSpace),
}

/// An event that is due.
#[derive(Debug)]
pub enum QueuedEvent {
    /// The disk of a node is ready for the next effect that waits for it. Ignored if the incarnation has ended.
    Disk(NodeName, Incarnation),
    /// A message arrives.
    Message(MessageDue),
    /// A timer fires.
    Timer(TimerDue),
    /// A node receives a control message, after a pause. In real time, clients receive all of theirs in this way.
    /// Ignored if the incarnation has ended.
    Control(NodeName, Incarnation, DeferredControl),
    /// The last packets of a dead incarnation are sent again, under `network=localhost`.
    Retransmission(NodeName, Incarnation),
}

impl QueuedEvent {
    /// Returns the node that the event is for.
    #[must_use]
    pub fn node(&self) -> NodeName {
        match self {
            Self::Disk(node, _) | Self::Control(node, ..) | Self::Retransmission(node, _) => *node,
            Self::Message(message) => message.to,
            Self::Timer(timer) => timer.node,
        }
    }

    fn message(&self) -> Option<&MessageDue> {
        if let Self::Message(message) = self { Some(message) } else { None }
    }
}

/// The queue of events that are due.
#[derive(Debug, Default)]
pub struct EventQueue {
    /// Events that were later than all others in here when they were added. That is true of most messages, and a tree
    /// would be slower for them.
    in_order: VecDeque<(EventKey, QueuedEvent)>,
    /// All other events, and all timers, because these may be removed.
    others: BTreeMap<EventKey, QueuedEvent>,
    /// The events that have become due for paused nodes, in order.
    deferred: BTreeMap<NodeName, Vec<QueuedEvent>>,
    /// The number of all events so far, which numbers the next one.
    created: u64,
    /// The number of messages in flight.
    messages: u64,
}

/// Changes to the queue.
impl EventQueue {
    /// Adds a message.
    pub fn add_message(&mut self, at: Time, message: MessageDue) {
        self.messages += 1;
        self.add(at, Class::Message, Span(0), QueuedEvent::Message(message));
    }

    /// Adds the event that a disk is ready for the next effect that waits for it.
    pub fn add_disk(&mut self, at: Time, node: NodeName, incarnation: Incarnation) {
        self.add(at, Class::Disk, Span(0), QueuedEvent::Disk(node, incarnation));
    }

    /// Adds the event that the last packets of a dead incarnation are sent again.
    pub fn add_retransmission(&mut self, at: Time, node: NodeName, incarnation: Incarnation) {
        self.add(at, Class::Timer, Span(0), QueuedEvent::Retransmission(node, incarnation));
    }

    /// Adds a control message for a node. It comes before other messages at that time.
    pub fn add_control(&mut self, at: Time, node: NodeName, incarnation: Incarnation, control: DeferredControl) {
        self.add(at, Class::Deferred, Span(0), QueuedEvent::Control(node, incarnation, control));
    }

    /// Adds a timer. The returned key can be used to remove it.
    pub fn add_timer(&mut self, due: DueTime, timer: TimerDue) -> EventKey {
        self.add(due.at, Class::Timer, due.lateness, QueuedEvent::Timer(timer))
    }

    fn add(&mut self, at: Time, class: Class, lateness: Span, event: QueuedEvent) -> EventKey {
        self.created += 1;
        let key = EventKey { at, class, lateness: Reverse(lateness), number: self.created };
        // Timers need the tree even if they are last, because `remove` and `move_timer` find them there.
        let is_last = self.in_order.back().is_none_or(|(last, _)| *last < key);
        if is_last && !matches!(event, QueuedEvent::Timer(_)) {
            self.in_order.push_back((key, event));
        } else {
            self.others.insert(key, event);
        }
        key
    }

    /// Moves a timer after the clock of its node has changed. A timer that fired while its node was paused stays where
    /// it is.
    ///
    /// # Panics
    /// If the timer is not in the queue.
    pub fn move_timer(&mut self, key: EventKey, due_time: impl FnOnce(Time) -> DueTime) -> EventKey {
        if key.was_deferred() {
            return key;
        }
        let Some(QueuedEvent::Timer(timer)) = self.others.remove(&key) else {
            panic!("timers that are set are in the queue")
        };
        let DueTime { at, lateness } = due_time(timer.deadline);
        let moved = EventKey { at, lateness: Reverse(lateness), ..key };
        self.others.insert(moved, QueuedEvent::Timer(timer));
        moved
    }

    /// Removes a timer that was cancelled or replaced.
    pub fn remove(&mut self, key: EventKey) {
        self.others.remove(&key);
    }

    /// Takes the next event if it is due at `until` or before.
    pub fn pop_due(&mut self, until: Time) -> Option<(EventKey, QueuedEvent)> {
        self.pop_if(|key| key.at <= until)
    }

    /// Takes the next event if its key satisfies `is_wanted`.
    pub fn pop_if(&mut self, is_wanted: impl Fn(EventKey) -> bool) -> Option<(EventKey, QueuedEvent)> {
        let next = self.next()?;
        if !is_wanted(next) {
            return None;
        }
        let is_in_order = self.in_order.front().is_some_and(|(key, _)| *key == next);
        let (key, event) = if is_in_order { self.in_order.pop_front()? } else { self.others.pop_first()? };
        // If the event is a message that is deferred now, `defer` counts it again.
        if event.message().is_some() {
            self.messages -= 1;
        }
        Some((key, event))
    }

    /// Defers an event until its paused node is resumed. Returns how many events wait for that node now.
    pub fn defer(&mut self, node: NodeName, event: QueuedEvent) -> usize {
        if event.message().is_some() {
            self.messages += 1;
        }
        let deferred = self.deferred.entry(node).or_default();
        deferred.push(event);
        deferred.len()
    }

    /// Queues the deferred events of a node that is resumed, due now. Returns the new keys of its timers.
    pub fn resume(&mut self, node: NodeName, now: Time) -> Vec<(Cow<'static, str>, EventKey)> {
        let mut timers = Vec::new();
        for event in self.deferred.remove(&node).unwrap_or_default() {
            let timer = if let QueuedEvent::Timer(timer) = &event { Some(timer.id.clone()) } else { None };
            // Not `add_message`, because deferred messages are counted already.
            let key = self.add(now, Class::Deferred, Span(0), event);
            if let Some(id) = timer {
                timers.push((id, key));
            }
        }
        timers
    }

    /// Removes a deferred timer that was cancelled or replaced, in a step that a paused node took for a command.
    pub fn remove_deferred_timer(&mut self, node: NodeName, id: &str) {
        if let Some(deferred) = self.deferred.get_mut(&node) {
            deferred.retain(|event| !matches!(event, QueuedEvent::Timer(timer) if timer.id == id));
        }
    }

    /// Marks a message as part of the backlog that its recipient has got.
    ///
    /// # Panics
    /// If the message is not in the queue.
    pub fn mark_in_backlog(&mut self, key: EventKey) {
        let event = match self.in_order.binary_search_by_key(&key, |(key, _)| *key) {
            Ok(index) => Some(&mut self.in_order[index].1),
            Err(_) => self.others.get_mut(&key),
        };
        let Some(QueuedEvent::Message(message)) = event else { panic!("a backlog has only queued messages") };
        message.is_in_backlog = true;
    }

    /// Removes the deferred events of a node that has died. Returns the messages among them, which are lost.
    pub fn take_deferred_messages(&mut self, node: NodeName) -> Vec<MessageDue> {
        let deferred = self.deferred.remove(&node).unwrap_or_default();
        let mut messages = Vec::new();
        for event in deferred {
            if let QueuedEvent::Message(message) = event {
                messages.push(message);
            }
        }
        self.messages -= messages.len() as u64;
        messages
    }
}

/// Queries.
impl EventQueue {
    /// Returns when the next event is due.
    #[must_use]
    pub fn next_time(&self) -> Option<Time> {
        self.next().map(|key| key.at)
    }

    fn next(&self) -> Option<EventKey> {
        let in_order = self.in_order.front().map(|(key, _)| *key);
        let others = self.others.first_key_value().map(|(key, _)| *key);
        match (in_order, others) {
            (Some(one), Some(other)) => Some(one.min(other)),
            (one, other) => one.or(other),
        }
    }

    /// Returns the events that are due at `now` or before, in order.
    pub fn events_until(&self, now: Time) -> impl Iterator<Item = (EventKey, &QueuedEvent)> {
        let mut in_order = self.in_order.iter().map(|(key, event)| (*key, event)).peekable();
        let mut others = self.others.iter().map(|(key, event)| (*key, event)).peekable();
        let merged = std::iter::from_fn(move || match (in_order.peek(), others.peek()) {
            (Some((one, _)), Some((other, _))) if other < one => others.next(),
            (Some(_), _) => in_order.next(),
            (None, _) => others.next(),
        });
        merged.take_while(move |(key, _)| key.at <= now)
    }

    /// Returns the number of events that are due. Events that wait for paused nodes are not counted.
    #[must_use]
    pub fn length(&self) -> usize {
        self.in_order.len() + self.others.len()
    }

    /// Returns all messages in flight, including those that wait for a paused node.
    pub fn messages(&self) -> impl Iterator<Item = &MessageDue> {
        let due = self.in_order.iter().map(|(_, event)| event).chain(self.others.values());
        due.chain(self.deferred.values().flatten()).filter_map(QueuedEvent::message)
    }

    /// Returns the number of messages in flight.
    #[must_use]
    pub fn message_count(&self) -> u64 {
        self.messages
    }

    /// Returns when the last of certain messages is due.
    #[must_use]
    pub fn last_arrival(&self, is_wanted: impl Fn(&MessageDue) -> bool) -> Option<Time> {
        let is_wanted = |event: &QueuedEvent| event.message().is_some_and(&is_wanted);
        let in_order = self.in_order.iter().rfind(|(_, event)| is_wanted(event)).map(|(key, _)| key.at);
        let others = self.others.iter().rfind(|(_, event)| is_wanted(event)).map(|(key, _)| key.at);
        in_order.max(others)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timer_due(at: u64, id: &str) -> TimerDue {
        let (node, id) = (NodeName::server(1), id.to_owned().into());
        TimerDue { node, id, set_at: Time(0), after: Span(at), deadline: Time(at) }
    }

    fn on_time(at: u64) -> DueTime {
        DueTime { at: Time(at), lateness: Span(0) }
    }

    fn message(from: u32) -> MessageDue {
        let payload = Payload::text("write", "{}");
        let (from, to) = (NodeName::server(from), NodeName::server(9));
        let (incarnation, hold_bypass) = (Incarnation(0), HoldBypass::None);
        MessageDue {
            number: 1,
            from,
            to,
            incarnation,
            epoch: 0,
            hold_bypass,
            origin: MessageOrigin::Node,
            is_in_backlog: false,
            payload,
            decoded_packet: None,
        }
    }

    #[test]
    fn simultaneous_events_are_ordered_by_class_then_creation() {
        let mut queue = EventQueue::default();
        let timer = |queue: &mut EventQueue, at, id: &str| queue.add_timer(on_time(at), timer_due(at, id));
        timer(&mut queue, 5, "first");
        queue.add_message(Time(5), message(1));
        queue.add_message(Time(5), message(2));
        timer(&mut queue, 5, "second");
        let cancelled = timer(&mut queue, 5, "cancelled");
        timer(&mut queue, 4, "earlier");
        queue.remove(cancelled);
        assert_eq!(queue.last_arrival(|_| true), Some(Time(5)));
        let order: Vec<_> = std::iter::from_fn(|| queue.pop_due(Time(100)))
            .map(|(_, due)| match due {
                QueuedEvent::Message(message) => message.from.to_string(),
                QueuedEvent::Timer(timer) => timer.id.into_owned(),
                other @ (QueuedEvent::Disk(..) | QueuedEvent::Control(..) | QueuedEvent::Retransmission(..)) => {
                    panic!("{other:?}")
                }
            })
            .collect();
        assert_eq!(order, ["earlier", "s1", "s2", "first", "second"]);
        assert_eq!((queue.message_count(), queue.last_arrival(|_| true), queue.length()), (0, None, 0));
    }

    /// Messages that overtake others are in another part of the queue than the rest, and so are timers.
    #[test]
    fn events_are_ordered_by_time() {
        let mut queue = EventQueue::default();
        for (number, at) in (1..).zip([10, 30, 20, 30, 5, 40]) {
            queue.add_message(Time(at), message(number));
            queue.add_timer(on_time(at + 1), timer_due(at + 1, "timer"));
        }
        let all: Vec<_> = queue.events_until(Time(100)).map(|(key, event)| (key, event.node())).collect();
        assert_eq!(queue.events_until(Time(20)).count(), 5);
        assert_eq!(
            (queue.length(), queue.last_arrival(|message| message.from != NodeName::server(6))),
            (12, Some(Time(30)))
        );
        assert_eq!(queue.pop_if(|key| key <= all[0].0).map(|(key, _)| key), Some(all[0].0));
        assert!(queue.pop_if(|key| key <= all[0].0).is_none());
        let popped: Vec<_> =
            std::iter::from_fn(|| queue.pop_due(Time(100))).map(|(key, event)| (key, event.node())).collect();
        assert!(all.is_sorted_by_key(|(key, _)| *key) && popped == all[1..], "{all:?}, {popped:?}");
    }

    #[test]
    fn moved_timers_are_ordered_by_deadline_then_creation() {
        let mut queue = EventQueue::default();
        let keys = [(30, "last"), (20, "second"), (10, "first"), (20, "third")]
            .map(|(at, id)| queue.add_timer(on_time(at), timer_due(at, id)));
        for key in keys {
            let ahead = |deadline: Time| DueTime { at: Time(5), lateness: Time(35) - deadline };
            assert_eq!(queue.move_timer(key, ahead).at(), Time(5));
        }
        queue.add_timer(on_time(5), timer_due(5, "on time"));
        let order: Vec<_> = std::iter::from_fn(|| queue.pop_due(Time(100)))
            .map(|(_, due)| match due {
                QueuedEvent::Timer(timer) => timer.id,
                other @ (QueuedEvent::Message(_)
                | QueuedEvent::Disk(..)
                | QueuedEvent::Control(..)
                | QueuedEvent::Retransmission(..)) => {
                    panic!("{other:?}")
                }
            })
            .collect();
        assert_eq!(order, ["first", "second", "third", "last", "on time"]);
    }

    #[test]
    fn a_timer_that_was_deferred_is_not_moved() {
        let mut queue = EventQueue::default();
        queue.defer(NodeName::server(1), QueuedEvent::Timer(timer_due(1, "a")));
        let [(_, key)] = queue.resume(NodeName::server(1), Time(7))[..] else { panic!("one timer waited") };
        assert_eq!(queue.move_timer(key, |_| on_time(9)), key);
        assert_eq!(queue.pop_due(Time(7)).map(|(key, _)| (key.at(), key.was_deferred())), Some((Time(7), true)));
    }
}
