//! Gives all consensus servers the same members when commands arrive one by one.
//!
//! A server learns the members when it starts, and a script names them all in advance. The prompt instead collects
//! the first joins and starts these servers together. After that, no new server can join.

use splitbrain_core::base::NodeName;
use splitbrain_protocols::Consistency;
use splitbrain_script::Diagnostic;
use splitbrain_system::names;

use crate::command::Statement;
use crate::state::Experiment;

/// Returns the node that a command joins, if its start must wait for the joins that may follow.
pub(super) fn deferred_node(experiment: &Experiment, statement: &Statement) -> Option<NodeName> {
    let is_forming =
        experiment.system().joined_servers().is_empty() && experiment.consistency() == Consistency::Consensus;
    if is_forming { statement.action.facts().joins } else { None }
}

/// Refuses a server that is not among the members with which the others have started.
pub(super) fn check_join(experiment: &Experiment, statement: &Statement) -> Option<Diagnostic> {
    let node = statement.action.facts().joins?;
    let is_known = experiment.settings().members.contains(&node);
    if !node.is_server() || is_known || experiment.settings().is_sampled() || !has_fixed_members(experiment) {
        return None;
    }
    let servers = experiment.system().servers();
    let count = (servers.len() + 1).max(3);
    let help = format!(
        "type `exit`, and start all servers at once in a new run, as in `cluster servers={count}`\n\
         for a server that comes late, `kill` it first and `restart` it later"
    );
    let message = format!("{node} cannot join: the members of a consensus cluster are fixed when it starts");
    Some(Diagnostic::new(message, statement.place).label(format!("the members are {}", names(&servers))).help(help))
}

fn has_fixed_members(experiment: &Experiment) -> bool {
    let cluster = experiment.cluster();
    let started = experiment
        .system()
        .joined_servers()
        .iter()
        .filter_map(|server| Some(cluster.program_of(*server)?.consistency()));
    // A program may have declared its model in `init_ok`.
    let mut models = started.chain([experiment.consistency()]).chain(cluster.agreement());
    !experiment.system().joined_servers().is_empty() && models.any(|model| model == Consistency::Consensus)
}
