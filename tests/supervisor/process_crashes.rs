//! Tests that a process of a server that dies of its own crash signal fails the run, once, and which crashes do not.

use test_needs::needs;

use crate::support::binary::golden;
use crate::support::project::Project;

/// `crash SIGNAL` kills the shell that calls it, and `worker SIGNAL` a child.
const FUNCTIONS: &str = r#"ulimit -c 0
crash() { kill -$1 $$; }
worker() { sh -c "kill -$1 \$\$"; }
init() { read line; echo '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'; }
"#;
const CONSOLE: &str = "while printf '> '; read -r line; do eval \"$line\"; done";
const WRITE_UNTIL_FULL: &str = "while printf %4096s >> $SPLITBRAIN_DATA/rows; do sleep 1; done";

/// Runs `script` with a server that executes shell commands. Checks the exit code, and that a failure comes only once.
#[track_caller]
fn check(server: &str, options: &str, script: &str, code: i32) -> String {
    let project = Project::with_files(&[("server.sh", &format!("{FUNCTIONS}{server}\n"))]);
    let script = format!("run \"sh server.sh {{data}}\" {options}\n{script}\n");
    let output = golden(&project.run(&["--time", "virtual"], script.as_str()));
    assert!(output.starts_with(&format!("exit code: {code}\n")), "{server}\n{script}\n{output}");
    assert_eq!(output.matches("failed: ").count(), usize::from(code == 1), "{server}\n{script}\n{output}");
    assert!(code != 1 || output.contains("crashed with SIG"), "{server}\n{script}\n{output}");
    output
}

#[track_caller]
fn check_with_sockets(server: &str, options: &str, lines: &str, code: i32) -> String {
    check(server, &format!("network=ip {options}"), &format!("cluster servers=1\n{lines}"), code)
}

#[needs(ptrace)]
#[test]
fn a_worker_that_keeps_crashing_fails_the_run_once() {
    for signal in ["SEGV", "BUS", "ILL", "FPE", "ABRT"] {
        let output = check_with_sockets(&format!("while sleep 1; do worker {signal}; done"), "", "wait 5s", 1);
        assert!(output.contains(&format!("a process of s1 crashed with SIG{signal}")), "{output}");
    }
    check("init; sleep 1; worker SEGV; cat > /dev/null", "", "nodes 1\nwait 5s", 1);
}

#[needs(ptrace)]
#[test]
fn a_crash_and_the_exit_that_follows_are_one_failure() {
    for server in ["sleep 1; crash SEGV", "sleep 1; worker SEGV", "sleep 1; worker SEGV; sleep 1; exit 1"] {
        check_with_sockets(server, "", "wait 5s", 1);
    }
}

#[needs(ptrace)]
#[test]
fn nothing_that_allows_an_exit_allows_a_crash() {
    let cases = [
        ("", "expect exit s1 within 5s"),
        ("", "when s1 dies: kill s1\nwait 5s"),
        ("", "! exec s1 \"sh -c 'sleep 2; false'\""),
        ("restart=always", "wait 5s"),
    ];
    for (options, lines) in cases {
        check_with_sockets("sleep 1; crash ABRT", options, lines, 1);
    }
    for lines in ["s1: crash SEGV", "s1: crash SEGV\nexpect exit s1", "! s1: crash SEGV"] {
        check_with_sockets(CONSOLE, "console=terminal", lines, 1);
    }
    for line in ["stop s1", "! stop s1"] {
        check_with_sockets("trap 'crash SEGV' TERM; while :; do sleep 1; done", "", line, 1);
    }
}

#[needs(ptrace)]
#[test]
fn a_signal_that_is_sent_or_handled_is_no_crash() {
    let sends = |signal| format!("exec s1 \"sh -c 'kill -{signal} $(cat \\\"{{data}}\\\"/pid)'\"\nwait 2s");
    let child = "sh -c 'echo $$ > \"$0\"/pid; exec sleep 100' $1";
    check_with_sockets(&format!("{child}; sleep 100"), "", &sends("SEGV"), 0);
    check_with_sockets(&format!("exec timeout 100 {child}"), "", &sends("BUS"), 0);
    let reraises = "trap 'crash ABRT' SEGV; echo $$ > $1/pid; while :; do sleep 1; done";
    check_with_sockets(reraises, "", &sends("SEGV"), 0);
    check_with_sockets("sleep 100", "", "stop s1 signal=ABRT", 0);
    check_with_sockets("sleep 100 & sleep 1; kill -ABRT $!; sleep 100", "", "wait 2s", 0);
    check_with_sockets("trap : SEGV; crash SEGV; sleep 100", "", "wait 1s", 0);
    // A signal to one process does not excuse another.
    check_with_sockets(&format!("{child}; sleep 1; worker SEGV; sleep 100"), "", &sends("SEGV"), 1);
}

#[needs(ptrace)]
#[test]
fn commands_clients_and_dependencies_may_crash() {
    check_with_sockets("sleep 100", "", "! exec s1 \"sh -c 'ulimit -c 0; kill -SEGV $$'\"", 0);
    let output = check_with_sockets("worker SEGV; sleep 100", "dependency=yes", "wait 1s", 0);
    assert!(output.contains("note: ") && output.contains("is not under test"), "{output}");
    let once = "test -e $1/ran && exec sleep 1000; touch $1/ran; sleep 1; crash SEGV";
    check_with_sockets(once, "dependency=yes restart=always", "wait 5s\nexpect alive s1", 0);
    let script = "cluster servers=1 clients=1\nc1: worker SEGV\nc1: crash SEGV\nexpect exit c1";
    check(CONSOLE, "network=ip client=\"sh server.sh\"", script, 0);
}

#[needs(ptrace)]
#[test]
fn a_disk_fault_excuses_only_an_exit_an_abort_and_a_bus_error() {
    for (end, is_excused) in [("exit 1", true), ("crash ABRT", true), ("worker BUS", true), ("crash SEGV", false)] {
        let server = format!("{WRITE_UNTIL_FULL}; {end}");
        check_with_sockets(&server, "", "disk s1 full\nwait 3s", if is_excused { 0 } else { 1 });
        // The death of a node without a network stops the run.
        check(&format!("init; {server}"), "", "nodes 1\ndisk n0 full\nwait 3s", if is_excused { 0 } else { 3 });
    }
    for (signal, code) in [("ABRT", 0), ("SEGV", 1)] {
        let server = format!("{WRITE_UNTIL_FULL}; worker {signal}; sleep 100");
        check_with_sockets(&server, "", "disk s1 full\nwait 3s", code);
    }
}

#[needs(ptrace)]
#[test]
fn a_disk_fault_excuses_no_segmentation_fault_under_the_node_protocol() {
    // The built-in server exits when its disk is full.
    let server = concat!("'", env!("CARGO_BIN_EXE_server"), "'");
    let script = "cluster servers=1 clients=1\ndisk s1 full\n! put c1 k 1";
    check(&format!("{server} || crash ABRT"), "", script, 0);
    check(&format!("{server} || crash SEGV"), "", script, 3);
}
