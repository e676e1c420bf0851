//! Tests what `master` tells the author of a program for Maelstrom that has a common bug.
//!
//! Where Python or the right to trace processes is missing, the tests say so and pass.

use std::collections::BTreeSet;
use std::path::Path;

use splitbrain_container::{SUPERVISOR_COMMAND, SupervisorConfig, encode_config};
use test_needs::needs;

use crate::support::binary::{Run, golden, master_in};
use crate::support::waiting::with_limit_from;

const PROGRAM: &str = "tests/maelstrom/wrong.py";
const WORKLOAD: &str = "nodes 2\nworkload echo time=2s\n";

fn run(arguments: &[&str], bug: &str, rest: &str) -> String {
    golden(&Run::start(arguments, format!("run \"python3 {PROGRAM} {bug}\"\n{rest}")).end())
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn each_common_bug_is_diagnosed() {
    for (bug, code, told) in [
        ("raises", 1, "\n  n0 logged an exception: KeyError: 'offsets' (wrong.py:24)\n"),
        ("no-id", 1, " without `in_reply_to`; `in_reply_to` must be the request's `msg_id`, 1: {"),
        ("same-id", 1, " with `in_reply_to` 1; `in_reply_to` must be the request's `msg_id`, 2: {"),
        ("never-flushes", 1, "\n  received no message from n0 n1; is standard output flushed after each line?\n"),
        ("no-newline", 3, "error: n0 blocked after writing a line without a trailing newline"),
        ("indents", 3, "error: n0 sent JSON that spans several lines"),
        ("always-n0", 3, "error: n1 sent a message with `src` set to `n0`; `src` must be its own"),
        ("swaps", 3, " sent a message with `src` set to `c"),
    ] {
        let output = run(&[], bug, WORKLOAD);
        assert!(output.starts_with(&format!("exit code: {code}\n")) && output.contains(told), "{bug}: {output}");
        assert_eq!(output.contains("flushed"), bug == "never-flushes", "{output}");
    }
}

#[needs(python3, ptrace)]
#[test]
fn duplicate_response_is_not_an_error() {
    let output = run(&[], "answers-twice", "nodes 1\nworkload echo time=2s\n");
    assert!(output.starts_with("exit code: 0\n") && output.ends_with("stderr:\n"), "{output}");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_run_that_passes_has_hints_on_standard_error_only() {
    for (bug, told) in [
        ("raises", "warning: standard input: n0 logged an exception: KeyError: 'offsets' (wrong.py:24)\n"),
        ("storms", " sent 2000 `gossip` messages between 0.000000 s and 0.079000 s"),
    ] {
        let output = run(&["--transcript"], bug, "nodes 2\ncall n0 {\"type\":\"echo\"}\nwait 90ms\n");
        let (transcript, errors) = output.split_once("stderr:\n").expect("both streams");
        // The missing response is a finding about the script, and no hint.
        let transcript = transcript.replace(" ! failed-without-fault\n", "");
        assert!(transcript.starts_with("exit code: 0\n") && !transcript.contains(" ! "), "{output}");
        assert!(errors.contains(told), "{output}");
    }
}

/// The limit of processor time is the supervisor's alone: the program does not see the variable.
#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_loop_is_ended_by_cpu_time_and_its_line_is_named() {
    let mut supervisor = master_in(Path::new(env!("CARGO_MANIFEST_DIR")));
    let config = SupervisorConfig {
        may_patch: true,
        stress_interval_us: None,
        debug_link: None,
        wiped_after_incarnation: None,
        own_files: None,
        stacks: None,
        emulated_mounts: None,
        user_ids: None,
        image: None,
        name: "n0".parse().unwrap(),
        now: Default::default(),
        date: Default::default(),
        seed: 1,
        incarnation: 0,
        step_limit_ms: 1_000_000,
        loops: Vec::new(),
        file_times: "/dev/null".into(),
        options: Default::default(),
        network: None,
        disk: None,
        syscall_log: None,
    };
    let program = format!("test -z \"$SPLITBRAIN_TURN_SECONDS\" && exec python3 {PROGRAM} counts-in-init --one-thread");
    supervisor.args(&SUPERVISOR_COMMAND[1..]).args(["sh", "-c", &program]).env("SPLITBRAIN_TURN_SECONDS", "1");
    let init = r#"{"src":"c0","dest":"n0","now":0,"step":1,"body":{"type":"init","msg_id":1}}"#;
    let output = golden(&Run::begin(&mut supervisor, format!("{}{init}\n", encode_config(&config))).end());
    assert!(output.contains(r#""reason":"is computing without ever blocking, at wrong.py:18 in handle""#), "{output}");
    assert!(output.ends_with("stderr:\n"), "the log has no dump: {output}");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_loop_that_nothing_can_end_is_the_first_line_of_the_error() {
    for (limit, bug) in [(60, "loops-in-echo --one-thread"), (8, "counts-in-echo --one-thread")] {
        let first_line = "stderr:\nerror: n0 is computing without ever blocking, at wrong.py:18 in handle\n";
        let (_, output) = with_limit_from(limit, first_line, |seconds| {
            run(&["--step-limit", seconds], bug, "nodes 1\ncall n0 {\"type\":\"echo\"}\n")
        });
        assert!(output.starts_with("exit code: 3\n"), "{output}");
    }
}

/// Another thread might end the loop, so it is no error.
#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn a_loop_that_no_thread_ends_is_named_below_the_failure() {
    let output = run(&[], "loops-in-echo", "nodes 1\nworkload echo time=100ms\n");
    let hint = "\n  n0 has waited in a loop that never blocks, at wrong.py:18 in handle\n";
    assert!(output.starts_with("exit code: 1\n") && output.contains(hint), "{output}");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn string_hash_depends_on_the_node_and_the_seed() {
    let script = "nodes 2\ncall n0 {\"type\":\"hash\"}\ncall n1 {\"type\":\"hash\"}\n";
    for time in ["virtual", "shims"] {
        let output = ["1", "1", "2", "3"].map(|seed| run(&["--time", time, "--seed", seed], "none", script));
        assert_eq!(output[0], output[1]);
        let hashes =
            |output: &str| output.lines().filter(|line| line.contains("hash_ok")).collect::<BTreeSet<_>>().len();
        assert!(hashes(&output[0]) == 2 && hashes(&output.concat()) > 2, "{time}: {output:?}");
    }
}
