//! Keeps the names that a script has defined so far: nodes that joined, names for servers, operations, snapshots.
//!
//! At first all nodes share one set of numbers: a number is a server or a client. A number that was joined as both is
//! *doubtful*: that was reported once, and later lines may use it either way, so that one error does not cause
//! twenty. After a command that joins nodes by their count, or by a name whose number is taken, servers and clients
//! are numbered separately, and a number may be one of each.
//!
//! Deliberately missing: whether a node is alive, and the results of operations.

mod joined_nodes;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use splitbrain_core::base::{NamedService, NamedServices, NodeKind, NodeName};

use crate::consoles::{Consoles, LineReader};
use crate::may::without_may;
use crate::reference::{NamedServers, NodeReference, Role, ServiceStart, SourceSpan, Target, looks_like_a_name};

pub(super) use joined_nodes::{JoinedNode, JoinedNodes, NodeId, SoughtId};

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
    /// Whether a line has given clients a driver.
    pub(super) has_driver: bool,
    /// The names of the declared actions.
    pub(super) actions: BTreeSet<String>,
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
    let mut words = without_may(line).split_whitespace();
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
        self.has_driver
            || self.consoles.clients != LineReader::BuiltIn
            || self.readers.iter().any(|(node, reader)| !node.is_server() && *reader != LineReader::BuiltIn)
    }

    /// Records a use of a name.
    pub(super) fn note(&mut self, name_use: NameUse, name: &str, place: SourceSpan) {
        // The name of an operation that was awaited may be given to another one.
        if name_use == NameUse::Begins && self.named.remove(&(NameUse::Awaits, name.to_owned())).is_some() {
            self.named.remove(&(NameUse::Begins, name.to_owned()));
        }
        self.named.entry((name_use, name.to_owned())).or_insert(place);
    }
}
