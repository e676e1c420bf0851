//! What the invariant checker reads of Multi-Paxos servers.
//!
//! A server's log also holds decided blocks that it has copied from others. Invariants of a ballot are therefore
//! checked only for blocks that are not chosen yet.

use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::Block;

use crate::invariants::{
    Checker, Invariant, InvariantViolation, LogEntry, MessageClaim, ObservedRole, ProtocolTypes, ProtocolUnderTest,
    ServerState, ServerStep, check,
};
use crate::multi_paxos::messages::PaxosMessage;
use crate::multi_paxos::role::PaxosRole;
use crate::multi_paxos::server::PaxosBug;
use crate::multi_paxos::{Ballot, PaxosServer};

/// Multi-Paxos, as the invariant checker sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MultiPaxos;

/// The ballots that a server has promised and accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PaxosPromises {
    /// The greatest ballot that the server has promised.
    pub promised: Option<Ballot>,
    /// The ballot under which the server accepted the end of its log.
    pub accepted: Option<Ballot>,
}

impl LogEntry for Rc<Block> {
    fn block(&self) -> Option<&Rc<Block>> {
        Some(self)
    }
}

impl ProtocolTypes for MultiPaxos {
    type Number = Ballot;
    type Promises = PaxosPromises;
    type Entry = Rc<Block>;
}

impl ProtocolUnderTest for MultiPaxos {
    type Server = PaxosServer;
    type Bug = PaxosBug;

    fn look(server: &PaxosServer) -> ServerState<Self> {
        server.assert_invariants();
        let PaxosServer { acceptor, role, .. } = server;
        let role = match role {
            PaxosRole::Follower => ObservedRole::Follower,
            PaxosRole::Preparing(preparation) => ObservedRole::Candidate(preparation.ballot),
            PaxosRole::Leader(leader) => ObservedRole::Leader(leader.ballot),
        };
        ServerState {
            promises: PaxosPromises { promised: acceptor.promised, accepted: acceptor.accepted },
            decided: usize::try_from(acceptor.log.decided()).expect("a few blocks"),
            log: acceptor.log.chain.read(0, acceptor.log.accepted()).collect(),
            role,
        }
    }

    fn is_learner(server: &PaxosServer) -> bool {
        server.is_learner
    }

    fn kept_under(state: &ServerState<Self>) -> Option<Ballot> {
        state.promises.accepted
    }

    fn is_chosen_by(_: &Rc<Block>, _: Ballot) -> bool {
        // A leader accepts its whole log again under its own ballot, so whatever a majority accepts under one ballot is
        // chosen.
        true
    }

    fn check_promises(of: NodeName, before: &PaxosPromises, now: &PaxosPromises) -> Result<(), InvariantViolation> {
        check(Invariant::PromiseKept, now.promised >= before.promised, || {
            format!("{of} lowered its promised ballot from {:?} to {:?}", before.promised, now.promised)
        })
    }

    fn check_step(step: &ServerStep<'_, Self>) -> Result<(), InvariantViolation> {
        let ServerStep { of, before, now, same, is_learner } = *step;
        let old = before.promises;
        let new = now.promises;
        check(Invariant::PromiseKept, new.accepted >= old.accepted, || {
            format!("{of} lowered its accepted ballot from {:?} to {:?}", old.accepted, new.accepted)
        })?;
        // If the changed log ends with decided blocks, they may only have been copied.
        let has_new_undecided = same < now.log.len() && now.decided < now.log.len();
        let accepts = new.accepted != old.accepted || has_new_undecided;
        check(Invariant::PromiseKept, !accepts || new.accepted == new.promised, || {
            format!("{of} accepted blocks in ballot {:?}, but had promised {:?}", new.accepted, new.promised)
        })?;
        let is_voting = accepts || new.promised != old.promised;
        check(Invariant::PassiveLearner, !(is_learner && is_voting), || {
            format!("learner {of} promised or accepted: {now:?}")
        })
    }

    fn check_log(
        checker: &Checker<Self>,
        of: NodeName,
        now: &ServerState<Self>,
        same: usize,
    ) -> Result<(), InvariantViolation> {
        if let ObservedRole::Leader(ballot) = now.role {
            return check(Invariant::ElectionSafety, ballot.server == of, || {
                format!("{of} is leader with another server's ballot, {ballot}")
            });
        }
        let Some(ballot) = now.promises.accepted else { return Ok(()) };
        let Some(led) = checker.leaders.led(ballot) else { return Ok(()) };
        for (index, block) in now.log.iter().enumerate().skip(same.min(now.decided)) {
            let matches_leader = led.log.get(index) == Some(block);
            check(Invariant::LogMatching, matches_leader || checker.chosen.is_at(index, block), || {
                format!(
                    "the log of {of} differs from that of the leader of ballot {:?} at index {index}: {block:?}",
                    now.promises.accepted
                )
            })?;
        }
        Ok(())
    }

    fn claim(
        checker: &Checker<Self>,
        from: usize,
        _: NodeName,
        message: &PaxosMessage,
    ) -> Result<MessageClaim, InvariantViolation> {
        let promised = |ballot: Ballot| checker.durable(from).promises.promised >= Some(ballot);
        let chosen = checker.chosen.length() as u64;
        Ok(match message {
            PaxosMessage::Prepare(prepare) => MessageClaim::voting(promised(prepare.ballot)),
            PaxosMessage::Promise(promise) => MessageClaim::voting(promised(promise.ballot)),
            // `accept` leaves before its sender's disk has synced.
            PaxosMessage::Accept(_) => MessageClaim::voting(true),
            PaxosMessage::Accepted(accepted) => {
                let kept = checker.leaders.led(accepted.ballot).map_or(0, |led| led.kept[from] as u64);
                MessageClaim::voting(promised(accepted.ballot) && accepted.length <= kept.max(chosen))
            }
            PaxosMessage::Decide(decide) => MessageClaim::voting(decide.length <= chosen),
            PaxosMessage::ConfirmOk(confirm) => MessageClaim::voting(promised(confirm.ballot)),
            PaxosMessage::HeartbeatOk(heartbeat) => {
                MessageClaim { is_voting: heartbeat.is_voter, is_durable: heartbeat.decided <= chosen }
            }
            PaxosMessage::ReadIndexOk(answer) => MessageClaim::passive(answer.length <= chosen),
            PaxosMessage::Heartbeat(_)
            | PaxosMessage::Pull(_)
            | PaxosMessage::Blocks(_)
            | PaxosMessage::Forward(_)
            | PaxosMessage::ReadIndex(_)
            | PaxosMessage::Confirm(_) => MessageClaim::passive(true),
        })
    }
}
