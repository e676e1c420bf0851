//! Computes which links a partition cuts, for each shape that `partition` has.

use std::collections::BTreeSet;
use std::fmt;

use splitbrain_core::base::{Draw, NodeName, listed};

use crate::link::LinkEnds;

/// The links that a partition cuts and restores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// The links that the partition cuts.
    pub cuts: BTreeSet<LinkEnds>,
    /// The links that the partition restores.
    pub restores: BTreeSet<LinkEnds>,
    /// Who is on which side.
    pub sides: Sides,
}

/// The sides of a partition. `Display` writes them as transcripts do: `s1 | s2 s3`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sides {
    /// Groups that are cut off from each other.
    Groups(Vec<Vec<NodeName>>),
    /// Two groups, and a server that is connected to both.
    Bridge([Vec<NodeName>; 2], NodeName),
    /// Each server, with those whose messages reach it.
    Ring(Vec<(NodeName, Vec<NodeName>)>),
}

impl fmt::Display for Sides {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&match self {
            Self::Groups(groups) => groups.iter().map(|group| names(group)).collect::<Vec<_>>().join(" | "),
            Self::Bridge([one, other], bridge) => format!("{} | {}, {bridge} with both", names(one), names(other)),
            Self::Ring(heard) => {
                listed(heard.iter().map(|(server, others)| format!("{server} hears {}", names(others))))
            }
        })
    }
}

impl Partition {
    /// Returns the partition into groups of nodes, each of which is cut from the others. A server in `all` that is in
    /// no group is a group of its own; a client in no group keeps its links.
    #[must_use]
    pub fn into_groups(groups: &[Vec<NodeName>], all: &[NodeName]) -> Self {
        let mut groups = distinct(groups);
        let ungrouped_servers = all.iter().filter(|node| node.is_server() && group_index(&groups, **node).is_none());
        let singletons: Vec<_> = ungrouped_servers.map(|&server| vec![server]).collect();
        groups.extend(singletons);
        let mut cuts = BTreeSet::new();
        let mut restores = BTreeSet::new();
        for (from, to) in links_among(all) {
            // The links of a client in no group stay as they are.
            let Some(from_group) = group_index(&groups, from) else { continue };
            let Some(to_group) = group_index(&groups, to) else { continue };
            if from_group == to_group {
                restores.insert((from, to));
            } else {
                cuts.insert((from, to));
            }
        }
        Self { cuts, restores, sides: Sides::Groups(groups) }
    }

    /// Returns the partition into two halves. If they cannot be equal, the first is the smaller one.
    #[must_use]
    pub fn halves(servers: &[NodeName]) -> Self {
        let (first, second) = servers.split_at(servers.len() / 2);
        Self::into_groups(&[first.to_vec(), second.to_vec()], servers)
    }

    /// Returns the partition into one server, which is drawn at random, and the rest.
    #[must_use]
    pub fn one(servers: &[NodeName], draw: Draw) -> Self {
        let drawn = draw.below(servers.len() as u64);
        let chosen = servers[usize::try_from(drawn).expect("less than the number of servers")];
        let rest = servers.iter().copied().filter(|&server| server != chosen).collect();
        Self::into_groups(&[vec![chosen], rest], servers)
    }

    /// Returns Jepsen's bridge: two halves, with the first server of the second half connected to both.
    #[must_use]
    pub fn bridge(servers: &[NodeName]) -> Self {
        let (first, second) = servers.split_at(servers.len() / 2);
        let bridge = second.first().copied();
        let is_in_first_half = |server: NodeName| first.contains(&server);
        let sides = match second.split_first() {
            Some((bridge, rest)) if !first.is_empty() && !rest.is_empty() => {
                Sides::Bridge([first.to_vec(), rest.to_vec()], *bridge)
            }
            Some(_) | None => Sides::Groups(vec![servers.to_vec()]),
        };
        Self::by_direction(servers, sides, |from, to| {
            is_in_first_half(from) == is_in_first_half(to) || Some(from) == bridge || Some(to) == bridge
        })
    }

    /// Returns Jepsen's ring of majorities: each server has open links, in both directions, to a majority, itself
    /// included, and no two servers have links to the same majority.
    ///
    /// The servers form a ring, in which each is connected to its nearest neighbours on both sides. If that is one link
    /// too few for a majority, the server is also connected to the one on the opposite side.
    #[must_use]
    pub fn majorities_ring(servers: &[NodeName]) -> Self {
        let count = servers.len();
        // A majority is the server itself and half of the servers, rounded down.
        let others = count / 2;
        let sees = |one: usize, other: usize| {
            let apart = one.abs_diff(other);
            let ring_distance = apart.min(count - apart);
            // `apart == others` compares positions, not distances in the ring. So each server has one opposite; only of
            // an odd number of servers, the one in the middle has two.
            let is_opposite = apart == others;
            let needs_opposite = others % 2 == 1;
            ring_distance <= others / 2 || (needs_opposite && is_opposite)
        };
        let index_of = |server: NodeName| servers.iter().position(|&other| other == server).expect("one of them");
        let heard_by = |(to, name): (usize, &NodeName)| {
            let seen = (0..count).filter(|&from| from != to && sees(from, to));
            (*name, seen.map(|from| servers[from]).collect())
        };
        let sides = Sides::Ring(servers.iter().enumerate().map(heard_by).collect());
        Self::by_direction(servers, sides, |from, to| sees(index_of(from), index_of(to)))
    }

    /// Returns the partition that cuts the links between two servers for which `passes` is false, and restores the
    /// others.
    fn by_direction(servers: &[NodeName], sides: Sides, passes: impl Fn(NodeName, NodeName) -> bool) -> Self {
        let (restores, cuts) = links_among(servers).partition(|&(from, to)| passes(from, to));
        Self { cuts, restores, sides }
    }
}

/// Returns both directions between any two of these nodes.
fn links_among(nodes: &[NodeName]) -> impl Iterator<Item = LinkEnds> {
    let pairs = nodes.iter().flat_map(move |&from| nodes.iter().map(move |&to| (from, to)));
    pairs.filter(|(from, to)| from != to)
}

fn group_index(groups: &[Vec<NodeName>], node: NodeName) -> Option<usize> {
    groups.iter().position(|group| group.contains(&node))
}

/// Returns the groups without empty ones. A node that is in several groups stays only in the first of them.
fn distinct(groups: &[Vec<NodeName>]) -> Vec<Vec<NodeName>> {
    let mut seen = BTreeSet::new();
    let mut distinct = Vec::new();
    for group in groups {
        let new_nodes: Vec<_> = group.iter().copied().filter(|&node| seen.insert(node)).collect();
        if !new_nodes.is_empty() {
            distinct.push(new_nodes);
        }
    }
    distinct
}

fn names(nodes: &[NodeName]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use test_series::one_of;

    use super::*;

    const S: fn(u32) -> NodeName = NodeName::server;

    fn servers(count: u32) -> Vec<NodeName> {
        (1..=count).map(S).collect()
    }

    /// Returns the servers that a server receives messages from, itself included.
    fn heard(division: &Partition, servers: &[NodeName], listener: NodeName) -> BTreeSet<NodeName> {
        servers.iter().copied().filter(|&from| !division.cuts.contains(&(from, listener))).collect()
    }

    fn assert_each_link_once(division: &Partition, count: usize) {
        assert!(division.cuts.is_disjoint(&division.restores));
        assert_eq!(division.cuts.len() + division.restores.len(), count * (count - 1));
    }

    #[test]
    fn majorities_ring_is_symmetric_with_distinct_majorities() {
        for count in 3..=50 / one_of(3) as u32 {
            let servers = servers(count);
            let ring = Partition::majorities_ring(&servers);
            assert_each_link_once(&ring, servers.len());
            let seen = |server| heard(&ring, &servers, server);
            let majorities: BTreeSet<_> = servers.iter().map(|&server| seen(server)).collect();
            assert_eq!(majorities.len(), servers.len(), "of {count} two see the same: {majorities:?}");
            for &server in &servers {
                assert!(seen(server).len() > servers.len() / 2, "{server} of {count} sees no majority");
                assert!(
                    seen(server).iter().all(|&other| seen(other).contains(&server)),
                    "{server} of {count}, one way"
                );
            }
            // At most one link more than majorities need: with an odd number of servers, not all can have an odd number
            // of links.
            assert!(ring.restores.len() <= servers.len() * (servers.len() / 2) + 1, "{count}");
        }
        let text = |count| Partition::majorities_ring(&servers(count)).sides.to_string();
        assert_eq!(text(3), "s1 hears s2, s2 hears s1 s3, s3 hears s2");
        assert_eq!(text(4), "s1 hears s2 s4, s2 hears s1 s3, s3 hears s2 s4, s4 hears s1 s3");
        assert_eq!(text(5), "s1 hears s2 s5, s2 hears s1 s3, s3 hears s2 s4, s4 hears s3 s5, s5 hears s1 s4");
        assert!(text(6).starts_with("s1 hears s2 s4 s6, s2 hears s1 s3 s5, "), "{}", text(6));
        assert!(Partition::majorities_ring(&servers(2)).cuts.is_empty());
    }

    #[test]
    fn halves_and_one_keep_server_order() {
        let halves = Partition::halves(&servers(5));
        assert_eq!(halves.sides.to_string(), "s1 s2 | s3 s4 s5");
        assert_eq!((halves.cuts.len(), halves.restores.len()), (12, 8));
        assert_eq!(Partition::halves(&servers(1)).sides.to_string(), "s1");
        let drawn: BTreeSet<_> =
            (0..50).map(|number| Partition::one(&servers(3), Draw::of(1).numbered(number)).sides.to_string()).collect();
        assert_eq!(drawn.into_iter().collect::<Vec<_>>(), ["s1 | s2 s3", "s2 | s1 s3", "s3 | s1 s2"]);
    }

    #[test]
    fn only_bridge_reaches_both_halves() {
        let bridge = Partition::bridge(&servers(5));
        assert_eq!(bridge.sides.to_string(), "s1 s2 | s4 s5, s3 with both");
        assert_each_link_once(&bridge, 5);
        let expected = [(1, 4), (1, 5), (2, 4), (2, 5), (4, 1), (4, 2), (5, 1), (5, 2)];
        assert_eq!(bridge.cuts, expected.into_iter().map(|(from, to)| (S(from), S(to))).collect());
        let (three, two) = (Partition::bridge(&servers(3)), Partition::bridge(&servers(2)));
        assert_eq!((three.sides.to_string().as_str(), three.cuts.len()), ("s1 | s3, s2 with both", 2));
        assert_eq!((two.sides.to_string().as_str(), two.cuts.len()), ("s1 s2", 0));
    }

    #[test]
    fn ungrouped_server_is_isolated_and_ungrouped_client_is_not() {
        let (named, unnamed) = (NodeName::client(8), NodeName::client(9));
        let all = [S(1), S(2), S(3), S(4), named, unnamed];
        let groups = [vec![S(1), named], vec![S(2), S(3)]];
        let division = Partition::into_groups(&groups, &all);
        assert_eq!(division.sides.to_string(), "s1 c8 | s2 s3 | s4");
        assert!(division.restores.contains(&(named, S(1))) && division.cuts.contains(&(S(2), named)));
        assert!(division.cuts.contains(&(S(4), S(1))) && division.restores.contains(&(S(3), S(2))));
        let touches_unnamed = |&(from, to): &LinkEnds| from == unnamed || to == unnamed;
        assert!(!division.cuts.iter().chain(&division.restores).any(touches_unnamed));
    }
}
