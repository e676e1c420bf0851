//! Checks that every script below `scripts/` has golden files below `snapshots/`, and that every golden file has a
//! script. `master test` does the same. This makes it part of `cargo test`.
//!
//! `ACCEPT=1 cargo test --test suite project::golden::` writes the golden files that differ. Read every changed line before you
//! commit it.

use std::num::{NonZeroU32, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::thread;

use splitbrain_core::base::{Verdict, limits};
use splitbrain_core::gap::WarningPolicy;
use splitbrain_core::trace::{Memory, Sink};
use splitbrain_golden::{EarlierRules, HumanReporter, Mode, Reporters, SCRIPTS, SNAPSHOTS, ScriptSelection, Suite};
use splitbrain_orchestrator::Interruption;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn every_script_has_its_golden_files_and_every_golden_file_its_script() {
    // Cargo runs tests in the folder of the package, which contains the scripts.
    assert_eq!(std::env::current_dir().unwrap(), root());
    let accept = std::env::var_os("ACCEPT").is_some_and(|value| value == "1");
    let suite = Suite {
        selection: ScriptSelection {
            is_snapshots_named: true,
            scripts: PathBuf::from(SCRIPTS),
            snapshots: PathBuf::from(SNAPSHOTS),
            paths: Vec::new(),
            filters: Vec::new(),
            protocol: None,
            assignments: Vec::new(),
            shard: None,
        },
        program: PathBuf::from(env!("CARGO_BIN_EXE_master")),
        jobs: thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
        repeat: NonZeroU32::MIN,
        seeds: None,
        fails_fast: false,
        mode: if accept { Mode::accept().unwrap_or_else(|in_ci| panic!("{in_ci}")) } else { Mode::Compare },
        is_reviewed: false,
        warnings: WarningPolicy::Allow,
        // Otherwise a regression in the current rules would pass wherever an earlier revision still matches.
        earlier_rules: EarlierRules::Refused,
        new_goldens: None,
        run_options: Vec::new(),
        step_limit_seconds: limits::STEP_WALL_SECONDS,
    };
    let text = Memory::default();
    let mut reports = Reporters::new(vec![Box::new(HumanReporter::new(Sink::new("memory", text.clone()), usize::MAX))]);
    let verdict = splitbrain_golden::test(&suite, &Interruption::default(), &mut reports, None).unwrap();
    assert_eq!(verdict, Verdict::Passed, "{}", text.text());
}
