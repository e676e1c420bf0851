//! Tests the lines that explain an operation below a failure or a warning, and the operators of `expect`.

use crate::support::binary::Run;

const RAFT: &str = "cluster servers=3 clients=2 protocol=raft\nput c1 x 1\n";
const GOSSIP: &str = "cluster servers=3 clients=2\nput c1 x 1\n";

/// Returns the exit code and standard error, without the commands that repeat the run.
fn run(start: &str, rest: &str) -> (i32, String) {
    let output = Run::start(&["--in-process"], format!("{start}{}\n", rest.replace("; ", "\n")).as_str()).end();
    let err = String::from_utf8(output.stderr).unwrap();
    let lines = err.lines().filter(|line| !line.starts_with("show: ") && !line.starts_with("repeat: "));
    (output.status.code().unwrap(), lines.map(|line| format!("{line}\n")).collect())
}

#[test]
fn each_kind_of_result_is_explained() {
    let late_write = "let old = leader; let rest = all except old; partition old c1 | rest c2; ! put c1 x 2; \
                      must put c2 x 3; heal; wait 1s; expect get c2 x == 3; expect store all x == 3";
    let cases = [
        (RAFT, late_write),
        (RAFT, "crash s1,s2; must put c1 x 2; must get c1 x; get c1 x; put c1 y 1"),
        (RAFT, "crash leader; must put c1 x 2; joinServer s4"),
        (RAFT, "pause s1; cut c1 s2; cut s3 -> c1; must get c1 x"),
        (RAFT, "isolate c1; async a = must get c1 x; wait 9999ms; heal; wait 1s; await a"),
        (RAFT, "drop all all; async a = put c2 x 3; expect answered a within 1s; heal"),
        (RAFT, "delay all all 2s lookahead=off; wait 5s; expect get c1 x == 1"),
        (RAFT, "kill s1; restart s1; ! put c1 x 2; must cas c1 x 5 6; expect get c1 x == 1; expect get c1 y == 1"),
        (GOSSIP, "partition s1 c1 | s2 s3 c2; put c1 y 1; expect get c2 y == 1; put c2 y 2; expect get c1 y == 2"),
        (GOSSIP, "crash s1; joinServer s1; expect get c1 x == 1"),
        (GOSSIP, "cut c1 s1; must get c1 x"),
        (GOSSIP, "cut c1 s1; async a = get c1 x; expect answered a within 1s; heal"),
        (GOSSIP, "cut s1 -> c1; put c1 x 2; heal; stabilize; cut s1 s2; cut s1 s3; put c1 x 3; expect get c2 x == 3"),
        (GOSSIP, "cut s1 s2; put c1 y 1; heal; wait 1min; expect stores equal; expect store all contains z:"),
        (RAFT, "isolate c1; put c1 x 1; leave c1; expect get c2 x == 2"),
        (RAFT, "hold * *; async w = must put c1 x 2; wait 10ms; crash s1,s2; heal; wait 9980ms; restart s1; await w"),
        (RAFT, "delay c1 * 200ms; async w = put c1 x 2; put c2 x 3; await w; expect get c2 x == 3"),
        (RAFT, "clock s1 jump +5s; disk all slow 1ms; disk all full; must put c1 x 2"),
    ];
    let mut text = String::new();
    for (start, rest) in cases {
        let (code, err) = run(start, rest);
        assert_eq!(code, 1, "{rest}: {err}");
        text += &format!("--- {rest}\n{err}");
    }
    insta::assert_snapshot!(text.replace("standard input:", "line "));
}

#[test]
fn a_legal_read_is_never_called_forbidden() {
    for seed in 1..=8 {
        let mut rest = String::new();
        for round in 1..=3 {
            rest += &format!(
                "isolate random; async a{round} = put c1 x 1{round}; async b{round} = put c2 x 2{round}; wait {}s; \
                 heal; expect get c{} x == none; ",
                (seed * round) % 13,
                1 + round % 2
            );
        }
        let (_, err) = run(&RAFT.replace("raft", &format!("raft seed={seed}")), &rest);
        assert!(err.contains("written by") && !err.contains("forbids"), "{err}");
    }
}

#[test]
fn whatever_is_printed_can_be_compared() {
    let start = format!("{RAFT}put c1 color blue\nput c1 n -1.5\nstabilize\nlet old = leader\nlet other = follower\n");
    let true_claims = [
        "get c1 color contains lu",
        "get c1 color matches \"^(red|blue)$\"",
        "get c1 x >= 1",
        "get c1 n < 0",
        "store all color matches ^b",
        "store all x < 2",
        "store all contains color:blue",
        "store s1 matches \"^n:-1[.]5$\"",
        "role old == leader",
        "role other matches ^(follower|learner)$",
        "leader matches ^s[123]$",
        "term all matches ^[0-9]+$",
        "chain all contains \"put color blue\"",
        "chain s1 length matches ^[1-9]",
        "log all contains decided",
        "queue all == \"\"",
    ];
    let lines = |prefix: &str| true_claims.map(|claim| format!("{prefix} {claim}")).join("; ");
    assert_eq!(run(&start, &lines("expect")), (0, String::new()));
    let (code, err) = run(&start, &lines("expect not"));
    assert_eq!((code, err.matches("\nfailed: ").count() + 1), (1, true_claims.len()), "{err}");
}

#[test]
fn a_comparison_without_its_kind_of_value_passes_in_neither_sense() {
    let start = format!("{RAFT}put c1 color blue\nkill s3\n");
    let claims = ["get c1 none matches .", "store s1 none contains E", "get c1 color < 3", "role s3 == follower"];
    for claim in claims {
        for prefix in ["expect", "expect not"] {
            assert_eq!(run(&start, &format!("{prefix} {claim}")).0, 1, "{prefix} {claim}");
        }
    }
}

#[test]
fn no_text_is_compared_with_a_missing_leader() {
    for claim in ["expect leader matches .", "expect not leader contains s"] {
        assert_eq!(run(RAFT, &format!("kill all; {claim}")).0, 1, "{claim}");
    }
}

#[test]
fn a_comparison_that_could_never_hold_is_refused() {
    for claim in ["role s1 != folower", "store s1 != 1", "chain s1 != s2", "log s1 > 3", "role s1 < 1"] {
        assert_eq!(run(RAFT, &format!("expect {claim}")).0, 2, "{claim}");
    }
    // These keys are only named like operators.
    assert_eq!(run(GOSSIP, "put c1 contains 1; expect store s1 contains == 1; expect store s1 == != 1").0, 0);
}

#[test]
fn an_isolated_leader_is_not_a_follower() {
    let (code, err) = run(RAFT, "let old = leader; isolate old; put c1 x 2; expect role old == follower");
    assert!(code == 1 && err.contains("is a leader"), "{err}");
}

#[test]
fn the_majority_of_a_partition_avoids_the_other_groups() {
    for seed in 1..=6 {
        let start = RAFT.replace("raft", &format!("raft seed={seed}"));
        for groups in ["leader c1 | majority c2", "majority c2 | s2 c1"] {
            assert_eq!(run(&start, &format!("partition {groups}; must put c2 x 2")), (0, String::new()), "{seed}");
        }
    }
    assert!(run(RAFT, "partition s1 s2 | majority; wait 0.001h").1.contains("too few servers for `majority`"));
}
