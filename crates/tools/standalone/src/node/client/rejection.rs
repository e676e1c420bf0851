//! Decides when a client gives up because servers reject it.
//!
//! A client that no server has admitted yet gives up when all servers that it can reach reject it: its own options are
//! probably wrong. Once it was admitted, it takes a majority, so that one misconfigured server does not end it while
//! the others restart. A client that is connected to any server never gives up.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::NodeName;

/// The results of a client's attempts to connect.
#[derive(Debug)]
pub struct Rejections {
    servers: usize,
    was_admitted: bool,
    /// The servers whose last attempt ended in a refusal, with its text.
    refused: BTreeMap<NodeName, String>,
    /// The servers whose last attempt failed otherwise, after the first refusal. An earlier failure is no evidence,
    /// because that server may have started together with the one that refuses.
    unreachable: BTreeSet<NodeName>,
}

impl Rejections {
    /// Returns the state before the first attempt, in a cluster of this size.
    pub fn new(servers: usize) -> Self {
        Self { servers, was_admitted: false, refused: BTreeMap::new(), unreachable: BTreeSet::new() }
    }

    /// Notes that a server has admitted the client.
    pub fn note_admitted(&mut self, server: NodeName) {
        self.was_admitted = true;
        self.refused.remove(&server);
        self.unreachable.remove(&server);
    }

    /// Notes that a server has refused the client, or the client has refused what runs at the server's address.
    pub fn note_refused(&mut self, server: NodeName, refusal: String) {
        if self.refused.is_empty() {
            self.unreachable.clear();
        }
        self.unreachable.remove(&server);
        self.refused.insert(server, refusal);
    }

    /// Notes that an attempt failed without a refusal.
    pub fn note_unreachable(&mut self, server: NodeName) {
        self.refused.remove(&server);
        self.unreachable.insert(server);
    }

    /// Returns a refusal that is still in force.
    pub fn any(&self) -> Option<&str> {
        self.refused.values().next().map(String::as_str)
    }

    /// Returns whether the client was refused and never admitted. The next attempts then either admit it or end it.
    pub fn is_undecided(&self) -> bool {
        !self.was_admitted && !self.refused.is_empty()
    }

    /// Returns a refusal if the client has to give up.
    pub fn fatal(&self) -> Option<&str> {
        let have_all_failed = self.refused.len() + self.unreachable.len() == self.servers;
        let are_enough = !self.was_admitted || 2 * self.refused.len() > self.servers;
        if have_all_failed && are_enough { self.any() } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_gives_up_only_when_no_server_is_left_to_admit_it() {
        // Each word is an attempt at one of three servers: admitted, refused or unreachable.
        for (attempts, gives_up) in [
            ("r1 r2 r3", true),
            ("r1 r2", false),
            ("r1 u2 u3", true),
            ("u1 u2 u3", false),
            ("u2 u3 r1", false),
            ("u2 u3 r1 u2 r1 u3", true),
            ("r1 u1 u2 u3", false),
            ("r1 r2 a3", false),
            ("r1 r2 a3 u3", true),
            ("r1 a2 a3 u2 u3", false),
            ("a1 a2 a3 r1 r2 r3", true),
            ("r1 r2 u3 a1", false),
        ] {
            let mut rejections = Rejections::new(3);
            for attempt in attempts.split(' ') {
                let server = NodeName::server(attempt[1..].parse().unwrap());
                match &attempt[..1] {
                    "a" => rejections.note_admitted(server),
                    "r" => rejections.note_refused(server, "no".to_owned()),
                    _ => rejections.note_unreachable(server),
                }
            }
            assert_eq!(rejections.fatal().is_some(), gives_up, "{attempts}");
        }
    }
}
