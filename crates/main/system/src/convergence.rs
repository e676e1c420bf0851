//! Lets time pass until connected servers have the same state.
//!
//! Under gossip this takes rounds. In a round, the servers of each connected component form a tree, breadth-first from
//! the smallest id. They gather their stores up the tree, and spread the result down. Rounds repeat until the digests
//! that servers report agree, or the time limit is reached. Messages that were in flight between servers before could
//! still change a store, so this also waits for their arrival.
//!
//! Under consensus servers make their chains equal by themselves, and this only waits for it. So do all servers
//! with sockets, which `dumps.rs` compares.

mod dumps;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::fault::ProbePurpose;
use splitbrain_core::wire::ServerRole;
use splitbrain_core::wire::control::{Control, StabilizeRound};
use splitbrain_core::wording::Disagreement;
use splitbrain_orchestrator::{RunError, SimulatedCluster};
use splitbrain_protocols::Consistency;

use crate::client::{SystemClient, Timekeeper};

/// The shortest time between the starts of two rounds.
const MINIMUM_ROUND: Span = Span::milliseconds(50);

/// The result of [`SystemClient::let_servers_agree`].
pub struct Stabilized {
    /// The groups of connected servers. Under consensus only groups with a majority.
    pub components: Vec<Component>,
    /// Why the servers do not agree at the time limit. `None` if they agree.
    pub difference: Option<Disagreement>,
    /// Whether the servers were compared by their dumps, and none of those had an entry.
    pub are_dumps_empty: bool,
}

impl Stabilized {
    fn new(components: Vec<Component>, difference: Option<Disagreement>) -> Self {
        Self { components, difference, are_dumps_empty: false }
    }
}

impl<K: Timekeeper> SystemClient<'_, K> {
    /// Lets time pass until connected servers have the same state, at most `limit`. The caller then calls
    /// [`Self::end_rounds`].
    pub fn let_servers_agree(&mut self, limit: Span) -> Result<Stabilized, RunError> {
        if self.settings.is_sampled() {
            return self.await_equal_dumps(limit);
        }
        match self.consistency() {
            Consistency::Eventual => self.spread_stores(limit),
            Consistency::Consensus => self.await_equal_chains(limit),
        }
    }

    /// Under consensus: waits until every component with a majority of the members has one chain, and nothing left to
    /// decide.
    fn await_equal_chains(&mut self, limit: Span) -> Result<Stabilized, RunError> {
        let deadline = self.cluster.now() + limit;
        let majority = self.majority();
        let servers = self.replicas();
        loop {
            let mut components = components(&mut self.cluster, &servers, ProbePurpose::Comparison);
            // A minority can decide nothing, and may lack what the others have decided.
            components.retain(|component| component.voters(&self.cluster) >= majority);
            let is_over = |cluster: &SimulatedCluster| {
                !components.is_empty() && components.iter().all(|component| component.is_settled(cluster))
            };
            if is_over(&self.cluster) {
                return Ok(Stabilized::new(components, None));
            }
            if self.cluster.now() >= deadline {
                let difference = if components.is_empty() {
                    describe_minorities(&servers, &self.cluster)
                } else {
                    describe_unsettled(&components, &self.cluster)
                };
                return Ok(Stabilized::new(components, Some(difference)));
            }
            let until = deadline.min(self.cluster.now() + MINIMUM_ROUND);
            self.wait_until(is_over, until)?;
        }
    }

    /// Under gossip: runs rounds until the stores of each component are equal.
    fn spread_stores(&mut self, limit: Span) -> Result<Stabilized, RunError> {
        let deadline = self.cluster.now() + limit;
        let servers = self.replicas();
        let last_arrival = self.cluster.last_arrival_between_servers().unwrap_or_default();
        loop {
            // Computed again for each round, because servers may crash while time passes.
            let purpose = purpose_of_round(&self.cluster, &servers);
            let components = components(&mut self.cluster, &servers, purpose);
            let agree = |cluster: &SimulatedCluster| components.iter().all(|component| component.agrees(cluster));
            let is_over = |cluster: &SimulatedCluster| !cluster.has_events_until(last_arrival) && agree(cluster);
            if is_over(&self.cluster) {
                return Ok(Stabilized::new(components, None));
            }
            if self.cluster.now() >= deadline {
                let difference = if agree(&self.cluster) {
                    Disagreement::InFlight
                } else {
                    describe_difference(&components, &self.cluster)
                };
                return Ok(Stabilized::new(components, Some(difference)));
            }
            let until = if agree(&self.cluster) {
                last_arrival
            } else {
                self.begin_round(&components)?;
                // Long enough to go up and down the deepest possible tree.
                let depth = components.iter().map(|component| component.servers.len() as u64).max().unwrap_or(0);
                self.cluster.now() + MINIMUM_ROUND.max(self.settings.largest_delay().times(2 * depth))
            };
            self.wait_until(is_over, until.min(deadline))?;
        }
    }

    /// Lets time pass until something holds, at most until `until`. If no more events are due before then, it waits for
    /// at most [`MINIMUM_ROUND`].
    fn wait_until(&mut self, holds: impl Fn(&SimulatedCluster) -> bool, until: Time) -> Result<(), RunError> {
        let earliest = self.cluster.now() + MINIMUM_ROUND;
        while !holds(&self.cluster) {
            if !self.timekeeper.advance(until)? {
                let now = self.cluster.now();
                let end = until.min(earliest).max(now);
                return self.timekeeper.wait(end - now);
            }
        }
        Ok(())
    }

    /// Starts a round: tells the servers of components that do not agree their positions in the tree.
    fn begin_round(&mut self, components: &[Component]) -> Result<(), RunError> {
        self.stabilize_rounds += 1;
        let round = self.stabilize_rounds;
        for component in components {
            if component.agrees(&self.cluster) {
                continue;
            }
            for TreePosition { server, parent, children } in &component.servers {
                self.send_position(*server, StabilizeRound { round, parent: *parent, children: children.clone() })?;
            }
        }
        Ok(())
    }

    /// Ends the last round. Stores can agree before all messages of the round have arrived, or have left a server with
    /// a slow disk. A server that gets such a message later would pass on its whole store, with writes that it took
    /// since. So every server is told that it is the only one in its tree.
    ///
    /// Servers with consensus or with sockets have no rounds.
    pub fn end_rounds(&mut self, components: &[Component]) -> Result<(), RunError> {
        self.timekeeper.settle()?;
        if self.consistency() == Consistency::Consensus || self.settings.is_sampled() {
            return Ok(());
        }
        let cluster = &self.cluster;
        if cluster.last_arrival_between_servers().is_none() && !cluster.has_delayed_server_message() {
            return Ok(());
        }
        self.stabilize_rounds += 1;
        let alone = StabilizeRound { round: self.stabilize_rounds, parent: None, children: Vec::new() };
        let positions = components.iter().flat_map(|component| &component.servers);
        for position in positions {
            self.send_position(position.server, alone.clone())?;
        }
        Ok(())
    }

    /// Tells a server its position, if it is alive. `when` commands that this triggers run before the next server is
    /// told.
    fn send_position(&mut self, server: NodeName, position: StabilizeRound) -> Result<(), RunError> {
        if self.cluster.is_alive(server) {
            self.cluster.control(server, &Control::Stabilize(position))?;
            self.timekeeper.react_to_step()?;
        }
        Ok(())
    }
}

/// Returns whether a round could change a store, if no fault kept servers apart.
fn purpose_of_round(cluster: &SimulatedCluster, servers: &[NodeName]) -> ProbePurpose {
    let alive = servers.iter().filter(|server| cluster.is_alive(**server));
    let digests: BTreeSet<_> = alive.map(|server| cluster.digest(*server)).collect();
    if digests.len() > 1 || digests.contains(&None) { ProbePurpose::Transfer } else { ProbePurpose::Comparison }
}

/// Returns why no component has a majority.
fn describe_minorities(servers: &[NodeName], cluster: &SimulatedCluster) -> Disagreement {
    let learners: Vec<_> = servers.iter().copied().filter(|server| is_learner(*server, cluster)).collect();
    match learners[..] {
        [] => Disagreement::NoMajority,
        [learner] => Disagreement::NoMajorityWithLearner(learner),
        _ => Disagreement::NoMajorityWithLearners(learners),
    }
}

fn is_learner(server: NodeName, cluster: &SimulatedCluster) -> bool {
    cluster.reported_status(server).role == Some(ServerRole::Learner)
}

/// Returns whether a server reports that something waits to be decided. User servers need not report that.
fn has_queue(server: NodeName, cluster: &SimulatedCluster) -> bool {
    cluster.reported_status(server).queued.is_some_and(|queued| queued > 0)
}

/// Returns which servers differ, or still have something to decide.
fn describe_unsettled(components: &[Component], cluster: &SimulatedCluster) -> Disagreement {
    if !components.iter().all(|component| component.agrees(cluster)) {
        return describe_difference(components, cluster);
    }
    let servers = components.iter().flat_map(|component| &component.servers).map(|position| position.server);
    Disagreement::Uncommitted(servers.filter(|server| has_queue(*server, cluster)).collect())
}

/// Servers that can reach each other, as a tree.
#[derive(Debug, PartialEq, Eq)]
pub struct Component {
    /// In breadth-first order from the smallest id.
    servers: Vec<TreePosition>,
}

/// A server's position in the tree.
#[derive(Debug, PartialEq, Eq)]
struct TreePosition {
    server: NodeName,
    parent: Option<NodeName>,
    children: Vec<NodeName>,
}

impl Component {
    /// Returns the servers of the component.
    pub fn servers(&self) -> Vec<NodeName> {
        self.servers.iter().map(|position| position.server).collect()
    }

    /// Returns whether all servers report the same digest. A server alone always agrees, and one without a digest
    /// agrees with no other.
    pub fn agrees(&self, cluster: &SimulatedCluster) -> bool {
        let mut digests = self.servers.iter().map(|position| cluster.digest(position.server));
        let first = digests.next().flatten();
        self.servers.len() == 1 || (first.is_some() && digests.all(|digest| digest == first))
    }

    /// Returns how many servers count towards a majority. Learners do not, because they never vote.
    fn voters(&self, cluster: &SimulatedCluster) -> usize {
        self.servers.iter().filter(|position| !is_learner(position.server, cluster)).count()
    }

    /// Returns whether all servers agree, with nothing left to decide.
    fn is_settled(&self, cluster: &SimulatedCluster) -> bool {
        self.agrees(cluster) && !self.servers.iter().any(|position| has_queue(position.server, cluster))
    }
}

/// Returns the connected components of those `servers` that are alive and not paused. Two servers are neighbours if the
/// link between them is neither cut nor held, in both directions.
fn components(cluster: &mut SimulatedCluster, servers: &[NodeName], purpose: ProbePurpose) -> Vec<Component> {
    let mut unvisited: BTreeSet<_> =
        servers.iter().copied().filter(|&server| cluster.probe_node(server, purpose)).collect();
    let mut components = Vec::new();
    while let Some(root) = unvisited.pop_first() {
        components.push(component_from(root, &mut unvisited, |one, other| cluster.probe_link(one, other, purpose)));
    }
    components
}

/// Returns the component of `root` as a tree, and removes its servers from `unvisited`.
fn component_from(
    root: NodeName,
    unvisited: &mut BTreeSet<NodeName>,
    mut is_open: impl FnMut(NodeName, NodeName) -> bool,
) -> Component {
    let mut servers = Vec::new();
    let mut queue = VecDeque::from([(root, None)]);
    while let Some((server, parent)) = queue.pop_front() {
        let children: Vec<_> = unvisited.iter().copied().filter(|&other| is_open(server, other)).collect();
        for &child in &children {
            unvisited.remove(&child);
            queue.push_back((child, Some(server)));
        }
        servers.push(TreePosition { server, parent, children });
    }
    Component { servers }
}

/// Returns which servers differ, grouped by their digests.
fn describe_difference(components: &[Component], cluster: &SimulatedCluster) -> Disagreement {
    let mut differing = Vec::new();
    for component in components.iter().filter(|component| !component.agrees(cluster)) {
        let mut groups: BTreeMap<_, Vec<NodeName>> = BTreeMap::new();
        for position in &component.servers {
            groups.entry(cluster.digest(position.server)).or_default().push(position.server);
        }
        let mut groups: Vec<_> = groups.into_iter().map(|(digest, names)| (names, digest.is_some())).collect();
        groups.sort();
        differing.push(groups);
    }
    Disagreement::Digests(differing)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn s(number: u32) -> NodeName {
        NodeName::server(number)
    }

    #[test]
    fn the_tree_is_breadth_first_from_the_smallest_id() {
        // 1 - 2 - 4, 1 - 3 - 4, 5 alone.
        let links = [(s(1), s(2)), (s(1), s(3)), (s(2), s(4)), (s(3), s(4))];
        let is_open = |one, other| links.contains(&(one, other)) || links.contains(&(other, one));
        let mut unvisited = BTreeSet::from([s(2), s(3), s(4), s(5)]);
        let component = component_from(s(1), &mut unvisited, is_open);
        let position =
            |server, parent, children: &[NodeName]| TreePosition { server, parent, children: children.to_vec() };
        assert_eq!(
            component.servers,
            [
                position(s(1), None, &[s(2), s(3)]),
                position(s(2), Some(s(1)), &[s(4)]),
                position(s(3), Some(s(1)), &[]),
                position(s(4), Some(s(2)), &[]),
            ]
        );
        assert_eq!(unvisited, BTreeSet::from([s(5)]));
    }
}
