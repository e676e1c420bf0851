//! Explains why a role such as `leader` finds no server, and what would help.

use splitbrain_core::base::NodeName;
use splitbrain_core::wire::ServerRole;
use splitbrain_core::wording::RunWarning;
use splitbrain_script::Role;

use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

/// The advice for `restart leader`.
pub const RESTART_OF_LEADER: &str =
    "a dead server is no longer the leader; write `let old = leader` before it dies, and `restart old`";

/// Refuses the current command, because its `role` needs a leader.
pub fn refuse_without_leader(experiment: &mut Experiment, role: Role) -> Result<(), RunError> {
    let expired = experiment.roles().election_wait.expired.filter(|(at, _)| *at == experiment.cluster().now());
    let warning = match expired {
        Some((_, limit)) => RunWarning::NoFirstElection(role.word(), limit),
        None => RunWarning::RoleWithoutLeader(role.word()),
    };
    note_missing_roles(experiment);
    if role == Role::Leader && experiment.current_name() == "restart" {
        return experiment.refuse_with_details(&warning, RESTART_OF_LEADER);
    }
    let advice = obstacle(experiment).unwrap_or_else(|| match expired {
        Some(_) => why_none_was_elected(experiment).to_owned(),
        None => {
            let limit = experiment.settings().operation_limit();
            format!("to wait for the next one, put `expect leader count == 1 within {limit}` before this line")
        }
    });
    experiment.refuse_with_details(&warning, &advice)
}

/// Notes that the current command needs roles, if the servers report none and nothing has failed before.
pub fn note_missing_roles(experiment: &mut Experiment) {
    let reports_role = |server: &NodeName| experiment.cluster().reported_status(*server).role.is_some();
    let has_reports = has_had_leader(experiment) || experiment.system().joined_servers().iter().any(reports_role);
    let is_silent = !experiment.settings().polls_leader() && !has_reports && !voters(experiment).is_empty();
    experiment.roles_mut().election_wait.lacks_roles |= is_silent && experiment.judge().failures().is_empty();
}

/// Returns whether the first election is over.
pub fn has_had_leader(experiment: &Experiment) -> bool {
    replicas(experiment).into_iter().any(|server| experiment.cluster().has_led(server))
}

/// Returns how many servers can vote, and how many there are, if those are no majority.
pub fn running_minority(experiment: &Experiment) -> Option<(usize, usize)> {
    let running = voters(experiment).len();
    let all = replicas(experiment).len();
    if running * 2 <= all { Some((running, all)) } else { None }
}

/// Returns the servers among which a leader is elected. Under consensus, some may not have joined yet.
fn replicas(experiment: &Experiment) -> Vec<NodeName> {
    let mut servers = experiment.system().members();
    servers.retain(|server| experiment.settings().has_role(*server));
    servers
}

fn voters(experiment: &Experiment) -> Vec<NodeName> {
    let cluster = experiment.cluster();
    let mut servers = replicas(experiment);
    servers.retain(|server| cluster.runs_program(*server) && !cluster.is_paused(*server));
    servers.retain(|server| cluster.reported_status(*server).role != Some(ServerRole::Learner));
    servers
}

/// Returns the fault because of which waiting does not help, if there is one.
fn obstacle(experiment: &Experiment) -> Option<String> {
    if let Some((running, all)) = running_minority(experiment) {
        return Some(format!(
            "an election needs a majority, but {running} of {all} servers can vote; start, `restart` or `resume` \
             servers first"
        ));
    }
    let voters = voters(experiment);
    let all = replicas(experiment).len();
    let reaches_majority = |server: &NodeName| {
        let is_reached = |other: &&NodeName| *other == server || experiment.cluster().is_link_open(*server, **other);
        voters.iter().filter(is_reached).count() * 2 > all
    };
    if voters.iter().any(reaches_majority) {
        return None;
    }
    Some("an election needs a majority, but no server is connected to one; `heal` first".to_owned())
}

fn why_none_was_elected(experiment: &Experiment) -> &'static str {
    let has_reported = |server: NodeName| experiment.cluster().reported_status(server).role.is_some();
    if experiment.settings().leader_command.is_some() && !experiment.settings().asks_adapter_for_role() {
        "the command of `role` has succeeded on no server; try it with `exec`, or `wait` first if the servers need longer"
    } else if experiment.settings().polls_leader() {
        "every server was asked, and none has said that it leads; `wait` first if the servers need longer"
    } else if replicas(experiment).into_iter().any(has_reported) {
        "a majority is running, so look for faults that stop its messages, or for a bug in the election"
    } else {
        "no server has reported a role; see `master help manual node-protocol`, or name a server such as s1"
    }
}
