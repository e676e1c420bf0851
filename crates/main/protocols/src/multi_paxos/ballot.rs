//! Ballots, which identify the attempts to lead.

use std::fmt;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::NodeName;

use crate::messages::read_term;

/// An attempt of a server to lead. Ballots are ordered by number, then by server, so no two servers share one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Ballot {
    /// Grows with each attempt to lead.
    #[serde(deserialize_with = "read_term")]
    pub number: u64,
    /// The server that leads with this ballot, or wants to.
    pub server: NodeName,
}

impl Ballot {
    /// Returns the ballot of a server that has not raised one. The first leader of a cluster leads with this ballot.
    pub const fn first(server: NodeName) -> Self {
        Self { number: 0, server }
    }

    /// Returns the ballot of `server` with the next number.
    pub fn next(self, server: NodeName) -> Self {
        Self { number: self.number + 1, server }
    }
}

/// Writes a ballot as `3.s1`.
impl fmt::Display for Ballot {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.number, self.server)
    }
}
