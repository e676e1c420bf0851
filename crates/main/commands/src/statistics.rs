//! Computes the metrics of a run: operations and their latencies, the time without a leader, and the traffic.
//!
//! `docs/writing/stores.md` says what each metric means.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, SystemError, Time};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Event, EventHeader, Interest, Leader, Measure, NodeEvent, Observer, OperationEvent};
use splitbrain_core::wire::{Completion, ErrorCode};

/// Computes the metrics of a run. Clones share them: one observes the run, and another returns the result.
#[derive(Clone, Default)]
pub struct Statistics(Rc<RefCell<Gathered>>);

impl Statistics {
    /// Returns the metrics so far. They are complete when the run is over.
    #[must_use]
    pub fn figures(&self) -> Figures {
        self.0.borrow().figures.clone()
    }
}

/// The metrics of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// How many operations were answered by a server, whatever the answer.
    pub answered: u64,
    /// How many operations timed out, or had not ended when the run stopped: it is not known whether they took effect.
    pub unknown: u64,
    /// How many operations ended because their clients had no server.
    pub without_server: u64,
    /// How long there was no leader with a majority, from the start of the first server on.
    pub time_without_leader: Span,
    /// How often the leader changed: to another server, or to the same one in a greater term. The first leader is no
    /// change.
    pub leader_changes: u64,
    /// The latencies of answered operations.
    pub latencies: Latencies,
    /// The latencies of answered `get` operations.
    pub get_latencies: Latencies,
    /// The traffic of each message type, in byte order of the types.
    pub traffic: BTreeMap<String, Traffic>,
}

impl Figures {
    /// Returns the traffic of all message types together.
    #[must_use]
    pub fn total_traffic(&self) -> Traffic {
        let mut total = Traffic::default();
        for traffic in self.traffic.values() {
            total.messages += traffic.messages;
            total.bytes += traffic.bytes;
        }
        total
    }
}

/// The number and the size of messages that were sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// The number of messages.
    pub messages: u64,
    /// The length of their bodies together, in bytes.
    pub bytes: u64,
}

/// The latencies of operations, in virtual time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Latencies {
    /// How many operations had each latency.
    counts: BTreeMap<Span, u64>,
}

impl Latencies {
    /// Adds the latency of an operation.
    pub fn add(&mut self, latency: Span) {
        *self.counts.entry(latency).or_default() += 1;
    }

    /// Returns whether there are no latencies.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    /// Returns the least latency that at least `percent` % of all latencies do not exceed; `None` if there are none.
    /// This is the percentile by nearest rank, which is always one of the latencies.
    #[must_use]
    pub fn percentile(&self, percent: u64) -> Option<Span> {
        let total: u64 = self.counts.values().sum();
        let rank = (total * percent).div_ceil(100);
        let mut counted = 0;
        for (latency, count) in &self.counts {
            counted += count;
            if counted >= rank {
                return Some(*latency);
            }
        }
        None
    }
}

/// The metrics so far, and what is needed to continue them.
#[derive(Default)]
struct Gathered {
    figures: Figures,
    /// The operation in progress of each client.
    open: BTreeMap<NodeName, BegunOperation>,
    /// Whether a server was started.
    has_servers: bool,
    /// Since when there is no leader; `None` while there is one, and before the first server starts.
    leaderless_since: Option<Time>,
    /// The last leader.
    last_leader: Option<Leader>,
}

/// An operation in progress.
struct BegunOperation {
    at: Time,
    is_get: bool,
}

impl Gathered {
    fn begin(&mut self, at: Time, client: NodeName, operation: &Operation) {
        let is_get = matches!(operation, Operation::Get { .. });
        let before = self.open.insert(client, BegunOperation { at, is_get });
        assert!(before.is_none(), "{client} has two operations under way");
    }

    fn end(&mut self, now: Time, client: NodeName, completion: &Completion) {
        let BegunOperation { at, is_get } = self.open.remove(&client).expect("an operation that ends was begun");
        match completion {
            // `NO_SERVER` is definite too, but comes from the client: no server was asked.
            Completion::Error(error) if error.code == ErrorCode::NO_SERVER => self.figures.without_server += 1,
            Completion::Error(error) if !error.code.is_definite() => self.figures.unknown += 1,
            Completion::Ok(_) | Completion::Error(_) => {
                self.figures.answered += 1;
                self.figures.latencies.add(now - at);
                if is_get {
                    self.figures.get_latencies.add(now - at);
                }
            }
        }
    }

    /// Counts the time without a leader from the start of the first server on.
    fn start(&mut self, at: Time, node: NodeName) {
        if node.is_server() && !self.has_servers {
            self.has_servers = true;
            self.leaderless_since = Some(at);
        }
    }

    /// Takes note of a new leader, of a new term, or that there is no leader any more.
    fn lead(&mut self, at: Time, leader: Option<Leader>) {
        self.end_leaderless(at);
        match leader {
            None => self.leaderless_since = Some(at),
            Some(leader) => {
                let follows = |last: Leader| last.server != leader.server || last.term < leader.term;
                if self.last_leader.is_some_and(follows) {
                    self.figures.leader_changes += 1;
                }
                self.last_leader = Some(leader);
            }
        }
    }

    fn end_leaderless(&mut self, at: Time) {
        if let Some(since) = self.leaderless_since.take() {
            self.figures.time_without_leader = self.figures.time_without_leader + (at - since);
        }
    }

    /// Completes the metrics at the end of the run. Operations in progress count as unknown. A second call changes
    /// nothing: `Stopped` may follow `End`.
    fn conclude(&mut self, at: Time) {
        self.end_leaderless(at);
        self.figures.unknown += std::mem::take(&mut self.open).len() as u64;
    }
}

impl Observer for Statistics {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut gathered = self.0.borrow_mut();
        match event {
            Event::Node(node, NodeEvent::Started { .. }) => gathered.start(header.at, *node),
            Event::Operation(client, event) => match event {
                OperationEvent::Invoked(operation) => gathered.begin(header.at, *client, operation),
                OperationEvent::Completed { completion, requests: _ } => gathered.end(header.at, *client, completion),
                // The operation had timed out, and counts as unknown already.
                OperationEvent::AnsweredLate { .. } => {}
            },
            Event::Stopped { .. } | Event::End { .. } => gathered.conclude(header.at),
            Event::Begun { .. }
            | Event::Script(_)
            | Event::Node(..)
            | Event::Message(..)
            | Event::Outside { .. }
            | Event::Connection(..)
            | Event::Partitioned { .. } => {}
        }
        Ok(())
    }

    fn measure(&mut self, at: Time, measure: &Measure<'_>) {
        let mut gathered = self.0.borrow_mut();
        match measure {
            Measure::Sent { message, body } => {
                let of_type = gathered.figures.traffic.entry(message.kind.to_owned()).or_default();
                of_type.messages += 1;
                of_type.bytes += body.length();
            }
            Measure::Leads { leader } => gathered.lead(at, *leader),
            Measure::Arrived { .. } | Measure::Packet { .. } | Measure::Closed { .. } | Measure::WallClock => {}
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures, Interest::Leader]
    }
}

#[cfg(test)]
mod tests;
