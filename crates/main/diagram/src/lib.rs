//! Draws the space-time diagram of a run, with a line for each node and the messages between nodes, as text, SVG or
//! HTML. It leaves out access to a live run: a diagram shows only what is in the trace, or follows from replaying it.
//!
//! `reading.rs` builds the diagram from a saved trace, with the durations of faults (`faults.rs`) and the verdict
//! (`findings.rs`); `states.rs` adds the servers' states, and `disk_calls.rs` joins disk calls with the crashes that
//! undid them. `causes.rs` finds the steps that led to a response, and the lost messages that would have changed it.
//! `state_reads.rs` finds where the states that were read from a user's servers differ.
//! `columns.rs` renders a diagram for a terminal, `page.rs` as HTML, `picture.rs` as SVG, and `comparison.rs` shows two
//! runs side by side. `merged_log.rs` merges the logs of all nodes with faults and operations. `timeline.rs` plots
//! throughput and latency, `html.rs` has the template of all pages, and `words.rs` the labels of all views.
//! `drawing.rs` exposes the views in the library.
//!
//! Invariants:
//! 1. Steps, disk calls, messages, operations, notes, faults, findings and states are each in the order of their events.
//! 2. No message ends before it was sent.

mod causes;
mod columns;
mod comparison;
mod disk_calls;
mod drawing;
mod faults;
mod findings;
mod html;
mod labels;
mod merged_log;
mod message_words;
mod packets;
mod page;
mod picture;
mod reading;
mod request;
mod state_reads;
mod timeline;
mod unnumbered;
mod words;

pub use causes::Past;
pub use columns::{DiagramLength, Tone, View, columns, message_types};
pub use comparison::{comparison_page, side_by_side};
pub use disk_calls::{DISK_CALL_TYPE, DrawnDiskCall};
pub use drawing::{Drawing, DrawingSource};
pub use faults::DrawnFault;
pub use findings::{DrawnFinding, Judgement};
pub use html::{PAGE_MARK, document, escaped};
pub use merged_log::{LogMargin, LogRow, log_as_text, log_rows};
pub use page::page;
pub use picture::{MAX_PICTURE_HEIGHT, PICTURE_MARK, is_far_too_high, picture};
pub use reading::{NO_ANSWER, read_diagram};
pub use request::DrawnRequest;
pub use state_reads::{DrawnRead, StateDifference};
pub use timeline::{TimedOutcome, Timeline};
pub use words::visible;

/// The word before the program in [`StepKind::Started`] if the node has run before.
const RESTARTED: &str = "again";

use std::collections::BTreeMap;

use splitbrain_core::base::{NamedServices, NodeName, Time};
use splitbrain_core::trace::StepState;
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::program_disk::DiskLoss;

/// The space-time diagram of a run.
#[derive(Debug, Default)]
pub struct Diagram {
    /// All nodes of the run: servers, then clients and services.
    pub nodes: Vec<NodeName>,
    /// The services that the script has named.
    pub services: NamedServices,
    /// The steps of all nodes, and the faults and other events that each node went through.
    pub steps: Vec<Step>,
    /// The disk calls of supervised programs.
    pub disk_calls: Vec<DrawnDiskCall>,
    /// What each crash of such a program has lost, by the index of the crash in `steps`.
    pub disk_losses: BTreeMap<usize, Vec<DiskLoss>>,
    /// The messages between nodes.
    pub messages: Vec<DrawnMessage>,
    /// The operations of clients.
    pub operations: Vec<DrawnOperation>,
    /// Events that concern all nodes, such as the commands of the script.
    pub notes: Vec<Note>,
    /// The faults of links and nodes.
    pub faults: Vec<DrawnFault>,
    /// The checks that failed.
    pub findings: Vec<DrawnFinding>,
    /// What servers held after each change. The trace lacks that, so it is empty until the caller adds it.
    pub states: Vec<StepState>,
    /// The states that the run has read from a user's servers.
    pub reads: Vec<DrawnRead>,
    /// Whether nodes have sent packets in virtual time.
    pub has_packets: bool,
    /// Whether a server runs a user's program.
    pub has_own_program: bool,
    /// Whether servers run Multi-Paxos, whose terms are the numbers of ballots.
    pub has_ballots: bool,
    /// Why a check has ended without a verdict, if one has.
    pub undecided: Option<String>,
    /// Why the test of this run has failed, if that is known from outside the trace: a golden file differs, for example.
    pub failed_test: Option<String>,
    /// The stacks of each node that has saved any. They are not in the trace either.
    pub stacks: Vec<String>,
    /// Whether the trace has all events of the run. `missing` may also be about the states alone.
    pub is_whole: bool,
    /// The time of the last event.
    pub end: Time,
    /// The reason why the diagram is incomplete, if it is.
    pub missing: Option<String>,
}

impl Diagram {
    /// Returns what the servers call their terms.
    #[must_use]
    pub fn word_for_term(&self) -> &'static str {
        if self.has_ballots { "ballot" } else { "term" }
    }
}

/// The position of an event in the run. Events at the same time are ordered by their numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimePoint {
    /// The number of the event in the trace.
    pub event: u64,
    /// The time of the event.
    pub at: Time,
}

/// A step of a node, or another event that concerns one node, such as its death.
#[derive(Debug)]
pub struct Step {
    /// The position of the event in the run.
    pub moment: TimePoint,
    /// The node that the event concerns.
    pub node: NodeName,
    /// The kind of the event.
    pub what: StepKind,
    /// The cause of the step, if the trace shows it.
    pub cause: Option<Cause>,
    /// The changes in the node that the step reports.
    pub changes: StateChange,
    /// The text that the node wrote to its standard error in the step.
    pub log: String,
    /// Whether its input is a line that the master has typed to read the node's state.
    pub is_probe: bool,
}

/// The kinds of events of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// The node was started.
    Started {
        /// Its protocol or program, after `RESTARTED` if it has run before.
        text: String,
        /// Whether it has run before.
        is_restart: bool,
    },
    /// The node died: `killed`, `crashed`, or `refused` if it exited because of its disk. With `exited`, only
    /// its program has ended.
    Died(String),
    /// The node was paused.
    Paused,
    /// The node was resumed.
    Resumed,
    /// The script changed the faults of the node's disk or clock, as in `disk full` or `disk flip 7 in "wal"`.
    Fault(String),
    /// The node received `init`.
    Init,
    /// The node received a message.
    Message,
    /// The timer with this id fired.
    Timer(String),
    /// The node received a control message of this type from the master, or the news whether its disk has space left.
    Control(String),
}

impl StepKind {
    /// Returns the label of an event with which a fault of the node begins or ends.
    fn fault_label(&self) -> Option<&str> {
        match self {
            Self::Died(text) | Self::Fault(text) => Some(text),
            Self::Paused => Some("paused"),
            Self::Resumed => Some("resumed"),
            Self::Started { is_restart: true, .. } => Some("restarted"),
            Self::Started { .. } | Self::Init | Self::Message | Self::Timer(_) | Self::Control(_) => None,
        }
    }
}

/// The cause of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The message with this index in [`Diagram::messages`], which the node received.
    Message(usize),
    /// The step with this index in [`Diagram::steps`], which set the timer that fired.
    Step(usize),
    /// The operation with this index in [`Diagram::operations`], which the client began.
    Operation(usize),
}

/// A message from one node to another.
#[derive(Clone, Debug)]
pub struct DrawnMessage {
    /// The sender.
    pub from: NodeName,
    /// The recipient.
    pub to: NodeName,
    /// The `type` of the body.
    pub kind: String,
    /// The first word of the data, if the message is a packet with text.
    pub word: Option<String>,
    /// The body, as JSON.
    pub body: String,
    /// When the message left its sender.
    pub sent: TimePoint,
    /// The index of the step that sent the message. `None` for senders without steps: programs that run by the wall
    /// clock, and clients and services that the master is itself.
    pub step: Option<usize>,
    /// The fate of the message.
    pub fate: Fate,
    /// When the message arrived or was lost. `None` if neither happened.
    pub ended: Option<TimePoint>,
    /// The other events of the message in the network: `held`, `duplicated`, `reordered`, `let through`. A duplicate
    /// has the mark `copy`.
    pub marks: Vec<&'static str>,
}

/// The fate of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The message arrived.
    Arrived,
    /// The message was lost, for this reason.
    Lost(String),
    /// The message was in flight or held at the end of the run.
    Open,
    /// The sender died in the step that put the message out. Such messages are not shown. A message that still waited
    /// for a slow disk is not in the diagram at all.
    Unsent,
    /// A packet without data arrived, or was in flight at the end of the run. Such packets are not shown.
    Silent,
}

impl Fate {
    /// Returns whether a message with this fate is shown.
    #[must_use]
    pub fn is_shown(&self) -> bool {
        match self {
            Self::Arrived | Self::Lost(_) | Self::Open => true,
            Self::Unsent | Self::Silent => false,
        }
    }
}

/// An operation of a client.
#[derive(Debug)]
pub struct DrawnOperation {
    /// The client.
    pub client: NodeName,
    /// The server that responded, or else the last one that was asked. `None` if that is not known, as when a
    /// client's own program has chosen it.
    pub server: Option<NodeName>,
    /// What the client has asked for.
    pub request: DrawnRequest,
    /// The request as it is shown.
    pub text: String,
    /// When the operation began.
    pub begun: TimePoint,
    /// When the operation ended: the client got an answer, or gave up. `None` if that never happened.
    pub ended: Option<TimePoint>,
    /// When the client of a workload gives up, for which the trace has no event.
    pub deadline: Option<Time>,
    /// The result: a value, `success`, the name of an error, or `no answer`. For a workload, the answer with its fields.
    pub answer: String,
    /// The result in few words: of the answer to a request only its values, `ok`, or the name of its error.
    pub brief_answer: String,
    /// Whether the answer is a success or an error, or there is none.
    pub outcome: TimedOutcome,
    /// Whether checks found the answer right or wrong.
    pub judgement: Judgement,
    /// Whether the master has made it for a check of its own, or it is an attempt that an `expect` has repeated.
    pub is_auxiliary: bool,
    /// The event in which the master last sent a request for it, if the master performs it for its client.
    pub last_request: Option<u64>,
}

/// An event that concerns all nodes.
#[derive(Debug)]
pub struct Note {
    /// The position of the event in the run.
    pub moment: TimePoint,
    /// The kind of the event.
    pub kind: NoteKind,
    /// The text that is shown.
    pub text: String,
}

/// The kinds of notes, with their numbers in the data of the HTML report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoteKind {
    /// A command of the script began.
    Command = 0,
    /// The script printed a line, or took a snapshot.
    Output = 1,
    /// A partition came into force.
    Partition = 2,
    /// The run gave a warning.
    Warning = 3,
    /// An expectation of the script failed, or the run could not continue.
    Finding = 4,
}
