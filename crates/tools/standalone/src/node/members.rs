//! Checks that a server under consensus restarts with the member set of its data directory.
//!
//! A majority of another set need not overlap the majority that acknowledged a write, so the write could be lost.
//!
//! Directories of earlier releases record only the founders. After `--found` these are a majority of the members, and
//! the other members are unknown. Any set in which the founders are a majority is then safe: only founders vote, so two
//! majorities of such sets always overlap.

use std::fmt::{self, Display};

use splitbrain_core::base::NodeName;
use splitbrain_protocols::node::DEFAULT_CLUSTER;

use crate::node::cluster::{ClusterAddresses, members_in_words};
use crate::node::founding::Quorum;

/// What a data directory records about the members of its cluster, in ascending order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordedMembers {
    /// All members.
    All(Vec<NodeName>),
    /// The members that were connected when the cluster was bootstrapped.
    Founders(Vec<NodeName>),
}

/// The options name another member set than the data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberMismatch {
    recorded: RecordedMembers,
    cluster: ClusterAddresses,
}

impl RecordedMembers {
    /// Checks that the server `own` may run as a member of `cluster`.
    ///
    /// # Errors
    /// The cluster has another member set.
    pub fn check(self, own: NodeName, cluster: &ClusterAddresses, quorum: Quorum) -> Result<(), MemberMismatch> {
        let servers: Vec<_> = cluster.servers().collect();
        let is_accepted = match &self {
            Self::All(members) => *members == servers,
            Self::Founders(founders) => {
                let are_majority =
                    founders.len() >= cluster.majority() && founders.iter().all(|founder| servers.contains(founder));
                are_majority && (quorum == Quorum::Majority || !looks_enlarged(founders, own, &servers))
            }
        };
        if is_accepted { Ok(()) } else { Err(MemberMismatch { recorded: self, cluster: cluster.clone() }) }
    }
}

/// Returns whether `servers` is more likely a complete cluster with servers appended than a cluster that a majority
/// bootstrapped. Two founders are taken for a majority of three, because a cluster of two tolerates no failure.
fn looks_enlarged(founders: &[NodeName], own: NodeName, servers: &[NodeName]) -> bool {
    (3..servers.len()).contains(&founders.len()) && servers.starts_with(founders) && founders.contains(&own)
}

impl MemberMismatch {
    /// Returns the members of the directory's cluster, if all are known.
    #[must_use]
    pub fn recorded_members(&self) -> Option<&[NodeName]> {
        match &self.recorded {
            RecordedMembers::All(members) => Some(members),
            RecordedMembers::Founders(_) => None,
        }
    }
}

impl Display for MemberMismatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (RecordedMembers::All(members) | RecordedMembers::Founders(members)) = &self.recorded;
        let (recorded, given) =
            (members_in_words(members), members_in_words(&self.cluster.servers().collect::<Vec<_>>()));
        let risk = "Changing the members could lose acknowledged writes. Nothing was changed";
        match self.recorded {
            RecordedMembers::All(_) => write!(
                formatter,
                "this data directory belongs to a cluster of {recorded}, but the options name {given}. {risk}; start the \
                 server with "
            )?,
            // The founders may be only a majority, and starting with them alone would lock the other members out.
            RecordedMembers::Founders(_) => write!(
                formatter,
                "this data directory belongs to a cluster that was bootstrapped by {recorded}, but the options name \
                 {given}. {risk}. If the cluster has more members than these and was bootstrapped with --found, name \
                 all of them and pass --found again. Otherwise start the server with "
            )?,
        }
        let is_numbered_from_one = members.iter().zip(1..).all(|(member, number)| member.number == number);
        if is_numbered_from_one && self.cluster.name == DEFAULT_CLUSTER {
            write!(formatter, "--servers {}, or with ", members.len())?;
        }
        write!(formatter, "a --cluster file that lists {recorded}")?;
        match self.recorded {
            RecordedMembers::All(_) => write!(formatter, ". For a new cluster, use an empty directory (--data)"),
            RecordedMembers::Founders(_) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns all non-empty subsets of the servers 1 to 6.
    fn sets() -> impl Iterator<Item = Vec<NodeName>> {
        (1..64).map(|bits: u32| (1..=6).filter(|number| bits >> (number - 1) & 1 == 1).map(NodeName::server).collect())
    }

    fn cluster(servers: &[NodeName]) -> ClusterAddresses {
        let mut cluster = ClusterAddresses::on_this_machine(6, 8000).unwrap();
        cluster.addresses.retain(|server, _| servers.contains(server));
        cluster
    }

    #[test]
    fn recorded_members_accept_only_the_same_set() {
        for (members, servers) in sets().flat_map(|members| sets().map(move |servers| (members.clone(), servers))) {
            for quorum in [Quorum::All, Quorum::Majority] {
                let result = RecordedMembers::All(members.clone()).check(servers[0], &cluster(&servers), quorum);
                assert_eq!(result.is_ok(), members == servers, "{members:?} as {servers:?}");
            }
        }
    }

    #[test]
    fn a_single_member_is_named_in_the_singular() {
        let (one, two) = (NodeName::server(1), NodeName::server(2));
        let text =
            RecordedMembers::All(vec![one]).check(one, &cluster(&[one, two]), Quorum::All).unwrap_err().to_string();
        assert!(text.contains("a cluster of only server 1, but the options name servers 1, 2."), "{text}");
        assert!(text.contains("--servers 1, or with a --cluster file that lists only server 1."), "{text}");
    }

    #[test]
    fn all_sets_that_founders_accept_have_overlapping_majorities() {
        for founders in sets() {
            for servers in sets() {
                let cluster = cluster(&servers);
                let accepts =
                    |quorum| RecordedMembers::Founders(founders.clone()).check(servers[0], &cluster, quorum).is_ok();
                let voters = founders.iter().filter(|founder| servers.contains(founder)).count();
                let may_have_founded = voters == founders.len() && 2 * voters > servers.len();
                assert_eq!(accepts(Quorum::Majority), may_have_founded, "{founders:?} as {servers:?}");
                assert!(!accepts(Quorum::All) || (may_have_founded && 2 * cluster.majority() > founders.len()));
                assert!(accepts(Quorum::All) || founders != servers);
            }
        }
    }
}
