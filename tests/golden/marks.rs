//! The comments that make a script optional, a search or a known failure.

use test_needs::needs;

use crate::support::binary::golden;
use crate::support::project::Project;

const PASSES: &str = "cluster servers=3 clients=1 protocol=raft\nmust put c1 x 1\nexpect get c1 x == 1\n";
const UNMET: &str = "cluster servers=3 clients=1 protocol=raft\nmust put c1 x 1\nexpect get c1 x == 2\n";
const UNSERVED: &str = "cluster servers=3 clients=1 protocol=raft\nkill s2,s3\nmust put c1 x 1\n";
/// Gossip serves a stale read.
const STALE: &str = "cluster servers=2 clients=2\ncut s1 s2\nmust put c1 x 1\nget c2 x\nverify linearizable\n";

#[track_caller]
fn test(marks: &[&str], script: &str, options: &[&str], code: i32) -> (Project, String) {
    let comments: String = marks.iter().map(|mark| format!("# master test: {mark}\n")).collect();
    let project = Project::with_files(&[("scripts/a.txt", &(comments + script))]);
    let output = project.master(&[&["test"], options].concat()).output().unwrap();
    let printed = golden(&output);
    assert_eq!(output.status.code(), Some(code), "{printed}");
    (project, printed)
}

#[track_caller]
fn assert_prints(marks: &[&str], script: &str, options: &[&str], code: i32, text: &str) {
    let (_, printed) = test(marks, script, options, code);
    assert!(printed.contains(text), "{printed}");
}

#[test]
fn an_optional_scenario_fails_only_if_it_is_required() {
    assert_prints(&["optional"], PASSES, &[], 0, "1 passed");
    assert_prints(&["optional"], UNSERVED, &[], 0, "1 script: 1 not offered");
    assert_prints(
        &["optional"],
        UNSERVED,
        &["--require", "other"],
        2,
        "--require other: no selected optional scenario",
    );
    assert_prints(
        &["optional", "skip not yet"],
        UNSERVED,
        &["--require", "a.txt"],
        5,
        "--require selects scripts/a.txt, but it was",
    );
    assert_prints(&["optional"], UNSERVED, &["--require", "a.txt"], 1, "1 failed");
    assert_prints(&["optional"], UNSERVED, &["--format", "json"], 0, r#""status":"not-offered""#);
}

#[test]
fn an_unmet_expectation_fails_an_optional_scenario_unless_that_allows_it() {
    assert_prints(&["optional"], UNMET, &[], 1, "1 failed");
    assert_prints(&["optional unexpected"], UNMET, &[], 0, "1 not offered");
}

#[test]
fn a_stale_read_fails_an_optional_scenario_unless_that_allows_it() {
    assert_prints(&["optional"], STALE, &[], 1, "1 failed");
    assert_prints(&["optional durable"], STALE, &[], 1, "1 failed");
    assert_prints(&["optional linearizable"], STALE, &[], 0, "1 not offered");
}

#[test]
fn a_known_failure_is_reported_when_it_passes_again() {
    let marks = ["scenario", "known failure issue 42"];
    assert_prints(&marks, UNMET, &[], 0, "issue 42 (");
    assert_prints(&marks, STALE, &["--deny-warnings"], 0, "1 script: 1 known failure");
    assert_prints(&marks, PASSES, &[], 0, "this known failure passes");
    assert_prints(&marks, PASSES, &["--deny-warnings"], 1, "this known failure passes");
    assert_prints(&marks, "no such command\n", &[], 2, "1 has a script error");
}

#[test]
fn a_malformed_comment_is_an_error() {
    for (mark, text) in [
        ("known failure", "expected `known failure REASON`"),
        ("optional stale", "`stale` is no code of a failure"),
        ("search many", "expected a number of schedules"),
        ("search 2 --accept 'x", "a quote is not closed"),
        ("search 2 --seeds=1..9", "`master test` sets --seeds itself"),
        ("search 2 --faults bad", "invalid value 'bad'"),
    ] {
        assert_prints(&[mark], PASSES, &[], 2, text);
    }
}

#[test]
fn a_comment_without_an_effect_is_a_warning() {
    let late = format!("{PASSES}# master test: search 2\n");
    let capital = format!("# Master test: search 2\n{PASSES}");
    for (marks, script) in [(&["scenario", "serach 2"][..], PASSES), (&["scenario"], &late), (&["scenario"], &capital)]
    {
        assert_prints(marks, script, &[], 0, "has no effect");
        assert_prints(marks, script, &["--deny-warnings"], 1, "has no effect");
    }
}

#[needs(ptrace)]
#[test]
fn a_failed_command_fails_an_optional_scenario_unless_that_allows_it() {
    let script = "run \"sleep 99\" network=ip\ncluster servers=1\nexec s1 \"test -s {data}/x\"\n";
    assert_prints(&["optional"], script, &[], 1, "1 failed");
    assert_prints(&["optional exec-failed"], script, &[], 0, "1 not offered");
}

#[test]
#[ignore = "slow"]
fn a_search_has_more_schedules_on_request() {
    let script = "cluster servers=3 protocol=raft\nworkload lin-kv rate=5 time=2s\n";
    for (options, schedules) in [(&[][..], 2), (&["--longer", "2"], 4), (&["--seeds", "1..3"], 6)] {
        assert_prints(&["search 2"], script, options, 0, &format!("no failure found in {schedules} schedules"));
    }
}

#[test]
fn a_failed_search_saves_a_script_that_fails() {
    let script = "cluster servers=3 clients=1 protocol=raft\nnemesis begin\nwait 1s\nmust put c1 x 1\nnemesis end\n";
    let (project, printed) = test(&["search 200 --faults processes"], script, &[], 1);
    assert!(printed.contains("faults: processes"), "{printed}");
    let saved = printed.lines().find_map(|line| line.trim().strip_prefix("repeat: master -v ")).unwrap();
    assert!(saved.starts_with("found/"), "{printed}");
    assert_eq!(project.master(&[saved]).output().unwrap().status.code(), Some(1));
}
