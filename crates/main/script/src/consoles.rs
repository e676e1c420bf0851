//! Says who reads a line such as `s1: TEXT`: splitbrain, or the node's own program.

use splitbrain_core::base::NodeKind;

/// Who reads the lines for servers and for clients, from some line of a script on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Consoles {
    /// The reader of lines for servers.
    pub servers: LineReader,
    /// The reader of lines for clients.
    pub clients: LineReader,
}

/// Who reads the lines for a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LineReader {
    /// Each line is a built-in console command.
    #[default]
    BuiltIn,
    /// The program gets each line that does not start with the name of a built-in console command.
    Both,
    /// The program gets each line.
    Program,
}

impl Consoles {
    /// Returns whether nodes are hosts with a network. Exactly their programs can read lines.
    pub(super) fn are_on_hosts(self) -> bool {
        self.servers != LineReader::BuiltIn
    }

    pub(super) fn of(self, kind: NodeKind) -> LineReader {
        if kind.is_server() { self.servers } else { self.clients }
    }
}
