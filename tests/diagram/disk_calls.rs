//! Tests how `master show` displays the disk calls of supervised programs, and what crashes undo of them.

use serde_json::json;
use splitbrain_diagram::{DiagramLength, View, columns, picture, read_diagram};
use test_needs::needs;

use super::show_page::seen_of;
use crate::support::binary::golden;
use crate::support::messages::assert_output;
use crate::support::project::Project;

/// Synced, lost and failed calls. One file name would be markup if a page did not escape it.
const SCRIPT: &str = r#"run "sleep 1000" network=ip
cluster servers=2
exec s1 "sh -c 'cd {data}; echo a > wal; sync wal .; echo b >> wal; echo c > \"<img src=x onerror=alert(1)>\"'"
crash s1
restart s1
disk s1 fail writes in "wal"
disk s1 fail syncs in "other"
! exec s1 "sh -c 'echo d >> {data}/wal'"
crash s2 after 1 calls
! exec s2 "sh -c 'cd {data}; echo e > new'"
expect exec s1 "cat {data}/wal" contains b
"#;

#[needs(ptrace)]
#[test]
fn ordinary_calls_are_folded_unless_each_is_asked_for() {
    let project = Project::with_files(&[("run.txt", SCRIPT)]);
    project.run_line("--out record run.txt");
    let show = |options: &[&str]| golden(&project.run(&[&["show", "record"], options].concat(), ""));
    let views = [&[][..], &["--type", "io"], &["--why", "exec cat"]];
    assert_output!(views.map(show).join("\n"));
}

#[needs(namespaces, ptrace, "chromium|chromium-browser|google-chrome")]
#[test]
#[ignore = "slow"]
fn a_lost_call_and_its_crash_link_to_each_other() {
    let seen = seen_of(SCRIPT, &[], include_str!("show_page/disk_calls.js"));
    assert_output!(seen["lines"].as_str().expect("a text").replace('\u{a0}', " "));
}

/// The record lacks a lost call and the `crashed` event. The file name has a line break and a direction mark.
#[test]
fn a_record_that_omits_calls_has_a_gap_in_its_runs() {
    let file = "<a>\n\u{202e}";
    let call = |call: u64| json!({"event": call, "kind": "io", "node": "s1", "io": {"call": call, "op": "write", "file": file, "bytes": 1}});
    let mut lines = vec![json!({"format": "splitbrain trace", "version": 1})];
    lines.extend((19_001..=20_000).map(call));
    lines.push(json!({"kind": "omitted", "lines": 9}));
    lines.extend((20_010..=20_012).map(call));
    let lost = json!([{"op": "write", "file": file, "calls": [20_005, 20_012], "bytes": 2}]);
    lines.push(json!({"event": 20_020, "kind": "undone", "node": "s1", "lost": lost}));
    let trace = lines.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n");
    let (diagram, view) = (read_diagram(trace.as_bytes()).expect("a trace"), View { width: 80, ..View::whole() });
    assert_output!(columns(&diagram, &view, DiagramLength::Whole, &|_, text| text.to_owned()));
    assert!(picture(&diagram, "run", &view).expect("it is low").contains("lost 2 writes to"));
}
