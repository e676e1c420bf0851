//! `wait`, which lets virtual time pass, and `clock`, which changes the clock of a node.

use crate::cluster::RunError;
use crate::experiment::command::{Command, Statement};
use crate::experiment::execution::wait;
use crate::experiment::roles::resolve_targets;
use crate::experiment::state::Experiment;
use crate::fault::ClockFault;
use crate::script::{Choice, Choices, CommandInfo, Duration, Factor, Jump, Nodes, Phase, arguments};
use crate::wording::RunWarning;

arguments! {
    /// `clock NODES CHANGE`
    pub struct SetClock { nodes: Nodes, change: ClockFault }
}

impl Choices for ClockFault {
    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::with::<Factor>("rate", "FACTOR", |rate| Self::Rate { rate }),
            Choice::with::<Jump>("jump", "OFFSET", |offset| Self::Jump { offset }),
        ]
    }
}

impl Command for SetClock {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "clock",
            summary: "Lets a node's clock run fast or slow, or jump.",
            details: "The node's time and its timers go by its own clock from now on, also in its later lives; \
                      everything else, and the times of transcripts, by a true one. rate: how fast, from 0.001 to \
                      1000; with 1 it runs right, and keeps what it has gained or lost. jump: +5s is ahead, and \
                      timers whose time has passed come at once; -200ms is back, not beyond 0, and timers come later. \
                      A change that no step and no timer shows is a warning.",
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
            summary: "Lets virtual time pass.",
            details: "It costs no more real time than what happens in it.",
            example: "wait 2s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        wait(experiment, self.time)
    }
}
