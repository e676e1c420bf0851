//! Carries the conversations of the supervisor with its own program, each on a TCP connection.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use rustix::event::PollFlags;
use splitbrain_tcpip::{Family, SocketId, SocketProtocol, Stack, sockaddr_of};

use crate::network::exchange::Exchange;
use crate::network::gateway::{Conversation, Failure, GatewayAnswer, Turn};

/// The connections of requesters of type `R`. Each has at most one conversation.
pub(super) struct Connections<R> {
    open: BTreeMap<R, OpenConversation>,
    /// The connections that wait for the next conversation of a requester.
    idle: BTreeMap<(R, SocketAddrV4), SocketId>,
}

struct OpenConversation {
    address: SocketAddrV4,
    /// `None` until the next step of the stack.
    socket: Option<SocketId>,
    exchange: Exchange,
    conversation: Box<dyn Conversation>,
}

/// What has happened on the connections.
pub(super) struct Progress<R> {
    /// The conversations that have ended.
    pub answers: Vec<(R, Result<GatewayAnswer, Failure>)>,
    /// Whether nothing more can happen before a socket gets a wakeup.
    pub is_settled: bool,
}

impl<R> Default for Connections<R> {
    fn default() -> Self {
        Self { open: BTreeMap::new(), idle: BTreeMap::new() }
    }
}

impl<R: Clone + Ord> Connections<R> {
    pub fn is_empty(&self) -> bool {
        self.open.is_empty() && self.idle.is_empty()
    }

    /// Begins a conversation, in place of the requester's previous one.
    pub fn begin(
        &mut self,
        requester: R,
        address: SocketAddrV4,
        conversation: Box<dyn Conversation>,
        stack: &mut Stack,
    ) {
        self.abandon(&requester, stack);
        let exchange = Exchange { unsent: conversation.request(), received: Vec::new() };
        self.open.insert(requester, OpenConversation { address, socket: None, exchange, conversation });
    }

    pub fn abandon(&mut self, requester: &R, stack: &mut Stack) {
        if let Some(socket) = self.open.remove(requester).and_then(|open| open.socket) {
            stack.close(socket);
        }
    }

    /// Sends and receives as much as possible.
    pub fn proceed(&mut self, stack: &mut Stack) -> Progress<R> {
        // The program has closed these, or has sent something that answers no request.
        self.idle.retain(|_, socket| {
            let is_stale = stack.poll(*socket).contains(PollFlags::IN);
            if is_stale {
                stack.close(*socket);
            }
            !is_stale
        });
        let mut progress = Progress { answers: Vec::new(), is_settled: true };
        self.open.retain(|requester, open| {
            let key = || (requester.clone(), open.address);
            open.socket = open.socket.or_else(|| self.idle.remove(&key()));
            let Some(answer) = open.proceed(stack).transpose() else {
                // Only much room causes a wakeup.
                progress.is_settled &= open.exchange.unsent.is_empty();
                return true;
            };
            // The connection may be stale already.
            progress.is_settled = false;
            let socket = open.socket.expect("the conversation has used it");
            if open.conversation.keeps_connection() && open.exchange.received.is_empty() {
                self.idle.insert((requester.clone(), open.address), socket);
            } else {
                stack.close(socket);
            }
            progress.answers.push((requester.clone(), answer));
            false
        });
        progress
    }
}

impl OpenConversation {
    /// Returns the answer once there is one.
    fn proceed(&mut self, stack: &mut Stack) -> Result<Option<GatewayAnswer>, Failure> {
        loop {
            let socket = *self.socket.get_or_insert_with(|| connect(stack, self.address));
            let is_open = self.exchange.proceed(stack, socket);
            match self.conversation.read(&mut self.exchange.received, !is_open)? {
                Turn::Done(answer) => return Ok(Some(answer)),
                Turn::Continue => self.exchange.unsent = self.conversation.request(),
                Turn::Reconnect => {
                    stack.close(socket);
                    self.socket = None;
                    self.exchange = Exchange { unsent: self.conversation.request(), received: Vec::new() };
                }
                Turn::Wait if is_open => return Ok(None),
                Turn::Wait if self.exchange.unsent.is_empty() => {
                    return Err(Failure::unknown("the server has closed the connection"));
                }
                Turn::Wait => return Err(Failure::refused(format!("nothing accepts connections at {}", self.address))),
            }
        }
    }
}

fn connect(stack: &mut Stack, address: SocketAddrV4) -> SocketId {
    let socket = stack.open(SocketProtocol::Tcp, Family::V4);
    // The first write reports a failure.
    let _ = stack.connect(socket, &sockaddr_of(address.into()));
    socket
}
