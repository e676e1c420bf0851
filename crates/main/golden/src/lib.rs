//! Compares every script with its golden files: a transcript and snapshots that a person has reviewed and accepted.
//!
//! [`test`] runs each script as `master run` in a child process, several at once, and compares their output with
//! golden files. The golden files of `scripts/gossip/heal.txt` are in the directory `snapshots/gossip/heal/`:
//! `transcript.txt`, and `NAME.txt` for each `snapshot NAME`. A script for several protocols is one case for each
//! protocol, and each case has its golden files in a subdirectory with the name of the protocol.
//!
//! What it guarantees:
//!
//! 1. Outcomes are reported in the order of the scripts' paths and of the protocols that a script lists, however many
//!    scripts run at once.
//! 2. Golden files are written only with `--accept` or `--review`, never in CI, only from a run that passed, and each
//!    file atomically. Files that splitbrain has not written are neither replaced nor removed.
//! 3. A golden file is compared byte for byte with the transcript, unless its first lines demand another comparison.
//! 4. No run outlives the runner, interrupted or not.
//! 5. A case passes only with a valid report of its run, and if `decide` passes the findings of the run and of the
//!    comparison together. Every report states the [`Basis`] of its verdict.
//!
//! Deliberately missing: a cache of scripts that passed, and watching files for changes. A run takes only some
//! hundredths of a second.

mod accepting;
mod basis;
mod case;
mod case_output;
mod case_runner;
mod cause;
mod command_lines;
mod comparison;
mod difference;
mod directory;
mod discovery;
mod divergence;
mod evidence;
mod exchange;
mod excuses;
mod golden_output;
mod header;
mod ignore_file;
mod judge;
mod listing;
mod log_ends;
mod marks;
mod matrix;
mod message_count;
mod mode;
mod named_paths;
mod outcome;
mod outside;
mod packet_counts;
mod prerequisites;
mod recognition;
mod report;
mod review;
mod run;
mod run_page;
mod script_files;
mod searching;
mod skipping;
mod suite;
mod system_file;
mod system_owner;
mod time_shift;
mod variation;
mod wall_time;
mod wildcards;

pub use basis::Basis;
pub use case::{SCRIPTS, SNAPSHOTS, TRANSCRIPT, is_script};
pub use discovery::ScriptSelection;
pub use evidence::RunEvidence;
pub use exchange::{RunReporter, RunRequest};
pub use golden_output::{ComparedFiles, GoldenComparison, GoldenOutput, RunTexts, compares_output, file_name};
pub use header::GoldenKind;
pub use ignore_file::{IGNORE_FILE, ignore_file_text};
pub use listing::list;
pub use marks::{ScenarioKind, is_scenario};
pub use mode::Mode;
pub use outcome::{GoldenDifference, UNANSWERED};
pub use recognition::{has_only_comments, looks_like_script};
pub use report::{
    HtmlReporter, HumanReporter, JsonReporter, JunitReporter, MarkdownReporter, Reporter, Reporters, WorkflowEscaper,
    WorkflowReporter,
};
pub use review::Review;
pub use run::Suite;
pub use script_files::{foreign_files, scripts_below};
pub use suite::test;
pub use system_file::{BUILT_IN, PROJECT_SYSTEM, SystemFile, has_project_system, nearest_project_system};
pub use system_owner::claim_for_system;
