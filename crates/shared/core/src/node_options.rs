//! The options of `run` that reach a node's supervisor unchanged.
//!
//! A node's specification and its supervisor's configuration both embed [`NodeOptions`], so a new field needs no code
//! that carries it. Options that the master resolves for each start, such as `folder` and `disk`, are not here.

use serde::{Deserialize, Serialize};

use crate::base::Span;
use crate::fault::ThreadPlan;

/// The options of `run` that a supervisor applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeOptions {
    /// The name of the user that runs the program and commands. `None` is the master's user.
    pub user: Option<String>,
    /// What the program's standard streams are.
    pub console: ConsoleKind,
    /// The stalls of the program's threads, if it may have any.
    pub threads: Option<ThreadPlan>,
    /// The virtual time that each clock read and syscall takes, if they take any.
    pub cost: Option<Span>,
}

/// What the standard streams of a program are. Either way, its output is in its log, and a script can type lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConsoleKind {
    /// A pipe, and the log file.
    #[default]
    Log,
    /// A terminal, whose lines are also in the trace.
    Terminal,
}

/// The ids with which a program seems to start, whatever ids the kernel has for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserIds {
    /// The user.
    pub uid: u32,
    /// The primary group.
    pub gid: u32,
    /// The supplementary groups.
    pub groups: Vec<u32>,
}
