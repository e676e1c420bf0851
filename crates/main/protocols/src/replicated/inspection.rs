//! The reports of a server: its role and term when they change, and parts of its state on request.

use splitbrain_core::ledger::{EntryRecord, RequestId, RequestRecord, Under};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::control::{Inspect, InspectOk, Part};
use splitbrain_core::wire::{ServerRole, StateChange};

use crate::replicated::log::ReplicatedLog;
use crate::replicated::request_table::Place;

/// A server's role, its term or the number of its ballot, and how many requests and blocks are undecided.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReportedStatus {
    /// The server's role.
    pub role: Option<ServerRole>,
    /// The server's term, or the number of its ballot.
    pub term: Option<u64>,
    /// The number of requests and blocks that are not decided.
    pub queued: Option<u64>,
}

impl ReportedStatus {
    /// Adds to `changes` the fields in which `now` differs from the last report, and keeps `now` as the last report.
    pub fn add_changes(&mut self, now: Self, changes: StateChange) -> StateChange {
        let before = std::mem::replace(self, now);
        StateChange {
            role: if now.role != before.role { now.role } else { None },
            term: if now.term != before.term { now.term } else { None },
            queued: if now.queued != before.queued { now.queued } else { None },
            ..changes
        }
    }
}

/// The parts of a server's state that can be inspected: its log, and the requests that wait.
#[derive(Debug)]
pub struct ServerView<'a, U, Q> {
    /// Returns the ballot or term under which the block at a height was accepted. Called only for blocks that are not
    /// decided.
    pub under: U,
    /// The requests that wait to be appended to the log, in order of arrival.
    pub queue: Q,
    /// The log, with its store.
    pub log: &'a ReplicatedLog,
}

impl<'a, U, Q> ServerView<'a, U, Q>
where
    U: Fn(u64) -> Option<Under>,
    Q: Iterator<Item = &'a (RequestId, Operation)>,
{
    /// Answers an inspection with one piece of the part that it asks for.
    pub fn inspect(self, question: &Inspect) -> InspectOk {
        let log = self.log;
        match question.part {
            Part::Store if question.is_for_summary() => InspectOk::summary(question, log.store.summary()),
            Part::Chain if question.is_for_summary() => InspectOk::summary(question, log.chain_summary()),
            Part::Store => InspectOk::store(question, log.store.pairs().skip(question.skipped())),
            Part::Chain => {
                // The log may hold blocks that are not decided. They are not part of the chain that is shown.
                let left = usize::try_from(log.decided().saturating_sub(question.skip)).unwrap_or(usize::MAX);
                InspectOk::chain(question, log.chain.records_after(question.skip).take(left))
            }
            Part::Log => InspectOk::log(question, self.entries(question.skip)),
            Part::Queue => InspectOk::queue(question, self.waiting().skip(question.skipped())),
        }
    }

    /// Returns the accepted blocks after the first `skip`, each marked as decided or not.
    fn entries(self, skip: u64) -> impl Iterator<Item = EntryRecord> {
        let Self { log, under, .. } = self;
        (skip + 1..).zip(log.chain.read(skip, log.accepted())).map(move |(height, block)| {
            let decided = height <= log.decided();
            let request = RequestRecord::of(&block.request, &block.operation);
            let under = if decided { None } else { under(height) };
            EntryRecord { height, request, decided, under }
        })
    }

    /// Returns all undecided requests: first those that have a block in the log, then those that wait for one.
    fn waiting(self) -> impl Iterator<Item = RequestRecord> {
        let log = self.log;
        let undecided = log.chain.blocks_after(log.decided()).iter();
        let undecided = undecided.map(|block| RequestRecord::of(&block.request, &block.operation));
        // A queued request that has entered the log since is already among the blocks.
        let queued = self.queue.filter(|(request, _)| log.place(*request) == Place::New);
        undecided.chain(queued.map(|(request, operation)| RequestRecord::of(request, operation)))
    }
}
