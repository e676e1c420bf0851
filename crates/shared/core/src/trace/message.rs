//! Messages as the trace names and counts them, and the reasons for which they are lost.

use std::fmt;

use crate::base::{NodeName, counted};

/// The name of a message in the trace and in transcripts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageName<'a> {
    /// The number of the message. Messages are numbered from 1 as nodes emit them. All packets have the number 0.
    pub number: u64,
    /// The node that sent it.
    pub from: NodeName,
    /// Its recipient.
    pub to: NodeName,
    /// The body's `type`.
    pub kind: &'a str,
}

/// Returns whether this is the type of a heartbeat, or of the answer to one. Transcripts leave them out, because there
/// are many.
#[must_use]
pub fn is_heartbeat(message_type: &str) -> bool {
    matches!(message_type, "heartbeat" | "heartbeat_ok")
}

/// Why a message is lost.
///
/// `message.rs` in splitbrain-proxy decides whether a message is lost when it is sent. In splitbrain-orchestrator,
/// `simulation/messages.rs` decides what is lost in flight or because its recipient is dead, and `simulation/links.rs`
/// what is lost while it is held.
///
/// To add a reason, add a variant here and its word below. Traces and transcripts then show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossReason {
    /// The link is cut, or was cut while the message was in flight.
    Cut,
    /// The command `drop` made the link lose the message.
    Drop,
    /// The link loses messages at random, because of the command `loss`.
    Loss,
    /// The recipient is dead, or was started again after the send.
    Dead,
    /// The packet belongs to a TCP connection that the command `reset` has ended.
    Reset,
}

impl fmt::Display for LossReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Cut => "cut",
            Self::Drop => "drop",
            Self::Loss => "loss",
            Self::Dead => "dead",
            Self::Reset => "reset",
        })
    }
}

/// The counts of all messages between nodes, by what became of them. At any time, sent + duplicated = delivered + lost
/// + held + in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageCounts {
    /// How many were sent.
    pub sent: u64,
    /// How many copies the network made.
    pub duplicated: u64,
    /// How many arrived.
    pub delivered: u64,
    /// How many were lost.
    pub lost: u64,
    /// How many wait on held links.
    pub held: u64,
    /// How many are in flight.
    pub in_flight: u64,
}

impl MessageCounts {
    /// Returns the counts of the other messages, without `some`.
    #[must_use]
    pub fn without(self, some: Self) -> Self {
        Self {
            sent: self.sent - some.sent,
            duplicated: self.duplicated - some.duplicated,
            delivered: self.delivered - some.delivered,
            lost: self.lost - some.lost,
            held: self.held - some.held,
            in_flight: self.in_flight - some.in_flight,
        }
    }

    /// Returns whether every message and copy is accounted for: see the equation at [`MessageCounts`].
    #[must_use]
    pub fn balances(&self) -> bool {
        self.sent + self.duplicated == self.delivered + self.lost + self.held + self.in_flight
    }
}

/// `14 messages, 2 lost, 0 in flight`; duplicated and held ones only if there are any.
impl fmt::Display for MessageCounts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, ", counted(self.sent, "message"))?;
        if self.duplicated > 0 {
            write!(formatter, "{} duplicated, ", self.duplicated)?;
        }
        write!(formatter, "{} lost, ", self.lost)?;
        if self.held > 0 {
            write!(formatter, "{} held, ", self.held)?;
        }
        write!(formatter, "{} in flight", self.in_flight)
    }
}
