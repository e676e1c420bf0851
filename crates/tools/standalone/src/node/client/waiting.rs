//! Explains why an operation has no answer yet, from what the servers have told the client.

use splitbrain_core::base::{NodeName, listed};
use splitbrain_core::store::Operation;
use splitbrain_core::wire::{ServerRole, printed};
use splitbrain_protocols::Consistency;

use crate::node::client::Client;
use crate::node::cluster::servers_in_words;
use crate::node::frame::ServerStatus;

impl Client {
    /// Describes the oldest operation, and why it has no answer yet.
    pub(super) fn what_is_waited_for(&self) -> String {
        let first = self.invocations.values().next().map(|first| short(&first.operation)).unwrap_or_default();
        let others = match self.invocations.len() {
            0 | 1 => String::new(),
            count => format!(" ({} more queued)", count - 1),
        };
        format!("`{first}` is waiting{others}: {}", self.obstacle())
    }

    /// Returns why there is no answer yet, as far as this client can know.
    pub(super) fn obstacle(&self) -> String {
        let cut: Vec<_> = self.peers.cut_nodes().collect();
        let cut = (!cut.is_empty()).then(|| {
            let client = self.options.node;
            format!("the link to {} is cut (type `fixLink {client}` there to restore it)", servers_in_words(&cut))
        });
        let reasons = [self.cluster_obstacle(), cut, self.rejections.any().map(str::to_owned)];
        let reasons: Vec<_> = reasons.into_iter().flatten().collect();
        if reasons.is_empty() {
            return format!("no server is reachable at {}", listed(self.options.cluster.addresses.values()));
        }
        reasons.join("; ")
    }

    /// Returns why the servers that this client can use do not answer, or `None` if it can use none.
    fn cluster_obstacle(&self) -> Option<String> {
        let cluster = &self.options.cluster;
        let all = cluster.addresses.len();
        let server = self.attached?;
        let status = self.statuses.get(&server)?;
        let name = server.in_words();
        let leader = self.statuses.iter().find(|(_, status)| status.role == Some(ServerRole::Leader));
        let majority = cluster.majority() as u32;
        let learns = |(server, status): (&NodeName, &ServerStatus)| {
            (status.role == Some(ServerRole::Learner)).then_some(*server)
        };
        let learners: Vec<_> = self.statuses.iter().filter_map(learns).collect();
        // No server is connected with more servers than this, itself included.
        let connected = self.statuses.values().map(|status| status.connected).max().unwrap_or(0);
        Some(match (self.options.protocol.consistency, leader) {
            _ if !status.is_founded => {
                let is_missing = |server: &NodeName| !self.statuses.contains_key(server);
                let missing: Vec<_> = cluster.servers().filter(is_missing).collect();
                if missing.is_empty() {
                    "the cluster is not bootstrapped yet".to_owned()
                } else {
                    format!("the cluster is not bootstrapped yet; waiting for {}", servers_in_words(&missing))
                }
            }
            (Consistency::Eventual, _) => format!("{name} has not responded"),
            // Learners have no vote: too few servers are left even if all are connected.
            (Consistency::Consensus, _) if all - learners.len() < cluster.majority() => {
                format!("no quorum: {}", without_disks(&learners))
            }
            // Enough servers are connected, but not enough of them have a vote.
            (Consistency::Consensus, _)
                if connected >= majority && connected.saturating_sub(learners.len() as u32) < majority =>
            {
                let lost = without_disks(&learners);
                format!(
                    "no quorum: no more than {connected} of the {all} servers are connected to each other, and {lost}"
                )
            }
            (Consistency::Consensus, Some((leader, status))) if status.connected >= majority => {
                format!("{} is the leader, but has not committed the operation yet", leader.in_words())
            }
            (Consistency::Consensus, _) if connected < majority => {
                format!("no quorum: no more than {connected} of the {all} servers are connected to each other")
            }
            (Consistency::Consensus, _) if self.peers.cut_nodes().next().is_some() => {
                "no server that this client can use is the leader".to_owned()
            }
            (Consistency::Consensus, _) => "no leader has been elected yet".to_owned(),
        })
    }
}

/// Describes learners as the reason why there is no majority.
fn without_disks(learners: &[NodeName]) -> String {
    match learners {
        [learner] => format!("{} lost its disk and is a non-voting learner", learner.in_words()),
        several => format!("{} lost their disks and are non-voting learners", servers_in_words(several)),
    }
}

/// Returns the beginning of an operation, as it is shown in a remark.
fn short(operation: &Operation) -> String {
    /// The longest text that is shown, in characters.
    const SHOWN: usize = 80;
    splitbrain_core::base::beginning(&printed::typed(operation), SHOWN)
}
