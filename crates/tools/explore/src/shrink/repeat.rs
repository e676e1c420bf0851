//! Repeats findings that may not occur again. A program that runs in real time does not do the same in every
//! run. Its script is therefore run several times, and the report says how often it failed.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use crate::nemesis::program::ProgramSchedule;
use crate::plan::Plan;
use crate::run::failure::ScheduleFailure;
use crate::shrink::Counterexample;

/// How many times the final script is run.
const RUNS: usize = 10;
/// How many runs are executed at the same time. They mostly wait, so this may exceed the number of CPUs.
const AT_ONCE: usize = 5;
/// How many shorter scripts are tried. Each takes as long as its workload.
const MAX_TRIES: usize = 12;

/// How often a script fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailureCount {
    /// The number of runs that failed.
    pub failed: usize,
    /// The number of all runs.
    pub runs: usize,
}

impl Display for FailureCount {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} runs", self.failed, self.runs)
    }
}

/// A function that executes a script and returns the failure of the run, if there is one. The outer `None` stands for a
/// run that was ended early.
pub type WallRun<'r> = dyn Fn(&Plan) -> Option<Option<ScheduleFailure>> + Sync + 'r;

impl Counterexample {
    /// Returns the schedule with a shorter script, if one fails too, and how often that script fails.
    #[must_use]
    pub fn repeated(&self, schedule: &ProgramSchedule, run: &WallRun<'_>) -> (Self, FailureCount) {
        let fails = |plan: &Plan| repeat(run, plan, &self.failure, AT_ONCE).1;
        let shorter = self.shrink_faults(schedule, &schedule.plan, MAX_TRIES, &fails);
        let (count, failure) = repeat(run, &shorter.plan, &self.failure, RUNS);
        if let Some(failure) = failure {
            return (Self { failure, ..shorter }, count);
        }
        // The shorter script has failed only by chance, and not again. The original one counts, including its first
        // failure.
        let whole = self.completed(schedule);
        let (FailureCount { failed, runs }, _) = repeat(run, &whole.plan, &whole.failure, RUNS - 1);
        (whole, FailureCount { failed: failed + 1, runs: runs + 1 })
    }
}

/// Executes a script `runs` times. Returns in how many runs it had this failure, and the first of these
/// failures.
fn repeat(
    run: &WallRun<'_>,
    plan: &Plan,
    original: &ScheduleFailure,
    runs: usize,
) -> (FailureCount, Option<ScheduleFailure>) {
    let mut outcomes = Vec::new();
    while outcomes.len() < runs {
        let batch = outcomes.len()..runs.min(outcomes.len() + AT_ONCE);
        std::thread::scope(|scope| {
            let begun: Vec<_> = batch.clone().map(|_| scope.spawn(|| run(plan))).collect();
            outcomes.extend(begun.into_iter().filter_map(|run| run.join().expect("a run does not panic")));
        });
        if outcomes.len() < batch.end {
            break;
        }
    }
    let runs = outcomes.len();
    let mut failures = outcomes.into_iter().flatten().filter(|failure| failure.is_like(original));
    let first = failures.next();
    (FailureCount { failed: usize::from(first.is_some()) + failures.count(), runs }, first)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::action::Action;
    use crate::action::LinkAction::{Cut, Loss, Mend};
    use crate::action::tests::{between, wait_ms};
    use crate::faults::kinds::FaultKinds;
    use crate::run::failure::FailureCause;

    fn schedule() -> ProgramSchedule {
        ProgramSchedule::of_program("run \"store\"", 3, "echo", FaultKinds::default()).unwrap()
    }

    fn found(faults: &[Action]) -> Counterexample {
        let plan = schedule().plan;
        let plan = plan.with_faults(&[(plan.first_slot().position, faults.to_vec())].into());
        Counterexample::new(1, plan, ScheduleFailure::new(FailureCause::Check, "stale", "first".to_owned()))
    }

    /// Every third run fails as long as the plan contains the cut.
    #[test]
    fn it_counts_how_often_the_shortest_script_fails() {
        let begun = AtomicUsize::new(0);
        let faults = [wait_ms(10), between(Cut, 1, 2), Loss { percent: 5 }.into(), between(Mend, 1, 2)];
        let has = |plan: &Plan, command: &str| plan.actions().any(|action| action.command() == command);
        let run = |plan: &Plan| {
            let is_third = begun.fetch_add(1, Ordering::Relaxed).is_multiple_of(3);
            let failure = ScheduleFailure::new(FailureCause::Check, "stale", "again".to_owned());
            Some((is_third && has(plan, "cut")).then_some(failure))
        };
        let (shorter, count) = found(&faults).repeated(&schedule(), &run);
        assert!(has(&shorter.plan, "cut") && !has(&shorter.plan, "loss"), "{}", shorter.plan);
        assert!((3..=4).contains(&count.failed) && count.runs == 10, "{count}");
        assert_eq!(shorter.failure.text, "again");
    }

    #[test]
    fn a_script_that_never_fails_again_stays_as_it_was() {
        let found = found(&[wait_ms(10_000), between(Cut, 1, 2)]);
        let (same, count) = found.repeated(&schedule(), &|_| Some(None));
        assert_eq!((same.plan.to_string(), count.to_string().as_str()), (found.plan.to_string(), "1 of 10 runs"));
    }

    #[test]
    fn runs_that_had_to_end_early_do_not_count() {
        let (_, count) = found(&[between(Cut, 1, 2)]).repeated(&schedule(), &|_| None);
        assert_eq!(count, FailureCount { failed: 1, runs: 1 });
    }
}
