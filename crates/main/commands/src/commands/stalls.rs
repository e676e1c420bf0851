//! `stall`, and the option `threads` of `run`: hold single threads of a program, so that races show.

use std::collections::BTreeSet;

use splitbrain_core::base::{NamedServices, NodeName, Span, Time, limits};
use splitbrain_core::fault::{STALLED_SYSCALLS, SYSCALL_PREFIX, StallCommand, ThreadPlan};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_script::{
    Choice, Choices, CommandInfo, Count, Diagnostic, Duration, Name, Number, SourceSpan, Text, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, Statement};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// The values of the option `threads`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThreadMode {
    /// The seed chooses stalls, in addition to those of `stall` commands.
    Random,
    /// Only `stall` commands cause stalls.
    Scripted,
}

impl Choices for ThreadMode {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        [Self::Random, Self::Scripted].map(|mode| Choice::word(mode.word(), mode)).into()
    }
}

impl ThreadMode {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Random => "random",
            Self::Scripted => "scripted",
        }
    }

    pub(super) fn plan(self) -> ThreadPlan {
        ThreadPlan { is_random: self == Self::Random, commands: Vec::new() }
    }
}

arguments! {
    /// `stall NODE for TIME at "PLACE" [after START] [hit N] [incarnation RESTARTS] [code HASH]`
    pub struct StallThread {
        node: Name,
        time: Duration => behind("for"),
        place: Text => behind("at"),
        start: Option<Duration> => behind("after"),
        n: Option<Count> => behind("hit"),
        restarts: Option<Number> => behind("incarnation"),
        hash: Option<Number> => behind("code"),
    }
}

impl StallThread {
    fn stall_command(&self, services: &NamedServices) -> Option<StallCommand> {
        Some(StallCommand {
            node: self.node(services)?,
            after: Time(self.start.unwrap_or_default().0),
            place: self.canonical_place(),
            hit: self.n.unwrap_or(1),
            duration: self.time,
            incarnation: self.restarts,
            code: self.hash,
        })
    }

    /// The node has not joined yet, so the parser cannot look it up, and a bare number would be ambiguous.
    fn node(&self, services: &NamedServices) -> Option<NodeName> {
        if let [member] = services.resolve(&self.node)[..] {
            return Some(member);
        }
        if self.node.starts_with(['s', 'c', 'n']) { self.node.parse().ok() } else { None }
    }

    /// Returns the place with its offset spelled as the supervisor does.
    fn canonical_place(&self) -> String {
        let Some((function, offset)) = self.place.rsplit_once("+0x") else { return self.place.clone() };
        match u64::from_str_radix(offset, 16) {
            Ok(0) => function.to_owned(),
            Ok(offset) => format!("{function}+{offset:#x}"),
            Err(_) => self.place.clone(),
        }
    }
}

impl Command for StallThread {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "stall",
            summary: "Hold one thread of a program when it reaches a place, while its other threads run.",
            details: "The command must follow a `run` with the option `threads`, and precede the start of NODE. PLACE is \
                      a function (`transfer`), an instruction in it (`transfer+0x2c`), or a syscall (`syscall write`). \
                      The Nth time that any thread of the node reaches PLACE at or after the time START, it is held \
                      for TIME. A function needs a process with several threads. \
                      By default N is 1 and START is 0s. With `incarnation`, the command applies only after exactly \
                      RESTARTS restarts of the node. `master explore --faults threads` writes these \
                      commands, with the HASH of the function's instructions. The run is undecided (exit code 5) if \
                      no thread is held, or if the function has changed. See `master help manual threads`.",
            example: "stall s1 for 12ms at \"transfer+0x2c\" after 1s hit 2",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let Some(command) = self.stall_command(&experiment.settings().services) else {
            // A search may run only the lines before the node's service starts.
            return experiment.report(Finding::new(Code::StallMissed, format!("{} never starts", self.node)));
        };
        let is_optional = experiment.is_optional();
        let has_joined = experiment.cluster().node_names().contains(&command.node);
        match experiment.settings_mut().server_program.spec_mut().and_then(|spec| spec.options.threads.as_mut()) {
            Some(plan) if !has_joined => {
                plan.commands.push(command.clone());
                experiment.cluster_mut().expect_stall(command, statement.place.line, is_optional);
                Ok(())
            }
            // This occurs only at the prompt, where no whole script is checked.
            Some(_) | None => experiment
                .report(Finding::new(Code::CommandIgnored, format!("`stall` has no effect here; {WHERE_TO_PUT}"))),
        }
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let error = |text: String, help: &str| Some(Diagnostic::new(text, place).label("in this command").help(help));
        if self.time == Span(0) {
            return error("a stall cannot last 0s".to_owned(), "use 1us to let all other runnable threads go first");
        }
        if self.place.trim().is_empty() {
            return error("the place is empty".to_owned(), "name a function, or a syscall as in \"syscall write\"");
        }
        let unknown = self.place.strip_prefix(SYSCALL_PREFIX).filter(|name| !STALLED_SYSCALLS.contains(name))?;
        let help = format!("use one of {}; each includes its variants", STALLED_SYSCALLS.join(", "));
        error(format!("no thread can be held at the syscall `{unknown}`"), &help)
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { needs_own_line: Some("stall"), ..CommandFacts::default() }
    }
}

const WHERE_TO_PUT: &str = "put it after a `run` with `threads=scripted`, and before its node starts";

/// Refuses a `stall` that does not name one node.
pub fn check_stalled_node(statement: &Statement, services: &NamedServices) -> Option<Diagnostic> {
    let stall = statement.action.downcast::<StallThread>()?;
    if stall.node(services).is_some() {
        return None;
    }
    let service = services.named(&stall.node).or(services.all().first());
    let examples = service.map_or_else(|| "s1, n0".to_owned(), |service| format!("s1, {}1", service.name));
    let error = Diagnostic::new(format!("`{}` is not the name of a node", stall.node), statement.place);
    Some(error.label("in this command").help(format!("write a name such as {examples} or c1")))
}

/// Returns the first `stall` that no supervisor would get.
pub fn check_stalls(statements: &[Statement], services: &NamedServices) -> Option<Diagnostic> {
    let mut joined = Settings::default();
    let mut has_plan = false;
    let mut has_client_hosts = false;
    // The first stall of each node that has not joined yet.
    let mut waiting: Vec<(NodeName, SourceSpan)> = Vec::new();
    let mut named = BTreeSet::new();
    let mut commands = BTreeSet::new();
    let error = |text: std::fmt::Arguments<'_>, place| {
        Some(Diagnostic::new(services.render(text), place).label("in this command").help(WHERE_TO_PUT))
    };
    for statement in statements {
        statement.action.prepare(&mut joined);
        let has_joined = |node: &NodeName| joined.members.contains(node) || joined.clients.contains(node);
        waiting.retain(|(node, _)| !has_joined(node));
        if let Some(spec) = statement.action.node_spec() {
            if let Some((node, place)) = waiting.first() {
                return error(format_args!("another `run` follows before {node} starts"), *place);
            }
            has_plan = spec.options.threads.is_some();
            has_client_hosts = spec.network.is_some();
        }
        let stall = statement.action.downcast::<StallThread>();
        let Some(command) = stall.and_then(|stall| stall.stall_command(services)) else { continue };
        let node = command.node;
        let is_new = commands.insert(command);
        if !has_plan {
            return error(format_args!("`stall` requires the option `threads` of `run`"), statement.place);
        } else if !node.is_server() && !has_client_hosts {
            let text = format!("{node} is a built-in client, and has no threads to hold");
            return Some(Diagnostic::new(text, statement.place).label("in this command").help("name a server"));
        } else if has_joined(&node) {
            return error(format_args!("{node} has started before this `stall`"), statement.place);
        } else if !is_new {
            let text = "an earlier `stall` is the same".to_owned();
            return Some(Diagnostic::new(text, statement.place).label("in this command").help("use another `hit`"));
        } else if commands.len() > limits::STALL_COMMANDS {
            let text = format!("a script can have at most {} `stall` commands", limits::STALL_COMMANDS);
            return Some(Diagnostic::new(text, statement.place).label("this is one more").help("use `threads=random`"));
        }
        if named.insert(node) {
            waiting.push((node, statement.place));
        }
    }
    let (node, place) = waiting.first()?;
    error(format_args!("{node} never starts"), *place)
}
