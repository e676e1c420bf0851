//! `server`: runs a server of a standalone cluster, with a console. Without an id it runs a server that speaks the node
//! protocol on standard input and output.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::CommandFactory as _;
use clap::error::{ContextKind, ErrorKind};
use mimalloc::MiMalloc;
use splitbrain_console::colour::{exit_with, parse_arguments};
use splitbrain_core::base::{NodeName, Verdict};
use splitbrain_core::wire::control::{PreVoteMode, ProtocolOptions, ReadMode};
use splitbrain_protocols::{PROTOCOLS, Protocol, node};
use splitbrain_standalone::arguments::{ServerArguments, ServerSubcommand, default_data};
use splitbrain_standalone::node::engine::FatalError;
use splitbrain_standalone::node::folder::{ServerFolder, ServerFolderError};
use splitbrain_standalone::node::founding::Quorum;
use splitbrain_standalone::node::options::StandaloneOptions;
use splitbrain_standalone::node::server::ServerOptions;
use splitbrain_standalone::{console, resizing, restore};

// Evicting old blocks fragments the heap of glibc's allocator, which makes all later allocations slower.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Prints what is wrong with the command line, and exits. clap takes any extra word for a misplaced subcommand.
fn refuse_arguments(error: &clap::Error) -> ! {
    let (ErrorKind::ArgumentConflict, Some(typed)) = (error.kind(), error.get(ContextKind::InvalidSubcommand)) else {
        exit_with(error)
    };
    let text = format!("unexpected argument `{typed}`; give one server ID, or begin with `server restore`");
    ServerArguments::command().error(ErrorKind::ArgumentConflict, text).exit()
}

fn main() -> ExitCode {
    let arguments =
        parse_arguments::<ServerArguments>(env!("SPLITBRAIN_VERSION")).unwrap_or_else(|error| refuse_arguments(&error));
    if let Some(ServerSubcommand::Restore(arguments)) = &arguments.command {
        return restore::run(arguments);
    }
    match arguments.id {
        Some(id) => {
            let result = serve(id, &arguments);
            let advice = result.as_ref().err().and_then(|error| resizing::advice(id, &arguments, error));
            let about_damage = result.as_ref().err().and_then(FatalError::advice_about_damage);
            console::exit_with_advice(result, advice.as_deref().or(about_damage))
        }
        None if std::io::stdin().is_terminal() => ServerArguments::command()
            .error(ErrorKind::MissingRequiredArgument, "missing server ID; try `server 1`")
            .exit(),
        None => speak_node_protocol(arguments.cluster.protocol(), arguments.data.as_deref()),
    }
}

fn serve(id: u32, arguments: &ServerArguments) -> Result<Verdict, FatalError> {
    let ServerArguments {
        command: _,
        id: _,
        cluster,
        listen,
        no_secret,
        data,
        checkpoint_every,
        reads,
        prevote,
        found,
        debug,
        record,
    } = arguments;
    let node = NodeName::server(id);
    let options =
        StandaloneOptions { shown_messages: debug.shown, recording: record.clone(), ..cluster.options(node)? };
    let address = options.cluster.address_of(node)?;
    let known = "the argument parser offers only names that are known";
    let server = ServerOptions {
        listen: listen.as_ref().map_or_else(|| Ok(address.clone()), |text| address.to_listen(text))?,
        is_open_to_all: *no_secret,
        folder: data.clone().unwrap_or_else(|| default_data(id)),
        quorum: if *found { Quorum::Majority } else { Quorum::All },
        checkpoint_bytes: u64::from(*checkpoint_every) * 1024,
        protocol_options: ProtocolOptions {
            reads: ReadMode::named(reads).expect(known),
            prevote: PreVoteMode::named(prevote).expect(known),
            ..ProtocolOptions::default()
        },
    };
    console::run_server(options, server)
}

/// Serves the node protocol on standard input and output until the input ends. Without `folder`, records are kept in
/// the directory that the environment names. If there is none either, they are not kept.
fn speak_node_protocol(protocol: Option<&'static Protocol>, folder: Option<&Path>) -> ExitCode {
    // The host names the members, so nothing would stop it from changing those of a standalone server.
    let directory = folder.map(Path::to_owned).or_else(|| std::env::var_os(node::DATA_FOLDER).map(PathBuf::from));
    if let Some(directory) = directory.filter(|directory| ServerFolder::exists_at(directory)) {
        return console::exit(Err(ServerFolderError::Standalone { place: directory.display().to_string() }.into()));
    }
    let storage = match folder {
        Some(folder) => node::storage_in(folder).map(Some),
        None => node::storage_from_environment(),
    };
    let program = node::server(protocol.unwrap_or(&PROTOCOLS[0]));
    node::conclude(storage.and_then(|storage| node::serve(program, storage)))
}
