//! Replays a saved trace: every node receives the same lines as in the run, and must put out the same lines.
//!
//! If a node does not, it has an input that is on no line: a clock, a random number, a file, or the order of a hash
//! table. A replay has no network and no script, and the disk is changed as the trace says.

use std::collections::BTreeMap;
use std::io::BufRead;

use crate::base::{NodeName, SystemError, Time, Verdict};
use crate::cluster::disk::NodeFiles;
use crate::cluster::hosts::{Beginning, Host, Interruption, LineCapture, NodeStart, ServerProgram, Spawner, take_step};
use crate::cluster::protocol_error::{ProtocolError, Quoted};
use crate::cluster::run_error::RunError;
use crate::node::{NodeOutput, StepInput, StepOutput};
use crate::protocol::PROTOCOLS;
use crate::trace::{Ending, SavedEvent, SavedNodeEvent, SavedTrace, TraceError};
use crate::wire::StateChange;
use crate::wire::control::{Init, Revision};
use crate::wire::disk::{DiskOutput, FileName};
use crate::wire::envelope::{LineToNode, StepHeader, kind_of};

/// The result of a replay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TraceReplay {
    /// The number of steps.
    pub steps: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// How the recorded run ended.
    pub ending: Ending,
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
    #[error("its event {event} is not one of a run: {reason}")]
    Unsound {
        /// The number of the event.
        event: u64,
        /// Why the event is impossible.
        reason: String,
    },
    /// A node ran a program with a network of its own, of which the record does not say how it was started.
    #[error("{0} ran a program that talks TCP or UDP: such a record can be shown (`master show`), and not replayed")]
    Networked(NodeName),
    /// A node put out other lines than in the run.
    #[error("{0}")]
    Difference(Box<ReplayDifference>),
    /// The replay was interrupted, or took too long.
    #[error("{0}")]
    Early(RunError),
}

/// A node that received the same lines as in the run and put out others.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{node} does not do again what it did: it was given the same lines, up to event {event}, and has an input that is \
     on none of them (a clock, a random number, a file of its own, the order of a hash table)\n  given: {line}\n  \
     then:  {then}\n  now:   {now}"
)]
pub struct ReplayDifference {
    /// The node.
    pub node: NodeName,
    /// The number of the event.
    pub event: u64,
    /// The line that the node received.
    pub line: Quoted,
    /// The first line that differs, as the node put it out in the run.
    pub then: Quoted,
    /// The line that the node put out instead in the replay.
    pub now: Quoted,
}

/// A function that inspects a node after a step. It gets the number of the event, the name of the node, the node, and
/// what the step has changed.
pub type NodeLook<'l> = dyn FnMut(u64, NodeName, &mut dyn Host, &StateChange) + 'l;

/// Replays a saved trace with nodes from `spawner`, and calls `look` after each step of a node. `interruption` may end
/// the replay early.
///
/// # Errors
/// If a node puts out other lines, the file is no trace, a node cannot be started, or the replay has to end early.
pub fn replay(
    input: impl BufRead,
    spawner: &mut dyn Spawner,
    interruption: &Interruption,
    look: &mut NodeLook<'_>,
) -> Result<TraceReplay, ReplayStop> {
    // An early end kills nodes, which then seem to put out other lines. The early end is the true reason.
    let true_reason = |stop: ReplayStop| interruption.early_end().map_or(stop, ReplayStop::Early);
    let mut trace = SavedTrace::new(input)?;
    let mut nodes: BTreeMap<NodeName, ReplayedNode> = BTreeMap::new();
    let mut replayed = TraceReplay::default();
    while let Some(SavedEvent { event, node: name, what }) = trace.next_event()? {
        if let Some(reason) = interruption.early_end() {
            return Err(ReplayStop::Early(reason));
        }
        let unsound = |reason: &str| ReplayStop::Unsound { event, reason: reason.to_owned() };
        if let SavedNodeEvent::Started { protocol, run, revision } = what {
            let node = nodes.entry(name).or_insert_with(|| ReplayedNode::new(spawner.files(name)));
            // A program of the user's must get the very line that it got in the run.
            node.revision = if run.is_none() { revision } else { Revision::default() };
            let program = program_of(protocol, run, spawner).ok_or_else(|| unsound("there is no such protocol"))?;
            // A program with a network of its own takes no steps, and would run outside of any network here.
            node.program = Some(program);
            continue;
        }
        let node = nodes.get_mut(&name).ok_or_else(|| unsound("the node was never started"))?;
        match what {
            SavedNodeEvent::Started { .. } => unreachable!("handled above"),
            SavedNodeEvent::Step { line, outputs } => {
                if let Some(program) = node.program.take() {
                    if outputs.first().is_some_and(|answer| answer.contains(r#""network":"ip""#)) {
                        return Err(ReplayStop::Networked(name));
                    }
                    let lines = LineCapture::Wanted;
                    let beginning = beginning_in(line).map_err(|error| unsound(&error.to_string()))?;
                    let start = NodeStart { name, program: &program, files: &node.files, lines, beginning };
                    node.host = Some(spawner.spawn(start).map_err(|error| true_reason(error.into()))?);
                }
                node.step(name, event, line, &outputs).map_err(true_reason)?;
                let host = node.host.as_mut().expect("it has taken a step");
                look(event, name, &mut **host, &node.output.changes);
                replayed.steps += 1;
            }
            SavedNodeEvent::Died { after, files } => node.die(after, &files)?,
            SavedNodeEvent::Disk { fault } => node.disk_fault(&fault)?,
        }
    }
    let has_network = |node: &ReplayedNode| matches!(node.program, Some(ServerProgram::Command(..)));
    if let (Ending::End, Some((name, _))) = (trace.ending(), nodes.iter().find(|(_, node)| has_network(node))) {
        return Err(ReplayStop::Networked(*name));
    }
    replayed.nodes = nodes.len();
    replayed.ending = trace.ending().clone();
    Ok(replayed)
}

fn program_of(protocol: Option<String>, run: Option<Vec<String>>, spawner: &dyn Spawner) -> Option<ServerProgram> {
    match (protocol, run) {
        (_, Some(words)) => Some(ServerProgram::Command(words, None)),
        (Some(name), None) => spawner.protocol_named(&name).map(ServerProgram::Protocol),
        // The node is a client. Clients do not depend on the protocol of the servers.
        (None, None) => Some(ServerProgram::Protocol(&PROTOCOLS[0])),
    }
}

/// Returns what the line with `init`, the first of a node, says of its beginning.
fn beginning_in(line: &str) -> serde_json::Result<Beginning> {
    let LineToNode { now, body, .. } = serde_json::from_str(line)?;
    let Init { seed, incarnation, .. } = serde_json::from_str(body)?;
    Ok(Beginning { now: now.unwrap_or(Time(0)), seed, incarnation })
}

/// A node of the trace, and its files.
struct ReplayedNode {
    files: NodeFiles,
    /// The program of a node that was started and has not taken a step yet.
    program: Option<ServerProgram>,
    /// The rules that the node followed in the run. They are not on its lines.
    revision: Revision,
    host: Option<Box<dyn Host>>,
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
            Self::Unreadable(_) | Self::Unsound { .. } | Self::Networked(_) => Verdict::Mistake,
            Self::System(_) => Verdict::Environment,
            Self::Early(reason) => reason.verdict(),
        }
    }
}

impl ReplayedNode {
    fn new(files: NodeFiles) -> Self {
        Self {
            files,
            program: None,
            revision: Revision::default(),
            host: None,
            renames: Vec::new(),
            output: StepOutput::default(),
        }
    }

    fn step(&mut self, name: NodeName, event: u64, line: &str, outputs: &[&str]) -> Result<(), ReplayStop> {
        // The node takes another step, so all outputs of the last one have happened.
        self.rename(usize::MAX)?;
        let unsound = |reason: String| ReplayStop::Unsound { event, reason };
        let host = self.host.as_mut().ok_or_else(|| unsound("a dead node takes no step".to_owned()))?;
        let down: LineToNode<'_> = serde_json::from_str(line).map_err(|error| unsound(error.to_string()))?;
        let header = down.now.zip(down.step).map(|(now, step)| StepHeader { now, step });
        let header = header.ok_or_else(|| unsound("the line is no step".to_owned()))?;
        let kind = kind_of(down.body).map_err(|error| unsound(error.to_string()))?;
        let take = |input: StepInput<'_>| match input {
            StepInput::Init(init) => {
                let mut init = init.clone();
                init.protocol_options.revision = self.revision;
                take_step(host, header, StepInput::Init(&init), &mut self.output)
            }
            StepInput::Input(_) | StepInput::DiskSpace(_) => take_step(host, header, input, &mut self.output),
        };
        let result = StepInput::read(&down, &kind, take).map_err(|error| unsound(error.to_string()))?;
        let result = if host.as_wall_clock_program().is_some() { Err(ProtocolError::NoVirtualTime) } else { result };
        let differs = |then: &[u8], now: &[u8]| {
            let (line, then, now) = (Quoted::new(line.as_bytes()), Quoted::new(then), Quoted::new(now));
            ReplayStop::Difference(Box::new(ReplayDifference { node: name, event, line, then, now }))
        };
        result.map_err(|error| differs(b"", error.to_string().as_bytes()))?;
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

    /// Carries out the renames of the last step that were among its first `outputs` outputs.
    fn rename(&mut self, outputs: usize) -> Result<(), SystemError> {
        for (_, file, to) in self.renames.drain(..).filter(|(place, ..)| *place < outputs) {
            self.files.rename(file.as_str(), to.as_str())?;
        }
        Ok(())
    }

    fn die(&mut self, after: Option<usize>, files: &[(FileName, u64)]) -> Result<(), SystemError> {
        if matches!(self.program, Some(ServerProgram::Command(..))) {
            // The program never ran here.
            return Ok(());
        }
        self.rename(after.unwrap_or(usize::MAX))?;
        if let Some(mut host) = self.host.take() {
            host.kill();
            // The trace does not describe the files of programs that do not speak the node protocol.
            if !host.speaks_node_protocol() {
                return Ok(());
            }
        }
        self.files.remove_others(|name| files.iter().any(|(file, _)| file.as_str() == name))?;
        files.iter().try_for_each(|(file, length)| self.files.cut(file.as_str(), *length))
    }

    /// Applies a disk fault to the files of a node. What the node itself noticed of it is on the recorded lines.
    fn disk_fault(&mut self, fault: &str) -> Result<(), SystemError> {
        self.rename(usize::MAX)?;
        let log = FileName::log();
        match fault.split_once(' ') {
            Some(("flip", offset)) => {
                let length = self.files.length(log.as_str())?.unwrap_or(0);
                let offset = offset.parse().ok().filter(|offset| *offset < length);
                offset.map_or(Ok(()), |offset| self.files.flip(log.as_str(), offset))
            }
            None if fault == "wipe" => self.files.remove_others(|_| false),
            Some(_) | None => Ok(()),
        }
    }
}
