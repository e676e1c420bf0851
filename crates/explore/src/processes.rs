//! Executes schedules and scripts with servers as processes.

use std::cell::RefCell;

use splitbrain_core::base::{Span, SystemError};
use splitbrain_core::fault::StallCommand;
use splitbrain_core::trace::{Observer, TraceHash};
use splitbrain_process::Processes;
use splitbrain_sim::cluster::{InMemory, Interruption};
use splitbrain_sim::experiment::OnFinding;

use crate::{
    FailingSchedule, Flaw, KIND_NODE_FAULT, KIND_PANIC, ProgramSchedule, Replay, RunConfig, ScheduleOutcome,
    SchedulePlan, ServersUnderTest, StallRecorder, replay_prefix,
};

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
    let hashed = |run: RunConfig<'_>| {
        let hash = TraceHash::default();
        (run.run_script(text, vec![Box::new(hash.clone())]).failure, hash.text())
    };
    let in_memory = hashed(servers.config(InMemory, interruption));
    let on_processes = hashed(servers.config(processes, interruption));
    // The two texts differ if a server fails: one is a panic message, and the other is about a process that exited.
    let fails = |(failure, _): &(Option<Flaw>, _)| {
        failure.as_ref().is_some_and(|failure| [KIND_PANIC, KIND_NODE_FAULT].contains(&&*failure.kind))
    };
    in_memory == on_processes || fails(&in_memory) && fails(&on_processes)
}

/// Executes scripts that run a user's program, one after the other.
pub struct ProgramRunner {
    processes: Processes,
    interruption: Interruption,
}

impl ProgramRunner {
    /// Creates a runner. Its processes are started by the thread that executes scripts, and end with that thread.
    #[must_use]
    pub fn new(processes: Processes, interruption: &Interruption) -> Self {
        Self { processes, interruption: interruption.clone() }
    }

    /// Executes the random schedule of a seed. If a server does not become ready while other faults may prevent that,
    /// the result is that of a second run, in which the server must be ready only after the faults.
    pub fn draw(&mut self, schedule: &ProgramSchedule, seed: u64) -> ScheduleOutcome {
        let mut draw = |schedule: &ProgramSchedule| {
            self.confirm_on_new_processes(&|run| run.draw(&|run, traffic| schedule.drive(run, seed, traffic), None))
        };
        let outcome = draw(schedule);
        match outcome.unready_line.filter(|line| schedule.is_restart_among_faults(&outcome.script, *line)) {
            Some(line) => draw(&schedule.without_waits_from(line)),
            None => outcome,
        }
    }

    /// Executes a script.
    pub fn run(&mut self, text: &str) -> Option<Flaw> {
        self.run_until(text, None).failure
    }

    /// Shrinks a failing schedule, and calls `on_attempt` before each run. Returns `None` if it does not fail again.
    pub fn shrink(
        &mut self,
        found: &FailingSchedule,
        schedule: &ProgramSchedule,
        on_attempt: &dyn Fn(),
    ) -> Option<FailingSchedule> {
        let runner = RefCell::new(self);
        let run = |script: &str, tail| {
            on_attempt();
            let ScheduleOutcome { failure, unready_line, .. } = runner.borrow_mut().run_until(script, tail);
            // A script that merely isolates a restarted server would still fail after the bug is fixed.
            failure.filter(|_| unready_line.is_none_or(|line| !schedule.is_restart_among_faults(script, line)))
        };
        found.shrunk_for_program(schedule, &run, &|script, tail| runner.borrow_mut().random_stalls(script, tail))
    }

    /// Executes a script, as [`Self::run_until`] does, and returns its random stalls.
    fn random_stalls(&mut self, text: &str, tail: Option<Span>) -> Vec<StallCommand> {
        let recorder = StallRecorder::default();
        let observers: Vec<Box<dyn Observer>> = vec![Box::new(recorder.clone())];
        match (self.next_run(), tail) {
            (Ok(run), Some(tail)) => drop(run.drive(&mut |run| replay_prefix(run, text, tail), observers)),
            (Ok(run), None) => drop(run.run_script(text, observers)),
            // No list of stalls will fail then, and the script keeps its random ones.
            (Err(_), _) => {}
        }
        recorder.take()
    }

    /// Executes a script. With `tail`, it ends at the first impossible answer, or that long after its last line.
    fn run_until(&mut self, text: &str, tail: Option<Span>) -> ScheduleOutcome {
        self.confirm_on_new_processes(&|run| match tail {
            Some(tail) => run.drive(&mut |run| replay_prefix(run, text, tail), Vec::new()),
            None => {
                let Replay { failure, unready_line, .. } = run.run_script(text, Vec::new());
                ScheduleOutcome { failure, unready_line, ..Default::default() }
            }
        })
    }

    /// Calls `execute`, and calls it again with new processes if the failure may have a cause outside the schedule.
    fn confirm_on_new_processes(&mut self, execute: &dyn Fn(RunConfig<'_>) -> ScheduleOutcome) -> ScheduleOutcome {
        if self.interruption.early_end().is_some() {
            return ScheduleOutcome::default();
        }
        let outcome = self.next_run().map_or_else(ScheduleOutcome::from, execute);
        // The processes of a program that supports being reset are used for several runs. If it has kept
        // something from an earlier run, the failure would not be one of this schedule.
        if outcome.failure.is_some() && (self.processes.forget_idle_nodes() || outcome.is_supervised_timeout) {
            return self.next_run().map_or_else(ScheduleOutcome::from, execute);
        }
        outcome
    }

    fn next_run(&mut self) -> Result<RunConfig<'_>, SystemError> {
        let spawner = Box::new(self.processes.for_next_run()?);
        Ok(RunConfig {
            protocol: None,
            plan: SchedulePlan::whole(),
            on_finding: OnFinding::Continue,
            spawner,
            interruption: &self.interruption,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_timeout_of_a_supervised_node_counts_only_if_it_repeats() {
        let (nodes, interruption) = (tempfile::tempdir().unwrap(), Interruption::default());
        let limit = Duration::from_secs(1);
        let processes = Processes::on_this_processor("unused".into(), nodes.path().into(), limit, interruption.clone());
        let mut runner = ProgramRunner::new(processes, &interruption);
        for (is_supervised_timeout, failing_runs, expected) in
            [(true, 1, (false, 2)), (true, 9, (true, 2)), (false, 1, (true, 1))]
        {
            let runs = Cell::new(0);
            let outcome = runner.confirm_on_new_processes(&|_| {
                runs.set(runs.get() + 1);
                let flaw = Flaw { kind: KIND_NODE_FAULT.to_owned(), text: String::new() };
                let failure = (runs.get() <= failing_runs).then_some(flaw);
                ScheduleOutcome { failure, is_supervised_timeout, ..Default::default() }
            });
            assert_eq!((outcome.failure.is_some(), runs.get()), expected);
        }
    }
}
