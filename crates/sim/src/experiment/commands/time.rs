//! `wait`, which lets virtual time pass, and `clock`, which changes the clock of a node.

use splitbrain_core::fault::ClockFault;
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{Choice, Choices, CommandInfo, Duration, Factor, Jump, Nodes, Phase, arguments};

use crate::cluster::RunError;
use crate::experiment::command::{Command, Statement};
use crate::experiment::execution::wait;
use crate::experiment::roles::resolve_targets;
use crate::experiment::state::Experiment;

arguments! {
    /// `clock NODES CHANGE`
    pub struct SetClock { nodes: Nodes, change: ClockFaultChoice }
}

/// The words for a [`ClockFault`].
pub struct ClockFaultChoice;

impl Choices for ClockFaultChoice {
    type Chosen = ClockFault;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![
            Choice::with::<Factor>("rate", "FACTOR", |rate| ClockFault::Rate { rate }),
            Choice::with::<Jump>("jump", "OFFSET", |offset| ClockFault::Jump { offset }),
        ]
    }
}

impl Command for SetClock {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "clock",
            summary: "Change the speed of a node's clock, or move the clock forward or back.",
            details: "The change affects the node's time and timers, and persists across restarts. The run's global \
                      clock does not change. Everything outside the node uses the global clock, including the \
                      timestamps in the transcript (the run's event log). `rate` sets the clock's speed to FACTOR \
                      times normal speed, where FACTOR is between 0.001 and 1000. `rate 1` restores normal speed, but \
                      the clock stays as far ahead or behind as it already is. `jump +5s` moves the clock forward, and \
                      overdue timers fire immediately. `jump -200ms` moves the clock back (never below 0), so timers \
                      fire later. If the change affects none of the node's timers and the node never runs after the \
                      change, a warning reports that the change had no effect.",
            example: "clock 1 rate 1.5",
            scripts: &[
                "process/a-fast-clock-asks-again-sooner-and-gives-up-sooner",
                "process/a-clock-jumps-ahead-and-back-again",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for node in resolve_targets(experiment, statement, &self.nodes, |_, _| true)? {
            if experiment.cluster.reads_host_clock(node) {
                experiment.refuse(&RunWarning::ClockInRealTime(node))?;
                continue;
            }
            let unused = experiment.cluster.set_clock_fault(node, self.change, statement.place.line)?;
            experiment.warn_of_unused(unused)?;
        }
        Ok(())
    }
}

arguments! {
    /// `wait TIME`
    pub struct Wait { time: Duration }
}

impl Command for Wait {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "wait",
            aliases: &["sleep"],
            phase: Phase::TakesTime,
            summary: "Advance virtual time by TIME.",
            details: "Idle time is skipped, so the command takes only the real time needed to process events.",
            example: "wait 2s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        wait(experiment, self.time)
    }
}
