//! Bad histories for invariants that no planted bug violates, because a server's own checks would stop it first.

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::{Chain, RequestId};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::control::ReadMode;

use crate::invariants::{Checker, Invariant, ObservedRole, ServerState, assert_violated, server_name};
use crate::multi_paxos::Ballot;
use crate::multi_paxos::server::under_test::{MultiPaxos, PaxosPromises};

const SERVERS: usize = 3;

fn checker() -> Checker<MultiPaxos> {
    Checker::new(SERVERS, ReadMode::Chain)
}

fn leading() -> ServerState<MultiPaxos> {
    let ballot = Ballot::first(server_name(0)).next(server_name(0));
    ServerState { role: ObservedRole::Leader(ballot), ..ServerState::default() }
}

/// Returns a leader whose log has the same request in `length` blocks.
fn log_with_one_request(length: usize) -> ServerState<MultiPaxos> {
    let request = RequestId { client: NodeName::client(1), session: 0, sequence: 1 };
    let mut chain = Chain::default();
    for _ in 0..length {
        chain.mine(Operation::Put { key: "a".into(), value: "1".into() }, request);
    }
    ServerState { log: chain.blocks_after(0).to_vec(), ..leading() }
}

#[test]
fn a_server_must_not_forget_a_promise() {
    let mut checker = checker();
    let promised = Some(Ballot::first(server_name(0)));
    let promises = PaxosPromises { promised, accepted: None };
    checker.observe(0, ServerState { promises, ..ServerState::default() }).expect("it has promised");
    assert_violated(Invariant::PromiseKept, checker.observe(0, ServerState::default()));
}

#[test]
fn a_server_must_not_forget_what_it_decided() {
    let mut checker = checker();
    let has = log_with_one_request(1);
    checker.observe(0, ServerState { decided: 1, ..has.clone() }).expect("it has decided something");
    assert_violated(Invariant::DecidedIsFinal, checker.observe(0, ServerState { log: Vec::new(), ..has }));
}

#[test]
fn two_servers_must_not_lead_one_ballot() {
    let mut checker = checker();
    checker.show(0, &leading()).expect("one may lead");
    assert_violated(Invariant::ElectionSafety, checker.show(1, &leading()));
}

#[test]
fn a_leader_must_not_shorten_its_log() {
    let mut checker = checker();
    checker.observe_log(0, &log_with_one_request(1), 0).expect("a leader has a log");
    assert_violated(Invariant::LeaderAppendOnly, checker.observe_log(0, &leading(), 0));
}

/// Each block is valid by itself.
#[test]
fn a_log_must_not_hold_a_request_twice() {
    assert_violated(Invariant::UniqueRequests, checker().observe_log(0, &log_with_one_request(2), 0));
}
