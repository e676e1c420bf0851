//! Tests that the log of a node and the output of a command only grow, whatever the program does to them.

use std::process::Command;

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden, master_in};
use crate::support::hosts::master_on;
use crate::support::project::Project;

/// How many numbered lines the program prints.
const LINES: usize = 30;

fn directory_with_program() -> Project {
    let directory = Project::new();
    directory.write("erase.py", include_str!("captured_output/erase.py"));
    directory
}

#[track_caller]
fn assert_complete(output: &str, case: &str) {
    let lines: Vec<_> = output.lines().filter(|line| !line.is_empty()).collect();
    let expected: Vec<_> = (0..LINES).map(|number| format!("line {number}")).collect();
    assert_eq!(lines, expected, "{case}");
}

/// Runs a script that must pass, and returns what it prints.
fn printed(mut master: Command, time: &str, script: &str) -> String {
    let output = Run::begin(master.args(["--time", time, "--out", "record"]), script).end();
    assert!(output.status.success(), "{script}{}", golden(&output));
    String::from_utf8(output.stdout).unwrap()
}

fn assert_output_of_socket_programs_grows(host: Option<&str>, time: &str, option: &str) {
    for fd in sample(2, [1, 2]) {
        let directory = directory_with_program();
        let master = host.map_or_else(|| master_in(directory.path()), |host| master_on(host, directory.path()));
        let script = format!(
            "run \"python3 -S erase.py {fd} server {option}\" network=ip ready=\"line 29\"\ncluster servers=1\n\
             exec s1 \"python3 -S erase.py {fd} command {option}\" within 60s\n"
        );
        assert_complete(&printed(master, time, &script), &script);
        assert_complete(&directory.read("record/nodes/s1/log"), &script);
    }
}

#[needs(python3, ptrace)]
#[test]
fn output_grows_in_virtual_time() {
    assert_output_of_socket_programs_grows(None, "virtual", "");
}

#[needs(python3, ptrace)]
#[test]
fn output_grows_if_the_process_is_not_dumpable() {
    assert_output_of_socket_programs_grows(None, "virtual", "hidden");
}

#[needs(cc, python3, ptrace)]
#[test]
fn output_grows_without_namespaces() {
    assert_output_of_socket_programs_grows(Some("docker"), "virtual", "");
}

#[needs(python3, namespaces, tun)]
#[test]
fn output_grows_in_real_time() {
    assert_output_of_socket_programs_grows(None, "wall", "");
}

#[needs(python3, ptrace)]
#[test]
fn the_log_of_a_program_without_sockets_grows_in_every_runtime() {
    for (time, protocol) in sample(3, [("virtual", ""), ("virtual", "lockstep"), ("shims", ""), ("wall", "")]) {
        let directory = directory_with_program();
        let script = format!("run \"python3 erase.py 2 node {protocol}\"\ncluster servers=1\n");
        printed(master_in(directory.path()), time, &script);
        let log = directory.read("record/nodes/s1/log");
        assert_complete(&log, &format!("{time} {protocol}"));
    }
}
