//! Each script in `tests/planted` is a witness: it fails with the planted bug of its name, and passes without.
//!
//! A witness proves that the checks can see a bug, so a search that misses the bug lacks the right schedule.
//!
//! Deliberately missing: whether a search finds the bugs.

use std::fs;
use std::path::Path;

use splitbrain::{Options, run};
use splitbrain_core::base::Verdict;
use splitbrain_explore::planted::PlantedBug;
use splitbrain_explore::run_schedule;
use splitbrain_orchestrator::Interruption;

use crate::support::sampling::staggered;

/// Returns the name and the text of each witness, in the order of names.
fn witnesses() -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/planted");
    let read =
        |path: &Path| (path.file_stem().unwrap().to_str().unwrap().to_owned(), fs::read_to_string(path).unwrap());
    let mut witnesses: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| read(&entry.unwrap().path())).collect();
    witnesses.sort();
    assert!(!witnesses.is_empty(), "tests/planted has no scripts");
    witnesses
}

#[test]
fn every_witness_fails_with_its_bug() {
    let is_missed = |(name, text): &(String, String)| {
        let bug = PlantedBug::named(name).unwrap_or_else(|| panic!("no bug is named {name}"));
        run_schedule(text, bug, &Interruption::default()).failure.is_none()
    };
    let missed: Vec<_> = staggered(witnesses(), 2, 0).into_iter().filter(is_missed).map(|(name, _)| name).collect();
    assert!(missed.is_empty(), "these scripts pass with their bugs: {missed:?}");
}

#[test]
fn every_witness_passes_without_a_bug() {
    let failure = |(name, text): (String, String)| {
        let outcome = run(&text, &Options::default());
        (outcome.verdict != Verdict::Passed).then(|| format!("{name}: {:?}\n{}", outcome.verdict, outcome.reported))
    };
    let failures: Vec<_> = staggered(witnesses(), 4, 0).into_iter().filter_map(failure).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
