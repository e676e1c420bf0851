//! Correct clusters in which a known bug is planted. They test the search: if it does not find these bugs, its silence
//! about a correct cluster proves nothing.
//!
//! `servers.rs` has the bugs that any server may have. Those of one protocol are [beside its
//! servers](crate::protocol::ServerBug). `clients.rs` and `disks.rs` have the bugs of clients and disks, and
//! `network.rs` those of the network. `nodes.rs` puts these between a node and the cluster.
//!
//! To add a bug, add a row to [`BUGS`], and a script that shows the bug as `tests/planted/NAME.txt`.

mod clients;
mod disks;
mod network;
mod nodes;
mod servers;

pub use servers::{Bug, planted};

use std::sync::LazyLock;

use crate::base::{NodeKind, NodeName, SystemError};
use crate::cluster::{Host, NodeFiles, NodeStart, ServerProgram, Spawner};
use crate::explore::planted::clients::{FollowsOldAnswers, RenumbersRetries, WritesWithoutClock};
use crate::explore::planted::disks::{KeepsTornRecords, SyncsLate};
use crate::explore::planted::network::{KeepsCut, MisnamesSenders};
use crate::explore::planted::nodes::{NodeBug, with_bug};
use crate::explore::planted::servers::{
    AnswersAnyway, Deaf, ForgetsLostDisk, HidesRefusals, KeepsNo, NeverSends, SendsBeforeSync, deaf_after_restart,
    is_stabilization,
};
use crate::ledger::Proof;
use crate::machine::{AnyMachine, Setup};
use crate::protocol::gossip::{self, GossipBug, GossipServer};
use crate::protocol::multi_paxos::{self, PaxosBug, PaxosServer};
use crate::protocol::raft::{self, RaftBug, RaftServer};
use crate::protocol::{BuggyServer, Protocol};

/// A bug that can be planted by its name.
pub struct PlantedBug {
    /// The name of the bug on the command line.
    pub name: &'static str,
    /// What the servers, clients or disks do wrong.
    pub summary: &'static str,
    /// The protocol of the servers. It contains the bug if servers have it.
    pub protocol: Protocol,
    /// Wraps the nodes in the bug, if the bug is not in the protocol.
    pub wrap: fn(Box<dyn Spawner>) -> Box<dyn Spawner>,
    /// Whether `wrap` adds anything to the servers.
    pub wraps_servers: bool,
}

impl PlantedBug {
    /// Returns the bug with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        BUGS.iter().find(|bug| bug.name == name)
    }

    /// Returns nodes that have the bug, whichever protocol they are started with. A trace names only the correct
    /// protocol, so its replay needs such nodes. `right` must start nodes in the master's memory.
    #[must_use]
    pub fn nodes(&'static self, right: Box<dyn Spawner>) -> Box<dyn Spawner> {
        Box::new(PlantedNodes { program: ServerProgram::Protocol(&self.protocol), nodes: (self.wrap)(right) })
    }
}

struct PlantedNodes {
    program: ServerProgram,
    nodes: Box<dyn Spawner>,
}

impl Spawner for PlantedNodes {
    fn files(&mut self, name: NodeName) -> NodeFiles {
        self.nodes.files(name)
    }

    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        self.nodes.spawn(NodeStart { program: &self.program, ..node })
    }
}

const RAFT: Protocol = raft::PROTOCOL;
const PAXOS: Protocol = multi_paxos::PROTOCOL;
const GOSSIP: Protocol = gossip::PROTOCOL;

/// Returns a bug of servers, which `server` creates.
fn servers(
    name: &'static str,
    summary: &'static str,
    of: Protocol,
    server: impl Fn(Setup) -> Box<dyn AnyMachine> + Send + Sync + 'static,
) -> PlantedBug {
    // The table is made once, and a protocol lives as long as the program.
    let server = Box::leak(Box::new(server));
    PlantedBug { name, summary, protocol: Protocol { server, ..of }, wrap: |nodes| nodes, wraps_servers: false }
}

/// Returns a bug around correct servers.
fn around(
    name: &'static str,
    summary: &'static str,
    of: Protocol,
    bug: impl Bug + Copy + Send + Sync + 'static,
) -> PlantedBug {
    servers(name, summary, of, move |setup| planted(bug, (of.server)(setup)))
}

fn raft(name: &'static str, summary: &'static str, bug: RaftBug) -> PlantedBug {
    servers(name, summary, RAFT, move |setup| {
        Box::new(BuggyServer { server: RaftServer::new(&setup, Proof::Hashes), bug })
    })
}

fn paxos(name: &'static str, summary: &'static str, bug: PaxosBug) -> PlantedBug {
    servers(name, summary, PAXOS, move |setup| {
        Box::new(BuggyServer { server: PaxosServer::new(&setup, Proof::Hashes), bug })
    })
}

fn gossip(name: &'static str, summary: &'static str, bug: GossipBug) -> PlantedBug {
    servers(name, summary, GOSSIP, move |setup| Box::new(BuggyServer { server: GossipServer::new(&setup), bug }))
}

/// Returns a bug of clients, disks or the network.
fn nodes<B: NodeBug>(name: &'static str, summary: &'static str, protocol: Protocol) -> PlantedBug {
    PlantedBug { name, summary, protocol, wrap: with_bug::<B>, wraps_servers: B::KIND == NodeKind::Server }
}

/// A bug that breaks an invariant without being visible to clients, because the next leader always asks a server that
/// has the entry. A search cannot find it, so it is not in [`BUGS`].
#[cfg(test)]
pub static COUNTS_LEARNERS: LazyLock<PlantedBug> =
    LazyLock::new(|| raft("raft-counts-learners", "count servers that have lost their disks", RaftBug::CountsLearners));

/// All bugs that can be planted by their names.
pub static BUGS: LazyLock<Vec<PlantedBug>> = LazyLock::new(|| {
    vec![
        around("raft-forgets-votes", "keep no vote on the disk", RAFT, KeepsNo(2)),
        around("raft-forgets-entries", "keep no entry on the disk", RAFT, KeepsNo(3)),
        around("raft-votes-early", "vote before that is on the disk", RAFT, SendsBeforeSync(Some("vote_ok"))),
        around("raft-accepts-early", "accept before that is on the disk", RAFT, SendsBeforeSync(Some("append_ok"))),
        around("raft-never-syncs", "never wait for the disk", RAFT, SendsBeforeSync(None)),
        servers("raft-deaf-after-restart", "be deaf after a restart", RAFT, |setup| deaf_after_restart(RAFT, setup)),
        raft("raft-votes-twice", "vote for everybody who asks", RaftBug::VotesTwice),
        raft("raft-votes-for-old-logs", "vote for those that lack what is committed", RaftBug::VotesForOutdatedLogs),
        raft("raft-commits-old-terms", "commit an entry of an old term by counting", RaftBug::CommitsOlderTerms),
        raft("raft-truncates-always", "take away what stands behind any append", RaftBug::TruncatesOnAnyAppend),
        raft("raft-trusts-heartbeats", "commit an unmatched tail at a heartbeat", RaftBug::TrustsHeartbeats),
        raft("raft-reads-alone", "answer reads without asking a majority", RaftBug::SkipsReadConfirmation),
        raft("raft-reads-too-soon", "answer reads before the first commit of a term", RaftBug::ReadsBeforeNoOp),
        raft("raft-forgets-requests", "carry a request out again after a restart", RaftBug::ForgetsRequests),
        raft("raft-restarts-timer-at-any-message", "restart the timer too often", RaftBug::RestartsTimerAtAnyMessage),
        raft("raft-restarts-timer-at-prevote", "restart the timer at pre-votes", RaftBug::RestartsTimerAtPreVote),
        around("raft-forgets-lost-disk", "vote though the disk with earlier votes is lost", RAFT, ForgetsLostDisk),
        raft("raft-counts-refusals", "take every answer for a vote", RaftBug::CountsRefusalsAsVotes),
        raft("raft-ignores-previous-entry", "append behind any entry", RaftBug::IgnoresPreviousEntry),
        raft("raft-refuses-right-blocks", "take a right block for a wrong one", RaftBug::CorruptsBlocks),
        around("raft-hides-refusals", "answer refused requests as if they had taken place", RAFT, HidesRefusals),
        around("raft-never-asks-for-earlier-entries", "ignore appends with a gap", RAFT, NeverSends("append_refused")),
        paxos("paxos-decides-under-any-ballot", "decide at the word of any leader", PaxosBug::DecidesUnderAnyBallot),
        paxos("paxos-refuses-right-blocks", "take a right block for a wrong one", PaxosBug::CorruptsBlocks),
        paxos("paxos-reads-too-soon", "answer reads before it has decided all", PaxosBug::ReadsBeforeItHasDecidedAll),
        around("paxos-hides-refusals", "answer refused requests as if they had taken place", PAXOS, HidesRefusals),
        around("paxos-forgets-lost-disk", "promise though earlier promises are lost", PAXOS, ForgetsLostDisk),
        around("paxos-never-pulls", "do not ask for blocks that they have missed", PAXOS, NeverSends("pull")),
        around("paxos-forgets-promises", "keep no promise on the disk", PAXOS, KeepsNo(3)),
        around("paxos-forgets-accepted", "keep no accepted block on the disk", PAXOS, KeepsNo(4)),
        around("paxos-promises-early", "promise before that is on the disk", PAXOS, SendsBeforeSync(Some("promise"))),
        around("paxos-accepts-early", "accept before that is on the disk", PAXOS, SendsBeforeSync(Some("accepted"))),
        around("paxos-never-syncs", "never wait for the disk", PAXOS, SendsBeforeSync(None)),
        servers("paxos-deaf-after-restart", "be deaf after a restart", PAXOS, |setup| deaf_after_restart(PAXOS, setup)),
        paxos("paxos-reuses-ballot", "lead with a ballot of an earlier life", PaxosBug::ReusesBallot),
        paxos("paxos-renumbers-adopted", "give requests that a leader adopts new numbers", PaxosBug::RenumbersAdopted),
        paxos("paxos-overwrites-decided", "lead without what a majority has accepted", PaxosBug::AdoptsNothing),
        paxos("paxos-accepts-any-ballot", "accept under lower ballots than promised", PaxosBug::AcceptsAnyBallot),
        paxos("paxos-reads-alone", "answer reads without asking a majority", PaxosBug::SkipsReadConfirmation),
        around("gossip-answers-anyway", "answer reads without what the client knows", GOSSIP, AnswersAnyway),
        around("gossip-never-stabilizes", "take no part in making stores equal", GOSSIP, Deaf(is_stabilization)),
        around("gossip-never-syncs", "never wait for the disk", GOSSIP, SendsBeforeSync(None)),
        gossip("gossip-clock-stays-behind", "count only own writes in the Lamport clock", GossipBug::ClockStaysBehind),
        gossip("gossip-replaces-store", "replace the store where it has to be merged", GossipBug::ReplacesStore),
        gossip("gossip-first-of-equals", "keep the first of two equal clocks", GossipBug::FirstOfEqualClocksWins),
        nodes::<RenumbersRetries>("client-renumbers-retries", "clients repeat a request under a new number", RAFT),
        nodes::<FollowsOldAnswers>("client-follows-old-answers", "clients take old answers for new ones", RAFT),
        nodes::<SyncsLate>("disk-syncs-late", "disks acknowledge a sync before it is done", GOSSIP),
        nodes::<KeepsTornRecords>("disk-keeps-torn-records", "disks give a torn record back as a whole one", GOSSIP),
        nodes::<MisnamesSenders>("network-misnames-senders", "messages arrive under the name of another server", RAFT),
        nodes::<KeepsCut>("network-keeps-cut", "what the first server sends does not arrive any more", GOSSIP),
        raft("raft-counts-votes-twice", "count a vote as often as it arrives", RaftBug::CountsVotesTwice),
        raft("raft-counts-old-votes", "count votes of earlier terms", RaftBug::CountsOldVotes),
        raft("raft-votes-by-length", "compare logs by their lengths only", RaftBug::VotesByLength),
        raft("raft-drops-prevotes", "ignore pre-votes of servers in other terms", RaftBug::IgnoresPreVotesOfOtherTerms),
        raft("raft-counts-old-accepts", "count acknowledgements of earlier terms", RaftBug::CountsOldAcknowledgements),
        raft("raft-matches-all-sent", "take all that was sent for acknowledged", RaftBug::MatchesAllSent),
        raft("raft-accepts-old-leaders", "acknowledge entries of an earlier term", RaftBug::AcknowledgesOldLeaders),
        raft("raft-keeps-replaced-entries", "leave replaced entries on the disk", RaftBug::KeepsReplacedEntries),
        raft("raft-commits-with-half", "take half of the servers for a majority", RaftBug::CommitsWithHalf),
        raft("raft-answers-when-deposed", "answer open puts when their term ends", RaftBug::AnswersWhenDeposed),
        raft("raft-transfers-forever", "never give up a transfer of leadership", RaftBug::NeverGivesUpTransfer),
        raft(
            "raft-reads-by-old-heartbeats",
            "confirm reads by earlier heartbeats",
            RaftBug::ConfirmsReadsByOldHeartbeats,
        ),
        raft("raft-never-repeats-appends", "do not repeat an append that is lost", RaftBug::NeverRepeatsAppends),
        paxos("paxos-counts-old-promises", "count promises of earlier ballots", PaxosBug::CountsOldPromises),
        paxos("paxos-reports-promised-ballot", "report a promised ballot as accepted", PaxosBug::ReportsPromisedBallot),
        paxos("paxos-keeps-adopted-ballot", "lead with a log of the adopted ballot", PaxosBug::KeepsAdoptedBallot),
        paxos("paxos-takes-ballot-first", "persist a new ballot before its blocks", PaxosBug::TakesBallotBeforeBlocks),
        paxos("paxos-skips-adopted-blocks", "send followers nothing of the adopted log", PaxosBug::SkipsAdoptedBlocks),
        paxos(
            "paxos-stays-elected",
            "stay elected after a restart, without leading",
            PaxosBug::StaysElectedAfterRestart,
        ),
        paxos(
            "paxos-answers-retries-early",
            "answer a repeated put before it is decided",
            PaxosBug::AnswersRetriesEarly,
        ),
        gossip("gossip-forgets-clock", "begin the Lamport clock anew after a restart", GossipBug::ForgetsClock),
        gossip("gossip-reuses-stamps", "leave the incarnation out of stamps", GossipBug::StampsWithoutIncarnation),
        gossip("gossip-last-arrival-wins", "apply writes in the order of arrival", GossipBug::LastArrivalWins),
        gossip("gossip-rewinds-equal-values", "take an older stamp for an equal value", GossipBug::RewindsEqualValues),
        gossip(
            "gossip-skips-gaps",
            "merge only writes above the greatest known clock",
            GossipBug::SkipsBelowGreatestClock,
        ),
        nodes::<WritesWithoutClock>("client-writes-without-clock", "clients send no clock with writes", GOSSIP),
    ]
});
