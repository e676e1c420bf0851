//! Tests that requests reach the servers that take them, unchanged, and no other server.

use serde_json::json;
use test_needs::needs;

use super::setup::sample;
use crate::support::binary::golden;
use crate::support::project::Project;

/// An adapter that returns each request as its reply.
const MIRROR: &str = "run \"sleep 1000\" network=ip adapter=\"sed -u -e s/msg_id/in_reply_to/ -e s/:.echo/&_ok/\"";
const STORE: &str =
    "run \"sleep 1000\" network=ip read=\"sh read.sh {data}/{key}\" write=\"sh -c 'echo {value} > {data}/{key}'\"";
const WORKER: &str = "run \"sleep 1000\" network=ip";
const MAELSTROM: &str =
    "run \"sed -u -E /members/d;s/lockstep/x/;s/dest/src/;s/src/dest/;s/msg_id/in_reply_to/;s/:.(echo|init)/&_ok/\"";
const JSON: &str = concat!("run \"'", env!("CARGO_BIN_EXE_server"), "'\"");

#[track_caller]
fn assert_exits(code: i32, lines: &[&str]) -> String {
    let directory = Project::new();
    directory.write("read.sh", "test ! -e $1 || cat $1");
    let output = golden(&directory.run(&[], lines.join("\n")));
    assert!(output.starts_with(&format!("exit code: {code}\n")), "{lines:#?}\n{output}");
    output
}

#[needs(sed, ptrace)]
#[test]
fn a_workload_skips_other_programs_in_either_order() {
    let cases = [
        (MIRROR, WORKER, "echo"),
        (MIRROR, STORE, "echo"),
        (STORE, WORKER, "durable"),
        (STORE, WORKER, "lin-kv"),
        (MAELSTROM, WORKER, "echo"),
    ];
    let mut scripts = Vec::new();
    for (tested, other, name) in cases {
        let workload = format!("workload {name} time=3s\nrequire info == 0");
        scripts.push(format!("{tested}\njoinServer 1\n{other}\njoinServer 2\n{workload}"));
        scripts.push(format!("{other}\njoinServer 1\n{tested}\njoinServer 2\n{workload}"));
    }
    let at_clients = "workload echo at=clients clients=2 time=1s\nrequire availability == 1";
    scripts.extend([
        format!("{MIRROR}\ncluster servers=1 clients=1\n{WORKER}\njoinServer 2\njoinClient 2 2\n{at_clients}"),
        format!("{WORKER}\ncluster servers=1\n{MIRROR}\njoinClient 1 1\n{at_clients}"),
        format!("{STORE}\njoinServer 1\nworkload durable time=1s\n{WORKER}\njoinServer 2"),
    ]);
    for script in sample(7, scripts) {
        assert_exits(0, &[&script]);
    }
}

#[needs(sed, ptrace)]
#[test]
fn checks_and_roles_skip_other_programs() {
    let checks = "joinClient 4 2\nput 4 a 1\nstabilize\nexpect stores equal\nverify converged\nverify progress";
    assert_exits(0, &[WORKER, "joinServer 1", JSON, "joinServer 2", "joinServer 3", checks]);
    let roles = [("role \"true\"", "expect leader == s1"), ("role \"test {id} = 2\"", "expect leader == s2")];
    for (role, leader) in sample(2, roles) {
        assert_exits(0, &[MIRROR, "joinServer 1", WORKER, "joinServer 2", role, leader]);
    }
}

#[needs(sed, ptrace)]
#[test]
fn a_server_that_loses_its_adapter_is_not_accused() {
    assert_exits(5, &[MIRROR, "joinServer 1", "workload echo time=2s", "wait 1s", "kill 1", WORKER, "joinServer 1"]);
}

#[needs(sed)]
#[test]
fn a_request_that_no_server_takes_is_a_script_error() {
    assert_exits(2, &[WORKER, "joinServer 1", MIRROR, "workload echo"]);
    assert_exits(2, &[MIRROR, "joinServer 1", "kill 1", WORKER, "joinServer 1", "workload echo"]);
    assert_exits(2, &[WORKER, "joinServer 1", MIRROR, "joinServer 2", r#"must call 1 {"type":"echo"}"#]);
    assert_exits(2, &[WORKER, "cluster servers=1 clients=1", MIRROR, "joinServer 2", "workload echo at=clients"]);
    assert_exits(2, &[WORKER, "joinServer 1", JSON, "joinServer 2", "joinClient 3 1"]);
    assert_exits(2, &[WORKER, "cluster servers=1 clients=1", JSON, "joinServer 2", "put c1 a 1"]);
}

#[needs(sed, ptrace)]
#[test]
fn no_request_or_reply_is_mistaken_for_a_message_of_the_harness() {
    let kinds = ["init", "execute", "end", "signal", "input", "timer", "init_ok", "done", "give_up", "tcp:80", "icmp"];
    let mut bodies = Vec::new();
    for kind in sample(3, kinds) {
        bodies.push(json!({"type": kind}));
        bodies.push(json!({"type": kind, "number": 9, "words": ["true"], "errors_apart": true, "text": "x"}));
        bodies.push(json!({"type": kind, "packet": "00", "adapter_server": "s7"}));
    }
    let calls: String = bodies.iter().map(|body| format!("call s1 {body}\n")).collect();
    let output = assert_exits(0, &[MIRROR, "cluster servers=1", &calls]);
    let replies: Vec<serde_json::Value> = output.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    assert_eq!(replies, bodies);
    let output = assert_exits(0, &[STORE, "cluster servers=1", &calls]);
    assert_eq!(output.matches("\"code\":10").count(), bodies.len(), "{output}");
}
