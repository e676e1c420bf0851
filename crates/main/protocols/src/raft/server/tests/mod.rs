//! Tests of a single Raft server, with messages that are written by hand. They cover rules of figure 2 for which a
//! script cannot arrange the situation.

mod histories;

use std::rc::Rc;

use splitbrain_core::base::{Incarnation, NodeName, Span, Time, limits};
use splitbrain_core::ledger::{Block, Chain, Proof, RequestId};
use splitbrain_core::machine::{Input, Machine, Output, Outputs, Payload, Setup};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::{Control, ProtocolOptions, Timeouts};
use splitbrain_core::wire::request::Write;

use crate::raft::messages::{
    Append, AppendOk, AppendRefused, LogPosition, RaftEntry, RaftHeartbeat, RaftMessage, Vote, VoteOk,
};
use crate::raft::record::RaftRecord;
use crate::raft::server::{ELECTION, RaftServer};
use crate::replicated::ReplicatedRecord as _;

const OWN: NodeName = NodeName::server(1);
const SECOND: NodeName = NodeName::server(2);
const THIRD: NodeName = NodeName::server(3);
const FOURTH: NodeName = NodeName::server(4);

/// A server under test, with the records that it has persisted.
struct Bench {
    server: RaftServer,
    records: Vec<Vec<u8>>,
}

impl Bench {
    /// Starts one of three servers with records of earlier incarnations. Its timers fire only by hand.
    fn new(records: Vec<Vec<u8>>) -> Self {
        Self::among(3, records)
    }

    fn among(servers: u32, records: Vec<Vec<u8>>) -> Self {
        let setup = Setup {
            name: OWN,
            servers: (1..=servers).map(NodeName::server).collect(),
            seed: 1,
            incarnation: Incarnation(u32::from(!records.is_empty())),
            timeouts: Timeouts { retry: Span::milliseconds(300), election: Span::milliseconds(300) },
            protocol_options: ProtocolOptions::default(),
        };
        let mut bench = Self { server: RaftServer::new(&setup, Proof::Hashes), records: Vec::new() };
        bench.take(Input::Start { records: &records });
        bench.records = [records, std::mem::take(&mut bench.records)].concat();
        bench
    }

    /// Gives the server one input and then a flush. Returns its messages to other servers.
    fn take(&mut self, input: Input<'_, RaftMessage>) -> Vec<(NodeName, RaftMessage)> {
        self.gather([input])
    }

    /// Gives the server several inputs and then one flush. Returns its messages to other servers.
    fn gather<'i>(&mut self, inputs: impl IntoIterator<Item = Input<'i, RaftMessage>>) -> Vec<(NodeName, RaftMessage)> {
        let mut outputs = Outputs::default();
        for input in inputs {
            self.server.step(Time(0), input, &mut outputs).expect("a right input");
        }
        self.server.flush(&mut outputs);
        let mut said = Vec::new();
        for output in outputs.drain() {
            match output {
                Output::Persist(record) => self.records.push(record),
                Output::Send { to, payload: Payload::Peer(message) }
                | Output::SendEarly { to, payload: Payload::Peer(message) } => {
                    let any: &dyn std::any::Any = &*message;
                    said.push((to, any.downcast_ref::<RaftMessage>().expect("its own protocol").clone()));
                }
                Output::Send { .. }
                | Output::SendEarly { .. }
                | Output::Sync
                | Output::SetTimer { .. }
                | Output::CancelTimer { .. }
                | Output::Complete(_) => {}
            }
        }
        said
    }

    fn hear(&mut self, from: NodeName, message: &RaftMessage) -> Vec<(NodeName, RaftMessage)> {
        self.take(Input::Peer { from, message })
    }

    /// Returns whether the server votes for a candidate that asks in a transfer of leadership.
    fn vote_for(&mut self, from: NodeName, term: u64, last: LogPosition) -> bool {
        let question = Vote { term, last, is_transfer: true };
        let said = self.hear(from, &RaftMessage::Vote(question));
        said.iter()
            .any(|(to, message)| *to == from && matches!(message, RaftMessage::VoteOk(VoteOk { is_granted: true, .. })))
    }

    /// Makes the server the leader of the next term, with the votes of two others.
    fn lead(&mut self) {
        self.take(Input::Control(&Control::Nominate));
        let term = self.server.term;
        for voter in [SECOND, THIRD] {
            self.hear(voter, &RaftMessage::VoteOk(VoteOk { term, is_granted: true, commit: 0 }));
        }
    }

    /// Returns the commit index in the append that brings another put to the second server.
    fn told_early(&mut self, sequence: u64) -> u64 {
        let (key, value) = (Value::text("b"), Value::text("1"));
        let request = Request::Write(Write { msg_id: sequence, session: 1, key, value, clock: 0 });
        let said = self.take(Input::Request { from: NodeName::client(2), request: &request });
        let told = said.iter().find_map(|(to, message)| match message {
            RaftMessage::Append(append) if *to == SECOND => Some(append.commit),
            _ => None,
        });
        told.expect("an append")
    }
}

/// Returns the blocks of a chain of puts of these values.
fn blocks(values: &[&str]) -> Vec<Rc<Block>> {
    let mut chain = Chain::default();
    for (sequence, value) in (1..).zip(values) {
        let request = RequestId { client: NodeName::client(1), session: 0, sequence };
        chain.mine(Operation::Put { key: "a".into(), value: Value::text(value) }, request);
    }
    chain.blocks_after(0).to_vec()
}

/// Returns a no-op of a term, and after it the blocks of puts of these values.
fn entries(term: u64, values: &[&str]) -> Vec<RaftEntry> {
    let blocks = blocks(values).into_iter().map(|block| RaftEntry { term, block: Some(block) });
    [RaftEntry { term, block: None }].into_iter().chain(blocks).collect()
}

fn append(term: u64, previous: LogPosition, entries: Vec<RaftEntry>, commit: u64) -> RaftMessage {
    RaftMessage::Append(Rc::new(Append { term, previous, entries, commit }))
}

/// Returns a put of a client.
fn put(msg_id: u64) -> Request {
    Request::Write(Write { msg_id, session: 0, key: "a".into(), value: "1".into(), clock: 0 })
}

const fn at(index: u64, term: u64) -> LogPosition {
    LogPosition { index, term }
}

/// Section 5.4.2 and figure 8: a majority holds the old entry, but it is committed only with one of the leader's own
/// term. The old entry fills a piece by itself, or both would arrive together.
#[test]
fn an_entry_of_an_earlier_term_is_committed_with_one_of_the_leaders_own() {
    let large = "x".repeat(limits::CHUNK_BYTES);
    let old = RaftRecord::Append { skip: 0, commit: 0, entries: entries(1, &[&large]).into() };
    let mut bench = Bench::new(vec![RaftRecord::Term { term: 1, vote: Some(OWN) }.encode(), old.encode()]);
    bench.lead();
    assert_eq!((bench.server.term, bench.server.log.last()), (2, at(3, 2)));
    let ok = |index| RaftMessage::AppendOk(AppendOk { term: 2, index, is_voter: true });
    bench.hear(SECOND, &ok(2));
    assert_eq!(bench.server.log.commit(), 0, "two of three have it, and it is of term 1");
    bench.hear(SECOND, &ok(3));
    assert_eq!((bench.server.log.commit(), bench.server.decided()), (3, 1));
}

/// An append leaves before the leader's own sync. Its commit index therefore leaves out entries that are committed only
/// with the leader's disk. Of the entries on a majority of the other disks, it counts those up to one of this term.
#[test]
fn commit_index_in_append_excludes_leaders_disk() {
    let large = "x".repeat(limits::CHUNK_BYTES);
    let old = RaftRecord::Append { skip: 0, commit: 0, entries: entries(1, &[&large, "y"]).into() };
    let mut bench = Bench::among(5, vec![RaftRecord::Term { term: 1, vote: Some(OWN) }.encode(), old.encode()]);
    bench.lead();
    let ok = |index| RaftMessage::AppendOk(AppendOk { term: 2, index, is_voter: true });
    bench.hear(SECOND, &ok(4));
    bench.hear(THIRD, &ok(4));
    assert_eq!(bench.server.log.commit(), 4, "three of five have it, the leader among them");
    assert_eq!(bench.told_early(1), 0);
    bench.hear(FOURTH, &ok(2));
    assert_eq!(bench.told_early(2), 0, "three others have the entries of term 1");
    bench.hear(FOURTH, &ok(4));
    assert_eq!(bench.told_early(3), 4);
}

/// A message of an earlier incarnation may arrive after one of the next incarnation.
#[test]
fn late_response_does_not_turn_learner_into_voter() {
    let mut bench = Bench::new(Vec::new());
    bench.lead();
    let ok = |is_voter| RaftMessage::AppendOk(AppendOk { term: 1, index: 1, is_voter });
    bench.hear(SECOND, &ok(false));
    bench.hear(SECOND, &ok(true));
    assert_eq!(bench.server.log.commit(), 0);
    bench.hear(THIRD, &ok(true));
    assert_eq!(bench.server.log.commit(), 1);
}

/// A server whose disk was lost may hold another leader's entries where the leader believes it to be up to date.
#[test]
fn commit_is_identified_by_index_and_term() {
    let mut bench = Bench::new(Vec::new());
    bench.hear(SECOND, &append(1, at(0, 0), entries(1, &["1", "2"]), 0));
    let said = bench.hear(
        THIRD,
        &RaftMessage::Heartbeat(RaftHeartbeat { term: 3, commit: at(3, 2), matched: at(3, 2), sequence: 0 }),
    );
    assert_eq!(bench.server.log.commit(), 0);
    let refusal = AppendRefused { term: 3, index: 3, hint: at(3, 1), is_voter: true };
    assert!(said.contains(&(THIRD, RaftMessage::AppendRefused(refusal))), "{said:?}");
}

/// The acknowledgement of these entries may be lost.
#[test]
fn follower_holding_last_committed_entry_commits_up_to_it() {
    let mut bench = Bench::new(Vec::new());
    bench.hear(SECOND, &append(1, at(0, 0), entries(1, &["1", "2"]), 0));
    let heartbeat = |index| RaftHeartbeat { term: 1, commit: at(index, 1), matched: at(0, 0), sequence: 0 };
    bench.hear(SECOND, &RaftMessage::Heartbeat(heartbeat(2)));
    assert_eq!(bench.server.log.commit(), 2);
    let said = bench.hear(SECOND, &RaftMessage::Heartbeat(heartbeat(9)));
    assert_eq!((bench.server.log.commit(), said.len()), (2, 1), "it waits for what is on its way: {said:?}");
}

/// Figure 2, AppendEntries 5: entries after the last appended one may be another leader's.
#[test]
fn append_commits_only_up_to_its_last_entry() {
    let mut bench = Bench::new(Vec::new());
    bench.hear(SECOND, &append(1, at(0, 0), entries(1, &["1", "2"]), 1));
    let said = bench.hear(THIRD, &append(2, at(1, 1), Vec::new(), 3));
    assert_eq!((bench.server.log.commit(), bench.server.log.length()), (1, 3));
    let ok = RaftMessage::AppendOk(AppendOk { term: 2, index: 1, is_voter: true });
    assert!(said.contains(&(THIRD, ok)), "it has no more of that leader's log: {said:?}");
}

/// Figure 2, AppendEntries 3: only entries that differ are removed.
#[test]
fn duplicate_append_does_not_truncate_log() {
    let mut bench = Bench::new(Vec::new());
    let all = entries(1, &["1", "2", "3"]);
    bench.hear(SECOND, &append(1, at(0, 0), all.clone(), 0));
    let written = bench.records.len();
    bench.hear(SECOND, &append(1, at(1, 1), all[1..2].to_vec(), 0));
    assert_eq!((bench.server.log.length(), bench.records.len()), (4, written), "nothing is written either");
}

#[test]
fn conflicting_suffix_of_earlier_term_is_replaced() {
    let mut bench = Bench::new(Vec::new());
    bench.hear(SECOND, &append(1, at(0, 0), entries(1, &["1", "2"]), 0));
    bench.hear(THIRD, &append(2, at(1, 1), entries(2, &["3"]), 0));
    assert_eq!(bench.server.log.last(), at(3, 2));
    let again = Bench::new(bench.records);
    assert_eq!(again.server.log.last(), at(3, 2), "its disk says the same");
}

/// The refusal names the last entry that the leader's log may have, so that each term takes one step.
#[test]
fn append_rejection_includes_conflict_hint() {
    let mut bench = Bench::new(Vec::new());
    bench.hear(SECOND, &append(1, at(0, 0), entries(1, &["1", "2"]), 0));
    bench.hear(SECOND, &append(3, at(3, 1), vec![RaftEntry { term: 3, block: None }], 0));
    let said = bench.hear(THIRD, &append(4, at(9, 2), Vec::new(), 0));
    let refusal = AppendRefused { term: 4, index: 9, hint: at(3, 1), is_voter: true };
    assert!(said.contains(&(THIRD, RaftMessage::AppendRefused(refusal))), "{said:?}");
}

#[test]
fn server_votes_once_per_term_across_restarts() {
    let mut bench = Bench::new(Vec::new());
    assert!(bench.vote_for(SECOND, 1, at(0, 0)));
    assert!(bench.vote_for(SECOND, 1, at(0, 0)), "a lost answer may be given again");
    assert!(!bench.vote_for(THIRD, 1, at(0, 0)));
    let mut again = Bench::new(bench.records);
    assert!(!again.vote_for(THIRD, 1, at(0, 0)));
    assert!(again.vote_for(SECOND, 1, at(0, 0)));
    assert!(again.vote_for(THIRD, 2, at(0, 0)));
}

/// Section 5.4.1.
#[test]
fn candidate_with_outdated_log_gets_no_vote() {
    let mut bench = Bench::new(Vec::new());
    bench.hear(SECOND, &append(2, at(0, 0), entries(2, &["1"]), 0));
    assert!(!bench.vote_for(THIRD, 3, at(1, 2)), "shorter");
    assert!(!bench.vote_for(THIRD, 4, at(9, 1)), "of an earlier term");
    assert!(bench.vote_for(THIRD, 5, at(2, 2)));
}

#[test]
fn prevote_does_not_raise_term() {
    let mut bench = Bench::new(Vec::new());
    let said = bench.take(Input::Timer { id: ELECTION });
    assert!(said.iter().all(|(_, message)| matches!(message, RaftMessage::PreVote(question) if question.term == 1)));
    assert_eq!((said.len(), bench.server.term), (2, 0));
}

/// The server's disk may have been lost since the leader last heard from it.
#[test]
fn follower_behind_match_index_reports_its_log() {
    let mut bench = Bench::new(Vec::new());
    let said = bench.hear(
        SECOND,
        &RaftMessage::Heartbeat(RaftHeartbeat { term: 1, commit: at(7, 1), matched: at(7, 1), sequence: 0 }),
    );
    let refusal = AppendRefused { term: 1, index: 7, hint: at(0, 0), is_voter: true };
    assert!(said.contains(&(SECOND, RaftMessage::AppendRefused(refusal))), "{said:?}");
}

/// Otherwise it would later count itself for entries that its disk never had.
#[test]
fn a_leader_keeps_what_it_added_last_when_it_steps_down() {
    let mut bench = Bench::new(Vec::new());
    bench.lead();
    let (client, request) = (NodeName::client(1), put(1));
    let later = append(2, at(5, 1), Vec::new(), 0);
    bench.gather([Input::Request { from: client, request: &request }, Input::Peer { from: SECOND, message: &later }]);
    assert_eq!((bench.server.term, bench.server.log.last()), (2, at(2, 1)));
    assert_eq!(Bench::new(bench.records).server.log.last(), at(2, 1), "its disk has it as well");
}
