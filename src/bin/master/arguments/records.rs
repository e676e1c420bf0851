//! The options of the subcommands that analyze runs: `compare`, `replay`, `show`, `check` and `history`.

use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, ValueEnum};
use splitbrain::base::{NodeName, Span, limits, whole_number};
use splitbrain::checker::{Guarantee, ModelName};
use splitbrain::explore::planted::BUGS;
use splitbrain::protocol::Protocol;
use splitbrain::workload::{ConsistencyModel, MODELS};

use crate::arguments::shared::{ReportFormat, WallLimits, possible_model};

#[derive(Args)]
#[command(after_help = "Examples:
  master compare scripts/consensus/chained.txt       every protocol of its kind
  master compare SCRIPT --protocols raft,gossip      these, in this order
  master compare SCRIPT --in-process --format json   for programs

docs/comparing.md says what each figure means, and the fields of --format json.")]
pub struct CompareArguments {
    /// The script; `-` or nothing is standard input. What it prints is not shown.
    pub script: Option<PathBuf>,
    /// The protocols, with commas between them. By itself those that the script lists; if it lists no two, all that come to
    /// terms by consensus if the script's own does,
    /// else all.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = Protocol::names())]
    pub protocols: Vec<String>,
    /// The seed of everything that is drawn; wins over the script's.
    #[arg(long, allow_negative_numbers = true, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Option<u64>,
    /// Runs the nodes in the master's own memory: no processes, the same bytes.
    #[arg(long)]
    pub in_process: bool,
    /// Whom the comparison is for: people, or programs (one object).
    #[arg(long, value_enum, default_value_t = ReportFormat::Human)]
    pub format: ReportFormat,
    #[command(flatten)]
    pub limits: WallLimits,
}

#[derive(Args)]
pub struct ReplayArguments {
    /// The folder of a record (see --out), or a trace.jsonl.
    pub record: PathBuf,
    /// Runs the nodes in the master's own memory: no processes, the same bytes.
    #[arg(long)]
    pub in_process: bool,
    #[command(flatten)]
    pub limits: WallLimits,
}

#[derive(Args)]
#[command(after_help = "Examples:
  master show SCRIPT --node s1,s2 --from 3s
  master show SCRIPT --why 'get c1 x'         what led to the answer
  master show SCRIPT --html run.html          a page for any browser
  master show SCRIPT --seed 1,2               two runs side by side")]
pub struct ShowArguments {
    /// A script, or the folder of a record (see --out).
    #[arg(value_name = "SCRIPT|DIR")]
    pub source: PathBuf,
    /// A second one: both runs are shown side by side, with the first event that differs.
    #[arg(value_name = "OTHER", conflicts_with_all = ["svg", "around", "why"])]
    pub other: Option<PathBuf>,
    /// Writes a page for browsers: the verdict, the run, and what servers held at any moment; or two runs side by side.
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Writes a picture in SVG, of a short run or a part of one.
    #[arg(long, value_name = "FILE")]
    pub svg: Option<PathBuf>,
    /// Shows only these nodes, with commas between them.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub node: Vec<NodeName>,
    /// Shows only messages of these types, with commas between them.
    #[arg(long = "type", value_name = "TYPES", value_delimiter = ',')]
    pub message_type: Vec<String>,
    /// Shows nothing that came before, such as 3s or 1500ms.
    #[arg(long, value_name = "TIME")]
    pub from: Option<Span>,
    /// Shows nothing that came after.
    #[arg(long, value_name = "TIME")]
    pub to: Option<Span>,
    /// Shows what happened during an operation, such as 'put c1 x 1'.
    #[arg(long, value_name = "OPERATION", conflicts_with_all = ["from", "to"])]
    pub around: Option<String>,
    /// Shows only what could have caused the answer to an operation.
    #[arg(long, value_name = "OPERATION", conflicts_with_all = ["around", "node", "message_type"])]
    pub why: Option<String>,
    /// The seed of everything that is drawn; wins over the script's. Two, with a comma, are two runs side by side.
    #[arg(long, value_name = "SEED", value_delimiter = ',', value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Vec<u64>,
    /// What servers run; wins over the script's. Two, with a comma, are two runs side by side.
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = Protocol::names())]
    pub protocol: Vec<String>,
    /// Runs the script with a known bug, as `master explore --plant` does.
    #[arg(long, value_name = "NAME", conflicts_with = "protocol", hide_possible_values = true, value_parser = PossibleValuesParser::new(BUGS.iter().map(|bug| bug.name)))]
    pub plant: Option<String>,
    /// The name of the run, in place of its path: for `master test`.
    #[arg(long, value_name = "TEXT", hide = true)]
    pub title: Option<String>,
    /// Why the test of the run has failed: for `master test`.
    #[arg(long, value_name = "TEXT", hide = true)]
    pub failed_test: Option<String>,
    #[command(flatten)]
    pub limits: WallLimits,
}

#[derive(Args)]
#[command(after_help = "Exit codes: 0 every answer is possible, 1 one is not, 5 undecided, 2 unreadable.

Examples:
  master check DIR                            the record of a run (see --out)
  master check jepsen.log history.edn         what other tools have written")]
pub struct CheckArguments {
    /// Records, or files: a history.jsonl, EDN of Jepsen or Maelstrom, or the log of Jepsen.
    #[arg(required = true, value_name = "FILE|DIR")]
    pub histories: Vec<PathBuf>,
    /// What a key is, or of which workload the history is; without this what fits the operations.
    #[arg(long, value_name = "NAME", value_parser = history_models())]
    pub model: Option<String>,
    /// What every key holds at first, as the history writes it; without this nothing.
    #[arg(long, value_name = "VALUE")]
    pub initial: Option<String>,
    /// What is promised to clients; without this the strictest that there is.
    #[arg(long, value_name = "NAME", value_parser = promises())]
    pub consistency: Option<String>,
    /// Prints an order of the operations that explains all answers, where there is one.
    #[arg(long)]
    pub order: bool,
    #[command(flatten)]
    pub limits: WallLimits,
    /// The process for which this one judges the histories, and with which it ends.
    #[arg(long, value_name = "PROCESS", hide = true)]
    pub parent: Option<i32>,
}

#[derive(Args)]
#[command(after_help = "Examples:
  master history DIR --key a > a.edn
  lein run --model cas-register a.edn        in Knossos

  master history DIR --for elle > all.edn
  elle-cli --model rw-register all.edn")]
pub struct HistoryArguments {
    /// The folder of a record (see --out), or a history.jsonl.
    pub record: PathBuf,
    /// Who reads it: Knossos one key, as a register; Elle all keys, each operation as a transaction.
    #[arg(long = "for", value_enum, value_name = "CHECKER", default_value_t = HistoryChecker::Knossos)]
    pub checker: HistoryChecker,
    /// Only the operations of this key.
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
