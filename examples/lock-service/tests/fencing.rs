//! Random schedules find that the lock needs a fence, and nothing once it has one.

use lock_service::{Fencing, cluster};
use splitbrain::base::Verdict;

#[test]
fn without_a_fence_a_late_holder_undoes_a_write() {
    let found = cluster(Fencing::Off).explore(1..=200).expect("some schedule delays a holder");
    println!("{found}\n{}", found.drawing());
    assert_eq!(found.flaw.kind, "linearizable");
    assert_eq!(cluster(Fencing::Off).run(&found.script).verdict, Verdict::Failed);
    cluster(Fencing::On).run(&found.script).assert_passed();
}

#[test]
fn with_a_fence_it_survives() {
    cluster(Fencing::On).assert_survives(1..=200);
}
