//! The verdicts with which a run can end, and the exit code of each.
//!
//! Three kinds of failure are kept apart: an *error* in the script or its use, a failure of the *environment*, and a
//! *finding*. A bug of splitbrain itself panics.

use std::process::ExitCode;
use std::{fmt, io};

use serde::{Deserialize, Serialize};

/// The verdict of a run. If several verdicts apply, the greatest is reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Verdict {
    /// Nothing wrong was seen, and the test took place.
    #[default]
    Passed,
    /// A check or a golden file depends on something that did not happen, or the run has reached a limit.
    Undecided,
    /// The run has seen something that the system's promise or the script forbids.
    Failed,
    /// A node died though the script did not end it, or broke the node protocol.
    NodeFault,
    /// The environment failed: a file, a process, or a closed standard output.
    Environment,
    /// A signal ended the run: SIGINT, SIGTERM or SIGHUP.
    Interrupted,
    /// The script or the command line has an error, and nothing was started.
    Mistake,
}

impl Verdict {
    /// Returns the exit code of a process that ends with this verdict.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Failed => 1,
            Self::Mistake => 2,
            Self::NodeFault => 3,
            Self::Environment => 4,
            Self::Undecided => 5,
            Self::Interrupted => 130,
        }
    }

    /// Returns the name of the verdict in reports for programs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Undecided => "undecided",
            Self::Failed => "failed",
            Self::NodeFault => "node-fault",
            Self::Environment => "environment",
            Self::Interrupted => "interrupted",
            Self::Mistake => "mistake",
        }
    }

    /// Returns the verdict that an exit code stands for. `None` if `master` has no such exit code: another program may
    /// have ended with it.
    pub fn of_exit_code(code: i32) -> Option<Self> {
        const VERDICTS: [Verdict; 7] = [
            Verdict::Passed,
            Verdict::Undecided,
            Verdict::Failed,
            Verdict::NodeFault,
            Verdict::Environment,
            Verdict::Interrupted,
            Verdict::Mistake,
        ];
        VERDICTS.into_iter().find(|verdict| i32::from(verdict.exit_code()) == code)
    }
}

/// `master`, `server` and `client` all end with these exit codes. Only a node that a host started uses others: 0 or 1.
impl From<Verdict> for ExitCode {
    fn from(verdict: Verdict) -> Self {
        Self::from(verdict.exit_code())
    }
}

/// Why a subcommand of `master` ends without a result.
#[derive(Debug, thiserror::Error)]
pub enum ToolError {
    /// The command line or a script has an error. The text is the whole message, with its `error:` label.
    #[error("{0}")]
    Invalid(String),
    /// The environment failed, such as a file or a process.
    #[error(transparent)]
    Environment(#[from] SystemError),
}

impl ToolError {
    /// Returns a usage error with this explanation.
    pub fn usage(text: impl fmt::Display) -> Self {
        Self::Invalid(format!("error: {text}"))
    }
}

/// A failure of the environment: the attempted action, with its object, and the cause.
#[derive(Debug, thiserror::Error)]
#[error("could not {attempt}: {source}")]
pub struct SystemError {
    /// The attempted action, with the path, command or stream that it was for.
    pub attempt: String,
    /// The cause.
    pub source: io::Error,
}

impl SystemError {
    /// Returns a function for `map_err`: `.map_err(SystemError::while_trying(|| format!("write {path}")))`.
    pub fn while_trying<E: Into<io::Error>>(attempt: impl FnOnce() -> String) -> impl FnOnce(E) -> Self {
        move |error| Self { attempt: attempt(), source: error.into() }
    }

    /// Returns whether the reader of standard output has left, as `head` or a pager does. The user needs no message then.
    #[must_use]
    pub fn is_closed_output(&self) -> bool {
        self.source.kind() == io::ErrorKind::BrokenPipe && self.attempt.ends_with("standard output")
    }
}
