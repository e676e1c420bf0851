//! Tests that terms, counts of messages and lasting conditions can fail, and never pass without evidence.

use test_needs::needs;
use test_series::one_of;

use super::{assert_says, master, project_with};
use crate::support::in_memory::output_in_memory;

const RAFT: &str = "cluster servers=3 clients=1 protocol=raft\nput c1 a 1\nlet old = leader\nlet other = follower\n";
const GOSSIP: &str = "cluster servers=2 clients=1\nput c1 a 1\n";
const NETWORKED: &str = "run \"sleep infinity\" network=ip\ncluster servers=2\n";

/// Runs the lines of each case after `start`, and compares the exit code and a part of the output.
#[track_caller]
fn assert_cases(start: &str, cases: &[(&str, i32, &str)]) {
    for (lines, code, part) in cases {
        let script = format!("{start}{lines}\n");
        let has_program = script.contains("run \"");
        let output = if has_program { master(&project_with(&script), "s.txt") } else { output_in_memory(&script) };
        assert_says(&format!("{output}\n{lines}"), *code, part);
    }
}

#[test]
fn a_wrong_or_unknown_term_fails() {
    assert_cases(
        RAFT,
        &[
            ("expect term old >= 2 within 1s", 1, "has term 1"),
            ("expect not term leader == 1", 1, "found that the leader, s"),
            ("kill s1\nexpect not term s1 == 7", 1, "s1 is dead"),
            ("pause s1\nexpect term s1 == 1", 1, "s1 is paused"),
            ("kill all\nexpect not term leader == 7", 1, "found no leader"),
            // The old leader keeps its term, but is no longer the one that leads.
            ("isolate old\nexpect term leader == 1 for 5s", 1, "has term 2; the condition stopped holding"),
            ("expect term majority == 1", 2, "would choose new servers at random"),
        ],
    );
}

#[test]
fn a_ballot_is_a_term() {
    let election = "expect term leader == 0\nkill leader\nexpect term leader == 1 within 5s for 1s";
    assert_cases(
        "cluster servers=3 clients=1 protocol=multi-paxos\nput c1 a 1\n",
        &[(election, 0, ""), ("expect term all > 0", 1, "s1 has term 0")],
    );
}

#[test]
fn terms_are_refused_where_there_are_none() {
    assert_cases(GOSSIP, &[("expect term s1 == 0", 2, "gossip, which has no terms or ballots")]);
    assert_cases(NETWORKED, &[("expect term s1 == 0", 2, "they do not report a term")]);
}

#[test]
fn messages_are_counted_by_type_link_and_direction() {
    assert_cases(
        GOSSIP,
        &[
            ("expect messages write c1 -> s1 == 0", 1, "found 1 message\n"),
            ("expect messages s1 -> c1 == 0", 1, "found 1 message\n"),
            ("expect messages s1 c1 == 0", 1, "found 2 messages\n"),
            ("expect messages c1 s2 > 0", 1, "found 0 messages\n"),
            ("expect not messages > 0", 1, "messages\n"),
            ("cut s1 s2\nput c1 a 2\nexpect messages write s1 -> s2 < 2", 1, "found 2 messages\n"),
            ("duplicate s1 s2 100%\nput c1 a 2\nexpect messages write s1 -> s2 > 2", 1, "found 2 messages\n"),
            ("async b = put c1 a 2\nexpect messages c1 -> * == 0 since b", 1, "1 message since `b` began (1 before)"),
            ("expect messages c1 -> * >= 1 within 1s", 1, "0 messages since this check began (1 before)"),
        ],
    );
    assert_cases(RAFT, &[("expect messages old -> * < 3 for 5s", 1, "the condition stopped holding at")]);
}

#[test]
fn a_count_of_nothing_does_not_pass() {
    assert_cases(
        RAFT,
        &[
            ("expect messages apend == 0", 2, "did you mean `append`?"),
            ("expect messages leader -> old == 0", 5, "no link between these nodes"),
            ("kill all\nexpect messages leader -> * == 0", 5, "`leader` stands for no server"),
            ("when s1 dies: async b = get c1 a\nexpect messages == 0 since b", 1, "`b` has not started"),
            ("expect messages < 5 within 1s", 2, "write `for` in place of `within`"),
            ("expect messages > 5 for 1s", 2, "write `within` in place of `for`"),
            ("expect messages > 5 within 1s for 1s", 2, "write two checks"),
            ("expect messages minority -> * == 0", 2, "would choose new servers at random"),
        ],
    );
    assert_cases("", &[("expect messages == 0", 5, "no server that could send")]);
}

#[needs(python3)]
#[test]
fn a_program_must_have_sent_the_type_and_reported_the_term() {
    assert_cases(
        "run \"python3 idle.py errors\"\nnodes 1\njoinClient c1 n0\n! get c1 x\n",
        &[
            ("expect messages eror == 0", 5, "did you mean `error`?"),
            (
                "expect messages error c1 -> * == 0\nexpect not term n0 == 1",
                1,
                "s.txt:6: `expect not term n0 == 1` failed",
            ),
        ],
    );
}

#[test]
fn a_lasting_condition_fails_when_it_stops_holding() {
    assert_cases(
        RAFT,
        &[
            ("isolate old\nexpect leader == old for 5s", 1, "; the condition stopped holding at "),
            ("isolate old\nexpect leader count == 1 within 1s for 5s", 1, "found 2 leaders; the condition stopped"),
            ("kill old\nexpect leader != old for 5s", 1, "must hold from the start"),
            ("kill old\nexpect leader == old within 1s for 5s", 1, "within 1s for 5s` failed"),
            ("delay * * 10ms\nasync b = put c1 a 2\nexpect store old a == 1 for 1s", 1, "after 30ms"),
            ("delay * * 10ms\nasync b = put c1 a 2\nexpect chain old length == 1 for 1s", 1, "after 30ms"),
            ("delay * * 10ms\nasync b = put c1 a 2\nexpect not answered b for 1s", 1, "after 40ms"),
        ],
    );
}

#[test]
fn a_violation_within_one_instant_is_seen() {
    // The first `when` kills a server, and the second restarts it before any other event.
    let restart =
        "when s1 sends write to s2: kill s2\nwhen s2 dies: restart s2\ndelay c1 s1 10ms\nasync b = put c1 a 2\n";
    // Both servers apply this write at the same instant, one after the other.
    let write = "delay s1 s2 0ms\ndelay c1 s1 10ms\nasync b = put c1 a 2\n";
    assert_cases(
        GOSSIP,
        &[
            (&format!("{restart}expect alive s2 for 1s"), 1, "stopped holding at 0.012000 s, after 10ms"),
            (&format!("{write}expect stores equal for 1s"), 1, "stopped holding at 0.012000 s, after 10ms"),
        ],
    );
}

#[test]
fn for_is_refused_where_it_has_no_meaning() {
    assert_cases(
        RAFT,
        &[
            ("expect get c1 a == 1 for 1s", 2, "would miss a brief violation"),
            ("async b = get c1 a\nexpect answered b for 1s", 2, "once true, this stays true"),
            ("expect alive all for 0s", 2, "lets no time pass"),
        ],
    );
    assert_cases(
        NETWORKED,
        &[
            ("expect exec s1 \"true\" == a for 1s", 2, "would miss a brief violation"),
            ("expect output s1 contains a for 1s", 2, "once true, this stays true"),
            ("expect exit s1 for 1s", 2, "once true, this stays true"),
            ("expect outputs equal for 1s", 2, "do not print at the same instant"),
            ("expect not exit s1 within 1s for 1s", 2, "waiting cannot help"),
            ("role \"true\"\nexpect leader == s1 for 1s", 2, "cannot watch the leader"),
        ],
    );
}

#[needs(ptrace)]
#[test]
fn forbidden_output_and_exits_are_watched_for_a_time() {
    assert_cases(
        "run \"sh -c 'echo up; sleep 1; echo down'\" network=ip\ncluster servers=1\n",
        &[
            ("expect not output s1 contains down for 100ms\nexpect not exit s1 for 100ms", 0, ""),
            ("expect not output s1 contains down for 5s", 1, "printed \"down\"; the condition stopped holding at 1."),
            ("expect not exit s1 for 5s", 1, "the condition stopped holding at 1."),
        ],
    );
}

#[test]
fn yaml_has_for_in_each_notation() {
    let steps = [
        "{that: alive s2, for: 1s, message: mine}",
        "{that: alive s2, within: 1s, for: 1s, message: mine}",
        "alive s2 for 1s \"mine\"",
        "[alive s2, for 1s, mine]",
        "[alive s2, within 1s, for 1s, '\"mine\"']",
        "[store, s2, a, ==, ERR_KEY, for, 1s, mine]",
    ];
    for step in steps.into_iter().step_by(one_of(3)) {
        let directory = project_with("");
        let start = "- delay: c1 s1 10ms\n- when: \"s1 sends write to s2: kill s2\"\n- async: b = put c1 a 2";
        directory.write("s.yaml", format!("cluster: {{servers: 2, clients: 1}}\nsteps:\n{start}\n- expect: {step}\n"));
        assert_says(&master(&directory, "--in-process s.yaml"), 1, "for 1s` failed (\"mine\")");
    }
}

#[test]
fn the_first_election_gives_a_check_no_extra_time() {
    assert_cases(
        "cluster servers=3 protocol=raft\n",
        &[
            ("expect alive leader within 1ms", 1, "within 1ms"),
            ("expect term leader >= 1 within 1ms", 1, "no leader"),
            ("expect alive leader within 5s", 0, ""),
            ("wait 1ms\nexpect alive leader", 1, "no leader"),
            ("wait 1ms\nmust crash leader", 1, "no leader"),
            ("expect messages vote leader -> * == 0 for 2s", 5, "stands for no server"),
            ("expect messages vote leader -> * >= 1 within 2s", 0, ""),
        ],
    );
}

#[test]
fn a_check_that_cannot_fail_does_not_pass() {
    assert_cases(
        RAFT,
        &[
            ("kill all\nexpect messages append == 0 for 1s", 5, "no running server"),
            ("pause s1\nexpect messages s1 -> s2 <= 3 for 1s", 5, "no running server"),
            ("kill all\nasync b = get c1 a\nexpect messages append == 0 since b", 5, "no running server"),
            ("kill all\nexpect leader count <= 1 for 1s", 5, "no running server"),
            ("pause all\nexpect not leader == other for 1s", 5, "no running server"),
            ("pause s1\nexpect alive s1 for 1s", 5, "no running server"),
            ("kill all\nexpect messages transfer == 0\nexpect leader count == 0", 0, ""),
            ("async b = put c1 a 2\nexpect not answered b within 5s\nawait b", 5, "checks only this instant"),
            ("expect messages >= 0", 2, "true for every number"),
            ("expect not term s1 < 0", 2, "true for every number"),
            ("expect leader count >= 0", 2, "true for every number"),
            ("expect chain s1 length >= 0", 2, "true for every number"),
            ("async b = put c1 a 2\nexpect messages append <= 0 since b within 5s", 2, "write `for` in place"),
        ],
    );
}
