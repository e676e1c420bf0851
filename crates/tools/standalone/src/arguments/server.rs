//! The command line of `server`.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use splitbrain_commands::HELP_WIDTH;
use splitbrain_core::base::limits;
use splitbrain_core::base::whole_number;
use splitbrain_core::wire::control::{PreVoteMode, ReadMode};

use crate::console::{self, ClusterArguments, DebugArguments};

/// The longest interval between checkpoints: a GiB of log takes about half a minute to read.
const MAX_CHECKPOINT_KIB: u64 = 1024 * 1024;

/// Run one server of a replicated key-value store, with an interactive console.
///
/// To start a cluster, run `server 1`, `server 2`, `server 3` and `client 1` in separate terminals. Each program opens
/// an interactive prompt, where `help` lists the available commands. For five servers, add `--servers 5` to every
/// server and client. See `master help manual first-cluster` for a tutorial.
///
/// If the ID argument is omitted, the server opens no interactive prompt. Instead, the server exchanges JSON messages
/// with `master` (the test runner) on standard input and output (see `master help manual node-protocol`).
#[derive(Parser)]
#[command(name = "server", version, term_width = HELP_WIDTH, after_help = EXAMPLES)]
#[command(mut_arg("secret_file", |argument| argument.requires("id")))]
#[command(args_conflicts_with_subcommands = true)]
pub struct ServerArguments {
    /// What to do instead of running a server.
    #[command(subcommand)]
    pub command: Option<ServerSubcommand>,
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
    /// Allow an address other than loopback without --secret-file. Anyone who reaches it can read and change all data
    #[arg(long, requires = "id", conflicts_with = "secret_file")]
    pub no_secret: bool,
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

/// A subcommand of `server`.
#[derive(Subcommand)]
pub enum ServerSubcommand {
    /// Verify a backup, or create the data directories of a new cluster from it
    ///
    /// The sources are only read. The new cluster has a new identity, so servers of the old one cannot join it. See
    /// `master help manual backups`.
    #[command(after_help = RESTORE_EXAMPLES)]
    Restore(RestoreArguments),
}

/// The command line of `server restore`.
#[derive(Args)]
pub struct RestoreArguments {
    /// Data directory of a server, or a copy of its file `log`. To get every acknowledged write, name those of a majority
    /// of the servers (not counting learners), or of all servers under gossip
    #[arg(value_name = "SOURCE", required = true)]
    pub sources: Vec<PathBuf>,
    /// Create DIR, with a data directory `server-ID` for each server of the new cluster
    #[arg(long, value_name = "DIR", required_unless_present = "check")]
    pub out: Option<PathBuf>,
    /// Only verify the sources
    #[arg(long, conflicts_with_all = ["out", "servers", "cluster"])]
    pub check: bool,
    /// Number of servers of the new cluster, if it runs entirely on one machine
    #[arg(long, value_name = "N", default_value_t = 3, allow_negative_numbers = true, conflicts_with = "cluster", value_parser = whole_number::<u32>(1..=limits::CLUSTER_SERVERS.into()))]
    pub servers: u32,
    /// File that lists the servers of the new cluster. Under gossip, it must give the cluster a new name
    #[arg(long, value_name = "FILE")]
    pub cluster: Option<PathBuf>,
    /// Restore even if acknowledged writes may be lost: from a minority of the servers, or from damaged logs, each up
    /// to its first damage
    #[arg(long)]
    pub salvage: bool,
}

const RESTORE_EXAMPLES: &str = "\
Examples:
  server restore backup/*.log --check
  server restore backup/*.log --out restored --cluster lab.txt

Exit codes:
  0    the sources are intact, or were salvaged
  2    invalid command line
  4    a source is damaged or contradicts another, the sources are a minority
       of their cluster, or DIR cannot be written";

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
  4    error while using the disk, the network port or the terminal; or the
       history has forked
  130  interrupted";
