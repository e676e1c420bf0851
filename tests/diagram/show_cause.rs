//! Tests that the HTML report opens on the cause of a failure, and shows the user's system and not the master's own work.

use serde_json::{Value, json};
use test_needs::needs;

use crate::diagram::show_page::seen_of;
use crate::support::binary::master_in;
use crate::support::project::Project;

const CAUSE: &str = include_str!("show_page/cause.js");

/// Returns a script in which both sides of a partition write one key of `tied_store.py`, long before its `check`.
fn conflict_before(check: &str) -> String {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/diagram/show_page/tied_store.py");
    format!(
        r#"run "python3 '{program}' {{id}} {{servers:ID}}" agreement eventual network=localhost
console put "put {{key}} {{value}}" ok="^stored"
console get "get {{key}}" ok="^value (.*)" missing="^missing"
console store "dump" ok="^end" entry="^entry (\\S+) (.*)"
cluster servers=2 clients=2
must put c1 a same
wait 1s
partition s1 c1 | s2 c2
must put c1 x <b>left
must put c2 x right
heal
wait 20s
{check}
"#
    )
}

/// Asserts that each part is in some string of a list.
#[track_caller]
fn assert_has(list: &Value, parts: &[&str]) {
    let texts: Vec<_> = list.as_array().expect("a list").iter().filter_map(Value::as_str).collect();
    for part in parts {
        assert!(texts.iter().any(|text| text.contains(part)), "no `{part}` in {list:#}");
    }
}

#[needs("chromium|chromium-browser|google-chrome", namespaces)]
#[test]
#[ignore = "slow"]
fn a_distant_cause_is_in_view_and_repeated_attempts_are_folded_away() {
    let filler = "put c1 other 1\n".repeat(40);
    let script = format!(
        "cluster servers=2 clients=2\ncut s1 s2\nput c1 color red\nheal\n{filler}expect get c2 color == red within 1s\n"
    );
    let seen = seen_of(&script, &[], CAUSE);
    assert_has(&seen["written"], &["cut s1 s2", "@s1 put color red", "✗ @s2 get color"]);
    assert_eq!(seen["folds"], json!([1, 0]), "a click unfolds the band");
    assert_eq!(seen["overlaps"], json!([]));
    assert_has(&json!([seen["summary"]]), &[" 42 operations, 42 answered"]);
    let shows_all_lines = |index: usize| !seen["logLines"][index].as_str().expect("a text").contains(" of ");
    assert!(!shows_all_lines(0) && shows_all_lines(1), "{seen:#}");
}

#[needs(python3, ptrace, "chromium|chromium-browser|google-chrome", namespaces)]
#[test]
#[ignore = "slow"]
fn stores_that_differ_are_shown_with_their_first_difference_and_its_writes() {
    let seen = seen_of(&conflict_before("verify all"), &[], CAUSE);
    assert_has(&seen["written"], &["partition s1 c1 | s2 c2", "put x \"<b>left\"", "put x right", "✗ failed"]);
    assert_has(&json!([seen["evidence"]]), &["First difference: key x s1 \"<b>left\" s2 right"]);
    assert_has(&seen["servers"], &["s1 running store of 2 keys, read at", "a:same"]);
    assert_eq!(seen["differing"], json!(["x:\"<b>left\"", "x:right"]));
    assert_has(&seen["types"], &["gossip ", "update "]);
    assert_has(&json!([seen["summary"]]), &[" 3 operations"]);
    assert_eq!(seen["dumpLines"], 0, "the responses to our dumps are hidden");
    assert_eq!(seen["overlaps"], json!([]));
}

/// Runs a script as `run.txt`, and returns the output of `master show` with these options.
fn shown(folder: &Project, script: &str, options: &[&str]) -> String {
    folder.write("run.txt", script);
    let output = folder.run(&[&["show", "run.txt"], options].concat(), "");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[needs(ptrace, namespaces)]
#[test]
fn the_requests_for_an_operation_are_no_operations_of_their_own() {
    let script = "run \"sleep 1000\" network=ip agreement consensus read=\"echo {key}\" write=\"true {key} {value}\"\n\
        cluster servers=1 clients=1\nput c1 a 1\n";
    let log = shown(&Project::new(), script, &["--logs"]);
    let invocations: Vec<_> = log.lines().filter_map(|line| Some(line.split_once(" invoke ")?.1)).collect();
    assert_eq!(invocations, ["@s1 put a 1"], "{log}");
}

#[needs(ptrace, namespaces)]
#[test]
fn an_operation_names_no_server_if_a_client_program_has_chosen_it() {
    let script = "run \"sleep 1000\" network=ip client=\"sh -c 'while read line; do echo stored; done'\"\n\
        console put \"put {key} {value}\" ok=\"^stored\"\ncluster servers=1 clients=1\nput c1 a 1\n";
    let log = shown(&Project::new(), script, &["--logs"]);
    assert!(log.contains("c1 ok put a 1 → success"), "{log}");
}

#[test]
fn the_probes_of_a_check_are_marked_in_the_trace() {
    let folder = Project::new();
    folder.run(&["--in-process", "--out", "record"], "cluster servers=1 clients=1\nput c1 a 1\nverify progress\n");
    let trace = folder.read("record/trace.jsonl");
    let invocations: Vec<_> = trace.lines().filter(|line| line.contains(r#""kind":"invoked""#)).collect();
    let are_probes: Vec<_> = invocations.iter().map(|line| line.contains(r#""purpose":"probe""#)).collect();
    assert_eq!(are_probes, [false, true, true], "{invocations:#?}");
}

#[test]
fn the_report_of_a_temporary_directory_has_the_name_of_its_script() {
    let folder = Project::new();
    folder.write("stale.txt", "cluster servers=1 clients=1\nexpect get c1 a == 1\n");
    let mut master = master_in(folder.path());
    master.current_dir(folder.path()).env("SPLITBRAIN_KEEP_DIR", folder.path()).env("SPLITBRAIN_KEEP_MB", "10");
    let errors = String::from_utf8(master.arg("stale.txt").output().expect("the master").stderr).expect("UTF-8");
    let (_, record) = errors.rsplit_once("master show ").unwrap_or_else(|| panic!("no record: {errors}"));
    folder.run(&["show", record.lines().next().expect("a path"), "--html", "run.html"], "");
    assert!(folder.read("run.html").contains("<h1>stale.txt</h1>"));
}
