//! Measures which server leads, for observers that want to know.
//!
//! Only a server that is connected to a majority counts as the leader, because a deposed leader behind a cut still
//! reports that it leads. The role `leader` in scripts is different: it means the server that reports that it leads,
//! whether it is connected or not.
//!
//! The leader is measured when time advances, because a state that begins and ends at one instant has no duration.

use splitbrain_core::base::NodeName;
use splitbrain_core::trace::{Interest, Leader, Measure};
use splitbrain_core::wire::ServerRole;

use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Measures the leader, if it has changed since the last measurement.
    pub(super) fn measure_leader(&mut self) {
        if !self.trace.wants(Interest::Leader) {
            return;
        }
        let leader = self.leader_with_majority();
        if leader != self.measured_leader {
            self.measured_leader = leader;
            self.trace.measure(self.now, Measure::Leads { leader });
        }
    }

    /// Returns the leader that is connected to a majority. Of several, the one with the greatest term leads.
    fn leader_with_majority(&self) -> Option<Leader> {
        let leaders = self.nodes.iter().filter(|&(server, node)| {
            node.status.role == Some(ServerRole::Leader) && node.runs() && self.reaches_majority(server)
        });
        let (term, server) = leaders.map(|(server, node)| (node.status.term, server)).max()?;
        Some(Leader { server, term })
    }

    /// Returns whether this server and the running voters that it is connected to are a majority of all members.
    fn reaches_majority(&self, server: NodeName) -> bool {
        let reaches = |member: &&NodeName| {
            **member == server || (self.is_running_voter(**member) && self.proxy.is_open(server, **member))
        };
        let reached = self.members.iter().filter(reaches).count();
        reached * 2 > self.members.len()
    }

    /// Returns whether this member runs, and counts for a majority. Learners do not.
    fn is_running_voter(&self, member: NodeName) -> bool {
        self.nodes.get(member).is_some_and(|node| node.runs() && node.status.role != Some(ServerRole::Learner))
    }
}
