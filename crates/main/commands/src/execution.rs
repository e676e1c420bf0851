//! Lets time pass: runs events one by one, and after each event the reactions of the script, such as `when` commands.

use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::store::Operation;
use splitbrain_core::trace::{EventHeader, ScriptEvent};
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_protocols::Consistency;
use splitbrain_script::Topic;
use splitbrain_system::{MemberChange, System, SystemClient, Timekeeper};

use crate::command::Statement;
use crate::explanation::FaultTarget;
use crate::judge::{CheckOutcome, LineRole, OtherWriter};
use crate::state::{Experiment, HeldExit, PendingWhen, WorkloadRun};
use splitbrain_orchestrator::{ConsoleWait, DiskExit, FaultSource, NodeExit, RunError, SimulatedCluster};

impl Experiment {
    /// Returns the client through which commands perform operations and read state.
    pub fn client(&mut self) -> SystemClient<'_, Self> {
        SystemClient::new(self)
    }
}

impl Timekeeper for Experiment {
    fn system(&self) -> &System {
        self.system()
    }

    fn system_mut(&mut self) -> &mut System {
        self.system_mut()
    }

    fn advance(&mut self, until: Time) -> Result<bool, RunError> {
        advance(self, until)
    }

    fn wait(&mut self, span: Span) -> Result<(), RunError> {
        wait(self, span)
    }

    fn settle(&mut self) -> Result<(), RunError> {
        settle(self)
    }

    fn react_to_step(&mut self) -> Result<(), RunError> {
        run_triggered_commands(self).map(drop)
    }

    fn may_work_ahead(&self) -> bool {
        may_work_ahead(self)
    }

    fn note_submission(&mut self, client: NodeName, operation: &Operation) {
        self.add_to_journal(client, operation);
    }

    fn note_indefinite_error(&mut self, client: NodeName) {
        self.explanations().edit_journal(|journal| journal.note_indefinite_error(client));
    }
}

/// Executes a command, and warns of network faults that the command cleared before they had an effect.
pub fn execute(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    execute_with(experiment, statement, |experiment| run_action(experiment, statement))
}

/// Does what [`execute`] does, with `run` in the place of the command's own method, and returns its value.
pub fn execute_with<T>(
    experiment: &mut Experiment,
    statement: &Statement,
    run: impl FnOnce(&mut Experiment) -> Result<T, RunError>,
) -> Result<T, RunError> {
    experiment.optional_if(statement.is_optional, |experiment| execute_command(experiment, statement, run))
}

fn execute_command<T>(
    experiment: &mut Experiment,
    statement: &Statement,
    run: impl FnOnce(&mut Experiment) -> Result<T, RunError>,
) -> Result<T, RunError> {
    let is_fault = is_fault(statement);
    if experiment.faults().is_in_period && is_fault && !only_heals(statement) {
        experiment.system_mut().node_commands_mut().may_excuse_load = true;
    }
    let facts = statement.action.facts();
    if is_fault && facts.joins.is_none() && (!only_heals(statement) || experiment.faults().last_change.is_some()) {
        experiment.faults_mut().last_change = Some(experiment.cluster().now());
    }
    if is_fault && facts.joins.is_none() && facts.performs_action.is_none() && !only_heals(statement) {
        experiment.faults_mut().last_injection = Some(experiment.cluster().now());
    }
    // Any other command than a wait or a check may make programs print.
    if !facts.may_precede_expected_exit && facts.snapshot_name.is_none() {
        experiment.recheck_outputs()?;
    }
    if experiment.settings().compares_outputs && is_fault && facts.joins.is_none() {
        experiment.cluster_mut().note_fault_for_consoles();
    }
    if is_fault {
        experiment.system_mut().sessions_mut().note_fault();
    }
    experiment.system_mut().note_digests();
    if statement.and_nested().any(|one| one.action.facts().may_write_keys) {
        experiment.system_mut().note_other_write();
        if let Some(position) = experiment.system().evidence().map(|evidence| evidence.position()) {
            let writer = OtherWriter {
                position,
                line: statement.place.line,
                is_optional: experiment.is_optional(),
                outlasts_line: statement.and_nested().any(outlasts_line) || experiment.output_buffer().is_some(),
            };
            experiment.judge_mut().note_other_writer(writer);
        }
    }
    if facts.types_line {
        experiment.consoles_mut().note_typed_line();
    }
    experiment.note_intact_disks();
    let earlier_results = experiment.judge().results();
    let value = run(experiment)?;

    // A check that reports no result must not look like one that passed.
    let is_background = statement.and_nested().any(|one| one.action.facts().starts_operation.is_some());
    let is_decided_later = facts.is_decided_later || is_background;
    let owes_result = (statement.command.is_check || statement.command.must_succeed) && !is_decided_later;
    if owes_result && experiment.judge().results() == earlier_results {
        let name = statement.command.name;
        experiment.conclude(name, CheckOutcome::no_evidence(format!("`{name}` ended without checking anything")))?;
    }
    restore_connections(experiment)?;
    let unused = experiment.cluster_mut().take_unused_link_faults();
    experiment.warn_of_unused(unused)?;
    Ok(value)
}

fn run_action(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    let injects_fault = is_fault(statement)
        && !only_heals(statement)
        && statement.action.facts().joins.is_none()
        && !["restart", "nominate"].contains(&statement.command.name);
    if injects_fault { run_fault(experiment, statement) } else { statement.action.run(experiment, statement) }
}

/// Returns whether what a command has started may go on while later lines run.
fn outlasts_line(statement: &Statement) -> bool {
    let facts = statement.action.facts();
    facts.starts_operation.is_some() || facts.types_line || facts.takes_orders || facts.adds_health_check
}

/// Runs a command that injects a fault, and records its line for explanations.
fn run_fault(experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
    let earlier = experiment.explanations().edit_journal(|journal| journal.faults.counts());
    let earlier_findings = experiment.judge().failures().len();
    statement.action.run(experiment, statement)?;
    let Some(earlier) = earlier else { return Ok(()) };
    let has_failed = experiment.judge().failures().len() > earlier_findings;
    let command = (statement.place.line, statement.canonical_without_may());
    let now = EventHeader { event: experiment.cluster().next_event_number(), at: experiment.cluster().now() };
    experiment.explanations().edit_journal(|journal| {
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
    let is_lasting = |one: &Statement| {
        let facts = one.action.facts();
        facts.workload_time.is_some() || facts.starts_operation.is_some() || facts.takes_orders
    };
    if !statement.and_nested().any(is_check) {
        LineRole::NoCheck
    } else if statement.and_nested().any(is_lasting) {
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
    for (client, server) in experiment.system().client_links().broken.clone() {
        if !experiment.cluster().is_cut_either_way(client, server) {
            experiment.system_mut().client_links_mut().broken.remove(&(client, server));
            experiment.system_mut().send_servers(client)?;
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
    check_not_cancelled(experiment.cluster(), until)?;
    let next_action = next_action(experiment);
    if let Some(end) = earliest_end
        && experiment.cluster().has_events_until(until)
        && may_work_ahead(experiment)
    {
        experiment.cluster_mut().offer_timers(next_action.map_or(end, |due| due.min(end)));
    }
    let happened = match next_action.filter(|due| *due <= until) {
        Some(due) => {
            // The workload must act at `due`, and a command must end, even if no event happens until then.
            if !experiment.cluster_mut().run_next_event(due)? {
                let now = experiment.cluster().now();
                experiment.cluster_mut().advance_time(due.max(now))?;
                run_timed_actions(experiment)?;
            }
            true
        }
        None => experiment.cluster_mut().run_next_event(until)?,
    };
    let has_reacted = react(experiment)?;
    Ok(happened || has_reacted)
}

/// Returns when the script must next act without an event.
fn next_action(experiment: &Experiment) -> Option<Time> {
    let workload_due = experiment.workloads().running.as_ref().and_then(WorkloadRun::next_due);
    let others = [experiment.system().next_due(), experiment.intercepts().next_due(), experiment.restarts().next_due()];
    others.into_iter().flatten().chain(workload_due).chain(experiment.next_action_step()).min()
}

/// Returns for how long nothing can happen, after [`advance`] has found nothing to run.
pub fn idle_time(experiment: &Experiment) -> Span {
    let cluster = experiment.cluster();
    match next_action(experiment).into_iter().chain(cluster.next_event_time()).min() {
        Some(next) if !cluster.goes_by_wall_clock() && !cluster.has_news() => next.max(cluster.now()) - cluster.now(),
        Some(_) | None => Span(0),
    }
}

/// Continues the faults of `intercept` and the actions, and restarts servers. No event may be due, so that no node has an input ahead.
fn run_timed_actions(experiment: &mut Experiment) -> Result<(), RunError> {
    experiment.continue_call_faults()?;
    experiment.continue_actions()?;
    if experiment.restarts().next_due().is_some_and(|due| due <= experiment.cluster().now()) {
        experiment.restart_due_servers(experiment.has_active_fault())?;
    }
    Ok(())
}

/// Does what [`advance`] does, and moves time to `until` if there was nothing to run.
pub fn advance_or_idle(experiment: &mut Experiment, until: Time) -> Result<bool, RunError> {
    let has_run = advance(experiment, until)?;
    if !has_run {
        experiment.cluster_mut().advance_time(until)?;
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
    let is_allowed = may_work_ahead(experiment);
    let before = experiment.cluster_mut().let_nodes_work_ahead(is_allowed);
    let result = wait(experiment);
    experiment.cluster_mut().let_nodes_work_ahead(before);
    result
}

fn may_work_ahead(experiment: &Experiment) -> bool {
    // Compared outputs are read after each event, and an operation may be typed at a console after any.
    !experiment.consoles().follows_outputs() && !experiment.settings().has_console_lines
}

/// Reacts to the last event: notes which commands at nodes have ended, handles exits of nodes, runs the `when` commands
/// that the event triggered, starts the next operations of clients, and continues the workload. Returns whether there was
/// anything besides exits.
fn react(experiment: &mut Experiment) -> Result<bool, RunError> {
    experiment.run_monitor()?;
    if experiment.begin_call_faults()? {
        return Ok(true);
    }
    experiment.report_urgent_hints()?;
    experiment.follow_compared_outputs()?;
    let has_ended = experiment.system_mut().update_commands()?;
    let has_continued = experiment.client().continue_sessions()?;
    if !experiment.cluster().has_news() && experiment.system().client_links().lost_servers.is_empty() {
        let has_acted = continue_workload(experiment)?;
        return Ok(has_acted || has_ended || has_continued);
    }
    handle_node_exits(experiment)?;
    let has_triggered = run_triggered_commands(experiment)?;
    if has_triggered && experiment.consoles().follows_outputs() {
        experiment.cluster_mut().let_nodes_work_ahead(false);
    }
    let has_collected = experiment.system_mut().collect_answers()?;
    let has_acted = continue_workload(experiment)?;
    Ok(has_triggered || has_collected || has_acted || has_ended || has_continued)
}

/// Lets the workload take its answers and begin its next requests. Returns whether there was anything to do.
fn continue_workload(experiment: &mut Experiment) -> Result<bool, RunError> {
    let Some((run, cluster)) = experiment.workload_and_cluster() else { return Ok(false) };
    let has_acted = run.act(cluster)?;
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
    for (client, _) in std::mem::take(&mut experiment.system_mut().client_links_mut().lost_servers) {
        experiment.system_mut().send_servers(client)?;
    }
    catch_up(experiment)
}

/// Runs all events that are due now.
fn catch_up(experiment: &mut Experiment) -> Result<(), RunError> {
    // The end is fixed before the first event. In real time, more events become due meanwhile, and programs that
    // send messages all the time would let no command end.
    let present = experiment.cluster().present();
    with_nodes_ahead(experiment, |experiment| {
        while advance(experiment, present)? {}
        Ok(())
    })?;
    // In real time, the events took time. The next command begins now, not at the time of the last event.
    let end = experiment.cluster().present();
    experiment.cluster_mut().advance_time(end)
}

/// Lets `span` of virtual time pass, and runs the events that are due in it.
pub fn wait(experiment: &mut Experiment, span: Span) -> Result<(), RunError> {
    let until = experiment.cluster().now() + span;
    with_nodes_ahead(experiment, |experiment| {
        while advance_with_timers_ahead(experiment, until, Some(until))? {}
        Ok(())
    })?;
    experiment.cluster_mut().advance_time(until)
}

/// A condition on the cluster that ends a wait.
pub type WaitEnd<'c> = dyn FnMut(&SimulatedCluster) -> bool + 'c;

/// Lets time pass as [`wait`] does. If `is_reached` holds after an event, the wait ends at the next whole millisecond.
/// That can follow any event, so no timers run ahead.
pub fn wait_until(experiment: &mut Experiment, longest: Span, is_reached: &mut WaitEnd<'_>) -> Result<(), RunError> {
    let mut until = experiment.cluster().now() + longest;
    with_nodes_ahead(experiment, |experiment| {
        while advance(experiment, until)? {
            if is_reached(experiment.cluster()) {
                let next_millisecond = experiment.cluster().now().0.next_multiple_of(Span::milliseconds(1).0);
                until = until.min(Time(next_millisecond));
            }
        }
        Ok(())
    })?;
    experiment.cluster_mut().advance_time(until)
}

/// Handles the exits of nodes since the last call: removes dead servers from their clients, and warns of what was lost
/// with the nodes. Failed assertions and crashes are reported first, because they may explain an exit.
pub fn handle_node_exits(experiment: &mut Experiment) -> Result<(), RunError> {
    experiment.report_cluster_gaps()?;
    for failure in experiment.cluster_mut().take_program_failures() {
        // The run fails anyway, and one crash should not also give the failure that the command has not failed.
        if matches!(failure, CommandFailure::ProgramCrashed(..)) && experiment.expects_failure() {
            experiment.note_failure();
        }
        // A `!` is meant for the command's own failure, and must not hide a violation that happens meanwhile.
        experiment.on_behalf_of(experiment.current().cloned(), |experiment| experiment.report_failure(&failure))?;
    }
    for exit in experiment.cluster_mut().take_exits() {
        handle_exit(experiment, exit)?;
    }
    send_disconnects(experiment)
}

fn handle_exit(experiment: &mut Experiment, exit: NodeExit) -> Result<(), RunError> {
    let NodeExit { node, unused_faults, unreported_writes, disk_exit, surprise, unexpected_end } = exit;
    if matches!(experiment.system().change_of(node), Some(MemberChange::Leaving | MemberChange::Removed)) {
        return experiment.warn_of_unused(unused_faults);
    }
    if let Some(end) = unexpected_end
        && (experiment.has_restart_policy(node, &end) || experiment.excuse_failed_join(node, &end))
    {
        return experiment.schedule_restart(node, &end, experiment.has_active_fault());
    }
    // Under consensus a client switches to another server automatically. The host of a program that had exited ends
    // only at the restart, and by now runs the program again.
    if experiment.consistency() == Consistency::Eventual && !experiment.cluster().runs_program(node) {
        experiment.system_mut().client_links_mut().lose_server(node);
    }
    if let Some(disk_exit) = disk_exit {
        report_disk_exit(experiment, node, disk_exit)?;
    }
    match surprise {
        // The report waits, because an `expect exit` may follow.
        Some(failure @ CommandFailure::ExitAfterInput(..)) if !experiment.expects_failure() => {
            experiment.note_failure();
            let command = experiment.current().cloned();
            experiment.consoles_mut().hold_exit(HeldExit { node, command, failure });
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
    for HeldExit { command, failure, .. } in experiment.consoles_mut().take_held_exits() {
        experiment.on_behalf_of(command, |experiment| experiment.report_failure(&failure))?;
    }
    Ok(())
}

/// Lets time pass until programs have responded to the lines that were typed, and those on terminals have started.
pub fn await_consoles(experiment: &mut Experiment) -> Result<(), RunError> {
    loop {
        match experiment.cluster_mut().console_wait() {
            ConsoleWait::Over => return Ok(()),
            ConsoleWait::Unread(node) => experiment.warn(&RunWarning::InputUnread(node, limits::CONSOLE_READ))?,
            ConsoleWait::Until(until) => {
                advance_or_idle(experiment, until)?;
            }
        }
    }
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
    for (client, server) in std::mem::take(&mut experiment.system_mut().client_links_mut().lost_servers) {
        if experiment.cluster().is_in_flight(server, client) {
            experiment.system_mut().client_links_mut().lost_servers.push((client, server));
        } else {
            experiment.system_mut().send_servers(client)?;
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
        let seen = experiment.cluster_mut().take_triggered_watches();
        if seen.is_empty() {
            return Ok(were_any);
        }
        were_any = true;
        for watch in seen {
            // The commands that still wait at the end of the script are dropped.
            if let Some(when) = experiment.conditions_mut().remove(&watch) {
                run_triggered(experiment, when)?;
            }
        }
    }
}

fn run_triggered(experiment: &mut Experiment, pending: PendingWhen) -> Result<(), RunError> {
    let PendingWhen { condition, statement: when, names } = pending;
    let command = when.nested();
    let text = format!("{condition}: {}", command.canonical_without_may());
    let named_command = command.canonical_in(&experiment.settings().services);
    let display = experiment.render(format_args!("{condition}: {named_command}"));
    experiment.cluster_mut().record(ScriptEvent::ConditionMet { text: &text, display: &display })?;
    if is_fault(command) {
        experiment.judge_mut().note_triggered_fault();
    }
    // The command sees the names of its condition as they were at the `when` line.
    let latest_names = Rc::clone(&experiment.roles().names);
    Rc::make_mut(&mut experiment.roles_mut().names).extend(names);
    let result = experiment.on_behalf_of(Some((when.place.line, when.canonical_without_may())), |experiment| {
        experiment.optional_if(when.is_optional, |experiment| execute(experiment, command))
    });
    experiment.roles_mut().names = latest_names;
    result?;
    experiment.run_monitor()?;
    handle_node_exits(experiment)
}
