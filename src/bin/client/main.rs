//! `client`: runs a client of a cluster by hand, with a console, or puts load on a cluster. Without an id it runs a
//! client session that speaks the node protocol on standard input and output.

mod load;
mod page;

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory as _, Parser, Subcommand};
use splitbrain_core::base::{NodeName, Span, whole_number};
use splitbrain_protocols::{PROTOCOLS, node};
use splitbrain_realtime::engine::FatalError;
use splitbrain_realtime::options::NodeOptions;
use splitbrain_sim::experiment::HELP_WIDTH;
use splitbrain_tools::console::colour::{exit_with, with_suggestion};
use splitbrain_tools::standalone::console::{self, ClusterArguments, DebugArguments};

/// Run a client of a replicated key-value store, with an interactive console.
///
/// You can start the client before or after the servers. In a command such as `put KEY VALUE`, each argument is a plain
/// word (`blue`) or a Python literal (`{'phone': '111'}`). Type `help` at the client's interactive prompt to list the
/// available commands. See docs/by-hand.md for a tutorial.
///
/// If the ID argument is omitted, the client opens no interactive prompt. Instead, the client exchanges JSON messages
/// with `master` (the test runner) on standard input and output (see docs/node-protocol.md).
#[derive(Parser)]
#[command(name = "client", version, term_width = HELP_WIDTH, after_help = EXAMPLES, args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Number that identifies this client. Clients that run at the same time must have different numbers
    #[arg(value_name = "ID", value_parser = console::client_number)]
    id: Option<u32>,
    #[command(flatten)]
    cluster: ClusterArguments,
    #[command(flatten)]
    debug: DebugArguments,
    /// Record all inputs and outputs of this client in FILE, so that `master replay FILE` can replay them
    #[arg(long, value_name = "FILE", requires = "id")]
    record: Option<PathBuf>,
    /// Exit with code 5 if an operation gets no response within this time [default: wait forever]
    #[arg(long, value_name = "SECONDS", requires = "id", allow_negative_numbers = true, value_parser = whole_number::<u64>(1..=LONGEST_TIMEOUT))]
    timeout: Option<u64>,
}

/// The longest timeout, in seconds.
const LONGEST_TIMEOUT: u64 = 1_000_000;

#[derive(Subcommand)]
enum Command {
    /// Measure the throughput and latency of a cluster
    #[command(after_help = load::EXAMPLES)]
    Bench(load::BenchArguments),
}

const EXAMPLES: &str = "\
Examples:
  client 1                               connect to three local servers
  printf 'put a 1\\nget a\\n' | client 1   prints `success` and `1`
  client bench --clients 64              run a benchmark with 64 clients

Exit codes:
  0    normal exit, or end of input
  1    a benchmark operation failed
  2    invalid command line, or an invalid command in piped input
  3    a server rejected the client
  4    terminal or file error
  5    an operation got no response within --timeout
  130  interrupted";

/// Prints what is wrong with the command line, and exits. Users may type commands of the console there, which clap
/// takes for unknown subcommands.
fn refuse_arguments(error: &clap::Error) -> ! {
    match (error.kind(), error.get(ContextKind::InvalidSubcommand)) {
        (ErrorKind::ArgumentConflict, Some(ContextValue::String(typed))) if typed != "bench" => {
            let text = format!(
                "unexpected argument `{typed}`; type commands at the client console, or pipe them in: \
                 echo \"{typed} ...\" | client 1"
            );
            Arguments::command().error(ErrorKind::ArgumentConflict, text).exit()
        }
        (ErrorKind::ArgumentConflict, Some(ContextValue::String(_))) => {
            let text = "the subcommand `bench` must be the first argument, as in `client bench --clients 64`";
            Arguments::command().error(ErrorKind::ArgumentConflict, text).exit()
        }
        _ => exit_with(error),
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::try_parse().map_err(with_suggestion).unwrap_or_else(|error| refuse_arguments(&error));
    match (arguments.command, arguments.id) {
        (Some(Command::Bench(bench)), _) => console::exit(load::put_load(&bench)),
        (None, Some(id)) => {
            let options = arguments.cluster.options(NodeName::client(id)).map_err(FatalError::from);
            let (shown_messages, recording) = (arguments.debug.shown, arguments.record);
            let timeout = arguments.timeout.map(Span::seconds);
            let options = options.map(|options| NodeOptions { shown_messages, recording, timeout, ..options });
            console::exit(options.and_then(console::run_client))
        }
        (None, None) if std::io::stdin().is_terminal() => {
            Arguments::command().error(ErrorKind::MissingRequiredArgument, "missing client ID; try `client 1`").exit()
        }
        (None, None) => {
            let protocol = arguments.cluster.protocol().unwrap_or(&PROTOCOLS[0]);
            node::conclude(node::serve(node::client(protocol.consistency), None))
        }
    }
}
