//! The results of a replay, and the reasons why one stops early.

use splitbrain_core::base::{NodeName, SystemError, Verdict, counted};
use splitbrain_core::trace::{Ending, TraceError};

use crate::protocol_error::{ProtocolError, Quoted};
use crate::run_error::RunError;

/// The result of a replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replayed {
    /// The file is the trace of a run.
    Run(TraceReplay),
    /// The file is the recording of a standalone node.
    Recording(RecordingReplay),
}

/// The result of the replay of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TraceReplay {
    /// The number of steps.
    pub steps: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// How the recorded run ended.
    pub ending: Ending,
}

/// The result of the replay of a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordingReplay {
    /// The node that was recorded.
    pub node: NodeName,
    /// The number of inputs.
    pub inputs: u64,
    /// The number of outputs.
    pub outputs: u64,
    /// How the recording ends.
    pub end: RecordingEnd,
}

/// How a recording ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordingEnd {
    /// The recording ends with the outputs of the last input.
    Whole,
    /// The outputs of the last input are missing, because the node was killed before it had written them.
    Unanswered,
    /// The machine refuses an input, as it did when it was recorded. The replay ends there.
    Refused(String),
    /// The machine panics at an input. The replay ends there.
    Panicked,
}

/// The reason why a trace was not replayed to its end.
#[derive(Debug, thiserror::Error)]
pub enum ReplayStop {
    /// The file is no trace.
    #[error("{0}")]
    Unreadable(#[from] TraceError),
    /// A file or process of this machine failed.
    #[error("{0}")]
    System(#[from] SystemError),
    /// The trace has an event that is impossible in a run.
    #[error("event {event} of the trace is invalid: {reason}")]
    Unsound {
        /// The number of the event.
        event: u64,
        /// Why the event is impossible.
        reason: String,
    },
    /// A node ran a program with a network of its own, of which the trace does not say how it was started.
    #[error(
        "cannot replay this run: replay does not support TCP or UDP programs, and {0} ran one; use `master show` to \
         view the run"
    )]
    Networked(NodeName),
    /// A program ran in real time, where its output also depends on the clock of the host.
    #[error(
        "cannot replay this run: {node} ran in real time, so its output depends on timing that was not recorded; use \
         `master show` to view the run{}",
        describe_other_steps(*.other_steps)
    )]
    RealTime {
        /// The first such node.
        node: NodeName,
        /// How many steps of other nodes were replayed, all with the same output.
        other_steps: u64,
    },
    /// A program that started in the run does not start here, or not in virtual time.
    #[error(
        "the program of {node} did not start as it did in the recorded run: it {error}\n  a replay needs the same \
         working directory, files and permissions as that run"
    )]
    NotStarted {
        /// The node.
        node: NodeName,
        /// How the start failed.
        error: Box<ProtocolError>,
    },
    /// A node wrote other lines than in the run.
    #[error("{0}")]
    Difference(Box<ReplayDifference>),
    /// The machine of a recording produced output that differs from the recording.
    #[error(
        "line {line}: the node's output in the replay differs from its recorded output\n  recorded: {recorded}\n  \
         replayed: {now}"
    )]
    RecordingDifference {
        /// The number of the line, from 1.
        line: usize,
        /// The recorded output.
        recorded: String,
        /// The output of the replay.
        now: String,
        /// Whether the node is a server whose revision the recording does not name.
        is_revision_assumed: bool,
    },
    /// The replay was interrupted, or took too long.
    #[error("{0}")]
    Early(RunError),
}

impl ReplayStop {
    /// Returns the verdict on the replay.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Difference(_) => Verdict::Failed,
            Self::RecordingDifference { .. } => Verdict::NodeFault,
            Self::System(_) | Self::Unreadable(TraceError::OutOfMemory { .. }) => Verdict::Environment,
            Self::Unreadable(_)
            | Self::Unsound { .. }
            | Self::Networked(_)
            | Self::RealTime { .. }
            | Self::NotStarted { .. } => Verdict::Mistake,
            Self::Early(reason) => reason.verdict(),
        }
    }

    /// Returns the event or line at which a server diverged, if its revision was only assumed.
    pub(super) fn divergence_under_assumed_revision(&self) -> Option<u64> {
        match self {
            Self::Difference(difference) if difference.is_revision_assumed => Some(difference.event),
            Self::RecordingDifference { line, is_revision_assumed: true, .. } => Some(*line as u64),
            _ => None,
        }
    }
}

fn describe_other_steps(steps: u64) -> String {
    match steps {
        0 => String::new(),
        _ => format!("\n  other nodes were replayed, with the same output in {}", counted(steps, "step")),
    }
}

/// A node that received the same lines as in the run and wrote others.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{node} diverged at event {event}: same input, different output; it depends on something that was not recorded (a \
     clock, a random number, a file or hash table order)\n  input:    {line}\n  recorded: {then}\n  replayed: {now}"
)]
pub struct ReplayDifference {
    /// The node.
    pub node: NodeName,
    /// The number of the event.
    pub event: u64,
    /// The line that the node received.
    pub line: Quoted,
    /// The first line that differs, as the node wrote it in the run.
    pub then: Quoted,
    /// The line that the node wrote instead in the replay.
    pub now: Quoted,
    /// Whether the node is a built-in server whose revision the trace does not name.
    pub is_revision_assumed: bool,
}
