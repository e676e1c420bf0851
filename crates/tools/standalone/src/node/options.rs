//! The options with which a server or client in real time is started.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};

use splitbrain_core::base::{NodeName, Span};
use splitbrain_protocols::Protocol;
use tokio::sync::Semaphore;

use crate::node::bounds;
use crate::node::cluster::ClusterAddresses;
use crate::node::secret::Secret;

/// Prints remarks for the user: which node connected, which server leads, what an operation waits for.
pub type RemarkPrinter = Rc<dyn Fn(&str)>;

/// `--debug`: the messages that are printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum ShownMessages {
    /// No messages.
    #[default]
    None,
    /// All messages except heartbeats and their responses, which are sent many times per second.
    Most,
    /// All messages.
    All,
}

/// The options that servers and clients have in common.
#[derive(Clone, Debug)]
pub struct StandaloneOptions {
    /// The name of the node.
    pub node: NodeName,
    /// The servers of the cluster.
    pub cluster: ClusterAddresses,
    /// The secret that authenticates and encrypts all connections. Without it, they are in plaintext.
    pub secret: Option<Secret>,
    /// The limit on handshakes, which all clones of these options share.
    pub handshakes: HandshakeSlots,
    /// The protocol that the servers run.
    pub protocol: &'static Protocol,
    /// The time that each message waits before it leaves. A client takes over the delay of the servers if that is
    /// longer.
    pub delay: Span,
    /// The messages that are printed when they are sent or received.
    pub shown_messages: ShownMessages,
    /// The file for a [recording](crate::node::recording) of all inputs and outputs of the machine.
    pub recording: Option<PathBuf>,
    /// The time that a client waits for an answer before it leaves. Without it, the client waits forever.
    pub timeout: Option<Span>,
}

/// Lets the many clients of a benchmark take turns to connect: [`bounds::HANDSHAKES`] at a time for each server.
#[derive(Clone, Debug, Default)]
pub struct HandshakeSlots(Arc<Mutex<BTreeMap<NodeName, Arc<Semaphore>>>>);

impl HandshakeSlots {
    /// Returns the slots for one server.
    pub(crate) fn of(&self, server: NodeName) -> Arc<Semaphore> {
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(slots.entry(server).or_insert_with(|| Arc::new(Semaphore::new(bounds::HANDSHAKES))))
    }
}
