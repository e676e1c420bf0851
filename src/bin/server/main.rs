//! `server`: runs a server of a cluster by hand, with a console. Without an id it runs a server that speaks the node
//! protocol on standard input and output.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, Parser};
use splitbrain::base::{NodeName, Verdict};
use splitbrain::by_hand::console::{self, ClusterArguments, DebugArguments};
use splitbrain::console::colour::{exit_with, with_suggestion};
use splitbrain::experiment::HELP_WIDTH;
use splitbrain::node;
use splitbrain::protocol::{PROTOCOLS, Protocol};
use splitbrain::realtime::engine::FatalError;
use splitbrain::realtime::folder::{ServerFolder, ServerFolderError};
use splitbrain::realtime::founding::Quorum;
use splitbrain::realtime::options::NodeOptions;
use splitbrain::realtime::server::ServerOptions;
use splitbrain::wire::control::{PreVoteMode, ProtocolOptions, ReadMode};

/// A server of a replicated key-value store, with a console.
///
/// `server 1`, `server 2`, `server 3` and `client 1`, each in a terminal of its own, are a cluster. Type `help` at the
/// console. docs/by-hand.md is a guided tour.
///
/// Without an id it speaks the node protocol on standard input and output, as a host of it expects (docs/node-protocol.md).
#[derive(Parser)]
#[command(name = "server", version, term_width = HELP_WIDTH, after_help = EXAMPLES)]
struct Arguments {
    /// Which server this is
    #[arg(value_name = "ID", value_parser = console::server_number)]
    id: Option<u32>,
    #[command(flatten)]
    cluster: ClusterArguments,
    /// Where to listen, if not where the others reach this server: `0.0.0.0` for all addresses of this machine, with another
    /// port as `0.0.0.0:9001`
    #[arg(long, value_name = "ADDRESS", requires = "id")]
    listen: Option<String>,
    /// The folder for this server's data [default: data/server-ID; without an id the one in SPLITBRAIN_DATA, or none]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// How a get is answered: as a block, from its place in the chain; or from the store, once a majority has confirmed the
    /// leader
    #[arg(long, value_name = "WAY", value_parser = ReadMode::names(), default_value = "chain")]
    reads: String,
    /// Under raft, whether a server asks if it would be elected before it raises its term
    #[arg(long, value_name = "ON", value_parser = PreVoteMode::names(), default_value = "on")]
    prevote: String,
    /// Found the cluster when a majority is there; without it, when all are. Only for a cluster that never ran: who is not
    /// there then will only learn, for good
    #[arg(long, requires = "id")]
    found: bool,
    #[command(flatten)]
    debug: DebugArguments,
    /// Write down everything that this server is given and puts out; `master replay FILE` carries it out again
    #[arg(long, value_name = "FILE", requires = "id")]
    record: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  server 1                                one of three here, at port 8001
  server 2 --servers 5 --protocol raft    one of five, with Raft
  server 1 --cluster lab.txt --delay 2s   one of those in a file, slowed down

Exit codes: 0 it was told to leave; 2 a mistake on the command line, or in a line of piped input; 4 its disk, its port or \
its terminal failed; 130 interrupted.";

fn main() -> ExitCode {
    let arguments = Arguments::try_parse().map_err(with_suggestion).unwrap_or_else(|error| exit_with(&error));
    match arguments.id {
        Some(id) => console::exit(serve(id, arguments)),
        None if std::io::stdin().is_terminal() => {
            Arguments::command().error(ErrorKind::MissingRequiredArgument, "which server is this? `server 1`").exit()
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
