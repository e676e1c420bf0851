//! The topologies of `broadcast`, which tells servers who their neighbours are.

use std::collections::BTreeMap;

use splitbrain_core::base::NodeName;

/// A graph in which servers are neighbours.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Topology {
    /// A grid that is about as wide as it is high.
    #[default]
    Grid,
    /// A row of servers.
    Line,
    /// Every server is a neighbour of all others.
    Total,
    /// A tree in which each server has at most this many children.
    Tree(usize),
}

impl Topology {
    /// All topologies, with the names that Maelstrom gives them.
    pub const ALL: [(&'static str, Self); 7] = [
        ("grid", Self::Grid),
        ("line", Self::Line),
        ("total", Self::Total),
        ("tree", Self::Tree(2)),
        ("tree2", Self::Tree(2)),
        ("tree3", Self::Tree(3)),
        ("tree4", Self::Tree(4)),
    ];

    /// Returns the neighbours of each server.
    pub(super) fn neighbours(self, servers: &[NodeName]) -> BTreeMap<NodeName, Vec<NodeName>> {
        let count = servers.len();
        // The side of the smallest square grid that holds all servers.
        let side = (1..=count).find(|side| side * side >= count).unwrap_or(1);
        let are_neighbours = |one: usize, other: usize| match self {
            Self::Grid => {
                let row = one / side;
                let column = one % side;
                row.abs_diff(other / side) + column.abs_diff(other % side) == 1
            }
            Self::Line => one.abs_diff(other) == 1,
            Self::Total => one != other,
            Self::Tree(children) => {
                // The tree is numbered level by level, from its root, 0.
                let parent = one.min(other);
                let child = one.max(other);
                child > 0 && (child - 1) / children == parent && child != parent
            }
        };
        let mut neighbours = BTreeMap::new();
        for (index, server) in servers.iter().enumerate() {
            let adjacent = (0..count).filter(|other| are_neighbours(index, *other));
            neighbours.insert(*server, adjacent.map(|other| servers[other]).collect());
        }
        neighbours
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn neighbours(topology: Topology, count: u32) -> String {
        let servers: Vec<_> = (0..count).map(NodeName::node).collect();
        let of = |(server, others): (NodeName, Vec<NodeName>)| {
            format!("{server}: {}", others.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
        };
        topology.neighbours(&servers).into_iter().map(of).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn each_topology_has_expected_neighbours() {
        assert_eq!(neighbours(Topology::Grid, 5), "n0: n1 n3, n1: n0 n2 n4, n2: n1, n3: n0 n4, n4: n1 n3");
        assert_eq!(neighbours(Topology::Line, 3), "n0: n1, n1: n0 n2, n2: n1");
        assert_eq!(neighbours(Topology::Total, 3), "n0: n1 n2, n1: n0 n2, n2: n0 n1");
        assert_eq!(neighbours(Topology::Tree(2), 5), "n0: n1 n2, n1: n0 n3 n4, n2: n0, n3: n1, n4: n1");
        assert_eq!(neighbours(Topology::Tree(4), 6), "n0: n1 n2 n3 n4, n1: n0 n5, n2: n0, n3: n0, n4: n0, n5: n1");
        assert_eq!((neighbours(Topology::Grid, 1), neighbours(Topology::Tree(3), 1)), ("n0: ".into(), "n0: ".into()));
    }
}
