//! Tests the workloads of Maelstrom with servers in Python: each workload passes a correct server, and finds the bug of
//! a wrong one.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use test_needs::needs;

use crate::support::binary::{Run, golden, master_in};
use crate::support::compiler::{compiled, compiled_from};
use crate::support::files::repository_view;
use crate::support::manual::Page;
use crate::support::project::{Project, quoted};

/// Returns a script that runs a workload on three of these servers, while `faults` are executed.
fn script(workload: &str, bug: &str, faults: &str) -> String {
    format!(
        "run \"python3 tests/maelstrom/workloads.py {workload} {bug}\"\nnodes 3\nworkload {workload} rate=20 time=10s\n{faults}"
    )
}

/// Returns what `master` prints for such a script.
fn output_of(workload: &str, bug: &str, faults: &str) -> String {
    golden(&Run::start(&[], script(workload, bug, faults).as_str()).end())
}

/// Returns what `master` prints for such a script, and what `master check` prints about its record.
fn run_and_check(workload: &str, bug: &str, faults: &str) -> (String, String) {
    let folder = Project::new();
    let record = folder.join("record");
    let run = Run::start(&["--out", record.to_str().expect("UTF-8")], script(workload, bug, faults).as_str()).end();
    let checked = Command::new(env!("CARGO_BIN_EXE_master")).arg("check").arg(&record).output().expect("the master");
    (golden(&run), golden(&checked))
}

/// Checks that a correct server passes, and that one with the bug fails with this finding. `master check` has to judge
/// the record in the same way.
fn catches(workload: &str, bug: &str, faults: &str, finding: &str) {
    let (right, checked) = run_and_check(workload, "", faults);
    assert!(right.starts_with(&format!("exit code: 0\nstdout:\n{workload}: valid\n")), "{right}");
    assert!(checked.starts_with("exit code: 0\n") && checked.contains(": holds: "), "{checked}");
    let (wrong, checked) = run_and_check(workload, bug, faults);
    assert!(wrong.starts_with(&format!("exit code: 1\nstdout:\n{workload}: not valid\n")), "{wrong}");
    assert!(wrong.contains(finding), "{wrong}");
    assert!(checked.starts_with("exit code: 1\n") && checked.contains(finding), "{checked}");
}

const NOT_LINEARIZABLE: &str = "is not linearizable: no order of operations explains the last result below";
const PARTITION: &str = "wait 2s\npartition n0 | n1 n2\nwait 4s\nheal\n";

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn trimmed_echo_is_detected() {
    catches("echo", "trims", "", "but echoed \"Please echo");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn duplicate_ids_are_detected() {
    catches("unique-ids", "same-ids", "", "duplicate ID 1: ");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn broadcast_without_retries_is_detected() {
    catches("broadcast", "never-retries", PARTITION, "the final read from n");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn set_without_retries_is_detected() {
    catches("g-set", "never-retries", PARTITION, "the final read from n");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn double_counted_retry_is_detected() {
    catches("g-counter", "counts-retries", "loss n0 n1 20%\n", "; the sum should be");
    catches("pn-counter", "counts-retries", "loss n0 n1 20%\n", "; the sum should be");
}

/// What never succeeds was not tested.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn workload_fails_if_every_update_is_refused() {
    catches("broadcast", "refuses", "", "no `broadcast` succeeded; ");
    catches("g-set", "refuses", "", "no `add` succeeded; ");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn stale_local_reads_are_detected() {
    catches("lin-kv", "reads-locally", "", NOT_LINEARIZABLE);
}

/// Each key is read a last time, also those that clients had left long before the server lost them.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn data_loss_after_a_crash_is_detected() {
    let crash = "wait 9900ms\nkill n0\nrestart n0\n";
    catches("lin-kv", "keeps-nothing", crash, NOT_LINEARIZABLE);
}

/// A server that answers no more is found at the end, unless the script has left a fault in force that explains it.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn unresponsive_server_is_detected() {
    for workload in ["echo", "unique-ids", "lin-kv", "txn-list-append", "broadcast"] {
        let stopped = output_of(workload, "stops", "");
        assert!(stopped.starts_with("exit code: 1\n"), "{workload}: {stopped}");
        assert!(stopped.contains("n2 stopped responding, and no active fault explains it"), "{workload}: {stopped}");
    }
    let cut = output_of("lin-kv", "stops", "cut n0 n2\n");
    assert!(cut.starts_with("exit code: 0\n"), "{cut}");
}

/// Maelstrom takes what a read finds for a set.
#[needs(python3, ptrace)]
#[test]
fn elements_that_a_read_repeats_are_a_warning() {
    let script =
        "run \"python3 tests/maelstrom/workloads.py broadcast repeats\"\nnodes 1\nworkload broadcast rate=10 time=1s\n";
    let repeated = golden(&Run::start(&[], script).end());
    assert!(repeated.starts_with("exit code: 0\n"), "{repeated}");
    assert!(repeated.contains("warning: ") && repeated.contains("n0 returned duplicate elements: "), "{repeated}");
}

/// A value that no store can hold is not the same as none.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn reading_false_for_a_missing_key_is_not_linearizable() {
    catches("lin-kv", "reads-false", "", NOT_LINEARIZABLE);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn divergent_transaction_orders_are_detected() {
    catches("txn-list-append", "answers-locally", "", "neither is a prefix of the other");
    catches("txn-rw-register", "answers-locally", "", "each of these transactions must precede the next");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn skipped_log_messages_are_detected() {
    catches("kafka", "skips", "", ", but skipped ");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn lost_acknowledged_transactions_are_detected() {
    catches("txn-list-append", "forgets", PARTITION, "each of these transactions must precede the next");
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn undelivered_log_tail_is_detected() {
    catches("kafka", "ends-early", PARTITION, "these offsets are missing from all final polls");
}

/// One server is dead when the workload begins, and later all are killed at once.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn servers_that_save_their_state_may_be_killed_in_any_workload() {
    let workloads = [
        "broadcast",
        "echo",
        "unique-ids",
        "g-set",
        "pn-counter",
        "lin-kv",
        "txn-list-append",
        "txn-rw-register",
        "kafka",
    ];
    for workload in workloads {
        let script = format!(
            "run \"python3 tests/maelstrom/saving.py {workload}\"\nnodes 3\nkill n1\n\
             workload {workload} rate=20 time=3s clients=30\nwait 500ms\nrestart n1\nwait 1s\nkill all\nrestart all\n"
        );
        let output = golden(&Run::start(&[], script).end());
        assert!(output.starts_with(&format!("exit code: 0\nstdout:\n{workload}: valid\n")), "{output}");
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn require_checks_a_metric() {
    let passed = output_of("echo", "", "require availability == 1\nrequire msgs-per-op < 0.5\n");
    assert!(passed.starts_with("exit code: 0\n"), "{passed}");
    let failed = output_of("echo", "", "require availability < 0.5\nrequire lost == 0\n");
    assert!(
        failed.starts_with("exit code: 1\n")
            && failed.contains("`require availability < 0.5` failed: the measured value is 1"),
        "{failed}"
    );
    assert!(failed.contains("echo has no metric `lost`; its metrics are ops, ok, "), "{failed}");
}

/// Elements that the servers already have from earlier requests must not count as invented.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn a_workload_may_come_after_another_and_after_calls() {
    let add = [
        "{\"type\":\"broadcast\",\"message\":7}",
        "{\"type\":\"add\",\"element\":7}",
        "{\"type\":\"add\",\"delta\":7}",
    ];
    let others = ["lin-kv", "txn-list-append", "txn-rw-register", "kafka", "unique-ids"].map(|name| (name, None));
    let adding = ["broadcast", "g-set", "g-counter"].into_iter().zip(add.map(Some));
    for (workload, call) in adding.chain(others) {
        let call = call.map(|body| format!("call n1 {body}\n")).unwrap_or_default();
        let script = format!(
            "run \"python3 tests/maelstrom/workloads.py {workload}\"\nnodes 3\n{call}workload {workload} time=3s\nrequire ok > 1\n\
             workload {workload} time=3s\n{call}"
        );
        let output = golden(&Run::start(&[], script.as_str()).end());
        assert!(output.starts_with("exit code: 0\n"), "{workload}: {output}");
        assert_eq!(output.matches(&format!("{workload}: valid\n")).count(), 2, "{output}");
    }
}

/// The included servers also answer requests of `call`.
#[test]
fn call_sends_any_request() {
    let script = "cluster servers=1 clients=1 protocol=raft\nput c1 a 1\ncall s1 {\"type\":\"read\",\"key\":\"a\"}  # a\n\
                  ! call s1 {\"type\": \"read\", \"key\": \"b\"}\n";
    let output = golden(&Run::start(&[], script).end());
    assert_eq!(output, "exit code: 0\nstdout:\n{\"type\":\"read_ok\",\"value\":\"1\"}\nstderr:\n");
    let mistake = golden(&Run::start(&[], "joinServer 0\ncall 0 {\"typ\":1}\ncall 0 {\"type\n").end());
    assert!(
        mistake.contains("a `type` field with a string value") && mistake.contains("EOF while parsing"),
        "{mistake}"
    );
}

/// What another client writes to the keys of a workload is no invention of the servers.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn requests_outside_a_workload_cause_no_false_violation() {
    let beside = "wait 1s\ncall n0 {\"type\":\"write\",\"key\":0,\"value\":77}\n";
    let registers = output_of("lin-kv", "", beside);
    assert!(registers.starts_with("exit code: 0\n"), "{registers}");
    // The server passes requests on to a service, for which the text `0` and the number 0 are one key.
    let joined = "run \"python3 tests/maelstrom/workloads.py lin-kv\"\nnodes 3\njoinClient c1 n0\n\
                  workload lin-kv rate=20 time=5s\nwait 1s\nc1: put 0 9\n";
    let joined = golden(&Run::start(&[], joined).end());
    assert!(!joined.starts_with("exit code: 1\n"), "{joined}");
    let beside = "wait 1s\ncall n0 {\"type\":\"txn\",\"txn\":[[\"append\",0,9000]]}\n";
    let lists = output_of("txn-list-append", "", beside);
    assert!(lists.starts_with("exit code: 0\n"), "{lists}");
}

/// The workload runs while the leader crashes.
#[test]
#[ignore = "slow"]
fn built_in_stores_are_linearizable_under_a_workload() {
    for protocol in ["raft", "multi-paxos"] {
        let script = format!(
            "cluster servers=3 protocol={protocol}\nworkload lin-kv rate=50 time=6s\nwait 2s\ncrash leader\nwait 2s\nrestart all\n"
        );
        let output = golden(&Run::start(&[], script.as_str()).end());
        assert!(output.starts_with("exit code: 0\nstdout:\nlin-kv: valid\n"), "{output}");
    }
}

/// The documentation has a program with a bug, a command, its output, and the repaired program.
#[needs("python3 >= 3.10")]
#[test]
#[ignore = "slow"]
fn documented_failing_run_matches_its_output() {
    let page = Page::read("docs/start/maelstrom.md");
    let (program, fix) = (page.block("python", "^#!"), page.block("python", "def repeat"));
    let session = page.block("console", "./broadcast.py");
    let (command, shown) = session.split_once('\n').expect("a command");
    let folder = Project::new();
    let run = |program: &str| {
        let path = folder.join("broadcast.py");
        fs::write(&path, program).expect("a file");
        fs::set_permissions(&path, Permissions::from_mode(0o755)).expect("an executable file");
        let words: Vec<_> = command.split(' ').skip(2).collect();
        let output = master_in(folder.path()).args(words).output();
        golden(&output.expect("the master"))
    };
    let failed = run(program);
    for line in shown.lines().filter(|line| *line != "...") {
        assert!(failed.contains(line), "the page says `{line}`: {failed}");
    }
    let begin = program.replace("import json, sys\n", "import json, sys, threading, time\n");
    let repaired = begin.replace("for message in map", &format!("{fix}\nfor message in map"));
    let passed = run(&repaired);
    assert!(passed.starts_with("exit code: 0\nstdout:\nbroadcast: valid\n"), "{passed}");
}

/// The tutorial's server also exists in other languages, which have to pass too.
#[needs(node, go)]
#[test]
#[ignore = "slow"]
fn tutorial_servers_in_other_languages_use_virtual_time() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/broadcast.js");
    takes_the_offer_of_virtual_time(&format!("node {}", quoted(path)), "broadcast");
    takes_the_offer_of_virtual_time(&go_program("broadcast", include_str!("../maelstrom/broadcast.go")), "broadcast");
}

/// Builds a program that uses `examples/maelstrom.go`, and returns its quoted path.
fn go_program(name: &str, source: &str) -> String {
    let module = format!("module {name}\n\ngo 1.18\n");
    let library = include_str!("../../examples/maelstrom.go");
    quoted(compiled_from("go .", &[("go.mod", &module), ("main.go", source), ("maelstrom/maelstrom.go", library)]))
}

/// Checks that a program accepts virtual time where no process may trace others, and does the same in each run, and that it
/// also passes by the wall clock.
fn takes_the_offer_of_virtual_time(program: &str, workload: &str) {
    let script = format!(
        "run \"{program}\"\nnodes 5\nworkload {workload} rate=20 time=3s\nwait 1s\npartition n0 n1 | n2 n3 n4\nwait 1s\nheal\n"
    );
    let output_for = |options: &[&str]| golden(&Run::start(options, script.as_str()).end());
    let first = output_for(&["--trace-hash", "--time", "shims"]);
    assert!(first.starts_with(&format!("exit code: 0\nstdout:\n{workload}: valid\n")), "{first}");
    assert!(!first.contains("real time"), "{first}");
    assert_eq!(output_for(&["--trace-hash", "--time", "shims"]), first);
    let by_the_wall = output_for(&["--time", "wall"]);
    assert!(by_the_wall.starts_with(&format!("exit code: 0\nstdout:\n{workload}: valid\n")), "{by_the_wall}");
}

#[test]
#[ignore = "slow"]
fn rust_library_uses_virtual_time() {
    let program = Path::new(env!("CARGO_BIN_EXE_master")).with_file_name("examples").join("broadcast");
    assert!(program.exists(), "`cargo test` builds the example, unless `--test` selects a target");
    takes_the_offer_of_virtual_time(&quoted(program), "broadcast");
}

#[needs(ruby)]
#[test]
#[ignore = "slow"]
fn ruby_library_uses_virtual_time() {
    takes_the_offer_of_virtual_time("ruby tests/maelstrom/broadcast.rb", "broadcast");
}

#[needs(go)]
#[test]
#[ignore = "slow"]
fn go_library_uses_virtual_time() {
    let program = go_program("counter", include_str!("../maelstrom/counter.go"));
    takes_the_offer_of_virtual_time(&program, "g-counter");
}

#[needs(java, javac)]
#[test]
#[ignore = "slow"]
fn java_library_uses_virtual_time() {
    let classes = quoted(compiled("javac examples/Node.java tests/maelstrom/Broadcast.java"));
    takes_the_offer_of_virtual_time(&format!("java -cp {classes} Broadcast"), "broadcast");
}

/// Each run has the next seed, until one fails.
#[needs(python3, ptrace)]
#[test]
fn a_test_may_be_run_several_times() {
    let test = |bug: &str, count: &str| {
        let words =
            ["maelstrom", "test", "-w", "echo", "--time-limit", "2", "--node-count", "1", "--test-count", count];
        let program = ["--bin", "python3", "--", "tests/maelstrom/workloads.py", "echo", bug];
        golden(&master_in(repository_view()).args(words).args(program).output().expect("the master"))
    };
    let right = test("", "2");
    assert!(right.starts_with("exit code: 0\nstdout:\nseed 1\necho: valid\n"), "{right}");
    assert_eq!(right.matches("echo: valid").count(), 2, "{right}");
    assert!(right.contains("script:\n\nseed 2\n"), "{right}");
    let wrong = test("trims", "2");
    assert!(wrong.contains("echo: not valid") && !wrong.contains("seed 2"), "{wrong}");
}

/// The options choose nodes by their names, a model, and which messages of nodes are logged.
#[needs(python3)]
#[test]
#[ignore = "slow"]
fn options_of_maelstrom_choose_nodes_models_and_what_is_logged() {
    let test = |options: &[&str]| {
        let words = ["maelstrom", "test", "--time-limit", "1", "--bin", "python3"];
        let program = ["--", "tests/maelstrom/workloads.py", "echo"];
        let master = master_in(repository_view()).args(words).args(options).args(program).output();
        golden(&master.expect("the master"))
    };
    let logged = test(&["-w", "echo", "--nodes", "n0,n1", "--log-net-send", "--log-net-recv"]);
    let (printed, log) = logged.split_once("\nstderr:\n").expect("both streams");
    assert!(printed.starts_with("exit code: 0\n") && printed.contains("\nnodes 2\n"), "{printed}");
    let of = |verb: &str, kind: &str| log.lines().filter(|line| line.contains(verb) && line.contains(kind)).count();
    let requests = of(" send ", r#""type":"echo"}"#);
    assert!(requests > 0, "{log}");
    let others = [of(" recv ", r#""type":"echo"}"#), of(" send ", "echo_ok"), of(" recv ", "echo_ok")];
    assert_eq!((log.trim().lines().count(), others), (4 * requests, [requests; 3]), "{log}");
    assert!(!test(&["-w", "echo", "--log-net-send"]).contains(" recv "));
    let refused = test(&["-w", "echo", "--nodes", "a,b"]);
    assert!(refused.starts_with("exit code: 2\n") && refused.contains("use --node-count 2"), "{refused}");
    for (options, nodes) in [(["--nodes", "n1,n2,n3"].as_slice(), "n1..n3"), (&["-n", "n4", "--node", "n5"], "n4..n5")]
    {
        let output = test(&[&["-w", "echo"], options].concat());
        assert!(output.starts_with("exit code: 0\n") && output.contains(&format!("\nnodes {nodes}\n")), "{output}");
    }
    let between = ["-w", "txn-rw-register", "--consistency-models", "consistent-view", "--latency", "5"];
    let output = test(&[&between[..], &["--latency-dist", "uniform"]].concat());
    assert!(output.contains(" model=consistent-view\n") && output.contains("jitter 5ms order any\n"), "{output}");
    let models = ["-w", "txn-rw-register", "--consistency-models", "serializable,read-committed", "--nodes", "n0"];
    assert!(test(&models).contains(" model=serializable\n"));
    let numbers = ["-w", "echo", "--rate", "1e1", "--nemesis-interval", ".5", "--availability", "0.9999"];
    let output = test(&numbers);
    assert!(output.contains(" rate=10 ") && output.contains("require availability >= 1\n"), "{output}");
}
