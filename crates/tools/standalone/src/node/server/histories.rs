//! Compares a server's committed blocks with those of the others, under consensus.
//!
//! They can differ only if a disk has gone back in time, as when a backup is copied into place. The protocols assume
//! that this never happens, so the check is made outside them, on the heads that precede their messages.
//!
//! Servers with a fork ignore each other's messages, as in a partition. So at most one side still answers, and neither
//! overwrites the other.

use splitbrain_core::base::NodeName;
use splitbrain_core::ledger::Hash;
use splitbrain_core::machine::{Payload, StandaloneMachine};
use splitbrain_core::wire::ServerRole;
use splitbrain_protocols::node::ShellError;

use crate::node::bounds;
use crate::node::engine::{Engine, FatalError};
use crate::node::frame::{ChainHead, ForkSearch, Frame};
use crate::node::server::RunningServer;
use crate::node::server::peer_history::ForkState;

/// The type of the message by which a leader lets another server answer reads from its own store.
const READ_PERMISSION: &str = "read_index_ok";

impl RunningServer {
    fn machine(&mut self) -> Option<&mut dyn StandaloneMachine> {
        self.engine.as_mut()?.shell.machine.as_standalone()
    }

    fn decided(&mut self) -> u64 {
        self.machine().map_or(0, |machine| machine.decided())
    }

    /// Returns `None` for the height 0, and for a damaged block. Fails only if the machine itself has needed such a block.
    fn hash_at(&mut self, height: u64) -> Result<Option<Hash>, ShellError> {
        let Some(Engine { shell, .. }) = &mut self.engine else { return Ok(None) };
        shell.check_archive()?;
        let hash = shell.machine.as_standalone().and_then(|machine| machine.chain().hash_at(height));
        Ok(shell.check_archive().ok().and(hash))
    }

    /// Returns whether the machine may get a message of another server.
    pub(super) fn trusts(&mut self, from: NodeName, payload: &Payload) -> bool {
        if self.histories.has_forked(from) {
            return false;
        }
        let permits_reads = matches!(payload, Payload::Peer(message) if message.kind() == READ_PERMISSION);
        if !permits_reads {
            return true;
        }
        // Otherwise a read could return a value that the leader does not have. The machine asks again.
        let (Some(head), Some(machine)) = (self.histories.of(from).head, self.machine()) else { return false };
        let is_contradicted = machine.chain().block(head.decided).is_some_and(|own| Some(own.hash) != head.hash);
        head.accepted >= machine.decided() && !is_contradicted
    }

    pub(super) fn handle_head(&mut self, from: NodeName, head: ChainHead) -> Result<(), FatalError> {
        let peer = self.histories.of(from);
        let previous = peer.head.replace(head);
        peer.is_compared &= previous == Some(head);
        peer.has_fresh_head = true;
        self.check_for_rollback(from, previous, head);
        // A server that catches up sends many heads of old blocks. Those are left to the periodic check.
        let is_in_memory = self.machine().is_some_and(|machine| head.decided >= machine.chain().evicted());
        if is_in_memory || previous.is_none() { self.compare_with(from) } else { Ok(()) }
    }

    /// Warns of a server that votes although it has lost committed blocks.
    fn check_for_rollback(&mut self, server: NodeName, previous: Option<ChainHead>, head: ChainHead) {
        // A learner may have been started with the wrong directory, and return with the right one.
        if matches!(head.role, None | Some(ServerRole::Learner)) {
            return;
        }
        let durable = self.histories.durable.entry(server).or_default();
        if head.accepted < *durable {
            (self.remarks)(&format!(
                "warning: {} has lost committed blocks, from block {} on, but still votes. If its directory was replaced by \
                 a backup, keep the other servers running until it has caught up; see `master help manual backups`",
                server.in_words(),
                head.accepted + 1
            ));
            *durable = head.accepted;
        }
        // A head may leave before its blocks are synced, but not before those of the previous one are.
        if let Some(previous) = previous {
            *durable = previous.decided.max(*durable);
        }
    }

    /// Compares the chains if this one is not the shorter. Otherwise the other server does it.
    fn compare_with(&mut self, server: NodeName) -> Result<(), FatalError> {
        let decided = self.decided();
        let peer = self.histories.of(server);
        let Some(head) = peer.head else { return Ok(()) };
        if peer.is_compared || peer.fork.is_some() || head.decided > decided {
            return Ok(());
        }
        peer.is_compared = true;
        let differs = self.hash_at(head.decided)?.is_some_and(|own| Some(own) != head.hash);
        if differs { self.narrow_fork(server, 0, head.decided) } else { Ok(()) }
    }

    pub(super) fn handle_fork(&mut self, from: NodeName, search: ForkSearch) -> Result<(), FatalError> {
        let ForkSearch { equal, differing, hash } = search;
        if equal >= differing || differing > self.decided() {
            self.peers.disconnect(from, "received an invalid report of a fork");
            return Ok(());
        }
        let middle = equal.midpoint(differing);
        if middle == equal || self.hash_at(middle)? == hash {
            self.narrow_fork(from, middle, differing)
        } else {
            self.narrow_fork(from, equal, middle)
        }
    }

    /// Passes the search to the other server, and reports its result if it has one.
    fn narrow_fork(&mut self, server: NodeName, equal: u64, differing: u64) -> Result<(), FatalError> {
        if *self.histories.of(server).fork.get_or_insert(ForkState::Searching) == ForkState::Reported {
            return Ok(());
        }
        let hash = self.hash_at(equal.midpoint(differing))?;
        self.peers.tell(server, &Frame::Fork(ForkSearch { equal, differing, hash }));
        if differing == equal + 1 { self.report_fork(server, differing) } else { Ok(()) }
    }

    fn report_fork(&mut self, server: NodeName, height: u64) -> Result<(), FatalError> {
        self.histories.of(server).fork = Some(ForkState::Reported);
        (self.remarks)(&format!(
            "error: the history has forked: {} and {} have committed different blocks, from block {height} on. They now \
             ignore each other. Keep both data directories; see `master help manual backups`",
            self.options.node.in_words(),
            server.in_words()
        ));
        let reported = self.histories.connected.iter().filter(|(_, peer)| peer.fork == Some(ForkState::Reported));
        let forked: Vec<_> = reported.map(|(server, _)| *server).collect();
        if self.options.cluster.addresses.len() - forked.len() >= self.options.cluster.majority() {
            return Ok(());
        }
        self.peers.push(self.clock.now());
        Err(FatalError::Forked(forked))
    }

    /// Makes the comparisons that no message has caused.
    pub(super) fn check_histories_if_due(&mut self) -> Result<(), FatalError> {
        let now = self.clock.now();
        if now < self.histories.next_check {
            return Ok(());
        }
        let Some(head) = self.peers.head else { return Ok(()) };
        self.histories.next_check = now + bounds::CONNECTION_CHECK_INTERVAL;
        for server in Vec::from_iter(self.peers.servers()) {
            self.peers.tell(server, &Frame::Head(head));
            self.compare_with(server)?;
            self.check_leader(server);
        }
        Ok(())
    }

    /// Warns of a leader that lacks committed blocks. So does a deposed one, but only until it hears of its successor.
    fn check_leader(&mut self, server: NodeName) {
        let decided = self.decided();
        let peer = self.histories.of(server);
        // The last head of a paused or partitioned leader says nothing about the present.
        if !std::mem::take(&mut peer.has_fresh_head) {
            return;
        }
        let is_in_contact = peer.fork.is_none() && !self.peers.is_cut(server);
        let is_short = |head: &ChainHead| head.role == Some(ServerRole::Leader) && head.accepted < decided;
        let Some(head) = peer.head.filter(|head| is_in_contact && is_short(head)) else {
            peer.short_checks = 0;
            return;
        };
        peer.short_checks += 1;
        // A leader that hears nothing closes its connections before this.
        let delay_checks = bounds::remark_after(self.options.delay).0 / bounds::CONNECTION_CHECK_INTERVAL.0;
        if peer.short_checks == u64::from(bounds::SILENT_CHECKS) + delay_checks {
            (self.remarks)(&format!(
                "warning: {} leads without committed blocks that this server has, from block {} on, so the history is \
                 about to fork. Keep this server's data directory; see `master help manual backups`",
                server.in_words(),
                head.accepted + 1
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use splitbrain_protocols::{Consistency, PROTOCOLS};

    #[test]
    fn each_consensus_protocol_permits_reads_with_the_guarded_message() {
        for protocol in PROTOCOLS.iter().filter(|protocol| protocol.consistency == Consistency::Consensus) {
            assert!((protocol.message_types)().contains(&super::READ_PERMISSION));
        }
    }
}
