//! The command line of `client`.

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use splitbrain_commands::HELP_WIDTH;
use splitbrain_core::base::{Span, whole_units};

use crate::arguments::bench::{self, BenchArguments};
use crate::console::{self, ClusterArguments, DebugArguments};

/// Run a client of a replicated key-value store, with an interactive console.
///
/// You can start the client before or after the servers. In a command such as `put KEY VALUE`, each argument is a plain
/// word (`blue`) or a Python literal (`{'phone': '111'}`). Type `help` at the client's interactive prompt to list the
/// available commands. See `master help manual first-cluster` for a tutorial.
///
/// If the ID argument is omitted, the client opens no interactive prompt. Instead, the client exchanges JSON messages
/// with `master` (the test runner) on standard input and output (see `master help manual node-protocol`).
#[derive(Parser)]
#[command(name = "client", version, term_width = HELP_WIDTH, after_help = EXAMPLES)]
#[command(mut_arg("secret_file", |argument| argument.requires("id")))]
#[command(args_conflicts_with_subcommands = true)]
pub struct ClientArguments {
    /// What to do instead of opening a console.
    #[command(subcommand)]
    pub command: Option<ClientSubcommand>,
    /// Number that identifies this client. Clients that run at the same time must have different numbers
    #[arg(value_name = "ID", value_parser = console::client_number)]
    pub id: Option<u32>,
    /// The cluster that the node belongs to.
    #[command(flatten)]
    pub cluster: ClusterArguments,
    /// Which messages the console shows.
    #[command(flatten)]
    pub debug: DebugArguments,
    /// Record all inputs and outputs of this client in FILE, so that `master replay FILE` can replay them
    #[arg(long, value_name = "FILE", requires = "id")]
    pub record: Option<PathBuf>,
    /// Exit with code 5 if an operation gets no response within this time [default: wait forever]
    #[arg(long, value_name = "SECONDS", requires = "id", allow_negative_numbers = true, value_parser = whole_units(Span::seconds(1), 1..=LONGEST_TIMEOUT))]
    pub timeout: Option<u64>,
}

/// The longest timeout, in seconds.
const LONGEST_TIMEOUT: u64 = 1_000_000;

/// A subcommand of `client`.
#[derive(Subcommand)]
pub enum ClientSubcommand {
    /// Measure the throughput and latency of a cluster
    #[command(after_help = bench::EXAMPLES)]
    Bench(BenchArguments),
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
  3    the servers rejected the client, or another client took its ID
  4    terminal or file error
  5    an operation got no response within --timeout, or a piped one got none
  130  interrupted";
