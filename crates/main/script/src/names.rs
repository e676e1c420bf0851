//! Keeps the names that a script has defined so far: nodes that joined, names for servers, operations, snapshots.
//!
//! At first all nodes share one set of numbers: a number is a server or a client. A number that was joined as both is
//! *doubtful*: that was reported once, and later lines may use it either way, so that one error does not cause
//! twenty. After a command that joins nodes by their count, servers and clients are numbered separately, and a number
//! may be one of each.
//!
//! Deliberately missing: whether a node is alive, and the results of operations.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use splitbrain_core::base::identity::parse_number;
use splitbrain_core::base::{NamedService, NamedServices, NodeKind, NodeName};

use crate::consoles::{Consoles, LineReader};
use crate::nearest::nearest;
use crate::reference::{
    NamedServers, NodeReference, Numbering, Role, ServiceStart, SourceSpan, Target, looks_like_a_name,
};

/// The most nodes that a help lists.
const MAX_IDS_LISTED: usize = 10;
/// The fewest digits of a number for which a similar one is suggested. Shorter numbers are similar to all others.
const NEAR_ID_DIGITS: usize = 3;
/// The distance between the ports of one server in the courses, which add a multiple of this to the server's number:
/// server 1 listens at 1001, 5001 and 9001.
const PORTS_APART: u32 = 1000;

/// The names that earlier lines defined.
#[derive(Clone, Debug, Default)]
pub(super) struct KnownNames {
    pub(super) nodes: JoinedNodes,
    pub(super) consoles: Consoles,
    /// The reader of the lines for each node, as it was when the node last joined.
    pub(super) readers: BTreeMap<NodeName, LineReader>,
    /// The names for servers, each with its latest definition.
    pub(super) servers: BTreeMap<String, NamedServers>,
    /// The names in which a refused `let` has tried to save a result.
    pub(super) refused_variables: Vec<String>,
    /// The named services. Their names, and those of their members, are also in `servers`.
    pub(super) services: NamedServices,
    /// Whether the script has directives, so that each `$name` was replaced, refused or escaped before it is parsed.
    pub(super) has_parameters: bool,
    /// The place of the first use of each name, for each kind of use.
    named: BTreeMap<(NameUse, String), SourceSpan>,
}

/// The use of a name that is not the name of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NameUse {
    /// The line begins an operation with this name.
    Begins,
    /// The line waits for the operation with this name.
    Awaits,
    /// The line takes a snapshot with this name.
    Snapshot,
}

/// The names that a line defines for later lines.
#[derive(Clone, Debug, Default)]
pub(super) struct NewNames {
    /// The nodes that the line joins by name, each with whether the name belongs to the other kind of node.
    pub(super) joined: Vec<(NodeReference, bool)>,
    /// The numbers of the nodes of each kind that the line joins together. Kinds whose numbers are invalid are absent.
    pub(super) numbers: BTreeMap<NodeKind, Range<u32>>,
    /// The name that the line gives to servers.
    pub(super) servers: Option<NamedServers>,
    /// The service that the line starts.
    pub(super) service: Option<ServiceStart>,
    /// The names of operations and snapshots.
    pub(super) others: Vec<(NameUse, String)>,
}

impl NewNames {
    /// Returns the nodes that the line joins for these numbers. Those of a service come after all earlier nodes.
    pub(super) fn shifted(&self, kind: NodeKind, numbers: &Range<u32>) -> Range<u32> {
        let Some(service) = &self.service else { return numbers.clone() };
        let first = if kind.is_server() { service.first_server } else { service.first_client };
        first..first.saturating_add(numbers.end - numbers.start)
    }
}

/// Returns whether a text is a list of nodes and roles, separated by commas.
pub(super) fn names_nodes(text: &str) -> bool {
    text.split(',').all(|word| NodeId::of(word).is_some() || Role::of(word).is_some())
}

/// Returns the name that a line gives to servers, or tries to: `let old = leader`, `let old leader`, `old = leader`.
pub(super) fn name_given_by(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace();
    let name = match (words.next()?, words.next()?) {
        ("let", word) => word.split(['=', ':']).next()?,
        (word, "=") => word,
        _ => return None,
    };
    looks_like_a_name(name).then_some(name)
}

impl KnownNames {
    /// Defines the name of a `let` that has errors, so that its uses have none.
    pub(super) fn note_attempted_name(&mut self, line: &str) {
        if let Some(name) = name_given_by(line) {
            self.servers.entry(name.to_owned()).or_insert(NamedServers { name: name.to_owned(), is_single: true });
        }
    }

    /// Defines the names of a service and of its members.
    pub(super) fn note_service(&mut self, service: &NamedService) {
        let mut define = |name: String, is_single| {
            self.servers.insert(name.clone(), NamedServers { name, is_single });
        };
        for (member, _) in service.members() {
            define(member, true);
        }
        define(service.name.clone(), service.numbers.len() == 1);
        self.services.add(service);
    }

    /// Parses a word that stands for one fixed node: `1`, `s1`, `db2`, or `db` if that service has one server.
    pub(super) fn node_id(&self, word: &str) -> Option<NodeId> {
        if let Some(id) = NodeId::of(word) {
            return Some(id);
        }
        match self.services.resolve(word)[..] {
            [NodeName { kind, number }] => Some(NodeId { kind: Some(kind), number }),
            _ => None,
        }
    }

    /// Returns a node that the script has written as `word`.
    pub(super) fn reference_as(&self, name: NodeName, word: &str) -> NodeReference {
        let alias = if self.servers.contains_key(word) { Some(word.into()) } else { None };
        NodeReference { alias, ..self.nodes.reference(name) }
    }

    /// Returns whether two targets are certain to have a node in common.
    pub(super) fn overlap(&self, one: &Target, other: &Target) -> bool {
        let [ones, others] = [one, other].map(|target| match target {
            Target::Node(node) => vec![node.name],
            Target::Named(named) => self.services.resolve(&named.name),
            Target::Role(_) | Target::Except(_) => Vec::new(),
        });
        one == other || ones.iter().any(|node| others.contains(node))
    }

    /// Returns whether a text is a list of nodes, roles and names for servers, separated by commas.
    pub(super) fn are_targets(&self, text: &str) -> bool {
        text.split(',').all(|word| names_nodes(word) || self.servers.contains_key(word))
    }

    /// Returns the place where a name was first used in this way.
    pub(super) fn first_use(&self, name_use: NameUse, name: &str) -> Option<SourceSpan> {
        self.named.get(&(name_use, name.to_owned())).copied()
    }

    /// Returns the names of all operations that were begun.
    pub(super) fn operations(&self) -> impl Iterator<Item = &str> {
        self.named.keys().filter(|(name_use, _)| *name_use == NameUse::Begins).map(|(_, name)| name.as_str())
    }

    /// Gives the nodes that a line joins the current readers.
    pub(super) fn note_readers(&mut self, new: &NewNames) {
        for (node, _) in &new.joined {
            self.note_reader(node.name);
        }
        for (&kind, numbers) in &new.numbers {
            for number in new.shifted(kind, numbers) {
                self.note_reader(NodeName { kind, number });
            }
        }
    }

    fn note_reader(&mut self, node: NodeName) {
        // A client that joins another server keeps its program.
        if node.is_server() || !self.readers.contains_key(&node) {
            self.readers.insert(node, self.consoles.of(node.kind));
        }
    }

    /// Returns whether a client runs a user's program, or new ones would.
    pub(super) fn has_client_programs(&self) -> bool {
        self.consoles.clients != LineReader::BuiltIn
            || self.readers.iter().any(|(node, reader)| !node.is_server() && *reader != LineReader::BuiltIn)
    }

    /// Records a use of a name.
    pub(super) fn note(&mut self, name_use: NameUse, name: &str, place: SourceSpan) {
        self.named.entry((name_use, name.to_owned())).or_insert(place);
    }
}

/// The nodes that have joined so far.
///
/// Invariant: under [`Numbering::Common`] each number is there at most once.
#[derive(Clone, Debug, Default)]
pub(super) struct JoinedNodes {
    joined: BTreeMap<(u32, NodeKind), JoinedNode>,
    /// The meaning of a number, from here on. Under [`Numbering::PerKind`] it may stand for a server and a client.
    pub(super) numbering: Numbering,
    /// The numbers of the servers that listen at each port, as far as they are known.
    ports: BTreeMap<u32, BTreeSet<u32>>,
    /// Whether the nodes are there from the start, instead of joining by lines of a script.
    pub(super) is_standalone: bool,
}

/// A node as a word names it: by its number, or by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NodeId {
    /// The kind of the node, if the word is a name.
    pub(super) kind: Option<NodeKind>,
    /// The number of the node.
    pub(super) number: u32,
}

impl NodeId {
    /// Parses a number or a name. Services are refused, since scripts cannot name them.
    pub(super) fn of(word: &str) -> Option<Self> {
        if let Some(number) = parse_number(word) {
            return Some(Self { kind: None, number });
        }
        let name: NodeName = word.parse().ok()?;
        if name.service().is_some() {
            return None;
        }
        Some(Self { kind: Some(name.kind), number: name.number })
    }
}

/// A node as a word names it, and the kind that the parameter needs, if it needs one.
pub(super) type SoughtId = (NodeId, Option<NodeKind>);

/// A node with the place at which it first joined.
#[derive(Clone, Copy, Debug)]
pub(super) struct JoinedNode {
    /// The name of the node, with the kind as which it joined.
    pub(super) name: NodeName,
    /// The place at which it joined.
    pub(super) place: SourceSpan,
    /// Whether it was also joined as the other kind, or under a name of the other kind. That was reported.
    pub(super) doubtful: bool,
}

impl JoinedNodes {
    /// Returns the nodes of a standalone cluster: its servers, and the node of the console. No line joins them.
    pub(super) fn given(nodes: impl IntoIterator<Item = NodeName>, nowhere: SourceSpan) -> Self {
        let mut given = Self { numbering: Numbering::PerKind, is_standalone: true, ..Self::default() };
        for node in nodes {
            given.join(node, false, nowhere);
        }
        given
    }

    /// Returns the node that `id` names for a parameter that needs the kind `wanted`, or any kind. The result may be of
    /// another kind, which the caller reports.
    pub(super) fn find(&self, id: NodeId, wanted: Option<NodeKind>) -> Option<&JoinedNode> {
        let of_kind = |kind: NodeKind| self.joined.get(&(id.number, kind));
        match (self.numbering, self.kind_sought(id, wanted)) {
            (Numbering::PerKind, Some(kind)) => {
                // Servers that are named as Maelstrom does are servers too, so that `0` can stand for `n0`.
                let node = || if kind.is_server() { of_kind(NodeKind::Node) } else { None };
                id.kind.and_then(of_kind).or_else(|| of_kind(kind)).or_else(node)
            }
            (Numbering::Common, _) | (_, None) => self.first_of(id.number),
        }
    }

    /// Returns the kind of node that is meant: the kind that the parameter needs, or else that of the name. For a
    /// number that may be two nodes it is a server.
    pub(super) fn kind_sought(&self, id: NodeId, wanted: Option<NodeKind>) -> Option<NodeKind> {
        let otherwise = match self.numbering {
            Numbering::Common => None,
            Numbering::PerKind => Some(NodeKind::Server),
        };
        wanted.or(id.kind).or(otherwise)
    }

    /// Records that a server listens at a port.
    pub(super) fn listens(&mut self, server: NodeName, port: u16) {
        self.ports.entry(port.into()).or_default().insert(server.number);
    }

    /// Returns the server that listens at a port, if there is exactly one on all machines. If none is known, returns
    /// the server that has this port in the courses.
    pub(super) fn at_port(&self, port: u32) -> Option<&JoinedNode> {
        let number = match self.ports.get(&port) {
            Some(servers) if servers.len() > 1 => return None,
            Some(servers) => *servers.first()?,
            None if port < PORTS_APART || port > u16::MAX.into() => return None,
            None => port % PORTS_APART,
        };
        self.find(NodeId { kind: Some(NodeKind::Server), number }, None)
            .filter(|joined| joined.name.kind == NodeKind::Server)
    }

    /// Returns the node that already has this number, if that keeps the node `name` from joining.
    pub(super) fn conflicting_node(&self, name: NodeName) -> Option<&JoinedNode> {
        match self.numbering {
            Numbering::Common => self.first_of(name.number).filter(|first| first.name != name && !first.doubtful),
            Numbering::PerKind => None,
        }
    }

    fn first_of(&self, number: u32) -> Option<&JoinedNode> {
        self.joined.range((number, NodeKind::Server)..=(number, NodeKind::Client)).next().map(|(_, joined)| joined)
    }

    /// Returns the node that joined first.
    pub(super) fn first(&self) -> Option<&JoinedNode> {
        self.joined.values().min_by_key(|joined| joined.place.line)
    }

    /// Records that a line joins a node, perhaps under a name of the other kind.
    pub(super) fn join(&mut self, name: NodeName, is_misnamed: bool, place: SourceSpan) {
        // A number that is taken keeps its first kind, and becomes doubtful.
        let first = self.conflicting_node(name).map_or(name, |first| first.name);
        let new = JoinedNode { name: first, place, doubtful: false };
        let joined = self.joined.entry((first.number, first.kind)).or_insert(new);
        if first != name || is_misnamed {
            joined.doubtful = true;
        }
    }

    /// Returns all nodes that have joined, ordered by number.
    pub(super) fn iter(&self) -> impl Iterator<Item = NodeName> {
        self.joined.values().map(|joined| joined.name)
    }

    /// Returns the shortest text that stands for this node and no other.
    pub(super) fn text(&self, name: NodeName) -> String {
        self.reference(name).to_string()
    }

    /// Returns a node together with the numbering that determines its text.
    pub(super) fn reference(&self, name: NodeName) -> NodeReference {
        NodeReference { name, numbering: self.numbering, alias: None }
    }

    /// Returns the message about the unknown number of a node; `what` is the kind that was needed.
    pub(super) fn report_unknown(&self, what: &str, number: u32) -> String {
        format!("{what} {number} {} the cluster", if self.is_standalone { "is not in" } else { "has not joined" })
    }

    /// Returns the help for the unknown number of a node: a similar number, or the nodes of the kind `wanted`, or of
    /// any kind.
    pub(super) fn suggest(&self, number: u32, wanted: Option<NodeKind>) -> String {
        let fits = move |name: &NodeName| wanted.is_none_or(|kind| kind.is_server() == name.is_server());
        let fitting = || self.iter().filter(fits);
        let what = wanted.map_or_else(|| "node".to_owned(), |kind| kind.to_string());
        if let Some(similar) = with_similar_number(number, fitting()) {
            return format!("did you mean {}, which is a {what}?", self.text(similar));
        }
        let listed: Vec<_> = fitting().take(MAX_IDS_LISTED).map(|name| self.text(name)).collect();
        let more = fitting().count() - listed.len();
        let (none, one, several) = if self.is_standalone {
            ("is in the cluster", "in the cluster", "in the cluster")
        } else {
            ("has joined before this line", "that has joined", "that have joined")
        };
        match (listed.as_slice(), more) {
            ([], _) if self.joined.is_empty() => {
                format!("no {what} {none}; start nodes with `cluster servers=3 clients=2`")
            }
            ([], _) => format!("no {what} {none}"),
            ([only], _) => format!("the only {what} {one} is {only}"),
            (_, 0) => format!("the {what}s {several} are {}", listed.join(", ")),
            (_, _) => format!("the {what}s {several} are {} and {more} more", listed.join(", ")),
        }
    }
}

/// Returns the node of which `number` is probably a typo.
fn with_similar_number(number: u32, nodes: impl Iterator<Item = NodeName>) -> Option<NodeName> {
    let typed = number.to_string();
    if typed.len() < NEAR_ID_DIGITS {
        return None;
    }
    let numbers = nodes.map(|name| (name, name.number.to_string()));
    // A number whose length differs by two digits or more is hardly a typing error.
    let candidates: Vec<_> = numbers.filter(|(_, digits)| digits.len().abs_diff(typed.len()) <= 1).collect();
    let near = nearest(&typed, candidates.iter().map(|(_, digits)| digits.as_str()))?;
    let (name, _) = candidates.iter().find(|(_, digits)| digits == near)?;
    Some(*name)
}
