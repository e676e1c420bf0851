//! Writes the lines of a recording: the trace of one standalone server or client. `docs/reference/formats.md` describes them.
//!
//! Such a node takes several inputs before it flushes, and may die at any of them. So its steps have no `outputs`:
//! these follow in an event `flushed`.

use serde::Deserialize;

use crate::base::{NodeName, Time};
use crate::machine::{Output, Setup};
use crate::trace::event::FieldVisitor as _;
use crate::trace::json_line::JsonLine;
use crate::wire::control::Revision;
use crate::wire::disk::DISK;
use crate::wire::envelope::{CLOCK, CancelTimer, MASTER, SetTimer, StepHeader, write_early_message, write_line};
use crate::wire::json::{ObjectWriter, write_json};

/// The `format` in the first line of a trace.
pub(super) const FORMAT: &str = "splitbrain trace";

/// The version of traces whose steps may lack `outputs`. A reader of version 1 would take that for a difference.
pub(super) const RECORDING_VERSION: u32 = 2;

/// The event `started` of a recording: all that is needed to start the same machine without its disk.
#[derive(Clone, Debug, Deserialize)]
pub struct MachineStart {
    /// The time on the node's clock.
    pub at: Time,
    /// The protocol of the servers.
    pub protocol: String,
    /// The rules of the protocol. Early recordings name none.
    pub revision: Option<Revision>,
    /// The options with which the machine is created.
    pub setup: Setup,
    /// The number of the session, if the node is a client.
    pub session: Option<u64>,
    /// The records of earlier incarnations, in hexadecimal digits.
    pub records: Vec<String>,
}

/// Makes the lines of one node's recording. Each is returned with its line break.
pub struct RecordingLines {
    node: NodeName,
    /// The time and the number of the last input.
    step: StepHeader,
    event: u64,
    line: JsonLine,
}

impl RecordingLines {
    /// Begins the recording of a node.
    #[must_use]
    pub fn new(node: NodeName) -> Self {
        Self { node, step: StepHeader::new(Time(0), 0), event: 0, line: JsonLine::default() }
    }

    /// Returns the first line.
    pub fn header(&mut self) -> &[u8] {
        self.line
            .begin()
            .field("format", FORMAT)
            .field("version", RECORDING_VERSION)
            .field("recording", self.node)
            .end()
    }

    /// Returns the line for the first input.
    pub fn started(&mut self, start: &MachineStart) -> &[u8] {
        let MachineStart { at, protocol, revision, setup, session, records } = start;
        self.step = StepHeader::new(*at, 1);
        let line = self.begin("started").field("incarnation", setup.incarnation).field("protocol", protocol);
        let line = line.field_if_any("revision", *revision).field("setup", setup).field_if_any("session", *session);
        line.field("records", records).end()
    }

    /// Returns the line for a later input, which `write` writes as a line of the node protocol.
    pub fn step(&mut self, now: Time, write: impl FnOnce(&mut Vec<u8>, NodeName, StepHeader)) -> &[u8] {
        self.step = StepHeader::new(now, self.step.step + 1);
        let mut input = Vec::new();
        write(&mut input, self.node, self.step);
        self.begin("step").line("line", &input).end()
    }

    /// Returns the line with the outputs of all inputs since the last flush.
    pub fn flushed(&mut self, outputs: &[Output]) -> &[u8] {
        let mut lines = Vec::new();
        for output in outputs.iter() {
            write_output(&mut lines, self.node, output);
        }
        self.begin("flushed").lines("outputs", &lines).end()
    }

    /// Returns the line that says why the machine has refused the last input.
    pub fn input_refused(&mut self, why: &str) -> &[u8] {
        self.begin("input_refused").field("text", why).end()
    }

    pub(super) fn begin(&mut self, kind: &str) -> &mut JsonLine {
        self.event += 1;
        let line = self.line.begin().field("event", self.event).field("at", self.step.now);
        line.field("kind", kind).field("node", self.node)
    }
}

/// Appends an output of a machine as a line of the node protocol. A record is written out, where a run has the length
/// of a file: that depends on the disk, which a recording lacks.
pub fn write_output(lines: &mut Vec<u8>, node: NodeName, output: &Output) {
    match output {
        Output::Persist(record) => write_line(lines, node, DISK, |out| {
            ObjectWriter::begin(out).word("type", "persist").word("record", &const_hex::encode(record)).end();
        }),
        Output::Sync => write_line(lines, node, DISK, |out| ObjectWriter::begin(out).word("type", "sync").end()),
        Output::Send { to, payload } => write_line(lines, node, *to, |out| payload.encode(out)),
        Output::SendEarly { to, payload } => write_early_message(lines, node, *to, |out| payload.encode(out)),
        Output::SetTimer { id, after } => {
            write_line(lines, node, CLOCK, |out| SetTimer { id: id.clone(), after: *after }.encode(out));
        }
        Output::CancelTimer { id } => write_line(lines, node, CLOCK, |out| CancelTimer { id: id.clone() }.encode(out)),
        Output::Complete(completion) => write_line(lines, node, MASTER, |out| write_json(out, completion)),
    }
}
