//! The bug of omnipaxos 0.2.0 is found by random schedules, and shown by the script that was made of one.

use omnipaxos_under_splitbrain::cluster;
use splitbrain::base::Verdict;

/// So many schedules are tried at most.
const SEEDS: u64 = 100;

/// Findings of other kinds may come first, such as a server that stays behind.
#[test]
fn random_schedules_find_logs_that_differ() {
    let mut first = 1;
    while let Some(found) = cluster().explore(first..=SEEDS) {
        println!("{found}");
        if found.flaw.kind == "chains" {
            return;
        }
        first = found.seed + 1;
    }
    panic!("no log differed in {SEEDS} schedules");
}

#[test]
fn the_script_fails() {
    let outcome = cluster().run(include_str!("decided-logs-differ.txt"));
    assert_eq!(outcome.verdict, Verdict::Failed, "{outcome}");
    assert!(outcome.reported.contains("a violation: s5 and s1 have different blocks"), "{}", outcome.reported);
}
