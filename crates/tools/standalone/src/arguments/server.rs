//! The command line of `server`.

use std::path::PathBuf;

use clap::Parser;
use splitbrain_commands::HELP_WIDTH;
use splitbrain_core::base::whole_number;
use splitbrain_core::wire::control::{PreVoteMode, ReadMode};

use crate::console::{self, ClusterArguments, DebugArguments};

/// The longest interval between checkpoints: a GiB of log takes about half a minute to read.
const MAX_CHECKPOINT_KIB: u64 = 1024 * 1024;

/// Run one server of a replicated key-value store, with an interactive console.
///
/// To start a cluster, run `server 1`, `server 2`, `server 3` and `client 1` in separate terminals. Each program opens
/// an interactive prompt, where `help` lists the available commands. For five servers, add `--servers 5` to every
/// server and client. See `master help manual by-hand` for a tutorial.
///
/// If the ID argument is omitted, the server opens no interactive prompt. Instead, the server exchanges JSON messages
/// with `master` (the test runner) on standard input and output (see `master help manual node-protocol`).
#[derive(Parser)]
#[command(name = "server", version, term_width = HELP_WIDTH, after_help = EXAMPLES)]
#[command(mut_arg("secret_file", |argument| argument.requires("id")))]
pub struct ServerArguments {
    /// Number that identifies this server in the cluster
    #[arg(value_name = "ID", value_parser = console::server_number)]
    pub id: Option<u32>,
    /// The cluster that the node belongs to.
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// Address to listen on, as HOST or HOST:PORT, such as `0.0.0.0` for all interfaces [default: the address and port
    /// that other nodes connect to]
    #[arg(long, value_name = "ADDRESS", requires = "id")]
    pub listen: Option<String>,
    /// Data directory [default: data/server-ID; for a server that `master` starts without an ID, `$SPLITBRAIN_DATA` if
    /// it is set]
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Write a checkpoint whenever the log has grown by this many KiB, or by twice the size of the last checkpoint if that
    /// is more. A restart reads only the log after the checkpoint
    #[arg(long, value_name = "KIB", default_value_t = 4096, requires = "id", allow_negative_numbers = true, value_parser = whole_number::<u32>(1..=MAX_CHECKPOINT_KIB))]
    pub checkpoint_every: u32,
    /// How the leader serves a `get` request. `chain` commits the request to the replicated log (the blockchain), like
    /// a write. `index` uses ReadIndex: the leader reads its local store after a majority has confirmed its leadership
    #[arg(long, value_name = "WAY", value_parser = ReadMode::names(), default_value = "chain")]
    pub reads: String,
    /// Whether a Raft server checks that it could win an election before it increments its term (pre-vote)
    #[arg(long, value_name = "ON|OFF", value_parser = PreVoteMode::names(), default_value = "on")]
    pub prevote: String,
    /// Found (bootstrap) a new cluster as soon as a majority of the servers is up, instead of waiting for all of them.
    /// Servers that start later join permanently as non-voting replicas
    #[arg(long, requires = "id")]
    pub found: bool,
    /// Which messages the console shows.
    #[command(flatten)]
    pub debug: DebugArguments,
    /// Record all inputs and outputs of this server in FILE, so that `master replay FILE` can replay them
    #[arg(long, value_name = "FILE", requires = "id")]
    pub record: Option<PathBuf>,
}

/// Returns the data directory of a server without `--data`.
#[must_use]
pub fn default_data(id: u32) -> PathBuf {
    PathBuf::from(format!("data/server-{id}"))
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
