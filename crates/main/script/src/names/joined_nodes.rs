//! Keeps the nodes that have joined, and finds the one that a number, a name or a port stands for.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::identity::parse_number;
use splitbrain_core::base::{NodeKind, NodeName};

use crate::nearest::nearest;
use crate::reference::{NodeReference, Numbering, SourceSpan};

/// The most nodes that a help lists.
const MAX_IDS_LISTED: usize = 10;

/// The fewest digits of a number for which a similar one is suggested. Shorter numbers are similar to all others.
const NEAR_ID_DIGITS: usize = 3;

/// The distance between the ports of one server in the courses, which add a multiple of this to the server's number:
/// server 1 listens at 1001, 5001 and 9001.
const PORTS_APART: u32 = 1000;

/// The nodes that have joined so far.
///
/// Invariant: under [`Numbering::Common`] each number is there at most once.
#[derive(Clone, Debug, Default)]
pub(crate) struct JoinedNodes {
    joined: BTreeMap<(u32, NodeKind), JoinedNode>,
    /// The meaning of a number, from here on. Under [`Numbering::PerKind`] it may stand for a server and a client.
    pub(crate) numbering: Numbering,
    /// The numbers of the servers that listen at each port, as far as they are known.
    ports: BTreeMap<u32, BTreeSet<u32>>,
    /// Whether the nodes are there from the start, instead of joining by lines of a script.
    pub(crate) is_standalone: bool,
}

/// A node as a word names it: by its number, or by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeId {
    /// The kind of the node, if the word is a name.
    pub(crate) kind: Option<NodeKind>,
    /// The number of the node.
    pub(crate) number: u32,
}

impl NodeId {
    /// Parses a number or a name. Services are refused, since scripts cannot name them.
    pub(crate) fn of(word: &str) -> Option<Self> {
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
pub(crate) type SoughtId = (NodeId, Option<NodeKind>);

/// A node with the place at which it first joined.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JoinedNode {
    /// The name of the node, with the kind as which it joined.
    pub(crate) name: NodeName,
    /// The place at which it joined.
    pub(crate) place: SourceSpan,
    /// Whether it was also joined as the other kind, or under a name of the other kind. That was reported.
    pub(crate) doubtful: bool,
}

impl JoinedNodes {
    /// Returns the nodes of a standalone cluster: its servers, and the node of the console. No line joins them.
    pub(crate) fn given(nodes: impl IntoIterator<Item = NodeName>, nowhere: SourceSpan) -> Self {
        let mut given = Self { numbering: Numbering::PerKind, is_standalone: true, ..Self::default() };
        for node in nodes {
            given.join(node, false, nowhere);
        }
        given
    }

    /// Returns the node that `id` names for a parameter that needs the kind `wanted`, or any kind. The result may be of
    /// another kind, which the caller reports.
    pub(crate) fn find(&self, id: NodeId, wanted: Option<NodeKind>) -> Option<&JoinedNode> {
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
    pub(crate) fn kind_sought(&self, id: NodeId, wanted: Option<NodeKind>) -> Option<NodeKind> {
        let otherwise = match self.numbering {
            Numbering::Common => None,
            Numbering::PerKind => Some(NodeKind::Server),
        };
        wanted.or(id.kind).or(otherwise)
    }

    /// Records that a server listens at a port.
    pub(crate) fn listens(&mut self, server: NodeName, port: u16) {
        self.ports.entry(port.into()).or_default().insert(server.number);
    }

    /// Returns the server that listens at a port, if there is exactly one on all machines. If none is known, returns
    /// the server that has this port in the courses.
    pub(crate) fn at_port(&self, port: u32) -> Option<&JoinedNode> {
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
    pub(crate) fn conflicting_node(&self, name: NodeName) -> Option<&JoinedNode> {
        match self.numbering {
            Numbering::Common => self.first_of(name.number).filter(|first| first.name != name && !first.doubtful),
            Numbering::PerKind => None,
        }
    }

    fn first_of(&self, number: u32) -> Option<&JoinedNode> {
        self.joined.range((number, NodeKind::Server)..=(number, NodeKind::Client)).next().map(|(_, joined)| joined)
    }

    /// Returns the node that joined first.
    pub(crate) fn first(&self) -> Option<&JoinedNode> {
        self.joined.values().min_by_key(|joined| joined.place.line)
    }

    /// Records that a line joins a node, perhaps under a name of the other kind.
    pub(crate) fn join(&mut self, name: NodeName, is_misnamed: bool, place: SourceSpan) {
        // A number that is taken keeps its first kind, and becomes doubtful.
        let first = self.conflicting_node(name).map_or(name, |first| first.name);
        let new = JoinedNode { name: first, place, doubtful: false };
        let joined = self.joined.entry((first.number, first.kind)).or_insert(new);
        if first != name || is_misnamed {
            joined.doubtful = true;
        }
    }

    /// Returns all nodes that have joined, ordered by number.
    pub(crate) fn iter(&self) -> impl Iterator<Item = NodeName> {
        self.joined.values().map(|joined| joined.name)
    }

    /// Returns the shortest text that stands for this node and no other.
    pub(crate) fn text(&self, name: NodeName) -> String {
        self.reference(name).to_string()
    }

    /// Returns a node together with the numbering that determines its text.
    pub(crate) fn reference(&self, name: NodeName) -> NodeReference {
        NodeReference { name, numbering: self.numbering, alias: None }
    }

    /// Returns the message about the unknown number of a node; `what` is the kind that was needed.
    pub(crate) fn report_unknown(&self, what: &str, number: u32) -> String {
        format!("{what} {number} {} the cluster", if self.is_standalone { "is not in" } else { "has not joined" })
    }

    /// Returns the help for the unknown number of a node: a similar number, or the nodes of the kind `wanted`, or of
    /// any kind.
    pub(crate) fn suggest(&self, number: u32, wanted: Option<NodeKind>) -> String {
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
