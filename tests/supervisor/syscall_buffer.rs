//! A run is the same whether or not the syscall buffer saves its stops.

use std::path::Path;

use test_needs::needs;
use test_series::one_of;

use super::setup::IDLE_SERVER;
use crate::support::binary::{Run, master_in, stdout_of};
use crate::support::project::Project;

const BUILD: &str = "cc -pthread tests/supervisor/syscall_buffer.c";

/// Returns the output and the trace of a script, which must pass, and the syscalls whose sites were patched.
fn run(directory: &Path, script: &str, (variable, value): (&str, &str)) -> (String, String, Vec<String>) {
    let record = Project::new();
    let mut master = master_in(directory);
    master.args(["--time", "virtual", "--out"]).arg(record.path());
    master.env("SPLITBRAIN_LOG", "supervisor::scheduler=debug").env(variable, value);
    let output = Run::begin(&mut master, script).end();
    let printed = stdout_of(&output);
    let trace = record.read("trace.jsonl");
    let log = String::from_utf8_lossy(&output.stderr);
    let patched = log.lines().filter(|line| line.ends_with(" is patched"));
    let name_in = |line: &str| line.split_once(" of thread").unwrap().0.rsplit(' ').next().unwrap().to_owned();
    (printed, trace, patched.map(name_in).collect())
}

/// Returns the output, and the syscalls whose sites were patched.
#[track_caller]
fn assert_same_with_patches(directory: &Path, script: &str) -> (String, Vec<String>) {
    let (expected, expected_trace, none) = run(directory, script, ("SPLITBRAIN_NO_PATCHING", "1"));
    let (printed, trace, patches) = run(directory, script, ("SPLITBRAIN_NO_PATCHING", "0"));
    assert!(none.is_empty() && !patches.is_empty(), "{none:?} and {patches:?} are patched in\n{script}");
    assert_eq!(printed, expected, "{script}");
    for (event, expected) in trace.lines().zip(expected_trace.lines()) {
        assert_eq!(event, expected, "{script}");
    }
    assert_eq!(trace.len(), expected_trace.len(), "{script}");
    (printed, patches)
}

#[needs("cc with libc.a", ptrace)]
#[test]
#[ignore = "slow"]
fn awkward_calls_have_the_same_results() {
    for linking in ["", "-static"] {
        let directory = Project::with_program("program", &format!("{BUILD} {linking}"));
        let cases = std::process::Command::new(directory.join("program")).arg("--list").output().unwrap();
        // A seccomp filter turns the buffer off for the whole node, so each case has its own run.
        for case in stdout_of(&cases).lines() {
            assert_same_with_patches(directory.path(), &format!("{IDLE_SERVER}exec s1 \"./program {case}\"\n"));
        }
    }
}

#[needs(cc, ptrace)]
#[test]
fn random_calls_on_local_connections_have_the_same_results() {
    let directory = Project::with_program("program", BUILD);
    let calls = 4_000 / one_of(5);
    for seed in (1..=40).step_by(one_of(40)) {
        let script = format!("{IDLE_SERVER}exec s1 \"./program random {seed} {calls}\" within 1000s\n");
        assert!(assert_same_with_patches(directory.path(), &script).0.contains("digest"));
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn random_calls_on_files_and_clocks_have_the_same_results() {
    let directory = Project::with_program("program", BUILD);
    for seed in (1..=3).step_by(one_of(3)) {
        let script = format!("{IDLE_SERVER}exec s1 \"./program files {seed} 30000\" within 1000s\n");
        let (printed, patched) = assert_same_with_patches(directory.path(), &script);
        assert!(printed.contains("digest"));
        for name in ["read", "close", "ioctl", "clock_gettime"] {
            assert!(patched.iter().any(|it| it == name), "seed {seed}: {name} is not among {patched:?}");
        }
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn patches_for_files_do_not_change_the_pace_of_a_loop() {
    let directory = Project::with_program("program", BUILD);
    assert_same_with_patches(directory.path(), &format!("{IDLE_SERVER}exec s1 \"./program loop\"\n"));
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn interrupts_within_the_hook_change_no_result() {
    let directory = Project::with_program("program", BUILD);
    for seed in (1..=5).step_by(one_of(5)) {
        let script = format!("{IDLE_SERVER}exec s1 \"./program files {seed} 40000\" within 1000s\n");
        let (expected, ..) = run(directory.path(), &script, ("SPLITBRAIN_NO_PATCHING", "1"));
        let (printed, ..) = run(directory.path(), &script, ("SPLITBRAIN_STRESS_INTERVAL_US", "50"));
        assert_eq!(printed, expected, "seed {seed}");
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn random_calls_between_nodes_send_the_same_packets() {
    let directory = Project::with_program("program", BUILD);
    assert_same_with_patches(directory.path(), "run \"./program peer {id}\" network=ip\ncluster servers=2\nwait 3s\n");
}

#[needs(etcd, ptrace)]
#[test]
#[ignore = "slow"]
fn etcd_sends_the_same_packets() {
    let directory = Project::new();
    assert_same_with_patches(directory.path(), include_str!("../../examples/etcd.yaml"));
}
