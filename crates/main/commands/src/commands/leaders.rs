//! `role`, and how the master finds the leader among servers that do not report their role.

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::trace::Purpose;
use splitbrain_core::wire::ServerRole;
use splitbrain_orchestrator::{CommandKind, RequestKinds, RunError, SystemPart};
use splitbrain_protocols::Consistency;
use splitbrain_script::{CommandInfo, CommandLine, Diagnostic, Servers, SourceSpan, arguments};
use splitbrain_system::{CommandEnd, CommandSpec, EndedCommand, Inspected, SampledRole};

use crate::command::{Command, CommandFacts, NodeNeeds, Statement};
use crate::commands::programs::{not_found, run_at};
use crate::http_check::check_http_request;
use crate::placeholders::check_placeholder_spelling;
use crate::roles::resolve_option;
use crate::state::Experiment;

arguments! {
    /// `role "COMMAND" [of=SERVERS]`
    pub struct FindLeader { command: CommandLine, servers: Option<Servers> => key_and_name("of", "SERVERS") }
}

impl Command for FindLeader {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "role",
            summary: "Set the command that detects the leader among `network=ip` servers.",
            details: "Whenever the script refers to the leader, COMMAND runs on each running server. COMMAND must exit \
                      with code 0 on the leader and with a nonzero code on the other servers. Placeholders such as \
                      `{name}` and `{address}` refer to the server, as in `run`. The word `adapter` in place of COMMAND \
                      asks the adapter, and an HTTP request must succeed only on the leader. Servers with a `gateway` need no `role`.\n\n\
                      `of=db` limits COMMAND, the predefined partitions, and all roles except `all` and `random` to \
                      these servers, until the next `role`. A script with several services needs it for these.",
            example: "role \"sh -c 'redis-cli role | grep -q master'\"",
            describes_system: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        experiment.settings_mut().role_servers = resolve_option(experiment, statement, self.servers.as_deref())?;
        experiment.settings_mut().leader_command = Some(self.command.clone());
        experiment.program_choice_mut().note_description(Some(SystemPart::Leader), statement);
        Ok(())
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        check_http_request("role", &self.command, place).or_else(|| check_placeholder_spelling(&self.command, place))
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            needs: NodeNeeds::NETWORK,
            tells_leader: true,
            limited_to: self.servers.as_deref(),
            needs_own_line: self.servers.is_some().then_some("of="),
            ..CommandFacts::default()
        }
    }
}

/// Finds out which servers lead, by asking every server that is alive and not paused. Does nothing if they cannot be asked.
pub fn detect_leader(experiment: &mut Experiment) -> Result<(), RunError> {
    if !experiment.settings().polls_leader() {
        return Ok(());
    }
    experiment.roles_mut().unknown.clear();
    let (servers, others): (Vec<_>, Vec<_>) =
        experiment.system().servers().into_iter().partition(|server| experiment.settings().has_role(*server));
    for server in others {
        // An earlier `role` may have found the leader of another service.
        if experiment.cluster().reported_status(server).role == Some(ServerRole::Leader) {
            experiment.cluster_mut().note_role(server, ServerRole::Follower, None);
        }
    }
    match experiment.settings().leader_command.clone() {
        Some(command) if !experiment.settings().asks_adapter_for_role() => run_at_each(experiment, &servers, &command)?,
        Some(_) | None => ask_each(experiment, servers)?,
    }
    prefer_addressed_leader(experiment);
    prefer_connected_leader(experiment);
    Ok(())
}

/// Under consensus, a leader that is cut off from the majority may have been deposed without knowing it.
fn prefer_connected_leader(experiment: &mut Experiment) {
    if experiment.consistency() != Consistency::Consensus {
        return;
    }
    let cluster = experiment.cluster();
    let leads = |server: &NodeName| cluster.reported_status(*server).role == Some(ServerRole::Leader);
    let preferred = experiment
        .system()
        .replicas()
        .into_iter()
        .filter(leads)
        .rfind(|server| experiment.system().reaches_majority(*server));
    experiment.cluster_mut().prefer_leader(preferred);
}

fn can_be_asked(experiment: &Experiment, server: NodeName) -> bool {
    experiment.cluster().runs_program(server) && !experiment.cluster().is_paused(server)
}

/// Runs the command of `role` at one server after the other.
fn run_at_each(experiment: &mut Experiment, servers: &[NodeName], command: &[String]) -> Result<(), RunError> {
    for &server in servers {
        if !can_be_asked(experiment, server) {
            continue;
        }
        let kind = CommandKind::Plain.or_request_in(command);
        if kind == CommandKind::HttpRequest {
            experiment.system().require_supervisor(server, "send an HTTP request to")?;
        }
        let spec = CommandSpec { words: command, kind, purpose: Purpose::Probe, limit: limits::COMMAND };
        let ended = run_at(experiment, server, spec)?;
        if ended.as_ref().is_some_and(EndedCommand::was_not_found) {
            experiment.report(not_found(&command.join(" ")))?;
        }
        let has_exited = ended.as_ref().is_some_and(|ended| matches!(ended.end, CommandEnd::Exited(_)));
        if !has_exited {
            experiment.roles_mut().unknown.insert(server);
        }
        let leads = ended.is_some_and(|ended| ended.end == CommandEnd::Exited(0));
        // Time has passed while the command ran, so the server may have died.
        if experiment.cluster().runs_program(server) {
            experiment.cluster_mut().note_role(
                server,
                if leads { ServerRole::Leader } else { ServerRole::Follower },
                None,
            );
        }
    }
    Ok(())
}

/// Asks the gateway, the adapter or the console of each server. One that does not reply does not lead.
fn ask_each(experiment: &mut Experiment, mut servers: Vec<NodeName>) -> Result<(), RunError> {
    servers.retain(|server| can_be_asked(experiment, *server));
    for (server, reply) in experiment.client().read_roles(&servers)? {
        let SampledRole { role, term } = match reply {
            Inspected::Shown(role) => role,
            Inspected::Failed(_) => {
                experiment.roles_mut().unknown.insert(server);
                SampledRole { role: ServerRole::Follower, term: None }
            }
            Inspected::NotShown | Inspected::Paused | Inspected::Dead => continue,
        };
        if experiment.cluster().runs_program(server) {
            experiment.cluster_mut().note_role(server, role, term);
        }
    }
    Ok(())
}

/// Lets only servers that take requests lead, if one of them does. The command may succeed by accident beside another
/// program. Those servers are asked all the same, because they may be the database behind a proxy.
fn prefer_addressed_leader(experiment: &mut Experiment) {
    let mut leaders = experiment.system().servers();
    leaders.retain(|server| experiment.cluster().reported_status(*server).role == Some(ServerRole::Leader));
    let (addressed, others): (Vec<_>, Vec<_>) =
        leaders.into_iter().partition(|server| experiment.system().takes(*server, RequestKinds::KeyValue));
    if !addressed.is_empty() {
        for server in others {
            experiment.cluster_mut().note_role(server, ServerRole::Follower, None);
        }
    }
}
