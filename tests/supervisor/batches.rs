//! A run is the same whether or not supervisors get their messages and timers in batches.

use std::fs;
use std::path::Path;

use serde_json::Value;
use test_needs::needs;
use test_series::one_of;

use crate::support::binary::{Run, master_in, stdout_of};
use crate::support::project::Project;

/// Returns the events of nodes and messages, with their logs, and the number of steps that needed no round trip.
fn run(directory: &Path, seed: usize, script: &str) -> (Vec<Value>, usize) {
    fs::write(directory.join("shared"), "").unwrap();
    let record = Project::new();
    let mut master = master_in(directory);
    master.args(["--time", "virtual", "--seed", &seed.to_string(), "--out"]).arg(record.path());
    let output = Run::begin(master.env("SPLITBRAIN_LOG", "process::lines=trace"), script).end();
    stdout_of(&output);
    let trace = record.read("trace.jsonl");
    let events = trace.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let events = events.filter(|event| event.get("node").or(event.get("from")).is_some());
    (events.collect(), String::from_utf8_lossy(&output.stderr).matches("-> +\n").count())
}

#[needs(cc, ptrace)]
#[test]
fn batches_of_messages_change_no_event_and_no_log() {
    let directory = Project::with_program("program", "cc tests/supervisor/batches.c");
    let script = include_str!("batches.txt").replace("wait 40ms", &format!("wait {}ms", 40 / one_of(2)));
    assert_same_without_batches(&directory, &script, 24);
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn batches_of_timers_change_no_event_and_no_log() {
    let directory = Project::with_program("program", "cc tests/supervisor/batches_of_timers.c");
    assert_same_without_batches(&directory, include_str!("batches_of_timers.txt"), 6);
}

fn assert_same_without_batches(directory: &Project, script: &str, seeds: usize) {
    // There are no batches while a `when` is pending.
    let unbatched = script.replace("wait 0ms", "may when s1 dies: heal");
    for seed in (1..=seeds).step_by(one_of(seeds)) {
        let (expected, none) = run(directory.path(), seed, &unbatched);
        let (events, saved) = run(directory.path(), seed, script);
        assert!(none == 0 && saved > 20, "seed {seed}: {none} and {saved} steps ran ahead");
        for (event, expected) in events.iter().zip(&expected) {
            assert_eq!(event, expected, "seed {seed}");
        }
        assert_eq!(events.len(), expected.len(), "seed {seed}");
    }
}
