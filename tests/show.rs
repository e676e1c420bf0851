//! Tests `master show`: runs in columns, side by side, and as pictures.

use std::fs;
use std::process::Command;

use serde_json::Value as Json;
use splitbrain::diagram::{Fate, read_diagram};
use splitbrain::trace::is_heartbeat;

use crate::binary::golden;

/// Returns what `master` prints with these arguments.
fn said(words: &[&str]) -> String {
    golden(&Command::new(env!("CARGO_BIN_EXE_master")).args(words).env("COLUMNS", "0").output().expect("the master"))
}

/// Returns how `master show` shows this script.
fn shown(script: &str, options: &[&str]) -> String {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("run.txt"), script).expect("a file");
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    let output = master.args(["show", "run.txt"]).args(options).env("COLUMNS", "0").current_dir(folder.path()).output();
    golden(&output.expect("the master"))
}

#[test]
fn a_run_in_columns() {
    insta::assert_snapshot!(said(&["show", "scripts/cs380d/partition.txt"]));
}

#[test]
fn a_run_with_more_nodes_than_columns_fit() {
    let script = "cluster servers=8 clients=1 protocol=gossip\nput c1 a right\u{202e}left\n";
    insta::assert_snapshot!(shown(script, &["--type", "write,write_ok"]));
}

/// A leader commits a value when a majority has acknowledged it. All these acknowledgements have led to the answer.
#[test]
fn what_led_to_an_answer() {
    let script = "scripts/consensus/quorum-loss.txt";
    insta::assert_snapshot!(said(&["show", script, "--why", "put c1 a 1"]));
}

/// A request of a workload can be named with its values alone, without the names of its fields.
#[test]
fn a_request_of_a_workload_is_found_by_its_values() {
    let script = "cluster servers=1 clients=1 protocol=raft\nworkload lin-kv rate=5 time=3s\n";
    let why = |request: &str| shown(script, &["--why", request]);
    let found = why("write key=0 value=1");
    assert!(found.contains("c2 write key=0 value=1: "), "{found}");
    assert_eq!(why("write 1"), found);
    assert!(why("write 1 2").contains("no client did `write 1 2`"));
}

/// A lost message has not led to the answer, but it usually explains a wrong one.
#[test]
fn a_lost_update_is_named() {
    let script = "cluster servers=2 clients=2 protocol=gossip\ncut s1 s2\nput c1 color red\n! get c2 color\n";
    insta::assert_snapshot!(shown(script, &["--why", "get c2 color"]));
}

/// The server that has not received the request is not connected to the outcome by any message.
#[test]
fn a_lost_request_is_named_where_an_operation_times_out() {
    let said = shown("cluster servers=2 clients=2\ncut c1 s1\nput c1 a 1\n", &["--why", "put c1 a 1"]);
    assert!(said.contains("\n          ✗ s1 write a 1 lost: cut\n"), "{said}");
}

#[test]
fn two_runs_part_at_a_marked_line() {
    let said = said(&["show", "scripts/consensus/quorum-loss.txt", "--protocol", "raft,multi-paxos", "--to", "1ms"]);
    insta::assert_snapshot!(said);
}

/// The record of a run is shown in the same way as the run itself.
#[test]
fn a_record_is_shown_as_its_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let record = folder.path().join("record");
    let script = "scripts/consensus/a-leader-that-crashes-is-replaced.txt";
    let run = Command::new(env!("CARGO_BIN_EXE_master")).args([script, "--out"]).arg(&record).output().unwrap();
    assert!(run.status.success());
    assert_eq!(said(&["show", record.to_str().unwrap()]), said(&["show", script]));
}

/// The picture in the README is what the command draws.
#[test]
fn the_picture_of_the_first_page() {
    let folder = tempfile::tempdir().expect("a folder");
    let picture = folder.path().join("partition.svg");
    let drawn = said(&["show", "scripts/cs380d/partition.txt", "--svg", picture.to_str().unwrap()]);
    assert!(drawn.starts_with("exit code: 0\n"), "{drawn}");
    assert_eq!(fs::read_to_string(&picture).unwrap(), include_str!("../docs/partition.svg"));
}

/// A mistyped name must not replace a file of the user's.
#[test]
fn a_file_that_is_no_drawing_is_not_replaced() {
    let folder = tempfile::tempdir().expect("a folder");
    let notes = folder.path().join("notes.txt");
    fs::write(&notes, "mine").unwrap();
    for option in ["--svg", "--html"] {
        let refused = said(&["show", "scripts/cs380d/partition.txt", option, notes.to_str().unwrap()]);
        assert!(refused.starts_with("exit code: 2\n") && refused.contains("choose another name"), "{refused}");
    }
    assert_eq!(fs::read_to_string(&notes).unwrap(), "mine");
}

/// The diagram shows what became of each message. The totals are those that the run has counted.
#[test]
fn every_message_ends_as_it_did_in_the_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let record = folder.path().join("record");
    for script in [
        "disk/a-full-disk-ends-a-server",
        "disk/a-slow-disk-delays-answers-and-not-what-is-sent-early",
        "disk/what-a-slow-disk-has-begun-a-crash-takes",
        "mit/persist-partition-unreliable",
        "mit/unreliable-churn",
        "network/a-hold-that-is-not-released-holds-to-the-end",
        "process/a-command-comes-when-a-server-dies",
        "process/a-crash-at-a-message-before-and-after-it",
        "process/a-crash-at-a-message-that-waits-for-a-slow-disk",
        "raft/a-leader-answers-when-its-own-disk-has-the-entry",
    ] {
        let run = Command::new(env!("CARGO_BIN_EXE_master"))
            .args([&format!("scripts/{script}.txt"), "--in-process", "--force", "--out"])
            .arg(&record)
            .output();
        assert!(run.expect("the master").status.success(), "{script}");
        let trace = fs::read_to_string(record.join("trace.jsonl")).expect("a trace");
        let counts: Json = serde_json::from_str(trace.lines().last().expect("an end")).expect("an event");
        let diagram = read_diagram(trace.as_bytes()).expect("a trace");
        // The counts of the run leave out heartbeats.
        let fates = diagram.messages.iter().filter(|one| !is_heartbeat(&one.kind)).map(|one| &one.fate);
        let shown = [
            fates.clone().filter(|fate| **fate == Fate::Arrived).count(),
            fates.clone().filter(|fate| matches!(fate, Fate::Lost(_))).count(),
            fates.filter(|fate| **fate == Fate::Open).count(),
        ];
        let number = |name: &str| counts[name].as_u64().expect("a number") as usize;
        assert_eq!(shown, [number("delivered"), number("lost"), number("held") + number("in_flight")], "{script}");
    }
}

/// Release e520f5e6 wrote this trace. Where several messages are alike, each event is taken to be of the oldest one.
#[test]
fn a_record_without_numbers_of_messages_is_shown() {
    insta::assert_snapshot!(said(&["show", "tests/show/trace_without_numbers.jsonl"]));
}

/// The record of a run that was killed may end within a line. The complete lines are shown, with a remark that the rest
/// is missing.
#[test]
fn a_record_that_is_cut_off_is_shown_as_far_as_it_goes() {
    let folder = tempfile::tempdir().expect("a folder");
    let record = folder.path().join("record");
    let script = "scripts/cs380d/partition.txt";
    let run = Command::new(env!("CARGO_BIN_EXE_master")).args([script, "--out"]).arg(&record).output().unwrap();
    assert!(run.status.success());
    let trace = fs::read_to_string(record.join("trace.jsonl")).unwrap();
    let (whole, omission) = (trace.lines().count(), "{\"kind\":\"omitted\",\"lines\":7}\n");
    let middle = trace.match_indices('\n').nth(whole / 2).expect("a line").0 + 1;
    for (text, reason) in [
        (trace[..middle + 40].to_owned(), "the record ends before the run"),
        (trace[..middle].to_owned(), "the record ends before the run"),
        ([&trace[..middle], omission, &trace[middle..]].concat(), "the record leaves out 7 events"),
    ] {
        fs::write(record.join("trace.jsonl"), text).unwrap();
        let said = said(&["show", record.to_str().unwrap()]);
        assert!(said.starts_with("exit code: 0\n"), "{said}");
        assert!(said.contains(&format!("not all is here: {reason}\n")), "{said}");
    }
}
