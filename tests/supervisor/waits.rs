//! Tests syscalls that block: they end as on Linux, and cost nothing while they wait.

use std::process::Command;

use test_needs::needs;

use super::setup::{IDLE_SERVER, master_after, output_of};
use crate::support::binary::{Run, stdout_of};
use crate::support::project::Project;

#[needs(cc, ptrace)]
#[test]
fn blocking_syscalls_end_as_on_linux() {
    let directory = Project::with_program("program", "cc tests/supervisor/waits.c");
    let mut program = Command::new(directory.join("program"));
    let native = stdout_of(&program.env("NATIVE", "1").current_dir(&directory).output().unwrap());
    assert!(native.contains("\n  sigsuspend: EINTR\n") && !native.contains("FAILED"), "{native}");
    let supervised = output_of(directory.path(), &format!("{IDLE_SERVER}exec s1 \"./program\" within 900s\n"));
    for (supervised_line, native_line) in supervised.lines().zip(native.lines()) {
        assert_eq!(supervised_line, native_line, "{supervised}");
    }
    assert_eq!(supervised, native);
}

/// Counts context switches, because times depend on the load of the host.
#[needs(cc, ptrace)]
#[test]
fn idle_tasks_do_not_run_when_another_thread_does() {
    const SLEEPS: u64 = 500;
    /// As in `idle.c`. To repeat the syscalls of either kind of task takes at least this many switches per sleep.
    const IDLE_TASKS: u64 = 40;
    let directory = Project::with_program("program", "cc -pthread tests/supervisor/idle.c");
    let script = format!("{IDLE_SERVER}exec s1 \"./program {SLEEPS}\" within 60s\n");
    let output = Run::begin(&mut master_after("exec ./program", directory.path()), script).end();
    let switches: u64 = stdout_of(&output).trim().parse().unwrap();
    assert!((SLEEPS..SLEEPS * IDLE_TASKS).contains(&switches), "{switches}");
}

#[needs(go, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn go_timers_expire_beside_a_blocked_read() {
    let directory = Project::with_program("program", "go tests/supervisor/blocked_read.go");
    let script = format!("{IDLE_SERVER}exec s1 \"sh -c 'sleep 5 | ./program'\" within 30s\n");
    assert_eq!(output_of(directory.path(), &script), "0\n");
}
