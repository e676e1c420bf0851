//! `drive`: runs a test that orders script lines over HTTP. This file starts it, and `run/orders.rs` executes the lines.

use std::{io, slice};

use splitbrain_core::base::{Span, SystemError};
use splitbrain_core::trace::Purpose;
use splitbrain_script::{CommandInfo, CommandLine, Diagnostic, Duration, Phase, SingleNode, SourceSpan, arguments};
use splitbrain_system::{CommandSpec, Settings, StartedCommands};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::commands::programs::start_at_each;
use crate::placeholders::check_placeholder_spelling;
use crate::state::Experiment;
use splitbrain_orchestrator::{CommandKind, RunError};

const DEFAULT_LIMIT: Span = Span::seconds(600);

arguments! {
    /// `drive NODE "COMMAND" [within TIME]`
    pub struct Drive { node: SingleNode, command: CommandLine, time: Option<Duration> => behind("within") }
}

impl Command for Drive {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "drive",
            phase: Phase::TakesTime,
            summary: "Run a test that orders its own faults, by sending script lines over HTTP.",
            details: "COMMAND runs as in `exec`, and its output is printed as it comes. It can POST script lines to the \
                      URL in the variable `SPLITBRAIN_URL`. These orders run as if the script had them here. The \
                      response comes when they have finished: status 200 with their output, 400 with the error in a \
                      line, or 409 with a failure. To pass variables to the test, begin COMMAND with `env NAME=VALUE`.\n\n\
                      The run fails if an order is invalid or fails, even if COMMAND ignores the response. It also \
                      fails if COMMAND exits with a nonzero code, or takes longer than TIME (10min by default). It is \
                      undecided if COMMAND orders nothing. `drive` needs virtual time. It is not available at the \
                      prompt, in a fault period, or in `master grade`. See `master help manual existing-tests`.",
            example: "drive c1 \"pytest test_failover.py\" within 30min",
            is_check: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, _: &mut Experiment, _: &Statement) -> Result<(), RunError> {
        unreachable!("the runner starts the test, because it executes its orders")
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_disks = true;
        settings.may_fail_reads = true;
        settings.compares_outputs = true;
        settings.expect_any_check();
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        check_placeholder_spelling(&self.command, place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            takes_orders: true,
            is_decided_later: true,
            needs: NodeNeeds::NETWORK,
            may_write_keys: true,
            ..CommandFacts::default()
        }
    }
}

impl Drive {
    /// Starts the test.
    pub fn start(&self, experiment: &mut Experiment, statement: &Statement) -> Result<StartedCommands, RunError> {
        check_virtual_time(experiment)?;
        let limit = self.time.unwrap_or(DEFAULT_LIMIT);
        let spec = CommandSpec { words: &self.command, kind: CommandKind::Driver, purpose: Purpose::Script, limit };
        start_at_each(experiment, statement, slice::from_ref(&self.node), spec)
    }
}

/// Only a supervisor has an endpoint.
fn check_virtual_time(experiment: &Experiment) -> Result<(), SystemError> {
    if !experiment.cluster().goes_by_wall_clock() {
        return Ok(());
    }
    let missing = experiment.cluster().missing_supervisor();
    let remedy = missing.as_deref().unwrap_or("run the script with `--time virtual`");
    Err(SystemError {
        attempt: "run a test with `drive`".to_owned(),
        source: io::Error::other(format!("that needs virtual time, but this run uses real time; {remedy}")),
    })
}
