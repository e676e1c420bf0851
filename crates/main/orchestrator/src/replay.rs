//! Replays a saved trace: every node receives the same lines as in the run, and must write the same lines.
//!
//! If a node does not, it has an input that is on no line: a clock, a random number, a file, or the order of a hash
//! table. A replay has no network and no script, and the disk is changed as the trace says.
//!
//! The node of a recording has no disk either, and always runs in the master's memory, where a debugger finds it.
//! A panic of that node is a result, not an error.

use std::collections::{BTreeMap, VecDeque};
use std::io::BufRead;
use std::panic::{AssertUnwindSafe, catch_unwind};

use splitbrain_core::base::{NodeName, SystemError, Time, Verdict, counted};
use splitbrain_core::machine::{AnyInput, AnyMachine, Outputs};
use splitbrain_core::trace::{Ending, MachineStart, SavedEvent, SavedNodeEvent, SavedTrace, TraceError, write_output};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::control::{Init, Revision};
use splitbrain_core::wire::disk::{DiskOutput, FileName};
use splitbrain_core::wire::envelope::{LineToNode, StepHeader, kind_of};
use splitbrain_core::wire::program_disk::{DiskOrder, DiskSetup};
use splitbrain_protocols::Protocol;
use splitbrain_protocols::node::{self, NodeOutput, StepInput, StepOutput};

use crate::disk::NodeFiles;
use crate::hosts::{Beginning, Host, Interruption, LineCapture, NodeStart, Spawner, take_step};
use crate::node_spec::{NodeSpec, OptionRequirement, ServerProgram};
use crate::protocol_error::{ProtocolError, Quoted};
use crate::run_error::RunError;

/// The result of a replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replayed {
    /// The file is the trace of a run.
    Run(TraceReplay),
    /// The file is the recording of a standalone node.
    Recording(RecordingReplay),
}

/// The result of the replay of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TraceReplay {
    /// The number of steps.
    pub steps: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// How the recorded run ended.
    pub ending: Ending,
}

/// The result of the replay of a recording.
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

/// The reason why a trace was not replayed to its end.
#[derive(Debug, thiserror::Error)]
pub enum ReplayStop {
    /// The file is no trace.
    #[error("{0}")]
    Unreadable(#[from] TraceError),
    /// A file or process of this machine failed.
    #[error("{0}")]
    System(#[from] SystemError),
    /// The trace has an event that is impossible in a run.
    #[error("event {event} of the trace is invalid: {reason}")]
    Unsound {
        /// The number of the event.
        event: u64,
        /// Why the event is impossible.
        reason: String,
    },
    /// A node ran a program with a network of its own, of which the record does not say how it was started.
    #[error(
        "cannot replay this run: replay does not support TCP or UDP programs, and {0} ran one; use `master show` to \
         view the run"
    )]
    Networked(NodeName),
    /// A program ran in real time, where its output also depends on the clock of the host.
    #[error(
        "cannot replay this run: {node} ran in real time, so its output depends on timing that was not recorded; use \
         `master show` to view the run{}",
        others_in_words(*.other_steps)
    )]
    RealTime {
        /// The first such node.
        node: NodeName,
        /// How many steps of other nodes were replayed, all with the same output.
        other_steps: u64,
    },
    /// A program that started in the run does not start here, or not in virtual time.
    #[error(
        "the program of {node} did not start as it did in the recorded run: it {error}\n  a replay needs the same \
         working directory, files and permissions as that run"
    )]
    NotStarted {
        /// The node.
        node: NodeName,
        /// How the start failed.
        error: Box<ProtocolError>,
    },
    /// A node wrote other lines than in the run.
    #[error("{0}")]
    Difference(Box<ReplayDifference>),
    /// The machine of a recording produced output that differs from the recording.
    #[error(
        "line {line}: the node's output in the replay differs from its recorded output\n  recorded: {recorded}\n  \
         replayed: {now}"
    )]
    RecordingDifference {
        /// The number of the line, from 1.
        line: usize,
        /// The recorded output.
        recorded: String,
        /// The output of the replay.
        now: String,
        /// Whether the node is a server whose revision the recording does not name.
        is_revision_assumed: bool,
    },
    /// The replay was interrupted, or took too long.
    #[error("{0}")]
    Early(RunError),
}

fn others_in_words(steps: u64) -> String {
    match steps {
        0 => String::new(),
        _ => format!("\n  other nodes were replayed, with the same output in {}", counted(steps, "step")),
    }
}

/// A node that received the same lines as in the run and wrote others.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{node} diverged at event {event}: same input, different output; it depends on something that was not recorded (a \
     clock, a random number, a file or hash table order)\n  input:    {line}\n  recorded: {then}\n  replayed: {now}"
)]
pub struct ReplayDifference {
    /// The node.
    pub node: NodeName,
    /// The number of the event.
    pub event: u64,
    /// The line that the node received.
    pub line: Quoted,
    /// The first line that differs, as the node wrote it in the run.
    pub then: Quoted,
    /// The line that the node wrote instead in the replay.
    pub now: Quoted,
    /// Whether the node is a built-in server whose revision the trace does not name.
    pub is_revision_assumed: bool,
}

/// A function that inspects a node after a step. It gets the number of the event, the name of the node, the node, and
/// what the step has changed.
pub type NodeLook<'l> = dyn FnMut(u64, NodeName, &mut dyn Host, &StateChange) + 'l;

/// Calls `attempt` with the revisions of the releases that named none in their files, until a replay does not diverge
/// in a server that depends on this choice. If all diverge, returns the one that came furthest. `stop_of` says why a
/// replay ended early.
///
/// # Errors
/// If `attempt` fails.
pub fn under_matching_revision<T, E>(
    mut attempt: impl FnMut(Revision) -> Result<T, E>,
    stop_of: impl Fn(&T) -> Option<&ReplayStop>,
) -> Result<T, E> {
    let divergence = |result: &T| stop_of(result).and_then(ReplayStop::divergence_under_assumed_revision);
    let first = attempt(Revision::First)?;
    let Some(reached) = divergence(&first) else { return Ok(first) };
    let initial = attempt(Revision::Initial)?;
    Ok(if divergence(&initial).is_none_or(|position| position > reached) { initial } else { first })
}

/// Replays the trace of a run, or a recording. The nodes of a run come from `spawner`, and `look` is called after each
/// of their steps. `interruption` may end the replay early. Servers follow `assumed` if the file names no revision.
///
/// # Errors
/// If a node writes other lines, the file is no trace, a node cannot be started, or the replay has to end early.
pub fn replay(
    input: impl BufRead,
    assumed: Revision,
    spawner: &mut dyn Spawner,
    interruption: &Interruption,
    look: &mut NodeLook<'_>,
) -> Result<Replayed, ReplayStop> {
    let mut trace = SavedTrace::of_run_or_node(Box::new(input))?;
    let Some(mut node) = trace.recorded().map(|node| NodeByHand::new(node, assumed)) else {
        return replay_run(trace, assumed, spawner, interruption, look).map(Replayed::Run);
    };
    while !node.is_over()
        && let Some(SavedEvent { line, what, .. }) = trace.next_event()?
    {
        if let Some(reason) = interruption.early_end() {
            return Err(ReplayStop::Early(reason));
        }
        node.take(line, what, spawner)?;
    }
    Ok(Replayed::Recording(node.result))
}

fn replay_run(
    mut trace: SavedTrace<'_>,
    assumed: Revision,
    spawner: &mut dyn Spawner,
    interruption: &Interruption,
    look: &mut NodeLook<'_>,
) -> Result<TraceReplay, ReplayStop> {
    // An early end kills nodes, which then seem to write other lines. The early end is the true reason.
    let true_reason = |stop: ReplayStop| interruption.early_end().map_or(stop, ReplayStop::Early);
    let mut nodes: BTreeMap<NodeName, ReplayedNode> = BTreeMap::new();
    let mut replayed = TraceReplay::default();
    while let Some(SavedEvent { event, node: name, what, .. }) = trace.next_event()? {
        if let Some(reason) = interruption.early_end() {
            return Err(ReplayStop::Early(reason));
        }
        let unsound = |reason: &str| ReplayStop::Unsound { event, reason: reason.to_owned() };
        if let SavedNodeEvent::Started { protocol, run, revision } = what {
            let new = || ReplayedNode { files: spawner.files(name), ..ReplayedNode::default() };
            let node = nodes.entry(name).or_insert_with(new);
            // A user program must get the very line that it got in the run.
            node.revision = if run.is_none() { revision.unwrap_or(assumed) } else { Revision::default() };
            node.is_revision_assumed = name.is_server() && run.is_none() && revision.is_none();
            let program = program_of(protocol, run, spawner).ok_or_else(|| unsound("unknown protocol"))?;
            // The node starts at its first step: a program with a network of its own takes none, and must not run here.
            node.program = Some(program);
            (node.steps, node.disk) = (0, None);
            continue;
        }
        let node = nodes.get_mut(&name).ok_or_else(|| unsound("the node was never started"))?;
        match what {
            SavedNodeEvent::Started { .. } => unreachable!("handled above"),
            SavedNodeEvent::ThreadsPlanned(plan) => {
                let program =
                    node.program.as_mut().ok_or_else(|| unsound("a node gets stalls after its first step"))?;
                // A client may have no program, in a run that cannot be replayed.
                if let Some(spec) = program.spec_mut() {
                    spec.options.threads = Some(plan);
                    spec.requirements.push(("threads", OptionRequirement::Supervisor));
                }
            }
            SavedNodeEvent::StartedByHand(_)
            | SavedNodeEvent::Flushed(_)
            | SavedNodeEvent::Output(_)
            | SavedNodeEvent::InputRefused(_) => unreachable!("only recordings have these"),
            // A step in lockstep ends with `done`. Only a program in real time has steps without output.
            SavedNodeEvent::Step { outputs, .. } if node.program.is_some() && outputs.is_empty() => {
                node.is_in_real_time = true;
            }
            _ if node.is_in_real_time => {}
            SavedNodeEvent::Step { line, outputs } => {
                if let Some(program) = node.program.take() {
                    if outputs.first().is_some_and(|answer| answer.contains(r#""network":"ip""#)) {
                        return Err(ReplayStop::Networked(name));
                    }
                    let lines = LineCapture::Wanted;
                    let beginning = beginning_in(line).map_err(|error| unsound(&error.to_string()))?;
                    let start = NodeStart {
                        name,
                        program: &program,
                        files: &node.files,
                        lines,
                        beginning,
                        disk: node.disk.as_ref(),
                    };
                    node.host = Some(spawner.spawn(start).map_err(|error| true_reason(error.into()))?);
                }
                node.step(name, event, line, &outputs).map_err(true_reason)?;
                let host = node.host.as_mut().expect("it has taken a step");
                look(event, name, &mut **host, &node.output.changes);
                replayed.steps += 1;
            }
            SavedNodeEvent::Died { after, files } => node.die(after, &files)?,
            SavedNodeEvent::Disk { fault, file } => node.disk_fault(&fault, file)?,
            SavedNodeEvent::DiskOrdered(order) => match (*order, &mut node.host) {
                (DiskOrder::Begin(setup), _) => node.disk = Some(setup),
                (order, Some(host)) => {
                    let (true, Some(supervisor)) = (host.runtime().capabilities().supervisor, host.stepped()) else {
                        return Err(unsound("the node has no supervisor"));
                    };
                    supervisor.order_disk(&order).map_err(|error| true_reason(unsound(&error.to_string())))??;
                }
                (_, None) => return Err(unsound("a dead node cannot get an order")),
            },
        }
    }
    if let Some((&node, _)) = nodes.iter().find(|(_, node)| node.is_in_real_time) {
        return Err(ReplayStop::RealTime { node, other_steps: replayed.steps });
    }
    if let (Ending::End, Some((name, _))) = (trace.ending(), nodes.iter().find(|(_, node)| node.takes_no_steps())) {
        return Err(ReplayStop::Networked(*name));
    }
    replayed.nodes = nodes.len();
    replayed.ending = trace.ending().clone();
    Ok(replayed)
}

fn program_of(protocol: Option<String>, run: Option<Vec<String>>, spawner: &dyn Spawner) -> Option<ServerProgram> {
    match (protocol, run) {
        (_, Some(words)) => Some(ServerProgram::User(NodeSpec { words, ..NodeSpec::default() }.into())),
        (Some(name), None) => spawner.protocol_named(&name).map(ServerProgram::Protocol),
        // The node is a client. Clients do not depend on the protocol of the servers.
        (None, None) => Some(ServerProgram::default()),
    }
}

/// Returns what the line with `init`, the first of a node, says of its beginning.
fn beginning_in(line: &str) -> serde_json::Result<Beginning> {
    let LineToNode { now, date, body, .. } = serde_json::from_str(line)?;
    let Init { seed, incarnation, .. } = serde_json::from_str(body)?;
    Ok(Beginning { now: now.unwrap_or(Time(0)), date, seed, incarnation, may_have_disk: false })
}

/// Reads the line of a step, and passes its input to `take`. The error says why the line is no step.
fn with_input<T>(line: &str, take: impl FnOnce(StepHeader, StepInput<'_>) -> T) -> Result<T, String> {
    let down: LineToNode<'_> = serde_json::from_str(line).map_err(|error| error.to_string())?;
    let (now, step) = down.now.zip(down.step).ok_or("the line is not a valid step")?;
    let header = StepHeader { now, step, date: down.date };
    let kind = kind_of(down.body).map_err(|error| error.to_string())?;
    StepInput::read(&down, &kind, |input| take(header, input)).map_err(|error| error.to_string())
}

/// A node of a run, and its files.
#[derive(Default)]
struct ReplayedNode {
    files: NodeFiles,
    /// The program of a node that was started and has not taken a step yet.
    program: Option<ServerProgram>,
    /// The rules that the node followed in the run. They are not on its lines.
    revision: Revision,
    is_revision_assumed: bool,
    host: Option<Box<dyn Host>>,
    /// The simulated disk of a supervised program at its last start.
    disk: Option<DiskSetup>,
    /// The number of steps since its last start.
    steps: u64,
    /// Whether it has taken a step since its first start.
    has_run: bool,
    /// Whether it ran in real time. All its later events are skipped.
    is_in_real_time: bool,
    /// The renames of its last step, each with its position among the outputs. They are done when it is known that the
    /// node did not crash before them.
    renames: Vec<(usize, FileName, FileName)>,
    output: StepOutput,
}

impl ReplayStop {
    /// Returns the verdict on the replay.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Difference(_) => Verdict::Failed,
            Self::RecordingDifference { .. } => Verdict::NodeFault,
            Self::System(_) | Self::Unreadable(TraceError::OutOfMemory { .. }) => Verdict::Environment,
            Self::Unreadable(_)
            | Self::Unsound { .. }
            | Self::Networked(_)
            | Self::RealTime { .. }
            | Self::NotStarted { .. } => Verdict::Mistake,
            Self::Early(reason) => reason.verdict(),
        }
    }

    /// Returns the event or line at which a server diverged, if its revision was only assumed.
    fn divergence_under_assumed_revision(&self) -> Option<u64> {
        match self {
            Self::Difference(difference) if difference.is_revision_assumed => Some(difference.event),
            Self::RecordingDifference { line, is_revision_assumed: true, .. } => Some(*line as u64),
            _ => None,
        }
    }
}

impl ReplayedNode {
    /// Returns whether the node's program was started and has never taken a step, as one with sockets in real time.
    fn takes_no_steps(&self) -> bool {
        !self.has_run && matches!(self.program, Some(ServerProgram::User(_)))
    }

    fn step(&mut self, name: NodeName, event: u64, line: &str, outputs: &[&str]) -> Result<(), ReplayStop> {
        // The node takes another step, so all outputs of the last one have happened.
        self.rename(usize::MAX)?;
        let unsound = |reason: String| ReplayStop::Unsound { event, reason };
        let host = self.host.as_mut().ok_or_else(|| unsound("a dead node cannot take a step".to_owned()))?;
        self.steps += 1;
        // After a gap the node would lack an input, and be blamed for the difference.
        let number = with_input(line, |header, _| header.step).map_err(unsound)?;
        if number != self.steps {
            return Err(unsound(format!("it is step {number} of {name}, but the next step should be {}", self.steps)));
        }
        let take = |header, input: StepInput<'_>| match input {
            StepInput::Init(init) => {
                let mut init = init.clone();
                init.protocol_options.revision = self.revision;
                take_step(host, header, StepInput::Init(&init), &mut self.output)
            }
            StepInput::Input(_) | StepInput::DiskSpace(_) => take_step(host, header, input, &mut self.output),
        };
        let result = with_input(line, take).map_err(unsound)?;
        let result =
            if host.runtime().capabilities().virtual_time { result } else { Err(ProtocolError::NoVirtualTime) };
        let is_revision_assumed = self.is_revision_assumed;
        let differs = |then: &[u8], now: &[u8]| {
            let (line, then, now) = (Quoted::new(line.as_bytes()), Quoted::new(then), Quoted::new(now));
            ReplayStop::Difference(Box::new(ReplayDifference {
                node: name,
                event,
                line,
                then,
                now,
                is_revision_assumed,
            }))
        };
        if let Some(supervisor) = host.stepped().and_then(|process| process.supervisor()) {
            supervisor.disk_calls.clear();
        }
        let is_first = !std::mem::replace(&mut self.has_run, true);
        result.map_err(|error| match error {
            ProtocolError::Died { .. } | ProtocolError::NoVirtualTime | ProtocolError::NoSupervisor(_) if is_first => {
                ReplayStop::NotStarted { node: name, error: Box::new(error) }
            }
            _ => differs(b"", error.to_string().as_bytes()),
        })?;
        let mut found = self.output.lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let mut expected = outputs.iter().map(|line| line.as_bytes());
        loop {
            match (expected.next(), found.next()) {
                (None, None) => break,
                (then, now) if then == now => {}
                (then, now) => return Err(differs(then.unwrap_or_default(), now.unwrap_or_default())),
            }
        }
        for (place, effect) in self.output.effects.drain(..).enumerate() {
            if let NodeOutput::Disk(DiskOutput::Rename { file, to }) = effect {
                self.renames.push((place, file, to));
            }
        }
        Ok(())
    }

    /// Executes the renames of the last step that were among its first `outputs` outputs.
    fn rename(&mut self, outputs: usize) -> Result<(), SystemError> {
        for (_, file, to) in self.renames.drain(..).filter(|(place, ..)| *place < outputs) {
            self.files.rename(file.as_str(), to.as_str())?;
        }
        Ok(())
    }

    fn die(&mut self, after: Option<usize>, files: &[(FileName, u64)]) -> Result<(), SystemError> {
        if self.takes_no_steps() {
            // The program never ran here.
            return Ok(());
        }
        self.rename(after.unwrap_or(usize::MAX))?;
        if let Some(mut host) = self.host.take() {
            host.kill();
            // The trace does not describe the files of programs that do not speak the node protocol.
            if !host.runtime().capabilities().node_protocol {
                return Ok(());
            }
        }
        self.files.remove_others(|name| files.iter().any(|(file, _)| file.as_str() == name))?;
        for (file, length) in files {
            self.files.cut(file.as_str(), *length)?;
        }
        Ok(())
    }

    /// Applies a disk fault to the files of a node. What the node itself noticed of it is on the recorded lines.
    fn disk_fault(&mut self, fault: &str, file: Option<String>) -> Result<(), SystemError> {
        self.rename(usize::MAX)?;
        let file = file.unwrap_or_else(|| FileName::log().to_string());
        match fault.split_once(' ') {
            Some(("flip", offset)) => {
                // Only a file that is found there counts, because the trace may name any path.
                let length =
                    self.files.all_files()?.into_iter().find(|(path, _)| *path == file).map_or(0, |(_, length)| length);
                let offset = offset.parse().ok().filter(|offset| *offset < length);
                if let Some(offset) = offset {
                    self.files.flip(&file, offset)?;
                }
                Ok(())
            }
            None if fault == "wipe" => self.files.wipe().map(drop),
            Some(_) | None => Ok(()),
        }
    }
}

/// The node of a recording: a machine without a host.
struct NodeByHand {
    machine: Option<Box<dyn AnyMachine>>,
    /// The outputs of the machine since the last flush.
    pending: Outputs,
    /// What the machine has output or refused, and the recording has to say next.
    expected: VecDeque<String>,
    /// The result, if the recording ends here.
    result: RecordingReplay,
    /// The revision for a recording that names none.
    assumed: Revision,
    is_revision_assumed: bool,
}

impl NodeByHand {
    fn new(node: NodeName, assumed: Revision) -> Self {
        let result = RecordingReplay { node, inputs: 0, outputs: 0, end: RecordingEnd::Whole };
        Self {
            machine: None,
            pending: Outputs::default(),
            expected: VecDeque::new(),
            result,
            assumed,
            is_revision_assumed: false,
        }
    }

    /// Returns whether the machine has refused an input or panicked, and nothing is left to compare.
    fn is_over(&self) -> bool {
        matches!(self.result.end, RecordingEnd::Refused(_) | RecordingEnd::Panicked) && self.expected.is_empty()
    }

    fn has_only_refusal_left(&self) -> bool {
        matches!(self.result.end, RecordingEnd::Refused(_)) && self.expected.len() == 1
    }

    fn take(&mut self, line: usize, what: SavedNodeEvent<'_>, spawner: &dyn Spawner) -> Result<(), ReplayStop> {
        if !matches!(what, SavedNodeEvent::Output(_) | SavedNodeEvent::InputRefused(_)) {
            self.compare(line, None)?;
        }
        let taken = match what {
            SavedNodeEvent::StartedByHand(start) => self.start(*start, spawner),
            SavedNodeEvent::Step { line, outputs } if outputs.is_empty() => {
                let take = |header: StepHeader, input: StepInput<'_>| match input {
                    StepInput::Input(input) => self.step(header.now, input),
                    StepInput::Init(_) | StepInput::DiskSpace(_) => {
                        Err("a standalone node never receives this line".to_owned())
                    }
                };
                with_input(line, take).and_then(|taken| taken)
            }
            SavedNodeEvent::Flushed(outputs) => match (self.flush(), outputs) {
                (Ok(()), Some(outputs)) if !self.is_over() => {
                    for output in outputs {
                        self.compare_output(line, output)?;
                    }
                    return self.compare(line, None);
                }
                (flushed, _) => flushed,
            },
            SavedNodeEvent::Output(output) => return self.compare_output(line, output),
            // The reason is not compared, because another release may word it differently.
            SavedNodeEvent::InputRefused(_) if self.has_only_refusal_left() => {
                self.expected.clear();
                return Ok(());
            }
            SavedNodeEvent::InputRefused(why) => return self.compare(line, Some(&refusal(&why))),
            SavedNodeEvent::Started { .. }
            | SavedNodeEvent::ThreadsPlanned(_)
            | SavedNodeEvent::Step { .. }
            | SavedNodeEvent::Died { .. }
            | SavedNodeEvent::Disk { .. }
            | SavedNodeEvent::DiskOrdered(_) => Err("a standalone node never has this event".to_owned()),
        };
        Ok(taken.map_err(|why| TraceError::Recording { line, why })?)
    }

    fn start(&mut self, start: MachineStart, spawner: &dyn Spawner) -> Result<(), String> {
        let MachineStart { at, protocol, revision, mut setup, session, records } = start;
        let unknown = || format!("unknown protocol `{protocol}`; the protocols are {}", Protocol::names().join(", "));
        let protocol = spawner.protocol_named(&protocol).ok_or_else(unknown)?;
        let records: Result<Vec<_>, _> = records.iter().map(const_hex::decode).collect();
        let records = records.map_err(|_| "a log record must consist of hexadecimal digits")?;
        let program = match session {
            Some(session) => node::client_in_session(protocol.consistency, session),
            None => node::server(protocol),
        };
        setup.protocol_options.revision = revision.unwrap_or(self.assumed);
        self.is_revision_assumed = self.result.node.is_server() && revision.is_none();
        self.machine = Some((program.machine)(setup));
        self.step(at, AnyInput::Start { records: &records })
    }

    fn step(&mut self, now: Time, input: AnyInput<'_>) -> Result<(), String> {
        self.result.inputs += 1;
        self.result.end = RecordingEnd::Unanswered;
        if let Some(Err(error)) = self.run(|machine, outputs| machine.step(now, input, outputs))? {
            self.expected.push_back(refusal(&error.to_string()));
            self.result.end = RecordingEnd::Refused(error.to_string());
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), String> {
        self.result.end = RecordingEnd::Whole;
        if self.run(|machine, outputs| machine.flush(outputs))?.is_some() {
            let mut lines = Vec::new();
            for output in self.pending.drain() {
                write_output(&mut lines, self.result.node, &output);
            }
            self.expected.extend(String::from_utf8_lossy(&lines).lines().map(str::to_owned));
        }
        Ok(())
    }

    /// Lets the machine work. Returns `None` if it panics: the recorded node may have done so, which is a result.
    fn run<T>(&mut self, work: impl FnOnce(&mut dyn AnyMachine, &mut Outputs) -> T) -> Result<Option<T>, String> {
        let machine = self.machine.as_deref_mut().ok_or("the node was never started")?;
        let result = catch_unwind(AssertUnwindSafe(|| work(machine, &mut self.pending)));
        Ok(result.inspect_err(|_| self.result.end = RecordingEnd::Panicked).ok())
    }

    fn compare_output(&mut self, line: usize, recorded: &str) -> Result<(), ReplayStop> {
        self.result.outputs += 1;
        self.compare(line, Some(recorded))
    }

    /// Compares what the recording says next with what the machine did next. `None` is the end of the outputs.
    fn compare(&mut self, line: usize, recorded: Option<&str>) -> Result<(), ReplayStop> {
        let now = self.expected.pop_front();
        if now.as_deref() == recorded {
            return Ok(());
        }
        let recorded = recorded.unwrap_or("no more output").to_owned();
        let nothing = if recorded.starts_with(&refusal("")) { "the input is accepted" } else { "no more output" };
        let now = now.unwrap_or_else(|| nothing.to_owned());
        Err(ReplayStop::RecordingDifference { line, recorded, now, is_revision_assumed: self.is_revision_assumed })
    }
}

fn refusal(why: &str) -> String {
    format!("the input is rejected: {why}")
}
