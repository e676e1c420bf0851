//! Tests that `! verify` passes only on a real violation, and that this violation fails nothing else.

use super::{assert_says, master, project_with};
use crate::support::in_memory::output_in_memory;

/// A read of `c2` misses an acknowledged write of `c1`.
const STALE_READ: &str = "cluster servers=2 clients=2\nput c1 a 1\nstabilize\ncut s1 s2\nput c1 a 2\nget c2 a\n";
const RAFT: &str = "cluster servers=3 clients=1 protocol=raft\n";

#[test]
fn a_property_that_holds_fails_the_run() {
    for check in "linearizable sequential leaders messages durable chains available converged progress all".split(' ') {
        let output = output_in_memory(&format!("{RAFT}put c1 a 1\nget c1 a\n! verify {check}\n"));
        assert_says(&output, 1, &format!("expected `verify {check}` to fail, but it succeeded"));
    }
    assert_says(&output_in_memory(&format!("{STALE_READ}! verify sessions\n")), 1, "sessions: holds");
}

#[test]
fn a_check_without_evidence_is_undecided() {
    for check in "linearizable sequential sessions leaders messages durable chains available converged all".split(' ') {
        assert_says(&output_in_memory(&format!("cluster servers=2 clients=1\n! verify {check}\n")), 5, "undecided");
    }
}

#[test]
fn an_excused_violation_is_undecided() {
    let lossy = "cluster servers=2 clients=1\nloss s1 s2 100%\nput c1 a 1\n";
    for check in ["converged", "all"] {
        assert_says(&output_in_memory(&format!("{lossy}! verify {check}\nheal\n")), 5, "this is inconclusive because");
    }
    let wiped =
        "cluster servers=1 clients=1\nput c1 a 1\nkill s1\ndisk s1 wipe\nrestart s1\njoinClient c2 s1\nget c2 a\n";
    assert_says(&output_in_memory(&format!("{wiped}! verify linearizable\n")), 5, "the script damaged disks");
}

#[test]
fn the_expected_violation_fails_nothing_else() {
    let directory = project_with(&format!("{STALE_READ}! verify linearizable\n"));
    directory.write("scripts/s.txt", directory.read("s.txt"));
    for arguments in [
        "s.txt --strict --deny-warnings --fail-fast --out record",
        "test --accept --strict --deny-warnings",
        "test --strict --deny-warnings",
        "replay record",
        "show s.txt",
    ] {
        assert_says(&master(&directory, arguments), 0, "");
    }
    assert!(directory.read("snapshots/s/transcript.txt").contains("linearizable: violated, as expected"));
}

#[test]
fn a_search_accepts_the_expected_violation() {
    let script = format!("{STALE_READ}heal\nnemesis for 1s\n! verify linearizable\n");
    assert_says(&master(&project_with(&script), "explore --script s.txt --seeds 1..3 --faults network"), 0, "");
}

#[test]
fn a_later_check_still_sees_the_violation() {
    let output = output_in_memory(&format!("{STALE_READ}! verify linearizable\nverify linearizable\n"));
    assert_says(&output, 1, "script:8: the `linearizable` check found a violation");
}

#[test]
fn must_does_not_take_a_check() {
    assert_says(&output_in_memory(&format!("{RAFT}must verify all\n")), 2, "a check fails the run by itself");
}
