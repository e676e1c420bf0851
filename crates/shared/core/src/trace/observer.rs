//! Observers of a run, and the [`Trace`] that passes events to them.
//!
//! Steps are rendered as text only if an observer wants lines, and measures are taken only if one wants them.

use std::any::Any;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::base::{NodeName, SystemError, Time};
use crate::finding::Finding;
use crate::machine::Payload;
use crate::trace::{Annotation, Event, FaultChange, MessageName, NodeEvent, PacketFate, ScriptEvent};

/// The number and the time of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventHeader {
    /// The number, from 1. The saved trace and the history refer to an event by it.
    pub event: u64,
    /// The time.
    pub at: Time,
}

/// Receives every event of a run.
pub trait Observer {
    /// Receives the next event. Times never decrease.
    ///
    /// # Errors
    /// Writing what the observer makes of the event has failed.
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError>;

    /// Returns what the observer wants besides events.
    fn interests(&self) -> &'static [Interest] {
        &[]
    }

    /// Receives the next measure, if the observer wants measures.
    fn measure(&mut self, _at: Time, _measure: &Measure<'_>) {}

    /// Receives what a server does, if the observer wants that.
    fn watch(&mut self, _at: Time, _server: NodeName, _activity: &ServerActivity<'_>) {}

    /// Receives the changes of the faults of links since the last event, if the observer wants them.
    fn note_link_faults(&mut self, _faults: &[FaultChange]) {}

    /// Receives a gap that is not an event.
    fn note_gap(&mut self, _gap: &Finding) {}

    /// Receives a fact that belongs to the next event.
    fn annotate(&mut self, _annotation: &Annotation) {}
}

/// What a run produces only if an observer wants it, because it takes time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interest {
    /// The lines of steps as text.
    Lines,
    /// Each [`Measure`].
    Measures,
    /// The leader, as a measure.
    Leader,
    /// Each [`ServerActivity`].
    Servers,
    /// The changes of the faults of links.
    LinkFaults,
}

/// A measure of a run. It follows from events, so it has no number, and is in no trace, hash or history.
#[derive(Clone, Copy, Debug)]
pub enum Measure<'a> {
    /// A message is sent. Each message counts once: neither its copy nor its release counts again.
    Sent {
        /// The message.
        message: MessageName<'a>,
        /// Its body.
        body: &'a Payload,
    },
    /// A packet of a program with its own network is sent, arrives, or is lost.
    Packet {
        /// The packet, starting with its IP header.
        bytes: &'a [u8],
        /// What happens to it.
        fate: PacketFate,
    },
    /// A message arrives at its recipient, or a copy of it does.
    Arrived {
        /// The message.
        message: MessageName<'a>,
    },
    /// The leader has changed, or its term, or there is no leader any more.
    Leads {
        /// The leader from now on.
        leader: Option<Leader>,
    },
    /// The script has changed links: these directions between servers, from sender to recipient, are cut or held from
    /// now on.
    Closed {
        /// The closed directions, in ascending order.
        links: &'a [(NodeName, NodeName)],
    },
    /// The run follows the wall clock from now on, because a program cannot run in virtual time.
    WallClock,
}

/// What a server in the master's memory does. Like a measure, it is in no trace.
#[derive(Clone, Copy, Debug)]
pub enum ServerActivity<'a> {
    /// The server has taken a step. Its outputs have not been executed yet.
    Stepped {
        /// Whether the step writes to the server's disk.
        writes: bool,
        /// The machines of all servers that run, in the order of their names.
        machines: &'a [ServerMachine<'a>],
    },
    /// The server's disk has completed a sync.
    Synced,
}

/// A server, and its [`Machine`](crate::machine::Machine) as a value of whatever type it is.
pub type ServerMachine<'a> = (NodeName, &'a dyn Any);

/// The leader of a cluster: a server that runs, reports that it leads, and is connected to a majority in both
/// directions. Learners and paused servers do not count for the majority. Of several such servers, the one with the
/// greatest term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leader {
    /// Which server.
    pub server: NodeName,
    /// The number of its ballot or term, if it reported any.
    pub term: Option<u64>,
}

/// The observers of a run.
#[derive(Default)]
pub struct Trace {
    observers: Vec<Box<dyn Observer>>,
    /// The indices of the observers that want measures.
    measurers: Vec<usize>,
    /// A bit for each [`Interest`] that any observer has.
    interests: u8,
    events: u64,
    /// The indices of the observers that end with this attempt at the run.
    attempt_observers: Vec<usize>,
    muted: Option<MutedObservers>,
    /// The digest of the events of this attempt, if the run can start again.
    pub digest: Option<PrefixDigest>,
}

/// The observers that outlast an attempt, set aside while a restarted run repeats what they have seen.
struct MutedObservers {
    observers: Vec<Box<dyn Observer>>,
    /// How many events they have received.
    events: u64,
}

impl Trace {
    /// Adds an observer of all events from now on.
    pub fn add(&mut self, observer: Box<dyn Observer>) {
        for &interest in observer.interests() {
            self.interests |= 1 << interest as u8;
        }
        if observer.interests().contains(&Interest::Measures) {
            self.measurers.push(self.observers.len());
        }
        self.observers.push(observer);
    }

    /// Adds an observer that each attempt at the run adds again. It gets events while the trace is muted.
    pub fn add_for_attempt(&mut self, observer: Box<dyn Observer>) {
        self.attempt_observers.push(self.observers.len());
        self.add(observer);
    }

    /// Passes nothing to the observers until [`unmute`](Self::unmute). Their interests remain.
    pub fn mute(&mut self) {
        // From the back, so that the remaining indices stay valid.
        while let Some(index) = self.attempt_observers.pop() {
            self.observers.remove(index);
        }
        self.measurers.clear();
        let observers = std::mem::take(&mut self.observers);
        self.muted = Some(MutedObservers { observers, events: self.events });
    }

    /// Begins another attempt with a muted trace.
    pub fn rewind(&mut self) {
        *self = Self { muted: self.muted.take(), interests: self.interests, ..Self::default() };
    }

    /// Lets the observers continue where they have stopped.
    pub fn unmute(&mut self) {
        let Some(MutedObservers { observers, events }) = self.muted.take() else { return };
        self.events = events;
        for observer in observers {
            self.add(observer);
        }
    }

    /// Returns whether the run repeats what the observers know already.
    #[must_use]
    pub fn is_muted(&self) -> bool {
        self.muted.is_some()
    }

    /// Returns whether any observer has this interest.
    #[must_use]
    pub fn wants(&self, interest: Interest) -> bool {
        self.interests & (1 << interest as u8) != 0
    }

    /// Returns the number that the next event gets.
    #[must_use]
    pub fn next_event(&self) -> u64 {
        self.events + 1
    }

    /// Passes changes of the faults of links to every observer.
    pub fn note_link_faults(&mut self, faults: &[FaultChange]) {
        for observer in &mut self.observers {
            observer.note_link_faults(faults);
        }
    }

    /// Passes a gap that is not an event to every observer.
    pub fn note_gap(&mut self, gap: &Finding) {
        for observer in &mut self.observers {
            observer.note_gap(gap);
        }
    }

    /// Passes a fact that belongs to the next event to every observer.
    pub fn annotate(&mut self, annotation: &Annotation) {
        for observer in &mut self.observers {
            observer.annotate(annotation);
        }
    }

    /// Passes a measure to every observer that wants measures.
    pub fn measure(&mut self, at: Time, measure: Measure<'_>) {
        for index in &self.measurers {
            self.observers[*index].measure(at, &measure);
        }
    }

    /// Passes what a server does to every observer.
    pub fn watch(&mut self, at: Time, server: NodeName, activity: ServerActivity<'_>) {
        for observer in &mut self.observers {
            observer.watch(at, server, &activity);
        }
    }

    /// Passes an event to every observer, even if one of them fails: when standard output is closed, the record is
    /// needed most.
    ///
    /// # Errors
    /// An observer has failed; the first of several errors is returned.
    pub fn record(&mut self, at: Time, event: Event<'_>) -> Result<(), SystemError> {
        self.events += 1;
        if let Some(digest) = &mut self.digest {
            digest.add(at, &event);
        }
        let header = EventHeader { event: self.events, at };
        let mut result = Ok(());
        for observer in &mut self.observers {
            if let Err(error) = observer.observe(header, &event) {
                result = result.and(Err(error));
            }
        }
        result
    }
}

/// Shows whether an attempt at a run has repeated the last one. Unlike the trace hash, it formats nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PrefixDigest {
    /// The times of all events, and which of them are steps, printed lines and findings.
    pub order: u64,
    /// The bytes of those.
    pub content: u64,
}

impl PrefixDigest {
    fn add(&mut self, at: Time, event: &Event<'_>) {
        let (kind, bytes): (u64, &[u8]) = match event {
            Event::Node(_, NodeEvent::Step { outputs, .. }) => (1, outputs),
            Event::Node(_, NodeEvent::Printed { text }) | Event::Script(ScriptEvent::Printed { text }) => {
                (2, text.as_bytes())
            }
            Event::Script(ScriptEvent::Finding { text, .. }) => (3, text.as_bytes()),
            _ => (0, &[]),
        };
        self.order = xxh3_64_with_seed(&at.0.to_le_bytes(), self.order ^ kind);
        self.content = xxh3_64_with_seed(bytes, self.content);
    }
}
