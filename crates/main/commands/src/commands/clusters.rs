//! `cluster`: starts a whole cluster at once.

use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use splitbrain_core::base::{NamedService, NodeName, Span, SystemError, limits};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::ScriptEvent;
use splitbrain_core::wire::control::{PreVoteMode, ProtocolOptions, ReadMode};
use splitbrain_core::wording::RunWarning;
use splitbrain_script::{
    Choice, Choices, CommandInfo, Diagnostic, Duration, List, NewClients, NewNodes, NewServers, NewService, Phase,
    Seed, SourceSpan, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, CommandFacts, LeaderUse, Statement, SystemNeed};
use crate::commands::settings::ProtocolChoice;
use crate::commands::setup::form_cluster;
use crate::execution::await_consoles;
use crate::placeholders::check_placeholder_spelling;
use crate::readiness::await_startup;
use crate::state::Experiment;
use splitbrain_orchestrator::{NodeSpec, ProgramNetwork, RunError};

/// The shortest `timeout`. An election takes several round trips at the default delay.
const MIN_TIMEOUT: Span = Span::milliseconds(10);
/// The longest `timeout`. The time limits of commands are multiples of it.
const MAX_TIMEOUT: Span = Span::seconds(600);

arguments! {
    /// `cluster servers=N [clients=M] [protocol=NAME,...] [seed=NUMBER] [reads=chain|index] [prevote=on|off]
    /// [timeout=TIMEOUT] [service=SERVICE] [within TIME]`
    #[derive(Clone)]
    pub struct Cluster {
        servers: NewServers => key_and_name("servers", "N"),
        clients: Option<NewClients> => key_and_name("clients", "M"),
        protocols: Option<List<ProtocolChoice, ','>> => key_and_name("protocol", "NAME"),
        seed: Option<Seed> => key_and_name("seed", "NUMBER"),
        reads: Option<ReadModeChoice> => key_and_name("reads", "READS"),
        prevote: Option<PreVoteModeChoice> => key_and_name("prevote", "PREVOTE"),
        timeout: Option<Duration> => key_and_name("timeout", "TIMEOUT"),
        service: Option<NewService> => key_and_name("service", "SERVICE"),
        time: Option<Duration> => behind("within"),
    }
}

/// The words for a [`ReadMode`].
pub struct ReadModeChoice;

impl Choices for ReadModeChoice {
    type Chosen = ReadMode;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![Choice::word("chain", ReadMode::Chain), Choice::word("index", ReadMode::Index)]
    }
}

/// The words for a [`PreVoteMode`].
pub struct PreVoteModeChoice;

impl Choices for PreVoteModeChoice {
    type Chosen = PreVoteMode;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![Choice::word("on", PreVoteMode::On), Choice::word("off", PreVoteMode::Off)]
    }
}

/// Removes the option `seed` of a `cluster` statement, from both its action and its text.
///
/// # Panics
/// If the statement is another command.
pub fn clear_seed(statement: &mut Statement) {
    let cluster = statement.action.downcast::<Cluster>().expect("only `cluster` has the option `seed`").clone();
    statement.action = Arc::new(Cluster { seed: None, ..cluster });
    statement.set_option("seed", None);
}

impl Cluster {
    fn server_numbers(&self) -> Range<u32> {
        let first = self.service.as_ref().map_or(1, |service| service.first_server);
        first..first.saturating_add(self.servers)
    }

    fn client_numbers(&self) -> Range<u32> {
        let first = self.service.as_ref().map_or(1, |service| service.first_client);
        first..first.saturating_add(self.clients.unwrap_or(0))
    }

    fn named_service(&self) -> Option<NamedService> {
        Some(NamedService { name: self.service.as_ref()?.name.clone(), numbers: self.server_numbers() })
    }

    fn service_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let name = &self.service.as_ref()?.name;
        if self.reads.is_some() || self.prevote.is_some() || self.timeout.is_some() {
            let error = Diagnostic::new("`reads`, `prevote` and `timeout` do not apply to a named service", place);
            return Some(error.help("remove the option, and configure your program"));
        }
        if check_placeholder_spelling([&format!("{{{name}:NAME}}")], place).is_some() {
            let error = Diagnostic::new(format!("`{name}` is too similar to the placeholder `servers`"), place);
            return Some(error.help("choose another service name, such as `api`"));
        }
        let servers = limits::CLUSTER_SERVERS;
        let clients = limits::CLUSTER_CLIENTS;
        let has_too_many_servers = self.server_numbers().end > servers + 1;
        let has_too_many_clients = self.clients.is_some() && self.client_numbers().end > clients + 1;
        if has_too_many_servers || has_too_many_clients {
            let error = Diagnostic::new(format!("too many nodes with service `{name}`"), place);
            return Some(
                error.help(format!("all services together can use the nodes up to s{servers} and c{clients}")),
            );
        }
        None
    }
}

/// Returns the error for `servers=0` where no test can start servers later.
pub fn no_server_error(place: SourceSpan) -> Diagnostic {
    Diagnostic::new("the cluster needs at least one server", place)
        .help("only a script with `drive` may begin with `cluster servers=0 clients=1`, and let its test start servers")
}

/// Makes the name of a service known to later commands, to its program and to reports.
fn announce(experiment: &mut Experiment, service: &NamedService) -> Result<(), RunError> {
    Rc::make_mut(&mut experiment.roles_mut().names).insert(service.name.clone(), service.servers());
    // At the prompt, `run` did not know of this service.
    if let Some(spec) = experiment.settings_mut().server_program.spec_mut() {
        spec.services.add(service);
    }
    experiment.cluster_mut().add_service(service);
    experiment.cluster_mut().record(ScriptEvent::ServiceNamed(service))?;
    let mut is_cut_off = false;
    // None of them has started yet, so they keep their links to each other.
    for server in service.servers() {
        is_cut_off |= experiment.cluster_mut().isolate_new_server(server)?;
    }
    if is_cut_off {
        experiment.warn(&RunWarning::ServiceJoinsPartition(service.name.clone()))?;
    }
    Ok(())
}

/// Refuses to start a service on a shared port that a running server has. `{id}` begins at 1 in each service.
fn check_shared_ports(experiment: &Experiment, service: &NamedService) -> Result<(), SystemError> {
    let settings = experiment.settings();
    let cluster = experiment.cluster();
    let port_of = |spec: Option<&NodeSpec>, server| {
        let spec = spec.filter(|spec| spec.network == Some(ProgramNetwork::Localhost))?;
        spec.port.as_ref()?.of(NodeName::server(settings.services.id_of(server)))
    };
    for (name, server) in service.members() {
        let Some(port) = port_of(settings.server_program.spec(), server) else { continue };
        let has_port =
            |other: &NodeName| cluster.runs_program(*other) && port_of(cluster.spec_of(*other), *other) == Some(port);
        if let Some(other) = experiment.system().servers().into_iter().find(has_port) {
            let reason = experiment.render(format_args!(
                "{other} has that port, and `network=localhost` shares all ports; `{{id}}` begins at 1 in each \
                 service, so give each its own range"
            ));
            return Err(SystemError {
                attempt: format!("start {name} on port {port}"),
                source: std::io::Error::other(reason),
            });
        }
    }
    Ok(())
}

impl Command for Cluster {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "cluster",
            phase: Phase::ClusterSetup,
            summary: "Start N fully connected servers (s1, s2, …) and M clients (c1, c2, …).",
            details: "Client c1 connects to s1, c2 to s2, and so on. If there are more clients than servers, the \
                      assignment starts again at s1. In later commands, a bare number such as 1 means s1 where a \
                      server is expected, and c1 where a client is expected. If an argument accepts both servers and \
                      clients, 1 means s1. Names such as s1 and c1 are never ambiguous. Add more nodes with \
                      `joinServer` and `joinClient`. The options `protocol` and `seed` work like the commands of the \
                      same names. Under a consensus protocol (multi-paxos or raft), each get is by default appended to \
                      the replicated log, like a put. With `reads=index`, a get bypasses the log: the leader confirms \
                      its leadership with a majority, and then reads from its own store. Under raft, `prevote=off` \
                      disables the pre-vote, so a server increments its term without first checking that it could win \
                      the election. Multi-paxos ignores `prevote`. If the servers run your own program, the command \
                      waits up to TIME for them to become ready. In a script with `drive`, N may be 0.\n\n\
                      TIMEOUT (10ms to 10min) is the servers' election timeout, and the time after which clients retry. \
                      The default is six times the largest delay anywhere in the script, and at least 300ms, so a slow \
                      leader is never replaced. With `timeout`, no delay affects the lines before it. Only built-in \
                      nodes and programs that use the node protocol receive TIMEOUT.\n\n\
                      For an application of several TCP or UDP programs, follow each `run` with its own `cluster` and \
                      a SERVICE name. With `service=db`, `db` stands for these servers and `db2` for the second, in \
                      commands and as hostnames. On db2, `{name}` is db2, `{id}` is 2, and `{servers:PATTERN}` lists \
                      only db. `{db:PATTERN}` lists db on any node. Nodes are numbered after all earlier ones, so db2 \
                      may also be s4, which is its name in traces. With `network=localhost`, each service needs its \
                      own range of ports. `role` chooses the service for roles such as `leader` and `majority`.",
            example: "cluster servers=5 clients=2 seed=7",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.settings_mut().set_protocols(self.facts().protocols);
        if let Some(seed) = self.seed {
            experiment.set_seed(seed);
        }
        experiment.begin()?;
        if let Some(service) = self.named_service() {
            check_shared_ports(experiment, &service)?;
            announce(experiment, &service)?;
        } else {
            experiment.settings_mut().protocol_options = ProtocolOptions {
                reads: self.reads.unwrap_or_default(),
                prevote: self.prevote.unwrap_or_default(),
                ..ProtocolOptions::default()
            };
        }
        let servers: Vec<_> = self.server_numbers().map(NodeName::server).collect();
        // All servers are registered before the first one starts, so that each learns about all others when it starts.
        for &server in &servers {
            experiment.system_mut().add_server(server);
        }
        let clients: Vec<_> = self.client_numbers().map(NodeName::client).collect();
        experiment.system_mut().prepare_nodes(&servers)?;
        // The process of a client gets the consistency model as an argument, so that must be known by now.
        if !experiment.settings().server_program.has_unknown_agreement() {
            experiment.system_mut().prepare_nodes(&clients)?;
        }
        for &server in &servers {
            experiment.start(server)?;
            // A person starts one terminal after the other, and programs rely on that when they connect at once.
            await_consoles(experiment)?;
        }
        // Clients start after the servers have answered `init`: the answer may contain the consistency model, which
        // decides how clients use servers.
        await_startup(experiment, self.time)?;
        form_cluster(experiment, &servers, self.time)?;
        if self.timeout.is_some() && servers.iter().any(|server| experiment.cluster().runs_foreign_program(*server)) {
            let message =
                "`timeout` reaches only servers that use the node protocol; remove it, and configure your program";
            experiment.report(Finding::new(Code::TimeoutNotApplied, message))?;
        }
        let mut next_servers = servers.iter().cycle();
        for client in clients {
            experiment.start(client)?;
            if let Some(&server) = next_servers.next() {
                experiment.system_mut().join(client, server)?;
            }
            await_consoles(experiment)?;
        }
        Ok(())
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.servers == 0 && (self.service.is_some() || self.client_numbers().is_empty()) {
            return Some(no_server_error(place));
        }
        if self.service.is_some() {
            return self.service_error(place);
        }
        let timeout = self.timeout?;
        if (MIN_TIMEOUT..=MAX_TIMEOUT).contains(&timeout) {
            return None;
        }
        let error = Diagnostic::new(format!("`timeout={timeout}` is out of range"), place);
        Some(error.help(format!("choose a timeout from {MIN_TIMEOUT} to {MAX_TIMEOUT}")))
    }

    fn prepare(&self, settings: &mut Settings) {
        match self.named_service() {
            Some(service) => settings.services.add(&service),
            None => settings.timeout = self.timeout,
        }
        settings.members.extend(self.server_numbers().map(NodeName::server));
        settings.clients.extend(self.client_numbers().map(NodeName::client));
    }

    fn facts(&self) -> CommandFacts<'_> {
        let has_options = self.reads.is_some() || self.prevote.is_some();
        let need =
            if has_options { SystemNeed::NodeProtocol("get no `reads` or `prevote`") } else { SystemNeed::Nothing };
        CommandFacts {
            service: self.named_service(),
            starts_no_server: self.servers == 0,
            seed: self.seed,
            protocols: self.protocols.as_deref().unwrap_or_default(),
            leader_use: has_options.then_some(LeaderUse::ClusterOptions),
            ..need.facts()
        }
    }
}

arguments! {
    /// `nodes N`
    pub struct StartNodes { count: NewNodes }
}

impl Command for StartNodes {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "nodes",
            phase: Phase::ClusterSetup,
            summary: "Start servers with Maelstrom-style names (n0, n1 and so on).",
            details: "Use `nodes` instead of `cluster` for programs that expect these names. `nodes n1..n5` starts the \
                      numbering at n1. This command starts no clients. Clients are created later by `workload`, `call` \
                      or `joinClient`.",
            example: "nodes 5",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.begin()?;
        let servers: Vec<_> = self.count.clone().map(NodeName::node).collect();
        for &server in &servers {
            experiment.system_mut().add_server(server);
        }
        experiment.system_mut().prepare_nodes(&servers)?;
        for &server in &servers {
            experiment.start(server)?;
            await_consoles(experiment)?;
        }
        await_startup(experiment, None)?;
        form_cluster(experiment, &servers, None)
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.members.extend(self.count.clone().map(NodeName::node));
    }
}
