//! The input and the outputs of a node's step, and the lines of the node protocol for both.
//!
//! A host writes an input as a line; the node reads it, and so does the replay of a trace. The lines for the outputs
//! are written here, and `process_host.rs` in splitbrain-process reads them.

use std::borrow::Cow;
use std::ops::Range;

use splitbrain_core::base::{NodeName, NotANodeName, Span};
use splitbrain_core::machine::{AnyInput, Payload};
use splitbrain_core::wire::control::{Control, Init, InitOk, LOCKSTEP};
use splitbrain_core::wire::disk::{DISK, DiskOutput, DiskSpace, DiskSpaceChange};
use splitbrain_core::wire::envelope::{
    CLOCK, CancelTimer, Done, LineToNode, MASTER, SetTimer, StepHeader, Timer, write_early_message, write_line,
    write_step,
};
use splitbrain_core::wire::json::write_json;
use splitbrain_core::wire::{Completion, StateChange};

/// The input of a step.
#[derive(Clone, Copy, Debug)]
pub enum StepInput<'a> {
    /// Starts the node.
    Init(&'a Init),
    /// An input for the node's machine.
    Input(AnyInput<'a>),
    /// Tells the node whether its disk has space from now on.
    DiskSpace(DiskSpace),
}

/// One output of a node, as the master sees it. Effects take place in the order of the outputs.
///
/// A machine asks for records and syncs ([`Output`](splitbrain_core::machine::Output)). A node, which may be a program of the
/// user's, reports changes to its files instead. All other outputs are equal.
#[derive(Clone, Debug)]
pub enum NodeOutput {
    /// Sends a message after everything that was written to the disk before it is synced.
    Send {
        /// The recipient.
        to: NodeName,
        /// The body.
        payload: Payload,
    },
    /// Sends a message without waiting for the disk.
    SendEarly {
        /// The recipient.
        to: NodeName,
        /// The body.
        payload: Payload,
    },
    /// Sets a timer, and replaces a timer with the same id.
    SetTimer {
        /// The id of the timer.
        id: Cow<'static, str>,
        /// The time from now until the timer fires.
        after: Span,
    },
    /// Cancels a timer. Nothing happens if it is not set.
    CancelTimer {
        /// The id of the timer.
        id: Cow<'static, str>,
    },
    /// Reports how an invoked operation ended.
    Complete(Completion),
    /// Reports a change to the node's files.
    Disk(DiskOutput),
}

impl NodeOutput {
    /// Returns whether this is a message to another node.
    #[must_use]
    pub fn is_message(&self) -> bool {
        matches!(self, Self::Send { .. } | Self::SendEarly { .. })
    }

    /// Appends the line for this output to `lines`. `bodies` encodes the bodies of messages.
    fn write<'a>(&'a self, lines: &mut Vec<u8>, name: NodeName, bodies: &mut BodyWriter<'a>) {
        match self {
            Self::Send { to, payload } => write_line(lines, name, *to, |out| bodies.write(out, payload)),
            Self::SendEarly { to, payload } => write_early_message(lines, name, *to, |out| bodies.write(out, payload)),
            Self::SetTimer { id, after } => {
                let timer = SetTimer { id: Cow::Borrowed(id), after: *after };
                write_line(lines, name, CLOCK, |out| timer.encode(out));
            }
            Self::CancelTimer { id } => {
                let timer = CancelTimer { id: Cow::Borrowed(id) };
                write_line(lines, name, CLOCK, |out| timer.encode(out));
            }
            Self::Complete(completion) => write_line(lines, name, MASTER, |out| write_json(out, completion)),
            Self::Disk(output) => write_line(lines, name, DISK, |out| output.encode(out)),
        }
    }
}

/// Encodes the bodies of messages into one buffer. A broadcast has the same body for each recipient: it is encoded
/// once, and copied for the others.
#[derive(Default)]
struct BodyWriter<'a> {
    /// The last body that was encoded, and its bytes in the buffer.
    last: Option<(&'a Payload, Range<usize>)>,
}

impl<'a> BodyWriter<'a> {
    fn write(&mut self, out: &mut Vec<u8>, payload: &'a Payload) {
        match &self.last {
            Some((last, range)) if last.is_shared_with(payload) => out.extend_from_within(range.clone()),
            Some(_) | None => {
                let begin = out.len();
                payload.encode(out);
                self.last = Some((payload, begin..out.len()));
            }
        }
    }
}

/// The results of a step. The buffers are reused for the next step.
#[derive(Debug, Default)]
pub struct StepOutput {
    /// The outputs of the node, in order.
    pub effects: Vec<NodeOutput>,
    /// The changes in the node's state.
    pub changes: StateChange,
    /// The line that the node got. Empty if lines are not recorded.
    pub line: Vec<u8>,
    /// The lines that the node answered: `init_ok` if the step started it, then one line for each effect, and `done`
    /// last. Empty if lines are not recorded.
    pub lines: Vec<u8>,
    /// The standard error output of a program of the user's. Empty if lines are not recorded.
    pub log: String,
    /// The offsets between which the log file has grown in the step.
    pub log_bytes: Option<[u64; 2]>,
}

impl StepOutput {
    /// Removes the results of the last step, and keeps the buffers.
    pub fn clear(&mut self) {
        self.effects.clear();
        self.changes = StateChange::default();
        self.line.clear();
        self.lines.clear();
        self.log.clear();
        self.log_bytes = None;
    }

    /// Writes the lines with which the node `name` answers `input`, which came from `source`.
    pub fn write_lines(&mut self, name: NodeName, step: u64, input: StepInput<'_>, source: &str) {
        let lines = &mut self.lines;
        let mut bodies = BodyWriter::default();
        if let StepInput::Init(init) = input {
            let init_ok = InitOk { in_reply_to: init.msg_id, lockstep: Some(LOCKSTEP), agreement: None, reset: None };
            write_line(lines, name, source, |out| write_json(out, &init_ok));
        }
        for effect in &self.effects {
            effect.write(lines, name, &mut bodies);
        }
        // `Done` owns the changes while it is encoded. The caller needs them afterwards.
        let done = Done { step, state: std::mem::take(&mut self.changes) };
        write_line(lines, name, CLOCK, |out| done.encode(out));
        self.changes = done.state;
    }
}

/// Why a line is not a valid input.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    /// The master sends no control message of this type.
    #[error("unknown control message `{0}`")]
    UnknownControl(String),
    /// The body does not fit its type.
    #[error(transparent)]
    Body(#[from] serde_json::Error),
    /// The sender has no valid name.
    #[error(transparent)]
    Source(#[from] NotANodeName),
}

impl StepInput<'_> {
    /// Appends the line that carries this input to a node.
    ///
    /// # Panics
    /// If the input is `AnyInput::Start`, which has no line: `init` starts a node.
    pub fn write(self, line: &mut Vec<u8>, to: NodeName, header: StepHeader) {
        match self {
            Self::Init(init) => write_step(line, MASTER, to, header, |out| write_json(out, init)),
            Self::DiskSpace(room) => {
                write_step(line, DISK, to, header, |out| write_json(out, &DiskSpaceChange { room }));
            }
            Self::Input(AnyInput::Start { .. }) => unreachable!("a node on a line is started by `init`"),
            Self::Input(AnyInput::Control(control)) => {
                write_step(line, MASTER, to, header, |out| write_json(out, control));
            }
            Self::Input(AnyInput::Timer { id }) => {
                write_step(line, CLOCK, to, header, |out| write_json(out, &Timer { id: id.into() }));
            }
            Self::Input(AnyInput::Message { from, payload }) => {
                write_step(line, from, to, header, |out| payload.encode(out));
            }
        }
    }

    /// Reads the input in a line, and passes it to `take`. `kind` is the `type` of the line's body.
    /// The input borrows from values that are decoded here, so it cannot be returned.
    ///
    /// # Errors
    /// The line is not one that a host sends in the node protocol.
    pub fn read<T>(line: &LineToNode<'_>, kind: &str, take: impl FnOnce(StepInput<'_>) -> T) -> Result<T, LineError> {
        let body = line.body;
        Ok(match (&*line.src, kind) {
            (MASTER, "init") => take(StepInput::Init(&serde_json::from_str(body)?)),
            (MASTER, kind) => {
                let control = Control::decode(kind, body).ok_or_else(|| LineError::UnknownControl(kind.to_owned()))?;
                take(StepInput::Input(AnyInput::Control(&control?)))
            }
            (CLOCK, _) => {
                let timer: Timer<'_> = serde_json::from_str(body)?;
                take(StepInput::Input(AnyInput::Timer { id: &timer.id }))
            }
            (DISK, _) => {
                let DiskSpaceChange { room } = serde_json::from_str(body)?;
                take(StepInput::DiskSpace(room))
            }
            (source, kind) => {
                let from = source.parse()?;
                let payload = Payload::text(kind, body);
                take(StepInput::Input(AnyInput::Message { from, payload: &payload }))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Equal bodies in a row are copied, and each message keeps its own recipient.
    #[test]
    fn each_recipient_gets_its_body() {
        let [a, b] = ["a", "b"].map(|kind| Payload::text(kind, &format!(r#"{{"type":"{kind}"}}"#)));
        let effects = [&a, &a, &b, &a].into_iter().zip(2..);
        let send =
            |(payload, to): (&Payload, u32)| NodeOutput::Send { to: NodeName::server(to), payload: payload.clone() };
        let mut output = StepOutput { effects: effects.map(send).collect(), ..StepOutput::default() };
        output.write_lines(NodeName::server(1), 7, StepInput::DiskSpace(DiskSpace::Space), DISK);
        insta::assert_snapshot!(String::from_utf8(output.lines).unwrap(), @r#"
        {"src":"s1","dest":"s2","body":{"type":"a"}}
        {"src":"s1","dest":"s3","body":{"type":"a"}}
        {"src":"s1","dest":"s4","body":{"type":"b"}}
        {"src":"s1","dest":"s5","body":{"type":"a"}}
        {"src":"s1","dest":"clock","body":{"type":"done","step":7}}
        "#);
    }
}
