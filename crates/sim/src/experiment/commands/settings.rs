//! Commands for a whole run: `protocol`, `seed`, `run` and `exit`.

use std::path::Path;

use splitbrain_core::addresses::address_of;
use splitbrain_core::base::{NodeName, OutsideService, ServerPort};
use splitbrain_core::gateway::{Access, ClientCommands, GATEWAYS, Gateway};
use splitbrain_core::wire::program_disk::DiskModel;
use splitbrain_protocols::{Consistency, PROTOCOLS, Protocol};
use splitbrain_script::{
    Choice, Choices, CommandInfo, CommandLine, Consoles, Diagnostic, LineReader, List, OutsideServices, Phase, Port,
    Seed, SourceSpan, Text, Variables, arguments,
};

use crate::cluster::{
    ConsoleKind, NetworkedProgram, ProgramNetwork, RequestKinds, RunError, ServerProgram, Servers, WorkingDirectory,
    fill_in_with_network,
};
use crate::experiment::command::{Command, Statement};
use crate::experiment::commands::stalls::ThreadMode;
use crate::experiment::placeholders::misspelt;
use crate::experiment::state::{Experiment, Settings};

arguments! {
    /// `protocol NAME...`
    pub struct ChooseProtocols { name: List<ProtocolChoice, ' '> }
}

/// The words for a [`Protocol`].
pub struct ProtocolChoice;

impl Choices for ProtocolChoice {
    type Chosen = &'static Protocol;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        PROTOCOLS.iter().map(|protocol| Choice::word(protocol.name, protocol)).collect()
    }
}

impl Command for ChooseProtocols {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "protocol",
            phase: Phase::Setting,
            summary: "Declare which built-in protocols the script supports.",
            details: "The default is gossip. If several protocols are listed, the script must be valid for each of \
                      them. A single run uses the first protocol listed. `master test` runs the script once per \
                      protocol, and compares each run's output with the golden file for that protocol. The \
                      command-line option --protocol overrides this setting, and may name a protocol that the script \
                      does not list.",
            glossary: PROTOCOLS.iter().map(|protocol| (protocol.name, protocol.summary)).collect(),
            example: "protocol raft multi-paxos",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.set_protocols(&self.name);
        Ok(())
    }

    fn protocols(&self) -> &[&'static Protocol] {
        &self.name
    }
}

arguments! {
    /// `seed NUMBER`
    pub struct SetSeed { number: Seed }
}

impl Command for SetSeed {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "seed",
            phase: Phase::Setting,
            summary: "Set the seed for all random choices, such as message loss, delays and a client's choice of \
                      server.",
            details: "The default is 1. The seed also determines which server `random` selects in a command such as \
                      `kill random`. The same script with the same seed produces byte-identical output. The \
                      command-line option --seed overrides this setting.",
            example: "seed 7",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        experiment.set_seed(self.number);
        Ok(())
    }

    fn seed(&self) -> Option<u64> {
        Some(self.number)
    }
}

/// The name of the command.
pub const RUN: &str = "run";

arguments! {
    /// `run "COMMAND" [agreement AGREEMENT] [network=NETWORK] [port=PORT] [ready="TEXT"] [folder="PATH"]
    /// [user="NAME"] [env="NAME=VALUE"] [outside="[NAME=]HOST:PORT"]
    /// [names="NAME..."] [adapter="COMMAND"] [gateway=GATEWAY] [read="COMMAND"] [write="COMMAND"] [disk=MODEL]
    /// [client="COMMAND"] [console=CONSOLE] [threads=THREADS]`
    pub struct RunProgram {
        command: CommandLine,
        agreement: Option<ConsistencyChoice> => behind("agreement"),
        network: Option<ProgramNetwork> => key_and_name("network", "NETWORK"),
        port: Option<Port> => key_and_name("port", "PORT"),
        ready: Option<Text> => key_and_name("ready", "TEXT"),
        folder: Option<Text> => key_and_name("folder", "PATH"),
        user: Option<Text> => key_and_name("user", "NAME"),
        environment: Option<Variables> => key_and_name("env", "NAME=VALUE"),
        outside: Option<OutsideServices> => key_and_name("outside", "[NAME=]HOST:PORT"),
        names: Option<Text> => key_and_name("names", "NAME..."),
        adapter: Option<CommandLine> => key_and_name("adapter", "COMMAND"),
        gateway: Option<GatewayChoice> => key_and_name("gateway", "GATEWAY"),
        read: Option<CommandLine> => key_and_name("read", "COMMAND"),
        write: Option<CommandLine> => key_and_name("write", "COMMAND"),
        disk: Option<DiskModelChoice> => key_and_name("disk", "MODEL"),
        client: Option<CommandLine> => key_and_name("client", "COMMAND"),
        console: Option<ConsoleKind> => key_and_name("console", "CONSOLE"),
        threads: Option<ThreadMode> => key_and_name("threads", "THREADS"),
    }
}

impl Choices for ProgramNetwork {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("ip", Self::Ip), Choice::word("dual", Self::Dual), Choice::word("localhost", Self::Localhost)]
    }
}

impl Choices for ConsoleKind {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("terminal", Self::Terminal), Choice::word("log", Self::Log)]
    }
}

/// The words for a [`Gateway`].
pub struct GatewayChoice;

impl Choices for GatewayChoice {
    type Chosen = &'static Gateway;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        GATEWAYS.iter().map(|gateway| Choice::word(gateway.name, gateway)).collect()
    }
}

/// The words for a [`DiskModel`].
pub struct DiskModelChoice;

impl Choices for DiskModelChoice {
    type Chosen = DiskModel;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![Choice::word("journal", DiskModel::Journal), Choice::word("posix", DiskModel::Posix)]
    }
}

/// The words for a [`Consistency`].
pub struct ConsistencyChoice;

impl Choices for ConsistencyChoice {
    type Chosen = Consistency;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![Choice::word("eventual", Consistency::Eventual), Choice::word("consensus", Consistency::Consensus)]
    }
}

impl RunProgram {
    fn console_option(&self) -> Option<&'static str> {
        self.client.as_ref().map(|_| "client").or(self.console.map(|_| "console"))
    }

    /// Programs for one machine, and those with a client program, are usually written for terminals.
    fn console(&self) -> ConsoleKind {
        let is_interactive = self.network == Some(ProgramNetwork::Localhost) || self.client.is_some();
        self.console.unwrap_or(if is_interactive { ConsoleKind::Terminal } else { ConsoleKind::Log })
    }

    /// Programs for one machine keep their state in the working directory, where it would reach the next run.
    fn working_directory(&self) -> WorkingDirectory {
        match self.folder.as_deref() {
            None if self.network == Some(ProgramNetwork::Localhost) => WorkingDirectory::Copy(None),
            None => WorkingDirectory::Inherited,
            Some("{project}") => WorkingDirectory::Project,
            Some("{copy}") => WorkingDirectory::Copy(None),
            Some(path) => match path.strip_prefix("{copy}/") {
                Some(inside) => WorkingDirectory::Copy(Some(inside.to_owned())),
                None => WorkingDirectory::Path(path.to_owned()),
            },
        }
    }

    /// Returns the port at which servers listen, as far as it is known.
    fn listening_port(&self) -> Option<ServerPort> {
        self.port.clone().or_else(|| self.gateway.map(|gateway| gateway.port.into()))
    }

    /// Returns the names by which other nodes find the servers, beside those of the nodes.
    fn names(&self) -> Vec<String> {
        self.names.iter().flat_map(|names| names.split_whitespace()).map(str::to_owned).collect()
    }

    /// Returns how requests of workloads reach a program that talks TCP, if they do.
    fn access(&self) -> Option<Access> {
        let commands = self.read.clone().zip(self.write.clone());
        let commands = commands.map(|(read, write)| Access::Commands(ClientCommands { read, write }));
        self.gateway
            .map(|gateway| Access::Gateway(gateway, gateway.port))
            .or(commands)
            .or(self.adapter.clone().map(Access::Adapter))
    }
}

impl Command for RunProgram {
    fn info() -> CommandInfo {
        CommandInfo {
            name: RUN,
            summary: "Run your own program on all servers started after this command.",
            details: "COMMAND is split into words by shell rules, but no shell is started. `{id}` and `{name}` expand to \
                      the server's number and name, such as `0` and `s0`. `{id-1}` and `{id+5000}` expand to sums.\n\n\
                      By default, the program exchanges JSON messages on standard input and output; this is called the \
                      node protocol. The program must support lockstep mode, in which splitbrain controls the \
                      program's clock. See `master help manual node-protocol`. The option `agreement consensus` \
                      declares that the program is a consensus system. A client may then send its requests to any \
                      server, not only to the server that it joined. The client tries the next server if the current \
                      server does not respond or returns error 11 (the error that a non-leader returns). Instead of \
                      relying on the `agreement` option, the program can declare `\"agreement\":\"consensus\"` in its \
                      `init_ok` message.\n\n\
                      With `network=ip`, the program uses TCP or UDP instead of the node protocol. Each server and \
                      client then gets its own IP address and hostname (such as s1), and `exec` can run commands on \
                      these hosts. `network=dual` adds IPv6 addresses. With `network=localhost`, all nodes share one \
                      hostname and its ports, like the processes of one machine, and traffic to a port goes to the \
                      node that has bound it. Nodes can reach an external service only if the `outside` option lists \
                      it, and only by hostname. The `names` option adds hostnames. `db` resolves to the addresses of \
                      all servers that run this program, and `db{id}` gives each server its own: db1, db2.\n\n\
                      The `port` option makes the `cluster` command wait until the servers listen on TCP port PORT, \
                      which may depend on the server, as in `port={id+7000}`. Without `network`, it implies \
                      `network=ip`. The `ready` option makes `cluster` wait until the servers write TEXT to standard \
                      output or standard error.\n\n\
                      `folder` sets the working directory, and `env` sets environment variables. In `folder`, `env` \
                      and COMMAND, `{address}` expands to the server's address, and `{data}` expands to the server's \
                      persistent data directory. `{servers:PATTERN}` expands to a comma-separated list with one copy \
                      of PATTERN per server. In each copy, the words NAME, ADDRESS and ID are replaced with that \
                      server's name, address and number. For example, with two servers, `{servers:NAME:2380}` expands \
                      to `s1:2380,s2:2380`. Two options make a run in virtual time the same on every host: with \
                      `folder={project}`, servers and `exec` commands see your working directory under a fixed path, \
                      and with `user`, they run as the user NAME, whoever runs `master`. With `folder={copy}`, the \
                      default for `network=localhost`, each node works in its own copy of your working directory.\n\n\
                      `disk=posix` lets `crash` take everything that POSIX does not protect, instead of what ext4 and \
                      XFS can lose; see `master help manual disks`.\n\n\
                      `threads=random` holds single threads at locks and syscalls, as the seed chooses, so that races \
                      show. `threads=scripted` holds them only as `stall` commands say; see \
                      `master help manual threads`.\n\n\
                      `client` gives each client a program, too. With `console=terminal`, which `client` and \
                      `network=localhost` imply, programs run on a terminal, and `master` prints their output; see \
                      `master help manual consoles`.\n\n\
                      The `adapter` option connects any workload to the servers: it names a program that reads \
                      requests as JSON lines and performs them with the system's own driver; see \
                      `master help manual adapters`. For `workload lin-kv`, `workload durable` and `call` there are two more ways. You can \
                      supply a command that reads a key (the `read` option) and one that writes a key (the `write` \
                      option), in which `{key}` and `{value}` expand to the request's key and value. Or the `gateway` \
                      option selects built-in code that speaks the servers' own protocol. It accepts these values:",
            glossary: GATEWAYS.iter().map(|gateway| (gateway.name, gateway.summary)).collect(),
            example: "run \"python3 server.py\"",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let (words, threads) = (self.command.clone(), self.threads.map(ThreadMode::plan));
        experiment.settings.disk_plan.model = self.disk.unwrap_or_default();
        experiment.settings.has_chosen_disk_model = self.disk.is_some();
        experiment.settings.server_program = if self.chooses_network() {
            ServerProgram::Networked(NetworkedProgram {
                words,
                client: self.client.clone().unwrap_or_default(),
                console: self.console(),
                environment: self.environment.clone().unwrap_or_default(),
                folder: self.working_directory(),
                user: self.user.clone(),
                port: self.listening_port(),
                ready: self.ready.clone(),
                outside: self.outside.clone().unwrap_or_default(),
                names: self.names(),
                access: self.access(),
                network: self.network.unwrap_or(ProgramNetwork::Ip),
                threads,
            })
        } else {
            ServerProgram::Command(words, self.agreement, threads)
        };
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_disks |= self.disk.is_some();
    }

    fn stalls_threads(&self) -> bool {
        self.threads.is_some()
    }

    fn chooses_own_program(&self) -> bool {
        true
    }

    fn chooses_network(&self) -> bool {
        // A program that listens at a port needs a network, so `port` implies `network=ip`.
        self.network.is_some() || self.listening_port().is_some() || self.console_option().is_some()
    }

    fn consoles(&self) -> Option<Consoles> {
        let servers = match self.console() {
            _ if !self.chooses_network() => LineReader::BuiltIn,
            // Released scripts use `s1: failProcess` and `s1: failLink 2` with `network=ip`.
            ConsoleKind::Log => LineReader::Both,
            ConsoleKind::Terminal => LineReader::Program,
        };
        let clients = if self.client.is_some() { LineReader::Program } else { LineReader::BuiltIn };
        Some(Consoles { servers, clients })
    }

    fn client_program(&self) -> Option<&[String]> {
        self.client.as_deref()
    }

    fn takes_requests(&self) -> Option<RequestKinds> {
        Some(if self.chooses_network() {
            RequestKinds::through(self.access().as_ref())
        } else {
            RequestKinds::NodeProtocol
        })
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        let given = [
            ("ready", self.ready.is_some()),
            ("folder", self.folder.is_some()),
            ("user", self.user.is_some()),
            ("env", self.environment.is_some()),
            ("outside", self.outside.is_some()),
            ("names", self.names.is_some()),
            ("adapter", self.adapter.is_some()),
            ("read", self.read.is_some()),
            ("write", self.write.is_some()),
        ];
        if let Some(key) = self.console_option().filter(|_| self.network.is_none() && self.listening_port().is_none()) {
            let help = "add `network=localhost` if the programs call each other on one machine, or `network=ip` if \
                        each has its own host";
            let text = format!("the option `{key}` requires `network`");
            return Some(Diagnostic::new(text, place).label("this command sets no network").help(help));
        }
        if self.chooses_network() {
            if self.network == Some(ProgramNetwork::Localhost) && self.outside.is_some() {
                let text = "`outside` cannot be combined with `network=localhost`";
                let label = "`outside` needs real time, and `network=localhost` needs virtual time";
                return Some(Diagnostic::new(text, place).label(label));
            }
            let port = self.listening_port().and_then(|port| port.common());
            if let Some(taken) = self.outside.iter().flatten().find(|service| Some(service.port) == port) {
                let OutsideService { name, port, host, host_port } = taken;
                let text = format!("the `outside` option uses port {port}, but the servers listen on that port");
                // The help proposes any other port. The greatest one is 65,535.
                let other = if *port < 60_000 { port + 1_000 } else { port - 1_000 };
                let label = format!("this command uses port {port} for both the servers and `{name}`");
                let help = format!(
                    "write `{name}:{other}={host}:{host_port}`, so that nodes reach {host}:{host_port} by connecting \
                     to {name}:{other}"
                );
                return Some(Diagnostic::new(text, place).label(label).help(help));
            }
            let values = self.environment.iter().flatten().map(|(_, value)| value);
            if self.read.is_some() != self.write.is_some() || self.read.is_some() && self.gateway.is_some() {
                let text = "`read` and `write` must be given together, and cannot be combined with `gateway`";
                return Some(Diagnostic::new(text, place).label("give either both `read` and `write`, or `gateway`"));
            }
            if self.adapter.is_some() && (self.read.is_some() || self.gateway.is_some()) {
                let text = "`adapter` cannot be combined with `gateway`, `read` or `write`";
                return Some(Diagnostic::new(text, place).label("give only one way for requests to reach the servers"));
            }
            let is_host = |name: &String| {
                let servers = Servers { names: &[NodeName::server(1), NodeName::server(2)], address_of };
                let name = fill_in_with_network(name, NodeName::server(1), servers, Path::new("/"));
                let is_letter = |letter: char| letter.is_ascii_alphanumeric() || ['-', '.'].contains(&letter);
                name.chars().all(is_letter) && name != "localhost" && name.parse::<NodeName>().is_err()
            };
            if let Some(name) = self.names().iter().find(|name| !is_host(name)) {
                let text = format!("invalid hostname `{name}` in `names`");
                let help =
                    "use only letters, digits, `-`, `.` and `{id}`; `localhost` and node names such as s1 are reserved";
                return Some(Diagnostic::new(text, place).label("in the `names` option of this command").help(help));
            }
            if let Some(name) = self.user.as_ref().filter(|name| !is_user_name(name)) {
                let text = format!("invalid user name `{name}`");
                let help = format!(
                    "use at most {MAX_USER_NAME_BYTES} letters, digits, `_` and `-`, and start with a letter or `_`"
                );
                return Some(Diagnostic::new(text, place).label("in the `user` option of this command").help(help));
            }
            let lacks = |command: &Option<Vec<String>>, place: &str| {
                command.as_ref().is_some_and(|words| !words.iter().any(|word| word.contains(place)))
            };
            if lacks(&self.read, "{key}") || lacks(&self.write, "{key}") || lacks(&self.write, "{value}") {
                let text = "`read` must contain `{key}`, and `write` must contain both `{key}` and `{value}`";
                return Some(Diagnostic::new(text, place).label("a placeholder is missing"));
            }
            let clients = self.read.iter().chain(&self.write).chain(&self.client).chain(&self.adapter).flatten();
            return misspelt(self.command.iter().chain(&self.folder).chain(values).chain(clients), place);
        }
        let (key, _) = given.into_iter().find(|(_, is_given)| *is_given)?;
        Some(
            Diagnostic::new(format!("the option `{key}` applies only to programs that use TCP or UDP"), place)
                .label("this command does not set `network=ip`")
                .help("if the program uses TCP or UDP, add `network=ip` after the command"),
        )
    }
}

/// The limit of `useradd`.
const MAX_USER_NAME_BYTES: usize = 32;

fn is_user_name(name: &str) -> bool {
    name.len() <= MAX_USER_NAME_BYTES
        && name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || ['_', '-'].contains(&letter))
}

arguments! {
    /// `exit`
    pub struct Exit {}
}

impl Command for Exit {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "exit",
            aliases: &["quit", "done"],
            phase: Phase::End,
            summary: "End the script and ignore the remaining lines.",
            example: "exit",
            ..CommandInfo::default()
        }
    }

    fn run(&self, _experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        Ok(())
    }
}
