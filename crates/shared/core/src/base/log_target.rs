//! The modules of the diagnostic log. Users name them in `SPLITBRAIN_LOG`, so they do not follow the source tree.
//!
//! To add a line to the log, call `log::debug!` with one of these targets. Begin the line with the node and its time,
//! except in the supervisor, which adds them itself.

/// The statements of a script, and the steps of nodes.
pub const SCRIPT: &str = "master::script";
/// The schedules of a search, and their failures.
pub const SEARCH: &str = "master::search";
/// Starts, fallbacks, signals and exits of the processes of nodes.
pub const PROCESSES: &str = "process::lifecycle";
/// The lines between the master and those processes.
pub const LINES: &str = "process::lines";
/// Threads that start, run, block and exit.
pub const SCHEDULER: &str = "supervisor::scheduler";
/// Deadlines and timers.
pub const TIME: &str = "supervisor::time";

/// All modules.
pub const ALL: [&str; 6] = [SCRIPT, SEARCH, PROCESSES, LINES, SCHEDULER, TIME];
