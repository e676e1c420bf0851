//! Bad histories for invariants that no planted bug violates, because a server's own checks would stop it first.

use std::rc::Rc;

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::{Chain, RequestId};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::control::ReadMode;

use crate::invariants::{Checker, Invariant, ObservedRole, ServerState, assert_violated};
use crate::raft::messages::RaftEntry;
use crate::raft::server::under_test::{Raft, RaftPromises};

const SERVERS: usize = 3;

/// Returns the leader of a term, whose log consists of the no-ops of the terms `begun`.
fn leader(term: u64, begun: &[u64]) -> ServerState<Raft> {
    ServerState { role: ObservedRole::Leader(term), ..follower(term, begun) }
}

fn follower(term: u64, begun: &[u64]) -> ServerState<Raft> {
    let log = begun.iter().map(|&term| RaftEntry { term, block: None }).collect();
    ServerState { promises: RaftPromises { term, vote: None }, log, ..ServerState::default() }
}

fn checker() -> Checker<Raft> {
    Checker::new(SERVERS, ReadMode::Chain)
}

#[test]
fn a_server_must_not_go_back_to_an_earlier_term() {
    let mut checker = checker();
    checker.observe(0, follower(2, &[])).expect("it follows");
    assert_violated(Invariant::PromiseKept, checker.observe(0, follower(1, &[])));
}

#[test]
fn a_server_must_not_forget_what_it_decided() {
    let mut checker = checker();
    checker.observe(0, ServerState { decided: 1, ..leader(1, &[1]) }).expect("it has decided something");
    assert_violated(Invariant::DecidedIsFinal, checker.observe(0, follower(1, &[])));
}

#[test]
fn a_leader_must_not_shorten_its_log() {
    let mut checker = checker();
    checker.observe_log(0, &leader(1, &[1]), 0).expect("a leader has a log");
    assert_violated(Invariant::LeaderAppendOnly, checker.observe_log(0, &leader(1, &[]), 0));
}

/// Each block is valid by itself.
#[test]
fn a_log_must_not_hold_a_request_twice() {
    let request = RequestId { client: NodeName::client(1), session: 0, sequence: 1 };
    let mut chain = Chain::default();
    for _ in 0..2 {
        chain.mine(Operation::Put { key: "a".into(), value: "1".into() }, request);
    }
    let mut state = leader(1, &[1]);
    state.log.extend(chain.blocks_after(0).iter().map(|block| RaftEntry { term: 1, block: Some(Rc::clone(block)) }));
    assert_violated(Invariant::UniqueRequests, checker().observe_log(0, &state, 0));
}

/// Figure 8: of five servers S1 leads term 2, and its entry reaches S2. S5 leads term 3. S1 leads term 4, and brings
/// the entry of term 2 to S3. Now a majority holds that entry, and yet S5 may lead term 5 without it.
#[test]
fn an_entry_of_an_older_term_is_not_chosen_by_counting() {
    let mut checker = Checker::<Raft>::new(5, ReadMode::Chain);
    let keep = |checker: &mut Checker<Raft>, server: usize, state: ServerState<Raft>| {
        checker.observe_log(server, &state, 0).and_then(|()| checker.sync(server, &Rc::new(state)))
    };
    keep(&mut checker, 0, leader(2, &[2])).expect("S1 leads");
    keep(&mut checker, 1, follower(2, &[2])).expect("S2 takes it");
    keep(&mut checker, 4, leader(3, &[3])).expect("S5 leads");
    keep(&mut checker, 0, leader(4, &[2, 4])).expect("S1 leads again");
    keep(&mut checker, 1, follower(4, &[2])).expect("S2 is in term 4");
    keep(&mut checker, 2, follower(4, &[2])).expect("S3 takes the entry of term 2");
    assert_eq!(checker.chosen.length(), 0, "a majority has an entry of term 2, and the leader is of term 4");
    let decided = checker.show(0, &ServerState { decided: 1, ..leader(4, &[2, 4]) });
    assert_violated(Invariant::DecidedIsChosen, decided);
    let mut other = checker;
    keep(&mut other, 1, follower(4, &[2, 4])).expect("S2 takes the entry of term 4");
    keep(&mut other, 2, follower(4, &[2, 4])).expect("S3 takes the entry of term 4");
    assert_eq!(other.chosen.length(), 2, "what is of the leader's term is chosen, and all before it");
    assert_violated(Invariant::LeaderCompleteness, other.observe_log(4, &leader(5, &[3, 5]), 0));
}
