//! The options of `master explore`.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use clap::builder::{ArgPredicate, PossibleValuesParser, TypedValueParser};
use clap::{ArgGroup, Args, Subcommand};
use splitbrain_commands::InterceptFault;
use splitbrain_core::base::{Shard, Span, limits, whole_number, whole_units};
use splitbrain_core::gateway::GATEWAYS;
use splitbrain_explore::planted::{BUGS, PlantedBug};
use splitbrain_explore::{AcceptedFailure, FaultChoice, FaultKinds, SeedRange, ServersUnderTest};
use splitbrain_process::TimeMode;
use splitbrain_protocols::{Protocol, raft};
use splitbrain_script::Assignment;

use crate::arguments::shared::{SearchOutput, TIME_HELP, WarningOptions, first_and_last, time_modes, workloads};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(group = ArgGroup::new("script").args(["script_argument", "script_option"]))]
#[command(group = ArgGroup::new("program").args(["run", "script_argument", "script_option"]).multiple(true))]
#[command(after_help = "Examples:
  master explore --protocol raft --seeds 1..20000
  master explore --run 'python3 kv.py' --workload lin-kv --seeds 1..50
  master explore mine.txt                     try random faults in a script
  master explore app.txt --calls              try each fault at each call
  master explore --plant raft-forgets-votes   search for a deliberate bug
  master explore --seeds 1..9999 --shard 2/3 --format json > results/2.json
  master explore merge results                merge the results of all shards

`master help manual exploring` explains how the search generates fault schedules
(sequences of faults), how it shrinks a failing schedule to a short script, and
how to split a search across machines.

Exit codes:
  0    no schedule failed a check
  1    at least one schedule failed a check, or the script fails without faults
  2    invalid script or options, or the program under test failed to start
  4    system error
  5    undecided: no schedule ran to completion, most had nothing to check, or
       a check could not be decided
  130  interrupted")]
pub struct ExploreArguments {
    #[command(subcommand)]
    pub command: Option<ExploreCommand>,
    /// Built-in protocol to test, alone or in a SCRIPT. To test your own server instead, use --run [default: raft].
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// Command that starts one server of your own system. For each fault schedule (a generated sequence of faults), the
    /// search starts a cluster of these servers and runs a client workload against the cluster.
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["protocol", "plant"])]
    pub run: Option<String>,
    /// Client protocol that the --run server speaks over TCP. The workload's requests are translated into this
    /// protocol.
    #[arg(long, value_name = "NAME", requires = "run", conflicts_with_all = ["protocol", "plant"], value_parser = PossibleValuesParser::new(GATEWAYS.iter().map(|gateway| gateway.name())))]
    pub gateway: Option<String>,
    /// Your own test script, which starts the servers and checks their behaviour. The search inserts faults where the
    /// script has `nemesis for TIME`, or between `nemesis begin` and `nemesis end`. Without such a line, it inserts them
    /// after the script's `workload` command, or else at the end of the script.
    #[arg(value_name = "SCRIPT", conflicts_with_all = ["plant", "run"])]
    script_argument: Option<PathBuf>,
    /// The same as SCRIPT.
    #[arg(long = "script", value_name = "FILE", conflicts_with_all = ["plant", "run"])]
    script_option: Option<PathBuf>,
    /// Override the default of a `param` in the SCRIPT. May be repeated.
    #[arg(long, value_name = "NAME=VALUE", requires = "script", conflicts_with_all = ["plant", "run", "scope"])]
    pub set: Vec<Assignment>,
    /// Run the SCRIPT on the servers that this file describes (see `master help manual system-files`).
    #[arg(long, value_name = "FILE", requires = "script", conflicts_with_all = ["plant", "run", "scope"])]
    pub system: Option<PathBuf>,
    #[arg(long, help = faults_help(), value_parser = fault_kinds(), value_delimiter = ',', default_value = FaultChoice::NAMES_OF_ALL[0], conflicts_with = "plant")]
    pub faults: Vec<FaultChoice>,
    /// Sweep the calls between the servers, instead of trying random schedules: run without faults, and then try each
    /// fault at each kind of request (see `master help manual applications`) [default: all].
    #[arg(long, value_name = "FAULTS", num_args = 0..=1, value_delimiter = ',', value_parser = call_faults(), requires = "program",
          conflicts_with_all = ["plant", "scope", "faults", "recovery_limit", "majority_serves", "restart_after_full_disk"])]
    pub calls: Option<Vec<&'static InterceptFault>>,
    /// Count a known failure instead of reporting it, and go on. ID follows `id:` in a finding. May be repeated.
    #[arg(long, value_name = "ID=REASON", requires = "program", conflicts_with_all = ["plant", "scope"])]
    pub accept: Vec<AcceptedFailure>,
    /// Number of servers to start with the --run command [default: 3].
    #[arg(long, value_name = "N", requires = "run", conflicts_with_all = ["protocol", "plant"], allow_negative_numbers = true, value_parser = whole_number::<u64>(1..=u64::from(limits::CLUSTER_SERVERS)))]
    pub servers: Option<u64>,
    /// Client workload to run against the servers that --run starts [default: register, or lin-kv if --faults names
    /// only network, resets, processes, power or threads].
    #[arg(long, value_name = "NAME", requires = "run", conflicts_with_all = ["protocol", "plant"], value_parser = workloads())]
    pub workload: Option<String>,
    /// Virtual time within which the workload's reads and writes must succeed again after the faults [default: 120s plus
    /// ten times the measured startup and failover, and at least 180s].
    #[arg(long, value_name = "TIME", requires = "program", conflicts_with_all = ["plant", "scope"], value_parser = positive_time)]
    pub recovery_limit: Option<Span>,
    /// Also require a majority of the servers to serve the workload while the others stay dead or cut off.
    #[arg(long, requires = "program", conflicts_with_all = ["plant", "scope"])]
    pub majority_serves: bool,
    /// Restart each server whose disk was full before the checks, for servers that then stop serving by design.
    #[arg(long, requires = "program", conflicts_with_all = ["plant", "scope"])]
    pub restart_after_full_disk: bool,
    /// Maximum real time, in seconds, for shrinking one failure of --run or SCRIPT [default: 120].
    #[arg(long, value_name = "SECONDS", requires = "program", conflicts_with_all = ["plant", "scope"], allow_negative_numbers = true, value_parser = whole_units(Span::seconds(1), 0..=u64::MAX))]
    pub shrink_limit: Option<u64>,
    #[arg(long, help = TIME_HELP, value_name = "HOW", default_value = "auto", value_parser = time_modes())]
    pub time: TimeMode,
    /// Inclusive range of seeds to try, or a single seed. Each seed generates one fault schedule (a sequence of
    /// faults). A given seed generates the same schedule on every machine. With --calls, these are the numbers of
    /// the sweep's schedules, and all of them by default.
    #[arg(long, value_name = "FIRST..LAST", default_value = "1..1000", default_value_if("calls", ArgPredicate::IsPresent, "1..1000000"), value_parser = seeds)]
    pub seeds: SeedRange,
    /// Enable a deliberate bug in the built-in servers, to demonstrate that the search finds the bug. Without NAME,
    /// list the available bugs.
    #[arg(long, value_name = "NAME", hide_possible_values = true, conflicts_with = "protocol", value_parser = PossibleValuesParser::new(BUGS.iter().map(|bug| bug.name)))]
    pub plant: Option<Option<String>>,
    /// Stop the search after finding this many fault schedules (sequences of faults) that make a correctness check
    /// fail. With --run or SCRIPT, schedules with the same failure count as one.
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub findings: NonZeroUsize,
    /// Number of fault schedules (sequences of faults) to test in parallel [default: number of CPUs].
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub jobs: Option<NonZeroUsize>,
    /// Split the search into N shards and run only shard number I, so that several machines can share the work. `master
    /// explore merge` combines the results of the shards.
    #[arg(long, value_name = "I/N")]
    pub shard: Option<Shard>,
    /// Test every sequence of client operations and faults up to a given size, instead of random sequences. BOUNDS sets
    /// the number of servers and the maximum numbers of operations and faults (see `master help manual scopes`)
    /// [default: servers=3,operations=2,faults=2].
    #[arg(long, value_name = "BOUNDS", num_args = 0..=1, default_missing_value = "servers=3,operations=2,faults=2", conflicts_with_all = ["seeds", "shard", "run", "script", "findings", "faults", "servers", "workload", "gateway", "deny_warnings", "verbose"])]
    pub scope: Option<splitbrain_explore::Scope>,
    /// Directory in which to save the scripts that reproduce the failures.
    #[arg(long, value_name = "DIR", default_value = FOUND)]
    pub out: PathBuf,
    #[command(flatten)]
    pub output: SearchOutput,
    /// Maximum real time, in seconds, that a server of --run or SCRIPT may take to handle one input, such as a message.
    #[arg(long, value_name = "SECONDS", default_value_t = limits::STEP_WALL_SECONDS, conflicts_with_all = ["plant", "scope"], allow_negative_numbers = true, value_parser = whole_units(Span::seconds(1), 1..=u64::MAX))]
    pub step_limit: u64,
    /// Stop the search after this many seconds of real time, and save the failures found so far.
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true, value_parser = whole_units(Span::seconds(1), 1..=u64::MAX))]
    pub wall_limit: Option<u64>,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

impl ExploreArguments {
    pub fn script(&self) -> Option<&Path> {
        self.script_argument.as_deref().or(self.script_option.as_deref())
    }

    /// Returns the number of servers and the workload for the program of `--run`.
    pub fn servers_and_workload(&self) -> (u64, &str) {
        let usual = if FaultKinds::chosen(&self.faults).needs_episodes() { "register" } else { "lin-kv" };
        (self.servers.unwrap_or(3), self.workload.as_deref().unwrap_or(usual))
    }

    /// Returns the shortest value of `--faults` with the same meaning, or `None` for the default.
    pub fn faults_value(&self) -> Option<String> {
        let kinds = FaultKinds::chosen(&self.faults);
        if kinds == FaultKinds::default() { None } else { Some(kinds.to_string()) }
    }

    /// Returns the servers that `--plant` or `--protocol` names.
    pub fn built_in_servers(&self) -> ServersUnderTest {
        match self.plant.as_ref().and_then(|name| PlantedBug::named(name.as_ref()?)) {
            Some(bug) => bug.into(),
            None => self.protocol.as_deref().and_then(Protocol::named).unwrap_or(&raft::PROTOCOL).into(),
        }
    }

    pub fn jobs(&self) -> usize {
        self.jobs.or_else(|| std::thread::available_parallelism().ok()).map_or(1, NonZeroUsize::get)
    }
}

fn positive_time(text: &str) -> Result<Span, String> {
    let time = text.parse().ok().filter(|time| (Span(1)..=Span::seconds(86_400)).contains(time));
    time.ok_or_else(|| "expected a time above 0 and up to 86400s, such as 30s or 500ms".to_owned())
}

fn faults_help() -> String {
    format!(
        "Kinds of faults to inject when --run or SCRIPT is given. {} Separate several kinds with commas: `network,power`",
        FaultChoice::help()
    )
}

fn fault_kinds() -> impl TypedValueParser<Value = FaultChoice> {
    PossibleValuesParser::new(FaultChoice::names()).map(|name| FaultChoice::named(&name).expect("a possible value"))
}

fn call_faults() -> impl TypedValueParser<Value = &'static InterceptFault> {
    let named =
        |word: String| InterceptFault::ALL.into_iter().find(|fault| fault.word == word).expect("a possible value");
    PossibleValuesParser::new(InterceptFault::ALL.map(|fault| fault.word)).map(named)
}

#[derive(Subcommand)]
pub enum ExploreCommand {
    /// Merge the results of a search that was split with --shard.
    Merge(MergeArguments),
}

#[derive(Args)]
pub struct MergeArguments {
    /// Directory with one .json file per shard. Each file must contain the output of `master explore --format json` for
    /// its shard.
    #[arg(value_name = "DIR")]
    pub results: PathBuf,
    /// Directory in which to save the scripts that reproduce the failures.
    #[arg(long, value_name = "DIR", default_value = FOUND)]
    pub out: PathBuf,
    #[command(flatten)]
    pub output: SearchOutput,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

/// The default folder of found scripts.
pub(super) const FOUND: &str = "scripts/found";

/// Parses a range of schedule numbers, both ends included.
fn seeds(text: &str) -> Result<SeedRange, String> {
    first_and_last(text).map(|(first, last)| SeedRange::all(first, last))
}
