//! Golden files that earlier releases wrote still pass, and a comparison with golden files compares something.
//!
//! `tests/released/golden` holds scripts with the golden files that the commit in their path wrote. Never accept them
//! again: none of them matches under the current rules.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use test_needs::needs;
use test_series::one_of;

use crate::support::files::files_below;
use crate::support::project::{Project, quoted};
use crate::support::sampling::staggered;

const NOTICE: &str = "the golden files match only under the protocol rules of an earlier release";
const LEADER: &str = "scripts/e520f5e6/leader.txt";
const EXPECTATION: &str = "scripts/e520f5e6/expectation.txt";
const SNAPSHOT: &str = "scripts/e520f5e6/snapshot.txt";
const SNAPSHOT_DIRECTORY: &str = "snapshots/e520f5e6/snapshot";

fn released() -> Project {
    let (folder, source) = (Project::new(), Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/golden"));
    for path in files_below(&source) {
        folder.write(path.to_str().unwrap(), fs::read(source.join(&path)).unwrap());
    }
    folder
}

/// Runs `master` with a script on standard input. Returns the exit code and standard error.
fn master(folder: &Project, arguments: &[&str], script: &str) -> (i32, String) {
    let output = folder.run(arguments, script);
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn earlier_golden_files_pass_with_one_notice_each() {
    insta::assert_snapshot!(released().test(&[]).golden());
}

#[test]
fn a_role_that_did_not_wait_for_the_first_election_passes_only_under_earlier_rules() {
    let (folder, script) = (released(), "scripts/afcab8d1/no-leader-yet.txt");
    let output = folder.test(&[script]);
    assert!(output.code == 0 && output.out.contains("roles did not wait for a leader"), "{output:?}");
    assert_eq!(folder.test(&[script, "--no-earlier-rules"]).code, 1);
}

#[test]
fn a_rerun_without_the_crash_does_not_hide_a_failed_check() {
    let checks = "expect alive s1\nexpect alive s2\nexpect alive s3\n";
    assert_added_crash_fails("cluster servers=3 protocol=raft", checks, 0);
}

#[test]
fn a_rerun_without_the_crash_does_not_hide_a_difference_of_a_users_program() {
    let server = quoted(env!("CARGO_BIN_EXE_server"));
    assert_added_crash_fails(
        &format!("run \"{server} --protocol raft\" agreement consensus\ncluster servers=3"),
        "",
        1,
    );
}

/// Accepts golden files of a run without faults, and then adds `crash leader` before the first election.
fn assert_added_crash_fails(setup: &str, checks: &str, shift: usize) {
    let script = |fault: &str| format!("{setup}\n{fault}wait 2s\n{checks}printLeader\nsnapshot end\n");
    for kind in staggered(["expectations", "printed", "transcript"], 3, shift) {
        let folder = Project::with_scripts(&[("a.txt", &script(""))]);
        assert_eq!(folder.test(&["--accept", "--golden", kind]).code, 0);
        folder.write("scripts/a.txt", script("crash leader\n"));
        let output = folder.test(&[]);
        assert!(output.code == 1 && !output.out.contains(NOTICE), "{kind}: {output:?}");
        let (code, error) = master(&folder, &["--snapshots", "snapshots/a", "scripts/a.txt"], "");
        assert!(code == 1 && !error.contains(NOTICE), "{kind}: {error}");
    }
}

#[test]
fn every_report_has_the_notice() {
    let folder = released();
    let reports = ["--format", "github", "--junit", "junit.xml", "--html", "report", "--summary", "summary.md"];
    let output = folder.test(&[&[LEADER], &reports[..]].concat());
    assert!(output.out.contains(&format!("{LEADER}::{NOTICE}")) && output.out.contains("::notice "), "{output:?}");
    for file in ["junit.xml", "report/index.html", "summary.md"] {
        assert_eq!(folder.read(file).matches(NOTICE).count(), 1, "{file}");
    }
    let json = folder.test(&[LEADER, "--format", "json"]).out;
    let case: serde_json::Value = serde_json::from_str(json.lines().next().unwrap()).unwrap();
    assert!(case["status"] == "passed" && case["notice"].as_str().unwrap().starts_with(NOTICE), "{case}");
}

#[test]
fn accept_writes_what_a_new_golden_file_would_hold() {
    let folder = released();
    assert_eq!(folder.test(&[LEADER, "--accept"]).code, 0);
    let new = Project::accepted(&[("e520f5e6/leader.txt", &folder.read(LEADER))]);
    let transcript = "snapshots/e520f5e6/leader/transcript.txt";
    assert_eq!(folder.read(transcript), new.read(transcript));
    let output = folder.test(&[LEADER]);
    assert!(output.code == 0 && !output.out.contains("notice"), "{output:?}");
    assert_eq!(folder.test(&[EXPECTATION, "--accept"]).code, 1);
}

#[test]
fn a_regression_fails_with_the_difference_under_the_current_rules() {
    let folder = released();
    folder.write(LEADER, folder.read(LEADER).replace("put c1 a 1", "put c1 a 2"));
    let output = folder.test(&[LEADER]);
    assert!(output.code == 1 && !output.out.contains("notice"), "{output:?}");
    assert!(
        output.out.contains("+0.000000 put c1 a 2") && output.out.contains("-         = s3 leads\n"),
        "{}",
        output.out
    );
}

#[test]
fn a_failed_expectation_passes_only_with_a_golden_file_of_an_earlier_release() {
    let folder = released();
    let transcript = "snapshots/e520f5e6/expectation/transcript.txt";
    folder.write(transcript, "# expectations only\n");
    assert_eq!(folder.test(&[EXPECTATION]).code, 1);
    fs::remove_file(folder.join(transcript)).unwrap();
    assert_eq!(folder.test(&[EXPECTATION]).code, 1);
}

#[test]
fn both_commands_follow_one_rule_for_a_failed_expectation() {
    let folder = released();
    folder.write("snapshots/e520f5e6/snapshot/transcript.txt", "# expectations only\n");
    let script = folder.read(SNAPSHOT);
    let both = |addition: &str, more: &[&str]| {
        folder.write(SNAPSHOT, format!("{script}{addition}\n"));
        let output = folder.test(&[&[SNAPSHOT], more].concat());
        let (code, error) =
            master(&folder, &[&["--in-process", "--snapshots", SNAPSHOT_DIRECTORY, SNAPSHOT], more].concat(), "");
        let notice = format!("the expectation on line {} no longer holds: edit the script", script.lines().count() + 1);
        assert_eq!((output.code, output.out.contains(&notice)), (code, error.contains(&notice)), "{output:?} {error}");
        (code, error.contains(&notice))
    };
    assert_eq!(both("expect leader == s2", &[]), (0, true));
    let current_rules = &["--no-earlier-rules"][..];
    let failing = [("expect leader == s2", current_rules), ("expect not alive s1", &[]), ("", current_rules)];
    for (addition, more) in failing.into_iter().step_by(one_of(3)) {
        assert_eq!(both(addition, more), (1, false), "{addition} {more:?}");
    }
    assert_eq!(both("", &["--accept"]), (0, false));
    assert_eq!(both("expect leader == s2", &[]), (1, false), "current golden files excuse nothing");
}

#[test]
fn a_run_that_falls_back_to_real_time_is_not_retried() {
    let folder = Project::new();
    let server = r#"read -r line
id=${line#*'"msg_id":'}
echo '{"src":"s2","dest":"master","body":{"type":"init_ok","in_reply_to":'"${id%%[!0-9]*}"'}}'
exec cat > /dev/null
"#;
    folder.write("server.sh", server);
    let may_be_retried = |record: &str, more: &str| {
        folder.write("a.txt", format!("cluster servers=1 protocol=raft\n{more}"));
        folder.write(
            format!("{record}/request.json"),
            json!({"parent": std::process::id(), "revision": "2"}).to_string(),
        );
        // `shims` is `auto` on a machine without the supervisor.
        let (code, error) = master(&folder, &["--time", "shims", "--for-test", record, "a.txt"], "");
        assert_eq!(code, 0, "{error}");
        let report: Value = serde_json::from_str(&folder.read(format!("{record}/report.json"))).unwrap();
        report["Executed"]["outcome"]["depends_on_revision"].as_bool().unwrap()
    };
    assert!(may_be_retried("virtual", ""));
    assert!(!may_be_retried("real", "run \"sh server.sh\"\njoinServer s2\nkill s2\n"));
}

#[test]
fn a_program_of_a_user_runs_once() {
    let server = format!("echo >> starts; exec {} --protocol raft", quoted(env!("CARGO_BIN_EXE_server")));
    let script = "run \"sh server.sh\" agreement consensus\ncluster servers=1\nsnapshot end\n";
    let folder = Project::with_scripts(&[("a.txt", script)]);
    folder.write("server.sh", server);
    folder.write("snapshots/a/transcript.txt", "other\n");
    folder.write("snapshots/a/end.txt", "s1: dead\n");
    assert!(folder.test(&[]).out.contains("1 differs"));
    assert_eq!(master(&folder, &["--snapshots", "snapshots/a"], script).0, 1);
    assert_eq!(folder.read("starts"), "\n\n");
}

#[test]
fn the_snapshots_option_passes_with_a_notice_until_accept() {
    let folder = released();
    let script = folder.read(SNAPSHOT);
    let without_warning = |(code, error): (i32, String)| (code, error.split_once('\n').unwrap().1.to_owned());
    let run = |more: &[&str], script: &str| {
        without_warning(master(&folder, &[&["--snapshots", SNAPSHOT_DIRECTORY], more].concat(), script))
    };
    let cases = [(&[][..], "standard input"), (&["--in-process"], "standard input"), (&[SNAPSHOT], SNAPSHOT)];
    for (more, name) in cases.into_iter().step_by(one_of(3)) {
        let input = if name == SNAPSHOT { "" } else { &script };
        assert_eq!(run(more, input), (0, format!("notice: {name}: {NOTICE}; --accept updates them\n")));
    }
    let (code, error) = run(&[], &script.replace("put c1 a 1", "put c1 a 2"));
    assert!(code == 1 && error.contains("the snapshot `end` differs") && !error.contains("notice"), "{error}");
    assert_eq!(run(&["--accept"], &script), (0, format!("accepted: {SNAPSHOT_DIRECTORY}/end.txt\n")));
    assert_eq!(run(&[], &script), (0, String::new()));
}

#[test]
fn the_snapshots_option_says_what_it_did_not_compare() {
    let folder = Project::new();
    folder.write("golden/script.txt", "# No snapshot.\ncluster servers=1\n");
    let run = |more: &[&str], script: &str| {
        let (code, error) = master(&folder, &[&["--in-process", "--snapshots", "golden"], more].concat(), script);
        let lines = error.lines().filter(|line| !line.starts_with("repeat: ") && !line.contains("master show"));
        format!(
            "{more:?} {script:?}: exit code {code}\n{}",
            lines.map(|line| format!("  {line}\n")).collect::<String>()
        )
    };
    let results = [
        run(&[], "cluster servers=1\n"),
        run(&["--accept"], "cluster servers=1\n"),
        run(&["--accept"], "cluster servers=1\nsnapshot a\nsnapshot b\n"),
        run(&[], ""),
        run(&[], "cluster servers=1\nsnapshot a\n"),
        run(&[], "cluster servers=1\nsnapshot a\nwhen s1 dies: snapshot b\n"),
        run(&["--fail-fast"], "cluster servers=1\nexpect not alive s1\nsnapshot a\n"),
    ];
    insta::assert_snapshot!(results.concat());
}

#[needs(ptrace)]
#[test]
fn a_program_that_must_start_and_a_command_that_must_succeed_are_checks() {
    let script = "run \"sleep 60\" network=ip\ncluster servers=1\nexec s1 \"test -d {data}\"\n";
    let folder = Project::with_scripts(&[("a.txt", script)]);
    folder.write("snapshots/a/transcript.txt", "# printed lines only\n");
    assert_eq!(folder.test(&[]).code, 0);
    folder.write("scripts/a.txt", script.replace("-d", "-f"));
    assert_eq!(folder.test(&[]).code, 1);
}

#[test]
fn printed_lines_check_nothing_if_the_script_prints_and_expects_nothing() {
    let folder = Project::with_scripts(&[("a.txt", "cluster servers=1\n")]);
    let checks_nothing = |arguments: &[&str]| {
        let output = folder.test(arguments);
        output.code == 1 && output.out.contains("`# printed lines only` checks nothing here")
    };
    assert!(checks_nothing(&["--accept", "--golden", "printed"]) && !folder.has("snapshots/a"));
    folder.write("snapshots/a/transcript.txt", "# printed lines only\n");
    assert!(checks_nothing(&[]));
    folder.write("scripts/a.txt", "cluster servers=1\nexpect alive s1\n");
    assert_eq!(folder.test(&[]).code, 0);
}
