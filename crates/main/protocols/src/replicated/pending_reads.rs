//! Reads that add no block: a server answers a get from its store, once a majority has confirmed the leader after the
//! get arrived.
//!
//! 1. The server asks the leader for the length of the decided chain, with a [`ReadAttempt`] that is used once.
//! 2. The leader [asks all others](crate::replicated::ReadConfirmations) whether it still leads. Once a
//!    majority has confirmed that, no other leader can have decided anything before the get arrived.
//! 3. The server answers when it has itself decided that many blocks.
//!
//! An answer of the leader counts for every get that arrived before its question was sent, and for none that arrived
//! later. Answers to an earlier incarnation of the server are ignored.
//!
//! Source: Ongaro 2014, "Consensus: Bridging Theory and Practice", section 6.4.

use splitbrain_core::base::{Incarnation, NodeName};
use splitbrain_core::ledger::RequestId;
use splitbrain_core::machine::Outputs;
use splitbrain_core::store::{Operation, Value};

use crate::replicated::log::{ReplicatedLog, respond};
use crate::replicated::messages::{ReadAttempt, ReadIndex, ReadIndexOk, ReplicatedMessage};
use crate::replicated::read_confirmations::{Leadership, ReadConfirmations};

/// The reads that a server has received and not answered, at most one for each client.
#[derive(Debug)]
pub struct PendingReads {
    own: NodeName,
    incarnation: Incarnation,
    attempts: u64,
    reads: Vec<PendingRead>,
}

#[derive(Debug)]
struct PendingRead {
    request: (RequestId, Operation),
    stage: ReadStage,
}

impl PendingRead {
    fn id(&self) -> RequestId {
        self.request.0
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadStage {
    /// The leader was not asked yet.
    New,
    /// The leader was asked, for the first time with this attempt.
    Asked(ReadAttempt),
    /// The read is answered as soon as this many blocks are decided on this server.
    Confirmed(u64),
}

impl PendingReads {
    /// Creates the reads of one incarnation of a server. There are none yet.
    pub fn new(own: NodeName, incarnation: Incarnation) -> Self {
        Self { own, incarnation, attempts: 0, reads: Vec::new() }
    }

    /// Adds a read. A client has one request at a time, so a newer read replaces an older one.
    pub fn add(&mut self, request: RequestId, key: Value) {
        let new = PendingRead { request: (request, Operation::Get { key }), stage: ReadStage::New };
        match self.reads.iter_mut().find(|read| read.id().client == request.client) {
            Some(pending) if request.is_newer_than(&pending.id()) => *pending = new,
            // The client repeats its request, which keeps its stage.
            Some(_) => {}
            None => self.reads.push(new),
        }
    }

    /// Asks the leader about the reads that it was not asked about yet.
    pub fn ask<M: ReplicatedMessage>(&mut self, leadership: Leadership<'_>, outputs: &mut Outputs) {
        self.ask_about::<M>(|stage| stage == ReadStage::New, leadership, outputs);
    }

    /// Asks the leader again about all reads that are not confirmed, because the leader has changed or no answer has
    /// arrived.
    pub fn ask_again<M: ReplicatedMessage>(&mut self, leadership: Leadership<'_>, outputs: &mut Outputs) {
        self.ask_about::<M>(|stage| !matches!(stage, ReadStage::Confirmed(_)), leadership, outputs);
    }

    fn ask_about<M: ReplicatedMessage>(
        &mut self,
        is_selected: impl Fn(ReadStage) -> bool,
        leadership: Leadership<'_>,
        outputs: &mut Outputs,
    ) {
        if matches!(leadership, Leadership::Other(None)) {
            // No leader is known. Return before any read is marked as asked.
            return;
        }
        let Some(attempt) = self.next_attempt(is_selected) else { return };
        match leadership {
            Leadership::Own(confirmations) => confirmations.ask(self.own, attempt),
            Leadership::Other(Some(leader)) if leader != self.own => {
                outputs.send_message(leader, M::from(ReadIndex { attempt }));
            }
            // This server is about to lead, but does not lead yet. `ask_again` follows as soon as any server leads.
            Leadership::Other(_) => {}
        }
    }

    /// Makes a new attempt if `is_selected` selects any read, and marks new reads as asked with it.
    fn next_attempt(&mut self, is_selected: impl Fn(ReadStage) -> bool) -> Option<ReadAttempt> {
        if !self.reads.iter().any(|read| is_selected(read.stage)) {
            return None;
        }
        self.attempts += 1;
        let attempt = ReadAttempt { incarnation: self.incarnation, number: self.attempts };
        // Reads that were asked about before keep their first attempt, because an answer to it is sufficient.
        for read in self.reads.iter_mut().filter(|read| read.stage == ReadStage::New) {
            read.stage = ReadStage::Asked(attempt);
        }
        Some(attempt)
    }

    /// Sends the answers that a majority of `servers` has confirmed. Only a leader may call this.
    pub fn send_confirmed<M: ReplicatedMessage>(
        &mut self,
        confirmations: &mut ReadConfirmations,
        servers: usize,
        outputs: &mut Outputs,
    ) {
        for (asker, answer) in confirmations.take_confirmed(servers) {
            if asker == self.own {
                self.confirm(answer);
            } else {
                outputs.send_message(asker, M::from(answer));
            }
        }
    }

    /// Takes an answer of the leader. It confirms all reads that had arrived when its attempt was made.
    pub fn confirm(&mut self, answer: ReadIndexOk) {
        let ReadIndexOk { attempt, length } = answer;
        if attempt.incarnation != self.incarnation {
            return;
        }
        for read in &mut self.reads {
            if matches!(read.stage, ReadStage::Asked(first) if first <= attempt) {
                read.stage = ReadStage::Confirmed(length);
            }
        }
    }

    /// Answers the confirmed reads whose height is decided on this server.
    pub fn answer(&mut self, log: &ReplicatedLog, outputs: &mut Outputs) {
        self.reads.retain(|PendingRead { request: (request, operation), stage }| {
            let is_ready = matches!(stage, ReadStage::Confirmed(length) if *length <= log.decided());
            if is_ready {
                respond(*request, &log.get(operation.key()), outputs);
            }
            !is_ready
        });
    }

    /// Returns all pending reads, in order of arrival. A read that replaced an older one has the place of that one.
    pub fn iter(&self) -> impl Iterator<Item = &(RequestId, Operation)> {
        self.reads.iter().map(|read| &read.request)
    }

    /// Returns the number of pending reads.
    pub fn count(&self) -> u64 {
        self.reads.len() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ASKER: NodeName = NodeName::server(2);

    fn reads_of(count: u32) -> PendingReads {
        let mut reads = PendingReads::new(ASKER, Incarnation(4));
        for number in 1..=count {
            let request = RequestId { client: NodeName::client(number), session: 0, sequence: 1 };
            reads.add(request, Value::text("a"));
        }
        reads
    }

    fn answered(reads: &mut PendingReads) -> usize {
        let mut outputs = Outputs::default();
        reads.answer(&ReplicatedLog::default(), &mut outputs);
        outputs.drain().count()
    }

    #[test]
    fn read_index_requested_before_read_does_not_confirm_it() {
        let mut reads = reads_of(1);
        let first = reads.next_attempt(|stage| stage == ReadStage::New).unwrap();
        assert_eq!(reads.next_attempt(|stage| stage == ReadStage::New), None, "nothing is new");
        let request = RequestId { client: NodeName::client(9), session: 0, sequence: 1 };
        reads.add(request, Value::text("a"));
        let second = reads.next_attempt(|stage| stage == ReadStage::New).unwrap();
        reads.confirm(ReadIndexOk { attempt: first, length: 0 });
        assert_eq!((answered(&mut reads), reads.count()), (1, 1));
        reads.confirm(ReadIndexOk { attempt: second, length: 0 });
        assert_eq!(answered(&mut reads), 1);
        assert_eq!(reads.next_attempt(|stage| !matches!(stage, ReadStage::Confirmed(_))), None, "nothing waits");
    }

    #[test]
    fn late_response_to_any_attempt_for_read_confirms_it() {
        let mut reads = reads_of(2);
        let first = reads.next_attempt(|stage| stage == ReadStage::New).unwrap();
        let second = reads.next_attempt(|stage| !matches!(stage, ReadStage::Confirmed(_))).unwrap();
        assert_ne!(first, second);
        reads.confirm(ReadIndexOk { attempt: first, length: 0 });
        assert_eq!(answered(&mut reads), 2);
    }

    #[test]
    fn read_index_for_earlier_incarnation_is_ignored() {
        let mut reads = reads_of(1);
        let attempt = reads.next_attempt(|stage| stage == ReadStage::New).unwrap();
        let earlier = ReadAttempt { incarnation: Incarnation(3), number: attempt.number + 1 };
        reads.confirm(ReadIndexOk { attempt: earlier, length: 0 });
        assert_eq!(answered(&mut reads), 0);
    }

    #[test]
    fn read_waits_until_read_index_is_decided() {
        let mut reads = reads_of(1);
        let attempt = reads.next_attempt(|stage| stage == ReadStage::New).unwrap();
        reads.confirm(ReadIndexOk { attempt, length: 1 });
        assert_eq!(answered(&mut reads), 0);
    }
}
