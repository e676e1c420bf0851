//! The commands that perform actions, wait for them, and state that a server has left the cluster.

use splitbrain_core::base::Span;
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
            if let Some(finding) = obstacle(experiment, target) {
                experiment.note_failure();
                experiment.report_or_expect(finding)?;
                continue;
            }
            let definition = experiment.actions().declared[self.name].clone();
            experiment.order_action(definition, target)?;
            if self.wait != Some(ActionWait::Nothing) && !await_actions(experiment, self.time)? {
                break;
            }
        }
        Ok(())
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
fn obstacle(experiment: &Experiment, target: ActionTarget) -> Option<Finding> {
    let server = target.server()?;
    let system = experiment.system();
    let is_leaving = experiment.actions().pending.iter().any(|it| it.target == ActionTarget::Remove(server));
    let is_member = system.members().contains(&server);
    let (code, reason) = match target {
        ActionTarget::Add(_) if is_member => (Code::AlreadyAMember, "is a member already"),
        ActionTarget::Add(_) if system.cluster().runs_program(server) => {
            (Code::AlreadyAMember, "still runs; stop it, and wipe its disk, before it is added again")
        }
        ActionTarget::Add(_) => return None,
        _ if !is_member || is_leaving => (Code::NotAMember, "has been removed"),
        ActionTarget::Remove(_) if system.members().len() == 1 => (Code::NotAMember, "is the last member"),
        _ if system.change_of(server).is_none() && !system.cluster().capabilities(server).network => {
            (Code::NotAMember, "does not use TCP or UDP")
        }
        _ => return None,
    };
    Some(Finding::new(code, experiment.render(format_args!("{server} {reason}"))))
}

/// Lets time pass until no action is pending, and the servers that they have started are ready. Returns whether that is
/// so. Otherwise the actions stay pending if a fault explains it.
pub fn await_actions(experiment: &mut Experiment, limit: Option<Span>) -> Result<bool, RunError> {
    while let Some(action) = experiment.actions().pending.front() {
        let attempt = action.definition.limit.unwrap_or_else(|| experiment.settings().operation_limit());
        let limit = limit.unwrap_or(ACTION_LIMIT.max(attempt.times(ATTEMPTS)));
        let deadline = experiment.cluster().now() + limit;
        let is_upgrade = matches!(action.target, ActionTarget::Upgrade(_));
        let count = experiment.actions().pending.len();
        while experiment.actions().pending.len() == count {
            if !advance_or_idle(experiment, deadline)? {
                return report_late_action(experiment, limit).map(|()| false);
            }
        }
        handle_node_exits(experiment)?;
        if is_upgrade {
            await_readiness(experiment, Some(limit))?;
        }
    }
    Ok(true)
}

fn report_late_action(experiment: &mut Experiment, limit: Span) -> Result<(), RunError> {
    experiment.note_failure();
    let action = &experiment.actions().pending[0];
    let text = describe(action, &format!("did not succeed within {limit}"));
    if experiment.has_active_fault() {
        if experiment.current().is_none() {
            // The script has ended, which has a report of its own.
            return Ok(());
        }
        let message = format!("{text}; a fault may explain that, so it is repeated while the script continues");
        return experiment.report_or_expect(Finding::new(Code::ActionPending, message));
    }
    let finding = if action.definition.done.is_some() || !matches!(action.obstacle, Some(Obstacle::Command(_))) {
        Finding::new(Code::ActionFailed, text)
    } else {
        // Only a fault makes it likely that an attempt has taken effect, and failed all the same.
        let code = if experiment.faults().has_had_fault { Code::ActionInDoubt } else { Code::ActionFailed };
        Finding::new(code, format!("{text}; if that says that it has taken effect before, match it with `done=`"))
    };
    experiment.abandon_actions()?;
    experiment.report_or_expect(finding)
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
    await_actions(experiment, None)?;
    for action in experiment.abandon_actions()?.iter().filter(|action| !action.may_fail) {
        let message = describe(action, "may or may not have taken effect") + "; end all faults, so that it can succeed";
        experiment.report(Finding::new(Code::ActionInDoubt, message).at(action.origin.0))?;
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
            summary: "Add a new server to the cluster, as the line `add \"COMMAND\"` of the system declares it.",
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
            summary: "Remove servers from the cluster, as the line `remove \"COMMAND\"` of the system declares it.",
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
            summary: "Restart servers one by one, with the command line of the system's line `upgrade \"COMMAND\"`.",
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
            summary: "Perform the action that the line `action NAME \"COMMAND\"` of the system declares.",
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
        await_actions(experiment, self.time).map(drop)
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
            summary: "State that servers are no longer members, after the script has removed them with `exec`.",
            details: "The command runs nothing. Its effect on quorums, roles, workloads and checks is that of `remove`.",
            example: "retire s3",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, |_, _| true)? {
            if let Some(finding) = obstacle(experiment, ActionTarget::Remove(server)) {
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
