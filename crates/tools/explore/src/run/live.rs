//! A run whose plan is recorded while it runs, by a search that looks at the cluster before it chooses each line.
//!
//! Timeouts are fixed when nodes start. Delays of links and disks that add up to more than 50 ms must therefore be
//! [announced](LiveRun::announce), or the script does not repeat the run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use splitbrain_commands::{Command, Runner, Script, ScriptedFault, Statement, TABLE, WaitEnd, check, parse_checked};
use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::finding::Finding;
use splitbrain_orchestrator::{RunError, SimulatedCluster};
use splitbrain_protocols::Protocol;
use splitbrain_script::{LineParser, Source};

use crate::action::{Action, script_of};
use crate::plan::{Plan, PlanLine};
use crate::run::gaps::leaves_schedule_undecided;
use crate::run::load::LoadObserver;

/// The name of a schedule in messages.
pub(crate) const SCRIPT_NAME: &str = "schedule";

type Parser = LineParser<Arc<dyn Command>>;

/// The reason why a run takes no further lines.
#[derive(Debug)]
pub enum RunEnd {
    /// A check has failed.
    Failure,
    /// The rest of the run is of no interest. Its regular end would let time pass until all requests are answered.
    Abandoned,
    /// A node has failed, or the run has reached a limit.
    Error(RunError),
    /// A line is invalid, or the run cannot follow its schedule. The text says why.
    Invalid(String),
}

impl From<RunError> for RunEnd {
    fn from(error: RunError) -> Self {
        Self::Error(error)
    }
}

/// What a run has shown about the servers of a program.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServerSupport {
    /// Whether all of them run under the supervisor, in virtual time.
    pub is_supervised: bool,
    /// Whether all of them have simulated disks, or get them on request.
    pub can_lose_power: bool,
    /// Whether the supervisors have watched their data directories, and seen no change.
    pub has_idle_disks: bool,
}

/// A run, and the lines that it has executed so far.
pub struct LiveRun {
    /// The runner, which knows what clients and workloads wait for.
    pub runner: Runner,
    /// The protocol of the servers, if the script does not name it.
    protocol: Option<&'static Protocol>,
    parser: Parser,
    pub(crate) plan: Plan,
    /// Whether a line [may flood](may_flood) the network.
    pub(super) may_flood: bool,
    /// How many of the passed checks say nothing about the faults.
    pub(crate) early_judgments: u64,
    pub(crate) support: ServerSupport,
    /// The servers that keep their data and their clocks.
    pub(crate) dependencies: BTreeSet<NodeName>,
    /// Whether the search stalls threads.
    pub(crate) has_stalls: bool,
    /// The observer of the load, in a random schedule.
    pub(super) load: Option<LoadObserver>,
    /// What the generator has done, for the tally.
    pub(super) events: BTreeMap<String, u64>,
}

impl LiveRun {
    pub(crate) fn new(runner: Runner, protocol: Option<&'static Protocol>) -> Self {
        Self {
            runner,
            protocol,
            parser: LineParser::new(&TABLE),
            plan: Plan::default(),
            may_flood: false,
            early_judgments: 0,
            support: ServerSupport::default(),
            has_stalls: false,
            dependencies: BTreeSet::new(),
            load: None,
            events: BTreeMap::new(),
        }
    }

    /// Returns the cluster as the last line has left it.
    #[must_use]
    pub fn cluster(&self) -> &SimulatedCluster {
        self.runner.cluster()
    }

    /// Returns the gaps so far that leave this schedule undecided.
    pub(crate) fn doubts(&self) -> impl Iterator<Item = &Finding> {
        self.runner.gaps().iter().filter(|gap| leaves_schedule_undecided(gap))
    }

    /// Notes that the first fault window begins. The checks so far say nothing about the faults, and neither do the
    /// commands that have ended, whenever the script collects their results.
    pub(crate) fn begin_faults(&mut self, has_network_faults: bool) {
        self.early_judgments = self.runner.judgments() + self.runner.uncollected_commands();
        if let Some(load) = &self.load {
            load.note_first_window(self.runner.unawaited_lines(), has_network_faults);
        }
    }

    /// Returns whether a check has decided with evidence since the faults began.
    pub(crate) fn is_judged(&self) -> bool {
        self.runner.judgments() > self.early_judgments
    }

    /// Returns how many commands, requests and typed lines of the load have failed so far.
    #[cfg(feature = "processes")]
    pub(crate) fn failed_load(&self) -> u64 {
        self.load.as_ref().map_or(0, |load| load.counts().failed)
    }

    /// Counts something that the generator has done.
    pub fn count(&mut self, name: &str) {
        *self.events.entry(name.to_owned()).or_default() += 1;
    }

    /// Tells the run, before its first action, of actions that will be executed. A `verify` must be among them if there
    /// will be one.
    pub(crate) fn announce<'a>(&mut self, actions: impl IntoIterator<Item = &'a Action>) -> Result<(), RunEnd> {
        let script = parse_schedule(&script_of(actions), self.protocol).map_err(RunEnd::Invalid)?;
        self.runner.prepare(&script.statements);
        Ok(())
    }

    /// Executes an action that the search has chosen, and records it.
    pub(crate) fn perform(&mut self, action: impl Into<Action>) -> Result<(), RunEnd> {
        match action.into() {
            Action::Server(action) if !self.dependencies.is_empty() => {
                let mut servers = self.cluster().node_names();
                servers.retain(|node| node.is_server());
                let actions = action.sparing(&self.dependencies, &servers);
                self.perform_lines(&Vec::from_iter(actions.into_iter().map(PlanLine::fault)))
            }
            // Only the end of a schedule has this check.
            Action::VerifyAll => self.perform_ending(&[PlanLine::fault(Action::VerifyAll)]),
            action => self.perform_line(PlanLine::fault(action)),
        }
    }

    /// Executes a line as a saved script would have it, and records it.
    ///
    /// # Errors
    /// If the run takes no further lines.
    pub fn perform_line(&mut self, line: PlanLine) -> Result<(), RunEnd> {
        self.perform_with(line, Runner::run)
    }

    /// Executes the lines with which the script ends.
    pub(crate) fn perform_ending(&mut self, lines: &[PlanLine]) -> Result<(), RunEnd> {
        let Some((last, earlier)) = lines.split_last() else { return Ok(()) };
        self.perform_lines(earlier)?;
        self.perform_with(last.clone(), Runner::run_last)
    }

    fn perform_with(
        &mut self,
        line: PlanLine,
        run: fn(&mut Runner, &Statement) -> Result<(), RunError>,
    ) -> Result<(), RunEnd> {
        let text = line.to_string();
        if let Some(load) = &self.load {
            load.note_line(self.plan.lines.len(), &line);
        }
        self.plan.lines.push(line);
        let statement = parse(&mut self.parser, self.plan.lines.len(), &text)?;
        self.may_flood |= may_flood(&statement);
        self.runner.report_all(self.parser.take_warnings().gaps())?;
        self.runner.prepare(std::slice::from_ref(&statement));
        run(&mut self.runner, &statement)?;
        self.stop_on_failure()
    }

    /// Executes lines in order, until one ends the run.
    pub(crate) fn perform_lines(&mut self, lines: &[PlanLine]) -> Result<(), RunEnd> {
        for line in lines {
            self.perform_line(line.clone())?;
        }
        Ok(())
    }

    /// Executes a check that servers pass even if they do no work, so that a schedule needs another one to be judged.
    pub(crate) fn perform_without_judgment(&mut self, check: Action) -> Result<(), RunEnd> {
        let before = self.runner.judgments();
        self.perform(check)?;
        self.early_judgments += self.runner.judgments() - before;
        Ok(())
    }

    /// Returns whether the line of an action would be a valid command.
    pub(crate) fn accepts(&self, action: &Action) -> bool {
        let statement = parse(&mut self.parser.clone(), 0, &action.to_string());
        statement.is_ok_and(|statement| self.runner.check(&statement).is_none())
    }

    /// Executes a check that takes no time and changes nothing. The script gets its line only if it fails.
    pub(crate) fn probe(&mut self, check: Action) -> Result<(), RunEnd> {
        let gaps = self.runner.gaps().len();
        self.perform(check)?;
        self.plan.lines.pop();
        self.runner.truncate_gaps(gaps);
        Ok(())
    }

    /// Judges the answers that a workload has got so far, as its end would.
    ///
    /// # Errors
    /// If one is impossible whatever follows.
    pub fn probe_workload(&mut self) -> Result<(), RunEnd> {
        self.runner.judge_workload_so_far()?;
        self.stop_on_failure()
    }

    /// Lets time pass until `is_reached` holds after an event, and then to the next whole millisecond; at most for
    /// `longest`. Adds the `wait` to the script that does the same.
    ///
    /// # Errors
    /// If the run takes no further lines.
    pub fn wait_until(&mut self, longest: Span, is_reached: &mut WaitEnd<'_>) -> Result<(), RunEnd> {
        let begin = self.cluster().now();
        // If a server fails or panics meanwhile, the script has to get as far as that.
        self.plan.lines.push(PlanLine::fault(Action::Wait(longest)));
        self.runner.wait_until(longest, is_reached)?;
        self.plan.lines.pop();
        self.plan.lines.push(PlanLine::fault(Action::Wait(self.cluster().now() - begin)));
        self.stop_on_failure()
    }

    fn stop_on_failure(&self) -> Result<(), RunEnd> {
        if self.runner.has_findings() { Err(RunEnd::Failure) } else { Ok(()) }
    }
}

/// Returns whether a statement may cause ever more messages, so that a run without an end is not the servers' fault.
pub(super) fn may_flood(statement: &Statement) -> bool {
    statement.action.facts().fault == Some(ScriptedFault::DuplicateEverything)
}

/// Parses a whole script. Its errors are returned as they are shown to users.
pub(crate) fn parse_schedule(text: &str, protocol: Option<&'static Protocol>) -> Result<Script, String> {
    let source = Source::from_bytes(SCRIPT_NAME, text.as_bytes().to_vec()).map_err(|errors| errors.to_string())?;
    parse_checked(&source, |statements| check(statements, protocol)).map_err(|errors| errors.to_string())
}

fn parse(parser: &mut Parser, number: usize, line: &str) -> Result<Statement, RunEnd> {
    match parser.parse_line(number, line) {
        Ok(Some(statement)) => Ok(statement),
        Ok(None) => Err(RunEnd::Invalid(format!("`{line}` is not a command"))),
        Err(errors) => Err(RunEnd::Invalid(format!("`{line}`: {}", errors[0].message))),
    }
}
