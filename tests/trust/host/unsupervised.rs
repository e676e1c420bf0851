//! A run that the host has kept from using the supervisor passes only if `--time` has chosen that.

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::hosts::master_on;
use crate::support::project::Project;

/// A Maelstrom program for the workload `echo`.
const ECHO: &str = r#"
import json, sys
for m in map(json.loads, sys.stdin):
    body = {"type": m["body"]["type"] + "_ok", "echo": m["body"].get("echo"), "in_reply_to": m["body"]["msg_id"]}
    print(json.dumps({"src": m["dest"], "dest": m["src"], "body": body}), flush=True)
"#;
const PASSING: &str = "run \"python3 echo.py\"\nnodes 1\nworkload echo rate=10 time=300ms\n";
const SHIMS: &str = "or accept that with `--time shims`";

fn project(script: &str) -> Project {
    Project::with_files(&[
        ("scripts/s.txt", script),
        ("echo.py", ECHO),
        ("ada/echo.py", ECHO),
        ("echo.sh", include_str!("../../maelstrom/echo.sh")),
        ("ada/echo.sh", include_str!("../../maelstrom/echo.sh")),
    ])
}

/// Runs `master` without ptrace, checks its exit code, and returns its output with single spaces between all words.
#[track_caller]
fn master(project: &Project, arguments: &str, code: i32) -> String {
    let mut master = master_on("no-ptrace", project.path());
    let output = Run::begin(master.args(arguments.split(' ')).env("SPLITBRAIN_KEEP_MB", "0"), "").end();
    let text = Vec::from_iter(golden(&output).split_whitespace()).join(" ");
    assert_eq!(output.status.code(), Some(code), "{arguments}: {text}");
    text
}

#[needs(cc, python3, ptrace)]
#[test]
fn every_subcommand_accepts_the_option_that_it_advises() {
    let project = project(PASSING);
    project.write("system.txt", "run \"python3 echo.py\"\n");
    project.write("plain.txt", "cluster servers=1\n");
    for (arguments, code) in [
        ("run scripts/s.txt", 5),
        ("show scripts/s.txt", 5),
        ("test --accept", 5),
        ("explore --script scripts/s.txt --faults network --seeds 1", 5),
        ("compare plain.txt --protocols raft --system system.txt", 5),
        // The submission gets no grade, which is not 0 points.
        ("grade --box off --scripts scripts --out grades --resume ada", 4),
    ] {
        let output = master(&project, arguments, code);
        assert!(output.contains("the kernel refused ptrace") && output.contains(SHIMS), "{arguments}: {output}");
        let output = master(&project, &format!("{arguments} --time shims"), 0);
        assert!(!output.contains("refused ptrace") && !output.contains(SHIMS), "{arguments}: {output}");
    }
    assert!(project.read("grades/grades.csv").contains("ada,1,1"));
    assert!(master(&project, "--time virtual scripts/s.txt", 5).contains(SHIMS));
}

#[needs(cc, python3, ptrace)]
#[test]
fn a_failure_stays_one_and_its_commands_keep_the_option() {
    let project = project(&format!("{PASSING}expect not alive n0\n"));
    let search = "explore --script scripts/s.txt --faults network --seeds 1..2";
    for arguments in ["run scripts/s.txt", "test", search] {
        master(&project, arguments, 1);
        let output = master(&project, &format!("{arguments} --time shims"), 1);
        let repeat = output.split_once("repeat: master ").expect(&output).1;
        assert!(repeat.split_once(".txt").expect(&output).0.contains("--time shims"), "{output}");
    }
    for shard in 1..=2 {
        let arguments = format!("{search} --time shims --format json --shard {shard}/2");
        let output = master_on("no-ptrace", project.path()).args(arguments.split(' ')).output().unwrap();
        project.write(format!("shards/{shard}.json"), output.stdout);
    }
    assert!(master(&project, "explore merge shards", 1).contains("show: master show --time shims "));
    master(&project, "grade --box off --scripts scripts --out grades --time shims ada", 0);
    assert!(project.read("grades/ada/report.txt").contains("--seed 1 --time shims\n"));
}

#[needs(cc, sed, ptrace)]
#[test]
#[ignore = "slow"]
fn real_time_must_be_chosen_and_never_gives_a_grade() {
    let project = project(&PASSING.replace("python3 echo.py", "sh echo.sh"));
    assert!(master(&project, "scripts/s.txt", 5).contains("or accept that with `--time wall`"));
    master(&project, "--time wall scripts/s.txt", 0);
    let output = master(&project, "grade --box off --scripts scripts --out grades --time shims ada", 4);
    assert!(output.contains("ada no grade"), "{output}");
}

#[needs(python3, ptrace)]
#[test]
fn a_program_that_spins_under_the_supervisor_does_not_pass_without_it() {
    let project = project(PASSING);
    // Only the supervisor sets this variable. Its whole name would leave the run undecided for unread assertions.
    let is_supervised = "__import__('os').getenv('ANTITHESIS' + '_OUTPUT_DIR')";
    project.write("echo.py", format!("if {is_supervised}:\n    while True: pass\n{ECHO}"));
    let output = golden(&project.run(&["scripts/s.txt"], ""));
    assert!(output.starts_with("exit code: 5") && output.contains("`--time shims`"), "{output}");
}

#[needs(cc, tun, ptrace)]
#[test]
fn sockets_in_real_time_must_be_chosen() {
    let project = project("run \"sleep 99\" network=ip\ncluster servers=1\nexpect alive s1\n");
    assert!(master(&project, "scripts/s.txt", 5).contains("or accept that with `--time wall`"));
    master(&project, "--time wall scripts/s.txt", 0);
}
