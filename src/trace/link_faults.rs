//! The faults of links that are in force at one moment, as the saved trace has them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::base::NodeName;

/// The links on which one command keeps one kind of fault in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultedLinks {
    /// The number of the command among those that order faults of links, from 1.
    pub command: u64,
    /// The kind: `cut`, `drop`, `hold`, `deliver`, `loss`, `duplicate`, `reorder`, `rate` or `delay`.
    pub fault: String,
    /// The links, each in one direction.
    pub links: LinkSet,
}

/// Directed links, as pairs of senders and recipients: each sender has a link to each recipient except itself. So all
/// links of a cluster take as much room as its nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkSet(pub Vec<(Vec<NodeName>, Vec<NodeName>)>);

impl LinkSet {
    /// Returns the nodes at either end of a link.
    #[must_use]
    pub fn nodes(&self) -> BTreeSet<NodeName> {
        self.0.iter().flat_map(|(senders, recipients)| senders.iter().chain(recipients)).copied().collect()
    }
}

impl FromIterator<(NodeName, NodeName)> for LinkSet {
    fn from_iter<I: IntoIterator<Item = (NodeName, NodeName)>>(links: I) -> Self {
        let mut of_sender: BTreeMap<NodeName, BTreeSet<NodeName>> = BTreeMap::new();
        links.into_iter().for_each(|(from, to)| _ = of_sender.entry(from).or_default().insert(to));
        let all: BTreeSet<_> = of_sender.values().flatten().copied().collect();
        let mut groups: BTreeMap<Vec<NodeName>, Vec<NodeName>> = BTreeMap::new();
        for (sender, mut recipients) in of_sender {
            // Senders that reach all others differ only in their own names, and share a pair if these are added.
            if recipients.len() > 1 && recipients.len() + 1 == all.len() && all.contains(&sender) {
                recipients.insert(sender);
            }
            groups.entry(recipients.into_iter().collect()).or_default().push(sender);
        }
        let mut pairs: Vec<_> = groups.into_iter().map(|(recipients, senders)| (senders, recipients)).collect();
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
            let set: LinkSet = links.iter().copied().collect();
            let mut kept: Vec<_> = set.0.iter().flat_map(|(senders, recipients)| pairs(senders, recipients)).collect();
            kept.sort();
            assert_eq!(kept, links);
        }
        assert_eq!(all.into_iter().collect::<LinkSet>().0, [(nodes.to_vec(), nodes.to_vec())]);
    }
}
