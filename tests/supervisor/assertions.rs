//! Tests the assertions that programs report in the format of the Antithesis SDKs.

use test_needs::needs;

use crate::support::binary::golden;
use crate::support::messages::assert_output;
use crate::support::project::Project;

/// Usage: report.sh MESSAGE ASSERT_TYPE MUST_HIT HIT CONDITION. It truncates the file, as some SDKs do, and
/// writes no newline.
const REPORT: &str = r#"head='"id":"%s","message":"%s","assert_type":"%s","must_hit":%s,"hit":%s,"condition":%s'
tail='"location":{"file":"/src/a.c","begin_line":7,"function":"f"},"details":{"n":1}'
printf "{\"antithesis_assert\":{$head,$tail}}" "$1" "$@" > "$ANTITHESIS_SDK_LOCAL_OUTPUT"
"#;

fn run(arguments: &[&str], server: &str, script: &str) -> String {
    let directory = Project::new();
    // The server also has it as the function `report`, which needs no process.
    let server = format!("report() {{\n{REPORT}}}\n{server}");
    for (name, text) in [("report.sh", REPORT), ("server.sh", &server), ("script.txt", script)] {
        directory.write(name, text);
    }
    golden(&directory.run(&[arguments, &["script.txt"]].concat(), ""))
}

#[needs(ptrace)]
#[test]
fn a_violation_fails_the_run_once_at_its_time() {
    let server = "report sorted always true false false; report sorted always true true true
report rare sometimes true true false; sleep 1; report sorted always true true false; sleep 100";
    let script = r#"run "sh server.sh" network=ip
cluster servers=2 clients=1
wait 500ms
wait 1s
exec c1 "sh report.sh 'no default case' reachability false true false"
! exec c1 "sh -c 'sh report.sh unexcused always false true false; false'"
exec c1 "sh -c 'echo junk >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl'"
"#;
    assert_output!(run(&[], server, script));
}

#[needs(ptrace)]
#[test]
fn the_last_line_before_an_exit_or_after_many_opens_is_not_lost() {
    let server = r#"for i in $(seq 200); do echo '{"event":1}' >> "$ANTITHESIS_SDK_LOCAL_OUTPUT"; done
sleep 1; report last always true true false; exit 1"#;
    let output = run(&[], server, "run \"sh server.sh\" network=ip\ncluster servers=1\nwait 2s\n");
    let [assertion, exit] = ["assertion `last` (always) failed", "exited unexpectedly"].map(|text| output.find(text));
    assert!(assertion.is_some() && assertion < exit, "{output}");
}

#[needs(ptrace)]
#[test]
fn a_search_lists_the_assertions_that_never_held() {
    let server = "report holds always true true true; report unused always true false false
report rare sometimes true true false; report common sometimes true true true
report deep reachability true false false; report optional always false false false; sleep 100";
    let script = "run \"sh server.sh\" network=ip\ncluster servers=1\nnemesis for 100ms\n";
    let output = run(&["explore", "--seeds", "1..2", "--jobs", "1", "--script"], server, script);
    let list = "assertions that never held: 3 of 5\n  reachable `deep`\n  sometimes `rare`\n  always `unused`\n";
    assert!(output.starts_with("exit code: 0") && output.contains(list), "{output}");
}

/// The server asserts that it has never been restarted.
#[needs(ptrace)]
#[test]
fn a_search_shrinks_the_faults_that_violate_an_assertion() {
    let server = r#"mkdir "$1/started" || report 'starts once' always true true false; sleep 1000"#;
    let script = "run \"sh server.sh {data}\" network=ip\ncluster servers=1\nnemesis for 5s\nwait 1s\n";
    let output = run(&["explore", "--seeds", "1..20", "--jobs", "1", "--script"], server, script);
    assert!(
        output.starts_with("exit code: 1") && output.contains("assertion `starts once` (always) failed"),
        "{output}"
    );
    assert_eq!(output.lines().filter(|line| line.starts_with("restart ")).count(), 1, "{output}");
}
