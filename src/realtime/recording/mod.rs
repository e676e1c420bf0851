//! Records the inputs and outputs of a server's or client's machine: `--record FILE`, and `master replay FILE`.
//!
//! A machine is deterministic: equal inputs lead to equal outputs. So a failure that happened once in real time happens
//! again in every replay, without sockets, disks and other nodes.
//!
//! Each line is a JSON object whose only key names its kind (`Line`). An input is written before the machine gets it,
//! so the last line of a node that crashed is the input that made it crash.

mod replay;

pub use replay::{RecordingEnd, RecordingReplay, ReplayMismatch, is_recording, replay};

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use crate::base::{NodeName, Span, SystemError, Time};
use crate::machine::{AnyInput, AnyMachine, DecodeError, InputError, Output, Outputs, Payload, Program, Setup};
use crate::realtime::options::RemarkPrinter;
use crate::wire::StateChange;
use crate::wire::control::{Inspect, InspectOk, Revision};

/// The version of the format of recordings.
const FORMAT: u32 = 1;

/// One line of a recording.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Line {
    /// The first line: the options with which the machine was created.
    Recording(Header),
    /// Input: the machine starts. The records of its earlier incarnations are in hexadecimal digits.
    Start { now: Time, records: Vec<String> },
    /// Input: a message arrives.
    Message { now: Time, from: NodeName, body: Box<RawValue> },
    /// Input: a timer is due.
    Timer { now: Time, id: String },
    /// Input: a control message of the node itself.
    Control { now: Time, body: Box<RawValue> },
    /// Ends a group of inputs. The outputs since the last flush follow.
    Flush {},
    /// The machine refused the last input. A replay ends here.
    Refuse { why: String },
    /// Output: a record for the log, in hexadecimal digits.
    Persist { record: String },
    /// Output: all records have to be on the disk before the outputs that follow.
    Sync {},
    /// Output: a message.
    Send { to: NodeName, body: Box<RawValue> },
    /// Output: a message that need not wait for the disk.
    SendEarly { to: NodeName, body: Box<RawValue> },
    /// Output: a timer is set.
    SetTimer { id: String, after: Span },
    /// Output: a timer is cancelled.
    CancelTimer { id: String },
    /// Output: an operation has ended.
    Complete { body: Box<RawValue> },
}

/// The options with which a machine was created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Header {
    format: u32,
    protocol: String,
    /// The rules of the protocol. Recordings without this field were made under the first.
    revision: Option<Revision>,
    #[serde(flatten)]
    setup: Setup,
    /// The number of the session, if the node is a client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    session: Option<u64>,
}

impl Line {
    fn of_input(now: Time, input: AnyInput<'_>) -> Self {
        match input {
            AnyInput::Start { records } => {
                Self::Start { now, records: records.iter().map(const_hex::encode).collect() }
            }
            AnyInput::Message { from, payload } => Self::Message { now, from, body: json_of(payload) },
            AnyInput::Timer { id } => Self::Timer { now, id: id.to_owned() },
            AnyInput::Control(control) => Self::Control { now, body: raw(control) },
        }
    }

    fn of_output(output: &Output) -> Self {
        match output {
            Output::Persist(record) => Self::Persist { record: const_hex::encode(record) },
            Output::Sync => Self::Sync {},
            Output::Send { to, payload } => Self::Send { to: *to, body: json_of(payload) },
            Output::SendEarly { to, payload } => Self::SendEarly { to: *to, body: json_of(payload) },
            Output::SetTimer { id, after } => Self::SetTimer { id: id.clone().into_owned(), after: *after },
            Output::CancelTimer { id } => Self::CancelTimer { id: id.clone().into_owned() },
            Output::Complete(completion) => Self::Complete { body: raw(completion) },
        }
    }
}

/// Encodes a message as JSON, whatever form it has in memory.
fn json_of(payload: &Payload) -> Box<RawValue> {
    let mut json = Vec::new();
    payload.encode(&mut json);
    let json = String::from_utf8(json).expect("JSON is text");
    RawValue::from_string(json).expect("a body is JSON")
}

fn raw(body: &impl Serialize) -> Box<RawValue> {
    to_raw_value(body).expect("bodies are representable in JSON")
}

type OpenFile = BufWriter<Box<dyn io::Write>>;

/// The file of a recording. Clones write to the same file.
#[derive(Clone)]
pub struct Recorder {
    /// The open file. `None` after a write has failed.
    file: Rc<RefCell<Option<OpenFile>>>,
    remarks: RemarkPrinter,
}

impl Recorder {
    /// Creates the file of a recording.
    ///
    /// # Errors
    /// The file exists already, or cannot be created.
    pub fn create(path: &Path, remarks: RemarkPrinter) -> Result<Self, SystemError> {
        let attempt = || format!("make the recording {}, which must be a new file", path.display());
        Ok(Self::to(Box::new(File::create_new(path).map_err(SystemError::while_trying(attempt))?), remarks))
    }

    /// Records to `file`. If a write fails, a remark is printed and the recording ends there.
    #[must_use]
    pub fn to(file: Box<dyn io::Write>, remarks: RemarkPrinter) -> Self {
        Self { file: Rc::new(RefCell::new(Some(BufWriter::new(file)))), remarks }
    }

    /// Returns a program that runs the same machine and records it. `session` is the number of a client's session.
    #[must_use]
    pub fn record(self, program: Program, session: Option<u64>, protocol: &'static str) -> Program {
        let Program { name, machine } = program;
        let machine = Box::new(move |setup: Setup| -> Box<dyn AnyMachine> {
            let revision = Some(setup.protocol_options.revision);
            let header =
                Header { format: FORMAT, protocol: protocol.to_owned(), revision, setup: setup.clone(), session };
            self.write([Line::Recording(header)]);
            Box::new(RecordedMachine { machine: machine(setup), recorder: self.clone(), has_pending: false })
        });
        Program { name, machine }
    }

    /// Writes lines, and flushes them to the file, so that they are there even if the process is killed next.
    fn write(&self, lines: impl IntoIterator<Item = Line>) {
        let mut file = self.file.borrow_mut();
        let Some(open) = &mut *file else { return };
        let write = |line| {
            serde_json::to_writer(&mut *open, &line)?;
            open.write_all(b"\n")
        };
        if let Err(error) = lines.into_iter().try_for_each(write).and_then(|()| open.flush()) {
            *file = None;
            (self.remarks)(&format!("the recording ends here: it could not be written: {error}"));
        }
    }
}

/// A machine whose inputs and outputs are recorded.
struct RecordedMachine {
    machine: Box<dyn AnyMachine>,
    recorder: Recorder,
    /// Whether there were inputs since the last flush. If so, the next flush is recorded even without outputs.
    has_pending: bool,
}

impl AnyMachine for RecordedMachine {
    fn step(&mut self, now: Time, input: AnyInput<'_>, outputs: &mut Outputs) -> Result<(), InputError> {
        self.has_pending = true;
        self.recorder.write([Line::of_input(now, input)]);
        let result = self.machine.step(now, input, outputs);
        if let Err(error) = &result {
            self.recorder.write([Line::Refuse { why: error.to_string() }]);
        }
        result
    }

    fn flush(&mut self, outputs: &mut Outputs) {
        self.machine.flush(outputs);
        let drained: Vec<_> = outputs.drain().collect();
        if std::mem::take(&mut self.has_pending) || !drained.is_empty() {
            self.recorder.write(std::iter::once(Line::Flush {}).chain(drained.iter().map(Line::of_output)));
        }
        // The outputs were taken out to record them. Put them back for the caller.
        drained.into_iter().for_each(|output| outputs.put(output));
    }

    fn decode_peer(&self, bytes: &[u8]) -> Result<Payload, DecodeError> {
        self.machine.decode_peer(bytes)
    }

    fn take_changes(&mut self) -> StateChange {
        self.machine.take_changes()
    }

    fn inspect(&self, question: &Inspect) -> Option<InspectOk> {
        self.machine.inspect(question)
    }
}

#[cfg(test)]
mod tests;
