//! Tests unmodified programs in virtual time, in languages that are compiled.

use std::fs;
use std::process::Command;

use test_needs::needs;
use test_series::{one_of, runs_all_cases};

use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::compiler::compiled;
use crate::support::messages::{assert_output, message};
use crate::support::project::{Project, quoted};
use crate::support::waiting::{TIMEOUT, holds_within};

fn run(program: &str, rest: &str) -> String {
    let script = format!("run \"{program}\"\n{rest}");
    golden(&Run::start(&["--time", "virtual", "--trace-hash"], script).end()).replace(program, "PROGRAM")
}

/// Checks in CI that a second run has the same output. In `cargo test`, the tests of determinism show that.
#[track_caller]
fn assert_repeats_in_ci(output: &str, run: impl Fn() -> String) {
    if runs_all_cases() {
        assert_eq!(run(), output);
    }
}

/// Each wait is one of 250 ms, but `alarm`, which counts seconds: for a time, a thread, a file, a signal or a process.
#[needs(cc, ptrace)]
#[test]
fn every_way_to_wait_takes_virtual_time() {
    let folder = Project::new();
    let program = quoted(compiled("cc -pthread tests/maelstrom/waits.c"));
    let lock = folder.join("lock");
    fs::write(&lock, "").unwrap();
    let source = fs::read_to_string("tests/maelstrom/waits.c").unwrap();
    let ways = source.lines().filter_map(|line| line.trim().strip_prefix("WAY(\"")?.split('"').next());
    let calls: String = ways.map(|way| format!("call n0 {{\"type\":\"wait\",\"how\":\"{way}\"}}\n")).collect();
    let run = || run(&format!("{program} {}", quoted(&lock)), &format!("nodes 1\n{calls}"));
    let output = run();
    let (answers, _) = output.split_once("trace hash").expect("it ends with that");
    assert_output!(answers);
    assert_repeats_in_ci(&output, run);
}

/// Signals, processes and files, each compared with what the same program finds when nobody supervises it.
#[needs(cc, ptrace)]
#[test]
fn a_program_finds_what_it_finds_on_linux() {
    let source = fs::read_to_string("tests/maelstrom/linux.c").unwrap();
    let cases = source.lines().filter_map(|line| line.trim().strip_prefix("CASE(\"")?.split('"').next());
    assert_cases_match_linux(&cases.filter(|case| *case != SWITCH_OF_USER).collect::<Vec<_>>());
}

const SWITCH_OF_USER: &str = "seteuid in all threads";

/// In a default container, the supervisor refuses this for root, who lacks `CAP_SYS_PTRACE` there.
#[needs(cc, ptrace, no_seccomp)]
#[test]
fn a_program_finds_its_new_user_in_all_threads() {
    assert_cases_match_linux(&[SWITCH_OF_USER]);
}

fn assert_cases_match_linux(cases: &[&str]) {
    let path = compiled("cc -pthread tests/maelstrom/linux.c");
    let program = quoted(&path);
    let line =
        |case| format!("{{\"src\":\"c1\",\"dest\":\"n0\",\"body\":{{\"type\":\"look\",\"what\":\"{case}\"}}}}\n");
    let lines: String = cases.iter().map(line).collect();

    let calls: String =
        cases.iter().map(|case| format!("call n0 {{\"type\":\"look\",\"what\":\"{case}\"}}\n")).collect();
    let output = run(&program, &format!("nodes 1\n{calls}"));
    let found = |text: &str| -> Vec<String> {
        let found =
            text.lines().filter_map(|line| line.split_once("\"found\":\"")?.1.split('"').next().map(str::to_owned));
        cases.iter().map(ToString::to_string).zip(found).map(|(case, found)| format!("{case}: {found}")).collect()
    };
    let supervised = found(&output);
    let mut plain = Vec::new();
    // The program orders its threads by short sleeps, which a busy machine may upset in a native run.
    holds_within(TIMEOUT, || {
        let native = assert_cmd::Command::new(&path).write_stdin(lines.as_str()).timeout(TIMEOUT / 2).output().unwrap();
        plain = found(&String::from_utf8_lossy(&native.stdout));
        plain == supervised
    });
    assert_eq!(plain.len(), cases.len());
    assert_eq!(supervised, plain, "{output}");
    assert_repeats_in_ci(&output, || run(&program, &format!("nodes 1\n{calls}")));
}

/// The errno of each emulated syscall with each kind of bad pointer, compared with a native run. A container's filter
/// may deny `process_vm_readv`, without which the supervisor ignores page protections.
#[needs(cc, ptrace, no_seccomp)]
#[test]
fn a_bad_pointer_fails_as_on_linux() {
    let path = compiled("cc -pthread tests/supervisor/bad_pointers.c");
    let program = quoted(&path);
    let native = Command::new(&path).output().unwrap();
    assert!(native.status.success(), "{}", golden(&native));
    let native = String::from_utf8(native.stdout).unwrap();
    assert!(native.contains("nanosleep req: EFAULT EFAULT EFAULT EFAULT EFAULT\n"), "{native}");
    let script = format!("run \"sleep 600\" network=ip\ncluster servers=1\nexec s1 \"{program}\" within 60s\n");
    let supervised = Run::start(&["--time", "virtual"], script).end();
    assert_eq!(String::from_utf8_lossy(&supervised.stdout), native, "{}", golden(&supervised));
}

/// After `pthread_exit` in `main`, the other threads go on, and can join the main thread.
#[needs(cc, ptrace)]
#[test]
fn threads_outlive_the_main_thread() {
    let program = quoted(compiled("cc -pthread tests/supervisor/main_thread_exits.c"));
    let commands = format!("exec s1 \"{program}\"\nexec s1 \"{program} raw\"\n");
    let script = format!("run \"sleep 600\" network=ip\ncluster servers=1\n{commands}");
    let supervised = Run::start(&["--time", "virtual"], script).end();
    assert!(supervised.status.success(), "{}", golden(&supervised));
    assert_eq!(String::from_utf8_lossy(&supervised.stdout), "joined\nread x\n".repeat(2), "{}", golden(&supervised));
}

/// Such a timer expired each millisecond until the run ended, and each time the node took a step.
#[needs(cc, ptrace)]
#[test]
fn a_timer_ends_when_its_file_is_closed() {
    let folder = Project::new();
    let program = quoted(compiled("cc -pthread tests/maelstrom/waits.c"));
    let record = folder.join("record");
    let script = format!("run \"{program}\"\nnodes 1\ncall n0 {{\"type\":\"wait\",\"how\":\"closed timerfd\"}}\n");
    let output = golden(&Run::start(&["--time", "virtual", "--out", record.to_str().expect("UTF-8")], script).end());
    assert!(output.contains("\"closed timerfd\":250"), "{output}");
    let steps = fs::read_to_string(record.join("trace.jsonl")).unwrap().matches("\"kind\":\"step\"").count();
    assert!(steps < 10, "{steps}");
}

/// No syscall stops such a thread, but the one that changes the variable gets its turn.
#[needs(cc, ptrace)]
#[test]
fn a_loop_that_waits_for_a_variable_ends() {
    let program = quoted(compiled("cc -pthread tests/maelstrom/waits.c"));
    let output = run(&program, "nodes 1\ncall n0 {\"type\":\"wait\",\"how\":\"variable\"}\n");
    assert!(
        output.starts_with("exit code: 0\n") && output.contains("\"variable\":0}\nstderr:\ntrace hash"),
        "{output}"
    );
}

/// The ids and the order of the answers depend on chance and on threads. Both are equal in each run with a seed, and
/// differ between servers and between seeds.
#[track_caller]
fn gives_unique_ids_that_repeat(program: &str) {
    let workload = format!("workload unique-ids rate=50 time={}ms", 300 / one_of(2));
    let script = &format!("nodes 2\n{workload}\nkill n1\nrestart n1\n{workload}\n");
    let first = run(program, script);
    assert!(first.starts_with("exit code: 0\n"), "{first}");
    assert_eq!(run(program, script), first);
    assert_ne!(run(program, &format!("seed 2\n{script}")), first);
}

#[needs(rustc, ptrace)]
#[test]
fn rust_program_is_deterministic() {
    gives_unique_ids_that_repeat(&quoted(compiled("rustc tests/maelstrom/ids.rs")));
}

#[needs("g++", ptrace)]
#[test]
fn cpp_program_is_deterministic() {
    gives_unique_ids_that_repeat(&quoted(compiled("g++ tests/maelstrom/ids.cpp")));
}

#[needs(go, ptrace)]
#[test]
fn go_program_is_deterministic() {
    gives_unique_ids_that_repeat(&quoted(compiled("go tests/maelstrom/ids.go")));
}

#[needs(java, javac, ptrace)]
#[test]
#[ignore = "slow"]
fn java_program_is_deterministic() {
    let classes = quoted(compiled("javac tests/maelstrom/Ids.java"));
    gives_unique_ids_that_repeat(&format!("java -cp {classes} Ids"));
}

#[needs(go)]
#[test]
#[ignore = "slow"]
fn a_bug_in_go_is_found_by_exploring_and_shows_in_every_run() {
    let folder = Project::new();
    let program = quoted(compiled("go tests/maelstrom/forgetful.go"));
    let out = folder.join("found");
    let search = ["explore", "--run", &program, "--workload", "broadcast", "--seeds", "1..20", "--out"];
    let found = Run::start(&[&search[..], &[out.to_str().expect("UTF-8")]].concat(), "").end();
    assert_eq!(found.status.code(), Some(1), "{}", golden(&found));
    let script = fs::read_dir(&out).unwrap().next().expect("a script was saved").unwrap().path();
    let script = fs::read_to_string(script).unwrap();
    let run = || golden(&Run::start(&["--trace-hash"], script.as_str()).end());
    let output = run();
    assert!(output.starts_with("exit code: 1\n") && output.contains("broadcast is not valid"), "{output}");
    assert_eq!(run(), output);
}

/// Signals, child processes, the order of sets, dates and databases.
#[needs(python3, ptrace, fixed_addresses)]
#[test]
fn python_program_sees_a_normal_environment() {
    let look = || run("python3 tests/maelstrom/interpreter.py", "nodes 1\ncall n0 {\"type\":\"look\"}\n");
    let output = look();
    assert!(output.starts_with("exit code: 0\n"), "{output}");
    for found in [
        r#""signals":["alarm"]"#,
        r#""date":"2000-01-01 00:00:00""#,
        r#""is_parent":true"#,
        r#""owns_its_file":true"#,
        r#""shell":"946684801""#,
        r#""sqlite":"2000-01-01 00:00:01""#,
    ] {
        assert!(output.contains(found), "{found}: {output}");
    }
    assert_eq!(look(), output);
}

#[needs(python3)]
#[test]
fn a_record_of_a_program_with_a_shim_is_replayed() {
    let folder = Project::new();
    for time in sample(2, ["shims", "auto"]) {
        let record = folder.join(time).display().to_string();
        let script = "run \"python3 tests/maelstrom/chance.py\"\nnodes 1\ncall n0 {\"type\":\"draw\"}\n";
        let ran = Run::start(&["--time", time, "--out", &record], script).end();
        assert!(ran.status.success(), "{}", golden(&ran));
        let replayed = golden(&Run::start(&["replay", &record], "").end());
        assert!(
            replayed.starts_with("exit code: 0\n")
                && replayed.contains(&format!(" of 1 node {}", message("replay-matches", &[]))),
            "{time}: {replayed}"
        );
    }
}

#[needs(node, ptrace)]
#[test]
fn a_program_in_javascript_continues_after_an_exception() {
    let ask = || run("node tests/maelstrom/interpreter.js", "nodes 1\ncall n0 {\"type\":\"look\"}\n");
    let output = ask();
    assert!(output.contains(r#""caught":["an error"],"id":10000,"now":"2000-01-01T00:00:00."#), "{output}");
    assert_repeats_in_ci(&output, ask);
}
