//! Tests names for servers, expectations on their state, and snapshots by a command: above all, that each can fail.

use test_needs::needs;

use crate::support::binary::{Run, golden};
use crate::support::in_memory::output_in_memory;
use crate::support::sampling::staggered;

const RAFT: &str = "cluster servers=3 clients=1 protocol=raft\nput c1 a 1\nwait 1s\nlet old = leader\n";
const SLEEPERS: &str = "run \"sleep 1000\" network=ip\ncluster servers=2\n";

/// Runs `start` followed by the lines of each case, and asserts the exit code and a part of the output.
fn assert_cases(start: &str, cases: &[(&str, i32, &str)]) {
    for (lines, code, part) in cases {
        let script = format!("{start}{lines}\n");
        let has_program = script.starts_with("run ") || script.contains("- run: ");
        let printed = if has_program { golden(&Run::start(&[], script).end()) } else { output_in_memory(&script) };
        assert!(printed.starts_with(&format!("exit code: {code}\n")) && printed.contains(part), "{lines}\n{printed}");
    }
}

#[test]
fn expectations_fail_on_wrong_or_unknown_state() {
    assert_cases(
        RAFT,
        &[
            ("expect store s1 a == 2", 1, "s1 has `1`"),
            ("expect chain old prefix-of leader", 1, "both sides are s"),
            ("delay old * 2s\nexpect leader != old within 5s", 1, "to 12s; give `cluster` `timeout=300ms`"),
            ("expect store s1 a != 1", 1, "`expect store s1 a != 1` failed"),
            ("expect store s1 b != ERR_KEY", 1, "s1 has `ERR_KEY`"),
            ("c1: put 7 8\nexpect store old 7 != 8", 1, "has `8`"),
            ("expect get c1 a != 1", 1, "the value `1`"),
            ("kill old\nexpect store old a != 2", 1, "is dead"),
            ("kill old\nexpect chain old length != 2", 1, "is dead"),
            ("kill old\nexpect store all a == 1", 0, ""),
            ("kill all\nexpect store all a != 2", 1, "no such server"),
            ("kill all\nexpect chain all length <= 9", 1, "no such server"),
            ("pause s2\nexpect store all a == 1", 1, "`resume s2` first"),
            ("kill old\nexpect store leader a != 2", 1, "no such server"),
            ("let other = follower\nkill old\nexpect store leader,other a == 1", 1, "no such server"),
            ("kill old\nexpect leader != old", 1, "no leader"),
            ("kill old\nexpect alive all", 1, "is dead"),
            ("kill old\nexpect not alive all", 1, "is alive"),
            ("expect leader != old within 1s", 1, "the leader is"),
            ("expect leader count < 1", 1, "1 leader"),
            ("expect chain all length > 1", 1, "s1 has 1 block (likewise s2, s3)"),
            ("isolate old\nput c1 a 2\nexpect store all a != 1", 1, "has `1`"),
            ("isolate old\nput c1 a 2\nexpect chain leader prefix-of old", 1, "not a prefix"),
            ("expect store s1 a != '1'", 5, "punctuation"),
            ("expect store s1 'a' != 1", 5, "punctuation"),
            ("kill old\nlet old = leader\nwait 2s\nexpect leader != old", 5, "names no server"),
        ],
    );
}

#[test]
fn lines_without_a_meaning_are_refused() {
    assert_cases(
        RAFT,
        &[
            ("let leader = s1", 2, "reserved"),
            ("kill s1,s2\nexpect store majority a == 1", 2, "at random"),
            ("expect not alive minority", 2, "at random"),
            ("let s4 = s1", 2, "node ID"),
            ("kill olld", 2, "did you mean `old`?"),
            ("when s1 dies: let new = leader", 2, "a line of its own"),
            ("crash old at call 1", 2, "known before the run"),
            ("expect leader != follower", 2, "cannot be compared"),
            ("expect not get c1 a != 1", 2, "cannot be combined"),
            ("expect chain all prefix-of old", 2, "single servers"),
            ("expect stores equal within 2s every 1s", 2, "applies only"),
            ("expect get c1 a == 1 within 2s every 0s", 2, "at least 1ms"),
            ("drop follower s1 -> s2", 2, "unknown message type `follower`"),
            ("snapshot a exec=\"ls\"", 2, "network=ip"),
        ],
    );
    assert_cases("", &[("cluster servers=3 timeout=0s", 2, "out of range")]);
    assert_cases(
        SLEEPERS,
        &[
            ("par\nsnapshot a exec=\"ls\"\nend", 2, "not allowed inside `par`"),
            ("snapshot a exec=\"ls\" parts=output", 2, "cannot be combined"),
        ],
    );
}

#[needs(ptrace)]
#[test]
fn a_command_shows_the_state_of_any_program() {
    let count = "expect exec s1 \"sh -c 'echo >> {data}/n; wc -l < {data}/n'\" == 0 within 5s every 2s";
    let cases = [
        ("snapshot a exec=\"echo x\"", 0, "s1, s2: output of 1 line\n"),
        ("kill s2\nsnapshot a exec=\"echo {name}\"", 0, "  s1\ns2: dead\n"),
        ("snapshot a exec=\"true\"", 0, "printed nothing"),
        ("snapshot a exec=\"false\"", 1, "`false`"),
        ("kill all\nsnapshot a exec=\"echo x\"", 5, "captures nothing"),
        ("expect exec all \"echo {name}\" != s2", 1, "on s2"),
        (count, 1, "the output \"4\""),
    ];
    assert_cases(SLEEPERS, &staggered(cases, 6, 0));
    assert_cases(SLEEPERS.trim_end(), &[(" timeout=1s", 5, "`timeout` reaches only")]);
}

#[needs(ptrace)]
#[test]
fn a_restarted_server_gains_only_peers_with_its_own_command() {
    let script = "run \"sh -c 'echo {servers:NAME} > {data}/peers; exec sleep 1000'\" network=ip\njoinServer 1\njoinServer 2\n\
                  run \"sleep 1000\" network=ip\njoinServer 3\nkill s1\nrestart s1\nwait 1s\n";
    assert_cases(script, &[("exec s1 \"cat {data}/peers\"", 0, "s1,s2\n")]);
}

#[test]
fn sums_expand_without_a_network() {
    let output = Run::start(&[], "run \"sh -c 'echo port {id+5000} >&2; exit 1'\"\ncluster servers=1\n").end();
    assert!(golden(&output).contains("port 5001"), "{}", golden(&output));
}

#[test]
fn names_work_in_yaml() {
    let start = "cluster: {servers: 3, clients: 1}\nsteps:\n- let: slow = s1\n- put: [c1, a, b c]\n";
    assert_cases(
        start,
        &[
            ("- slow: print kv", 0, "a:b c"),
            ("- disk: [s1, slow, 1ms]\n- kill: [s2, slow]\n- expect: alive slow", 1, "s1 is dead"),
            ("- expect: [store, slow, a, \"!=\", b c, within, 1s, my message]", 1, "my message"),
            ("- expect: [not alive s1, within 1s, my message]", 1, "my message"),
        ],
    );
}

#[test]
fn a_message_in_yaml_may_be_the_word_every() {
    let start = "cluster: {servers: 1, clients: 1}\nsteps:\n  - expect: [get, c1, a, ==, 1, within, 1s, ";
    assert_cases(start, &[("every]", 1, "(\"every\")"), ("every, 500ms, stale]", 1, "(\"stale\")")]);
}

#[test]
fn an_option_within_the_command_of_run_is_pointed_out() {
    assert_cases("steps:\n", &[("- run: serve network=ip", 0, "`- run: {command: COMMAND, network: ip}`")]);
}

#[needs(ptrace)]
#[test]
fn only_a_silent_program_without_a_terminal_is_suspected_of_buffering() {
    for (console, warns) in [("log", true), ("terminal", false)] {
        let script = format!(
            "run \"sleep 9\" network=ip console={console}\ncluster servers=1\nexpect not output s1 contains x\n"
        );
        assert_eq!(golden(&Run::start(&[], script).end()).contains("printed nothing at all"), warns, "{console}");
    }
}
