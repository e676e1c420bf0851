//! Tests loops that wait without a syscall. The programs are in `spin/`.
//!
//! Real time decides where such a loop is interrupted, so each run is interrupted at another instruction, after another
//! number of rounds. Equal trace hashes show that this has no effect.

use std::path::Path;

use test_needs::needs;

use super::setup::sample;
use crate::support::binary::{Run, golden};
use crate::support::compiler::compiled;
use crate::support::project::quoted;
use crate::support::python::python_word;
use crate::support::waiting::with_limit_from;

const PROGRAMS: &str = "tests/supervisor/spin";
const ONE_NODE: &str = "run \"sleep 1000\" network=localhost\ncluster servers=1\n";

fn run(options: &[&str], script: &str) -> String {
    golden(&Run::start_in(Path::new(PROGRAMS), &[&["--time", "virtual"], options].concat(), script).end())
}

/// Runs a script twice, and returns what it prints. It must pass without a warning, and with the same trace.
fn repeated(script: &str) -> String {
    // An emulated CPU takes milliseconds for each hit of a breakpoint.
    let [first, second] = [(); 2].map(|()| run(&["--trace-hash", "--step-limit", "300"], script));
    assert_eq!(first, second);
    let is_rerun = |line: &&str| line.starts_with("note: ") && line.contains("the run started again");
    let first: String = first.split_inclusive('\n').filter(|line| !is_rerun(line)).collect();
    let printed = first.strip_prefix("exit code: 0\nstdout:\n").and_then(|rest| rest.split_once("stderr:\ntrace hash"));
    printed.unwrap_or_else(|| panic!("{first}")).0.to_owned()
}

/// Returns a script that runs a program once for each kind of loop.
fn each(program: &str, kinds: &str) -> String {
    let commands = kinds.split(' ').map(|kind| format!("exec s1 \"{program} {kind}\" within 20s\n"));
    std::iter::once(ONE_NODE.to_owned()).chain(commands).collect()
}

/// Compiles a source of [`PROGRAMS`]. Returns the quoted path of the program.
fn build(compiler: &str, source: &str) -> String {
    quoted(compiled(&format!("{compiler} {PROGRAMS}/{source}")))
}

fn build_c() -> String {
    build("cc -O2 -pthread", "loops.c")
}

fn python_loops() -> String {
    format!("{} loops.py", python_word())
}

fn python_counting() -> String {
    format!("{} counting.py", python_word())
}

/// Removes the fractions of seconds, in which versions of a runtime differ.
fn whole_seconds(printed: &str) -> Vec<&str> {
    printed.lines().map(|line| line.split_once('.').map_or(line, |(start, _)| start)).collect()
}

#[needs(cc, ptrace)]
#[test]
fn a_loop_ends_at_the_time_at_which_another_thread_sets_its_flag() {
    let program = build_c();
    assert_eq!(repeated(&each(&program, "flag")), "flag: 5.000, phase 0\n");
}

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_cycle_of_several_states_is_always_parked_at_the_same_one() {
    let program = build_c();
    let printed = repeated(&each(&program, "phase phase phase phase_in_memory phase_in_memory"));
    let lines: Vec<_> = printed.lines().collect();
    assert!(lines[0] == lines[1] && lines[1] == lines[2] && lines[3] == lines[4], "{printed}");
}

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn threads_signals_timers_and_other_processes_end_loops() {
    let program = build_c();
    let printed =
        repeated(&each(&program, "spinlock mutex blocked_signals ping_pong alarm cpu_timer shared job_control"));
    let expected = "spinlock: 5|mutex: 5|blocked_signals: 5|ping_pong: 1|alarm: 2|cpu_timer: 0|shared: 2|\
        stopped 19, killed 15, job_control: 3";
    assert_eq!(whole_seconds(&printed).join("|"), expected);
}

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn atomic_operations_in_a_loop_keep_their_results() {
    let program = build_c();
    let printed = repeated(&each(&program, "atomic_counter atomic_pair"));
    assert_eq!(whole_seconds(&printed), ["lost 0, atomic_counter: 5", "pair 2 3, atomic_pair: 5"]);
}

#[needs(cc, python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_computation_whose_registers_recur_is_not_parked() {
    let program = build_c();
    let printed = repeated(&each(&program, "compute_in_memory compute_in_vectors"));
    assert_eq!(printed, "compute_in_memory: 0.000, phase 0\ncompute_in_vectors: 0.000, phase 0\n");
    assert_eq!(repeated(&each(&python_loops(), "compute")), "compute: 0.000\n");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn loops_in_python_end_and_repeat() {
    for kind in ["majority", "dictionary", "all_acks", "phase", "deadline", "several", "in_turn"] {
        let printed = repeated(&each(&python_loops(), kind));
        assert_eq!(whole_seconds(&printed).last().unwrap(), &format!("{kind}: 5"));
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_thread_that_has_waited_in_a_loop_is_not_slowed_down() {
    let printed = repeated(&each(&python_loops(), "drain short_waits"));
    assert_eq!(whole_seconds(&printed), ["left 0", "total 1740", "drain: 5", "short_waits: 5"]);
    // Its waits take 0.1 s.
    assert!(printed.contains("short_waits: 5.1"), "{printed}");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn typed_lines_and_packets_reach_servers_that_spin_also_after_a_pause_and_a_restart() {
    let script = format!(
        "run \"{} server.py {{id}} 3\" network=localhost\ncluster servers=3\nwait 2s\npause s2\nkill s3\n\
         s1: propose a\nwait 4s\nresume s2\nwait 1s\ns2: propose b\nwait 1s\nrestart s3\nwait 1s\ns3: propose c\nwait 1s\n",
        python_word()
    );
    assert_eq!(repeated(&script), "s1: timed out a\ns2: decided b\ns3: decided c\n");
}

#[needs(go, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn loops_in_go_end_and_repeat() {
    let program = build("go", "loops.go");
    for kind in ["flag", "mutex", "select"] {
        assert_eq!(repeated(&each(&program, kind)), format!("{kind}: 1\n"));
    }
}

#[needs(go, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_loop_that_selects_among_closed_channels_ends_and_repeats() {
    let program = build("go", "loops.go");
    assert_eq!(repeated(&each(&program, "closed")), "closed: 1\n");
}

#[needs(rustc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_loop_in_rust_ends_and_repeats() {
    let program = build("rustc --edition 2021", "loops.rs");
    assert_eq!(repeated(&each(&program, "channel")), "rust: 1\n");
}

#[needs(java, javac, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn loops_in_java_end_and_repeat() {
    let classes = build("javac", "Loops.java");
    assert_eq!(repeated(&each(&format!("java -cp {classes}"), "Loops")), "java: 3\n");
}

#[needs(node, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_loop_in_javascript_ends_and_repeats_also_behind_a_shell() {
    assert_eq!(repeated(&format!("{ONE_NODE}exec s1 \"sh -c 'node loops.js'\" within 20s\n")), "node: 1\n");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn loops_that_count_in_python_repeat_with_their_counts() {
    let printed = repeated(&each(&python_counting(), "local shared work_around_wait"));
    assert_eq!(whole_seconds(&printed), ["local: 1", "shared: 1", "work_around_wait: 1"]);
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn loops_that_change_memory_repeat_with_their_results() {
    let program = build("cc -O2 -pthread", "counting.c");
    for kind in ["register", "float", "random", "rand", "ring", "backoff", "mutex", "large"] {
        let printed = repeated(&each(&program, kind));
        assert!(printed.starts_with(&format!("{kind}: 1.000, ")), "{printed}");
    }
    assert_eq!(whole_seconds(&repeated(&each(&program, "ping_pong"))), ["ping_pong: 0"]);
}

#[needs(cc, python3, ptrace)]
#[test]
#[ignore = "slow"]
fn long_computations_take_no_time_and_are_not_taken_for_waits() {
    let program = build("cc -O2 -pthread", "counting.c");
    for (program, kinds) in [
        (program, "bound unsigned nested quotient search recursion limit"),
        (python_counting(), "bound masked counted mining"),
    ] {
        let output = run(&["--deny-warnings"], &each(&program, kinds));
        assert!(output.starts_with("exit code: 0"), "{output}");
        assert_eq!(output.matches(": 0.000, ").count(), kinds.split(' ').count(), "{output}");
    }
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_course_project_that_counts_while_it_waits_repeats() {
    let script = format!(
        "run \"{} counting_server.py {{id}} 3\" network=localhost\ncluster servers=3\ns1: a\nwait 1s\nkill s3\npause s1\n\
         s2: b\nwait 3s\nresume s1\nwait 1s\nrestart s3\ns3: c\nwait 1s\n",
        python_word()
    );
    assert_eq!(whole_seconds(&repeated(&script)), ["s1: decided a", "s2: decided b", "s3: decided c"]);
}

#[needs(cc, ptrace)]
#[test]
fn loops_that_time_growing_work_or_round_their_timeouts_down_are_brief() {
    let program = build("cc -O2 -pthread", "brief.c");
    let kinds = ["tenfold", "doubling", "long", "syscall", "reads", "date", "cpu_time", "benchmark", "timers"];
    let kinds = Vec::from_iter(sample(4, kinds));
    let printed = repeated(&each(&program, &kinds.join(" ")));
    assert_eq!(printed.lines().count(), kinds.len(), "{printed}");
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow"]
fn cycles_are_distinguished_from_computations_in_a_process_of_any_size() {
    let program = build("cc -O2 -pthread", "brief.c");
    assert_eq!(repeated(&each(&program, "large")), "large: 0.000\n");
}

#[needs(python3, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_loop_that_may_be_a_search_is_preempted_with_one_warning() {
    let (_, output) = with_limit_from(10, "endless_search: 1", |seconds| {
        run(&["--step-limit", seconds], &each(&python_counting(), "endless_search"))
    });
    let (printed, warnings) = output.split_once("stderr:\n").unwrap();
    assert_eq!(whole_seconds(printed), ["exit code: 0", "stdout:", "endless_search: 1"]);
    let line = include_str!("spin/counting.py").lines().position(|line| line.contains("48_271")).unwrap() + 1;
    let expected = format!(
        "warning: standard input: this run may not repeat: s1 was preempted in real time, in a loop that never blocks, \
         at counting.py:{line} in endless_search; make the loop block or sleep\n"
    );
    assert_eq!(warnings, expected);
}

#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_command_that_never_leaves_its_loop_times_out() {
    let program = build_c();
    for (kind, is_preempted) in [("flag", false), ("counter", false), ("search", true)] {
        let (_, output) = with_limit_from(6, "exit code: 1", |seconds| {
            run(&["--step-limit", seconds], &format!("{ONE_NODE}exec s1 \"{program} {kind}\" within 2s\n"))
        });
        assert!(output.starts_with("exit code: 1\n") && output.contains("within 2"), "{output}");
        assert_eq!(output.contains("never blocks, in search_until_done of program;"), is_preempted, "{output}");
    }
}

/// Without pauses, each of the other thread's 100 sleeps would last for a busy step of up to a second.
#[needs(cc, namespaces, ptrace)]
#[test]
#[ignore = "slow"]
fn a_thread_that_polls_the_tsc_lets_others_wake_in_time() {
    let program = build("cc -O2 -pthread", "tsc.c");
    let output = run(&[], &format!("{ONE_NODE}exec s1 \"{program}\" within 3s\n"));
    let work = output.strip_prefix("exit code: 0\nstdout:\nwork took ").and_then(|rest| rest.split_once(" ms"));
    assert!(work.is_some_and(|(milliseconds, _)| milliseconds.parse::<u64>().unwrap() < 100), "{output}");
}
