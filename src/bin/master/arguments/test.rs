//! The options of `master test`.

use std::num::{NonZeroU32, NonZeroUsize};
use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ColorChoice, ValueEnum};
use splitbrain_core::base::{Shard, whole_number};
use splitbrain_golden::{GoldenKind, SCRIPTS};
use splitbrain_process::TimeMode;
use splitbrain_protocols::Protocol;
use splitbrain_script::Assignment;

use crate::arguments::shared::{TIME_HELP, WallLimits, WarningOptions, first_and_last, is_always_verbose, time_modes};

#[derive(Args)]
#[command(after_help = "Examples:
  master test                      run all scripts
  master test DIR --filter heal    run those in DIR whose path contains `heal`
  master test SCRIPT --accept      write this script's golden file
  master test --review             decide on each changed golden file

To skip a script, begin it with the comment `# master test: skip REASON`.

See `master help manual golden-tests` for golden files, and
`master help manual ci` for running in CI.")]
pub struct TestArguments {
    /// Scripts, or directories of scripts, to run. A script outside the --scripts directory has its golden files next
    /// to it, in SCRIPT.snapshots [default: every script in the --scripts directory].
    pub paths: Vec<PathBuf>,
    /// Save each script's current output as its new golden files (expected output), provided that the script's other
    /// checks pass. Refused in CI: if the environment variable CI is
    /// set to anything but `false`, `0` or an empty string, or if CI is unset and `TF_BUILD` is set.
    #[arg(long, group = "writing", visible_aliases = ["bless", "update"])]
    pub accept: bool,
    /// Show the diff of each new or changed case, and ask whether to accept it. Needs a terminal, and is refused in CI.
    #[arg(long, group = "writing", conflicts_with = "format")]
    pub review: bool,
    /// List the selected cases, and the reasons of skipped ones, without running anything.
    #[arg(long, conflicts_with_all = ["writing", "golden", "seeds", "fail_fast", "repeat", "junit", "suite", "html", "summary"])]
    pub list: bool,
    /// After a script has passed, also run it with each seed in this inclusive range, up to the first that fails. Only
    /// the script's checks decide these runs, because its golden files show its own seed. A fault that misses
    /// its target with one of these seeds does not count. In a search, each seed stands for a new set of schedules.
    #[arg(long, value_name = "FIRST..LAST", conflicts_with_all = ["writing", "golden", "repeat"], value_parser = first_and_last)]
    pub seeds: Option<(u64, u64)>,
    /// Give each scenario that is a search N times as many schedules, as in a nightly job.
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = whole_number::<NonZeroU32>(1..=100_000))]
    pub longer: NonZeroU32,
    /// Fail the optional scenarios whose path contains TEXT, instead of reporting them as not offered. May be repeated.
    #[arg(long, value_name = "TEXT")]
    pub require: Vec<String>,
    /// Stop at the first case that fails, in the order of --list.
    #[arg(long, conflicts_with_all = ["writing", "golden"])]
    pub fail_fast: bool,
    /// Print every failure of a case in full, with its notes, the ends of the servers' logs, and the commands that
    /// debug it. Also name the checks that were skipped.
    #[arg(long, short)]
    verbose: bool,
    /// Kind of golden file to create: `transcript` (every command and its result), `printed` (only what the script
    /// prints), `results` (the results of operations, without times or logs) or `expectations` (no output; only the
    /// script's own checks apply). Existing golden files keep their kind [default: `transcript`; `results` with --system
    /// or `console` lines; `printed` for other scripts that use `network=ip`].
    #[arg(long, value_name = "KIND", requires = "writing", value_parser = golden_kinds())]
    pub golden: Option<GoldenKind>,
    /// Number of scripts to run in parallel [default: number of CPUs].
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub jobs: Option<NonZeroUsize>,
    /// Run only the scripts whose path contains TEXT. This option can be repeated.
    #[arg(long, value_name = "TEXT")]
    pub filter: Vec<String>,
    /// Run only the scripts that use this protocol. A script that lists several protocols runs with this one only.
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// Run only the cases with this value of a `param` that lists several. May be repeated.
    #[arg(long, value_name = "NAME=VALUE")]
    pub set: Vec<Assignment>,
    /// Run the scripts on the servers that this file describes, in place of the built-in ones. Each system has its own
    /// golden files (see `master help manual system-files`).
    #[arg(long, value_name = "FILE", conflicts_with = "protocol")]
    pub system: Option<PathBuf>,
    /// Run each script N times and require identical results.
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = whole_number::<NonZeroU32>(1..=u32::MAX.into()))]
    pub repeat: NonZeroU32,
    /// Make a script undecided if a client operation gets no response, even under a fault, unless the script expects
    /// that (as in `! put c1 x 1`, where `!` means "must fail").
    #[arg(long)]
    pub strict: bool,
    /// Split the tests into N shards and run only shard number I, so that several machines can share the work.
    #[arg(long, value_name = "I/N")]
    pub shard: Option<Shard>,
    /// Also write a JUnit XML report to this file.
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Test suite name in the JUnit report, to distinguish the reports of several CI jobs.
    #[arg(long, value_name = "NAME", requires = "junit")]
    pub suite: Option<String>,
    /// Also write HTML reports to this directory: a summary, and one report per failed run.
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
    /// Append a Markdown summary of the results to this file. With --format github, the default is the file that
    /// `$GITHUB_STEP_SUMMARY` names.
    #[arg(long, value_name = "FILE")]
    pub summary: Option<PathBuf>,
    /// Output format: `json` prints one JSON object per line. `github` prints the same text as `human`, plus GitHub
    /// Actions annotations.
    #[arg(long, value_enum, default_value_t = Format::Human)]
    pub format: Format,
    /// When to colour the output. `auto` uses colours if the output is a terminal, unless NO_COLOR is set.
    #[arg(long, value_enum, value_name = "WHEN", default_value_t = ColorChoice::Auto)]
    pub color: ColorChoice,
    /// Root directory of the scripts.
    #[arg(long, value_name = "DIR", default_value = SCRIPTS)]
    pub scripts: PathBuf,
    /// Root directory of the golden files. If you name one that does not exist, no case passes until it is accepted
    /// [default: snapshots].
    #[arg(long, value_name = "DIR")]
    pub snapshots: Option<PathBuf>,
    #[arg(long, help = TIME_HELP, value_name = "HOW", default_value = "auto", value_parser = time_modes())]
    pub time: TimeMode,
    #[command(flatten)]
    pub limits: WallLimits,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

impl TestArguments {
    pub fn is_verbose(&self) -> bool {
        self.verbose || is_always_verbose()
    }
}

#[derive(Clone, Copy, ValueEnum)]
pub enum Format {
    Human,
    Json,
    Github,
}

/// Parses the name of a kind of golden.
fn golden_kinds() -> impl TypedValueParser<Value = GoldenKind> {
    let names = PossibleValuesParser::new(GoldenKind::ALL.map(GoldenKind::name));
    names.map(|name| GoldenKind::ALL.into_iter().find(|kind| kind.name() == name).expect("one of these names"))
}
