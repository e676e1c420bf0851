//! Tests adapters: the programs that perform the requests of workloads. Also runs those of `examples/adapters` that
//! CI has the packages for.

use std::path::Path;
use std::process::Command;

use test_needs::needs;

use super::disk_examples::run as run_with_debian_path;
use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::messages::assert_output;
use crate::support::python::python_interpreter;

const RUN: &str = "run \"python3 -S server.py\" port=80 adapter=\"bash adapter.sh {name} {data}\"\n";
/// For requests that the adapter does not pass on to its server.
const RUN_IDLE: &str = "run \"sleep 1000\" network=ip adapter=\"bash adapter.sh {name} {data}\"\n";

fn run(script: &str) -> String {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/supervisor/adapters");
    let output = golden(&Run::start_in(&directory, &[], script).end());
    output.replace(directory.to_str().unwrap(), "DIRECTORY")
}

#[needs(bash, python3, ptrace)]
#[test]
fn an_adapter_lives_on_and_is_replaced_after_a_timeout_an_exit_or_a_restart() {
    let script = r#"cluster servers=2
call s1 {"type":"who"}
call s1 {"type":"who"}
call s2 {"type":"who"}
! call s1 {"type":"hang"}
call s1 {"type":"who"}
call s1 {"type":"die"}
call s1 {"type":"who"}
call s2 {"type":"who"}
kill s2
restart s2
call s2 {"type":"who"}
"#;
    assert_output!(run(&format!("{RUN_IDLE}{script}")));
}

#[needs(bash, ptrace)]
#[test]
fn a_line_that_is_no_reply_stops_the_run() {
    let outputs = ["print_text", "omit_id", "reply_to_7"]
        .map(|kind| run(&format!("{RUN_IDLE}cluster servers=1\ncall s1 {{\"type\":\"{kind}\"}}\n")));
    assert_output!(outputs.join("\n"));
}

/// With one adapter for both clients, the one that waits for s1 would hold up the requests to s2.
#[needs(bash, python3, ptrace)]
#[test]
fn adapters_at_client_nodes_are_behind_the_faults_and_do_not_wait_for_each_other() {
    let script = |place: &str| {
        let count = "exec s1,s2,c1 \"sh -c 'test ! -e {data}/asked || sort {data}/asked | uniq -c'\"";
        format!(
            "{RUN}cluster servers=2 clients=1\ncut c1 s1\nworkload echo at={place} rate=10 time=2s\nwait 2s\n{count}\n"
        )
    };
    for place in sample(2, ["clients", "servers"]) {
        assert_output!(format!("adapters_at_{place}_with_a_cut"), run(&script(place)));
    }
}

#[needs(bash, python3, ptrace)]
#[test]
fn a_final_request_is_repeated_and_an_adapter_that_keeps_failing_is_reported() {
    let with_flag = |flag: &str| RUN.replace("{data}", &format!("{{data}} {flag}"));
    let workload = "workload echo rate=4 time=1s";
    let scripts = [
        format!("{}cluster servers=1\n{workload}\n", with_flag("--stale")),
        format!("{}cluster servers=1\n{workload}\n", with_flag("--wedged")),
    ];
    assert_output!(scripts.map(|script| run(&script)).join("\n"));
}

#[needs(bash, ptrace)]
#[test]
fn an_adapter_that_never_works_gives_no_verdict_on_the_servers() {
    let with_adapter = |command: &str| RUN_IDLE.replace("bash adapter.sh", command);
    let rest = "cluster servers=1 clients=1\nworkload g-set rate=4 time=1s";
    let scripts = [
        format!("{}{rest}\n", with_adapter("no-such-adapter")),
        format!("{}{rest}\n", with_adapter("sh -c 'echo no such driver >&2; exit 1'")),
        format!("{RUN_IDLE}{rest} at=clients\ncut c1 s1\n"),
        format!("{RUN_IDLE}cluster servers=1 clients=1\nworkload durable time=1s at=clients\njoinServer 2\n"),
    ];
    assert_output!(scripts.map(|script| run(&script)).join("\n"));
}

#[needs(linux)]
#[test]
fn wrong_uses_are_refused() {
    let scripts = [
        "run 'x' adapter='y'\n",
        "run 'x' gateway=redis adapter='y'\n",
        "run 'x' network=ip adapter='y {nam}'\n",
        "run 'x' gateway=redis\ncluster servers=1\nworkload g-set\n",
        "run 'x' gateway=redis\ncluster servers=1\nworkload lin-kv at=clients\n",
        "cluster servers=1\nworkload lin-kv at=clients\n",
        "run 'x' network=ip adapter='y'\ncluster servers=1\nworkload lin-kv at=clients\n",
        "run 'x' network=ip adapter='y'\ncluster servers=1 clients=1\njoinServer 2\nworkload lin-kv at=clients\n",
        "run 'x' network=ip adapter='y' outside='db:5432'\ncluster servers=1\n",
    ];
    assert_output!(scripts.map(|script| run(&script.replace('\'', "\""))).join("\n"));
}

#[needs("/usr/bin/python3 with psycopg2", pg_ctlcluster, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn postgresql_has_write_skew_unless_it_is_serializable() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/adapters");
    let script = std::fs::read_to_string(directory.join("postgres.txt")).unwrap();
    let run = |script: &str| golden(&run_with_debian_path(&directory, &[], script));
    let serializable = run(&script);
    assert!(serializable.starts_with("exit code: 0") && serializable.contains(": valid"), "{serializable}");
    let repeatable = run(&script.replace("{name} serializable", "{name} 'repeatable read'"));
    assert!(repeatable.starts_with("exit code: 1") && repeatable.contains("G2: "), "{repeatable}");
}

#[needs(python3)]
#[test]
fn the_postgresql_adapter_does_not_call_an_unknown_completion_a_rollback() {
    const WITH_FAILING_DRIVER: &str = r#"
import io, runpy, sys, unittest.mock
class Rollback(Exception):
    pgcode = sys.argv[1]
driver = sys.modules["psycopg2"] = unittest.mock.MagicMock()
driver.extensions.TransactionRollbackError = Rollback
driver.connect().__exit__.side_effect = Rollback("at commit")
sys.stdin = io.StringIO('{"src":"c1","dest":"s1","body":{"type":"txn","msg_id":1,"txn":[]}}')
runpy.run_path("examples/adapters/postgres.py")
"#;
    for (state, is_conflict) in [("40001", true), ("40003", false)] {
        let mut python = Command::new(python_interpreter());
        python.args(["-c", WITH_FAILING_DRIVER, state, "serializable"]).current_dir(env!("CARGO_MANIFEST_DIR"));
        let output = python.output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout).contains("\"code\": 30"), is_conflict, "{output:?}");
    }
}
