//! Changes of the faults of links, as the saved trace has them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::base::NodeName;

/// The links on which a fault of one command has begun, or was cleared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultChange {
    /// The number of the command among those that order faults of links, from 1.
    pub command: u64,
    /// The kind: `cut`, `drop`, `hold`, `deliver`, `loss`, `duplicate`, `reorder`, `rate` or `delay`.
    pub fault: String,
    /// Whether the fault is over on these links.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lifted: bool,
    /// The links, each in one direction.
    pub links: LinkGroups,
    /// The command in which the fault has begun. The writer of the trace adds this text, because a temporary record may
    /// leave out the event of that command.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
}

/// Directed links, as pairs of senders and recipients: each sender has a link to each recipient except itself. So all
/// links of a cluster take as much room as its nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkGroups(Vec<(Vec<NodeName>, Vec<NodeName>)>);

impl LinkGroups {
    /// Returns all links, each as its sender and its recipient.
    pub fn links(&self) -> impl Iterator<Item = (NodeName, NodeName)> {
        let pairs = self.0.iter().flat_map(|(senders, recipients)| {
            senders.iter().flat_map(move |from| recipients.iter().map(move |to| (*from, *to)))
        });
        pairs.filter(|(from, to)| from != to)
    }

    /// Returns whether there is a link from one node to another.
    #[must_use]
    pub fn contains(&self, from: NodeName, to: NodeName) -> bool {
        from != to && self.0.iter().any(|(senders, recipients)| senders.contains(&from) && recipients.contains(&to))
    }

    /// Returns whether a node is at either end of a link.
    #[must_use]
    pub fn touches(&self, node: NodeName) -> bool {
        self.0.iter().any(|(senders, recipients)| senders.contains(&node) || recipients.contains(&node))
    }
}

impl FromIterator<(NodeName, NodeName)> for LinkGroups {
    fn from_iter<I: IntoIterator<Item = (NodeName, NodeName)>>(links: I) -> Self {
        let mut recipients_by_sender: BTreeMap<NodeName, BTreeSet<NodeName>> = BTreeMap::new();
        for (from, to) in links {
            recipients_by_sender.entry(from).or_default().insert(to);
        }
        let all: BTreeSet<_> = recipients_by_sender.values().flatten().copied().collect();
        let mut senders_by_recipients: BTreeMap<Vec<NodeName>, Vec<NodeName>> = BTreeMap::new();
        for (sender, mut recipients) in recipients_by_sender {
            // Senders that reach all others differ only in their own names, and share a pair if these are added.
            let reaches_all_others = all.contains(&sender) && recipients.len() + 1 == all.len();
            if reaches_all_others && recipients.len() > 1 {
                recipients.insert(sender);
            }
            senders_by_recipients.entry(recipients.into_iter().collect()).or_default().push(sender);
        }
        let mut pairs: Vec<_> =
            senders_by_recipients.into_iter().map(|(recipients, senders)| (senders, recipients)).collect();
        pairs.sort();
        Self(pairs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_set_of_links_among_four_nodes_is_kept_exactly() {
        let nodes = [1, 2, 3, 4].map(NodeName::server);
        let pairs = |senders: &[NodeName], recipients: &[NodeName]| -> Vec<_> {
            let all = senders.iter().flat_map(|from| recipients.iter().map(|to| (*from, *to)));
            all.filter(|(from, to)| from != to).collect()
        };
        let all = pairs(&nodes, &nodes);
        for bits in 0..1 << all.len() {
            let links: Vec<_> =
                (0..).zip(&all).filter(|(bit, _)| bits >> bit & 1 == 1).map(|(_, link)| *link).collect();
            let set: LinkGroups = links.iter().copied().collect();
            let mut kept: Vec<_> = set.links().collect();
            kept.sort();
            assert_eq!(kept, links);
        }
        assert_eq!(all.into_iter().collect::<LinkGroups>().0, [(nodes.to_vec(), nodes.to_vec())]);
    }
}
