//! References of a script: to parts of its own text, to nodes by name, and to servers by role.
//!
//! ```text
//! s1           that server
//! 0,1          these two
//! leader       the server that leads when the command is executed
//! majority     more than half of the servers, drawn at random
//! db, db2      the servers of a named service, and the second of them
//! old          the servers to which an earlier line gave this name
//! all except old   the other servers
//! ```
//!
//! Deliberately missing: which servers have which role (known only when a script runs).

use std::fmt;
use std::ops::Range;

use splitbrain_core::base::NodeName;

/// A place in a script: a part of one line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceSpan {
    /// The number of the line, from 1.
    pub line: usize,
    /// The first byte of the part, within the line.
    pub start: usize,
    /// The byte after the part, within the line.
    pub end: usize,
}

impl SourceSpan {
    /// Returns the bytes within the line.
    #[must_use]
    pub fn range(&self) -> Range<usize> {
        self.start..self.end
    }
}

/// The word between the ends of links that are meant in one direction only.
pub(super) const ARROW: &str = "->";

/// The word before the servers that a list leaves out. It can be a key, but not a name for servers.
pub(super) const EXCEPT: &str = "except";

/// A node that a script names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeReference {
    /// The node.
    pub name: NodeName,
    /// The numbering at that place of the script, which determines the node's text.
    pub numbering: Numbering,
    /// The name from a service by which the script calls the node here, such as `db2`.
    pub alias: Option<Box<str>>,
}

/// Writes the canonical text of the node, which stands for no other: its number, or its name if the number may be two
/// nodes.
impl fmt::Display for NodeReference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(alias) = &self.alias {
            return formatter.write_str(alias);
        }
        match self.numbering {
            Numbering::Common => write!(formatter, "{}", self.name.number),
            Numbering::PerKind => write!(formatter, "{}", self.name),
        }
    }
}

/// The meaning of a node's number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Numbering {
    /// All nodes share one set of numbers: a number is a server or a client.
    #[default]
    Common,
    /// Servers and clients are numbered separately: a number may be one of each.
    PerKind,
}

/// A node, or servers that are only known when the command is executed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// A single node.
    Node(NodeReference),
    /// The servers of this role.
    Role(Role),
    /// The servers to which the script has given a name.
    Named(NamedServers),
    /// The nodes of one list that are not in another.
    Except(Exclusion),
}

/// `A except B`. Neither list contains another exclusion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exclusion {
    /// The list before `except`. Its roles choose among the servers that are not excluded.
    pub candidates: Box<[Target]>,
    /// The list after `except`.
    pub excluded: Box<[Target]>,
}

impl Exclusion {
    /// Returns the targets of both lists.
    pub fn targets(&self) -> impl Iterator<Item = &Target> {
        self.candidates.iter().chain(&self.excluded)
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {EXCEPT} {}", join_targets(&self.candidates, ","), join_targets(&self.excluded, ","))
    }
}

impl Target {
    /// Returns whether the target stands for at most one node in every run.
    #[must_use]
    pub fn is_single(&self) -> bool {
        match self {
            Self::Node(_) => true,
            Self::Role(role) => matches!(role, Role::Random | Role::Leader | Role::Follower),
            Self::Named(named) => named.is_single,
            Self::Except(exclusion) => matches!(&*exclusion.candidates, [only] if only.is_single()),
        }
    }

    /// Returns the node, if it is known before the run.
    #[must_use]
    pub fn fixed_node(&self) -> Option<NodeName> {
        match self {
            Self::Node(reference) => Some(reference.name),
            Self::Role(_) | Self::Named(_) | Self::Except(_) => None,
        }
    }

    /// Returns the roles that the target mentions.
    #[must_use]
    pub fn roles(&self) -> Vec<Role> {
        match self {
            Self::Node(_) | Self::Named(_) => Vec::new(),
            Self::Role(role) => vec![*role],
            Self::Except(exclusion) => exclusion.targets().flat_map(Self::roles).collect(),
        }
    }
}

/// A name for servers. Only the run knows which they are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedServers {
    /// The name.
    pub name: String,
    /// Whether it stands for at most one server in every run.
    pub is_single: bool,
}

/// The name of a new service, and the numbers at which the nodes of its line begin.
#[derive(Clone, Debug)]
pub struct ServiceStart {
    /// The name.
    pub name: String,
    /// The number of its first server.
    pub first_server: u32,
    /// The number of the first client that joins with it.
    pub first_client: u32,
}

/// A role of servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Every server.
    All,
    /// The smallest majority of the servers, drawn at random.
    Majority,
    /// The servers outside of the majority that the same command draws.
    Minority,
    /// One server, drawn at random.
    Random,
    /// The server that leads.
    Leader,
    /// One server other than the leader, drawn at random.
    Follower,
    /// All servers except the leader.
    Followers,
}

impl Role {
    /// Every role, in the order in which errors list them.
    pub const EVERY: [Self; 7] =
        [Self::All, Self::Majority, Self::Minority, Self::Random, Self::Leader, Self::Follower, Self::Followers];

    /// Returns the word for the role.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Majority => "majority",
            Self::Minority => "minority",
            Self::Random => "random",
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Followers => "followers",
        }
    }

    /// Returns the role for a word.
    #[must_use]
    pub fn of(word: &str) -> Option<Self> {
        Self::EVERY.into_iter().find(|role| role.word() == word)
    }

    /// Returns whether the role only exists in a protocol with a leader.
    #[must_use]
    pub fn needs_a_leader(self) -> bool {
        match self {
            Self::Leader | Self::Follower | Self::Followers => true,
            Self::All | Self::Majority | Self::Minority | Self::Random => false,
        }
    }
}

/// Writes the canonical text of the target, which stands for no other.
impl fmt::Display for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(reference) => write!(formatter, "{reference}"),
            Self::Role(role) => formatter.write_str(role.word()),
            Self::Named(named) => formatter.write_str(&named.name),
            Self::Except(exclusion) => write!(formatter, "{exclusion}"),
        }
    }
}

/// Returns the text of several targets with a separator between them.
pub(super) fn join_targets(targets: &[Target], separator: &str) -> String {
    targets.iter().map(Target::to_string).collect::<Vec<_>>().join(separator)
}

/// Returns whether a word is a name, such as a role or a message type, where a node is possible too. Words that look
/// like the number or name of a node are taken as one, even if they are not valid.
pub(super) fn looks_like_a_name(word: &str) -> bool {
    let number = word.strip_prefix(['s', 'n', 'c']).unwrap_or(word);
    word.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && !word.contains(',')
        && !number.starts_with(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_round_trips() {
        for role in Role::EVERY {
            assert_eq!(Role::of(role.word()), Some(role));
        }
        assert_eq!((Role::of("s1"), Role::of("Leader"), Role::of("")), (None, None, None));
    }

    #[test]
    fn node_id_is_not_a_name() {
        for word in ["write", "read_ok", "AppendEntries", "append-entries", "stop", "c", "_"] {
            assert!(looks_like_a_name(word), "{word}");
        }
        for word in ["s1", "c7", "0", "01", "s1x", "1,2", "s1,s2", "*", "->", "-1", ""] {
            assert!(!looks_like_a_name(word), "{word}");
        }
    }
}
