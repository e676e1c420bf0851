//! The ways in which requests can reach a server that has its own protocol over TCP, such as Redis.
//!
//! Scripts choose one, and splitbrain-supervisor implements them.

use serde::{Deserialize, Serialize};

use crate::store::Operation;

/// How requests of a workload reach a program that talks TCP. `A` describes the adapter: a script has one command line
/// with placeholders, and a supervisor one for each server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Access<A = Vec<String>> {
    /// By a gateway, which asks at this port.
    Gateway(Gateway, u16),
    /// By commands of the user's, which run at the server's node.
    Commands(ClientCommands),
    /// By a long-lived user program for each client.
    Adapter(A),
}

/// The field of a request that names its server, if the adapter runs at a client node.
pub const SERVER_FIELD: &str = "adapter_server";

/// The field that says for how many microseconds an adapter may owe a reply before this request replaces it. Without
/// the field, that is 0.
pub const PATIENCE_FIELD: &str = "adapter_patience_us";

/// The field that marks a request of `put`, `get` or `cas`. Its keys and values are texts, which servers keep unchanged.
pub const TEXT_FIELD: &str = "as_text";

/// The field that lets a gateway read what the server itself has, because eventual agreement promises no more.
pub const LOCAL_FIELD: &str = "is_local";

/// The command lines or [HTTP requests](crate::http_request) for operations, with the placeholders of
/// [`Operation::fill_in`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientCommands {
    /// The command that prints the value of a key, and nothing if the key has none.
    pub read: Vec<String>,
    /// The command that gives a key a value.
    pub write: Vec<String>,
    /// The command that compares and sets a key.
    pub cas: Option<Vec<String>>,
    /// The regular expression for the response that a key has no value.
    pub missing: Option<String>,
    /// The regular expression for the response that the key of a `cas` has another value.
    pub mismatch: Option<String>,
    /// The regular expression for the errors which prove that an operation had no effect.
    pub refused: Option<String>,
}

impl ClientCommands {
    /// Returns the command for an operation, if there is one.
    #[must_use]
    pub fn command_for(&self, operation: &Operation) -> Option<&Vec<String>> {
        match operation {
            Operation::Get { .. } => Some(&self.read),
            Operation::Put { .. } => Some(&self.write),
            Operation::Cas { .. } => self.cas.as_ref(),
        }
    }

    /// Returns all commands.
    pub fn commands(&self) -> impl Iterator<Item = &Vec<String>> {
        [&self.read, &self.write].into_iter().chain(&self.cas)
    }

    /// Returns all commands, for a change.
    pub fn commands_mut(&mut self) -> impl Iterator<Item = &mut Vec<String>> {
        [&mut self.read, &mut self.write].into_iter().chain(&mut self.cas)
    }
}

/// The protocol of a known server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Gateway {
    /// etcd's JSON over HTTP.
    Etcd,
    /// RESP, which Redis and compatible servers speak.
    Redis,
}

/// All gateways.
pub const GATEWAYS: [Gateway; 2] = [Gateway::Etcd, Gateway::Redis];

impl Gateway {
    /// Returns the gateway with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        GATEWAYS.into_iter().find(|gateway| gateway.name() == name)
    }

    /// Returns the name in scripts.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::Redis => "redis",
        }
    }

    /// Returns the description for the help.
    #[must_use]
    pub fn summary(self) -> &'static str {
        match self {
            Self::Etcd => "sends requests as reads, writes and transactions of the etcd v3 API",
            Self::Redis => "sends `GET` and `SET` to the primary",
        }
    }

    /// Returns the TCP port on which such servers usually listen.
    #[must_use]
    pub fn port(self) -> u16 {
        match self {
            Self::Etcd => 2379,
            Self::Redis => 6379,
        }
    }
}
