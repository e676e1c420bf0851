//! `kill -9` of a command leaves no process of a build or a run.

use std::process::Stdio;

use test_needs::needs;
use test_series::one_of;

use super::{GRADE, MASTER, open_project};
use crate::support::binary::sleepers;
use crate::support::waiting::{TIMEOUT, holds_within};

#[needs(namespaces, setsid)]
#[test]
fn no_process_outlives_a_killed_command() {
    let build = ["--build", "sh stall.sh"];
    let commands = [
        [&GRADE[..], &build].concat(),
        [&GRADE[..], &build, &["--box", "off"]].concat(),
        GRADE.to_vec(),
        [&GRADE[..], &["--box", "off"]].concat(),
        vec!["test", "--accept", "--scripts", "hw", "--snapshots", "out"],
        vec!["explore", "--jobs", "1", "--time", "wall", "--servers", "1", "--run", "sh stall.sh"],
    ];
    for (index, arguments) in commands.iter().enumerate().step_by(one_of(4)) {
        // The duration marks the processes of this case, and ends them if the test fails.
        let seconds = format!("100.{}{index}", std::process::id());
        let stall = format!("(setsid sleep {seconds} &); sleep {seconds}");
        let script = "run \"sh stall.sh\"\ncluster servers=1\nworkload echo rate=5 time=1s";
        let project = open_project(&[("stall.sh", &stall), ("ada/stall.sh", &stall), ("hw/a.txt", script)]);
        let mut command = project.command(MASTER);
        let mut master = command.args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let has_started = holds_within(TIMEOUT, || sleepers(&seconds) >= 2);
        master.kill().unwrap();
        master.wait().unwrap();
        assert!(has_started, "{arguments:?} has not started the program");
        assert!(holds_within(TIMEOUT, || sleepers(&seconds) == 0), "{arguments:?} has left processes");
    }
}
