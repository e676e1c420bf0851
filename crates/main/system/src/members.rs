//! Says which servers are members of the cluster, and follows the servers that are added and removed.
//!
//! Servers that use the node protocol are told their members when they start, so under consensus those are fixed.
//! Servers with sockets manage their own, so their members are the servers that have joined so far.

use splitbrain_core::base::{NodeName, Time};
use splitbrain_orchestrator::RunError;
use splitbrain_protocols::Consistency;

use crate::member_change::MemberChange;
use crate::system::System;

impl System {
    /// Returns the servers that count toward a quorum. Fixed members that the script starts later count as down.
    #[must_use]
    pub fn members(&self) -> Vec<NodeName> {
        self.members_under(self.consistency())
    }

    /// Returns the members under a consistency model.
    #[must_use]
    pub fn members_under(&self, consistency: Consistency) -> Vec<NodeName> {
        if consistency == Consistency::Consensus && !self.settings.is_sampled() {
            return self.settings.members.iter().copied().collect();
        }
        let mut members = self.servers.clone();
        members.extend(self.changes.keys().filter(|server| self.change_of(**server) == Some(MemberChange::Joining)));
        members.into_iter().collect()
    }

    /// Returns the replicas with sockets that were members at an earlier time.
    #[must_use]
    pub fn replicas_at(&self, time: Time) -> Vec<NodeName> {
        let mut replicas = self.replicas();
        let present = replicas.first().copied();
        let is_replica = |server: &NodeName| present.is_none_or(|other| self.are_of_one_service(*server, other));
        replicas.extend(self.removed_at.keys().filter(|server| self.removed_at[server] > time && is_replica(server)));
        replicas.retain(|server| self.joined_at[server] <= time);
        replicas.sort_unstable();
        replicas
    }

    /// Returns why a server is not, or not certainly, a member.
    #[must_use]
    pub fn change_of(&self, server: NodeName) -> Option<MemberChange> {
        self.changes.get(&server).copied()
    }

    /// Returns whether a server must serve when it has no fault. One with corrupt files may refuse.
    #[must_use]
    pub fn owes_service(&self, server: NodeName) -> bool {
        self.change_of(server).is_none() && !self.cluster.has_corrupt_files(server)
    }

    /// Notes how the membership of a server changes. With `None` it is a full member.
    ///
    /// # Errors
    /// If a client of a removed server cannot be told of its new server.
    pub fn note_change(&mut self, server: NodeName, change: Option<MemberChange>) -> Result<(), RunError> {
        self.changes.remove(&server);
        self.changes.extend(change.map(|change| (server, change)));
        if change != Some(MemberChange::Removed) {
            return Ok(());
        }
        self.servers.remove(&server);
        self.removed_at.insert(server, self.cluster.now());
        self.cluster.note_removal(server);
        let peers: Vec<_> = self.servers().into_iter().filter(|it| self.are_of_one_service(*it, server)).collect();
        for (client, peer) in self.client_links.remove_server(server).into_iter().zip(peers.into_iter().cycle()) {
            self.join(client, peer)?;
        }
        Ok(())
    }
}
