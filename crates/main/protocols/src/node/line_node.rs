//! Runs a machine on the node protocol: reads one line for each step, and writes the lines that the step emits.
//! Nodes that `master` starts run [`serve`] on their standard input and output.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::process::ExitCode;

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::machine::Program;
use splitbrain_core::wire::control::{Init, Inspect, LOCKSTEP};
use splitbrain_core::wire::envelope::{LineToNode, MASTER, StepHeader, kind_of, write_line};
use splitbrain_core::wire::json::write_json;
use splitbrain_core::wire::{ErrorBody, ErrorCode};

use crate::node::shell::{ShellError, SteppedNode, Storage};
use crate::node::step::{StepInput, StepOutput};

/// The longest line that a node accepts, in bytes, without its line break.
const MAX_INPUT_LINE_BYTES: usize = limits::LINE_BYTES + limits::HEADER_BYTES;

/// The size of a pipe in the kernel, in bytes: as much is read at once, and answers are written when they reach it.
pub const PIPE_BYTES: usize = 64 * 1024;

/// Runs a node until its standard input ends. Without a storage its records are not kept.
///
/// All lines that answer a step are written at once. If several steps are already in the input buffer, their answers
/// are written together.
///
/// # Errors
/// A pipe broke, a line was too long, or the host broke the node protocol ([`io::ErrorKind::InvalidData`]).
pub fn serve(program: Program, storage: Option<Storage>) -> io::Result<()> {
    serve_until(program, storage, |_| false)
}

/// Runs a node as [`serve`] does, but only up to an empty line. Responds with an empty line when the storage is closed.
/// Input that arrives before this response is lost.
///
/// # Errors
/// See [`serve`].
pub fn serve_one_run(program: Program, storage: Option<Storage>) -> io::Result<()> {
    serve_until(program, storage, <[u8]>::is_empty)?;
    io::stdout().write_all(b"\n")?;
    io::stdout().flush()
}

fn serve_until(program: Program, storage: Option<Storage>, is_end: fn(&[u8]) -> bool) -> io::Result<()> {
    let mut node = LineNode { node: SteppedNode::new(program, storage), name: None, output: StepOutput::default() };
    let stdin = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut input = BufReader::with_capacity(PIPE_BYTES, stdin);
    // `Stdout` has a line buffer, which would split the lines of a step into several writes.
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let mut line = Vec::new();
    let mut answers = Vec::new();
    while read_line(&mut input, &mut line)? && !is_end(&line) {
        let result = node.handle(&line).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error));
        if let Ok(lines) = &result {
            answers.extend_from_slice(lines);
        }
        // While another whole line is buffered, its answers can join this write. After an error the answers to earlier
        // lines still have to leave, because the loop ends below.
        let has_next = memchr::memchr(b'\n', input.buffer()).is_some();
        if !has_next || result.is_err() || answers.len() >= PIPE_BYTES {
            output.write_all(&answers)?;
            answers.clear();
        }
        result?;
    }
    Ok(())
}

/// Replaces `line` with the next line of the input, without its line break. Returns false at the end of the input.
fn read_line(input: &mut BufReader<File>, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    // One byte more than the longest line, for its line break.
    let bound = MAX_INPUT_LINE_BYTES as u64 + 1;
    if input.take(bound).read_until(b'\n', line)? == 0 {
        return Ok(false);
    }
    if line.pop() != Some(b'\n') {
        let text = format!("an input line is longer than {MAX_INPUT_LINE_BYTES} bytes, or has no final newline");
        return Err(io::Error::new(io::ErrorKind::InvalidData, text));
    }
    Ok(true)
}

/// Returns the exit code of a node, and writes the reason of a failure to standard error.
#[must_use]
pub fn conclude(result: io::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// Why a node ends: its input breaks the node protocol, the machine refuses it, or the log fails.
#[derive(Debug, thiserror::Error)]
enum NodeError {
    /// The line is not a message.
    #[error("invalid node protocol message: {reason}: {line}")]
    Malformed {
        /// The line.
        line: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The first line is not `init`.
    #[error("the first line must be `init`, found `{kind}`")]
    NoInit {
        /// The body's `type`.
        kind: String,
    },
    /// The host does not offer lockstep, and this node has no clock of its own.
    #[error("`init` does not offer lockstep version {LOCKSTEP}, which this node requires")]
    NoLockstep,
    /// The machine refused the input.
    #[error("{}{source}", refusal_of_message(src))]
    Input {
        /// The sender of the input.
        src: String,
        /// The reason.
        source: ShellError,
    },
    /// The log cannot be read or written, or the machine refuses its records.
    #[error(transparent)]
    Disk(ShellError),
}

impl NodeError {
    fn malformed(line: &[u8], reason: String) -> Self {
        Self::Malformed { line: String::from_utf8_lossy(line).into_owned(), reason }
    }
}

/// Returns the prefix of the error that a node prints when it exits because it has refused a message from `from`.
#[must_use]
pub fn refusal_of_message(from: impl std::fmt::Display) -> String {
    format!("from {from}: ")
}

/// A machine that reads and writes lines of the node protocol.
struct LineNode {
    node: SteppedNode,
    /// The node's name, which is known after `init`.
    name: Option<NodeName>,
    output: StepOutput,
}

impl LineNode {
    /// Takes one line, without its line break. Returns the lines that answer it.
    fn handle(&mut self, line: &[u8]) -> Result<&[u8], NodeError> {
        let malformed = |reason: String| NodeError::malformed(line, reason);
        let malformed_json = |error: serde_json::Error| malformed(error.to_string());
        let text = std::str::from_utf8(line).map_err(|error| malformed(error.to_string()))?;
        if let Some(envelope) = LineToNode::read_common(text) {
            let Err(error) = self.execute(line, &envelope) else { return Ok(&self.output.lines) };
            // `read_common` is fast because it assumes that `body` is the last field of the line. If another field
            // follows, it became a part of the body, which was refused before the machine saw it. Then the line is read
            // again below, in full.
            let had_right_body =
                serde_json::from_str::<LineToNode<'_>>(text).is_ok_and(|full| full.body == envelope.body);
            if had_right_body {
                return Err(error);
            }
        }
        let envelope = serde_json::from_str(text).map_err(malformed_json)?;
        self.execute(line, &envelope)?;
        Ok(&self.output.lines)
    }

    /// Executes one line: starts the node, takes a step, or answers an inspection. `line` is the whole line, for
    /// errors.
    fn execute(&mut self, line: &[u8], envelope: &LineToNode<'_>) -> Result<(), NodeError> {
        let malformed = |reason: String| NodeError::malformed(line, reason);
        let malformed_json = |error: serde_json::Error| malformed(error.to_string());
        let kind = kind_of(envelope.body).map_err(malformed_json)?;
        let header = envelope.now.zip(envelope.step).map(|(now, step)| StepHeader::new(now, step));
        self.output.clear();
        let Some(name) = self.name else {
            if kind != "init" {
                return Err(NodeError::NoInit { kind: kind.into_owned() });
            }
            let init: Init = serde_json::from_str(envelope.body).map_err(malformed_json)?;
            let Some(header) = header else { return Err(NodeError::NoLockstep) };
            if init.lockstep != Some(LOCKSTEP) || init.timeouts.is_none() {
                return Err(NodeError::NoLockstep);
            }
            self.name = Some(init.node_id);
            return self.step(init.node_id, header, StepInput::Init(&init), &envelope.src);
        };
        // An inspection is not a step: it needs no time, and does not change the machine.
        if envelope.src == MASTER && kind == "inspect" {
            let question = serde_json::from_str(envelope.body).map_err(malformed_json)?;
            self.answer(name, &question);
            return Ok(());
        }
        let header = header.ok_or_else(|| malformed("a step needs `now` and `step`".to_owned()))?;
        let decoded = StepInput::read(envelope, &kind, |input| match input {
            StepInput::Init(_) => Err(malformed("unexpected second `init`".to_owned())),
            StepInput::Input(_) | StepInput::DiskSpace(_) => self.step(name, header, input, &envelope.src),
        });
        match decoded {
            Ok(step_result) => step_result,
            Err(error) => Err(malformed(error.to_string())),
        }
    }

    /// Runs one step, and encodes its outputs as lines. `source` is the sender of the input.
    fn step(
        &mut self,
        name: NodeName,
        header: StepHeader,
        input: StepInput<'_>,
        source: &str,
    ) -> Result<(), NodeError> {
        self.node.step(header.now, input, &mut self.output).map_err(|error| match error {
            ShellError::Input(_) => NodeError::Input { src: source.to_owned(), source: error },
            // The log failed, whatever the input was: the error names the log, and not the sender.
            ShellError::Log(_) | ShellError::Records { .. } => NodeError::Disk(error),
        })?;
        self.output.write_lines(name, header.step, input, source);
        Ok(())
    }

    fn answer(&mut self, name: NodeName, question: &Inspect) {
        write_line(&mut self.output.lines, name, MASTER, |out| match self.node.inspect(question) {
            Some(answer) => write_json(out, &answer),
            None => {
                let text = "this node has no such part";
                write_json(out, &ErrorBody::new(question.msg_id, ErrorCode::NOT_SUPPORTED, text));
            }
        });
    }
}
