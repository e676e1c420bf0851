//! Founds a cluster: decides when its servers can start, and detects servers that have lost their disk.
//!
//! Each disk has a random number, drawn when a server first finds its directory empty. When all servers of the cluster
//! are connected, each of them saves the numbers of all disks: the founding record. From then on they are members. A
//! server whose disk is not in the record has lost an earlier disk, or was absent when the cluster was founded. It may
//! have lost promises (votes, accepted ballots), so it is a learner forever.
//!
//! Servers that found the cluster at the same time save equal records, because a record contains only the numbers. With
//! `--found` a server waits only for a majority. Then two records may differ, and are merged. That is safe, because
//! both name only disks from the time before there were members.
//!
//! Deliberately missing: changes of membership.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::node::cluster::ClusterAddresses;
use splitbrain_core::base::NodeName;

/// The random number of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskNumber(pub u64);

/// The founding record: the disk with which each member started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The disks of the members that were connected when the cluster was founded.
    pub disks: BTreeMap<NodeName, DiskNumber>,
}

/// What a server tells other servers about its disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskStanding {
    /// The number of the disk.
    pub disk: DiskNumber,
    /// The founding record on the disk, if the cluster is founded.
    pub founding: Option<Founding>,
}

/// How many servers have to be connected to found a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quorum {
    /// All configured servers.
    All,
    /// A majority of the configured servers: `--found`.
    Majority,
}

/// Two servers of one cluster belong to different foundings: their records name different disks for one member.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the peer belongs to a separately bootstrapped cluster, in which {server} started with a different data directory"
)]
pub struct FoundingConflict {
    server: String,
}

/// What a server knows about the founding of its cluster.
#[derive(Debug)]
pub struct Founders {
    name: NodeName,
    cluster: ClusterAddresses,
    /// The number of this server's own disk, and the founding record on it.
    pub standing: DiskStanding,
    /// How many servers have to be connected to found the cluster.
    pub quorum: Quorum,
    /// The disks of the connected servers without a founding record.
    blank: BTreeMap<NodeName, DiskNumber>,
}

impl Founders {
    /// Returns what the server `name` knows when no other server is connected.
    #[must_use]
    pub fn new(name: NodeName, cluster: &ClusterAddresses, standing: DiskStanding, quorum: Quorum) -> Self {
        Self { name, cluster: cluster.clone(), standing, quorum, blank: BTreeMap::new() }
    }

    /// Returns whether this server is a member, with the disk with which it started. A server that lost its disk is not
    /// a founder.
    #[must_use]
    pub fn is_founder(&self) -> bool {
        let founding = self.standing.founding.as_ref();
        founding.is_some_and(|founding| founding.disks.get(&self.name) == Some(&self.standing.disk))
    }

    /// Returns whether a majority has founded the cluster without this server.
    #[must_use]
    pub fn was_absent(&self) -> bool {
        self.standing.founding.as_ref().is_some_and(|founding| !founding.disks.contains_key(&self.name))
    }

    /// Handles what another server tells about its disk. Returns the founding record if it has changed; the caller has
    /// to save it and to send it to the other servers.
    ///
    /// # Errors
    /// The two servers belong to different foundings. Nothing was changed.
    pub fn hear(&mut self, from: NodeName, other: &DiskStanding) -> Result<Option<Founding>, FoundingConflict> {
        match (&mut self.standing.founding, &other.founding) {
            (Some(own), Some(theirs)) => {
                let is_changed = own.merge(theirs.among(&self.cluster))?;
                Ok(is_changed.then(|| own.clone()))
            }
            // The other server has no record yet. It gets this one with the introduction.
            (Some(_), None) => Ok(None),
            (own @ None, Some(theirs)) => {
                *own = Some(theirs.among(&self.cluster));
                Ok(own.clone())
            }
            (None, None) => {
                self.blank.insert(from, other.disk);
                Ok(self.found())
            }
        }
    }

    /// Notes that a server is not connected any more, so that it does not count for the founding.
    pub fn lose(&mut self, server: NodeName) {
        self.blank.remove(&server);
    }

    /// Founds the cluster if it is not founded and enough servers are connected. Returns the new founding record.
    pub fn found(&mut self) -> Option<Founding> {
        let needed = match self.quorum {
            Quorum::All => self.cluster.addresses.len(),
            Quorum::Majority => self.cluster.majority(),
        };
        // This server counts, too, and is not in `blank`.
        if self.standing.founding.is_some() || self.blank.len() + 1 < needed {
            return None;
        }
        let mut disks = self.blank.clone();
        disks.insert(self.name, self.standing.disk);
        self.standing.founding = Some(Founding { disks });
        self.standing.founding.clone()
    }

    /// Returns the other servers that are still missing for the founding.
    #[must_use]
    pub fn missing(&self) -> Vec<NodeName> {
        self.cluster.servers().filter(|server| *server != self.name && !self.blank.contains_key(server)).collect()
    }
}

impl Founding {
    /// Returns the record without servers of other clusters. A faulty peer could otherwise send any number of them.
    fn among(&self, cluster: &ClusterAddresses) -> Self {
        let disks = self.disks.iter().filter(|(server, _)| cluster.addresses.contains_key(server));
        Self { disks: disks.map(|(server, disk)| (*server, *disk)).collect() }
    }

    /// Adds the members of another record. Returns whether any of them was new.
    fn merge(&mut self, other: Self) -> Result<bool, FoundingConflict> {
        let differs =
            |(server, disk): &(&NodeName, &DiskNumber)| other.disks.get(server).is_some_and(|known| known != *disk);
        if let Some((server, _)) = self.disks.iter().find(differs) {
            return Err(FoundingConflict { server: server.in_words() });
        }
        let before = self.disks.len();
        self.disks.extend(other.disks);
        Ok(self.disks.len() > before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster() -> ClusterAddresses {
        ClusterAddresses::on_this_machine(3, 8000).unwrap()
    }

    fn server(number: u32, quorum: Quorum) -> Founders {
        let standing = DiskStanding { disk: DiskNumber(u64::from(number) * 10), founding: None };
        Founders::new(NodeName::server(number), &cluster(), standing, quorum)
    }

    /// Passes what `other` tells about its disk to `one`. Returns whether the founding record of `one` has changed.
    fn hear(one: &mut Founders, other: &Founders) -> bool {
        one.hear(other.name, &other.standing).unwrap().is_some()
    }

    #[test]
    fn bootstrap_waits_for_all_servers_and_their_records_agree() {
        let [mut one, mut two, mut three] = [1, 2, 3].map(|number| server(number, Quorum::All));
        assert!(!hear(&mut one, &two));
        assert_eq!(one.missing(), [NodeName::server(3)]);
        assert!(!hear(&mut two, &three));
        assert!(hear(&mut one, &three));
        // The second server has missed the introduction of the first, and gets the finished record.
        assert!(hear(&mut two, &one));
        assert!(hear(&mut three, &two));
        assert!(!hear(&mut three, &one));
        for founder in [&one, &two, &three] {
            assert!(founder.is_founder());
            assert_eq!(founder.standing.founding, one.standing.founding);
        }
    }

    #[test]
    fn bootstrap_record_cannot_change_membership() {
        let [mut one, two, three] = [1, 2, 3].map(|number| server(number, Quorum::All));
        let _ = (hear(&mut one, &two), hear(&mut one, &three));
        let before = one.standing.clone();
        let strangers = (4..1000).map(|number| (NodeName::server(number), DiskNumber(7))).collect();
        for disks in [strangers, BTreeMap::new()] {
            let other = DiskStanding { disk: DiskNumber(30), founding: Some(Founding { disks }) };
            assert_eq!(one.hear(three.name, &other), Ok(None));
            assert_eq!(one.standing, before);
        }
    }

    #[test]
    fn disconnected_server_does_not_count_for_bootstrap() {
        let [mut one, two, three] = [1, 2, 3].map(|number| server(number, Quorum::All));
        assert!(!hear(&mut one, &two));
        one.lose(NodeName::server(2));
        assert!(!hear(&mut one, &three));
        assert_eq!(one.missing(), [NodeName::server(2)]);
    }

    #[test]
    fn a_server_that_lost_its_disk_is_no_founder() {
        let [mut one, two, three] = [1, 2, 3].map(|number| server(number, Quorum::All));
        let _ = (hear(&mut one, &two), hear(&mut one, &three));
        let mut wiped = server(2, Quorum::Majority);
        wiped.standing.disk = DiskNumber(77);
        assert!(hear(&mut wiped, &one));
        assert!(!wiped.is_founder());
        assert!(!hear(&mut one, &wiped), "it holds the same record");
    }

    #[test]
    fn majority_quorum_bootstraps_and_merges_records() {
        let mut one = server(1, Quorum::Majority);
        let mut two = server(2, Quorum::Majority);
        let mut three = server(3, Quorum::Majority);
        assert_eq!(one.found(), None, "one is no majority of three");
        let blank_two = server(2, Quorum::Majority);
        assert!(hear(&mut one, &blank_two));
        assert!(hear(&mut three, &blank_two));
        assert!(hear(&mut two, &one));
        assert!(hear(&mut two, &three));
        assert!(one.is_founder() && two.is_founder() && three.is_founder());
        assert_eq!(two.standing.founding.unwrap().disks.len(), 3);
    }

    #[test]
    fn separately_bootstrapped_servers_report_conflict() {
        let mut one = server(1, Quorum::Majority);
        let mut three = server(3, Quorum::Majority);
        let _ = hear(&mut one, &server(2, Quorum::Majority));
        let mut other_two = server(2, Quorum::Majority);
        other_two.standing.disk = DiskNumber(21);
        let _ = hear(&mut three, &other_two);
        let error = one.hear(three.name, &three.standing).unwrap_err().to_string();
        assert_eq!(
            error,
            "the peer belongs to a separately bootstrapped cluster, in which server 2 started with a different data \
             directory"
        );
    }
}
