//! The ways in which a node can violate the node protocol, each with the line that shows it. These errors end the
//! run, so no golden file has their texts, and they may be reworded.

use std::fmt;

use splitbrain_core::base::{NodeName, beginning, limits};
use splitbrain_core::trace::StopReason;
use splitbrain_core::wire::control::Part;
use splitbrain_core::wire::envelope::GiveUp;
use splitbrain_core::wording::log_in_words;

/// Returns the line that a node was about to take when it died. A program with a network of its own takes no lines.
fn describe_last_input(line: &Quoted) -> String {
    let line = line.to_string();
    if line.is_empty() { line } else { format!("\n  while handling: {line}") }
}

/// Returns what a node has written in a step that it did not end. `last` is the last line of it.
fn describe_last_output(last: Option<&Quoted>, activity: Activity) -> String {
    match (last, activity) {
        (None, Activity::Waits) => "it wrote no output; does it flush its standard output?".to_owned(),
        (None, Activity::Computes) => {
            "it wrote no output and is busy on the CPU; is it in an infinite loop? Computing takes no virtual time, so \
             a miner must sleep between its attempts"
                .to_owned()
        }
        (None, Activity::Unknown) => "it wrote no output; does it flush its standard output, is it in a busy loop, or \
                                      does it use sockets, which needs Linux and the `run` option `network`?"
            .to_owned(),
        (Some(line), _) => format!("its last output, with no `done` after it: {line}"),
    }
}

/// Says why the answers of a node to `inspect` have no end.
fn why_endless(part: Part, is_empty: bool) -> String {
    if is_empty {
        format!("sent an `inspect_ok` with `more` set to true, but with no entries in `{part}`")
    } else {
        format!("sent more than {} entries of its {part} in response to `inspect`", limits::INSPECTED_ENTRIES)
    }
}

/// Returns the limit on the output of a step, in lines or in bytes.
fn output_limit(is_in_lines: bool) -> String {
    if is_in_lines {
        format!("{} lines", limits::OUTPUTS_IN_A_STEP)
    } else {
        format!("{} bytes", limits::BYTES_IN_A_STEP)
    }
}

/// Rewords the reason for which a client refused a message. Recordings store the original, which therefore stays.
fn why_refused(reason: &str) -> String {
    match reason.strip_prefix("malformed ").and_then(|rest| rest.split_once(" message: ")) {
        Some((kind, error)) => format!("in this {kind} message, {}", LineProblem::in_json_terms(error)),
        None => reason.to_owned(),
    }
}

/// What a node does while it does not answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// All its threads wait, as far as the master can see.
    Waits,
    /// A thread uses the CPU.
    Computes,
    /// This host does not show it.
    Unknown,
}

/// The transport protocol of a socket on which a program listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Transport {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
}

impl Transport {
    /// Returns the advice for a program that listens with this protocol and has not answered `init`, without a subject.
    pub fn advice(self) -> &'static str {
        match self {
            Self::Tcp => {
                "listens on a TCP port: a server that uses sockets needs `network=ip` or `port=PORT` in `run` (for \
                 `explore`: --gateway or --script)"
            }
            Self::Udp => {
                "listens on a UDP port: a server that uses sockets needs `network=ip` in `run` (for `explore`: \
                 --script)"
            }
        }
    }
}

/// Returns the message of an error with advice at the end of its first line, which is all that a grade shows.
fn with_advice(error: &ProtocolError, advice: &str) -> String {
    let message = error.to_string();
    let (first, rest) = message.split_at(message.find('\n').unwrap_or(message.len()));
    format!("{first}; {advice}{rest}")
}

/// A violation of the node protocol, or the death of a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProtocolError {
    /// The node wrote an invalid line.
    #[error("{problem}\n  line: {line}")]
    Line {
        /// What is wrong with the line.
        problem: LineProblem,
        /// The line.
        line: Quoted,
    },
    /// The node answered `inspect` without the part that was asked for.
    #[error("sent an `inspect_ok` without the requested field `{part}`")]
    MissingPart {
        /// The part that is missing.
        part: Part,
    },
    /// The node's answers to `inspect` never reach the end of its state.
    #[error("{}", why_endless(*.part, *.is_empty))]
    EndlessState {
        /// The part of the state that has no end.
        part: Part,
        /// Whether an answer announced more entries and had none. Otherwise there were too many.
        is_empty: bool,
    },
    /// After its death, the files of the node were not as it had reported.
    #[error("misreported its file writes: {reason}")]
    MissingFile {
        /// What is missing.
        reason: String,
    },
    /// The node exceeded the limit on the output of a step.
    #[error(
        "wrote more than {} in response to a single input, without sending `done`\n  last line: {line}",
        output_limit(*.is_in_lines)
    )]
    TooMuchOutput {
        /// The last line that was read.
        line: Quoted,
        /// Whether it exceeded the limit on lines, and not that on bytes.
        is_in_lines: bool,
    },
    /// The node did not end a step with `done` in time.
    #[error(
        "did not finish handling an input within {seconds} s (--step-limit)\n  input: {line}\n  {}",
        describe_last_output(last.as_ref(), *activity)
    )]
    StepTimeout {
        /// The line that the node was given.
        line: Quoted,
        /// The limit, in seconds of wall time.
        seconds: u64,
        /// The last line that the node has written so far in this step.
        last: Option<Quoted>,
        /// What the node did shortly before the limit.
        activity: Activity,
    },
    /// The program listens on a socket, and no answer to `init` is to be expected any more.
    #[error("did not respond to `init`")]
    InitUnanswered,
    /// The node failed before it answered `init`, while its program listened on a socket.
    #[error("{}; it {error}", transport.advice())]
    WithListener {
        /// How the node failed.
        error: Box<ProtocolError>,
        /// The protocol of the socket.
        transport: Transport,
    },
    /// The node died before it answered `init`, while another node with its program listened, perhaps on the same port.
    #[error("{}", with_advice(error, &format!("{other} runs the same program, and {}", transport.advice())))]
    WithOtherListener {
        /// How the node died.
        error: Box<ProtocolError>,
        /// The node that listens. It has not answered `init` either.
        other: NodeName,
        /// The protocol of its socket.
        transport: Transport,
    },
    /// The supervisor has ended the program.
    #[error("{}\n  {}", Quoted::whole(&.0.reason), Quoted::whole(&.0.advice))]
    GaveUp(GiveUp),
    /// The node was given an operation, and did not complete it within the operation's limit.
    #[error("never responded to `invoke` {msg_id}, although the operation's timeout has expired")]
    NeverCompleted {
        /// The `msg_id` of the `invoke`.
        msg_id: u64,
    },
    /// The program runs in real time only, where it has to run in virtual time: in a replay, or because other nodes
    /// run the same program there.
    #[error("cannot run in virtual time: it does not support lockstep, and has no supported interpreter")]
    NoVirtualTime,
    /// This host does not let the supervisor run the program. That is no fault of the program.
    #[error("cannot run in virtual time on this host: {0}")]
    NoSupervisor(String),
    /// This host has not let the program start. That is no fault of the program.
    #[error("could not {attempt}: {cause}")]
    HostRefused {
        /// The attempted action, as in a `SystemError`.
        attempt: String,
        /// Why it has failed.
        cause: String,
    },
    /// The program runs in real time, and does not read its standard input.
    #[error("is not reading its standard input: {waiting} bytes are pending")]
    ReadsNothing {
        /// How many bytes wait to be read.
        waiting: usize,
    },
    /// The node closed its standard output without exiting.
    #[error("closed its standard output but did not exit")]
    ClosedOutput,
    /// The node closed its standard input without exiting.
    #[error("closed its standard input but did not exit")]
    ClosedInput,
    /// The node died in a step, or just before one.
    #[error("died: {how}{}", describe_last_input(line))]
    Died {
        /// The signal or exit status, or for a node in memory the reason.
        how: String,
        /// The crash signal that the status shows.
        crash_signal: Option<i32>,
        /// The line that the node was about to take.
        line: Quoted,
    },
    /// The node sent another node a message that made it exit.
    #[error("sent a message that {by} cannot accept: {}\n  line: {line}", why_refused(reason))]
    Refused {
        /// The node that received the message.
        by: NodeName,
        /// What is wrong with the message.
        reason: String,
        /// The line with the message.
        line: Quoted,
    },
    /// The node was asked to exit, and exited with an error.
    #[error("did not shut down cleanly when its standard input was closed: {how} (expected exit status 0)")]
    DiedAtTheEnd {
        /// The signal or exit status.
        how: String,
    },
    /// The node did not exit at the end of the run, and was ended by a signal.
    #[error(
        "did not exit within {} s after its standard input was closed, so it was terminated with {signal}",
        limits::LEAVE_WALL_SECONDS
    )]
    DidNotLeave {
        /// SIGTERM, or SIGKILL if the node ignored that.
        signal: &'static str,
    },
}

/// What is wrong with a line that a node has written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LineProblem {
    /// The line is no message, for this reason.
    #[error("sent an invalid message: {0}")]
    Malformed(String),
    /// The message is for a node that does not exist.
    #[error(
        "sent a message to unknown destination `{0}`; expected a node that has joined, `clock`, `disk` or \
        `master`"
    )]
    UnknownDestination(String),
    /// The message is for a service that the command `services` has excluded.
    #[error("sent a message to the service {0}, which the script does not allow")]
    ForbiddenService(NodeName),
    /// The line has no line break at its end. The inner error is what happened next.
    #[error("wrote an incomplete line (no trailing newline), and then {0}")]
    Incomplete(Box<ProtocolError>),
    /// The message has another node as its source.
    #[error("sent a message with `src` set to `{0}`; `src` must be the sender's own id")]
    ForgedSource(String),
    /// The message of a program for Maelstrom has another node as its source, and is not passed on for that node.
    #[error("sent a message with `src` set to `{0}`; `src` must be its own `node_id`, and `dest` the recipient")]
    WrongSource(NodeName),
    /// The line is the beginning of an object that continues in further lines.
    #[error("sent JSON that spans several lines; each message must be one line, without indentation")]
    SeveralLines,
    /// The line comes before `init_ok`, which has to be the first.
    #[error("sent other output before `init_ok`, which must be its first line")]
    BeforeInitOk,
    /// The `init_ok` does not accept lockstep.
    #[error("did not accept `\"lockstep\":1` in its `init_ok`; virtual time requires lockstep")]
    NoLockstep,
    /// The line comes after `done`, and belongs to no step.
    #[error("sent more output after `done`, which must be the last line of its response to an input")]
    AfterDone,
    /// The line is the `done` of another step.
    #[error("sent `done` with `step` set to {found}, but the input that it was handling has `step` {expected}")]
    WrongStep {
        /// The number of the step that the node was given.
        expected: u64,
        /// The number in the `done`.
        found: u64,
    },
    /// The message answers a `msg_id` for which no answer is awaited.
    #[error("responded to `msg_id` {0}, but no request from `master` with that id is awaiting a response")]
    UnexpectedAnswer(u64),
    /// The node's report about its files cannot be true.
    #[error("sent an invalid message to `disk`: {0}")]
    FalseFileReport(String),
    /// The line is too long.
    #[error("sent a line longer than {} bytes", limits::LINE_BYTES)]
    TooLong,
}

impl LineProblem {
    /// Returns the error of a node that has written this line.
    #[must_use]
    pub fn of(self, line: Quoted) -> ProtocolError {
        ProtocolError::Line { problem: self, line }
    }

    /// Rewords the text of an error of serde in the terms of JSON, where serde uses those of Rust. The position is left
    /// out.
    pub fn in_json_terms(error: &str) -> String {
        let reason = error.rsplit_once(" at line ").map_or(error, |(reason, _)| reason);
        if let Some(field) = reason.strip_prefix("missing field ") {
            return format!("the field {field} is missing");
        }
        let mismatch = reason.strip_prefix("invalid type: ").or_else(|| reason.strip_prefix("invalid value: "));
        let Some((found, expected)) = mismatch.and_then(|rest| rest.rsplit_once(", expected ")) else {
            return reason.replace("`` is not", "the empty string is not");
        };
        let found = match found {
            "map" => "an object",
            "sequence" => "an array",
            other => other,
        };
        let expected = expected
            .replace("a sequence", "an array")
            .replace("a map", "an object")
            .replace("u64", "a non-negative integer below 2^64")
            .replace("u32", "a non-negative integer below 2^32");
        format!("found {found}, but expected {expected}")
    }
}

/// How many bytes of a line suffice to quote it. That is one character, of at most four bytes, more than is shown.
pub const QUOTABLE_BYTES: usize = limits::QUOTED_BYTES + 4;

/// A line in an error message. Only the beginning of a long line is kept.
#[derive(Clone, PartialEq, Eq)]
pub struct Quoted(String);

impl Quoted {
    /// Quotes a line, which need not be UTF-8.
    #[must_use]
    pub fn new(line: &[u8]) -> Self {
        Self::of_length(line, line.len())
    }

    /// Quotes a line of `length` bytes. `beginning` is the line, or at least [`QUOTABLE_BYTES`] of it.
    pub fn of_length(beginning: &[u8], length: usize) -> Self {
        let text = String::from_utf8_lossy(beginning);
        let text = text.trim_end();
        if text.len() <= limits::QUOTED_BYTES {
            return Self(printable(text));
        }
        Self(format!("{} ({length} bytes)", Self::beginning_of(beginning)))
    }

    /// Quotes a key or a value. Double quotes show that it is empty, has white space at an end, or has escapes.
    #[must_use]
    pub fn value(text: &str) -> Self {
        if !text.is_empty() && text.trim() == text && !text.contains(char::is_control) {
            return Self::new(text.as_bytes());
        }
        let escaped = text.replace('\\', "\\\\");
        Self::new(format!("\"{escaped}\"").as_bytes())
    }

    /// Quotes a sentence, which is cut only if it is much longer than the quote of a line.
    #[must_use]
    pub fn whole(text: &str) -> Self {
        Self(printable(&beginning(text, 2 * limits::QUOTED_BYTES)))
    }

    /// Quotes the beginning of a line whose length is not known.
    #[must_use]
    pub fn beginning_of(line: &[u8]) -> Self {
        let text = String::from_utf8_lossy(&line[..line.len().min(QUOTABLE_BYTES)]);
        let mut end = limits::QUOTED_BYTES.min(text.len());
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        Self(format!("{}…", printable(&text[..end])))
    }
}

/// Escapes characters that a terminal would not show as they are. Quotes and backslashes stay, so that JSON remains
/// readable.
fn printable(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '"' | '\'' | '\\' => shown.push(character),
            other => shown.extend(other.escape_debug()),
        }
    }
    shown
}

impl fmt::Display for Quoted {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl fmt::Debug for Quoted {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// The error of a node that died or violated the protocol. It ends the run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{node} {error}{}", log_in_words(stderr))]
pub struct NodeFailure {
    /// The node.
    pub node: NodeName,
    /// What the node did.
    pub error: ProtocolError,
    /// The last lines of the node's standard error, which users know as its log.
    pub stderr: Vec<String>,
}

impl NodeFailure {
    /// Returns why the run stops.
    #[must_use]
    pub fn stop_reason(&self) -> StopReason {
        let node = self.node;
        let error = match &self.error {
            ProtocolError::WithOtherListener { error, .. } => error,
            other => other,
        };
        match error {
            ProtocolError::Died { .. } => StopReason::NodeDied { node },
            other => StopReason::ProtocolViolation { node, died: other.includes_death() },
        }
    }
}

impl ProtocolError {
    fn includes_death(&self) -> bool {
        match self {
            Self::Died { .. } | Self::DiedAtTheEnd { .. } => true,
            Self::WithListener { error, .. }
            | Self::WithOtherListener { error, .. }
            | Self::Line { problem: LineProblem::Incomplete(error), .. } => error.includes_death(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_is_quoted_by_its_beginning_and_its_length() {
        let line = "é".repeat(1_000);
        let quoted = Quoted::new(line.as_bytes()).to_string();
        assert_eq!(quoted, format!("{}… (2000 bytes)", "é".repeat(limits::QUOTED_BYTES / 2)));
    }

    #[test]
    fn control_characters_do_not_reach_the_terminal() {
        assert_eq!(Quoted::new(b"{\"a\":\x1b[31m\xff}\n").to_string(), "{\"a\":\\u{1b}[31m\u{fffd}}");
    }

    #[test]
    fn json_is_quoted_verbatim() {
        let line = r#"{"key":"it's \"a\" \\ b\n"}"#;
        assert_eq!(Quoted::new(line.as_bytes()).to_string(), line);
    }
}
