//! `nemesis`, which marks the periods of a script in which a search injects faults.
//!
//! The command injects nothing itself. The scripts that a search saves keep the marks, so that their lines have the
//! same meaning in every run.

use splitbrain_core::wording::RunWarning;
use splitbrain_script::{Choice, Choices, CommandInfo, Diagnostic, Duration, Phase, arguments};

use crate::command::{Command, CommandFacts, FaultMark, Statement};
use crate::commands::health::recover_from_intercepts;
use crate::execution::wait;
use crate::placeholders::refuse_round_placeholder;
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// The lines that can run a command at a node.
const COMMANDS_AT_NODES: [&str; 3] = ["exec", "expect", "healthcheck"];

arguments! {
    /// `nemesis for TIME`, `nemesis begin`, `nemesis end`
    pub struct MarkFaults { period: FaultMark }
}

impl Choices for FaultMark {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::with::<Duration>("for", "TIME", Self::For),
            Choice::word("begin", Self::Begin),
            Choice::word("end", Self::End),
        ]
    }
}

impl Command for MarkFaults {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "nemesis",
            phase: Phase::TakesTime,
            summary: "Mark a period in which `master explore` injects faults.",
            details: "The search injects faults for TIME, or while the lines between `nemesis begin` and `nemesis end` \
                      run. It then heals the network and restarts the servers that it killed, so the following lines \
                      are the checks. Outside a search, no faults are injected or healed, and `nemesis for TIME` is the \
                      same as `wait TIME`. In any run, the lines between `nemesis begin` and `nemesis end` are load: a \
                      line that is typed at a console does not wait for the program, and an `exec` that was started \
                      in a period may fail, with a note, if a period has had a fault before the command ended. \
                      `expect` and `must` remain checks. In the command of `exec`, `{nemesis.round}` is the number of \
                      the last `nemesis begin`, from 1. A sweep of calls repeats a period that uses it.",
            example: "nemesis for 10s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        // The last two cases occur only at the prompt, where no whole script is checked.
        match (self.period, experiment.faults().is_in_period) {
            (FaultMark::For(time), false) => return wait(experiment, time),
            (FaultMark::Begin, false) => {
                experiment.faults_mut().is_in_period = true;
                experiment.system_mut().node_commands_mut().rounds += 1;
                experiment.cluster_mut().begin_fault_period();
            }
            (FaultMark::End, true) => {
                recover_from_intercepts(experiment)?;
                experiment.faults_mut().is_in_period = false;
            }
            (FaultMark::For(_) | FaultMark::Begin, true) => experiment.refuse(&RunWarning::FaultPeriodOpen)?,
            (FaultMark::End, false) => experiment.refuse(&RunWarning::NoFaultPeriod)?,
        }
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { fault_mark: Some(self.period), needs_own_line: Some("nemesis"), ..CommandFacts::default() }
    }
}

/// Returns the errors in the order of a script's marks: periods that overlap, do not end, or take no time.
pub fn check_fault_periods(statements: &[Statement]) -> Vec<Diagnostic> {
    let mut errors = Vec::new();
    // The `nemesis begin` of the open period, and whether a command since then takes time.
    let mut open = None;
    let mut takes_time = false;
    for statement in statements {
        let error = |text: &str| Diagnostic::new(text, statement.place);
        // Such a line would turn on the rounds of a sweep, and be the same in each.
        if open.is_some() && !statement.and_nested().any(|it| COMMANDS_AT_NODES.contains(&it.command.name)) {
            errors.extend(refuse_round_placeholder(&statement.canonical_without_may(), statement.place));
        }
        match (statement.action.facts().fault_mark, open) {
            (None, Some(_)) if statement.action.facts().takes_orders => {
                takes_time = true;
                errors.push(
                    error("`drive` is not allowed in a fault period")
                        .label("the test orders its own faults")
                        .help("move it out of the period, or run the test with `async NAME = exec ...`"),
                );
            }
            (None, _) => takes_time |= matches!(statement.command.phase, Phase::Operation | Phase::TakesTime),
            (Some(FaultMark::For(_)), None) => {}
            (Some(FaultMark::Begin), None) => {
                open = Some(statement.place);
                takes_time = false;
            }
            (Some(FaultMark::For(_) | FaultMark::Begin), Some(_)) => errors.push(
                error("fault periods cannot be nested")
                    .label("an earlier `nemesis begin` is still open")
                    .help("close that period with `nemesis end`, or use `wait` to let time pass in it"),
            ),
            (Some(FaultMark::End), None) => errors.push(
                error("`nemesis end` has no matching `nemesis begin`")
                    .label("no fault period is open here")
                    .help("remove this line, or put `nemesis begin` before the lines that run during the faults"),
            ),
            (Some(FaultMark::End), Some(_)) => {
                open = None;
                if !takes_time {
                    errors.push(
                        error("no time passes in this fault period")
                            .label("faults would be healed at the instant at which they begin")
                            .help("add `wait` lines; typed lines and `async` take no time between the two marks"),
                    );
                }
            }
        }
    }
    if let Some(place) = open {
        errors.push(
            Diagnostic::new("`nemesis begin` has no matching `nemesis end`", place)
                .label("the period starts here")
                .help("put `nemesis end` before the checks"),
        );
    }
    errors
}
