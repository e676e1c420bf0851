//! Executes schedules and scripts with servers as processes.

use std::cell::RefCell;
use std::rc::Rc;

use splitbrain_commands::RunOptions;
use splitbrain_core::base::{Span, SystemError};
use splitbrain_core::fault::StallCommand;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::{Event, EventHeader, NodeEvent, Observer, TraceHash};
use splitbrain_orchestrator::{HungThread, InMemory, Interruption};
use splitbrain_os::temporary::TemporaryDirectory;
use splitbrain_process::Processes;

use crate::nemesis::program::{ProgramSchedule, replay_prefix};
use crate::plan::Plan;
use crate::run::failure::{FailureCause, ScheduleFailure};
use crate::run::{Replay, RunConfig, ScheduleOutcome, ServersUnderTest};
use crate::switches::SearchSwitches;

const CHECK_NEEDS_SERVER: &str = "a server refused to start after a disk error, and a check cannot pass without it; \
                                  a workload checks the responses before such a refusal too";

/// Returns whether a script has the same events and the same end with servers as processes as it has in memory.
#[must_use]
pub fn is_same_on_processes(
    text: &str,
    servers: impl Into<ServersUnderTest>,
    processes: Processes,
    interruption: &Interruption,
) -> bool {
    let servers = servers.into();
    let processes = processes.with_planted_bug(servers.bug.map(|bug| bug.name));
    let hashed = |run: RunConfig| {
        let hash = TraceHash::default();
        (run.run_script(text, vec![Box::new(hash.clone())]).failure, hash.text())
    };
    let in_memory = hashed(servers.config(Box::new(InMemory), interruption));
    let on_processes = hashed(servers.config(Box::new(processes), interruption));
    // The two texts differ if a server fails: one is a panic message, and the other is about a process that exited.
    let fails = |(failure, _): &(Option<ScheduleFailure>, _)| {
        failure.as_ref().is_some_and(|failure| matches!(failure.cause, FailureCause::Panic | FailureCause::NodeFault))
    };
    in_memory == on_processes || fails(&in_memory) && fails(&on_processes)
}

/// Executes scripts that run a user's program, one after the other.
pub struct ProgramRunner {
    processes: Processes,
    /// The files of the nodes. Fields are dropped in order, so the nodes end first.
    _directory: TemporaryDirectory,
    interruption: Interruption,
}

impl ProgramRunner {
    /// Creates a runner. Its processes are started by the thread that executes scripts, and end with that thread.
    #[must_use]
    pub fn new(processes: Processes, directory: TemporaryDirectory, interruption: &Interruption) -> Self {
        Self { processes, _directory: directory, interruption: interruption.clone() }
    }

    /// Executes the random schedule of a seed. If a server does not become ready while other faults may prevent that,
    /// the result is that of a second run, in which the server must be ready only after the faults.
    pub fn draw(&self, schedule: &ProgramSchedule, seed: u64) -> ScheduleOutcome {
        let draw = |line: Option<usize>| {
            self.confirm_on_new_processes(&mut |run| {
                run.draw(&|run, traffic| schedule.drive(run, seed, traffic, line), None)
            })
        };
        let outcome = draw(None);
        match outcome.failure.as_ref().and_then(|failure| schedule.premature_wait(&outcome.plan, failure)) {
            Some(line) => draw(Some(line)),
            None => outcome,
        }
    }

    /// Executes a plan. With `tail`, it ends at the first impossible response, or that long after its last line.
    pub fn run(&self, plan: &Plan, tail: Option<Span>) -> Option<ScheduleFailure> {
        self.confirm_on_new_processes(&mut |run| replay(run, plan, tail, Vec::new())).failure
    }

    /// Executes a plan, as [`Self::run`] does, and returns its random stalls.
    pub(super) fn random_stalls(&self, plan: &Plan, tail: Option<Span>) -> Vec<StallCommand> {
        let recorder = StallRecorder::default();
        // After an error no list of stalls will fail, and the plan keeps its random ones.
        if let Ok(run) = self.next_run() {
            replay(run, plan, tail, vec![Box::new(recorder.clone())]);
        }
        recorder.0.take()
    }

    /// Calls `execute`, and calls it again with new processes if the failure may have a cause outside the schedule.
    pub(super) fn confirm_on_new_processes(
        &self,
        execute: &mut dyn FnMut(RunConfig) -> ScheduleOutcome,
    ) -> ScheduleOutcome {
        if self.interruption.early_end().is_some() {
            return ScheduleOutcome::default();
        }
        let mut outcome = self.next_run().map_or_else(ScheduleOutcome::from, &mut *execute);
        // The processes of a program that supports being reset are used for several runs. If it has kept
        // something from an earlier run, the failure would not be one of this schedule.
        if outcome.failure.is_some() && (self.processes.forget_idle_nodes() || outcome.is_supervised_timeout) {
            outcome = self.next_run().map_or_else(ScheduleOutcome::from, execute);
        }
        self.decide_check_after_refusal(outcome)
    }

    /// Makes such a check the failure of the run, unless it needs the servers that are down.
    fn decide_check_after_refusal(&self, mut outcome: ScheduleOutcome) -> ScheduleOutcome {
        let (None, Some(check)) = (&outcome.failure, outcome.check_after_refusal.take()) else { return outcome };
        let drive = |run: RunConfig| run.drive(&mut |run| check.drive_control(run, &outcome.plan), Vec::new());
        let control = self.next_run().map_or_else(ScheduleOutcome::from, drive);
        // A command that finds no server has not passed either.
        let has_missed =
            control.is_undecided || control.gaps.iter().any(|it| it.command.is_some() && it.gap.is_undecided());
        match control.failure {
            _ if self.interruption.early_end().is_some() => {}
            None if !has_missed => outcome.failure = Some(check.failure),
            Some(failure) if matches!(failure.cause, FailureCause::Environment | FailureCause::InvalidScript) => {
                outcome.failure = Some(failure);
            }
            _ => outcome.gaps.push(Finding::new(Code::CheckAfterRefusal, CHECK_NEEDS_SERVER).into()),
        }
        outcome
    }

    /// Executes a plan, and returns the threads that hang at its first failure.
    pub fn hung_threads(self, plan: &Plan) -> Vec<HungThread> {
        let runner = Self { processes: self.processes.saving_stacks(), ..self };
        runner.run(plan, None).map(|failure| failure.details.hung).unwrap_or_default()
    }

    /// Returns the options of a run on new processes.
    pub(super) fn next_options(&self) -> Result<RunOptions, SystemError> {
        Ok(RunOptions::silent(Box::new(self.processes.for_next_run()?), &self.interruption))
    }

    fn next_run(&self) -> Result<RunConfig, SystemError> {
        Ok(RunConfig { options: self.next_options()?, switches: SearchSwitches::whole() })
    }
}

fn replay(run: RunConfig, plan: &Plan, tail: Option<Span>, observers: Vec<Box<dyn Observer>>) -> ScheduleOutcome {
    if let Some(tail) = tail {
        return run.drive(&mut |run| replay_prefix(run, plan, tail), observers);
    }
    let Replay { failure, check_after_refusal, .. } = run.run_script(&plan.to_string(), observers);
    let plan = check_after_refusal.as_ref().map(|check| check.executed_part(plan)).unwrap_or_default();
    ScheduleOutcome { plan, failure, check_after_refusal, ..Default::default() }
}

/// Collects the commands that would repeat the random stalls of a run, in order.
#[derive(Clone, Default)]
struct StallRecorder(Rc<RefCell<Vec<StallCommand>>>);

impl Observer for StallRecorder {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let Event::Node(_, NodeEvent::Stalled(stall)) = event
            && stall.is_random
        {
            self.0.borrow_mut().push(StallCommand { code: stall.code, ..stall.command.clone() });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_timeout_of_a_supervised_node_counts_only_if_it_repeats() {
        let (nodes, interruption) = (TemporaryDirectory::new().unwrap(), Interruption::default());
        let limit = Duration::from_secs(1);
        let processes = Processes::on_this_processor("unused".into(), nodes.path().into(), limit, interruption.clone());
        let runner = ProgramRunner::new(processes, nodes, &interruption);
        for (is_supervised_timeout, failing_runs, expected) in
            [(true, 1, (false, 2)), (true, 9, (true, 2)), (false, 1, (true, 1))]
        {
            let runs = Cell::new(0);
            let outcome = runner.confirm_on_new_processes(&mut |_| {
                runs.set(runs.get() + 1);
                let flaw = ScheduleFailure::new(FailureCause::NodeFault, "timeout", String::new());
                let failure = (runs.get() <= failing_runs).then_some(flaw);
                ScheduleOutcome { failure, is_supervised_timeout, ..Default::default() }
            });
            assert_eq!((outcome.failure.is_some(), runs.get()), expected);
        }
    }
}
