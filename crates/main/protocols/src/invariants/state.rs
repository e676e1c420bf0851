//! The state of a server, as far as the checker needs it.

use crate::invariants::protocol_types::ProtocolTypes;

/// The state of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerState<S: ProtocolTypes> {
    /// What the server has promised.
    pub promises: S::Promises,
    /// The number of entries that are decided.
    pub decided: usize,
    /// The server's log.
    pub log: Vec<S::Entry>,
    /// The server's role.
    pub role: ObservedRole<S::Number>,
}

/// The role of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ObservedRole<N> {
    /// The server follows.
    #[default]
    Follower,
    /// The server wants to lead, with a number that other servers may use as well.
    PreCandidate,
    /// The server wants to lead, with a number of its own.
    Candidate(N),
    /// The server leads.
    Leader(N),
}

impl<S: ProtocolTypes> Default for ServerState<S> {
    fn default() -> Self {
        Self { promises: S::Promises::default(), decided: 0, log: Vec::new(), role: ObservedRole::default() }
    }
}

impl<S: ProtocolTypes> ServerState<S> {
    /// Returns how many entries from the start of the log are the same as before.
    pub fn common_length(&self, before: &Self) -> usize {
        // `Rc` compares two blocks only if they are not the same one in memory.
        before.log.iter().zip(&self.log).take_while(|(one, other)| one == other).count()
    }

    /// Returns whether a part of the state has changed that has to be on the disk.
    pub fn differs_on_disk_from(&self, before: &Self) -> bool {
        self.promises != before.promises || self.log != before.log
    }
}
