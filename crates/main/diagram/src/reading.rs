//! Reads the diagram of a run from its saved trace.
//!
//! Steps and events name messages by their numbers, and the reader joins them on these. Traces of older releases have
//! no numbers; `unnumbered.rs` finds their messages.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

use serde::Deserialize;
use serde_json::Value as Json;
use serde_json::value::RawValue;
use splitbrain_checker::history::error_code;
use splitbrain_core::base::{NamedService, NodeName, Span, Time, user_json};
use splitbrain_core::finding::Finding;
use splitbrain_core::gateway::SERVER_FIELD;
use splitbrain_core::store;
use splitbrain_core::trace::{
    Exhibit, FailureKind, FaultChange, Problem, Purpose, SavedTrace, StateRead, TraceError, upgrade_finding,
};
use splitbrain_core::wire::control::InvokeOk;
use splitbrain_core::wire::envelope::{
    CLOCK, Done, LineFromNode, LineToNode, MASTER, SetTimer, kind_of, kind_or_untyped,
};
use splitbrain_core::wire::program_disk::DiskCall;
use splitbrain_core::wire::{ErrorBody, ErrorCode, StateChange, printed};
use splitbrain_protocols::multi_paxos;
use splitbrain_proxy::CallTracker;

use crate::disk_calls::DiskCallReader;
use crate::faults::LinkFaultReader;
use crate::findings::drop_partial_cycle;
use crate::packets::{ShownPacket, WITHOUT_DATA, reset_body, segment_body, shown_packet};
use crate::unnumbered::UnnumberedMessages;
use crate::words::visible;
use crate::{
    Cause, Diagram, DrawnFinding, DrawnMessage, DrawnOperation, DrawnRead, DrawnRequest, Fate, Judgement, Note,
    NoteKind, RESTARTED, Step, StepKind, TimePoint, TimedOutcome,
};

/// The result of an operation that was not answered.
pub const NO_ANSWER: &str = "no answer";
/// The most segments that are drawn for one packet. A packet of 64 KiB has fewer, so only a damaged trace has more.
const MAX_SEGMENTS: u64 = 64;

/// Reads the diagram of a run from its trace.
///
/// # Errors
/// If the input is no trace, or cannot be read.
pub fn read_diagram(input: impl BufRead) -> Result<Diagram, TraceError> {
    let mut trace = SavedTrace::new(input)?;
    let mut reader = Reader::default();
    while let Some(text) = trace.next_line()? {
        if let Err(reason) = serde_json::from_str(text).and_then(|line| reader.read(&line)) {
            let is_cut_off = reason.is_eof();
            let error = trace.error(reason);
            // If the master was killed, the last line may be incomplete. Any other bad line is an error.
            if !is_cut_off || trace.next_line()?.is_some() {
                return Err(error);
            }
        }
    }
    Ok(reader.end())
}

/// A line of the trace, with the fields of all kinds that are drawn.
#[derive(Deserialize)]
struct Line<'a> {
    #[serde(default)]
    event: u64,
    #[serde(default)]
    at: Time,
    kind: &'a str,
    text: Option<String>,
    /// The message of a warning for people. Older traces have only the `text`.
    display: Option<String>,
    failure: Option<FailureKind>,
    node: Option<NodeName>,
    from: Option<Cow<'a, str>>,
    to: Option<Cow<'a, str>>,
    #[serde(rename = "type")]
    message_type: Option<String>,
    message: Option<u64>,
    copy: Option<u64>,
    second: Option<u64>,
    segments: Option<u64>,
    first_sent: Option<u64>,
    #[serde(default)]
    leave_at: BTreeMap<u64, Time>,
    #[serde(default)]
    unsent: BTreeSet<u64>,
    after: Option<usize>,
    #[serde(borrow)]
    body: Option<&'a RawValue>,
    reason: Option<String>,
    #[serde(borrow)]
    line: Option<&'a RawValue>,
    #[serde(borrow, default)]
    outputs: Vec<&'a RawValue>,
    log: Option<String>,
    fault: Option<String>,
    file: Option<String>,
    io: Option<DiskCall>,
    /// Its form depends on the kind.
    #[serde(borrow)]
    lost: Option<&'a RawValue>,
    incarnation: Option<u32>,
    protocol: Option<String>,
    run: Option<Vec<String>>,
    operation: Option<store::Operation>,
    #[serde(borrow)]
    answer: Option<&'a RawValue>,
    name: Option<String>,
    lines: Option<u64>,
    #[serde(default)]
    number: u64,
    code: Option<i32>,
    output: Option<String>,
    workload: Option<WorkloadRequest>,
    server: Option<NodeName>,
    /// Its form depends on the kind.
    #[serde(borrow)]
    servers: Option<&'a RawValue>,
    script_line: Option<usize>,
    #[serde(default)]
    problems: Vec<Problem>,
    #[serde(default)]
    explanation: Vec<String>,
    #[serde(default)]
    faults: Vec<FaultChange>,
    #[serde(default)]
    undecided: bool,
    #[serde(default)]
    gaps: Vec<Finding>,
    #[serde(default)]
    purpose: Purpose,
    #[serde(default)]
    server_assumed: bool,
    #[serde(default)]
    reads: Vec<StateRead>,
}

/// What a line says about the request of a workload.
#[derive(Deserialize)]
struct WorkloadRequest {
    timeout: Option<Span>,
}

/// The diagram as far as the trace was read, and what is needed to join later lines with it.
#[derive(Default)]
struct Reader {
    diagram: Diagram,
    has_ended: bool,
    nodes: BTreeSet<NodeName>,
    /// The index of each message in the diagram, by the number of the message.
    indices: BTreeMap<u64, usize>,
    unnumbered: UnnumberedMessages,
    /// The messages that wait for slow disks, by the time at which they leave and by number.
    delayed: BTreeMap<(Time, u64), DrawnMessage>,
    /// The index of the step that set each timer, by node and id.
    timers: BTreeMap<(NodeName, String), usize>,
    /// The index of the operation that each client has in progress. A client has only one at a time.
    operations: BTreeMap<NodeName, usize>,
    /// The indices of the commands of `exec`, by their numbers.
    commands: BTreeMap<u64, usize>,
    /// The `msg_id` and the index of the last operation of each client that the master is itself.
    requests: BTreeMap<NodeName, (u64, usize)>,
    link_faults: LinkFaultReader,
    disk_calls: DiskCallReader,
    calls: CallTracker,
    /// The command that is being executed, if it is `expect`, `must` or `!`, which judge the answers that they get.
    expectation: Option<String>,
    /// Whether this command has given a warning.
    has_warned: bool,
    /// The indices of the operations that this command has begun since its last finding.
    begun_by_command: Vec<usize>,
    /// The index of the first state that this command has read.
    first_read_of_command: usize,
}

impl Reader {
    fn read(&mut self, line: &Line<'_>) -> serde_json::Result<()> {
        let moment = TimePoint { event: line.event, at: line.at };
        for change in &line.faults {
            self.link_faults.read(moment, change);
        }
        self.diagram.end = self.diagram.end.max(line.at);
        // The disk of a node may be ready for a delayed message before this event.
        self.send_delayed(moment);
        for gap in &line.gaps {
            self.diagram.add_gap(moment, gap);
        }
        self.diagram.reads.extend(line.reads.iter().map(|read| DrawnRead::new(line.event, read.clone())));
        match (line.kind, line.node) {
            ("step", Some(node)) => self.step(moment, node, line)?,
            ("started", Some(node)) => {
                self.diagram.has_own_program |= line.run.is_some();
                self.diagram.has_ballots |= line.protocol.as_deref() == Some(multi_paxos::PROTOCOL.name);
                let is_restart = line.incarnation.is_some_and(|incarnation| incarnation > 0);
                let again = is_restart.then(|| RESTARTED.to_owned());
                let program = line.run.as_ref().map(|words| words.join(" ")).or_else(|| line.protocol.clone());
                let text = again.into_iter().chain(program).collect::<Vec<_>>().join(" ");
                self.add_step(moment, node, StepKind::Started { text, is_restart }, None);
            }
            ("killed" | "crashed" | "refused", Some(node)) => self.die(moment, node, line),
            // A client may just have done its job.
            ("ended", Some(node)) if node.is_server() => {
                self.add_step(moment, node, StepKind::Died("exited".to_owned()), None);
            }
            ("paused", Some(node)) => self.add_step(moment, node, StepKind::Paused, None),
            ("resumed", Some(node)) => self.add_step(moment, node, StepKind::Resumed, None),
            ("disk" | "clock", Some(node)) => {
                let file = line.file.as_ref().map(|file| format!(" in \"{}\"", visible(file))).unwrap_or_default();
                let text = format!("{} {}{file}", line.kind, line.fault.as_deref().unwrap_or_default());
                self.add_step(moment, node, StepKind::Fault(text), None);
            }
            ("stalled", Some(node)) => {
                let text = visible(line.text.as_deref().unwrap_or_default());
                self.add_step(moment, node, StepKind::Fault(text), None);
            }
            ("io", Some(node)) => self.add_disk_call(moment, node, line),
            ("undone", Some(node)) => self.add_disk_losses(moment, node, line)?,
            ("invoked", Some(client)) => {
                let unknown = DrawnRequest::Message { kind: String::new(), fields: Vec::new() };
                let request = line.operation.clone().map_or(unknown, DrawnRequest::Store);
                let index = self.begin_operation(moment, client, request, line.purpose);
                self.operations.insert(client, index);
            }
            ("completed", Some(client)) => self.complete(moment, client, line)?,
            ("exec", Some(node)) => {
                let text = line.text.clone().unwrap_or_default();
                let index = self.begin_operation(moment, node, DrawnRequest::Exec(text), line.purpose);
                self.commands.insert(line.number, index);
            }
            ("exited", Some(_)) => self.end_exec(moment, line),
            ("sent" | "received", _) => self.read_outside(moment, line)?,
            ("delayed" | "held" | "released" | "duplicated" | "reordered" | "let_through" | "split" | "lost", _) => {
                self.affect(moment, line);
            }
            ("injected", _) => self.add_reset(moment, line),
            ("command", _) => self.begin_command(moment, line),
            ("service", _) => self.add_service(line)?,
            ("settled", _) => self.end_command(),
            ("printed" | "snapshot", _) => self.note(moment, NoteKind::Output, line),
            ("partitioned", _) => self.note(moment, NoteKind::Partition, line),
            ("warning", _) => self.add_warning(moment, line),
            ("finding" | "stopped", _) => {
                self.has_ended |= line.kind == "stopped";
                self.add_finding(moment, line);
            }
            ("omitted", _) => {
                let count = line.lines.unwrap_or_default();
                self.expectation = None;
                // The ends of these operations may be among the omitted events.
                self.operations.clear();
                self.diagram.missing = Some(format!("the record omits {count} events"));
            }
            ("end", _) => self.has_ended = true,
            _ => {}
        }
        Ok(())
    }

    fn add_service(&mut self, line: &Line<'_>) -> serde_json::Result<()> {
        let servers: Vec<NodeName> = serde_json::from_str(line.servers.map_or("[]", RawValue::get))?;
        if let (Some(name), Some(first), Ok(count)) = (&line.name, servers.first(), u32::try_from(servers.len())) {
            let numbers = first.number..first.number.saturating_add(count);
            self.diagram.services.add(&NamedService { name: visible(name), numbers });
        }
        Ok(())
    }

    /// Records the end of a command of `exec`.
    fn end_exec(&mut self, moment: TimePoint, line: &Line<'_>) {
        let Some(index) = self.commands.remove(&line.number) else { return };
        let operation = &mut self.diagram.operations[index];
        let output = line.output.as_deref().unwrap_or_default().trim_end();
        let (outcome, how) = match line.code {
            Some(0) => (TimedOutcome::Succeeded, None),
            Some(code) => (TimedOutcome::Failed, Some(format!("exit code {code}"))),
            None => (TimedOutcome::Unknown, Some("terminated without an exit code".to_owned())),
        };
        operation.outcome = outcome;
        let output = (!output.is_empty() || how.is_none()).then(|| printed::on_one_line(output).into_owned());
        operation.answer = how.into_iter().chain(output).collect::<Vec<_>>().join(", ");
        operation.brief_answer.clone_from(&operation.answer);
        operation.ended = Some(moment);
    }

    fn end(mut self) -> Diagram {
        if !self.has_ended {
            self.diagram.missing.get_or_insert_with(|| "the record stops before the end of the run".to_owned());
        }
        // Services take no steps, so only messages name them.
        for message in &mut self.diagram.messages {
            self.nodes.extend([message.from, message.to]);
            if message.fate == Fate::Open && message.body == WITHOUT_DATA {
                message.fate = Fate::Silent;
            }
        }
        self.diagram.nodes = self.nodes.into_iter().collect();
        self.diagram.is_whole = self.diagram.missing.is_none();
        self.diagram.faults = self.link_faults.with_faults_of_nodes(&self.diagram);
        self.diagram.judge_operations();
        self.diagram
    }

    fn note(&mut self, moment: TimePoint, kind: NoteKind, line: &Line<'_>) {
        let text = line.display.as_ref().or(line.text.as_ref()).cloned().unwrap_or_default();
        let text = line.name.as_ref().map_or(text.clone(), |name| format!("{name}: {text}"));
        self.diagram.notes.push(Note { moment, kind, text });
    }
}

/// Commands of the script, and their findings.
impl Reader {
    fn begin_command(&mut self, moment: TimePoint, line: &Line<'_>) {
        let is_expectation = |text: &String| match text.split(' ').collect::<Vec<_>>()[..] {
            // The operation of `async` is only begun.
            [_, "async", ..] => false,
            ["expect" | "must" | "!", ..] => true,
            _ => false,
        };
        (self.expectation, self.has_warned) = (line.text.clone().filter(is_expectation), false);
        self.begun_by_command.clear();
        self.first_read_of_command = self.diagram.reads.len();
        self.note(moment, NoteKind::Command, line);
    }

    fn end_command(&mut self) {
        // An expectation that Ctrl-C has ended gives a warning, and has judged nothing.
        if let Some(command) = self.expectation.take()
            && !self.has_warned
            && let Some(index) = self.operation_named_in(&command)
        {
            self.diagram.operations[index].judgement = Judgement::Right;
        }
        self.begun_by_command.clear();
    }

    /// Returns the last operation of the current command that a line of a script names. Others may be those of a `when`.
    /// If several nodes have such an operation, nothing shows which one is meant.
    fn operation_named_in(&self, text: &str) -> Option<usize> {
        let words =
            |text: &str| text.replace(['"', '\'', '`', '\\'], "").split(' ').map(str::to_owned).collect::<Vec<_>>();
        let text = words(text);
        let is_named = |index: &usize| {
            let mut text = text.iter().map(|word| word.trim_start_matches('='));
            words(&self.diagram.operations[*index].text).iter().all(|word| text.any(|other| other == word))
        };
        let named: Vec<_> = self.begun_by_command.iter().copied().filter(is_named).collect();
        let client_of = |index: &usize| self.diagram.operations[*index].client;
        named.last().copied().filter(|last| named.iter().all(|other| client_of(other) == client_of(last)))
    }

    fn add_warning(&mut self, moment: TimePoint, line: &Line<'_>) {
        self.note(moment, NoteKind::Warning, line);
        self.has_warned = true;
        if line.undecided && self.diagram.undecided.is_none() {
            let message = line.display.as_ref().or(line.text.as_ref());
            self.diagram.undecided = message.and_then(|text| text.lines().next()).map(str::to_owned);
        }
    }

    fn add_finding(&mut self, moment: TimePoint, line: &Line<'_>) {
        self.note(moment, NoteKind::Finding, line);
        let text = line.text.clone().unwrap_or_default();
        let mut problems = if line.problems.is_empty() { vec![text.clone().into()] } else { line.problems.clone() };
        let kind = line.failure.clone().unwrap_or_else(|| upgrade_finding(&text, &mut problems));
        for problem in problems.iter_mut() {
            drop_partial_cycle(problem);
        }
        // Checks of answers name their calls themselves. Any other finding is about the command that reports it.
        let is_expectation = matches!(problems[0].exhibit, Some(Exhibit::Expectation { .. }));
        if line.kind == "finding" && (line.problems.is_empty() || is_expectation) {
            let probe = if let FailureKind::FailedProbe { operation, .. } = &kind { Some(operation) } else { None };
            let named = self.expectation.as_ref().or(probe).and_then(|command| self.operation_named_in(command));
            // `verify` may name an operation that has succeeded, as evidence for something else.
            let is_wrong = |operation: &&DrawnOperation| {
                self.expectation.is_some() || operation.outcome != TimedOutcome::Succeeded
            };
            let operation = named.map(|index| &self.diagram.operations[index]).filter(is_wrong);
            problems[0].wrong.extend(operation.map(|operation| operation.begun.event));
        }
        self.expectation = None;
        self.begun_by_command.clear();
        let explanation = line.explanation.clone();
        let may_compare =
            line.kind == "finding" && matches!(kind, FailureKind::Command | FailureKind::Divergence { .. });
        let differing_read =
            if may_compare { self.diagram.last_differing_read(self.first_read_of_command) } else { None };
        self.diagram.findings.push(DrawnFinding {
            moment,
            line: line.script_line,
            text,
            problems,
            explanation,
            differing_read,
        });
    }
}

/// Nodes.
impl Reader {
    fn add_step(&mut self, moment: TimePoint, node: NodeName, what: StepKind, cause: Option<Cause>) {
        self.nodes.insert(node);
        self.diagram.steps.push(Step {
            moment,
            node,
            what,
            cause,
            changes: StateChange::default(),
            log: String::new(),
            is_probe: false,
        });
    }

    fn step(&mut self, moment: TimePoint, node: NodeName, line: &Line<'_>) -> serde_json::Result<()> {
        let (what, cause) = match line.line {
            Some(input) => self.read_input(moment, node, line.message, input.get())?,
            // The trace has no inputs of programs with a network that follow from the rest of it.
            None => match line.message {
                Some(number) => {
                    let message = self.indices.get(&number).copied();
                    (StepKind::Message, self.arrive(moment, message).map(Cause::Message))
                }
                None => (StepKind::Timer("wake".to_owned()), None),
            },
        };
        self.add_step(moment, node, what, cause);
        self.read_outputs(moment, node, line)
    }

    /// Reads the input of a step, and returns its kind and its cause. `number` is that of the message, if it is one.
    fn read_input(
        &mut self,
        moment: TimePoint,
        node: NodeName,
        number: Option<u64>,
        input: &str,
    ) -> serde_json::Result<(StepKind, Option<Cause>)> {
        let LineToNode { src, body, .. } = serde_json::from_str(input)?;
        let kind = kind_or_untyped(body);
        Ok(match (&*src, &*kind) {
            (MASTER, "init") => (StepKind::Init, None),
            (MASTER, "invoke") => {
                (StepKind::Control("invoke".to_owned()), self.operations.get(&node).copied().map(Cause::Operation))
            }
            (CLOCK, _) => {
                let id = serde_json::from_str::<Json>(body)?["id"].as_str().unwrap_or_default().to_owned();
                let setter = self.timers.remove(&(node, id.clone())).map(Cause::Step);
                (StepKind::Timer(id), setter)
            }
            (speaker, _) => match speaker.parse::<NodeName>() {
                Ok(speaker) => {
                    let message = self.find(number, (speaker, node), &kind, body);
                    (StepKind::Message, self.arrive(moment, message).map(Cause::Message))
                }
                Err(_) => (StepKind::Control(kind.into_owned()), None),
            },
        })
    }

    /// Reads the outputs of the last step.
    fn read_outputs(&mut self, moment: TimePoint, node: NodeName, line: &Line<'_>) -> serde_json::Result<()> {
        let step = self.diagram.steps.len() - 1;
        self.diagram.steps[step].log = line.log.clone().unwrap_or_default();
        self.diagram.steps[step].is_probe = line.purpose == Purpose::Probe;
        // Outputs that are messages are numbered without gaps.
        let mut numbers = line.first_sent.into_iter().flat_map(|first| first..=u64::MAX);
        self.unnumbered.begin_step();
        for (position, output) in line.outputs.iter().enumerate() {
            let Some(message) = self.read_output(moment, node, step, output.get())? else { continue };
            let number = numbers.next();
            match number.and_then(|number| Some((*line.leave_at.get(&number)?, number))) {
                Some(departure) => _ = self.delayed.insert(departure, message),
                None => self.send(number, message),
            }
            if number.is_none() {
                self.unnumbered.note_output(position);
            }
        }
        Ok(())
    }

    /// Reads an output of a step. Returns it if it is a message, and records it otherwise.
    fn read_output(
        &mut self,
        moment: TimePoint,
        node: NodeName,
        step: usize,
        output: &str,
    ) -> serde_json::Result<Option<DrawnMessage>> {
        let LineFromNode { dest, body, .. } = serde_json::from_str(output)?;
        let body = body.get();
        let kind = kind_or_untyped(body);
        match (&*dest, &*kind) {
            (CLOCK, "done") => self.diagram.steps[step].changes = serde_json::from_str::<Done>(body)?.state,
            (CLOCK, "set_timer") => {
                let SetTimer { id, .. } = serde_json::from_str(body)?;
                self.timers.insert((node, id.into_owned()), step);
            }
            (dest, kind) => {
                let packet = shown_packet(kind, body, &mut self.calls, moment.at);
                self.diagram.has_packets |= packet.is_some();
                let message = dest.parse().ok().map(|to| new_message(moment, (node, to), kind, body, packet));
                return Ok(message.map(|message| DrawnMessage { step: Some(step), ..message }));
            }
        }
        Ok(None)
    }

    fn add_disk_call(&mut self, moment: TimePoint, node: NodeName, line: &Line<'_>) {
        let Some(call) = line.io.clone() else { return };
        self.nodes.insert(node);
        self.disk_calls.read_call(&mut self.diagram, moment, node, call);
    }

    fn add_disk_losses(&mut self, moment: TimePoint, node: NodeName, line: &Line<'_>) -> serde_json::Result<()> {
        let Some(lost) = line.lost else { return Ok(()) };
        let losses = serde_json::from_str(lost.get())?;
        // The omitted part of a record may end with the crash.
        let is_crash = |step: &Step| step.node == node && step.moment.event.checked_add(1) == Some(moment.event);
        if !self.diagram.steps.last().is_some_and(is_crash) {
            self.add_step(moment, node, StepKind::Died("crashed".to_owned()), None);
        }
        self.disk_calls.read_losses(&mut self.diagram, node, losses);
        Ok(())
    }

    fn die(&mut self, moment: TimePoint, node: NodeName, line: &Line<'_>) {
        self.delayed.retain(|(_, number), _| !line.unsent.contains(number));
        let unsent = line.unsent.iter().filter_map(|number| self.indices.get(number).copied());
        for index in unsent.chain(line.after.into_iter().flat_map(|after| self.unnumbered.unsent(after))) {
            self.diagram.messages[index].fate = Fate::Unsent;
        }
        self.timers.retain(|(owner, _), _| *owner != node);
        // The trace has no step for the input at which a server exits by itself, but the event of its death names the
        // message.
        let message = match line.message {
            Some(number) => self.indices.get(&number).copied(),
            None if line.kind == "refused" => self.unnumbered.find_last_for(&self.diagram.messages, node, moment.at),
            None => None,
        };
        let cause = self.arrive(moment, message).map(Cause::Message);
        self.add_step(moment, node, StepKind::Died(line.kind.to_owned()), cause);
    }
}

/// Messages.
impl Reader {
    /// Adds a message that leaves its node now.
    fn send(&mut self, number: Option<u64>, message: DrawnMessage) {
        let index = self.diagram.messages.len();
        self.diagram.messages.push(message);
        match number {
            Some(number) => _ = self.indices.insert(number, index),
            None => self.unnumbered.add(index),
        }
    }

    /// Adds the messages for which slow disks are ready by now. At one instant, disks come before all other events.
    fn send_delayed(&mut self, moment: TimePoint) {
        while let Some(first) = self.delayed.first_entry().filter(|first| first.key().0 <= moment.at) {
            let ((at, number), message) = first.remove_entry();
            self.send(Some(number), DrawnMessage { sent: TimePoint { at, ..moment }, ..message });
        }
    }

    /// Returns the index of a message that arrives, or `None` if the trace does not show where it was sent.
    fn find(&mut self, number: Option<u64>, ends: (NodeName, NodeName), kind: &str, body: &str) -> Option<usize> {
        match number {
            Some(number) => self.indices.get(&number).copied(),
            None => self.unnumbered.find_arriving(&self.diagram.messages, ends, kind, body),
        }
    }

    /// Records the arrival of a message, and returns its index.
    fn arrive(&mut self, moment: TimePoint, index: Option<usize>) -> Option<usize> {
        let message = &mut self.diagram.messages[index?];
        let fate = if message.body == WITHOUT_DATA { Fate::Silent } else { Fate::Arrived };
        (message.fate, message.ended) = (fate, Some(moment));
        index
    }

    /// Records an event of a message in the network. Delays and releases need no record: the arrival shows them.
    fn affect(&mut self, moment: TimePoint, line: &Line<'_>) {
        let (Some(ends), Some(kind)) = (ends(line), &line.message_type) else { return };
        let mark = if line.kind == "let_through" { "let through" } else { line.kind };
        let index = match line.message {
            Some(number) => self.indices.get(&number).copied(),
            None => self.unnumbered.find_affected(&self.diagram.messages, ends, kind, mark, moment.at),
        };
        let Some(index) = index else { return };
        let message = &mut self.diagram.messages[index];
        match line.kind {
            "lost" => {
                let reason = line.reason.clone().unwrap_or_default();
                (message.fate, message.ended) = (Fate::Lost(reason), Some(moment));
            }
            "held" => message.marks.push("held"),
            "reordered" => message.marks.push("reordered"),
            "let_through" => message.marks.push("let through"),
            "duplicated" => {
                message.marks.push("duplicated");
                let copy = DrawnMessage { marks: vec!["copy"], ..message.clone() };
                self.send(line.copy, copy);
            }
            "split" => {
                let (whole, count) = (message.clone(), line.segments.unwrap_or_default().min(MAX_SEGMENTS));
                for (position, number) in (2..=count).zip(line.second.unwrap_or_default()..=u64::MAX) {
                    self.send(Some(number), DrawnMessage { body: segment_body(position, count), ..whole.clone() });
                }
            }
            _ => {}
        }
    }

    /// Adds a RST that `reset` has caused. It is an output of no step.
    fn add_reset(&mut self, moment: TimePoint, line: &Line<'_>) {
        if let (Some(ends), Some(kind)) = (ends(line), &line.message_type) {
            self.send(line.message, new_message(moment, ends, kind, &reset_body(), None));
        }
    }

    /// Records a message that is in no step: the master sends or receives it as a client or a service, or a program that
    /// runs in real time sends it. A request of a client that the master itself is, is also shown as an operation.
    fn read_outside(&mut self, moment: TimePoint, line: &Line<'_>) -> serde_json::Result<()> {
        let (Some((from, to)), Some(body), Some(kind)) = (ends(line), line.body, &line.message_type) else {
            return Ok(());
        };
        // A body that exceeds the limits of the parser has ended the run, which must still be shown.
        let content = user_json::parse(body.get()).unwrap_or_default();
        let fields = |name: &str| content[name].as_u64();
        if line.kind == "sent" {
            let packet = shown_packet(kind, body.get(), &mut self.calls, moment.at);
            let is_packet = packet.is_some();
            self.send(line.message, new_message(moment, (from, to), kind, body.get(), packet));
            // The master may send several requests for one operation of a client with a network.
            if let Some(&index) = self.operations.get(&from) {
                if !is_packet {
                    self.diagram.operations[index].last_request = Some(moment.event);
                }
                return Ok(());
            }
            // The trace has no operations for clients that the master is itself, so their requests are shown as such.
            if !from.is_server()
                && from.service().is_none()
                && let Some(id) = fields("msg_id")
            {
                let index = self.begin_operation(moment, from, parse_body(kind, body.get())?, line.purpose);
                let named = content[SERVER_FIELD].as_str().and_then(|name| name.parse().ok());
                self.diagram.operations[index].server = if to.is_server() { Some(to) } else { named.or(Some(to)) };
                if let Some(WorkloadRequest { timeout }) = line.workload {
                    let deadline = timeout.map(|timeout| Time(moment.at.0.saturating_add(timeout.0)));
                    self.diagram.operations[index].deadline = deadline;
                    // A workload makes its requests beside the commands of the script.
                    self.begun_by_command.pop();
                }
                // The trace has no event for a timeout. A client that asks again has given up.
                if let Some((_, earlier)) = self.requests.insert(from, (id, index)) {
                    self.diagram.operations[earlier].ended = Some(moment);
                }
            }
            return Ok(());
        }
        let message = self.find(line.message, (from, to), kind, body.get());
        self.arrive(moment, message);
        let answered = fields("in_reply_to");
        if let Some(&(_, operation)) = self.requests.get(&to).filter(|(id, _)| Some(*id) == answered) {
            self.requests.remove(&to);
            let operation = &mut self.diagram.operations[operation];
            operation.ended = Some(moment);
            operation.answer = parse_body(kind, body.get())?.to_string();
            operation.brief_answer = answer_in_brief(kind, body.get())?;
            let code = fields("code").and_then(|code| u32::try_from(code).ok()).map(ErrorCode);
            operation.outcome = if kind == "error" { outcome_of_error(code) } else { TimedOutcome::Succeeded };
        }
        Ok(())
    }
}

/// Returns the sender and the recipient of the message in an event.
fn ends(line: &Line<'_>) -> Option<(NodeName, NodeName)> {
    Some((line.from.as_deref()?.parse().ok()?, line.to.as_deref()?.parse().ok()?))
}

fn new_message(
    sent: TimePoint,
    link: (NodeName, NodeName),
    kind: &str,
    body: &str,
    packet: Option<ShownPacket>,
) -> DrawnMessage {
    let (from, to) = link;
    let kind = kind.to_owned();
    let ShownPacket { body, word } = packet.unwrap_or_else(|| ShownPacket { body: body.to_owned(), word: None });
    DrawnMessage { from, to, kind, word, body, sent, step: None, fate: Fate::Open, ended: None, marks: Vec::new() }
}

/// Operations.
impl Reader {
    /// Adds an operation, and returns its index.
    fn begin_operation(
        &mut self,
        begun: TimePoint,
        client: NodeName,
        request: DrawnRequest,
        purpose: Purpose,
    ) -> usize {
        self.nodes.insert(client);
        let text = request.to_string();
        if purpose == Purpose::Retry {
            self.supersede(client, &text);
        }
        let (answer, outcome, judgement) = (NO_ANSWER.to_owned(), TimedOutcome::Unknown, Judgement::Unjudged);
        let index = self.diagram.operations.len();
        self.diagram.operations.push(DrawnOperation {
            client,
            server: None,
            text,
            request,
            begun,
            ended: None,
            deadline: None,
            brief_answer: answer.clone(),
            answer,
            outcome,
            judgement,
            is_auxiliary: purpose == Purpose::Probe,
            last_request: None,
        });
        self.begun_by_command.push(index);
        index
    }

    /// Marks the attempt that an `expect` now repeats. Only the last attempt stands for the line of the script.
    fn supersede(&mut self, client: NodeName, text: &str) {
        let mut earlier = self.diagram.operations.iter_mut().rev();
        if let Some(attempt) = earlier.find(|operation| operation.client == client && operation.text == text) {
            attempt.is_auxiliary = true;
        }
    }

    fn complete(&mut self, moment: TimePoint, client: NodeName, line: &Line<'_>) -> serde_json::Result<()> {
        let (Some(number), Some(answer)) = (self.operations.remove(&client), line.answer) else { return Ok(()) };
        let operation = &mut self.diagram.operations[number];
        operation.ended = Some(moment);
        operation.server = if line.server_assumed { None } else { line.server };
        if kind_of(answer.get())? == "error" {
            let ErrorBody { code, text, .. } = serde_json::from_str(answer.get())?;
            operation.outcome = outcome_of_error(Some(code));
            operation.answer = code.err_name();
            operation.brief_answer =
                if name_of(code).is_some() { code.err_name() } else { error_in_words(code, &text) };
        } else {
            let InvokeOk { value, .. } = serde_json::from_str(answer.get())?;
            operation.outcome = TimedOutcome::Succeeded;
            operation.answer = value.map_or("success".into(), |value| printed::on_one_line(&value.to_string()).into());
            operation.brief_answer.clone_from(&operation.answer);
        }
        Ok(())
    }
}

fn outcome_of_error(code: Option<ErrorCode>) -> TimedOutcome {
    if code.is_some_and(ErrorCode::is_definite) { TimedOutcome::Failed } else { TimedOutcome::Unknown }
}

/// Parses the body of a request, or of a response, which is shown in the same way.
fn parse_body(kind: &str, body: &str) -> serde_json::Result<DrawnRequest> {
    let fields = content_of(body)?.into_iter().map(|(name, value)| (name, user_json::to_text(&value))).collect();
    Ok(DrawnRequest::Message { kind: kind.to_owned(), fields })
}

/// Returns an answer as `ok`, as its only value, or as `error 20 (KEY_DOES_NOT_EXIST)`.
fn answer_in_brief(kind: &str, body: &str) -> serde_json::Result<String> {
    let content = content_of(body)?;
    let code = if kind == "error" { error_code(&Json::Object(content.clone())) } else { None };
    Ok(match (code, &content.values().collect::<Vec<_>>()[..]) {
        (Some(code), _) => error_in_words(code, content.get("text").and_then(Json::as_str).unwrap_or_default()),
        (None, []) if kind.ends_with("_ok") => "ok".to_owned(),
        (None, [value]) if kind.ends_with("_ok") => user_json::to_text(value),
        (None, _) => parse_body(kind, body)?.to_string(),
    })
}

/// Returns an error with its name and its text. The text is omitted where the code is a regular result that says it all.
fn error_in_words(code: ErrorCode, text: &str) -> String {
    let name = name_of(code).map(|name| format!(" ({name})")).unwrap_or_default();
    if text.is_empty() || [ErrorCode::KEY_DOES_NOT_EXIST, ErrorCode::PRECONDITION_FAILED].contains(&code) {
        return format!("error {}{name}", code.0);
    }
    format!("error {}{name}: {}", code.0, printed::on_one_line(text.trim_end()))
}

/// Returns the name of a code, unless that only repeats its number.
fn name_of(code: ErrorCode) -> Option<String> {
    Some(code.name()).filter(|name| !name.ends_with(&code.0.to_string()))
}

/// Returns the fields of a body, without those that only match answers to requests.
fn content_of(body: &str) -> serde_json::Result<serde_json::Map<String, Json>> {
    let Json::Object(mut fields) = user_json::parse(body)? else { return Ok(serde_json::Map::new()) };
    fields.retain(|name, _| !["type", "msg_id", "in_reply_to", SERVER_FIELD].contains(&name.as_str()));
    Ok(fields)
}
