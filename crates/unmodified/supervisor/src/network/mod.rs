//! The network of a node in virtual time: its sockets, and their link to the master.
//!
//! `splitbrain-tcpip` has the state of every TCP and UDP socket, and all data. The program's fd refers
//! to a token (`tokens.rs`), which only gives the socket a place in the kernel's fd tables. The master
//! routes packets like any message. `interfaces.rs`, `socket_table.rs` and `netlink.rs` describe all
//! this to the program.

pub mod adapters;
mod autobound;
mod control;
mod gateway;
pub mod interfaces;
mod localhost;
pub mod netlink;
mod netlink_messages;
mod requests;
mod socket_table;
pub mod tokens;
mod wakeups;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::{fs, io};

use splitbrain_container::NetworkConfig;
use splitbrain_core::addresses::{Recipients, message_type, message_type_with, node_at, recipients};
use splitbrain_core::base::{Draw, NodeName};
use splitbrain_core::gateway::Access;
use splitbrain_core::late_output::LateOutput;
use splitbrain_core::wire::supervisor::SupervisorEvent;
use splitbrain_tcpip::{Hop, OutgoingPacket, Stack};

use crate::epolls::Epolls;
use crate::ids::Pid;
use crate::network::adapters::Adapters;
use crate::network::requests::Requests;
pub use crate::network::requests::is_script_command;
use crate::network::tokens::Tokens;

/// The network of a node.
pub struct Network {
    pub config: NetworkConfig,
    pub node: String,
    pub stack: Stack,
    pub tokens: Tokens,
    pub epolls: Epolls,
    pub netlink: netlink::NetlinkSockets,
    pub autobound: autobound::AutoboundNames,
    /// Until a program sets `SO_LINGER`, `close` need not find out what it closes.
    pub has_used_linger: bool,
    /// The packets that the stack has not seen yet, and those that the master has not.
    arrived: Vec<(Hop, Vec<u8>)>,
    sent: Vec<OutgoingPacket>,
    /// The ids of the running commands, by their first processes.
    commands: BTreeMap<Pid, u64>,
    /// The output of processes that commands have left in the background, by command.
    late_output: BTreeMap<u64, LateOutput>,
    requests: Requests,
    adapters: Adapters,
    /// The events that the master gets at the end of this step.
    pub events: Vec<SupervisorEvent>,
}

impl Network {
    /// `seed` determines sequence numbers and ephemeral ports.
    pub fn new(config: NetworkConfig, node: NodeName, seed: Draw) -> io::Result<Self> {
        let mut adapters = Adapters::default();
        if let Some(Access::Adapter(commands)) = &config.access {
            adapters.commands.clone_from(commands);
        }
        Ok(Self {
            stack: if config.is_on_localhost() {
                Stack::on_localhost(node, seed)
            } else {
                Stack::new(config.address, seed)
            },
            config,
            node: node.to_string(),
            tokens: Tokens::new()?,
            epolls: Epolls::new()?,
            netlink: netlink::NetlinkSockets::default(),
            autobound: autobound::AutoboundNames::default(),
            has_used_linger: false,
            arrived: Vec::new(),
            sent: Vec::new(),
            commands: BTreeMap::new(),
            late_output: BTreeMap::new(),
            requests: Requests::default(),
            adapters,
            events: Vec::new(),
        })
    }

    /// Queues a packet that has arrived in a message of this type.
    fn queue_packet(&mut self, sender: &str, kind: &str, packet: Vec<u8>) -> io::Result<()> {
        let node = sender.parse().map_err(|_| io::Error::other(format!("`{sender}` is not a node")))?;
        // ICMP has no port, and gets no reply.
        let service_port = kind.split_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or(0);
        self.arrived.push((Hop { node, service_port }, packet));
        Ok(())
    }

    /// Returns the nodes that get a packet. Each other node gets its own copy of a broadcast or multicast.
    fn recipients_of(&self, packet: &OutgoingPacket) -> Vec<NodeName> {
        if self.config.is_on_localhost() {
            return packet.hop.iter().map(|hop| hop.node).collect();
        }
        match recipients(&packet.bytes) {
            Recipients::Nobody => Vec::new(),
            Recipients::One(node) => vec![node],
            Recipients::All => {
                let hosts = fs::read_to_string(&self.config.hosts).unwrap_or_default();
                let addresses = hosts.lines().filter_map(|line| line.split(' ').next()?.parse().ok());
                let mut nodes: Vec<_> = addresses.filter(|it| *it != self.config.address).filter_map(node_at).collect();
                nodes.dedup();
                nodes
            }
        }
    }
}

/// Returns the message type of a packet, such as `tcp:80`.
fn kind_of(packet: &OutgoingPacket) -> Cow<'static, str> {
    match packet.hop {
        Some(hop) => message_type_with(&packet.bytes, |_, _| hop.service_port),
        None => message_type(&packet.bytes),
    }
}
