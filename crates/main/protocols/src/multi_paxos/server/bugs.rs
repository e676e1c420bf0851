//! Bugs that can be planted in Multi-Paxos servers.

use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Time};
use splitbrain_core::ledger::{Block, Nonce, RequestId};
use splitbrain_core::machine::{Input, Machine as _, Outputs, Violation};
use splitbrain_core::store::Operation;

use crate::ServerBug;
use crate::multi_paxos::ballot::Ballot;
use crate::multi_paxos::election::Election;
use crate::multi_paxos::messages::{Accept, AcceptedExtent, Blocks, Decide, PaxosMessage, PaxosPull, Promise};
use crate::multi_paxos::role::PaxosRole;
use crate::multi_paxos::server::PaxosServer;
use crate::replicated::{OperationResult, Place, respond};

/// A bug of a Multi-Paxos server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PaxosBug {
    /// A new leader ignores the blocks that others have accepted, unless they are decided.
    AdoptsNothing,
    /// A new leader changes the sequence numbers of the requests that it adopts.
    RenumbersAdopted,
    /// A server accepts blocks under any ballot.
    AcceptsAnyBallot,
    /// A server decides what any leader says, whatever ballot it has accepted under.
    DecidesUnderAnyBallot,
    /// A restarted server leads with the ballot of its earlier incarnation.
    ReusesBallot,
    /// A server takes correct blocks for invalid ones.
    CorruptsBlocks,
    /// A leader answers gets at once, without a confirmation that it still leads.
    SkipsReadConfirmation,
    /// A leader counts promises as confirmations of reads, before it has decided the whole log that it adopted.
    ReadsBeforeItHasDecidedAll,
    /// A server that prepares to lead counts promises of its earlier ballots. Source: `luohaha/MyPaxos#18`.
    CountsOldPromises,
    /// A promise reports the ballot that was promised before, in place of the one under which the log was accepted.
    /// Source: after `efficient/epaxos#20`.
    ReportsPromisedBallot,
    /// A leader holds its log under the ballot of the log that it adopted, and not under its own. Source: after commit
    /// `094e2c8` of `haraldng/omnipaxos`.
    KeepsAdoptedBallot,
    /// A follower persists the ballot of a new leader before the blocks that it lacks of that leader's log. Source:
    /// after `apache/zookeeper#2028`.
    TakesBallotBeforeBlocks,
    /// A leader sends its log from the end of the adopted one, to followers that have only a part of that. Source:
    /// after `haraldng/omnipaxos#112`.
    SkipsAdoptedBlocks,
    /// A restarted leader stays elected with its old ballot, although it no longer leads. Source: after commit
    /// `25b1a56` of `haraldng/omnipaxos`.
    StaysElectedAfterRestart,
    /// A leader reports a repeated put as done if the put is in the log, decided or not. Source: after
    /// `kurrent-io/KurrentDB#1915`.
    AnswersRetriesEarly,
}

impl ServerBug<PaxosServer> for PaxosBug {
    fn step(
        self,
        server: &mut PaxosServer,
        now: Time,
        input: Input<'_, PaxosMessage>,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        match self {
            Self::SkipsReadConfirmation => skip_read_confirmation(server),
            Self::ReadsBeforeItHasDecidedAll => begin_reads_at_once(server),
            Self::ReportsPromisedBallot if is_preparing_higher(&input, server) => {
                server.end_batch(outputs);
                server.acceptor.accepted = server.acceptor.promised;
            }
            Self::KeepsAdoptedBallot if is_preparing_higher(&input, server) => {
                return_to_adopted_ballot(server, outputs);
            }
            Self::AnswersRetriesEarly => answer_undecided_put(server, &input, outputs),
            _ => {}
        }
        match input {
            Input::Peer { from, message: PaxosMessage::Accept(accept) }
                if self == Self::TakesBallotBeforeBlocks && begins_takeover(accept, server) =>
            {
                take_ballot_only(server, from, accept, outputs);
                Ok(())
            }
            Input::Peer { from, message } => {
                let misread = self.misread(server, message);
                let message = misread.as_ref().unwrap_or(message);
                server.step(now, Input::Peer { from, message }, outputs)
            }
            Input::Start { .. } if self == Self::ReusesBallot && server.incarnation > Incarnation(0) => {
                server.step(now, input, outputs)?;
                forget_last_ballot(server);
                Ok(())
            }
            Input::Start { .. } if self == Self::StaysElectedAfterRestart => {
                server.step(now, input, outputs)?;
                stand_with_last_ballot(server);
                Ok(())
            }
            input => server.step(now, input, outputs),
        }
    }
}

impl PaxosBug {
    /// Returns what a server with this bug takes a message for, if that differs from the message.
    fn misread(self, server: &PaxosServer, message: &PaxosMessage) -> Option<PaxosMessage> {
        let acceptor = &server.acceptor;
        Some(match (self, message) {
            (Self::AdoptsNothing, PaxosMessage::Promise(Promise { ballot, extent })) => {
                // The other server seems to have accepted only the decided blocks.
                let extent = AcceptedExtent { accepted: None, length: extent.decided, ..*extent };
                PaxosMessage::Promise(Promise { extent, ballot: *ballot })
            }
            (Self::RenumbersAdopted, PaxosMessage::Blocks(piece)) if piece.ballot.is_some() => {
                let renumber = |block: &Rc<Block>| {
                    let request = RequestId { sequence: block.request.sequence + 1, ..block.request };
                    Rc::new(Block { request, ..Block::clone(block) })
                };
                let blocks = piece.blocks.iter().map(renumber).collect();
                PaxosMessage::Blocks(Rc::new(Blocks { blocks, ..Blocks::clone(piece) }))
            }
            (Self::AcceptsAnyBallot, PaxosMessage::Accept(accept)) => {
                // The blocks seem to be of the ballot that this server has promised.
                let ballot = match acceptor.promised {
                    Some(promised) if promised.server != accept.ballot.server => promised,
                    Some(_) | None => accept.ballot,
                };
                PaxosMessage::Accept(Rc::new(Accept { ballot, ..Accept::clone(accept) }))
            }
            (Self::DecidesUnderAnyBallot, PaxosMessage::Decide(decide)) => {
                PaxosMessage::Decide(Decide { ballot: acceptor.accepted.unwrap_or(decide.ballot), ..*decide })
            }
            (Self::CorruptsBlocks, PaxosMessage::Accept(accept)) => {
                with_blocks(accept, |block| Block { nonce: Nonce(block.nonce.0 + 1), ..block })
            }
            (Self::CountsOldPromises, PaxosMessage::Promise(promise)) => {
                let PaxosRole::Preparing(preparation) = &server.role else { return None };
                PaxosMessage::Promise(Promise { ballot: preparation.ballot, ..*promise })
            }
            (Self::SkipsAdoptedBlocks, PaxosMessage::Promise(Promise { ballot, extent })) => {
                let adopted = adopted_so_far(server)?;
                if !adopted.is_part_of_one_log_with(extent) {
                    return None;
                }
                let extent = AcceptedExtent { length: adopted.length.max(extent.length), ..*extent };
                PaxosMessage::Promise(Promise { extent, ballot: *ballot })
            }
            (_, _) => return None,
        })
    }
}

/// Lets the next election use once more the ballot that this server promised itself in an earlier incarnation.
fn forget_last_ballot(server: &mut PaxosServer) {
    if let Some(Ballot { number, server: owner }) = server.acceptor.promised
        && owner == server.members.own
        && let Some(before) = number.checked_sub(1)
    {
        // The next ballot that the election raises is then the promised one.
        server.election.recover(before, Some(Ballot { number: before, server: owner }));
    }
}

fn with_blocks(accept: &Accept, change: impl Fn(Block) -> Block) -> PaxosMessage {
    let blocks = accept.blocks.iter().map(|block| Rc::new(change(Block::clone(block)))).collect();
    PaxosMessage::Accept(Rc::new(Accept { blocks, ..accept.clone() }))
}

/// Confirms all reads of a leader without any answer.
fn skip_read_confirmation(server: &mut PaxosServer) {
    if let PaxosRole::Leader(leader) = &mut server.role {
        // No question of the leader has a greater number than this.
        for &other in &server.members.others {
            leader.confirmations.echo(other, u64::MAX);
        }
    }
}

/// Confirms reads of a leader without any answer, before it has decided the whole log that it adopted.
fn begin_reads_at_once(server: &mut PaxosServer) {
    let decided = server.acceptor.log.decided();
    if let PaxosRole::Leader(leader) = &mut server.role
        && decided < leader.adopted.length
        && leader.confirmations.begin(decided)
    {
        skip_read_confirmation(server);
    }
}

/// Returns whether an input is a `prepare` that the server will answer with a new promise.
fn is_preparing_higher(input: &Input<'_, PaxosMessage>, server: &PaxosServer) -> bool {
    let Input::Peer { message: PaxosMessage::Prepare(prepare), .. } = input else { return false };
    !server.is_learner && Some(prepare.ballot) > server.acceptor.promised
}

/// Gives a leader's log the ballot of the adopted log. Only a promise shows that ballot, so this runs just before one.
fn return_to_adopted_ballot(server: &mut PaxosServer, outputs: &mut Outputs) {
    server.end_batch(outputs);
    if let PaxosRole::Leader(leader) = &server.role {
        server.acceptor.accepted = leader.adopted.accepted;
    }
}

/// Returns the extent of the log that a leader has adopted, or of a server's own log while it prepares to lead.
fn adopted_so_far(server: &PaxosServer) -> Option<AcceptedExtent> {
    match &server.role {
        PaxosRole::Leader(leader) => Some(leader.adopted),
        PaxosRole::Preparing(_) => Some(server.acceptor.extent()),
        PaxosRole::Follower => None,
    }
}

/// Returns whether an `accept` brings the first blocks of the leader whose ballot the server has promised.
fn begins_takeover(accept: &Accept, server: &PaxosServer) -> bool {
    let acceptor = &server.acceptor;
    let ballot = Some(accept.ballot);
    let is_first = accept.base == Some(accept.skip) && acceptor.accepted != ballot && acceptor.promised == ballot;
    is_first && !server.is_learner && !accept.blocks.is_empty() && accept.skip <= acceptor.log.accepted()
}

/// Persists the ballot of an `accept` without its blocks. One step has one sync, so the blocks are pulled for the next.
fn take_ballot_only(server: &mut PaxosServer, leader: NodeName, accept: &Accept, outputs: &mut Outputs) {
    let kept = accept.skip.max(server.acceptor.log.decided());
    server.acceptor.replace_after(accept.ballot, kept, &[], outputs).expect("no blocks are a chain");
    outputs.send_message(leader, PaxosMessage::Pull(PaxosPull { ballot: Some(accept.ballot), skip: accept.skip }));
}

/// Makes a restarted server a candidate with the ballot that it promised itself in an earlier incarnation.
fn stand_with_last_ballot(server: &mut PaxosServer) {
    let Some(ballot) = server.acceptor.promised else { return };
    if ballot.server != server.members.own {
        return;
    }
    server.election = Election::new(ballot.server, server.members.count());
    // Only `raise` sets the own ballot, to the number after the greatest one that was used.
    if let Some(before) = ballot.number.checked_sub(1) {
        server.election.recover(before, None);
        server.election.raise();
    }
    server.election.note_leader(ballot);
}

/// Answers a put that a leader gets once more, directly or forwarded, while its block is not decided.
fn answer_undecided_put(server: &PaxosServer, input: &Input<'_, PaxosMessage>, outputs: &mut Outputs) {
    let (request, operation) = match input {
        Input::Request { from, request } => (request.id(*from), request.operation()),
        Input::Peer { message: PaxosMessage::Forward(forward), .. } => (forward.request, forward.operation.clone()),
        _ => return,
    };
    let log = &server.acceptor.log;
    if let PaxosRole::Leader(_) = server.role
        && let Operation::Put { .. } = operation
        && let Place::At(height) = log.place(request)
        && height > log.decided()
    {
        respond(request, &OperationResult::Written, outputs);
    }
}
