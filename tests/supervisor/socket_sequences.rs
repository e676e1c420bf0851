//! Tests that random sequences of socket calls have the same results under the supervisor as on Linux's loopback.
//! `socket_sequences.c` generates them, and explains its output. `socket_sequences_paused.c` adds pauses.

use std::fs;
use std::path::Path;
use std::process::Command;

use test_needs::needs;
use test_series::one_of;

use super::setup::{IDLE_SERVER, output_of};
use crate::support::binary::stdout_of;
use crate::support::project::Project;

const SEPARATOR: &str = "; ";
const REPORTED_SEEDS: usize = 5;

#[needs(cc, namespaces, ptrace)]
#[test]
fn socket_calls_have_the_results_of_linux() {
    let directory = Project::with_program("program", "cc tests/supervisor/socket_sequences.c");
    assert_seeds_agree(directory.path(), 0, 300 / one_of(4));
}

#[needs(cc, namespaces, ptrace)]
#[test]
fn waits_have_the_same_results_after_resume_as_after_sigcont() {
    let directory = Project::with_program("program", "cc -pthread tests/supervisor/socket_sequences_paused.c");
    let count = 100 / one_of(10);
    let pauses = "wait 1s\npause s1\nwait 5s\nresume s1\nwait 4s\n".repeat(count);
    let script = format!("run \"./program {{id}} 0 {count}\" network=ip\ncluster servers=2\n{pauses}");
    assert_script_agrees(directory.path(), &script, 0, count);
}

/// For `.ci/arm64`, where more would take hours.
#[cfg(target_arch = "aarch64")]
#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_thousand_sequences_have_the_results_of_linux() {
    let directory = Project::with_program("program", "cc tests/supervisor/socket_sequences.c");
    for first in (0..1_000).step_by(250) {
        assert_seeds_agree(directory.path(), first, 250);
    }
}

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn socket_calls_have_the_results_of_linux_for_many_seeds() {
    const SEEDS: usize = 100_000;
    /// Keeps each run of `master` within the time limit of a test.
    const BATCH: usize = 2_500;
    let directory = Project::with_program("program", "cc tests/supervisor/socket_sequences.c");
    for first in (0..SEEDS).step_by(BATCH * one_of(4)) {
        assert_seeds_agree(directory.path(), first, BATCH);
    }
}

#[track_caller]
fn assert_seeds_agree(directory: &Path, first: usize, count: usize) {
    let exec = format!("exec s1 \"sh -c './program {first} {count} > supervised'\" within 90000s\n");
    assert_script_agrees(directory, &format!("{IDLE_SERVER}{exec}"), first, count);
}

/// Compares the native output of the program with the file `supervised`, which the script writes.
#[track_caller]
fn assert_script_agrees(directory: &Path, script: &str, first: usize, count: usize) {
    let mut command = Command::new(directory.join("program"));
    let native = stdout_of(&command.args(["--native", &first.to_string(), &count.to_string()]).output().unwrap());
    output_of(directory, &script.replacen("network=ip", "network=ip share=.", 1));
    let supervised = fs::read_to_string(directory.join("supervised")).unwrap();
    assert_eq!((native.lines().count(), supervised.lines().count()), (count, count));

    let differences: Vec<_> = native.lines().zip(supervised.lines()).filter_map(first_difference).collect();
    let reported = differences[..differences.len().min(REPORTED_SEEDS)].join("\n\n");
    assert!(differences.is_empty(), "{} of {count} seeds differ:\n\n{reported}", differences.len());
}

/// Lists the calls of one seed up to the first that differs, if there is one.
fn first_difference((native, supervised): (&str, &str)) -> Option<String> {
    if native == supervised {
        return None;
    }
    let (native, supervised): (Vec<_>, Vec<_>) =
        (native.split(SEPARATOR).collect(), supervised.split(SEPARATOR).collect());
    let common = native.iter().zip(&supervised).take_while(|(left, right)| left == right).count();
    let [expected, actual] = [&native, &supervised].map(|calls| calls.get(common).copied().unwrap_or("no call"));
    Some(format!("seed {}\n  native:     {expected}\n  supervised: {actual}", native[..common].join("\n  ")))
}
