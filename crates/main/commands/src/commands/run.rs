//! `run`: its options, where each of them applies, and the [`NodeSpec`] that they make.
//!
//! To add an option:
//! 1. Add the argument and its help here, and set its value in `spec`.
//! 2. Unless the option works for every kind of node, add a row to `requirements`.
//! 3. If the supervisor applies the option, add its field to `NodeOptions` in splitbrain-core. Otherwise add it to
//!    [`NodeSpec`].
//! 4. Regenerate `docs/reference/commands.md`, as `CONTRIBUTING.md` describes.

mod image;
mod validation;

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use splitbrain_checker::consistency::ORDERED;
use splitbrain_core::base::NamedServices;
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::gateway::{Access, ClientCommands, GATEWAYS, Gateway};
use splitbrain_core::http_request::HttpRequest;
use splitbrain_core::node_options::{ConsoleKind, NodeOptions};
use splitbrain_core::wire::program_disk::DiskModel;
use splitbrain_protocols::Consistency;
use splitbrain_script::{
    Choice, Choices, CommandInfo, CommandLine, CommandLineOrEmpty, Consoles, Count, Diagnostic, Duration, LineReader,
    OutsideServices, Port, SourceSpan, Text, Variables, arguments,
};
use splitbrain_system::Settings;

use crate::command::{Command, Statement};
use crate::commands::stalls::ThreadMode;
use crate::state::{Experiment, ProgramChoice};
use splitbrain_orchestrator::{
    DumpSource, NodeSpec, OptionRequirement, ProgramNetwork, RestartPolicy, RunError, ServerProgram, SystemPart,
    WorkingDirectory,
};

/// The name of the command.
const RUN: &str = "run";

arguments! {
    /// `run "COMMAND" [agreement AGREEMENT] [OPTION=VALUE]...`
    #[derive(Clone)]
    pub struct RunProgram {
        command: CommandLineOrEmpty,
        agreement: Option<Agreement> => behind("agreement"),
        network: Option<NetworkChoice> => key_and_name("network", "NETWORK"),
        port: Option<Port> => key_and_name("port", "PORT"),
        ready: Option<Text> => key_and_name("ready", "TEXT"),
        folder: Option<Text> => key_and_name("folder", "PATH"),
        share: Option<CommandLine> => key_and_name("share", "PATH..."),
        user: Option<Text> => key_and_name("user", "NAME"),
        environment: Option<Variables> => key_and_name("env", "NAME=VALUE"),
        outside: Option<OutsideServices> => key_and_name("outside", "[NAME=]HOST:PORT"),
        names: Option<Text> => key_and_name("names", "NAME..."),
        addresses: Option<AddressChoice> => key_and_name("addresses", "ADDRESSES"),
        adapter: Option<CommandLine> => key_and_name("adapter", "COMMAND"),
        gateway: Option<GatewayChoice> => key_and_name("gateway", "GATEWAY"),
        read: Option<CommandLine> => key_and_name("read", "COMMAND"),
        write: Option<CommandLine> => key_and_name("write", "COMMAND"),
        disk: Option<DiskModelChoice> => key_and_name("disk", "MODEL"),
        client: Option<CommandLine> => key_and_name("client", "COMMAND"),
        console: Option<ConsoleChoice> => key_and_name("console", "CONSOLE"),
        threads: Option<ThreadMode> => key_and_name("threads", "THREADS"),
        dependency: Option<YesOrNo> => key_and_name("dependency", "DEPENDENCY"),
        restart: Option<RestartChoice> => key_and_name("restart", "POLICY"),
        image: Option<Text> => key_and_name("image", "FILE"),
        entrypoint: Option<CommandLine> => key_and_name("entrypoint", "COMMAND"),
        volumes: Option<CommandLine> => key_and_name("volumes", "[SOURCE:]PATH..."),
        store: Option<CommandLine> => key_and_name("store", "COMMAND"),
        chain: Option<CommandLine> => key_and_name("chain", "COMMAND"),
        cas: Option<CommandLine> => key_and_name("cas", "COMMAND"),
        missing: Option<Text> => key_and_name("missing", "REGEX"),
        mismatch: Option<Text> => key_and_name("mismatch", "REGEX"),
        servers: Option<Count> => key_and_name("servers", "N"),
        setup: Option<CommandLine> => key_and_name("setup", "COMMAND"),
        refused: Option<Text> => key_and_name("refused", "REGEX"),
        timeout: Option<Duration> => key_and_name("timeout", "TIMEOUT"),
        cost: Option<Duration> => key_and_name("cost", "COST"),
    }
}

/// The words for a [`ProgramNetwork`].
pub struct NetworkChoice;

impl Choices for NetworkChoice {
    type Chosen = ProgramNetwork;

    fn choices() -> Vec<Choice<ProgramNetwork>> {
        vec![
            Choice::word("ip", ProgramNetwork::Ip),
            Choice::word("dual", ProgramNetwork::Dual),
            Choice::word("localhost", ProgramNetwork::Localhost),
        ]
    }
}

/// The words for whether a server may return with a new address.
pub struct AddressChoice;

impl Choices for AddressChoice {
    type Chosen = bool;

    fn choices() -> Vec<Choice<bool>> {
        vec![Choice::word("fixed", false), Choice::word("changing", true)]
    }
}

/// The words for a `bool`.
pub struct YesOrNo;

impl Choices for YesOrNo {
    type Chosen = bool;

    fn choices() -> Vec<Choice<bool>> {
        vec![Choice::word("yes", true), Choice::word("no", false)]
    }
}

/// The words for a [`RestartPolicy`].
pub struct RestartChoice;

impl Choices for RestartChoice {
    type Chosen = RestartPolicy;

    fn choices() -> Vec<Choice<RestartPolicy>> {
        vec![
            Choice::word("no", RestartPolicy::Never),
            Choice::word("on-failure", RestartPolicy::OnFailure),
            Choice::word("always", RestartPolicy::Always),
        ]
    }
}

/// The words for a [`ConsoleKind`].
pub struct ConsoleChoice;

impl Choices for ConsoleChoice {
    type Chosen = ConsoleKind;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        vec![Choice::word("terminal", ConsoleKind::Terminal), Choice::word("log", ConsoleKind::Log)]
    }
}

/// The words for a [`Gateway`].
pub struct GatewayChoice;

impl Choices for GatewayChoice {
    type Chosen = Gateway;

    fn choices() -> Vec<Choice<Self::Chosen>> {
        GATEWAYS.iter().map(|gateway| Choice::word(gateway.name(), *gateway)).collect()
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

/// What servers promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Agreement {
    Eventual,
    Consensus,
    /// Consensus on writes, with reads that may be stale.
    Ordered,
}

impl Choices for Agreement {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![
            Choice::word("eventual", Self::Eventual),
            Choice::word("consensus", Self::Consensus),
            Choice::word(ORDERED, Self::Ordered),
        ]
    }
}

impl Agreement {
    fn consistency(self) -> Consistency {
        match self {
            Self::Eventual => Consistency::Eventual,
            Self::Consensus | Self::Ordered => Consistency::Consensus,
        }
    }
}

impl RunProgram {
    /// Returns what the given options require. If several cannot work, the error names the first.
    fn requirements(&self) -> Vec<(&'static str, OptionRequirement)> {
        use OptionRequirement::{Network, NetworkChoice, PrivateDirectories, Supervisor};
        let directory = self.working_directory();
        let table: &[(&'static str, bool, &[OptionRequirement])] = &[
            ("image", self.image.is_some(), &[PrivateDirectories]),
            ("network=localhost", self.network == Some(ProgramNetwork::Localhost), &[Supervisor]),
            ("client", self.client.is_some(), &[NetworkChoice, Supervisor]),
            ("console", self.console.is_some(), &[NetworkChoice]),
            ("console=terminal", self.console == Some(ConsoleKind::Terminal), &[Supervisor]),
            ("ready", self.ready.is_some(), &[Network]),
            ("folder", self.folder.is_some(), &[Network]),
            ("user", self.user.is_some(), &[Network, PrivateDirectories]),
            ("folder={project}", directory == WorkingDirectory::Project, &[PrivateDirectories]),
            ("folder={copy}", matches!(directory, WorkingDirectory::Copy(_)), &[Supervisor]),
            ("env", self.environment.is_some(), &[Network]),
            ("outside", self.outside.is_some(), &[Network]),
            ("names", self.names.is_some(), &[Network]),
            ("addresses", self.addresses.is_some(), &[Network]),
            ("adapter", self.adapter.is_some(), &[Network, Supervisor]),
            ("read", self.read.is_some(), &[Network]),
            ("write", self.write.is_some(), &[Network]),
            ("threads", self.threads.is_some(), &[Supervisor]),
            ("dependency", self.dependency.is_some(), &[Network]),
            ("restart", self.restart.is_some(), &[Network]),
            ("store", self.store.is_some(), &[Network]),
            ("chain", self.chain.is_some(), &[Network]),
            ("cas", self.cas_command().is_some(), &[Network]),
            ("missing", self.missing.is_some(), &[Network]),
            ("mismatch", self.mismatch.is_some(), &[Network]),
            ("setup", self.setup.is_some(), &[Network]),
            ("refused", self.refused.is_some(), &[Network]),
            ("timeout", self.timeout.is_some(), &[Network]),
            ("cost", self.cost.is_some(), &[Supervisor]),
        ];
        let mut requirements = Vec::new();
        for &(option, is_given, needed) in table {
            if is_given {
                requirements.extend(needed.iter().map(|requirement| (option, *requirement)));
            }
        }
        let requests = self.system_commands().filter(|(_, words)| HttpRequest::is_meant_by(words));
        requirements.extend(requests.map(|(option, _)| (option, Supervisor)));
        requirements
    }

    /// Returns the option `cas`, unless it only says whether the servers have that operation.
    fn cas_command(&self) -> Option<&Vec<String>> {
        self.cas.as_ref().filter(|words| *words != &["yes"] && *words != &["no"])
    }

    /// Returns the given options that take a command or an HTTP request.
    fn system_commands(&self) -> impl Iterator<Item = (&'static str, &Vec<String>)> {
        let options = [
            ("read", self.read.as_ref()),
            ("write", self.write.as_ref()),
            ("cas", self.cas_command()),
            ("store", self.store.as_ref()),
            ("chain", self.chain.as_ref()),
            ("setup", self.setup.as_ref()),
        ];
        options.into_iter().filter_map(|(option, words)| Some((option, words?)))
    }

    fn spec(&self) -> NodeSpec {
        let port = self.port.clone().or_else(|| self.gateway.map(|gateway| gateway.port().into()));
        // A port or an image implies a network. `client` and `console` without one are an error, which must not cause
        // further ones.
        let needs_network = port.is_some() || self.image.is_some() || self.client.is_some() || self.console.is_some();
        let network = if needs_network { self.network.or(Some(ProgramNetwork::Ip)) } else { self.network };
        // Programs for one machine, and those with a client program, are usually written for terminals.
        let is_interactive = network == Some(ProgramNetwork::Localhost) || self.client.is_some();
        NodeSpec {
            words: self.command.clone(),
            image: self.image_spec(),
            client: self.client.clone().unwrap_or_default(),
            agreement: self.agreement.map(Agreement::consistency),
            has_stale_reads: self.agreement == Some(Agreement::Ordered),
            network,
            environment: self.environment.clone().unwrap_or_default(),
            folder: self.working_directory(),
            shared: self.share.clone().unwrap_or_default(),
            port,
            ready: self.ready.clone(),
            outside: self.outside.clone().unwrap_or_default(),
            access: self.access(),
            driver: None,
            has_changing_addresses: self.addresses == Some(true),
            lacks_cas: self.cas.as_ref().is_some_and(|words| words == &["no"]),
            refusal: self.refused.clone(),
            operation_limit: self.timeout,
            store: self.store.as_deref().map(DumpSource::of),
            chain: self.chain.as_deref().map(DumpSource::of),
            servers: self.servers,
            setup: self.setup.clone(),
            consoles: BTreeMap::new(),
            start_lines: Vec::new(),
            names: self.names.iter().flat_map(|names| names.split_whitespace()).map(str::to_owned).collect(),
            services: NamedServices::default(),
            disk: self.disk.unwrap_or_default(),
            is_dependency: self.dependency == Some(true),
            restart: self.restart.unwrap_or_default(),
            options: NodeOptions {
                user: if self.image.is_some() { None } else { self.user.clone() },
                console: self.console.unwrap_or(if is_interactive { ConsoleKind::Terminal } else { ConsoleKind::Log }),
                threads: self.threads.map(ThreadMode::plan),
                cost: self.cost,
            },
            requirements: self.requirements(),
        }
    }

    fn access(&self) -> Option<Access> {
        if let Some(gateway) = self.gateway {
            Some(Access::Gateway(gateway, gateway.port()))
        } else if let (Some(read), Some(write)) = (self.read.clone(), self.write.clone()) {
            Some(Access::Commands(ClientCommands {
                read,
                write,
                cas: self.cas_command().cloned(),
                missing: self.missing.clone(),
                mismatch: self.mismatch.clone(),
                refused: self.refused.clone(),
            }))
        } else {
            self.adapter.clone().map(Access::Adapter)
        }
    }

    /// Returns the working directory. With `network=localhost` it is a copy by default: such programs keep their state
    /// there, which a crash should reach.
    fn working_directory(&self) -> WorkingDirectory {
        let shares_project = self.share.iter().flatten().any(|path| Path::new(path) == Path::new("."));
        match self.folder.as_deref() {
            // The option names a directory in the image.
            _ if self.image.is_some() => WorkingDirectory::Inherited,
            None if self.network == Some(ProgramNetwork::Localhost) && !shares_project => WorkingDirectory::Copy(None),
            None => WorkingDirectory::Inherited,
            Some("{project}") => WorkingDirectory::Project,
            Some("{copy}") => WorkingDirectory::Copy(None),
            Some(path) => match path.strip_prefix("{copy}/") {
                Some(inside) => WorkingDirectory::Copy(Some(inside.to_owned())),
                None => WorkingDirectory::Path(path.to_owned()),
            },
        }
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
                      node protocol. A plain Maelstrom program works as it is. A program may also support lockstep \
                      mode, in which it gets its time and its timers from splitbrain. See `master help manual node-protocol`. The option `agreement consensus` \
                      declares that the program is a consensus system. A client may then send its requests to any \
                      server, not only to the server that it joined. The client tries the next server if the current \
                      server does not respond or returns error 11 (the error that a non-leader returns). Instead of \
                      relying on the `agreement` option, the program can declare `\"agreement\":\"consensus\"` in its \
                      `init_ok` message. `agreement ordered` is like `consensus`, but allows reads to be stale.\n\n\
                      With `network=ip`, the program uses TCP or UDP instead of the node protocol. Each server and \
                      client then gets its own IP address and hostname (such as s1), and `exec` can run commands on \
                      these hosts. `network=dual` adds IPv6 addresses. With `network=localhost`, all nodes share one \
                      hostname and its ports, like the processes of one machine, and traffic to a port goes to the \
                      node that has bound it. Nodes can reach an external service only if the `outside` option lists \
                      it, and only by hostname. The `names` option adds hostnames. `db` resolves to the addresses of \
                      all servers that run this program, and `db{id}` gives each server its own: db1, db2. \
                      `addresses=changing` says that a server may return under its name with a new address, which \
                      searches then try.\n\n\
                      The `port` option makes the `cluster` command wait until the servers listen on TCP port PORT, \
                      which may depend on the server, as in `port={id+7000}`. Without `network`, it implies \
                      `network=ip`. The `ready` option makes `cluster` wait until the servers write TEXT to standard \
                      output or standard error.\n\n\
                      `folder` sets the working directory, and `env` sets environment variables. In `folder`, `env` \
                      and COMMAND, `{address}` expands to the server's address, and `{data}` expands to the server's \
                      persistent data directory. `{servers:PATTERN}` expands to a comma-separated list with one copy \
                      of PATTERN per server. In each copy, the words NAME, ADDRESS and ID are replaced with that \
                      server's name, address and number. For example, with two servers, `{servers:NAME:2380}` expands \
                      to `s1:2380,s2:2380`. When a server restarts, its list gains only the new servers that run the \
                      same COMMAND. Two options make a run in virtual time the same on every host: with \
                      `folder={project}`, servers and `exec` commands see your working directory under a fixed path, \
                      and with `user`, they run as the user NAME, whoever runs `master`. With `folder={copy}`, the \
                      default for `network=localhost`, each node works in a copy of your working directory, which is its `{data}`.\n\n\
                      What a node writes in your working directory, your home directory or /tmp stays on that node, and \
                      other writes to your files fail. On some hosts, such as macOS, only the working directory is \
                      protected. `share` names the files and directories to which nodes have real access; see `master \
                      help manual disks`.\n\n\
                      With `image`, the servers run in a container image: the output of `docker save`, an OCI layout \
                      or a directory. It implies `network=ip`. COMMAND replaces the image's command, unless it is \
                      `\"\"`. `entrypoint`, `env`, `folder` and `user` override the image's settings. In `volumes`, \
                      `SOURCE:PATH` copies a file or directory into the image, and `PATH` alone declares a volume; \
                      see `master help manual images`.\n\n\
                      `disk=posix` lets `crash` take everything that POSIX does not protect, instead of what ext4 and \
                      XFS can lose; see `master help manual disks`.\n\n\
                      `threads=random` holds single threads at locks and syscalls, as the seed chooses, so that races \
                      show. `threads=scripted` holds them only as `stall` commands say; see \
                      `master help manual threads`.\n\n\
                      `dependency=yes` says that these servers are not under test: a search may stop them, pause them \
                      or cut them off, but leaves them their data and their clocks. With `restart`, a server that \
                      exits is started again, as under systemd, but a crash loop still fails the run; see \
                      `master help manual applications`.\n\n\
                      `client` gives each client a program, too. With `console=terminal`, which `client` and \
                      `network=localhost` imply, programs run on a terminal, and `master` prints their output; see \
                      `master help manual course-projects`.\n\n\
                      `store` and `chain` name commands that print a server's own keys and values, or its blocks, one \
                      per line. The word `adapter` in place of a command asks the adapter. `cas=no` says that the \
                      servers have no compare-and-set. `timeout` limits each operation and each such command (10s by \
                      default). A write is sent again only if it was refused, and `refused` matches the error messages \
                      that say so; see `master help manual system-files`.\n\n\
                      `cas` can also name a command, with `{key}`, `{from}` and `{to}`. `mismatch` matches its response \
                      if the key has another value, and `missing` that of `read` or `cas` if the key has none. `setup` \
                      names a command that forms the cluster: `cluster` repeats it at its first server until it \
                      succeeds. In place of a command, all these options accept an HTTP request to the server, such as \
                      `GET http://{name}:8080/kv/{key}`. `servers` says that the program works only with N servers.\n\n\
                      `cost` gives each clock read and syscall a duration in virtual time, such as 100us. Use it for a \
                      program that divides by the time that its work took, or to slow down a miner.\n\n\
                      The `adapter` option connects `put`, `get`, `cas` and any workload to the servers: it names a \
                      program that reads requests as JSON lines and performs them with the system's own driver; see \
                      `master help manual workloads`. For these operations, `call` and the workloads lin-kv, register \
                      and durable there are two more ways. You can \
                      supply a command that reads a key (the `read` option) and one that writes a key (the `write` \
                      option), in which `{key}` and `{value}` expand to the request's key and value. Or the `gateway` \
                      option selects built-in code that speaks the servers' own protocol, and also reads their stores \
                      and roles. It accepts these values:",
            glossary: GATEWAYS.iter().map(|gateway| (gateway.name(), gateway.summary())).collect(),
            example: "run \"python3 server.py\"",
            describes_system: true,
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let spec = NodeSpec { services: experiment.settings().services.clone(), ..self.spec() };
        // Not an error, because a program may have such an argument.
        if self.network.is_none()
            && let Some(network) = spec.words.iter().find_map(|word| word.strip_prefix("network="))
            && ["ip", "dual", "localhost"].contains(&network)
        {
            let message = format!(
                "`network={network}` is passed to the program; for the option, write `run \"COMMAND\" network={network}`, \
                 or in YAML `- run: {{command: COMMAND, network: {network}}}`"
            );
            experiment.report(Finding::new(Code::MisplacedOption, message))?;
        }
        let has_parts = experiment.settings().has_console_lines
            || experiment.settings().has_driver_line
            || SystemPart::ALL.iter().any(|part| spec.offers(*part));
        if self.agreement.is_some() && !has_parts {
            let message = "`agreement` has no effect, because no line says how to use these servers; remove it, or see \
                           `master help manual system-files`";
            experiment.report(Finding::new(Code::OptionIgnored, message))?;
        }
        experiment.settings_mut().server_program = ServerProgram::User(Rc::new(spec));
        *experiment.program_choice_mut() = ProgramChoice::at(statement, self.disk.is_some());
        Ok(())
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.wants_disks |= self.disk.is_some();
    }

    fn node_spec(&self) -> Option<NodeSpec> {
        Some(self.spec())
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        self.validate(place)
    }
}

/// Sets the option `threads` of a `run` statement, in both its action and its text.
///
/// # Panics
/// If the statement is another command.
pub fn set_threads(statement: &mut Statement, mode: ThreadMode) {
    let run = statement.action.downcast::<RunProgram>().expect("only `run` has the option `threads`").clone();
    statement.action = Arc::new(RunProgram { threads: Some(mode), ..run });
    statement.set_option("threads", Some(mode.word()));
}

/// Returns who reads lines such as `s1: TEXT` after a command, if it changes that.
pub(super) fn consoles_after(command: &CommandInfo, action: Option<&Arc<dyn Command>>) -> Option<Consoles> {
    if command.name != RUN {
        return None;
    }
    let Some(spec) = action.and_then(|action| action.node_spec()) else {
        // After a `run` with errors any line is accepted, so that one error does not cause many.
        return Some(Consoles { servers: LineReader::Program, clients: LineReader::Program });
    };
    let servers = match spec.options.console {
        ConsoleKind::Terminal => LineReader::Program,
        // Without a terminal, `s1: failProcess` and `s1: failLink 2` are faults, as for the built-in servers.
        ConsoleKind::Log if spec.network.is_some() => LineReader::Both,
        ConsoleKind::Log => LineReader::BuiltIn,
    };
    let clients = if spec.client.is_empty() { LineReader::BuiltIn } else { LineReader::Program };
    Some(Consoles { servers, clients })
}

#[cfg(test)]
mod tests {
    use splitbrain_script::{Source, parse};

    use super::*;
    use crate::commands::TABLE;

    fn run_with(options: &str) -> Statement {
        let source = Source::from_bytes("test", format!("run \"server\" {options}").into()).unwrap();
        parse(&TABLE, &source).unwrap().statements.remove(0)
    }

    #[test]
    fn setting_threads_equals_writing_the_option() {
        let expected = run_with("disk=posix threads=scripted");
        for options in ["disk=posix", "threads=random disk=posix"] {
            let mut run = run_with(options);
            set_threads(&mut run, ThreadMode::Scripted);
            assert_eq!(run.canonical(), expected.canonical());
            assert_eq!(run.action.node_spec(), expected.action.node_spec());
        }
    }

    #[test]
    fn a_missing_network_is_an_error_of_the_run_line_only() {
        let run = run_with("client=cli");
        assert!(run.action.argument_error(run.place).is_some());
        assert!(run.action.node_spec().unwrap().network.is_some());
    }

    #[test]
    fn a_requirement_names_the_option_that_causes_it() {
        use OptionRequirement::{Network, PrivateDirectories, Supervisor};
        for (options, requirement, expected) in [
            ("network=localhost", Supervisor, Some("network=localhost")),
            ("port=80 console=log folder=data", Supervisor, None),
            ("port=80 folder={copy}/src threads=random", Supervisor, Some("folder={copy}")),
            ("port=80 folder={project}", PrivateDirectories, Some("folder={project}")),
            ("disk=posix threads=random", Network, None),
            ("write=put", Network, Some("write")),
        ] {
            let spec = run_with(options).action.node_spec().unwrap();
            assert_eq!(spec.option_requiring(requirement), expected, "{options}");
        }
    }
}
