//! The result of reading the state of a server, and ways to describe it.

use splitbrain_core::base::{NodeName, counted, limits};
use splitbrain_core::ledger::BlockRecord;
use splitbrain_core::store::Value;

use splitbrain_orchestrator::{Quoted, ShownBlock};

/// A part of a server's state, or the reason why it cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Inspected<T> {
    /// The part.
    Shown(T),
    /// The server does not show this part.
    NotShown,
    /// The server is paused.
    Paused,
    /// The server is dead.
    Dead,
    /// A server with sockets was asked, and did not show the part. The text says why.
    Failed(String),
}

impl<T> Inspected<T> {
    /// Returns the part, or in words why it cannot be read.
    pub fn shown(self) -> Result<T, String> {
        match self {
            Self::Shown(part) => Ok(part),
            Self::NotShown => Err("does not report this state".to_owned()),
            Self::Paused => Err("is paused".to_owned()),
            Self::Dead => Err("is dead".to_owned()),
            Self::Failed(reason) => Err(format!("could not show this state: {reason}")),
        }
    }

    /// Converts the part, if it was read.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Inspected<U> {
        self.and_then(|part| Inspected::Shown(convert(part)))
    }

    /// Replaces the part by another result, if it was read.
    pub fn and_then<U>(self, convert: impl FnOnce(T) -> Inspected<U>) -> Inspected<U> {
        match self {
            Self::Shown(part) => convert(part),
            Self::NotShown => Inspected::NotShown,
            Self::Paused => Inspected::Paused,
            Self::Dead => Inspected::Dead,
            Self::Failed(reason) => Inspected::Failed(reason),
        }
    }
}

/// The keys of a store in canonical form, in ascending order, with their values. A user's own server may show a key
/// twice.
pub type StoreEntries = Vec<(String, Value)>;

/// Groups servers with equal state. The groups are in the order of their first servers.
pub fn group_equal<T: PartialEq>(holdings: Vec<(NodeName, T)>) -> Vec<(Vec<NodeName>, T)> {
    let mut groups: Vec<(Vec<NodeName>, T)> = Vec::new();
    for (server, holding) in holdings {
        match groups.iter_mut().find(|(_, known)| *known == holding) {
            Some((servers, _)) => servers.push(server),
            None => groups.push((vec![server], holding)),
        }
    }
    groups
}

/// Returns the names of servers as a list: `s1, s2`.
pub fn names(servers: &[NodeName]) -> String {
    servers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Returns the block with this index in words: `1 put color blue (c1, request 1)`.
pub fn describe_block(index: usize, block: &ShownBlock) -> String {
    match block {
        ShownBlock::Record(BlockRecord { height, operation, client, request, .. }) => {
            format!("{height} {operation} ({client}, request {request})")
        }
        ShownBlock::Text(text) => format!("{} {text}", block.height(index)),
    }
}

/// Returns the first lines of a list, and a last line with the number of lines that are left out. `count` is the length
/// of the whole list, of which `lines` may be only the beginning. `unit` is what a line describes, such as `key`.
pub fn first_lines(mut lines: Vec<String>, count: usize, unit: &str) -> Vec<String> {
    lines.truncate(limits::STATE_LINES_SHOWN);
    let more = count - lines.len();
    if more > 0 {
        lines.push(format!("... and {} more", counted(more as u64, unit)));
    }
    lines
}

/// Shortens a text and escapes its control characters, because it may be long or come from a user's own program.
pub fn quoted(text: &str) -> String {
    Quoted::new(text.as_bytes()).to_string()
}
