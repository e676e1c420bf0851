//! What the master and the supervisors tell each other about the ports of `network=localhost`.
//!
//! A supervisor reports how its sockets have changed at the end of a step. The master passes the changes on to each
//! other node before that node's next step. One node works at a time, so each sees all ports as they are.
//!
//! Deliberately not part of the node protocol or the trace.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::base::{NodeName, Span};

/// The sender of a line with a [`PortOrder`].
pub const PORTS: &str = "ports";

/// A line from the master between two steps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PortOrder {
    /// The sockets of other nodes have changed. This has no answer.
    Update(Vec<PortChange>),
    /// The node is about to be killed. It answers with its [`LastPacket`]s.
    CloseAll,
}

/// A socket has taken a port, has changed, or has released its port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortChange {
    /// The node that has the socket.
    pub node: NodeName,
    /// The number of the socket in that node.
    pub socket: u64,
    /// `None` if it has no port now.
    pub claim: Option<PortClaim>,
}

/// All that decides whether a socket conflicts with another, and whether it gets a packet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortClaim {
    /// Whether its protocol is TCP, and not UDP.
    pub is_tcp: bool,
    /// Whether its family is `AF_INET6`. Its addresses may be IPv4 all the same.
    pub is_ipv6: bool,
    /// Its address and port.
    pub local: SocketAddr,
    /// What it is connected to.
    pub peer: Option<SocketAddr>,
    /// Whether it accepts connections.
    pub is_listening: bool,
    /// Whether the program has chosen the port.
    pub is_port_fixed: bool,
    /// `IPV6_V6ONLY`.
    pub is_v6_only: bool,
    /// `SO_REUSEADDR`.
    pub reuses_address: bool,
    /// `SO_REUSEPORT`.
    pub reuses_port: bool,
    /// The interface index of `SO_BINDTODEVICE`, or 0.
    pub device: i32,
    /// Greater for a socket that got its address later, on any node.
    pub binding: u64,
    /// When it ends without a step of its node, as in `TIME_WAIT`.
    pub expires_in: Option<Span>,
}

/// A TCP packet that the machine sends for a program that was killed: a RST, or unacknowledged data up to the FIN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastPacket {
    /// The recipient.
    pub to: NodeName,
    /// The message type, such as `tcp:80`.
    pub kind: String,
    /// The IP packet.
    pub bytes: Vec<u8>,
}
