//! Takes the packets that have waited for a paused node, ahead of their turns.

use crate::packet::{Hop, NetPacket, PacketBody};
use crate::stack::Stack;
use crate::time::Nanoseconds;
use crate::wire::decode;

impl Stack {
    /// Like [`Stack::advance`], but no connection times out yet: what it waits for may be in the backlog.
    pub fn resume(&mut self, now: Nanoseconds, date: Nanoseconds) {
        self.now = now;
        self.date = date;
        let due: Vec<_> = self.deadlines.union(&self.expiries).take_while(|(at, _)| *at <= now).copied().collect();
        for (_, id) in due {
            self.drive(id, |connection, context| {
                if !connection.times_out(context) {
                    connection.on_timer(context);
                }
            });
            self.settle();
        }
    }

    /// Takes a packet before its turn, if the program could notice it. Returns whether it has.
    pub fn receive_early(&mut self, sender: Hop, bytes: &[u8]) -> bool {
        if !decode(bytes).is_some_and(|packet| self.is_noticeable(&packet)) {
            return false;
        }
        // The previous packet may need an acknowledgement of its own.
        self.resume(self.now, self.date);
        self.receive_packet_from(sender, bytes);
        true
    }

    /// Returns false for a packet that only asks the stack for a response, such as a SYN or a retransmission.
    fn is_noticeable(&self, packet: &NetPacket) -> bool {
        let PacketBody::Tcp(segment) = &packet.payload else { return true };
        let Some(&id) = self.connections.get(&[packet.destination, packet.source]) else { return false };
        let is_duplicate = self.sockets[id].connection.as_ref().is_some_and(|it| it.is_duplicate(segment));
        !is_duplicate && !segment.is_opening() && !self.postpones_handshake(id, segment)
    }
}
