//! Tests that a run starts again when it meets a spin loop that changes memory, and that users do not notice.

use std::process::Command;

use test_needs::needs;
use test_series::runs_all_cases;

use super::setup::sample;
use crate::support::binary::{Run, golden, master_in};
use crate::support::compiler::compiled;
use crate::support::project::Project;
use crate::support::pseudo_terminal::seen::Seen;

const CLUSTER: &str = "run \"sleep 1000\" network=ip\ncluster servers=2\n";
const SPIN: &str = "exec s1 \"./counter\"\n";
const ECHO: &str = "run \"python3 echo.py\"\nnodes 2\nworkload echo rate=20 time=2s\n";
const RERUN: &str = "the run starts again";

/// Returns a project with the programs of `reruns/`, and the script `s.txt`.
fn project_with(script: &str) -> Project {
    let project = Project::new();
    let sources = [("counter.c", include_str!("reruns/counter.c")), ("echo.py", include_str!("reruns/echo.py"))];
    for (name, text) in sources.into_iter().chain([("s.txt", script)]) {
        project.write(name, text);
    }
    project.install("counter", &compiled("cc -O2 -pthread tests/supervisor/reruns/counter.c"));
    project
}

/// Returns a project whose script runs a line of the shell before the loop.
fn spinning_after(line: &str) -> Project {
    project_with(&format!("{CLUSTER}exec s2 \"sh -c '{line}'\"\n{SPIN}"))
}

/// Runs a command that must pass and repeat. Returns its output with the diagnostic log.
fn logged(project: &Project, arguments: &str) -> String {
    let mut master = master_in(project.path());
    master.args(arguments.split(' ')).env("SPLITBRAIN_LOG", "master::script=info");
    let output = golden(&Run::begin(&mut master, "").end());
    assert!(output.starts_with("exit code: 0\n") && !output.contains("may not repeat"), "{output}");
    output
}

fn assert_once(output: &str, parts: &[&str]) {
    for part in parts {
        assert_eq!(output.matches(part).count(), 1, "{part}: {output}");
    }
}

#[needs(diff, sed, cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn everything_before_the_loop_happens_once_and_records_are_equal() {
    let edits = "mkdir d && echo new >> d/f; echo new >> log; sed -i s/1/11/ state; cp -p log d; ln d/f d/g; \
                 cat d/f log state > {data}/seen";
    // Finding the loop takes a second of CPU time, so only CI meets it again and compares two records.
    let has_all_cases = runs_all_cases();
    let later_loop = if has_all_cases { "kill s2\nrestart s2\nexec s2 \"./counter\"\n" } else { "" };
    let project = project_with(&format!(
        "run \"sh -c 'echo up; exec sleep 1000'\" network=ip\ncluster servers=2\n\
         exec s1 \"sh -c 'mkdir /tmp/made-before-the-rerun {{data}}/d && echo created'\"\nexec s2 \"false\"\n\
         exec s2 \"sh -c '{edits}'\"\ncrash s1\nrestart s1\n{SPIN}{later_loop}"
    ));
    for record in sample(2, ["a", "b"]) {
        project.shell("echo old > log; echo 1 > state");
        let output = golden(&project.run_line(&format!("--out {record} s.txt")));
        assert_once(&output, &["exit code: 1\n", "created\n", "failed: "]);
        assert!(!output.contains("may not repeat"), "{output}");
        assert_eq!(project.shell("test ! -e a/nodes/file-uses; cat a/nodes/s2/files/seen"), "new\nold\nnew\n11\n");
        assert_eq!(project.shell("test ! -e d; cat log state"), "old\n1\n");
    }
    if has_all_cases {
        project.shell("diff -r a b");
    }
    assert_eq!(project.shell("cat a/nodes/s1/log"), "up\nup\n");
    assert_once(&project.shell("cat a/nodes/spin-loops.json"), &["finder"]);
    golden(&project.run_line("--out a --force"));
    project.shell("test ! -e a/nodes/spin-loops.json");
}

#[needs(cc, namespaces, ptrace)]
#[test]
fn a_change_of_a_shared_file_is_not_repeated_and_leaves_a_warning() {
    let project = spinning_after("echo new >> mine");
    project.shell("echo old > mine; sed -i 's/network=ip/& share=./' s.txt");
    let warning = ["this run may not repeat: s1", "because a program has changed the shared file `mine`"];
    assert_once(&golden(&project.run_line("--out a s.txt")), &warning);
    assert_once(&project.read("a/trace.jsonl"), &warning);
    assert_eq!(project.read("mine"), "old\nnew\n");
}

#[needs(cc, namespaces, ptrace)]
#[test]
fn an_attempt_that_differs_is_reported() {
    let cases = [
        ("sleep $(./counter counter.c)", ["exit code: 4\n", "the nodes behaved differently the second time"]),
        ("./counter counter.c", ["exit code: 0\n", "the nodes wrote other bytes"]),
    ];
    for (line, parts) in sample(2, cases) {
        let project = spinning_after(line);
        project.shell("sed -i 's/network=ip/& share=./' s.txt");
        assert_once(&golden(&project.run_line("s.txt")), &parts);
    }
}

#[needs(cc, namespaces, ptrace)]
#[test]
fn the_prompt_repeats_its_commands_silently() {
    let project = spinning_after("expr 4000 + 321");
    let mut master = Command::new(env!("CARGO_BIN_EXE_master"));
    let mut seen = Seen::start("dumb", master.args(["--out", "a"]).current_dir(&project));
    for line in project.shell("cat s.txt").lines() {
        seen.wait_for("> ");
        seen.press(&format!("{line}\r"));
        seen.wait_for("\n");
    }
    seen.wait_for("rounds: ");
    seen.wait_for("> ");
    assert_once(&seen.text, &["4321"]);
    project.shell("test -e a/nodes/spin-loops.json");
    seen.press("exit\r");
    assert!(seen.end().success());
}

#[needs(cc, python3, ptrace)]
#[test]
#[ignore = "slow"]
fn replay_and_debug_reuse_the_loops_of_a_record() {
    let project = project_with(ECHO);
    assert_once(&logged(&project, "--out a s.txt"), &[RERUN]);
    assert_once(&logged(&project, "replay a"), &["identical output"]);
    assert!(!logged(&project, "debug a/script.txt --core core").contains(RERUN));
    assert_once(&logged(&project, "debug s.txt --core core2"), &[RERUN]);
    project.shell("rm a/nodes/spin-loops.json");
    assert_once(&golden(&project.run_line("replay a")), &["exit code: 1\n"]);
}

#[needs(cc, python3, ptrace)]
#[test]
#[ignore = "slow"]
fn each_schedule_of_a_search_finds_the_loop_itself() {
    let project = project_with(ECHO);
    let output = logged(&project, "explore --script s.txt --seeds 1..2 --jobs 1");
    assert!(output.matches(RERUN).count() >= 2, "{output}");
}

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn syscall_logs_and_sandboxes_start_empty() {
    let project = spinning_after("mkdir made /tmp/made");
    project.shell(
        "echo 'expect exec s2 \"ls\" contains made' >> s.txt; mkdir scripts ada; cp s.txt scripts; cp counter ada",
    );
    let output = logged(&project, "grade --scripts scripts --seeds 1..1 --out grades ada");
    assert_once(&Vec::from_iter(output.split_whitespace()).join(" "), &[RERUN, "ada 1 of 1"]);
    assert_once(&logged(&project, "show --syscalls s.txt"), &[RERUN, "mkdir(\"made\""]);
}

#[needs(cc, curl, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn the_orders_of_a_test_happen_once() {
    let project = project_with(&format!("{CLUSTER}drive s1 \"sh test\"\n"));
    let order = |line| format!("curl -s --data '{line}' $SPLITBRAIN_URL | tr a-z A-Z\n");
    let before = order("cluster service=db servers=1\nexec db \"echo early\"");
    project.write("test", format!("{before}./counter\n{}", order("kill db")));
    assert_once(&logged(&project, "-v s.txt"), &[RERUN, "| early", "| EARLY", "= s3 is db1"]);
}
