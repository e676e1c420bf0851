//! Every fault of a disk, a clock or the power either works or is refused, for every kind of node: the table "What
//! each kind of node supports" in `docs/programs/virtual-time.md`. `supervisor/disks.rs` has the disks of supervised programs.

use test_needs::needs;
use test_series::one_of;

use super::{assert_says, master, project_with};
use crate::support::project::quoted;
use crate::support::sampling::staggered;

const MAELSTROM: &str = "run \"python3 idle.py probe\"\ncluster servers=1\n";
/// A program with a network that logs what its `{data}` directory holds, or `*` for nothing, and then adds a file.
const SOCKETS: &str = "run \"sh -c 'cd \\\"{data}\\\"; echo found: * .; : >kept; echo ready; exec sleep 1000'\" \
                       network=ip ready=\"ready\"\ncluster servers=1\n";
const PROBE: &str = "call s1 {\"type\":\"probe\"}\n";

/// The faults that need a report of each write, or a supervisor.
const NEED_REPORTS: [&str; 11] = [
    "disk s1 fail syncs",
    "crash s1 after 1 call",
    "disk s1 flip 0 in \"a\"",
    "disk s1 lie",
    "disk s1 torn",
    "disk s1 flip 0",
    "disk s1 full",
    "disk s1 slow 1ms",
    "disk s1 heal",
    "crash s1 after 1 output",
    "crash s1 when sends read_ok to *",
];

fn run(script: &str, time: &str) -> String {
    master(&project_with(script), &format!("--time {time} s.txt"))
}

/// Sets each fault while the server runs, and again while it is dead.
fn assert_refuses_what_needs_reports(start: &str, time: &str) {
    let faults = NEED_REPORTS.join("\n");
    let output = run(&format!("{start}crash s1\n{faults}\nkill s1\n{faults}\n"), time);
    assert_says(&output, 1, "failed");
    assert_eq!(output.matches("cannot simulate the disk of s1").count(), 1 + 2 * NEED_REPORTS.len(), "{output}");
}

/// Changes the clock while the server runs, and again while it is dead.
fn assert_refuses_clock_faults(start: &str) {
    let output =
        run(&format!("{start}! clock s1 rate 2\nclock s1 jump +1s\nkill s1\nmust clock s1 jump +1s\n"), "wall");
    assert_says(&output, 1, "to succeed");
    assert_eq!(output.matches("s1 runs in real time").count(), 2, "{output}");
}

fn assert_wipes_maelstrom_program(time: &str) {
    let output =
        run(&format!("{MAELSTROM}{PROBE}kill s1\nrestart s1\n{PROBE}kill s1\ndisk s1 wipe\nrestart s1\n{PROBE}"), time);
    let starts: String = output.split("\"starts\":").skip(1).map(|rest| &rest[..1]).collect();
    assert!(starts == "121" && !output.contains("had no effect"), "{output}");
}

fn assert_wipes_socket_program(time: &str) {
    let cycles = "kill s1\nrestart s1\nkill s1\ndisk s1 wipe\nrestart s1\nstop s1\ndisk s1 wipe\nrestart s1\nlog s1\n";
    let output = run(&format!("{SOCKETS}{cycles}"), time);
    let found: Vec<_> = output.split("found: ").skip(1).filter_map(|rest| rest.split(" .").next()).collect();
    assert!(found == ["*", "kept", "*", "*"] && !output.contains("had no effect"), "{output}");
}

#[test]
fn built_in_stores_take_every_fault_in_both_kinds_of_time() {
    assert_takes_every_fault("", ["wall", "virtual"]);
}

#[needs(linux)]
#[test]
fn programs_with_the_node_protocol_take_every_fault_in_both_kinds_of_time() {
    assert_takes_every_fault(&format!("run \"{}\"\n", quoted(env!("CARGO_BIN_EXE_server"))), ["virtual", "wall"]);
}

/// A sample has only the first of `times`.
fn assert_takes_every_fault(program: &str, times: [&str; 2]) {
    let faults = "put c1 a 1\ndisk s1 slow 1ms\ndisk s1 lie\ndisk s1 torn\nclock s1 jump +1s\nclock s1 rate 2\nput c1 b 1\n\
                  crash s1\ndisk s1 heal\ndisk s1 flip 0\ndisk s1 wipe\nrestart s1\njoinClient c1 s1\n\
                  crash s1 when sends write_ok to *\nasync a = put c1 c 1\nexpect not alive s1 within 60s\n\
                  crash s1 after 0 outputs\nrestart s1\nexpect not alive s1\ndisk s1 wipe\ndisk s1 full\n! restart s1\n";
    for time in times.into_iter().step_by(one_of(2)) {
        let output = run(&format!("{program}cluster servers=1 clients=1\n{faults}"), time);
        assert!(output.starts_with("exit code: 0\n") && !output.contains("had no effect"), "{program}{time}: {output}");
    }
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow"]
fn faults_on_maelstrom_programs_are_not_ignored_in_virtual_time() {
    assert_wipes_maelstrom_program("virtual");
    let output = run(&format!("{MAELSTROM}clock s1 jump +60s\nclock s1 rate 2\nwait 61s\n{PROBE}"), "virtual");
    // The probe reads the monotonic clock, which follows only the rate.
    assert_says(&output, 0, "\"minutes\":2");
}

#[needs(python3)]
#[test]
fn faults_on_maelstrom_programs_are_not_ignored_in_real_time() {
    assert_refuses_what_needs_reports(MAELSTROM, "wall");
    assert_wipes_maelstrom_program("wall");
    assert_refuses_clock_faults(MAELSTROM);
}

#[needs(ptrace)]
#[test]
fn faults_on_socket_programs_are_not_ignored_in_virtual_time() {
    assert_wipes_socket_program("virtual");
    let date = "exec s1 \"date +%s\"\n";
    let output = run(&format!("{SOCKETS}{date}clock s1 jump +60s\nclock s1 rate 2\nwait 60s\n{date}"), "virtual");
    let seconds: Vec<u64> = output.lines().filter_map(|line| line.trim().parse().ok()).collect();
    assert!(matches!(seconds[..], [before, after] if (after - before) / 10 == 18), "{output}");
}

#[needs(namespaces, tun)]
#[test]
fn faults_on_socket_programs_are_not_ignored_in_real_time() {
    assert_refuses_what_needs_reports(SOCKETS, "wall");
    assert_wipes_socket_program("wall");
    assert_refuses_clock_faults(SOCKETS);
}

#[needs(python3)]
#[test]
fn a_fault_is_refused_when_the_server_changes_to_a_program_that_it_cannot_reach() {
    let script = "joinServer 1\ndisk s1 lie\nkill s1\nrun \"python3 idle.py probe\"\njoinServer 1\n";
    assert_says(&run(script, "wall"), 1, "cannot simulate the disk of s1");
}

#[needs(python3)]
#[test]
fn an_error_code_that_a_program_defines_does_not_prove_that_a_write_failed() {
    for (code, outcome) in staggered([(11, "fail"), (1001, "info")], 2, 1) {
        let directory =
            project_with(&format!("run \"python3 idle.py errors {code}\"\nnodes 1\njoinClient c1 n0\nput c1 x 1\n"));
        master(&directory, "--out run s.txt");
        let history = directory.read("run/history.jsonl");
        assert!(history.contains(&format!("\"{outcome}\"")), "{code}: {history}");
    }
}
