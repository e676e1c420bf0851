//! Tests checks of user programs that must not pass without evidence, each beside a case that has to pass.

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::golden;
use crate::support::compiler::compiled_from;
use crate::support::project::Project;

/// In the C locale, each process of coreutils saves about 70 syscalls.
const IDLE: &str = "run \"sleep 1000\" network=ip env=LC_ALL=C\ncluster servers=1\n";
/// Each line that is typed at these servers is a shell command, in which `$1` is the server's number.
const SHELLS: &str = "run \"sh shell.sh {id}\" network=ip console=terminal env=LC_ALL=C\ncluster servers=2\n";
const BANNER: &str = r#"printf 'Assertion output will be sent to: "%s"\n\n' "$ANTITHESIS_SDK_LOCAL_OUTPUT""#;

fn shell_project() -> Project {
    let project = Project::new();
    project.write("shell.sh", "while printf '> '; read -r line; do eval \"$line\"; done\n");
    project
}

#[track_caller]
fn check(project: &Project, options: &[&str], script: &str, code: i32) -> String {
    let output = golden(&project.run(options, script));
    assert!(output.starts_with(&format!("exit code: {code}\n")), "expected {code} for\n{script}\n{output:.3000}");
    output
}

/// Runs every `step`-th end of a script after `start`, and checks its exit code.
#[track_caller]
fn check_ends(project: &Project, start: &str, step: usize, rows: &[(&str, i32)]) {
    for (end, code) in sample(step, rows) {
        check(project, &[], &format!("{start}{end}\n"), *code);
    }
}

/// Checks that a script passes with a warning, which `--deny-warnings` turns into a failure.
#[track_caller]
fn check_warning(script: &str) {
    for (options, code) in sample(2, [(&[][..], 0), (&["--deny-warnings"], 1)]) {
        let output = check(&shell_project(), options, script, code);
        assert!(output.contains("warning: "), "{script}\n{output}");
    }
}

/// Checks every `step`-th case of a server that copies the file `line` to the file of assertions, and then sleeps.
fn check_buffered_writer(project: &Project, command: &str, step: usize) {
    let cases = [("", "false", "crash s1", 1), ("", "true", "crash s1", 0), ("console=terminal", "false", "", 1)];
    for (option, condition, end, code) in sample(step, cases) {
        project.write("line", assertion(condition));
        let script = format!("run \"{command}\" network=ip {option}\ncluster servers=1\nwait 2s\n{end}\n");
        let output = check(project, &[], &script, code);
        assert_eq!(output.contains("NaN"), code == 1, "{output}");
    }
}

fn assertion(condition: &str) -> String {
    let fields = r#""message":"m\"NaN","assert_type":"always","must_hit":true,"hit":true"#;
    format!("{{\"antithesis_assert\":{{{fields},\"condition\":{condition}}}}}\n")
}

#[needs(ptrace)]
#[test]
fn an_assertion_is_true_as_in_python_or_else_undecided() {
    let deep = format!("false,\"details\":{}{}", "[".repeat(200), "]".repeat(200));
    let odd = r#"false,"details":{"a":NaN,"b":[-Infinity,inf,1e999],"c":"\udc80"}"#;
    let conditions: [(&[&str], _); 3] = [
        (&["1", "\"s1\"", "[0]", "NaN"], 0),
        (&[odd, &deep, "null", "0", "-0.0", "\"\"", "[]", "{}"], 1),
        (&["\"false\"", "False"], 5),
    ];
    let project = shell_project();
    let copy = format!("{IDLE}exec s1 \"sh -c 'cat line > $ANTITHESIS_SDK_LOCAL_OUTPUT'\"\n");
    for end in sample(2, ["", "kill s1\nrestart s1\n"]) {
        let script = format!("{copy}{end}");
        for (conditions, code) in conditions {
            for condition in sample(8, conditions) {
                project.write("line", assertion(condition));
                check(&project, &[], &script, code);
            }
        }
        project.write("line", &assertion("true")[..30]);
        check(&project, &[], &script, 5);
    }
    project.write("line", "");
    assert!(check(&project, &[], &format!("{copy}kill s1\nrestart s1\n"), 0).contains("wrote nothing"));
}

#[needs(ptrace, cc)]
#[test]
fn stdio_flushes_each_assertion() {
    let project = shell_project();
    let source = r#"#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
int main(void) {
    char line[999];
    fputs(fgets(line, sizeof line, fopen("line", "r")), fopen(getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), "w"));
    pause();
}"#;
    project.install("p", &compiled_from("cc p.c", &[("p.c", source)]));
    check_buffered_writer(&project, "./p", 2);
}

#[needs(ptrace, perl)]
#[test]
fn a_runtime_that_calls_isatty_flushes_each_assertion() {
    let project = shell_project();
    project.write("p.pl", "open I, 'line'; open O, '>>', $ENV{ANTITHESIS_SDK_LOCAL_OUTPUT}; print O <I>; sleep 99");
    check_buffered_writer(&project, "perl p.pl", 3);
}

#[needs(namespaces, tun)]
#[test]
fn assertions_in_real_time_cause_a_warning() {
    let project = shell_project();
    project.write("p.sh", ": $ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 99");
    let output = check(&project, &["--time", "wall"], "run \"sh p.sh\" network=ip\ncluster servers=1\n", 0);
    assert!(output.contains("were not checked"), "{output}");
}

#[needs(sed, ptrace)]
#[test]
fn the_banner_of_the_sdk_is_no_response() {
    let project = shell_project();
    project.write("b.sh", format!("test $ANTITHESIS_OUTPUT_DIR && {BANNER}; exec \"$@\""));
    let reply = r#"s/"src"/"to"/; s/"dest"/"src"/; s/"to"/"dest"/; s/msg_id/in_reply_to/; s/"type":"[a-z]*/&_ok/"#;
    project.write("echo.sed", format!("{reply}; s/lockstep/ignored/"));
    let echo = "sh b.sh sed -uf echo.sed";
    let workload = "cluster servers=1\nworkload echo time=300ms\n";
    check(&project, &[], &format!("run \"{echo}\"\n{workload}"), 0);
    check(&project, &[], &format!("run \"sleep 1000\" network=ip adapter=\"{echo}\"\n{workload}"), 0);
    let commands = r#"read="sh b.sh cat {data}/{key}" write="sh -c 'echo {value} > {data}/{key}'""#;
    check(
        &project,
        &[],
        &format!("run \"sleep 1000\" network=ip {commands}\n{}", workload.replace("echo", "durable")),
        0,
    );
    check_ends(
        &project,
        IDLE,
        2,
        &[("expect exec s1 \"sh b.sh echo a\" == a", 0), ("expect not exec s1 \"sh b.sh echo a\" == a", 1)],
    );
    check_ends(
        &project,
        SHELLS,
        2,
        &[("s1: sh b.sh echo a\nexpect output s1 == a", 0), ("all: sh b.sh true\nexpect outputs equal", 5)],
    );
}

#[needs(ptrace)]
#[test]
fn a_snapshot_needs_state_or_output() {
    let project = shell_project();
    check_ends(
        &project,
        IDLE,
        3,
        &[("snapshot a", 2), ("snapshot a parts=output", 5), ("kill s1\nsnapshot a parts=output", 5)],
    );
    check_ends(
        &project,
        SHELLS,
        3,
        &[("all: sleep 1; echo a\nsnapshot a", 5), ("all: true\nsnapshot a", 0), ("s1: echo a\nsnapshot a", 0)],
    );
    check_ends(
        &project,
        "cluster servers=1 protocol=raft\n",
        2,
        &[
            ("snapshot a", 0),
            ("kill s1\nsnapshot a", 0),
            ("kill s1\nsnapshot a of=leader", 5),
            ("snapshot a parts=output", 5),
        ],
    );
}

#[needs(ptrace)]
#[test]
fn equal_outputs_are_whole_responses() {
    check_ends(
        &shell_project(),
        SHELLS,
        5,
        &[
            ("all: true\nexpect outputs equal", 5),
            ("all: echo Unknown command; echo Type help\nexpect outputs equal", 5),
            ("all: sleep 0.1; echo $1\nexpect outputs equal", 5),
            ("all: sleep 0.1; echo $1\nexpect outputs equal within 1s", 1),
            ("all: sleep 0.$1; echo a\nexpect outputs equal within 1s", 0),
            ("all: echo a; sleep $1; echo b\nexpect outputs equal", 0),
            ("all: echo a\nexpect outputs equal\nall: echo $1", 0),
            ("all: echo a; (sleep 0.5; echo $1) &\nexpect outputs equal\nwait 5s", 5),
            ("all: echo a; (sleep 3; echo $1) &\nexpect outputs equal\nwait 5s", 0),
            ("all: echo a\nexpect outputs equal s1", 1),
            ("all: echo a; sleep 2; echo $1\nexpect outputs equal", 5),
        ],
    );
}

#[needs(ptrace)]
#[test]
fn equal_banners_are_no_evidence() {
    let project = shell_project();
    project.write("server.sh", "echo started; while read -r line; do echo \"$line\"; done");
    let start = "run \"sh server.sh\" network=localhost\ncluster servers=2\n";
    for (lines, code) in sample(2, [("", 5), ("exec s1 \"true\"\nwait 1s\n", 5), ("all: state\n", 0)]) {
        check(&project, &["--deny-warnings"], &format!("{start}{lines}expect outputs equal\n"), code);
    }
}

/// Prints a banner after a second. It also prints each line that it is sent, and passes that on from s1 to s2.
const LATE_BANNER: &str = r#"
import socket, sys, threading
threading.Timer(1, print, ["started"], {"flush": True}).start()
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 7000))
while line := udp.recv(99):
    print(line.decode(), flush=True)
    if line == b"shared" and sys.argv[1] == "s1":
        udp.sendto(line, ("s2", 7000))
"#;

#[needs(bash, python3, ptrace)]
#[test]
#[ignore = "slow"]
fn only_output_that_an_action_has_caused_is_evidence() {
    let project = shell_project();
    project.write("server.py", LATE_BANNER);
    let start = "run \"python3 server.py {name}\" network=ip\ncluster servers=2 clients=1\nwait 500ms\n";
    let send = |node, line, host| format!("exec {node} \"bash -c 'printf {line} > /dev/udp/{host}/7000'\"");
    for (action, code) in [
        ("exec c1 \"true\"".to_owned(), 5),
        ("exec s1 \"sleep 1\"".to_owned(), 5),
        (send("c1", "shared", "s1"), 0),
        (send("s1", "shared", "127.0.0.1"), 0),
        (send("all", "own", "127.0.0.1"), 0),
    ] {
        check(&project, &["--deny-warnings"], &format!("{start}{action}\nwait 2s\nexpect outputs equal\n"), code);
    }
}

#[needs(ptrace)]
#[test]
fn a_late_banner_is_no_evidence() {
    let project = shell_project();
    project.write("server.sh", "sleep 1; echo started; exec sleep 99");
    let start = "run \"sh server.sh\" network=ip\ncluster servers=2\n";
    for action in sample(3, ["exec s1 \"true\"", "exec all \"true\"", "pause s1\nwait 1ms\nresume s1"]) {
        let output = check(&project, &[], &format!("{start}{action}\nwait 2s\nexpect outputs equal\n"), 5);
        assert!(output.contains("only what the servers printed when they started"), "{action}: {output}");
    }
}

#[needs(ptrace)]
#[test]
fn a_command_that_never_ran_is_no_expected_failure() {
    let project = shell_project();
    project.write("fails.sh", "cat no-such-data");
    project.write("broken.sh", "if true; then");
    check_ends(
        &project,
        IDLE,
        2,
        &[("! exec s1 \"sh fails.sh\"", 0), ("! exec s1 \"sh missing.sh\"", 5), ("! exec s1 \"sh broken.sh\"", 5)],
    );
    check(&project, &[], &format!("{IDLE}kill s1\n! exec s1 \"true\"\n"), 5);
}

#[needs(ptrace)]
#[test]
fn agreement_is_not_ignored_silently() {
    check_warning("run \"sleep 1000\" agreement consensus network=ip\ncluster servers=1\nexpect alive s1\n");
}

#[needs(ptrace)]
#[test]
fn doubtful_checks_of_consoles_are_undecided() {
    let late_output = format!("{SHELLS}all: echo a; (sleep 0.5; echo $1) &\nexpect outputs equal\nwait 5s\n");
    let silent = "run \"sleep 9\" network=ip\ncluster servers=1\nexpect not output s1 contains PANIC\n";
    for script in [&late_output, silent] {
        check(&shell_project(), &[], script, 5);
    }
}

#[test]
fn a_get_does_not_pass_because_of_quotes() {
    let project = shell_project();
    check_ends(
        &project,
        "cluster servers=1 clients=1\nput c1 k red\n",
        3,
        &[
            ("expect not get c1 k == 'red' within 1s", 5),
            ("expect not get c1 k == \u{201c}red\u{201d}", 5),
            ("expect not get c1 k == red;", 5),
            ("expect not get c1 'k' == red", 5),
            ("expect get c1 'k' == ERR_KEY", 5),
            ("! get c1 'k'", 5),
            ("expect not get c1 k == \"red\"", 1),
            ("expect not get c1 k == \"blue\"", 0),
            ("put c1 'k' \"red\"\nexpect get c1 'k' == \"red\"", 0),
        ],
    );
    for (step, code) in [("not get c1 k == \"red\"", 1), ("[not, get, c1, k, ==, \"red\"]", 1)] {
        let script = format!("cluster: {{servers: 1, clients: 1}}\nsteps:\n- put: c1 k red\n- expect: {step}\n");
        check(&project, &["--format", "yaml"], &script, code);
    }
}

#[needs(ptrace)]
#[test]
fn a_negation_does_not_pass_because_of_quotes_or_a_missing_program() {
    check_ends(
        &shell_project(),
        &SHELLS.replace("servers=2", "servers=1"),
        3,
        &[
            ("expect not exec s1 \"echo red\" == 'red'", 5),
            ("expect not exec s1 \"echo red\" matches 'r.d'", 5),
            ("expect not exec s1 \"echo red\" contains 'blue'", 0),
            ("expect not exec s1 \"echo red\" contains \"'red'\"", 0),
            ("s1: echo red\nexpect not output s1 contains 'red'", 5),
            ("s1: echo \"'red'\"\nexpect not output s1 contains 'red'", 1),
            ("expect not exec s1 \"./missing\" contains red", 1),
            ("! exec s1 \"sh -c 'command -v missing'\"", 0),
            ("! exec s1 \"sh -c ./missing\"", 5),
            ("! exec s1 \"./missing\"", 5),
            ("role \"./missing\"\nexpect leader count == 0", 5),
        ],
    );
}

#[needs(ptrace)]
#[test]
fn long_output_is_undecided_only_if_the_rest_matters() {
    let project = shell_project();
    project.write("long", format!("first\n{}last\n", "x".repeat(1 << 20)));
    check_ends(
        &project,
        IDLE,
        3,
        &[
            ("expect not exec s1 \"cat long\" contains last", 5),
            ("expect exec s1 \"cat long\" contains last", 5),
            ("expect exec s1 \"cat long\" matches x$", 5),
            ("expect exec s1 \"cat long\" matches ^first$", 0),
            ("expect not exec s1 \"cat long\" contains first", 1),
            ("expect not exec s1 \"cat long\" == first", 0),
        ],
    );
    check_ends(
        &project,
        &format!("{}all: cat long\n", SHELLS.replace("terminal", "log")),
        3,
        &[("expect output s1 contains first", 5), ("expect output s1 contains last", 0), ("expect outputs equal", 5)],
    );
}

#[needs(ptrace)]
#[test]
fn writes_alone_prove_no_consistency() {
    let project = shell_project();
    let start = "run \"sleep 1000\" network=ip read=\"false {key}\" write=\"true {key} {value}\"\ncluster servers=1\n";
    // The pending fault excuses that the last requests fail.
    check_ends(&project, start, 1, &[("workload lin-kv time=1s\nwait 1s\npause s1", 5)]);
    check_ends(
        &project,
        "cluster servers=1 clients=1\nput c1 k 1\n",
        1,
        &[("cut c1 s1\nget c1 k\nverify linearizable", 5), ("get c1 k\nverify linearizable", 0)],
    );
}

/// Checks servers that raise a signal some time after SIGTERM.
fn check_shutdowns(time: &str) {
    let project = shell_project();
    project.write("p.sh", "ulimit -c 0; trap 'sleep 0.05; kill -$1 $$; exit 3' TERM; echo $$ > \"$2\"/pid; echo up; while :; do sleep 0.05; done");
    project.write("wrap.sh", "sh p.sh \"$@\"; true");
    let cases = [
        ("p.sh 0", "stop s1", 0),
        ("p.sh SEGV", "stop s1", 1),
        ("p.sh BUS", "! stop s1", 1),
        ("p.sh SEGV", "stop s1 signal=KILL", 0),
        ("wrap.sh 0", "stop s1", 0),
        ("wrap.sh ABRT", "stop s1", 1),
        ("p.sh FPE", "exec s1 \"sh -c 'kill $(cat \\\"{data}\\\"/pid)'\"\nexpect exit s1 within 60s", 1),
        ("p.sh 0", "stop s1 signal=SEGV", 0),
        ("p.sh 0", "exec s1 \"sh -c 'kill -SEGV $(cat \\\"{data}\\\"/pid)'\"\nexpect exit s1 within 60s", 0),
    ];
    for (server, end, code) in sample(5, cases) {
        let script = format!("run \"sh {server} {{data}}\" network=ip ready=\"up\"\ncluster servers=1\n{end}\n");
        check(&project, &["--time", time], &script, code);
    }
}

#[needs(ptrace)]
#[test]
fn a_crash_during_a_shutdown_fails_the_run() {
    check_shutdowns("auto");
}

#[needs(namespaces, tun)]
#[test]
fn a_crash_during_a_shutdown_fails_a_run_in_real_time() {
    check_shutdowns("wall");
}

#[needs(ptrace)]
#[test]
fn random_stalls_do_not_vouch_for_processes_that_they_cannot_hold() {
    check_ends(
        &shell_project(),
        &IDLE.replace("=ip", "=ip threads=random"),
        1,
        &[
            ("exec s1 \"sh -c 'echo > {data}/a & echo > {data}/a & wait'\"", 5),
            ("exec s1 \"sh -c '(echo > {data}/a); (echo > {data}/a); echo & echo & wait'\"", 0),
        ],
    );
}
