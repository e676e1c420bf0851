//! The network of a node in virtual time: its sockets, and their link to the master.
//!
//! `splitbrain-tcpip` has the state of every TCP and UDP socket, and all data. The program's fd refers
//! to a token (`tokens.rs`), which only gives the socket a place in the kernel's fd tables. The master
//! routes packets like any message. `interfaces.rs`, `socket_table.rs` and `netlink.rs` describe all
//! this to the program.
//!
//! No code outside this directory gets the stack, the tokens or the epoll instances. The supervisor calls the hooks in
//! `hooks.rs`, the handlers in `syscalls/`, and the operations of [`Network`]:
//!
//! | event | hooks | logic |
//! |---|---|---|
//! | a message from the master | `on_control_message`, `Network::on_port_order` | `control.rs`, `localhost.rs` |
//! | a command exits | `on_command_exit` | `commands.rs`, `requests.rs`, `adapters.rs` |
//! | the scheduler runs the stack | `receive_packets`, `send_packets`, `pass_on_wakeups` | `wakeups.rs` |
//! | a program looks up a name | `Network::hosts_file`, `send_packets` | `lookups.rs` |
//! | a test sends an order | `receive_packets`, `on_control_message` | `endpoint/` |
//! | a pause ends | `resume_network`, `receive_packet_early` | `wakeups.rs`, `splitbrain-tcpip` |
//! | a syscall on a socket or an epoll instance | the handlers in `syscalls/` | `splitbrain-tcpip`, `netlink.rs`, `epolls.rs` |
//! | an fd is examined, polled or closed | `Network::socket_with_cookie`, `poll_socket`, `close_socket` | `sockets.rs` |
//! | a thread uses its syscall buffer | `Network::forecast`, `Network::replay_read`, `Network::replay_write` | `buffered_calls.rs` |
//! | the kernel names a Unix socket | `Network::add_autobound_name`, `Network::autobound_alias` | `autobound.rs` |
//! | a program lists interfaces or sockets | `interface_ioctl`, `network_file` | `interfaces.rs`, `socket_table.rs` |
//! | a step ends | `Output::send_packets`, `Output::report_events` | this file |

mod adapters;
mod autobound;
mod buffered_calls;
mod commands;
mod connections;
mod control;
mod endpoint;
mod epolls;
mod exchange;
mod gateway;
mod hooks;
pub mod interfaces;
mod localhost;
mod lookups;
mod netlink;
mod netlink_messages;
mod requests;
mod socket_table;
mod sockets;
pub mod syscalls;
#[cfg(test)]
mod tests;
mod tokens;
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

use crate::clock::Clock;
use crate::ids::Pid;
use crate::network::adapters::Adapters;
use crate::network::endpoint::Endpoint;
use crate::network::epolls::Epolls;
pub use crate::network::epolls::{EpollId, marked_id};
use crate::network::gateway::ResultPatterns;
use crate::network::requests::Requests;
pub use crate::network::requests::is_script_command;
pub use crate::network::sockets::SocketDescription;
use crate::network::tokens::Tokens;
use crate::time::{ClockId, Nanoseconds};

/// The network of a node.
pub struct Network {
    config: NetworkConfig,
    node: String,
    stack: Stack,
    tokens: Tokens,
    epolls: Epolls,
    netlink: netlink::NetlinkSockets,
    autobound: autobound::AutoboundNames,
    /// Until a program sets `SO_LINGER`, `close` need not find out what it closes.
    has_used_linger: bool,
    /// The packets that the stack has not seen yet.
    arrived: Vec<(Hop, Vec<u8>)>,
    /// The packets that the master has not seen yet.
    sent: Vec<OutgoingPacket>,
    /// The ids of the running commands, by their first processes.
    commands: BTreeMap<Pid, u64>,
    /// The output of processes that commands have left in the background, by command.
    late_output: BTreeMap<u64, LateOutput>,
    /// Whether a process of a command has run since that output was last logged.
    pub may_have_late_output: bool,
    requests: Requests,
    adapters: Adapters,
    lookups: lookups::Lookups,
    /// Present while `drive` runs a test on this node.
    endpoint: Option<Endpoint>,
    seed: Draw,
    /// The events that the master gets at the end of this step.
    events: Vec<SupervisorEvent>,
}

impl Network {
    /// `seed` determines sequence numbers and ephemeral ports.
    pub fn new(config: NetworkConfig, node: NodeName, seed: Draw) -> io::Result<Self> {
        let mut adapters = Adapters::default();
        adapters.driver.clone_from(&config.driver);
        let mut requests = Requests::default();
        match &config.access {
            Some(Access::Adapter(commands)) => adapters.commands.clone_from(commands),
            Some(Access::Commands(commands)) => requests.patterns = ResultPatterns::of(commands),
            Some(Access::Gateway(..)) | None => {}
        }
        Ok(Self {
            stack: if config.is_on_localhost() {
                Stack::on_localhost(node, seed)
            } else {
                Stack::new(config.address, seed)
            },
            lookups: lookups::Lookups::new(config.lookups),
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
            may_have_late_output: false,
            requests,
            adapters,
            endpoint: None,
            seed,
            events: Vec::new(),
        })
    }

    pub fn config(&self) -> &NetworkConfig {
        &self.config
    }

    /// Returns the name of the node, such as `s1`.
    pub fn node(&self) -> &str {
        &self.node
    }

    /// Returns the IP stack, advanced to the current time.
    fn stack_at(&mut self, clock: &Clock) -> &mut Stack {
        self.stack.advance(clock.now(), clock.read(ClockId::REALTIME));
        &mut self.stack
    }

    /// Returns when the next timer of the stack fires, or a slow lookup ends.
    pub fn next_deadline(&self) -> Option<Nanoseconds> {
        self.stack.next_deadline().into_iter().chain(self.lookups.next_deadline()).min()
    }

    /// Queues an event for the master.
    pub fn report(&mut self, event: SupervisorEvent) {
        self.events.push(event);
    }

    /// Takes the events of this step. The last one lists the listening sockets, if those have changed.
    fn take_events(&mut self) -> impl Iterator<Item = SupervisorEvent> {
        if let Some(mut addresses) = self.stack.take_changed_listeners() {
            if let Some(endpoint) = &self.endpoint {
                addresses.retain(|address| *address != endpoint.address);
            }
            self.report(SupervisorEvent::Listening { addresses });
        }
        self.events.drain(..)
    }

    /// Queues a packet that has arrived in a message of this type.
    fn queue_packet(&mut self, sender: &str, kind: &str, packet: Vec<u8>) -> io::Result<()> {
        self.arrived.push((hop_of(sender, kind)?, packet));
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
                // The hosts file lists the nodes that have joined. Without it, no other node is known.
                let hosts = fs::read_to_string(&self.config.hosts).unwrap_or_default();
                let addresses = hosts.lines().filter_map(|line| line.split(' ').next()?.parse().ok());
                let mut nodes: Vec<_> = addresses.filter(|it| *it != self.config.address).filter_map(node_at).collect();
                nodes.dedup();
                nodes
            }
        }
    }
}

/// Returns the origin of a packet that has arrived in a message of this type.
fn hop_of(sender: &str, kind: &str) -> io::Result<Hop> {
    let node = sender.parse().map_err(|_| io::Error::other(format!("`{sender}` is not a node")))?;
    // ICMP has no port, and gets no reply.
    let service_port = kind.split_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or(0);
    Ok(Hop { node, service_port })
}

/// Returns the message type of a packet, such as `tcp:80`.
fn kind_of(packet: &OutgoingPacket) -> Cow<'static, str> {
    match packet.hop {
        Some(hop) => message_type_with(&packet.bytes, |_, _| hop.service_port),
        None => message_type(&packet.bytes),
    }
}
