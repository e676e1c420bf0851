//! The command line of `master`.

use std::num::{NonZeroU32, NonZeroUsize};
use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, ColorChoice, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use splitbrain::base::{NodeName, Shard, Span, SystemError, decimal, limits, parse_decimal, whole_number};
use splitbrain::checker::{Guarantee, ModelName};
use splitbrain::cluster::{Interruption, TimeMode, WallLimit};
use splitbrain::experiment::HELP_WIDTH;
use splitbrain::explore::SeedRange;
use splitbrain::explore::planted::{BUGS, PlantedBug};
use splitbrain::gateway::GATEWAYS;
use splitbrain::golden::{GoldenKind, SCRIPTS, SNAPSHOTS};
use splitbrain::protocol::Protocol;
use splitbrain::script::Notation;
use splitbrain::wire::control::Revision;
use splitbrain::workload::{ConsistencyModel, MODELS, Topology, WORKLOADS};

/// Runs a distributed program as real processes on a network, a clock and a disk that a short script controls. The same
/// script prints the same bytes every time.
#[derive(Parser)]
#[command(name = "master", version, term_width = HELP_WIDTH)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  master scripts/gossip/heal.txt        what the script prints
  master -v scripts/gossip/heal.txt     everything that happens, with its time
  master test                           every script against its golden

`master help commands` lists what a script may say.

Exit codes:
  0    passed
  1    an expectation, a golden or a check failed
  2    a mistake in the script, or in how it was used; nothing was started
  3    a node died unasked, or broke the protocol
  4    the machine failed: a file, a process, a closed standard output
  5    no verdict: a limit was reached, or with --strict an answer is missing
  130  interrupted
The record of a run that failed stays for a while, and the last line shows it;
--out keeps it always (docs/record.md).")]
pub struct MasterArguments {
    #[command(subcommand)]
    pub command: Option<MasterCommand>,
    #[command(flatten)]
    pub run: RunArguments,
}

#[derive(Subcommand)]
pub enum MasterCommand {
    /// Runs a script: the same as `master` without a subcommand.
    Run(RunArguments),
    /// Writes a script in its canonical form, in lines or in YAML, on standard output or in place.
    Fmt(FormatArguments),
    /// Holds the transcripts of scripts against their goldens, or writes these.
    Test(TestArguments),
    /// Gives points to the programs of students: runs scripts on each submission, in a box.
    Grade(GradeArguments),
    /// Carries the same script out under several protocols, and prints their figures side by side.
    Compare(CompareArguments),
    /// Carries the trace of a record out again: every node is given what it got, and must do what it did.
    Replay(ReplayArguments),
    /// Draws a run: who said what to whom, what was lost, and what changed.
    Show(ShowArguments),
    /// Looks for schedules of faults under which servers break a promise, and saves the shortest script that shows it.
    Explore(ExploreArguments),
    /// Judges histories of clients, from a record, Jepsen or Maelstrom: is every answer possible?
    Check(CheckArguments),
    /// Writes the operations of a record in EDN, for Knossos or Elle.
    History(HistoryArguments),
    /// Runs programs for Maelstrom as it does, in virtual time.
    #[command(subcommand)]
    Maelstrom(MaelstromCommand),
    /// Explains: `help commands`, `help commands NAME`, `help yaml`.
    Help {
        /// `commands`, `yaml`, or a subcommand.
        topic: Option<String>,
        /// The name of a command of scripts; at a console some have two words.
        name: Vec<String>,
    },
    /// Prints the completions of a shell.
    #[command(after_help = "Example:
  master completions bash > ~/.local/share/bash-completion/completions/master")]
    Completions {
        /// The shell.
        shell: Shell,
    },
}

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

#[derive(Args)]
#[command(after_help = "Examples:
  master grade --scripts hw3 --seeds 1..3 --out grades submissions/*
  master grade --scripts hw3 --build make --program ./server --out grades ada

docs/grading.md says more. The exit code is 0 if every submission has a grade, whatever its points, and 4 if the machine has failed.")]
pub struct GradeArguments {
    /// The folders of the submissions.
    #[arg(value_name = "SUBMISSION", required = true)]
    pub submissions: Vec<PathBuf>,
    /// The folder of the scripts. A comment `# points 2` in a script says what it is worth; without one, 1.
    #[arg(long, value_name = "DIR")]
    pub scripts: PathBuf,
    /// The folder of results, which must be absent or empty.
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
    /// Goes on in a folder of results: grades only what has no grade yet, or has changed.
    #[arg(long)]
    pub resume: bool,
    /// The seeds of each script, both included. Each has an equal part of its points.
    #[arg(long, value_name = "FIRST..LAST", default_value = "1", value_parser = first_and_last)]
    pub seeds: (u64, u64),
    /// The command that servers run, in place of that after `run` in the scripts.
    #[arg(long, value_name = "COMMAND")]
    pub program: Option<String>,
    /// A command of the shell that builds a submission before its runs, in a box.
    #[arg(long, value_name = "COMMAND")]
    pub build: Option<String>,
    /// The folder of golden files, for scripts that have any.
    #[arg(long, value_name = "DIR")]
    pub snapshots: Option<PathBuf>,
    /// A folder that programs may read besides those of the system, such as a compiler's; may be given several times.
    #[arg(long, value_name = "DIR")]
    pub share: Vec<PathBuf>,
    /// Whether programs run in boxes. Without them a program can do all that you can.
    #[arg(long = "box", value_name = "ON|OFF", value_enum, default_value_t = OnOrOff::On, hide_possible_values = true)]
    pub sandbox: OnOrOff,
    /// How many runs there are at once; nothing is as many as there are processors.
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=1_024))]
    pub jobs: Option<NonZeroUsize>,
    /// The processor time of each node.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = whole_number::<u64>(1..=MOST_OF_LIMIT))]
    pub cpu_limit: u64,
    /// The memory of each node.
    #[arg(long, value_name = "MB", default_value_t = 512, value_parser = whole_number::<u64>(1..=MOST_OF_LIMIT))]
    pub memory_limit: u64,
    /// The processes and threads of each node at one time.
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = whole_number::<u64>(8..=MOST_OF_LIMIT))]
    pub process_limit: u64,
    /// The messages of each node, and also its standard error.
    #[arg(long, value_name = "MB", default_value_t = 32, value_parser = whole_number::<u64>(1..=MOST_OF_LIMIT))]
    pub output_limit: u64,
    /// The files that each node writes, with its standard error.
    #[arg(long, value_name = "MB", default_value_t = 128, value_parser = whole_number::<u64>(1..=MOST_OF_LIMIT))]
    pub disk_limit: u64,
}

/// The greatest number of seconds, megabytes or processes in a limit of `master grade`.
const MOST_OF_LIMIT: u64 = 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum OnOrOff {
    On,
    Off,
}

#[derive(Clone, Copy, ValueEnum)]
pub enum Format {
    Human,
    Json,
    Github,
}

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

/// Whom a report is for: people, or programs.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ReportFormat {
    Human,
    Json,
}

/// Parses a range of schedule numbers, both ends included.
fn seeds(text: &str) -> Result<SeedRange, String> {
    first_and_last(text).map(|(first, last)| SeedRange::all(first, last))
}

fn first_and_last(text: &str) -> Result<(u64, u64), String> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let number = |text: &str| text.parse::<u64>().ok().filter(|seed| *seed <= limits::GREATEST_SEED);
    let seeds = number(first).zip(number(last)).filter(|(first, last)| first <= last);
    seeds.ok_or_else(|| {
        let greatest = limits::GREATEST_SEED;
        format!("seeds are written FIRST..LAST, such as 1..1000, or 17 for one; the greatest is {greatest}")
    })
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

#[derive(Subcommand)]
pub enum MaelstromCommand {
    /// Runs a workload against a program, and prints its figures, the same run as a script, and the verdict.
    Test(MaelstromArguments),
}

/// The options of Maelstrom's `test`, with its defaults.
#[derive(Args)]
#[command(after_help = "Examples:
  master maelstrom test -w echo --bin ./echo.py --time-limit 5
  master maelstrom test -w broadcast --bin ./broadcast.py --node-count 5 \\
    --time-limit 20 --rate 10 --nemesis partition")]
pub struct MaelstromArguments {
    /// What clients ask, and what must hold.
    #[arg(long, short, value_name = "NAME", default_value = "lin-kv", value_parser = workloads())]
    pub workload: String,
    /// The program that each node runs.
    #[arg(long, value_name = "FILE")]
    pub bin: String,
    /// How many nodes there are.
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = whole_number::<u32>(1..=limits::CLUSTER_SERVERS.into()))]
    pub node_count: u32,
    /// The names of the nodes, with commas between them: n1,n2,n3.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', conflicts_with = "node_count")]
    pub nodes: Vec<String>,
    /// The name of a node, for each node.
    #[arg(long, short, value_name = "NAME", conflicts_with_all = ["node_count", "nodes"])]
    pub node: Vec<String>,
    /// A file with a name in each line.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["node_count", "nodes", "node"])]
    pub nodes_file: Option<PathBuf>,
    /// How many seconds requests are made.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = whole_number::<u64>(1..=100_000))]
    pub time_limit: u64,
    /// How many requests are made in a second, about.
    #[arg(long, value_name = "RATE", default_value = "5", value_parser = rate)]
    pub rate: String,
    /// How many clients there are: a number, or one such as 2n, which is twice as many as nodes.
    #[arg(long, value_name = "N", default_value = "1n", value_parser = concurrency)]
    pub concurrency: Concurrency,
    /// The faults, separated by commas: partition, kill, pause.
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = nemesis_fault)]
    pub nemesis: Vec<NemesisFault>,
    /// How many seconds lie between a fault and its end, on average.
    #[arg(long, value_name = "SECONDS", default_value = "10", value_parser = milliseconds)]
    pub nemesis_interval: u64,
    /// How many milliseconds a message between nodes takes, on average. With 0 it takes one.
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 0, value_parser = whole_number::<u64>(0..=1_000_000))]
    pub latency: u64,
    /// How these times are distributed.
    #[arg(long, value_enum, value_name = "NAME", default_value_t = LatencyDistribution::Constant)]
    pub latency_dist: LatencyDistribution,
    /// Who is whose neighbour, in the workload broadcast; by default grid.
    #[arg(long, value_name = "NAME", value_parser = PossibleValuesParser::new(Topology::ALL.map(|(name, _)| name)))]
    pub topology: Option<String>,
    /// What transactions must keep to, with commas between them.
    #[arg(long, value_name = "MODELS", value_delimiter = ',', value_parser = consistency_models())]
    pub consistency_models: Vec<String>,
    /// How many keys transactions and logs use at a time.
    #[arg(long, value_name = "N", value_parser = whole_number::<u64>(1..=100_000))]
    pub key_count: Option<u64>,
    /// How many steps a transaction has at most.
    #[arg(long, value_name = "N", value_parser = whole_number::<u64>(1..=100_000))]
    pub max_txn_length: Option<u64>,
    /// How often a key is written before another takes its place.
    #[arg(long, value_name = "N", value_parser = whole_number::<u64>(1..=100_000))]
    pub max_writes_per_key: Option<u64>,
    /// The part of all requests that must succeed: a number from 0 to 1, or `total`.
    #[arg(long, value_name = "PART", value_parser = availability)]
    pub availability: Option<String>,
    /// How time passes: virtually, by the wall, or virtually as long as the program can.
    #[arg(long, value_name = "HOW", default_value = "auto", value_parser = time_modes())]
    pub time: TimeMode,
    /// Prints what the nodes write to their standard error, at the end.
    #[arg(long)]
    pub log_stderr: bool,
    /// Prints each message that a node sends, with its time, on standard error.
    #[arg(long)]
    pub log_net_send: bool,
    /// Prints each message that a node receives.
    #[arg(long)]
    pub log_net_recv: bool,
    /// The seed of everything that is drawn.
    #[arg(long, default_value_t = 1, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: u64,
    /// How many tests are run at most, each with the next seed. The first that does not pass is the last.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = whole_number::<u64>(1..=1_000_000))]
    pub test_count: u64,
    /// Prints the transcript of the run.
    #[arg(long, short = 'v')]
    pub transcript: bool,
    /// Keeps the record of the run in this folder, which must be absent or empty.
    #[arg(long, value_name = "DIR", conflicts_with = "test_count")]
    pub out: Option<PathBuf>,
    /// Replaces the record of an earlier run in that folder; other files in it are left alone.
    #[arg(long, requires = "out")]
    pub force: bool,
    #[command(flatten)]
    pub limits: WallLimits,
    /// Arguments for the program. Those that begin with `-` come after `--`.
    pub arguments: Vec<String>,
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
            ..RunArguments::default()
        }
    }

    /// Returns the name of a consistency model that forbids what any of the chosen ones forbids.
    pub fn strictest_model(&self) -> Option<&'static str> {
        let models: Vec<_> = self.consistency_models.iter().filter_map(|name| ConsistencyModel::named(name)).collect();
        ConsistencyModel::all_of(&models).map(|model| model.name)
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
    number.ok_or_else(|| "expected a number with at most three places behind the point".to_owned())
}

fn rate(text: &str) -> Result<String, String> {
    // The number is written as in a script, where `10.0` is 10.
    thousandths(text).map(|rate| decimal(rate, 3))
}

/// Returns a positive number of seconds in milliseconds.
fn milliseconds(text: &str) -> Result<u64, String> {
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
    let part =
        thousandths(kept).ok().filter(|_| is_number).map(|part| part + u64::from(more.contains(|digit| digit != '0')));
    let part = part.filter(|part| *part <= 1_000).map(|part| decimal(part, 3));
    part.ok_or_else(|| "expected a number from 0 to 1, or total".to_owned())
}

fn workloads() -> PossibleValuesParser {
    PossibleValuesParser::new(WORKLOADS.iter().map(|workload| workload.name))
}

fn consistency_models() -> PossibleValuesParser {
    PossibleValuesParser::new(ConsistencyModel::ALL.iter().map(possible_model))
}

/// Returns the value for a model. The help lists only the isolation levels.
fn possible_model(model: &ConsistencyModel) -> PossibleValue {
    PossibleValue::new(model.name).hide(!model.is_level())
}

fn history_models() -> PossibleValuesParser {
    PossibleValuesParser::new(ModelName::ALL.iter().map(|(name, _)| *name).chain(MODELS.iter().map(|(name, _)| *name)))
}

/// Accepts the guarantees for single operations and those for transactions.
fn promises() -> PossibleValuesParser {
    let names = Guarantee::ALL.iter().map(|(name, _)| PossibleValue::new(*name));
    PossibleValuesParser::new(names.chain(ConsistencyModel::ALL.iter().rev().map(possible_model)))
}

/// How long a run may take.
#[derive(Args)]
pub struct WallLimits {
    /// How many seconds of wall time a node may take for one step.
    #[arg(
        long = "step-limit",
        value_name = "SECONDS",
        allow_negative_numbers = true,
        default_value_t = limits::STEP_WALL_SECONDS,
        value_parser = whole_number::<u64>(1..=u64::MAX)
    )]
    pub step: u64,
    /// How many seconds of wall time a run may take; it then ends with exit code 5. Each run, where there are several.
    #[arg(
        long = "wall-limit",
        value_name = "SECONDS",
        allow_negative_numbers = true,
        value_parser = whole_number::<u64>(1..=u64::MAX)
    )]
    pub run: Option<u64>,
}

impl Default for WallLimits {
    fn default() -> Self {
        Self { step: limits::STEP_WALL_SECONDS, run: None }
    }
}

impl WallLimits {
    /// Starts the time limit of a run, if there is one.
    pub fn limit(&self, interruption: &Interruption) -> Result<Option<WallLimit>, SystemError> {
        self.run.map(|seconds| WallLimit::start(seconds, interruption)).transpose()
    }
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

/// The modes in which time passes, by their names. The help leaves out the last one, which is for tests.
pub const TIME_MODES: [(&str, TimeMode); 4] =
    [("auto", TimeMode::Auto), ("virtual", TimeMode::Virtual), ("wall", TimeMode::Wall), ("shims", TimeMode::Shims)];

/// Parses the name of a mode in which time passes.
fn time_modes() -> impl TypedValueParser<Value = TimeMode> {
    let names = TIME_MODES.map(|(name, mode)| PossibleValue::new(name).hide(mode == TimeMode::Shims));
    PossibleValuesParser::new(names)
        .map(|name| TIME_MODES.into_iter().find(|(known, _)| *known == name).expect("one of these names").1)
}

/// Parses the name of a kind of golden.
fn golden_kinds() -> impl TypedValueParser<Value = GoldenKind> {
    let names = PossibleValuesParser::new(GoldenKind::ALL.map(GoldenKind::name));
    names.map(|name| GoldenKind::ALL.into_iter().find(|kind| kind.name() == name).expect("one of these names"))
}
