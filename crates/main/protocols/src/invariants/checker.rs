//! Checks invariants over all servers and their whole history.
//!
//! Each state is checked three times: when a server enters it, when its records are durable, and when other nodes can
//! see it. Entries that a majority of disks holds under one ballot or term are *chosen*. The checker finds them from
//! the disks alone, and compares every decision and answer with them.

use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::Payload;
use splitbrain_core::wire::control::ReadMode;

use crate::invariants::answers::Answers;
use crate::invariants::chosen_log::ChosenLog;
use crate::invariants::invariant::{Invariant, InvariantViolation, check};
use crate::invariants::leaders::Leaders;
use crate::invariants::protocol_types::LogEntry;
use crate::invariants::protocol_under_test::{MessageClaim, ProtocolUnderTest, ServerStep, message_in};
use crate::invariants::server_name;
use crate::invariants::state::{ObservedRole, ServerState};

/// The states of one server.
#[derive(Debug, Default)]
struct ObservedServer<S: ProtocolUnderTest> {
    life: u32,
    /// The state that the server holds.
    now: Rc<ServerState<S>>,
    /// The state that the server's disk holds.
    durable: Rc<ServerState<S>>,
    /// The states after the durable one, in order.
    unsynced: Vec<Rc<ServerState<S>>>,
    /// Whether the server has ever lost its disk.
    is_learner: bool,
    /// The number of the server's decided entries that were compared with the chosen log.
    verified: usize,
}

/// Checks the invariants of a run.
#[derive(Debug)]
pub struct Checker<S: ProtocolUnderTest> {
    servers: Vec<ObservedServer<S>>,
    /// All leaders so far.
    pub leaders: Leaders<S>,
    /// The chosen log.
    pub chosen: ChosenLog<S>,
    /// The answers to clients.
    pub answers: Answers,
}

/// The beginning of another incarnation of a server.
#[derive(Clone, Copy, Debug)]
pub struct ServerLife {
    /// How many incarnations there were before.
    pub number: u32,
    /// Whether all records that were not synced are lost.
    pub lost_all_unsynced: bool,
    /// Whether the whole disk is lost.
    pub is_wiped: bool,
}

impl<S: ProtocolUnderTest> Checker<S> {
    /// Creates the checker of a cluster whose servers were never started, and answer gets as `reads` says.
    pub fn new(servers: usize, reads: ReadMode) -> Self {
        Self {
            servers: (0..servers).map(|_| ObservedServer::default()).collect(),
            leaders: Leaders::new(servers),
            chosen: ChosenLog::new(),
            answers: Answers::new(reads),
        }
    }

    /// Returns the state that a server holds.
    pub fn now(&self, index: usize) -> &Rc<ServerState<S>> {
        &self.servers[index].now
    }

    /// Returns the state that a server's disk holds.
    pub fn durable(&self, index: usize) -> &ServerState<S> {
        &self.servers[index].durable
    }

    /// Returns whether a server has lost its disk.
    pub fn is_learner(&self, index: usize) -> bool {
        self.servers[index].is_learner
    }

    /// Checks the state with which a server begins another incarnation.
    pub fn recover(&mut self, index: usize, server: &S::Server, life: ServerLife) -> Result<(), InvariantViolation> {
        let observed = &mut self.servers[index];
        let now = S::look(server);
        observed.is_learner |= life.is_wiped;
        if life.is_wiped {
            observed.durable = Rc::default();
        }
        let durable = &observed.durable;
        let claims_learner = S::is_learner(server);
        check(Invariant::PassiveLearner, observed.is_learner == claims_learner, || {
            format!("{} reports learner={claims_learner}, expected learner={}", server_name(index), observed.is_learner)
        })?;
        S::check_promises(server_name(index), &durable.promises, &now.promises)?;
        // If some unsynced records have survived, the recovered state may be ahead of the durable one.
        check(Invariant::Persisted, !life.lost_all_unsynced || !now.differs_on_disk_from(durable), || {
            format!("{} recovered {now:?}, but its durable state was {durable:?}", server_name(index))
        })?;
        observed.life = life.number;
        observed.now = Rc::new(now);
        observed.verified = 0;
        let now = Rc::clone(&observed.now);
        self.recover_unsynced(index, &now)?;
        // The server has read this state from its disk.
        self.sync(index, &now)
    }

    /// Notes which unsynced states of the earlier incarnation have reached the disk. Records survive in their order, so
    /// every part of the log that is found there was on the disk before, under each ballot or term up to the recovered
    /// one, even though no sync has reported it.
    fn recover_unsynced(&mut self, index: usize, found: &ServerState<S>) -> Result<(), InvariantViolation> {
        for state in std::mem::take(&mut self.servers[index].unsynced) {
            if S::kept_under(&state) <= S::kept_under(found) {
                let log = state.log[..found.common_length(&state)].to_vec();
                self.sync(index, &Rc::new(ServerState { log, ..ServerState::clone(&state) }))?;
            }
        }
        Ok(())
    }

    /// Checks the state of a server after a step.
    pub fn observe(&mut self, index: usize, now: ServerState<S>) -> Result<(), InvariantViolation> {
        let before = Rc::clone(&self.servers[index].now);
        if now == *before {
            return Ok(());
        }
        let same = now.common_length(&before);
        let of = server_name(index);
        check(Invariant::DecidedIsFinal, same >= before.decided && now.decided >= before.decided, || {
            format!(
                "{of} had {} decided entries, but kept {same} entries and now has {} decided",
                before.decided, now.decided
            )
        })?;
        check(Invariant::DecidedIsFinal, now.decided <= now.log.len(), || {
            format!("{of} decided entries that are not in its log")
        })?;
        S::check_promises(of, &before.promises, &now.promises)?;
        let is_learner = self.is_learner(index);
        S::check_step(&ServerStep { of, before: &before, now: &now, same, is_learner })?;
        check(Invariant::PassiveLearner, !(is_learner && now.role != ObservedRole::Follower), || {
            format!("learner {of} tried to become leader: {now:?}")
        })?;
        self.observe_log(index, &now, same)?;
        let observed = &mut self.servers[index];
        observed.now = Rc::new(now);
        observed.unsynced.push(Rc::clone(&observed.now));
        Ok(())
    }

    /// Checks a server's log, whose first `same` entries have not changed.
    pub fn observe_log(&mut self, index: usize, now: &ServerState<S>, same: usize) -> Result<(), InvariantViolation> {
        for (position, entry) in now.log.iter().enumerate().skip(same) {
            let Some(block) = entry.block() else { continue };
            let mut earlier = now.log[..position].iter().filter_map(LogEntry::block);
            let is_duplicate = earlier.any(|other| other.request == block.request);
            check(Invariant::UniqueRequests, !is_duplicate, || {
                format!("{} has request {:?} twice in its log", server_name(index), block.request)
            })?;
        }
        if let ObservedRole::Leader(number) = now.role {
            self.observe_leader(index, number, &now.log)?;
        }
        S::check_log(self, server_name(index), now, same)
    }

    /// Records the log of a leader, and checks that it has all entries that were chosen under smaller ballots or terms.
    fn observe_leader(&mut self, index: usize, number: S::Number, log: &[S::Entry]) -> Result<(), InvariantViolation> {
        let leader = (index, self.servers[index].life);
        self.leaders.lead(number, leader, log)?;
        let missing = self
            .chosen
            .log
            .iter()
            .enumerate()
            .find(|(position, (entry, chosen_under))| *chosen_under < number && log.get(*position) != Some(entry));
        check(Invariant::LeaderCompleteness, missing.is_none(), || {
            format!("the leader of term or ballot {number:?} lacks a chosen entry: {missing:?}")
        })
    }

    /// Checks that a server persists its changes when it flushes. `before` is its state at the last flush, and `writes`
    /// tells whether it writes a record now.
    pub fn flush(&self, index: usize, before: &ServerState<S>, writes: bool) -> Result<(), InvariantViolation> {
        let is_unpersisted = !writes && self.now(index).differs_on_disk_from(before);
        check(Invariant::Persisted, !is_unpersisted, || {
            format!("{} changed its persistent state without writing it to disk", server_name(index))
        })
    }

    /// Notes that a state of a server is on its disk, and finds the entries that are chosen by that.
    pub fn sync(&mut self, index: usize, state: &Rc<ServerState<S>>) -> Result<(), InvariantViolation> {
        let observed = &mut self.servers[index];
        observed.durable = Rc::clone(state);
        if let Some(position) = observed.unsynced.iter().position(|unsynced| Rc::ptr_eq(unsynced, state)) {
            observed.unsynced.drain(..=position);
        }
        // A learner's disk counts for no majority.
        if observed.is_learner {
            return Ok(());
        }
        let Some(number) = S::kept_under(state) else { return Ok(()) };
        let held_by_majority = self.leaders.keep(number, index, &state.log);
        self.choose(number, held_by_majority)
    }

    /// Marks the first `length` entries of the leader of `number` as chosen, now that a majority of disks holds them.
    /// Checks that they agree with all earlier choices and all later leaders.
    fn choose(&mut self, number: S::Number, length: usize) -> Result<(), InvariantViolation> {
        let Some(led) = self.leaders.led(number) else { return Ok(()) };
        let kept = &led.log[..length];
        // In Raft, entries of earlier terms are chosen only together with one of this term.
        if !kept.last().is_some_and(|last| S::is_chosen_by(last, number)) {
            return Ok(());
        }
        for (position, entry) in kept.iter().enumerate() {
            if position < self.chosen.length() {
                check(Invariant::LeaderCompleteness, self.chosen.is_at(position, entry), || {
                    format!(
                        "term or ballot {number:?} chose {entry:?} at index {position}, but {:?} was already chosen",
                        self.chosen.log[position]
                    )
                })?;
                continue;
            }
            // Leaders of greater ballots or terms may have been elected already.
            for (above, other) in self.leaders.above(number) {
                check(Invariant::LeaderCompleteness, other.log.get(position) == Some(entry), || {
                    format!(
                        "term or ballot {number:?} chose {entry:?} at index {position}, but the leader of {above:?} \
                         has {:?}",
                        other.log.get(position)
                    )
                })?;
            }
            self.chosen.push(entry.clone(), number);
        }
        Ok(())
    }

    /// Checks a state that other nodes can see.
    pub fn show(&mut self, index: usize, state: &ServerState<S>) -> Result<(), InvariantViolation> {
        let observed = &mut self.servers[index];
        match state.role {
            ObservedRole::Follower | ObservedRole::PreCandidate => {}
            ObservedRole::Candidate(number) | ObservedRole::Leader(number) => {
                self.leaders.observe_candidate(number, (index, observed.life))?;
            }
        }
        let decided = state.log[..state.decided].iter().enumerate().skip(observed.verified);
        for (position, entry) in decided {
            check(Invariant::DecidedIsChosen, self.chosen.is_at(position, entry), || {
                format!(
                    "{} decided {entry:?} at index {position}, but the chosen entry is {:?}",
                    server_name(index),
                    self.chosen.log.get(position)
                )
            })?;
        }
        observed.verified = observed.verified.max(state.decided);
        Ok(())
    }

    /// Checks a message that a server sends.
    pub fn check_sent(&mut self, index: usize, to: NodeName, payload: &Payload) -> Result<(), InvariantViolation> {
        match payload {
            Payload::Response(answer) => self.answers.check(&self.chosen, to, &answer.response),
            Payload::Peer(_) => self.check_peer_message(index, to, payload),
            Payload::Request(_) | Payload::Text(_) | Payload::Packet(_) => Ok(()),
        }
    }

    /// Checks that a message reports only durable state, and that a learner does not vote with it.
    fn check_peer_message(&self, index: usize, to: NodeName, payload: &Payload) -> Result<(), InvariantViolation> {
        let Some(message) = message_in::<S>(payload) else { return Ok(()) };
        let MessageClaim { is_voting, is_durable } = S::claim(self, index, to, message)?;
        check(Invariant::PassiveLearner, !(is_voting && self.is_learner(index)), || {
            format!("learner {} sent a voting message: {message:?}", server_name(index))
        })?;
        check(Invariant::DurableBeforeSent, is_durable, || {
            format!("{} sent {message:?} before the state that it reports was durable", server_name(index))
        })
    }
}
