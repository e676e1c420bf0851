//! The log of a server that does not lead: it accepts the blocks of a leader, and pulls decided blocks from others.

use std::cmp::Reverse;
use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::machine::{Outputs, Violation};
use splitbrain_core::wire::control::Revision;

use crate::multi_paxos::acceptor::AcceptResult;
use crate::multi_paxos::messages::{Accept, Accepted, Blocks, Decide, PaxosMessage, PaxosPull};
use crate::multi_paxos::role::PaxosRole;
use crate::multi_paxos::server::PaxosServer;
use crate::multi_paxos::server::preparation::invalid_blocks;

impl PaxosServer {
    /// Accepts or stages the blocks of another server, if its ballot is the one that was promised last.
    pub(super) fn handle_accept(
        &mut self,
        from: NodeName,
        accept: &Accept,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        let ballot = accept.ballot;
        if self.is_learner || self.acceptor.promised != Some(ballot) || ballot.server == self.members.own {
            return Ok(());
        }
        match self.acceptor.accept(accept, outputs).map_err(|error| invalid_blocks(from, &error))? {
            AcceptResult::Ignored => {}
            AcceptResult::Staged(mut skip) => {
                if self.revision > Revision::Second
                    && let Some(later) = self.acceptor.skip_decided()
                {
                    skip = later;
                }
                outputs.send_message(from, PaxosMessage::Pull(PaxosPull { ballot: Some(ballot), skip }));
            }
            AcceptResult::Accepted => {
                let length = accept.skip + accept.blocks.len() as u64;
                self.acknowledge(from, Accepted { ballot, length });
            }
        }
        Ok(())
    }

    /// Schedules an acknowledgement for the next flush. Of several to one leader, only the greatest is sent.
    fn acknowledge(&mut self, leader: NodeName, mut accepted: Accepted) {
        if let Some((to, pending)) = self.acknowledgement
            && to == leader
            && pending.ballot == accepted.ballot
        {
            accepted.length = accepted.length.max(pending.length);
        }
        self.acknowledgement = Some((leader, accepted));
    }

    pub(super) fn handle_decide(
        &mut self,
        from: NodeName,
        decide: Decide,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        // Blocks that were accepted under another ballot may not be those that this leader has decided.
        if self.acceptor.accepted == Some(decide.ballot) {
            // Some of the decided blocks may still be in transit.
            let length = decide.length.min(self.acceptor.log.accepted());
            self.acceptor.log.decide(length, |_, _| {});
        } else if self.revision > Revision::Second {
            self.acceptor.apply_decided_staged(decide, outputs).map_err(|error| invalid_blocks(from, &error))?;
        }
        Ok(())
    }

    /// Sends the next piece of the log: accepted blocks if the pull names a ballot, and otherwise only decided ones.
    pub(super) fn handle_pull(&mut self, from: NodeName, pull: PaxosPull, outputs: &mut Outputs) {
        let PaxosPull { ballot, skip } = pull;
        let log = &self.acceptor.log;
        if let PaxosRole::Leader(leader) = &mut self.role
            && Some(leader.ballot) == ballot
        {
            return leader.handle_pull(from, skip, log, outputs);
        }
        // This log may change under a greater ballot, so it is sent only for the ballot that was promised last.
        if ballot.is_some() && (ballot != self.acceptor.promised || self.is_learner) {
            return;
        }
        let end = if ballot.is_some() { log.accepted() } else { log.decided() };
        let (blocks, more) = log.piece(skip, end);
        outputs.send_message(from, PaxosMessage::Blocks(Rc::new(Blocks { ballot, skip, blocks, more })));
    }

    /// Takes a piece of the blocks that another server has decided.
    pub(super) fn copy_decided(
        &mut self,
        from: NodeName,
        piece: &Blocks,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        let decided = self.acceptor.log.decided();
        let end = piece.skip.saturating_add(piece.blocks.len() as u64);
        let extends_decided = piece.skip <= decided && decided < end;
        // A leader's log contains all decided blocks, and must not change under its followers.
        if !extends_decided || !matches!(self.role, PaxosRole::Follower) {
            return Ok(());
        }
        let is_copied = self
            .acceptor
            .copy_decided(piece.skip, &piece.blocks, outputs)
            .map_err(|error| invalid_blocks(from, &error))?;
        if is_copied {
            self.acceptor.log.decide(end, |_, _| {});
            if piece.more {
                outputs.send_message(from, PaxosMessage::Pull(PaxosPull { ballot: None, skip: end }));
            }
        }
        Ok(())
    }

    /// Asks the server that has decided most for the blocks that this one lacks, if this server has decided nothing new
    /// in this round.
    pub(super) fn pull_if_behind(&mut self, outputs: &mut Outputs) {
        let decided = self.acceptor.log.decided();
        if !matches!(self.role, PaxosRole::Follower) || decided > self.decided_before {
            return;
        }
        let furthest = self.heard.iter().max_by_key(|(name, heard)| (heard.decided, Reverse(**name)));
        if let Some((&from, heard)) = furthest
            && heard.decided > decided
        {
            outputs.send_message(from, PaxosMessage::Pull(PaxosPull { ballot: None, skip: decided }));
        }
    }
}
