//! The orders that the master gives the supervisor of a node, and the events that the supervisor reports.
//!
//! The supervisor writes each event as one line, before the `done` of the step in which it happened.
//! So the master learns of it at the virtual time of that step.
//!
//! To add a control message, add a variant of [`SupervisorOrder`], and handle it in `on_order`, in `network/hooks.rs` of
//! splitbrain-supervisor. Only a node with a network handles these messages. If the supervisor must know something from
//! its start, put that into `SupervisorConfig` of splitbrain-container instead.
//!
//! Deliberately not part of the node protocol: the master accepts these lines only from a supervisor, and
//! leaves them out of the lines of the step. Only those about the disk and stalls reach the trace, as events of their own.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::base::{Span, Time};
use crate::fault::{LookupFault, Stall};
use crate::finding::Finding;
use crate::wire::assertion::{AssertionOutput, AssertionReport};
use crate::wire::drive::{DriveRequest, DriveResponse};
use crate::wire::json::write_json;
use crate::wire::loops::FoundLoop;
use crate::wire::ports::{LastPacket, PortChange};
use crate::wire::program_disk::{DiskCall, DiskLoss};

/// The start of an event's line. A line of the node protocol starts with its envelope instead.
const PREFIX: &[u8] = b"event ";

/// Precedes the line of a step if the master offers that of the next step right after it.
///
/// A supervisor that goes on with the next step writes this as a line before its `done`. Otherwise it skips all offered
/// lines, and the master sends them again. It accepts a step of a [`TimerOffer`] in the same way.
pub const BATCH_MARK: &[u8] = b"+";

/// The sender of the line that may precede the step of a timer. Its body is a [`TimerOffer`]. The line has no response.
pub const TIMERS: &str = "timers";

/// Lets a supervisor go on with the steps of its next timers, as long as each step only sets the timer again.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct TimerOffer {
    /// Only timers that are due before this time are offered.
    pub end: Time,
    /// How many are offered at most.
    pub steps: u64,
}

/// The sender of the line that precedes the first step after a pause. Its body is a list of [`BacklogMessage`]s. The
/// line has no response.
pub const BACKLOG: &str = "backlog";

/// The sender of the line that precedes a step which a paused node takes for a command. The line has no response.
pub const PAUSED: &str = "paused";

/// A message that has waited for a paused node, and whose step is still to come.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BacklogMessage {
    /// The sender.
    pub src: String,
    /// The body, exactly as in the line of that step.
    pub body: String,
}

/// An order to the supervisor of a node with a network. It is a step, whose line has the node itself as its sender.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum SupervisorOrder {
    /// Run a command alongside the program.
    Execute {
        /// Identifies the command, and names its [output files](output_files).
        number: u64,
        /// Its command line.
        words: Vec<String>,
        /// Whether its stderr goes to a separate file.
        errors_apart: bool,
    },
    /// Send an [HTTP request](crate::http_request) to the program, and report its response as the end of a command.
    Fetch {
        /// As in `Execute`.
        number: u64,
        /// The words of the request.
        words: Vec<String>,
    },
    /// Open an HTTP endpoint, and run a command that gets its URL.
    Drive {
        /// As in `Execute`.
        number: u64,
        /// The command line.
        words: Vec<String>,
    },
    /// Respond to a request of that command.
    Respond {
        /// The connection of the request.
        connection: u64,
        /// What to send.
        response: DriveResponse,
    },
    /// Close the endpoint, and report its last requests.
    CloseEndpoint,
    /// Kill a command that has timed out.
    #[serde(rename = "end")]
    KillCommand {
        /// The number under which it was started.
        number: u64,
    },
    /// Send a signal to the program.
    Signal {
        /// The signal.
        number: i32,
    },
    /// Type a line at the program's stdin.
    Input {
        /// The line.
        text: String,
    },
    /// Gives the driver of a client a request. Its reply is reported like the response to [`Self::Inspect`].
    AskDriver {
        /// The request as JSON, with a `msg_id` that is greater than those of earlier orders.
        body: String,
    },
    /// Changes what happens to the lookups of the node.
    Lookups {
        /// The fault from now on.
        fault: LookupFault,
    },
    /// Ask the gateway or the adapter for a part of the server's own state.
    Inspect {
        /// Identifies the question. It is greater than that of each earlier one.
        number: u64,
        /// What to ask for.
        part: StatePart,
    },
}

/// What a server with sockets can be asked about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StatePart {
    /// Its keys with their values.
    Store,
    /// Its blocks.
    Chain,
    /// Whether it leads.
    Role,
}

impl SupervisorOrder {
    /// Returns the body of its line. Trace hashes depend on the keys being sorted, which `Value` does.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_value(self).expect("an order has text keys only").to_string()
    }
}

/// Something that happened in a supervised node during a step.
///
/// `Output::report_events` in splitbrain-supervisor writes it, and `SupervisorMailbox::handle_event` in splitbrain-orchestrator
/// acts on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SupervisorEvent {
    /// A command, such as that of `exec`, has exited or was killed.
    CommandExited {
        /// The number under which the command was started.
        number: u64,
        /// Its exit code, and the size of its output.
        exit: CommandExit,
    },
    /// The node's program has exited or was killed; the node lives on. After `stop` this is reported only when no
    /// process of the program is left.
    ProgramExited {
        /// The status as `wait` returns it.
        wait_status: i32,
        /// Whether the master or a command had sent the program a signal to end it.
        is_expected: bool,
    },
    /// The body of the response to [`SupervisorOrder::Inspect`]: `inspect_ok` or `error`, with the order's number as
    /// `in_reply_to`.
    Inspected(String),
    /// The endpoint of `drive` has received a request.
    DriveRequest(DriveRequest),
    /// The program cannot continue on this host. The text has the cause and the remedy.
    HostRefused(String),
    /// The set of listening TCP sockets has changed.
    Listening {
        /// All addresses on which the node now listens.
        addresses: Vec<SocketAddr>,
    },
    /// Sockets have changed, under `network=localhost`.
    PortsChanged(Vec<PortChange>),
    /// A line of the answer to [`PortOrder::CloseAll`](crate::wire::ports::PortOrder::CloseAll).
    LastPacket(LastPacket),
    /// The last line of that answer.
    SocketsClosed,
    /// The state of the program's console has changed.
    Console(ConsoleStatus),
    /// The supervisor has learned something about the program. Any supervised node reports these.
    Observed(Observation),
    /// The program has made a disk call.
    DiskCall(DiskCall),
    /// A power loss has undone a change.
    DiskLoss(DiskLoss),
    /// The last line of the answer to a [`DiskOrder`](crate::wire::program_disk::DiskOrder).
    DiskOrderDone {
        /// Whether a power loss has found unsynced changes.
        had_unsynced_changes: bool,
        /// Why the order has failed.
        error: Option<String>,
    },
}

/// Something about a program that its messages do not show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Observation {
    /// A thread is in a loop without a syscall.
    SpinLoop(SpinLoop),
    /// A thread waits in a loop that changes memory, and no breakpoint has counted its rounds.
    FoundLoop(FoundLoop),
    /// A thread waits without blocking at this place, as in `at server.py:12 in main`. That costs CPU time.
    BusyWait(String),
    /// The pauses that were imposed on a thread have added up.
    PausedThread(PausedThread),
    /// The program has declared or evaluated an assertion. Each result of an assertion is reported once.
    Assertion(AssertionReport),
    /// The state of the file of assertions has changed.
    AssertionOutput(AssertionOutput),
    /// A thread is being held.
    Stall(Stall),
    /// A process of the program has died of this [crash signal](CRASH_SIGNALS), which no other process has sent it.
    Crash(i32),
    /// Something could not be simulated or read.
    Gap(Finding),
    /// A process has read this file in the data directory, or has found it missing, after a crash undid a change of it.
    LossRead(String),
    /// A fault of lookups has hit its first one.
    LookupHit,
}

/// What tells the master whether a program has finished its response to a typed line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleStatus {
    /// Whether the program has not read all typed lines.
    pub has_unread_input: bool,
    /// Whether its last step ended while a thread was runnable.
    pub is_busy: bool,
    /// Whether the thread that has read the last line is blocked on something else than the next line.
    pub is_handling_line: bool,
}

/// A loop without a syscall. Each has its place if that is known, as in `at server.py:12 in main`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SpinLoop {
    /// It only waits, and its thread is parked in the same way in every run. Not reported for a node with a network.
    Parked(Option<String>),
    /// Its thread has been preempted in real time, so the run may not repeat.
    Preempted(Option<String>),
}

/// A thread that has been paused because it polls the clock or makes syscalls without ever blocking.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PausedThread {
    /// As in `thread 4 (python3)`.
    pub name: String,
    /// Where its latest loop is, as in `at load.py:3 in main`.
    pub location: String,
    /// The sum of its pauses so far.
    pub paused: Span,
}

/// How a command has ended. Its output is in the files of [`output_files`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandExit {
    /// The exit code, or 128 plus the number of the signal that killed it, as in a shell.
    pub code: i32,
    /// The length in bytes of each output file when the command ended. Later bytes are from processes that it left in
    /// the background, and belong in the node's log.
    pub output_lengths: Vec<u64>,
}

/// How the stderr of a program or command begins if it could not be started.
pub const NOT_STARTED: &str = "could not start the program";

/// The signals that a bug raises in Linux, by name and number.
pub const CRASH_SIGNALS: [(&str, i32); 7] =
    [("ILL", 4), ("TRAP", 5), ("ABRT", 6), ("BUS", 7), ("FPE", 8), ("SEGV", 11), ("SYS", 31)];

/// Returns the signal if a status of `wait` is that of a crash, or that of a shell whose last command has crashed.
#[must_use]
pub fn crash_signal(wait_status: i32) -> Option<i32> {
    // `WTERMSIG` and `WEXITSTATUS` of wait(2).
    let terminating_signal = wait_status & 0x7f;
    let exit_code = wait_status >> 8;
    // A shell reports a signal as the exit code 128 plus its number.
    let signal = if terminating_signal == 0 { exit_code - 128 } else { terminating_signal };
    let is_crash = CRASH_SIGNALS.iter().any(|(_, number)| *number == signal);
    is_crash.then_some(signal)
}

/// Returns the names of the files with a command's stdout and stderr. The second exists only if stderr is separate.
#[must_use]
pub fn output_files(number: u64) -> [String; 2] {
    [format!("{number}.output"), format!("{number}.errors")]
}

impl SupervisorEvent {
    /// Appends the event as a line, with its newline.
    pub fn write_line(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(PREFIX);
        write_json(out, self);
        out.push(b'\n');
    }

    /// Parses a line. Returns `None` if it is not a well-formed event.
    #[must_use]
    pub fn parse_line(line: &[u8]) -> Option<Self> {
        serde_json::from_slice(line.strip_prefix(PREFIX)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_event_is_one_line_that_parses_back() {
        let addresses = ["0.0.0.0:80", "[::]:80", "[fd00::a00:1]:6379"].map(|text| text.parse().unwrap()).to_vec();
        for event in [
            SupervisorEvent::CommandExited {
                number: 1 << 32,
                exit: CommandExit { code: 137, output_lengths: vec![5, 0] },
            },
            SupervisorEvent::ProgramExited { wait_status: 3 << 8, is_expected: true },
            SupervisorEvent::Listening { addresses },
            SupervisorEvent::Listening { addresses: Vec::new() },
        ] {
            let mut bytes = Vec::new();
            event.write_line(&mut bytes);
            let line = bytes.strip_suffix(b"\n").unwrap();
            assert!(!line.contains(&b'\n'));
            assert_eq!(SupervisorEvent::parse_line(line), Some(event));
            assert!((0..line.len()).all(|length| SupervisorEvent::parse_line(&line[..length]).is_none()));
        }
    }

    #[test]
    fn orders_keep_the_text_that_traces_have() {
        for text in [
            r#"{"errors_apart":true,"number":1,"type":"execute","words":["ls"]}"#,
            r#"{"number":1,"type":"end"}"#,
            r#"{"number":15,"type":"signal"}"#,
            r#"{"text":"a","type":"input"}"#,
        ] {
            assert_eq!(serde_json::from_str::<SupervisorOrder>(text).unwrap().to_json(), text);
        }
    }

    #[test]
    fn other_lines_are_not_events() {
        for line in [
            r#"{"src":"s1","dest":"clock","body":{"type":"done","step":1}}"#,
            r#"{"listening":{"addresses":[]}}"#,
            r#"event {"rebooted":{}}"#,
        ] {
            assert_eq!(SupervisorEvent::parse_line(line.as_bytes()), None, "{line}");
        }
    }
}
