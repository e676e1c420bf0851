//! Resolves roles such as `majority`, `random` and `leader` to servers, when a command is executed.
//!
//! Servers are put into a random order. It depends on the command's canonical text, and on how often that was executed.
//! The majority is the beginning of this order and the minority the rest, so that one command can name both. `random`
//! is the first server. Each server gets its own random sort key, so that a new server does not change the order of the
//! others.
//!
//! The leader is the server that reports that it leads. Of several, it is the one with the greatest term.
//!
//! A name from `let` stands for its servers whether they are eligible or not, as a list of them would.
//!
//! In `A except B`, the roles of A choose among the servers that B leaves. So `random except leader` is never empty by
//! chance.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::fault::AwaitedMessage;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::ScriptEvent;
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{Exclusion, MessagePattern, Role, Target};
use splitbrain_system::names;

use crate::command::Statement;
use crate::execution::is_fault;
use crate::leaderless::{RESTART_OF_LEADER, refuse_without_leader};
use crate::state::{ChoicePurpose, Contradiction, Experiment, RoleChoice, ServerCondition, is_random};
use splitbrain_orchestrator::{RunError, SimulatedCluster};

/// Says whether a role may stand for a server.
pub type Eligible = fn(&SimulatedCluster, NodeName) -> bool;

/// The nodes that each role, name and exclusion of a command stands for.
#[derive(Debug)]
pub struct ResolvedRoles {
    roles: BTreeMap<Role, Vec<NodeName>>,
    names: Rc<BTreeMap<String, Vec<NodeName>>>,
    exclusions: Vec<(Exclusion, Vec<NodeName>)>,
}

impl ResolvedRoles {
    /// Returns the nodes that a target stands for.
    pub fn nodes_of(&self, target: &Target) -> Vec<NodeName> {
        let nodes = match target {
            Target::Node(reference) => return vec![reference.name],
            Target::Role(role) => self.roles.get(role),
            Target::Named(named) => self.names.get(&named.name),
            Target::Except(exclusion) => {
                self.exclusions.iter().find(|(known, _)| known == exclusion).map(|(_, nodes)| nodes)
            }
        };
        nodes.cloned().unwrap_or_default()
    }

    /// Returns the node of a target that stands for at most one. If there is none, that was reported.
    pub fn node_of(&self, target: &Target) -> Option<NodeName> {
        self.nodes_of(target).first().copied()
    }

    /// Returns the nodes that several targets stand for, each once.
    pub fn nodes_of_all(&self, targets: &[Target]) -> Vec<NodeName> {
        let mut nodes = Vec::new();
        for node in targets.iter().flat_map(|target| self.nodes_of(target)) {
            if !nodes.contains(&node) {
                nodes.push(node);
            }
        }
        nodes
    }

    /// Returns the messages that match a pattern, one for each recipient that it names.
    pub fn awaited_messages(&self, pattern: &MessagePattern) -> Vec<AwaitedMessage> {
        let message_to = |to| AwaitedMessage { kind: pattern.kind.clone(), to };
        match &pattern.to {
            Some(targets) => self.nodes_of_all(targets).into_iter().map(Some).map(message_to).collect(),
            None => vec![message_to(None)],
        }
    }
}

/// Resolves the roles of a command to servers that are `eligible`. The transcript shows them.
///
/// A role is filled as far as possible, with a warning. Refusing the command would make the rest of a script with many
/// faults depend on the random choice of an earlier one.
pub fn resolve_roles(
    experiment: &mut Experiment,
    statement: &Statement,
    eligible: Eligible,
) -> Result<ResolvedRoles, RunError> {
    resolve_for(experiment, statement, eligible, &purpose_of(statement), &[])
}

/// Resolves the roles of a partition. Its `majority` avoids the servers that other groups have for certain.
pub fn resolve_groups(
    experiment: &mut Experiment,
    statement: &Statement,
    groups: &[Vec<Target>],
) -> Result<ResolvedRoles, RunError> {
    let majority = Target::Role(Role::Majority);
    let mut taken = Vec::new();
    if groups.iter().any(|group| group.contains(&majority)) {
        for target in groups.iter().filter(|group| !group.contains(&majority)).flatten() {
            match target {
                Target::Node(reference) => taken.push(reference.name),
                Target::Named(named) => taken.extend(experiment.roles().names.get(&named.name).into_iter().flatten()),
                Target::Role(Role::Leader) => taken.extend(experiment.cluster().leader()),
                Target::Role(_) | Target::Except(_) => {}
            }
        }
    }
    let resolved = resolve_for(experiment, statement, |_, _| true, &purpose_of(statement), &taken)?;
    if resolved.nodes_of(&majority).iter().any(|server| taken.contains(server)) {
        let message = "the other groups leave too few servers for `majority`; name the servers of each group";
        experiment.report(Finding::new(Code::MisleadingRole, message))?;
    }
    Ok(resolved)
}

/// Returns the servers to which `let` gives a name.
pub fn resolve_name(
    experiment: &mut Experiment,
    statement: &Statement,
    name: &str,
    targets: &[Target],
) -> Result<Vec<NodeName>, RunError> {
    experiment.roles_mut().choices.forget_name(name);
    let purpose = ChoicePurpose::Name(name.to_owned());
    Ok(resolve_for(experiment, statement, SimulatedCluster::runs_program, &purpose, &[])?.nodes_of_all(targets))
}

fn resolve_for(
    experiment: &mut Experiment,
    statement: &Statement,
    eligible: Eligible,
    purpose: &ChoicePurpose,
    taken: &[NodeName],
) -> Result<ResolvedRoles, RunError> {
    let names = Rc::clone(&experiment.roles().names);
    let mut resolved = ResolvedRoles { roles: BTreeMap::new(), names, exclusions: Vec::new() };
    if statement.selectors.is_empty() {
        return Ok(resolved);
    }
    warn_of_repeated_role(experiment, &statement.selectors)?;
    let order = random_order(experiment, statement.canonical_without_may());
    let mut chooser = Chooser {
        sets_state: statement.action.facts().sets_state,
        order,
        eligible,
        taken: taken.to_vec(),
        choices: Vec::new(),
    };
    let mut roles = BTreeSet::new();
    let mut exclusions = Vec::new();
    for selector in &statement.selectors {
        match selector {
            Target::Except(exclusion) if exclusions.contains(&exclusion) => {}
            Target::Except(exclusion) => exclusions.push(exclusion),
            _ => roles.extend(selector.roles()),
        }
    }
    for role in roles {
        resolved.roles.insert(role, chooser.resolve_role(experiment, role, eligible)?);
    }
    for exclusion in exclusions {
        let nodes = chooser.resolve_exclusion(experiment, exclusion, &resolved)?;
        resolved.exclusions.push((exclusion.clone(), nodes));
    }
    compare_choices(experiment, statement, chooser.choices, purpose)?;
    Ok(resolved)
}

/// Chooses the servers for one execution of a command.
struct Chooser {
    /// All servers, in random order.
    order: Vec<NodeName>,
    /// The servers to which the command applies.
    eligible: Eligible,
    /// Whether the command applies to all servers that are not yet in the state that it leads to.
    sets_state: bool,
    /// The servers that `majority` takes last.
    taken: Vec<NodeName>,
    /// What random roles have stood for so far.
    choices: Vec<(Role, Vec<NodeName>)>,
}

impl Chooser {
    /// Returns the servers of a role, and reports them.
    fn resolve_role(
        &mut self,
        experiment: &mut Experiment,
        role: Role,
        eligible: Eligible,
    ) -> Result<Vec<NodeName>, RunError> {
        let servers = self.choose(experiment, role, |server| eligible(experiment.cluster(), server));
        if lacks_leader(experiment, role) {
            refuse_without_leader(experiment, role)?;
        } else {
            let is_done = self.sets_state && self.has_member(experiment, role, &[]);
            report_nodes(experiment, role.word(), &servers, is_done)?;
            self.warn_if_incomplete(experiment, role, &servers)?;
        }
        Ok(servers)
    }

    /// Returns the nodes of `A except B`, and reports them.
    fn resolve_exclusion(
        &mut self,
        experiment: &mut Experiment,
        exclusion: &Exclusion,
        resolved: &ResolvedRoles,
    ) -> Result<Vec<NodeName>, RunError> {
        // Without a leader, `crash all except leader` must not crash all servers.
        if let Some(role) = exclusion.targets().flat_map(Target::roles).find(|role| lacks_leader(experiment, *role)) {
            refuse_without_leader(experiment, role)?;
            return Ok(Vec::new());
        }
        let mut excluded = Vec::new();
        for target in &exclusion.excluded {
            excluded.extend(match *target {
                Target::Role(role) if !resolved.roles.contains_key(&role) => {
                    // The leader is the leader even if the command does not apply to it.
                    let eligible: Eligible = if is_random(role) { self.eligible } else { |_, _| true };
                    self.resolve_role(experiment, role, eligible)?
                }
                _ => resolved.nodes_of(target),
            });
        }
        let mut nodes = BTreeSet::new();
        let eligible = self.eligible;
        for target in &exclusion.candidates {
            if let Target::Role(role) = *target {
                let is_candidate = |server| eligible(experiment.cluster(), server) && !excluded.contains(&server);
                let servers = self.choose(experiment, role, is_candidate);
                self.warn_if_incomplete(experiment, role, &servers)?;
                nodes.extend(servers);
            } else {
                nodes.extend(resolved.nodes_of(target).into_iter().filter(|node| !excluded.contains(node)));
            }
        }
        let nodes: Vec<_> = nodes.into_iter().collect();
        let mut roles = exclusion.candidates.iter().flat_map(Target::roles);
        let is_done = self.sets_state && roles.any(|role| self.has_member(experiment, role, &excluded));
        report_nodes(experiment, &exclusion.to_string(), &nodes, is_done)?;
        Ok(nodes)
    }

    /// Returns the servers of a role in ascending order, and remembers a random choice.
    fn choose(&mut self, experiment: &Experiment, role: Role, eligible: impl Fn(NodeName) -> bool) -> Vec<NodeName> {
        let mut servers = select(role, &self.order_for(experiment, role), experiment.cluster().leader(), eligible);
        servers.sort_unstable();
        if is_random(role) && !servers.is_empty() {
            self.choices.push((role, servers.clone()));
        }
        servers
    }

    /// Returns whether a role has a server besides the `excluded` ones, whether or not the command applies to it.
    fn has_member(&self, experiment: &Experiment, role: Role, excluded: &[NodeName]) -> bool {
        let order = self.order_for(experiment, role);
        !select(role, &order, experiment.cluster().leader(), |server| !excluded.contains(&server)).is_empty()
    }

    /// Returns the servers that can have a role, in the order in which they are chosen.
    fn order_for(&self, experiment: &Experiment, role: Role) -> Vec<NodeName> {
        let mut order = self.order.clone();
        if is_about_replicas(role) {
            order.retain(|server| experiment.settings().has_role(*server));
        }
        if matches!(role, Role::Majority | Role::Minority) {
            order.sort_by_key(|server| self.taken.contains(server));
        }
        if role == Role::Follower {
            // A dead or paused server follows nobody, so it is the last choice.
            order.sort_by_key(|server| !experiment.cluster().is_running(*server));
        }
        order
    }

    fn warn_if_incomplete(&self, experiment: &mut Experiment, role: Role, found: &[NodeName]) -> Result<(), RunError> {
        let wanted = wanted_count(role, self.order_for(experiment, role).len());
        // A role without any server has a warning of its own.
        if (1..wanted).contains(&found.len()) {
            experiment.warn(&RunWarning::IncompleteRole(role.word(), wanted, found.len()))?;
        }
        Ok(())
    }
}

fn lacks_leader(experiment: &Experiment, role: Role) -> bool {
    role.needs_a_leader() && experiment.cluster().leader().is_none()
}

/// Shows the nodes of a role or an exclusion in the transcript. If there are none, the command is refused.
/// `is_done` says that the selector has servers, which are all as the command would leave them.
fn report_nodes(
    experiment: &mut Experiment,
    selector: &str,
    nodes: &[NodeName],
    is_done: bool,
) -> Result<(), RunError> {
    if nodes.is_empty() {
        let restarts_leader = selector == Role::Leader.word() && experiment.current_name() == "restart";
        let advice = if restarts_leader { RESTART_OF_LEADER } else { "" };
        let warning = if is_done && !restarts_leader { RunWarning::RoleAlreadyDone } else { RunWarning::EmptyRole };
        experiment.refuse_with_details(&warning(selector.to_owned()), advice)
    } else {
        experiment.cluster_mut().record(ScriptEvent::RoleResolved { role: selector, servers: nodes })
    }
}

fn purpose_of(statement: &Statement) -> ChoicePurpose {
    let command = &statement.command;
    if is_fault(statement) {
        ChoicePurpose::Fault(command.name)
    } else if command.is_check && statement.action.facts().workload_time.is_none() {
        ChoicePurpose::Check
    } else if statement.action.facts().types_line {
        ChoicePurpose::Input
    } else {
        ChoicePurpose::Other
    }
}

/// Warns of the first random role that contradicts an earlier command, and remembers all of them.
fn compare_choices(
    experiment: &mut Experiment,
    statement: &Statement,
    choices: Vec<(Role, Vec<NodeName>)>,
    purpose: &ChoicePurpose,
) -> Result<(), RunError> {
    let line = statement.place.line;
    let with_origin = |(role, servers)| RoleChoice { role, servers, line, purpose: purpose.clone() };
    let choices: Vec<_> = choices.into_iter().map(with_origin).collect();
    let message = choices.iter().find_map(|new| {
        let (old, how) = experiment.roles().choices.contradiction(new, |server| condition_of(experiment, server))?;
        Some(experiment.settings().services.describe(|| describe_contradiction(old, new, how)))
    });
    for choice in choices {
        experiment.roles_mut().choices.add(choice);
    }
    match message {
        Some(message) => experiment.report(Finding::new(Code::MisleadingRole, message)),
        None => Ok(()),
    }
}

fn condition_of(experiment: &Experiment, server: NodeName) -> ServerCondition {
    let cluster = experiment.cluster();
    let is_cut_off = experiment
        .system()
        .joined_servers()
        .iter()
        .any(|other| *other != server && !cluster.is_link_open(server, *other));
    ServerCondition { is_running: cluster.is_running(server), is_cut_off }
}

fn describe_contradiction(old: &RoleChoice, new: &RoleChoice, how: Contradiction) -> String {
    let now = format!("`{}` is chosen again at random, as {}", new.role.word(), names(&new.servers));
    let before = format!("the `{}` of line {} ({})", old.role.word(), old.line, names(&old.servers));
    match how {
        Contradiction::OtherServers => {
            let role = old.role.word();
            let remedy = format!("if you mean those, write `let NAME = {role}` before the earlier line, and use NAME");
            let others = match old.role {
                Role::Follower => "; `followers` stands for all live ones",
                Role::Majority | Role::Minority => "; `all except NAME` stands for the other side",
                Role::All | Role::Random | Role::Leader | Role::Followers => "",
            };
            format!("{now}, and is not {before}; {remedy}{others}")
        }
        Contradiction::Overlap => {
            let remedy = match &old.purpose {
                ChoicePurpose::Name(name) => format!("for the other servers, write `all except {name}`"),
                _ => {
                    let role = old.role.word();
                    format!("write `let side = {role}` before the earlier line, and use `side` and `all except side`")
                }
            };
            format!("{now}, and overlaps {before}; {remedy}")
        }
    }
}

/// Returns the nodes that these `targets` of a command stand for, each once. Roles stand for `eligible` servers only.
pub fn resolve_targets(
    experiment: &mut Experiment,
    statement: &Statement,
    targets: &[Target],
    eligible: Eligible,
) -> Result<Vec<NodeName>, RunError> {
    let mut nodes = Vec::new();
    for node in resolve_members(experiment, statement, targets, eligible)? {
        if !refuse_if_unstarted(experiment, node)? {
            nodes.push(node);
        }
    }
    Ok(nodes)
}

/// Does what [`resolve_targets`] does, but also returns a server that is being added and has not started.
pub fn resolve_members(
    experiment: &mut Experiment,
    statement: &Statement,
    targets: &[Target],
    eligible: Eligible,
) -> Result<Vec<NodeName>, RunError> {
    Ok(resolve_roles(experiment, statement, eligible)?.nodes_of_all(targets))
}

/// Refuses a server that is being added, and has not started. Returns whether it is one.
pub fn refuse_if_unstarted(experiment: &mut Experiment, node: NodeName) -> Result<bool, RunError> {
    if !node.is_server() || experiment.cluster().program_of(node).is_some() {
        return Ok(false);
    }
    experiment.note_failure();
    let message = experiment.render(format_args!("{node} has not started, because `add` has not succeeded yet"));
    experiment.report_or_expect(Finding::new(Code::NotAMember, message))?;
    Ok(true)
}

/// Warns if a command has a random role twice, which reads like two servers.
fn warn_of_repeated_role(experiment: &mut Experiment, targets: &[Target]) -> Result<(), RunError> {
    let mut seen = BTreeSet::new();
    for target in targets {
        if let Target::Role(role) = *target
            && is_random(role)
            && !seen.insert(role)
        {
            let role = role.word();
            let message = format!(
                "`{role}` is chosen once for a command, so naming it twice adds no server; write `let first = {role}` \
                 before this line, and use `{role} except first` for another one"
            );
            return experiment.report(Finding::new(Code::MisleadingRole, message));
        }
    }
    Ok(())
}

/// Returns the nodes of an option such as `of=SERVERS`, if it is given. Its roles also stand for dead servers.
pub fn resolve_option(
    experiment: &mut Experiment,
    statement: &Statement,
    targets: Option<&[Target]>,
) -> Result<Option<Vec<NodeName>>, RunError> {
    let Some(targets) = targets else { return Ok(None) };
    resolve_targets(experiment, statement, targets, |_, _| true).map(Some)
}

/// Returns whether a role has a meaning only among the replicas of one system.
pub fn is_about_replicas(role: Role) -> bool {
    !matches!(role, Role::All | Role::Random)
}

/// Returns all servers, in the random order of this execution of a command.
fn random_order(experiment: &mut Experiment, command: String) -> Vec<NodeName> {
    // The label is part of the seed's derivation: another one would change every choice.
    let draw = Draw::of(experiment.cluster().seed()).named("cast").named(&command);
    let count = experiment.roles_mut().executions.entry(command).or_default();
    *count += 1;
    let draw = draw.numbered(*count);
    let mut servers = experiment.system().servers();
    servers.sort_by_cached_key(|server| (draw.named(&server.to_string()).below(u64::MAX), *server));
    servers
}

/// Returns how many of `servers` servers a role needs at least.
fn wanted_count(role: Role, servers: usize) -> usize {
    let majority = servers / 2 + 1;
    match role {
        Role::Majority => majority,
        Role::Minority => servers.saturating_sub(majority),
        Role::Random | Role::Follower => 1,
        // These roles have no minimum.
        Role::All | Role::Leader | Role::Followers => 0,
    }
}

/// Selects the eligible servers of a role from all servers in their random order.
fn select(
    role: Role,
    order: &[NodeName],
    leader: Option<NodeName>,
    eligible: impl Fn(NodeName) -> bool,
) -> Vec<NodeName> {
    let count = wanted_count(role, order.len());
    let servers = order.iter().copied().filter(|server| eligible(*server));
    let follows = |server: &NodeName| leader.is_some_and(|leader| leader != *server);
    match role {
        Role::All => servers.collect(),
        Role::Majority | Role::Random => servers.take(count).collect(),
        // The minority is taken from the end of the order, so that it shares no server with the majority if all servers
        // are eligible.
        Role::Minority => servers.rev().take(count).collect(),
        Role::Leader => servers.filter(|server| Some(*server) == leader).collect(),
        Role::Follower => servers.filter(follows).take(count).collect(),
        Role::Followers => servers.filter(follows).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn majority_and_minority_partition_the_servers() {
        for count in 1..=9 {
            let order: Vec<_> = (1..=count).map(NodeName::server).collect();
            let of = |role| select(role, &order, None, |_| true);
            let (majority, minority) = (of(Role::Majority), of(Role::Minority));
            assert!(majority.len() * 2 > order.len() && (majority.len() - 1) * 2 <= order.len());
            assert_eq!(majority.len() + minority.len(), order.len());
            assert!(minority.iter().all(|server| !majority.contains(server)));
            assert_eq!((of(Role::Random).len(), of(Role::All).len()), (1, order.len()));
        }
    }

    #[test]
    fn a_role_stands_for_eligible_servers_only() {
        let order: Vec<_> = (1..=5).map(NodeName::server).collect();
        let alive = |server: NodeName| server.number != 1 && server.number != 5;
        let of = |role| select(role, &order, None, alive).into_iter().map(|server| server.number).collect::<Vec<_>>();
        assert_eq!(of(Role::Majority), [2, 3, 4]);
        assert_eq!(of(Role::Minority), [4, 3]);
        assert_eq!(of(Role::Random), [2]);
    }
}
