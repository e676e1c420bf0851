//! The options with which a server or client in real time is started.

use std::path::PathBuf;
use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_protocols::Protocol;

use crate::cluster::ClusterAddresses;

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
    /// The protocol that the servers run.
    pub protocol: &'static Protocol,
    /// The time that each message waits before it leaves. A client takes over the delay of the servers if that is
    /// longer.
    pub delay: Span,
    /// The messages that are printed when they are sent or received.
    pub shown_messages: ShownMessages,
    /// The file for a [recording](crate::recording) of all inputs and outputs of the machine.
    pub recording: Option<PathBuf>,
    /// The time that a client waits for an answer before it leaves. Without it, the client waits forever.
    pub timeout: Option<Span>,
}
