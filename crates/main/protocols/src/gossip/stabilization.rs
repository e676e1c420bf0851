//! One server's part in `stabilize`: it gathers the stores of its subtree, and then passes the store of the component
//! down.
//!
//! The server merges every piece into its replica, whatever becomes of the round, because a merge is always right. This
//! module only tracks the children whose stores have not arrived. A piece of an earlier round has no effect on it.
//!
//! A large store is sent in several steps, with a limited number of pieces in each. No virtual time passes between
//! them.

use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span, limits};
use splitbrain_core::machine::{Outputs, Payload};
use splitbrain_core::wire::control::StabilizeRound;

use crate::gossip::messages::{GossipMessage, StabilizePhase, StorePiece};
use crate::gossip::replica::Replica;

/// The timer that sends the next pieces.
pub const PIECES: &str = "pieces";

/// The state of a server in the current round.
#[derive(Debug, Default)]
pub struct Stabilization {
    round: u64,
    parent: Option<NodeName>,
    children: Vec<NodeName>,
    /// The children whose last piece has not arrived.
    awaited: BTreeSet<NodeName>,
    /// The pieces that have not been sent yet, in order.
    unsent: VecDeque<(NodeName, Payload)>,
}

impl Stabilization {
    /// Begins a round with the parent and children that the master has assigned. A leaf reports its store at once.
    pub fn begin(&mut self, control: &StabilizeRound, replica: &Replica, outputs: &mut Outputs) {
        let StabilizeRound { round, parent, children } = control.clone();
        let awaited = children.iter().copied().collect();
        *self = Self { round, parent, children, awaited, unsent: VecDeque::new() };
        if self.awaited.is_empty() {
            self.report(replica, outputs);
        }
    }

    /// Handles a piece whose entries the replica has already merged.
    pub fn handle_piece(&mut self, from: NodeName, piece: &Rc<StorePiece>, replica: &Replica, outputs: &mut Outputs) {
        if piece.round != self.round {
            return;
        }
        match piece.phase {
            // The subtree is complete with the last piece of the last child.
            StabilizePhase::Gather if piece.more => {}
            StabilizePhase::Gather => {
                let was_awaited = self.awaited.remove(&from);
                if was_awaited && self.awaited.is_empty() {
                    self.report(replica, outputs);
                }
            }
            // Only the parent sends the result. A piece from another server belongs to another round.
            StabilizePhase::Spread if self.parent != Some(from) => {}
            StabilizePhase::Spread => {
                let payload = Payload::peer(GossipMessage::Stabilize(Rc::clone(piece)));
                for &child in &self.children {
                    outputs.send(child, payload.clone());
                }
            }
        }
    }

    /// Sends the merged store of the subtree to the parent. At the root this is the store of the whole component, which
    /// is sent to the children.
    fn report(&mut self, replica: &Replica, outputs: &mut Outputs) {
        let (recipients, phase) = match &self.parent {
            Some(parent) => (std::slice::from_ref(parent), StabilizePhase::Gather),
            None => (self.children.as_slice(), StabilizePhase::Spread),
        };
        // A component may consist of a single server.
        if recipients.is_empty() {
            return;
        }
        let mut pieces = replica.pieces().into_iter().peekable();
        while let Some(entries) = pieces.next() {
            let piece = StorePiece { round: self.round, phase, entries, more: pieces.peek().is_some() };
            let payload = Payload::peer(GossipMessage::Stabilize(Rc::new(piece)));
            for &recipient in recipients {
                self.unsent.push_back((recipient, payload.clone()));
            }
        }
        self.send_some(outputs);
    }

    /// Sends as many pieces as one step may emit, and sets a timer for the rest.
    pub fn send_some(&mut self, outputs: &mut Outputs) {
        let count = self.unsent.len().min(limits::PIECES_IN_A_STEP);
        for (recipient, payload) in self.unsent.drain(..count) {
            outputs.send(recipient, payload);
        }
        if !self.unsent.is_empty() {
            outputs.set_timer(PIECES, Span(0));
        }
    }
}
