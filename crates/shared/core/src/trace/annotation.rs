//! Facts that help people to read a run: why an operation was made, and what the servers have shown of their state.
//!
//! They are not events, so they change neither the numbers of events nor the trace hash. The saved trace has them as
//! fields of the next event.

use serde::{Deserialize, Serialize};

use crate::base::{NodeName, Time};

/// A fact that the saved trace adds to the next event.
#[derive(Clone, Debug)]
pub enum Annotation {
    /// The next event begins an operation or a command, for this purpose.
    Purpose(Purpose),
    /// The master has read the state of servers.
    StateRead(StateRead),
}

/// Why a client operation is made, or a command is run at a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// The master wants to know something: whether servers serve, or what they hold.
    Probe,
    /// An `expect` repeats its last attempt, whose result was not the wanted one.
    Retry,
    /// The script asks for it. Also stands for the purposes of later releases.
    #[default]
    #[serde(other)]
    Script,
}

/// One part of the state of some servers, which were asked together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateRead {
    /// When the last server had responded.
    pub at: Time,
    /// The part that was read.
    pub part: ReadPart,
    /// The servers that have shown it.
    pub servers: Vec<ServerDump>,
}

/// A part of a server's state that can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadPart {
    /// The keys with their values, in ascending order of the keys.
    Store,
    /// The blocks, each after its height.
    Chain,
}

/// What one server has shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerDump {
    /// The server.
    pub node: NodeName,
    /// The first entries: a key and its value, or a height and its block.
    pub entries: Vec<(String, String)>,
    /// The number of all entries.
    pub count: usize,
}

impl ServerDump {
    /// The most bytes of entries in a dump. A check that waits reads the whole state again and again.
    const MAX_BYTES: usize = 16 * 1024;

    /// Returns a dump with as many of the first entries as fit.
    #[must_use]
    pub fn new(node: NodeName, mut entries: Vec<(String, String)>) -> Self {
        let count = entries.len();
        let mut bytes = 0;
        entries.retain(|(name, value)| {
            bytes += name.len() + value.len();
            bytes <= Self::MAX_BYTES
        });
        Self { node, entries, count }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_dump_keeps_its_beginning_and_its_count() {
        let entries = [1, ServerDump::MAX_BYTES, 1].map(|length| ("k".to_owned(), "v".repeat(length)));
        let dump = ServerDump::new(NodeName::server(1), entries.to_vec());
        assert_eq!(dump.entries, entries[..1]);
        assert_eq!(dump.count, 3);
    }
}
