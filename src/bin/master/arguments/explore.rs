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
  master explore --script mine.txt            faults for a script of yours
  master explore --plant raft-forgets-votes   a bug that has to be found
  master explore --seeds 1..9999 --shard 2/3 --format json > results/2.json
  master explore merge results                one result of all shards

docs/exploring.md says what a schedule is, and how it is made short;
docs/campaigns.md how many machines share a search.

Exit codes:
  0    nothing was found
  1    a schedule failed
  2    a mistake in the script or the options, or the program does not start
  4    the machine failed
  5    undecided: no schedule ran to its end, or no check had anything to judge
  130  interrupted")]
pub struct ExploreArguments {
    #[command(subcommand)]
    pub command: Option<ExploreCommand>,
    /// What servers run; without it and --run, raft.
    #[arg(long, value_parser = Protocol::names())]
    pub protocol: Option<String>,
    /// A program of yours that is a server, with its arguments; schedules then run as processes, beside a workload.
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["protocol", "plant"])]
    pub run: Option<String>,
    /// How the requests of the workload reach that program, if it talks TCP.
    #[arg(long, value_name = "NAME", requires = "run", conflicts_with_all = ["protocol", "plant"], value_parser = PossibleValuesParser::new(GATEWAYS.iter().map(|gateway| gateway.name)))]
    pub gateway: Option<String>,
    /// A script of yours that starts servers and judges them; faults come behind its `workload`, or at its end.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["protocol", "plant", "run"])]
    pub script: Option<PathBuf>,
    /// Whether the servers of a program are also paused, killed and restarted, or only their network has faults.
    #[arg(long, value_enum, default_value_t = FaultsOf::All, conflicts_with_all = ["protocol", "plant"])]
    pub faults: FaultsOf,
    /// How many servers that program has; by default 3.
    #[arg(long, value_name = "N", requires = "run", conflicts_with_all = ["protocol", "plant"], allow_negative_numbers = true, value_parser = whole_number::<u64>(1..=u64::from(limits::CLUSTER_SERVERS)))]
    pub servers: Option<u64>,
    /// What its clients ask; by default lin-kv.
    #[arg(long, value_name = "NAME", requires = "run", conflicts_with_all = ["protocol", "plant"], value_parser = workloads())]
    pub workload: Option<String>,
    /// How time passes; for tests.
    #[arg(long, value_name = "HOW", default_value = "auto", value_parser = time_modes(), hide = true)]
    pub time: TimeMode,
    /// The numbers of schedules, both included; a single number is that one schedule. Each names its schedule on every machine.
    #[arg(long, value_name = "FIRST..LAST", default_value = "1..1000", value_parser = seeds)]
    pub seeds: SeedRange,
    /// Plants a known bug into the cluster, to see it found; without a name, lists the bugs.
    #[arg(long, value_name = "NAME", hide_possible_values = true, conflicts_with = "protocol", value_parser = PossibleValuesParser::new(BUGS.iter().map(|bug| bug.name)))]
    pub plant: Option<Option<String>>,
    /// How many schedules have to fail until the search ends.
    #[arg(long, value_name = "N", default_value = "1", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub findings: NonZeroUsize,
    /// How many schedules are carried out at once; nothing is as many as there are processors.
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=u64::MAX))]
    pub jobs: Option<NonZeroUsize>,
    /// Fails if golden files match only under the protocol rules of an earlier release.
    #[arg(long)]
    pub no_earlier_rules: bool,
    /// Only the I-th of N parts, for machines that share the work; `master explore merge` joins their results.
    #[arg(long, value_name = "I/N")]
    pub shard: Option<Shard>,
    /// Has no effect.
    #[arg(long, hide = true)]
    pub guided: bool,
    /// Checks every schedule within these bounds, in place of random ones; see docs/scopes.md.
    #[arg(long, value_name = "BOUNDS", num_args = 0..=1, default_missing_value = "servers=3,operations=2,faults=2", conflicts_with_all = ["seeds", "shard", "run", "script", "guided", "findings", "faults", "servers", "workload", "gateway"])]
    pub scope: Option<splitbrain::explore::Scope>,
    /// The folder of found scripts.
    #[arg(long, value_name = "DIR", default_value = FOUND)]
    pub out: PathBuf,
    /// Whom the report is for: people, or programs.
    #[arg(long, value_enum, default_value_t = ReportFormat::Human)]
    pub format: ReportFormat,
    /// How many seconds of wall time the search may take; what it has found by then is saved.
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
    /// Joins the results of all shards: the files in a folder that end in .json, each what one shard printed with --format json.
    Merge(MergeArguments),
}

#[derive(Args)]
pub struct MergeArguments {
    /// The folder.
    #[arg(value_name = "DIR")]
    pub results: PathBuf,
    /// The folder of found scripts.
    #[arg(long, value_name = "DIR", default_value = FOUND)]
    pub out: PathBuf,
    /// Whom the report is for: people, or programs.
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
