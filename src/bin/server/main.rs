//! `server`: runs a server of a cluster by hand, with a console. Without an id it runs a server that speaks the node
//! protocol on standard input and output.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, Parser};
use splitbrain_core::base::{NodeName, Verdict};
use splitbrain_core::wire::control::{PreVoteMode, ProtocolOptions, ReadMode};
use splitbrain_protocols::{PROTOCOLS, Protocol, node};
use splitbrain_realtime::engine::FatalError;
use splitbrain_realtime::folder::{ServerFolder, ServerFolderError};
use splitbrain_realtime::founding::Quorum;
use splitbrain_realtime::options::NodeOptions;
use splitbrain_realtime::server::ServerOptions;
use splitbrain_sim::experiment::HELP_WIDTH;
use splitbrain_tools::console::colour::{exit_with, with_suggestion};
use splitbrain_tools::standalone::console::{self, ClusterArguments, DebugArguments};

/// Run one server of a replicated key-value store, with an interactive console.
///
/// To start a cluster, run `server 1`, `server 2`, `server 3` and `client 1` in separate terminals. Each program opens
/// an interactive prompt, where `help` lists the available commands. See docs/by-hand.md for a tutorial.
///
/// If the ID argument is omitted, the server opens no interactive prompt. Instead, the server exchanges JSON messages
/// with `master` (the test runner) on standard input and output (see docs/node-protocol.md).
#[derive(Parser)]
#[command(name = "server", version, term_width = HELP_WIDTH, after_help = EXAMPLES)]
struct Arguments {
    /// Number that identifies this server in the cluster
    #[arg(value_name = "ID", value_parser = console::server_number)]
    id: Option<u32>,
    #[command(flatten)]
    cluster: ClusterArguments,
    /// Address to listen on, as HOST or HOST:PORT, such as `0.0.0.0` for all interfaces [default: the address and port
    /// that other nodes connect to]
    #[arg(long, value_name = "ADDRESS", requires = "id")]
    listen: Option<String>,
    /// Data directory [default: data/server-ID; for a server that `master` starts without an ID, `$SPLITBRAIN_DATA` if
    /// it is set]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// How the leader serves a `get` request. `chain` commits the request to the replicated log (the blockchain), like
    /// a write. `index` uses ReadIndex: the leader reads its local store after a majority has confirmed its leadership
    #[arg(long, value_name = "WAY", value_parser = ReadMode::names(), default_value = "chain")]
    reads: String,
    /// Whether a Raft server checks that it could win an election before it increments its term (pre-vote)
    #[arg(long, value_name = "ON|OFF", value_parser = PreVoteMode::names(), default_value = "on")]
    prevote: String,
    /// Found (bootstrap) a new cluster as soon as a majority of the servers is up, instead of waiting for all of them.
    /// Servers that start later join permanently as non-voting replicas
    #[arg(long, requires = "id")]
    found: bool,
    #[command(flatten)]
    debug: DebugArguments,
    /// Record all inputs and outputs of this server in FILE, so that `master replay FILE` can replay them
    #[arg(long, value_name = "FILE", requires = "id")]
    record: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  server 1                                run the first of three local servers
  server 2 --servers 5 --protocol raft    run the second of five Raft servers
  server 1 --cluster lab.txt --delay 2s   read the addresses from lab.txt, and
                                          delay each message by 2 s

Exit codes:
  0    normal exit
  2    invalid command line, or an invalid command in piped input
  4    error while using the disk, the network port or the terminal
  130  interrupted";

fn main() -> ExitCode {
    let arguments = Arguments::try_parse().map_err(with_suggestion).unwrap_or_else(|error| exit_with(&error));
    match arguments.id {
        Some(id) => console::exit(serve(id, arguments)),
        None if std::io::stdin().is_terminal() => {
            Arguments::command().error(ErrorKind::MissingRequiredArgument, "missing server ID; try `server 1`").exit()
        }
        None => speak_node_protocol(arguments.cluster.protocol(), arguments.data.as_deref()),
    }
}

fn serve(id: u32, arguments: Arguments) -> Result<Verdict, FatalError> {
    let Arguments { id: _, cluster, listen, data, reads, prevote, found, debug, record } = arguments;
    let node = NodeName::server(id);
    let options = NodeOptions { shown_messages: debug.shown, recording: record, ..cluster.options(node)? };
    let address = options.cluster.address_of(node)?;
    let known = "the argument parser offers only names that are known";
    let server = ServerOptions {
        listen: listen.map_or_else(|| Ok(address.clone()), |text| address.to_listen(&text))?,
        folder: data.unwrap_or_else(|| PathBuf::from(format!("data/server-{id}"))),
        quorum: if found { Quorum::Majority } else { Quorum::All },
        protocol_options: ProtocolOptions {
            reads: ReadMode::named(&reads).expect(known),
            prevote: PreVoteMode::named(&prevote).expect(known),
            ..ProtocolOptions::default()
        },
    };
    console::run_server(options, server)
}

/// Serves the node protocol on standard input and output until the input ends. Without `folder`, records are kept in
/// the folder that the environment names. If there is none either, they are not kept.
fn speak_node_protocol(protocol: Option<&'static Protocol>, folder: Option<&Path>) -> ExitCode {
    // The host names the members, so nothing would stop it from changing those of a standalone server.
    let directory = folder.map(Path::to_owned).or_else(|| std::env::var_os(node::DATA_FOLDER).map(PathBuf::from));
    if let Some(directory) = directory.filter(|directory| ServerFolder::exists_at(directory)) {
        return console::exit(Err(ServerFolderError::Standalone { place: directory.display().to_string() }.into()));
    }
    let storage = match folder {
        Some(folder) => node::storage_in(folder, node::DEFAULT_CLUSTER).map(Some),
        None => node::storage_from_environment(),
    };
    let program = node::server(protocol.unwrap_or(&PROTOCOLS[0]));
    node::conclude(storage.and_then(|storage| node::serve(program, storage)))
}
