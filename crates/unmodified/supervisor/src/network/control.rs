//! Classifies the master's messages to a node with a network: packets, requests of clients, and
//! control messages, which run commands alongside the program or signal it.

use std::io;

use splitbrain_core::base::NodeName;
use splitbrain_core::trace::packet_in_body;
use splitbrain_core::wire::Request;
use splitbrain_core::wire::control::Init;
use splitbrain_core::wire::envelope;
use splitbrain_core::wire::supervisor::SupervisorOrder;

use crate::network::Network;
use crate::network::adapters::AdapterRequest;
use crate::network::requests::RequestMarks;

/// What the supervisor has to do about a message.
pub(super) enum Reaction {
    Execute(SupervisorOrder),
    /// Start a client's request, through the gateway or a command.
    StartRequest(Request, RequestMarks),
    AskAdapter(AdapterRequest),
    /// Send this body to the master.
    Reply(String),
}

impl Network {
    /// Takes a message from `sender`. Returns `None` if nothing is left to do.
    pub(super) fn on_message(&mut self, sender: &str, body: &str) -> io::Result<Option<Reaction>> {
        let kind = envelope::kind_of(body)?;
        if let Some(packet) = packet_in_body(&kind, body) {
            self.queue_packet(sender, &kind, packet)?;
            return Ok(None);
        }
        // The user chooses the type and fields of a request, so only the sender tells it from a control message.
        Ok(match sender.parse::<NodeName>() {
            Ok(_) if sender == self.node => Some(Reaction::Execute(serde_json::from_str(body)?)),
            Ok(_) if !self.adapters.take_requests() => {
                self.parse_request(sender, body).map(|request| Reaction::StartRequest(request, RequestMarks::of(body)))
            }
            Ok(_) => self.adapters.accept(sender, &self.node, body).map(Reaction::AskAdapter),
            Err(_) if kind == "init" => {
                let Init { msg_id, .. } = serde_json::from_str(body)?;
                // The last field tells `master replay` that this node cannot be started from its record.
                let reply = format!(r#"{{"type":"init_ok","in_reply_to":{msg_id},"lockstep":1,"network":"ip"}}"#);
                Some(Reaction::Reply(reply))
            }
            // A timer, or a message of the master that only concerns nodes which speak the node protocol.
            Err(_) => None,
        })
    }
}
