//! The reasons why a search has no result.

use splitbrain_core::base::{SystemError, ToolError};

/// Why a search has no result.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// The script or the options are invalid, or the program does not start.
    #[error("{0}")]
    Invalid(String),
    /// A file or process of this machine has failed.
    #[error(transparent)]
    Environment(#[from] SystemError),
}

impl From<SearchSetupError> for SearchError {
    fn from(error: SearchSetupError) -> Self {
        Self::Invalid(error.to_string())
    }
}

impl From<SearchError> for ToolError {
    fn from(error: SearchError) -> Self {
        match error {
            // The parser's diagnostics have their own label.
            SearchError::Invalid(text) => Self::usage(text.trim_start_matches("error: ")),
            SearchError::Environment(error) => Self::Environment(error),
        }
    }
}

/// The script or the options of a search are invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SearchSetupError {
    /// The `run` line does not parse. The text has the parser's diagnostics.
    #[error("{0}")]
    InvalidRunLine(String),
    /// The script has no servers.
    #[error("the script starts no servers; add a line such as `cluster servers=3`")]
    NoServers,
    /// No server starts before the described line, at which the faults begin.
    #[error("the script starts no servers before its {0} line; add a line such as `cluster servers=3`")]
    NoServersBefore(&'static str),
    /// The script has stalls of its own.
    #[error(
        "`--faults threads` conflicts with `threads=scripted` in the script; remove that option and the `stall` lines"
    )]
    OwnStalls,
    /// Built-in servers have no threads.
    #[error("`--faults threads` requires a program; add a `run` command to the script")]
    NoThreads,
    /// A program has no built-in protocol.
    #[error("--protocol selects built-in servers, but the script has a `run` command; remove one of them")]
    ProtocolOfProgram,
    /// Nothing tells the load of a sweep from its setup and its checks.
    #[error(
        "--calls requires one fault period; put `nemesis begin` before the load, and `nemesis end` before the checks"
    )]
    NoSweepPeriod,
    /// `probe` cancels the faults that still wait for their calls.
    #[error("--calls allows no `probe` in the fault period; move it after `nemesis end`")]
    ProbeInSweep,
    /// A sweep needs packets.
    #[error("--calls requires servers that use TCP; add `port=` or `network=ip` to the script's `run` command")]
    NoCalls,
    /// The script's own faults at calls would compete with those of a sweep.
    #[error(
        "--calls conflicts with `intercept` and `drive` in the script; remove those lines, or run a test with `exec`"
    )]
    OwnIntercepts,
    /// No selected fault fills a disk.
    #[error("--restart-after-full-disk requires `--faults all` or `--faults disks`")]
    NoFullDisks,
    /// This option checks liveness, but no workload runs during all faults.
    #[error("{0} requires a `workload` line, and no `nemesis` line before it or `require` before the faults end")]
    NoWorkload(&'static str),
    /// The cluster has no majority without one of its servers.
    #[error("--majority-serves requires at least three servers")]
    TooFewServers,
    /// No service has a majority without one of its servers.
    #[error("--majority-serves requires a service with at least three servers")]
    TooFewReplicas,
    /// The user's lines may leave less than a majority.
    #[error(
        "--majority-serves allows only `wait` between the first and the last fault, because other lines may take servers away"
    )]
    LinesBetweenFaults,
}
