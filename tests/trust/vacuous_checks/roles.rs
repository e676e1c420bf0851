//! Random roles that a reader would take for the servers of an earlier line are gaps, and independent ones are not.

use splitbrain::{GapKind, Options};
use test_series::one_of;

/// Returns for how many of 12 seeds the lines get a warning about a role.
fn count_warnings(lines: &str) -> usize {
    let warns = |seed: &u64| {
        let script = format!("cluster servers=5 clients=1 protocol=raft seed={seed}\nput c1 a 1\nstabilize\n{lines}\n");
        let outcome = splitbrain::run(&script, &Options::default());
        assert_ne!(outcome.verdict, splitbrain::base::Verdict::Mistake, "{}", outcome.reported);
        outcome.gaps.iter().any(|gap| gap.kind == GapKind::MisleadingRole)
    };
    (1..=12).filter(warns).count()
}

#[test]
fn role_that_is_chosen_again_is_a_gap() {
    let cases = [
        "isolate follower\nexpect store follower a == 1",
        "isolate random\nexpect store random a == 1",
        "crash follower\nrestart all\nwait 1s\nexpect store follower a == 1",
        "pause follower\nexpect alive follower",
        "isolate follower\nsnapshot end of=follower",
        "isolate follower\nheal\nlet victim = follower",
        "loss follower * 100%\nprintStore follower",
        "let victim = follower\nisolate victim\nexpect store follower a == 1",
        "let big = majority\nlet small = minority",
        "let big = majority\ncrash minority",
        "partition majority | minority\ncrash minority",
        "isolate minority\nexpect stores equal majority",
    ];
    for lines in cases.into_iter().step_by(one_of(4)) {
        // A draw may be the same by chance.
        assert!(count_warnings(lines) >= 6, "{lines}");
    }
}

#[test]
fn independent_random_choices_are_no_gap() {
    let cases = [
        "let victim = follower\nisolate victim\nexpect store victim a == 1",
        "isolate follower\nexpect store followers a == 1",
        "crash random\ncrash random",
        "crash minority\nrestart minority",
        "crash minority\nexpect stores equal majority",
        "crash minority\nrestart all\npause majority",
        "partition majority | minority\npartition minority | majority",
        "let first = follower\ncrash first\nlet second = follower",
        "expect store follower a == 1\nisolate follower",
    ];
    for lines in cases.into_iter().step_by(one_of(4)) {
        assert_eq!(count_warnings(lines), 0, "{lines}");
    }
}
