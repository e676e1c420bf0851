//! The line below a failure that names the command to debug it.

use std::fs;

use splitbrain_core::base::shell_word;
use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, master_in, record_of};
use crate::support::project::Project;
use crate::support::waiting::with_limit_from;

const START: &str = "run \"sleep 1000\" network=ip\ncluster servers=1\n";

/// Returns the arguments in the `debug:` lines. The script is in `scripts/a.txt`, and on standard input.
fn debugged(arguments: &str, script: &str) -> Vec<String> {
    let directory = Project::new();
    fs::create_dir(directory.join("scripts")).unwrap();
    directory.write("scripts/a.txt", script);
    let mut master = master_in(directory.path());
    if arguments.starts_with("test") {
        master.env("SPLITBRAIN_KEEP_MB", "0");
    }
    let output = Run::begin(master.args(arguments.split_whitespace()), script).end();
    let mut text = String::from_utf8([&output.stdout[..], &output.stderr].concat()).unwrap();
    assert_ne!(output.status.code(), Some(2), "{text}");
    if let Some(record) = record_of(&output) {
        text = text.replace(&shell_word(record.join("script.txt")), "RECORD/script.txt");
    }
    text.lines().filter_map(|line| line.trim().strip_prefix("debug: master debug ")).map(str::to_owned).collect()
}

#[needs(ptrace)]
#[test]
fn a_failure_names_the_script_and_the_options_that_repeat_it() {
    let script = format!("{START}exec s1 \"false\"\n");
    let cases = [
        ("-v --seed 7 --step-limit 99 --wall-limit 99 scripts/a.txt", "scripts/a.txt --seed 7 --step-limit 99"),
        ("", "RECORD/script.txt"),
        ("--out kept", "kept/script.txt"),
        ("test", "scripts/a.txt"),
        ("maelstrom test -w echo --bin false", "RECORD/script.txt"),
    ];
    for (arguments, expected) in sample(3, cases) {
        assert_eq!(debugged(arguments, &script), [expected], "{arguments}");
    }
}

#[needs(ptrace)]
#[test]
fn there_is_no_line_without_a_failure_or_without_a_supervised_program() {
    let cases = [
        ("-v", START),
        ("--deny-warnings", &format!("{START}async a = exec s1 \"true\"")),
        ("", "cluster servers=1 clients=1\nexpect get c1 a == 1"),
        ("", "run \"./missing\" network=ip\ncluster servers=1"),
        ("", "run \"./missing\"\nnodes 1"),
        ("--time wall", "run \"false\"\nnodes 1"),
    ];
    for (arguments, script) in sample(2, cases) {
        assert_eq!(debugged(arguments, script), [""; 0], "{script}");
    }
}

#[needs(awk, ptrace)]
#[test]
#[ignore = "slow"]
fn after_the_wall_limit_the_line_has_the_time_that_was_reached() {
    let script = format!("{START}wait 1500ms\nexec s1 \"awk 'BEGIN {{ for (;;) i++ }}'\"\n");
    with_limit_from(4, "scripts/a.txt --at 15", |seconds| {
        debugged(&format!("--wall-limit {seconds} scripts/a.txt"), &script).concat()
    });
}
