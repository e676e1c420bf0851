//! Where gdb starts, and how it moves forwards.

use test_needs::needs;

use super::{WITHOUT_SYSTEM_SYMBOLS, assert_same_as_plain_run, batch, c_project, debug, gdb, master, run};
use crate::supervisor::setup::sample;
use crate::support::hosts::master_on;
use crate::support::project::Project;
use crate::support::pseudo_terminal::seen::Seen;
use crate::support::text::assert_in_order;
use crate::support::waiting::with_limit_from;

#[needs(cc, gdb, ptrace)]
#[test]
fn gdb_starts_at_the_crash_wherever_the_process_is() {
    let cases = [
        ("\"./p child\" folder={copy}", "wait 2s\nexec s1 \"false\""),
        ("\"./p crash\"", "wait 2s"),
        ("\"sh -c './p crash; exit 1'\" folder={project}", "wait 2s"),
        ("\"sleep 9\"", "exec s1 \"./p crash\""),
    ];
    for (program, lines) in sample(4, cases) {
        let output = gdb(&c_project(program, lines), "", "bt; print other");
        assert_in_order(&output, &["// crashes", " in main ", "$1 = 4", "is about to die of SIGSEGV, at 1.25"]);
    }
}

#[needs(cc, ptrace)]
#[test]
fn an_expected_crash_of_an_earlier_command_is_not_the_failure() {
    let project = c_project("\"./p tick\"", "! exec s1 \"./p crash\"\nexpect output s1 contains done within 1s");
    assert_in_order(&debug(&project, "--gdb true", &[]), &["p (pid 10100) on s1 has been idle"]);
}

#[needs(cc, gdb, ptrace)]
#[test]
fn a_time_or_a_line_selects_the_state() {
    let project = c_project("\"./p crash\"", "wait 600ms\nwait 200ms\nkill s1\nwait 1s");
    for (point, value) in sample(5, [("251ms", 1), ("249ms", 0), ("4", 2), ("5", 3), ("1.5s", 3)]) {
        assert_in_order(&gdb(&project, &format!("s1 --at {point}"), "print other"), &[&format!("$1 = {value}\n")]);
    }
}

#[needs(cc, gdb, ptrace)]
#[test]
fn single_steps_change_nothing_that_the_program_can_see() {
    let project = c_project("\"./p fragile\"", "wait 1s\nlog s1");
    // The steps end at `dprintf`, which follows all that they could disturb.
    let commands = "tbreak fragile; continue; tbreak dprintf; stepi 700; bt; break spin; continue; next";
    let output = gdb(&project, "--at start", commands);
    assert_in_order(&output, &["// reads", "dprintf", "// has spun"]);
    assert_same_as_plain_run(&project, &output);
}

#[needs(cc, gdb, ptrace)]
#[test]
fn a_breakpoint_on_a_syscall_that_blocks_hides_no_other_thread() {
    let project = c_project("\"./p fragile\"", "wait 1s");
    project.write("to-syscall", "while *(short *)$pc != 0x050f\nstepi\nend\n");
    let commands = "tbreak fragile; continue; source to-syscall; break *$pc; ignore 2 9; break tick; continue";
    assert_in_order(&gdb(&project, "--at start", commands), &["Thread 2 hit Breakpoint 3, tick"]);
}

#[needs(cc, gdb, ptrace)]
#[test]
fn breakpoints_reach_a_loaded_library_and_no_child() {
    let project = c_project("\"./p family\"", "wait 1s\nexpect output s1 contains \"3 1792 0\"");
    let commands = "set breakpoint pending on; break cbrt; break tick; continue; print $xmm0.v2_double[0]; continue";
    assert_in_order(&gdb(&project, "--at start", commands), &["Breakpoint 1, ", "$1 = 27", "Breakpoint 2, tick"]);
}

#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
fn every_hit_counts_among_stalls() {
    let project = c_project("\"./p tick\" threads=random", "wait 60s");
    let output = gdb(&project, "--at start", "break tick; ignore 1 99; continue; info breakpoints; print count");
    assert_in_order(&output, &["already hit 18 times", "$1 = 18", "the process does not run after this point"]);
}

#[needs(cc, gdb, ptrace, fixed_addresses)]
#[test]
fn a_session_follows_restarts_in_both_directions() {
    let project = c_project("\"./p recover {data}/file\"", "wait 1s\ncrash s1\nrestart s1\nkill s1\nrestart s1");
    let output = gdb(
        &project,
        "--at start",
        "break recovered; continue; continue; continue; reverse-continue; reverse-continue",
    );
    assert_in_order(&output, &["starts=1", "starts=2", "starts=4", "starts=2", "starts=1"]);
}

#[needs(cc, gdb, ptrace)]
#[test]
fn whatever_would_change_the_run_is_refused() {
    let commands = "print other = 9; print $rax = 9; call tick(); signal SIGUSR1; rwatch other; continue; delete; \
                    watch buffer; continue; print other";
    let output = gdb(&c_project("\"./p crash\"", "wait 1s"), "--at 300ms", commands);
    let reasons =
        ["$1 = 1", "read-only", "read-only", "may-call-functions", "a signal would", "only changes", "2 aligned"];
    assert_in_order(&output, &reasons);
}

#[needs(cc, gdb, ptrace)]
#[test]
#[ignore = "slow"]
fn time_in_the_debugger_does_not_count_towards_the_step_limit() {
    let project = c_project("\"./p tick\"", "wait 1s");
    let (_, output) = with_limit_from(4, "$1 = 1", |seconds| {
        let commands = format!("break tick; continue; shell sleep {seconds} 1 && echo slept; continue; print count");
        run(master(&project, &format!("debug s.txt --at start --trace-hash --step-limit {seconds} --"))
            .args(batch(&commands)))
    });
    assert_in_order(&output, &["slept", "$1 = 1"]);
    assert_same_as_plain_run(&project, &output);
}

#[needs(cc, gdb, ptrace)]
#[test]
fn ctrl_c_stops_a_program_that_computes_and_not_the_session() {
    let project = c_project("\"./p compute\"", "wait 500ms\nwait 1s");
    let mut command = master(&project, "debug s.txt --at 4 -- -nx -iex");
    let mut terminal = Seen::start("dumb", command.arg(WITHOUT_SYSTEM_SYMBOLS));
    terminal.wait_for("(gdb) ");
    terminal.press("watch count\ncontinue\n");
    terminal.wait_for("New value = 1");
    // Before it has resumed the process, gdb keeps Ctrl-C to itself.
    terminal.press("set pagination off\nset debug remote 1\n");
    for command in ["condition 1 count < 0", "delete 1", "frame"] {
        terminal.press(&format!("{command}\ncontinue\n"));
        terminal.wait_for("vCont;c");
        terminal.press("\x03");
        terminal.wait_for("received signal SIGINT");
        terminal.wait_for("(gdb) ");
    }
    terminal.press("detach\nquit\n");
    assert!(terminal.end().success());
}

#[needs(cc, gdb, ptrace)]
#[test]
fn a_host_with_random_addresses_lacks_only_going_backwards() {
    let project = c_project("\"./p crash\" folder={copy}", "wait 2s");
    let mut master = master_on("docker,no-placement", project.path());
    master.args(["debug", "s.txt", "--at", "1s", "--"]).args(batch("watch slot; continue; continue; reverse-continue"));
    assert_in_order(&run(&mut master), &["evict", "SIGSEGV", "// crashes", "going backwards needs the same addresses"]);
}

#[needs(sed, gdb, ptrace)]
#[test]
fn a_maelstrom_program_can_be_stopped_before_init() {
    let project = Project::with_script("run \"sed -u -f init.sed\"\ncluster servers=2\nwait 100ms\n");
    project.write(
        "init.sed",
        r#"/"init"/!d; s/lockstep/x/; s/dest/src/; s/src/dest/; s/msg_id/in_reply_to/; s/"init/&_ok/"#,
    );
    let output = gdb(&project, "s2 --at start", "set breakpoint pending on; break write; continue; x/s $rsi");
    assert_in_order(&output, &["init_ok", "on s2 starts"]);
}

#[needs(etcd, gdb, ptrace, fixed_addresses)]
#[test]
#[ignore = "slow"]
fn a_member_of_a_partitioned_etcd_cluster_runs_as_without_gdb() {
    let project = Project::with_script(include_str!("../../../examples/etcd.yaml"));
    // The program has no symbols, but each thread waits in code that it will come back to.
    let commands =
        "info threads; thread apply all -q break *$pc; continue; continue; stepi 50; reverse-continue; monitor when";
    assert_in_order(
        &gdb(&project, "s1 --at 5s", commands),
        &["waits", "hit Breakpoint", "hit Breakpoint", "hit Breakpoint"],
    );
    debug(&project, "s1 --at 5s --core core", &[]);
    assert!(project.join("core").metadata().unwrap().len() < 1 << 30);
}
