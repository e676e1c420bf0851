//! After `resume`, a program finds all that has arrived. `socket_sequences.rs` compares most waits with Linux.

use test_needs::needs;
use test_series::runs_all_cases;

use super::setup::output_of;
use crate::support::binary::stdout_of;
use crate::support::project::Project;

fn project() -> Project {
    Project::with_program("program", "cc -pthread tests/supervisor/pauses.c")
}

/// Returns a script in which the deadline of a wait passes during a pause. `commands` directly precede `resume`.
fn script(mode: &str, commands: &str) -> String {
    format!(
        "run \"./program {mode} {{id}}\" network=ip\ncluster servers=2\ndelay s1 s2 60ms\nwait 1001ms\n\
         pause s1\nwait 5s\n{commands}\nresume s1\nwait 100ms\nexpect output s1 contains done\n"
    )
}

#[needs(cc, ptrace)]
#[test]
fn no_wait_times_out_if_its_packet_has_arrived() {
    let project = project();
    for mode in ["connect", "accept", "user-timeout", "alarm"] {
        output_of(project.path(), &script(mode, ""));
    }
    if runs_all_cases() {
        output_of(project.path(), &script("busy", ""));
    }
}

#[needs(cc, ptrace)]
#[test]
fn a_command_during_the_pause_ends_no_wait() {
    output_of(project().path(), &script("read", "exec s1 \"true\""));
}

#[needs(ptrace)]
#[test]
fn a_program_that_a_command_wakes_runs_only_after_resume() {
    let programs_and_commands = [
        ("read line <> /run/fifo", "echo > /run/fifo"),
        ("read line < /run/fifo", "exec 3<> /run/fifo; echo >&3; sleep 9 &"),
        ("trap : USR1; sleep 99 & wait", "kill -USR1 `cat /run/pid`"),
        ("until test -e /run/flag; do :; done", "touch /run/flag"),
    ];
    for (wait, wake) in programs_and_commands {
        let project = Project::new();
        project.write("program", format!("echo $$ > /run/pid; mkfifo /run/fifo; {wait}; touch /run/woken; sleep 99"));
        let script = format!(
            "run \"sh program\" network=ip\ncluster servers=1\npause s1\nexec s1 \"sh -c '{wake}'\"\nwait 2s\n\
             exec s1 \"true\"\nexec s1 \"test ! -e /run/woken\"\nresume s1\nwait 2s\npause s1\n\
             exec s1 \"test -e /run/woken\"\n"
        );
        stdout_of(&project.run(&["--time", "virtual"], script));
    }
}

/// The end of the command replaces the timer that waits for the paused node.
#[needs(ptrace)]
#[test]
fn a_timer_that_is_set_during_a_pause_ends_with_its_node() {
    let script = "run \"sleep 9\" network=ip\ncluster servers=1\npause s1\n! exec s1 \"sleep 1\" within 2s\nresume s1\n\
                  wait 1s\nkill s1\nwait 10s\n";
    output_of(Project::new().path(), script);
}

#[needs(cc, ptrace)]
#[test]
fn a_backlog_causes_as_many_packets_as_its_messages_do_one_by_one() {
    let project = Project::with_program("probe", "cc tests/supervisor/appends.c");
    let script = "run \"./probe serve {data} 7000\" port=7000\ncluster servers=1 clients=1\n\
                  async a = exec c1 \"./probe append 10.0.0.1 a\"\nwait 2500us\npause s1\nwait 1500ms\nresume s1\nawait a\nwait 1s\n";
    let transcript = stdout_of(&project.run(&["-v"], script));
    assert!(transcript.contains("end: 17 messages"), "{transcript}");
}

#[needs(cc, ptrace)]
#[test]
fn a_second_pause_may_interrupt_the_steps_of_the_backlog() {
    let commands = "when s1 sends tcp:80: pause s1\nresume s1\nwait 1s";
    output_of(project().path(), &script("read", commands));
}

#[needs(cc, ptrace)]
#[test]
fn a_cut_loses_the_backlog_only_until_the_program_has_got_it() {
    let project = project();
    let before = project.run(&["-v"], script("read", "cut s2 -> s1"));
    assert!(String::from_utf8_lossy(&before.stdout).contains("recv: EAGAIN"), "{before:?}");
    let after = stdout_of(&project.run(&["-v"], script("read", "when s1 sends tcp:80: cut s2 -> s1")));
    assert!(after.contains(" 1 lost"), "only the acknowledgement of the response is lost: {after}");
}

#[needs(cc, ptrace)]
#[test]
fn threads_wake_in_the_order_of_their_events() {
    let project = project();
    stdout_of(&project.run(&["--out", "record"], script("read", "")));
    assert_eq!(project.read("record/nodes/s1/log"), "tick\ndone\n");
}

#[needs(cc, ptrace)]
#[test]
fn a_maelstrom_program_finds_its_messages_on_stdin_also_in_a_replay() {
    let project = project();
    let script = "run \"./program\"\nnodes 1\njoinClient c1 n0\npause n0\nwait 4s\nasync a = get c1 x\nwait 10ms\nresume n0\n\
                  await a\nexpect get c1 x == 0\n";
    let transcript = stdout_of(&project.run(&["-v", "--out", "record"], script));
    assert!(transcript.contains("end: 4 messages"), "{transcript}");
    stdout_of(&project.run_line("replay record"));
}
