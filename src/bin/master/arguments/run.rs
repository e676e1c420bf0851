//! The options of `master run` and `master fmt`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use splitbrain_commands::Verbosity;
use splitbrain_core::base::{limits, whole_number};
use splitbrain_process::TimeMode;
use splitbrain_protocols::Protocol;
use splitbrain_script::Notation;

use crate::arguments::shared::{
    ParameterOptions, TIME_HELP, WallLimits, WarningOptions, is_always_verbose, time_modes,
};

#[derive(Args, Default)]
pub struct RunArguments {
    /// Script to run. If SCRIPT is omitted or `-`, the script is read from standard input. If standard input is a
    /// terminal, an interactive prompt opens.
    pub script: Option<PathBuf>,
    /// Random seed; overrides the seed in the script.
    #[arg(long, allow_negative_numbers = true, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Option<u64>,
    /// Protocol that the servers run; overrides the protocol in the script.
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    #[command(flatten)]
    pub parameters: ParameterOptions,
    /// Print a transcript of the run, which lists every script command with its time, result and effects. Also
    /// print every failure in full, and not only the first.
    #[arg(long, short = 'v')]
    pub transcript: bool,
    /// Print a hash of the run's trace (its event log) to standard error, so that you can check whether two runs were
    /// identical.
    #[arg(long)]
    pub trace_hash: bool,
    /// Run the nodes inside the `master` process instead of as separate processes. This option does not change the
    /// output.
    #[arg(long)]
    pub in_process: bool,
    #[arg(long, help = TIME_HELP, value_name = "HOW", default_value = "auto", value_parser = time_modes(), conflicts_with = "in_process")]
    pub time: TimeMode,
    /// Save a record of the run (output, trace, history, logs, stacks at a failure) in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Overwrite the files that an earlier run saved in the --out directory. Other files in the directory are kept.
    #[arg(long, requires = "out")]
    pub force: bool,
    /// Format of the script: `lines` (one command per line) or `yaml` [default: `yaml` if the file name ends in .yaml,
    /// .yml or .json, or if the content starts like YAML; otherwise `lines`].
    #[arg(long, value_parser = notations())]
    pub format: Option<Notation>,
    /// Stop the script at its first failure, such as a failed `expect` command.
    #[arg(long)]
    pub fail_fast: bool,
    /// Print every failure in full (used by `master test --verbose`).
    #[arg(long, hide = true, requires = "for_test")]
    pub all_failures: bool,
    /// Exit with code 5 if a client operation gets no response, even under a fault, unless the script expects that (as
    /// in `! put c1 x 1`, where `!` means "must fail").
    #[arg(long)]
    pub strict: bool,
    /// Directory of golden files (the saved expected output). The script command `snapshot NAME` normally prints the
    /// state of the cluster. With this option, it compares that state with DIR/NAME.txt instead.
    #[arg(long, value_name = "DIR")]
    pub snapshots: Option<PathBuf>,
    /// Save the output of the script's `snapshot` commands as the new golden files (expected output) in the --snapshots
    /// directory, provided that the script's other checks pass. Refused in CI: if the environment variable CI is
    /// set to anything but `false`, `0` or an empty string, or if CI is unset and `TF_BUILD` is set.
    #[arg(long, requires = "snapshots", visible_aliases = ["bless", "update"])]
    pub accept: bool,
    /// Write the TCP and UDP packets that the nodes exchange to this pcap file, which Wireshark can open. An existing
    /// file is overwritten only if it was written by an earlier run with --pcap.
    #[arg(long, value_name = "FILE")]
    pub pcap: Option<PathBuf>,
    /// After the run, print a list to standard error that shows each TCP connection between the nodes and its outcome.
    #[arg(long)]
    pub connections: bool,
    /// Read a request from this directory, and write the record and the report of the run there (used by `master test`).
    #[arg(long, value_name = "DIR", hide = true, requires = "script", conflicts_with_all = ["out", "snapshots"])]
    pub for_test: Option<PathBuf>,
    /// What is printed of messages.
    #[arg(skip)]
    pub packets: ShownPackets,
    #[command(flatten)]
    pub limits: WallLimits,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

impl RunArguments {
    /// Returns how much a script's run says on standard error. `master test` always needs a transcript.
    pub fn verbosity(&self) -> Verbosity {
        let is_for_test = self.for_test.is_some();
        if self.all_failures || is_always_verbose() || self.transcript && !is_for_test {
            Verbosity::Full
        } else if is_for_test {
            Verbosity::Quiet
        } else {
            Verbosity::Brief
        }
    }
}

/// Which messages are printed on standard error, as nodes send and receive them.
#[derive(Clone, Copy, Default)]
pub struct ShownPackets {
    pub sent: bool,
    pub received: bool,
}

#[derive(Args)]
pub struct FormatArguments {
    /// Scripts to format, or directories of scripts. A directory or several scripts need --check or --write. If SCRIPT
    /// is omitted or `-`, the script is read from standard input.
    #[arg(value_name = "SCRIPT")]
    pub scripts: Vec<PathBuf>,
    /// Change nothing, list the scripts that are not formatted, and exit with code 1 if there are any.
    #[arg(long, conflicts_with_all = ["write", "to"])]
    pub check: bool,
    /// Rewrite the file in place instead of printing the result.
    #[arg(long, short = 'w', visible_alias = "in-place", requires = "scripts")]
    pub write: bool,
    /// Output format [default: same as the input].
    #[arg(long, value_parser = notations())]
    pub to: Option<Notation>,
    /// Format of the script: `lines` (one command per line) or `yaml` [default: `yaml` if the file name ends in .yaml,
    /// .yml or .json, or if the content starts like YAML; otherwise `lines`].
    #[arg(long, value_parser = notations())]
    pub format: Option<Notation>,
}

/// Parses the name of a notation of scripts.
pub(super) fn notations() -> impl TypedValueParser<Value = Notation> {
    let names = PossibleValuesParser::new(Notation::ALL.map(|notation| notation.to_string()));
    names.map(|name| Notation::named(&name).expect("one of these names"))
}
