//! Sends frames to admitted nodes.
//!
//! A message leaves at once, or after a delay (`--delay`). If the link is cut, the message is lost.

use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::machine::Payload;

use crate::node::bounds;
use crate::node::connection::{Connection, ConnectionId};
use crate::node::frame::{AnswerFrame, ClientFrame, Frame};
use crate::node::peers::Peers;

impl Peers {
    /// Tells a server the head of this one's chain, unless it knows that.
    pub fn announce_head(&mut self, to: NodeName) {
        if let Some(head) = self.head
            && to.is_server()
            && self.told_heads.insert(to, head) != Some(head)
        {
            self.tell(to, &Frame::Head(head));
        }
    }

    /// Sends a frame that is not a message of the protocol. Neither a cut nor a delay affects it.
    pub fn tell(&mut self, node: NodeName, frame: &Frame<'_>) {
        self.add_for(node, &frame.to_bytes());
    }

    /// Sends a message. It is lost if the link is cut.
    pub fn send(&mut self, now: Time, to: NodeName, payload: &Payload) {
        if self.is_cut(to) {
            return;
        }
        self.messages.show(now, self.own.node, to, payload);
        if self.delay == Span(0) && self.connection(to).is_none_or(Connection::is_overfull) {
            // Encoding takes time and memory, and a client that does not read its answers may have asked for gigabytes.
            return;
        }
        // The receiver must know of a fork before it trusts the message.
        self.announce_head(to);
        let frame = self.encode(payload);
        self.send_frame(now, to, frame);
    }

    /// Sends a frame with the delay of messages, so that it does not overtake them.
    pub fn send_frame(&mut self, now: Time, to: NodeName, frame: Rc<[u8]>) {
        if self.delay == Span(0) {
            self.add_for(to, &frame);
        } else if self.delayed_bytes + frame.len() <= bounds::OUTBOUND_BYTES {
            self.delayed_bytes += frame.len();
            self.delayed.add(now + self.delay, (to, frame));
        }
    }

    /// Returns the connection with an admitted node.
    pub(super) fn connection(&self, node: NodeName) -> Option<&Connection> {
        self.connections.get(self.admitted.get(&node)?).map(|(connection, _)| connection)
    }

    /// Returns whether a received message may be handled, which is not the case if the link is cut.
    #[must_use]
    pub fn receive(&mut self, now: Time, from: NodeName, payload: &Payload) -> bool {
        let gets_through = !self.is_cut(from);
        if gets_through {
            self.messages.show(now, from, self.own.node, payload);
        }
        gets_through
    }

    /// Returns the time at which the next delayed message leaves.
    #[must_use]
    pub fn next_departure(&self) -> Option<Time> {
        self.delayed.next()
    }

    /// Sends all messages that are due, as far as the kernel accepts them now.
    pub fn push(&mut self, now: Time) {
        while let Some((to, frame)) = self.delayed.take_due(now) {
            self.delayed_bytes -= frame.len();
            self.add_for(to, &frame);
        }
        // The recipients of one broadcast are all served within one turn, so the frame is not needed any more.
        self.encoded = None;
        for id in std::mem::take(&mut self.unpushed) {
            if let Some((connection, _)) = self.connections.get(&id) {
                connection.push();
            }
        }
    }

    fn add_for(&mut self, node: NodeName, frame: &[u8]) {
        if let Some(id) = self.admitted.get(&node) {
            self.add(*id, frame);
        }
    }

    pub(super) fn add(&mut self, id: ConnectionId, frame: &[u8]) {
        if let Some((connection, _)) = self.connections.get(&id) {
            connection.send(frame);
            self.unpushed.insert(id);
        }
    }

    /// Encodes a message as a frame. A broadcast reuses the frame of its first recipient.
    fn encode(&mut self, payload: &Payload) -> Rc<[u8]> {
        match payload {
            Payload::Request(request) => Frame::Request(ClientFrame::from(&**request)).to_bytes().into(),
            Payload::Response(answer) => Frame::Response(AnswerFrame::from(&**answer)).to_bytes().into(),
            Payload::Peer(message) => match &self.encoded {
                Some((last, frame)) if Rc::ptr_eq(last, message) => Rc::clone(frame),
                Some(_) | None => {
                    let mut bytes = Vec::new();
                    message.encode_binary(&mut bytes);
                    let frame: Rc<[u8]> = Frame::Peer(&bytes).to_bytes().into();
                    self.encoded = Some((Rc::clone(message), Rc::clone(&frame)));
                    frame
                }
            },
            Payload::Text(_) | Payload::Packet(_) => unreachable!("machines in this process return neither"),
        }
    }
}
