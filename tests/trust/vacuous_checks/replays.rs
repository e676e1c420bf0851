//! `master replay` blames a program only for a difference that it has seen.

use test_needs::needs;

use super::{Directory, assert_says};
use crate::support::messages::message;

const SCRIPT: &str = "run \"python3 idle.py errors\"\nnodes 1\njoinClient c1 n0\nget c1 x\n";

#[needs(python3)]
#[test]
fn a_node_in_real_time_is_refused_and_the_others_are_replayed() {
    let directory = Directory::with_script(SCRIPT);
    directory.master("--time wall --out run s.txt");
    let output = directory.master("replay run");
    assert_says(&output, 2, "n0 ran in real time");
    assert_says(&output, 2, "other nodes were replayed");
}

#[needs(python3)]
#[test]
fn a_program_that_is_missing_is_not_blamed() {
    let directory = Directory::with_script(SCRIPT);
    directory.master("--out run s.txt");
    assert_says(&directory.master("replay run"), 0, &message("replay-matches", &[]));
    std::fs::remove_file(directory.0.path().join("idle.py")).unwrap();
    assert_says(&directory.master("replay run"), 2, "did not start as it did in the recorded run");
}

#[test]
fn a_trace_that_lacks_a_step_is_refused() {
    let directory = Directory::with_script("cluster servers=1 clients=1\nput c1 x 1\nget c1 x\n");
    directory.master("--out run s.txt");
    let trace = directory.read("run/trace.jsonl");
    let is_write = |line: &&str| line.contains("\"kind\":\"step\",\"node\":\"s1\"") && line.contains("write_ok");
    directory.write("gap.jsonl", &trace.split_inclusive('\n').filter(|line| !is_write(line)).collect::<String>());
    assert_says(&directory.master("replay gap.jsonl"), 2, "but the next step should be");
}

#[test]
fn a_run_without_nodes_is_undecided() {
    let directory = Directory::with_script("wait 1s\n");
    directory.master("--out run s.txt");
    assert_says(&directory.master("replay run"), 5, "nothing was replayed; the trace has no steps");
}
