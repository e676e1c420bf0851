//! Checks that every script below `scripts/` has golden files below `snapshots/`, and that every golden file has a
//! script. `master test` does the same. Without `SPLITBRAIN_TESTS=all`, only a sample of the scripts runs.
//!
//! `ACCEPT=1 cargo test --test suite project::golden::` writes the golden files that differ. Read every changed line before you
//! commit it.

use std::fs;
use std::num::{NonZeroU32, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::thread;

use splitbrain_commands::TABLE;
use splitbrain_core::base::{Shard, Verdict, limits};
use splitbrain_core::finding::VerdictPolicy;
use splitbrain_core::trace::{Memory, Sink};
use splitbrain_golden::{HumanReporter, Mode, Reporters, SCRIPTS, SNAPSHOTS, ScriptSelection, Suite};
use splitbrain_orchestrator::Interruption;
use test_series::one_of;

/// One of this many shards is the sample. The number is odd, because the cases of two protocols alternate.
const SHARDS: usize = 61;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn every_script_has_its_golden_files_and_every_golden_file_its_script() {
    // Cargo runs tests in the folder of the package, which contains the scripts.
    assert_eq!(std::env::current_dir().unwrap(), root());
    let accept = std::env::var_os("ACCEPT").is_some_and(|value| value == "1");
    let mut suite = whole_suite();
    if accept {
        suite.mode = Mode::accept().unwrap_or_else(|in_ci| panic!("{in_ci}"));
    } else if one_of(SHARDS) > 1 {
        assert_passes(&suite_of_the_language());
        // The first shard also looks for golden files without a script.
        suite.selection.shard = Shard::first_of(SHARDS);
    }
    assert_passes(&suite);
}

/// Returns a suite that runs in memory: the first script that each command names, and the topics about the language.
fn suite_of_the_language() -> Suite {
    let of_commands = TABLE.commands().filter_map(|command| command.scripts.first()).map(|name| format!("{name}.txt"));
    let topics = ["consoles", "expectations", "lines", "snapshots", "verify", "yaml"].map(str::to_owned);
    let mut suite = whole_suite();
    suite.selection.paths = of_commands.chain(topics).map(|path| Path::new(SCRIPTS).join(path)).collect();
    suite.run_options.push("--in-process".to_owned());
    suite
}

fn whole_suite() -> Suite {
    Suite {
        selection: ScriptSelection {
            is_snapshots_named: true,
            scripts: PathBuf::from(SCRIPTS),
            snapshots: PathBuf::from(SNAPSHOTS),
            paths: Vec::new(),
            filters: Vec::new(),
            protocol: None,
            assignments: Vec::new(),
            system: None,
            shard: None,
        },
        program: PathBuf::from(env!("CARGO_BIN_EXE_master")),
        jobs: thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
        repeat: NonZeroU32::MIN,
        seeds: None,
        is_verbose: false,
        fails_fast: false,
        mode: Mode::Compare,
        is_reviewed: false,
        policy: VerdictPolicy::default(),
        new_goldens: None,
        run_options: Vec::new(),
        search_options: Vec::new(),
        search_factor: NonZeroU32::MIN,
        required: Vec::new(),
        step_limit_seconds: limits::STEP_WALL_SECONDS,
    }
}

fn assert_passes(suite: &Suite) {
    let text = Memory::default();
    let mut reports = Reporters::new(vec![Box::new(HumanReporter::new(Sink::new("memory", text.clone()), usize::MAX))]);
    let verdict = splitbrain_golden::test(suite, &Interruption::default(), &mut reports, None).unwrap();
    assert_eq!(verdict, Verdict::Passed, "{}", text.text());
    assert_warnings_are_announced(&text.text());
}

/// A correct test passes `--deny-warnings`. So a script may have a warning only if it says that it shows one.
fn assert_warnings_are_announced(report: &str) {
    for line in report.lines() {
        let Some((_, warning)) = line.split_once("warning: ") else { continue };
        let path = warning.split(':').next().unwrap();
        let script = fs::read_to_string(path).unwrap_or_default();
        let is_announced = script.lines().any(|line| line.starts_with('#') && line.contains("warn"));
        assert!(is_announced || path.contains("warn"), "fix the script, or mention the warning in a comment:\n{line}");
    }
}
