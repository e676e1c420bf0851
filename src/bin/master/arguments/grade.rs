//! The options of `master grade`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use splitbrain::base::whole_number;

use crate::arguments::shared::first_and_last;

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
