//! Tests loops that poll the clock or a file, while they wait and while they work. The programs are in `polling/`.

use std::fs;
use std::path::Path;

use test_needs::needs;

use super::setup::{IDLE_SERVER, output_of, sample};
use crate::support::binary::golden;
use crate::support::compiler::compiled;
use crate::support::project::{Project, quoted};
use crate::support::python::python_word;

const PROGRAMS: &str = "tests/supervisor/polling";
const WAIT_SECONDS: u64 = 12;

/// What a program prints about one loop.
#[derive(Debug, PartialEq, Eq)]
struct Loop {
    milliseconds: u64,
    rounds: u64,
}

fn source(name: &str) -> String {
    quoted(fs::canonicalize(PROGRAMS).unwrap().join(name))
}

fn build(compiler: &str, name: &str) -> String {
    quoted(compiled(&format!("{compiler} {PROGRAMS}/{name}")))
}

fn c_loops() -> String {
    build("cc -O2", "loops.c")
}

fn python_loops() -> String {
    format!("{} -S {}", python_word(), source("loops.py"))
}

/// Runs a program, and returns its last loop.
fn last_loop(program: &str, arguments: &str) -> Loop {
    let script = format!("{IDLE_SERVER}exec s1 \"sh with_files.sh {WAIT_SECONDS} {program} {arguments}\" within 30s\n");
    let output = output_of(Path::new(PROGRAMS), &script);
    let (milliseconds, rounds) = output.lines().last().unwrap().split_once(' ').unwrap();
    Loop { milliseconds: milliseconds.parse().unwrap(), rounds: rounds.parse().unwrap() }
}

fn assert_wait_is_cheap(program: &str, poll: &str) {
    let wait = last_loop(program, &format!("{poll} wait {WAIT_SECONDS}"));
    // Reading the clock needs no stop.
    // A loop whose memory changes, as with a garbage collector, may be working.
    let max_rounds = if poll == "clock" { 10_000_000 } else { 300_000 };
    let is_punctual = wait.milliseconds.abs_diff(WAIT_SECONDS * 1_000) < 300;
    assert!(is_punctual && wait.rounds < max_rounds, "{program} {poll}: {wait:?}");
}

fn assert_work_is_quick(program: &str, poll: &str, rounds: u64) {
    let work = last_loop(program, &format!("{poll} work {rounds}"));
    assert!(work.milliseconds < 10_000, "{program} {poll}: {work:?}");
}

#[needs(cc, ptrace)]
#[test]
fn work_is_quick_whatever_it_polls() {
    let syscalls = ["exists", "either", "poll", "yield", "count", "nap"].map(|poll| (poll, 10_000));
    for (poll, rounds) in sample(7, [("clock", 5_000_000)].into_iter().chain(syscalls)) {
        assert_work_is_quick(&c_loops(), poll, rounds);
    }
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn work_that_yields_in_each_round_is_quick() {
    assert_work_is_quick(&c_loops(), "yield", 100_000);
}

#[needs(cc, ptrace)]
#[test]
fn a_wait_is_cheap_whatever_it_polls() {
    for poll in sample(7, ["exists", "reopen", "tail", "either", "poll", "yield", "nap"]) {
        let wait = last_loop(&c_loops(), &format!("{poll} wait {WAIT_SECONDS}"));
        assert!(wait.milliseconds.abs_diff(WAIT_SECONDS * 1_000) <= 128 && wait.rounds < 10_000, "{poll}: {wait:?}");
    }
}

#[needs(cc, python3, ptrace)]
#[test]
fn a_wait_that_prints_lets_time_pass() {
    for (program, poll) in sample(2, [(c_loops(), "count"), (python_loops(), "print")]) {
        let wait = last_loop(&program, &format!("{poll} wait 1"));
        assert!(wait.milliseconds < 1_100 && wait.rounds < 20_000, "{program}: {wait:?}");
    }
}

#[needs(python3, ptrace)]
#[test]
fn ticks_of_a_loop_that_polls_the_clock_stay_punctual() {
    let script = format!("{IDLE_SERVER}exec s1 \"{} -S ticks.py\"\n", python_word());
    let output = output_of(Path::new(PROGRAMS), &script);
    let milliseconds: u64 = output.lines().last().unwrap().parse().unwrap();
    assert!((2_000..2_200).contains(&milliseconds), "{output}");
}

fn assert_pools_finish(python: &str, methods: &[&str]) {
    for method in methods {
        let script = format!("{IDLE_SERVER}exec s1 \"{python} pool.py {method}\" within 2s\n");
        assert_eq!(output_of(Path::new(PROGRAMS), &script), "4950\n[0, 1, 2]\n", "{method}");
    }
}

/// A thread of the pool polls without the GIL, until another one has taken it.
#[needs(python3, ptrace)]
#[test]
fn a_pool_of_processes_finishes() {
    assert_pools_finish(&python_word(), &["forkserver"]);
}

#[needs("python3.15", ptrace)]
#[test]
#[ignore = "slow"]
fn the_current_python_runs_pools_and_loops() {
    assert_pools_finish("python3.15", &["default", "fork", "spawn"]);
    let loops = format!("python3.15 -S {}", source("loops.py"));
    assert_wait_is_cheap(&loops, "clock");
    assert_work_is_quick(&loops, "clock", 2_000_000);
}

#[needs(cc, ptrace)]
#[test]
fn work_after_a_wait_is_not_paced_like_that_wait() {
    let work = last_loop(&c_loops(), "clock wait 2 clock work 100000");
    assert!(work.milliseconds < 100, "{work:?}");
}

#[needs(cc, ptrace)]
#[test]
fn a_wait_after_work_does_not_keep_catching_up() {
    let wait = last_loop(&c_loops(), "clock work 300000 clock wait 5");
    assert!(wait.rounds < 10_000_000, "{wait:?}");
}

#[needs(cc, ptrace)]
#[test]
fn a_failure_names_a_thread_whose_pauses_are_a_large_part_of_the_run() {
    let fail_after = |idle_time: &str| {
        let command = format!("exec s1 \"{} clock wait 5\" within 1s", c_loops());
        golden(&Project::new().run(&["--time", "virtual"], format!("{IDLE_SERVER}wait {idle_time}\n{command}\n")))
    };
    let output = fail_after("1s");
    assert!(output.contains("has paused s1 thread ") && output.contains("blocks, in main of program"), "{output}");
    let output = fail_after("1min");
    assert!(output.starts_with("exit code: 1") && !output.contains("has paused"), "{output}");
}

#[needs(python3, ptrace)]
#[test]
fn work_gets_distinct_timestamps() {
    let program = "import time; print(len(set([time.time_ns() for _ in range(400000)][-100000:])))";
    let script = format!("{IDLE_SERVER}exec s1 \"{} -S -c '{program}'\"\n", python_word());
    let distinct: u64 = output_of(Path::new(PROGRAMS), &script).trim().parse().unwrap();
    assert!(distinct > 98_000, "{distinct}");
}

#[needs(python3, ptrace)]
#[test]
fn python_sees_cpu_time_pass_in_growing_work_only() {
    let script = format!("{IDLE_SERVER}exec s1 \"{} -S calibration.py\"\n", python_word());
    assert_eq!(output_of(Path::new(PROGRAMS), &script), "factor 1: False\nfactor 2: True\n");
}

/// The first window begins in the polls, and ends in the wait for the flag.
#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_thread_can_be_parked_right_after_its_observation() {
    let script = format!("{IDLE_SERVER}exec s1 \"{} -S then_spin.py\"\n", python_word());
    assert_eq!(output_of(Path::new(PROGRAMS), &script), "done\n");
}

#[needs(cc, go, java, javac, node, python3, ptrace)]
#[test]
#[ignore = "slow"]
fn waits_are_cheap_and_work_is_quick_in_five_languages() {
    let node = format!("node {}", source("loops.js"));
    let java = format!("java -cp {} Loops", build("javac", "Loops.java"));
    for program in [c_loops(), python_loops(), node, build("go", "loops.go"), java] {
        for (poll, rounds) in [("clock", 2_000_000), ("exists", 30_000), ("tail", 30_000), ("reopen", 10_000)] {
            assert_wait_is_cheap(&program, poll);
            assert_work_is_quick(&program, poll, rounds);
        }
        let print = if program == c_loops() { "count" } else { "print" };
        assert!(last_loop(&program, &format!("{print} wait 1")).rounds < 20_000, "{program}");
        assert_work_is_quick(&program, print, 30_000);
    }
}

#[needs(pg_ctlcluster, "redis-server", "redis-cli", ptrace)]
#[test]
#[ignore = "slow"]
fn bulk_loads_and_log_replays_of_databases_are_quick() {
    for script in ["postgres.txt", "redis.txt"] {
        let script = fs::read_to_string(Path::new(PROGRAMS).join(script)).unwrap();
        assert_eq!(output_of(Path::new(PROGRAMS), &script).lines().last(), Some("500000"));
    }
}
