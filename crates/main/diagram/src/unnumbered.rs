//! Finds the messages of traces without message numbers, which older releases wrote.
//!
//! A message that arrives is the oldest one in flight with the same ends, type and body. An event of the network names no
//! body: it is assigned to the first message of its type that the last step has just emitted, and otherwise to the
//! oldest one. If several messages are alike, the event may be assigned to the wrong one. Messages that waited for a
//! slow disk are shown at the time of their step.

use splitbrain_core::base::{NodeName, Time};

use crate::{DrawnMessage, Fate};

/// The indices of messages in the diagram.
#[derive(Default)]
pub(super) struct UnnumberedMessages {
    /// The messages that have not ended. One that has ended stays until the next search removes it.
    open: Vec<usize>,
    /// The messages that the last step emitted, each with its position among the outputs.
    last_outputs: Vec<(usize, usize)>,
}

impl UnnumberedMessages {
    /// Adds a message by its index in the diagram.
    pub fn add(&mut self, index: usize) {
        self.open.push(index);
    }

    /// Notes that a step begins to emit messages.
    pub fn begin_step(&mut self) {
        self.last_outputs.clear();
    }

    /// Notes that the last message was emitted by a step, as one of its outputs.
    pub fn note_output(&mut self, position: usize) {
        self.last_outputs.extend(self.open.last().map(|index| (*index, position)));
    }

    /// Returns the messages that a server had not sent when it crashed at its last step, after so many outputs.
    pub fn unsent(&self, after: usize) -> impl Iterator<Item = usize> {
        self.last_outputs.iter().filter(move |(_, position)| *position >= after).map(|(index, _)| *index)
    }

    /// Returns the message that arrives.
    pub fn find_arriving(
        &mut self,
        messages: &[DrawnMessage],
        ends: (NodeName, NodeName),
        kind: &str,
        body: &str,
    ) -> Option<usize> {
        self.find(messages, |message| {
            (message.from, message.to) == ends && message.kind == kind && message.body == body
        })
    }

    /// Returns the message to which an event of the network is assigned. A message has each `mark` once.
    pub fn find_affected(
        &mut self,
        messages: &[DrawnMessage],
        ends: (NodeName, NodeName),
        kind: &str,
        mark: &str,
        now: Time,
    ) -> Option<usize> {
        let is_meant = |message: &DrawnMessage| {
            (message.from, message.to) == ends && message.kind == kind && !message.marks.contains(&mark)
        };
        let mut outputs = self.last_outputs.iter().map(|(index, _)| *index);
        let just_sent = outputs.find(|index| {
            let message = &messages[*index];
            message.sent.at == now && message.fate == Fate::Open && is_meant(message)
        });
        just_sent.or_else(|| self.find(messages, is_meant))
    }

    /// Returns the message at which a server has ended by itself: the oldest one that was on its way there.
    pub fn find_last_for(&mut self, messages: &[DrawnMessage], node: NodeName, now: Time) -> Option<usize> {
        self.find(messages, |message| message.to == node && message.sent.at < now && !message.marks.contains(&"held"))
    }

    /// Returns the oldest message in flight that is meant.
    fn find(&mut self, messages: &[DrawnMessage], is_meant: impl Fn(&DrawnMessage) -> bool) -> Option<usize> {
        self.open.retain(|index| messages[*index].fate == Fate::Open);
        self.open.iter().copied().find(|index| is_meant(&messages[*index]))
    }
}
