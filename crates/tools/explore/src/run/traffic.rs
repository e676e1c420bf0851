//! Learns a protocol from the messages of one run: which types there are, and which type answers which. Also tells
//! when a moment has come that the nemesis waits for, and counts what has happened for the [`Tally`].
//!
//! Deliberately missing: the bodies of messages.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use splitbrain_core::base::{NodeName, Span, SystemError, Time};
use splitbrain_core::trace::{
    Death, Event, EventHeader, Interest, Measure, MessageEvent, MessageName, NodeEvent, Observer, OperationEvent,
};
use splitbrain_core::wire::ServerRole;
use splitbrain_core::wire::program_disk::DiskOperation;

use crate::run::effects::FaultEffects;
use crate::run::live::LiveRun;
use crate::run::tally::{MAX_TYPES, Tally, TypeTally};

/// How long after a message the death of its sender or recipient counts as one at that message.
const AT_A_MESSAGE: Span = Span::milliseconds(1);

/// How long after a message another of its type on its link is not novel.
const NOVELTY_WINDOW: Span = Span::milliseconds(500);

/// The index of a type of messages, in the order in which the run has first seen them.
pub type TypeIndex = usize;

/// A message, without its body.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct MessageHeader {
    pub from: NodeName,
    pub to: NodeName,
    pub kind: TypeIndex,
}

/// A type of message that a node has sent in the step in which it received another.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Reaction {
    pub kind: TypeIndex,
    /// Whether the message went back to the sender of the other.
    pub is_answer: bool,
}

/// A moment in a run. The death of a server ends every wait.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Cue {
    /// No event: only time ends the wait.
    #[default]
    Never,
    /// So many more instants have had a novel message. A message is novel if its type has not taken its link within
    /// [`NOVELTY_WINDOW`], which excludes heartbeats. An operation, a death, or a change of role or term resets the
    /// window.
    NovelRounds(u64),
    /// A server changes its role or its term.
    Change,
    /// A message of this type is sent.
    Type(TypeIndex),
    /// This server begins a sync that its supervisor sees.
    Sync(NodeName),
}

/// An observer of the messages of a run. Clones share what it has learned.
#[derive(Clone, Default)]
pub struct TrafficObserver(Rc<RefCell<TrafficNotes>>);

#[derive(Default)]
struct TrafficNotes {
    types: Vec<KnownType>,
    /// When each type has last taken each link.
    last_sent: BTreeMap<MessageHeader, Time>,
    /// The message that its recipient is handling.
    cause: Option<MessageHeader>,
    /// The last message that each node has sent or received.
    last: BTreeMap<NodeName, (Time, TypeIndex)>,
    /// The last message between servers, with its time.
    previous: Option<(Time, MessageHeader)>,
    /// The last server that has sent one type to several others at once.
    broadcaster: Option<NodeName>,
    events: BTreeMap<&'static str, u64>,
    cue: Cue,
    /// The last instant that has counted for [`Cue::NovelRounds`].
    last_novel_at: Option<Time>,
    /// Messages that end the wait too, by sender and type.
    also_awaited: Vec<(NodeName, TypeIndex)>,
    is_reached: bool,
    effects: FaultEffects,
}

struct KnownType {
    name: Arc<str>,
    reactions: Vec<Reaction>,
    tally: TypeTally,
}

impl TrafficObserver {
    /// Begins to wait for a cue, or for a message among `also_awaited`, which are senders and types.
    pub(crate) fn wait_for(&self, cue: Cue, also_awaited: Vec<(NodeName, TypeIndex)>) {
        let notes = &mut *self.0.borrow_mut();
        (notes.cue, notes.also_awaited, notes.last_novel_at, notes.is_reached) = (cue, also_awaited, None, false);
    }

    /// Returns whether the wait is over.
    pub(crate) fn is_reached(&self) -> bool {
        self.0.borrow().is_reached
    }

    /// Returns the last server that has sent one type to several others at once, as leaders do.
    pub(crate) fn broadcaster(&self) -> Option<NodeName> {
        self.0.borrow().broadcaster
    }

    /// Returns whether a node has just sent a message of this type, whatever has become of the message.
    pub(crate) fn has_just_sent(&self, node: NodeName, kind: TypeIndex, now: Time) -> bool {
        let notes = self.0.borrow();
        notes.last_sent.iter().any(|(sent, at)| (sent.from, sent.kind) == (node, kind) && now - *at <= AT_A_MESSAGE)
    }

    /// Returns how many types the run has seen.
    pub(crate) fn types(&self) -> usize {
        self.0.borrow().types.len()
    }

    pub(crate) fn name(&self, kind: TypeIndex) -> Arc<str> {
        Arc::clone(&self.0.borrow().types[kind].name)
    }

    /// Returns a message that was sent, unless there are too many types to know its own.
    pub(crate) fn header(&self, message: MessageName<'_>) -> Option<MessageHeader> {
        self.0.borrow_mut().header(message)
    }

    /// Returns what nodes have sent when they received a message of this type.
    pub(crate) fn reactions(&self, kind: TypeIndex) -> Vec<Reaction> {
        self.0.borrow().types[kind].reactions.clone()
    }

    /// Returns the types of messages that a message of this type has answered.
    pub(crate) fn questions(&self, kind: TypeIndex) -> Vec<TypeIndex> {
        let answer = Reaction { kind, is_answer: true };
        let notes = self.0.borrow();
        (0..notes.types.len()).filter(|question| notes.types[*question].reactions.contains(&answer)).collect()
    }

    /// Returns whether a fault that the search has added to this run has had an effect.
    pub(crate) fn has_fault(&self, run: &LiveRun) -> bool {
        self.0.borrow().effects.include_one_of_search(run)
    }

    /// Sets the messages and the events of a tally.
    pub(crate) fn count_into(&self, tally: &mut Tally) {
        let notes = self.0.borrow();
        tally.messages = notes.types.iter().map(|known| (known.name.to_string(), known.tally)).collect();
        tally.events.extend(notes.events.iter().map(|(name, count)| ((*name).to_owned(), *count)));
    }
}

impl Observer for TrafficObserver {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut notes = self.0.borrow_mut();
        notes.effects.note(event);
        match event {
            Event::Node(node, event) => notes.note_node(header.at, *node, event),
            Event::Message(message, event) => notes.note_fate(*message, *event),
            Event::Operation(_, OperationEvent::Invoked(_)) => {
                notes.last_sent.clear();
                notes.count("operations");
            }
            Event::Outside { workload: Some(_), .. } => notes.count("operations"),
            _ => {}
        }
        Ok(())
    }

    fn measure(&mut self, at: Time, measure: &Measure<'_>) {
        let mut notes = self.0.borrow_mut();
        match measure {
            Measure::Sent { message, .. } => notes.note_sent(at, *message),
            Measure::Arrived { message } => {
                notes.cause = notes.header(*message);
                if let Some(MessageHeader { to, kind, .. }) = notes.cause {
                    notes.last.insert(to, (at, kind));
                }
            }
            Measure::Packet { .. } | Measure::Leads { .. } | Measure::Closed { .. } | Measure::WallClock => {}
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}

impl TrafficNotes {
    fn header(&mut self, MessageName { from, to, kind: name, .. }: MessageName<'_>) -> Option<MessageHeader> {
        let kind = self.types.iter().position(|known| &*known.name == name).unwrap_or(self.types.len());
        if kind == self.types.len() && kind < MAX_TYPES {
            self.types.push(KnownType { name: name.into(), reactions: Vec::new(), tally: TypeTally::default() });
        }
        (kind < MAX_TYPES).then_some(MessageHeader { from, to, kind })
    }

    fn count(&mut self, name: &'static str) {
        *self.events.entry(name).or_default() += 1;
    }

    fn note_sent(&mut self, at: Time, message: MessageName<'_>) {
        let Some(sent @ MessageHeader { from, to, kind }) = self.header(message) else { return };
        self.types[kind].tally.sent += 1;
        self.last.insert(from, (at, kind));
        if let Some(cause) = self.cause.filter(|cause| cause.to == from) {
            let (reactions, reaction) =
                (&mut self.types[cause.kind].reactions, Reaction { kind, is_answer: to == cause.from });
            if !reactions.contains(&reaction) {
                reactions.push(reaction);
            }
        }
        if to.is_server()
            && let Some((then, previous)) = self.previous.replace((at, sent))
            && (then, previous.from, previous.kind) == (at, from, kind)
            && previous.to != to
        {
            self.broadcaster = Some(from);
        }
        let is_novel = self.last_sent.insert(sent, at).is_none_or(|last| at - last > NOVELTY_WINDOW);
        self.is_reached |= self.also_awaited.contains(&(from, kind));
        match &mut self.cue {
            Cue::NovelRounds(left) if is_novel && self.last_novel_at.replace(at) != Some(at) => {
                *left = left.saturating_sub(1);
                self.is_reached |= *left == 0;
            }
            Cue::Type(awaited) => self.is_reached |= *awaited == kind,
            Cue::Never | Cue::NovelRounds(_) | Cue::Change | Cue::Sync(_) => {}
        }
    }

    fn note_fate(&mut self, message: MessageName<'_>, event: MessageEvent) {
        let Some(MessageHeader { kind, .. }) = self.header(message) else { return };
        let tally = &mut self.types[kind].tally;
        match event {
            MessageEvent::Lost(_) => tally.lost += 1,
            MessageEvent::Released => tally.late += 1,
            MessageEvent::Duplicated { .. } => tally.duplicated += 1,
            _ => {}
        }
    }

    fn note_node(&mut self, at: Time, node: NodeName, event: &NodeEvent<'_>) {
        match event {
            NodeEvent::Step { messages, changes, .. } => {
                if messages.received.is_none() {
                    self.cause = None;
                }
                if changes.role == Some(ServerRole::Leader) {
                    self.count("leaders");
                }
                if changes.role.is_some() || changes.term.is_some() {
                    self.note_change();
                }
            }
            NodeEvent::Died { death, losses, .. } => {
                let is_within_step = matches!(death, Death::CrashedAfter { .. } | Death::CrashedWaiting);
                self.count(if is_within_step { "deaths within a step" } else { "deaths between steps" });
                if !losses.is_empty() {
                    self.count("losses of unsynced data");
                }
                if let Some((_, kind)) = self.last.remove(&node).filter(|(then, _)| at - *then <= AT_A_MESSAGE) {
                    self.types[kind].tally.deaths += 1;
                }
                // The next fault is likely to matter now.
                self.is_reached = true;
                self.note_change();
            }
            NodeEvent::Started { incarnation, .. } if incarnation.0 > 0 => self.count("restarts"),
            NodeEvent::DiskCall(call) if call.operation == DiskOperation::Sync => {
                self.is_reached |= self.cue == Cue::Sync(node);
            }
            NodeEvent::DiskLost(losses) if !losses.is_empty() => self.count("losses of unsynced data"),
            NodeEvent::Stalled(_) => self.count("stalls of threads"),
            NodeEvent::Paused => self.count("pauses"),
            NodeEvent::ClockFault(_) => self.count("changes of clocks"),
            NodeEvent::DiskFault { .. } => self.count("changes of disks"),
            _ => {}
        }
    }

    fn note_change(&mut self) {
        self.last_sent.clear();
        self.is_reached |= self.cue == Cue::Change;
    }
}
