//! The stacks that a failed run prints and saves.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::LazyLock;

use regex::{Captures, Regex};
use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, kill, master_in, record_of, stdout_of};
use crate::support::project::Project;
use crate::support::text::assert_in_order;
use crate::support::waiting::{wait_until, with_limit_from};

const FAILS: &str = "expect output s1 contains done within 3s";

fn faulty() -> Project {
    Project::with_program("program", "cc -g -pthread tests/supervisor/stacks/faulty.c")
}

fn script(fault: &str, commands: &str) -> String {
    format!("run \"./program {fault}\" network=ip\ncluster servers=1\n{commands}\n")
}

/// Returns a script in which a child of the server crashes, which does not fail the run of a dependency.
fn with_excused_crash(commands: &str) -> String {
    script("child", commands).replace("network=ip", "network=ip dependency=yes")
}

/// Returns the standard error of a run that fails. Its record is in `out`.
fn failure(directory: &Project, options: &[&str], script: &str) -> String {
    errors_of(&directory.run(&[&["--out", "out", "--force"], options].concat(), script))
}

fn errors_of(output: &Output) -> String {
    assert!(!output.status.success(), "{output:?}");
    with_labels(&String::from_utf8_lossy(&output.stderr))
}

fn saved(record: &Path) -> String {
    with_labels(&fs::read_to_string(record.join("nodes/s1/stacks")).unwrap())
}

/// Replaces each place in a program of these tests by the comment on that line, as in `[store]`.
fn with_labels(text: &str) -> String {
    static PLACE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"at (/.*/stacks/[a-z.]+):([0-9]+)").unwrap());
    let label = |place: &Captures<'_>| {
        let source = fs::read_to_string(&place[1]).unwrap();
        let line = source.lines().nth(place[2].parse::<usize>().unwrap() - 1).unwrap();
        format!("[{}]", line.split_once("// ").unwrap_or_default().1)
    };
    PLACE.replace_all(text, label).into_owned()
}

#[needs(cc, ptrace)]
#[test]
fn a_crash_shows_its_lines() {
    let directory = faulty();
    let faults = [
        ("null", ["SIGSEGV (address 0x0) at 1.0", "store [store]", "apply [apply]\n      main [main]"]),
        ("handler", ["SIGABRT", "handler [handler]", "store [store]"]),
        ("callback", ["SIGSEGV", "a null pointer was called", "main [callback]"]),
        ("vdso", ["SIGSEGV", "clock_gettime", "main [vdso]"]),
        ("overflow", ["stack overflow", "recurse [recurse] (25", " times)"]),
        ("child", ["thread 1001000", "SIGSEGV", "store [store]"]),
    ];
    for (fault, parts) in sample(3, faults) {
        assert_in_order(&failure(&directory, &[], &script(fault, FAILS)), &parts);
    }
    let of_command = failure(&directory, &[], &script("serve", "exec s1 \"./program null\""));
    assert_in_order(&of_command, &["failed: ", "store [store]"]);
    let of_maelstrom = failure(&directory, &[], "run \"./program maelstrom\"\ncluster servers=1\nwait 2s\n");
    assert_in_order(&of_maelstrom, &["error: ", "store [store]"]);
}

#[needs(cc, ptrace)]
#[test]
fn the_end_of_a_command_only_explains_its_own_line() {
    let directory = faulty();
    let cases = [
        ("! exec s1 \"./program null\"\nwait 60s", false),
        ("! exec s1 \"./program null\"\nexec s1 \"false\"", false),
        ("! exec s1 \"./program serve\"\nexec s1 \"false\"", false),
        ("async a = exec s1 \"./program null\"\nwait 60s\nawait a", true),
        ("exec s1 \"sh -c './program null &'\"\nwait 60s", true),
    ];
    for (commands, is_shown) in sample(3, cases) {
        let errors = failure(&directory, &[], &script("serve", &format!("{commands}\n{FAILS}")));
        assert_eq!(errors.contains("threads:"), is_shown, "{commands}\n{errors}");
    }
}

#[needs(cc, ptrace)]
#[test]
fn many_crashes_of_commands_displace_neither_the_latest_nor_that_of_a_server() {
    let directory = faulty();
    let commands = "! exec s1 \"./program callback\"\n".repeat(33) + "exec s1 \"./program overflow\"";
    assert_in_order(&failure(&directory, &[], &with_excused_crash(&commands)), &["recurse [recurse]", "store [store]"]);
    let kept = saved(&directory.join("out")).matches("a null pointer was called").count();
    assert!((1..33).contains(&kept), "{kept}");
}

#[needs(cc, ptrace)]
#[test]
fn a_handled_signal_is_no_crash_if_the_name_is_cut_within_a_character() {
    let directory = faulty();
    fs::rename(directory.join("program"), directory.join("серверсервер")).unwrap();
    let errors = failure(&directory, &[], &script("handler", FAILS).replace("program", "серверсервер"));
    assert!(errors.contains("crashed with SIGABRT") && !errors.contains("SIGSEGV"), "{errors}");
}

#[needs(cc, ptrace)]
#[test]
fn stacks_have_the_names_of_services() {
    let directory = faulty();
    let script = "run \"./program serve\" port=80\ncluster service=web servers=1\n\
                  run \"./program serve\" port=81\ncluster service=db servers=1\n";
    let errors = failure(&directory, &[], script);
    assert!(errors.contains("db1 thread") && !errors.contains("web1 thread"), "{errors}");
    let command = errors.lines().find_map(|line| line.strip_prefix("stacks: ")).unwrap();
    let printed = stdout_of(&Command::new("sh").args(["-c", command]).current_dir(&directory).output().unwrap());
    assert_eq!(printed.matches("# db1 (s2)").count(), 1, "{printed}");
}

#[needs(objcopy, cc, ptrace)]
#[test]
fn debug_information_may_be_compressed_and_separate() {
    let directory = faulty();
    let split = "objcopy --only-keep-debug --compress-debug-sections=zlib program program.debug && \
                 objcopy --strip-all --add-gnu-debuglink=program.debug program";
    stdout_of(&Command::new("sh").args(["-c", split]).current_dir(&directory).output().unwrap());
    assert_in_order(&failure(&directory, &[], &script("null", FAILS)), &["store [store]", "main [main]"]);
    directory.write("program.debug", "damaged");
    assert_in_order(&failure(&directory, &[], &script("null", FAILS)), &["? in program+0x"]);
}

#[needs(cc, ptrace)]
#[test]
fn a_deadlock_shows_its_cycle_everywhere_but_in_the_trace() {
    let (directory, script) = (faulty(), script("deadlock", FAILS));
    let parts = ["deadlocked", "thread 1001000 holds", "compact [compact]", "thread 10100 holds", "flush [flush]"];
    assert_in_order(&failure(&directory, &[], &script), &parts);
    let read = |name| with_labels(&directory.read(name));
    for name in ["out/trace.jsonl", "out/transcript.txt", "out/nodes/s1/log"] {
        assert!(!read(name).contains("compact"), "{name}");
    }
    stdout_of(&directory.run(&["show", "out", "--html", "page.html"], ""));
    assert_in_order(&read("page.html"), &parts);
    fs::create_dir(directory.join("scripts")).unwrap();
    directory.write("scripts/locks.txt", script);
    let test = Run::begin(master_in(directory.path()).arg("test").env("SPLITBRAIN_KEEP_MB", "0"), "").end();
    assert_in_order(&with_labels(&String::from_utf8_lossy(&test.stdout)), &parts);
}

#[needs(cc, ptrace)]
#[test]
fn the_stacks_of_an_idle_server_are_only_saved() {
    let directory = faulty();
    let record = directory.join("out");
    let errors = failure(&directory, &[], &script("serve", &format!("{FAILS}\n{FAILS}")));
    assert!(!errors.contains("threads:") && errors.contains("stacks: cat out/nodes/s[0-9]/stacks"), "{errors}");
    assert_in_order(&saved(&record), &["# s1 at 3.0", "waits in accept for fd 3 (TCP port 80)", "serve [serve]"]);
    assert_eq!(saved(&record).matches("# s1").count(), 1);
    failure(&directory, &[], &script("sleep", &format!("clock s1 rate 2\n{FAILS}")));
    assert_in_order(&saved(&record), &["sleeps in", "until 50.0"]);
}

#[needs(cc, ptrace)]
#[test]
fn a_run_that_passes_has_no_stacks() {
    let directory = faulty();
    stdout_of(&directory.run(&["--out", "out"], with_excused_crash("wait 2s")));
    for entry in fs::read_dir(directory.join("out/nodes/s1")).unwrap() {
        assert!(!entry.unwrap().file_name().to_string_lossy().starts_with("stacks"));
    }
}

#[needs(cc, ptrace)]
#[test]
fn timeouts_show_where_a_program_is() {
    let directory = faulty();
    let command = script("sleep", "exec s1 \"./program serve\"");
    assert_in_order(&failure(&directory, &[], &command), &["failed: ", "serve [serve]"]);
    let never_ready = "run \"./program serve\" port=81\ncluster servers=1\n";
    assert_in_order(&failure(&directory, &[], never_ready), &["TCP port 80", "serve [serve]"]);
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn limits_of_real_time_show_where_a_program_computes() {
    let directory = faulty();
    for limit in ["--step-limit", "--wall-limit"] {
        let (_, errors) = with_limit_from(3, "[compute]", |seconds| {
            failure(&directory, &[limit, seconds], &script("compute", FAILS))
        });
        assert_in_order(&errors, &["is running", "[compute]"]);
    }
}

#[needs(cc, ptrace)]
#[test]
fn an_interrupted_run_keeps_its_stacks() {
    let directory = faulty();
    let run =
        Run::start_in(directory.path(), &[], script("compute", FAILS).replace("network=ip", "network=ip share=."));
    wait_until("the program computes", || directory.has("computes"));
    kill(run.process(), "INT");
    let output = run.end();
    assert_in_order(&errors_of(&output), &["interrupted", "is running", "[compute]"]);
    assert!(record_of(&output).is_some() && errors_of(&output).contains("stacks: cat "));
}

#[needs(cc, ptrace)]
#[test]
fn a_refused_syscall_is_named_also_in_a_container() {
    let errors = failure(&faulty(), &[], &script("landlock", FAILS));
    assert_in_order(&errors, &["refused its syscall landlock_create_ruleset with ENOSYS"]);
}

/// The filter of a default container refuses namespaces, and also `io_uring` before the supervisor sees it.
#[needs(cc, ptrace, namespaces)]
#[test]
fn a_refused_syscall_is_named_unless_the_program_has_carried_on() {
    let (directory, blame) = (faulty(), "refused its syscall io_uring_setup with ENOSYS");
    assert_in_order(&failure(&directory, &[], &script("refused", FAILS)), &[blame]);
    assert!(!failure(&directory, &[], &script("probe", FAILS)).contains(blame));
}

#[needs(rustc, ptrace)]
#[test]
fn a_rust_thread_that_waits_for_a_lock_is_shown() {
    let directory = Project::with_program("program", "rustc -g tests/supervisor/stacks/locks.rs");
    assert_in_order(
        &failure(&directory, &[], &script("", FAILS)),
        &["waits for a lock", "Mutex", "locks::main [again]"],
    );
}

#[needs(strip, go, ptrace)]
#[test]
fn go_has_goroutines_and_keeps_its_lines_when_stripped() {
    // On arm64, `syscall.Pause` would be inlined.
    let directory = Project::with_program("program", "go -gcflags=-l tests/supervisor/stacks/locks.go");
    assert_in_order(&failure(&directory, &[], &script("", FAILS)), &["waits for a lock", "main.compact [again]"]);
    stdout_of(&Command::new("strip").arg("program").current_dir(&directory).output().unwrap());
    failure(&directory, &[], &script("", FAILS));
    assert_in_order(&saved(&directory.join("out")), &["syscall.Pause", "main.main [pause]", "runtime.main"]);
}
