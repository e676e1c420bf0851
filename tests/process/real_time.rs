//! Tests runs by the wall clock: with programs that cannot run in virtual time, and with others if the user asks for
//! it. Times differ in each run, so these tests check only orders and minimum times.

use std::time::{Duration, Instant};

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::messages::message;
use crate::support::project::Project;

/// Runs a script whose servers are shell scripts. Returns what it prints, and how long it took.
fn output_of(options: &[&str], script: &str) -> (String, Duration) {
    let begun = Instant::now();
    let script = format!("run \"sh tests/maelstrom/echo.sh\"\nnodes 2\n{script}");
    (golden(&Run::start(options, script.as_str()).end()), begun.elapsed())
}

const ECHO: &str = "{\"type\":\"echo\",\"echo\":\"a\"}";
const ECHOED: &str = "{\"echo\":\"a\",\"type\":\"echo_ok\"}\n";
const REMARK: &str =
    "warning: standard input:2: the program of n0 does not support `lockstep`; the run continues in real time\n";

/// So it is where no process may trace others.
#[needs(sed)]
#[test]
fn program_without_virtual_time_runs_in_real_time() {
    let (output, took) =
        output_of(&["--time", "shims"], &format!("call n0 {ECHO}\nwait 200ms\nkill n1\nrestart n1\ncall n1 {ECHO}\n"));
    assert_eq!(output, format!("exit code: 0\nstdout:\n{ECHOED}{ECHOED}stderr:\n{REMARK}"));
    assert!(took >= Duration::from_millis(200), "{took:?}");
}

/// The process itself is stopped, as with `kill -STOP`.
#[needs(python3)]
#[test]
fn real_time_program_can_be_paused() {
    let script = "run \"python3 tests/maelstrom/pauses.py\"\nnodes 1\npause n0\nwait 1s\nresume n0\nwait 100ms\ncall n0 {\"type\":\"ask\"}\n";
    let output = golden(&Run::start(&["--time", "wall"], script).end());
    assert_eq!(output, "exit code: 0\nstdout:\n{\"type\":\"stood_still\",\"value\":true}\nstderr:\n");
}

/// The program gets the time with each step, as the included servers do.
#[needs(python3)]
#[test]
fn lockstep_program_stays_in_lockstep() {
    let script = "run \"python3 examples/register.py\"\ncluster servers=2 clients=1\nput c1 x 1\nget c1 x\n";
    let output = golden(&Run::start(&["--time", "wall"], script).end());
    assert_eq!(output, "exit code: 0\nstdout:\nx:1\nstderr:\n");
}

/// The included servers also elect a leader and answer in real time.
#[test]
fn the_wall_clock_may_be_chosen() {
    let begun = Instant::now();
    let script = "cluster servers=3 clients=1 protocol=raft\nexpect leader count == 1 within 60s\nput c1 x 1\nwait 1s\nget c1 x\n";
    let transcript = golden(&Run::start(&["-v", "--time", "wall"], script).end());
    assert!(transcript.starts_with("exit code: 0\n") && !transcript.contains("warning"), "{transcript}");
    assert!(transcript.contains("| x:1\n"), "{transcript}");
    assert!(begun.elapsed() >= Duration::from_secs(1));
    // Timers fire late in real time. The transcript must not attribute that to a clock fault.
    assert!(transcript.contains("leads") && !transcript.contains("(clock)"), "{transcript}");
}

/// By the wall clock, nodes get several due events at once, and may be ahead of the run. The trace must still contain
/// exactly what they did, also if a node was killed, or crashed within a step. Otherwise the replay would differ.
#[test]
#[ignore = "slow"]
fn concurrent_nodes_match_the_trace() {
    let puts = |from: usize, to: usize| -> String {
        (from..to).map(|put| format!("async a{put} = put c{} x{} {put}\n", put % 20 + 1, put % 20)).collect()
    };
    let script = [
        "cluster servers=3 clients=20 protocol=raft\nwait 500ms\ncrash s1 after 20 outputs\n",
        &puts(0, 200),
        "kill s2\nrestart s2\n",
        &puts(200, 300),
        "wait 500ms\nrestart s1\nwait 1s\nexpect stores equal within 20s\n",
    ];
    let folder = Project::new();
    let record = folder.join("record").display().to_string();
    let ran = Run::start(&["--time", "wall", "--out", &record], script.concat()).end();
    assert!(ran.status.success(), "{}", golden(&ran));
    let replayed = golden(&Run::start(&["replay", &record], "").end());
    assert!(replayed.starts_with("exit code: 0\n"), "{replayed}");
    assert!(replayed.contains(&format!("of 23 nodes {}", message("replay-matches", &[]))), "{replayed}");
}

/// Only consecutive operations are given to their clients together. Any other command first lets them begin.
#[test]
fn async_operation_starts_before_the_next_command() {
    let output_for = |delay: &str, fault: &str| {
        let script = format!(
            "cluster servers=3 clients=2\ndelay c1 s1 {delay}\nasync a = put c1 x 1\nasync b = put c2 y 1\n{fault}\nawait a\n"
        );
        golden(&Run::start(&["--time", "wall"], script).end())
    };
    // The request must still be in flight, however late the next command runs.
    let killed = output_for("60s", "kill s1");
    assert!(killed.contains("may or may not have been applied"), "{killed}");
    let jumped = output_for("300ms", "clock c1 jump +100s");
    assert!(jumped.starts_with("exit code: 0\n"), "{jumped}");
}

#[needs(sed)]
#[test]
fn ineffective_clock_fault_is_reported() {
    let (output, _) = output_of(&["--time", "shims"], &format!("clock n0 jump +5s\ncall n0 {ECHO}\n"));
    assert!(output.starts_with("exit code: 0\n") && output.contains("`clock` had no effect"), "{output}");
}

/// Other programs are still read, and commands end.
#[test]
fn program_may_send_messages_endlessly() {
    let script = "run \"sh tests/maelstrom/talks_without_end.sh\"\nnodes 2\nwait 20ms\nprintNetwork\nwait 20ms\n";
    let output = golden(&Run::start(&["--time", "wall", "--wall-limit", "120"], script).end());
    assert!(output.starts_with("exit code: 0\n"), "{output}");
}
