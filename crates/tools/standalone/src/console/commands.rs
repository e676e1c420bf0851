//! Parses the lines that users type at the console of a server or client, and explains errors.
//!
//! Names, arguments and help come from the [table of commands](TABLE) of scripts. A server can cut and mend only its
//! own links, and only in both directions.

use std::collections::BTreeSet;
use std::sync::Arc;

use splitbrain_commands::{Command, ConsoleRequest, ShownState, Statement, TABLE, in_columns};
use splitbrain_console::{Typing, complete_with, help_topic};
use splitbrain_core::base::input_text::typed;
use splitbrain_core::base::{NodeKind, NodeName};
use splitbrain_core::store::Operation;
use splitbrain_script::{
    CommandInfo, ConsoleForm, Diagnostic, DiagnosticReport, LineParser, LinkSelector, LinkWays, Target, UsedKeys,
    nearest,
};

/// The command that prints help.
const HELP: &str = "help";

/// A command that was typed at a console.
///
/// Invariants:
/// 1. `Operation` and `Attach` are typed at clients only; `Fail`, `Show`, `Cut`, `Mend` and `Connect` at servers only.
/// 2. All servers in a command belong to the cluster. Only `Cut` and `Mend` can name clients. They name at least one
///    node, and never the server of the console.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsoleCommand {
    /// Executes an operation, and prints its answer.
    Operation(Operation),
    /// Makes this server the one that the client asks first.
    Attach(NodeName),
    /// Asks a server to lead. This may be the server of the console.
    Nominate(NodeName),
    /// Crashes the server at once.
    Fail,
    /// Ends the node.
    Leave,
    /// Prints a part of the server's state.
    Show(ShownState),
    /// Cuts the links to these nodes, in both directions.
    Cut(BTreeSet<NodeName>),
    /// Restores the links to these nodes, in both directions.
    Mend(BTreeSet<NodeName>),
    /// Restores the links to all other nodes except some servers, and prints which are connected.
    Connect {
        /// The servers whose links stay as they are.
        but: BTreeSet<NodeName>,
    },
    /// Prints this text, which has several lines.
    Help(String),
}

/// Parses the lines of one console.
pub struct ConsoleReader {
    parser: LineParser<Arc<dyn Command>>,
    node: NodeName,
    servers: Vec<NodeName>,
    keys: UsedKeys,
}

impl ConsoleReader {
    /// Returns the parser for the console of `node`, in a cluster of `servers`, which are in ascending order.
    #[must_use]
    pub fn new(node: NodeName, servers: &[NodeName]) -> Self {
        let parser = LineParser::for_console(&TABLE, node, servers);
        Self { parser, node, servers: servers.to_vec(), keys: UsedKeys::default() }
    }

    /// Adds the ports at which servers listen. A link can then also be named by a port.
    #[must_use]
    pub fn with_ports(self, ports: impl IntoIterator<Item = (NodeName, u16)>) -> Self {
        Self { parser: self.parser.with_ports(ports), ..self }
    }

    /// Returns the prompt, such as `server 1> `.
    #[must_use]
    pub fn prompt(&self) -> String {
        format!("{}> ", self.node.in_words())
    }

    /// Returns the names of all commands at this console, with `help`, in byte order.
    #[must_use]
    pub fn names(&self) -> Vec<&'static str> {
        let mut names: Vec<_> = self.parser.names().chain([HELP]).collect();
        names.sort_unstable();
        names
    }

    /// Returns the prompt and the completion for the first line.
    #[must_use]
    pub fn typing(&self) -> Typing {
        let typing = Typing::new(&self.prompt());
        self.complete(&typing);
        typing
    }

    /// Updates the completion with the keys that were typed so far.
    pub fn complete(&self, typing: &Typing) {
        let (parser, keys) = (self.parser.clone(), self.keys.clone());
        typing.complete_by(move |line| complete_with(&[HELP], line, |line| parser.complete(line, &keys)));
    }

    /// Parses a line. Returns `None` if it is blank or a comment. `number` is the number of the line, from 1.
    ///
    /// # Errors
    /// The errors in the line, as a string of several lines without the last line break.
    pub fn read(&mut self, number: usize, text: &str) -> Result<Option<ConsoleCommand>, String> {
        let explain =
            |errors: Vec<Diagnostic>| DiagnosticReport::of_line(&self.node.in_words(), number, text, errors).brief();
        // `help` is not in the table of commands, so the parser does not know it.
        if let Some(topic) = help_topic(&typed(text)) {
            return help(self.node.kind, topic).map(|text| Some(ConsoleCommand::Help(text)));
        }
        match self.parser.parse_line(number, text) {
            Ok(None) => Ok(None),
            Ok(Some(statement)) => {
                self.keys.note(statement.action.operation().map(|(_, operation)| operation));
                self.command(&statement).map(Some).map_err(|error| explain(vec![*error]))
            }
            Err(errors) => Err(explain(errors)),
        }
    }

    /// Converts a parsed statement to a command of this console. Returns an error if a standalone node cannot do what a
    /// script can.
    fn command(&self, statement: &Statement) -> Result<ConsoleCommand, Box<Diagnostic>> {
        if let Some((_, operation)) = statement.action.operation() {
            return Ok(ConsoleCommand::Operation(operation));
        }
        let request = statement.action.console_request(statement.typed_name).expect("every line is typed at a console");
        Ok(match request {
            ConsoleRequest::Attach(server) => ConsoleCommand::Attach(server),
            ConsoleRequest::Nominate(servers) => match servers_of(statement, servers)?.as_slice() {
                [server] => ConsoleCommand::Nominate(*server),
                _ => {
                    return Err(refuse(
                        statement,
                        "takes exactly one server",
                        "name the server that should become leader",
                    ));
                }
            },
            ConsoleRequest::Fail => ConsoleCommand::Fail,
            ConsoleRequest::Leave => ConsoleCommand::Leave,
            ConsoleRequest::Show(shown) => ConsoleCommand::Show(shown),
            ConsoleRequest::Cut(links) => ConsoleCommand::Cut(self.others(statement, links)?),
            ConsoleRequest::Mend(links) => ConsoleCommand::Mend(self.others(statement, links)?),
            ConsoleRequest::Connect(but) => {
                ConsoleCommand::Connect { but: servers_of(statement, but)?.into_iter().collect() }
            }
        })
    }

    /// Returns the nodes at the other ends of the selected links.
    fn others(&self, statement: &Statement, links: &LinkSelector) -> Result<BTreeSet<NodeName>, Box<Diagnostic>> {
        if links.ways == LinkWays::One {
            return Err(refuse(
                statement,
                "does not support one-way links at a console",
                "remove the arrow to affect both directions; only scripts support one-way links",
            ));
        }
        if !statement.selectors.is_empty() {
            return Err(refuse_roles(statement));
        }
        let mut others = BTreeSet::new();
        // Only a selection by role needs the current roles, and was refused above.
        for (one, other) in links.directed(&self.servers, |_| Vec::new()) {
            if one != self.node && other != self.node {
                let node = self.node;
                let what = format!("can only change the links of {node}, not the link between {one} and {other}");
                let servers = [one, other].into_iter().filter(|end| end.is_server()).map(NodeName::in_words);
                let where_it_is = match servers.collect::<Vec<_>>().join(" or ") {
                    servers if servers.is_empty() => "clients have links only to servers".to_owned(),
                    servers => format!("type it at the console of {servers}"),
                };
                return Err(refuse(statement, &what, &where_it_is));
            }
            others.insert(if one == self.node { other } else { one });
        }
        if others.is_empty() {
            return Err(refuse(statement, "matches no link", "the cluster has only one server"));
        }
        Ok(others)
    }
}

/// Returns the servers that are named by their numbers.
fn servers_of(statement: &Statement, targets: &[Target]) -> Result<Vec<NodeName>, Box<Diagnostic>> {
    let server = |target: &Target| match target {
        Target::Node(reference) => Ok(reference.name),
        Target::Role(_) | Target::Named(_) | Target::Except(_) => Err(refuse_roles(statement)),
    };
    targets.iter().map(server).collect()
}

/// Refuses a role such as `leader` in place of a server: a standalone node does not know for sure who has which role.
fn refuse_roles(statement: &Statement) -> Box<Diagnostic> {
    refuse(
        statement,
        "takes server ids at this console, not roles such as `leader`",
        "a console does not know the roles of other servers; type `printRole` at a server's console to see its role",
    )
}

/// Returns an error for a command that this console has, but not with these arguments.
fn refuse(statement: &Statement, what: &str, help: &str) -> Box<Diagnostic> {
    let message = format!("`{}` {what}", statement.typed_name);
    let label = "this command has invalid arguments";
    Box::new(Diagnostic::new(message, statement.place).label(label).help(help))
}

/// Returns the help on `topic` for the consoles of this kind of node, without the last line break. Without a topic it
/// lists all commands, one a line. A topic may also be the first word of several commands, such as `print`.
///
/// # Errors
/// No command has this name. The error suggests another one.
fn help(kind: NodeKind, topic: &str) -> Result<String, String> {
    if topic.is_empty() {
        return Ok(list(kind));
    }
    let begins = |name: &&str| *name == topic || name.split(' ').next() == Some(topic);
    let found = entries(kind).filter(|(_, console)| console.names.iter().any(begins));
    let texts: Vec<_> = found.map(|(command, console)| describe(command, console)).collect();
    if !texts.is_empty() {
        return Ok(texts.join("\n\n"));
    }
    let elsewhere = if kind.is_server() { NodeKind::Client } else { NodeKind::Server };
    if let Some((_, console)) = entries(elsewhere).find(|(_, console)| console.names.iter().any(begins)) {
        return Err(format!("`{topic}` is only available at a {elsewhere} console: {}", console.summary));
    }
    let near = nearest(topic, entries(kind).flat_map(|(_, console)| console.names.iter().copied()));
    let near =
        near.map_or_else(|| "type `help` for a list of commands".to_owned(), |near| format!("did you mean `{near}`?"));
    Err(format!("unknown {kind} command `{topic}`; {near}"))
}

/// Returns the commands of the consoles of this kind of node, in the order of the table.
fn entries(kind: NodeKind) -> impl Iterator<Item = (&'static CommandInfo, ConsoleForm)> {
    let at = move |command: &'static CommandInfo| command.consoles.iter().map(move |console| (command, *console));
    TABLE.commands().flat_map(at).filter(move |(_, console)| console.of == kind)
}

fn list(kind: NodeKind) -> String {
    let mut rows: Vec<_> =
        entries(kind).map(|(command, console)| (command.usage_by_hand(console), console.summary)).collect();
    rows.push((format!("{HELP} [NAME]"), "List the commands, or describe one."));
    in_columns(&rows.iter().map(|(usage, summary)| (usage.as_str(), *summary)).collect::<Vec<_>>())
}

fn describe(command: &CommandInfo, console: ConsoleForm) -> String {
    let mut text = format!("{}\n{}", command.usage_by_hand(console), console.summary);
    if let [_, also @ ..] = console.names
        && !also.is_empty()
    {
        text.push_str(&format!("\nalso:    {}", also.join(", ")));
    }
    text.push_str(&format!("\nexample: {}", console.example_by_hand()));
    text
}

#[cfg(test)]
mod tests;
