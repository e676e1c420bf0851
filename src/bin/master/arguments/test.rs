//! The options of `master test`.

use std::num::{NonZeroU32, NonZeroUsize};
use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ColorChoice, ValueEnum};
use splitbrain::base::{Shard, whole_number};
use splitbrain::golden::{GoldenKind, SCRIPTS, SNAPSHOTS};
use splitbrain::protocol::Protocol;

use crate::arguments::shared::WallLimits;

#[derive(Args)]
#[command(after_help = "Examples:
  master test                                   run all scripts
  master test scripts/gossip --filter heal      only paths that contain `heal`
  master test scripts/gossip/heal.txt --accept  write its golden file for review

docs/golden-tests.md says more about golden files, and docs/ci.md about CI.")]
pub struct TestArguments {
    /// Scripts or directories of scripts to run [default: all scripts].
    pub paths: Vec<PathBuf>,
    /// Write or update the golden files of passing runs. Refused in CI (CI=true).
    #[arg(long, visible_aliases = ["bless", "update"])]
    pub accept: bool,
    /// What new golden files contain: the whole transcript, only printed output, or nothing (only expectations are
    /// checked). Existing golden files keep their kind.
    #[arg(long, value_name = "KIND", requires = "accept", value_parser = golden_kinds())]
    pub golden: Option<GoldenKind>,
    /// Number of scripts to run in parallel [default: number of CPUs].
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub jobs: Option<NonZeroUsize>,
    /// Run only scripts whose path contains TEXT; can be repeated.
    #[arg(long, value_name = "TEXT")]
    pub filter: Vec<String>,
    /// Run only the test cases that use this protocol.
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// Run each script N times and require identical results.
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = whole_number::<NonZeroU32>(1..=u32::MAX.into()))]
    pub repeat: NonZeroU32,
    /// Fail a run that has an unanswered operation, unless the script expects it (with `!` or `expect`).
    #[arg(long)]
    pub strict: bool,
    /// Fail if golden files match only under the protocol rules of an earlier release.
    #[arg(long)]
    pub no_earlier_rules: bool,
    /// Run only shard I of N, to split the tests across machines.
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
    /// Append a Markdown summary to this file [default with --format github: $GITHUB_STEP_SUMMARY].
    #[arg(long, value_name = "FILE")]
    pub summary: Option<PathBuf>,
    /// Output format: `json` prints one object per line; `github` adds GitHub Actions annotations to the `human`
    /// format.
    #[arg(long, value_enum, default_value_t = Format::Human)]
    pub format: Format,
    /// When to use colours; `auto` uses them on a terminal unless NO_COLOR is set.
    #[arg(long, value_enum, value_name = "WHEN", default_value_t = ColorChoice::Auto)]
    pub color: ColorChoice,
    /// Root directory of the scripts.
    #[arg(long, value_name = "DIR", default_value = SCRIPTS)]
    pub scripts: PathBuf,
    /// Root directory of the golden files.
    #[arg(long, value_name = "DIR", default_value = SNAPSHOTS)]
    pub snapshots: PathBuf,
    #[command(flatten)]
    pub limits: WallLimits,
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
