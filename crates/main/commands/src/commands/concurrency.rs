//! Commands for concurrency: `async`, `await`, `par`, `end` and `when`.

use splitbrain_core::store::Operation;
use splitbrain_core::trace::{Purpose, ScriptEvent};
use splitbrain_core::wire::Completion;
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{
    BegunOperation, CommandInfo, Diagnostic, Nested, NewOperation, Phase, Role, Target, WhenCondition, arguments,
};
use splitbrain_system::{OperationTicket, StartedCommands};

use crate::command::{Command, CommandFacts, Statement};
use crate::commands::expected_results::{require, requirement_of};
use crate::commands::operations::{explain_failed_write, has_failed, operation_command, report_answer, submit};
use crate::commands::programs::{Exec, await_end, report_commands, report_failure};
use crate::execution::{execute, run_triggered_commands};
use crate::roles::resolve_roles;
use crate::state::{BufferedOutput, Experiment, NamedOperation, OperationCommand, PendingWhen, Requirement};
use splitbrain_orchestrator::{RunError, SimulatedCluster};

arguments! {
    /// `async NAME = COMMAND`
    pub struct Async { name: NewOperation }
}

impl Command for Async {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "async",
            summary: "Start a client operation or an `exec` in the background.",
            details: "Use `await NAME` to wait for the result. After that, NAME may be used again. \
                      Each client runs its background operations one at a \
                      time, in order. Background `exec` commands, by contrast, run concurrently. At the end of the \
                      script, the run waits for all pending operations. The result of a background `get` is printed \
                      only by `await`. If the script never awaits the `get`, a warning is printed.",
            example: "async a = put c1 x 1",
            scripts: &["concurrency/operations-of-several-clients-overlap"],
            nested: Some(Nested::Operation),
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        if experiment.settings().counts_since_operations
            && let Some(sent) = experiment.cluster().sent_messages().cloned()
        {
            experiment.operations_mut().earlier_messages.insert(self.name.clone(), sent);
        }
        let mut nested = statement.nested();
        if let Some(requirement) = requirement_of(nested) {
            experiment.operations_mut().requirements.insert(self.name.clone(), requirement);
            nested = nested.nested();
        }
        if let Some(exec) = nested.action.downcast::<Exec>() {
            let started = exec.start(experiment, nested)?;
            experiment.operations_mut().named.insert(self.name.clone(), NamedOperation::AtNodes(started));
            return Ok(());
        }
        let command = operation_command(experiment, nested);
        let ticket = submit(experiment, command.client, command.operation.clone(), Purpose::Script)?;
        experiment.operations_mut().named.insert(self.name.clone(), NamedOperation::Pending(ticket, command));
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { starts_operation: Some(&self.name), ..CommandFacts::default() }
    }
}

arguments! {
    /// `await NAME`
    pub struct Await { name: BegunOperation }
}

impl Command for Await {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "await",
            phase: Phase::TakesTime,
            summary: "Wait for a command started by `async`, and print its result.",
            details: "Returns immediately if the command has already finished.",
            example: "await a",
            scripts: &["concurrency/operations-of-several-clients-overlap"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let requirement = experiment.operations_mut().requirements.remove(&self.name);
        require(experiment, requirement.as_ref(), |experiment| self.report(experiment))
    }
}

impl Await {
    fn report(&self, experiment: &mut Experiment) -> Result<(), RunError> {
        let (ticket, command) = match experiment.operations().named.get(&self.name).cloned() {
            Some(NamedOperation::Pending(ticket, command)) => (ticket, command),
            Some(NamedOperation::AtNodes(started)) => {
                experiment.operations_mut().named.insert(self.name.clone(), NamedOperation::AwaitedAtNodes);
                return report_commands(experiment, &started);
            }
            // The `async` command is nested in a `when` command whose condition has not been true yet.
            _ => return experiment.refuse(&RunWarning::NotStarted(self.name.clone())),
        };
        let completion = experiment.client().await_answer(ticket)?;
        experiment.operations_mut().named.insert(self.name.clone(), NamedOperation::Awaited(completion.clone()));
        report_answer(experiment, ticket, &command, &completion, "")
    }
}

arguments! {
    /// `par`
    pub struct Par {}
}

impl Command for Par {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "par",
            phase: Phase::Block,
            summary: "Start all commands between `par` and `end` at the same instant.",
            details: "Within that instant, the commands are issued in script order. `end` waits for all of them to \
                      finish, and their output is printed in script order. The lines between `par` and `end` may \
                      contain client operations, `exec`, and commands that do not advance virtual time, such as \
                      `cut`.",
            example: "par",
            scripts: &["concurrency/par-starts-its-lines-at-one-instant-and-tells-them-in-order"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        *experiment.block_mut() = Some(Vec::new());
        Ok(())
    }
}

arguments! {
    /// `end`
    pub struct End {}
}

impl Command for End {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "end",
            phase: Phase::BlockEnd,
            summary: "Close a `repeat` block, or a `par` block and wait for its commands.",
            example: "end",
            scripts: &["concurrency/par-starts-its-lines-at-one-instant-and-tells-them-in-order"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        run_block(experiment)
    }
}

/// Runs the lines of a `par` block. All start at the current instant, and their output is printed in the order of the
/// lines.
pub fn run_block(experiment: &mut Experiment) -> Result<(), RunError> {
    let end = experiment.current().cloned();
    let mut lines = Vec::new();
    for statement in experiment.block_mut().take().unwrap_or_default() {
        experiment.begin_command(&statement)?;
        let requirement = deferred_requirement(&statement);
        let started = if requirement.is_some() { statement.nested() } else { &statement };
        let (outputs, was_refused) = experiment.buffering(|experiment| execute(experiment, started))?;
        lines.push(StartedLine { requirement, was_refused, outputs });
        run_triggered_commands(experiment)?;
    }
    // There is no `end` if the input at a prompt ends inside the block.
    if let Some((line, text)) = &end {
        experiment.cluster_mut().record(ScriptEvent::Command { line: *line, text })?;
    }
    for StartedLine { requirement, was_refused, outputs } in lines {
        require(experiment, requirement.as_ref(), |experiment| {
            if was_refused {
                experiment.note_failure();
            }
            outputs.into_iter().try_for_each(|output| report_buffered(experiment, output))
        })?;
    }
    experiment.set_current(end);
    Ok(())
}

/// Returns the `must` or `!` before an operation, whose result comes only after all lines of the block have started.
fn deferred_requirement(statement: &Statement) -> Option<Requirement> {
    let requirement = requirement_of(statement)?;
    let is_operation = statement.nested().command.phase == Phase::Operation;
    if is_operation { Some(requirement) } else { None }
}

/// A line of a `par` block whose result has not been reported.
struct StartedLine {
    requirement: Option<Requirement>,
    was_refused: bool,
    outputs: Vec<BufferedOutput>,
}

fn report_buffered(experiment: &mut Experiment, output: BufferedOutput) -> Result<(), RunError> {
    match output {
        BufferedOutput::Output(output) => experiment.output(output),
        BufferedOutput::Answer(ticket, command) => {
            experiment.set_current(Some((command.line, command.text.clone())));
            let completion = experiment.client().await_answer(ticket)?;
            // Several answers follow one `end`, so the transcript names the command of each.
            report_answer(experiment, ticket, &command, &completion, &format!("{}: ", command.text))
        }
        BufferedOutput::AtNodes(started) => {
            experiment.set_current(Some(started.source.clone()));
            report_commands(experiment, &started)
        }
    }
}

arguments! {
    /// `when A sends TYPE to B: COMMAND`, `when A dies: COMMAND`
    pub struct When { condition: WhenCondition }
}

impl Command for When {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "when",
            summary: "Run COMMAND once, the next time a given event occurs.",
            details: "With `sends`, the event occurs when node A sends a message of type TYPE to node B. With `to *`, \
                      or without `to B`, any recipient counts. A and B may be lists, roles or names from `let`; the \
                      first event of any of their nodes counts. Roles in the condition are resolved now, and those in \
                      COMMAND when it runs. COMMAND runs as soon as A finishes its current step (the handling of one \
                      incoming message or timer). At that point, the message is still in flight, and no node has taken \
                      another step. With `dies`, COMMAND runs as soon as node A dies, whatever the cause. COMMAND must \
                      not advance virtual time. Client operations do advance it, so to use one as COMMAND, start it \
                      with `async`. To wait for one message and then for another, use a second `when` as COMMAND. To \
                      crash a server in the middle of a step, use `crash S when sends TYPE to B`. The run has a gap \
                      if the awaited message or death never occurs.",
            example: "when s1 sends write to s2: cut s1 s2",
            scripts: &[
                "process/a-command-comes-at-a-message-that-is-under-way",
                "process/a-command-comes-when-a-server-dies",
            ],
            nested: Some(Nested::Instant),
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let roles = resolve_roles(experiment, statement, SimulatedCluster::runs_program)?;
        let (WhenCondition::Sends(targets, _) | WhenCondition::Dies(targets)) = &self.condition;
        let nodes = roles.nodes_of_all(targets);
        let watch = match &self.condition {
            WhenCondition::Sends(_, message) => {
                experiment.cluster_mut().watch_messages(&nodes, &roles.awaited_messages(message))
            }
            WhenCondition::Dies(_) => experiment.cluster_mut().watch_deaths(&nodes),
        };
        let mut names = (*experiment.roles().names).clone();
        names.retain(|name, _| self.condition.targets().any(|target| mentions(target, name)));
        let pending = PendingWhen { condition: self.condition.clone(), statement: statement.clone(), names };
        experiment.conditions_mut().insert(watch, pending);
        Ok(())
    }
}

/// Returns whether a target uses this name from `let`.
fn mentions(target: &Target, name: &str) -> bool {
    match target {
        Target::Named(named) => named.name == name,
        Target::Except(exclusion) => exclusion.targets().any(|target| mentions(target, name)),
        Target::Node(_) | Target::Role(_) => false,
    }
}

/// Refuses a `when` whose command seems to be about the server of its condition, but would select another one.
pub fn check_repeated_role(statement: &Statement) -> Option<Diagnostic> {
    let When { condition } = statement.action.downcast::<When>()?;
    let is_watched = |role| condition.targets().any(|target| *target == Target::Role(role));
    let selects_another = |role: &Role| match role {
        Role::Leader => is_watched(*role) && matches!(condition, WhenCondition::Dies(_)),
        Role::Follower => is_watched(*role) || is_watched(Role::Followers),
        Role::Random | Role::Majority | Role::Minority => is_watched(*role),
        Role::All | Role::Followers => false,
    };
    for command in statement.and_nested().skip(1) {
        let Some(role) = command.roles().find(selects_another) else { continue };
        let (name, reason) = match role {
            Role::Leader => ("old", "a dead server is no longer the leader"),
            _ => ("chosen", "the role is chosen again at random"),
        };
        let role = role.word();
        let error = Diagnostic::new(format!("this `{role}` would not be the one in the condition"), command.place);
        let help = format!("write `let {name} = {role}` before this line, and use `{name}` in both places");
        return Some(error.label(reason).help(help));
    }
    None
}

/// Lets time pass until every operation has ended. Warns if the script never awaited the value of a `get`, or a write
/// that failed.
pub fn end_operations(experiment: &mut Experiment) -> Result<(), RunError> {
    experiment.client().await_pending_operations()?;
    let mut unawaited = Vec::new();
    let mut at_nodes = Vec::new();
    for (name, operation) in std::mem::take(&mut experiment.operations_mut().named) {
        match operation {
            NamedOperation::Pending(ticket, command) => unawaited.push((ticket, name, command)),
            NamedOperation::AtNodes(started) => at_nodes.push((name, started)),
            NamedOperation::Awaited(_) | NamedOperation::AwaitedAtNodes => {}
        }
    }
    // Warnings come in the order in which the operations were submitted, not in the order of their names.
    unawaited.sort_by_key(|(ticket, ..)| *ticket);
    for (ticket, name, command) in unawaited {
        let completion = experiment.client().await_answer(ticket)?;
        experiment.set_current(Some((command.line, command.text.clone())));
        let requirement = experiment.operations_mut().requirements.remove(&name);
        require(experiment, requirement.as_ref(), |experiment| {
            report_unawaited(experiment, ticket, name, &command, &completion)
        })?;
    }
    at_nodes.sort_by_key(|(_, started)| started.tickets.first().map(|(_, ticket)| *ticket));
    for (name, started) in at_nodes {
        let requirement = experiment.operations_mut().requirements.remove(&name);
        require(experiment, requirement.as_ref(), |experiment| end_unawaited(experiment, &name, &started))?;
    }
    experiment.set_current(None);
    Ok(())
}

/// Reports the end of an operation that the script never awaited, if it has failed or has read a value.
fn report_unawaited(
    experiment: &mut Experiment,
    ticket: OperationTicket,
    name: String,
    command: &OperationCommand,
    completion: &Completion,
) -> Result<(), RunError> {
    experiment.set_failed_operation(ticket);
    if !command.is_expected_to_time_out {
        experiment.note_completion(command, completion)?;
    }
    if has_failed(command, completion) {
        experiment.note_failure();
    }
    let has_timed_out_as_expected = command.is_expected_to_time_out && !completion.is_answered();
    match (&command.operation, completion) {
        (Operation::Get { .. }, _) if has_timed_out_as_expected || experiment.expects_failure() => Ok(()),
        (Operation::Get { .. }, _) => experiment.warn(&RunWarning::ResultNotAwaited(name)),
        (_, Completion::Error(error)) => explain_failed_write(experiment, ticket, command, error),
        (_, Completion::Ok(_)) => Ok(()),
    }
}

/// Waits for commands at nodes that the script never awaited. Warns of what they have printed, and reports those that failed.
fn end_unawaited(experiment: &mut Experiment, name: &str, started: &StartedCommands) -> Result<(), RunError> {
    experiment.set_current(Some(started.source.clone()));
    for &(node, ticket) in &started.tickets {
        let ended = await_end(experiment, ticket)?;
        if !ended.output.is_empty() {
            experiment.warn(&RunWarning::OutputNotAwaited(name.to_owned(), node))?;
        }
        report_failure(experiment, node, started, &ended)?;
    }
    Ok(())
}
