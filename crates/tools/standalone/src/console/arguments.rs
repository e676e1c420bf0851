//! The command-line options about the cluster, which servers and clients share.

use std::io::Write as _;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use crate::node::cluster::ClusterAddresses;
use crate::node::engine::FatalError;
use crate::node::options::{HandshakeSlots, ShownMessages, StandaloneOptions};
use crate::node::secret::{Secret, SecretError};
use clap::Args;
use splitbrain_console::colour::standard_error;
use splitbrain_core::base::identity::parse_number;
use splitbrain_core::base::{NodeKind, NodeName, ShellCommand, Span, limits, whole_number};
use splitbrain_protocols::Protocol;

/// The protocol of servers if the command line names none.
const PROTOCOL: &str = "multi-paxos";
/// The base port if the command line names none.
const BASE_PORT: u16 = 8000;
/// The numbers that users may give to clients.
const CLIENTS: RangeInclusive<u32> = 1..=999;

/// Parses the number of a server: `1`, or `s1` as in scripts.
///
/// # Errors
/// The text is not the number of a server. The error says what would be right.
pub fn server_number(text: &str) -> Result<u32, String> {
    number_of(NodeKind::Server, text).ok_or_else(|| "expected a server id (an integer), as in `server 1`".to_owned())
}

/// Parses the number of a client: `1`, or `c1` as in scripts.
///
/// # Errors
/// The text is not the number of a client, or the number is out of range. The error says what would be right.
pub fn client_number(text: &str) -> Result<u32, String> {
    let number = number_of(NodeKind::Client, text).filter(|number| CLIENTS.contains(number));
    number
        .ok_or_else(|| format!("expected a client id from {} to {}, as in `client 1`", CLIENTS.start(), CLIENTS.end()))
}

fn number_of(kind: NodeKind, text: &str) -> Option<u32> {
    match text.parse::<NodeName>() {
        Ok(node) if node.kind == kind => Some(node.number),
        Ok(_) | Err(_) => parse_number(text),
    }
}

/// What a node shows of its messages.
#[derive(Args, Clone, Copy, Debug)]
pub struct DebugArguments {
    /// Print sent and received messages, except heartbeats; `--debug=all` prints heartbeats too
    #[arg(
        id = "debug",
        long = "debug",
        value_name = "WHICH",
        requires = "id",
        num_args = 0..=1,
        require_equals = true,
        default_value = "none",
        default_missing_value = "most",
        hide_default_value = true,
        hide_possible_values = true
    )]
    pub shown: ShownMessages,
}

/// Which cluster, and what it runs.
#[derive(Args, Clone, Debug)]
pub struct ClusterArguments {
    /// Number of servers, for a cluster that runs entirely on this machine. The servers listen on 127.0.0.1 (see
    /// --port)
    #[arg(long, value_name = "N", default_value_t = 3, allow_negative_numbers = true, conflicts_with = "cluster", value_parser = whole_number::<u32>(1..=limits::CLUSTER_SERVERS.into()))]
    servers: u32,
    /// Base port number. Server 1 listens on port BASE + 1, server 2 on port BASE + 2, and so on
    #[arg(
        long,
        value_name = "BASE",
        default_value_t = BASE_PORT,
        allow_negative_numbers = true,
        conflicts_with = "cluster",
        value_parser = whole_number::<u16>(0..=u16::MAX.into())
    )]
    port: u16,
    /// File that lists the servers and their addresses, one per line, such as `server 1 10.0.0.1:8001`
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// File with a secret that all nodes share, which authenticates and encrypts their connections. It must have at
    /// least 32 random bytes (see `master help manual standalone`)
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// Replication protocol, which must be the same on all nodes [default: multi-paxos; gossip for a node that `master`
    /// starts without an ID]
    #[arg(long, value_name = "NAME", value_parser = Protocol::names())]
    protocol: Option<String>,
    /// Delay each outgoing message by this duration, such as `500ms`, so that you can watch the messages one by one.
    /// Timeouts are extended accordingly
    #[arg(long, value_name = "DELAY", default_value = "0s")]
    delay: Span,
}

impl ClusterArguments {
    /// Returns the options of the node `node` in this cluster.
    ///
    /// # Errors
    /// The cluster is not possible, or the cluster file or the secret file is wrong.
    pub fn options(&self, node: NodeName) -> Result<StandaloneOptions, FatalError> {
        let cluster = match &self.cluster {
            Some(file) => ClusterAddresses::in_file(file),
            None => ClusterAddresses::on_this_machine(self.servers, self.port),
        };
        let protocol = self.standalone_protocol();
        let delay = self.delay;
        Ok(StandaloneOptions {
            node,
            cluster: cluster?,
            secret: self.secret_file.as_deref().map(read_secret).transpose()?,
            handshakes: HandshakeSlots::default(),
            protocol,
            delay,
            shown_messages: ShownMessages::None,
            recording: None,
            timeout: None,
        })
    }

    /// Returns the number of servers, unless a file lists them.
    pub(crate) fn local_size(&self) -> Option<u32> {
        self.cluster.is_none().then_some(self.servers)
    }

    /// Returns whether a local cluster of this size is possible at the base port.
    pub(crate) fn has_ports_for(&self, size: u32) -> bool {
        ClusterAddresses::on_this_machine(size, self.port).is_ok()
    }

    /// Appends these options to a command, for a local cluster of `size` servers.
    pub(crate) fn append_to(&self, command: ShellCommand, size: u32) -> ShellCommand {
        let Self { servers: _, port, cluster: _, secret_file, protocol, delay } = self;
        let command = command
            .option("--servers", size.to_string())
            .optional("--port", (*port != BASE_PORT).then_some(port))
            .optional("--protocol", protocol.as_ref())
            .optional("--delay", (*delay != Span(0)).then_some(delay));
        match secret_file {
            Some(file) => command.option("--secret-file", file),
            None => command,
        }
    }

    /// Returns the protocol of a node that has an id.
    pub(crate) fn standalone_protocol(&self) -> &'static Protocol {
        self.protocol().unwrap_or_else(|| Protocol::named(PROTOCOL).expect("it is one of ours"))
    }

    /// Returns the protocol of the servers, if the command line names one.
    ///
    /// # Panics
    /// Never: the argument parser offers only names of protocols.
    #[must_use]
    pub fn protocol(&self) -> Option<&'static Protocol> {
        let name = self.protocol.as_deref()?;
        Some(Protocol::named(name).expect("the argument parser offers only names of protocols"))
    }
}

/// Reads a secret file, and prints a warning if it is not private.
fn read_secret(path: &Path) -> Result<Secret, SecretError> {
    let (secret, warning) = Secret::in_file(path)?;
    if let Some(warning) = warning {
        // An error means that nobody reads standard error.
        let _ = writeln!(standard_error(), "warning: {warning}");
    }
    Ok(secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_named_by_its_number_or_by_its_name() {
        assert_eq!((server_number("1"), server_number("s12")), (Ok(1), Ok(12)));
        assert_eq!((client_number("999"), client_number("c1")), (Ok(999), Ok(1)));
        for wrong in ["", "c1", "S1", "01", "-1", "one", "4294967296"] {
            assert!(server_number(wrong).is_err(), "{wrong}");
        }
        for wrong in ["s1", "0", "1000", "c0", "1.0"] {
            assert!(client_number(wrong).is_err(), "{wrong}");
        }
    }
}
