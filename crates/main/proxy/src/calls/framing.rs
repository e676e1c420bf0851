//! What the sessions of the known protocols report about a packet.
//!
//! A session numbers the replies of its connection from 1. A call may span several of them, as a pipeline does.

use std::ops::RangeInclusive;

use super::name::{CallName, NamedRequest, ReplyKind};

/// What a packet of the caller means.
pub(super) enum RequestPacket {
    /// A call begins, and is answered by these replies.
    Begins(NamedRequest, RangeInclusive<u64>),
    /// The last call continues, and now ends with this reply.
    Continues(u64),
    /// The packet belongs to no call with a name.
    Unnamed,
}

/// What a packet of the callee means.
#[derive(Default)]
pub(super) struct ReplyPacket {
    pub answers: Answers,
    /// The numbers and kinds of the replies whose kinds are now known, in ascending order.
    pub kinds: Vec<(u64, ReplyKind)>,
    /// A message for a subscriber with which it begins.
    pub pushed: Option<CallName>,
    /// Whether it begins within a message, and so is no push.
    pub continues_message: bool,
    /// Whether the rest of the connection has another protocol.
    pub switches_protocol: bool,
    /// Whether the rest of the connection is like a new one, whose first request shows its protocol.
    pub opens_tunnel: bool,
    /// How many of its bytes leave the reply incomplete.
    pub truncated_length: usize,
}

/// The calls that a packet answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Answers {
    #[default]
    Nothing,
    /// Those that end with this reply, or an earlier one.
    UpTo(u64),
    /// All complete requests, because the replies cannot be counted.
    All(ReplyKind),
}
