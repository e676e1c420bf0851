//! The events of a run, with their fields. They are grouped by subject: the script, a node, an operation, a message.
//!
//! To add an event, add a variant to its group, and its number, name and fields to the `visit` below the group. Transcripts
//! show events of the script in `transcript.rs`, and events of nodes and messages in `changes.rs`,
//! both in splitbrain-commands. `reading.rs` in splitbrain-diagram draws events by their names, and ignores new ones. Other
//! observers match on groups, or on the few events that they need. To draw a new event, read it in `reading.rs`, give it
//! a mark in `page.rs`, and draw that in the JavaScript files in `page/`.
//!
//! The saved trace and the trace hash consist of these fields. Later releases must read a saved trace, so its names stay.
//! The numbers only keep kinds apart in the hash. A new event takes the next one: 48.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::sync::LazyLock;

use memchr::memmem::Finder;
use serde::{Deserialize, Serialize};

use crate::base::{Incarnation, NamedService, NodeName, Span, Time};
use crate::fault::{ClockFault, DiskFault, Stall, ThreadPlan};
use crate::finding::Finding;
use crate::store::Operation;
use crate::trace::{
    ConnectionEvent, ConnectionName, FailureKind, LossReason, MessageCounts, MessageName, Problem, StopReason,
};
use crate::wire::control::Revision;
use crate::wire::disk::FileName;
use crate::wire::program_disk::{DiskCall, DiskLoss, DiskOrder};
use crate::wire::supervisor::BacklogMessage;
use crate::wire::{Completion, StateChange};

/// Identifies the workload that a request belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadTag {
    /// The number of the workload in its run, from 1.
    pub run: u64,
    /// The name of the workload.
    pub name: String,
    /// The isolation level that the transactions of the workload are checked against.
    pub model: String,
    /// Whether the request is one of the final ones, which read what servers hold after the cluster had time to
    /// recover.
    pub is_last: bool,
    /// How long the client waits for the response. Older traces do not have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Span>,
}

/// Something that happened in a run.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// The settings at the beginning of the script are complete. The first command that does something follows, or the
    /// end.
    Begun {
        /// The seed of all random draws.
        seed: u64,
    },
    /// The script does or shows something.
    Script(ScriptEvent<'a>),
    /// A node takes a step, or something happens to it.
    Node(NodeName, NodeEvent<'a>),
    /// A client begins an operation, or reports its result.
    Operation(NodeName, OperationEvent<'a>),
    /// The network treats a message otherwise than usual: it loses, holds or delays it, for example.
    Message(MessageName<'a>, MessageEvent),
    /// A message is sent or received outside the steps of nodes: by a client or service that the master is itself, or
    /// by a program that runs in real time.
    Outside {
        /// The message.
        message: MessageName<'a>,
        /// Whether the message is sent or received.
        end: MessageEnd,
        /// The body, as JSON.
        body: &'a [u8],
        /// The workload, if the message is a request of one.
        workload: Option<&'a WorkloadTag>,
    },
    /// Something happens to a TCP connection between programs in virtual time. In real time, neither packets nor
    /// connections are in the trace: there are very many, and no two runs have the same.
    Connection(ConnectionName, ConnectionEvent),
    /// A partition comes into force.
    Partitioned {
        /// The sides of the partition: `s1 | s2 s3`.
        text: &'a str,
        /// The sides, with service names.
        display: &'a str,
    },
    /// The run cannot continue.
    Stopped {
        /// The reason, in one line.
        text: &'a str,
        /// The reason, as data.
        reason: StopReason,
    },
    /// The run is over. `Stopped` may follow, because a node may fail when it is ended.
    End {
        /// The counts of all messages except heartbeats, by what became of them.
        counts: MessageCounts,
    },
}

impl<'a> From<ScriptEvent<'a>> for Event<'a> {
    fn from(event: ScriptEvent<'a>) -> Self {
        Self::Script(event)
    }
}

impl Event<'_> {
    /// Passes all fields to a visitor, in their fixed order.
    pub(super) fn visit<'v, V: FieldVisitor>(&self, visitor: &'v mut V) -> &'v mut V {
        match self {
            Self::Begun { seed } => visitor.kind(13, "begun").number("seed", *seed),
            Self::Script(event) => event.visit(visitor),
            Self::Node(node, event) => event.visit(*node, visitor),
            Self::Operation(client, event) => event.visit(*client, visitor),
            Self::Message(message, event) => event.visit(message, visitor),
            Self::Outside { message, end, body, workload } => {
                let visitor = match end {
                    MessageEnd::Departure => visitor.kind(34, "sent"),
                    MessageEnd::Arrival => visitor.kind(35, "received"),
                };
                visitor.message(message).line("body", body).saved_if_any("workload", *workload)
            }
            Self::Connection(ConnectionName { number, from, to, port }, event) => {
                let visitor = visitor.kind(36, "connection").text("from", from).text("to", to);
                let visitor = visitor.number("port", u64::from(*port)).number("connection", *number);
                let visitor = visitor.text("state", event.name());
                match event.bytes() {
                    Some([there, back]) => visitor.number("there", there).number("back", back),
                    None => visitor,
                }
            }
            Self::Partitioned { text, display } => {
                let visitor = visitor.kind(27, "partitioned").text("text", text);
                visitor.saved_if(display != text, "display", display)
            }
            Self::Stopped { text, reason } => visitor.kind(12, "stopped").text("text", text).saved("stop", reason),
            Self::End { counts } => visitor
                .kind(11, "end")
                .hashed(counts)
                .saved("sent", counts.sent)
                .saved("duplicated", counts.duplicated)
                .saved("delivered", counts.delivered)
                .saved("lost", counts.lost)
                .saved("held", counts.held)
                .saved("in_flight", counts.in_flight),
        }
    }
}

/// One of the two ends of a message's way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageEnd {
    /// The message is sent.
    Departure,
    /// The message arrives.
    Arrival,
}

/// An event of the script: what it does, or shows to the user.
#[derive(Clone, Copy, Debug)]
pub enum ScriptEvent<'a> {
    /// A command begins.
    Command {
        /// The line of the script.
        line: usize,
        /// The command, with its name as typed and its arguments in canonical form.
        text: &'a str,
    },
    /// A role that the command names, such as `leader`, is resolved to servers.
    RoleResolved {
        /// The role.
        role: &'a str,
        /// The servers, in ascending order.
        servers: &'a [NodeName],
    },
    /// The servers of a named service are about to start.
    ServiceNamed(&'a NamedService),
    /// The condition of a `when` is met, and its command is executed.
    ConditionMet {
        /// The condition and the command.
        text: &'a str,
        /// The condition and the command, with service names.
        display: &'a str,
    },
    /// A check begins a step that no line spells out, such as the recovery of `verify all`.
    Stage {
        /// What it does.
        text: &'a str,
    },
    /// The command is complete. In virtual time, no event is left that is due at that instant.
    Settled,
    /// The command prints a line on standard output.
    Printed {
        /// The line.
        text: &'a str,
    },
    /// The command has a result that is not printed on standard output.
    Answered {
        /// The result.
        text: &'a str,
    },
    /// The command takes a snapshot of what servers hold.
    Snapshot {
        /// The number of the command's line in the script.
        line: usize,
        /// The name of the snapshot.
        name: &'a str,
        /// The content. Each line ends with a line break.
        text: &'a str,
    },
    /// A finding that is no failure: a gap or a note.
    Warning {
        /// The finding, with service names. Only its signature is hashed.
        finding: &'a Finding,
        /// More for people to read, such as the last line of a node's log, or an empty text. It may differ between runs
        /// that are otherwise equal, so it is in no trace, hash or golden file.
        details: &'a str,
        /// Further lines for the terminal, each after a line break. They are in no trace either.
        explanation: &'a str,
    },
    /// Something is not as the script expects. The run continues, and fails at the end.
    Finding {
        /// The number of the line in the script.
        line: usize,
        /// The finding in one line, followed by the state that shows it. The lines of that state are indented by two
        /// spaces.
        text: &'a str,
        /// The kind of the finding.
        kind: &'a FailureKind,
        /// The problems that the text describes, as far as the check has them as data.
        problems: &'a [Problem],
        /// What the record shows about the failed operation, and about faults. It names lines, so it is not hashed.
        explanation: &'a [String],
        /// The text and the explanation for the terminal, without the details that an earlier failure has shown.
        abridged: &'a str,
    },
}

impl ScriptEvent<'_> {
    fn visit<'v, V: FieldVisitor>(&self, visitor: &'v mut V) -> &'v mut V {
        match self {
            Self::Command { line, text } => visitor.kind(0, "command").text("text", text).saved("script_line", line),
            Self::RoleResolved { role, servers } => {
                let visitor = visitor.kind(22, "cast").text("role", role).saved("servers", servers);
                for server in *servers {
                    visitor.hashed(server);
                }
                visitor
            }
            Self::ServiceNamed(service) => {
                visitor.kind(47, "service").text("name", &service.name).saved("servers", service.servers())
            }
            Self::ConditionMet { text, display: _ } => visitor.kind(23, "followed").text("text", text),
            Self::Stage { text } => visitor.kind(56, "stage").text("text", text),
            Self::Settled => visitor.kind(5, "settled"),
            Self::Printed { text } => visitor.kind(1, "printed").text("text", text),
            Self::Answered { text } => visitor.kind(2, "answered").text("text", text),
            // Line numbers are not hashed, so that a script has the same hash as lines and as YAML.
            Self::Snapshot { line, name, text } => {
                visitor.kind(33, "snapshot").saved("script_line", line).text("name", name).text("text", text)
            }
            Self::Warning { finding, details: _, explanation: _ } => {
                let visitor = visitor.kind(3, "warning").saved("script_line", finding.line.unwrap_or_default());
                let visitor = visitor.text("text", finding.signature()).saved("display", finding.to_string());
                visitor.saved_if(finding.is_undecided(), "undecided", true)
            }
            Self::Finding { line, text, kind, problems, explanation, abridged: _ } => {
                let visitor = visitor.kind(4, "finding").saved("script_line", line).text("text", text);
                let visitor = visitor.saved("failure", kind);
                let visitor = visitor.saved_if(!problems.is_empty(), "problems", problems);
                visitor.saved_if(!explanation.is_empty(), "explanation", explanation)
            }
        }
    }
}

/// An event of a node.
#[derive(Clone, Copy, Debug)]
pub enum NodeEvent<'a> {
    /// The node is started.
    Started {
        /// The incarnation that begins: the number of earlier starts.
        incarnation: Incarnation,
        /// The program that the node runs.
        program: NodeProgram<'a>,
    },
    /// The node dies, by a command of the script or because of a fault.
    Died {
        /// The kind of death.
        death: Death,
        /// The data that did not survive, by file.
        losses: &'a [FileLoss],
        /// The lengths of all files of the node after its death, in bytes.
        files: &'a [(FileName, u64)],
        /// The number of the message that the node was handling when it ended by itself.
        received: Option<u64>,
        /// The numbers of messages that never left the node, because they waited for its slow disk or because the crash
        /// cut off their step.
        unsent: &'a [u64],
    },
    /// The script gives the node's disk a fault, or clears the faults that it has.
    DiskFault {
        /// The fault.
        fault: DiskFault,
        /// The file that `flip` has changed, or the pattern of `fail`, if the script names one.
        file: Option<&'a str>,
    },
    /// A supervised program has made a disk call in the step before.
    DiskCall(&'a DiskCall),
    /// The master gives an order to the supervisor of a simulated disk. A replay repeats it.
    DiskOrdered(&'a DiskOrder),
    /// The crash just before has undone these changes of a supervised program.
    DiskLost(&'a [DiskLoss]),
    /// The node that has just been started gets stalls. A replay repeats them.
    ThreadsPlanned(&'a ThreadPlan),
    /// A thread of the node has been held in the step before.
    Stalled(&'a Stall),
    /// The script changes the node's clock.
    ClockFault(ClockFault),
    /// A timer of the node fires at another time than by a correct clock.
    TimerShifted {
        /// The id of the timer.
        timer: &'a str,
        /// The time since the timer was set, by the master's clock.
        after: Span,
        /// The duration for which the node set the timer.
        asked: Span,
    },
    /// The node is paused: it takes no steps until it is resumed.
    Paused,
    /// The node is resumed: it takes steps again.
    Resumed,
    /// An input that is due waits, because the node is paused.
    InputDeferred {
        /// The source of the input: a node, or `clock`, `master` or `disk`.
        from: &'a str,
        /// The `type` of a message or a control message, or the `id` of a timer.
        kind: &'a str,
    },
    /// The script runs a command at the node, alongside its program.
    CommandStarted {
        /// The number of the command in the run.
        number: u64,
        /// The command as the script has it.
        text: &'a str,
    },
    /// A command of the script has ended.
    CommandEnded {
        /// The number of the command in the run.
        number: u64,
        /// The exit code. `None` if the command took too long, or its node died.
        code: Option<i32>,
        /// What it has written.
        output: &'a str,
    },
    /// The node's program has printed a line on its terminal, or a prompt.
    Printed {
        /// The line, without control characters other than tabs.
        text: &'a str,
    },
    /// The node takes a step.
    Step {
        /// The time by the node's own clock.
        now: Time,
        /// The numbers of the messages among the input and the outputs.
        messages: &'a StepMessages,
        /// The line that the node received, with its line break. Empty if no observer wants lines.
        line: &'a [u8],
        /// The lines that the node emitted, with their line breaks. Empty if no observer wants lines.
        outputs: &'a [u8],
        /// What the step changed in the node.
        changes: &'a StateChange,
        /// What the node wrote to its standard error.
        log: &'a str,
        /// The offsets between which the log file has grown in the step.
        log_bytes: Option<[u64; 2]>,
    },
}

impl NodeEvent<'_> {
    fn visit<'v, V: FieldVisitor>(&self, node: NodeName, visitor: &'v mut V) -> &'v mut V {
        match self {
            Self::Started { incarnation, program } => {
                let visitor = visitor.kind(6, "started").text("node", node);
                let visitor = visitor.number("incarnation", u64::from(incarnation.0));
                match program {
                    NodeProgram::Session(None) => visitor,
                    NodeProgram::Session(Some(name)) => visitor.saved("protocol", name),
                    NodeProgram::Protocol(name) => visitor.saved("protocol", name).saved("revision", Revision::Latest),
                    NodeProgram::Command { words, shared } => {
                        visitor.saved("run", words).saved_if(!shared.is_empty(), "share", shared)
                    }
                }
            }
            Self::Died { death, losses, files, received, unsent } => {
                let mut visitor = visitor.kind(7, death.name()).text("node", node).hashed(death.name());
                if let Death::CrashedAfter { place, .. } = death {
                    visitor = visitor.saved("after", place);
                }
                let visitor = visitor.saved("files", files).saved("lost", losses).saved_if_any("message", *received);
                let visitor = visitor.saved_if(!unsent.is_empty(), "unsent", unsent);
                for (file, length) in *files {
                    visitor.hashed(file).hashed_number(*length);
                }
                visitor
            }
            Self::DiskFault { fault, file } => {
                let visitor = visitor.kind(16, "disk").text("node", node).text("fault", fault);
                if let Some(file) = file { visitor.text("file", file) } else { visitor }
            }
            Self::DiskCall(call) => visitor.kind(41, "io").text("node", node).json("io", call),
            Self::DiskOrdered(order) => visitor.kind(42, "disk_order").text("node", node).json("order", order),
            Self::DiskLost(losses) => visitor.kind(43, "undone").text("node", node).json("lost", losses),
            Self::ThreadsPlanned(plan) => visitor.kind(45, "threads").text("node", node).json("plan", plan),
            Self::Stalled(stall) => {
                visitor.kind(46, "stalled").text("node", node).text("text", stall).text("command", &stall.command)
            }
            Self::ClockFault(fault) => visitor.kind(30, "clock").text("node", node).text("fault", fault),
            Self::TimerShifted { timer, after, asked } => {
                let visitor = visitor.kind(31, "shifted").text("node", node).text("timer", timer);
                visitor.number("after", after.0).number("asked", asked.0)
            }
            Self::Paused => visitor.kind(17, "paused").text("node", node),
            Self::Resumed => visitor.kind(18, "resumed").text("node", node),
            Self::InputDeferred { from, kind } => {
                visitor.kind(19, "waits").text("from", from).text("to", node).text("type", kind)
            }
            Self::CommandStarted { number, text } => {
                visitor.kind(37, "exec").text("node", node).number("number", *number).text("text", text)
            }
            Self::CommandEnded { number, code, output } => {
                let visitor = visitor.kind(38, "exited").text("node", node).number("number", *number);
                visitor.saved_if_any("code", *code).text("output", output)
            }
            Self::Printed { text } => visitor.kind(44, "output").text("node", node).text("text", text),
            // `now` is a field of `line`, and `changes` are in the last of the outputs, so neither is saved again.
            Self::Step { now: _, messages, line, outputs, changes: _, log, log_bytes } => {
                visitor.kind(8, "step").text("node", node);
                messages.visit(line, outputs, visitor);
                // The log is not hashed, because a program may write the time of day into it.
                visitor.saved_if(!log.is_empty(), "log", log).saved_if_any("log_bytes", *log_bytes)
            }
        }
    }
}

/// Returns whether the rest of the trace says what a node with a network received: the packet is among the outputs of its
/// sender, and the only timer is that by which a supervisor continues its program.
fn is_redundant_input(line: &[u8], received: Option<u64>) -> bool {
    received.is_some() || line.starts_with(br#"{"src":"clock""#)
}

/// Returns the outputs of a node with a network, except those for its clock. Each step has them, and the time of the next
/// step shows the timer.
fn without_timers(outputs: &[u8]) -> Vec<u8> {
    static FOR_CLOCK: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(r#""dest":"clock""#));
    let mut kept = Vec::new();
    let mut start = 0;
    for end in memchr::memchr_iter(b'\n', outputs) {
        let line = &outputs[start..=end];
        if FOR_CLOCK.find(line).is_none() {
            kept.extend_from_slice(line);
        }
        start = end + 1;
    }
    kept
}

/// How much of a step is in the saved trace and in the hash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StepForm {
    /// All lines, so that the step can be replayed.
    #[default]
    Whole,
    /// Only what does not follow from the rest of the trace. Programs with a network of their own are not replayed, and
    /// take more steps than others: three idle members of etcd take 370 in a second.
    Packets,
}

/// The numbers of the messages in a step.
#[derive(Clone, Debug, Default)]
pub struct StepMessages {
    /// The number of the input, if it is a message.
    pub received: Option<u64>,
    /// The number of the first message among the outputs. The other messages follow in order, without gaps.
    pub first_sent: Option<u64>,
    /// When each message leaves the node that waits for its slow disk, by number.
    pub leave_at: BTreeMap<u64, Time>,
    /// In the first step of a supervised program after a pause: the later messages that it can read already.
    pub backlog: Option<Vec<BacklogMessage>>,
    /// How much of the step is saved.
    pub form: StepForm,
}

impl StepMessages {
    /// Passes the message numbers to a visitor, and then as much of the step's lines as its form keeps.
    fn visit(&self, input: &[u8], outputs: &[u8], visitor: &mut impl FieldVisitor) {
        visitor.saved_if_any("message", self.received);
        visitor.saved_if_any("first_sent", self.first_sent);
        visitor.saved_if(!self.leave_at.is_empty(), "leave_at", &self.leave_at);
        match self.form {
            StepForm::Whole => {
                visitor.line("line", input).lines("outputs", outputs);
                // Only a replay needs this. The hash has these messages in their own steps.
                visitor.saved_if_any("backlog", self.backlog.as_ref());
            }
            StepForm::Packets => {
                let input = if is_redundant_input(input, self.received) { &[] } else { input };
                visitor.line("line", input).lines("outputs", &without_timers(outputs));
            }
        }
    }
}

/// The program of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeProgram<'a> {
    /// A client session, with the name of the servers' protocol if sessions depend on it.
    Session(Option<&'a str>),
    /// A server with this protocol, which comes with splitbrain.
    Protocol(&'a str),
    /// A program of the user's.
    Command {
        /// Its command line.
        words: &'a [String],
        /// The paths of its option `share`.
        shared: &'a [String],
    },
}

/// The way in which a node dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Death {
    /// The process was killed. Everything that it had written survives, synced or not.
    Killed,
    /// The power failed. Data that was not synced is lost.
    Crashed,
    /// The power failed within the last step, after some of its outputs.
    CrashedAfter {
        /// The number of outputs that had happened. Those that wait for a slow disk are not counted.
        outputs: usize,
        /// The index of the first output that did not happen, counted among all outputs. An output that waits for a slow
        /// disk is never this one.
        place: usize,
    },
    /// The power failed at an output that had waited for the slow disk. All steps were complete.
    CrashedWaiting,
    /// The node exited by itself, because its disk was full, or because a fault had changed the data on it.
    Refused,
    /// The program has ended, by itself or because the script asked for that. Its machine lives on.
    Ended,
}

impl Death {
    /// Returns the name of the event in the saved trace.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Killed => "killed",
            Self::Crashed | Self::CrashedAfter { .. } | Self::CrashedWaiting => "crashed",
            Self::Refused => "refused",
            Self::Ended => "ended",
        }
    }
}

/// The data that a file lost when the power failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FileLoss {
    /// The name of the file.
    pub file: FileName,
    /// The number of appends that were lost, including one that was torn. They are the last ones.
    pub appends: usize,
    /// The length of the file after an append was torn, in bytes. `None` if none was torn.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub torn: Option<u64>,
}

/// An event of a client's operation.
#[derive(Clone, Copy, Debug)]
pub enum OperationEvent<'a> {
    /// The client begins the operation.
    Invoked(&'a Operation),
    /// The operation has ended.
    Completed {
        /// The result of the operation.
        completion: &'a Completion,
        /// The requests that the client sent for the operation.
        requests: Requests,
    },
    /// The client reports the result of an operation that had timed out.
    AnsweredLate {
        /// The operation.
        operation: &'a Operation,
        /// The result of the operation.
        completion: &'a Completion,
    },
}

impl OperationEvent<'_> {
    fn visit<'v, V: FieldVisitor>(&self, client: NodeName, visitor: &'v mut V) -> &'v mut V {
        match self {
            Self::Invoked(operation) => {
                visitor.kind(14, "invoked").text("node", client).saved("operation", operation).hashed(operation)
            }
            Self::Completed { completion, requests: Requests { count, server, is_server_assumed } } => {
                let visitor = visitor.kind(15, "completed").text("node", client).json("answer", completion);
                let visitor = visitor.number("requests", *count).saved_if(*is_server_assumed, "server_assumed", true);
                match server {
                    Some(server) => visitor.text("server", server),
                    None => visitor.hashed(""),
                }
            }
            Self::AnsweredLate { operation, completion } => {
                visitor.kind(32, "late").text("node", client).saved("operation", operation).json("answer", completion)
            }
        }
    }
}

/// The requests that a client sent to servers for one operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// The number of requests, including lost ones and duplicates.
    pub count: u64,
    /// The server whose answer ended the operation. Without an answer, the server that the last request was sent to.
    pub server: Option<NodeName>,
    /// Whether `server` is only the one that the client has joined. A client's own program may have chosen another.
    pub is_server_assumed: bool,
}

/// An event of a message in the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageEvent {
    /// The message is sent over a link whose delay or rate the script has set.
    Delayed {
        /// The time from the send to the arrival.
        by: Span,
    },
    /// The message is held.
    Held,
    /// The message is released, and sent on.
    Released,
    /// The message is duplicated, and may arrive twice.
    Duplicated {
        /// The number of the duplicate.
        copy: u64,
    },
    /// The message arrives at once, and overtakes those in flight on its link.
    Reordered,
    /// The message would have been lost or held without `deliver`.
    LetThrough,
    /// The message is a TCP packet, and is split into segments. The first one keeps its number.
    Split {
        /// The number of the second segment. Later ones are numbered consecutively.
        second: u64,
        /// The number of segments.
        count: u64,
    },
    /// The message is a TCP RST that the network sends in the name of its sender, because of `reset`.
    Injected,
    /// The message is lost.
    Lost(LossReason),
}

impl MessageEvent {
    fn visit<'v, V: FieldVisitor>(&self, message: &MessageName<'_>, visitor: &'v mut V) -> &'v mut V {
        let (number, name) = match self {
            Self::Delayed { .. } => (9, "delayed"),
            Self::Lost(_) => (10, "lost"),
            Self::Held => (20, "held"),
            Self::Released => (21, "released"),
            Self::Duplicated { .. } => (24, "duplicated"),
            Self::Reordered => (25, "reordered"),
            Self::LetThrough => (26, "let_through"),
            Self::Split { .. } => (39, "split"),
            Self::Injected => (40, "injected"),
        };
        let visitor = visitor.kind(number, name).message(message);
        match self {
            Self::Delayed { by } => visitor.number("by", by.0),
            Self::Lost(reason) => visitor.text("reason", reason),
            Self::Duplicated { copy } => visitor.saved("copy", copy),
            Self::Split { second, count } => visitor.saved("second", second).number("segments", *count),
            Self::Held | Self::Released | Self::Reordered | Self::LetThrough | Self::Injected => visitor,
        }
    }
}

/// Formats the event as transcripts show it, after the name of the message.
impl Display for MessageEvent {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delayed { by } => write!(formatter, "delayed {}", Time(by.0)),
            Self::Held => formatter.write_str("held"),
            Self::Released => formatter.write_str("released"),
            Self::Duplicated { .. } => formatter.write_str("duplicated"),
            Self::Reordered => formatter.write_str("reordered"),
            Self::LetThrough => formatter.write_str("let through (deliver)"),
            Self::Split { count, .. } => write!(formatter, "split into {count} segments"),
            Self::Injected => formatter.write_str("RST injected"),
            Self::Lost(reason) => write!(formatter, "lost ({reason})"),
        }
    }
}

/// Receives the fields of an event, one after the other. The saved trace and the trace hash are the two visitors.
pub(super) trait FieldVisitor {
    /// Receives the kind of the event, before all fields: its number in the hash, and its name in the saved trace.
    fn kind(&mut self, number: u8, name: &str) -> &mut Self;

    /// Receives a field that is serialized as JSON.
    fn json(&mut self, name: &str, value: &impl Serialize) -> &mut Self;

    /// Receives a field that is one line of JSON already.
    fn line(&mut self, name: &str, line: &[u8]) -> &mut Self;

    /// Receives a field that is several lines of JSON already.
    fn lines(&mut self, name: &str, lines: &[u8]) -> &mut Self;

    /// Receives a field that only the saved trace has. The hash leaves it out because it follows from other fields, or
    /// because runs that differ only in it count as equal.
    fn saved(&mut self, _name: &str, _value: impl Serialize) -> &mut Self {
        self
    }

    /// Receives a field that only the saved trace has, and only if there is a value.
    fn saved_if_any(&mut self, name: &str, value: Option<impl Serialize>) -> &mut Self {
        match value {
            Some(value) => self.saved(name, value),
            None => self,
        }
    }

    /// Receives a field that only the saved trace has, and only if the condition holds.
    fn saved_if(&mut self, condition: bool, name: &str, value: impl Serialize) -> &mut Self {
        if condition { self.saved(name, value) } else { self }
    }

    /// Receives the fields that identify a message.
    fn message(&mut self, MessageName { number, from, to, kind }: &MessageName<'_>) -> &mut Self {
        self.text("from", from).text("to", to).text("type", kind).saved("message", number)
    }

    /// Receives a string that only the hash has. The saved trace has it in another form.
    fn hashed(&mut self, _text: impl Display) -> &mut Self {
        self
    }

    /// Receives a number that only the hash has.
    fn hashed_number(&mut self, _number: u64) -> &mut Self {
        self
    }

    /// Receives a field that is text.
    fn text(&mut self, name: &str, value: impl Display) -> &mut Self {
        self.saved(name, format_args!("{value}")).hashed(&value)
    }

    /// Receives a field that is a number.
    fn number(&mut self, name: &str, value: u64) -> &mut Self {
        self.saved(name, value).hashed_number(value)
    }
}
