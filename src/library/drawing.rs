//! Executes a run again with a trace, and draws it.

use std::io::{self, Write};

use splitbrain_core::base::{NodeName, SystemError, Verdict};
use splitbrain_core::trace::{Memory, Sink, TraceLines};
use splitbrain_core::wire::control::Revision;
use splitbrain_diagram::{Diagram, Drawing, DrawingSource, read_diagram};
use splitbrain_explore::{FirstFailure, catch_quietly};
use splitbrain_orchestrator::{
    Host, InMemory, Interruption, NodeFiles, NodeStart, ReplayedNodes, Spawner, replay_states,
};
use splitbrain_protocols::Protocol;

use crate::library::script::ScriptRun;

/// The length of a trace from which on further events are left out. A failing test must not run out of memory.
const MAX_TRACE_BYTES: usize = 32 * 1024 * 1024;

impl ScriptRun {
    /// Returns the source of this run's drawing. `is_same` tells by the transcript of the second execution whether that
    /// has repeated the first.
    pub(super) fn into_source(self, is_same: impl Fn(&str) -> bool + Send + Sync + 'static) -> DrawingSource {
        DrawingSource::new(move || Drawing::new(self.name(), self.diagram(&is_same)))
    }

    fn diagram(&self, is_same: &dyn Fn(&str) -> bool) -> Diagram {
        let trace = Memory::default();
        let broken = FirstFailure::default();
        let lines = TraceLines::new(Sink::new("memory", BoundedTrace(trace.clone()))).expect("memory takes everything");
        let outcome = catch_quietly(|| self.execute(&broken, Some(Box::new(lines))));
        let trace = trace.text();
        let mut diagram = read_diagram(trace.as_bytes())
            .unwrap_or_else(|error| Diagram { missing: Some(error.to_string()), ..Diagram::default() });
        let invariant = broken.time().zip(broken.take());
        if let Some((at, failure)) = &invariant {
            diagram.add_finding(*at, &failure.text);
        }
        match &outcome {
            Err(panic) => diagram.add_finding(diagram.end, &format!("a server panicked: {panic}")),
            Ok(outcome) if !is_same(&outcome.transcript) => {
                let text = "the run diverged when it was repeated for the diagram: a server is not deterministic";
                diagram.failed_test = Some(text.to_owned());
                diagram.missing = Some(text.to_owned());
            }
            // The trace lacks the reason if the script has an error, or if the run is too long.
            Ok(outcome) if outcome.verdict > Verdict::Undecided && invariant.is_none() => {
                let is_gap = |line: &str| ["note", "warning", "undecided", " "].iter().any(|it| line.starts_with(it));
                let reason = outcome.reported.lines().find(|line| !is_gap(line));
                diagram.failed_test = reason.map(str::to_owned);
            }
            Ok(_) => {}
        }
        self.add_states(&mut diagram, &trace);
        diagram
    }

    /// Adds what the servers held after each step, by replaying the trace.
    fn add_states(&self, diagram: &mut Diagram, trace: &str) {
        let mut nodes = ReplayedInMemory(self.options.protocol);
        let mut add = |state| {
            diagram.states.push(state);
            Ok(())
        };
        let replayed = catch_quietly(|| {
            let servers = ReplayedNodes::BuiltInServers;
            replay_states(trace.as_bytes(), servers, Revision::Latest, &mut nodes, &Interruption::default(), &mut add)
        });
        let stop = match replayed {
            Ok(result) => result.err().map(|stop| stop.to_string()),
            Err(panic) => Some(format!("a server panicked: {panic}")),
        };
        if let Some(stop) = stop {
            diagram.missing.get_or_insert(format!("server states are missing for the end of the run: {stop}"));
        }
    }
}

/// A trace in memory that drops all lines after [`MAX_TRACE_BYTES`]. Each write is a whole line.
struct BoundedTrace(Memory);

impl Write for BoundedTrace {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.0.length() < MAX_TRACE_BYTES { self.0.write(line) } else { Ok(line.len()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Starts nodes in memory, with the protocol of the run if it has one: a trace has only the name of a user's protocol.
struct ReplayedInMemory(Option<&'static Protocol>);

impl Spawner for ReplayedInMemory {
    fn protocol_named(&self, name: &str) -> Option<&'static Protocol> {
        self.0.or_else(|| Protocol::named(name))
    }

    fn files(&mut self, name: NodeName) -> NodeFiles {
        InMemory.files(name)
    }

    fn spawn(&mut self, node: NodeStart<'_>) -> Result<Box<dyn Host>, SystemError> {
        InMemory.spawn(node)
    }
}
