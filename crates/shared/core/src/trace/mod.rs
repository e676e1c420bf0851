//! The trace of a run: one stream of events, and its observers.
//!
//! Standard output, transcript, saved trace, history, trace hash and statistics are all [`Observer`]s of this one stream.
//! `event.rs` describes every event, and says how one is added. `recording.rs` writes the trace of a standalone node,
//! and `migration.rs` converts what older releases saved.
//!
//! Deliberately missing: files and terminals. Observers write to [`Sink`]s, and do not know what these are.

mod annotation;
mod connections;
mod event;
mod failure;
mod hash;
mod json_line;
mod link_faults;
mod message;
mod migration;
mod observer;
mod packet;
mod problem;
mod recording;
mod saved_trace;
mod sink;
mod snapshots;
mod step_state;

pub use annotation::{Annotation, Purpose, ReadPart, ServerDump, StateRead};
pub use connections::{ConnectionCounts, ConnectionEvent, ConnectionName, Connections};
pub use event::{
    Death, Event, FileLoss, MessageEnd, MessageEvent, NodeEvent, NodeProgram, OperationEvent, Requests, ScriptEvent,
    StepForm, StepMessages, WorkloadTag,
};
pub use failure::{FailureKind, StopReason};
pub use hash::TraceHash;
pub use json_line::JsonLine;
pub use link_faults::{FaultChange, LinkGroups};
pub use message::{LossReason, MessageCounts, MessageName, is_heartbeat};
pub use migration::upgrade_finding;
pub use observer::{
    EventHeader, Interest, Leader, Measure, Observer, PrefixDigest, ServerActivity, ServerMachine, Trace,
};
pub use packet::{PacketFate, packet_body, packet_in_body};
pub use problem::{Exhibit, LostElement, Problem, WriteConflict, WriteOrder};
pub use recording::{MachineStart, RecordingLines, write_output};
pub use saved_trace::{
    Ending, SavedEvent, SavedNodeEvent, SavedTrace, TRACE_VERSION, TraceError, TraceLines, json_error_reason,
};
pub use sink::{Memory, Sink};
pub use snapshots::{Snapshot, TakenSnapshots};
pub use step_state::{ListPiece, StateParts, StepState};
