//! Finds servers that listen on a socket instead of answering `init`.

use splitbrain_core::base::NodeName;

use crate::hosts::HostedProcess;
use crate::protocol_error::{ProtocolError, Transport};
use crate::run_error::RunError;
use crate::simulation::state::SimulatedCluster;

impl SimulatedCluster {
    /// Returns the socket on which a node listens that has not answered `init`.
    fn listener(&self, name: NodeName) -> Option<Transport> {
        self.process(name)?.listener()
    }

    /// Adds to the error of a node that it listens on a socket, if it does and has not answered `init`.
    pub(super) fn with_listener(&self, name: NodeName, error: ProtocolError) -> ProtocolError {
        if let Some(transport) = self.listener(name) {
            return ProtocolError::WithListener { error: Box::new(error), transport };
        }
        let is_starting = self.process(name).is_some_and(HostedProcess::owes_init_ok);
        let died_at_start = is_starting && matches!(error, ProtocolError::Died { .. });
        if died_at_start && let Some((other, transport)) = self.rival_of(name) {
            return ProtocolError::WithOtherListener { error: Box::new(error), other, transport };
        }
        error
    }

    /// Returns a node that may have taken the port of this one: it runs the same command, and listens without having
    /// answered `init`.
    fn rival_of(&self, name: NodeName) -> Option<(NodeName, Transport)> {
        let command_of = |node| Some(&self.program_of(node)?.piped()?.words);
        for other in self.unready_nodes() {
            if command_of(other) == command_of(name)
                && let Some(transport) = self.listener(other)
            {
                return Some((other, transport));
            }
        }
        self.spawner.prepared_listener()
    }

    /// Checks that no node listens on a socket, when the time to answer `init` is over.
    ///
    /// # Errors
    /// A node that has not answered does.
    pub fn refuse_listeners(&self) -> Result<(), RunError> {
        match self.unready_nodes().into_iter().find(|name| self.listener(*name).is_some()) {
            Some(name) => Err(self.node_failure(name, ProtocolError::InitUnanswered)),
            None => Ok(()),
        }
    }

    /// Polls the programs in real time that have not answered `init` for listening sockets.
    ///
    /// # Errors
    /// A program listens instead of reading `init`.
    pub fn poll_listeners(&mut self) -> Result<(), RunError> {
        for name in self.unready_nodes() {
            let Some(program) = self.node(name).real_time() else { continue };
            program.poll_listener().map_err(|error| self.node_failure(name, error))?;
        }
        Ok(())
    }
}
