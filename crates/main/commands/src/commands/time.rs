//! `wait`, which lets virtual time pass, `clock`, which changes the clock of a node, and `date`.

use splitbrain_core::fault::ClockFault;
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{CalendarDate, Choice, Choices, CommandInfo, Duration, Factor, Jump, Nodes, Phase, arguments};

use crate::command::{Command, CommandFacts, Statement};
use crate::commands::service_wait::wait_until_served;
use crate::execution::wait;
use crate::roles::resolve_targets;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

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
                      fire later. For a program under the supervisor (a Maelstrom or `network=ip` program in virtual \
                      time), `jump` moves only the date, as under Linux: monotonic clocks and relative timers are \
                      unaffected, and the date can go back to 1970. If the change affects none of the node's timers \
                      and the node never runs after the change, a note says that the change had no effect.",
            example: "clock s1 rate 1.5",
            scripts: &[
                "process/a-fast-clock-asks-again-sooner-and-gives-up-sooner",
                "process/a-clock-jumps-ahead-and-back-again",
            ],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for node in resolve_targets(experiment, statement, &self.nodes, |_, _| true)? {
            if !experiment.cluster().capabilities(node).virtual_time {
                experiment.refuse(&RunWarning::ClockInRealTime(node))?;
                continue;
            }
            let unused = experiment.cluster_mut().set_clock_fault(node, self.change, statement.place.line)?;
            experiment.warn_of_unused(unused)?;
        }
        Ok(())
    }
}

arguments! {
    /// `date DATE`
    pub struct SetDate { date: CalendarDate }
}

impl Command for SetDate {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "date",
            phase: Phase::Setting,
            summary: "Set the date at which the run begins, for example so that TLS certificates are valid.",
            details: "The default is 2000-01-01. DATE is a day such as 2030-01-31, which means midnight UTC, or a time \
                      such as 2030-01-31T12:00:00Z, in the years 1971 to 2199. A certificate is usually valid from the \
                      second at which it was made, so choose a later day. Only programs under the supervisor \
                      (Maelstrom and `network=ip` programs in virtual time) have this date. Any other server causes a \
                      gap.",
            example: "date 2030-01-31",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        experiment.cluster_mut().set_start_date(self.date);
        experiment.settings_mut().date_line = (!statement.is_optional).then_some(statement.place.line);
        Ok(())
    }
}

arguments! {
    /// `wait TIME [until served]`
    pub struct Wait {
        time: Duration,
        end: Option<WaitCondition> => behind("until"),
    }
}

/// What ends a `wait` early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitCondition;

impl Choices for WaitCondition {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("served", Self)]
    }
}

impl Command for Wait {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "wait",
            aliases: &["sleep"],
            phase: Phase::TakesTime,
            summary: "Advance virtual time by TIME.",
            details: "Idle time is skipped, so the command takes only the real time needed to process events.\n\n\
                      `until served` ends the wait as soon as every running server serves reads, and a write \
                      succeeds. Use it after a start or a recovery, and never for the duration of a fault. The requests \
                      are those of the running workload, or else a client sends them for a key of its own. It is no \
                      check, and a request without a response extends it by the timeout. The whole TIME passes if \
                      requests would start commands or be typed at consoles, or if reads may be stale.",
            example: "wait 2s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        if self.end.is_some() { wait_until_served(experiment, self.time) } else { wait(experiment, self.time) }
    }

    fn facts(&self) -> CommandFacts<'_> {
        let waits_for = self.end.is_none().then_some(self.time);
        CommandFacts { may_precede_expected_exit: true, waits_for, ..CommandFacts::default() }
    }
}
