//! Writes and reads the saved trace, `trace.jsonl`: a header, then one JSON object for each event, in order.
//!
//! `docs/reference/formats.md` describes the format. The lines that nodes received and emitted are copied into it unchanged, which
//! is fast: they are JSON without line breaks already. [`SavedTrace::next_event`] skips all events except those of
//! nodes, because a replay needs no others.
//!
//! A recording is the trace of one standalone node (`recording.rs`), and is read here as well.

use std::io::{self, BufRead, Read as _};

use serde::Deserialize;
use serde::de::Error as _;
use serde_json::value::RawValue;

use crate::base::{NodeName, SystemError};
use crate::fault::ThreadPlan;
use crate::finding::{Code, Finding};
use crate::trace::json_line::JsonLine;
use crate::trace::migration::Migration;
use crate::trace::recording::{FORMAT, MachineStart, RECORDING_VERSION};
use crate::trace::{
    Annotation, Event, EventHeader, FaultChange, Interest, Memory, Observer, Purpose, ScriptEvent, Sink, StateRead,
};
use crate::wire::control::Revision;
use crate::wire::disk::FileName;
use crate::wire::program_disk::DiskOrder;
use crate::wire::supervisor::BacklogMessage;

/// The version of the trace of a run. It grows when a field or a kind of event is removed or changes its meaning, but
/// not when one is added. Recordings have version 2, so the next one is 3.
pub const TRACE_VERSION: u32 = 1;

/// The longest line of a trace that is read, in bytes.
const MAX_LINE_BYTES: usize = 1 << 30;
/// The bytes of a line for which memory is reserved at a time.
const CHUNK_BYTES: usize = 1 << 16;

/// An observer that writes every event as one line of JSON.
pub struct TraceLines {
    sink: Sink,
    line: JsonLine,
    /// The text of the command that is being executed.
    command: String,
    /// The changes of the faults of links since the last event.
    faults: Vec<FaultChange>,
    /// The saved gaps that are not events. The last line gets them, because no record omits that one.
    gaps: Vec<Finding>,
    /// The purpose of the operation that the next event begins.
    purpose: Purpose,
    /// The states that were read since the last event.
    reads: Vec<StateRead>,
}

impl TraceLines {
    /// Writes the header to `sink`, which should be buffered, because a run has many lines. They are flushed at the end
    /// of the run.
    ///
    /// # Errors
    /// If the sink cannot be written to.
    pub fn new(sink: Sink) -> Result<Self, SystemError> {
        let mut line = JsonLine::default();
        sink.bytes(line.begin().field("format", FORMAT).field("version", TRACE_VERSION).end())?;
        Ok(Self {
            sink,
            line,
            command: String::new(),
            faults: Vec::new(),
            gaps: Vec::new(),
            purpose: Purpose::Script,
            reads: Vec::new(),
        })
    }

    /// Creates an observer that writes to memory, and returns that memory too.
    #[must_use]
    pub fn in_memory() -> (Self, Memory) {
        let memory = Memory::default();
        let lines = Self::new(Sink::new("memory", memory.clone())).expect("memory takes everything");
        (lines, memory)
    }
}

impl Observer for TraceLines {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::Script(ScriptEvent::Command { text, .. } | ScriptEvent::ConditionMet { text, .. }) = event {
            (*text).clone_into(&mut self.command);
        }
        let line = self.line.begin().field("event", header.event).field("at", header.at);
        event.visit(line);
        if !self.faults.is_empty() {
            line.field("faults", std::mem::take(&mut self.faults));
        }
        if self.purpose != Purpose::Script {
            line.field("purpose", std::mem::take(&mut self.purpose));
        }
        if !self.reads.is_empty() {
            line.field("reads", std::mem::take(&mut self.reads));
        }
        let is_last = matches!(event, Event::Stopped { .. } | Event::End { .. });
        if is_last && !self.gaps.is_empty() {
            line.field("gaps", std::mem::take(&mut self.gaps));
        }
        self.sink.bytes(line.end())?;
        if is_last { self.sink.flush() } else { Ok(()) }
    }

    fn note_gap(&mut self, gap: &Finding) {
        // Other warnings may depend on the host. These explain a verdict, or why two records differ.
        if gap.is_undecided() || gap.code == Code::MayNotRepeat {
            self.gaps.push(gap.clone());
        }
    }

    fn annotate(&mut self, annotation: &Annotation) {
        match annotation {
            Annotation::Purpose(purpose) => self.purpose = *purpose,
            Annotation::StateRead(read) => self.reads.push(read.clone()),
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Lines, Interest::LinkFaults]
    }

    fn note_link_faults(&mut self, faults: &[FaultChange]) {
        for change in faults {
            let text = if change.lifted { String::new() } else { self.command.clone() };
            self.faults.push(FaultChange { text, ..change.clone() });
        }
    }
}

/// The reason why a trace cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum TraceError {
    /// The file cannot be read.
    #[error("could not read the trace: {0}")]
    Io(#[from] io::Error),
    /// The first line is not the header of a trace of this version.
    #[error("not a splitbrain trace of version {TRACE_VERSION}: the first line is not a valid header")]
    Header,
    /// A line is not an event.
    #[error("line {line} is not a valid event: {}", json_error_reason(reason))]
    Line {
        /// The number of the line, from 1.
        line: usize,
        /// The error of the parser.
        reason: serde_json::Error,
    },
    /// A line does not fit into memory.
    #[error("line {line} does not fit into the available memory: it is larger than {} MB", bytes / 1_000_000)]
    OutOfMemory {
        /// The number of the line, from 1.
        line: usize,
        /// The bytes of the line that were read.
        bytes: usize,
    },
    /// A line exceeds the limit.
    #[error("line {line} is too long to read: it is larger than {} MB", bytes / 1_000_000)]
    LongLine {
        /// The number of the line, from 1.
        line: usize,
        /// The bytes of the line that were read.
        bytes: usize,
    },
    /// A line of a recording cannot be used.
    #[error("line {line}: {why}")]
    Recording {
        /// The number of the line, from 1.
        line: usize,
        /// The reason.
        why: String,
    },
}

/// Says what is wrong with the JSON of a line, without the parser's own count of lines.
pub fn json_error_reason(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let location = format!(" at line {} column {}", error.line(), error.column());
    let reason = text.strip_suffix(&location).unwrap_or(&text);
    if error.is_data() {
        reason.to_owned()
    } else if error.line() == 1 {
        format!("invalid JSON at column {}: {reason}", error.column())
    } else {
        format!("invalid JSON: {reason}")
    }
}

fn expect_recording_version(version: u32, known: u32) -> Result<(), TraceError> {
    if version == known {
        return Ok(());
    }
    let why = format!("the recording has format version {version}, but this release reads version {known}");
    Err(TraceError::Recording { line: 1, why })
}

/// A saved trace, read line by line.
pub struct SavedTrace<'r> {
    input: Box<dyn BufRead + 'r>,
    line: usize,
    text: String,
    ending: Ending,
    /// The standalone node, if the trace is a recording.
    recorded: Option<NodeName>,
    /// Converts each line, if the recording has format 1.
    migration: Option<Migration>,
}

/// The end of a trace, as far as it was read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Ending {
    /// No event that ends the run was read. Later events were not saved, or are lost.
    #[default]
    Missing,
    /// A part follows that a temporary record leaves out. Later events are not read.
    Omitted,
    /// The run came to its end.
    End,
    /// The run could not continue, for this reason.
    Stopped(String),
}

/// An event of a node, with the fields that a replay needs.
#[derive(Debug)]
pub struct SavedEvent<'a> {
    /// The number of the event in the trace.
    pub event: u64,
    /// The number of its line, from 1.
    pub line: usize,
    /// The node.
    pub node: NodeName,
    /// The kind of the event, with its fields.
    pub what: SavedNodeEvent<'a>,
}

/// The kinds of events of a node.
#[derive(Debug)]
pub enum SavedNodeEvent<'a> {
    /// The node was started.
    Started {
        /// The protocol that the node runs, if it comes with splitbrain. For a client, the protocol of its servers, if
        /// sessions depend on it.
        protocol: Option<String>,
        /// The command line of the program that the node runs, if it is one of the user's.
        run: Option<Vec<String>>,
        /// The paths to which that program has real access.
        share: Vec<String>,
        /// The rules of the protocol, if the node is a server that comes with splitbrain, and the trace names them.
        revision: Option<Revision>,
    },
    /// The node that was just started got stalls.
    ThreadsPlanned(ThreadPlan),
    /// The machine of a standalone node was started.
    StartedByHand(Box<MachineStart>),
    /// The node took a step.
    Step {
        /// The line that the node received, without its line break.
        line: &'a str,
        /// The lines that the node emitted, without their line breaks. A standalone node has none until it flushes.
        outputs: Vec<&'a str>,
        /// The messages that a supervised program could read early, if this is its first step after a pause.
        backlog: Option<Vec<BacklogMessage>>,
    },
    /// A standalone node has flushed, and emitted these lines. `None` if they follow one by one.
    Flushed(Option<Vec<&'a str>>),
    /// The next line that a standalone node emitted at its last flush.
    Output(&'a str),
    /// The machine of a standalone node has refused its last input, for this reason.
    InputRefused(String),
    /// The node died.
    Died {
        /// The index of the first output of the last step that did not happen. `None` if all happened.
        after: Option<usize>,
        /// The lengths of the node's files after its death, in bytes.
        files: Vec<(FileName, u64)>,
    },
    /// The script changed the faults of the node's disk.
    Disk {
        /// The fault, in the words of the script.
        fault: String,
        /// The file, if the script names one.
        file: Option<String>,
    },
    /// The master gave an order to the supervisor of the node's disk.
    DiskOrdered(Box<DiskOrder>),
}

/// The fields of a line that show whether its event is one of a node.
#[derive(Deserialize)]
struct Head<'a> {
    kind: &'a str,
    text: Option<String>,
}

/// A line with an event of a node. It has the fields of all kinds of such events.
#[derive(Deserialize)]
struct Line<'a> {
    event: u64,
    kind: &'a str,
    node: Option<NodeName>,
    protocol: Option<String>,
    run: Option<Vec<String>>,
    #[serde(default)]
    share: Vec<String>,
    revision: Option<Revision>,
    #[serde(borrow)]
    line: Option<&'a RawValue>,
    #[serde(borrow)]
    outputs: Option<Vec<&'a RawValue>>,
    backlog: Option<Vec<BacklogMessage>>,
    after: Option<usize>,
    #[serde(default)]
    files: Vec<(FileName, u64)>,
    fault: Option<String>,
    file: Option<String>,
    order: Option<Box<DiskOrder>>,
    plan: Option<ThreadPlan>,
    text: Option<String>,
}

impl<'r> SavedTrace<'r> {
    /// Reads the header of the trace of a run.
    ///
    /// # Errors
    /// If the input is no such trace, or one of another version.
    pub fn new(input: impl BufRead + 'r) -> Result<Self, TraceError> {
        let trace = Self::of_run_or_node(Box::new(input))?;
        if trace.recorded.is_none() { Ok(trace) } else { Err(TraceError::Header) }
    }

    /// Reads the header of the trace of a run, or of a recording.
    ///
    /// # Errors
    /// If the input is neither, or has an unknown version.
    pub fn of_run_or_node(input: Box<dyn BufRead + 'r>) -> Result<Self, TraceError> {
        #[derive(Deserialize)]
        struct Header {
            format: String,
            version: u32,
            recording: Option<NodeName>,
        }
        let ending = Ending::default();
        let mut trace = Self { input, line: 0, text: String::new(), ending, recorded: None, migration: None };
        trace.read_line()?;
        trace.migration = Migration::after(&trace.text);
        let header = serde_json::from_str(&trace.text).ok().filter(|header: &Header| header.format == FORMAT);
        if let Some(header) = header {
            match header.recording {
                Some(_) => expect_recording_version(header.version, RECORDING_VERSION)?,
                None if header.version == TRACE_VERSION => {}
                None => return Err(TraceError::Header),
            }
            trace.recorded = header.recording;
        } else if let Some(migration) = &trace.migration {
            expect_recording_version(migration.header.format, 1)?;
            trace.recorded = Some(migration.header.setup.name);
        } else {
            return Err(TraceError::Header);
        }
        Ok(trace)
    }

    /// Returns the standalone node, if the trace is a recording.
    #[must_use]
    pub fn recorded(&self) -> Option<NodeName> {
        self.recorded
    }

    /// Returns the line of the next event, or `None` at the end of the file. Empty lines are skipped.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn next_line(&mut self) -> Result<Option<&str>, TraceError> {
        while self.read_line()? > 0 {
            if !self.text.trim_ascii().is_empty() {
                return Ok(Some(&self.text));
            }
        }
        Ok(None)
    }

    /// Returns the error for the last line that was read, which is not an event for this reason.
    #[must_use]
    pub fn error(&self, reason: serde_json::Error) -> TraceError {
        match self.recorded {
            Some(_) => TraceError::Recording { line: self.line, why: json_error_reason(&reason) },
            None => TraceError::Line { line: self.line, reason },
        }
    }

    /// Returns the next event of a node, or `None` at the end of the trace.
    ///
    /// # Errors
    /// If a line is not an event, or cannot be read.
    pub fn next_event(&mut self) -> Result<Option<SavedEvent<'_>>, TraceError> {
        loop {
            if self.next_line()?.is_none() {
                return Ok(None);
            }
            let Head { kind, text } = serde_json::from_str(&self.text).map_err(|reason| self.error(reason))?;
            match kind {
                "started" | "step" | "killed" | "crashed" | "refused" | "disk" | "disk_order" | "threads" => break,
                "flushed" | "output" | "input_refused" if self.recorded.is_some() => break,
                "end" => self.ending = Ending::End,
                "stopped" => self.ending = Ending::Stopped(text.unwrap_or_default()),
                // Without the omitted events, a replay would not reach the state in which later steps were taken.
                "omitted" => {
                    self.ending = Ending::Omitted;
                    return Ok(None);
                }
                _ => {}
            }
        }
        self.read_event().map(Some).map_err(|reason| self.error(reason))
    }

    /// Returns the end of the trace, as far as it was read with [`SavedTrace::next_event`].
    #[must_use]
    pub fn ending(&self) -> &Ending {
        &self.ending
    }

    /// Reads the next line into `text`, in the current format. Returns its length, or 0 at the end of the input.
    fn read_line(&mut self) -> Result<usize, TraceError> {
        self.line += 1;
        // The line is read as bytes, because an incomplete one may end within a character.
        let mut bytes = std::mem::take(&mut self.text).into_bytes();
        bytes.clear();
        self.read_bytes(&mut bytes)?;
        if self.recorded.is_some() && !bytes.ends_with(b"\n") {
            // The node was killed while it wrote this line.
            return Ok(0);
        }
        if !bytes.trim_ascii().is_empty()
            && let Some(migration) = self.migration.as_mut()
        {
            bytes = migration.convert(&bytes).map(<[u8]>::to_vec).map_err(|reason| self.error(reason))?;
        }
        self.text = String::from_utf8(bytes).map_err(|error| self.error(serde_json::Error::custom(error)))?;
        Ok(self.text.len())
    }

    /// Reads up to a line break. `read_until` alone would abort the process when the memory runs out.
    fn read_bytes(&mut self, bytes: &mut Vec<u8>) -> Result<(), TraceError> {
        loop {
            if bytes.len() >= MAX_LINE_BYTES {
                return Err(TraceError::LongLine { line: self.line, bytes: bytes.len() });
            }
            if bytes.try_reserve(CHUNK_BYTES).is_err() {
                // The buffer is freed, because reporting the error needs memory too.
                let length = std::mem::take(bytes).len();
                return Err(TraceError::OutOfMemory { line: self.line, bytes: length });
            }
            let read = self.input.by_ref().take(CHUNK_BYTES as u64).read_until(b'\n', bytes)?;
            if read < CHUNK_BYTES || bytes.ends_with(b"\n") {
                return Ok(());
            }
            // A large file of another kind may have no line break, and need not be read to its end.
            if self.line == 1 && !bytes.trim_ascii_start().starts_with(b"{") {
                return Err(TraceError::Header);
            }
        }
    }

    fn read_event(&self) -> serde_json::Result<SavedEvent<'_>> {
        let missing = serde_json::Error::missing_field;
        let fields: Line<'_> = serde_json::from_str(&self.text)?;
        let Line { event, kind, node, protocol, run, share, revision, line, outputs, after, files, file, .. } = fields;
        let line = || line.map(RawValue::get).ok_or_else(|| missing("line"));
        let outputs = outputs.map(|outputs| outputs.into_iter().map(RawValue::get).collect());
        let what = match kind {
            "started" if self.recorded.is_some() => SavedNodeEvent::StartedByHand(serde_json::from_str(&self.text)?),
            "started" => SavedNodeEvent::Started { protocol, run, share, revision },
            "step" => {
                SavedNodeEvent::Step { line: line()?, outputs: outputs.unwrap_or_default(), backlog: fields.backlog }
            }
            "flushed" => SavedNodeEvent::Flushed(outputs),
            "output" => SavedNodeEvent::Output(line()?),
            "input_refused" => SavedNodeEvent::InputRefused(fields.text.ok_or_else(|| missing("text"))?),
            "disk" => SavedNodeEvent::Disk { fault: fields.fault.ok_or_else(|| missing("fault"))?, file },
            "threads" => SavedNodeEvent::ThreadsPlanned(fields.plan.ok_or_else(|| missing("plan"))?),
            "disk_order" => SavedNodeEvent::DiskOrdered(fields.order.ok_or_else(|| missing("order"))?),
            // `next_event` passes only the kinds that are handled here, so the others are deaths.
            _ => SavedNodeEvent::Died { after, files },
        };
        Ok(SavedEvent { event, line: self.line, node: node.ok_or_else(|| missing("node"))?, what })
    }
}
