//! Executes one script, and returns what is wrong with its run.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::{fmt, io};

use splitbrain_core::base::{SystemError, Time, Verdict};
use splitbrain_core::gap::{Gap, GapKind, Impact};
use splitbrain_core::trace::{Observer, Sink};
use splitbrain_core::wording::{identifies_exit, identifies_unready_server};
use splitbrain_protocols::Protocol;
use splitbrain_sim::cluster::{InMemory, Interruption, ProtocolError, RunError, Spawner};
use splitbrain_sim::experiment::{
    OnFinding, OutputForm, RunOptions, Runner, ScriptOutcome, SnapshotOutput, run_script_with_promises,
};

use crate::action::{Action, LinkAction, script_of};
use crate::gaps::SearchGap;
use crate::headline::HeadlineRecorder;
use crate::live::{LiveRun, RunEnd, SCRIPT_NAME, parse_schedule};
use crate::panics::catch_quietly;
use crate::plan::SchedulePlan;
use crate::planted::PlantedBug;
use crate::schedule;
use crate::states::{StateCode, StateObserver};
use crate::tally::{AssertionTally, Tally};
use crate::traffic::TrafficObserver;

/// The state machines to explore, either as they are or with a planted bug.
#[derive(Clone, Copy)]
pub struct ServersUnderTest {
    /// The protocol of the servers.
    pub protocol: &'static Protocol,
    /// The planted bug, if there is one.
    pub bug: Option<&'static PlantedBug>,
    /// The faults that the servers must survive, and the checks that they must pass.
    pub plan: SchedulePlan,
}

impl fmt::Debug for ServersUnderTest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("ServersUnderTest").field(self.protocol).finish()
    }
}

impl From<&'static Protocol> for ServersUnderTest {
    fn from(protocol: &'static Protocol) -> Self {
        Self { protocol, bug: None, plan: SchedulePlan::whole() }
    }
}

impl From<&'static PlantedBug> for ServersUnderTest {
    fn from(bug: &'static PlantedBug) -> Self {
        Self { protocol: &bug.protocol, bug: Some(bug), plan: SchedulePlan::whole() }
    }
}

impl ServersUnderTest {
    /// Returns the options for one run on the nodes that `spawner` starts, with the planted bug if there is one.
    pub fn config<'i>(&self, spawner: impl Spawner + 'static, interruption: &'i Interruption) -> RunConfig<'i> {
        let correct: Box<dyn Spawner> = Box::new(spawner);
        let spawner = match self.bug {
            Some(bug) => (bug.wrap)(correct),
            None => correct,
        };
        RunConfig {
            protocol: Some(self.protocol),
            plan: self.plan,
            on_finding: OnFinding::SkipRest,
            spawner,
            interruption,
        }
    }
}

/// What is wrong with a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// What is broken: the name of a check or of an invariant, `a server fails`, `a server panics`,
    /// `the run has no end`, or the first words of another finding. Two runs with failures of the same kind probably
    /// fail for the same reason.
    pub kind: String,
    /// The evidence. It may have several lines.
    pub text: String,
}

impl Flaw {
    /// Puts before the evidence what a user would see.
    fn with_headline(self, outcome: &ScriptOutcome, recorder: &HeadlineRecorder) -> Self {
        let finding = outcome.findings.first().filter(|_| outcome.verdict == Verdict::Failed);
        match finding.and_then(|finding| recorder.headline(finding)) {
            Some(headline) => Self { text: format!("{headline}\n{}", self.text), ..self },
            None => self,
        }
    }

    fn script_error(text: String) -> Self {
        Self { kind: Verdict::Mistake.name().to_owned(), text }
    }

    /// Returns whether a program that talks TCP exited unexpectedly. Its node stays up, and the run continued.
    #[doc(hidden)]
    #[must_use]
    pub fn is_end_of_program(&self) -> bool {
        identifies_exit(&self.kind)
    }

    #[doc(hidden)]
    pub fn is_panic(&self) -> bool {
        self.kind == KIND_PANIC
    }
}

/// The result of executing a schedule.
#[derive(Clone, Debug, Default)]
pub struct ScheduleOutcome {
    /// The script that repeats the run.
    pub script: String,
    /// What is wrong with the run, if anything is.
    pub failure: Option<Flaw>,
    /// How many steps the nodes took.
    pub steps: u64,
    /// The abstract states that the servers have reached.
    pub states: BTreeSet<StateCode>,
    /// What has happened in the run.
    pub tally: Tally,
    /// What the run could not test. A search adds it to the tally, with the seed.
    pub gaps: Vec<SearchGap>,
    /// Whether a program ran in real time, so that the run may not repeat.
    pub uses_wall_clock: bool,
    /// Whether `--faults power` applies to the servers of a program.
    pub supports_power_loss: bool,
    /// Whether a supervised node reached the step limit. Its steps repeat, so a second run shows whether a busy machine
    /// was the cause.
    pub is_supervised_timeout: bool,
    /// The line that waited in vain for a server to become ready, if that is the failure.
    pub unready_line: Option<usize>,
}

/// The outcome if a file or process of this machine has failed.
impl From<SystemError> for ScheduleOutcome {
    fn from(error: SystemError) -> Self {
        let failure = Flaw { kind: Verdict::Environment.name().to_owned(), text: error.to_string() };
        Self { failure: Some(failure), ..Self::default() }
    }
}

// These kinds are frozen: users keep them in file names and JSON reports.

/// The kind of a failure if a server in memory panics.
pub const KIND_PANIC: &str = "a server panics";
/// The kind of a failure if a server dies though the script did not end it, or breaks the node protocol.
pub const KIND_NODE_FAULT: &str = "a server fails";
/// The kind of a failure if a run reaches a limit instead of its end.
pub const KIND_LIMIT_REACHED: &str = "the run has no end";

const NOTHING_TO_CHECK: &str =
    "there was nothing to check during or after the faults; add a check after them, or lengthen the workload";

/// The options for executing a script.
pub struct RunConfig<'i> {
    /// The protocol of the servers, if the script does not name it.
    pub protocol: Option<&'static Protocol>,
    /// The faults that schedules may have, and the checks of `verify all`.
    pub plan: SchedulePlan,
    /// Whether the script continues after a failed check.
    pub on_finding: OnFinding,
    /// Starts the nodes, in memory or as processes.
    pub spawner: Box<dyn Spawner>,
    /// Ends the run early, at a signal or a time limit.
    pub interruption: &'i Interruption,
}

/// A function that chooses the lines of a run while it runs.
pub type Driver<'d> = dyn FnMut(&mut LiveRun) -> Result<(), RunEnd> + 'd;

impl RunConfig<'_> {
    fn options(self) -> RunOptions {
        RunOptions {
            seed: None,
            protocol: self.protocol,
            form: OutputForm::Plain,
            snapshots: SnapshotOutput::Printed,
            on_finding: self.on_finding,
            spawner: self.spawner,
            interruption: self.interruption.clone(),
            out: Sink::new("standard output", io::sink()),
            err: Sink::new("standard error", io::sink()),
        }
    }

    /// Executes a script. A script with an error is a failure too, because it would prove nothing.
    pub fn run_script(self, text: &str, mut observers: Vec<Box<dyn Observer>>) -> Replay {
        let RunConfig { protocol, plan, interruption, .. } = self;
        let script = match parse_schedule(text, protocol) {
            Ok(script) => script,
            Err(errors) => return Replay::failed(Flaw::script_error(errors)),
        };
        let (recorder, mut has_passed, mut unready_line) = (HeadlineRecorder::attach(&mut observers), false, None);
        let failure = catching_panics(protocol, || {
            let outcome = run_script_with_promises(&script, self.options(), observers, plan.promises());
            has_passed = outcome.verdict == Verdict::Passed;
            unready_line = unready_line_of(&outcome);
            judged(&outcome, text, interruption).map(|failure| failure.with_headline(&outcome, &recorder))
        });
        Replay { failure, has_passed, unready_line }
    }

    /// Executes the lines that `driver` chooses.
    pub fn drive(self, driver: &mut Driver<'_>, mut observers: Vec<Box<dyn Observer>>) -> ScheduleOutcome {
        let RunConfig { protocol, plan, interruption, .. } = self;
        // In memory a recorder would slow down the search, and findings are soon executed again with one.
        let recorder = protocol.is_none().then(|| HeadlineRecorder::attach(&mut observers));
        let mut runner = Runner::new(self.options(), SCRIPT_NAME);
        runner.set_promises(plan.promises());
        observers.into_iter().for_each(|observer| runner.add_observer(observer));
        let mut run = LiveRun::new(runner, protocol);
        let mut end = Ok(());
        let panic = catching_panics(protocol, || {
            end = driver(&mut run);
            None
        });
        let (early_judgments, supports_power_loss) = (run.early_judgments(), run.supports_power_loss);
        let (mut runner, actions) = run.finish();
        let script = script_of(&actions);
        let (mut is_supervised_timeout, mut unready_line) = (false, None);
        let finish = || {
            let result = match end {
                Ok(()) => runner.end(),
                // Only processes that are shut down can be used again.
                Err(RunEnd::Abandoned) if protocol.is_none() => runner.shut_down(),
                Err(RunEnd::Finding | RunEnd::Abandoned) => Ok(()),
                Err(RunEnd::Error(error)) => Err(error),
                Err(RunEnd::Invalid(text)) => return Some(Flaw::script_error(text)),
            };
            if let Err(RunError::Node(failure)) = &result {
                let is_timeout = matches!(failure.error, ProtocolError::StepTimeout { .. });
                is_supervised_timeout = is_timeout && runner.cluster().capabilities(failure.node).supervisor;
            }
            let outcome = runner.outcome(result);
            unready_line = unready_line_of(&outcome);
            let failure = judged(&outcome, &script, interruption)?;
            Some(recorder.iter().fold(failure, |failure, recorder| failure.with_headline(&outcome, recorder)))
        };
        let failure = panic.or_else(|| catching_panics(protocol, finish));
        let checks = runner.passed_checks().map(|name| (name.to_owned(), 1)).collect();
        let (steps, uses_wall_clock) = (runner.events(), runner.cluster().goes_by_wall_clock());
        let assertions = &runner.cluster().assertions;
        let is_unjudged = failure.is_none() && runner.judgments() == early_judgments && !assertions.can_fail();
        let mut gaps: Vec<_> =
            runner.gaps().iter().filter_map(|gap| SearchGap::of_run(gap.clone(), &actions)).collect();
        // With state machines the search also chooses the operations, so a user has no remedy.
        if is_unjudged && protocol.is_none() && runner.verdict() == Verdict::Passed {
            gaps.push(Gap::new(GapKind::NoEvidence, Impact::Undecided, NOTHING_TO_CHECK).into());
        }
        let unjudged = u64::from(is_unjudged);
        let assertions = assertions.known().filter(|it| it.kind.must_hold_once());
        let assertions =
            assertions.map(|it| (it.message.clone(), AssertionTally { kind: it.kind, schedules: it.has_held.into() }));
        let tally = Tally { checks, unjudged, assertions: assertions.collect(), ..Tally::default() };
        ScheduleOutcome {
            script,
            failure,
            steps,
            tally,
            gaps,
            uses_wall_clock,
            supports_power_loss,
            is_supervised_timeout,
            unready_line,
            ..ScheduleOutcome::default()
        }
    }

    /// Executes a random schedule, whose lines `driver` chooses.
    pub fn draw(self, driver: &RandomDriver<'_>, watch: Option<Box<dyn Observer>>) -> ScheduleOutcome {
        let (traffic, states) = (TrafficObserver::default(), StateObserver::default());
        let observers: [Box<dyn Observer>; 2] = [Box::new(traffic.clone()), Box::new(states.clone())];
        let mut has_disks = false;
        let mut drive = |run: &mut LiveRun| {
            let end = driver(run, traffic.clone());
            let cluster = run.cluster();
            has_disks = cluster.node_names().iter().any(|node| cluster.has_program_disk(*node));
            end
        };
        let mut outcome = self.drive(&mut drive, observers.into_iter().chain(watch).collect());
        if has_disks {
            outcome.gaps.extend(traffic.gap_of_disks().map(SearchGap::from));
        }
        // In real time, packets are not events.
        if !outcome.uses_wall_clock {
            outcome.gaps.extend(traffic.gap().map(SearchGap::from));
        }
        let Tally { messages, events, .. } = traffic.tally();
        let tally = Tally { messages, events, ..outcome.tally };
        ScheduleOutcome { tally, states: states.take(), ..outcome }
    }
}

/// A function that lets a nemesis choose the lines of a run, by its traffic.
type RandomDriver<'d> = dyn Fn(&mut LiveRun, TrafficObserver) -> Result<(), RunEnd> + 'd;

/// The result of executing a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replay {
    /// What is wrong with the run, if anything is.
    pub failure: Option<Flaw>,
    /// Whether the run has passed. One without a failure may be undecided.
    pub has_passed: bool,
    /// See [`ScheduleOutcome::unready_line`].
    pub unready_line: Option<usize>,
}

impl Replay {
    fn failed(failure: Flaw) -> Self {
        Self { failure: Some(failure), has_passed: false, unready_line: None }
    }
}

fn unready_line_of(outcome: &ScriptOutcome) -> Option<usize> {
    let finding = outcome.findings.first().filter(|_| outcome.verdict == Verdict::Failed)?;
    identifies_unready_server(&finding.identifier).then_some(finding.line)
}

/// Returns the failure of a run of `script`, unless the servers are not to blame.
fn judged(outcome: &ScriptOutcome, script: &str, interruption: &Interruption) -> Option<Flaw> {
    // If a time limit ended the run early, it has reached no limit of its own. Duplicates without an end may cause
    // ever more messages, which is not the servers' fault.
    let has_duplicates = || Action::parse_script(script).iter().any(duplicates_on_all_links);
    let is_excused = outcome.verdict == Verdict::Undecided && (interruption.early_end().is_some() || has_duplicates());
    failure_of(outcome).filter(|_| !is_excused)
}

fn duplicates_on_all_links(action: &Action) -> bool {
    // A user's script may have the same fault with other options, and it excuses the servers too.
    matches!(action, Action::Link(LinkAction::Duplicate { .. }))
        || matches!(action, Action::Opaque(line) if line.starts_with("duplicate * "))
}

/// Calls `run`, and returns a panic as a failure: in memory, a server that panics unwinds into this thread.
fn catching_panics(protocol: Option<&Protocol>, run: impl FnOnce() -> Option<Flaw>) -> Option<Flaw> {
    catch_quietly(run).unwrap_or_else(|text| {
        let who = if protocol.is_some() { "a server" } else { "splitbrain" };
        Some(Flaw { kind: KIND_PANIC.to_owned(), text: format!("{who} panicked: {text}") })
    })
}

/// The first failure that an observer of servers has found. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct FirstFailure(Rc<RefCell<Option<TimedFailure>>>);

/// A failure, and the time at which it was found if that is known.
type TimedFailure = (Flaw, Option<Time>);

impl FirstFailure {
    /// Records a failure, unless there was an earlier one.
    pub fn note(&self, failure: Flaw) {
        self.0.borrow_mut().get_or_insert((failure, None));
    }

    /// Records a failure with its time, unless there was an earlier one.
    pub fn note_at(&self, at: Time, failure: Flaw) {
        self.0.borrow_mut().get_or_insert((failure, Some(at)));
    }

    /// Returns the time of the failure, if it was recorded with one.
    #[must_use]
    pub fn time(&self) -> Option<Time> {
        self.0.borrow().as_ref().and_then(|(_, at)| *at)
    }

    /// Takes the failure out, if one was found.
    #[must_use]
    pub fn take(&self) -> Option<Flaw> {
        self.0.take().map(|(failure, _)| failure)
    }
}

/// A function that may return an observer of a run, which records the first failure that it finds in the servers. Such
/// an observer finds the cause, and the script only its consequences.
pub type Watch<'w> = dyn Fn(&FirstFailure) -> Option<Box<dyn Observer>> + 'w;

/// Executes a script with servers in memory.
#[must_use]
pub fn run_schedule(text: &str, servers: impl Into<ServersUnderTest>, interruption: &Interruption) -> Replay {
    run_watched_schedule(text, servers, interruption, &|_| None)
}

/// Executes a script with servers in memory, and with an observer of them.
#[must_use]
pub fn run_watched_schedule(
    text: &str,
    servers: impl Into<ServersUnderTest>,
    interruption: &Interruption,
    watch: &Watch<'_>,
) -> Replay {
    let seen = FirstFailure::default();
    let replay = servers.into().config(InMemory, interruption).run_script(text, Vec::from_iter(watch(&seen)));
    seen.take().map_or(replay, Replay::failed)
}

/// Executes the lines that `driver` chooses with servers in memory. Returns these as a script, and the failure of the
/// run.
pub fn drive_schedule(
    driver: &mut Driver<'_>,
    servers: impl Into<ServersUnderTest>,
    interruption: &Interruption,
    watch: &Watch<'_>,
) -> (String, Option<Flaw>) {
    let seen = FirstFailure::default();
    let outcome = servers.into().config(InMemory, interruption).drive(driver, Vec::from_iter(watch(&seen)));
    (outcome.script, seen.take().or(outcome.failure))
}

/// Executes the random schedule of a seed with servers in memory.
#[must_use]
pub fn draw_schedule(
    seed: u64,
    servers: impl Into<ServersUnderTest>,
    interruption: &Interruption,
    watch: &Watch<'_>,
) -> ScheduleOutcome {
    let (servers, seen) = (servers.into(), FirstFailure::default());
    let driver = |run: &mut LiveRun, traffic| schedule::drive(run, (servers.protocol, servers.plan), seed, traffic);
    let outcome = servers.config(InMemory, interruption).draw(&driver, watch(&seen));
    ScheduleOutcome { failure: seen.take().or(outcome.failure), ..outcome }
}

/// Returns the script of the random schedule of a seed under a protocol.
#[must_use]
pub fn script_of_seed(protocol: &'static Protocol, seed: u64) -> String {
    draw_schedule(seed, protocol, &Interruption::default(), &|_| None).script
}

/// Returns the reason why a run did not pass: what stopped it, or else its first finding.
fn failure_of(ScriptOutcome { verdict, findings, stopped, .. }: &ScriptOutcome) -> Option<Flaw> {
    let stopped = |kind: &str| stopped.as_ref().map(|reason| Flaw { kind: kind.to_owned(), text: reason.clone() });
    match verdict {
        Verdict::Failed => {
            findings.first().map(|finding| Flaw { kind: finding.identifier.clone(), text: finding.to_string() })
        }
        Verdict::NodeFault => stopped(KIND_NODE_FAULT),
        // `stopped` is empty if no limit was reached, but a check could not decide. The gaps say why.
        Verdict::Undecided => stopped(KIND_LIMIT_REACHED),
        Verdict::Mistake | Verdict::Environment => stopped(verdict.name()),
        Verdict::Passed | Verdict::Interrupted => None,
    }
}
