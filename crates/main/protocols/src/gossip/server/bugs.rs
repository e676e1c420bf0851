//! Bugs that can be planted in gossip servers.

use std::rc::Rc;

use splitbrain_core::base::{Incarnation, Time};
use splitbrain_core::machine::{Input, Machine as _, Outputs, Violation};

use crate::ServerBug;
use crate::gossip::messages::{GossipMessage, GossipWrite, StorePiece};
use crate::gossip::replica::Replica;
use crate::gossip::server::GossipServer;

/// A bug of a gossip server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GossipBug {
    /// A server's Lamport clock counts the server's own writes, and ignores those of other servers.
    ClockStaysBehind,
    /// A server takes the writes that `stabilize` brings in place of its own, even if its own are newer.
    ReplacesStore,
    /// Of two writes with the same clock, a server keeps the one that arrived first.
    FirstOfEqualClocksWins,
    /// A restarted server has its store, but not its Lamport clock. Source: after `theinterfold/interfold#1669`.
    ForgetsClock,
    /// Stamps do not tell the incarnations of a server apart, so two writes can have the same one. Source: after
    /// `cockroachdb/cockroach#30031`.
    StampsWithoutIncarnation,
    /// A server applies the writes that others send in the order of arrival, whatever their stamps. Source:
    /// `ephpm/ephpm#150`.
    LastArrivalWins,
    /// A write with the value that a key already has replaces the key's stamp, even with an older one. Source: after
    /// the review of `smg-project/smg#1469`.
    RewindsEqualValues,
    /// In `stabilize` a server takes only writes above the greatest clock that it has of their server. Source: after
    /// `scylladb/scylladb#2894`.
    SkipsBelowGreatestClock,
}

impl ServerBug<GossipServer> for GossipBug {
    fn step(
        self,
        server: &mut GossipServer,
        now: Time,
        input: Input<'_, GossipMessage>,
        outputs: &mut Outputs,
    ) -> Result<(), Violation> {
        match (self, &input) {
            (Self::ClockStaysBehind, Input::Peer { .. }) => {
                let clock = server.clock;
                server.step(now, input, outputs)?;
                server.clock = clock;
                Ok(())
            }
            (Self::ReplacesStore, Input::Peer { message: GossipMessage::Stabilize(piece), .. }) => {
                forget_newer(server, &piece.entries);
                server.step(now, input, outputs)
            }
            (Self::FirstOfEqualClocksWins, Input::Peer { from, message: GossipMessage::Stabilize(piece) }) => {
                let entries = piece.entries.iter().filter(|write| !has_equal_clock(server, write)).cloned().collect();
                let message = GossipMessage::Stabilize(Rc::new(StorePiece { entries, ..**piece }));
                server.step(now, Input::Peer { from: *from, message: &message }, outputs)
            }
            (Self::FirstOfEqualClocksWins, Input::Peer { message: GossipMessage::Write(write), .. })
                if has_equal_clock(server, &write.entry) =>
            {
                Ok(())
            }
            (Self::ForgetsClock, Input::Start { .. }) => {
                server.step(now, input, outputs)?;
                server.clock = 0;
                Ok(())
            }
            (Self::StampsWithoutIncarnation, Input::Start { .. }) => {
                server.step(now, input, outputs)?;
                server.incarnation = Incarnation(0);
                Ok(())
            }
            (Self::LastArrivalWins, Input::Peer { message: GossipMessage::Write(write), .. }) => {
                forget_newer(server, std::slice::from_ref(&write.entry));
                server.step(now, input, outputs)
            }
            (Self::RewindsEqualValues, Input::Peer { message: GossipMessage::Write(write), .. })
                if has_equal_value(server, &write.entry) =>
            {
                forget_newer(server, std::slice::from_ref(&write.entry));
                server.step(now, input, outputs)
            }
            (Self::SkipsBelowGreatestClock, Input::Peer { from, message: GossipMessage::Stabilize(piece) }) => {
                let entries = above_greatest_clocks(server, &piece.entries);
                let message = GossipMessage::Stabilize(Rc::new(StorePiece { entries, ..**piece }));
                server.step(now, Input::Peer { from: *from, message: &message }, outputs)
            }
            (_, _) => server.step(now, input, outputs),
        }
    }
}

/// Returns whether the store has a write of the same key with the same clock.
fn has_equal_clock(server: &GossipServer, write: &GossipWrite) -> bool {
    server.replica.get(&write.key).is_some_and(|present| present.stamp.clock == write.stamp.clock)
}

/// Returns whether the store has a write of the same key with the same value.
fn has_equal_value(server: &GossipServer, write: &GossipWrite) -> bool {
    server.replica.get(&write.key).is_some_and(|present| present.value == write.value)
}

/// Returns the writes whose clock is greater than that of every write in the store that the same server has stamped.
fn above_greatest_clocks(server: &GossipServer, writes: &[GossipWrite]) -> Vec<GossipWrite> {
    let all = server.replica.pieces().concat();
    let is_above = |write: &&GossipWrite| {
        all.iter().all(|own| own.stamp.server != write.stamp.server || own.stamp.clock < write.stamp.clock)
    };
    writes.iter().filter(is_above).cloned().collect()
}

/// Removes from a server's store the writes that are newer than the given one of the same key.
fn forget_newer(server: &mut GossipServer, writes: &[GossipWrite]) {
    let is_newer = |own: &GossipWrite| writes.iter().any(|new| new.key == own.key && new.stamp < own.stamp);
    let all = server.replica.pieces().concat();
    if all.iter().any(is_newer) {
        // A replica cannot delete, so it is rebuilt from the writes that stay.
        server.replica = Replica::default();
        for own in all.iter().filter(|own| !is_newer(own)) {
            server.replica.apply(own).expect("it was applied before");
        }
    }
}
