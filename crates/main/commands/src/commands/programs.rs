//! `exec` and `log`: run commands at nodes with a network of their own, and show the output of programs.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Span, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::Purpose;
use splitbrain_system::{CommandEnd, CommandSpec, CommandTicket, EndedCommand, StartedCommands, quoted};

use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_logs::last_output;
use splitbrain_script::{
    CommandInfo, CommandLine, Diagnostic, Duration, Nodes, Phase, Role, SourceSpan, Target, arguments,
};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::execution::{advance_with_timers_ahead, idle_time};
use crate::judge::{CheckOutcome, FailureDetails};
use crate::placeholders::check_placeholder_spelling;
use crate::printing::print_lines;
use crate::roles::resolve_targets;
use crate::state::{BufferedOutput, Experiment};
use splitbrain_orchestrator::{CommandKind, RunError, ServerProgram, SimulatedCluster};

/// The remedy for a command that prints too much.
pub const SHORTEN_OUTPUT: &str = "filter the output in the command, for example with `grep` or `sha256sum`";

arguments! {
    /// `exec NODES "COMMAND" [within TIME]`
    pub struct Exec { nodes: Nodes, command: CommandLine, time: Option<Duration> => behind("within") }
}

impl Command for Exec {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "exec",
            phase: Phase::Operation,
            summary: "Run a command on a node's host, and print its output.",
            details: "The cluster must have been started with `run \"…\" network=ip`. In such a cluster, each client \
                      is a host on which `exec` can run commands. With several nodes, the command runs on all of them \
                      concurrently, and each output line is prefixed with the node's name. COMMAND is split into words \
                      by shell rules, but no shell is started. Placeholders such as `{name}` and `{data}` refer to the \
                      node, as in `run`. The run fails if the command exits with a nonzero code, or takes longer than \
                      TIME (10s by default). A command that times out is killed. Use `async` or `par` to run `exec` \
                      concurrently with other commands.",
            example: "exec c1 \"redis-cli -h s1 get color\" within 2s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let started = self.start(experiment, statement)?;
        // In a `par` block the commands are waited for only after all lines have started.
        if let Some(buffer) = experiment.output_buffer() {
            buffer.push(BufferedOutput::AtNodes(started));
            return Ok(());
        }
        report_commands(experiment, &started)
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        check_placeholder_spelling(&self.command, place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds::NETWORK,
            may_write_keys: true,
            checks_exit_code: true,
            ..CommandFacts::default()
        }
    }
}

impl Exec {
    /// Starts the command at all nodes, at one instant.
    pub fn start(&self, experiment: &mut Experiment, statement: &Statement) -> Result<StartedCommands, RunError> {
        let limit = self.time.unwrap_or(limits::COMMAND);
        let spec = CommandSpec { words: &self.command, kind: CommandKind::Plain, purpose: Purpose::Script, limit };
        start_at_each(experiment, statement, &self.nodes, spec)
    }
}

/// Starts the command of a line at the nodes for which `targets` stand.
pub fn start_at_each(
    experiment: &mut Experiment,
    statement: &Statement,
    targets: &[Target],
    spec: CommandSpec<'_>,
) -> Result<StartedCommands, RunError> {
    let mut tickets = Vec::new();
    for node in resolve_targets(experiment, statement, targets, SimulatedCluster::is_alive)? {
        if let Some(ticket) = start_at(experiment, node, spec)? {
            tickets.push((node, ticket));
        }
    }
    let source = (statement.place.line, statement.canonical_without_may());
    let is_load = experiment.faults().is_in_period;
    Ok(StartedCommands { source, command: spec.words.join(" "), tickets, is_load })
}

/// Waits until the commands of one `exec` have ended, and prints what they have printed. Of several nodes, each line begins
/// with its node. A command that failed is a failure.
pub fn report_commands(experiment: &mut Experiment, started: &StartedCommands) -> Result<(), RunError> {
    let are_several = started.tickets.len() > 1;
    let mut outputs_of_servers = BTreeSet::new();
    for &(node, ticket) in &started.tickets {
        let ended = await_end(experiment, ticket)?;
        let prefix =
            if are_several { format!("{}: ", experiment.settings().services.name_of(node)) } else { String::new() };
        print_lines(experiment, &prefix, ended.output.lines())?;
        if ended.is_truncated {
            let node = experiment.render(node);
            let message = format!(
                "`{}` printed more than 1 MiB on {node}, and transcripts and golden files lack the rest; {SHORTEN_OUTPUT}",
                quoted(&started.command)
            );
            experiment.report(Finding::new(Code::TruncatedOutput, message))?;
        }
        report_failure(experiment, node, started, &ended)?;
        if node.is_server() {
            outputs_of_servers.insert(ended.output);
        }
    }
    experiment.consoles_mut().note_exec(started.source.0, outputs_of_servers.len());
    Ok(())
}

/// Reports a failure if a command at a node has failed.
pub fn report_failure(
    experiment: &mut Experiment,
    node: NodeName,
    started: &StartedCommands,
    ended: &EndedCommand,
) -> Result<(), RunError> {
    let command = quoted(&started.command);
    let failure = match ended.end {
        CommandEnd::Exited(0) if started.is_load => return Ok(()),
        CommandEnd::Exited(0) => return experiment.conclude("exec", CheckOutcome::held_for(1, "exit code")),
        CommandEnd::Exited(code) => CommandFailure::ExecFailed(command, node, code, last_output(&ended.tail.text)),
        CommandEnd::TimedOut(limit) => {
            CommandFailure::ExecTimedOut(command, node, limit, last_output(&ended.tail.text))
        }
        CommandEnd::NodeDied => CommandFailure::ExecNodeDied(command, node),
    };
    experiment.note_failure();
    // `must` reports even a failure that is excused here.
    let details = FailureDetails::of_command(&started.source.1, node, ended, &experiment.settings().services);
    experiment.set_failure_details(details);
    let is_excused_load = started.is_load && ended.follows_fault;
    let is_excused = ended.has_met_early_crash || is_excused_load;
    if ended.has_met_early_crash {
        experiment.judge_mut().excuse_by_crash();
    }
    // A program that is missing fails with or without a fault, so it must not pass silently as an expected failure.
    if ended.was_not_found() && (is_excused || experiment.expects_failure()) {
        experiment.report(not_found(&started.command))?;
    } else if is_excused_load {
        warn_of_excused_load(experiment, &failure, started.source.0)?;
    }
    if is_excused {
        return experiment.fail_as_expected(|| failure.finding());
    }
    experiment.conclude("exec", failure.into())?;
    // The failure itself quotes the last line.
    let has_earlier_lines = ended.tail.text.trim().contains('\n');
    let is_tail_hidden = ended.is_truncated || has_earlier_lines && !experiment.has_errors_beside_output();
    if is_tail_hidden && !experiment.expects_failure() {
        experiment.print_tail(node, &started.command, &ended.tail);
    }
    Ok(())
}

/// A fault excuses a failure of load, but later checks may then have nothing to examine.
fn warn_of_excused_load(experiment: &mut Experiment, failure: &CommandFailure, line: usize) -> Result<(), RunError> {
    if experiment.expects_failure() {
        return Ok(());
    }
    experiment.judge_mut().excuse_load();
    let failure = experiment.render(failure);
    let message = format!("load has failed after a fault, so later checks may have had less to examine: {failure}");
    experiment.report(Finding::new(Code::LoadFailed, message).at(line))
}

/// Returns the gap of a command that could not be started.
pub fn not_found(command: &str) -> Finding {
    let message = format!(
        "`{}` failed only because a program or script could not be started; check its name, path and imports",
        quoted(command)
    );
    Finding::new(Code::ProgramNotFound, message)
}

arguments! {
    /// `log NODES`
    pub struct PrintLog { nodes: Nodes }
}

impl Command for PrintLog {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "log",
            summary: "Print the last lines of a node's standard error.",
            details: "For a `network=ip` program, standard output is included. With several nodes, each line is \
                      prefixed with the node's name. `log all` prints the logs of the clients as well as the servers.",
            example: "log s1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let nodes = match self.nodes[..] {
            [Target::Role(Role::All)] => {
                let nodes = experiment.cluster().node_names();
                nodes.into_iter().filter(|node| experiment.cluster().is_alive(*node)).collect()
            }
            _ => resolve_targets(experiment, statement, &self.nodes, SimulatedCluster::is_alive)?,
        };
        let mut is_empty = nodes.iter().any(|node| experiment.cluster().is_alive(*node));
        for &node in &nodes {
            if !experiment.cluster().is_alive(node) {
                experiment.refuse(&RunWarning::Dead(node))?;
                continue;
            }
            let prefix = if nodes.len() > 1 {
                format!("{}: ", experiment.settings().services.name_of(node))
            } else {
                String::new()
            };
            let lines = experiment.cluster_mut().last_log_lines(node);
            is_empty &= lines.is_empty();
            print_lines(experiment, &prefix, lines)?;
        }
        if is_empty
            && matches!(experiment.settings().server_program, ServerProgram::Protocol(_))
            && let Some((err, script)) = experiment.error_output()
        {
            let note = "`log` prints standard error, which is empty; for the replicated log, use `printLog`";
            err.line(format_args!("note: {script}:{}: {note}", statement.place.line))?;
        }
        Ok(())
    }
}

/// Runs a command at a node, and lets time pass until the command has ended. If the node cannot run commands, reports that and
/// returns `None`.
///
/// # Errors
/// If the run cannot continue.
pub fn run_at(
    experiment: &mut Experiment,
    node: NodeName,
    spec: CommandSpec<'_>,
) -> Result<Option<EndedCommand>, RunError> {
    let Some(ticket) = start_at(experiment, node, spec)? else { return Ok(None) };
    await_end(experiment, ticket).map(Some)
}

/// Starts a command at a node. If the node cannot run commands, reports that and returns `None`.
pub fn start_at(
    experiment: &mut Experiment,
    node: NodeName,
    spec: CommandSpec<'_>,
) -> Result<Option<CommandTicket>, RunError> {
    if !experiment.cluster().is_alive(node) {
        report_dead_node(experiment, node)?;
        return Ok(None);
    }
    let started = experiment.system_mut().start_command(node, spec)?;
    if started.is_none() {
        experiment.refuse(&RunWarning::ExecWithoutNetwork(node))?;
    }
    Ok(started)
}

/// Reports that a command cannot run, because its node is dead. For load after a fault, that is only a warning.
fn report_dead_node(experiment: &mut Experiment, node: NodeName) -> Result<(), RunError> {
    experiment.note_failure();
    let failure = CommandFailure::ExecAtDead(node);
    if experiment.faults().is_in_period && experiment.system().node_commands().may_excuse_load {
        warn_of_excused_load(experiment, &failure, experiment.current_line())?;
        return experiment.fail_as_expected(|| failure.finding());
    }
    if experiment.expects_failure() && !experiment.cluster().has_crashed_early() {
        let node = experiment.render(node);
        let message = format!("the command did not run, because {node} is dead; run it on a live node");
        experiment.report(Finding::new(Code::ExecDidNotRun, message))?;
    }
    experiment.report_failure(&failure)
}

/// Lets time pass until a command at a node has ended, or was ended because it took too long. Returns its result.
pub fn await_end(experiment: &mut Experiment, ticket: CommandTicket) -> Result<EndedCommand, RunError> {
    /// The interval at which the master checks whether the command has ended.
    const POLL_INTERVAL: Span = Span::milliseconds(1);
    let line = experiment.current().cloned();
    experiment.system_mut().node_commands_mut().note_awaited(ticket, line);
    let mut polls = 1;
    loop {
        experiment.system_mut().update_commands()?;
        if let Some(ended) = experiment.system_mut().node_commands_mut().take(ticket) {
            return Ok(ended);
        }
        let now = experiment.cluster().present();
        let deadline = experiment.system().node_commands().next_deadline().unwrap_or(now);
        let next = deadline.min(now + POLL_INTERVAL.times(polls));
        // The cluster must run meanwhile, because the command may wait for answers of nodes.
        loop {
            let earliest_end = if experiment.system().node_commands().has_ended(ticket) { next } else { deadline };
            if !advance_with_timers_ahead(experiment, next, Some(earliest_end))? {
                break;
            }
        }
        experiment.cluster_mut().advance_time(next)?;
        // An hour has millions of polls. Those before the next event would find nothing.
        polls = idle_time(experiment).0.div_ceil(POLL_INTERVAL.0).max(1);
    }
}
