//! The reasons why a run stops before the end of its script.

use splitbrain_core::base::{NodeName, SystemError, Verdict, limits};
use splitbrain_core::trace::StopReason;

use crate::protocol_error::NodeFailure;

/// The reason why a run stops before the end of its script.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// A node died, or violated the node protocol.
    #[error("{0}")]
    Node(Box<NodeFailure>),
    /// A file or process of this machine failed.
    #[error("{0}")]
    System(#[from] SystemError),
    /// A limit was reached.
    #[error("{0}")]
    Limit(#[from] LimitReached),
    /// The run was interrupted by SIGINT, SIGTERM or SIGHUP.
    #[error("interrupted: all nodes were stopped")]
    Interrupted,
    /// Ctrl-C has ended a command of the prompt. The run can continue.
    #[error("interrupted: the command was cancelled")]
    Cancelled,
    /// A supervisor has found a spin loop. The runner starts the run again, so its callers never get this.
    #[error("the run has to start again")]
    Abandoned,
}

impl From<NodeFailure> for RunError {
    fn from(failure: NodeFailure) -> Self {
        Self::Node(Box::new(failure))
    }
}

impl RunError {
    /// Returns why the run stops, as data.
    #[must_use]
    pub fn stop_reason(&self) -> StopReason {
        match self {
            Self::Node(failure) => failure.stop_reason(),
            Self::System(_) | Self::Abandoned => StopReason::Environment,
            Self::Limit(_) => StopReason::Limit,
            Self::Interrupted | Self::Cancelled => StopReason::Interrupted,
        }
    }

    /// Returns the verdict on the run.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Node(_) => Verdict::NodeFault,
            Self::System(_) | Self::Abandoned => Verdict::Environment,
            Self::Limit(_) => Verdict::Undecided,
            Self::Interrupted | Self::Cancelled => Verdict::Interrupted,
        }
    }
}

/// A limit that a run has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LimitReached {
    /// The nodes took [`limits::STEPS_IN_AN_INSTANT`] steps without time advancing.
    #[error(
        "the nodes took {} steps without time advancing; is there a loop of zero-delay messages or timers?",
        limits::STEPS_IN_AN_INSTANT
    )]
    StepsInAnInstant,
    /// The run had [`limits::EVENTS_IN_A_RUN`] events.
    #[error("the run reached the limit of {} events", limits::EVENTS_IN_A_RUN)]
    Events,
    /// The run reached the virtual time [`limits::TIME_OF_A_RUN`].
    #[error("the run would exceed the limit of {} of virtual time", limits::TIME_OF_A_RUN)]
    Time,
    /// The run reached its limit of wall time.
    #[error("the run reached its limit of {seconds} s of real time (--wall-limit){}", advice_on_time(*.busy))]
    WallTime {
        /// The limit, in seconds.
        seconds: u64,
        /// The node for which the run was waiting, if any.
        busy: Option<NodeName>,
    },
    /// More events are queued than [`limits::EVENTS_DUE`] allows.
    #[error("reached the limit of {} messages and timers pending at once", limits::EVENTS_DUE)]
    EventsDue,
}

fn advice_on_time(busy: Option<NodeName>) -> String {
    match busy {
        Some(node) => {
            format!(
                " while waiting for {node}; if it waits in a loop, add a sleep there, or use --step-limit to stop it \
                 sooner and see its last input"
            )
        }
        None => "; raise the limit, or use -v to see what is slow".to_owned(),
    }
}
