//! Completes a line that is being typed, with the words that the parser would accept there.
//!
//! The words come from the table of commands, from the nodes that earlier lines joined, and from the keys that
//! operations used.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{NodeKind, NodeName, limits};
use splitbrain_core::store::Operation;

use crate::command::CommandInfo;
use crate::may::{MAY_INFO, without_may};
use crate::parameter::Parameter;
use crate::parser::LineParser;
use crate::reference::Role;
use crate::table::Table;

/// The possible completions of the last word of a line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LineCompletion {
    /// The first byte of that word.
    pub start: usize,
    /// The completions, in byte order.
    pub words: Vec<String>,
}

/// The keys that operations used: as scripts write them, each with its form at consoles.
#[derive(Clone, Debug, Default)]
pub struct UsedKeys(BTreeMap<String, String>);

impl UsedKeys {
    /// Returns all keys, with quotes where they need them or where the typed `prefix` has one.
    fn spelled_for(&self, prefix: &str, is_at_console: bool) -> BTreeSet<String> {
        let has_quote = prefix.starts_with(['\'', '"']);
        let mut words = BTreeSet::new();
        for (key, literal) in &self.0 {
            // At a console a string needs no quotes, and any other key is a literal.
            let is_bare = !has_quote && (!is_at_console || literal[1..].starts_with(key.as_str()));
            let word = if is_bare { key } else { literal };
            words.insert(word.clone());
        }
        words
    }

    /// Records the keys of operations.
    pub fn note(&mut self, operations: impl IntoIterator<Item = Operation>) {
        for operation in operations {
            let (Operation::Put { key, .. } | Operation::Get { key } | Operation::Cas { key, .. }) = operation;
            if self.0.len() < limits::KEYS_COMPLETED {
                self.0.insert(key.canonical().to_string(), key.repr().into_owned());
            }
        }
    }
}

/// The most nodes that are offered.
const MAX_NODES_OFFERED: usize = 100;
/// A word that the parser accepts only if it accepts any word there: in a script, and at a console.
const ANY_WORD: [&str; 2] = ["zq0zq", "'zq0zq'"];
/// The marks after which a command begins within a line.
const BEFORE_COMMANDS: [&str; 3] = [": ", " = ", "! "];

impl<A: Clone> LineParser<A> {
    /// Completes the last word of a line that is being typed. `keys` are the keys that operations used.
    #[must_use]
    pub fn complete(&self, line: &str, keys: &UsedKeys) -> LineCompletion {
        let (begin, console) = self.command_begin(line);
        let names = names(self.table, console);
        let typed = &line[begin..];
        // While the name of the command is incomplete, only names are offered.
        let begun = names.iter().filter(|(name, _)| name.starts_with(typed));
        let begun: BTreeSet<_> = begun.map(|(name, _)| (*name).to_owned()).collect();
        if !begun.is_empty() {
            return LineCompletion { start: begin, words: begun.into_iter().collect() };
        }
        // A console has names of two words, and one may begin with another name: the longest match is the command.
        let is_named = |name: &str| typed.strip_prefix(name).is_some_and(|rest| rest.starts_with([' ', '\t', '(']));
        let Some((name, command)) =
            names.into_iter().filter(|(name, _)| is_named(name)).max_by_key(|(name, _)| name.len())
        else {
            return LineCompletion::default();
        };
        let start = line.rfind([' ', '\t', ',', '(']).map_or(0, |at| at + 1);
        let (before, last) = line.split_at(start);
        let words_before = line[begin + name.len()..start].split([' ', '\t', ',', '(']).filter(|word| !word.is_empty());
        // The node of a console is the first argument, but is not typed.
        let index = words_before.count() + usize::from(console.is_some());
        // Any word is accepted for a key or value, so that nodes and roles would be wrong suggestions.
        let offered: BTreeSet<String> = if ANY_WORD.iter().any(|any| self.accepts(before, any)) {
            let is_key = command.parameters.get(index).is_some_and(|parameter| parameter.name == "key");
            if is_key { keys.spelled_for(last, console.is_some()) } else { BTreeSet::new() }
        } else {
            self.accepted_words(command, before, last)
        };
        LineCompletion { start, words: offered.into_iter().filter(|word| word.starts_with(last)).collect() }
    }

    /// Returns the nodes, roles and keywords that begin with `last`, and are valid after `before`.
    fn accepted_words(&self, command: &CommandInfo, before: &str, last: &str) -> BTreeSet<String> {
        let nodes = self.known.nodes.iter().map(|node| self.known.nodes.text(node));
        let roles = Role::EVERY.iter().map(|role| role.word().to_owned()).chain(self.known.servers.keys().cloned());
        let all = nodes.filter(|node| node.starts_with(last)).take(MAX_NODES_OFFERED).chain(roles);
        let all = all.chain(command.parameters.iter().flat_map(words_of));
        // `key=` has no value yet, which would be an error.
        all.filter(|word| word.starts_with(last) && (word.ends_with('=') || self.accepts(before, word))).collect()
    }

    /// Returns the byte at which the last command of the line begins, and the kind of the console's node, if it is
    /// typed at one.
    fn command_begin(&self, line: &str) -> (usize, Option<NodeKind>) {
        let following = |mark: &&str| line.rfind(*mark).map(|at| at + mark.len());
        let begin = BEFORE_COMMANDS.iter().filter_map(following).max().unwrap_or(0);
        // Servers follow the `=` of `let`.
        let begin = if without_may(line).trim_start().starts_with("let ") { 0 } else { begin };
        let node = without_may(&line[..begin]).trim().strip_suffix(':').and_then(|node| node.parse::<NodeName>().ok());
        let console = self.console.or(node).map(|node| node.kind);
        let command = if console.is_some() { &line[begin..] } else { without_may(&line[begin..]) };
        (line.len() - command.trim_start().len(), console)
    }

    /// Returns whether the parser finds no error up to the end of `word`, if it follows `before`. Later
    /// errors only say that the line is incomplete.
    fn accepts(&self, before: &str, word: &str) -> bool {
        let line = format!("{before}{word}");
        let Err(errors) = self.clone().parse_line(1, &line) else { return true };
        errors.iter().all(|error| error.place.start >= line.len())
    }
}

/// Returns the names of all commands in a script or at a console, with their descriptions.
fn names<A>(table: &'static Table<A>, console: Option<NodeKind>) -> Vec<(&'static str, &'static CommandInfo)> {
    match console {
        None => {
            let commands = table.commands().chain([&*MAY_INFO]);
            commands.flat_map(|command| command.names().map(move |name| (name, command))).collect()
        }
        Some(kind) => {
            let names = table.console_names.iter().filter(|known| known.form.of == kind);
            names.map(|known| (known.name, &table.entries[known.command].info)).collect()
        }
    }
}

/// Returns the words that a parameter itself defines: its keyword, `key=`, and its choices.
fn words_of(parameter: &Parameter) -> Vec<String> {
    let choices = parameter.choices.iter().filter_map(|choice| choice.split(' ').next());
    match parameter.key() {
        Some(key) if parameter.choices.is_empty() => vec![format!("{key}=")],
        Some(key) => choices.map(|choice| format!("{key}={choice}")).collect(),
        None => choices.chain(parameter.keyword()).map(str::to_owned).collect(),
    }
}
