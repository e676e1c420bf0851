//! Parameters that name nodes, or join new ones.

use std::ops::{Range, RangeInclusive};

use splitbrain_core::base::identity::parse_number;
use splitbrain_core::base::{NamedService, NodeKind, NodeName, limits};

use crate::arguments::kind::{ReadValue, parameter_kinds, with_text};
use crate::arguments::reader::ArgumentReader;
use crate::command::ConsoleShape;
use crate::diagnostic::Diagnostic;
use crate::excerpt::in_backquotes;
use crate::names::{JoinedNode, NodeId};
use crate::nearest::nearest_choice;
use crate::reference::{EXCEPT, NodeReference, Numbering, Role, Target, join_targets, looks_like_a_name};
use crate::words::Word;

parameter_kinds! {
    /// A server that this command joins: a new one, or one that joined as a server before.
    NewServer: NodeName, Node => |reader, _, word| {
        reader.new_node(NodeKind::Server, word).as_ref().map(node_with_text)
    };
    /// A client that this command joins: a new one, or one that joined as a client before.
    NewClient: NodeName, Node => |reader, _, word| {
        reader.new_node(NodeKind::Client, word).as_ref().map(node_with_text)
    };
    /// The number of servers that this command joins. They are numbered from 1, and from here on servers and clients
    /// are numbered separately.
    NewServers: u32, Word => |reader, _, word| reader.new_nodes(NodeKind::Server, 0..=limits::CLUSTER_SERVERS, word);
    /// The numbers of the servers that this command joins with the names of Maelstrom: `5` stands for n0 to n4, and
    /// `n1..n5` for n1 to n5.
    NewNodes: Range<u32>, Word => |reader, _, word| match parse_node_range(word.text) {
        Some(numbers) => {
            reader.parsed.new_names.numbers.insert(NodeKind::Node, numbers.clone());
            Some((numbers, word.text.to_owned()))
        }
        None => {
            let count = reader.new_nodes(NodeKind::Node, 1..=limits::CLUSTER_SERVERS, word);
            count.map(|(count, text)| (0..count, text))
        }
    };
    /// The number of clients that this command joins, which may be 0. They are numbered from 1.
    NewClients: u32, Word => |reader, _, word| reader.new_nodes(NodeKind::Client, 0..=limits::CLUSTER_CLIENTS, word);

    /// One server, by name or by role.
    Server: Target, Node => |reader, _, word| reader.single_target(Some(NodeKind::Server), word).map(with_text);
    /// One server or client, by name or by role.
    SingleNode: Target, Node => |reader, _, word| reader.single_target(None, word).map(with_text);
    /// A client that joined on an earlier line.
    Client: NodeName, Node => |reader, _, word| {
        reader.known_node(Some(NodeKind::Client), word).as_ref().map(node_with_text)
    };
    /// A server or client that joined on an earlier line.
    Node: NodeName, Node => |reader, _, word| reader.known_node(None, word).as_ref().map(node_with_text);
    /// One end of a connection. The two ends of a command must be different nodes, and not both built-in clients.
    ConnectionEnd: Target, LinkEnd => |reader, _, word| reader.connection_end(word).map(with_text);

    /// Servers separated by commas, by name or by role.
    Servers: Vec<Target>, Nodes => |reader, _, word| {
        reader.listed_targets(Some(NodeKind::Server), word).map(|targets| list_with_text(targets, ","))
    };
    /// Servers separated by commas, by name or by role, and also clients if these run a user program.
    Programs: Vec<Target>, Nodes => |reader, _, word| {
        let kind = if reader.known.has_client_programs() { None } else { Some(NodeKind::Server) };
        reader.listed_targets(kind, word).map(|targets| list_with_text(targets, ","))
    };
    /// Nodes separated by commas, by name or by role.
    Nodes: Vec<Target>, Nodes => |reader, _, word| {
        reader.listed_targets(None, word).map(|targets| list_with_text(targets, ","))
    };
    /// Servers separated by spaces or commas, up to the end of the line, by name or by role.
    ServerList: Vec<Target>, Phrase, |name| format!("{name}...") => |reader, _, word| {
        let words = reader.take_rest(word);
        reader.targets(Some(NodeKind::Server), &words).map(|targets| list_with_text(targets, " "))
    };
}

/// Returns the numbers in a range of nodes with the names of Maelstrom: `n1..n5`.
fn parse_node_range(text: &str) -> Option<Range<u32>> {
    let (first, last) = text.split_once("..")?;
    let number = |name: &str| parse_number(name.strip_prefix('n')?);
    let first = number(first)?;
    let end = number(last)?.checked_add(1)?;
    let count = end.checked_sub(first)?;
    if count == 0 || count > limits::CLUSTER_SERVERS {
        return None;
    }
    Some(first..end)
}

fn node_with_text(node: &NodeReference) -> (NodeName, String) {
    (node.name, node.to_string())
}

fn list_with_text(targets: Vec<Target>, separator: &str) -> (Vec<Target>, String) {
    let text = join_targets(&targets, separator);
    (targets, text)
}

impl<'r> ArgumentReader<'r> {
    /// Parses a node that this line joins, and reports it if its number is taken.
    fn new_node(&mut self, kind: NodeKind, word: &Word<'_>) -> Option<NodeReference> {
        let id = self.id(word)?;
        let name = NodeName { kind, number: id.number };
        let misnamed = id.kind.filter(|typed| *typed != kind);
        let mut node = self.known.reference_as(name, word.text);
        if let Some(typed) = misnamed {
            let message = format!("`{}` names a {typed}, but `{}` adds a {kind}", word.text, self.typed);
            self.report_at(word.range.clone(), &message, &format!("expected {} or {name}", id.number));
        } else if id.kind.is_some() && self.known.nodes.conflicting_node(name).is_some() {
            // Unlike a bare number, a name shows that the script means another node.
            node.numbering = Numbering::PerKind;
        } else if let Some(first) = self.known.nodes.conflicting_node(name) {
            self.report(word.range.clone(), |_, place| {
                let message =
                    format!("node {} is already a {} and cannot join as a {kind}", id.number, first.name.kind);
                Diagnostic::new(message, place)
                    .label(format!("not available for a {kind}"))
                    .help(format!("choose another number, or write {name} to number servers and clients separately"))
                    .also(first.place, format!("node {} joined as a {} here", id.number, first.name.kind))
            });
        }
        self.parsed.new_names.joined.push((node.clone(), misnamed.is_some()));
        Some(node)
    }

    /// Parses the number of nodes that this line joins.
    fn new_nodes(&mut self, kind: NodeKind, bounds: RangeInclusive<u32>, word: &Word<'_>) -> ReadValue<u32> {
        let Some(number) = parse_number(word.text).filter(|number| bounds.contains(number)) else {
            let mut expected = format!("expected an integer from {} to {}", bounds.start(), bounds.end());
            if word.text.contains(',') {
                expected += "; to try several, declare `param n = 3 | 5`, and write `$n` here";
            }
            let reason = if word.text.len() > 1 && word.text.starts_with('0') { ": it has a leading zero" } else { "" };
            return self.refuse(word, &format!("is not a valid number of {kind}s{reason}"), expected);
        };
        // Maelstrom numbers its nodes from 0.
        let first = match kind {
            NodeKind::Node => 0,
            _ => 1,
        };
        self.parsed.new_names.numbers.insert(kind, first..first + number);
        Some((number, number.to_string()))
    }

    /// Parses a node that joined on an earlier line, of the kind `wanted` or of any kind.
    pub(super) fn known_node(&mut self, wanted: Option<NodeKind>, word: &Word<'_>) -> Option<NodeReference> {
        if wanted == Some(NodeKind::Client) && self.is_selector(word.text) && word.range.end >= self.name_end {
            return self.refuse(word, "stands for servers", "this argument needs a client, such as c1");
        }
        let id = self.id(word)?;
        if let Some(client) = self.standalone_client(id) {
            return Some(self.known.nodes.reference(client));
        }
        let Some(joined) = self.known.nodes.find(id, wanted).or_else(|| self.at_port(id)) else {
            self.report_unknown_id(id, wanted, word);
            return None;
        };
        let misnamed = id.kind.filter(|typed| *typed != joined.name.kind);
        // Compares only whether both are servers, since servers may also have the names of Maelstrom.
        let misused = wanted.filter(|kind| kind.is_server() != joined.name.kind.is_server());
        if joined.doubtful {
            // The conflict was reported where the node joined.
        } else if let Some(typed) = misnamed {
            self.report_misnamed(typed, joined, word);
            return None;
        } else if let Some(kind) = misused {
            self.report_misused(kind, joined, word);
            return None;
        }
        // A node that joined as both kinds may be used as either.
        let kind = if joined.doubtful { wanted.or(id.kind).unwrap_or(joined.name.kind) } else { joined.name.kind };
        Some(self.known.reference_as(NodeName { kind, ..joined.name }, word.text))
    }

    /// Returns the client at one end of a link of a standalone server. Any client may connect to it, without joining.
    fn standalone_client(&self, id: NodeId) -> Option<NodeName> {
        let is_link = self.console.is_some_and(|console| console.shape == ConsoleShape::Link);
        let is_client = id.kind == Some(NodeKind::Client);
        if is_link && is_client && self.known.nodes.is_standalone { Some(NodeName::client(id.number)) } else { None }
    }

    /// Returns the server that listens at a port, if this console accepts ports.
    fn at_port(&self, id: NodeId) -> Option<&'r JoinedNode> {
        if self.console?.shape != ConsoleShape::Link || id.kind.is_some() {
            return None;
        }
        self.known.nodes.at_port(id.number)
    }

    /// Parses one end of a connection, and checks the second end against the first.
    fn connection_end(&mut self, word: &Word<'_>) -> Option<Target> {
        let target = self.single_target(None, word)?;
        if let Some(node) = target.fixed_node() {
            let end = (node, word.range.clone());
            if let Some(first) = self.first_end.replace(end.clone()) {
                self.check_ends(&first, &end);
            }
        }
        Some(target)
    }

    /// Parses a node, or a role or name that stands for at most one.
    pub(super) fn single_target(&mut self, wanted: Option<NodeKind>, word: &Word<'_>) -> Option<Target> {
        // A standalone node knows no roles.
        if self.known.nodes.is_standalone {
            return self.known_node(wanted, word).map(Target::Node);
        }
        let target = self.target(wanted, word)?;
        if target.is_single() {
            return Some(target);
        }
        let expected = self.expected_members(word.text);
        let expected = expected.as_deref().unwrap_or("expected one server, such as s1, `leader` or `follower`");
        self.refuse(word, "does not name a single server", expected)
    }

    /// Parses a node of the kind `wanted`, or of any kind, a role, or a name for servers.
    pub(super) fn target(&mut self, wanted: Option<NodeKind>, word: &Word<'_>) -> Option<Target> {
        if let Some(role) = Role::of(word.text) {
            self.parsed.selectors.push(Target::Role(role));
            return Some(Target::Role(role));
        }
        if !looks_like_a_name(word.text) || self.known.node_id(word.text).is_some() {
            return self.known_node(wanted, word).map(Target::Node);
        }
        if let Some(named) = self.known.servers.get(word.text) {
            return Some(Target::Named(named.clone()));
        }
        if word.text == EXCEPT {
            self.skip_rest();
            return self.refuse(
                word,
                "must stand between two lists of servers",
                "write, for example, `all except s1,s2`",
            );
        }
        if let Some(members) = self.expected_members(word.text) {
            return self.refuse(word, "is not a server of its service", members);
        }
        // `server1` and `server 1` are common attempts to name `s1`.
        let next = self.peek().map_or("", |next| next.text);
        if let Some(node) = spelled_out(word.text).or_else(|| spelled_out(&format!("{}{next}", word.text))) {
            self.skip_rest();
            return self.refuse(word, "is not a node name such as s1", format!("write {} as {node}", node.in_words()));
        }
        self.report(word.range.clone(), |reader, place| {
            let words = Role::EVERY.map(Role::word);
            let names = reader.known.servers.keys().map(String::as_str);
            let found = in_backquotes(word.text);
            Diagnostic::new(format!("expected a node such as `s1` or a role such as `leader`, found {found}"), place)
                .label(format!("expected a node such as 1, s1 or c1, or one of {}", words.join(", ")))
                .did_you_mean(nearest_choice(word.text, words.into_iter().chain(names)))
        });
        None
    }

    /// Returns whether a word is a role, or a name that does not stand for one fixed node.
    fn is_selector(&self, word: &str) -> bool {
        self.known.node_id(word).is_none() && (self.known.servers.contains_key(word) || Role::of(word).is_some())
    }

    /// Returns the names to choose from, if a word is the name of a service with or without a number.
    fn expected_members(&self, word: &str) -> Option<String> {
        let NamedService { name, numbers } =
            self.known.services.named(word.trim_end_matches(|c: char| c.is_ascii_digit()))?;
        Some(match numbers.len() {
            1 => format!("expected {name} or {name}1"),
            count => format!("expected one of {name}1 to {name}{count}"),
        })
    }

    /// Parses the number or the name of a node.
    fn id(&mut self, word: &Word<'_>) -> Option<NodeId> {
        if let Some(id) = self.known.node_id(word.text) {
            return Some(id);
        }
        if let Some(members) = self.expected_members(word.text) {
            return self.refuse(word, "does not name a single server", members);
        }
        let is_console_prefix = word.range.end < self.name_end;
        if is_console_prefix {
            return self.refuse(word, "cannot stand before this command", "expected a single node, such as s1 or c1");
        }
        if self.is_selector(word.text) {
            return self.refuse(
                word,
                "is only known at run time",
                "this argument needs a fixed node, such as s1 or c1",
            );
        }
        self.refuse(word, "is not a node ID such as 1, s1 or c1", advice_for_invalid_id(word.text))
    }
}

/// Returns the node that `server1` or `Client-1` was probably meant to name.
pub(crate) fn spelled_out(word: &str) -> Option<NodeName> {
    let word = word.to_lowercase();
    let of_kind = |kind: NodeKind| {
        let number = word.strip_prefix(&kind.to_string())?.trim_start_matches(['-', '_']);
        Some(NodeName { kind, number: parse_number(number)? })
    };
    of_kind(NodeKind::Server).or_else(|| of_kind(NodeKind::Client))
}

/// Returns the correction for a word that is neither the number nor the name of a node.
fn advice_for_invalid_id(word: &str) -> String {
    if let Some(id) = word.strip_suffix([',', ';', ':', '.'])
        && NodeId::of(id).is_some()
    {
        return format!("remove the `{}`: arguments are separated by spaces", &word[id.len()..]);
    }
    if let Some(node) = spelled_out(word) {
        return format!("write {} as {node}", node.in_words());
    }
    if word.is_empty() {
        return "a node is missing; write a list of nodes as `s1,s2`".to_owned();
    }
    // Several nodes, with the separator of another command.
    for (mark, between) in [(',', " "), ('|', " | ")] {
        let nodes: Vec<_> = word.split(mark).collect();
        if nodes.len() > 1 && nodes.iter().all(|node| NodeId::of(node).is_some()) {
            return format!("write `{}` here", nodes.join(between));
        }
    }
    let digits = word.strip_prefix(['s', 'n', 'c']).unwrap_or(word);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        "expected a node ID such as 1, s1 or c1".to_owned()
    } else if digits.starts_with('0') {
        "expected a number without leading zeros".to_owned()
    } else {
        format!("the highest node number is {}", u32::MAX)
    }
}
