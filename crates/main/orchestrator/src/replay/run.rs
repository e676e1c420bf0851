//! Replays the trace of a run: starts its nodes, repeats their steps, and applies deaths and disk faults to their files.

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, SystemError, Time};
use splitbrain_core::fault::LookupFault;
use splitbrain_core::trace::{Ending, SavedEvent, SavedNodeEvent, SavedTrace};
use splitbrain_core::wire::StateChange;
use splitbrain_core::wire::control::{Init, Revision};
use splitbrain_core::wire::disk::{DiskOutput, FileName};
use splitbrain_core::wire::envelope::LineToNode;
use splitbrain_core::wire::program_disk::{DiskOrder, DiskSetup};
use splitbrain_protocols::node::{NodeOutput, StepInput, StepOutput};

use crate::disk::NodeFiles;
use crate::hosts::{Beginning, Host, Interruption, LineCapture, NodeStart, Spawner, take_step};
use crate::node_spec::{NodeSpec, OptionRequirement, ServerProgram};
use crate::protocol_error::{ProtocolError, Quoted};
use crate::replay::input::with_input;
use crate::replay::outcome::{ReplayDifference, ReplayStop, TraceReplay};

/// A function that inspects a node after a step. It gets the number of the event, the name of the node, the node, and
/// what the step has changed.
type StepInspector<'l> = dyn FnMut(u64, NodeName, &mut dyn Host, &StateChange) -> Result<(), SystemError> + 'l;

/// The nodes that are replayed. Each node gets its inputs from the trace, so it needs no other.
#[derive(Clone, Copy)]
pub enum ReplayedNodes {
    /// All servers and clients.
    All,
    /// The servers that are state machines of a protocol.
    BuiltInServers,
    /// The servers that a `run` line has started.
    UserServers,
}

impl ReplayedNodes {
    fn includes(self, node: NodeName, runs_user_program: bool) -> bool {
        match self {
            Self::All => true,
            Self::BuiltInServers => node.is_server() && !runs_user_program,
            Self::UserServers => node.is_server() && runs_user_program,
        }
    }
}

/// Replays the events of the selected nodes, up to the first difference.
pub(super) fn replay_run(
    mut trace: SavedTrace<'_>,
    selection: ReplayedNodes,
    assumed: Revision,
    spawner: &mut dyn Spawner,
    interruption: &Interruption,
    inspect: &mut StepInspector<'_>,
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
        if let SavedNodeEvent::Started { protocol, run, share, revision } = what {
            let new = || ReplayedNode { files: spawner.files(name), ..ReplayedNode::default() };
            let node = nodes.entry(name).or_insert_with(new);
            node.is_skipped = !selection.includes(name, run.is_some());
            // A user program must get the very line that it got in the run.
            node.revision = if run.is_none() { revision.unwrap_or(assumed) } else { Revision::default() };
            node.is_revision_assumed = name.is_server() && run.is_none() && revision.is_none();
            let program = program_of(protocol, run, share, spawner).ok_or_else(|| unsound("unknown protocol"))?;
            // The node starts at its first step: a program with a network of its own takes none, and must not run here.
            node.program = Some(program);
            node.steps = 0;
            node.disk = None;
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
            // The later steps of such a program are saved in a form that a replay cannot read.
            SavedNodeEvent::Step { outputs, .. } if node.program.is_some() && announces_network(&outputs) => {
                return Err(ReplayStop::Networked(name));
            }
            SavedNodeEvent::Step { .. } if node.is_skipped => node.program = None,
            // A step in lockstep ends with `done`. Only a program in real time has steps without output.
            SavedNodeEvent::Step { outputs, .. } if node.program.is_some() && outputs.is_empty() => {
                node.is_in_real_time = true;
            }
            _ if node.is_skipped || node.is_in_real_time => {}
            SavedNodeEvent::Step { line, outputs, backlog } => {
                if let Some(program) = node.program.take() {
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
                if let Some(supervisor) = node.host.as_mut().and_then(|host| host.stepped()?.supervisor()) {
                    supervisor.backlog = backlog;
                }
                node.step(name, event, line, &outputs).map_err(true_reason)?;
                let host = node.host.as_mut().expect("it has taken a step");
                inspect(event, name, &mut **host, &node.output.changes)?;
                replayed.steps += 1;
            }
            SavedNodeEvent::Died { after, files } => node.die(after, &files)?,
            SavedNodeEvent::Disk { fault, file } => node.disk_fault(&fault, file)?,
            SavedNodeEvent::DiskOrdered(order) => match (*order, &mut node.host) {
                (DiskOrder::Begin(setup), _) => node.disk = Some(setup),
                (order, Some(host)) => {
                    let is_supervised = host.runtime().capabilities().supervisor;
                    let supervisor = if is_supervised { host.stepped() } else { None };
                    let Some(supervisor) = supervisor else {
                        return Err(unsound("the node has no supervisor"));
                    };
                    supervisor.order_disk(&order).map_err(|error| true_reason(unsound(&error.to_string())))??;
                }
                (_, None) => return Err(unsound("a dead node cannot get an order")),
            },
        }
    }
    check_all_replayed(&nodes, trace.ending(), replayed.steps)?;
    replayed.nodes = nodes.len();
    replayed.ending = trace.ending().clone();
    Ok(replayed)
}

/// Returns whether the outputs of a node's first step say that its program has a network of its own.
fn announces_network(outputs: &[&str]) -> bool {
    outputs.first().is_some_and(|response| response.contains(r#""network":"ip""#))
}

/// Fails if a selected node could not be replayed, so that a partial replay does not count as a success.
fn check_all_replayed(nodes: &BTreeMap<NodeName, ReplayedNode>, ending: &Ending, steps: u64) -> Result<(), ReplayStop> {
    if let Some((&node, _)) = nodes.iter().find(|(_, node)| node.is_in_real_time) {
        return Err(ReplayStop::RealTime { node, other_steps: steps });
    }
    // A run that stopped early may have done so before the first step of any program.
    if *ending == Ending::End
        && let Some((&name, _)) = nodes.iter().find(|(_, node)| node.takes_no_steps())
    {
        return Err(ReplayStop::Networked(name));
    }
    Ok(())
}

fn program_of(
    protocol: Option<String>,
    run: Option<Vec<String>>,
    shared: Vec<String>,
    spawner: &dyn Spawner,
) -> Option<ServerProgram> {
    match (protocol, run) {
        (_, Some(words)) => Some(ServerProgram::User(NodeSpec { words, shared, ..NodeSpec::default() }.into())),
        (Some(name), None) => spawner.protocol_named(&name).map(ServerProgram::Protocol),
        // The node is a client. Clients do not depend on the protocol of the servers.
        (None, None) => Some(ServerProgram::default()),
    }
}

/// Returns what the line with `init`, the first of a node, says of its beginning.
fn beginning_in(line: &str) -> serde_json::Result<Beginning> {
    let LineToNode { now, date, body, .. } = serde_json::from_str(line)?;
    let Init { seed, incarnation, .. } = serde_json::from_str(body)?;
    Ok(Beginning {
        lookups: LookupFault::Heal,
        now: now.unwrap_or(Time(0)),
        date,
        seed,
        incarnation,
        wiped_after: None,
        may_have_disk: false,
        may_be_wiped: false,
    })
}

/// Returns the first recorded line that differs from the replayed one, and that one. A missing line is empty.
fn first_difference<'l>(recorded: &[&'l str], replayed: &'l [u8]) -> Option<(&'l [u8], &'l [u8])> {
    let mut recorded = recorded.iter().map(|line| line.as_bytes());
    let mut replayed = replayed.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    loop {
        match (recorded.next(), replayed.next()) {
            (None, None) => return None,
            (old, new) if old == new => {}
            (old, new) => return Some((old.unwrap_or_default(), new.unwrap_or_default())),
        }
    }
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
    /// Whether it is not among the selected nodes.
    is_skipped: bool,
    /// Whether it ran in real time. All its later events are skipped.
    is_in_real_time: bool,
    /// The renames of its last step, each with its position among the outputs. They are done when it is known that the
    /// node did not crash before them.
    renames: Vec<(usize, FileName, FileName)>,
    output: StepOutput,
}

impl ReplayedNode {
    /// Returns whether the node's program was started and has never taken a step, as one with sockets in real time.
    fn takes_no_steps(&self) -> bool {
        !self.has_run && matches!(self.program, Some(ServerProgram::User(_)))
    }

    /// Gives the node a recorded input `line`, and checks that it responds with the recorded `outputs`.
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
            ReplayStop::Difference(Box::new(ReplayDifference {
                node: name,
                event,
                line: Quoted::new(line.as_bytes()),
                then: Quoted::new(then),
                now: Quoted::new(now),
                is_revision_assumed,
            }))
        };
        if let Some(supervisor) = host.stepped().and_then(|process| process.supervisor()) {
            supervisor.disk_calls.clear();
        }
        let is_first = !self.has_run;
        self.has_run = true;
        result.map_err(|error| match error {
            ProtocolError::Died { .. }
            | ProtocolError::NoVirtualTime
            | ProtocolError::NoSupervisor(_)
            | ProtocolError::HostRefused { .. }
                if is_first =>
            {
                ReplayStop::NotStarted { node: name, error: Box::new(error) }
            }
            _ => differs(b"", error.to_string().as_bytes()),
        })?;
        if let Some((recorded, replayed)) = first_difference(outputs, &self.output.lines) {
            return Err(differs(recorded, replayed));
        }
        for (index, effect) in self.output.effects.drain(..).enumerate() {
            if let NodeOutput::Disk(DiskOutput::Rename { file, to }) = effect {
                self.renames.push((index, file, to));
            }
        }
        Ok(())
    }

    /// Executes the renames of the last step that were among its first `outputs` outputs.
    fn rename(&mut self, outputs: usize) -> Result<(), SystemError> {
        for (_, file, to) in self.renames.drain(..).filter(|(index, ..)| *index < outputs) {
            self.files.rename(file.as_str(), to.as_str())?;
        }
        Ok(())
    }

    /// Kills the node, and truncates its files to the recorded lengths. `after` counts the outputs before a crash.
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
                let files = self.files.all_files()?;
                if let Some((_, length)) = files.iter().find(|(path, _)| *path == file)
                    && let Ok(offset) = offset.parse::<u64>()
                    && offset < *length
                {
                    self.files.flip(&file, offset)?;
                }
                Ok(())
            }
            Some(("truncate", length)) if self.files.all_files()?.iter().any(|(path, _)| *path == file) => {
                length.parse().map_or(Ok(()), |length| self.files.cut(&file, length))
            }
            None if fault == "wipe" => self.files.wipe().map(drop),
            Some(_) | None => Ok(()),
        }
    }
}
