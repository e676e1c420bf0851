//! Lets time pass: runs events one by one, and after each event the reactions of the script, such as `when` commands.

use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::trace::{EventHeader, ScriptEvent};
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_protocols::Consistency;
use splitbrain_script::Topic;

use crate::command::Statement;
use crate::explanation::FaultTarget;
use crate::judge::{CheckOutcome, LineRole};
use crate::state::{Experiment, HeldExit, PendingWhen, WorkloadRun};
use splitbrain_orchestrator::{ConsoleWait, DiskExit, FaultSource, NodeExit, RunError, SimulatedCluster};

/// Executes a command, and warns of network faults that the command cleared before they had an effect.
pub fn execute(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    let outer = experiment.reports.is_optional;
    experiment.reports.is_optional |= statement.is_optional;
    let result = execute_command(experiment, statement);
    experiment.reports.is_optional = outer;
    result
}

fn execute_command(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    let is_fault = is_fault(statement);
    if experiment.fault_periods.is_open && is_fault && !only_heals(statement) {
        experiment.node_commands.may_excuse_load = true;
    }
    let facts = statement.action.facts();
    if is_fault && facts.joins.is_none() && (!only_heals(statement) || experiment.last_fault.is_some()) {
        experiment.last_fault = Some(experiment.cluster.now());
    }
    // Any other command than a wait or a check may make programs print.
    if !facts.may_precede_expected_exit && facts.snapshot_name.is_none() {
        experiment.recheck_outputs()?;
    }
    if experiment.settings.compares_outputs && is_fault && facts.joins.is_none() {
        experiment.cluster.note_fault_for_consoles();
    }
    if is_fault {
        experiment.sessions.note_fault();
    }
    experiment.note_digests();
    if facts.may_write_keys {
        experiment.dumps.note_other_write();
    }
    experiment.has_other_writers |= facts.may_write_keys;
    if let Some(evidence) = experiment.evidence.as_ref().filter(|_| facts.may_write_keys) {
        experiment.judge.note_other_writer(evidence.position());
    }
    if facts.types_line {
        experiment.differing_exec = None;
    }
    experiment.note_intact_disks();
    let earlier_results = experiment.judge.results();
    if is_fault
        && !only_heals(statement)
        && facts.joins.is_none()
        && !["restart", "nominate"].contains(&statement.command.name)
    {
        run_fault(experiment, statement)?;
    } else {
        statement.action.run(experiment, statement)?;
    }

    // A check that reports no result must not look like one that passed.
    let is_background = statement.and_nested().any(|one| one.action.facts().starts_operation.is_some());
    let is_decided_later = facts.is_decided_later || is_background;
    let owes_result = (statement.command.is_check || statement.command.must_succeed) && !is_decided_later;
    if owes_result && experiment.judge.results() == earlier_results {
        let name = statement.command.name;
        experiment.conclude(name, CheckOutcome::no_evidence(format!("`{name}` ended without checking anything")))?;
    }
    restore_connections(experiment)?;
    let unused = experiment.cluster.take_unused_link_faults();
    experiment.warn_of_unused(unused)
}

/// Runs a command that injects a fault, and records its line for explanations.
fn run_fault(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    let earlier = experiment.explanations.edit_journal(|journal| journal.faults.counts());
    let earlier_findings = experiment.judge.failures().len();
    statement.action.run(experiment, statement)?;
    let Some(earlier) = earlier else { return Ok(()) };
    let has_failed = experiment.judge.failures().len() > earlier_findings;
    let command = (statement.place.line, statement.canonical_without_may());
    let now = EventHeader { event: experiment.cluster.next_event_number(), at: experiment.cluster.now() };
    experiment.explanations.edit_journal(|journal| {
        if journal.faults.counts() == earlier && !has_failed {
            journal.faults.add_instant(FaultTarget::Unspecified, now);
        }
        journal.faults.attribute(earlier, &command);
    });
    Ok(())
}

/// Returns whether a line can fail a run by what the system does. `stabilize` and `snapshot` do not count, because scripts
/// that only print use them too.
pub fn role_of_line(statement: &Statement) -> LineRole {
    let is_check = |one: &Statement| {
        let facts = one.action.facts();
        one.command.is_check && facts.snapshot_name.is_none() || facts.checks_exit_code
    };
    let outlasts_line = |one: &Statement| {
        let facts = one.action.facts();
        facts.workload_time.is_some() || facts.starts_operation.is_some() || facts.takes_orders
    };
    if !statement.and_nested().any(is_check) {
        LineRole::NoCheck
    } else if statement.and_nested().any(outlasts_line) {
        LineRole::LastingCheck
    } else {
        LineRole::Check
    }
}

/// Returns whether a command changes servers, links or messages.
pub fn is_fault(statement: &Statement) -> bool {
    // `when` is listed with the faults of messages, but only its nested command can be one. `intercept` only sets a trap.
    matches!(statement.command.topic, Topic::Servers | Topic::Network | Topic::Messages)
        && statement.command.nested.is_none()
        && statement.command.name != "intercept"
        && !statement.action.facts().is_harmless
}

/// Returns whether a command can only end faults, so that it explains no failure.
pub fn only_heals(statement: &Statement) -> bool {
    ["heal", "mend", "network", "createConnection", "release", "deliver", "resume"].contains(&statement.command.name)
}

/// Restores broken connections whose links are no longer cut. This runs after every command, because several commands
/// restore links.
pub fn restore_connections(experiment: &mut Experiment) -> Result<(), RunError> {
    for (client, server) in experiment.client_links.broken.clone() {
        if !experiment.cluster.is_cut_either_way(client, server) {
            experiment.client_links.broken.remove(&(client, server));
            experiment.send_servers(client)?;
        }
    }
    Ok(())
}

/// Runs pending reactions, or else the next event that is due by `until`, with the reactions to it. Returns whether
/// there was anything to run.
pub fn advance(experiment: &mut Experiment, until: Time) -> Result<bool, RunError> {
    advance_with_timers_ahead(experiment, until, None)
}

/// Does what [`advance`] does. With `earliest_end`, the caller promises to keep waiting until then while the nodes only
/// set timers. An idle node may then run ahead.
pub fn advance_with_timers_ahead(
    experiment: &mut Experiment,
    until: Time,
    earliest_end: Option<Time>,
) -> Result<bool, RunError> {
    if react(experiment)? {
        return Ok(true);
    }
    check_not_cancelled(&experiment.cluster, until)?;
    let next_action = next_action(experiment);
    if let Some(end) = earliest_end
        && experiment.cluster.has_events_until(until)
        && may_work_ahead(experiment)
    {
        experiment.cluster.offer_timers(next_action.map_or(end, |due| due.min(end)));
    }
    let happened = match next_action.filter(|due| *due <= until) {
        Some(due) => {
            // The workload must act at `due`, and a command must end, even if no event happens until then.
            if !experiment.cluster.run_next_event(due)? {
                experiment.cluster.advance_time(due.max(experiment.cluster.now()))?;
                run_timed_actions(experiment)?;
            }
            true
        }
        None => experiment.cluster.run_next_event(until)?,
    };
    let has_reacted = react(experiment)?;
    Ok(happened || has_reacted)
}

/// Returns when the script must next act without an event.
fn next_action(experiment: &Experiment) -> Option<Time> {
    let Experiment { workloads, node_commands, intercepts, restarts, sessions, cluster, .. } = experiment;
    let workload_due = workloads.running.as_ref().and_then(WorkloadRun::next_due);
    [
        workload_due,
        node_commands.next_deadline(),
        intercepts.next_due(),
        restarts.next_due(),
        sessions.next_due(cluster),
    ]
    .into_iter()
    .flatten()
    .min()
}

/// Returns for how long nothing can happen, after [`advance`] has found nothing to run.
pub fn idle_time(experiment: &Experiment) -> Span {
    let cluster = &experiment.cluster;
    match next_action(experiment).into_iter().chain(cluster.next_event_time()).min() {
        Some(next) if !cluster.goes_by_wall_clock() && !cluster.has_news() => next.max(cluster.now()) - cluster.now(),
        Some(_) | None => Span(0),
    }
}

/// Continues the faults of `intercept`, and restarts servers. No event may be due, so that no node has an input ahead.
fn run_timed_actions(experiment: &mut Experiment) -> Result<(), RunError> {
    experiment.continue_call_faults()?;
    if experiment.restarts.next_due().is_some_and(|due| due <= experiment.cluster.now()) {
        experiment.restart_due_servers(experiment.has_active_fault())?;
    }
    Ok(())
}

/// Does what [`advance`] does, and moves time to `until` if there was nothing to run.
pub fn advance_or_idle(experiment: &mut Experiment, until: Time) -> Result<bool, RunError> {
    let has_run = advance(experiment, until)?;
    if !has_run {
        experiment.cluster.advance_time(until)?;
    }
    Ok(has_run)
}

/// Ends a cancelled command when time is about to pass. No node has an input ahead then, and the cluster is as a `wait`
/// until this instant would leave it.
fn check_not_cancelled(cluster: &SimulatedCluster, until: Time) -> Result<(), RunError> {
    let is_between_instants = || until > cluster.now() && !cluster.has_events_until(cluster.now());
    let cancellation = cluster.interruption().cancellation();
    if cancellation.is_requested() && !cluster.is_repeating() && is_between_instants() && cancellation.notice() {
        return Err(RunError::Cancelled);
    }
    Ok(())
}

/// Calls `wait`, and lets several nodes work at the same time meanwhile. They get inputs before it is their turn, so
/// `wait` must not send anything to servers before all events of an instant have run.
pub fn with_nodes_ahead<T>(
    experiment: &mut Experiment,
    wait: impl FnOnce(&mut Experiment) -> Result<T, RunError>,
) -> Result<T, RunError> {
    let before = experiment.cluster.let_nodes_work_ahead(may_work_ahead(experiment));
    let result = wait(experiment);
    experiment.cluster.let_nodes_work_ahead(before);
    result
}

fn may_work_ahead(experiment: &Experiment) -> bool {
    // Compared outputs are read after each event, and an operation may be typed at a console after any.
    experiment.compared_outputs.is_none() && !experiment.settings.has_console_lines
}

/// Reacts to the last event: notes which commands at nodes have ended, handles exits of nodes, runs the `when` commands
/// that the event triggered, starts the next operations of clients, and continues the workload. Returns whether there was
/// anything besides exits.
fn react(experiment: &mut Experiment) -> Result<bool, RunError> {
    experiment.run_monitor()?;
    if experiment.begin_call_faults()? {
        return Ok(true);
    }
    let hints = experiment.hints.take_urgent(&experiment.cluster);
    experiment.report_all(hints)?;
    experiment.follow_compared_outputs()?;
    let has_ended = experiment.node_commands.update(&mut experiment.cluster)?;
    let has_continued = experiment.continue_sessions()?;
    if !experiment.cluster.has_news() && experiment.client_links.lost_servers.is_empty() {
        let has_acted = continue_workload(experiment)?;
        return Ok(has_acted || has_ended || has_continued);
    }
    handle_node_exits(experiment)?;
    let has_triggered = run_triggered_commands(experiment)?;
    if has_triggered && experiment.compared_outputs.is_some() {
        experiment.cluster.let_nodes_work_ahead(false);
    }
    let has_collected = collect_answers(experiment)?;
    let has_acted = continue_workload(experiment)?;
    Ok(has_triggered || has_collected || has_acted || has_ended || has_continued)
}

/// Lets the workload take its answers and begin its next requests. Returns whether there was anything to do.
fn continue_workload(experiment: &mut Experiment) -> Result<bool, RunError> {
    let Some(run) = &mut experiment.workloads.running else { return Ok(false) };
    let has_acted = run.act(&mut experiment.cluster)?;
    let wrong_answers = std::mem::take(&mut run.wrong_answers);
    if !wrong_answers.is_empty() {
        // Wrong answers are findings of the `workload` command, not of the command that is being executed.
        let command = run.command.clone();
        experiment.on_behalf_of(command, |experiment| {
            for wrong in wrong_answers {
                experiment.report_wrong_response(wrong)?;
            }
            Ok(())
        })?;
    }
    Ok(has_acted)
}

/// Runs all events that are due now. Then tells clients which servers they have lost.
pub fn settle(experiment: &mut Experiment) -> Result<(), RunError> {
    handle_node_exits(experiment)?;
    catch_up(experiment)?;
    for (client, _) in std::mem::take(&mut experiment.client_links.lost_servers) {
        experiment.send_servers(client)?;
    }
    catch_up(experiment)
}

/// Runs all events that are due now.
fn catch_up(experiment: &mut Experiment) -> Result<(), RunError> {
    // The end is fixed before the first event. In real time, more events become due meanwhile, and programs that
    // send messages all the time would let no command end.
    let present = experiment.cluster.present();
    with_nodes_ahead(experiment, |experiment| {
        while advance(experiment, present)? {}
        Ok(())
    })?;
    // In real time, the events took time. The next command begins now, not at the time of the last event.
    experiment.cluster.advance_time(experiment.cluster.present())
}

/// Lets `span` of virtual time pass, and runs the events that are due in it.
pub fn wait(experiment: &mut Experiment, span: Span) -> Result<(), RunError> {
    let until = experiment.cluster.now() + span;
    with_nodes_ahead(experiment, |experiment| {
        while advance_with_timers_ahead(experiment, until, Some(until))? {}
        Ok(())
    })?;
    experiment.cluster.advance_time(until)
}

/// A condition on the cluster that ends a wait.
pub type WaitEnd<'c> = dyn FnMut(&SimulatedCluster) -> bool + 'c;

/// Lets time pass as [`wait`] does. If `is_reached` holds after an event, the wait ends at the next whole millisecond.
/// That can follow any event, so no timers run ahead.
pub fn wait_until(experiment: &mut Experiment, longest: Span, is_reached: &mut WaitEnd<'_>) -> Result<(), RunError> {
    let mut until = experiment.cluster.now() + longest;
    with_nodes_ahead(experiment, |experiment| {
        while advance(experiment, until)? {
            if is_reached(&experiment.cluster) {
                let next_millisecond = experiment.cluster.now().0.next_multiple_of(Span::milliseconds(1).0);
                until = until.min(Time(next_millisecond));
            }
        }
        Ok(())
    })?;
    experiment.cluster.advance_time(until)
}

/// Collects answers that have arrived, and starts the next operations of their clients. Returns whether there were any.
pub fn collect_answers(experiment: &mut Experiment) -> Result<bool, RunError> {
    let limit = experiment.settings.operation_limit();
    experiment.operations.collect(&mut experiment.cluster, limit)
}

/// Handles the exits of nodes since the last call: removes dead servers from their clients, and warns of what was lost
/// with the nodes. Failed assertions and crashes are reported first, because they may explain an exit.
pub fn handle_node_exits(experiment: &mut Experiment) -> Result<(), RunError> {
    experiment.report_cluster_gaps()?;
    for failure in experiment.cluster.take_program_failures() {
        // The run fails anyway, and one crash should not also give the failure that the command has not failed.
        if matches!(failure, CommandFailure::ProgramCrashed(..)) && experiment.expects_failure() {
            experiment.note_failure();
        }
        // A `!` is meant for the command's own failure, and must not hide a violation that happens meanwhile.
        experiment.on_behalf_of(experiment.current().cloned(), |experiment| experiment.report_failure(&failure))?;
    }
    for exit in experiment.cluster.take_exits() {
        handle_exit(experiment, exit)?;
    }
    send_disconnects(experiment)
}

fn handle_exit(experiment: &mut Experiment, exit: NodeExit) -> Result<(), RunError> {
    let NodeExit { node, unused_faults, unreported_writes, disk_exit, surprise, unexpected_end } = exit;
    if let Some(end) = unexpected_end.filter(|end| experiment.has_restart_policy(node, end)) {
        return experiment.schedule_restart(node, &end, experiment.has_active_fault());
    }
    // Under consensus a client switches to another server automatically.
    if experiment.consistency() == Consistency::Eventual {
        let clients = experiment.client_links.remove_server(node);
        experiment.client_links.lost_servers.extend(clients.into_iter().map(|client| (client, node)));
    }
    if let Some(disk_exit) = disk_exit {
        report_disk_exit(experiment, node, disk_exit)?;
    }
    match surprise {
        // The report waits, because an `expect exit` may follow.
        Some(failure @ CommandFailure::ExitAfterInput(..)) if !experiment.expects_failure() => {
            experiment.note_failure();
            experiment.held_exits.push(HeldExit { node, command: experiment.current().cloned(), failure });
        }
        Some(failure) => {
            experiment.note_failure();
            experiment.report_failure(&failure)?;
        }
        None => {}
    }
    for what in unreported_writes {
        experiment.warn(&RunWarning::WriteLost(node, what))?;
    }
    experiment.warn_of_unused(unused_faults)
}

/// Reports that a node has exited because of a disk fault of the script.
fn report_disk_exit(experiment: &mut Experiment, node: NodeName, exit: DiskExit) -> Result<(), RunError> {
    let DiskExit { cause: FaultSource { line, effect }, how, stderr_line, .. } = exit;
    let warning = RunWarning::DiskExit(node, effect);
    if experiment.expects_failure_now() {
        return experiment.fail_as_expected(|| warning.finding());
    }
    // Only standard error shows the line number. Transcripts have none, so that a comment added to a script
    // does not change its golden file.
    let how = how.map(|how| format!(" ({how})")).unwrap_or_default();
    let colon = if stderr_line.is_empty() { "" } else { ": " };
    experiment.warn_with_details(&warning, &format!("caused by line {line}{colon}{stderr_line}{how}"))
}

/// Reports the exits after typed lines that no `expect exit` has claimed.
pub fn report_held_exits(experiment: &mut Experiment) -> Result<(), RunError> {
    for HeldExit { command, failure, .. } in std::mem::take(&mut experiment.held_exits) {
        experiment.on_behalf_of(command, |experiment| experiment.report_failure(&failure))?;
    }
    Ok(())
}

/// Lets time pass until programs have responded to the lines that were typed, and those on terminals have started.
pub fn await_consoles(experiment: &mut Experiment) -> Result<(), RunError> {
    loop {
        match experiment.cluster.console_wait() {
            ConsoleWait::Over => return Ok(()),
            ConsoleWait::Unread(node) => experiment.warn(&RunWarning::InputUnread(node, limits::CONSOLE_READ))?,
            ConsoleWait::Until(until) => {
                advance_or_idle(experiment, until)?;
            }
        }
    }
}

/// Types the `console start` lines at the programs that have started since the last call. Servers get theirs first.
pub fn type_start_lines(experiment: &mut Experiment) -> Result<(), RunError> {
    if !experiment.settings.has_console_lines {
        return Ok(());
    }
    let mut nodes = experiment.cluster.node_names();
    nodes.retain(|node| experiment.cluster.runs_program(*node) && !experiment.cluster.is_paused(*node));
    nodes.retain(|node| experiment.sessions.note_start(*node, experiment.cluster.incarnation(*node)));
    nodes.sort_by_key(|node| !node.is_server());
    let mut typed_at = Vec::new();
    for node in nodes {
        let lines = experiment.cluster.spec_of(node).map(|spec| spec.start_lines.clone()).unwrap_or_default();
        for line in lines.iter().filter(|line| line.is_for_clients != node.is_server()) {
            if experiment.cluster.runs_program(node) {
                typed_at.push(node);
                experiment.cluster.type_line(node, &experiment.cluster.fill_in(&line.text, node))?;
                await_consoles(experiment)?;
            }
        }
    }
    // What they print in response must not count for the next operation.
    let deadline = experiment.cluster.now() + experiment.settings.operation_limit();
    while typed_at.iter().any(|node| experiment.cluster.is_handling_line(*node))
        && advance_or_idle(experiment, deadline)?
    {}
    Ok(())
}

/// At the end of a script, lets programs finish the responses that its last `expect outputs equal` has compared.
pub fn await_compared_outputs(experiment: &mut Experiment) -> Result<(), RunError> {
    while let Some(until) = experiment.deadline_of_compared_outputs() {
        if !advance(experiment, until)? {
            break;
        }
    }
    experiment.recheck_outputs()
}

/// Tells clients that their server is dead, once all messages from that server to them have arrived. A real connection,
/// too, closes only after everything that was sent on it.
fn send_disconnects(experiment: &mut Experiment) -> Result<(), RunError> {
    for (client, server) in std::mem::take(&mut experiment.client_links.lost_servers) {
        if experiment.cluster.is_in_flight(server, client) {
            experiment.client_links.lost_servers.push((client, server));
        } else {
            experiment.send_servers(client)?;
        }
    }
    Ok(())
}

/// Runs the `when` commands whose condition came true in the last step, at the same instant and before any other event.
/// Returns whether there were any.
pub fn run_triggered_commands(experiment: &mut Experiment) -> Result<bool, RunError> {
    let mut were_any = false;
    // A triggered command may trigger others at the same instant.
    loop {
        let seen = experiment.cluster.take_triggered_watches();
        if seen.is_empty() {
            return Ok(were_any);
        }
        were_any = true;
        for watch in seen {
            // The commands that still wait at the end of the script are dropped.
            if let Some(when) = experiment.conditions.remove(&watch) {
                run_triggered(experiment, when)?;
            }
        }
    }
}

fn run_triggered(experiment: &mut Experiment, pending: PendingWhen) -> Result<(), RunError> {
    let PendingWhen { condition, statement: when, names } = pending;
    let command = when.nested();
    let text = format!("{condition}: {}", command.canonical_without_may());
    let named_command = command.canonical_in(&experiment.settings.services);
    let display = experiment.render(format_args!("{condition}: {named_command}"));
    experiment.cluster.record(ScriptEvent::ConditionMet { text: &text, display: &display })?;
    if is_fault(command) {
        experiment.judge.note_triggered_fault();
    }
    // The command sees the names of its condition as they were at the `when` line.
    let latest_names = Rc::clone(&experiment.server_names);
    Rc::make_mut(&mut experiment.server_names).extend(names);
    let result = experiment.on_behalf_of(Some((when.place.line, when.canonical_without_may())), |experiment| {
        experiment.reports.is_optional = when.is_optional;
        execute(experiment, command)
    });
    experiment.server_names = latest_names;
    result?;
    experiment.run_monitor()?;
    handle_node_exits(experiment)
}
