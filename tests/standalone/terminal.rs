//! `server 1` and `client 1` on a terminal.

use std::os::unix::process::ExitStatusExt as _;

use super::harness::{Cluster, Plan};
use crate::support::messages::message;
use crate::support::pseudo_terminal::seen::Seen;

/// The characters that the keys send.
const CTRL_C: &str = "\u{3}";
const CTRL_D: &str = "\u{4}";
const TAB: &str = "\t";

/// Types a line again and again, until its answer is `wanted`, and no longer `before`.
fn press_until(seen: &mut Seen, line: &str, wanted: &str, before: &str) {
    loop {
        seen.press(&format!("{line}\r"));
        if seen.wait_for_one_of(&[wanted, before]) == wanted {
            return;
        }
    }
}

fn server(cluster: &Cluster, arguments: &[&str]) -> Seen {
    let mut seen = Seen::start("xterm", &cluster.server_command(&[&["1"], arguments].concat()));
    seen.wait_for("server 1> ");
    seen
}

fn client(cluster: &Cluster) -> Seen {
    let mut seen = Seen::start("xterm", &cluster.client_command(&["1"]));
    seen.wait_for("client 1> ");
    seen
}

/// Three servers, of which the first is on a terminal.
fn with_server(arguments: &[&str]) -> (Cluster, Seen) {
    let mut cluster = Cluster::planned(Plan::by_port("multi-paxos"));
    let seen = server(&cluster, arguments);
    cluster.start(2);
    cluster.start(3);
    assert_eq!(cluster.answers(9, "put 'a' 1\n"), ["success"]);
    (cluster, seen)
}

#[test]
fn server_prompt_completes_commands_and_shows_state() {
    let (_cluster, mut seen) = with_server(&[]);
    // The remark came while the prompt was shown, and stands above it.
    seen.wait_for("connected to server 2");
    seen.wait_for("server 1> ");
    press_until(&mut seen, "print depth", "\n1\r\n", "\n0\r\n");
    seen.wait_for("server 1> ");
    seen.press(&format!("printKVS{TAB}\r"));
    seen.wait_for("a:1\r\n");
    seen.wait_for("server 1> ");
    seen.press("putt\r");
    seen.wait_for(&message("unknown-command", &["`putt`"]));
    seen.wait_for("server 1> ");
    seen.press("e\r");
    seen.assert_left(0);
}

#[test]
fn messages_are_shown_above_the_line_that_is_typed() {
    let (_cluster, mut seen) = with_server(&["--debug=all"]);
    seen.wait_for("s1 -> s2 heartbeat");
    seen.press("print de");
    for _ in 0..3 {
        seen.wait_for("s2 -> s1 heartbeat");
    }
    seen.wait_for("server 1> print de");
    seen.press("pth\r");
    seen.wait_for_one_of(&["\n1\r\n", "\n0\r\n"]);
    seen.press(CTRL_C);
    seen.assert_left(130);
}

#[test]
fn server_exits_on_eof_and_interrupt() {
    for (keys, code) in [(CTRL_C, 130), (CTRL_D, 0), ("exit\r", 0), ("quit\r", 0)] {
        let cluster = Cluster::planned(Plan::by_port("multi-paxos"));
        let mut seen = server(&cluster, &[]);
        assert!(!seen.terminal.is_ordinary(), "the line editor has not taken the terminal");
        seen.press(keys);
        seen.assert_left(code);
    }
}

/// As in a shell: the user thinks again, and the server goes on.
#[test]
fn an_interruption_drops_the_line_that_is_typed_and_says_how_to_leave() {
    let cluster = Cluster::planned(Plan::by_port("multi-paxos"));
    for (mut seen, prompt) in [(server(&cluster, &[]), "server 1> "), (client(&cluster), "client 1> ")] {
        seen.press(&format!("failProcess{CTRL_C}"));
        seen.wait_for("failProcess^C  (press Ctrl-D or type `exit` to quit)");
        seen.wait_for(prompt);
        // What is typed ahead is kept.
        seen.press(&format!("fail{CTRL_C}helpp\u{7f} nominate\r"));
        seen.wait_for("example: nominate");
        seen.wait_for(prompt);
        seen.press(CTRL_C);
        seen.assert_left(130);
    }
}

#[test]
fn terminal_mode_is_restored_after_a_crash() {
    let (mut cluster, mut seen) = with_server(&[]);
    seen.press("failProcess\r");
    assert_eq!(seen.end().signal(), Some(9), "{}", seen.text);
    assert!(seen.terminal.is_ordinary());
    assert_eq!(cluster.answers(9, "get 'a'\n"), ["1"]);
    cluster.assert_all_run();
}

#[test]
fn late_response_appears_above_the_prompt() {
    let mut cluster = Cluster::planned(Plan::by_port("multi-paxos"));
    let mut seen = client(&cluster);
    seen.press(&format!("get 'late'{TAB}\r"));
    seen.wait_for("`get 'late'` is waiting: no server is reachable at 127.0.0.1:");
    seen.wait_for("client 1> ");
    seen.press("put 'b' ");
    seen.wait_for("put 'b' ");
    (1..=3).for_each(|id| cluster.start(id));
    seen.wait_for("KEY_DOES_NOT_EXIST\r\n");
    seen.wait_for("client 1> put 'b' ");
    seen.press("2\r");
    seen.wait_for("success\r\n");
    seen.wait_for("client 1> ");
    seen.press("get 'b'\r");
    seen.wait_for("\n2\r\n");
    seen.wait_for("client 1> ");
    seen.press("get [b]\r");
    seen.wait_for(&message("quote-hint", &["'b'"]));
    seen.wait_for("client 1> ");
    seen.press(CTRL_D);
    seen.assert_left(0);
}

#[test]
fn an_operation_that_waits_can_be_interrupted() {
    let cluster = Cluster::planned(Plan::by_port("multi-paxos"));
    // ^C works while the client waits for an answer, and at the prompt.
    for is_told in [None, Some("is waiting: no server is reachable")] {
        let mut seen = client(&cluster);
        seen.press("put 'a' 1\r");
        seen.wait_for("\n");
        match is_told {
            None => seen.wait_until_idle(),
            Some(text) => {
                seen.wait_for(text);
                seen.wait_for("client 1> ");
            }
        }
        seen.press(CTRL_C);
        seen.wait_for("`put 'a' 1` was never sent");
        seen.assert_left(130);
    }
}

#[test]
fn client_exits_on_request() {
    let cluster = Cluster::planned(Plan::by_port("multi-paxos"));
    for (keys, code) in [("e\r", 0), ("exit\r", 0), ("quit\r", 0), (CTRL_C, 130), (CTRL_D, 0)] {
        let mut seen = client(&cluster);
        seen.press(keys);
        seen.assert_left(code);
    }
}
