//! Replays the recording of a standalone node, on a state machine in memory.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::machine::{AnyInput, AnyMachine, Outputs};
use splitbrain_core::trace::{MachineStart, SavedEvent, SavedNodeEvent, SavedTrace, TraceError, write_output};
use splitbrain_core::wire::control::Revision;
use splitbrain_core::wire::envelope::StepHeader;
use splitbrain_protocols::Protocol;
use splitbrain_protocols::node::{self, StepInput};

use crate::hosts::{Interruption, Spawner};
use crate::replay::input::with_input;
use crate::replay::outcome::{RecordingEnd, RecordingReplay, ReplayStop};

/// Replays a recording until it ends, or the machine rejects an input or panics.
pub(super) fn replay_recording(
    mut trace: SavedTrace<'_>,
    name: NodeName,
    assumed: Revision,
    spawner: &dyn Spawner,
    interruption: &Interruption,
) -> Result<RecordingReplay, ReplayStop> {
    let mut node = StandaloneReplay::new(name, assumed);
    while !node.is_over()
        && let Some(SavedEvent { line, what, .. }) = trace.next_event()?
    {
        if let Some(reason) = interruption.early_end() {
            return Err(ReplayStop::Early(reason));
        }
        node.replay_event(line, what, spawner)?;
    }
    Ok(node.result)
}

/// The node of a recording: a machine without a host.
struct StandaloneReplay {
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

impl StandaloneReplay {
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

    /// Gives the machine a recorded input, or compares a recorded output. `line` is the event's line in the file.
    fn replay_event(&mut self, line: usize, what: SavedNodeEvent<'_>, spawner: &dyn Spawner) -> Result<(), ReplayStop> {
        // All outputs of the machine must have appeared in the recording before its next input.
        if !matches!(what, SavedNodeEvent::Output(_) | SavedNodeEvent::InputRefused(_)) {
            self.compare(line, None)?;
        }
        let taken = match what {
            SavedNodeEvent::StartedByHand(start) => self.start(*start, spawner),
            SavedNodeEvent::Step { line, outputs, .. } if outputs.is_empty() => {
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
        if result.is_err() {
            self.result.end = RecordingEnd::Panicked;
        }
        Ok(result.ok())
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
