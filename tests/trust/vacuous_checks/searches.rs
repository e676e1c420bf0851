//! A search that has judged nothing is no pass: in JSON, after a merge, and in the library.

use std::convert::Infallible;

use splitbrain::{Cluster, ScheduleCheck, Scope};
use splitbrain_core::base::{Time, Verdict};
use splitbrain_core::machine::{Input, Machine, Outputs, Violation};
use test_needs::needs;
use test_series::one_of;

use super::{assert_says, master, project_with};

#[test]
fn shards_that_have_checked_nothing_merge_to_undecided() {
    let directory = project_with("cluster servers=2 clients=1\nput c1 x 1\nverify linearizable\n");
    for shard in ["1/2", "2/2"] {
        let arguments = ["explore", "--script", "s.txt", "--seeds", "1..2", "--format", "json", "--shard", shard];
        let output = directory.run(&arguments, "");
        directory.write(format!("shards/{}.json", &shard[..1]), &output.stdout);
    }
    assert_says(&master(&directory, "explore merge shards"), 5, "undecided: nothing was checked");
    let json = master(&directory, "explore merge shards --format json");
    assert_says(&json, 5, r#""unjudged":2,"#);
    assert_says(&json, 5, r#""undecided":"nothing_judged""#);
}

#[test]
fn a_workload_that_succeeds_during_the_faults_is_checked() {
    let directory = project_with("cluster servers=3 protocol=raft\nworkload lin-kv rate=20 time=2s\n");
    let json = master(&directory, "explore --script s.txt --seeds 1..2 --faults network --format json");
    assert!(json.starts_with("exit code: 0\n") && !json.contains("judged"), "{json}");
}

#[test]
fn every_check_after_the_faults_counts_as_evidence() {
    let cases = [
        ("gossip", "expect get c1 x == 1 within 10s", 0),
        ("gossip", "must get c1 x", 0),
        ("gossip", "! get c1 y", 0),
        ("raft", "stabilize", 0),
        // Under gossip, one server is compared with nothing.
        ("gossip", "stabilize", 5),
        ("gossip", "get c1 x", 5),
        ("gossip", "snapshot end", 5),
    ];
    for (protocol, line, code) in cases.into_iter().step_by(one_of(5)) {
        let start = format!("cluster servers=1 clients=1 protocol={protocol}\nput c1 x 1\nnemesis for 3s\n");
        let directory = project_with(&format!("{start}joinClient c1 s1\n{line}\n"));
        assert_says(&master(&directory, "explore --script s.txt --seeds 1..3 --faults power -v"), code, "found: 0");
    }
}

#[needs(ptrace)]
#[test]
fn command_that_ends_after_the_faults_counts_as_evidence() {
    let script = "run \"sh -c 'echo ready; exec sleep 1000'\" network=ip ready=\"ready\"\ncluster servers=1 clients=1\n\
                  async a = exec c1 \"sleep 1\"\n";
    let output = master(&project_with(script), "explore --script s.txt --seeds 1");
    assert!(output.starts_with("exit code: 0\n") && !output.contains("nothing was checked"), "{output}");
}

/// A server that never answers.
struct Silent;

impl Machine for Silent {
    type Peer = Infallible;

    fn step(&mut self, _now: Time, _input: Input<'_, Infallible>, _outputs: &mut Outputs) -> Result<(), Violation> {
        Ok(())
    }
}

#[test]
#[should_panic = "undecided: nothing was checked"]
fn servers_that_never_answer_do_not_survive_a_search() {
    Cluster::new(|_| Silent).assert_survives(1..=2);
}

#[test]
#[should_panic = "the range of seeds is empty"]
fn an_empty_range_of_seeds_is_no_pass() {
    let first = 1;
    Cluster::new(|_| Silent).assert_survives(first..=first - 1);
}

#[test]
fn a_scope_in_which_nothing_is_checked_is_undecided_unless_the_checks_are_off() {
    let (cluster, scope) = (Cluster::new(|_| Silent), Scope { servers: 1, operations: 1, faults: 0 });
    let outcome = cluster.explore_scope(scope);
    assert_eq!(outcome.verdict(), Verdict::Undecided);
    assert!(outcome.summary().contains("\nundecided: nothing was checked"), "{outcome}");
    assert_eq!(cluster.without_checks(ScheduleCheck::ALL).explore_scope(scope).verdict(), Verdict::Passed);
}
