//! What a node runs: a built-in protocol, or a user's program with the options of its `run` line.
//!
//! A node keeps its [`ServerProgram`] across restarts, so a later `run` line does not affect it.
//!
//! Deliberately missing: the syntax and validation of options, which belong to the command `run`.

use std::collections::BTreeMap;
use std::rc::Rc;

use splitbrain_core::base::{NamedServices, NodeKind, NodeName, OutsideService, ServerPort, Span};
use splitbrain_core::fault::ThreadPlan;
use splitbrain_core::gateway::Access;
use splitbrain_core::node_options::{ConsoleKind, NodeOptions};
use splitbrain_core::trace::NodeProgram;
use splitbrain_core::wire::program_disk::DiskModel;
use splitbrain_protocols::{Consistency, PROTOCOLS, Protocol};

use crate::system_parts::{ConsoleLine, StartLine, SystemPart};

/// A `run` line, with its defaults resolved. Placeholders such as `{name}` are not expanded yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeSpec {
    /// The command line of servers. It may be empty if they have an image.
    pub words: Vec<String>,
    /// The container image in which servers run. Clients run on the host.
    pub image: Option<ImageSpec>,
    /// The command line of clients. Empty if they are built in, or only run commands.
    pub client: Vec<String>,
    /// How servers agree, if the script or their `init_ok` has said so.
    pub agreement: Option<Consistency>,
    /// Whether the servers agree by consensus only on writes, and may answer a read with an earlier value.
    pub has_stale_reads: bool,
    /// The network of a program that uses TCP or UDP. Without one, it exchanges JSON on stdin and stdout.
    pub network: Option<ProgramNetwork>,
    /// Additional environment variables, as names and values.
    pub environment: Vec<(String, String)>,
    /// The working directory at the start.
    pub folder: WorkingDirectory,
    /// The paths of the host that its nodes may really change.
    pub shared: Vec<String>,
    /// The TCP port on which a server listens when it is ready, and at which a gateway reaches it.
    pub port: Option<ServerPort>,
    /// The text that a server prints when it is ready.
    pub ready: Option<String>,
    /// The external services that the program may use.
    pub outside: Vec<OutsideService>,
    /// How requests reach the program, if they do.
    pub access: Option<Access>,
    /// The command line of the `driver` line that follows the `run` line.
    pub driver: Option<Vec<String>>,
    /// Whether a server may return with a new address.
    pub has_changing_addresses: bool,
    /// Whether its servers have no compare-and-set.
    pub lacks_cas: bool,
    /// The regular expression for the errors which prove that a request had no effect.
    pub refusal: Option<String>,
    /// The time limit of an operation, if it is not the usual one.
    pub operation_limit: Option<Span>,
    /// How a server with a network shows its store.
    pub store: Option<DumpSource>,
    /// How a server with a network shows its chain.
    pub chain: Option<DumpSource>,
    /// The number of servers, if the program works with no other.
    pub servers: Option<u64>,
    /// The command that forms the cluster, once.
    pub setup: Option<Vec<String>>,
    /// The `console` lines that follow the `run` line.
    pub consoles: BTreeMap<SystemPart, ConsoleLine>,
    /// The `console start` lines, in their order.
    pub start_lines: Vec<StartLine>,
    /// Additional hostnames of its servers.
    pub names: Vec<String>,
    /// The named services of the run, to which placeholders refer.
    pub services: NamedServices,
    /// What survives a power loss.
    pub disk: DiskModel,
    /// Whether its servers are not under test, so that a search leaves them their data and their clocks.
    pub is_dependency: bool,
    /// When a server that has exited is started again.
    pub restart: RestartPolicy,
    /// The options that the supervisor applies.
    pub options: NodeOptions,
    /// The given options that do not work everywhere, each with what it requires.
    pub requirements: Vec<(&'static str, OptionRequirement)>,
}

/// How a server with a network shows a part of its state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DumpSource {
    /// This command prints it.
    Command(Vec<String>),
    /// Its adapter responds to `inspect`.
    Adapter,
}

impl DumpSource {
    /// Returns the source that a script means by a command line.
    #[must_use]
    pub fn of(words: &[String]) -> Self {
        if words == ["adapter"] { Self::Adapter } else { Self::Command(words.to_vec()) }
    }
}

/// The options of `run` that concern a container image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImageSpec {
    /// The path of an archive, a layout or a root directory.
    pub file: String,
    /// Replaces the image's entrypoint.
    pub entrypoint: Option<Vec<String>>,
    /// Replaces the image's user: `USER[:GROUP]`.
    pub user: Option<String>,
    /// Replaces the image's working directory.
    pub directory: Option<String>,
    /// The paths that are volumes, besides those that the image declares.
    pub volumes: Vec<String>,
    /// The files and directories of the host that are copied, each with its path in the image.
    pub copies: Vec<(String, String)>,
}

impl ImageSpec {
    /// Returns all texts in which placeholders are replaced.
    pub fn templates(&self) -> impl Iterator<Item = &String> {
        let copies = self.copies.iter().flat_map(|(source, path)| [source, path]);
        self.entrypoint.iter().flatten().chain(&self.directory).chain(&self.volumes).chain(copies)
    }
}

/// When a server that has exited is started again, as with `Restart=` of systemd.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RestartPolicy {
    /// Any exit fails the run.
    #[default]
    Never,
    /// An exit with code 0 fails the run.
    OnFailure,
    /// Whatever its exit code.
    Always,
}

/// What an option of `run` needs in order to have its effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionRequirement {
    /// A program that uses TCP or UDP.
    Network,
    /// The option `network`, for which `localhost` is as suitable as `ip`.
    NetworkChoice,
    /// The supervisor, and therefore virtual time.
    Supervisor,
    /// The supervisor in a mount namespace of its own, outside the sandbox of `master grade`.
    PrivateDirectories,
}

impl NodeSpec {
    /// Returns the first given option that has this requirement.
    #[must_use]
    pub fn option_requiring(&self, wanted: OptionRequirement) -> Option<&'static str> {
        self.requirements.iter().find(|(_, requirement)| *requirement == wanted).map(|(option, _)| *option)
    }

    /// Returns the command line of a node of this kind, which is empty if it runs no program. The file of an image
    /// stands for that image's own command.
    #[must_use]
    pub fn words_of(&self, kind: NodeKind) -> &[String] {
        match &self.image {
            _ if !kind.is_server() => &self.client,
            Some(image) if self.words.is_empty() => std::slice::from_ref(&image.file),
            _ => &self.words,
        }
    }

    /// Returns all texts in which placeholders are replaced.
    pub fn templates(&self) -> impl Iterator<Item = &String> {
        let access_commands = match &self.access {
            Some(Access::Adapter(words)) => vec![words],
            Some(Access::Commands(commands)) => commands.commands().collect(),
            Some(Access::Gateway(..)) | None => Vec::new(),
        };
        let lists = [&self.words, &self.client, &self.names].into_iter().chain(access_commands).chain(&self.driver);
        let environment_values = self.environment.iter().map(|(_, value)| value);
        lists
            .flatten()
            .chain(environment_values)
            .chain(self.folder.path())
            .chain(self.image.iter().flat_map(ImageSpec::templates))
    }

    /// Returns whether a node of this kind runs a program on a terminal.
    #[must_use]
    pub fn has_terminal(&self, kind: NodeKind) -> bool {
        self.options.console == ConsoleKind::Terminal && !self.words_of(kind).is_empty()
    }

    /// Returns the options for the supervisor of one node.
    #[must_use]
    pub fn options_of(&self, node: NodeName) -> NodeOptions {
        NodeOptions {
            console: if self.has_terminal(node.kind) { ConsoleKind::Terminal } else { ConsoleKind::Log },
            threads: self.options.threads.as_ref().map(|plan| plan.of_node(node)),
            ..self.options.clone()
        }
    }

    /// Returns whether the requests of workloads are typed at consoles: those of its clients if these run a program,
    /// and otherwise those of its servers.
    #[must_use]
    pub fn types_requests(&self) -> bool {
        self.access.is_none() && [SystemPart::Put, SystemPart::Get].iter().all(|part| self.consoles.contains_key(part))
    }

    /// Returns the requests that reach its servers.
    #[must_use]
    pub fn request_kinds(&self) -> RequestKinds {
        match self.access {
            None if self.network.is_none() => RequestKinds::NodeProtocol,
            None if self.types_requests() => RequestKinds::KeyValue,
            None => RequestKinds::Nothing,
            Some(Access::Gateway(..) | Access::Commands(_)) => RequestKinds::KeyValue,
            Some(Access::Adapter(_)) => RequestKinds::Any,
        }
    }
}

/// Where a program starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum WorkingDirectory {
    /// In the master's working directory.
    #[default]
    Inherited,
    /// There too, but under a path that is the same on every host.
    Project,
    /// In the node's data directory, which starts as a copy of the master's working directory, or in this subdirectory
    /// of it. Commands start at the top.
    Copy(Option<String>),
    /// At this path, which may have placeholders. Commands still start in the master's working directory.
    Path(String),
}

impl WorkingDirectory {
    /// Returns the path that the script has given.
    #[must_use]
    pub fn path(&self) -> Option<&String> {
        if let Self::Path(path) = self { Some(path) } else { None }
    }
}

/// The network that a program uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramNetwork {
    /// Each node has an address and a hostname of its own.
    Ip,
    /// Each node has a hostname of its own, which resolves to an IPv4 and an IPv6 address.
    Dual,
    /// All nodes share one hostname, its addresses and its ports, like the processes of one machine.
    Localhost,
}

/// The requests that reach a program. Each kind includes the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestKinds {
    /// None: the program uses TCP or UDP, and nothing translates requests for it.
    #[default]
    Nothing,
    /// Those of a key-value store, through a gateway, commands at the server, or consoles.
    KeyValue,
    /// Those of all workloads, through an adapter at the server or at a client node.
    Any,
    /// Also the master's own: the program reads JSON messages itself.
    NodeProtocol,
}

/// What servers run. It also decides what their clients run.
#[derive(Clone, Debug)]
pub enum ServerProgram {
    /// A built-in protocol, or a state machine of a library user.
    Protocol(&'static Protocol),
    /// A user's program.
    User(Rc<NodeSpec>),
}

impl Default for ServerProgram {
    fn default() -> Self {
        Self::Protocol(&PROTOCOLS[0])
    }
}

impl ServerProgram {
    /// Returns the specification of a user's program.
    #[must_use]
    pub fn spec(&self) -> Option<&NodeSpec> {
        match self {
            Self::Protocol(_) => None,
            Self::User(spec) => Some(spec),
        }
    }

    /// Returns that specification for a change, which does not reach the nodes that have started.
    pub fn spec_mut(&mut self) -> Option<&mut NodeSpec> {
        match self {
            Self::Protocol(_) => None,
            Self::User(spec) => Some(Rc::make_mut(spec)),
        }
    }

    /// Returns the specification that applies to a node. Clients without a network are built in, and have none.
    #[must_use]
    pub fn spec_of(&self, node: NodeName) -> Option<&NodeSpec> {
        if node.is_server() { self.spec() } else { self.networked() }
    }

    /// Returns the specification of a program that uses TCP or UDP.
    #[must_use]
    pub fn networked(&self) -> Option<&NodeSpec> {
        self.spec().filter(|spec| spec.network.is_some())
    }

    /// Returns the specification of a program that exchanges JSON on stdin and stdout.
    #[must_use]
    pub fn piped(&self) -> Option<&NodeSpec> {
        self.spec().filter(|spec| spec.network.is_none())
    }

    /// Returns how the servers agree. Servers that have not said so count as eventually consistent.
    #[must_use]
    pub fn consistency(&self) -> Consistency {
        match self {
            Self::Protocol(protocol) => protocol.consistency,
            Self::User(spec) => spec.agreement.unwrap_or(Consistency::Eventual),
        }
    }

    /// Returns whether the servers promise ordered writes, but no current reads.
    #[must_use]
    pub fn has_stale_reads(&self) -> bool {
        self.spec().is_some_and(|spec| spec.has_stale_reads)
    }

    /// Returns whether the servers may still report in `init_ok` how they agree.
    #[must_use]
    pub fn has_unknown_agreement(&self) -> bool {
        self.piped().is_some_and(|spec| spec.agreement.is_none())
    }

    /// Returns the stalls of a node, if the option `threads` applies to it.
    #[must_use]
    pub fn threads_of(&self, node: NodeName) -> Option<ThreadPlan> {
        let plan = self.spec_of(node)?.options.threads.as_ref()?;
        Some(plan.of_node(node))
    }

    /// Returns whether its nodes share one machine: `network=localhost`.
    #[must_use]
    pub fn is_on_localhost(&self) -> bool {
        self.spec().is_some_and(|spec| spec.network == Some(ProgramNetwork::Localhost))
    }

    /// Returns what a node of this kind runs in a cluster whose servers run this.
    pub(super) fn as_run_by(&self, kind: NodeKind) -> NodeProgram<'_> {
        match self {
            Self::Protocol(protocol) if kind.is_server() => NodeProgram::Protocol(protocol.name),
            Self::User(spec) if !spec.words_of(kind).is_empty() => {
                NodeProgram::Command { words: spec.words_of(kind), shared: &spec.shared }
            }
            Self::Protocol(_) | Self::User(_) => NodeProgram::Session(self.protocol_of_clients()),
        }
    }

    /// Returns the name of a protocol whose client sessions suit these servers, if they agree by consensus.
    #[must_use]
    pub fn protocol_of_clients(&self) -> Option<&'static str> {
        if self.consistency() == Consistency::Eventual {
            return None;
        }
        let protocol = match self {
            Self::Protocol(protocol) => *protocol,
            Self::User(_) => PROTOCOLS.iter().find(|protocol| protocol.consistency == Consistency::Consensus)?,
        };
        Some(protocol.name)
    }
}
