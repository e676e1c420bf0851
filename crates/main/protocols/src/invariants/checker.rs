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
struct WatchedServer<S: ProtocolUnderTest> {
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
    servers: Vec<WatchedServer<S>>,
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
            servers: (0..servers).map(|_| WatchedServer::default()).collect(),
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
        let watched = &mut self.servers[index];
        let now = S::look(server);
        watched.is_learner |= life.is_wiped;
        if life.is_wiped {
            watched.durable = Rc::default();
        }
        let durable = &watched.durable;
        let says = S::is_learner(server);
        check(Invariant::PassiveLearner, watched.is_learner == says, || {
            format!("{} reports learner={says}, expected learner={}", server_name(index), watched.is_learner)
        })?;
        S::check_promises(server_name(index), &durable.promises, &now.promises)?;
        check(Invariant::Persisted, !life.lost_all_unsynced || !now.differs_on_disk_from(durable), || {
            format!("{} recovered {now:?}, but its durable state was {durable:?}", server_name(index))
        })?;
        watched.life = life.number;
        watched.now = Rc::new(now);
        watched.verified = 0;
        let now = Rc::clone(&watched.now);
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
        let watched = &mut self.servers[index];
        watched.now = Rc::new(now);
        watched.unsynced.push(Rc::clone(&watched.now));
        Ok(())
    }

    /// Checks a server's log, whose first `same` entries have not changed.
    pub fn observe_log(&mut self, index: usize, now: &ServerState<S>, same: usize) -> Result<(), InvariantViolation> {
        for (place, entry) in now.log.iter().enumerate().skip(same) {
            let Some(block) = entry.block() else { continue };
            let mut earlier = now.log[..place].iter().filter_map(LogEntry::block);
            let is_twice = earlier.any(|other| other.request == block.request);
            check(Invariant::UniqueRequests, !is_twice, || {
                format!("{} has request {:?} twice in its log", server_name(index), block.request)
            })?;
        }
        if let ObservedRole::Leader(number) = now.role {
            let by = (index, self.servers[index].life);
            self.leaders.lead(number, by, &now.log)?;
            // A leader has all entries that were chosen under smaller ballots or terms.
            let lacks = self.chosen.log.iter().enumerate().find(|(place, (entry, chosen_under))| {
                *chosen_under < number && now.log.get(*place).is_none_or(|own| own != entry)
            });
            check(Invariant::LeaderCompleteness, lacks.is_none(), || {
                format!("the leader of term or ballot {number:?} lacks a chosen entry: {lacks:?}")
            })?;
        }
        S::check_log(self, server_name(index), now, same)
    }

    /// Checks that a server persists its changes when it flushes. `before` is its state at the last flush, and `writes`
    /// tells whether it writes a record now.
    pub fn flush(&self, index: usize, before: &ServerState<S>, writes: bool) -> Result<(), InvariantViolation> {
        let is_silent = !writes && self.now(index).differs_on_disk_from(before);
        check(Invariant::Persisted, !is_silent, || {
            format!("{} changed its persistent state without writing it to disk", server_name(index))
        })
    }

    /// Notes that a state of a server is on its disk, and finds the entries that are chosen by that.
    pub fn sync(&mut self, index: usize, state: &Rc<ServerState<S>>) -> Result<(), InvariantViolation> {
        let watched = &mut self.servers[index];
        watched.durable = Rc::clone(state);
        if let Some(place) = watched.unsynced.iter().position(|unsynced| Rc::ptr_eq(unsynced, state)) {
            watched.unsynced.drain(..=place);
        }
        // A learner's disk counts for no majority.
        let (Some(number), false) = (S::kept_under(state), self.servers[index].is_learner) else { return Ok(()) };
        let length = self.leaders.keep(number, index, &state.log);
        let Some(led) = self.leaders.led(number) else { return Ok(()) };
        let kept = &led.log[..length];
        // In Raft, entries of earlier terms are chosen only together with one of this term.
        if !kept.last().is_some_and(|last| S::is_chosen_by(last, number)) {
            return Ok(());
        }
        for (place, entry) in kept.iter().enumerate() {
            if place < self.chosen.length() {
                check(Invariant::LeaderCompleteness, self.chosen.is_at(place, entry), || {
                    format!(
                        "term or ballot {number:?} chose {entry:?} at index {place}, but {:?} was already chosen",
                        self.chosen.log[place]
                    )
                })?;
                continue;
            }
            // Leaders of greater ballots or terms may have been elected already.
            for (above, other) in self.leaders.above(number) {
                check(Invariant::LeaderCompleteness, other.log.get(place).is_some_and(|found| found == entry), || {
                    format!(
                        "term or ballot {number:?} chose {entry:?} at index {place}, but the leader of {above:?} \
                         has {:?}",
                        other.log.get(place)
                    )
                })?;
            }
            self.chosen.push(entry.clone(), number);
        }
        Ok(())
    }

    /// Checks a state that other nodes can see.
    pub fn show(&mut self, index: usize, state: &ServerState<S>) -> Result<(), InvariantViolation> {
        let watched = &mut self.servers[index];
        match state.role {
            ObservedRole::Follower | ObservedRole::PreCandidate => {}
            ObservedRole::Candidate(number) | ObservedRole::Leader(number) => {
                self.leaders.observe_candidate(number, (index, watched.life))?;
            }
        }
        let decided = state.log[..state.decided].iter().enumerate().skip(watched.verified);
        for (place, entry) in decided {
            check(Invariant::DecidedIsChosen, self.chosen.is_at(place, entry), || {
                format!(
                    "{} decided {entry:?} at index {place}, but the chosen entry is {:?}",
                    server_name(index),
                    self.chosen.log.get(place)
                )
            })?;
        }
        watched.verified = watched.verified.max(state.decided);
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
