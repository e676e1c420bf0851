//! The options of `master maelstrom`.

use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand, ValueEnum};
use splitbrain_checker::workload::{ConsistencyModel, Topology};
use splitbrain_core::base::{Span, decimal, limits, parse_decimal, whole_number, whole_units};
use splitbrain_process::TimeMode;

use crate::arguments::run::{RunArguments, ShownPackets};
use crate::arguments::shared::{TIME_HELP, WallLimits, WarningOptions, possible_model, time_modes, workloads};

#[derive(Subcommand)]
#[command(defer = true)]
pub enum MaelstromCommand {
    /// Run a workload against a program. Print the run's metrics, a splitbrain script that reproduces the run, and the
    /// verdict.
    Test(MaelstromArguments),
}

// The options of Maelstrom's `test`, with its defaults.
#[derive(Args)]
#[command(after_help = "Examples:
  master maelstrom test -w echo --bin ./echo.py --time-limit 5
  master maelstrom test -w broadcast --bin ./broadcast.py --node-count 5 \\
    --time-limit 20 --rate 10 --nemesis partition")]
pub struct MaelstromArguments {
    /// Workload to run and check.
    #[arg(long, short, value_name = "NAME", default_value = "lin-kv", value_parser = workloads())]
    pub workload: String,
    /// Program that each node runs.
    #[arg(long, value_name = "FILE")]
    pub bin: String,
    /// Number of nodes.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = whole_number::<u32>(1..=limits::CLUSTER_SERVERS.into()))]
    pub node_count: u32,
    /// Comma-separated node names, such as n1,n2,n3.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', conflicts_with = "node_count")]
    pub nodes: Vec<String>,
    /// Node name; repeat the option for each node.
    #[arg(long, short, value_name = "NAME", conflicts_with_all = ["node_count", "nodes"])]
    pub node: Vec<String>,
    /// File with one node name per line.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["node_count", "nodes", "node"])]
    pub nodes_file: Option<PathBuf>,
    /// How long the clients send requests, in seconds on the nodes' clock (see --time).
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = whole_units(Span::seconds(1), 1..=100_000))]
    pub time_limit: u64,
    /// Approximate number of requests per second.
    #[arg(long, value_name = "RATE", default_value = "5", value_parser = rate)]
    pub rate: String,
    /// Number of clients. With the suffix `n`, the number is per node: `2n` means two clients for each node.
    #[arg(long, value_name = "N", default_value = "1n", value_parser = concurrency)]
    pub concurrency: Concurrency,
    /// Comma-separated faults to inject: partition, kill, pause.
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = nemesis_fault)]
    pub nemesis: Vec<NemesisFault>,
    /// Average time, in seconds, from starting a fault to healing it, and from healing it to starting the next fault.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = milliseconds)]
    pub nemesis_interval: u64,
    /// Average latency of messages between nodes, in milliseconds. 0 selects the minimum latency, which is 1 ms.
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 0, value_parser = whole_units(Span::milliseconds(1), 0..=1_000_000))]
    pub latency: u64,
    /// Distribution of message latencies.
    #[arg(long, value_enum, value_name = "NAME", default_value_t = LatencyDistribution::Constant)]
    pub latency_dist: LatencyDistribution,
    /// Network topology for the broadcast workload [default: grid].
    #[arg(long, value_name = "NAME", value_parser = PossibleValuesParser::new(Topology::ALL.map(|(name, _)| name)))]
    pub topology: Option<String>,
    /// Comma-separated consistency models that transactions must satisfy.
    #[arg(long, value_name = "MODELS", value_delimiter = ',', value_parser = consistency_models())]
    pub consistency_models: Vec<String>,
    /// Number of keys that the `txn-*` and `kafka` workloads use at any one time [default: 10].
    #[arg(long, value_name = "N", value_parser = whole_number::<u64>(1..=100_000))]
    pub key_count: Option<u64>,
    /// Maximum number of operations in a transaction [default: 4].
    #[arg(long, value_name = "N", value_parser = whole_number::<u64>(1..=100_000))]
    pub max_txn_length: Option<u64>,
    /// Maximum number of writes to one key. After that many writes, the workload uses a new key instead
    /// [default: 16].
    #[arg(long, value_name = "N", value_parser = whole_number::<u64>(1..=100_000))]
    pub max_writes_per_key: Option<u64>,
    /// Fraction of requests that must succeed: a number from 0 to 1, or `total` to require that all requests succeed.
    #[arg(long, value_name = "PART", value_parser = availability)]
    pub availability: Option<String>,
    #[arg(long, help = TIME_HELP, value_name = "HOW", default_value = "auto", value_parser = time_modes())]
    pub time: TimeMode,
    /// Print each node's standard error after the run.
    #[arg(long)]
    pub log_stderr: bool,
    /// On standard error, log each message that a node sends and the time at which it was sent.
    #[arg(long)]
    pub log_net_send: bool,
    /// On standard error, log each message that a node receives.
    #[arg(long)]
    pub log_net_recv: bool,
    /// Random seed.
    #[arg(long, default_value_t = 1, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: u64,
    /// Number of times to run the test. The random seed (see --seed) increases by 1 with each run. Testing stops after
    /// the first run that does not pass.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = whole_number::<u64>(1..=1_000_000))]
    pub test_count: u64,
    /// Print each action of the test, such as starting nodes or injecting a fault, with its time, result and effects.
    #[arg(long, short = 'v')]
    pub transcript: bool,
    /// Save a record of the run (output, trace, history, logs) in this directory, which must be new or empty.
    #[arg(long, value_name = "DIR", conflicts_with = "test_count")]
    pub out: Option<PathBuf>,
    /// Overwrite the files that an earlier run saved in the --out directory. Other files in the directory are kept.
    #[arg(long, requires = "out")]
    pub force: bool,
    #[command(flatten)]
    pub limits: WallLimits,
    #[command(flatten)]
    pub jepsen: JepsenOptions,
    /// Arguments to pass to the --bin program. If any argument starts with `-`, put `--` before the arguments.
    pub arguments: Vec<String>,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

impl MaelstromArguments {
    /// Returns the options with which the script of this test is run.
    pub fn run_arguments(&self) -> RunArguments {
        // Without a limit, servers that send more and more messages would never end.
        let usual = 60 + 3 * self.time_limit;
        let limits = WallLimits { step: self.limits.step, run: self.limits.run.or(Some(usual)) };
        RunArguments {
            transcript: self.transcript,
            time: self.time,
            out: self.out.clone(),
            force: self.force,
            packets: ShownPackets { sent: self.log_net_send, received: self.log_net_recv },
            limits,
            warnings: self.warnings,
            ..RunArguments::default()
        }
    }

    /// Returns the name of a consistency model that forbids what any of the chosen ones forbids.
    pub fn strictest_model(&self) -> Option<&'static str> {
        let models: Vec<_> = self.consistency_models.iter().filter_map(|name| ConsistencyModel::named(name)).collect();
        ConsistencyModel::all_of(&models).map(|model| model.name)
    }
}

// The options that Maelstrom inherits from Jepsen. Those for SSH have no effect there either.
#[derive(Args)]
pub struct JepsenOptions {
    #[arg(long, hide = true)]
    no_ssh: bool,
    #[arg(long, hide = true)]
    username: Option<String>,
    #[arg(long, hide = true)]
    password: Option<String>,
    #[arg(long, hide = true)]
    ssh_private_key: Option<PathBuf>,
    #[arg(long, hide = true)]
    strict_host_key_checking: bool,
    #[arg(long, hide = true)]
    leave_db_running: bool,
    #[arg(long, hide = true)]
    logging_json: bool,
}

impl JepsenOptions {
    /// Returns the given options that have an effect only in Maelstrom, each with what to use in its place.
    pub fn ignored(&self) -> Vec<(&'static str, &'static str)> {
        let mut ignored = Vec::new();
        if self.leave_db_running {
            ignored.push(("--leave-db-running", "use --out DIR to keep the logs and files of the nodes"));
        }
        if self.logging_json {
            ignored.push(("--logging-json", "use --out DIR to get the trace and the history as JSON"));
        }
        ignored
    }
}

#[derive(Clone, Copy, ValueEnum)]
pub enum LatencyDistribution {
    Constant,
    Uniform,
    Exponential,
}

/// A fault of `--nemesis`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NemesisFault {
    Partition,
    Kill,
    Pause,
}

impl NemesisFault {
    /// Returns the name of the fault, which is also its command in a script.
    pub fn name(self) -> &'static str {
        match self {
            Self::Partition => "partition",
            Self::Kill => "kill",
            Self::Pause => "pause",
        }
    }
}

/// Parses a fault. Maelstrom allows spaces around the commas.
fn nemesis_fault(text: &str) -> Result<NemesisFault, &'static str> {
    let faults = [NemesisFault::Partition, NemesisFault::Kill, NemesisFault::Pause];
    faults.into_iter().find(|fault| fault.name() == text.trim()).ok_or("expected partition, kill or pause")
}

/// The number of clients.
#[derive(Clone, Copy)]
pub enum Concurrency {
    Clients(u32),
    /// The number of clients for each node.
    PerNode(u32),
}

impl Concurrency {
    /// Returns the number of clients for this number of nodes.
    pub fn clients(self, nodes: usize) -> usize {
        match self {
            Self::Clients(clients) => clients as usize,
            Self::PerNode(clients) => clients as usize * nodes,
        }
    }
}

fn concurrency(text: &str) -> Result<Concurrency, String> {
    let (digits, make): (_, fn(u32) -> Concurrency) = match text.strip_suffix('n') {
        Some(digits) => (digits, Concurrency::PerNode),
        None => (text, Concurrency::Clients),
    };
    let number = digits.parse().ok().filter(|number| (1..=limits::CLUSTER_CLIENTS).contains(number));
    number.map(make).ok_or_else(|| "expected a number of clients, such as 10 or 2n".to_owned())
}

/// Returns a number in thousandths. Like Maelstrom's options it may be written as `.5` or `1e2`.
fn thousandths(text: &str) -> Result<u64, String> {
    let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let digits = if digits.starts_with('.') { format!("0{digits}") } else { digits.to_owned() };
    let factor = exponent.parse().ok().and_then(|exponent| 10_u64.checked_pow(exponent));
    let number = parse_decimal(&digits, 3).zip(factor).and_then(|(number, factor)| number.checked_mul(factor));
    number.ok_or_else(|| "expected a number with at most three decimal places".to_owned())
}

fn rate(text: &str) -> Result<String, String> {
    // The number is written as in a script, where `10.0` is 10.
    thousandths(text).map(|rate| decimal(rate, 3))
}

/// Returns a positive number of seconds, or a time with a unit, in milliseconds.
fn milliseconds(text: &str) -> Result<u64, String> {
    if text.parse::<Span>().is_ok() {
        return whole_units(Span::milliseconds(1), 1..=100_000_000)(text);
    }
    match thousandths(text)? {
        milliseconds @ 1..=100_000_000 => Ok(milliseconds),
        _ => Err("expected a number of seconds from 0.001 to 100000".to_owned()),
    }
}

fn availability(text: &str) -> Result<String, String> {
    if text == "total" {
        return Ok(text.to_owned());
    }
    // Figures have three places, so a number with more is rounded up.
    let places = text.find('.').map_or(text.len(), |point| text.len().min(point + 4));
    let (kept, more) = text.split_at_checked(places).unwrap_or((text, ""));
    let is_number = more.bytes().all(|byte| byte.is_ascii_digit());
    let part = match thousandths(kept) {
        Ok(part) if is_number => Some(part + u64::from(more.contains(|digit| digit != '0'))),
        _ => None,
    };
    let part = part.filter(|part| *part <= 1_000).map(|part| decimal(part, 3));
    part.ok_or_else(|| "expected a number from 0 to 1, or `total`".to_owned())
}

fn consistency_models() -> PossibleValuesParser {
    PossibleValuesParser::new(ConsistencyModel::ALL.iter().map(possible_model))
}
