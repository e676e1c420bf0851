//! Exchanges the ports of `network=localhost` with the master.

use splitbrain_core::wire::ports::{LastPacket, PortOrder};
use splitbrain_core::wire::supervisor::SupervisorEvent;

use crate::network::{Network, kind_of};

/// The most changes in one event, whose line must not exceed the master's limit.
const MAX_CHANGES_IN_AN_EVENT: usize = 1_000;

impl Network {
    /// Executes a control message, and returns the response.
    pub fn on_port_order(&mut self, order: PortOrder) -> Vec<SupervisorEvent> {
        let stack = &mut self.stack;
        match order {
            PortOrder::Update(changes) => {
                for change in &changes {
                    stack.apply_port_change(change);
                }
                Vec::new()
            }
            PortOrder::CloseAll => {
                let packets = stack.close_all().into_iter().filter_map(|packet| {
                    Some(LastPacket { to: packet.hop?.node, kind: kind_of(&packet).into_owned(), bytes: packet.bytes })
                });
                packets.map(SupervisorEvent::LastPacket).chain([SupervisorEvent::SocketsClosed]).collect()
            }
        }
    }

    /// Reports how the sockets of this node have changed in a step.
    pub fn report_port_changes(&mut self) {
        for changes in self.stack.take_port_changes().chunks(MAX_CHANGES_IN_AN_EVENT) {
            self.events.push(SupervisorEvent::PortsChanged(changes.to_vec()));
        }
    }
}
