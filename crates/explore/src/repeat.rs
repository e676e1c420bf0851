//! Repeats findings that may not occur again. A program that runs in real time does not do the same in every
//! run. Its script is therefore run several times, and the report says how often it failed.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use crate::program::ProgramSchedule;
use crate::run::Flaw;
use crate::search::FailingSchedule;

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
pub type WallRun<'r> = dyn Fn(&str) -> Option<Option<Flaw>> + Sync + 'r;

#[doc(hidden)]
impl FailingSchedule {
    /// Returns the schedule with a shorter script, if one fails too, and how often that script fails.
    #[must_use]
    pub fn repeated(self, schedule: &ProgramSchedule, run: &WallRun<'_>) -> (Self, FailureCount) {
        let fails = |script: &str| repeat(run, script, &self.flaw.kind, AT_ONCE).1;
        let shorter = self.clone().shrink_faults(schedule, MAX_TRIES, &fails);
        let (count, failure) = repeat(run, &shorter.script, &self.flaw.kind, RUNS);
        if let Some(failure) = failure {
            return (Self { flaw: failure, ..shorter }, count);
        }
        // The shorter script has failed only by chance, and not again. The original one counts, including its first
        // failure.
        let whole = self.completed(schedule);
        let (FailureCount { failed, runs }, _) = repeat(run, &whole.script, &whole.flaw.kind, RUNS - 1);
        (whole, FailureCount { failed: failed + 1, runs: runs + 1 })
    }
}

/// Executes a script `runs` times. Returns in how many runs it had a failure of this kind, and the first of these
/// failures.
fn repeat(run: &WallRun<'_>, script: &str, kind: &str, runs: usize) -> (FailureCount, Option<Flaw>) {
    let mut outcomes = Vec::new();
    while outcomes.len() < runs {
        let now = AT_ONCE.min(runs - outcomes.len());
        let ended: Vec<_> = std::thread::scope(|scope| {
            let begun: Vec<_> = (0..now).map(|_| scope.spawn(|| run(script))).collect();
            begun.into_iter().filter_map(|run| run.join().expect("a run does not panic")).collect()
        });
        let is_interrupted = ended.len() < now;
        outcomes.extend(ended);
        if is_interrupted {
            break;
        }
    }
    let runs = outcomes.len();
    let mut failures = outcomes.into_iter().flatten().filter(|failure| failure.kind == kind);
    let first = failures.next();
    (FailureCount { failed: usize::from(first.is_some()) + failures.count(), runs }, first)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::program::ProgramUnderTest;

    const HEAD: &str = "seed 7\nrun \"store\"\nnodes 3\nworkload echo time=16s\n";

    fn schedule() -> ProgramSchedule {
        let program = ProgramUnderTest { command: "run \"store\"", servers: 3, workload: "echo", has_gateway: false };
        ProgramSchedule::of_program(program)
    }

    fn found(faults: &str) -> FailingSchedule {
        let failure = Flaw { kind: "stale".to_owned(), text: "first".to_owned() };
        FailingSchedule { uses_wall_clock: true, ..FailingSchedule::new(7, HEAD.to_owned() + faults, failure) }
    }

    /// Every third run fails as long as the script contains the cut.
    #[test]
    fn it_counts_how_often_the_shortest_script_fails() {
        let begun = AtomicUsize::new(0);
        let run = |script: &str| {
            let is_third = begun.fetch_add(1, Ordering::Relaxed).is_multiple_of(3);
            let failure = Flaw { kind: "stale".to_owned(), text: "again".to_owned() };
            Some(Some(failure).filter(|_| is_third && script.contains("cut")))
        };
        let (shorter, count) = found("wait 10ms\ncut\nloss\nheal\n").repeated(&schedule(), &run);
        assert!(shorter.script.contains("cut") && !shorter.script.contains("loss"), "{}", shorter.script);
        assert!((3..=4).contains(&count.failed) && count.runs == 10, "{count}");
        assert_eq!(shorter.flaw.text, "again");
    }

    #[test]
    fn a_script_that_never_fails_again_stays_as_it_was() {
        let script = "wait 10s\ncut\nnetwork reset\n";
        let (same, count) = found(script).repeated(&schedule(), &|_| Some(None));
        assert_eq!((same.script, count.to_string().as_str()), (HEAD.to_owned() + script, "1 of 10 runs"));
    }

    #[test]
    fn runs_that_had_to_end_early_do_not_count() {
        let (_, count) = found("cut\nheal\n").repeated(&schedule(), &|_| None);
        assert_eq!(count, FailureCount { failed: 1, runs: 1 });
    }
}
