//! Writes the reference of commands, for `master help` and the manual, from the command table.

use splitbrain_core::base::wrap::{wrapped, wrapped_line};
use splitbrain_core::wire::{Request, Response};
use splitbrain_protocols::PROTOCOLS;
use splitbrain_script::{
    CommandInfo, DIRECTIVES, MAY_INFO, Phase, SKELETON, Topic, find_directive, hint_in_yaml, nearest,
};

use crate::commands::TABLE;
use crate::commands::expectations::CONDITIONS;

/// The width of a line of help, in characters: that of a small terminal. Help is the same on every terminal.
pub const HELP_WIDTH: usize = 80;

/// Returns the list of all commands for `master help all`, each with its usage and a sentence.
#[must_use]
pub fn reference() -> String {
    commands_with_notes(
        "`master help commands NAME`",
        "In YAML, a step is `- NAME: ARGUMENTS`, as in `- let: old = leader`; `!` is `fails`, and `param` is a top-level \
         key. See `master help yaml`. To convert an existing script, run `master fmt --to yaml SCRIPT`.",
    )
}

/// Returns the list of all commands for `help all` at the prompt. It names the prompt's way to get help, and leaves out
/// YAML, which cannot be typed there.
#[must_use]
pub fn reference_at_prompt() -> String {
    commands_with_notes("`help NAME`", "")
}

/// Returns the list of all commands, with notes on the syntax that they share. `explains` names the command that
/// explains a single one, and `in_yaml` is the note on YAML.
fn commands_with_notes(explains: &str, in_yaml: &str) -> String {
    let mut text = paragraph(&format!("All commands follow, by topic. Use {explains} for details."), "", HELP_WIDTH);
    for topic in Topic::ALL {
        text.push_str(&format!("\nTopic: {}\n", topic.name()));
        for command in commands_of(topic) {
            text.push_str(&format!("\n{}\n", wrapped(&format!("  {}", command.usage()), HELP_WIDTH)));
            text.push_str(&paragraph(command.summary, "      ", HELP_WIDTH));
            if !command.aliases.is_empty() {
                text.push_str(&paragraph(&format!("also: {}", command.aliases.join(", ")), "      ", HELP_WIDTH));
            }
        }
    }
    text.push_str("\nCONDITION is one of these, also with `!=`, and for N with `<`, `<=`, `>`, `>=`:\n");
    for (condition, _) in CONDITIONS {
        text.push_str(&format!("  {condition}\n"));
    }
    format!("{text}\n{}", syntax_notes(in_yaml, HELP_WIDTH))
}

/// Returns the notes on the syntax and the full help of each command, with their titles, in lines of this width.
#[must_use]
pub fn reference_sections(width: usize) -> Vec<(&'static str, String)> {
    let mut sections = vec![("SYNTAX", syntax_notes("For YAML, see `master help yaml`.", width))];
    for command in TABLE.commands().chain(&*DIRECTIVES).chain([&*MAY_INFO]) {
        sections.push((command.name, describe(command, width)));
    }
    sections
}

fn syntax_notes(in_yaml: &str, width: usize) -> String {
    let mut text = paragraph(format!("{SYNTAX} {in_yaml}").trim_end(), "", width);
    text.push_str("\nTYPE is a message type:\n");
    for (who, types) in message_types() {
        text.push_str(&wrapped_line(&format!("  {who}: {}", types.join(", ")), width, "      "));
        text.push('\n');
    }
    text
}

const SYNTAX: &str = "\
    s1 is server 1 and c1 is client 1. A bare number refers to the node that joined with that id. After `cluster`, a \
    number means a server or a client, whichever the command expects, and a server if it accepts both. SERVERS, NODES \
    and the ends of a link may be a list (s1,s3) or a selector that is resolved when the command runs: all, majority, \
    minority, random and, if the protocol has a leader, leader, follower (one) or followers. A name from `let` \
    works there too, and so does `all except old`. `s1: printStore` runs a command at the \
    console of s1, and is the same as `printStore s1`. At a console, keys and values may be Python literals: `c1: put \
    'a' {'x': 1}`. `name(a, b)` is the same as `name a b`. `#` and `//` start a comment. Durations are written as \
    50ms, 2s, 1.5s, 10us or 1min.";

/// Returns a text in lines that begin with `margin`, and end with a line break.
fn paragraph(text: &str, margin: &str, width: usize) -> String {
    wrapped_line(&format!("{margin}{text}"), width, margin) + "\n"
}

pub(crate) fn commands_of(topic: Topic) -> impl Iterator<Item = &'static CommandInfo> {
    TABLE.commands().chain(&*DIRECTIVES).chain([&*MAY_INFO]).filter(move |command| command.topic == topic)
}

/// Returns rows of two columns, no wider than a terminal, without a line break at the end.
#[must_use]
pub fn in_columns(rows: &[(&str, &str)]) -> String {
    let width = rows.iter().map(|(first, _)| first.len()).max().unwrap_or(0);
    let row = |(first, second): &(&str, &str)| {
        let first = format!("{first:width$}  ");
        let blank = " ".repeat(width + 2);
        textwrap::fill(second, textwrap::Options::new(HELP_WIDTH).initial_indent(&first).subsequent_indent(&blank))
    };
    rows.iter().map(row).collect::<Vec<_>>().join("\n")
}

/// Returns an explanation of scripts in YAML.
#[must_use]
pub fn reference_of_yaml() -> String {
    format!("{YAML_BEFORE}\n{SKELETON}\n{YAML_AFTER}")
}

const YAML_BEFORE: &str = "\
A script is read as YAML if its name ends in .yaml, or if it starts with `---`,
`{` or one of the three top-level keys:
";

const YAML_AFTER: &str = "
All keys are optional. Set `protocol` and `seed` in `cluster` or in the first
steps. `network` lists link commands that run before the steps.
Each step is one command:

- heal                                        no arguments
- cut: s1 -> s3                               arguments in line syntax
- put: [c1, color, blue]                      arguments as a list
- put: {client: c1, key: color, value: blue}  by name: `master help put`
- crash: [s1, s2]                             several nodes (s1,s2 in lines)
- partition: [[s1, s2], [s3]]                 groups of nodes (s1 s2 | s3)
- cut: {from: s1, to: s3}                     one direction (s1 -> s3)
- drop: {between: [s1, s3], type: write}      both directions (write s1 s3)
- async: {name: a, do: {put: [c1, x, 1]}}     nested command (also in `when`)
- fails: {put: [c1, x, 1]}                    must fail (! put c1 x 1)
- may: {crash: leader}                        may have no effect
- par: [{put: [c1, x, 1]}, {get: [c2, y]}]    steps that start together
- at: {console: s1, line: print bc}           at a console (s1: print bc)
- repeat: {times: 3, as: i, steps: [...]}     $i counts from 1
- include: common/setup.yaml                  the commands of another file

The top-level key `param: {n: 3}` declares `$n`. `master schema` helps editors.

Scalars are read as literal strings. Quote `null` and any string that contains
brackets, quotes, `: ` or ` #`. Keys and values may be any string.
`master fmt --to yaml SCRIPT` converts line syntax to YAML, and `--to lines`
converts it back. See `master help manual scripts`.
";

/// Returns the types of messages, grouped by their senders and recipients.
fn message_types() -> Vec<(String, Vec<&'static str>)> {
    let mut types =
        vec![("from clients".to_owned(), Request::TYPES.to_vec()), ("to clients".to_owned(), Response::TYPES.to_vec())];
    for protocol in PROTOCOLS {
        types.push((format!("between servers of {}", protocol.name), (protocol.message_types)().to_vec()));
    }
    types
}

/// Returns the full help of a command, found by its name or alias, or by a name that consoles have for it. The first
/// word of a console's two-word names finds all commands that begin with it.
#[must_use]
pub fn reference_of(name: &str) -> Option<String> {
    let describe = |command| describe(command, HELP_WIDTH);
    if name == MAY_INFO.name {
        return Some(describe(&MAY_INFO));
    }
    if let Some(command) = TABLE.find(name).or_else(|| find_directive(name)) {
        return Some(describe(command));
    }
    let at_consoles = |command: &CommandInfo| command.consoles.iter().flat_map(|console| console.names);
    let begins = |known: &str| known == name || known.split(' ').next() == Some(name);
    let found = TABLE.commands().filter(|command| at_consoles(command).any(|known| begins(known)));
    let texts: Vec<_> = found.map(describe).collect();
    if !texts.is_empty() {
        return Some(texts.join("\n"));
    }
    // The name may be only the beginning of the text, as in `network reset` and `!put`.
    let first = if name.starts_with('!') { "!" } else { name.split_once(' ')?.0 };
    TABLE.find(first).map(describe)
}

/// Returns the name or alias that is most similar to an unknown one, if any is similar.
#[must_use]
pub fn nearest_command(name: &str) -> Option<&'static str> {
    nearest(name, TABLE.names().chain([MAY_INFO.name]))
}

/// Returns the full help of a command.
fn describe(command: &CommandInfo, width: usize) -> String {
    let mut text = format!("{}\n\n{}", command.usage(), paragraph(command.summary, "", width));
    let details = command.details.split_terminator("\n\n").map(|details| paragraph(details, "", width));
    text.push_str(&details.collect::<Vec<_>>().join("\n"));
    let longest = command.glossary.iter().map(|(word, _)| word.len()).max().unwrap_or(0);
    for (word, meaning) in &command.glossary {
        text.push_str(&format!("  {word:longest$}  {meaning}\n"));
    }
    if !command.aliases.is_empty() {
        text.push_str(&format!("\nalso:    {}", command.aliases.join(", ")));
    }
    text.push_str(&format!("\nexample: {}\n", command.example_in_help()));
    let in_yaml = hint_in_yaml(command).replace("usage: ", "in YAML: ").replace("\nexample: ", "\n         ");
    text.extend(in_yaml.lines().map(|line| wrapped_line(line, width, "           ") + "\n"));
    text.push_str(match command.phase {
        Phase::Setting => "\nUse it at most once, before any command that starts a node.\n",
        Phase::ClusterSetup => "\nUse it before any node joins. Each further cluster needs `service=NAME`.\n",
        Phase::Step | Phase::Operation | Phase::TakesTime | Phase::Block | Phase::BlockEnd | Phase::End => "",
    });
    for console in command.consoles {
        // A name that scripts have too is not listed again.
        let is_of_scripts = |name: &&&str| command.names().any(|known| known == **name);
        let own: Vec<_> = console.names.iter().filter(|name| !is_of_scripts(name)).copied().collect();
        let also = if own.len() < console.names.len() { "also as" } else { "as" };
        let own = if own.is_empty() { String::new() } else { format!(", {also} {}", own.join(", ")) };
        text.push_str(&format!("\nAt the console of a {}{own}: {}\n", console.of, console.example));
    }
    wrapped(&text, width)
}
