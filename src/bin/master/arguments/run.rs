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
    /// The script; `-` or nothing is standard input, and on a terminal a prompt.
    pub script: Option<PathBuf>,
    /// The seed of everything that is drawn; wins over the script's.
    #[arg(long, allow_negative_numbers = true, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Option<u64>,
    /// What servers run; wins over the script's.
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// Prints the transcript: every command with its time, its answer, and what it did.
    #[arg(long, short = 'v')]
    pub transcript: bool,
    /// Prints the hash of everything that happened on standard error.
    #[arg(long)]
    pub trace_hash: bool,
    /// Runs the nodes in the master's own memory: no processes, the same bytes.
    #[arg(long)]
    pub in_process: bool,
    /// How time passes: virtually, by the wall, or virtually as long as every program can.
    #[arg(long, value_name = "HOW", default_value = "auto", value_parser = time_modes(), conflicts_with = "in_process")]
    pub time: TimeMode,
    /// Keeps the record of the run in this folder, which must be absent or empty: output, trace, history, logs.
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Replaces the record of an earlier run in that folder; other files in it are left alone.
    #[arg(long, requires = "out")]
    pub force: bool,
    /// How the script is written; by default it is YAML if its name ends in .yaml, .yml or .json, or if its first line
    /// that is no comment begins with a key, a list, `{`, `---` or `%YAML`.
    #[arg(long, value_parser = notations())]
    pub format: Option<Notation>,
    /// Leaves out the rest of the script where an expectation fails, or anything else is found.
    #[arg(long)]
    pub fail_fast: bool,
    /// Ends with exit code 5 if an operation was not answered, and the script does not expect that (`!`, `expect`); with 1 if
    /// an answer cannot be.
    #[arg(long)]
    pub strict: bool,
    /// Compares each snapshot NAME with the file NAME.txt in this folder; nothing of it is printed then.
    #[arg(long, value_name = "DIR")]
    pub snapshots: Option<PathBuf>,
    /// Writes the snapshots of a run that passes into that folder, instead of comparing them. Not where the environment
    /// variable CI is set.
    #[arg(long, requires = "snapshots", visible_aliases = ["bless", "update"])]
    pub accept: bool,
    /// Fails if golden files match only under the protocol rules of an earlier release.
    #[arg(long, requires = "snapshots")]
    pub no_earlier_rules: bool,
    /// Writes the packets of programs that talk TCP or UDP into this file, for Wireshark. Only a file of an earlier run is replaced.
    #[arg(long, value_name = "FILE")]
    pub pcap: Option<PathBuf>,
    /// Prints at the end, on standard error, which TCP connections programs had with each other, and what became of them.
    #[arg(long)]
    pub connections: bool,
    /// The process with which this one ends: for `master test`.
    #[arg(long, value_name = "PROCESS", hide = true)]
    pub parent: Option<i32>,
    /// Writes what commands print into this file, too: for `master test`.
    #[arg(long, value_name = "FILE", hide = true)]
    pub printed: Option<PathBuf>,
    /// Writes what came of the script into this file, as JSON: for `master test`.
    #[arg(long, value_name = "FILE", hide = true)]
    pub outcome: Option<PathBuf>,
    /// Writes how many messages of each type were sent into this file, as JSON: for `master test`.
    #[arg(long, value_name = "FILE", hide = true)]
    pub sent: Option<PathBuf>,
    /// Writes the record that a failed run leaves into this folder, however the run ends: for `master test`.
    #[arg(long, value_name = "DIR", hide = true, conflicts_with = "out")]
    pub record: Option<PathBuf>,
    /// Runs the built-in servers with the rules of an earlier release: for `master test`.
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
    /// The script; `-` or nothing is standard input.
    pub script: Option<PathBuf>,
    /// Writes the script in place, if that changes it.
    #[arg(long, short = 'w', visible_alias = "in-place", requires = "script")]
    pub write: bool,
    /// The form to write; without it, the one in which it is written.
    #[arg(long, value_parser = notations())]
    pub to: Option<Notation>,
    /// How the script is written; by default it is YAML if its name ends in .yaml, .yml or .json, or if its first line
    /// that is no comment begins with a key, a list, `{`, `---` or `%YAML`.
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
