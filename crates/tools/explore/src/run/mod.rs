//! Executes one script, or the lines that a driver chooses, and returns the failure of the run.

pub mod call_tally;
mod effects;
pub mod failure;
pub mod gaps;
mod headline;
pub mod live;
pub mod load;
pub mod panics;
mod refusal;
pub mod server_invariant;
pub mod states;
pub mod tally;
pub mod traffic;

use std::collections::BTreeSet;

use splitbrain_commands::{OnFinding, RunOptions, Runner, ScriptOutcome, run_script_with_promises};
use splitbrain_core::base::{SystemError, Verdict};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::Observer;
use splitbrain_orchestrator::{InMemory, Interruption, ProtocolError, RunError, SimulatedCluster, Spawner};
use splitbrain_protocols::Protocol;

use crate::plan::Plan;
use crate::planted::PlantedBug;
use crate::run::failure::{FailureCause, FirstFailure, ScheduleFailure};
use crate::run::gaps::{SearchGap, is_lack_of_evidence, leaves_schedule_undecided};
use crate::run::headline::HeadlineRecorder;
use crate::run::live::{LiveRun, RunEnd, SCRIPT_NAME, ServerSupport, may_flood, parse_schedule};
use crate::run::load::{LoadCounts, LoadGaps, LoadObserver};
use crate::run::panics::catch_quietly;
use crate::run::refusal::CheckAfterRefusal;
use crate::run::states::{StateCode, StateObserver};
use crate::run::tally::{AssertionTally, SearchEvidence, Tally};
use crate::run::traffic::TrafficObserver;
use crate::switches::SearchSwitches;

/// The state machines to explore, either as they are or with a planted bug.
#[derive(Clone, Copy)]
pub struct ServersUnderTest {
    /// The protocol of the servers.
    pub protocol: &'static Protocol,
    /// The planted bug, if there is one.
    pub bug: Option<&'static PlantedBug>,
    /// The faults that the servers must survive, and the checks that they must pass.
    pub switches: SearchSwitches,
}

impl From<&'static Protocol> for ServersUnderTest {
    fn from(protocol: &'static Protocol) -> Self {
        Self { protocol, bug: None, switches: SearchSwitches::whole() }
    }
}

impl From<&'static PlantedBug> for ServersUnderTest {
    fn from(bug: &'static PlantedBug) -> Self {
        Self { protocol: &bug.protocol, bug: Some(bug), switches: SearchSwitches::whole() }
    }
}

impl ServersUnderTest {
    /// Returns the options for one run on the nodes that `correct` starts, with the planted bug if there is one.
    pub fn config(&self, correct: Box<dyn Spawner>, interruption: &Interruption) -> RunConfig {
        let spawner = match self.bug {
            Some(bug) => (bug.wrap)(correct),
            None => correct,
        };
        let options = RunOptions { on_finding: OnFinding::SkipRest, ..RunOptions::silent(spawner, interruption) };
        RunConfig { options: RunOptions { protocol: Some(self.protocol), ..options }, switches: self.switches }
    }
}

/// The result of executing a schedule.
#[derive(Clone, Debug, Default)]
pub struct ScheduleOutcome {
    /// The lines that were executed. They repeat the run.
    pub plan: Plan,
    /// What is wrong with the run, if anything is.
    pub failure: Option<ScheduleFailure>,
    /// A failed check that counts only if a control run passes it.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only searches of programs read it"))]
    pub(crate) check_after_refusal: Option<CheckAfterRefusal>,
    /// The ID of `failure`, if a search reports only the first schedule with each.
    pub failure_id: Option<String>,
    /// The failures of further rounds, each with its plan.
    pub later_failures: Vec<(Plan, ScheduleFailure)>,
    /// The failures that the user has accepted, which are not in `failure`. Only rounds can have several.
    pub accepted: Vec<ScheduleFailure>,
    /// Whether the search has no such schedule, and no later one.
    pub is_past_end: bool,
    /// How many steps the nodes took.
    pub steps: u64,
    /// The abstract states that the servers have reached.
    pub states: BTreeSet<StateCode>,
    /// What has happened in the run.
    pub tally: Tally,
    /// What the run could not test. A search adds it to the tally, with the seed.
    pub gaps: Vec<SearchGap>,
    /// Whether one of the script's own checks could not decide.
    pub is_undecided: bool,
    /// What is wrong with the load, if this run had no faults.
    pub load: LoadGaps,
    /// Whether a program ran in real time, so that the run may not repeat.
    pub uses_wall_clock: bool,
    /// Which faults the servers of a program support.
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only searches of programs read it"))]
    pub(crate) support: ServerSupport,
    /// Whether a supervised node reached the step limit. Its steps repeat, so a second run shows whether a busy machine
    /// was the cause.
    pub is_supervised_timeout: bool,
}

/// The outcome if a file or process of this machine has failed.
impl From<SystemError> for ScheduleOutcome {
    fn from(error: SystemError) -> Self {
        let failure = ScheduleFailure::new(FailureCause::Environment, Verdict::Environment.name(), error.to_string());
        Self { failure: Some(failure), ..Self::default() }
    }
}

const NO_FAULT: &str = "no fault had an effect; choose other --faults, or let the nodes exchange messages meanwhile";
const NOTHING_TO_CHECK: &str =
    "there was nothing to check during or after the faults; add a check after them, or lengthen the workload";

/// The options for executing a script.
pub struct RunConfig {
    /// They have a protocol unless the servers are a program.
    pub options: RunOptions,
    /// The faults that schedules may have, and the checks of `verify all`.
    pub switches: SearchSwitches,
}

/// A function that chooses the lines of a run while it runs.
pub type Driver<'d> = dyn FnMut(&mut LiveRun) -> Result<(), RunEnd> + 'd;

impl RunConfig {
    /// Executes a script. A script with an error is a failure too, because it would prove nothing.
    pub fn run_script(self, text: &str, mut observers: Vec<Box<dyn Observer>>) -> Replay {
        let protocol = self.options.protocol;
        let interruption = &self.options.interruption.clone();
        let script = match parse_schedule(text, protocol) {
            Ok(script) => script,
            Err(errors) => return Replay::failed(ScheduleFailure::invalid_script(errors)),
        };
        let recorder = HeadlineRecorder::attach(&mut observers);
        let run = || {
            let outcome = run_script_with_promises(&script, self.options, observers, &self.switches.promises());
            let failure = failure_of(&outcome, Some(&recorder), script.statements.iter().any(may_flood), interruption);
            let check_after_refusal = CheckAfterRefusal::of(&outcome, Some(&recorder));
            Replay { failure, has_passed: outcome.verdict == Verdict::Passed, check_after_refusal }
        };
        catching_panics(protocol, run).unwrap_or_else(Replay::failed)
    }

    /// Executes the lines that `driver` chooses.
    pub fn drive(self, driver: &mut Driver<'_>, mut observers: Vec<Box<dyn Observer>>) -> ScheduleOutcome {
        let protocol = self.options.protocol;
        let interruption = &self.options.interruption.clone();
        // In memory a recorder would slow down the search, and failures are soon executed again with one.
        let recorder = if protocol.is_none() { Some(HeadlineRecorder::attach(&mut observers)) } else { None };
        let mut runner = Runner::new(self.options, SCRIPT_NAME);
        runner.hide_position();
        runner.set_promises(&self.switches.promises());
        for observer in observers {
            runner.add_observer(observer);
        }
        let mut run = LiveRun::new(runner, protocol);
        let end = catching_panics(protocol, || driver(&mut run));
        let LiveRun { mut runner, plan, early_judgments, mut support, events, may_flood, .. } = run;
        let mut is_supervised_timeout = false;
        let mut has_refused_start = false;
        let mut check_after_refusal = None;
        let mut finish = |end| {
            let result = match end {
                Ok(()) => runner.end(),
                // Only processes that are shut down can be used again.
                Err(RunEnd::Abandoned) if protocol.is_none() => runner.shut_down(),
                Err(RunEnd::Failure | RunEnd::Abandoned) => Ok(()),
                Err(RunEnd::Error(error)) => Err(error),
                Err(RunEnd::Invalid(text)) => return Some(ScheduleFailure::invalid_script(text)),
            };
            if let Err(RunError::Node(failure)) = &result {
                let is_timeout = matches!(failure.error, ProtocolError::StepTimeout { .. });
                is_supervised_timeout = is_timeout && runner.cluster().capabilities(failure.node).supervisor;
            }
            let outcome = runner.outcome(&result);
            has_refused_start = !outcome.refusing_servers.is_empty();
            check_after_refusal = CheckAfterRefusal::of(&outcome, recorder.as_ref());
            failure_of(&outcome, recorder.as_ref(), may_flood, interruption)
        };
        // Servers still take steps while a run ends, so they may panic there too.
        let finished = end.and_then(|end| catching_panics(protocol, || finish(end)));
        let failure = match finished {
            Ok(failure) => failure,
            Err(panic) => Some(panic),
        };
        let passed = if has_refused_start { Vec::new() } else { runner.passed_checks().collect() };
        let checks = passed.into_iter().map(|name| (name.to_owned(), 1)).collect();
        let steps = runner.events();
        let uses_wall_clock = runner.cluster().goes_by_wall_clock();
        let assertions = runner.cluster().assertions();
        let mut counts = runner.checks().clone();
        // A check that has failed for lack of a server is no evidence.
        let excused = if has_refused_start && failure.is_none() { std::mem::take(&mut counts.violated) } else { 0 };
        counts.undecided += excused;
        let is_unjudged =
            failure.is_none() && runner.judgments() <= early_judgments + excused && !assertions.can_fail();
        let is_undecided = runner.gaps().iter().any(leaves_schedule_undecided);
        let mut gaps: Vec<_> = runner.gaps().iter().filter_map(|gap| SearchGap::of_run(gap.clone(), &plan)).collect();
        support.has_idle_disks = has_idle_disks(runner.cluster());
        if has_refused_start {
            // The checks could not end, through no fault of the script.
            gaps.retain(|it| !is_lack_of_evidence(&it.gap));
        } else if is_unjudged && protocol.is_none() && !is_undecided {
            // With state machines the search also chooses the operations, so a user has no remedy.
            gaps.push(Finding::new(Code::NothingToCheck, NOTHING_TO_CHECK).into());
        }
        let unjudged = u64::from(is_unjudged);
        let evidence =
            Some(SearchEvidence { checks: counts, has_assertions: assertions.can_fail(), load: LoadCounts::default() });
        let assertions = assertions.known().filter(|it| it.kind.must_hold_once());
        let assertions =
            assertions.map(|it| (it.message.clone(), AssertionTally { kind: it.kind, schedules: it.has_held.into() }));
        let refused_starts = u64::from(has_refused_start);
        let tally = Tally {
            events,
            checks,
            unjudged,
            refused_starts,
            assertions: assertions.collect(),
            evidence,
            ..Tally::default()
        };
        ScheduleOutcome {
            plan,
            failure,
            check_after_refusal,
            steps,
            tally,
            gaps,
            is_undecided,
            uses_wall_clock,
            support,
            is_supervised_timeout,
            ..ScheduleOutcome::default()
        }
    }

    /// Executes a random schedule, whose lines `driver` chooses.
    pub fn draw(self, driver: &RandomDriver<'_>, watch: Option<Box<dyn Observer>>) -> ScheduleOutcome {
        let traffic = TrafficObserver::default();
        let states = StateObserver::default();
        let load = LoadObserver::default();
        let observers: [Box<dyn Observer>; 3] =
            [Box::new(traffic.clone()), Box::new(states.clone()), Box::new(load.clone())];
        let is_program = self.options.protocol.is_none();
        let mut has_fault = false;
        let mut drive = |run: &mut LiveRun| {
            run.load = Some(load.clone());
            let end = driver(run, traffic.clone());
            has_fault = traffic.has_fault(run);
            end
        };
        let mut outcome = self.drive(&mut drive, observers.into_iter().chain(watch).collect());
        // In real time, packets are not events. With state machines the search also chooses the operations, and all
        // faults may be switched off.
        if is_program && !outcome.uses_wall_clock && !has_fault {
            outcome.gaps.push(Finding::new(Code::NoFaultEffect, NO_FAULT).into());
        }
        traffic.count_into(&mut outcome.tally);
        outcome.gaps.extend(load.warnings());
        let evidence = outcome.tally.evidence.get_or_insert_default();
        evidence.load = load.counts();
        let load = load.gaps_without_faults(evidence.has_assertions);
        ScheduleOutcome { states: states.take(), load, ..outcome }
    }
}

/// A function that lets a nemesis choose the lines of a run, by its traffic.
type RandomDriver<'d> = dyn Fn(&mut LiveRun, TrafficObserver) -> Result<(), RunEnd> + 'd;

/// The result of executing a script.
pub struct Replay {
    /// What is wrong with the run, if anything is.
    pub failure: Option<ScheduleFailure>,
    /// Whether the run has passed. One without a failure may be undecided.
    pub has_passed: bool,
    #[cfg_attr(not(feature = "processes"), allow(dead_code, reason = "only searches of programs read it"))]
    pub(crate) check_after_refusal: Option<CheckAfterRefusal>,
}

impl Replay {
    fn failed(failure: ScheduleFailure) -> Self {
        Self { failure: Some(failure), has_passed: false, check_after_refusal: None }
    }
}

fn has_idle_disks(cluster: &SimulatedCluster) -> bool {
    let nodes = cluster.node_names();
    let has_disks = nodes.iter().any(|node| cluster.has_program_disk(*node));
    has_disks && nodes.iter().all(|node| cluster.disk_calls(*node) == 0)
}

/// Returns the failure of a run, unless the servers are not to blame.
fn failure_of(
    outcome: &ScriptOutcome,
    recorder: Option<&HeadlineRecorder>,
    may_flood: bool,
    interruption: &Interruption,
) -> Option<ScheduleFailure> {
    // If a time limit ended the run early, it has reached no limit of its own.
    let is_excused = outcome.verdict == Verdict::Undecided && (may_flood || interruption.early_end().is_some());
    if is_excused {
        return None;
    }
    Some(ScheduleFailure { is_debuggable: outcome.is_debuggable, ..ScheduleFailure::of(outcome, recorder)? })
}

/// Calls `run`, and returns a panic as a failure: in memory, a server that panics unwinds into this thread.
fn catching_panics<T>(protocol: Option<&Protocol>, run: impl FnOnce() -> T) -> Result<T, ScheduleFailure> {
    catch_quietly(run).map_err(|panic| {
        let who = if protocol.is_some() { "a server" } else { "splitbrain" };
        ScheduleFailure::new(FailureCause::Panic, Code::Panic.name(), format!("{who} panicked: {panic}"))
    })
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
    let replay = servers.into().config(Box::new(InMemory), interruption).run_script(text, Vec::from_iter(watch(&seen)));
    match seen.take() {
        Some(failure) => Replay::failed(failure),
        None => replay,
    }
}

/// Executes the lines that `driver` chooses with servers in memory. Returns them, and the failure of the run.
pub fn drive_schedule(
    driver: &mut Driver<'_>,
    servers: impl Into<ServersUnderTest>,
    interruption: &Interruption,
    watch: &Watch<'_>,
) -> (Plan, Option<ScheduleFailure>) {
    let seen = FirstFailure::default();
    let outcome = servers.into().config(Box::new(InMemory), interruption).drive(driver, Vec::from_iter(watch(&seen)));
    (outcome.plan, seen.take().or(outcome.failure))
}
