//! Converts the sections and steps of a YAML script to lines.
//!
//! A step is the name of a command, or a mapping from that name to its arguments: a text with the words of a line, a
//! list of words, or a mapping from the names of the parameters to the arguments. Two steps are no commands of the
//! table: `par` has a list of steps, and `at` has a line at the console of a node. `NODE: LINE`
//! is short for the latter. `may` has the forms of `must`, but `may: LINE` is for the servers named `may`, if any.
//!
//! Deliberately missing: the meaning of the words, which is determined when the line is parsed.

mod arguments;
mod data;
mod directives;
mod guesses;
mod links;
mod network;
mod scalars;
mod server_names;

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;

use crate::arguments::expected_one_of;
use crate::command::{CommandInfo, Phase};
use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::directives::{NAMES, PARAM, directive_in_yaml, meant_directive};
use crate::excerpt::in_backquotes;
use crate::may::MAY;
use crate::names::name_given_by;
use crate::nearest::nearest;
use crate::notation::{HEADER, REPEATED_IN_HEADER, SECTIONS, SKELETON};
use crate::parameter::Syntax;
use crate::reference::SourceSpan;
use crate::source_line::MappedLine;
use crate::table::Table;
use crate::usage::{FAILS, MUST_FAIL, NESTED_KEY, PAR_EXAMPLE, flow_scalar, hint_in_yaml};
use crate::yaml::document::{Content, Entry, Node, Text};

pub(super) use links::link_keys;

/// The name of the step with a line at a console.
pub(super) const AT: &str = "at";
/// The keys of the step [`AT`]: the node of the console, and the line.
pub(super) const AT_KEYS: [&str; 2] = ["console", "line"];
const STEP_HELP: &str = "example steps: `- heal`, `- crash: s3`, `- put: {client: c1, key: color, value: blue}`";
const NULL_LABEL: &str = "YAML reads this as null; add quotes if you mean a string";

/// Converts the steps of a document to lines, in the order in which they are executed.
pub(super) fn in_lines<A>(
    table: &Table<A>,
    root: &Node,
    server_names: &BTreeSet<String>,
    diagnostics: &mut Diagnostics,
) -> Vec<MappedLine> {
    let mut writer = StepWriter {
        table,
        diagnostics,
        steps: Vec::new(),
        line: MappedLine::default(),
        server_names: server_names.clone(),
    };
    writer.script(root);
    writer.steps
}

/// Converts steps to lines.
struct StepWriter<'w, A> {
    table: &'w Table<A>,
    diagnostics: &'w mut Diagnostics,
    steps: Vec<MappedLine>,
    /// The line of the current step.
    line: MappedLine,
    /// The names that earlier steps gave to servers.
    server_names: BTreeSet<String>,
}

impl<A> StepWriter<'_, A> {
    /// Converts a whole script: first `param`, then the [`HEADER`], `cluster`, `network` and `steps`, in whichever order
    /// the document has them.
    fn script(&mut self, root: &Node) {
        let entries = match &root.content {
            Content::Map { entries, .. } => entries,
            Content::Refused => return,
            other => {
                let what = format!("a YAML script must be a mapping, found {}", other.called());
                return self.refuse(root.place, what, "expected cluster:, network: or steps:", sections_help());
            }
        };
        for Entry { key, value } in entries.iter().filter(|entry| !SECTIONS.contains(&entry.key.text.as_str())) {
            if key.text == PARAM {
                self.directive(key, value);
            } else if !HEADER.contains(&key.text.as_str()) {
                self.refuse_section(key);
            }
        }
        for name in HEADER {
            if let Some(Entry { key, value }) = entries.iter().find(|entry| entry.key.text == name) {
                self.header(key, value);
            }
        }
        let [cluster, network, steps] = SECTIONS.map(|name| entries.iter().find(|entry| entry.key.text == name));
        if let Some(Entry { key, value }) = cluster {
            self.step(key, Some(value));
        }
        if let Some(Entry { key, value }) = network {
            self.check_network(value);
            self.list(key, value);
        }
        if let Some(Entry { key, value }) = steps {
            self.list(key, value);
        }
    }

    /// Converts a command of the header. A system has several `console` or `action` lines, so these keys have a list of them.
    fn header(&mut self, key: &Text, value: &Node) {
        match &value.content {
            Content::List(nodes) if REPEATED_IN_HEADER.contains(&key.text.as_str()) => {
                for node in nodes {
                    self.step(key, Some(node));
                }
            }
            _ => self.step(key, Some(value)),
        }
    }

    /// Reports a top-level key that is no section.
    fn refuse_section(&mut self, key: &Text) {
        let Some(command) = self.table.find(&key.text) else {
            let of = "at the top level of the script";
            match meant_directive(&key.text, "", true) {
                // A refused directive ends the expansion before each `$name` becomes an error too.
                Some(help) => {
                    self.add_line(PARAM, key.place, |writer| writer.refuse_key(of, key, &SECTIONS, &help));
                }
                None => self.refuse_key(of, key, &SECTIONS, &sections_help()),
            }
            return;
        };
        let what = format!("the command {} must be listed under `steps`", in_backquotes(&key.text));
        let help = format!("steps:\n  - {}: ...\n{}", command.name, self.hint(command));
        self.refuse(key.place, what, "expected cluster, network or steps", help);
    }

    /// Converts a list of steps. `of` is the key of the list.
    fn list(&mut self, of: &Text, node: &Node) {
        match &node.content {
            Content::List(nodes) => {
                for node in nodes {
                    match self.named(node) {
                        Some((name, Some(value))) if name.text == Phase::BLOCK => self.block(name, value),
                        Some((name, Some(value))) if NAMES.contains(&name.text.as_str()) => self.directive(name, value),
                        Some((name, value)) => self.step(name, value),
                        None => {}
                    }
                }
            }
            Content::Refused => {}
            other => {
                let place = if let Content::Null = other { of.place } else { node.place };
                let what = format!("{} must be a list of steps, found {}", in_backquotes(&of.text), other.called());
                self.refuse(place, what, "a list is expected here", guesses::advice_for_list(&of.text));
            }
        }
    }

    /// Returns the name of a step's command, and its arguments. Returns `None` if the step has no valid name, which is
    /// reported.
    fn named<'n>(&mut self, node: &'n Node) -> Option<(&'n Text, Option<&'n Node>)> {
        match &node.content {
            Content::Text(name) => return Some((name, None)),
            Content::Refused | Content::Map { is_whole: false, .. } => {}
            Content::Map { entries, .. } => match entries.as_slice() {
                [Entry { key, value }] => return Some((key, Some(value))),
                [] => {
                    let what = "a step must contain one command, but this step is empty";
                    self.refuse(node.place, what, "a command is missing", STEP_HELP);
                }
                [first, second, ..] => {
                    let what = "a step must contain one command, but this step has several";
                    let help = "start a new step with `- `, or indent the parameters of the first command";
                    let usage = directive_in_yaml(&first.key.text).unwrap_or(STEP_HELP);
                    self.refuse(second.key.place, what, "not expected here", format!("{help}\n{usage}"));
                }
            },
            other => {
                let what = format!("a step must be a single command, found {}", other.called());
                self.refuse(node.place, what, "a command is expected here", STEP_HELP);
            }
        }
        None
    }

    /// Converts a block, whose steps start at one instant. In lines, commands mark its beginning and its end.
    fn block(&mut self, name: &Text, value: &Node) {
        self.block_marker(Phase::BLOCK, name.place);
        self.list(name, value);
        self.block_marker(Phase::BLOCK_END, name.place);
    }

    fn block_marker(&mut self, marker: &str, place: SourceSpan) {
        let mut line = MappedLine::default();
        line.push(marker, place);
        self.steps.push(line);
    }

    /// Converts a step to one line.
    fn step(&mut self, name: &Text, value: Option<&Node>) {
        self.line = MappedLine::default();
        self.command(name, value);
        if self.line.text.contains('$') {
            self.line.step = value.map(|value| directives::flow_pair(name, value));
        }
        self.note_server_name();
        // A refused step still needs a part, from which its line gets its place.
        if self.line.text.is_empty() {
            self.line.push("", name.place);
        }
        self.steps.push(std::mem::take(&mut self.line));
    }

    /// Appends the command `name` with its arguments to the line.
    fn command(&mut self, name: &Text, value: Option<&Node>) {
        if name.text == AT {
            return self.at_console(name, value);
        }
        if (self.are_consoles(&name.text) || name.text.contains('$'))
            && let Some(Node { content: Content::Text(typed), .. }) = value
        {
            return self.console_line(name, typed);
        }
        let known = if name.text == FAILS { MUST_FAIL } else { &name.text };
        let found = self.table.find_with_may(known);
        if name.text == FAILS {
            self.line.push(known, name.place);
        } else if !self.name(name, value, found.is_some()) {
            return;
        }
        if let Some(command) = found.filter(|command| matches!(command.phase, Phase::Block | Phase::BlockEnd)) {
            // For `may: {par: ...}`, reading the line gives the better error.
            if self.line.text == format!("{MAY} {}", command.name) {
                return;
            }
            let what = format!("`- {}` is not a valid step; list parallel steps under `- par:`", command.name);
            let help = format!("to start steps at the same time, list them under `par:`\nexample: - {PAR_EXAMPLE}");
            return self.refuse(name.place, what, "expected `par:` followed by a list of steps", help);
        }
        let Some(value) = value else { return };
        match (&value.content, found) {
            (Content::Null, _) => self.refuse_null(name, value, found),
            (Content::Refused, _) => self.line.is_refused = true,
            (_, None) if name.text.contains('$') => {
                self.refuse(
                    name.place,
                    "a key with `$` must name a node",
                    "expected a console line after this",
                    STEP_HELP,
                );
            }
            // The arguments of an unknown command cannot be checked; reading the line reports the name.
            (_, None) => {}
            // The string is a whole line, whose quotes may contain several spaces.
            (Content::Text(text), _) if name.text == MAY => self.verbatim(text),
            (Content::Text(text), Some(command)) => self.in_one_string(command, text, value),
            (Content::List(nodes), Some(command)) => self.in_order(command, nodes),
            (Content::Map { entries, is_whole }, Some(command)) => {
                let takes_only_a_command =
                    matches!(command.parameters.as_slice(), [only] if only.syntax == Syntax::Command);
                // `fails: {put: ...}` is short for `fails: {do: {put: ...}}`.
                if takes_only_a_command && matches!(entries.as_slice(), [Entry { key, .. }] if key.text != NESTED_KEY) {
                    return self.nested(value);
                }
                if !is_whole {
                    self.line.is_refused = true;
                }
                self.by_name(command, entries);
            }
        }
    }

    /// Appends the name of a command, which must be one word. Returns whether it was one. If not, that is reported.
    fn name(&mut self, name: &Text, value: Option<&Node>, is_known: bool) -> bool {
        let is_console = name.text.parse::<NodeName>().is_ok();
        let end = name.text.find([' ', '(', ':']);
        let must_fail = name.text.strip_prefix(MUST_FAIL);
        if must_fail.is_none() && (is_known || !is_console && end.is_none()) {
            return self.word(name);
        }
        let (first, rest) = name.text.split_at(end.unwrap_or(name.text.len()));
        let rest = rest.trim_start_matches([' ', '(', ':']).trim_end_matches(')').replace(',', "");
        let help = match (must_fail, self.table.find_with_may(first)) {
            (Some(nested), _) => format!("write `- {FAILS}: {}`", nested.trim_start()),
            // If the name also has a value, the correct step cannot be derived from it.
            (None, Some(command)) if value.is_some() => self.hint(command),
            (None, Some(command)) => format!("write `- {first}: {rest}`\n{}", self.hint(command)),
            (None, None) if first.parse::<NodeName>().is_ok() => {
                let rest = if rest.is_empty() { "..." } else { &rest };
                format!("write a console command as `- {first}: {}`", flow_scalar(rest))
            }
            (None, None) => STEP_HELP.to_owned(),
        };
        let label = match must_fail {
            _ if is_console => "this is a node name",
            Some(_) => "in YAML, use `fails` for a command that must fail",
            None => "expected a colon and a space after the command name",
        };
        self.refuse(name.place, format!("{} is not the name of a command", in_backquotes(&name.text)), label, help);
        // A refused `let old = leader` must still define `old`, or each use of it would be another error.
        if name_given_by(&name.text).is_some() {
            self.line.push(&name.text, name.place);
        }
        false
    }

    /// Appends a line at a console: `at: {console: s1, line: printBlockchain}`.
    fn at_console(&mut self, name: &Text, value: Option<&Node>) {
        const HELP: &str = "write the step as in `- at: {console: s1, line: printBlockchain}`";
        let entries = match value.map(|node| &node.content) {
            Some(Content::Map { entries, .. }) => entries.as_slice(),
            _ => &[],
        };
        for Entry { key, .. } in entries.iter().filter(|entry| !AT_KEYS.contains(&entry.key.text.as_str())) {
            self.refuse_key(&format!("for `{AT}`"), key, &AT_KEYS, HELP);
        }
        let texts = AT_KEYS.map(|wanted| match entries.iter().find(|entry| entry.key.text == wanted) {
            Some(Entry { value: Node { content: Content::Text(text), .. }, .. }) => Some(text),
            _ => None,
        });
        let [Some(console), Some(typed)] = texts else {
            let what = "`at` requires the keys `console` and `line`, each with a string value";
            return self.refuse(name.place, what, "a required key is missing", HELP);
        };
        self.console_line(console, typed);
    }

    fn console_line(&mut self, console: &Text, typed: &Text) {
        if self.word(console) {
            self.line.mark(":");
            self.verbatim(typed);
        }
    }

    /// Reports that the value of `name` is absent or `null`.
    fn refuse_null(&mut self, name: &Text, value: &Node, command: Option<&CommandInfo>) {
        if command.is_some_and(|command| command.parameters.is_empty()) {
            let what = format!("unexpected colon after `{}`", name.text);
            return self.refuse(
                name.place,
                what,
                "this command takes no arguments",
                format!("write `- {}`", name.text),
            );
        }
        let what = format!("missing value after `{}:`", name.text);
        let help = command.map_or_else(String::new, |command| self.hint(command));
        // An absent value has no text to mark, so the name is marked instead.
        if value.place.range().is_empty() {
            self.refuse(name.place, what, "expected a value after this", help);
        } else {
            self.refuse(value.place, what, NULL_LABEL, help);
        }
    }

    /// Reports an unknown key of a mapping. `of` says which mapping, with its preposition.
    fn refuse_key(&mut self, of: &str, key: &Text, known: &[&str], help: &str) {
        let help = if let Some(advice) = guesses::advice_for_key(&key.text, known) {
            format!("{advice}\n{help}")
        } else if let Some(near) = nearest(&key.text, known.iter().copied()) {
            format!("did you mean `{near}`?\n{help}")
        } else {
            help.to_owned()
        };
        let label = expected_one_of(known);
        self.refuse(key.place, format!("unknown key {} {of}", in_backquotes(&key.text)), &label, help);
    }

    /// Returns the usage of a command for the help of an error. It is empty if the error will only be counted.
    fn hint(&self, command: &CommandInfo) -> String {
        if self.diagnostics.keeps() { hint_in_yaml(command) } else { String::new() }
    }

    /// Reports an error, and marks the line as incomplete, so that it is not executed.
    fn refuse(&mut self, place: SourceSpan, what: impl Into<String>, label: &str, help: impl Into<String>) {
        self.line.is_refused = true;
        let help: String = help.into();
        let help = if help.is_empty() { None } else { Some(help) };
        self.diagnostics.add(|| Diagnostic { help, ..Diagnostic::new(what, place).label(label) });
    }
}

fn sections_help() -> String {
    format!("the top-level keys are `cluster`, `network` and `steps`, as in:\n{SKELETON}")
}
