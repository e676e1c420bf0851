//! Converts the sections and steps of a YAML script to lines.
//!
//! A step is the name of a command, or a mapping from that name to its arguments: a text with the words of a line, a
//! list of words, or a mapping from the names of the parameters to the arguments. Two steps are no commands of the
//! table: `par` has a list of steps, and `at` has a line at the console of a node. `NODE: LINE`
//! is short for the latter.
//!
//! Deliberately missing: the meaning of the words, which is determined when the line is parsed.

mod data;
mod directives;
mod guesses;
mod links;
mod server_names;

use std::collections::BTreeSet;

use splitbrain_core::base::NodeName;
use splitbrain_core::base::identity::parse_number;

use crate::arguments::expected_one_of;
use crate::command::{CommandInfo, Phase};
use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::directives::{NAMES, PARAM, directive_in_yaml, meant_directive};
use crate::excerpt::in_backquotes;
use crate::names::name_given_by;
use crate::nearest::nearest;
use crate::notation::{SECTIONS, SKELETON};
use crate::parameter::{ArgumentPosition, Parameter, Syntax};
use crate::quoting::begins_comment;
use crate::reference::{EXCEPT, Role, SourceSpan};
use crate::source_line::MappedLine;
use crate::table::{Table, in_quotes};
use crate::usage::{FAILS, MUST_FAIL, NESTED_KEY, PAR_EXAMPLE, flow_scalar, hint_in_yaml, key_in_yaml};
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
    /// Converts a whole script: first `param`, then `cluster`, then `network`, then `steps`, in whichever order the document has
    /// them.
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
            } else {
                self.refuse_section(key);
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

    /// Reports commands in the section `network` that are not about the network.
    fn check_network(&mut self, list: &Node) {
        let Content::List(nodes) = &list.content else { return };
        for node in nodes {
            let name = match &node.content {
                Content::Text(name) => name,
                Content::Map { entries, .. } if !entries.is_empty() => &entries[0].key,
                _ => continue,
            };
            if NAMES.contains(&name.text.as_str())
                || self.table.find(&name.text).is_some_and(|command| !is_about_the_network(command))
            {
                let names = self.table.commands().filter(|command| is_about_the_network(command));
                let names: Vec<_> = names.map(|command| command.name).collect();
                let what = format!("`{}` is not a network command", name.text);
                let help = format!("move the command to `steps`; `network` allows only {}", names.join(", "));
                self.refuse(name.place, what, "not allowed here", help);
            }
        }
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
        let found = self.table.find(known);
        if name.text == FAILS {
            self.line.push(known, name.place);
        } else if !self.name(name, value, found.is_some()) {
            return;
        }
        if let Some(command) = found.filter(|command| matches!(command.phase, Phase::Block | Phase::BlockEnd)) {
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
        let help = match (must_fail, self.table.find(first)) {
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

    /// Appends the arguments of a command that are given as one string: the `text` of `node`.
    fn in_one_string(&mut self, command: &CommandInfo, text: &Text, node: &Node) {
        let parameters = command.parameters.as_slice();
        // A single text or value is one argument, spaces included. Further parameters have keywords, and are only
        // written by name in YAML.
        if let [first, others @ ..] = parameters
            && matches!(first.syntax, Syntax::Text | Syntax::Datum)
            && others.iter().all(|other| other.place != ArgumentPosition::InOrder)
        {
            return self.argument(command, first.syntax, node);
        }
        // A part in quotes may contain several spaces, which `words` would not keep.
        let reads_quotes = |parameter: &Parameter| match parameter.syntax {
            Syntax::Datum => !data::would_lose_text(&text.text),
            other => matches!(other, Syntax::Text | Syntax::Phrase),
        };
        if text.text.contains('"') && parameters.iter().any(reads_quotes) {
            return self.verbatim(text);
        }
        let has_data = parameters.iter().any(|parameter| parameter.syntax == Syntax::Datum);
        let has_claim_with_data = command.takes_datum() && data::is_get_claim(&text.text);
        self.words(text, has_data || has_claim_with_data);
    }

    /// Appends the arguments of a command that are given as a list.
    fn in_order(&mut self, command: &CommandInfo, nodes: &[Node]) {
        let parameters = &command.parameters;
        let has_claim = parameters.first().is_some_and(|first| first.syntax == Syntax::Claim);
        if has_claim && self.get_claim(command, nodes) {
            return;
        }
        let are_lists = nodes.iter().all(|node| matches!(node.content, Content::List(_)));
        if are_lists && nodes.len() > 1 && parameters.iter().any(|parameter| parameter.syntax == Syntax::Groups) {
            return self.groups(nodes);
        }
        // If the first parameter takes several nodes, all nodes at the beginning of the list are one argument:
        // `crash: [s1, s2]`.
        let targets = match parameters.first() {
            Some(Parameter { syntax: Syntax::Nodes, .. }) => {
                nodes.iter().take_while(|node| names_node(node) || self.is_server_name(command, node)).count()
            }
            _ => 0,
        };
        let mut nodes = nodes;
        let mut first_index = 0;
        if targets > 1 {
            self.joined(&nodes[..targets]);
            nodes = &nodes[targets..];
            first_index = 1;
        }
        // An element may be the keyword of a parameter. Then the next element is the argument of that parameter.
        let mut after_keyword = None;
        for (index, node) in (first_index..).zip(nodes) {
            let is_lasting = has_claim && matches!(&node.content, Content::Text(text) if data::is_lasting(&text.text));
            let parameter = match after_keyword.take() {
                _ if is_lasting => None,
                Some(parameter) => Some(parameter),
                None => positional_parameter(parameters, index, has_claim),
            };
            if parameter.is_none()
                && let Content::Text(text) = &node.content
            {
                after_keyword = parameters.iter().find(|parameter| parameter.keyword() == Some(&text.text));
            }
            self.element(command, parameter.map_or(Syntax::Phrase, |parameter| parameter.syntax), node);
        }
    }

    /// Appends the arguments of a command that are given by name, in the order of the parameters.
    fn by_name(&mut self, command: &CommandInfo, entries: &[Entry]) {
        let keys: Vec<_> = command.parameters.iter().map(key_in_yaml).collect();
        let link_keys = self.links_by_name(command, entries);
        for (parameter, name) in command.parameters.iter().zip(&keys) {
            let Some(Entry { key, value }) = entries.iter().find(|entry| entry.key.text == *name) else { continue };
            if let Some(keyword) = parameter.keyword() {
                self.line.push(keyword, key.place);
            }
            match (parameter.key(), &value.content) {
                (Some(name), Content::Text(text)) if parameter.syntax == Syntax::Text => {
                    self.in_quotes(text, &format!("{name}="));
                }
                (Some(name), Content::Text(_) | Content::List(_)) if parameter.syntax != Syntax::Text => {
                    self.line.push(&format!("{name}="), key.place);
                    self.glued(value.as_list());
                }
                _ => self.argument(command, parameter.syntax, value),
            }
        }
        let known: Vec<_> = keys.iter().map(String::as_str).chain(link_keys.iter().copied()).collect();
        for Entry { key, .. } in entries.iter().filter(|entry| !known.contains(&entry.key.text.as_str())) {
            self.refuse_key(&format!("for `{}`", command.name), key, &known, &self.hint(command));
            // The unknown key stays in the line, so that its parser assumes as many nodes as there may be.
            self.word(key);
        }
    }

    /// Appends the argument for one parameter.
    fn argument(&mut self, command: &CommandInfo, syntax: Syntax, node: &Node) {
        match (&node.content, syntax) {
            (_, Syntax::Command) => self.nested(node),
            (Content::Text(text), Syntax::Text) => self.in_quotes(text, ""),
            (Content::Text(text), Syntax::Datum) => self.datum(text),
            (Content::Text(text), Syntax::Claim) if text.text.contains('"') => self.verbatim(text),
            (Content::Text(text), Syntax::Name) => {
                self.word(text);
                self.line.mark(syntax.mark());
            }
            (Content::Text(text), _) => {
                self.words(text, syntax == Syntax::Claim && data::is_get_claim(&text.text));
                if !text.text.ends_with(syntax.mark()) {
                    self.line.mark(syntax.mark());
                }
            }
            (Content::List(nodes), Syntax::Nodes) => self.joined(nodes),
            (Content::List(nodes), Syntax::Groups) => self.groups(nodes),
            (Content::List(nodes), _) if !syntax.is_one_word() && syntax != Syntax::Text => {
                if syntax != Syntax::Claim || !self.get_claim(command, nodes) {
                    for node in nodes.iter() {
                        self.element(command, Syntax::Phrase, node);
                    }
                }
            }
            (Content::Refused, _) => self.line.is_refused = true,
            (Content::Null, _) => {
                let what = format!("`{}` expects a value, found null", command.name);
                self.refuse(node.place, what, NULL_LABEL, self.hint(command));
            }
            (other, _) => {
                let what = format!("`{}` expects a string here, found {}", command.name, other.called());
                self.refuse(node.place, what, "expected a string", self.hint(command));
            }
        }
    }

    /// Appends an element of a list of arguments. An element that is a list itself stands for words separated by
    /// commas, except for a key or value.
    fn element(&mut self, command: &CommandInfo, syntax: Syntax, node: &Node) {
        match &node.content {
            Content::List(nodes) if syntax != Syntax::Datum => self.joined(nodes),
            _ => self.argument(command, syntax, node),
        }
    }

    /// Appends a nested command.
    fn nested(&mut self, node: &Node) {
        match &node.content {
            Content::Text(text) if text.text.contains(' ') => self.verbatim(text),
            _ => match self.named(node) {
                Some((name, value)) => self.command(name, value),
                None => self.line.is_refused = true,
            },
        }
    }

    /// Appends words separated by commas, as one word of the line.
    fn joined(&mut self, nodes: &[Node]) {
        self.line.separate();
        self.glued(nodes);
    }

    /// Appends words separated by commas, without a space before the first.
    fn glued(&mut self, nodes: &[Node]) {
        for (index, node) in nodes.iter().enumerate() {
            let Content::Text(text) = &node.content else {
                let what = format!("expected a string, found {}", node.content.called());
                self.refuse(node.place, what, "not expected here", "write related arguments as a flat list of strings");
                continue;
            };
            if is_exclusion(&text.text) || self.check_word(text) {
                if index > 0 {
                    self.line.mark(",");
                }
                self.line.glue(&text.text, text.place);
            }
        }
    }

    /// Appends groups of nodes, separated by `|`.
    fn groups(&mut self, nodes: &[Node]) {
        for (index, node) in nodes.iter().enumerate() {
            if index > 0 {
                self.line.mark(" |");
            }
            for node in node.as_list() {
                let Content::Text(text) = &node.content else {
                    let what = format!("a group must be a list of nodes, found {}", node.content.called());
                    self.refuse(node.place, what, "not expected here", "example: - partition: [[s1, s2], [s3]]");
                    continue;
                };
                if is_exclusion(&text.text) {
                    self.words(text, false);
                } else {
                    self.word(text);
                }
            }
        }
    }

    /// Appends a text as one word. Returns whether it was one. If not, that is reported.
    fn word(&mut self, text: &Text) -> bool {
        let is_word = self.check_word(text);
        if is_word {
            self.line.push(&text.text, text.place);
        }
        is_word
    }

    /// Returns whether a text is one word. If not, that is reported.
    fn check_word(&mut self, Text { text, place }: &Text) -> bool {
        let (what, label, help) = if text.is_empty() {
            ("this argument cannot be an empty string".to_owned(), "expected a value", "")
        } else if text.contains(char::is_control) {
            let shown = in_backquotes(&text.escape_debug().to_string());
            let label = "contains a tab, a newline or another control character";
            (format!("the argument {shown} cannot contain control characters"), label, "")
        } else if text.contains(' ') {
            let help = "to give several values, write each as its own list item, as in [s1, s2]";
            (format!("the argument {} must be a single word", in_backquotes(text)), "contains a space", help)
        } else if begins_comment(text) {
            let label = "this would start a comment in the line format";
            (format!("the argument {} cannot start with `#` or `//`", in_backquotes(text)), label, "")
        } else {
            return true;
        };
        self.refuse(*place, what, label, help);
        false
    }

    /// Appends the words of a text, each with its own place. With `has_data`, a word may be a key or value.
    fn words(&mut self, text: &Text, has_data: bool) {
        if text.text.trim_matches(' ').is_empty() || text.text.contains(char::is_control) {
            // `check_word` reports the text.
            self.check_word(text);
            return;
        }
        let mut start = 0;
        for word in text.text.split(' ') {
            let place = text.part(start..start + word.len());
            if has_data && begins_comment(word) {
                self.line.push_datum(word, place);
            } else if !word.is_empty() {
                self.word(&Text { text: word.to_owned(), place });
            }
            start += word.len() + 1;
        }
    }

    /// Appends a text unchanged.
    fn verbatim(&mut self, text: &Text) {
        if text.text.trim_matches(' ').is_empty() || text.text.contains(char::is_control) {
            self.check_word(text);
        } else {
            self.line.push(&text.text, text.place);
        }
    }

    /// Appends a text in double quotes, after its key if it has one.
    fn in_quotes(&mut self, text: &Text, key: &str) {
        if text.text.contains(char::is_control) {
            self.check_word(text);
        } else {
            self.line.push(&(key.to_owned() + &in_quotes(&text.text)), text.place);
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

/// Returns the parameter for the element `index` of a list of arguments, unless it needs a keyword or key.
fn positional_parameter(parameters: &[Parameter], index: usize, has_claim: bool) -> Option<&Parameter> {
    // A parameter that refines another one, as in `within 5s every 1s`, shares its element. So does `for` after a
    // claim, whose message is the third element.
    let shares_element = |parameter: &Parameter| {
        matches!(parameter.place, ArgumentPosition::Behind { needs: Some(_), .. })
            || has_claim && parameter.keyword() == Some(data::FOR)
    };
    let parameter = parameters.iter().filter(|parameter| !shares_element(parameter)).nth(index)?;
    match parameter.place {
        ArgumentPosition::InOrder | ArgumentPosition::AtEnd => Some(parameter),
        ArgumentPosition::Behind { .. } | ArgumentPosition::Key(_) => None,
    }
}

/// Returns whether a node of the document names a node or a role.
fn names_node(node: &Node) -> bool {
    let Content::Text(Text { text, .. }) = &node.content else { return false };
    // `s$i` is a node, but a bare `$name` may be any argument.
    text.strip_prefix(['s', 'n', 'c']).is_some_and(|rest| rest.starts_with('$'))
        || parse_number(text).is_some()
        || text.parse::<NodeName>().is_ok()
        || Role::of(text).is_some()
}

/// Returns whether a text has the form `A except B`, which can stand in a list of nodes although it has spaces.
fn is_exclusion(text: &str) -> bool {
    let words: Vec<_> = text.split(' ').collect();
    words.contains(&EXCEPT) && !text.contains(char::is_control) && !words.into_iter().any(begins_comment)
}

fn sections_help() -> String {
    format!("the top-level keys are `cluster`, `network` and `steps`, as in:\n{SKELETON}")
}

/// Returns whether a command changes links and nothing else.
fn is_about_the_network(command: &CommandInfo) -> bool {
    let names_links =
        |parameter: &Parameter| matches!(parameter.syntax, Syntax::LinkEnd | Syntax::Links | Syntax::Groups);
    command.phase == Phase::Step
        && (command.parameters.iter().any(names_links)
            || command.scripts.iter().any(|script| script.starts_with("network/")))
}
