//! Parses lines that are typed at the console of a node: `s1: printStore` in a script, `printStore` at the console of a
//! standalone server.

use splitbrain_core::base::{NodeKind, NodeName};

use crate::arguments::spelled_out;
use crate::command::{ConsoleForm, Phase};
use crate::diagnostic::{Diagnostic, Diagnostics};
use crate::excerpt::in_backquotes;
use crate::may::MAY;
use crate::names::{JoinedNodes, NodeId};
use crate::nearest::nearest;
use crate::parser::{LineParser, is_readable};
use crate::reference::{NodeReference, Numbering, SourceSpan};
use crate::source_line::SourceLine;
use crate::table::{ConsoleName, FoundCommand, Statement, Table};
use crate::words::{SeparateParenthesis, TypedCommand, Word, WordForm, Words, command_name};

/// The place at which the nodes of a standalone cluster joined. No line joins them, so that this place is never shown.
pub(super) const NOWHERE: SourceSpan = SourceSpan { line: 0, start: 0, end: 0 };
/// The help for an unknown name at a standalone console.
const HELP_LISTS: &str = "`help` lists the commands of this console";

impl<A> LineParser<A> {
    /// Returns the parser for the console of a standalone node, in a cluster of these servers.
    ///
    /// The cluster does not change: all servers and `node` have joined from the start. A number stands for a node of
    /// the kind that the parameter needs, as in a script with `cluster`.
    #[must_use]
    pub fn for_console(table: &'static Table<A>, node: NodeName, servers: &[NodeName]) -> Self {
        let mut parser = Self { console: Some(node), ..Self::new(table) };
        parser.known.nodes = JoinedNodes::given(servers.iter().copied().chain([node]), NOWHERE);
        parser
    }

    /// Adds the ports at which servers listen, by which links can be named.
    #[must_use]
    pub fn with_ports(mut self, ports: impl IntoIterator<Item = (NodeName, u16)>) -> Self {
        for (server, port) in ports {
            self.known.nodes.listens(server, port);
        }
        self
    }

    /// Returns the names of the commands at this console, in byte order.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.names_at(self.console.map(|node| node.kind)).map(|known| known.name)
    }
}

/// Splits `s1:` from the command after it. Returns the command without a node if the line is not typed at a console.
pub(super) fn take_console<'l>(
    line: SourceLine<'l>,
    name: Word<'l>,
    diagnostics: &mut Diagnostics,
) -> Option<TypedCommand<'l>> {
    let Some((id, _)) = name.text.split_once(':').filter(|(id, _)| NodeId::of(id).is_some()) else {
        return Some(TypedCommand { line, node: None, name });
    };
    let node = Word::at(name.range.start, id);
    let Some(command) = command_name(line.text, node.range.end + 1) else {
        diagnostics.add(|| {
            Diagnostic::new(format!("`{id}:` must be followed by a command"), line.place(name.range))
                .label("expected a command after this")
                .help("the rest of the line is sent to that node's console, as in `s1: printStore`")
        });
        return None;
    };
    Some(TypedCommand { line, node: Some(node), name: command })
}

/// Returns the node whose console a name was probably meant to begin, though it is not a name followed by a colon:
/// `c1 get 'a'`, `C1: e`, `s1> e`.
pub(super) fn meant_console(name: &str) -> Option<NodeName> {
    let id = name.split([':', '>', '.', ',']).next().unwrap_or(name);
    id.to_lowercase().parse().ok().or_else(|| spelled_out(id))
}

impl<A> LineParser<A> {
    /// Parses a line that is typed at the console of a standalone node.
    pub(super) fn read_standalone<'l>(&mut self, line: SourceLine<'l>, node: &'l str) -> Option<Statement<A>> {
        if !is_readable(line, &mut self.diagnostics) {
            return None;
        }
        let name = command_name(line.text, 0)?;
        // The node is not typed. Its word has an empty range at the beginning of the command, where errors about it
        // are shown.
        let node = Word { range: name.range.start..name.range.start, ..Word::at(0, node) };
        let statement = self.read_command(&TypedCommand { line, node: Some(node), name }, None);
        // The errors of earlier lines were taken already, so that there are none before this line.
        self.explain_second_command(line, 0);
        statement
    }

    /// Returns the names of commands at the consoles of nodes of this kind, or of any kind.
    fn names_at(&self, kind: Option<NodeKind>) -> impl Iterator<Item = &'static ConsoleName> + use<A> {
        self.table.console_names.iter().filter(move |known| kind.is_none_or(|kind| kind == known.form.of))
    }

    /// Returns the command that is typed at the console of `node`. If there is none, that is reported.
    pub(super) fn find_at_console(&mut self, typed: &TypedCommand<'_>, node: &Word<'_>) -> Option<FoundCommand<A>> {
        let name = &typed.name;
        let kind = self.kind_of_console(node);
        let names: Vec<_> = self.names_at(kind).collect();
        let found = |known: &ConsoleName, end| {
            let entry = &self.table.entries[known.command];
            Some(FoundCommand { is_implied: false, entry, typed_name: known.name, console: Some(known.form), end })
        };
        if let Some(known) = names.iter().find(|known| known.name == name.text) {
            return found(known, name.range.end);
        }
        // The name may have a second word, such as `print kv`.
        let second_word = |known: &ConsoleName| known.name.strip_prefix(name.text)?.strip_prefix(' ');
        let second_words: Vec<_> = names.iter().filter_map(|known| second_word(known)).collect();
        if second_words.is_empty() {
            self.report_not_at_console(typed, node, kind);
            return None;
        }
        let word = Words::after(typed.line.text, name, SeparateParenthesis::Error).next(WordForm::Plain);
        if let Some(word) = &word
            && let Some(known) = names.iter().find(|known| second_word(known) == Some(word.text))
        {
            return found(known, word.range.end);
        }
        let names: Vec<_> = names.iter().map(|known| known.name).collect();
        report_second_word(typed, word.as_ref(), &second_words, &names, &mut self.diagnostics);
        None
    }

    /// Returns the kind of a console's node, if it is known. A number that may stand for two nodes does not determine
    /// it.
    fn kind_of_console(&self, node: &Word<'_>) -> Option<NodeKind> {
        let nodes = &self.known.nodes;
        let id = NodeId::of(node.text)?;
        if id.kind.is_some() || nodes.numbering == Numbering::PerKind {
            return id.kind;
        }
        nodes.find(id, None).map(|joined| joined.name.kind)
    }

    /// Returns the node of a console, if it has joined.
    pub(super) fn node_of_console(&self, node: &Word<'_>, console: ConsoleForm) -> Option<NodeReference> {
        let joined = self.known.nodes.find(NodeId::of(node.text)?, Some(console.of))?;
        Some(self.known.nodes.reference(NodeName { kind: console.of, ..joined.name }))
    }

    /// Reports that a command is unknown at this console. It may be a command of a script, or of another console.
    fn report_not_at_console(&mut self, typed: &TypedCommand<'_>, node: &Word<'_>, kind: Option<NodeKind>) {
        if self.diagnostics.keeps() {
            let error = if typed.line.is_standalone() {
                self.not_at_standalone_console(typed, node.text, kind)
            } else {
                self.not_at_console(typed, node, kind)
            };
            self.diagnostics.add(|| error);
        } else {
            self.diagnostics.add_hidden();
        }
        if !typed.line.is_standalone() {
            self.read_names_as(typed.name.text, typed);
        }
    }

    /// Returns the command with this name at the consoles of nodes of another kind.
    fn named_elsewhere(&self, name: &str, kind: Option<NodeKind>) -> Option<&'static ConsoleName> {
        let kind = kind?;
        named(self.names_at(None).filter(|known| known.form.of != kind), name)
    }

    /// Returns the error for an unknown command in a script, at the console of a node of this kind.
    fn not_at_console(&self, typed: &TypedCommand<'_>, node: &Word<'_>, kind: Option<NodeKind>) -> Diagnostic {
        let line = typed.line;
        let name = typed.name.text;
        // The kind is unknown if the node has not joined. Most consoles belong to servers.
        let actual = kind.unwrap_or(NodeKind::Server);
        if let Some(other) = self.named_elsewhere(name, kind) {
            let of = other.form.of;
            let message = format!("`{name}` is a {of} console command, but {} is a {actual}", node.text);
            let hint = line.hint(&self.table.entries[other.command].info, Some(other.form));
            return Diagnostic::new(message, line.place(node.range.clone())).label(format!("a {actual}")).help(hint);
        }
        if name == MAY {
            let error = Diagnostic::new("`may` must come before the node", line.place(typed.name.range.clone()));
            return error.label("not a console command").help(format!("move `may` in front of `{}:`", node.text));
        }
        if let Some(command) = self.table.find(name) {
            let place = line.place(node.range.start..node.range.end + 1);
            let error = Diagnostic::new(format!("`{name}` is not available in a node's console"), place);
            let hint = line.hint(command, None);
            if !command.parameters.first().is_some_and(|first| first.syntax.may_be_one_node()) {
                return error.label("remove this").help(hint);
            }
            let help = format!("remove `{}:`; `{name}` takes its node as an argument\n{hint}", node.text);
            return error.label("this is a script command").help(help);
        }
        let near = nearest_name(name, self.names_at(kind)).or_else(|| nearest_name(name, self.names_at(None)));
        let help = match near {
            Some(near) => format!("did you mean `{near}`?"),
            None => {
                let names: Vec<_> = self.names_at(kind).map(|known| known.name).collect();
                format!("the {actual} console commands are {}", names.join(", "))
            }
        };
        unknown_command(typed, help)
    }

    /// Returns the error for an unknown command at the console of a standalone node.
    fn not_at_standalone_console(&self, typed: &TypedCommand<'_>, node: &str, kind: Option<NodeKind>) -> Diagnostic {
        let line = typed.line;
        let name = typed.name.text;
        let error =
            |message: String, label| Diagnostic::new(message, line.place(typed.name.range.clone())).label(label);
        if let Some(other) = meant_console(name) {
            if other.to_string() != node {
                let message = format!("cannot send a command to {other} from the console of {node}");
                let help = format!("enter commands for {other} in its own console");
                return error(message, "expected a command").help(help);
            }
            let help = match line.text[typed.name.range.end..].trim() {
                "" => HELP_LISTS.to_owned(),
                rest => format!("omit the node name: {}", in_backquotes(rest)),
            };
            let message = format!("the node prefix {} is not allowed in a console", in_backquotes(name));
            error(message, "expected a command").help(help)
        } else if let Some(other) = self.named_elsewhere(name, kind) {
            let of = other.form.of;
            let message = format!("`{name}` is a {of} console command, but this is the console of {node}");
            let help =
                format!("use the console of a {of}; to start one, run the shell command `{of} 1` in another terminal");
            error(message, "not known here").help(help)
        } else if let Some(command) = self.table.find_with_may(name) {
            let help = if command.phase == Phase::End { "use `exit` to quit" } else { HELP_LISTS };
            let message = format!("`{name}` is a script command and is not available in a console");
            error(message, "not known here").help(help)
        } else {
            let near = name_split_in_two(typed, self.names_at(kind).map(|known| known.name));
            let near = near.or_else(|| nearest_name(name, self.names_at(kind)));
            let help = match near {
                Some(near) => format!("did you mean `{near}`?"),
                None => HELP_LISTS.to_owned(),
            };
            unknown_command(typed, help)
        }
    }
}

/// Returns the error for a name without a command.
pub(super) fn unknown_command(TypedCommand { line, name, .. }: &TypedCommand<'_>, help: String) -> Diagnostic {
    Diagnostic::new(format!("unknown command {}", in_backquotes(name.text)), line.place(name.range.clone()))
        .label("not a command")
        .help(help)
}

/// Returns the first command with this name, or with a name of two words that begins with it.
pub(super) fn named<'n>(names: impl IntoIterator<Item = &'n ConsoleName>, name: &str) -> Option<&'n ConsoleName> {
    names.into_iter().find(|known| first_word(known.name) == name || known.name == name)
}

fn first_word(name: &'static str) -> &'static str {
    name.split_once(' ').map_or(name, |(first, _)| first)
}

/// Returns the example of a command at its console, with the name that begins with the typed word.
pub(super) fn example_of(console: ConsoleForm, typed: &str) -> String {
    let begins = |name: &&'static str| first_word(name) == typed;
    let names = || console.names.iter().copied();
    let used = names().filter(|name| console.example.contains(&format!(": {name}"))).max_by_key(|name| name.len());
    match (used, names().find(begins)) {
        (Some(used), Some(wanted)) => console.example.replacen(&format!(": {used}"), &format!(": {wanted}"), 1),
        (None, _) | (_, None) => console.example.to_owned(),
    }
}

/// Returns the name that is most similar to a mistyped one, or the first word of a name. `printkv` stands for
/// `print kv`.
fn nearest_name(typed: &str, names: impl Iterator<Item = &'static ConsoleName>) -> Option<&'static str> {
    let names: Vec<_> = names.map(|known| known.name).collect();
    let is_meant = |name: &&&str| name.replace(' ', "").eq_ignore_ascii_case(typed);
    names.iter().find(is_meant).copied().or_else(|| nearest(typed, names.into_iter().map(first_word)))
}

/// Returns the name that a line writes in two words by accident: `fail link 2` for `failLink 2`.
pub(super) fn name_split_in_two(
    typed: &TypedCommand<'_>,
    mut names: impl Iterator<Item = &'static str>,
) -> Option<&'static str> {
    let next = Words::after(typed.line.text, &typed.name, SeparateParenthesis::Word).next(WordForm::Plain)?;
    let meant = format!("{}{}", typed.name.text, next.text);
    names.find(|name| name.eq_ignore_ascii_case(&meant))
}

/// Reports that the second word of a name is unknown or missing.
fn report_second_word(
    typed: &TypedCommand<'_>,
    word: Option<&Word<'_>>,
    known: &[&'static str],
    names: &[&'static str],
    diagnostics: &mut Diagnostics,
) {
    let line = typed.line;
    let name = typed.name.text;
    diagnostics.add(|| {
        let listed = known.join(", ");
        let Some(word) = word else {
            let end = typed.name.range.end;
            return Diagnostic::new(format!("`{name}` requires a subcommand"), line.place(end..end))
                .label(format!("expected one of {listed}"));
        };
        // `print queue` may be meant as `printQueue`.
        let one_word = || nearest(&format!("{name}{}", word.text), names.iter().copied());
        let meant = nearest(word.text, known.iter().copied()).or_else(one_word);
        let meant = meant.map_or_else(String::new, |meant| format!("did you mean `{meant}`? "));
        Diagnostic::new(
            format!("unknown subcommand {} for `{name}`", in_backquotes(word.text)),
            line.place(word.range.clone()),
        )
        .label("invalid value")
        .help(format!("{meant}`{name}` must be followed by one of: {listed}"))
    });
}
