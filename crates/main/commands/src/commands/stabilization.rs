//! `stabilize`: lets time pass until connected servers have the same state.
//!
//! Under gossip this takes rounds. In a round, the servers of each connected component form a tree, breadth-first from
//! the smallest id. They gather their stores up the tree, and spread the result down. Rounds repeat until the digests
//! that servers report agree, or the time limit is reached. Messages that were in flight between servers before could
//! still change a store, so this also waits for their arrival.
//!
//! Under consensus servers make their chains equal by themselves, and `stabilize` only waits for it. So do all servers
//! with sockets, which `dumps.rs` compares.

mod dumps;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::fault::ProbePurpose;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::ServerRole;
use splitbrain_core::wire::control::{Control, StabilizeRound};
use splitbrain_core::wording::{CommandFailure, Disagreement};
use splitbrain_protocols::Consistency;
use splitbrain_script::{CommandInfo, Phase, arguments};

use crate::command::{Command, CommandFacts, Statement, SystemNeed};
use crate::commands::verification::rely_on_dumps;
use crate::execution::{advance, run_triggered_commands, settle, wait};
use crate::judge::CheckOutcome;
use crate::state::Experiment;
pub use dumps::await_equal_dumps;
use splitbrain_orchestrator::{RunError, SimulatedCluster};

arguments! {
    /// `stabilize`
    pub struct Stabilize {}
}

impl Command for Stabilize {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "stabilize",
            phase: Phase::TakesTime,
            must_succeed: true,
            summary: "Wait until all connected servers have the same state.",
            details: "The time limit is 5 s of virtual time or 20 times the largest link delay, whichever is longer. \
                      If the servers still differ at that limit, the run fails (exit code 1). Under a consensus \
                      protocol, the command considers only the servers that can reach a majority. It waits until those \
                      servers have the same blockchain (committed log) and hold no uncommitted requests. The command \
                      fails if no majority of the servers is connected.\n\n\
                      Servers with sockets must show the same store and the same chain. They get three times the \
                      `timeout` of `run`, plus the duration of the run so far (at most 2 min), because TCP may wait that \
                      long after a partition.",
            example: "stabilize",
            scripts: &["gossip/stabilize-reaches-everyone-in-a-row", "consensus/a-server-that-was-cut-off-catches-up"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let limit = experiment.convergence_limit();
        let Stabilized { components, difference, .. } = let_servers_agree(experiment, limit)?;
        let outcome = match difference {
            Some(difference) => describe_failure(experiment, &components, limit, difference).into(),
            None => describe_agreement(experiment, &components),
        };
        if components.is_empty() && matches!(outcome, CheckOutcome::NotApplicable(_)) {
            let message = "`stabilize` had nothing to compare: no server is running";
            experiment.report(Finding::new(Code::NothingToStabilize, message))?;
        }
        if matches!(outcome, CheckOutcome::Held(_)) {
            rely_on_dumps(experiment, &experiment.compared_views())?;
        }
        experiment.conclude("stabilize", outcome)?;
        end_rounds(experiment, &components)
    }

    fn facts(&self) -> CommandFacts<'_> {
        SystemNeed::State.facts()
    }
}

fn describe_failure(
    experiment: &Experiment,
    components: &[Component],
    limit: Span,
    difference: Disagreement,
) -> CommandFailure {
    let mut servers = components.iter().flat_map(Component::servers);
    let lacks_digest =
        experiment.settings.has_own_machine() && servers.any(|server| experiment.cluster.digest(server).is_none());
    let hint = "\n  a server must report a `digest` of its state in `Machine::take_changes`, including at startup";
    CommandFailure::NotConverged(limit, difference, if lacks_digest { hint } else { "" })
}

/// Returns the result for components that agree. Under gossip, a server alone has been compared with nothing.
fn describe_agreement(experiment: &Experiment, components: &[Component]) -> CheckOutcome {
    let sizes = components.iter().map(|component| component.servers.len());
    let compared: usize = sizes.filter(|size| *size > 1 || experiment.consistency() == Consistency::Consensus).sum();
    if compared == 0 {
        return CheckOutcome::NotApplicable("no two running servers are connected".to_owned());
    }
    CheckOutcome::held_for(compared, "server")
}

/// The shortest time between the starts of two rounds.
const MINIMUM_ROUND: Span = Span::milliseconds(50);

/// Returns how a server reports its digest, as the end of a sentence.
pub fn how_to_report_digest(experiment: &Experiment) -> &'static str {
    if experiment.settings.has_own_machine() {
        "by reporting a `digest` in `Machine::take_changes`, including at startup"
    } else {
        "by including a `digest` in its `done` message (see `master help manual node-protocol`)"
    }
}

/// The result of [`let_servers_agree`].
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

/// Lets time pass until connected servers have the same state, at most `limit`. The caller then calls [`end_rounds`].
pub fn let_servers_agree(experiment: &mut Experiment, limit: Span) -> Result<Stabilized, RunError> {
    if experiment.settings.is_sampled() {
        return await_equal_dumps(experiment, limit);
    }
    match experiment.consistency() {
        Consistency::Eventual => spread_stores(experiment, limit),
        Consistency::Consensus => await_equal_chains(experiment, limit),
    }
}

/// Under consensus: waits until every component with a majority of the members has one chain, and nothing left to
/// decide.
fn await_equal_chains(experiment: &mut Experiment, limit: Span) -> Result<Stabilized, RunError> {
    let deadline = experiment.cluster.now() + limit;
    let majority = experiment.majority();
    let servers = experiment.replicas();
    loop {
        let mut components = components(&mut experiment.cluster, &servers, ProbePurpose::Comparison);
        // A minority can decide nothing, and may lack what the others have decided.
        components.retain(|component| component.voters(&experiment.cluster) >= majority);
        let is_over = |cluster: &SimulatedCluster| {
            !components.is_empty() && components.iter().all(|component| component.is_settled(cluster))
        };
        if is_over(&experiment.cluster) {
            return Ok(Stabilized::new(components, None));
        }
        if experiment.cluster.now() >= deadline {
            let difference = if components.is_empty() {
                describe_minorities(&servers, &experiment.cluster)
            } else {
                describe_unsettled(&components, &experiment.cluster)
            };
            return Ok(Stabilized::new(components, Some(difference)));
        }
        let until = deadline.min(experiment.cluster.now() + MINIMUM_ROUND);
        wait_until(is_over, experiment, until)?;
    }
}

/// Under gossip: runs rounds until the stores of each component are equal.
fn spread_stores(experiment: &mut Experiment, limit: Span) -> Result<Stabilized, RunError> {
    let deadline = experiment.cluster.now() + limit;
    let servers = experiment.replicas();
    let last_arrival = experiment.cluster.last_arrival_between_servers().unwrap_or_default();
    loop {
        // Computed again for each round, because servers may crash while time passes.
        let purpose = purpose_of_round(&experiment.cluster, &servers);
        let components = components(&mut experiment.cluster, &servers, purpose);
        let agree = |cluster: &SimulatedCluster| components.iter().all(|component| component.agrees(cluster));
        let is_over = |cluster: &SimulatedCluster| !cluster.has_events_until(last_arrival) && agree(cluster);
        if is_over(&experiment.cluster) {
            return Ok(Stabilized::new(components, None));
        }
        if experiment.cluster.now() >= deadline {
            let difference = if agree(&experiment.cluster) {
                Disagreement::InFlight
            } else {
                describe_difference(&components, &experiment.cluster)
            };
            return Ok(Stabilized::new(components, Some(difference)));
        }
        let until = if agree(&experiment.cluster) {
            last_arrival
        } else {
            begin_round(experiment, &components)?;
            // Long enough to go up and down the deepest possible tree.
            let depth = components.iter().map(|component| component.servers.len() as u64).max().unwrap_or(0);
            experiment.cluster.now() + MINIMUM_ROUND.max(experiment.settings.largest_delay().times(2 * depth))
        };
        wait_until(is_over, experiment, until.min(deadline))?;
    }
}

/// Returns whether a round could change a store, if no fault kept servers apart.
fn purpose_of_round(cluster: &SimulatedCluster, servers: &[NodeName]) -> ProbePurpose {
    let alive = servers.iter().filter(|server| cluster.is_alive(**server));
    let digests: BTreeSet<_> = alive.map(|server| cluster.digest(*server)).collect();
    if digests.len() > 1 || digests.contains(&None) { ProbePurpose::Transfer } else { ProbePurpose::Comparison }
}

/// Lets time pass until something holds, at most until `until`. If no more events are due before then, it waits for at
/// most [`MINIMUM_ROUND`].
fn wait_until(
    holds: impl Fn(&SimulatedCluster) -> bool,
    experiment: &mut Experiment,
    until: Time,
) -> Result<(), RunError> {
    let earliest = experiment.cluster.now() + MINIMUM_ROUND;
    while !holds(&experiment.cluster) {
        if !advance(experiment, until)? {
            let now = experiment.cluster.now();
            let end = until.min(earliest).max(now);
            return wait(experiment, end - now);
        }
    }
    Ok(())
}

/// Starts a round: tells the servers of components that do not agree their positions in the tree.
fn begin_round(experiment: &mut Experiment, components: &[Component]) -> Result<(), RunError> {
    experiment.repetitions.stabilize_rounds += 1;
    let round = experiment.repetitions.stabilize_rounds;
    for component in components {
        if component.agrees(&experiment.cluster) {
            continue;
        }
        for TreePosition { server, parent, children } in &component.servers {
            send_position(experiment, *server, StabilizeRound { round, parent: *parent, children: children.clone() })?;
        }
    }
    Ok(())
}

/// Ends the last round. Stores can agree before all messages of the round have arrived, or have left a server with a
/// slow disk. A server that gets such a message later would pass on its whole store, with writes that it took since. So
/// every server is told that it is the only one in its tree.
///
/// Servers with consensus or with sockets have no rounds.
pub fn end_rounds(experiment: &mut Experiment, components: &[Component]) -> Result<(), RunError> {
    settle(experiment)?;
    if experiment.consistency() == Consistency::Consensus || experiment.settings.is_sampled() {
        return Ok(());
    }
    let cluster = &experiment.cluster;
    if cluster.last_arrival_between_servers().is_none() && !cluster.has_delayed_server_message() {
        return Ok(());
    }
    experiment.repetitions.stabilize_rounds += 1;
    let alone = StabilizeRound { round: experiment.repetitions.stabilize_rounds, parent: None, children: Vec::new() };
    let positions = components.iter().flat_map(|component| &component.servers);
    for position in positions {
        send_position(experiment, position.server, alone.clone())?;
    }
    Ok(())
}

/// Tells a server its position, if it is alive. `when` commands that this triggers run before the next server is told.
fn send_position(experiment: &mut Experiment, server: NodeName, position: StabilizeRound) -> Result<(), RunError> {
    if experiment.cluster.is_alive(server) {
        experiment.cluster.control(server, &Control::Stabilize(position))?;
        run_triggered_commands(experiment)?;
    }
    Ok(())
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
