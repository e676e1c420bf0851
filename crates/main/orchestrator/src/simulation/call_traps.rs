//! The calls between programs, and the traps that wait for them. `calls.rs` applies these to packets.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use splitbrain_core::base::NodeName;
use splitbrain_proxy::{CallEvent, CallTracker, ReplyKind};

use crate::simulation::held::HeldMessage;

/// The calls of a run, and the traps that wait for them.
#[derive(Debug, Default)]
pub struct Interceptor {
    /// `None` unless calls are needed. It must see a connection from its beginning.
    pub tracker: Option<CallTracker>,
    /// All requests and replies so far, if a sweep wants them.
    pub log: Option<Vec<SeenCall>>,
    /// Whether a sweep can inject faults now.
    pub is_in_period: bool,
    /// Whether nodes have exchanged UDP datagrams meanwhile, in which no calls are found.
    pub has_datagrams: bool,
    /// The traps that still wait, by their IDs.
    pub traps: BTreeMap<usize, CallTrap>,
    /// The traps that were triggered in the last step, until they are taken.
    pub triggered: Vec<(usize, SeenCall)>,
    /// The IDs of all traps that have been triggered, in that order.
    pub history: Vec<usize>,
    /// For each held direction of a connection, its trap and its packets.
    pub(super) held: BTreeMap<(SocketAddr, SocketAddr), (usize, Vec<HeldMessage>)>,
}

/// A request or a reply between two nodes.
#[derive(Clone, Debug)]
pub struct SeenCall {
    /// The node that has connected.
    pub caller: NodeName,
    /// The node that it has connected to.
    pub callee: NodeName,
    /// What was sent.
    pub event: CallEvent,
    /// See [`Interceptor::is_in_period`].
    pub is_in_period: bool,
    /// How many traps were triggered before it.
    pub earlier_faults: usize,
    /// Whether it has triggered the next trap.
    pub is_trapped: bool,
}

/// One of the two nodes of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallParty {
    /// It sends the request.
    Caller,
    /// It sends the reply.
    Callee,
}

/// Waits for one request or reply.
#[derive(Debug)]
pub struct CallTrap {
    /// The possible callers.
    pub callers: Vec<NodeName>,
    /// The possible callees.
    pub callees: Vec<NodeName>,
    /// The name of the call, or its beginning followed by `...`.
    pub name: String,
    /// Whose packet it waits for.
    pub sender: CallParty,
    /// The kind of reply, if only one counts.
    pub reply: Option<ReplyKind>,
    /// How many matches are still to pass.
    pub skipped: u64,
    /// The party whose program must be running undisturbed.
    pub victim: Option<CallParty>,
    /// What happens to the packet.
    pub action: PacketAction,
}

/// What a trap does with its packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketAction {
    /// Nothing.
    Pass,
    /// The packet is lost, and both ends get a RST.
    Reset,
    /// Its data is lost, and only its sender gets a RST. The recipient gets one when it sends something.
    Silence,
    /// It waits with all later packets of its direction, until the call is released.
    Hold,
    /// The packet is lost. The caller gets an HTTP response with this status and a FIN, and the callee gets a RST.
    HttpError(&'static str),
    /// The caller gets a part of the reply and a FIN, and the callee gets a RST.
    Truncate,
}

impl PacketAction {
    /// Returns whether it can happen to the packet of this request or reply.
    #[must_use]
    pub fn applies_to(self, event: &CallEvent) -> bool {
        !matches!(self, Self::HttpError(_)) || event.expects_http_response
    }
}

impl SeenCall {
    /// Returns the node of a party.
    #[must_use]
    pub fn node(&self, party: CallParty) -> NodeName {
        match party {
            CallParty::Caller => self.caller,
            CallParty::Callee => self.callee,
        }
    }
}

impl CallTrap {
    pub(super) fn matches(&self, SeenCall { caller, callee, event, .. }: &SeenCall) -> bool {
        let has_name = match self.name.strip_suffix("...") {
            Some(beginning) => event.name.text.starts_with(beginning),
            None => self.name == *event.name.text,
        };
        has_name
            && self.action.applies_to(event)
            && event.reply.is_some() == (self.sender == CallParty::Callee)
            && (self.reply.is_none() || self.reply == event.reply)
            && self.callers.contains(caller)
            && self.callees.contains(callee)
    }
}

impl Interceptor {
    pub(super) fn held_count(&self) -> u64 {
        self.held.values().map(|(_, messages)| messages.len() as u64).sum()
    }
}
