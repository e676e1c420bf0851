//! `cluster`: starts a whole cluster at once.

use std::sync::Arc;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::gap::{Gap, GapKind, Impact};
use splitbrain_core::wire::control::{PreVoteMode, ProtocolOptions, ReadMode};
use splitbrain_script::{
    Choice, Choices, CommandInfo, Diagnostic, Duration, List, NewClients, NewNodes, NewServers, Phase, Seed,
    SourceSpan, arguments,
};

use crate::cluster::RunError;
use crate::experiment::beginnings::await_startup;
use crate::experiment::command::{Command, CommandFacts, LeaderUse, Statement};
use crate::experiment::commands::settings::ProtocolChoice;
use crate::experiment::execution::await_consoles;
use crate::experiment::state::{Experiment, Settings};

/// The shortest `timeout`. An election takes several round trips at the default delay.
const MIN_TIMEOUT: Span = Span::milliseconds(10);
/// The longest `timeout`. The time limits of commands are multiples of it.
const MAX_TIMEOUT: Span = Span::seconds(600);

arguments! {
    /// `cluster servers=N [clients=M] [protocol=NAME,...] [seed=NUMBER] [reads=chain|index] [prevote=on|off]
    /// [timeout=TIMEOUT] [within TIME]`
    #[derive(Clone)]
    pub struct Cluster {
        servers: NewServers => key_and_name("servers", "N"),
        clients: Option<NewClients> => key_and_name("clients", "M"),
        protocols: Option<List<ProtocolChoice, ','>> => key_and_name("protocol", "NAME"),
        seed: Option<Seed> => key_and_name("seed", "NUMBER"),
        reads: Option<ReadModeChoice> => key_and_name("reads", "READS"),
        prevote: Option<PreVoteModeChoice> => key_and_name("prevote", "PREVOTE"),
        timeout: Option<Duration> => key_and_name("timeout", "TIMEOUT"),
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
                      waits up to TIME for them to become ready.\n\n\
                      TIMEOUT (10ms to 10min) is the servers' election timeout, and the time after which clients retry. \
                      The default is six times the largest delay anywhere in the script, and at least 300ms, so a slow \
                      leader is never replaced. With `timeout`, no delay affects the lines before it. Only built-in \
                      nodes and programs that use the node protocol receive TIMEOUT.",
            example: "cluster servers=5 clients=2 seed=7",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.settings.set_protocols(self.facts().protocols);
        if let Some(seed) = self.seed {
            experiment.set_seed(seed);
        }
        experiment.settings.protocol_options = ProtocolOptions {
            reads: self.reads.unwrap_or_default(),
            prevote: self.prevote.unwrap_or_default(),
            ..ProtocolOptions::default()
        };
        experiment.begin()?;
        let servers: Vec<_> = (1..=self.servers).map(NodeName::server).collect();
        // All servers are registered before the first one starts, so that each learns about all others when it starts.
        experiment.servers.extend(&servers);
        let clients: Vec<_> = (1..=self.clients.unwrap_or(0)).map(NodeName::client).collect();
        for names in [&servers, &clients] {
            experiment.cluster.prepare(names, &experiment.settings.server_program)?;
        }
        for &server in &servers {
            experiment.start(server)?;
            // A person starts one terminal after the other, and programs rely on that when they connect at once.
            await_consoles(experiment)?;
        }
        // Clients start after the servers have answered `init`: the answer may contain the consistency model, which
        // decides how clients use servers.
        await_startup(experiment, self.time)?;
        if self.timeout.is_some() && servers.iter().any(|server| experiment.cluster.runs_foreign_program(*server)) {
            let message =
                "`timeout` reaches only servers that use the node protocol; remove it, and configure your program";
            experiment.report_gap(Gap::new(GapKind::NoEffect, Impact::Undecided, message))?;
        }
        for (client, &server) in clients.into_iter().zip(servers.iter().cycle()) {
            experiment.start(client)?;
            experiment.join(client, server)?;
            await_consoles(experiment)?;
        }
        Ok(())
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let timeout = self.timeout.filter(|timeout| !(MIN_TIMEOUT..=MAX_TIMEOUT).contains(timeout))?;
        let error = Diagnostic::new(format!("`timeout={timeout}` is out of range"), place);
        Some(error.help(format!("choose a timeout from {MIN_TIMEOUT} to {MAX_TIMEOUT}")))
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.timeout = self.timeout;
        settings.members.extend((1..=self.servers).map(NodeName::server));
        settings.clients.extend((1..=self.clients.unwrap_or(0)).map(NodeName::client));
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts {
            seed: self.seed,
            protocols: self.protocols.as_deref().unwrap_or_default(),
            leader_use: (self.reads.is_some() || self.prevote.is_some()).then_some(LeaderUse::ClusterOptions),
            ..CommandFacts::default()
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
        experiment.servers.extend(&servers);
        experiment.cluster.prepare(&servers, &experiment.settings.server_program)?;
        for server in servers {
            experiment.start(server)?;
            await_consoles(experiment)?;
        }
        await_startup(experiment, None)
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.members.extend(self.count.clone().map(NodeName::node));
    }
}
