//! The options of `master grade`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use splitbrain_core::base::{Span, whole_number, whole_units};

use crate::arguments::shared::{WarningOptions, first_and_last};

#[derive(Args)]
#[command(after_help = "Examples:
  master grade --scripts hw3 --seeds 1..3 --out grades submissions/*
  master grade --scripts hw3 --build make --program ./server --out grades ada

See `master help manual grading` for details. The exit code is 0 if every submission was graded, regardless of the \
scores. The exit code is 4 after a system error.")]
pub struct GradeArguments {
    /// Directories to grade, each containing one submission.
    #[arg(value_name = "SUBMISSION", required = true)]
    pub submissions: Vec<PathBuf>,
    /// Directory of test scripts. Each script is worth 1 point, unless a comment in the script, such as `# points 2`,
    /// sets another value.
    #[arg(long, value_name = "DIR")]
    pub scripts: PathBuf,
    /// Directory for the results. The directory must be new or empty, unless --resume is given.
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
    /// Keep the results that are already in the --out directory, and run only the tests whose result is missing or out
    /// of date. A result is out of date if the submission, the script, a golden file or a resource limit has changed.
    #[arg(long)]
    pub resume: bool,
    /// Run each script once per seed in this inclusive range, and divide the script's points equally among those runs
    /// [default: seed 1 only].
    #[arg(long, value_name = "FIRST..LAST", default_value = "1", hide_default_value = true, value_parser = first_and_last)]
    pub seeds: (u64, u64),
    /// Command that starts a submission's server. Overrides the server command on the `run` line of each test script.
    #[arg(long, value_name = "COMMAND")]
    pub program: Option<String>,
    /// File that describes how a submission is started and used. Its lines precede each test script (see `master help
    /// manual system-files`).
    #[arg(long, value_name = "FILE")]
    pub system: Option<PathBuf>,
    /// Shell command that builds a submission. The command runs in the sandbox, before the submission is tested.
    #[arg(long, value_name = "COMMAND")]
    pub build: Option<String>,
    /// Directory of golden files (the saved expected output of the scripts). A script that has no golden file is graded
    /// only by its own checks, such as `expect` commands.
    #[arg(long, value_name = "DIR")]
    pub snapshots: Option<PathBuf>,
    /// Extra directory that sandboxed programs may read, such as a compiler installation. This option can be repeated.
    #[arg(long, value_name = "DIR")]
    pub share: Vec<PathBuf>,
    /// Sandbox for submissions. `on` requires one that protects your files. `weak` also accepts one in which a submission
    /// can change the modes of your files, if the host has no better one. With `off`, the submitted programs run with all
    /// the permissions of your user account.
    #[arg(long = "box", value_name = "SANDBOX", value_enum, default_value_t = SandboxChoice::On, hide_possible_values = true)]
    pub sandbox: SandboxChoice,
    /// How submissions get virtual time: `virtual` uses the supervisor. `shims` is for hosts without it, and preloads a
    /// module into Python and Node.js, which reads no assertions. Grading never uses real time.
    #[arg(long, value_name = "HOW", value_enum, default_value_t = GradingTime::Virtual, hide_possible_values = true)]
    pub time: GradingTime,
    /// Number of runs to execute in parallel [default: number of CPUs].
    #[arg(long, short, value_name = "N", allow_negative_numbers = true, value_parser = whole_number::<NonZeroUsize>(1..=1_024))]
    pub jobs: Option<NonZeroUsize>,
    /// CPU time limit per node.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = whole_units(Span::seconds(1), 1..=MAX_OF_LIMIT))]
    pub cpu_limit: u64,
    /// Memory limit per node.
    #[arg(long, value_name = "MB", default_value_t = 512, value_parser = whole_number::<u64>(1..=MAX_OF_LIMIT))]
    pub memory_limit: u64,
    /// Maximum number of simultaneous processes and threads per node.
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = whole_number::<u64>(8..=MAX_OF_LIMIT))]
    pub process_limit: u64,
    /// Maximum total size of the messages that each node sends. The same limit applies to each node's standard error.
    #[arg(long, value_name = "MB", default_value_t = 32, value_parser = whole_number::<u64>(1..=MAX_OF_LIMIT))]
    pub output_limit: u64,
    /// Maximum amount of data that each node may write to files.
    #[arg(long, value_name = "MB", default_value_t = 128, value_parser = whole_number::<u64>(1..=MAX_OF_LIMIT))]
    pub disk_limit: u64,
    #[command(flatten)]
    pub warnings: WarningOptions,
}

/// The greatest number of seconds, megabytes or processes in a limit of `master grade`.
const MAX_OF_LIMIT: u64 = 1_000_000;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum SandboxChoice {
    On,
    Weak,
    Off,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum GradingTime {
    Virtual,
    Shims,
}
