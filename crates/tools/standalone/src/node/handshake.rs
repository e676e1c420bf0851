//! The handshake of a connection: the introductions of both ends, and the reasons for which one end refuses the other.

use serde::{Deserialize, Serialize};

use crate::node::cluster::members_in_words;
use crate::node::founding::DiskStanding;
use crate::node::options::StandaloneOptions;
use splitbrain_core::base::{NodeName, Span};

/// The first word of every introduction, in all versions.
const PRODUCT: &str = "splitbrain";
/// The version of the protocol between nodes.
const VERSION: u32 = 3;
/// The number that announces a key exchange, and that [`VERSION`] skips. The introduction follows it, encrypted, so
/// nodes with a secret compare their versions too.
const ENCRYPTED_VERSION: u32 = 2;

/// The beginning of an introduction, which is equal in all versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProtocolVersion {
    product: String,
    version: u32,
}

/// The introduction of a node: the first frame that it sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handshake {
    /// The program and version of the sender.
    pub version: ProtocolVersion,
    /// The cluster of the sender.
    pub cluster: String,
    /// The protocol that the cluster's servers run.
    pub protocol: String,
    /// The name of the sender.
    pub node: NodeName,
    /// The servers of the cluster in ascending order, according to the options of the sender.
    pub servers: Vec<NodeName>,
    /// The delay that the sender adds to its messages.
    pub delay: Span,
    /// The number of the session, if the sender is a client.
    pub session: Option<u64>,
    /// The state of the sender's disk, if the sender is a server whose protocol has members.
    pub standing: Option<DiskStanding>,
}

/// Why one end refuses the other, as a sentence about the other.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct HandshakeError(pub String);

impl HandshakeError {
    /// The other end has another secret.
    #[must_use]
    pub fn wrong_secret() -> Self {
        Self("it has a different secret; use the same --secret-file on all nodes".to_owned())
    }

    /// Only this node has a secret.
    #[must_use]
    pub fn missing_secret() -> Self {
        Self("it has no secret, but one is required; use the same --secret-file on all nodes".to_owned())
    }

    /// Only the other end has a secret.
    #[must_use]
    pub fn unexpected_secret() -> Self {
        Self("it has a secret, but the server has none; use the same --secret-file on all nodes".to_owned())
    }
}

impl ProtocolVersion {
    /// Returns the version of this program.
    #[must_use]
    pub fn ours() -> Self {
        Self { product: PRODUCT.to_owned(), version: VERSION }
    }

    /// Returns the version with which a key exchange begins.
    #[must_use]
    pub fn encrypted() -> Self {
        Self { version: ENCRYPTED_VERSION, ..Self::ours() }
    }

    /// Checks that this program can read the rest of the introduction.
    ///
    /// # Errors
    /// The other end runs another version, begins a key exchange, or is another program.
    pub fn check(&self) -> Result<(), HandshakeError> {
        if self.product != PRODUCT {
            return Err(HandshakeError("the peer is not a splitbrain server or client".to_owned()));
        }
        if self.version == ENCRYPTED_VERSION {
            return Err(HandshakeError::unexpected_secret());
        }
        if self.version != VERSION {
            let text = format!(
                "the peer uses version {} of the wire protocol, but this node uses version {VERSION}; run the same \
                 splitbrain release on all nodes",
                self.version
            );
            return Err(HandshakeError(text));
        }
        Ok(())
    }
}

impl Handshake {
    /// Returns the introduction of a node. `session` is the number of a client's session. A server adds the state of
    /// its disk later.
    #[must_use]
    pub fn of(options: &StandaloneOptions, session: Option<u64>) -> Self {
        Self {
            version: ProtocolVersion::ours(),
            cluster: options.cluster.name.clone(),
            protocol: options.protocol.name.to_owned(),
            node: options.node,
            servers: options.cluster.servers().collect(),
            delay: options.delay,
            session,
            standing: None,
        }
    }

    /// Checks that the other end is the server to which this node has connected. A connection that this node has
    /// accepted may come from any node.
    ///
    /// # Errors
    /// The other end is another node.
    pub fn check_expected(&self, server: Option<NodeName>) -> Result<(), HandshakeError> {
        match server {
            Some(server) if server != self.node => {
                let (expected, found) = (server.in_words(), self.node.in_words());
                Err(HandshakeError(format!("expected {expected} at this address, found {found}")))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that `other` belongs to the same cluster. `self` is a server, or a client that has connected to a server.
    ///
    /// # Errors
    /// The other node belongs to another cluster, or was started with other options.
    pub fn check(&self, other: &Self) -> Result<(), HandshakeError> {
        let object = |text: String| Err(HandshakeError(text));
        let Self { cluster, protocol, .. } = other;
        let here = self.node.in_words();
        if self.cluster != *cluster {
            return object(format!(
                "it belongs to the cluster {cluster:?}, but {here} belongs to {:?}; use the same --cluster on all \
                 nodes",
                self.cluster
            ));
        }
        if self.protocol != *protocol {
            // The other end may send any characters, and the text is printed on a terminal.
            let theirs = protocol.escape_debug();
            return object(format!(
                "it uses the protocol {theirs}, but {here} uses {}; give all nodes the same --protocol",
                self.protocol
            ));
        }
        if self.servers != other.servers {
            let (theirs, own) = (members_in_words(&other.servers), members_in_words(&self.servers));
            return object(format!(
                "its member list has {theirs}, but that of {here} has {own}; use the same --servers or --cluster on \
                 all nodes"
            ));
        }
        if other.node == self.node {
            return object(format!("it claims to be {}, but {here} is already running", other.node.in_words()));
        }
        match (other.node.is_server(), other.session, &other.standing) {
            (true, None, _) if !other.servers.contains(&other.node) => {
                object(format!("it claims to be {}, which is not in the cluster", other.node.in_words()))
            }
            (true, None, _) if self.node.is_server() && self.delay != other.delay => object(format!(
                "it delays messages by {}, but {here} delays them by {}; use the same --delay for all servers",
                other.delay, self.delay
            )),
            // A client takes over the delay of its servers, so it need not be started with the same one.
            (true, None, _) | (false, Some(_), None) => Ok(()),
            (true | false, _, _) => object("its handshake is inconsistent".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(number: u32) -> Handshake {
        Handshake {
            version: ProtocolVersion::ours(),
            cluster: "main".to_owned(),
            protocol: "raft".to_owned(),
            node: NodeName::server(number),
            servers: [1, 2, 3].map(NodeName::server).to_vec(),
            delay: Span(0),
            session: None,
            standing: None,
        }
    }

    #[test]
    fn matching_configurations_pass_handshake() {
        let client = Handshake { node: NodeName::client(2), session: Some(7), ..server(2) };
        let own = server(1);
        assert_eq!(own.check(&server(2)), Ok(()));
        assert_eq!(own.check(&client), Ok(()));
        assert_eq!(client.check(&Handshake { delay: Span::seconds(2), ..server(2) }), Ok(()), "it takes that over");
        assert_eq!(own.version.check(), Ok(()));
    }

    #[test]
    fn configuration_mismatch_is_reported() {
        let own = server(1);
        let other = server(2);
        let cases = [
            (
                Handshake { cluster: "lab".to_owned(), ..other.clone() },
                "it belongs to the cluster \"lab\", but server 1 belongs to \"main\"; use the same --cluster on all \
                 nodes",
            ),
            (
                Handshake { protocol: "multi-paxos".to_owned(), ..other.clone() },
                "it uses the protocol multi-paxos, but server 1 uses raft; give all nodes the same --protocol",
            ),
            (
                Handshake { servers: [1, 2].map(NodeName::server).to_vec(), ..other.clone() },
                "its member list has servers 1, 2, but that of server 1 has servers 1, 2, 3; use the same --servers or \
                 --cluster on all nodes",
            ),
            (
                Handshake { delay: Span::seconds(2), ..other.clone() },
                "it delays messages by 2s, but server 1 delays them by 0s; use the same --delay for all servers",
            ),
            (server(1), "it claims to be server 1, but server 1 is already running"),
            (server(7), "it claims to be server 7, which is not in the cluster"),
            (Handshake { session: Some(1), ..other.clone() }, "its handshake is inconsistent"),
            (Handshake { node: NodeName::client(1), ..other }, "its handshake is inconsistent"),
        ];
        for (introduction, expected) in cases {
            assert_eq!(own.check(&introduction).unwrap_err().to_string(), expected);
        }
        let newer = ProtocolVersion { version: 99, ..ProtocolVersion::ours() };
        assert!(newer.check().unwrap_err().to_string().starts_with("the peer uses version 99"));
        let foreign = ProtocolVersion { product: "etcd".to_owned(), ..ProtocolVersion::ours() };
        assert!(foreign.check().unwrap_err().to_string().starts_with("the peer is not a splitbrain"));
    }
}
