//! Correct clusters in which a known bug is planted. They test the search: if it does not find these bugs, its silence
//! about a correct cluster proves nothing.
//!
//! `servers.rs` has the bugs that any server may have. Those of one protocol are [beside its
//! servers](splitbrain_protocols::ServerBug). `clients.rs` and `disks.rs` have the bugs of clients and disks, and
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

use splitbrain_core::base::{NodeKind, NodeName, SystemError};
use splitbrain_core::ledger::Proof;
use splitbrain_core::machine::{AnyMachine, Setup};
use splitbrain_orchestrator::{Host, NodeFiles, NodeStart, ServerProgram, Spawner};
use splitbrain_protocols::gossip::{self, GossipBug, GossipServer};
use splitbrain_protocols::multi_paxos::{self, PaxosBug, PaxosServer};
use splitbrain_protocols::raft::{self, RaftBug, RaftServer};
use splitbrain_protocols::{BuggyServer, Protocol};

use crate::planted::clients::{FollowsOldAnswers, RenumbersRetries, WritesWithoutClock};
use crate::planted::disks::{KeepsTornRecords, SyncsLate};
use crate::planted::network::{KeepsCut, MisnamesSenders};
use crate::planted::nodes::{NodeBug, with_bug};
use crate::planted::servers::{
    AnswersAnyway, Deaf, ForgetsLostDisk, HidesRefusals, KeepsNo, NeverSends, SendsBeforeSync, deaf_after_restart,
    is_stabilization,
};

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
    /// protocol, so its replay needs such nodes. `correct` must start nodes in the master's memory.
    #[must_use]
    pub fn nodes(&'static self, correct: Box<dyn Spawner>) -> Box<dyn Spawner> {
        Box::new(PlantedNodes { program: ServerProgram::Protocol(&self.protocol), nodes: (self.wrap)(correct) })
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
    LazyLock::new(|| raft("raft-counts-learners", "leaders count learners toward a quorum", RaftBug::CountsLearners));

/// All bugs that can be planted by their names.
pub static BUGS: LazyLock<Vec<PlantedBug>> = LazyLock::new(|| {
    vec![
        around("raft-forgets-votes", "servers do not persist their votes", RAFT, KeepsNo(2)),
        around("raft-forgets-entries", "servers do not persist log entries", RAFT, KeepsNo(3)),
        around(
            "raft-votes-early",
            "servers send a vote before it is synced to disk",
            RAFT,
            SendsBeforeSync(Some("vote_ok")),
        ),
        around(
            "raft-accepts-early",
            "followers acknowledge entries before syncing them",
            RAFT,
            SendsBeforeSync(Some("append_ok")),
        ),
        around(
            "raft-never-syncs",
            "servers send messages without waiting for a disk sync",
            RAFT,
            SendsBeforeSync(None),
        ),
        servers("raft-deaf-after-restart", "servers ignore all messages after a restart", RAFT, |setup| {
            deaf_after_restart(RAFT, setup)
        }),
        raft("raft-votes-twice", "servers vote for every candidate that asks", RaftBug::VotesTwice),
        raft(
            "raft-votes-for-old-logs",
            "servers vote for candidates with outdated logs",
            RaftBug::VotesForOutdatedLogs,
        ),
        raft(
            "raft-commits-old-terms",
            "leaders commit entries of older terms by counting replicas",
            RaftBug::CommitsOlderTerms,
        ),
        raft("raft-truncates-always", "followers truncate their log on every append", RaftBug::TruncatesOnAnyAppend),
        raft("raft-trusts-heartbeats", "followers commit unmatched entries on a heartbeat", RaftBug::TrustsHeartbeats),
        raft(
            "raft-reads-alone",
            "leaders serve reads without confirming with a majority",
            RaftBug::SkipsReadConfirmation,
        ),
        raft(
            "raft-reads-too-soon",
            "leaders serve reads before the first commit of their term",
            RaftBug::ReadsBeforeNoOp,
        ),
        raft("raft-forgets-requests", "servers execute a request again after a restart", RaftBug::ForgetsRequests),
        raft(
            "raft-restarts-timer-at-any-message",
            "servers reset the election timer on every message",
            RaftBug::RestartsTimerAtAnyMessage,
        ),
        raft(
            "raft-restarts-timer-at-prevote",
            "servers reset the election timer on a pre-vote",
            RaftBug::RestartsTimerAtPreVote,
        ),
        around(
            "raft-forgets-lost-disk",
            "servers vote after losing the disk with their earlier votes",
            RAFT,
            ForgetsLostDisk,
        ),
        raft("raft-counts-refusals", "candidates count rejections as votes", RaftBug::CountsRefusalsAsVotes),
        raft(
            "raft-ignores-previous-entry",
            "followers append without checking the previous entry",
            RaftBug::IgnoresPreviousEntry,
        ),
        raft("raft-refuses-right-blocks", "servers reject valid blocks as invalid", RaftBug::CorruptsBlocks),
        around("raft-hides-refusals", "servers report rejected requests as successful", RAFT, HidesRefusals),
        around(
            "raft-never-asks-for-earlier-entries",
            "followers silently ignore appends that leave a gap",
            RAFT,
            NeverSends("append_refused"),
        ),
        paxos(
            "paxos-decides-under-any-ballot",
            "servers apply a leader's decision regardless of its ballot",
            PaxosBug::DecidesUnderAnyBallot,
        ),
        paxos("paxos-refuses-right-blocks", "servers reject valid blocks as invalid", PaxosBug::CorruptsBlocks),
        paxos(
            "paxos-reads-too-soon",
            "leaders serve reads before their adopted log is decided",
            PaxosBug::ReadsBeforeItHasDecidedAll,
        ),
        around("paxos-hides-refusals", "servers report rejected requests as successful", PAXOS, HidesRefusals),
        around(
            "paxos-forgets-lost-disk",
            "servers promise after losing the disk with earlier promises",
            PAXOS,
            ForgetsLostDisk,
        ),
        around("paxos-never-pulls", "servers never request the blocks that they missed", PAXOS, NeverSends("pull")),
        around("paxos-forgets-promises", "servers do not persist their promises", PAXOS, KeepsNo(3)),
        around("paxos-forgets-accepted", "servers do not persist accepted blocks", PAXOS, KeepsNo(4)),
        around(
            "paxos-promises-early",
            "servers send a promise before it is synced to disk",
            PAXOS,
            SendsBeforeSync(Some("promise")),
        ),
        around(
            "paxos-accepts-early",
            "servers acknowledge blocks before syncing them",
            PAXOS,
            SendsBeforeSync(Some("accepted")),
        ),
        around(
            "paxos-never-syncs",
            "servers send messages without waiting for a disk sync",
            PAXOS,
            SendsBeforeSync(None),
        ),
        servers("paxos-deaf-after-restart", "servers ignore all messages after a restart", PAXOS, |setup| {
            deaf_after_restart(PAXOS, setup)
        }),
        paxos("paxos-reuses-ballot", "leaders reuse their old ballot after a restart", PaxosBug::ReusesBallot),
        paxos(
            "paxos-renumbers-adopted",
            "new leaders renumber the requests that they adopt",
            PaxosBug::RenumbersAdopted,
        ),
        paxos(
            "paxos-overwrites-decided",
            "new leaders ignore blocks that a majority has accepted",
            PaxosBug::AdoptsNothing,
        ),
        paxos(
            "paxos-accepts-any-ballot",
            "servers accept ballots lower than the one they promised",
            PaxosBug::AcceptsAnyBallot,
        ),
        paxos(
            "paxos-reads-alone",
            "leaders serve reads without confirming with a majority",
            PaxosBug::SkipsReadConfirmation,
        ),
        around(
            "gossip-answers-anyway",
            "servers serve reads while lacking writes the client has seen",
            GOSSIP,
            AnswersAnyway,
        ),
        around("gossip-never-stabilizes", "servers ignore `stabilize`", GOSSIP, Deaf(is_stabilization)),
        around(
            "gossip-never-syncs",
            "servers send messages without waiting for a disk sync",
            GOSSIP,
            SendsBeforeSync(None),
        ),
        gossip(
            "gossip-clock-stays-behind",
            "the Lamport clock ignores writes from other servers",
            GossipBug::ClockStaysBehind,
        ),
        gossip(
            "gossip-replaces-store",
            "`stabilize` overwrites the store instead of merging it",
            GossipBug::ReplacesStore,
        ),
        gossip(
            "gossip-first-of-equals",
            "of two writes with equal clocks, the first to arrive wins",
            GossipBug::FirstOfEqualClocksWins,
        ),
        nodes::<RenumbersRetries>(
            "client-renumbers-retries",
            "clients retry a request with a new request number",
            RAFT,
        ),
        nodes::<FollowsOldAnswers>(
            "client-follows-old-answers",
            "clients match stale responses to newer requests",
            RAFT,
        ),
        nodes::<SyncsLate>("disk-syncs-late", "disks acknowledge a sync before it completes", GOSSIP),
        nodes::<KeepsTornRecords>(
            "disk-keeps-torn-records",
            "disks return a torn record as if it were complete",
            GOSSIP,
        ),
        nodes::<MisnamesSenders>(
            "network-misnames-senders",
            "the network delivers messages with the wrong sender",
            RAFT,
        ),
        nodes::<KeepsCut>("network-keeps-cut", "the network permanently drops later messages from s1", GOSSIP),
        raft("raft-counts-votes-twice", "candidates count duplicate votes", RaftBug::CountsVotesTwice),
        raft("raft-counts-old-votes", "candidates count votes from earlier terms", RaftBug::CountsOldVotes),
        raft("raft-votes-by-length", "voters compare logs by length only, ignoring terms", RaftBug::VotesByLength),
        raft(
            "raft-drops-prevotes",
            "servers ignore pre-votes from servers in other terms",
            RaftBug::IgnoresPreVotesOfOtherTerms,
        ),
        raft(
            "raft-counts-old-accepts",
            "leaders count acknowledgements from earlier terms",
            RaftBug::CountsOldAcknowledgements,
        ),
        raft("raft-matches-all-sent", "leaders treat all sent entries as acknowledged", RaftBug::MatchesAllSent),
        raft(
            "raft-accepts-old-leaders",
            "followers acknowledge entries from a deposed leader",
            RaftBug::AcknowledgesOldLeaders,
        ),
        raft(
            "raft-keeps-replaced-entries",
            "followers leave overwritten entries on disk",
            RaftBug::KeepsReplacedEntries,
        ),
        raft(
            "raft-commits-with-half",
            "leaders treat exactly half of the servers as a majority",
            RaftBug::CommitsWithHalf,
        ),
        raft(
            "raft-answers-when-deposed",
            "deposed leaders report uncommitted puts as successful",
            RaftBug::AnswersWhenDeposed,
        ),
        raft("raft-transfers-forever", "leaders never abort a leadership transfer", RaftBug::NeverGivesUpTransfer),
        raft(
            "raft-reads-by-old-heartbeats",
            "leaders confirm reads with responses to earlier heartbeats",
            RaftBug::ConfirmsReadsByOldHeartbeats,
        ),
        raft("raft-never-repeats-appends", "leaders never resend a lost append", RaftBug::NeverRepeatsAppends),
        paxos(
            "paxos-counts-old-promises",
            "candidates count promises from earlier ballots",
            PaxosBug::CountsOldPromises,
        ),
        paxos(
            "paxos-reports-promised-ballot",
            "servers report their promised ballot as the accepted one",
            PaxosBug::ReportsPromisedBallot,
        ),
        paxos(
            "paxos-keeps-adopted-ballot",
            "new leaders keep the adopted log under its old ballot",
            PaxosBug::KeepsAdoptedBallot,
        ),
        paxos(
            "paxos-takes-ballot-first",
            "followers persist a new ballot before its blocks",
            PaxosBug::TakesBallotBeforeBlocks,
        ),
        paxos(
            "paxos-skips-adopted-blocks",
            "new leaders do not send the adopted log to followers",
            PaxosBug::SkipsAdoptedBlocks,
        ),
        paxos(
            "paxos-stays-elected",
            "restarted leaders stay elected but no longer act as leader",
            PaxosBug::StaysElectedAfterRestart,
        ),
        paxos(
            "paxos-answers-retries-early",
            "leaders acknowledge a retried put before it is decided",
            PaxosBug::AnswersRetriesEarly,
        ),
        gossip("gossip-forgets-clock", "servers reset their Lamport clock on restart", GossipBug::ForgetsClock),
        gossip(
            "gossip-reuses-stamps",
            "write stamps omit the incarnation, so they can repeat",
            GossipBug::StampsWithoutIncarnation,
        ),
        gossip(
            "gossip-last-arrival-wins",
            "servers apply writes in arrival order, ignoring stamps",
            GossipBug::LastArrivalWins,
        ),
        gossip(
            "gossip-rewinds-equal-values",
            "an older write of the same value rolls back a key's stamp",
            GossipBug::RewindsEqualValues,
        ),
        gossip(
            "gossip-skips-gaps",
            "servers merge only writes above the highest known clock",
            GossipBug::SkipsBelowGreatestClock,
        ),
        nodes::<WritesWithoutClock>(
            "client-writes-without-clock",
            "clients omit their Lamport clock from writes",
            GOSSIP,
        ),
    ]
});
