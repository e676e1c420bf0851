//! Names of nodes: `s1` is the server that joined as 1, `c7` the client that joined as 7.
//!
//! A node has the same name on the wire, in scripts and in transcripts. Only a message that
//! [`NamedServices`](super::NamedServices) renders calls a server by its name in its service.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::de::{Deserialize, Deserializer, Error as _, Visitor};
use serde::ser::{Serialize, Serializer};

use crate::base::aliases::alias_of;
use crate::base::text::is_digits;

/// The kind of a node, which begins its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NodeKind {
    /// A server, which holds a replica.
    Server,
    /// A server that is named as Maelstrom names nodes: `n0`.
    Node,
    /// A client, which sends requests to servers on behalf of a user.
    Client,
    /// A service of Maelstrom, which servers may send requests to, such as `lin-kv`.
    Service,
}

/// The names of the services. The index of a name is the service's [`NodeName::number`].
const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

impl NodeKind {
    /// The number of kinds.
    pub(super) const COUNT: usize = Self::Service as usize + 1;

    /// Returns the text that begins the names of this kind. Only services have names of their own instead.
    pub fn letter(self) -> &'static str {
        match self {
            Self::Server => "s",
            Self::Node => "n",
            Self::Client => "c",
            Self::Service => "service ",
        }
    }

    /// Returns whether nodes of this kind hold a replica.
    pub fn is_server(self) -> bool {
        matches!(self, Self::Server | Self::Node)
    }
}

impl fmt::Display for NodeKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Server => "server",
            Self::Node => "node",
            Self::Client => "client",
            Self::Service => "service",
        })
    }
}

/// A node's name. Names are ordered by kind, then by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct NodeName {
    /// The kind of the node.
    pub kind: NodeKind,
    /// The number with which the script joined the node. For a service, its index among all services.
    pub number: u32,
}

impl Ord for NodeName {
    fn cmp(&self, other: &Self) -> Ordering {
        // One comparison of integers instead of two: a simulation looks names up at each event.
        let sort_key = |name: &Self| (name.kind as u64) << 32 | u64::from(name.number);
        sort_key(self).cmp(&sort_key(other))
    }
}

impl PartialOrd for NodeName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl NodeName {
    /// Returns the name of the server that joined as `number`.
    pub const fn server(number: u32) -> Self {
        Self { kind: NodeKind::Server, number }
    }

    /// Returns the name of the client that joined as `number`.
    pub const fn client(number: u32) -> Self {
        Self { kind: NodeKind::Client, number }
    }

    /// Returns the name of the server that Maelstrom calls `n` followed by `number`.
    pub const fn node(number: u32) -> Self {
        Self { kind: NodeKind::Node, number }
    }

    /// Returns the names of all services.
    pub fn services() -> impl Iterator<Item = Self> {
        (0..).zip(SERVICES).map(|(number, _)| Self { kind: NodeKind::Service, number })
    }

    /// Appends the name to `text`.
    pub fn write_onto(self, text: &mut Vec<u8>) {
        let mut digits = itoa::Buffer::new();
        for part in self.parts(&mut digits) {
            text.extend_from_slice(part.as_bytes());
        }
    }

    /// Returns the name in two parts, of which the second may be empty. Its digits are written to `digits`, without an
    /// allocation.
    fn parts(self, digits: &mut itoa::Buffer) -> [&str; 2] {
        match self.service() {
            Some(name) => [name, ""],
            None => [self.kind.letter(), digits.format(self.number)],
        }
    }

    /// Returns the name as messages to users write it: `server 1`.
    pub fn in_words(self) -> String {
        match self.service() {
            Some(name) => format!("the service {name}"),
            None => self.alias().unwrap_or_else(|| format!("{} {}", self.kind, self.number)),
        }
    }

    /// Returns the node's own name, such as `s4`, also in a message in which it would be `db2`.
    pub fn id(self) -> impl fmt::Display {
        OwnName(self)
    }

    fn alias(self) -> Option<String> {
        if self.kind == NodeKind::Server { alias_of(self.number) } else { None }
    }

    /// Returns whether the node is a server.
    pub fn is_server(self) -> bool {
        self.kind.is_server()
    }

    /// Returns the service's own name, such as `lin-kv`. `None` if the node is not a service.
    pub fn service(self) -> Option<&'static str> {
        if self.kind == NodeKind::Service { SERVICES.get(self.number as usize).copied() } else { None }
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.alias() {
            Some(alias) => formatter.write_str(&alias),
            None => fmt::Display::fmt(&OwnName(*self), formatter),
        }
    }
}

/// Displays a name without looking up its alias.
struct OwnName(NodeName);

impl fmt::Display for OwnName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut digits = itoa::Buffer::new();
        let [prefix, number] = self.0.parts(&mut digits);
        formatter.write_str(prefix)?;
        formatter.write_str(number)
    }
}

/// The error of a string that is no node's name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a valid node name; expected `s`, `n` or `c` followed by a number, such as s1 or c7")]
pub struct NotANodeName(pub String);

impl FromStr for NodeName {
    type Err = NotANodeName;

    fn from_str(text: &str) -> Result<Self, NotANodeName> {
        let kind = match text.as_bytes().first() {
            Some(b's') => Some(NodeKind::Server),
            Some(b'n') => Some(NodeKind::Node),
            Some(b'c') => Some(NodeKind::Client),
            Some(_) | None => None,
        };
        if let Some(kind) = kind
            && let Some(number) = parse_number(&text[1..])
        {
            return Ok(Self { kind, number });
        }
        let service = Self::services().find(|service| service.service() == Some(text));
        service.ok_or_else(|| NotANodeName(text.to_owned()))
    }
}

/// Parses a node's number: decimal, without sign, spaces or leading zeros, so that each node has exactly one name.
pub fn parse_number(digits: &str) -> Option<u32> {
    let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
    if has_leading_zero || !is_digits(digits) {
        return None;
    }
    digits.parse().ok()
}

/// Writes the name as text in JSON, and as kind and number in binary formats.
impl Serialize for NodeName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(&self.id())
        } else {
            // Logs on disk hold these codes. Those of clients and servers equal the bytes of a `bool`, which old logs
            // have there.
            let kind: u8 = match self.kind {
                NodeKind::Client => 0,
                NodeKind::Server => 1,
                NodeKind::Node => 2,
                NodeKind::Service => 3,
            };
            (kind, self.number).serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for NodeName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            let (kind, number): (u8, u32) = Deserialize::deserialize(deserializer)?;
            let kind = match kind {
                0 => NodeKind::Client,
                1 => NodeKind::Server,
                2 => NodeKind::Node,
                3 => NodeKind::Service,
                _ => return Err(D::Error::custom("unknown kind of node")),
            };
            return Ok(Self { kind, number });
        }
        struct NameVisitor;
        impl Visitor<'_> for NameVisitor {
            type Value = NodeName;
            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("a node name such as s1 or c7")
            }
            fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<NodeName, E> {
                text.parse().map_err(E::custom)
            }
        }
        deserializer.deserialize_str(NameVisitor).map_err(D::Error::custom)
    }
}

/// One lifetime of a node, from its start to its end: the number of earlier starts, so 0 for the first incarnation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
#[serde(transparent)]
pub struct Incarnation(pub u32);

impl Incarnation {
    /// Returns the next incarnation. `None` if its number would not fit.
    pub fn next(self) -> Option<Self> {
        self.0.checked_add(1).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_round_trips_through_text_and_binary() {
        let service = "lin-tso".parse().unwrap();
        for name in
            [NodeName::server(0), NodeName::client(8021), NodeName::node(3), service, NodeName::server(u32::MAX)]
        {
            assert_eq!(name.to_string().parse(), Ok(name));
            let bytes = postcard::to_stdvec(&name).unwrap();
            assert_eq!(postcard::from_bytes(&bytes), Ok(name));
        }
    }

    /// Logs and connections held these bytes before there were other kinds of nodes.
    #[test]
    fn binary_encoding_is_backward_compatible() {
        assert_eq!(postcard::to_stdvec(&NodeName::server(5)), postcard::to_stdvec(&(true, 5_u32)));
        assert_eq!(postcard::to_stdvec(&NodeName::client(5)), postcard::to_stdvec(&(false, 5_u32)));
    }

    #[test]
    fn malformed_name_is_rejected() {
        for text in ["", "s", "s+1", "s 1", "s01", "m1", "1", "s4294967296", "s1x", "é1"] {
            assert!(text.parse::<NodeName>().is_err(), "{text}");
        }
    }
}
