//! Reads the state of any program for a snapshot, with a command that prints it.

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::assertion::without_sdk_banner;
use splitbrain_system::{CommandEnd, CommandSpec, EndedCommand, Inspected, StartedCommands};

use crate::command::Statement;
use crate::commands::programs::{SHORTEN_OUTPUT, await_end, report_failure, start_at};
use crate::state::Experiment;
use splitbrain_orchestrator::{CommandKind, RunError};

/// The lines that the command has printed at one server.
type Dump = Inspected<Vec<String>>;

/// Starts a command at all running `servers` at one instant, and returns their dumps. Reports commands that fail, and
/// dumps that show nothing.
pub fn dump_all(
    experiment: &mut Experiment,
    statement: &Statement,
    servers: &[NodeName],
    words: &[String],
) -> Result<Vec<(NodeName, Dump)>, RunError> {
    let spec = CommandSpec { words, kind: CommandKind::Query, purpose: Purpose::Script, limit: limits::COMMAND };
    let mut dumps = Vec::new();
    let mut tickets = Vec::new();
    for &server in servers {
        if !experiment.cluster().runs_program(server) {
            dumps.push((server, Inspected::Dead));
        } else if experiment.cluster().is_paused(server) {
            experiment.cluster_mut().note_pause_effect(server);
            dumps.push((server, Inspected::Paused));
        } else if let Some(ticket) = start_at(experiment, server, spec)? {
            tickets.push((server, ticket));
        } else {
            dumps.push((server, Inspected::NotShown));
        }
    }
    let source = (statement.place.line, statement.canonical_without_may());
    let started =
        StartedCommands { source, command: words.join(" "), tickets, is_load: experiment.faults().is_in_period };
    let mut are_empty = true;
    for &(server, ticket) in &started.tickets {
        let ended = await_end(experiment, ticket)?;
        let dump = dump_of(experiment, server, &started, ended)?;
        are_empty &= dump == Inspected::Shown(Vec::new());
        dumps.push((server, dump));
    }
    if started.tickets.is_empty() {
        let message = "the snapshot captures nothing, because no server can run its command";
        experiment.report(Finding::new(Code::EmptySnapshot, message))?;
    } else if are_empty {
        // The stores may really be empty.
        let message = "the command of the snapshot has printed nothing to standard output on any server";
        experiment.report(Finding::new(Code::SilentSnapshot, message))?;
    }
    Ok(dumps)
}

/// Returns the lines that a command has printed, or reports why they cannot stand for the server's state.
fn dump_of(
    experiment: &mut Experiment,
    server: NodeName,
    started: &StartedCommands,
    mut ended: EndedCommand,
) -> Result<Dump, RunError> {
    if ended.end != CommandEnd::Exited(0) {
        // Standard error is not part of the state, but it explains a failure.
        ended.output.push_str(&ended.errors);
        report_failure(experiment, server, started, &ended)?;
        return Ok(Inspected::NotShown);
    }
    if ended.is_truncated {
        let server = experiment.render(server);
        let message = format!("the command of the snapshot has printed more than 1 MiB on {server}; {SHORTEN_OUTPUT}");
        experiment.report(Finding::new(Code::TruncatedState, message))?;
        return Ok(Inspected::NotShown);
    }
    let output = without_sdk_banner(&ended.output);
    Ok(Inspected::Shown(output.trim_end_matches(['\n', '\r']).lines().map(str::to_owned).collect()))
}
