//! Replays a recording: a new machine gets the recorded inputs, and must return the recorded outputs.

use std::collections::VecDeque;
use std::io::BufRead;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::base::{NodeName, Time};
use crate::machine::{AnyInput, AnyMachine, Outputs, Payload};
use crate::node;
use crate::protocol::Protocol;
use crate::realtime::recording::{FORMAT, Header, Line};
use crate::wire::control::{Control, Revision};
use crate::wire::envelope::kind_of;

/// The result of a successful replay.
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

/// Why a replay fails: the file is not a recording, or the outputs differ.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplayMismatch {
    /// A line cannot be read.
    #[error("line {line}: {why}")]
    Unreadable {
        /// The number of the line, from 1.
        line: u64,
        /// The reason.
        why: String,
    },
    /// The machine returned another output than the recorded one.
    #[error("line {line}: another output than was recorded\n  recorded: {recorded}\n  now:      {now}")]
    Output {
        /// The number of the line, from 1.
        line: u64,
        /// The recorded output.
        recorded: String,
        /// The output of the replay.
        now: String,
    },
}

/// Returns whether a file that begins with this line holds a recording.
#[must_use]
pub fn is_recording(first_line: &str) -> bool {
    matches!(serde_json::from_str(first_line), Ok(Line::Recording(_)))
}

/// Replays a recording.
///
/// # Errors
/// The recording cannot be read, or the machine returns other outputs.
pub fn replay(file: impl BufRead) -> Result<RecordingReplay, ReplayMismatch> {
    let mut lines = Lines { file, number: 0 };
    let Some(Line::Recording(header)) = lines.next()? else {
        return Err(lines.unreadable("a recording begins with a line {\"recording\":…}"));
    };
    let mut replay = Replay::begin(header).map_err(|why| lines.unreadable(&why))?;
    // The replay ends at the input that the machine refuses, or at which it panics.
    while !replay.is_over()
        && let Some(line) = lines.next()?
    {
        replay.take(lines.number, &line)?;
    }
    if replay.has_pending && replay.result.end == RecordingEnd::Whole {
        replay.result.end = RecordingEnd::Unanswered;
    }
    Ok(replay.result)
}

struct Lines<R> {
    file: R,
    /// The number of the last line, from 1.
    number: u64,
}

impl<R: BufRead> Lines<R> {
    /// Returns the next complete line. An incomplete one was being written when the node was killed, and ends the
    /// recording.
    fn next(&mut self) -> Result<Option<Line>, ReplayMismatch> {
        let mut text = Vec::new();
        self.number += 1;
        self.file.read_until(b'\n', &mut text).map_err(|error| self.unreadable(&error.to_string()))?;
        // The text is read as bytes, because an incomplete line may end within a character.
        match text.strip_suffix(b"\n") {
            Some(text) => serde_json::from_slice(text).map(Some).map_err(|error| self.unreadable(&error.to_string())),
            None => Ok(None),
        }
    }

    fn unreadable(&self, why: &str) -> ReplayMismatch {
        ReplayMismatch::Unreadable { line: self.number, why: why.to_owned() }
    }
}

/// A replay in progress.
struct Replay {
    machine: Box<dyn AnyMachine>,
    /// The outputs of the machine since the last flush.
    pending: Outputs,
    /// The outputs before the last flush, as the lines that have to follow in the recording.
    expected: VecDeque<String>,
    /// Whether there were inputs since the last flush.
    has_pending: bool,
    result: RecordingReplay,
}

impl Replay {
    fn begin(header: Header) -> Result<Self, String> {
        let Header { format, protocol, revision, mut setup, session } = header;
        setup.protocol_options.revision = revision.unwrap_or(Revision::First);
        if format != FORMAT {
            return Err(format!("the recording's format is {format}, and this release reads {FORMAT}"));
        }
        let protocol = Protocol::named(&protocol)
            .ok_or_else(|| format!("there is no protocol `{protocol}`; there is {}", Protocol::names().join(", ")))?;
        let program = match session {
            Some(session) => node::client_in_session(protocol.consistency, session),
            None => node::server(protocol),
        };
        let result = RecordingReplay { node: setup.name, inputs: 0, outputs: 0, end: RecordingEnd::Whole };
        Ok(Self {
            machine: (program.machine)(setup),
            pending: Outputs::default(),
            expected: VecDeque::new(),
            has_pending: false,
            result,
        })
    }

    /// Returns whether the machine has ended and all of its outputs were compared.
    fn is_over(&self) -> bool {
        self.result.end != RecordingEnd::Whole && self.expected.is_empty()
    }

    /// Compares a line with the next expected output. If none is expected, the line is an input, and the machine gets
    /// it.
    fn take(&mut self, number: u64, line: &Line) -> Result<(), ReplayMismatch> {
        let mismatch =
            |now: &str| ReplayMismatch::Output { line: number, recorded: text_of(line), now: now.to_owned() };
        let unreadable = |why: String| ReplayMismatch::Unreadable { line: number, why };
        if let Some(now) = self.expected.pop_front() {
            self.result.outputs += u64::from(!matches!(line, Line::Refuse { .. }));
            return if text_of(line) == now { Ok(()) } else { Err(mismatch(&now)) };
        }
        match line {
            Line::Start { now, records } => {
                let records: Result<Vec<_>, _> = records.iter().map(const_hex::decode).collect();
                let records = records.map_err(|_| unreadable("a record is hexadecimal digits".to_owned()))?;
                self.step(*now, AnyInput::Start { records: &records });
            }
            Line::Message { now, from, body } => {
                let kind = kind_of(body.get()).map_err(|error| unreadable(error.to_string()))?;
                let payload = Payload::text(&kind, body.get());
                self.step(*now, AnyInput::Message { from: *from, payload: &payload });
            }
            Line::Timer { now, id } => self.step(*now, AnyInput::Timer { id }),
            Line::Control { now, body } => {
                let kind = kind_of(body.get()).map_err(|error| unreadable(error.to_string()))?;
                let control = Control::decode(&kind, body.get())
                    .ok_or_else(|| unreadable(format!("nobody is told to `{kind}`")))?
                    .map_err(|error| unreadable(error.to_string()))?;
                self.step(*now, AnyInput::Control(&control));
            }
            Line::Flush {} => self.flush(),
            Line::Refuse { .. } => return Err(mismatch("it does not")),
            // The recording has another output here, and the machine has returned none.
            _output => return Err(mismatch("nothing more")),
        }
        Ok(())
    }

    fn step(&mut self, now: Time, input: AnyInput<'_>) {
        self.result.inputs += 1;
        self.has_pending = true;
        // The recorded node may have panicked at this input. The replay then reports that, and does not panic itself.
        match catch_unwind(AssertUnwindSafe(|| self.machine.step(now, input, &mut self.pending))) {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                let why = error.to_string();
                self.expected.push_back(text_of(&Line::Refuse { why: why.clone() }));
                self.result.end = RecordingEnd::Refused(why);
            }
            Err(_) => self.result.end = RecordingEnd::Panicked,
        }
    }

    fn flush(&mut self) {
        self.has_pending = false;
        if catch_unwind(AssertUnwindSafe(|| self.machine.flush(&mut self.pending))).is_err() {
            self.result.end = RecordingEnd::Panicked;
            return;
        }
        self.expected.extend(self.pending.drain().map(|output| text_of(&Line::of_output(&output))));
    }
}

fn text_of(line: &Line) -> String {
    match line {
        Line::Refuse { why } => format!("it refuses that: {why}"),
        line => serde_json::to_string(line).expect("a line is representable in JSON"),
    }
}
