//! Predicts the results of reads and writes on a TCP socket, so that a program can get them before the stack sees
//! the calls.
//!
//! A forecast covers calls without flags or addresses. It holds through any covered calls on the node's sockets, except
//! that a write of its local peer adds to what can be read. Whatever may invalidate it makes it *outdated*.
//!
//! Deliberately missing: UDP, errors, urgent data, low-water marks, and connections that are opening or closing.

use crate::options::{LOW_WATER, UNSENT_LOW_WATER};
use crate::socket::{Socket, SocketId};
use crate::stack::Stack;
use crate::tcp::TcpState;
use crate::time::Nanoseconds;

/// What the next calls on a socket return.
#[derive(Debug)]
pub struct Forecast<'a> {
    /// Reads return these bytes, and then would block.
    pub unread: &'a [u8],
    /// Writes of so many bytes in all are complete.
    pub send_room: u64,
    /// The other end, if it is on this node, so that its writes arrive at once.
    pub local_peer: Option<SocketId>,
}

impl Stack {
    /// Returns `None` if the calls on a socket cannot be predicted now. That can be outdated too.
    pub fn forecast(&mut self, id: SocketId) -> Option<Forecast<'_>> {
        let socket = self.sockets.by_id.get_mut(id)?;
        socket.has_forecast = true;
        let mut local_peer = None;
        if socket.connection.as_ref()?.is_local {
            // A read opens the window, and data that either end has held back would then arrive at once.
            let (ends, has_sent_all) = ([socket.peer?, socket.local], socket.has_sent_all());
            let peer = self.sockets.by_id.get_mut(*local_peer.insert(*self.connections.get(&ends)?))?;
            peer.forecast_of_peer = Some(id);
            if !(has_sent_all && peer.has_sent_all() && peer.is_steady()) {
                return None;
            }
        }
        let socket = self.sockets.by_id.get_mut(id).filter(|socket| socket.is_steady())?;
        let connection = socket.connection.as_mut()?;
        let send_room = connection.send_room(&socket.options);
        Some(Forecast { unread: connection.receiver.unread_data(), send_room, local_peer })
    }

    /// Takes one of the sockets whose forecasts are outdated.
    pub fn pop_outdated(&mut self) -> Option<SocketId> {
        self.sockets.outdated.pop()
    }

    /// Returns whether [`Stack::advance`] to this time would fire a timer that forecasts do not cover.
    ///
    /// They cover an acknowledgement to another node, which is often due just when the program reads the data.
    #[must_use]
    pub fn has_timer_due(&self, now: Nanoseconds) -> bool {
        if self.expiries.first().is_some_and(|(at, _)| *at <= now) {
            return true;
        }
        let mut due = self.deadlines.iter().take_while(|(at, _)| *at <= now);
        due.any(|(_, id)| !self.sockets[*id].only_acknowledges_to_other_node(now))
    }
}

impl Socket {
    fn only_acknowledges_to_other_node(&self, now: Nanoseconds) -> bool {
        self.connection.as_ref().is_some_and(|it| !it.is_local && it.only_acknowledges_at(now, &self.options))
    }

    fn is_steady(&self) -> bool {
        self.state() == TcpState::Established
            && self.connection.as_ref().is_some_and(|it| it.receiver.urgent.is_none() && !it.sender.is_finished)
            && !(self.is_read_shut || self.is_write_shut || self.error.is_some())
            && self.options.get(LOW_WATER) <= 1
            && self.options.positive(UNSENT_LOW_WATER).is_none()
    }

    fn has_sent_all(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.sender.unsent() == 0)
    }
}
