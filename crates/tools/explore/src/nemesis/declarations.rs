//! Reads from a script which actions and changes of addresses a search may use.

use std::collections::BTreeSet;

use splitbrain_commands::{ADD, REMOVE, Statement, UPGRADE};
use splitbrain_core::base::NodeName;
use splitbrain_orchestrator::ProgramNetwork;

use crate::action::Action;
use crate::faults::shape::Operations;
use crate::plan::{Plan, PlanLine};

/// Returns the operations that the lines before the first fault declare for `size` servers.
pub(super) fn operations_of(plan: &Plan, size: usize) -> Operations {
    let (before, after) = plan.lines.split_at(plan.first_slot().position);
    let statements = || before.iter().filter_map(PlanLine::statement);
    let specs: Vec<_> = statements().filter_map(|statement| statement.action.node_spec()).collect();
    let mut names: BTreeSet<_> = statements().filter_map(|it| it.action.facts().declares_action).collect();
    // The search cannot know in which state the script's own actions leave the cluster.
    let changes_servers = |statement: &Statement| [ADD, REMOVE, UPGRADE, "retire"].contains(&statement.command.name);
    let is_fixed =
        plan.lines.iter().filter_map(PlanLine::statement).flat_map(Statement::and_nested).any(changes_servers);
    let has_one_program = specs.len() == 1 && plan.services().all().is_empty() && !specs[0].is_dependency;
    let servers = plan.actions().flat_map(Action::joined_nodes).filter(|node| node.is_server());
    Operations {
        has_own_addresses: specs.iter().all(|spec| spec.network != Some(ProgramNetwork::Localhost)),
        has_changing_addresses: specs.iter().any(|spec| spec.has_changing_addresses),
        can_add: names.remove(ADD) && has_one_program && !is_fixed,
        can_remove: names.remove(REMOVE) && has_one_program && !is_fixed,
        can_upgrade: names.remove(UPGRADE) && has_one_program && !is_fixed,
        actions: names.into_iter().map(Into::into).collect(),
        named_servers: after.iter().filter_map(PlanLine::statement).flat_map(named_servers).collect(),
        size,
        last_number: servers.map(|server| server.number).max().unwrap_or(0),
    }
}

/// Returns the servers whose names occur in a line, also within its commands.
fn named_servers(statement: &Statement) -> Vec<NodeName> {
    let text = statement.canonical();
    let words = text.split(|character: char| !character.is_ascii_alphanumeric());
    words.filter_map(|word| word.parse::<NodeName>().ok()).filter(|node| node.is_server()).collect()
}
