//! `client bench` counts every operation, and ends with the right exit code.

use std::fs;
use std::process::{Command, Output};

use nix::sys::signal::Signal;
use serde_json::Value;
use test_needs::needs;
use test_series::one_of;

use super::harness::{Cluster, Console, Plan, ended};
use crate::support::process_state::limited;
use crate::support::sampling::staggered;
use crate::support::waiting::wait_until;

const PAXOS: &str = "multi-paxos";

fn bench(cluster: &Cluster, arguments: &[&str]) -> Output {
    ended(cluster.client_command(&[&["bench"], arguments].concat()), "")
}

fn report(text: &str) -> Value {
    assert_eq!(text.lines().count(), 1, "{text}");
    serde_json::from_str(text).expect("JSON")
}

/// Runs a load of so many operations, and checks that it had no errors and that its figures fit together.
#[track_caller]
fn assert_load(cluster: &mut Cluster, operations: u64, clients: u64, others: &[&str]) {
    let before = cluster.equal_depth();
    let (count, of) = (operations.to_string(), clients.to_string());
    let arguments = ["--operations", &count, "--clients", &of, "--format", "json"];
    let output = bench(cluster, &[&arguments, others].concat());
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let report = report(&String::from_utf8_lossy(&output.stdout));
    let number = |value: &Value| value.as_u64().unwrap_or_else(|| panic!("{report}"));
    let fields: Vec<_> = report.as_object().expect("an object").keys().map(String::as_str).collect();
    let expected =
        ["clients", "elapsed_us", "errors", "latency_us", "operations", "operations_per_second", "unanswered"];
    assert_eq!(fields, expected);
    assert_eq!([&report["operations"], &report["clients"], &report["errors"]].map(number), [operations, clients, 0]);
    let elapsed = number(&report["elapsed_us"]);
    assert_eq!(number(&report["operations_per_second"]), operations * 1_000_000 / elapsed);
    let latencies = ["p50", "p90", "p99", "p999", "max"].map(|name| number(&report["latency_us"][name]));
    assert!(latencies.is_sorted() && latencies[0] > 0, "{report}");
    // The histogram has three digits.
    assert!(latencies[4] <= elapsed + elapsed / 100, "{report}");
    // Each client is connected when its first put is answered.
    assert_eq!(cluster.equal_depth(), before + operations + clients, "an operation stands in the chain once");
}

#[test]
fn each_benchmark_operation_is_counted_and_committed_once() {
    let mut cluster = Cluster::of_three(PAXOS);
    let loads = [
        (500, 8, &[][..]),
        (20, 3, &["--reads", "50", "--value-size", "0"]),
        (20, 3, &["--reads", "100"]),
        (8, 2, &["--value-size", "524288"]),
        // More clients than operations.
        (3, 5, &[]),
        (1, 1, &[]),
    ];
    for (operations, clients, others) in staggered(loads, 3, 1) {
        assert_load(&mut cluster, operations, clients, others);
    }
    let output = bench(&cluster, &["--operations", "10", "--clients", "2"]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        text.starts_with("10 operations from 2 clients in ") && text.contains(", 0 errors, 0 unanswered\np50 "),
        "{text}"
    );
    assert_eq!(output.status.code(), Some(0));
    cluster.assert_all_run();
}

#[test]
fn a_load_on_gossip_and_raft_has_no_errors() {
    for protocol in ["gossip", "raft"].into_iter().step_by(one_of(2)) {
        let cluster = Cluster::of_three(protocol);
        // On a busy machine, a short load may end before its first responses.
        let mut loads = [100, 3_000, 30_000].into_iter().map(|milliseconds| {
            let duration = format!("{milliseconds}ms");
            let output =
                bench(&cluster, &["--duration", &duration, "--clients", "4", "--reads", "20", "--format", "json"]);
            (milliseconds, output.status.code(), report(&String::from_utf8_lossy(&output.stdout)))
        });
        let (milliseconds, code, report) =
            loads.find(|(.., report)| report["operations"].as_u64() > Some(4)).expect("a load gets responses");
        assert!(code == Some(0) && report["errors"] == 0, "{code:?}: {report}");
        let elapsed_ms = report["elapsed_us"].as_u64().expect("a number") / 1_000;
        assert!((milliseconds..milliseconds + 30_000).contains(&elapsed_ms), "{report}");
    }
}

/// Interrupts a load when `is_time`, and returns its output.
fn interrupted(mut command: Command, is_time: impl FnOnce(&Console)) -> Value {
    let mut load = Console::start("a load".to_owned(), &mut command);
    is_time(&load);
    load.signal(Signal::SIGINT);
    let (lines, code) = load.wait_until_it_leaves();
    assert_eq!(code, Some(130), "{lines:?}");
    report(&lines.join("\n"))
}

#[test]
fn interrupted_benchmark_prints_partial_results() {
    let mut cluster = Cluster::of_three(PAXOS);
    let before = cluster.depth(1);
    let command = cluster.client_command(&["bench", "--duration", "100s", "--clients", "4", "--format", "json"]);
    let report = interrupted(command, |_| wait_until("operations are decided", || cluster.depth(1) > before + 50));
    assert!(report["operations"].as_u64() > Some(20), "{report}");
    assert_eq!(report["errors"], 0);
    cluster.assert_all_run();
    // Without servers it waits, and says for what.
    let nobody = Cluster::planned(Plan::by_port(PAXOS));
    let command = nobody.client_command(&["bench", "--clients", "2", "--format", "json"]);
    let report = interrupted(command, |load| load.wait_for_remark("is waiting: no server is reachable at 127.0.0.1:"));
    assert_eq!(report["operations"], 0);
}

#[test]
fn benchmark_report_shows_a_leader_change() {
    let mut cluster = Cluster::of_three("raft");
    let (before, file) = (cluster.equal_depth(), cluster.path("load.html"));
    let arguments = ["bench", "--duration", "100s", "--clients", "4", "--format", "json", "--html"];
    let command = cluster.client_command(&[&arguments[..], &[file.to_str().unwrap()]].concat());
    let (mut old, mut new) = (0, 0);
    let report = interrupted(command, |_| {
        wait_until("operations are decided", || cluster.depth(1) > before + 50);
        old = cluster.leader();
        cluster.kill(old);
        new = cluster.leader();
        let before = cluster.depth(new);
        wait_until("operations are decided again", || cluster.depth(new) > before + 200);
    });
    let page = fs::read_to_string(&file).unwrap();
    let operations = format!("<dt>operations</dt><dd>{}</dd>", report["operations"]);
    let marks =
        [format!("server {old} is leader"), format!("server {old} not connected"), format!("server {new} is leader")];
    for text in marks.iter().map(String::as_str).chain([&operations, "interrupted"]) {
        assert!(page.contains(text), "{text}");
    }
    assert!(!page.contains(&format!("server {new} not connected")));
    // The next load replaces the page.
    let output = bench(&cluster, &["--operations", "7", "--html", file.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let page = fs::read_to_string(&file).unwrap();
    assert!(page.contains("<dt>operations</dt><dd>7</dd>") && page.contains("✓"));
}

#[test]
fn unwritable_report_is_rejected_before_the_benchmark() {
    let cluster = Cluster::planned(Plan::by_port(PAXOS));
    let notes = cluster.path("notes.html");
    fs::write(&notes, "my notes on splitbrain").unwrap();
    for (file, reason) in [
        (notes.clone(), "is not a splitbrain report"),
        (cluster.path(""), "found a directory"),
        (cluster.path("missing/load.html"), "missing` does not exist"),
    ] {
        let output = bench(&cluster, &["--html", file.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(reason), "{output:?}");
    }
    assert_eq!(fs::read_to_string(notes).unwrap(), "my notes on splitbrain");
}

#[test]
fn invalid_benchmark_is_rejected() {
    let cluster = Cluster::planned(Plan::by_port(PAXOS));
    let cases = [
        &["--value-size", "524289"][..],
        &["--clients", "0"],
        &["--clients", "1001"],
        &["--operations", "0"],
        &["--reads", "101"],
        &["--operations", "5", "--duration", "1s"],
        &["--duration", "5"],
        &["--format", "xml"],
    ];
    for arguments in staggered(cases, 3, 0) {
        let output = bench(&cluster, arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {output:?}");
    }
}

#[test]
fn a_load_ends_after_its_duration_without_a_majority() {
    let mut cluster = Cluster::of_three("raft");
    cluster.kill(2);
    cluster.kill(3);
    let output = bench(&cluster, &["--duration", "300ms", "--clients", "2"]);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "no operation got a response; 2 still pending\n");
    assert!(String::from_utf8_lossy(&output.stderr).matches(" is waiting: ").count() < 15, "{output:?}");
}

#[needs(linux)]
#[test]
fn a_load_has_more_connections_than_the_soft_limit_on_open_files() {
    let cluster = Cluster::of_three(PAXOS);
    let load = cluster.client_command(&["bench", "--operations", "40", "--clients", "40"]);
    let mut command = limited("ulimit -Sn 24", load.get_program());
    command.args(load.get_args());
    let output = ended(command, "");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}
