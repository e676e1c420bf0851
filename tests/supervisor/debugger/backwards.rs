//! `reverse-continue` and its relatives.

use splitbrain_core::base::Draw;
use test_needs::needs;

use super::{batch, c_project, gdb, master, project_with, run};
use crate::support::hosts::master_on;
use crate::support::text::assert_in_order;

/// The session leads from a segfault to the write that caused it, and back to the segfault.
#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
fn a_watchpoint_stops_next_to_the_write_in_both_directions() {
    let commands = "watch slot; reverse-continue; monitor when; delete; print slot == 0; stepi; print slot == 0; \
                    reverse-stepi 2; watch slot; continue; delete; print slot == 0; reverse-stepi; print slot == 0; \
                    continue";
    let output = gdb(&c_project("\"./p crash\"", "wait 2s"), "", commands);
    assert_in_order(&output, &["$1 = 0", "$2 = 1", "$3 = 1", "$4 = 0"]);
    assert_in_order(&output, &["evict", "// clears", "New value = (long *) 0x0", "SIGSEGV", "\n1.10"]);
}

#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn the_writer_may_be_a_syscall_or_a_repeated_instruction() {
    let commands = "watch buffer[4096]; reverse-continue; reverse-continue; bt; reverse-continue";
    let output = gdb(&c_project("\"./p fragile\"", "wait 1s"), "", commands);
    assert_in_order(&output, &["New value = 120", "// fills", "New value = 0", "in fragile", "No more reverse"]);
}

#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
fn conditions_and_steps_work_backwards() {
    let commands = "break tick if count == 16; reverse-continue; print count; delete; reverse-finish";
    assert_in_order(&gdb(&c_project("\"./p tick\"", "wait 1s"), "", commands), &["$1 = 16", "tick();"]);
}

#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
fn changes_lists_each_write_with_its_own_line_and_stays() {
    let output = gdb(&c_project("\"./p crash\"", "wait 2s"), "--at 800ms", "changes other; continue; changes slot");
    assert_in_order(
        &output,
        &["SIGSEGV", "\n0.25", "sets 1 in crash", "sets 3", "point: 3", "sets 0 in evict", "subject.c:27"],
    );
}

#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn frequent_writes_are_searched_from_the_present() {
    let output = gdb(&c_project("\"./p often\"", "wait 2s"), "", "watch count; reverse-continue");
    assert_in_order(&output, &["New value = 99999", "there are many hits"]);
}

/// Padding precedes the code that calls the dynamic loader, and misleads the search for the previous instruction.
#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn steps_go_backwards_through_lazy_binding() {
    let project = project_with(
        "run \"./p family\" network=ip\ncluster servers=1\nwait 1s\n",
        "cc -g -w -pthread -Wl,-z,lazy",
        "subject.c",
    );
    let commands = "tbreak main; continue; set $main = $pc; stepi 14; reverse-stepi 14; print $pc == $main";
    assert_in_order(&gdb(&project, "--at start", commands), &["$1 = 1"]);
}

#[needs(cc, strip, gdb, ptrace, fixed_addresses)]
#[test]
fn a_rebuilt_program_ends_the_session() {
    let project = c_project("\"./p crash\"", "wait 1s");
    // This is like a build without `-g`: another file with the same trace.
    project.shell("strip -g -o rebuilt p");
    let commands = "shell mv rebuilt p; reverse-continue";
    assert_in_order(&run(master(&project, "debug s.txt --").args(batch(commands))), &["was rebuilt", "exit status: 4"]);
}

/// Two threads count to 18 in turns. The model is the counter, and whether a thread stands before its increment.
#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn random_walks_agree_with_a_model() {
    for seed in 0..4 {
        let mut commands = "break tick; ignore 1 9; continue".to_owned();
        let (mut count, mut is_before, mut expected) = (9, true, Vec::new());
        let mut is_past_breakpoint = false;
        for index in 1..=25 {
            let draw = Draw::of(seed).numbered(index);
            let is_forward = count < 2 || count < 16 && draw.named("direction").below(2) == 0;
            let is_watch = draw.named("kind").below(2) == 0;
            count +=
                if is_forward { i32::from(is_watch || is_before) } else { -i32::from(is_watch || !is_past_breakpoint) };
            // On x86-64 the increment is the first instruction of its line.
            is_past_breakpoint = !is_forward && is_watch && cfg!(target_arch = "aarch64");
            is_before = !(is_forward && is_watch);
            let point = if is_watch { "watch count" } else { "break tick" };
            commands +=
                &format!("; delete; {point}; {}continue; print count", if is_forward { "" } else { "reverse-" });
            expected.push(format!("${index} = {count}\n"));
        }
        let project = c_project(if seed % 2 == 0 { "\"./p tick\"" } else { "\"./p tick\" threads=random" }, "wait 60s");
        assert_in_order(&gdb(&project, "--at start", &commands), &Vec::from_iter(expected.iter().map(String::as_str)));
    }
}

fn assert_panic_is_debugged(compiler: &str, source: &str, function: &str, variable: &str) {
    let project = project_with("run \"./p\" network=ip\ncluster servers=1\nwait 1s\n", compiler, source);
    let output = gdb(
        &project,
        "",
        &format!("bt; break {function}; reverse-continue; reverse-continue; next; next; changes {variable}"),
    );
    assert_in_order(
        &output,
        &["deposit (", "account=3", "account=3", "account=2", "// panics", "on s1 panics", "sets 1 in "],
    );
}

#[needs(gdb, rustc, ptrace, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn gdb_starts_at_a_rust_panic() {
    assert_panic_is_debugged("rustc -g", "subject.rs", "subject::deposit", "balances[1]");
}

#[needs(gdb, go, ptrace, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn gdb_starts_at_a_go_panic() {
    assert_panic_is_debugged("go -gcflags=-N", "subject.go", "subject.go:10", "'main.balances'.array[1]");
}

#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
fn going_backwards_works_in_a_default_container() {
    let project = c_project("\"./p crash\"", "wait 2s");
    let mut master = master_on("docker", project.path());
    let output = run(master.args(["debug", "s.txt", "--"]).args(batch("watch slot; reverse-continue")));
    assert_in_order(&output, &["evict", "// clears"]);
}
