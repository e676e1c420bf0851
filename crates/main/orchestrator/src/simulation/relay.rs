//! Sends and receives the messages that `crate::relay` describes.

use serde_json::Value as Json;
use splitbrain_core::base::NodeName;
use splitbrain_core::machine::Payload;
use splitbrain_core::trace::{MessageEnd, MessageName};

use crate::relay::RelayNews;
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Sends a request from a client node to a server, or a lost response again.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn relay(&mut self, from: NodeName, to: NodeName, body: &Json) -> Result<(), RunError> {
        self.relay.add_client(if from.is_server() { to } else { from });
        self.call(from, to, body, None)
    }

    /// Returns what has become of such messages since the last call.
    pub fn take_relay_news(&mut self) -> Vec<RelayNews> {
        self.relay.take_news()
    }

    pub(super) fn receive_response(&mut self, message: MessageName<'_>, payload: &Payload) -> Result<(), RunError> {
        let body = self.record_outside(message, payload, MessageEnd::Arrival, None)?;
        self.relay.note_response(message.to, &body);
        Ok(())
    }
}
