//! Commands that start, kill and restart servers, and print their state.

use splitbrain_core::base::{NodeKind, NodeName, SystemError};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::Death;
use splitbrain_core::wire::control::Control;
use splitbrain_core::wire::printed;
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::{
    Choice, Choices, CommandInfo, ConsoleForm, ConsoleShape, Diagnostic, Duration, NewServer, Programs, Servers,
    SourceSpan, arguments,
};
use splitbrain_system::{Inspected, MemberChange, Settings};

use crate::command::{Command, CommandFacts, ConsoleRequest, NodeNeeds, ShownState, Statement, SystemNeed};
use crate::commands::workloads::introduce_again;
use crate::execution::handle_node_exits;
use crate::printing::{print_each, print_lines};
use crate::readiness::await_readiness;
use crate::roles::resolve_targets;
use crate::state::Experiment;
use splitbrain_orchestrator::{RunError, SimulatedCluster, SystemPart};

arguments! {
    /// `joinServer ID [within TIME]`
    pub struct JoinServer { id: NewServer, time: Option<Duration> => behind("within") }
}

/// Returns whether a server belongs to one named service, and the latest `run` line to another.
fn is_program_of_other_service(experiment: &Experiment, server: NodeName) -> bool {
    let services = &experiment.settings().services;
    let latest = experiment.settings().server_program.spec();
    let Some(own) = services.of(server) else { return false };
    let mut others = services.all().iter().filter(|other| other.name != own.name).flat_map(|other| other.servers());
    others.any(|other| experiment.cluster().spec_of(other) == latest)
}

impl Command for JoinServer {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "joinServer",
            summary: "Start a server and connect it to all other servers.",
            details: "If ID names a dead server, that server restarts and keeps the data on its disk. Any cut links of \
                      that server are restored. (The `restart` command, by contrast, leaves links cut.) If `run` has \
                      selected another program since the server last started, the server runs the new program. If the \
                      server runs your own program, the command waits up to TIME for it to become ready.",
            example: "joinServer s4",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, _statement: &Statement) -> Result<(), RunError> {
        let server = self.id;
        if experiment.cluster().runs_program(server) {
            return experiment.refuse(&RunWarning::AlreadyRunning(server));
        }
        // Unlike `restart`, this command also connects a dead server to the others again.
        experiment.cluster_mut().mend_links_of(server);
        // In the courses' command files, a client has to be connected again.
        experiment.system_mut().client_links_mut().stop_waiting_for(server);
        let is_new = experiment.system_mut().add_server(server);
        if is_new && experiment.cluster_mut().isolate_new_server(server)? {
            experiment.warn(&RunWarning::JoinsPartition(server))?;
        }
        if is_program_of_other_service(experiment, server) {
            experiment.restart(server)?;
        } else {
            experiment.start(server)?;
        }
        // Faults outlive a server's program, and the new program may be one that they cannot reach.
        let cluster = experiment.cluster();
        if !cluster.can_lose_power(server) && (cluster.has_disk_fault(server) || cluster.has_pending_crash(server)) {
            experiment.report_failure(&CommandFailure::WritesNotReported(server))?;
        }
        introduce_again(experiment, server)?;
        experiment.update_workload_servers();
        await_readiness(experiment, self.time)?;
        // The others know a server that has joined before.
        if is_new { tell_members(experiment, server) } else { Ok(()) }
    }

    fn prepare(&self, settings: &mut Settings) {
        settings.members.insert(self.id);
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { joins: Some(self.id), ..CommandFacts::default() }
    }
}

/// Tells the other servers that a new one has joined.
fn tell_members(experiment: &mut Experiment, new: NodeName) -> Result<(), RunError> {
    let servers = experiment.system().servers();
    // A user's consensus server may adopt this list, so it must be the one that `init` gave the new server. Built-in
    // consensus servers ignore the message, whose content is part of their trace hashes.
    let is_built_in = experiment.system().has_built_in_servers();
    let members =
        Control::Members { servers: if is_built_in { servers.clone() } else { experiment.system().members() } };
    for server in servers {
        if server != new && experiment.cluster().is_alive(server) {
            experiment.cluster_mut().control(server, &members)?;
        }
    }
    Ok(())
}

/// The console names of this command that make a server exit cleanly, instead of crashing.
const EXIT_NAMES: &[&str] = &["exit", "quit", "e"];

arguments! {
    /// `killServer SERVERS`
    pub struct Kill { servers: Programs }
}

impl Command for Kill {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "killServer",
            aliases: &["kill", "failProcess"],
            consoles: &[
                ConsoleForm {
                    of: NodeKind::Server,
                    names: &["failProcess", "kill", "killServer"],
                    shape: ConsoleShape::Own,
                    example: "s1: failProcess",
                    summary: "Crash this server immediately.",
                },
                ConsoleForm {
                    of: NodeKind::Server,
                    names: EXIT_NAMES,
                    shape: ConsoleShape::Own,
                    example: "s1: e",
                    summary: "Exit the server.",
                },
            ],
            summary: "Kill a server immediately, before the next command starts.",
            details: "Messages that the server has already sent are still delivered. All of its disk writes survive, \
                      even unsynced writes. To discard unsynced writes, use `crash` instead. Under the gossip \
                      protocol, clients return to the killed server at its `restart`. After `joinServer`, they need \
                      `joinClient` or `createConnection`. Under a consensus protocol, clients fail over to another server.",
            example: "killServer s1",
            scripts: &["process/a-kill-keeps-and-a-crash-keeps-what-was-synced"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        for server in resolve_targets(experiment, statement, &self.servers, SimulatedCluster::is_alive)? {
            if experiment.cluster().is_alive(server) {
                experiment.cluster_mut().die(server, Death::Killed)?;
                handle_node_exits(experiment)?;
            } else {
                experiment.refuse(&RunWarning::AlreadyDead(server))?;
            }
        }
        Ok(())
    }

    fn console_request(&self, typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(if EXIT_NAMES.contains(&typed_name) { ConsoleRequest::Leave } else { ConsoleRequest::Fail })
    }

    fn facts(&self) -> CommandFacts<'_> {
        CommandFacts { sets_state: true, ..CommandFacts::default() }
    }
}

arguments! {
    /// `restart SERVERS [within TIME] [wait=ready|none] [address=same|new]`
    pub struct Restart {
        servers: Programs,
        time: Option<Duration> => behind("within"),
        wait: Option<RestartWait> => key_and_name("wait", "WAIT"),
        address: Option<RestartAddress> => key_and_name("address", "ADDRESS"),
    }
}

/// The address with which a server returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestartAddress {
    Same,
    New,
}

impl Choices for RestartAddress {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("same", Self::Same), Choice::word("new", Self::New)]
    }
}

/// What `restart` waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestartWait {
    Ready,
    Nothing,
}

impl Choices for RestartWait {
    type Chosen = Self;

    fn choices() -> Vec<Choice<Self>> {
        vec![Choice::word("ready", Self::Ready), Choice::word("none", Self::Nothing)]
    }
}

impl Command for Restart {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "restart",
            summary: "Restart a server that has been killed, has crashed or has exited. The server keeps the data on \
                      its disk.",
            details: "The server runs the same program as before. Its links are unchanged: a cut link stays cut. Under \
                      the gossip protocol, its clients use it again, unless the script has moved or \
                      disconnected them. Under a consensus protocol, the server recovers the \
                      committed blocks (log entries) from its disk, and receives any missing blocks from the leader. \
                      If the server runs your own program, the command waits up to TIME for it to become ready. With \
                      `wait=none` it returns at once, and the next `restart` or `joinServer` waits for that server \
                      too. Use it for a server that needs a quorum to become ready. With `address=new`, the server \
                      returns under its name with another address, as a pod does, and packets to the old one are \
                      lost. That needs `addresses=changing` on the `run` line.",
            example: "restart s1",
            scripts: &["process/restart-lifts-nothing-and-joinServer-lifts-cuts"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        let is_dead = |cluster: &SimulatedCluster, server| !cluster.runs_program(server);
        for server in resolve_targets(experiment, statement, &self.servers, is_dead)? {
            if experiment.cluster().runs_program(server) {
                let advice = "to restart it, `kill` or `crash` it first";
                experiment.refuse_with_details(&RunWarning::AlreadyRunning(server), advice)?;
            } else if experiment.system().change_of(server) == Some(MemberChange::Removed) {
                experiment.note_failure();
                let message = experiment.render(format_args!("{server} has been removed, so it stays down"));
                experiment.report_or_expect(Finding::new(Code::RemovedStaysDown, message))?;
            } else {
                if self.address == Some(RestartAddress::New) && !experiment.cluster_mut().move_server(server) {
                    let attempt = experiment.render(format_args!("give {server} a new address"));
                    let source = std::io::Error::other("only the servers s0 to s65535 can move");
                    return Err(SystemError { attempt, source }.into());
                }
                experiment.restart(server)?;
                introduce_again(experiment, server)?;
            }
        }
        if self.wait == Some(RestartWait::Nothing) { Ok(()) } else { await_readiness(experiment, self.time) }
    }

    fn argument_error(&self, place: SourceSpan) -> Option<Diagnostic> {
        if self.wait != Some(RestartWait::Nothing) || self.time.is_none() {
            return None;
        }

        let error = Diagnostic::new("`within` has no effect with `wait=none`".to_owned(), place);
        Some(error.label("in this command").help("remove one of them"))
    }

    fn facts(&self) -> CommandFacts<'_> {
        if self.address != Some(RestartAddress::New) {
            return CommandFacts { sets_state: true, ..CommandFacts::default() };
        }
        CommandFacts { sets_state: true, needs: NodeNeeds::NETWORK, ..SystemNeed::ChangingAddresses.facts() }
    }
}

arguments! {
    /// `printStore ID`
    pub struct PrintStore { id: Servers }
}

impl Command for PrintStore {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printStore",
            aliases: &["printKVStore"],
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["printKVStore", "printStore", "print kv"],
                shape: ConsoleShape::Own,
                example: "s1: printKVStore",
                summary: "Print this server's store, one `key:value` per line, sorted by key in byte order.",
            }],
            summary: "Print a server's store, one `key:value` per line, sorted by key in byte order.",
            details: "For a dead or paused server, only a note is printed.",
            example: "printStore s1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, statement, &self.id, SimulatedCluster::is_alive, |experiment, server, margin| {
            let store = experiment.client().read_store(server)?;
            let Some(store) = shown_or_refuse(experiment, server, "store", store)? else {
                return Ok(());
            };
            let lines = printed::store(store.iter().map(|(key, value)| (key, value)));
            print_lines(experiment, margin, lines)
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Store))
    }

    fn facts(&self) -> CommandFacts<'_> {
        SystemNeed::Part(SystemPart::Store).of_selected_servers()
    }
}

arguments! {
    /// `printBlockchain ID`
    pub struct PrintBlockchain { id: Servers }
}

impl Command for PrintBlockchain {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printBlockchain",
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["printBlockchain", "print blockchain", "print bc"],
                shape: ConsoleShape::Own,
                example: "s1: print bc",
                summary: "Print the committed blocks (log entries).",
            }],
            summary: "Print a server's blockchain, one block per line.",
            details: "A block is a log entry that holds one client operation. Each line has the form `HEIGHT OPERATION \
                      client=C request=N nonce=K previous=HASH hash=HASH`. HEIGHT is the block's position, C is the \
                      client, N is that client's request number, and K is the proof-of-work nonce. The command also \
                      verifies the chain, and fails the run if the chain is invalid. Under the gossip protocol, each \
                      server has its own chain. That chain lists writes in the order in which the server applied them. \
                      A write is left out of the chain if the server already had a newer value for the key when the \
                      write arrived.",
            example: "printBlockchain s1",
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, statement, &self.id, SimulatedCluster::is_alive, |experiment, server, margin| {
            let chain = experiment.client().read_chain(server)?;
            let Some(blocks) = shown_or_refuse(experiment, server, "blockchain", chain)? else {
                return Ok(());
            };
            print_lines(experiment, margin, &blocks)?;
            experiment.verify_chain(server, &blocks)
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Blockchain))
    }

    fn facts(&self) -> CommandFacts<'_> {
        SystemNeed::Part(SystemPart::Chain).of_selected_servers()
    }
}

arguments! {
    /// `printDepth ID`
    pub struct PrintDepth { id: Servers }
}

impl Command for PrintDepth {
    fn info() -> CommandInfo {
        CommandInfo {
            name: "printDepth",
            consoles: &[ConsoleForm {
                of: NodeKind::Server,
                names: &["printDepth", "print depth"],
                shape: ConsoleShape::Own,
                example: "s1: print depth",
                summary: "Print the number of committed blocks (log entries).",
            }],
            summary: "Print the number of blocks in a server's blockchain.",
            details: "A block is a log entry that holds one client operation. Only committed blocks are counted.",
            example: "printDepth s1",
            scripts: &["consensus/what-waits-is-shown-in-queue-and-log"],
            ..CommandInfo::default()
        }
    }

    fn run(&self, experiment: &mut Experiment, statement: &Statement) -> Result<(), RunError> {
        print_each(experiment, statement, &self.id, SimulatedCluster::is_alive, |experiment, server, margin| {
            let length = experiment.client().read_chain_length(server)?;
            let depth = shown_or_refuse(experiment, server, "blockchain", length)?;
            print_lines(experiment, margin, depth)
        })
    }

    fn console_request(&self, _typed_name: &str) -> Option<ConsoleRequest<'_>> {
        Some(ConsoleRequest::Show(ShownState::Depth))
    }

    fn facts(&self) -> CommandFacts<'_> {
        SystemNeed::Part(SystemPart::Chain).of_selected_servers()
    }
}

/// Returns a part of a server's state. If it could not be read, reports why and returns `None`.
pub(super) fn shown_or_refuse<T>(
    experiment: &mut Experiment,
    server: NodeName,
    part: &str,
    state: Inspected<T>,
) -> Result<Option<T>, RunError> {
    let why = match state {
        Inspected::Shown(shown) => return Ok(Some(shown)),
        Inspected::NotShown => RunWarning::StateNotShown(server, part.to_owned()),
        Inspected::Paused => RunWarning::StateOfPaused(server),
        Inspected::Dead => RunWarning::StateOfDead(server),
        Inspected::Failed(reason) => {
            experiment.note_failure();
            experiment.report_failure(&CommandFailure::DumpFailed(server, part.to_owned(), reason))?;
            return Ok(None);
        }
    };
    experiment.refuse(&why)?;
    Ok(None)
}
