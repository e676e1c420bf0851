//! `console`: says what to type at a program for an operation or a question, and how to read its response.

use splitbrain_core::base::NodeName;
use splitbrain_core::base::placeholders::fill_in_with_sums;
use splitbrain_core::store::Operation;
use splitbrain_orchestrator::{ConsoleDescription, ConsoleLine, RunError, StartKind, StartLine, SystemPart};
use splitbrain_script::{Choice, Choices, CommandInfo, Count, Diagnostic, Duration, SourceSpan, Text, arguments};
use splitbrain_system::{Settings, fill_in_pattern};

use crate::command::{Command, CommandFacts, Statement};
use crate::state::Experiment;

arguments! {
    /// `console PART "LINE" [ok="REGEX"] [entry="REGEX"] [missing="REGEX"] [mismatch="REGEX"] [refused="REGEX"]
    /// [unknown="REGEX"] [within=DURATION] [responses=N] [at=servers|clients] [after=join|restart]`
    pub struct DescribeConsole {
        part: PartChoice,
        line: Text,
        ok: Option<Text> => key_and_name("ok", "REGEX"),
        entry: Option<Text> => key_and_name("entry", "REGEX"),
        missing: Option<Text> => key_and_name("missing", "REGEX"),
        mismatch: Option<Text> => key_and_name("mismatch", "REGEX"),
        refused: Option<Text> => key_and_name("refused", "REGEX"),
        unknown: Option<Text> => key_and_name("unknown", "REGEX"),
        within: Option<Duration> => key_and_name("within", "DURATION"),
        responses: Option<Count> => key_and_name("responses", "N"),
        at: Option<StartTargets> => key_and_name("at", "CONSOLE"),
        after: Option<StartKindChoice> => key_and_name("after", "START"),
    }
}

/// What a `console` line describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartChoice {
    Part(SystemPart),
    Start,
}

impl Choices for PartChoice {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        let choices = SystemPart::ALL.into_iter().map(Self::Part).chain([Self::Start]);
        choices.map(|choice| Choice::word(choice.word(), choice)).collect()
    }
}

impl PartChoice {
    fn word(self) -> &'static str {
        match self {
            Self::Part(part) => part.word(),
            Self::Start => "start",
        }
    }
}

/// The programs at which `console start` types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartTargets {
    Servers,
    Clients,
}

impl Choices for StartTargets {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("servers", Self::Servers), Choice::word("clients", Self::Clients)]
    }
}

/// The words for a [`StartKind`].
pub struct StartKindChoice;

impl Choices for StartKindChoice {
    type Chosen = StartKind;

    fn choices() -> Vec<Choice<StartKind>> {
        vec![Choice::word("join", StartKind::First), Choice::word("restart", StartKind::Restart)]
    }
}

/// What the `console` line of a part consists of.
pub struct LineForm {
    placeholders: &'static [&'static str],
    required: &'static [&'static str],
    optional: &'static [&'static str],
    pub example: &'static str,
}

impl LineForm {
    const START: Self = Self {
        placeholders: &[],
        required: &[],
        optional: &["at", "after", "ok", "within"],
        example: r#"console start "connect" at=clients"#,
    };

    pub fn of(part: SystemPart) -> Self {
        match part {
            SystemPart::Put => Self {
                placeholders: &["{key}", "{value}"],
                required: &["ok"],
                optional: &["refused", "unknown", "within", "responses"],
                example: r#"console put "put {key} {value}" ok="^success""#,
            },
            SystemPart::Get => Self {
                placeholders: &["{key}"],
                required: &["ok", "missing"],
                optional: &["refused", "unknown", "within", "responses"],
                example: r#"console get "get {key}" ok="value: (.*)" missing="no such key""#,
            },
            SystemPart::Cas => Self {
                placeholders: &["{key}", "{from}", "{to}"],
                required: &["ok", "mismatch"],
                optional: &["missing", "refused", "unknown", "within", "responses"],
                example: r#"console cas "cas {key} {from} {to}" ok="^success" mismatch="other value""#,
            },
            SystemPart::Store => Self {
                placeholders: &[],
                required: &["entry"],
                optional: &["ok"],
                example: r#"console store "printKVStore" entry="(.+) = (.*)""#,
            },
            SystemPart::Chain => Self {
                placeholders: &[],
                required: &["entry"],
                optional: &["ok"],
                example: r#"console chain "printBlockchain" entry="operation: (.*)""#,
            },
            SystemPart::Leader => Self {
                placeholders: &[],
                required: &["ok"],
                optional: &[],
                example: r#"console leader "status" ok="I am the leader""#,
            },
        }
    }
}

impl DescribeConsole {
    fn console_line(&self) -> ConsoleLine {
        ConsoleLine {
            text: self.line.clone(),
            ok: self.ok.clone(),
            entry: self.entry.clone(),
            missing: self.missing.clone(),
            mismatch: self.mismatch.clone(),
            refused: self.refused.clone(),
            unknown: self.unknown.clone(),
            within: self.within,
            repeats: self.responses.map_or(0, |count| count.saturating_sub(1)),
        }
    }

    fn description(&self) -> ConsoleDescription {
        match self.part {
            PartChoice::Part(part) => ConsoleDescription::Part(part, self.console_line()),
            PartChoice::Start => ConsoleDescription::Start(StartLine {
                text: self.line.clone(),
                is_for_clients: self.at == Some(StartTargets::Clients),
                after: self.after,
                ok: self.ok.clone(),
                within: self.within,
            }),
        }
    }

    fn patterns(&self) -> [(&'static str, Option<&str>); 6] {
        [
            ("ok", self.ok.as_deref()),
            ("entry", self.entry.as_deref()),
            ("missing", self.missing.as_deref()),
            ("mismatch", self.mismatch.as_deref()),
            ("refused", self.refused.as_deref()),
            ("unknown", self.unknown.as_deref()),
        ]
    }

    /// Returns what is wrong with the line, in words.
    fn find_error(&self, form: &LineForm) -> Option<String> {
        let part = self.part.word();
        if self.line.contains(char::is_control) {
            return Some("the line to type contains a control character".to_owned());
        }
        if let Some(placeholder) = form.placeholders.iter().find(|placeholder| !self.line.contains(**placeholder)) {
            return Some(format!("the line of `console {part}` must contain `{placeholder}`"));
        }
        let others = [
            ("within", self.within.is_some()),
            ("responses", self.responses.is_some()),
            ("at", self.at.is_some()),
            ("after", self.after.is_some()),
        ];
        let mut options = self.patterns().map(|(key, pattern)| (key, pattern.is_some())).into_iter().chain(others);
        let applies = |key| form.required.contains(&key) || form.optional.contains(&key);
        if let Some((key, _)) = options.find(|(key, is_given)| *is_given && !applies(*key)) {
            return Some(format!("the option `{key}` does not apply to `console {part}`"));
        }
        self.patterns().into_iter().find_map(|(key, pattern)| match pattern {
            None if form.required.contains(&key) => Some(format!("`console {part}` needs the option `{key}`")),
            None => None,
            Some(pattern) => self.find_pattern_error(key, pattern, form),
        })
    }

    fn find_pattern_error(&self, key: &str, text: &str, form: &LineForm) -> Option<String> {
        let mut foreign = ["{key}", "{value}", "{from}", "{to}"].into_iter();
        if let Some(name) = foreign.find(|name| text.contains(name) && !form.placeholders.contains(name)) {
            return Some(format!("`{name}` has no value in `console {}`", self.part.word()));
        }
        let sample = match self.part {
            PartChoice::Part(SystemPart::Cas) => Operation::Cas { key: "k".into(), from: "f".into(), to: "t".into() },
            _ => Operation::Put { key: "k".into(), value: "v".into() },
        };
        match fill_in_pattern(&fill_in_with_sums(text, NodeName::server(1)), &sample) {
            Err(reason) => Some(format!("invalid regular expression in `{key}`: {reason}")),
            Ok(pattern) if pattern.is_match("") => {
                Some(format!("`{key}` matches an empty line, so it would match before the program has responded"))
            }
            Ok(pattern) if key == "ok" && self.part == PartChoice::Part(SystemPart::Get) && !pattern.has_group() => {
                Some("`ok` needs a group in parentheses, which captures the value".to_owned())
            }
            Ok(_) => None,
        }
    }
}

impl Command for DescribeConsole {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "console",
            summary: "Say what to type at your programs for an operation or for their state, and how to read the response.",
            details: "`console` lines follow a `run` line whose programs have terminals. PART is an operation (`put`, \
                      `get`, `cas`), a part of a server's state (`store`, `chain`), `leader`, or `start`.\n\n\
                      An operation is typed at the client's program, or at a server if `run` has no `client`. `{key}`, \
                      `{value}`, `{from}` and `{to}` expand in LINE and in the patterns. The first printed line that \
                      matches a pattern is the response. `ok` matches a success; for `get`, its first group captures the \
                      value. `missing` matches if the key has no value, and `mismatch` if `cas` has found another one. \
                      `refused` says that the operation had no effect, so it is tried again. `unknown` says that the \
                      program has given up. An operation that has timed out keeps waiting for its response. If the program \
                      may never respond, `within` says after how long no response comes anymore. `responses` is the \
                      number of responses to each operation, if that is more than one.\n\n\
                      For `store` and `chain`, each match of `entry` is one key with its value, or one block. Only its \
                      groups count, so leave timestamps and nonces outside them. With `ok`, the response is complete only \
                      once that has matched. For `leader`, `ok` matches only the leader's response.\n\n\
                      `start` types LINE at each server, or with `at=clients` at each client, after the command that has \
                      started or restarted it. There may be several such lines. `after` limits one to the first start of a \
                      node, or to its restarts. With `ok`, the script waits for that response, for the time of `within` or \
                      of an operation. `{id}` and `{name}` expand in all lines \
                      and patterns. See `master help manual system-files`.",
            example: "console put \"put {key} {value}\" ok=\"^success\"",
            describes_system: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        if let PartChoice::Part(part) = self.part {
            experiment.program_choice_mut().note_description(Some(part), statement);
        }
        let spec = experiment.settings_mut().server_program.spec_mut().expect("the line follows `run`");
        spec.describe_console(self.description());
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.has_console_lines = true;
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let form = match self.part {
            PartChoice::Part(part) => LineForm::of(part),
            PartChoice::Start => LineForm::START,
        };
        Some(Diagnostic::new(self.find_error(&form)?, place).help(format!("for example: {}", form.example)))
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            console_line: Some(self.description()),
            needs_own_line: Some("console"),
            ..CommandFacts::default()
        }
    }
}
