//! The commands that perform actions, wait for them, and state that a server has left the cluster.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_orchestrator::{RunError, SimulatedCluster};
use splitbrain_script::{
    Choice, Choices, CommandInfo, Diagnostic, Duration, Name, NewServer, Phase, Servers, SourceSpan, arguments,
};
use splitbrain_system::{MemberChange, Settings};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::commands::action_definitions::{ADD, REMOVE, UPGRADE};
use crate::execution::{advance_or_idle, handle_node_exits};
use crate::readiness::await_readiness;
use crate::roles::{resolve_members, resolve_targets};
use crate::state::{ActionTarget, Experiment, Obstacle, PendingAction};

/// How long an action is awaited, unless the script sets another limit or the system is slow.
const ACTION_LIMIT: Span = Span::seconds(60);

/// For how many attempts in a row a slow system gets time.
const ATTEMPTS: u64 = 6;

/// What a command waits for after it has ordered its actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionWait {
    Done,
    Nothing,
}

impl Choices for ActionWait {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("done", Self::Done), Choice::word("none", Self::Nothing)]
    }
}

/// An action with the options that all its commands have.
struct Order<'c> {
    name: &'c str,
    time: Option<Span>,
    wait: Option<ActionWait>,
}

impl<'c> Order<'c> {
    /// Orders the action for one target after the other.
    fn run(
        &self,
        experiment: &mut Experiment,
        targets: impl IntoIterator<Item = ActionTarget>,
    ) -> Result<(), RunError> {
        for target in targets {
            if let Some(finding) = refusal(experiment, target) {
                experiment.note_failure();
                experiment.report_or_expect(finding)?;
                continue;
            }
            let definition = experiment.actions().declared[self.name].clone();
            experiment.order_action(definition, target)?;
            if self.wait != Some(ActionWait::Nothing) && !await_own_action(experiment, self.time)? {
                return Ok(());
            }
        }
        if self.wait == Some(ActionWait::Nothing) { Ok(()) } else { await_started_servers(experiment, self.time) }
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let error = Diagnostic::new("`within` has no effect with `wait=none`", place).help("remove one of them");
        (self.wait == Some(ActionWait::Nothing) && self.time.is_some()).then_some(error)
    }

    fn facts(&self) -> CommandFacts<'c> {
        CommandFacts { needs: NodeNeeds::NETWORK, performs_action: Some(self.name), ..CommandFacts::default() }
    }
}

/// Returns why an action cannot be applied to its server.
fn refusal(experiment: &Experiment, target: ActionTarget) -> Option<Finding> {
    let server = target.server()?;
    let system = experiment.system();
    let is_pending = |target| experiment.actions().pending.iter().any(|action| action.target == target);
    let has_joined = system.joined_servers().contains(&server);
    let is_member = has_joined || is_pending(ActionTarget::Add(server));
    let staying = system.members().into_iter().filter(|member| !is_pending(ActionTarget::Remove(*member))).count();
    let (code, reason) = match target {
        ActionTarget::Add(_) if is_member => (Code::AlreadyAMember, "is a member already"),
        ActionTarget::Add(_) if system.cluster().runs_program(server) => {
            (Code::AlreadyAMember, "still runs; stop it, and wipe its disk, before it is added again")
        }
        ActionTarget::Add(_) => return None,
        _ if !is_member || is_pending(ActionTarget::Remove(server)) => (Code::NotAMember, "is no member"),
        ActionTarget::Remove(_) if staying == 1 => (Code::NotAMember, "is the last member"),
        _ if has_joined && !system.cluster().capabilities(server).network => {
            (Code::NotAMember, "does not use TCP or UDP")
        }
        _ => return None,
    };
    Some(Finding::new(code, experiment.render(format_args!("{server} {reason}"))))
}

/// How the wait for one action has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ActionEnd {
    Succeeded,
    Abandoned,
    /// A fault may explain that it has not succeeded, so it is still repeated.
    Pending,
}

/// Waits for the action that the current line has just ordered, and returns whether it has succeeded. Earlier actions
/// come first, with their own limits, and their failures are not those of this line.
fn await_own_action(experiment: &mut Experiment, limit: Option<Span>) -> Result<bool, RunError> {
    while experiment.actions().pending.len() > 1 {
        if await_earlier_action(experiment)? == ActionEnd::Pending {
            experiment.note_failure();
            return Ok(false);
        }
    }
    Ok(await_next_action(experiment, limit)? == ActionEnd::Succeeded)
}

fn await_earlier_action(experiment: &mut Experiment) -> Result<ActionEnd, RunError> {
    let origin = experiment.actions().pending[0].origin.clone();
    experiment.on_behalf_of(Some(origin), |experiment| await_next_action(experiment, None))
}

/// Lets time pass until no action is pending, or a fault keeps one from succeeding. A failure belongs to the line that
/// has ordered the action.
pub fn await_actions(experiment: &mut Experiment) -> Result<(), RunError> {
    while !experiment.actions().pending.is_empty() {
        if await_earlier_action(experiment)? == ActionEnd::Pending {
            return Ok(());
        }
    }
    await_started_servers(experiment, None)
}

/// Waits for the dead servers that upgrades have started, unless a fault may keep them from becoming ready.
fn await_started_servers(experiment: &mut Experiment, limit: Option<Span>) -> Result<(), RunError> {
    if experiment.actions().has_unawaited_start && !is_hindered(experiment) {
        experiment.actions_mut().has_unawaited_start = false;
        await_readiness(experiment, limit)?;
    }
    Ok(())
}

/// Lets time pass until the action in progress has ended, and reports it if that takes longer than `limit`.
fn await_next_action(experiment: &mut Experiment, limit: Option<Span>) -> Result<ActionEnd, RunError> {
    let Some(action) = experiment.actions().pending.front() else { return Ok(ActionEnd::Succeeded) };
    let attempt = action.definition.limit.unwrap_or_else(|| experiment.settings().operation_limit());
    let limit = limit.unwrap_or(ACTION_LIMIT.max(attempt.times(ATTEMPTS)));
    let deadline = experiment.cluster().now() + limit;
    let count = experiment.actions().pending.len();
    while experiment.actions().pending.len() == count {
        if !advance_or_idle(experiment, deadline)? {
            return report_late_action(experiment, limit);
        }
    }
    handle_node_exits(experiment)?;
    Ok(ActionEnd::Succeeded)
}

/// Returns whether a fault is active under which a correct system may not complete an action.
fn is_hindered(experiment: &Experiment) -> bool {
    let cluster = experiment.cluster();
    let has_faulty_disk = |server: &NodeName| cluster.has_disk_fault(*server) || cluster.has_corrupt_files(*server);
    experiment.has_active_fault() || experiment.system().joined_servers().iter().any(has_faulty_disk)
}

fn report_late_action(experiment: &mut Experiment, limit: Span) -> Result<ActionEnd, RunError> {
    experiment.note_failure();
    let text = describe(&experiment.actions().pending[0], &format!("did not succeed within {limit}"));
    if is_hindered(experiment) {
        let message = format!("{text}; a fault may explain that, so it stays pending");
        experiment.report_or_expect(Finding::new(Code::ActionPending, message))?;
        return Ok(ActionEnd::Pending);
    }
    let action = experiment.abandon_action()?.expect("it was pending");
    let may_have_effect = action.definition.done.is_none() && matches!(action.obstacle, Some(Obstacle::Command(_)));
    // Only a fault makes it likely that an attempt has taken effect, and failed all the same.
    let is_in_doubt = may_have_effect && experiment.faults().last_injection.is_some() && !action.is_meant_to_fail;
    let advice =
        if may_have_effect { "; if that says that it has taken effect before, match it with `done=`" } else { "" };
    let finding = Finding::new(if is_in_doubt { Code::ActionInDoubt } else { Code::ActionFailed }, text + advice);
    if !is_in_doubt && let ActionTarget::Add(server) | ActionTarget::Remove(server) = action.target {
        experiment.note_member_change(server, None)?;
    }
    if experiment.expects_failure() || !action.is_meant_to_fail {
        experiment.report_or_expect(finding)?;
    }
    Ok(ActionEnd::Abandoned)
}

fn describe(action: &PendingAction, state: &str) -> String {
    let cause = match &action.obstacle {
        Some(Obstacle::Command(text) | Obstacle::Server(text)) => format!(": {text}"),
        None => String::new(),
    };
    format!("`{}` {state}{cause}", action.origin.1)
}

/// Waits for the pending actions, and gives up those that a fault keeps from succeeding.
pub fn finish_actions(experiment: &mut Experiment) -> Result<(), RunError> {
    await_actions(experiment)?;
    while let Some(action) = experiment.abandon_action()? {
        if !action.is_optional && !action.is_meant_to_fail {
            let message =
                describe(&action, "may or may not have taken effect") + "; end all faults, so that it can succeed";
            experiment.report(Finding::new(Code::ActionInDoubt, message).at(action.origin.0))?;
        }
    }
    Ok(())
}

/// Declares the command of an action, with the options that all have.
macro_rules! action_command {
    ($(#[$about:meta])* $name:ident { $($field:ident: $kind:ty),* }) => {
        arguments! {
            $(#[$about])*
            pub struct $name {
                $($field: $kind,)*
                time: Option<Duration> => behind("within"),
                wait: Option<ActionWait> => key_and_name("wait", "WAIT"),
            }
        }

        impl $name {
            fn order<'c>(&self, name: &'c str) -> Order<'c> {
                Order { name, time: self.time, wait: self.wait }
            }
        }
    };
}

action_command! {
    /// `add ID [within TIME] [wait=done|none]`
    Add { id: NewServer }
}

impl Command for Add {
    fn info() -> CommandInfo {
        CommandInfo {
            name: ADD,
            phase: Phase::TakesTime,
            summary: "Add a new server, as the system's line `add` declares it.",
            details: "Quorums, roles, workloads and checks then include the server. The command waits up to TIME (60s \
                      by default) until the action has succeeded, and then until the server is ready. If the action \
                      does not succeed, the run fails. But while a fault is active, the script continues, and the \
                      action is repeated in the background. With `wait=none` the script continues at once. Actions \
                      run one at a time. See `action`, and `master help manual actions`.",
            example: "add s4",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        self.order(ADD).run(experiment, [ActionTarget::Add(self.id)])
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.members.insert(self.id);
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        self.order(ADD).argument_error(place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        self.order(ADD).facts()
    }
}

action_command! {
    /// `remove SERVERS [within TIME] [wait=done|none]`
    Remove { servers: Servers }
}

impl Command for Remove {
    fn info() -> CommandInfo {
        CommandInfo {
            name: REMOVE,
            phase: Phase::TakesTime,
            summary: "Remove servers, as the system's line `remove` declares it.",
            details: "Quorums, roles, workloads and checks then leave the server out, and its clients turn to another \
                      one. It may exit or keep running, and is not restarted. The command waits as `add` does.",
            example: "remove s3",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let servers = resolve_members(experiment, statement, &self.servers, |_, _| true)?;
        self.order(REMOVE).run(experiment, servers.into_iter().map(ActionTarget::Remove))
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        self.order(REMOVE).argument_error(place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        self.order(REMOVE).facts()
    }
}

action_command! {
    /// `upgrade SERVERS [within TIME] [wait=done|none]`
    Upgrade { servers: Servers }
}

impl Command for Upgrade {
    fn info() -> CommandInfo {
        CommandInfo {
            name: UPGRADE,
            phase: Phase::TakesTime,
            summary: "Restart servers one by one, with the system's line `upgrade`.",
            details: "Each server gets SIGTERM, and SIGKILL after 10s. It keeps its disk, and runs the new program \
                      after later restarts too. A dead server is only started. The command waits as `add` does.",
            example: "upgrade s1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let servers = resolve_members(experiment, statement, &self.servers, |_, _| true)?;
        self.order(UPGRADE).run(experiment, servers.into_iter().map(ActionTarget::Upgrade))
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        self.order(UPGRADE).argument_error(place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        self.order(UPGRADE).facts()
    }
}

action_command! {
    /// `perform NAME [SERVERS] [within TIME] [wait=done|none]`
    Perform { name: Name, servers: Option<Servers> }
}

impl Command for Perform {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "perform",
            phase: Phase::TakesTime,
            summary: "Perform an action that the system declares with `action`.",
            details: "COMMAND runs on each of SERVERS in turn. Without SERVERS it runs once, on any server on which it \
                      succeeds. In a line script the word `perform` can be left out, as in `compact leader`. The \
                      command waits as `add` does.",
            example: "perform compact s1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let order = self.order(&self.name);
        let Some(servers) = &self.servers else { return order.run(experiment, [ActionTarget::Cluster]) };
        let servers = resolve_members(experiment, statement, servers, SimulatedCluster::runs_program)?;
        order.run(experiment, servers.into_iter().map(ActionTarget::Server))
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        if [ADD, REMOVE, UPGRADE].contains(&self.name.as_str()) {
            let error = Diagnostic::new(format!("`{}` is a command of its own", self.name), place);
            return Some(error.help("remove the word `perform`"));
        }
        self.order(&self.name).argument_error(place)
    }

    fn facts(&self) -> CommandFacts<'_> {
        self.order(&self.name).facts()
    }
}

arguments! {
    /// `awaitActions [within TIME]`
    pub struct AwaitActions { time: Option<Duration> => behind("within") }
}

impl Command for AwaitActions {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "awaitActions",
            phase: Phase::TakesTime,
            summary: "Wait for the actions that are repeated in the background, each for up to TIME (60s by default).",
            details: "The command waits as `add` does. `verify all`, the end of a workload and the end of the script \
                      do so too.",
            example: "awaitActions within 30s",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        while !experiment.actions().pending.is_empty() {
            if await_next_action(experiment, self.time)? == ActionEnd::Pending {
                return Ok(());
            }
        }
        await_started_servers(experiment, self.time)
    }
}

arguments! {
    /// `retire SERVERS`
    pub struct Retire { servers: Servers }
}

impl Command for Retire {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "retire",
            summary: "State that servers are no longer members, after an `exec`.",
            details: "The command runs nothing. Its effect on quorums, roles, workloads and checks is that of `remove`.",
            example: "retire s3",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, |_, _| true)? {
            if let Some(finding) = refusal(experiment, ActionTarget::Remove(server)) {
                experiment.note_failure();
                experiment.report_or_expect(finding)?;
            } else {
                experiment.note_member_change(server, Some(MemberChange::Removed))?;
            }
        }
        Ok(())
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs: NodeNeeds::NETWORK, is_harmless: true, ..CommandFacts::default() }
    }
}
