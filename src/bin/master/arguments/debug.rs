//! The options of `master debug`.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use splitbrain_core::base::{Span, limits, whole_number, whole_units};
use splitbrain_debug::StopPoint;
use splitbrain_script::Notation;

use crate::arguments::run::notations;
use crate::arguments::shared::ParameterOptions;

#[derive(Args)]
#[command(after_help = "Examples:
  master debug SCRIPT                     open gdb at the first failure
  master debug SCRIPT s2 --at 2.5s        open gdb on s2 at that time
  master debug SCRIPT -- -batch -ex bt    pass arguments to gdb
  master debug SCRIPT s1 --at 8 --shell   see the files of s1 before line 8

The exit code is not the script's: it is 0, or 1 if gdb or the shell fails.
See `master help manual debugging`.")]
pub struct DebugArguments {
    /// Script to run. It runs several times.
    pub script: PathBuf,
    /// Node to look at [default: the one that has crashed, or the server in the failing command, or the first server].
    pub node: Option<String>,
    /// Stop at this virtual time (such as 2.5s), before this line of the script (such as 8), or at the `start` of the
    /// process [default: at the first failure].
    #[arg(long, value_name = "TIME|LINE")]
    pub at: Option<StopPoint>,
    /// Look at the process with this name or pid, such as a child process or a command of `exec` [default: the one
    /// that has crashed, or the node's program].
    #[arg(long, value_name = "NAME", conflicts_with = "shell")]
    pub process: Option<String>,
    /// Write a core file for gdb, Delve or pystack, instead of opening gdb.
    #[arg(long, value_name = "FILE", group = "tool")]
    pub core: Option<PathBuf>,
    /// Open a shell in a copy of the node's files, instead of gdb. The node may be dead.
    #[arg(long, group = "tool")]
    pub shell: bool,
    /// Wait for an editor's gdb on this new Unix socket, which only you can open.
    #[arg(long, value_name = "PATH", group = "tool")]
    pub listen: Option<PathBuf>,
    /// Run this program in place of `gdb`, such as `rust-gdb`.
    #[arg(long, value_name = "PROGRAM", group = "tool")]
    pub gdb: Option<OsString>,
    /// Random seed; overrides the seed in the script.
    #[arg(long, allow_negative_numbers = true, value_parser = whole_number::<u64>(0..=limits::GREATEST_SEED))]
    pub seed: Option<u64>,
    #[command(flatten)]
    pub parameters: ParameterOptions,
    /// Format of the script [default: as for `master run`].
    #[arg(long, value_parser = notations())]
    pub format: Option<Notation>,
    /// Maximum real time, in seconds, that a node may take to handle one input. Time in the debugger does not count.
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true, default_value_t = limits::STEP_WALL_SECONDS)]
    #[arg(value_parser = whole_units(Span::seconds(1), 1..=u64::MAX))]
    pub step_limit: u64,
    /// Afterwards, run the rest of the script and print the hash of its trace, as `master --trace-hash` does.
    #[arg(long)]
    pub trace_hash: bool,
    /// Arguments for gdb or the shell.
    #[arg(last = true, conflicts_with_all = ["core", "listen"])]
    pub arguments: Vec<OsString>,
}
