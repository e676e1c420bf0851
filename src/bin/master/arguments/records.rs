//! The options of the subcommands that analyze runs: `compare`, `replay`, `show`, `check` and `history`.

use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, ValueEnum};
use splitbrain_checker::consistency::{Guarantee, ModelName};
use splitbrain_checker::workload::{ConsistencyModel, MODELS};
use splitbrain_core::base::{Span, limits, whole_number};
use splitbrain_explore::planted::BUGS;
use splitbrain_process::TimeMode;
use splitbrain_protocols::Protocol;

use crate::arguments::shared::{
    ParameterOptions, ReportFormat, TIME_HELP, WallLimits, WarningOptions, possible_model, time_modes,
};

#[derive(Args)]
#[command(after_help = "Examples:
  master compare SCRIPT                             use the default protocols
  master compare SCRIPT --protocols raft,gossip     compare Raft with gossip
  master compare SCRIPT --in-process --format json  print the metrics as JSON

`master help manual stores` explains the metrics and the fields of
--format json.")]
pub struct CompareArguments {
    /// Script to run once per protocol. The script's own output is not shown. If SCRIPT is omitted or `-`, the script
    /// is read from standard input.
    pub script: Option<PathBuf>,
    /// Comma-separated protocols to compare. The default depends on the protocols that the script names. If it names
    /// two or more, those are compared. If it names only raft or only multi-paxos, raft is compared with multi-paxos.
    /// Otherwise, all protocols are compared.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = Protocol::names())]
    pub protocols: Vec<String>,
    /// Random seed; overrides the seed in the script.
    #[arg(long, allow_negative_numbers = true, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub parameters: ParameterOptions,
    /// Run the nodes inside the `master` process instead of as separate processes. This option does not change the
    /// output.
    #[arg(long)]
    pub in_process: bool,
    #[arg(long, help = TIME_HELP, value_name = "HOW", default_value = "auto", value_parser = time_modes(), conflicts_with = "in_process")]
    pub time: TimeMode,
    /// Output format; `json` prints a single object.
    #[arg(long, value_enum, default_value_t = ReportFormat::Human)]
    pub format: ReportFormat,
    #[command(flatten)]
    pub limits: WallLimits,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

#[derive(Args)]
#[command(after_help = "Exit codes:
  0    every node produced the recorded output
  1    a node's output differed from a run saved by `master`
  2    RECORD cannot be replayed: it is invalid, the run used sockets or real
       time, or a node failed to start
  3    a node's output differed from a recording made with `server --record` or
       `client --record`, or that node panicked
  4    RECORD cannot be read
  5    undecided: RECORD is truncated or contains nothing to replay
  130  interrupted

See `master help manual show` for details.")]
pub struct ReplayArguments {
    /// What to replay: a directory saved by `master --out`, a trace.jsonl file, or a recording made with `server
    /// --record` or `client --record`.
    pub record: PathBuf,
    /// Run the nodes inside the `master` process instead of as separate processes. This option does not change the
    /// output.
    #[arg(long)]
    pub in_process: bool,
    #[command(flatten)]
    pub limits: WallLimits,
}

#[derive(Args)]
#[command(after_help = "Examples:
  master show SCRIPT --node s1,s2 --from 3s
  master show SCRIPT --why 'get c1 x'         show what led to the response
  master show SCRIPT --logs                   merge the logs of all nodes
  master show SCRIPT --syscalls --node s1     list syscalls, like strace
  master show SCRIPT --html run.html          write an HTML report
  master show SCRIPT --seed 1,2               show two runs side by side")]
pub struct ShowArguments {
    /// Script to run, or the directory of a recorded run (see `master --out`).
    #[arg(value_name = "SCRIPT|DIR")]
    pub source: PathBuf,
    /// Second script or recorded run to compare with the first. The two runs are shown side by side, and the first
    /// event that differs is marked.
    #[arg(value_name = "OTHER", conflicts_with_all = ["svg", "around", "why"])]
    pub other: Option<PathBuf>,
    /// Write an HTML report that shows whether the run passed, a diagram of its messages, and the server states over
    /// time. When two runs are compared, the report shows them side by side.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Write the message diagram to this SVG file. SVG is suitable for a short run, or for part of a long run.
    #[arg(long, value_name = "FILE")]
    pub svg: Option<PathBuf>,
    /// Print the logs of all nodes instead of the diagram, merged with faults, operations and script commands in the
    /// order of virtual time. Lines are not truncated.
    #[arg(long, conflicts_with_all = ["other", "html", "svg", "why"])]
    pub logs: bool,
    /// Print the syscalls, signals and exits of supervised programs instead of the diagram, like `strace -f -yy` in
    /// virtual time, merged with faults, operations and script commands. A syscall that blocks appears twice, the second
    /// time with its result and duration. Buffers are cut after 128 bytes, and arrays after 16 elements. This does not
    /// change the run, and can be combined with --logs.
    #[arg(long)]
    pub syscalls: bool,
    /// Print the hash of the trace, as `master --trace-hash` does (used to test that the log changes nothing).
    #[arg(long, hide = true, requires = "syscalls")]
    pub trace_hash: bool,
    /// Show only these nodes or named services (comma-separated).
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub node: Vec<String>,
    /// Show only messages of these types (comma-separated). The type `io` shows each disk call. With --syscalls,
    /// show only the syscalls with these names, such as `openat,fsync`.
    #[arg(long = "type", value_name = "TYPES", value_delimiter = ',')]
    pub message_type: Vec<String>,
    /// Hide events before this time, such as 3s or 1500ms.
    #[arg(long, value_name = "TIME")]
    pub from: Option<Span>,
    /// Hide events after this time.
    #[arg(long, value_name = "TIME")]
    pub to: Option<Span>,
    /// Show only the period in which this client operation was in progress. Write the operation as in the script, such
    /// as 'put c1 x 1'.
    #[arg(long, value_name = "OPERATION", conflicts_with_all = ["from", "to"])]
    pub around: Option<String>,
    /// Show only the events that could have influenced the response to this client operation.
    #[arg(long, value_name = "OPERATION", conflicts_with_all = ["around", "node", "message_type"])]
    pub why: Option<String>,
    /// Random seed; overrides the seed in the script. Give two seeds, such as `1,2`, to run the script once with each
    /// and compare the two runs.
    #[arg(long, value_name = "SEED", value_delimiter = ',', value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Vec<u64>,
    #[command(flatten)]
    pub parameters: ParameterOptions,
    /// Protocol that the servers run; overrides the protocol in the script. Give two protocols, such as `raft,gossip`,
    /// to run the script once with each and compare the two runs.
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = Protocol::names())]
    pub protocol: Vec<String>,
    /// Enable the deliberate bug NAME in the built-in servers. To list the bugs, run `master explore --plant` without a
    /// name.
    #[arg(long, value_name = "NAME", conflicts_with = "protocol", hide_possible_values = true, value_parser = PossibleValuesParser::new(BUGS.iter().map(|bug| bug.name)))]
    pub plant: Option<String>,
    #[arg(long, help = TIME_HELP, value_name = "HOW", default_value = "auto", value_parser = time_modes())]
    pub time: TimeMode,
    /// Title to show instead of the path (used by `master test`).
    #[arg(long, value_name = "TEXT", hide = true)]
    pub title: Option<String>,
    /// Reason why the test failed (used by `master test`).
    #[arg(long, value_name = "TEXT", hide = true)]
    pub failed_test: Option<String>,
    #[command(flatten)]
    pub limits: WallLimits,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

#[derive(Args)]
#[command(after_help = "Exit codes:
  0    no violation was found
  1    a violation was found
  2    a history could not be read
  5    undecided: a check could not reach a verdict

Examples:
  master check DIR                            check a run saved with --out
  master check jepsen.log history.edn         check histories from other tools")]
// A check starts no node, so `--step-limit` has no effect. It stays accepted for existing command lines.
#[command(mut_arg("step", |option| option.hide(true)))]
#[command(mut_arg("run", |option| option.help("Stop checking a history after this many seconds of real time")))]
pub struct CheckArguments {
    /// Directories of recorded runs, or history files. A history file can be the history.jsonl of a recorded run, an
    /// EDN history from Jepsen or Maelstrom, or a Jepsen log.
    #[arg(required = true, value_name = "FILE|DIR")]
    pub histories: Vec<PathBuf>,
    /// How to interpret the operations in the history: as operations on a data type (such as `register`), or as
    /// requests of a Maelstrom workload (such as `broadcast`) [default: inferred from the operations].
    #[arg(long, value_name = "NAME", value_parser = history_models())]
    pub model: Option<String>,
    /// Initial value of every key, in the same syntax as the values in the history file [default: keys start with no
    /// value].
    #[arg(long, value_name = "VALUE")]
    pub initial: Option<String>,
    /// Consistency model to check [default: `linearizable` for single-key operations; for transactions, the model that
    /// the recorded run used, or else `strict-serializable`].
    #[arg(long, value_name = "NAME", value_parser = promises())]
    pub consistency: Option<String>,
    /// Print a sequential order of the operations that is consistent with all their responses, if such an order exists.
    #[arg(long)]
    pub order: bool,
    #[command(flatten)]
    pub limits: WallLimits,
    /// Check the histories for the process with this pid, and exit when it exits (internal).
    #[arg(long, value_name = "PROCESS", hide = true)]
    pub parent: Option<i32>,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

#[derive(Args)]
#[command(after_help = "Examples:
  master history DIR --key a > a.edn
  lein run --model cas-register a.edn        check the file with Knossos

  master history DIR --for elle > all.edn
  elle-cli --model rw-register all.edn       check the file with Elle")]
pub struct HistoryArguments {
    /// Directory of a recorded run (see `master --out`), or a history.jsonl file.
    pub record: PathBuf,
    /// Checker to export the history for. With `knossos`, one key (see --key) is exported as a register history. With
    /// `elle`, all keys are exported, with one transaction per operation.
    #[arg(long = "for", value_enum, value_name = "CHECKER", default_value_t = HistoryChecker::Knossos)]
    pub checker: HistoryChecker,
    /// Export only the operations on this key.
    #[arg(long)]
    pub key: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HistoryChecker {
    Knossos,
    Elle,
}

fn history_models() -> PossibleValuesParser {
    PossibleValuesParser::new(ModelName::ALL.iter().map(|(name, _)| *name).chain(MODELS.iter().map(|(name, _)| *name)))
}

/// Accepts the guarantees for single operations and those for transactions.
fn promises() -> PossibleValuesParser {
    let names = Guarantee::ALL.iter().map(|(name, _)| PossibleValue::new(*name));
    PossibleValuesParser::new(names.chain(ConsistencyModel::ALL.iter().rev().map(possible_model)))
}
