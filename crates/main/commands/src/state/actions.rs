//! Performs what an operator does to a cluster: adds, removes and upgrades servers, and runs declared commands.
//!
//! Guarantees:
//!
//! 1. Actions run one at a time, in the order in which the script has ordered them, while time passes.
//! 2. A command that has failed or was cut off may still take effect, even later. So nothing is concluded from that: the
//!    command is repeated until it succeeds, or its output says that it has taken effect before.
//! 3. Until then, a server that is being added or removed owes no service.
//! 4. A new server may fail to start because it cannot reach the others, or they do not know of it yet. An operator would
//!    start it again, and so does its restart policy, until it has joined.
//!
//! Deliberately missing: the wait for an action, which takes time. It is in `commands/actions.rs`.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use nix::sys::signal::Signal;
use splitbrain_core::base::placeholders::fill_in_places;
use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wording::RunWarning;
use splitbrain_logs::last_output;
use splitbrain_orchestrator::{CommandKind, NodeSpec, ProgramEnd, RunError, START_TIME, ServerProgram};
use splitbrain_script::OutputPattern;
use splitbrain_system::{CommandEnd, CommandSpec, CommandTicket, EndedCommand, MemberChange};

use crate::state::{CommandName, Experiment};

/// Stands for the server on which the command of an action runs.
pub const MEMBER_PLACEHOLDER: &str = "{member}";

/// The pause after a command has failed on every server. It doubles with each round, up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Span = Span::milliseconds(250);
const LONGEST_PAUSE: Span = Span::seconds(4);

/// For how long a fault can explain that a new server gives up joining.
const JOIN_TIME: Span = Span::seconds(60);

/// An action as the system file declares it.
#[derive(Debug, Default)]
pub struct ActionDefinition {
    /// The operator's command. Empty if there is nothing to run.
    pub command: Vec<String>,
    /// Matches the output of that command if the action has taken effect before.
    pub done: Option<String>,
    /// The time limit of one attempt, if it is not that of an operation.
    pub limit: Option<Span>,
    /// The command line and the image of the server that the action starts, as far as they change.
    pub program: Option<Vec<String>>,
    pub image: Option<String>,
    /// Whether a new server starts before the command.
    pub starts_first: bool,
}

/// What an action is applied to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionTarget {
    Add(NodeName),
    Remove(NodeName),
    Upgrade(NodeName),
    /// The command runs on this server.
    Server(NodeName),
    /// The command runs on any server.
    Cluster,
}

impl ActionTarget {
    pub fn server(self) -> Option<NodeName> {
        match self {
            Self::Add(server) | Self::Remove(server) | Self::Upgrade(server) | Self::Server(server) => Some(server),
            Self::Cluster => None,
        }
    }
}

/// The declared actions, and those that have not ended.
#[derive(Default)]
pub struct ActionQueue {
    pub declared: BTreeMap<String, Rc<ActionDefinition>>,
    /// The first one is in progress.
    pub pending: VecDeque<PendingAction>,
    /// Whether an upgrade has started a dead server, whose readiness nobody has awaited.
    pub has_unawaited_start: bool,
    /// For each added server, when it has first started, or has last failed to.
    new_servers: BTreeMap<NodeName, Time>,
}

/// An action that has been ordered, and has not ended.
pub struct PendingAction {
    pub definition: Rc<ActionDefinition>,
    pub target: ActionTarget,
    /// The line that has ordered it.
    pub origin: CommandName,
    /// Whether that line begins with `may`, or with `!`.
    pub is_optional: bool,
    pub is_meant_to_fail: bool,
    /// Why it has not ended, if that is known.
    pub obstacle: Option<Obstacle>,
    steps: VecDeque<Step>,
    wait: Wait,
    failures: usize,
}

/// Why an action has not ended, in words.
pub enum Obstacle {
    /// Its command has failed.
    Command(String),
    /// Its server has not started.
    Server(String),
}

#[derive(Clone, Copy)]
enum Step {
    Note(NodeName, Option<MemberChange>),
    RunCommand,
    Start(NodeName),
    /// Waits until a server is ready, and has not exited for [`START_TIME`].
    AwaitStart(NodeName),
    /// Shuts a server down, and starts its new program.
    Replace(NodeName),
}

/// What an action waits for.
#[derive(Clone, Copy)]
enum Wait {
    Until(Time),
    /// The end of its command on this server.
    Command(NodeName, CommandTicket),
    /// The end of a server, which is killed at this time.
    Exit(NodeName, Time),
}

impl Experiment {
    /// Orders an action. It begins when time next passes, and earlier ones have ended.
    pub fn order_action(&mut self, definition: Rc<ActionDefinition>, target: ActionTarget) -> Result<(), RunError> {
        use Step::{AwaitStart, Note, Replace, RunCommand, Start};
        let steps = match target {
            ActionTarget::Add(server) if definition.starts_first => {
                vec![Start(server), RunCommand, AwaitStart(server), Note(server, None)]
            }
            ActionTarget::Add(server) => vec![RunCommand, Start(server), AwaitStart(server), Note(server, None)],
            ActionTarget::Remove(server) => {
                vec![Note(server, Some(MemberChange::Leaving)), RunCommand, Note(server, Some(MemberChange::Removed))]
            }
            ActionTarget::Upgrade(server) => vec![Replace(server), AwaitStart(server)],
            ActionTarget::Server(_) | ActionTarget::Cluster => vec![RunCommand],
        };
        if let ActionTarget::Add(server) = target {
            self.note_member_change(server, Some(MemberChange::Joining))?;
        }
        let action = PendingAction {
            definition,
            target,
            origin: self.current().cloned().unwrap_or_default(),
            is_optional: self.is_optional(),
            is_meant_to_fail: self.expects_failure(),
            obstacle: None,
            steps: steps.into(),
            wait: Wait::Until(self.cluster().now()),
            failures: 0,
        };
        self.upkeep.actions.pending.push_back(action);
        Ok(())
    }

    /// Notes a change of the members, which the running workload follows.
    pub fn note_member_change(&mut self, server: NodeName, change: Option<MemberChange>) -> Result<(), RunError> {
        if change == Some(MemberChange::Removed) {
            self.upkeep.restarts.cancel(server);
        }
        self.system.note_change(server, change)?;
        self.update_workload_servers();
        Ok(())
    }

    /// Returns when the action in progress must continue, if that is known.
    pub fn next_action_step(&self) -> Option<Time> {
        let now = self.cluster().now();
        match self.upkeep.actions.pending.front()?.wait {
            Wait::Until(time) => Some(time.max(now)),
            Wait::Command(_, ticket) => self.system.node_commands().has_ended(ticket).then_some(now),
            Wait::Exit(server, deadline) => Some(if self.cluster().runs_program(server) { deadline } else { now }),
        }
    }

    /// Takes the next step of the action in progress, if that is due.
    pub fn continue_actions(&mut self) -> Result<(), RunError> {
        let now = self.cluster().now();
        if self.next_action_step().is_none_or(|due| due > now) {
            return Ok(());
        }
        let mut action = self.upkeep.actions.pending.pop_front().expect("it is due");
        let step = action.steps[0];
        let wait = self.on_behalf_of(Some(action.origin.clone()), |it| it.take_step(&mut action, step))?;
        if wait.is_none() {
            action.steps.pop_front();
        }
        action.wait = wait.unwrap_or(Wait::Until(now));
        if !action.steps.is_empty() {
            self.upkeep.actions.pending.push_front(action);
        }
        Ok(())
    }

    /// Gives up the action in progress, and returns it. Its server stays in doubt.
    pub fn abandon_action(&mut self) -> Result<Option<PendingAction>, RunError> {
        let action = self.upkeep.actions.pending.pop_front();
        if let Some(PendingAction { wait: Wait::Command(_, ticket), .. }) = action {
            self.system.abort_command(ticket)?;
        }
        Ok(action)
    }

    /// Returns what the step waits for, or `None` if it has ended.
    fn take_step(&mut self, action: &mut PendingAction, step: Step) -> Result<Option<Wait>, RunError> {
        match step {
            Step::Note(server, change) => self.note_member_change(server, change).map(|()| None),
            Step::RunCommand => self.run_action_command(action),
            Step::Start(server) => self.start_new_member(server, &action.definition).map(|()| None),
            Step::AwaitStart(server) => Ok(self.await_start(server, action)),
            Step::Replace(server) => self.replace_program(server, action),
        }
    }

    fn run_action_command(&mut self, action: &mut PendingAction) -> Result<Option<Wait>, RunError> {
        if action.definition.command.is_empty() {
            return Ok(None);
        }
        let now = self.cluster().now();
        let servers = self.servers_for(action.target);
        if let Wait::Command(server, ticket) = action.wait {
            let ended = self.system.node_commands_mut().take(ticket).expect("it has ended");
            if has_taken_effect(&action.definition, &ended) {
                return Ok(None);
            }
            action.obstacle = Some(Obstacle::Command(self.describe_failed_attempt(server, &ended)));
            action.failures += 1;
            return Ok(Some(Wait::Until(now + pause_after(action.failures, servers.len()))));
        }
        if servers.is_empty() {
            return Ok(Some(Wait::Until(now + FIRST_PAUSE)));
        }
        let server = servers[action.failures % servers.len()];
        let member = [(MEMBER_PLACEHOLDER, self.settings().services.name_of(server))];
        let words: Vec<_> = action.definition.command.iter().map(|word| fill_in_places(word, &member)).collect();
        let kind = CommandKind::Plain.or_request_in(&words);
        if kind == CommandKind::HttpRequest {
            self.system.require_supervisor(server, "send an HTTP request to")?;
        }
        let limit = action.definition.limit.unwrap_or_else(|| self.settings().operation_limit());
        let subject = action.target.server().unwrap_or(server);
        let ticket = self.system.start_command_about(
            server,
            subject,
            CommandSpec { words: &words, kind, purpose: Purpose::Script, limit },
        )?;
        Ok(Some(Wait::Command(server, ticket.expect("the server has a network"))))
    }

    /// Returns the running servers on which the command of an action is tried in turn.
    fn servers_for(&self, target: ActionTarget) -> Vec<NodeName> {
        let mut servers = self.system.servers();
        match target {
            ActionTarget::Server(server) => servers = vec![server],
            ActionTarget::Cluster => servers = self.system.replicas(),
            ActionTarget::Add(new) => servers.retain(|server| *server != new),
            ActionTarget::Remove(subject) | ActionTarget::Upgrade(subject) => {
                servers.retain(|server| self.system.are_of_one_service(*server, subject));
                // It may exit before it responds, but it may also be the only one that takes the command.
                servers.sort_by_key(|server| *server == subject);
            }
        }
        let cluster = self.cluster();
        servers.retain(|it| cluster.runs_program(*it) && !cluster.is_paused(*it) && cluster.capabilities(*it).network);
        servers
    }

    fn describe_failed_attempt(&self, server: NodeName, ended: &EndedCommand) -> String {
        let output = last_output(&format!("{}{}", ended.output, ended.errors));
        let server = self.render(server);
        match ended.end {
            CommandEnd::Exited(_) if ended.is_request => format!("its request failed on {server}{output}"),
            CommandEnd::Exited(code) => format!("its command exited with code {code} on {server}{output}"),
            CommandEnd::TimedOut(limit) => format!("its command took longer than {limit} on {server}{output}"),
            CommandEnd::NodeDied => format!("{server} died while it ran the command"),
        }
    }

    fn start_new_member(&mut self, server: NodeName, definition: &ActionDefinition) -> Result<(), RunError> {
        let spec = self.settings().server_program.spec().expect("an action follows a `run` line");
        let program = changed_program(spec, definition);
        self.system.add_server(server);
        if self.cluster_mut().isolate_new_server(server)? {
            self.warn(&RunWarning::JoinsPartition(server))?;
        }
        self.start_with(server, &program)?;
        self.upkeep.actions.new_servers.insert(server, self.system.cluster().now());
        self.update_workload_servers();
        Ok(())
    }

    fn await_start(&mut self, server: NodeName, action: &mut PendingAction) -> Option<Wait> {
        let now = self.cluster().now();
        let problem = if !self.cluster().runs_program(server) {
            if action.target == ActionTarget::Upgrade(server) {
                // It has the new program. Its end was ordered, or is a failure of its own.
                return None;
            }
            "does not run".to_owned()
        } else if let Some(readiness) = self.cluster_mut().readiness(server) {
            format!("is not ready, as {}", readiness.problem(""))
        } else if now < self.cluster().started_at(server) + START_TIME {
            "has only just started".to_owned()
        } else {
            return None;
        };
        let log = last_output(&self.cluster_mut().log_since_start(server).join("\n"));
        action.obstacle = Some(Obstacle::Server(self.render(format_args!("{server} {problem}{log}"))));
        Some(Wait::Until(now + FIRST_PAUSE))
    }

    /// Returns whether the exit of a server may only mean that it could not join, and notes that it then tries again.
    pub fn excuse_failed_join(&mut self, server: NodeName, end: &ProgramEnd) -> bool {
        let Some(&start) = self.upkeep.actions.new_servers.get(&server) else { return false };
        let now = self.cluster().now();
        let has_served = self
            .workloads
            .running
            .iter()
            .flat_map(|run| &run.operations)
            .any(|call| call.asked() == server && call.shows_state());
        let has_met_fault = self.has_active_fault() || self.faults.last_injection.is_some_and(|fault| fault >= start);
        let is_joining = self.system.change_of(server) == Some(MemberChange::Joining);
        let is_excused = end.code != Some(0) && !has_served && (is_joining || has_met_fault && now < start + JOIN_TIME);
        if is_excused {
            self.upkeep.actions.new_servers.insert(server, now);
        }
        is_excused
    }

    /// Stops a server as a service manager does, and then starts its new program. A dead server only starts.
    fn replace_program(&mut self, server: NodeName, action: &mut PendingAction) -> Result<Option<Wait>, RunError> {
        let now = self.cluster().now();
        self.upkeep.restarts.cancel(server);
        if !self.cluster().runs_program(server) {
            if !matches!(action.wait, Wait::Exit(..)) {
                // Other servers may be down too, and this one may need them to become ready.
                action.steps.truncate(1);
                self.upkeep.actions.has_unawaited_start = true;
            }
            // An `add` that was queued before this action may have failed.
            let Some(spec) = self.cluster().spec_of(server) else { return Ok(None) };
            self.start_with(server, &changed_program(spec, &action.definition))?;
            return self.repeat_introduction(server).map(|()| None);
        }
        if self.cluster().is_paused(server) {
            return Ok(Some(Wait::Until(now + FIRST_PAUSE)));
        }
        let is_late = matches!(action.wait, Wait::Exit(..));
        let signal = if is_late { Signal::SIGKILL } else { self.cluster().usual_stop_signal(server)? };
        self.explanations().edit_journal(|journal| journal.faults.note_stopping(server));
        self.cluster_mut().signal_program(server, signal)?;
        Ok(Some(Wait::Exit(server, now + limits::STOPPING)))
    }
}

fn has_taken_effect(definition: &ActionDefinition, ended: &EndedCommand) -> bool {
    let done = definition.done.as_deref().map(|done| OutputPattern::new(done).expect("`action` has checked it"));
    let says_so = |done: OutputPattern| ended.output.lines().chain(ended.errors.lines()).any(|it| done.is_match(it));
    ended.end == CommandEnd::Exited(0) || done.is_some_and(says_so)
}

/// Returns the pause after so many failed attempts on so many servers. There is none within a round.
fn pause_after(failures: usize, servers: usize) -> Span {
    let servers = servers.max(1);
    if !failures.is_multiple_of(servers) {
        return Span(0);
    }
    let doublings = (failures / servers - 1).min(u8::BITS as usize);
    FIRST_PAUSE.times(1 << doublings).min(LONGEST_PAUSE)
}

fn changed_program(spec: &NodeSpec, definition: &ActionDefinition) -> ServerProgram {
    let mut spec = spec.clone();
    if let Some(words) = &definition.program {
        spec.words.clone_from(words);
    }
    if let (Some(image), Some(file)) = (&mut spec.image, &definition.image) {
        image.file.clone_from(file);
    }
    ServerProgram::User(Rc::new(spec))
}
