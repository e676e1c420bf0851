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
  master test                                   every script against its golden
  master test scripts/gossip --filter heal      those with `heal` in their path
  master test scripts/gossip/heal.txt --accept  write its golden; then read it

docs/golden-tests.md says more about golden files, and docs/ci.md about CI.")]
pub struct TestArguments {
    /// Scripts, and folders of scripts; nothing is all scripts.
    pub paths: Vec<PathBuf>,
    /// Writes the goldens of runs that passed. Never where CI is set.
    #[arg(long, visible_aliases = ["bless", "update"])]
    pub accept: bool,
    /// What new goldens hold: everything, only printed lines, or nothing, so that only expectations count. A golden that is
    /// there keeps its kind.
    #[arg(long, value_name = "KIND", requires = "accept", value_parser = golden_kinds())]
    pub golden: Option<GoldenKind>,
    /// How many scripts are run at once; nothing is as many as there are processors.
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub jobs: Option<NonZeroUsize>,
    /// Only scripts that have this in their path; may be given several times.
    #[arg(long, value_name = "TEXT")]
    pub filter: Vec<String>,
    /// Only this protocol: the case of it of scripts for several, and scripts for it alone.
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// Runs each script so often, and every time must be the same.
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = whole_number::<NonZeroU32>(1..=u32::MAX.into()))]
    pub repeat: NonZeroU32,
    /// Fails runs with an operation that was not answered, unless the script expects that (`!`, `expect`).
    #[arg(long)]
    pub strict: bool,
    /// Fails if golden files match only under the protocol rules of an earlier release.
    #[arg(long)]
    pub no_earlier_rules: bool,
    /// Only the I-th of N parts, for machines that share the work.
    #[arg(long, value_name = "I/N")]
    pub shard: Option<Shard>,
    /// Writes a report in the XML of JUnit, too.
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// The name of the suite in that report, where several jobs write one.
    #[arg(long, value_name = "NAME", requires = "junit")]
    pub suite: Option<String>,
    /// Writes a page for the whole run into this folder, too, and a page for each run that failed.
    #[arg(long, value_name = "DIR")]
    pub html: Option<PathBuf>,
    /// Appends a summary in Markdown to this file; with --format github, to $GITHUB_STEP_SUMMARY by itself.
    #[arg(long, value_name = "FILE")]
    pub summary: Option<PathBuf>,
    /// Whom the report is for: people, programs (one object a line), or people and GitHub Actions.
    #[arg(long, value_enum, default_value_t = Format::Human)]
    pub format: Format,
    /// Whether the report has colours. By itself it has them on a terminal, unless NO_COLOR is set.
    #[arg(long, value_enum, value_name = "WHEN", default_value_t = ColorChoice::Auto)]
    pub color: ColorChoice,
    /// The folder of all scripts.
    #[arg(long, value_name = "DIR", default_value = SCRIPTS)]
    pub scripts: PathBuf,
    /// The folder of all goldens.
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
