//! All ballots or terms that were ever led: by which server, with which log, and how much of that log each disk holds.

use std::collections::BTreeMap;

use crate::invariants::invariant::{Invariant, InvariantViolation, check};
use crate::invariants::protocol_types::ProtocolTypes;

/// The index of a server, and the number of its incarnation. Violations print it as this pair.
type ServerIncarnation = (usize, u32);

/// The log that was led under one ballot or term.
#[derive(Debug)]
pub struct LedLog<S: ProtocolTypes> {
    /// The server that led, and its incarnation.
    pub by: ServerIncarnation,
    /// The log of the leader.
    pub log: Vec<S::Entry>,
    /// How much of the log is, or was, on the disk of each server under this ballot or term.
    pub kept: Vec<usize>,
}

/// The leaders of all ballots or terms.
#[derive(Debug)]
pub struct Leaders<S: ProtocolTypes> {
    servers: usize,
    /// The first candidate that was seen with each ballot or term.
    candidates: BTreeMap<S::Number, ServerIncarnation>,
    led: BTreeMap<S::Number, LedLog<S>>,
}

impl<S: ProtocolTypes> Leaders<S> {
    /// Creates an empty set of leaders, for a cluster of `servers` servers.
    pub fn new(servers: usize) -> Self {
        Self { servers, candidates: BTreeMap::new(), led: BTreeMap::new() }
    }

    /// Checks that only one server tries to lead with a number, where other nodes can see it.
    pub fn observe_candidate(&mut self, number: S::Number, by: ServerIncarnation) -> Result<(), InvariantViolation> {
        let first = *self.candidates.entry(number).or_insert(by);
        check(Invariant::ElectionSafety, first == by, || {
            format!("term or ballot {number:?} has two candidates (server index, incarnation): {first:?} and {by:?}")
        })
    }

    /// Notes the log with which a server leads, and checks that the server is the only leader and has only appended.
    pub fn lead(
        &mut self,
        number: S::Number,
        by: ServerIncarnation,
        log: &[S::Entry],
    ) -> Result<(), InvariantViolation> {
        let new = || LedLog { by, log: Vec::new(), kept: vec![0; self.servers] };
        let led = self.led.entry(number).or_insert_with(new);
        check(Invariant::ElectionSafety, led.by == by, || {
            format!("term or ballot {number:?} has two leaders (server index, incarnation): {:?} and {by:?}", led.by)
        })?;
        let known = led.log.len();
        check(Invariant::LeaderAppendOnly, log.starts_with(&led.log), || {
            format!("the leader of term or ballot {number:?} rewrote its log")
        })?;
        led.log.extend_from_slice(&log[known..]);
        Ok(())
    }

    /// Returns what was led under a ballot or term.
    pub fn led(&self, number: S::Number) -> Option<&LedLog<S>> {
        self.led.get(&number)
    }

    /// Notes that a server's disk holds `log` under a ballot or term. Returns how much of the leader's log is on the
    /// disks of a majority now.
    pub fn keep(&mut self, number: S::Number, server: usize, log: &[S::Entry]) -> usize {
        let Some(led) = self.led.get_mut(&number) else { return 0 };
        let same = led.log.iter().zip(log).take_while(|(one, other)| one == other).count();
        led.kept[server] = led.kept[server].max(same);
        let mut kept = led.kept.clone();
        kept.sort_unstable_by(|one, other| other.cmp(one));
        // In descending order, the middle element is the one that completes a majority.
        kept[kept.len() / 2]
    }

    /// Returns the logs of all leaders with a greater ballot or term.
    pub fn above(&self, number: S::Number) -> impl Iterator<Item = (&S::Number, &LedLog<S>)> {
        self.led.range(number..).skip_while(move |(other, _)| **other == number)
    }
}
