//! The options of `master run` and `master fmt`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use splitbrain::base::{limits, whole_number};
use splitbrain::cluster::TimeMode;
use splitbrain::protocol::Protocol;
use splitbrain::script::Notation;
use splitbrain::wire::control::Revision;

use crate::arguments::shared::{WallLimits, time_modes};

#[derive(Args, Default)]
pub struct RunArguments {
    /// Script to run. If omitted or `-`, read standard input, or open an interactive prompt on a terminal.
    pub script: Option<PathBuf>,
    /// Random seed; overrides the seed in the script.
    #[arg(long, allow_negative_numbers = true, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Option<u64>,
    /// Protocol that the servers run; overrides the protocol in the script.
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// Print the transcript: every command with its time, result and effects.
    #[arg(long, short = 'v')]
    pub transcript: bool,
    /// Print a hash of the run's trace to standard error.
    #[arg(long)]
    pub trace_hash: bool,
    /// Run the nodes inside the master process instead of as separate processes; the output is the same.
    #[arg(long)]
    pub in_process: bool,
    /// Clock mode: `virtual`, `wall` (real time) or `auto` (virtual if every program supports it).
    #[arg(long, value_name = "HOW", default_value = "auto", value_parser = time_modes(), conflicts_with = "in_process")]
    pub time: TimeMode,
    /// Save a record of the run (output, trace, history, logs) in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Replace an earlier record in the --out directory; other files are kept.
    #[arg(long, requires = "out")]
    pub force: bool,
    /// Format of the input script. By default it is read as YAML if the file name ends in .yaml, .yml or .json, or if
    /// the first non-comment line starts with a key, a list, `{`, `---` or `%YAML`.
    #[arg(long, value_parser = notations())]
    pub format: Option<Notation>,
    /// Stop the script at the first failed expectation or other failure.
    #[arg(long)]
    pub fail_fast: bool,
    /// Exit with 5 if an operation is unanswered and the script does not expect that (with `!` or `expect`), and with 1
    /// if a response violates consistency.
    #[arg(long)]
    pub strict: bool,
    /// Compare each snapshot NAME with the file NAME.txt in this directory instead of printing it.
    #[arg(long, value_name = "DIR")]
    pub snapshots: Option<PathBuf>,
    /// If the run passes, write its snapshots to the --snapshots directory instead of comparing them. Refused in CI
    /// (CI=true).
    #[arg(long, requires = "snapshots", visible_aliases = ["bless", "update"])]
    pub accept: bool,
    /// Fail if golden files match only under the protocol rules of an earlier release.
    #[arg(long, requires = "snapshots")]
    pub no_earlier_rules: bool,
    /// Capture the packets of TCP and UDP programs in this file, for Wireshark. An existing file is overwritten only if
    /// it is an earlier capture.
    #[arg(long, value_name = "FILE")]
    pub pcap: Option<PathBuf>,
    /// After the run, print the TCP connections between programs and their outcomes to standard error.
    #[arg(long)]
    pub connections: bool,
    /// Exit when the process with this pid exits (used by `master test`).
    #[arg(long, value_name = "PROCESS", hide = true)]
    pub parent: Option<i32>,
    /// Also write the output of commands to this file (used by `master test`).
    #[arg(long, value_name = "FILE", hide = true)]
    pub printed: Option<PathBuf>,
    /// Write the outcome of the script to this file as JSON (used by `master test`).
    #[arg(long, value_name = "FILE", hide = true)]
    pub outcome: Option<PathBuf>,
    /// Write message counts by type to this file as JSON (used by `master test`).
    #[arg(long, value_name = "FILE", hide = true)]
    pub sent: Option<PathBuf>,
    /// Write the temporary record to this directory even if the run passes (used by `master test`).
    #[arg(long, value_name = "DIR", hide = true, conflicts_with = "out")]
    pub record: Option<PathBuf>,
    /// Run the built-in servers with the rules of an earlier release (used by `master test`).
    #[arg(long, value_name = "NAME", hide = true, requires = "record", value_parser = earlier_revisions())]
    pub revision: Option<Revision>,
    /// What is printed of messages.
    #[arg(skip)]
    pub packets: ShownPackets,
    #[command(flatten)]
    pub limits: WallLimits,
}

/// Which messages are printed on standard error, as nodes send and receive them.
#[derive(Clone, Copy, Default)]
pub struct ShownPackets {
    pub sent: bool,
    pub received: bool,
}

#[derive(Args)]
pub struct FormatArguments {
    /// Script to format. If omitted or `-`, read standard input.
    pub script: Option<PathBuf>,
    /// Rewrite the file in place instead of printing the result.
    #[arg(long, short = 'w', visible_alias = "in-place", requires = "script")]
    pub write: bool,
    /// Output format [default: same as the input].
    #[arg(long, value_parser = notations())]
    pub to: Option<Notation>,
    /// Format of the input script. By default it is read as YAML if the file name ends in .yaml, .yml or .json, or if
    /// the first non-comment line starts with a key, a list, `{`, `---` or `%YAML`.
    #[arg(long, value_parser = notations())]
    pub format: Option<Notation>,
}

/// Parses the name of an earlier revision of the protocols.
fn earlier_revisions() -> impl TypedValueParser<Value = Revision> {
    let names = PossibleValuesParser::new(Revision::EARLIER.map(Revision::name));
    names.map(|name| Revision::EARLIER.into_iter().find(|one| one.name() == name).expect("one of these names"))
}

/// Parses the name of a notation of scripts.
fn notations() -> impl TypedValueParser<Value = Notation> {
    let names = PossibleValuesParser::new(Notation::ALL.map(|notation| notation.to_string()));
    names.map(|name| Notation::named(&name).expect("one of these names"))
}
