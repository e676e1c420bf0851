//! The table of all commands, and the statements that lines are parsed into.
//!
//! Deliberately missing: the commands themselves and what they do. The owner of the table defines the type `A` for
//! that.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use splitbrain_core::base::NamedServices;
use splitbrain_core::base::input_text::typed;

use crate::arguments::{ArgumentReader, Arguments, Name, parameter};
use crate::assignment::Assignment;
use crate::command::{CommandInfo, ConsoleForm, Phase};
use crate::consoles::Consoles;
use crate::doubtful_words::DoubtfulWords;
use crate::may::{MAY, MAY_INFO};
use crate::parameter::{Parameter, Syntax};
use crate::quoting::quote_all;
use crate::reference::{NodeReference, Role, SourceSpan, Target};
use crate::remarks::Remarks;
use crate::words::command_name;

/// The capacity reserved for a line in bytes, which few lines exceed.
const USUAL_LENGTH: usize = 48;

/// All commands, in the order in which help lists them.
pub struct Table<A> {
    pub(super) entries: Vec<Entry<A>>,
    /// The index of the entry with each name or alias.
    names: BTreeMap<&'static str, usize>,
    /// The names of commands at consoles, ordered by the kind of the console's node, then by name.
    pub(super) console_names: Vec<ConsoleName>,
    pub(super) typing: Option<LineTyping<A>>,
}

/// How lines are typed at the consoles of programs.
pub struct LineTyping<A> {
    /// The name of the command for which `NODES: TEXT` is short. Its parameters are the nodes and the text.
    pub command: &'static str,
    /// Returns who reads such lines after a command, if the command changes that. The action is absent if the
    /// command has errors.
    pub consoles_after: fn(&CommandInfo, Option<&A>) -> Option<Consoles>,
}

/// The name of a command at a console.
#[derive(Clone, Copy)]
pub(super) struct ConsoleName {
    /// The name, which has one or two words.
    pub(super) name: &'static str,
    /// The index of the command's entry.
    pub(super) command: usize,
    /// The form of the command at this console.
    pub(super) form: ConsoleForm,
}

/// A command with its description, and the function that parses its arguments.
pub struct Entry<A> {
    pub(super) info: CommandInfo,
    pub(super) read: fn(&mut ArgumentReader<'_>) -> Option<A>,
}

/// A command that a line names.
pub(super) struct FoundCommand<A: 'static> {
    pub(super) entry: &'static Entry<A>,
    /// The name or alias that was typed.
    pub(super) typed_name: &'static str,
    /// The form of the command, if it is typed at a console.
    pub(super) console: Option<ConsoleForm>,
    /// The byte after the name, which has one or two words.
    pub(super) end: usize,
    /// Whether the line leaves the name of the command out, and begins with its first argument.
    pub(super) is_implied: bool,
}

impl<A> Entry<A> {
    /// Returns the entry for a command of the type `C`. `info` describes everything but the parameters, which are those
    /// of `C`; `read` parses the arguments.
    #[must_use]
    pub fn of<C: Arguments>(mut info: CommandInfo, read: fn(&mut ArgumentReader<'_>) -> Option<A>) -> Self {
        info.parameters = C::parameters();
        if info.nested.is_some() {
            info.parameters.push(Parameter { syntax: Syntax::Command, ..parameter::<Name>("command") });
        }
        Self { info, read }
    }
}

impl<A> Table<A> {
    /// Returns the table of these commands.
    #[must_use]
    pub fn new(entries: Vec<Entry<A>>) -> Self {
        let mut names = BTreeMap::new();
        let mut console_names = Vec::new();
        for (command, Entry { info, .. }) in entries.iter().enumerate() {
            names.extend(info.names().map(|name| (name, command)));
            for &form in info.consoles {
                console_names.extend(form.names.iter().map(|name| ConsoleName { name, command, form }));
            }
        }
        console_names.sort_by_key(|known| (known.form.of, known.name));
        Self { entries, names, console_names, typing: None }
    }

    /// Lets scripts type lines at the consoles of programs.
    #[must_use]
    pub fn with_typing(self, typing: LineTyping<A>) -> Self {
        Self { typing: Some(typing), ..self }
    }

    /// Returns the command with this name or alias. `end` is the byte after the name in its line.
    pub(super) fn entry(&'static self, name: &str, end: usize) -> Option<FoundCommand<A>> {
        let (typed_name, index) = self.names.get_key_value(name)?;
        Some(FoundCommand { entry: &self.entries[*index], typed_name, console: None, end, is_implied: false })
    }

    /// Returns the descriptions of all commands.
    pub fn commands(&self) -> impl Iterator<Item = &CommandInfo> {
        self.entries.iter().map(|entry| &entry.info)
    }

    /// Returns the description of the command with exactly this name or alias.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<&CommandInfo> {
        self.names.get(name).map(|index| &self.entries[*index].info)
    }

    /// Returns the description of a command or of `may`, which a line can begin with as well.
    pub(super) fn find_with_may(&self, name: &str) -> Option<&CommandInfo> {
        if name == MAY { Some(&MAY_INFO) } else { self.find(name) }
    }

    /// Returns whether a line ends a script in lines. Later lines are not parsed.
    #[must_use]
    pub fn ends_script(&self, line: &str) -> bool {
        let line = typed(line);
        let command = command_name(&line, 0).and_then(|name| self.find(name.text));
        command.is_some_and(|command| command.phase == Phase::End)
    }

    /// Returns all names and aliases, in the order of the table.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.commands().flat_map(CommandInfo::names)
    }
}

/// A script without errors.
#[derive(Debug)]
pub struct Script<A> {
    /// The path of the script, or `standard input`.
    pub source_name: String,
    /// The statements in the order of the script. If a command of [`Phase::End`] ends the script, it is the last one.
    pub statements: Vec<Statement<A>>,
    /// The comments and blank lines.
    pub remarks: Remarks,
    /// Warnings about keys and values that were probably not meant as they are written.
    pub warnings: DoubtfulWords,
    /// Whether the statements result from `param`, `repeat` or `include`.
    pub is_expanded: bool,
    /// The parameters in the order of their declarations, each with its value from `--set` or its default as written.
    pub parameters: Vec<Assignment>,
}

impl<A> Script<A> {
    /// Returns the script in lines, each in its canonical form.
    #[must_use]
    pub fn canonical(&self) -> String {
        let mut text = String::new();
        let mut line = |what: &str| text.extend([what, "\n"]);
        for (index, statement) in self.statements.iter().enumerate() {
            for remark in self.remarks.before(index) {
                line(&remark);
            }
            line(&format!("{}{}", statement.canonical(), self.remarks.after(index)));
        }
        for remark in self.remarks.before(self.statements.len()) {
            line(&remark);
        }
        text
    }
}

/// A line of a script without errors: a command with its arguments.
///
/// A script may have ten million statements, so equal lines share their [`ParsedCommand`].
pub struct Statement<A> {
    pub(super) parsed: Arc<ParsedCommand<A>>,
    /// The nested command, if there is one.
    pub nested: Option<Box<Self>>,
    /// The place of the command's name.
    pub place: SourceSpan,
}

/// The part of a statement that does not depend on its place.
#[derive(Clone)]
pub struct ParsedCommand<A> {
    /// The description of the command.
    pub command: &'static CommandInfo,
    /// The command itself, with its arguments.
    pub action: A,
    /// The name or alias that was typed.
    pub typed_name: &'static str,
    /// The node of the console, if the command was typed at one. It is also the first argument, unless the line named
    /// other nodes.
    pub console: Option<NodeReference>,
    /// Whether the command is written in the short form `NODES: TEXT` of [`LineTyping`].
    pub is_typed_line: bool,
    /// Whether the command has the prefix `may`, which lets it have no effect.
    pub is_optional: bool,
    /// The file, line and round of a repeated or included command, in words.
    pub origin: Option<Box<str>>,
    /// Its file and line, if it describes the system of `--system`: `my-store.txt:3`.
    pub written_at: Option<Box<str>>,
    /// Whether the command comes from the file of `--system`.
    pub is_of_system: bool,
    /// The line with the names of its parameters in place of their values, if it uses any.
    pub template: Option<Box<str>>,
    /// The canonical text for each parameter except a nested command. `None` if the argument was absent.
    pub arguments: Box<[Option<String>]>,
    /// The roles and exclusions that the arguments name, without those of a nested command.
    pub selectors: Box<[Target]>,
    /// The types of messages that the arguments name.
    pub message_types: Box<[String]>,
}

impl<A> ParsedCommand<A> {
    /// Returns the roles that the arguments mention, without those of a nested command.
    pub fn roles(&self) -> impl Iterator<Item = Role> {
        self.selectors.iter().flat_map(Target::roles)
    }

    /// Returns the canonical text of the option `key`, if it is given.
    pub fn option(&self, key: &str) -> Option<&str> {
        let index = self.command.parameters.iter().position(|parameter| parameter.key() == Some(key))?;
        self.arguments[index].as_deref()
    }

    /// Sets the text of the option `key`, or removes it. The caller changes the action to match.
    ///
    /// # Panics
    /// If the command has no such option.
    pub fn set_option(&mut self, key: &str, text: Option<&str>) {
        let index = self.command.parameters.iter().position(|parameter| parameter.key() == Some(key));
        let argument = &mut self.arguments[index.expect("the command has this option")];
        if let Some(template) = &mut self.template {
            let [old, new] =
                [argument.as_deref(), text].map(|it| it.map(|it| format!(" {key}={it}")).unwrap_or_default());
            *template = (template.replace(&old, "") + &new).into();
        }
        *argument = text.map(str::to_owned);
    }
}

impl<A> Clone for Statement<A> {
    fn clone(&self) -> Self {
        Self { parsed: Arc::clone(&self.parsed), nested: self.nested.clone(), place: self.place }
    }
}

impl<A> Deref for Statement<A> {
    type Target = ParsedCommand<A>;

    fn deref(&self) -> &Self::Target {
        &self.parsed
    }
}

impl<A: Clone> DerefMut for Statement<A> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        Arc::make_mut(&mut self.parsed)
    }
}

impl<A> Statement<A> {
    /// Returns this statement, then the one nested in it, and so on.
    pub fn and_nested(&self) -> impl Iterator<Item = &Self> {
        std::iter::successors(Some(self), |statement| statement.nested.as_deref())
    }

    /// Changes the places of this statement and of those nested in it.
    pub fn change_places(&mut self, change: &dyn Fn(SourceSpan) -> SourceSpan) {
        self.place = change(self.place);
        if let Some(nested) = &mut self.nested {
            nested.change_places(change);
        }
    }

    /// Gives the statement the [origin](ParsedCommand::origin) of another one, of which it is a rewritten form.
    pub fn copy_origin(&mut self, original: &Self)
    where
        A: Clone,
    {
        if original.origin.is_some() {
            Arc::make_mut(&mut self.parsed).origin.clone_from(&original.origin);
        }
    }

    /// Returns the nested statement.
    ///
    /// # Panics
    /// If there is none, because [the command takes none](CommandInfo::nested).
    #[must_use]
    pub fn nested(&self) -> &Self {
        self.nested.as_deref().unwrap_or_else(|| panic!("`{}` has no nested command", self.command.name))
    }

    /// Returns the parameters with an argument, and its canonical text, except for a nested command.
    pub(super) fn given(&self) -> impl Iterator<Item = (&'static Parameter, &String)> {
        let pairs = self.command.parameters.iter().zip(&self.arguments);
        pairs.filter_map(|(parameter, argument)| Some((parameter, argument.as_ref()?)))
    }

    /// Returns the name as typed, and the arguments in canonical form: `delay 0 1 50ms jitter 10ms`.
    #[must_use]
    pub fn canonical(&self) -> String {
        let mut line = String::with_capacity(USUAL_LENGTH);
        self.write(&mut line, true);
        line
    }

    /// Returns the canonical text without any `may`, also without that of a nested command. It identifies what the
    /// statement does, which `may` does not change.
    #[must_use]
    pub fn canonical_without_may(&self) -> String {
        let mut line = String::with_capacity(USUAL_LENGTH);
        self.write(&mut line, false);
        line
    }

    /// Returns the canonical text, in which the arguments that are nodes have their service names.
    #[must_use]
    pub fn canonical_in(&self, services: &NamedServices) -> String
    where
        A: Clone,
    {
        if services.all().is_empty() {
            return self.canonical();
        }
        let mut named = self.clone();
        let mut next = Some(&mut named);
        while let Some(statement) = next {
            for (parameter, argument) in statement.command.parameters.iter().zip(&mut statement.arguments) {
                if let Some(nodes) = argument
                    && parameter.syntax.names_nodes(nodes)
                {
                    *nodes = with_service_names(nodes, services);
                }
            }
            next = statement.nested.as_deref_mut();
        }
        named.canonical()
    }

    /// Returns the nodes and the text of a command in the short form `NODES: TEXT`.
    pub(super) fn typed_line(&self) -> Option<[&str; 2]> {
        let [Some(nodes), Some(text)] = &*self.arguments else { return None };
        self.is_typed_line.then_some([nodes, text])
    }

    fn write(&self, line: &mut String, shows_may: bool) {
        if self.is_optional && shows_may {
            line.extend([MAY, " "]);
        }
        self.write_command(line);
        if let Some(nested) = &self.nested {
            line.push(' ');
            nested.write(line, shows_may);
        }
    }

    fn write_command(&self, line: &mut String) {
        if let Some([nodes, text]) = self.typed_line() {
            return line.extend([nodes, ": ", text]);
        }
        let Some(console) = self.console.as_ref().map(ToString::to_string) else {
            line.push_str(self.typed_name);
            return self.write_arguments(line);
        };
        let mut arguments = String::new();
        self.write_arguments(&mut arguments);
        // The node of the console is not repeated as the first argument.
        let mut shown = arguments.as_str();
        if let Some(words) = arguments.strip_prefix(' ')
            && let Some(rest) = words.strip_prefix(&console)
            && (rest.is_empty() || rest.starts_with(' '))
        {
            shown = rest;
        }
        line.extend([&console, ": ", self.typed_name, shown]);
    }

    fn write_arguments(&self, line: &mut String) {
        // At a console, keys and values are literals, and need no further quotes.
        let data = self.command.parameters.iter().zip(&self.arguments);
        let data = data.filter(|(parameter, _)| parameter.syntax == Syntax::Datum && self.console.is_none());
        let client = self.given().next().map_or("", |(_, argument)| argument);
        let texts: Vec<_> = data.filter_map(|(_, text)| text.as_deref()).collect();
        let mut quoted = quote_all(&texts, client).into_iter();
        for (parameter, argument) in self.given() {
            line.push(' ');
            line.extend(parameter.before());
            match parameter.syntax {
                Syntax::Text => line.push_str(&in_quotes(argument)),
                Syntax::Datum => line.push_str(quoted.next().as_ref().unwrap_or(argument)),
                syntax => line.extend([argument, syntax.mark()]),
            }
        }
    }
}

impl<A: fmt::Debug> fmt::Debug for Statement<A> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ({:?} on line {})", self.canonical(), self.action, self.place.line)
    }
}

/// Returns an argument that consists of names and keywords, with the service name for each member.
fn with_service_names(argument: &str, services: &NamedServices) -> String {
    const SEPARATORS: [char; 2] = [' ', ','];
    let mut named = String::new();
    for piece in argument.split_inclusive(SEPARATORS) {
        let word = piece.trim_end_matches(SEPARATORS);
        match services.member(word) {
            Some(member) => named += &services.name_of(member),
            None => named += word,
        }
        named += &piece[word.len()..];
    }
    named
}

/// Writes a text in double quotes, as scripts do.
pub(super) fn in_quotes(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
