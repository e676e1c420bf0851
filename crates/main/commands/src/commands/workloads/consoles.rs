//! Finds the consoles at which a workload is typed, and explains why one does not answer.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_orchestrator::{ConsoleLine, NodeSpec, RunError, SystemPart};

use crate::execution::await_consoles;
use crate::start_lines::type_start_lines;
use crate::state::{Experiment, WorkloadClient, WorkloadRun};

/// How many client programs a workload starts. Course projects often have ports for no more.
const MAX_STARTED_CLIENTS: usize = 3;

/// Starts clients if requests go to their consoles or their drivers, and the script has started none.
pub(super) fn start_client_programs(
    experiment: &mut Experiment,
    targets: Option<&[NodeName]>,
    uses_drivers: bool,
) -> Result<(), RunError> {
    let is_typed = |spec: &NodeSpec| spec.types_requests() && !spec.client.is_empty();
    let lacks_clients = if uses_drivers {
        clients_with_drivers(experiment).is_empty()
    } else {
        experiment.settings().server_program.spec().is_some_and(is_typed) && client_programs(experiment).is_empty()
    };
    if !lacks_clients {
        return Ok(());
    }
    let servers = targets.map_or_else(|| experiment.system().replicas(), <[_]>::to_vec);
    for server in servers.into_iter().take(MAX_STARTED_CLIENTS) {
        let cluster = experiment.cluster();
        let nodes = cluster.node_names();
        let is_taken =
            |name| nodes.contains(&name) || cluster.is_caller(name) || experiment.settings().clients.contains(&name);
        let client = (1..).map(NodeName::client).find(|name| !is_taken(*name)).expect("some number is free");
        experiment.start(client)?;
        experiment.system_mut().join(client, server)?;
        await_consoles(experiment)?;
    }
    type_start_lines(experiment)
}

/// Returns the clients that have a driver. A dead one may be restarted.
pub(super) fn clients_with_drivers(experiment: &Experiment) -> Vec<NodeName> {
    let mut clients = experiment.cluster().node_names();
    clients.retain(|node| experiment.system().uses_driver(*node));
    clients
}

/// Returns the running clients at whose programs requests are typed, each with the server that it has joined.
pub(super) fn client_programs(experiment: &Experiment) -> Vec<(NodeName, NodeName)> {
    let cluster = experiment.cluster();
    let is_typed_at = |client: NodeName| {
        let has_console = cluster.spec_of(client).is_some_and(|spec| spec.types_requests() && !spec.client.is_empty());
        has_console && cluster.runs_program(client)
    };
    let joined = experiment.system().client_links().last_servers.iter();
    joined.map(|(client, server)| (*client, *server)).filter(|(client, _)| is_typed_at(*client)).collect()
}

/// Returns the `console` lines of the operations at the console of a client.
fn lines_of<'e>(
    experiment: &'e Experiment,
    client: &WorkloadClient,
) -> impl Iterator<Item = &'e ConsoleLine> + use<'e> {
    let spec = client.console.as_ref().and_then(|console| experiment.cluster().spec_of(console.node));
    let lines = spec.into_iter().flat_map(|spec| &spec.consoles);
    lines.filter(|(part, _)| SystemPart::is_operation(**part)).map(|(_, line)| line)
}

/// Returns for how long a line without a response keeps a console busy, if the system file says so.
pub fn longest_open_line(experiment: &Experiment, run: &WorkloadRun) -> Span {
    lines_of(experiment, &run.clients[0]).filter_map(|line| line.within).max().unwrap_or_default()
}

/// Says what the console of a client has printed since its open line, if it has one.
pub fn describe_open_line(experiment: &Experiment, client: &WorkloadClient) -> Option<String> {
    let node = client.console.as_ref()?.node;
    let description = experiment.system().describe_open_request(client.name)?;
    Some(experiment.render(format_args!("{node} {description}")))
}

/// Returns why the silence of a client proves nothing: its program may have dropped one line, and has got no other.
pub fn unproven_silence(experiment: &Experiment, client: &WorkloadClient) -> Option<String> {
    let part = experiment.system().part_of_open_request(client.name)?;
    let line = experiment.cluster().spec_of(client.console.as_ref()?.node)?.consoles.get(&part)?;
    if line.within.is_some() || line.unknown.is_some() && line.repeats == 0 {
        return None;
    }
    Some(format!(
        "{}, so it got no further request; if the program can leave a line unanswered, give `console {}` an option such \
         as `within=30s`",
        describe_open_line(experiment, client)?,
        part.word()
    ))
}

/// Quotes the last response of a node if it was not understood, with the remedy.
pub fn describe_misunderstanding(experiment: &Experiment, node: NodeName) -> Option<String> {
    let response = experiment.system().response_not_understood(node)?;
    Some(format!("a response was not understood, so check the system file: {response}"))
}
