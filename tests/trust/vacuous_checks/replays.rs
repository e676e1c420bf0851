//! `master replay` blames a program only for a difference that it has seen.

use test_needs::needs;

use super::{assert_says, master, project_with};
use crate::support::messages::message;

const SCRIPT: &str = "run \"python3 idle.py errors\"\nnodes 1\njoinClient c1 n0\nget c1 x\n";

#[needs(python3)]
#[test]
fn a_node_in_real_time_is_refused_and_the_others_are_replayed() {
    let directory = project_with(SCRIPT);
    master(&directory, "--time wall --out run s.txt");
    let output = master(&directory, "replay run");
    assert_says(&output, 2, "n0 ran in real time");
    assert_says(&output, 2, "other nodes were replayed");
}

#[needs(python3)]
#[test]
fn a_program_that_is_missing_is_not_blamed() {
    let directory = project_with(SCRIPT);
    master(&directory, "--out run s.txt");
    assert_says(&master(&directory, "replay run"), 0, &message("replay-matches", &[]));
    std::fs::remove_file(directory.join("idle.py")).unwrap();
    assert_says(&master(&directory, "replay run"), 2, "did not start as it did in the recorded run");
}

#[test]
fn a_trace_that_lacks_a_step_is_refused() {
    let directory = project_with("cluster servers=1 clients=1\nput c1 x 1\nget c1 x\n");
    master(&directory, "--out run s.txt");
    let trace = directory.read("run/trace.jsonl");
    let is_write = |line: &&str| line.contains("\"kind\":\"step\",\"node\":\"s1\"") && line.contains("write_ok");
    directory.write("gap.jsonl", trace.split_inclusive('\n').filter(|line| !is_write(line)).collect::<String>());
    assert_says(&master(&directory, "replay gap.jsonl"), 2, "but the next step should be");
}

#[test]
fn a_run_without_nodes_is_undecided() {
    let directory = project_with("wait 1s\n");
    master(&directory, "--out run s.txt");
    assert_says(&master(&directory, "replay run"), 5, "nothing was replayed; the trace has no steps");
}
