//! Executes scripts: all commands, the runner that executes them on a simulated cluster, and what is printed.
//!
//! The layers, lowest first. Each imports only from layers above it in this list:
//!
//! 1. `judge`: the verdict of a run. `explanation`: why an operation has its result. `verbosity`: how much of a
//!    failure is printed. `state`: all else that commands read and change.
//! 2. `execution`, `readiness`, `leaderless`, `roles`, `claims`, `dump_reliance`: what several commands share.
//! 3. `commands`: one file for each subject, which contains its commands completely, and [`TABLE`], which lists them.
//! 4. `check`, `request_check`, `system_check`, `membership`, `order_parser`, `reference`, `overview`: checks across
//!    commands, and help texts made from the table.
//! 5. `run`: [`Runner`] executes one command at a time, [`run_script`] a whole script.
//!
//! Observers of the run's trace write the output. [`PlainOutput`] prints only the output of commands, so that graders
//! can compare it. [`Transcript`] writes what golden files contain, [`CommandSummary`] summarizes each command for the
//! prompt, and [`Warnings`] go to standard error. A [`Comparison`] shows the statistics of several runs side by side.
//!
//! Deliberately missing: how operations reach servers and how their state is read, which is in splitbrain-system. Also
//! files, command-line arguments and terminals, which the console and the binaries handle.

mod command;
mod explanation;
mod intercept_fault;
mod judge;
mod state;
mod verbosity;

mod claims;
mod dump_reliance;
mod execution;
mod final_gaps;
mod http_check;
mod leaderless;
mod placeholders;
mod printed_state;
mod readiness;
mod roles;
mod start_lines;

mod commands;

mod changes;
mod check;
mod comparison;
mod membership;
mod order_parser;
mod output;
mod overview;
mod printing;
mod reference;
mod request_check;
mod results;
mod run;
mod service_check;
mod statistics;
mod summary;
mod system_check;
mod system_parameters;
mod transcript;

pub use check::{
    check, check_at_prompt, check_in_block, client_programs, find_unmet_need, joined_nodes, listed_protocols,
    networked_program, own_program, parse_checked, seed_of, snapshot_names,
};
pub use command::{
    Command, CommandFacts, ConsoleRequest, FaultMark, NodeNeeds, Script, ScriptedFault, ShownState, Statement,
    SystemNeed,
};
pub use commands::TABLE;
pub use commands::action_definitions::{ADD, REMOVE, UPGRADE};
pub use commands::clusters::clear_seed;
pub use commands::run::set_threads;
pub use commands::stalls::ThreadMode;
pub use comparison::{ComparedSystem, Comparison, ProtocolResult, check_comparable, protocols_to_compare};
pub use execution::WaitEnd;
pub use intercept_fault::InterceptFault;
pub use judge::{FailureDetails, FailureIdentity, ProgramFailure, ScriptFailure, UnansweredOperations};
pub use output::{PlainOutput, SnapshotOutput, TranscriptExplanations, Warnings, shows_warnings_twice};
pub use overview::{overview, overview_at_prompt, overview_of_topic};
pub use reference::{
    HELP_WIDTH, in_columns, nearest_command, reference, reference_at_prompt, reference_of, reference_of_yaml,
    reference_sections,
};
pub use request_check::RequestCheck;
pub use results::{ResultsOutput, describes_system};
pub use run::options::{OnFinding, OutputForm, RunOptions};
pub use run::outcome::ScriptOutcome;
pub use run::scripts::{run_script, run_script_with_promises};
pub use run::{CommandProgress, Runner};
pub use service_check::named_services;
pub use splitbrain_system::ROUND_PLACEHOLDER;
pub use state::{EachServes, LoadRequests, ServiceGoal, WorkloadRun};
pub use statistics::{Figures, Statistics};
pub use summary::{CommandSummary, LinkFaults};
pub use system_parameters::{parameter_of, parameter_of_system, too_few_servers};
pub use transcript::Transcript;
pub use verbosity::Verbosity;
