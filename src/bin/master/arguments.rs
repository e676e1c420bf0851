//! The command line of `master`.

mod explore;
mod grade;
mod maelstrom;
mod records;
mod run;
mod shared;
mod test;

use clap::{Parser, Subcommand};
use clap_complete::Shell;
use splitbrain::experiment::HELP_WIDTH;

pub use explore::{ExploreArguments, ExploreCommand, FaultsOf, MergeArguments};
pub use grade::{GradeArguments, OnOrOff};
pub use maelstrom::{LatencyDistribution, MaelstromArguments, MaelstromCommand, NemesisFault};
pub use records::{CheckArguments, CompareArguments, HistoryArguments, HistoryChecker, ReplayArguments, ShowArguments};
pub use run::{FormatArguments, RunArguments, ShownPackets};
pub use shared::{ReportFormat, TIME_MODES, WallLimits};
pub use test::{Format, TestArguments};

/// Test a distributed system: run its nodes as real processes while a short script controls their network, clocks and
/// disks. In virtual time, a script prints the same output on every run.
#[derive(Parser)]
#[command(name = "master", version, term_width = HELP_WIDTH)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  master scripts/gossip/heal.txt        run a script and print its output
  master -v scripts/gossip/heal.txt     print a timestamped transcript
  master test                           compare scripts with their golden files

`master help commands` lists the commands that a script can use.

Exit codes:
  0    passed
  1    an expectation, a golden file comparison or a check failed
  2    invalid script or command line; nothing was started
  3    a node exited unexpectedly or violated the node protocol
  4    system error: a file or process operation failed, or stdout was closed
  5    undecided: a limit was reached, or --strict found unanswered operations
  130  interrupted
A failed run is saved temporarily; the last line of output says how to view it.
Use --out to save any run permanently (see docs/record.md).")]
pub struct MasterArguments {
    #[command(subcommand)]
    pub command: Option<MasterCommand>,
    #[command(flatten)]
    pub run: RunArguments,
}

#[derive(Subcommand)]
pub enum MasterCommand {
    /// Run a script (the default subcommand).
    Run(RunArguments),
    /// Format a script, or convert it between the line format and YAML.
    Fmt(FormatArguments),
    /// Compare script output with golden files, or update them.
    Test(TestArguments),
    /// Grade student submissions by running scripts on each in a sandbox.
    Grade(GradeArguments),
    /// Run one script with several protocols and compare their metrics.
    Compare(CompareArguments),
    /// Replay a recorded run and check that each node produces the same output.
    Replay(ReplayArguments),
    /// Show a run as a diagram of messages, losses and state changes.
    Show(ShowArguments),
    /// Search for a fault schedule that fails a check, and shrink it to a short script.
    Explore(ExploreArguments),
    /// Check a recorded run, or a Jepsen or Maelstrom history, for consistency violations.
    Check(CheckArguments),
    /// Export the operations of a recorded run as EDN, for Knossos or Elle.
    History(HistoryArguments),
    /// Run Maelstrom workloads against a program, in virtual time.
    #[command(subcommand)]
    Maelstrom(MaelstromCommand),
    /// Show help: `help commands`, `help commands NAME` or `help yaml`.
    Help {
        /// Help topic: `commands`, `yaml` or a subcommand.
        topic: Option<String>,
        /// Script command to explain (some console commands are two words).
        name: Vec<String>,
    },
    /// Print a shell completion script.
    #[command(after_help = "Example:
  master completions bash > ~/.local/share/bash-completion/completions/master")]
    Completions {
        /// Shell to generate completions for.
        shell: Shell,
    },
}
