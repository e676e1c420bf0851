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
