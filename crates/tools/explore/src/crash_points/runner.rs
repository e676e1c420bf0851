//! Runs one version of a script, and records its disk calls, its crashes and its first failure.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::rc::Rc;

use splitbrain_commands::{OnFinding, RunOptions, Script, ScriptFailure, ScriptOutcome, run_script};
use splitbrain_core::base::{NodeName, SystemError, Time};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::fault::DiskFault;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{
    Death, Event, EventHeader, Interest, Measure, MessageEnd, NodeEvent, Observer, ScriptEvent, StopReason,
};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wire::program_disk::{DiskCall, DiskLoss};
use splitbrain_core::wording::LOG_PREFIX;

use crate::crash_points::evidence::{CheckTracker, RecoveredData};
use crate::crash_points::script::CrashScript;
use crate::error::SearchError;
use crate::plan::Plan;
use crate::run::gaps::can_follow_from_faults;

/// How many of the last lines of a failed command's output its failure quotes.
const QUOTED_LINES: usize = 5;

/// Runs scripts on one thread, one after the other.
pub(crate) struct PointRunner<'r> {
    pub script: &'r CrashScript,
    /// Returns the options of a run on new processes.
    pub options: &'r dyn Fn() -> Result<RunOptions, SystemError>,
}

/// What has happened in a run.
#[derive(Default)]
pub(crate) struct ObservedRun {
    /// The numbered disk calls of each server.
    pub calls: BTreeMap<NodeName, Vec<DiskCall>>,
    pub crashes: Vec<ObservedCrash>,
    /// The indexes of the plain `crash` lines that the run has not reached.
    pub unreached: VecDeque<usize>,
    pub failure: Option<PointFailure>,
    /// The last lines that the first failed command has printed.
    output: VecDeque<String>,
    /// What the run could not test.
    pub gaps: Vec<Finding>,
    /// Whether the run is undecided only because no write was acknowledged.
    pub has_nothing_to_lose: bool,
    pub checks: CheckCounts,
    /// How many commands have failed while the server was down after a crash at a call.
    pub excused_failures: u64,
}

/// A power loss.
pub(crate) struct ObservedCrash {
    pub server: NodeName,
    /// The index of the plain `crash` line that has caused it, if one has.
    pub index: Option<usize>,
    /// The number of the server's disk calls before that line, or else up to the crash.
    pub calls: u64,
    pub is_torn: bool,
    pub losses: Vec<DiskLoss>,
    /// Whether the run had failed when the line ended.
    pub follows_failure: bool,
    /// How many lines of the user's plan had begun.
    pub begun_lines: usize,
    pub data: RecoveredData,
}

/// Why a run has failed.
#[derive(Clone, Debug)]
pub(crate) struct PointFailure {
    /// What failures with the same cause probably share.
    pub kind: String,
    /// The line of the failed check, or `None` if the failure concerns the whole run.
    pub line: Option<usize>,
    pub text: String,
    /// Whether an error has stopped the run before its end.
    pub is_stopped: bool,
}

impl PointRunner<'_> {
    /// Runs the script with only its seed changed. Returns `None` if the run was ended early.
    pub fn count(&self, seed: u64) -> Result<Option<ObservedRun>, SearchError> {
        let script = self.script.executable(&self.script.plan.with_seed(seed), 0)?;
        self.run(&script, self.script.crashes.iter().copied().collect(), OnFinding::Continue)
    }

    /// Runs the script of a crash point, up to its first failure. Returns `None` if the run was ended early.
    pub fn test(&self, plan: &Plan, replaced: usize) -> Result<Option<ObservedRun>, SearchError> {
        let mut run = self.run(&self.script.executable(plan, replaced)?, VecDeque::new(), OnFinding::SkipRest)?;
        // An early crash makes commands miss their server, so such gaps count only in the unchanged script.
        if let Some(run) = &mut run {
            run.gaps.retain(|gap| !can_follow_from_faults(gap));
        }
        Ok(run)
    }

    fn run(
        &self,
        script: &Script,
        unreached: VecDeque<usize>,
        on_finding: OnFinding,
    ) -> Result<Option<ObservedRun>, SearchError> {
        let run = Rc::new(RefCell::new(ObservedRun { unreached, ..ObservedRun::default() }));
        let checks = CheckTracker::new(&script.statements);
        let plan = self.script.plan.clone();
        let recorder = CrashRecorder { run: Rc::clone(&run), plan, checks, ..Default::default() };
        let options = RunOptions { on_finding, ..(self.options)()? };
        let interruption = options.interruption.clone();
        let outcome = run_script(script, options, vec![Box::new(recorder)]);
        if interruption.early_end().is_some() {
            return Ok(None);
        }
        let mut run = run.take();
        run.failure = failure_of(&outcome, &run.output, &self.script.name)?;
        let undecided =
            outcome.gaps.iter().filter(|gap| gap.is_undecided() && !can_follow_from_faults(gap)).count() as u64;
        run.has_nothing_to_lose = undecided > 0 && undecided == outcome.unacknowledged_workloads;
        run.gaps = outcome.gaps;
        run.checks = outcome.checks;
        run.excused_failures = outcome.failures_excused_by_crash;
        Ok(Some(run))
    }
}

fn failure_of(
    outcome: &ScriptOutcome,
    output: &VecDeque<String>,
    name: &str,
) -> Result<Option<PointFailure>, SystemError> {
    let stopped = outcome.stopped.clone().unwrap_or_default();
    let code = match (outcome.stop_reason, outcome.failures.first()) {
        (Some(StopReason::Environment), _) => {
            return Err(SystemError { attempt: format!("run {name}"), source: io::Error::other(stopped) });
        }
        (_, Some(ScriptFailure { finding, details, origin, .. })) => {
            // The report has a line of its own for what the crash has lost.
            let mut finding = finding.clone();
            finding.evidence.retain(|line| !details.losses.contains(line));
            let mut text = finding.located(name);
            // The finding of an `exec` has only the exit code.
            if finding.evidence.is_empty() {
                text.extend(output.iter().flat_map(|line| ["\n", LOG_PREFIX, line]));
            }
            text.extend(origin.iter().flat_map(|note| ["\n  ", note]));
            let is_stopped = outcome.stop.is_some();
            return Ok(Some(PointFailure { kind: finding.identifier(), line: finding.line, text, is_stopped }));
        }
        (None, None) => return Ok(None),
        (Some(StopReason::NodeDied { .. } | StopReason::ProtocolViolation { .. }), None) => Code::NodeFault,
        (Some(StopReason::Limit | StopReason::Interrupted), None) => Code::LimitReached,
    };
    Ok(Some(PointFailure { kind: code.name().to_owned(), line: None, text: stopped, is_stopped: true }))
}

/// Fills an [`ObservedRun`] from the events of the trace.
#[derive(Default)]
struct CrashRecorder {
    run: Rc<RefCell<ObservedRun>>,
    plan: Plan,
    checks: CheckTracker,
    /// The index of the plain `crash` line that is running, and the last call of each server before it.
    current: Option<(usize, BTreeMap<NodeName, u64>)>,
    /// The servers whose next crash is torn.
    torn: BTreeSet<NodeName>,
    has_failed: bool,
    /// How many lines of the plan have begun.
    begun_lines: usize,
}

impl Observer for CrashRecorder {
    fn observe(&mut self, _: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        match event {
            Event::Script(event) => self.note_script_event(event),
            Event::Node(server, event) => self.note_node_event(*server, event),
            Event::Outside { message, end: MessageEnd::Arrival, .. } => self.note_message(message.from, message.to),
            _ => {}
        }
        if let Some(sighting) = self.checks.sighting(event) {
            for crash in &mut self.run.borrow_mut().crashes {
                crash.data.note(&sighting);
            }
        }
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        if let Measure::Arrived { message } = measure {
            self.note_message(message.from, message.to);
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures]
    }
}

impl CrashRecorder {
    fn note_message(&self, from: NodeName, to: NodeName) {
        for crash in &mut self.run.borrow_mut().crashes {
            crash.data.note_message(from, to);
        }
    }

    fn note_script_event(&mut self, event: &ScriptEvent<'_>) {
        let mut run = self.run.borrow_mut();
        match event {
            ScriptEvent::Command { line, text } => {
                let is_running = |index: &usize| {
                    let statement = self.plan.lines[*index].statement();
                    statement.is_some_and(|it| it.place.line == *line && it.canonical_without_may() == *text)
                };
                if let Some(index) = (self.begun_lines..self.plan.lines.len()).find(is_running) {
                    self.begun_lines = index + 1;
                }
                self.current = None;
                if run.unreached.front().is_some_and(is_running) {
                    let calls = run.calls.keys().map(|server| (*server, run.last_call(*server))).collect();
                    self.current = run.unreached.pop_front().map(|index| (index, calls));
                }
            }
            ScriptEvent::Settled => {
                self.current = None;
                if !self.has_failed {
                    run.output.clear();
                }
            }
            ScriptEvent::Printed { text } if !self.has_failed => {
                run.output.extend(text.lines().map(|line| on_one_line(line).to_string()));
                let excess = run.output.len().saturating_sub(QUOTED_LINES);
                run.output.drain(..excess);
            }
            ScriptEvent::Finding { .. } => self.has_failed = true,
            _ => {}
        }
    }

    fn note_node_event(&mut self, server: NodeName, event: &NodeEvent<'_>) {
        let mut run = self.run.borrow_mut();
        match event {
            NodeEvent::DiskCall(call) if call.number.is_some() => {
                run.calls.entry(server).or_default().push((*call).clone());
            }
            NodeEvent::DiskFault { fault: DiskFault::Torn, .. } => drop(self.torn.insert(server)),
            NodeEvent::DiskFault { fault: DiskFault::Heal, .. } => drop(self.torn.remove(&server)),
            NodeEvent::Died { death: Death::Crashed | Death::CrashedAfter { .. } | Death::CrashedWaiting, .. } => {
                let (index, calls) = match &self.current {
                    Some((index, calls)) => (Some(*index), calls.get(&server).copied().unwrap_or(0)),
                    None => (None, run.last_call(server)),
                };
                let (is_torn, follows_failure) = (self.torn.remove(&server), self.has_failed);
                run.crashes.push(ObservedCrash {
                    server,
                    index,
                    calls,
                    is_torn,
                    losses: Vec::new(),
                    follows_failure,
                    begun_lines: self.begun_lines,
                    data: RecoveredData::default(),
                });
            }
            NodeEvent::DiskLost(losses) => {
                if let Some(crash) = run.last_crash(server) {
                    crash.losses = losses.to_vec();
                }
            }
            NodeEvent::CommandStarted { .. } => {
                for crash in &mut run.crashes {
                    crash.data.note_command_start(server);
                }
            }
            NodeEvent::Started { .. } => {
                if let Some(crash) = run.last_crash(server) {
                    crash.data.note_restart(server);
                }
            }
            _ => {}
        }
    }
}

impl ObservedRun {
    /// Returns whether the run has neither failed nor is undecided.
    pub fn has_passed(&self) -> bool {
        self.failure.is_none() && !self.gaps.iter().any(Finding::is_undecided)
    }

    /// Returns the crashes of a server, in order.
    pub fn crashes_of(&self, server: NodeName) -> impl Iterator<Item = &ObservedCrash> {
        self.crashes.iter().filter(move |crash| crash.server == server)
    }

    /// Returns the disk call of a server that has this number.
    pub fn call(&self, server: NodeName, number: u64) -> Option<&DiskCall> {
        let calls = self.calls.get(&server)?;
        calls.binary_search_by_key(&Some(number), |call| call.number).ok().map(|index| &calls[index])
    }

    fn last_call(&self, server: NodeName) -> u64 {
        self.calls.get(&server).and_then(|calls| calls.last()?.number).unwrap_or(0)
    }

    fn last_crash(&mut self, server: NodeName) -> Option<&mut ObservedCrash> {
        self.crashes.iter_mut().rfind(|crash| crash.server == server)
    }
}
