//! By default a run explains its first failure on one screen, and counts the others.

use test_needs::needs;

use crate::support::binary::{ALL_FAILURES, Run, golden};
use crate::support::project::Project;

const SCREEN_LINES: usize = 25;
const SCREEN_COLUMNS: usize = 120;

/// Returns all that `master` prints by default, which must fit on a screen.
fn screen_of(project: &Project, arguments: &[&str]) -> String {
    let printed = golden(&Run::begin(project.master(arguments).env_remove(ALL_FAILURES), "").end());
    let rows: usize = printed.lines().map(|line| line.chars().count().div_ceil(SCREEN_COLUMNS).max(1)).sum();
    assert!(rows <= SCREEN_LINES, "{rows} rows: {printed}");
    printed
}

fn screen_of_script(script: &str) -> String {
    screen_of(&Project::with_script(script), &["s.txt"])
}

const NO_QUORUM: &str = "cluster servers=3 clients=1 protocol=raft\nput c1 x 1\ncrash s2,s3\n\
                         repeat 5\n  must put c1 x 2\nend\nexpect get c1 x == 2\n";

#[test]
fn later_failures_are_counted() {
    insta::assert_snapshot!(screen_of_script(NO_QUORUM));
}

#[test]
fn a_verbose_run_has_every_failure_and_more_commands() {
    let project = Project::with_files(&[("scripts/s.txt", NO_QUORUM)]);
    for arguments in [["-v", "scripts/s.txt"], ["test", "-v"]] {
        let output = project.master(&arguments).env_remove(ALL_FAILURES).output().unwrap();
        let printed = golden(&output);
        assert!(printed.contains("scripts/s.txt:7: `expect get") && printed.contains("repeat: "), "{printed}");
    }
}

#[test]
fn a_failure_under_gossip_names_the_remedies() {
    let script = "cluster servers=2 clients=2\ncut s1 s2\nput c1 x 1\nheal\nexpect get c2 x == 1 within 5s\n";
    insta::assert_snapshot!(screen_of_script(script));
}

#[test]
fn white_space_at_the_end_of_a_value_shows() {
    let script = "cluster servers=1 clients=1 protocol=raft\nput c1 x \"1 \"\nexpect get c1 x == 1\n";
    insta::assert_snapshot!(screen_of_script(script));
}

#[test]
fn a_line_break_in_a_value_differs_from_a_backslash() {
    let printed = screen_of_script("cluster servers=1 clients=1\nput c1 x \"a\\nb\"\nexpect get c1 x == a\\nb\n");
    assert!(printed.contains(r#"found the value `"a\nb"`"#), "{printed}");
}

/// Returns the number 1 for every key.
const NUMERIC_SERVER: &str = r#"import json, sys
for line in sys.stdin:
    request = json.loads(line)
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
    if body["type"] == "read_ok":
        body["value"] = 1
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"#;

#[needs(python3, ptrace)]
#[test]
fn a_number_that_is_returned_for_a_string_is_named() {
    let script = "run \"python3 server.py\" agreement consensus\ncluster servers=1 clients=1\n\
                  put c1 x 1\nget c1 x\nverify linearizable\n";
    let printed = screen_of(&Project::with_files(&[("server.py", NUMERIC_SERVER), ("s.txt", script)]), &["s.txt"]);
    assert!(printed.contains("a string was written, and an integer was returned"), "{printed}");
}

#[test]
fn white_space_at_the_end_of_a_line_of_a_store_shows() {
    let printed = screen_of_script("cluster servers=1 clients=1\nput c1 x \"1 \"\nexpect store s1 == \"x:1\"\n");
    assert!(printed.contains("| \"x:1 \""), "{printed}");
}

#[test]
fn a_pass_has_no_notes_on_skipped_checks() {
    let project = Project::with_script("cluster servers=1 clients=1\nput c1 x 1\nverify all\n");
    assert!(screen_of(&project, &["s.txt"]).ends_with("stderr:\n"));
}

/// Loses its snapshot in a crash, and then dies with a long stack trace.
const FORGETFUL_SERVER: &str = r#"if [ ! -e "$1/snapshot" ]; then
  : > "$1/snapshot"; sync "$1/snapshot" "$1"; echo up; sleep 1; echo state >> "$1/snapshot"
else
  echo "java.io.IOException: empty snapshot"
  for i in $(seq 30); do echo "    at frame$i(Store.java:$i)"; done
  exit 1
fi
exec sleep infinity
"#;

fn project_with_crash(lines: &str) -> Project {
    let start = "# master test: scenario\nrun \"sh server.sh {data}\" network=ip ready=up\ncluster servers=3\nwait 2s";
    Project::with_files(&[("server.sh", FORGETFUL_SERVER), ("scripts/s.txt", &format!("{start}\n{lines}\n"))])
}

#[needs(ptrace)]
#[test]
fn a_long_log_is_cut_but_not_its_error_or_the_cause() {
    let project = project_with_crash("crash all\nrestart all\nexpect alive all");
    let printed = screen_of(&project, &["scripts/s.txt"]);
    for part in ["IOException: empty snapshot", "to snapshot", "s2, s3 failed in the same way"] {
        assert!(printed.contains(part), "{part}: {printed}");
    }
}

#[needs(ptrace)]
#[test]
fn a_crash_explains_nothing_while_its_server_stays_down() {
    let project = project_with_crash("crash s2\nexpect exec s1 \"echo busy\" == idle");
    let printed = screen_of(&project, &["scripts/s.txt"]);
    assert!(printed.starts_with("exit code: 1") && !printed.contains("fsync"), "{printed}");
}

#[needs(ptrace)]
#[test]
fn servers_whose_logs_end_alike_share_a_line() {
    let server = "echo up; for i in 1 2 3; do echo \"$1 has no leader in term $i\"; done; exec sleep infinity\n";
    let script = "run \"sh server.sh {name}\" network=ip ready=up\ncluster servers=3\nwait 1s\nexpect not alive s1\n";
    let project = Project::with_files(&[("server.sh", server), ("scripts/s.txt", script)]);
    let printed = golden(&project.master(&["test"]).env_remove(ALL_FAILURES).output().unwrap());
    assert_eq!(printed.matches("has no leader").count(), 1, "{printed}");
    assert!(printed.contains("the end of the log of s1 (those of s2, s3 end alike)"), "{printed}");
}

#[test]
fn a_failed_run_says_so_after_checks_that_hold() {
    let printed = screen_of_script("cluster servers=1 clients=1\nput c1 x 1\nexpect get c1 x == 2\nverify all\n");
    assert!(printed.contains("all: holds"), "{printed}");
    assert!(printed.contains("the run has failed as shown above"), "{printed}");
}

#[test]
fn a_pass_of_all_checks_is_one_line() {
    let project = Project::with_script("cluster servers=3 clients=1 protocol=raft\nput c1 x 1\nverify all\n");
    assert_eq!(screen_of(&project, &["s.txt"]).matches(": holds").count(), 1);
    assert!(golden(&project.run(&["-v", "s.txt"], "")).contains("linearizable: holds"));
}

#[test]
fn a_client_without_a_server_gets_no_advice_about_gossip() {
    let printed = screen_of_script("cluster servers=2 clients=1\nput c1 x 1\ncrash s1\nexpect get c1 x == 1\n");
    assert!(printed.contains("`restart s1`") && !printed.contains("stabilize"), "{printed}");
}

#[test]
fn a_loss_is_blamed_on_the_disk_that_has_lied() {
    let lines = "disk all lie\nput c1 x 1\ncrash all\nrestart all\nexpect get c1 x == 1";
    let printed = screen_of_script(&format!("cluster servers=3 clients=1 protocol=raft\n{lines}\n"));
    assert!(printed.contains("the crash of s1, s2, s3 lost data after `disk lie`"), "{printed}");
}

#[needs(ptrace)]
#[test]
fn a_program_that_has_synced_is_not_blamed_for_a_disk_that_has_lied() {
    let write = "exec s1 \"sh -c 'echo 1 >{data}/log; sync {data}/log'\"";
    let project = project_with_crash(&format!("disk s1 lie\n{write}\ncrash s1\nrestart s1\nexpect alive s1"));
    let printed = screen_of(&project, &["scripts/s.txt"]);
    assert!(printed.contains("after `disk lie`") && !printed.contains("fsync"), "{printed}");
}

#[test]
fn many_notes_of_one_kind_hide_no_failure() {
    let puts: String = (0..30).map(|key| format!("put c1 k{key} v\n")).collect();
    let printed = screen_of_script(&format!("cluster servers=2 clients=2\nkill s1\n{puts}expect get c2 k1 == v\n"));
    assert!(printed.contains("further notes") && printed.contains("`expect get c2 k1 == v` failed"), "{printed}");
}

#[test]
fn a_negation_shows_the_line_that_matches_once_for_all_servers() {
    let lines = "repeat 20 as i\n  put c1 k$i v\nend\nput c1 z secret\nstabilize\nexpect not store all contains secret";
    insta::assert_snapshot!(screen_of_script(&format!("cluster servers=9 clients=1 protocol=raft\n{lines}\n")));
}

#[test]
fn a_client_whose_messages_are_dropped_is_not_called_connected() {
    let printed = screen_of_script("cluster servers=3 clients=1 protocol=raft\ndrop c1 *\nmust put c1 x 2\n");
    assert!(printed.contains("faults at that time: `drop") && !printed.contains("not cut off"), "{printed}");
}

#[test]
fn an_error_does_not_pass_for_a_value_of_its_name() {
    for check in ["isolate c1\nexpect get c1 x == ERR_TIMEOUT", "expect store s2 y == ERR_KEY"] {
        let writes = "cut s1 s2\nput c1 x ERR_TIMEOUT\nput c1 y ERR_KEY";
        let printed = screen_of_script(&format!("cluster servers=2 clients=1\n{writes}\n{check}\n"));
        assert!(printed.starts_with("exit code: 5") && printed.contains("also written that"), "{printed}");
    }
}

#[test]
fn a_change_in_several_golden_files_is_shown_once() {
    let script = |value: &str| format!("cluster servers=1 clients=1\nput c1 x {value}\nsnapshot end\n");
    let project = Project::with_files(&[("scripts/s.txt", &script("old"))]);
    project.run(&["test", "--accept"], "");
    project.write("scripts/s.txt", script("new"));
    let printed = golden(&project.master(&["test"]).env_remove(ALL_FAILURES).output().unwrap());
    assert!(printed.contains("+  x: new") && printed.contains("-v shows this diff too"), "{printed}");
}

#[needs(ptrace)]
#[test]
fn a_rejected_argument_shows_above_a_long_usage_text() {
    let server = "echo 'unknown flag -x'; echo Usage:; for i in $(seq 40); do echo \"  -flag$i\"; done; exit 2\n";
    let script = "run \"sh server.sh\" network=ip ready=up\ncluster servers=1\n";
    let printed = screen_of(&Project::with_files(&[("server.sh", server), ("s.txt", script)]), &["s.txt"]);
    assert!(printed.contains("| unknown flag -x"), "{printed}");
}
