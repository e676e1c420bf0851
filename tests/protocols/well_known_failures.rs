//! Five bugs of well-known implementations of the course's assignment (`docs/teaching/course-projects.md`). For each
//! there is a script that correct servers pass, and a server with exactly that bug, which fails the script in the way
//! that was seen in the implementation.

mod deaf;
mod diverged;
mod lost;
mod mined_twice;
mod paxos;
mod poisoned;

use std::fs;
use std::path::Path;

use splitbrain_core::base::Verdict;
use splitbrain_protocols::Protocol;

use crate::support::consensus::words::{in_words_of, protocols};
use crate::support::consensus::{self, Ended, Objection};

fn run(script: &str, protocol: &'static Protocol) -> Ended {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/multi-paxos").join(script).with_extension("txt");
    let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    consensus::run(&in_words_of(protocol, &text), protocol, Vec::new())
}

/// Checks that the correct servers of every protocol pass the script, and that it ends with the chains of all servers.
/// Returns the run of the servers with the bug, and what is wrong with it.
fn what_goes_wrong(script: &str, bug: &'static Protocol) -> (Ended, Vec<Objection>) {
    for protocol in protocols() {
        let right = run(script, protocol);
        assert_eq!(right.objections(), [], "{}\n{}", protocol.name, right.transcript);
        let last: Vec<_> = right.seen.chains.iter().rev().take(3).map(|chain| chain.server.as_str()).collect();
        assert_eq!(last, ["s3", "s2", "s1"], "the script ends with the chains of all");
    }
    let wrong = run(script, bug);
    let objections = wrong.objections();
    (wrong, objections)
}

fn lost(operation: &str, server: &str) -> Objection {
    Objection::Lost { operation: operation.to_owned(), server: server.to_owned() }
}

fn forked(one: &str, other: &str) -> Objection {
    Objection::Forked(one.to_owned(), other.to_owned())
}

#[test]
fn proposal_under_a_superseded_ballot_loses_an_acknowledged_put() {
    let script = "a-leader-that-promised-its-ballot-away-proposes-nothing-more";
    let (wrong, objections) = what_goes_wrong(script, &lost::LOST);
    for expected in [lost("put b 2", "s3"), Objection::Behind("s3".to_owned())] {
        assert!(objections.contains(&expected), "{expected}? {objections:#?}\n{}", wrong.transcript);
    }
}

#[test]
fn forgotten_accept_decides_two_values_for_one_slot() {
    let (wrong, objections) = what_goes_wrong("a-server-that-crashed-keeps-what-it-accepted", &diverged::DIVERGED);
    for expected in [lost("put x A", "s3"), forked("s1", "s3")] {
        assert!(objections.contains(&expected), "{expected}? {objections:#?}\n{}", wrong.transcript);
    }
}

#[test]
fn an_adopted_operation_that_is_mined_again_is_refused_with_its_nonce() {
    let (wrong, objections) =
        what_goes_wrong("an-adopted-block-stays-the-block-that-it-was", &mined_twice::MINED_TWICE);
    let is_refusal = |objection: &Objection| match objection {
        Objection::NotPassed(Verdict::NodeFault, err) => err.contains("is not the least one for `put b 2`"),
        _ => false,
    };
    assert!(objections.iter().any(is_refusal), "{objections:#?}\n{}", wrong.transcript);
}

#[test]
fn missed_block_without_retransmission_leaves_a_server_behind() {
    let (wrong, objections) = what_goes_wrong("a-server-that-missed-one-block-gets-it", &deaf::DEAF);
    assert!(objections.contains(&Objection::Behind("s1".to_owned())), "{objections:#?}\n{}", wrong.transcript);
    let is_failure = |objection: &&Objection| matches!(objection, Objection::NotPassed(..));
    assert_eq!(objections.iter().find(is_failure), None, "nothing tells of it");
}

#[test]
fn unescaped_delimiter_in_a_value_crashes_a_server() {
    let (wrong, objections) = what_goes_wrong("a-dash-in-a-value-kills-nobody", &poisoned::POISONED);
    let is_death = |objection: &Objection| match objection {
        Objection::NotPassed(Verdict::NodeFault, err) => err.contains("a field is missing"),
        _ => false,
    };
    assert!(objections.iter().any(is_death), "{objections:#?}\n{}", wrong.transcript);
}
