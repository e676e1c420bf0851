//! `drive`: a test orders script lines over HTTP. The test in `drive.py` ignores all responses, and only prints them.

use std::process::Output;

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{golden, stdout_of};
use crate::support::project::Project;

const CLUSTER: &str = "run \"sleep infinity\" network=ip\ncluster servers=2 clients=1\n";

fn drive(node: &str, test: &str) -> String {
    format!("drive {node} \"python3 -S drive.py {test}\"\n")
}

fn project(requests: &[&str]) -> Project {
    Project::with_files(&[("drive.py", include_str!("drive.py")), ("requests", &requests.join("\n\n"))])
}

fn run_requests(options: &[&str], node: &str, requests: &[&str]) -> Output {
    project(requests).run(options, format!("{CLUSTER}{}", drive(node, "requests")))
}

#[track_caller]
fn assert_ends(output: &Output, code: i32, text: &str) {
    let shown = golden(output);
    assert!(output.status.code() == Some(code) && shown.contains(text), "expected {code} and `{text}`:\n{shown}");
}

#[needs(python3, ptrace)]
#[test]
fn orders_start_servers_and_cut_their_power() {
    let project = project(&[
        "cluster service=db servers=2",
        "exec db1 \"sh -c 'echo kept > {data}/a; sync; echo lost > {data}/b'\"",
        "isolate c1\nlet victim = db1\ncrash victim",
        "restart victim\nheal",
        "par\nexec db1 \"ls {data}\"\nexec db2 \"sleep 2\"\nend",
        "restart db2",
    ]);
    let script = format!("run \"sleep infinity\" network=ip\ncluster servers=0 clients=1\n{}", drive("c1", "requests"));
    insta::assert_snapshot!(stdout_of(&project.run(&["-v"], script)));
}

#[needs(python3, ptrace)]
#[test]
fn an_invalid_request_runs_none_of_its_lines() {
    let project = project(&[
        "kill s1\ncut s1 s9",
        "# nothing",
        "par\nkill s1",
        "exit",
        "seed 3",
        "repeat 2",
        "nemesis begin",
        "drive c1 \"true\"",
        "kill leader",
        "crash s1 at call 3",
        "stall s1 for 1ms at \"main\"",
        "cluster service=early servers=1",
        "await a",
        "expect alive all",
    ]);
    let test = drive("c1", "requests");
    let script = format!("{CLUSTER}async a = exec s1 \"true\"\n{test}await a\ncluster service=late servers=1\n");
    let output = project.run(&[], script);
    assert_eq!(output.status.code(), Some(1));
    insta::assert_snapshot!(String::from_utf8_lossy(&output.stdout));
}

#[needs(python3, ptrace)]
#[test]
fn a_failed_order_ends_its_request_and_fails_the_run() {
    let requests = ["exec s1 \"false\"\nkill s2", "exec s2 \"echo alive\""];
    let output = run_requests(&[], "c1", &requests);
    assert_ends(&output, 1, "409 failed: `false` on s1 exited with code 1\nalive\n200 alive\n");
    assert_ends(&output, 1, "request 1 of the test");
    assert!(!golden(&run_requests(&["--fail-fast"], "c1", &requests)).contains("alive"));
}

#[needs(python3, ptrace)]
#[test]
fn no_order_is_lost_silently() {
    for (test, text) in sample(
        2,
        [
            ("unawaited", "`false` on s1 exited with code 1"),
            ("oversized", "413 the request is larger than 64 KiB"),
            ("truncated", "the request is incomplete"),
            ("pipelined", "one request per connection"),
        ],
    ) {
        assert_ends(&project(&[]).run(&[], format!("{CLUSTER}{}", drive("c1", test))), 1, text);
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn requests_and_responses_may_come_in_pieces() {
    let output = stdout_of(&project(&[]).run(&[], format!("{CLUSTER}{}", drive("c1", "framing"))));
    assert!(output.starts_with("200 \n1\n"));
}

#[needs(python3, ptrace)]
#[test]
fn the_requests_of_two_threads_do_not_interleave() {
    let output = project(&[]).run(&["-v", "--deny-warnings"], format!("{CLUSTER}{}", drive("c1", "threads")));
    insta::assert_snapshot!(stdout_of(&output));
}

#[needs(python3, ptrace)]
#[test]
fn a_test_may_hit_its_own_node() {
    for (request, code, text) in sample(
        2,
        [
            ("kill s1\nrestart s1", 1, "was terminated because s1 died"),
            ("crash s1", 1, "was terminated because s1 died"),
            ("pause s1", 1, "its node s1 is paused"),
            ("pause s1\nwait 1s\nresume s1", 0, "200"),
        ],
    ) {
        assert_ends(&run_requests(&[], "s1", &[request]), code, text);
    }
}

#[needs(python3, ptrace)]
#[test]
fn requests_that_are_lost_with_their_node_fail_the_run() {
    assert_ends(&project(&[]).run(&[], format!("{CLUSTER}{}", drive("s1", "outlived"))), 1, "because s1 died");
}

#[needs(python3, ptrace)]
#[test]
fn no_line_follows_an_undecided_order_or_a_timeout() {
    let requests = ["! exec s1 \"missing\"\nkill s2", "wait 11min\nkill s2"];
    let output = run_requests(&["-v"], "c1", &requests);
    assert_ends(&output, 1, "409 undecided: ");
    assert_ends(&output, 1, "did not finish within");
    assert!(!golden(&output).contains("kill s2"));
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn endless_orders_at_one_instant_fail() {
    assert_ends(&run_requests(&[], "c1", &vec!["heal"; 30_000]), 1, "sleep between polls");
}

#[needs(python3, curl, ptrace)]
#[test]
fn only_the_test_has_the_endpoint() {
    for network in sample(2, ["network=localhost", "network=ip"]) {
        let cluster = CLUSTER.replace("network=ip", network);
        let script = format!("{cluster}{}! exec c1 \"sh /tmp/late\"\nexpect alive all\n", drive("c1", "foreign"));
        assert_eq!(stdout_of(&project(&[]).run(&[], script)), "200 \n");
    }
}

#[needs(python3, ptrace)]
#[test]
fn golden_files_have_the_orders() {
    let project = project(&["kill s1\nsnapshot left of=s2 exec=\"echo data\""]);
    project.write("scripts/a.txt", format!("{CLUSTER}{}", drive("c1", "requests")));
    stdout_of(&project.run_line("test --accept"));
    stdout_of(&project.run_line("test --seeds 1..2"));
    project.write("requests", project.read("requests").replace("kill", "pause"));
    assert_ends(&project.master(&["test"]).output().unwrap(), 1, "+0.000000 pause s1");
}

#[needs(ptrace)]
#[test]
fn a_test_without_orders_is_no_pass() {
    for (rest, code, text) in [
        ("\"true\"", 5, "sent no order"),
        ("\"false\"", 1, "exited with code 1"),
        ("\"sleep 9\" within 1s", 1, "did not finish within 1s"),
    ] {
        assert_ends(&Project::new().run(&[], format!("{CLUSTER}drive c1 {rest}\n")), code, text);
    }
}

#[test]
fn drive_needs_a_line_of_its_own_outside_fault_periods() {
    for lines in
        ["! DRIVE", "async a = DRIVE", "when s1 dies: DRIVE", "par\nDRIVE\nend", "nemesis begin\nDRIVE\nnemesis end"]
    {
        let script = format!("{CLUSTER}{}\n", lines.replace("DRIVE", "drive c1 \"true\""));
        assert_ends(&Project::new().run(&[], script), 2, "`drive`");
    }
    assert_ends(&Project::new().run(&[], CLUSTER.replace('2', "0")), 2, "needs at least one server");
}

#[needs(linux)]
#[test]
fn a_submission_gets_no_endpoint() {
    let script = format!("{CLUSTER}drive c1 \"true\"\n");
    let project = Project::with_files(&[("scripts/a.txt", &script), ("submission/main.py", "")]);
    let output = project.run_line("grade submission --scripts scripts --out marks --box off");
    assert_ends(&output, 2, "`drive` would let a submission change its own test");
}

#[needs(ptrace)]
#[test]
fn the_node_may_be_any_name_of_one_server() {
    let cluster = CLUSTER.replace("clients=1", "service=db");
    for (node, code, text) in [("db2", 1, "on db2 exited"), ("random", 1, "exited"), ("db", 2, "a single server")] {
        assert_ends(&Project::new().run(&[], format!("{cluster}drive {node} \"false\"\n")), code, text);
    }
}
