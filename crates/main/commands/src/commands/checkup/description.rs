//! Describes a part that `checkup` has found not to work: what was sent, what came back, and the line to change.

use splitbrain_core::base::NodeName;
use splitbrain_core::gateway::Access;
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_orchestrator::{NodeSpec, PartSource, Quoted, SystemPart};
use splitbrain_system::quoted;

use crate::state::Experiment;

/// A result that a working system would not give.
pub(super) struct Problem {
    /// Whether the servers may only need more time.
    pub may_pass: bool,
    pub operation: Option<Operation>,
    /// The message that was sent, if that was no operation.
    pub request: Option<serde_json::Value>,
    pub found: String,
    pub expected: String,
    /// The pattern that decides about this result.
    pub option: Option<&'static str>,
}

impl Problem {
    pub fn new(operation: Option<&Operation>, found: String, expected: &str) -> Self {
        Self {
            may_pass: false,
            operation: operation.cloned(),
            request: None,
            found,
            expected: expected.to_owned(),
            option: None,
        }
    }

    pub fn of_operation(operation: &Operation, completion: &Completion, expected: &str) -> Self {
        let found = match completion {
            Completion::Ok(ok) => ok.value.as_ref().map_or_else(|| "a success".to_owned(), describe_value),
            // This code stands for every outcome that is unknown.
            Completion::Error(error) if error.code == ErrorCode::TIMEOUT && !error.text.is_empty() => {
                error.text.replace(char::is_control, " ")
            }
            Completion::Error(error) if error.code == ErrorCode::TEMPORARILY_UNAVAILABLE => {
                format!("a refusal: {}", quoted(&error.text))
            }
            Completion::Error(error) => format!("{} {}", error.code.err_name(), quoted(&error.text)),
        };
        Self::new(Some(operation), found, expected)
    }

    pub fn of_read(get: &Operation, server: NodeName, value: Option<&Value>, expected: &str) -> Self {
        let found = value.map_or_else(|| "a missing key".to_owned(), describe_value);
        Self { may_pass: value.is_none(), ..Self::new(Some(get), format!("at {server}, {found}"), expected) }
    }

    pub fn about_option(self, option: &'static str) -> Self {
        Self { option: Some(option), ..self }
    }

    /// Returns the lines of the failure, each after a line break.
    pub fn evidence(&self, experiment: &Experiment, client: NodeName, part: Option<SystemPart>) -> String {
        let is_about_leader = part == Some(SystemPart::Leader);
        let role = if is_about_leader { experiment.settings().leader_command.as_deref() } else { None };
        let spec = experiment.cluster().spec_of(client).or(experiment.settings().server_program.spec());
        let (template, line) = match (role, spec.zip(part)) {
            (Some(words), _) => (Some(words.join(" ")), Some("the line `role`".to_owned())),
            (None, Some((spec, part))) => (template_of(spec, part), Some(self.line_of(spec, part))),
            (None, None) => (None, None),
        };
        let line = match part.and_then(|part| experiment.program_choice().place_of(part)) {
            Some(place) => line.map(|line| format!("{place}, {line}")),
            None => line,
        };
        let has_driver = part.is_some_and(SystemPart::is_operation) && experiment.system().uses_driver(client);
        let line = line.map(|line| if has_driver { format!("the line `driver`, and {line}") } else { line });
        let sent = match (template, &self.operation) {
            (Some(template), Some(operation)) => Some(operation.fill_in(&template, str::to_owned)),
            (None, Some(operation)) => Some(operation.to_string()),
            (template, None) => template,
        };
        let rows = [
            ("sent:    ", self.request.as_ref().map(ToString::to_string).or(sent)),
            ("got:     ", Some(self.found.clone())),
            ("expected:", Some(self.expected.clone())),
            ("look at: ", line),
        ];
        rows.into_iter().filter_map(|(label, text)| Some(format!("\n  {label} {}", text?))).collect()
    }

    fn line_of(&self, spec: &NodeSpec, part: SystemPart) -> String {
        let word = match part {
            SystemPart::Put => "write",
            SystemPart::Get => "read",
            SystemPart::Cas | SystemPart::Store | SystemPart::Chain | SystemPart::Leader => part.word(),
        };
        match (spec.source_of(part), self.option) {
            (Some(PartSource::Console(_)), Some(option)) => {
                format!("`{option}=` in the line `console {}`", part.word())
            }
            (Some(PartSource::Console(_)), None) => format!("the line `console {}`", part.word()),
            (Some(PartSource::Command(_)), Some(option)) => {
                format!("the line `run`: `{option}=\"REGEX\"` must match this response of `{word}=`")
            }
            (Some(PartSource::Command(_)), None) => format!("`{word}=` in the line `run`"),
            _ if matches!(spec.access, Some(Access::Adapter(_))) => "the program of `adapter=`".to_owned(),
            _ => "the command and the options of the line `run`".to_owned(),
        }
    }
}

fn template_of(spec: &NodeSpec, part: SystemPart) -> Option<String> {
    match spec.source_of(part)? {
        PartSource::Command(words) => Some(words.join(" ")),
        PartSource::Console(line) => Some(line.text.clone()),
        PartSource::NodeProtocol | PartSource::Translator => None,
    }
}

fn describe_value(value: &Value) -> String {
    format!("the value `{}`", Quoted::value(&value.to_string()))
}
