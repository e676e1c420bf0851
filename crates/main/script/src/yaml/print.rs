//! Writes a script in YAML. Parsing the result gives the same script.

use splitbrain_core::base::NodeName;

use crate::command::Phase;
use crate::may::MAY;
use crate::names::names_nodes;
use crate::notation::SECTIONS;
use crate::parameter::{Parameter, Syntax};
use crate::table::{Script, Statement};
use crate::usage::{NESTED_KEY, flow_scalar, key_in_yaml, name_in_yaml};
use crate::yaml::steps::{AT, AT_KEYS};

/// Returns a script as a YAML document.
pub(crate) fn print<A>(script: &Script<A>) -> String {
    let mut printer = Printer { text: String::new(), indent: 0 };
    let [cluster, _, steps] = SECTIONS;
    // `cluster` has a key of its own. All other commands are steps: `network` is only for people who write YAML.
    let mut rest = script.statements.iter().enumerate().peekable();
    printer.remarks(script, 0);
    let is_section =
        |first: &Statement<A>| first.typed_name == cluster && first.console.is_none() && !first.is_optional;
    if let Some((_, cluster_setup)) = rest.next_if(|(_, first)| is_section(first)) {
        let trailing = script.remarks.after(0);
        printer.line(&format!("{cluster}: {}{trailing}", pairs(cluster_setup)));
    }
    // A script of comments only would not be recognized as YAML without this key.
    if rest.peek().is_none() {
        printer.line(&format!("{steps}: []"));
    } else {
        printer.line(&format!("{steps}:"));
    }
    printer.indent = 1;
    for (index, statement) in rest {
        if index > 0 {
            printer.remarks(script, index);
        }
        let trailing = script.remarks.after(index);
        match statement.command.phase {
            Phase::Block => {
                printer.line(&format!("- {}:{trailing}", statement.typed_name));
                // A block is a list within the step: one level for the step, and one for the list.
                printer.indent += 2;
            }
            // The end of the list ends the block; the comment of `end` gets a line of its own.
            Phase::BlockEnd => {
                printer.indent -= 2;
                if !trailing.is_empty() {
                    printer.line(trailing.trim_start());
                }
            }
            _ => printer.line(&format!("- {}{trailing}", step(statement))),
        }
    }
    if !script.statements.is_empty() {
        printer.remarks(script, script.statements.len());
    }
    printer.text
}

/// Writes lines with their indentation.
struct Printer {
    text: String,
    /// The depth of the indentation. Each level is two spaces.
    indent: usize,
}

impl Printer {
    fn line(&mut self, text: &str) {
        if !text.is_empty() {
            self.text.push_str(&"  ".repeat(self.indent));
        }
        self.text.push_str(text);
        self.text.push('\n');
    }

    fn remarks<A>(&mut self, script: &Script<A>, index: usize) {
        for line in script.remarks.before(index) {
            self.line(&line);
        }
    }
}

/// Returns a step without the `- ` of a list.
pub(crate) fn step<A>(statement: &Statement<A>) -> String {
    let step = step_without_may(statement);
    if statement.is_optional { optional_step(&step) } else { step }
}

/// Puts `may` before a step. The value is always a mapping, because a string would be a console line in a script that
/// has servers named `may`.
pub(crate) fn optional_step(step: &str) -> String {
    if step.contains(": ") { format!("{MAY}: {{{step}}}") } else { format!("{MAY}: {{{NESTED_KEY}: {step}}}") }
}

fn step_without_may<A>(statement: &Statement<A>) -> String {
    if let Some([nodes, text]) = statement.typed_line() {
        // A name for servers may also be that of a command.
        if !names_nodes(nodes) {
            let [console, line] = AT_KEYS;
            return format!("{AT}: {{{console}: {}, {line}: {}}}", flow_scalar(nodes), flow_scalar(text));
        }
        return format!("{}: {}", flow_scalar(nodes), flow_scalar(text));
    }
    if let Some(console) = &statement.console {
        let line = statement.canonical_without_may();
        let (node, typed) = line.split_once(": ").unwrap_or((&line, ""));
        debug_assert!(console.to_string() == node || node.parse::<NodeName>().is_ok(), "{line}");
        let [console, line] = AT_KEYS;
        return format!("{AT}: {{{console}: {node}, {line}: {}}}", flow_scalar(typed));
    }
    let name = name_in_yaml(statement.typed_name);
    match arguments(statement) {
        None => name.to_owned(),
        Some(arguments) => format!("{name}: {arguments}"),
    }
}

/// Returns the arguments of a statement in YAML. `None` if it has none.
fn arguments<A>(statement: &Statement<A>) -> Option<String> {
    let given: Vec<_> = statement.given().collect();
    let any = |predicate: fn(&Parameter) -> bool| given.iter().any(|(parameter, _)| predicate(parameter));
    let texts = || given.iter().map(|(_, text)| text.as_str());
    // The first form that is unambiguous for these arguments: a text, a list, the words of a line, or a mapping.
    let written = match given.as_slice() {
        [] if statement.nested.is_none() => return None,
        [] => nested(statement),
        _ if statement.nested.is_some() || any(|one| one.key().is_some()) => pairs(statement),
        [(only, text)] if matches!(only.syntax, Syntax::Text | Syntax::Datum) => flow_scalar(text),
        [(only, text)] if only.syntax == Syntax::List && text.contains(' ') => list(text.split(' ')),
        _ if any(|one| matches!(one.syntax, Syntax::Text | Syntax::Name)) => pairs(statement),
        _ if any(|one| one.syntax == Syntax::Datum) => list(texts()),
        // Phrases such as `next 2 write s1 -> s2` are written as in a line.
        _ if given.iter().any(|(parameter, text)| parameter.keyword().is_some() || !is_simple(parameter, text)) => {
            let words =
                given.iter().flat_map(|(parameter, text)| parameter.keyword().into_iter().chain([text.as_str()]));
            flow_scalar(&words.collect::<Vec<_>>().join(" "))
        }
        _ => match texts().flat_map(|text| text.split([' ', ','])).collect::<Vec<_>>().as_slice() {
            [only] => flow_scalar(only),
            words => list(words.iter().copied()),
        },
    };
    Some(written)
}

/// Returns the step that is nested in a statement.
fn nested<A>(statement: &Statement<A>) -> String {
    let step = step(statement.nested());
    if step.contains(": ") { format!("{{{step}}}") } else { step }
}

/// Returns the arguments by name: `{servers: 3, clients: 1}`.
fn pairs<A>(statement: &Statement<A>) -> String {
    let mut pairs = Vec::new();
    for (parameter, text) in statement.given() {
        let is_list = parameter.key().is_some() && parameter.syntax != Syntax::Text && text.contains(',');
        let value = if is_list { list(text.split(',')) } else { flow_scalar(text) };
        pairs.push(format!("{}: {value}", key_in_yaml(parameter)));
    }
    if statement.nested.is_some() {
        pairs.push(format!("{NESTED_KEY}: {}", nested(statement)));
    }
    format!("{{{}}}", pairs.join(", "))
}

/// Returns words as a list: `[c1, color, blue]`.
pub(crate) fn list<'w>(words: impl Iterator<Item = &'w str>) -> String {
    format!("[{}]", words.map(flow_scalar).collect::<Vec<_>>().join(", "))
}

/// Returns whether an argument can be written as elements of a list: one or two words with a meaning of their own, or
/// nodes.
fn is_simple(parameter: &Parameter, text: &str) -> bool {
    let are_nodes = parameter.syntax == Syntax::Nodes && names_nodes(text);
    let between = if are_nodes { ',' } else { ' ' };
    text.chars().all(|c| c.is_ascii_alphanumeric() || c == '.' || c == between)
        && (are_nodes || text.split(' ').count() <= 2)
}
