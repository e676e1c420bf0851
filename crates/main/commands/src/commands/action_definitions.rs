//! `action`: declares what an operator can do to the cluster.

use std::rc::Rc;

use splitbrain_core::http_request::HttpRequest;
use splitbrain_orchestrator::RunError;
use splitbrain_script::{
    Choice, Choices, CommandInfo, CommandLine, CommandLineOrEmpty, Diagnostic, Duration, Name, SourceSpan, Text,
    arguments,
};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::http_check::{check_http_request, check_pattern};
use crate::placeholders::check_placeholder_spelling;
use crate::state::{ActionDefinition, Experiment, MEMBER_PLACEHOLDER};

/// The name of the action that adds a server. These three have commands of their own.
pub const ADD: &str = "add";
/// The name of the action that removes a server.
pub const REMOVE: &str = "remove";
/// The name of the action that upgrades a server.
pub const UPGRADE: &str = "upgrade";

arguments! {
    /// `action NAME "COMMAND" [OPTION=VALUE]...`
    pub struct DeclareAction {
        name: Name,
        command: CommandLineOrEmpty,
        done: Option<Text> => key_and_name("done", "REGEX"),
        timeout: Option<Duration> => key_and_name("timeout", "TIMEOUT"),
        program: Option<CommandLine> => key_and_name("run", "COMMAND"),
        start: Option<StartOrder> => key_and_name("start", "ORDER"),
        image: Option<Text> => key_and_name("image", "FILE"),
    }
}

/// When a new server starts, relative to the command that adds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartOrder {
    After,
    Before,
}

impl Choices for StartOrder {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("after", Self::After), Choice::word("before", Self::Before)]
    }
}

impl Command for DeclareAction {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "action",
            summary: "Declare something that an operator does to the cluster, which scripts and searches can then do.",
            details: "COMMAND runs on a server, and may be an HTTP request. It is repeated until it exits with 0, or \
                      prints a line that matches `done`, which says that an earlier attempt has taken effect. TIMEOUT \
                      limits each attempt. `{name}`, `{id}` and `{address}` refer to the server that the action is \
                      applied to, and `{member}` is the server on which the command runs.\n\n\
                      Three names have commands of their own, and can be declared without the word `action`. With \
                      `add \"COMMAND\"`, COMMAND adds a server, which then starts with the command line `run`, or else \
                      as the others did. With `start=before`, it starts first. With `remove \"COMMAND\"`, COMMAND \
                      removes a server. With `upgrade \"COMMAND\"`, COMMAND is the command line of the next version, \
                      and `image` is its image. See `master help manual actions`.",
            example: "action compact \"db-admin compact\"",
            describes_system: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let definition = if self.name == UPGRADE {
            let program = Some(self.command.clone()).filter(|words| !words.is_empty());
            ActionDefinition { program, image: self.image.clone(), ..ActionDefinition::default() }
        } else {
            ActionDefinition {
                command: self.command.clone(),
                done: self.done.clone(),
                limit: self.timeout,
                program: self.program.clone(),
                image: None,
                starts_first: self.start == Some(StartOrder::Before),
            }
        };
        experiment.actions_mut().declared.insert(self.name.clone(), Rc::new(definition));
        Ok(())
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        self.check_name(place)
            .or_else(|| self.check_options(place))
            .or_else(|| check_pattern("done", self.done.as_ref()?, place))
            .or_else(|| self.check_request(place))
            .or_else(|| check_placeholder_spelling(self.command.iter().chain(self.program.iter().flatten()), place))
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds::NETWORK,
            declares_action: Some(&self.name),
            needs_own_line: Some("action"),
            ..CommandFacts::default()
        }
    }
}

impl DeclareAction {
    /// Returns whether it changes the image of the servers.
    pub fn has_image(&self) -> bool {
        self.image.is_some()
    }

    fn check_name(&self, place: SourceSpan) -> Option<Diagnostic> {
        let is_word = self.name.starts_with(|first: char| first.is_ascii_alphabetic())
            && self.name.chars().all(|character| character.is_ascii_alphanumeric() || "-_".contains(character));
        let error = Diagnostic::new(format!("`{}` is no valid name for an action", self.name), place);
        (!is_word).then(|| error.help("use letters, digits, `-` and `_`, as in `action compact \"COMMAND\"`"))
    }

    fn check_options(&self, place: SourceSpan) -> Option<Diagnostic> {
        let name = self.name.as_str();
        let options = [
            ("done", self.done.is_some(), name != UPGRADE),
            ("timeout", self.timeout.is_some(), name != UPGRADE),
            ("run", self.program.is_some(), name == ADD),
            ("start", self.start.is_some(), name == ADD),
            ("image", self.image.is_some(), name == UPGRADE),
        ];
        if let Some((key, ..)) = options.into_iter().find(|(_, is_given, applies)| *is_given && !applies) {
            return Some(Diagnostic::new(format!("`{key}` does not apply to `{name}`"), place).help("remove it"));
        }
        if self.timeout.is_some_and(|timeout| timeout.0 == 0) {
            return Some(Diagnostic::new("`timeout` must not be 0", place).help("remove it, or give a longer time"));
        }
        // A server may join automatically.
        let may_be_empty = name == ADD || self.image.is_some();
        let error = Diagnostic::new(format!("the command of `{name}` is empty"), place);
        (self.command.is_empty() && !may_be_empty).then(|| error.label("expected a program and its arguments"))
    }

    fn check_request(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.name == UPGRADE || !HttpRequest::is_meant_by(&self.command) {
            return None;
        }
        let words: Vec<_> = self.command.iter().map(|word| word.replace(MEMBER_PLACEHOLDER, "{name}")).collect();
        check_http_request("action", &words, place)
    }
}
