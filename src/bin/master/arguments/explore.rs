//! The options of `master explore`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand, ValueEnum};
use splitbrain::base::{Shard, limits, whole_number};
use splitbrain::cluster::TimeMode;
use splitbrain::explore::SeedRange;
use splitbrain::explore::planted::{BUGS, PlantedBug};
use splitbrain::gateway::GATEWAYS;
use splitbrain::protocol::Protocol;

use crate::arguments::shared::{ReportFormat, first_and_last, time_modes, workloads};

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  master explore --protocol raft --seeds 1..20000
  master explore --run 'python3 kv.py' --workload lin-kv --seeds 1..50
  master explore --script mine.txt            inject faults into your script
  master explore --plant raft-forgets-votes   search for a deliberate bug
  master explore --seeds 1..9999 --shard 2/3 --format json > results/2.json
  master explore merge results                merge the results of all shards

docs/exploring.md explains fault schedules and how they are shrunk.
docs/campaigns.md explains how to split a search across machines.

Exit codes:
  0    no schedule failed
  1    a schedule failed
  2    invalid script or options, or the program failed to start
  4    system error
  5    undecided: no schedule finished, or there was nothing to check
  130  interrupted")]
pub struct ExploreArguments {
    #[command(subcommand)]
    pub command: Option<ExploreCommand>,
    /// Built-in protocol to test [default: raft, unless --run is given].
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// Command that starts your own server; each schedule runs a workload against its processes.
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["protocol", "plant"])]
    pub run: Option<String>,
    /// Gateway that translates workload requests for a --run program that uses TCP.
    #[arg(long, value_name = "NAME", requires = "run", conflicts_with_all = ["protocol", "plant"], value_parser = PossibleValuesParser::new(GATEWAYS.iter().map(|gateway| gateway.name)))]
    pub gateway: Option<String>,
    /// Your own script that starts and checks the servers; faults are inserted after its `workload`, or at its end.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["protocol", "plant", "run"])]
    pub script: Option<PathBuf>,
    /// Faults to inject with --run or --script: `network` for network faults only, `all` to also pause, kill and
    /// restart servers.
    #[arg(long, value_enum, default_value_t = FaultsOf::All, conflicts_with_all = ["protocol", "plant"])]
    pub faults: FaultsOf,
    /// Number of servers for --run [default: 3].
    #[arg(long, value_name = "N", requires = "run", conflicts_with_all = ["protocol", "plant"], allow_negative_numbers = true, value_parser = whole_number::<u64>(1..=u64::from(limits::CLUSTER_SERVERS)))]
    pub servers: Option<u64>,
    /// Client workload for --run [default: lin-kv].
    #[arg(long, value_name = "NAME", requires = "run", conflicts_with_all = ["protocol", "plant"], value_parser = workloads())]
    pub workload: Option<String>,
    /// Clock mode (for tests).
    #[arg(long, value_name = "HOW", default_value = "auto", value_parser = time_modes(), hide = true)]
    pub time: TimeMode,
    /// Inclusive range of seeds to try, or a single seed. A seed gives the same schedule on every machine.
    #[arg(long, value_name = "FIRST..LAST", default_value = "1..1000", value_parser = seeds)]
    pub seeds: SeedRange,
    /// Plant a known bug in the built-in servers to demonstrate the search; without NAME, list the bugs.
    #[arg(long, value_name = "NAME", hide_possible_values = true, conflicts_with = "protocol", value_parser = PossibleValuesParser::new(BUGS.iter().map(|bug| bug.name)))]
    pub plant: Option<Option<String>>,
    /// Stop after this many schedules have failed.
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub findings: NonZeroUsize,
    /// Number of schedules to run in parallel [default: number of CPUs].
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub jobs: Option<NonZeroUsize>,
    /// Run only shard I of N, to split the search across machines; `master explore merge` combines the results.
    #[arg(long, value_name = "I/N")]
    pub shard: Option<Shard>,
    /// Has no effect.
    #[arg(long, hide = true)]
    pub guided: bool,
    /// Check every schedule within these bounds instead of random ones; see docs/scopes.md.
    #[arg(long, value_name = "BOUNDS", num_args = 0..=1, default_missing_value = "servers=3,operations=2,faults=2", conflicts_with_all = ["seeds", "shard", "run", "script", "guided", "findings", "faults", "servers", "workload", "gateway"])]
    pub scope: Option<splitbrain::explore::Scope>,
    /// Directory in which to save failing scripts.
    #[arg(long, value_name = "DIR", default_value = FOUND)]
    pub out: PathBuf,
    /// Output format.
    #[arg(long, value_enum, default_value_t = ReportFormat::Human)]
    pub format: ReportFormat,
    /// Stop the search after this many seconds of real time, and save the failures found so far.
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true, value_parser = whole_number::<u64>(1..=u64::MAX))]
    pub wall_limit: Option<u64>,
}

impl ExploreArguments {
    /// Returns the number of servers and the workload for the program of `--run`.
    pub fn servers_and_workload(&self) -> (u64, &str) {
        (self.servers.unwrap_or(3), self.workload.as_deref().unwrap_or("lin-kv"))
    }

    /// Returns the bug that `--plant` names.
    pub fn bug(&self) -> Option<&'static PlantedBug> {
        PlantedBug::named(self.plant.as_ref()?.as_ref()?)
    }
}

#[derive(Subcommand)]
pub enum ExploreCommand {
    /// Merge the results of all shards of a search.
    Merge(MergeArguments),
}

#[derive(Args)]
pub struct MergeArguments {
    /// Directory with one .json file per shard, each holding that shard's --format json output.
    #[arg(value_name = "DIR")]
    pub results: PathBuf,
    /// Directory in which to save failing scripts.
    #[arg(long, value_name = "DIR", default_value = FOUND)]
    pub out: PathBuf,
    /// Output format.
    #[arg(long, value_enum, default_value_t = ReportFormat::Human)]
    pub format: ReportFormat,
}

/// The default folder of found scripts.
const FOUND: &str = "scripts/found";

/// What has faults in schedules for a program.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum FaultsOf {
    All,
    Network,
}

/// Parses a range of schedule numbers, both ends included.
fn seeds(text: &str) -> Result<SeedRange, String> {
    first_and_last(text).map(|(first, last)| SeedRange::all(first, last))
}
