//! The command line of `master`.

mod crashes;
mod debug;
mod explore;
mod grade;
mod maelstrom;
mod records;
mod run;
mod shared;
pub mod short_help;
mod test;

use std::path::PathBuf;

use clap::{Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use splitbrain_commands::HELP_WIDTH;

pub use crashes::CrashesArguments;
pub use debug::DebugArguments;
pub use explore::{ExploreArguments, ExploreCommand, MergeArguments};
pub use grade::GradeArguments;
#[cfg(target_os = "linux")]
pub use grade::{GradingTime, SandboxChoice};
pub use maelstrom::{LatencyDistribution, MaelstromArguments, MaelstromCommand, NemesisFault};
pub use records::{CheckArguments, CompareArguments, HistoryArguments, HistoryChecker, ReplayArguments, ShowArguments};
pub use run::{FormatArguments, RunArguments, ShownPackets};
pub use shared::{ParameterOptions, ReportFormat, SearchOutput, WallLimits, WarningOptions, system_option, time_value};
pub use test::{Format, TestArguments};

/// The end of the full help of `master`, and of `master run`.
const RUN_NOTES: &str = "Examples:
  master SCRIPT       run a script and print its output
  master -v SCRIPT    print a timestamped transcript
  master test         compare scripts with their golden files

`master help commands` lists the common commands of scripts, and
`master help manual` lists the pages of the manual.

Exit codes:
  0    passed: nothing wrong was seen, and the test took place
  1    failed: a check or an `expect` did not hold, a response broke the
       servers' promise, a golden file did not match, a socket program crashed
       or exited unexpectedly, a sanitizer reported a bug, or --deny-warnings
       found a warning
  2    invalid script or command line; nothing was started
  3    a node could not start, or one that uses the node protocol violated it or
       exited unexpectedly (see `master help manual node-protocol`)
  4    system error: a file or process operation failed, or stdout was closed
  5    undecided: a check or a golden file depends on something that did not
       happen (see `master help manual verdicts`), the run reached a limit such
       as --wall-limit, or --strict found an operation that got no response
  130  interrupted
A failed run is saved in a temporary directory, and the last line of output says
how to view that run. Use --out to save any run permanently
(see `master help manual show`).";

/// Test a distributed system: run its nodes as real processes while a short script controls their network, clocks and
/// disks. In virtual (simulated) time, a script prints the same output on every run.
#[derive(Parser)]
#[command(name = "master", version = env!("SPLITBRAIN_VERSION"), term_width = HELP_WIDTH)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = RUN_NOTES)]
pub struct MasterArguments {
    #[command(subcommand)]
    pub command: Option<MasterCommand>,
    #[command(flatten)]
    pub run: RunArguments,
}

// Only the chosen subcommand gets its options, since building all of them would delay every start. A doc comment on a
// struct of options would replace the description here, so those structs have plain comments.
#[derive(Subcommand)]
#[command(defer = true)]
pub enum MasterCommand {
    /// Run a script (the default subcommand).
    #[command(after_help = RUN_NOTES)]
    Run(RunArguments),
    /// Format a script, or convert it between plain text (one command per line) and YAML.
    #[command(after_help = "Examples:
  master fmt --write scripts
  master fmt --to yaml a.txt > a.yaml

Formatting changes only indentation, spaces and line ends.")]
    Fmt(FormatArguments),
    /// Write a first passing test and, with --source, a GitHub Actions workflow. No existing file is changed.
    #[command(after_help = "Examples:
  master init && master test
  master init --suite consensus    # then describe your store in my-store.txt
  master init --source URL         # add the workflow, now or later")]
    Init {
        /// Directory of the project, which is created if necessary [default: the working directory].
        #[arg(value_name = "DIR")]
        directory: Option<PathBuf>,
        /// In place of the first test, write ready scenarios for a store with this promise, and a system file to fill in.
        #[arg(long, value_name = "PROMISE")]
        suite: Option<SuitePromise>,
        /// Write a workflow that installs splitbrain from this URL: a git repository, or a release archive that ends in
        /// .tar.gz. A project that already has a `snapshots` directory gets no first test.
        #[arg(long, value_name = "URL")]
        source: Option<String>,
        /// Commit, tag or branch of that git repository [default: the commit of this program].
        #[arg(long, value_name = "REV", requires = "source")]
        rev: Option<String>,
    },
    /// Print a JSON Schema for YAML scripts, for editors.
    #[command(after_help = "Example:
  master schema > splitbrain.schema.json

Then start a script in scripts/ with this comment:
  # yaml-language-server: $schema=../splitbrain.schema.json

If the editor takes a server's name for a misspelled command, write:
  - at: {console: NAME, line: TEXT}")]
    Schema,
    /// Run scripts and compare their output with the expected output saved in golden files. With --accept, update the
    /// golden files.
    Test(TestArguments),
    /// Grade student submissions by running test scripts against each submission in a sandbox.
    Grade(GradeArguments),
    /// Run a script with each of several replication protocols (such as Raft), and compare the performance of the runs.
    Compare(CompareArguments),
    /// Replay a recorded run and check that each node produces the same output as in the original run.
    Replay(ReplayArguments),
    /// Show a run as a diagram of delivered messages, lost messages and state changes.
    Show(ShowArguments),
    /// Open gdb on a node, by default at the first failure of a script, while the rest of the cluster stands still.
    Debug(DebugArguments),
    /// Search for a sequence of faults (such as partitions and crashes) that makes a correctness check fail, then
    /// shrink that sequence to a short script.
    Explore(ExploreArguments),
    /// Crash a server before each of its disk calls in turn, and run a script's checks after each restart.
    Crashes(CrashesArguments),
    /// Check a recorded run, or a Jepsen or Maelstrom history, for consistency violations.
    Check(CheckArguments),
    /// Export the operations of a recorded run as EDN, for Knossos or Elle.
    History(HistoryArguments),
    /// Run Maelstrom workloads against a program, in virtual time.
    #[command(subcommand)]
    Maelstrom(MaelstromCommand),
    /// Explain the script language: `help commands` lists the common script commands, `help commands NAME` explains one
    /// command, and `help yaml` describes the YAML format. `help manual` lists the pages of the manual.
    Help {
        /// Help topic: `commands`, `all` (all script commands), `courses` (their spellings in university courses), a
        /// topic of commands such as `network`, `yaml`, `manual` or a subcommand.
        topic: Option<String>,
        /// Script command to explain when TOPIC is `commands`, as in `master help commands crash`. Page to print
        /// when TOPIC is `manual`, as in `master help manual faults`.
        name: Vec<String>,
    },
    /// Show what works on this host or in a system file, and the remedy for what does not.
    #[command(after_help = "Examples:
  master doctor
  master doctor --system my-store.txt")]
    Doctor {
        /// Try each part of the system that this file describes once, and count the scenarios that it can run.
        #[arg(long, value_name = "FILE")]
        system: Option<PathBuf>,
    },
    /// Print a shell completion script.
    #[command(after_help = "Example:
  master completions bash > ~/.local/share/bash-completion/completions/master")]
    Completions {
        /// Shell to generate completions for.
        shell: Shell,
    },
    /// Write man pages for master, server, client and the script commands.
    #[command(after_help = "Example:
  master man ~/.local/share/man/man1")]
    Man {
        /// Directory for the pages, which is created if necessary. Earlier pages are replaced, but no other file is.
        #[arg(value_name = "DIR")]
        directory: PathBuf,
    },
}

/// What the stores promise that a suite of `master init` tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SuitePromise {
    /// Operations are linearizable, and a majority makes progress.
    Consensus,
    /// Any server accepts writes, and connected servers converge.
    Eventual,
}
