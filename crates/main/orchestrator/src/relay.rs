//! Carries the requests of `put`, `get` and `cas` from client nodes with a network to servers, and the responses back.
//!
//! These messages use the link between the two nodes, with its delays and faults. As on a TCP connection, none arrives
//! twice, and the sender learns of a loss. The client's own program gets none of them.
//!
//! Deliberately missing: which server is asked, and when. The sessions of splitbrain-commands decide that.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use splitbrain_core::base::{NodeName, user_json};

use crate::queue::MessageDue;

/// What has become of a message between a client node and a server. Each variant has the client, and the body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RelayNews {
    /// This response has reached its client.
    Response(NodeName, Json),
    /// This response was lost.
    LostResponse(NodeName, Json),
    /// This request was lost, so its server has never seen it.
    LostRequest(NodeName, Json),
}

impl RelayNews {
    /// Returns the client of the message.
    #[must_use]
    pub fn client(&self) -> NodeName {
        let (Self::Response(client, _) | Self::LostResponse(client, _) | Self::LostRequest(client, _)) = self;
        *client
    }
}

/// The state of the relay.
#[derive(Default)]
pub struct Relay {
    /// The clients that have sent a request.
    clients: BTreeSet<NodeName>,
    news: Vec<RelayNews>,
}

impl Relay {
    /// Returns whether a message is such a request or response.
    pub fn carries(&self, message: &MessageDue) -> bool {
        let client = match (message.from.is_server(), message.to.is_server()) {
            (true, false) => message.to,
            (false, true) => message.from,
            (true, true) | (false, false) => return false,
        };
        self.clients.contains(&client) && message.ip_packet().is_none()
    }

    /// Returns whether a message is a response, which ends at the master.
    pub fn receives(&self, message: &MessageDue) -> bool {
        message.from.is_server() && self.carries(message)
    }

    /// Notes the loss of a message, if it is such a request or response.
    pub fn note_loss(&mut self, message: &MessageDue) {
        if !self.carries(message) {
            return;
        }
        let mut body = Vec::new();
        message.payload.encode(&mut body);
        let body = user_json::parse_bytes(&body).unwrap_or_default();
        self.news.push(if message.from.is_server() {
            RelayNews::LostResponse(message.to, body)
        } else {
            RelayNews::LostRequest(message.from, body)
        });
    }

    /// Notes that a client has sent a request.
    pub fn add_client(&mut self, client: NodeName) {
        self.clients.insert(client);
    }

    /// Notes that a response has arrived.
    pub fn note_response(&mut self, client: NodeName, body: &[u8]) {
        self.news.push(RelayNews::Response(client, user_json::parse_bytes(body).unwrap_or_default()));
    }

    /// Returns what has become of such messages since the last call.
    pub fn take_news(&mut self) -> Vec<RelayNews> {
        std::mem::take(&mut self.news)
    }
}
