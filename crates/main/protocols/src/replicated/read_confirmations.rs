//! Reads that add no block, at the leader: it tells the length of the chain only after a majority has confirmed that it
//! leads.
//!
//! The leader asks all others whether it still leads, with the next of its sequence numbers. When a majority has echoed
//! that number or a later one, no other leader can have decided anything before the question arrived. A leader knows
//! the length of the decided chain only once something of its own term or ballot is decided: until then questions wait.
//!
//! Deliberately missing: the messages that carry the numbers and their echoes, and the term or ballot within which
//! numbers count. Each protocol defines them.

use std::collections::BTreeMap;

use splitbrain_core::base::NodeName;

use crate::replicated::messages::{ReadAttempt, ReadIndexOk};
use crate::replicated::progress::reached_by_majority;

/// Who leads, as seen by a server that handles requests.
#[derive(Debug)]
pub enum Leadership<'l> {
    /// This server leads, and confirms reads here.
    Own(&'l mut ReadConfirmations),
    /// This server may not propose. It takes the given server for the leader. That can be this server itself, while it
    /// prepares to lead or hands leadership over.
    Other(Option<NodeName>),
}

/// Questions to a leader that wait until a majority has confirmed it.
///
/// Invariant: `sent` is in ascending order of sequence numbers and of lengths.
#[derive(Debug, Default)]
pub struct ReadConfirmations {
    /// The last sequence number that was sent.
    sequence: u64,
    /// Questions that have no sequence number yet.
    new: Vec<(NodeName, ReadAttempt)>,
    /// Questions whose sequence number a majority has not echoed yet.
    sent: Vec<SentConfirmation>,
    /// The greatest sequence number that each other server has echoed.
    echoes: BTreeMap<NodeName, u64>,
}

#[derive(Clone, Copy, Debug)]
struct SentConfirmation {
    sequence: u64,
    asker: NodeName,
    attempt: ReadAttempt,
    length: u64,
}

impl ReadConfirmations {
    /// Adds a question of a server, which may be the leader itself. At most two questions of each server wait for
    /// echoes: the oldest, which is answered first, and the latest, whose answer counts for all between them.
    pub fn ask(&mut self, asker: NodeName, attempt: ReadAttempt) {
        self.new.push((asker, attempt));
    }

    /// Gives new questions the next sequence number, with `length` as their answer. Returns whether there are new
    /// questions: if so, the caller has to send the number to all others.
    pub fn begin(&mut self, length: u64) -> bool {
        if self.new.is_empty() {
            return false;
        }
        self.sequence += 1;
        assert!(self.sent.last().is_none_or(|last| last.length <= length), "what is decided never shrinks");
        for (asker, attempt) in std::mem::take(&mut self.new) {
            // Of the questions of one server, the oldest stays and the second is replaced.
            let mut indices = (0..self.sent.len()).filter(|&index| self.sent[index].asker == asker);
            if let Some(second) = indices.nth(1) {
                self.sent.remove(second);
            }
            self.sent.push(SentConfirmation { sequence: self.sequence, asker, attempt, length });
        }
        true
    }

    /// Returns the last sequence number, which all others are asked to echo.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns whether any question waits for echoes.
    pub fn is_waiting(&self) -> bool {
        !self.sent.is_empty()
    }

    /// Notes that another server has echoed a sequence number. Callers leave out learners, which count for no majority.
    pub fn echo(&mut self, from: NodeName, sequence: u64) {
        let echoed = self.echoes.entry(from).or_default();
        *echoed = sequence.max(*echoed);
    }

    /// Removes the questions that a majority of `servers` has confirmed. Returns each answer with the server that
    /// asked.
    pub fn take_confirmed(&mut self, servers: usize) -> Vec<(NodeName, ReadIndexOk)> {
        if self.sent.is_empty() {
            return Vec::new();
        }
        // The leader counts itself, with the last number that it sent.
        let echoed = reached_by_majority(self.echoes.values().copied().chain([self.sequence]), servers);
        let count = self.sent.partition_point(|sent| sent.sequence <= echoed);
        let answer = |SentConfirmation { asker, attempt, length, .. }| (asker, ReadIndexOk { attempt, length });
        self.sent.drain(..count).map(answer).collect()
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_core::base::Incarnation;

    use super::*;

    const ASKER: NodeName = NodeName::server(2);

    #[test]
    fn majority_confirms_only_earlier_reads() {
        let attempt = |number| ReadAttempt { incarnation: Incarnation(0), number };
        let mut confirmations = ReadConfirmations::default();
        confirmations.ask(ASKER, attempt(1));
        assert!(confirmations.begin(7));
        assert!(!confirmations.begin(7));
        confirmations.ask(ASKER, attempt(2));
        assert!(confirmations.begin(9));
        confirmations.echo(NodeName::server(3), 1);
        assert_eq!(confirmations.take_confirmed(5), [], "two of five");
        confirmations.echo(NodeName::server(4), 2);
        assert_eq!(confirmations.take_confirmed(5), [(ASKER, ReadIndexOk { attempt: attempt(1), length: 7 })]);
        confirmations.echo(NodeName::server(3), 1);
        assert_eq!(confirmations.take_confirmed(5), []);
        confirmations.echo(NodeName::server(3), 2);
        assert_eq!(confirmations.take_confirmed(5), [(ASKER, ReadIndexOk { attempt: attempt(2), length: 9 })]);
    }

    #[test]
    fn at_most_two_confirmations_wait_per_server() {
        let mut confirmations = ReadConfirmations::default();
        let attempt = |number| ReadAttempt { incarnation: Incarnation(0), number };
        for number in 1..=100 {
            confirmations.ask(ASKER, attempt(number));
            confirmations.begin(number);
        }
        confirmations.echo(NodeName::server(3), 100);
        let told = [1, 100].map(|number| (ASKER, ReadIndexOk { attempt: attempt(number), length: number }));
        assert_eq!(confirmations.take_confirmed(3), told);
    }

    #[test]
    fn one_server_is_a_majority_by_itself() {
        let mut confirmations = ReadConfirmations::default();
        confirmations.ask(ASKER, ReadAttempt { incarnation: Incarnation(0), number: 1 });
        assert!(confirmations.begin(0));
        assert_eq!(confirmations.take_confirmed(1).len(), 1);
    }
}
