//! Searches for false passes and false accusations, by varying scripts that are known to catch a bug.
//!
//! A [subject](subjects) is such a script with its bug. A [variant](variants) adds changes that should not matter, and
//! chooses a [subcommand](subcommands). It runs with the correct twin and with the broken one, and this must hold:
//!
//! 1. If the bug shows, the run does not pass under `--deny-warnings`. The program itself reports that, not the check.
//! 2. The correct twin does not fail. It may get a warning, or be undecided.
//! 3. `master` accepts the script and the command line.
//!
//! A variant proves little if the twin does not pass or the bug does not show, so most must do both.

mod changes;
mod project;
mod subcommands;
mod subjects;
mod trial;
mod variants;

use std::ops::RangeInclusive;
use std::sync::Mutex;
use std::{env, thread};

use test_needs::needs;
use test_series::one_of;

use self::subjects::{SUBJECTS, checks_of_product};
use self::trial::{Trial, Verdict};
use self::variants::Variant;

/// Selects other variants than those of [`SAMPLE`]: `FIRST..LAST`, or one number.
const VARIANTS_VARIABLE: &str = "SPLITBRAIN_SABOTAGE";
const SAMPLE: RangeInclusive<u64> = 1..=100;
const MIN_PASSING_TWINS_PERCENT: usize = 75;
const MIN_SHOWING_BUGS_PERCENT: usize = 90;

#[test]
fn every_check_has_a_subject() {
    let covered: Vec<_> = SUBJECTS.iter().map(|subject| subject.check.as_str()).collect();
    let mut missing = checks_of_product();
    missing.retain(|check| !covered.contains(&check.as_str()));
    assert!(missing.is_empty(), "add a bug that each of these checks catches to tests/trust/sabotage: {missing:#?}");
}

#[needs(rustc, ptrace)]
#[test]
#[ignore = "slow"]
fn each_subject_is_caught_by_its_check() {
    let subjects = SUBJECTS.iter().step_by(test_series::one_of(4));
    let trials = run_all(subjects.map(Variant::unchanged).collect());
    let wrong: Vec<_> = trials.iter().filter(|trial| !trial.is_caught_by_check()).map(Trial::describe).collect();
    assert!(wrong.is_empty(), "the twin must pass, and the bug must show and fail the check:\n\n{}", wrong.join("\n"));
}

/// Uses only bugs in the built-in servers, because compiling the program in `twin/` would be most of this test.
#[needs(ptrace)]
#[test]
fn a_few_variants_get_the_right_verdict() {
    let planted = SAMPLE.map(Variant::numbered).filter(|variant| variant.subject.is_planted());
    let trials = run_all(planted.take(6).step_by(one_of(3)).collect());
    assert!(!trials.is_empty(), "no variant in {SAMPLE:?} has a planted bug");
    assert_no_fault(&trials);
}

#[needs(rustc, ptrace)]
#[test]
#[ignore = "slow"]
fn variants_get_the_right_verdict() {
    let trials = run_all(selected_variants().map(Variant::numbered).collect());
    for trial in trials.iter().filter(|trial| trial.correct.verdict != Verdict::Passed || !trial.has_shown) {
        println!("proves little: {}", trial.summary());
    }
    if let [trial] = &trials[..]
        && trial.fault().is_none()
    {
        println!("{}", trial.describe());
    }
    let count = trials.len();
    let passing = trials.iter().filter(|trial| trial.correct.verdict == Verdict::Passed).count();
    let showing = trials.iter().filter(|trial| trial.has_shown).count();
    let faults = trials.iter().filter(|trial| trial.fault().is_some()).count();
    println!("variants: {count}, twins that pass: {passing}, bugs that show: {showing}, faults: {faults}");
    assert_no_fault(&trials);
    // A few variants that were selected to repeat a failure need not be typical.
    if count >= SAMPLE.count() {
        assert!(passing * 100 >= count * MIN_PASSING_TWINS_PERCENT, "too few correct twins pass");
        assert!(showing * 100 >= count * MIN_SHOWING_BUGS_PERCENT, "too few bugs show");
    }
}

fn selected_variants() -> RangeInclusive<u64> {
    let Ok(text) = env::var(VARIANTS_VARIABLE) else { return SAMPLE };
    let (first, last) = text.split_once("..").unwrap_or((&text, &text));
    match (first.parse(), last.parse()) {
        (Ok(first), Ok(last)) if first <= last => first..=last,
        _ => panic!("{VARIANTS_VARIABLE} is `{text}`, but must be a number or a range such as 1..5000"),
    }
}

/// Runs the variants on all CPU cores.
fn run_all(variants: Vec<Variant>) -> Vec<Trial> {
    let queue = Mutex::new(variants.into_iter());
    let next = || queue.lock().unwrap().next();
    let work = || std::iter::from_fn(next).map(Trial::run).collect::<Vec<_>>();
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let mut trials: Vec<_> = thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });
    trials.sort_by_key(|trial| trial.variant.number);
    trials
}

fn assert_no_fault(trials: &[Trial]) {
    let faulty: Vec<_> = trials.iter().filter(|trial| trial.fault().is_some()).collect();
    for trial in &faulty {
        println!("{}", trial.describe());
    }
    let summaries: Vec<_> = faulty.iter().map(|trial| trial.summary()).collect();
    assert!(faulty.is_empty(), "{}\nrepeat a variant with {VARIANTS_VARIABLE}=NUMBER", summaries.join("\n"));
}
