//! `client`: runs a client of a standalone cluster, with a console, or puts load on a cluster. Without an id it runs a
//! client session that speaks the node protocol on standard input and output.

mod load;
mod page;

use std::io::IsTerminal as _;
use std::process::ExitCode;

use clap::CommandFactory as _;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use splitbrain_console::colour::{exit_with, parse_arguments};
use splitbrain_core::base::{NodeName, Span};
use splitbrain_protocols::{PROTOCOLS, node};
use splitbrain_standalone::arguments::{ClientArguments, ClientSubcommand};
use splitbrain_standalone::console;
use splitbrain_standalone::node::options::StandaloneOptions;

/// Prints what is wrong with the command line, and exits. Users may type commands of the console there, which clap
/// takes for unknown subcommands.
fn refuse_arguments(error: &clap::Error) -> ! {
    match (error.kind(), error.get(ContextKind::InvalidSubcommand)) {
        (ErrorKind::ArgumentConflict, Some(ContextValue::String(typed))) if typed != "bench" => {
            let text = format!(
                "unexpected argument `{typed}`; type commands at the client console, or pipe them in: \
                 echo \"{typed} ...\" | client 1"
            );
            ClientArguments::command().error(ErrorKind::ArgumentConflict, text).exit()
        }
        (ErrorKind::ArgumentConflict, Some(ContextValue::String(_))) => {
            let text = "the subcommand `bench` must be the first argument, as in `client bench --clients 64`";
            ClientArguments::command().error(ErrorKind::ArgumentConflict, text).exit()
        }
        _ => exit_with(error),
    }
}

fn main() -> ExitCode {
    let arguments =
        parse_arguments::<ClientArguments>(env!("SPLITBRAIN_VERSION")).unwrap_or_else(|error| refuse_arguments(&error));
    match (arguments.command, arguments.id) {
        (Some(ClientSubcommand::Bench(bench)), _) => console::exit(load::put_load(&bench)),
        (None, Some(id)) => {
            let options = arguments.cluster.options(NodeName::client(id));
            let shown_messages = arguments.debug.shown;
            let recording = arguments.record;
            let timeout = arguments.timeout.map(Span::seconds);
            let options = options.map(|options| StandaloneOptions { shown_messages, recording, timeout, ..options });
            console::exit(options.and_then(console::run_client))
        }
        (None, None) if std::io::stdin().is_terminal() => ClientArguments::command()
            .error(ErrorKind::MissingRequiredArgument, "missing client ID; try `client 1`")
            .exit(),
        (None, None) => {
            let protocol = arguments.cluster.protocol().unwrap_or(&PROTOCOLS[0]);
            node::conclude(node::serve(node::client(protocol.consistency), None))
        }
    }
}
