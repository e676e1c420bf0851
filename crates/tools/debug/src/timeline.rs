//! Observes the trace: in the survey to find the point at which to stop, and later to check that the run repeats.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::str::FromStr;
use std::sync::{Arc, Mutex, OnceLock};

use splitbrain_container::debug_link::NodeMoment;
use splitbrain_core::base::{NodeName, Span, SystemError, Time};
use splitbrain_core::trace::{Death, Event, EventHeader, NodeEvent, Observer, ScriptEvent, StopReason, TraceHash};

/// Where the user wants a run to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopPoint {
    /// At the first failure, or else at the end.
    Failure,
    /// At the first instruction of the program that [`StopPoint::Failure`] would show, before any restart.
    Start,
    /// After all that happens at this time.
    Time(Time),
    /// Before this line of the script first runs.
    Line(usize),
}

impl FromStr for StopPoint {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "start" {
            return Ok(Self::Start);
        }
        if let Ok(line) = text.parse() {
            return Ok(Self::Line(line));
        }
        let span: Span = text.parse().or(Err("expected a time such as 2.5s, a line number such as 8, or `start`"))?;
        Ok(Self::Time(Time(span.0)))
    }
}

/// What the survey has seen up to the stop point.
#[derive(Debug, Default)]
pub struct SurveyedTrace {
    pub has_reached_point: bool,
    /// The hash of the trace after each event.
    pub hashes: Vec<u128>,
    pub now: Time,
    /// The end of each node's last step.
    pub nodes: BTreeMap<NodeName, NodeMoment>,
    pub dead_nodes: BTreeSet<NodeName>,
    /// What `nodes` was before the last command.
    pub before_command: BTreeMap<NodeName, NodeMoment>,
    /// The line number and the text of the last command.
    pub command: (usize, String),
    /// What `command` was at the start of each program that runs at a node, by its number.
    starters: BTreeMap<u64, (usize, String)>,
    /// The first line of the first failure.
    pub failure: Option<String>,
    /// The node whose program has exited during the last command, or that has stopped the run.
    pub suspect: Option<NodeName>,
}

impl SurveyedTrace {
    fn add(&mut self, event: &Event<'_>) {
        match *event {
            Event::Node(node, NodeEvent::Started { incarnation, .. }) => {
                self.dead_nodes.remove(&node);
                self.nodes.insert(
                    node,
                    NodeMoment { incarnation: incarnation.0.into(), step: 0, index: NodeMoment::END_OF_STEP },
                );
            }
            Event::Node(node, NodeEvent::Step { .. }) => self.nodes.entry(node).or_default().step += 1,
            Event::Node(node, NodeEvent::Died { death: Death::Ended, .. }) => self.suspect = Some(node),
            Event::Node(node, NodeEvent::Died { .. }) => _ = self.dead_nodes.insert(node),
            Event::Script(ScriptEvent::Command { line, text }) => {
                self.command = (line, text.to_owned());
                self.suspect = None;
                self.before_command.clone_from(&self.nodes);
            }
            Event::Node(_, NodeEvent::CommandStarted { number, .. }) => {
                self.starters.insert(number, self.command.clone());
            }
            // The orders of a test have the line of its `drive`. Its own failure is not about the last of them.
            Event::Node(_, NodeEvent::CommandEnded { number, .. }) => {
                if let Some(starter) = self.starters.remove(&number)
                    && starter.0 == self.command.0
                {
                    self.command = starter;
                }
            }
            Event::Script(ScriptEvent::Finding { text, .. }) => self.note_failure(text),
            Event::Stopped { text, reason } => {
                self.note_failure(text);
                if let StopReason::NodeDied { node } | StopReason::ProtocolViolation { node, .. } = reason {
                    self.suspect = Some(node);
                }
            }
            _ => {}
        }
    }

    fn note_failure(&mut self, text: &str) {
        self.failure.get_or_insert_with(|| text.lines().next().unwrap_or_default().to_owned());
    }
}

/// Fills a [`SurveyedTrace`], and ends the run at the stop point.
pub struct Surveyor {
    pub point: StopPoint,
    pub timeline: Arc<Mutex<SurveyedTrace>>,
    pub hash: TraceHash,
}

impl Observer for Surveyor {
    fn observe(&mut self, header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        let mut timeline = self.timeline.lock().expect("only this thread uses it during the run");
        timeline.has_reached_point |= matches!(self.point, StopPoint::Time(time) if header.at > time);
        if !timeline.has_reached_point && !matches!(event, Event::Stopped { reason: StopReason::Environment, .. }) {
            timeline.hashes.push(self.hash.value());
            timeline.now = header.at;
            timeline.add(event);
            let is_end = matches!(event, Event::End { .. } | Event::Stopped { .. });
            timeline.has_reached_point = match self.point {
                StopPoint::Failure | StopPoint::Start => is_end || timeline.failure.is_some(),
                StopPoint::Time(time) => is_end && header.at == time,
                StopPoint::Line(line) => timeline.command.0 == line,
            };
        }
        if timeline.has_reached_point { Err(end_of_interest()) } else { Ok(()) }
    }
}

/// Compares a run with the survey.
pub struct Comparer {
    pub expected: Arc<[u128]>,
    pub hash: TraceHash,
    /// When the two first differ.
    pub divergence: Arc<OnceLock<Time>>,
    /// Runs after the survey's last event, while the cluster stands still.
    pub at_point: Option<Box<dyn FnOnce() + Send>>,
}

impl Observer for Comparer {
    fn observe(&mut self, header: EventHeader, _: &Event<'_>) -> Result<(), SystemError> {
        let count = header.event as usize;
        if self.expected.get(count - 1).is_some_and(|expected| *expected != self.hash.value()) {
            self.divergence.get_or_init(|| header.at);
        }
        if count == self.expected.len()
            && let Some(action) = self.at_point.take()
        {
            action();
        }
        Ok(())
    }
}

/// Returns the error by which an observer ends a run. No user sees it.
fn end_of_interest() -> SystemError {
    SystemError { attempt: "continue after the stop point".to_owned(), source: io::ErrorKind::Interrupted.into() }
}
