//! Tests the record of a run in which splitbrain itself panics, which no script can cause.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::*;

#[test]
fn run_directory_is_kept_after_a_panic() {
    let directory = RunRecord::begin(&RecordDestination::Temporary { is_repeatable: true })
        .unwrap()
        .temporary()
        .unwrap()
        .to_owned();
    assert!(!directory.exists(), "without a panic it goes with the record");

    let mut running = PathBuf::new();
    let temporary = tempfile::tempdir().unwrap();
    let panicked = catch_unwind(AssertUnwindSafe(|| {
        let mut record = RunRecord::begin(&RecordDestination::Temporary { is_repeatable: true }).unwrap();
        record.kept = KeptRecords::below(temporary.path(), |_| None).unwrap();
        running = record.temporary().unwrap().to_owned();
        let _readers = record.readers().unwrap();
        panic!("a bug");
    }));
    assert!(panicked.is_err() && !running.exists());
    let records = std::fs::read_dir(temporary.path()).unwrap().next().unwrap().unwrap().path();
    let record = std::fs::read_dir(records).unwrap().next().unwrap().unwrap().path();
    let trace = std::fs::read_to_string(record.join(directory::TRACE)).unwrap();
    assert!(trace.starts_with("{\"format\":\"splitbrain trace\""), "what was gathered is written: {trace}");
}
