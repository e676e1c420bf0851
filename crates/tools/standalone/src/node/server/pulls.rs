//! Runs the [pulls](splitbrain_protocols::gossip::reconciliation) of a server under gossip.
//!
//! A server pulls from one other at a time, so that an empty one gets each write once.

use std::collections::BTreeSet;

use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::printed;
use splitbrain_protocols::gossip::reconciliation::{PullReply, RangeAnswer, RangeQuery, StorePull};
use splitbrain_protocols::gossip::{GossipServer, Replica};

use crate::node::engine::Engine;
use crate::node::frame::Frame;
use crate::node::server::RunningServer;

/// The number of intervals between exchanges after which an unanswered request is given up.
const TIMEOUT_INTERVALS: u64 = 30;

#[derive(Default)]
pub(super) struct Pulls {
    /// The servers to pull from next.
    sources: Vec<NodeName>,
    running: Option<RunningPull>,
    /// The number of the last request.
    request: u64,
    reported_conflicts: BTreeSet<Value>,
}

struct RunningPull {
    source: NodeName,
    state: StorePull,
    deadline: Time,
}

impl Pulls {
    /// Gives up a pull whose answer may have been lost.
    pub(super) fn abort(&mut self, source: NodeName) {
        self.running.take_if(|pull| pull.source == source);
        self.sources.retain(|other| *other != source);
    }
}

pub(super) fn replica_of(engine: Option<&Engine>) -> Option<&Replica> {
    engine?.shell.machine.as_any()?.downcast_ref().map(GossipServer::replica)
}

impl RunningServer {
    /// Pulls from these servers in turn, unless earlier pulls remain.
    pub(super) fn begin_pulls(&mut self, sources: Vec<NodeName>) {
        if self.pulls.running.as_ref().is_some_and(|pull| self.clock.now() < pull.deadline) {
            return;
        }
        if self.pulls.sources.is_empty() {
            self.pulls.sources = sources;
        }
        self.begin_next_pull();
    }

    fn begin_next_pull(&mut self) {
        self.pulls.running = None;
        if let Some(source) = self.pulls.sources.pop() {
            self.continue_pull(source, StorePull::default());
        }
    }

    fn continue_pull(&mut self, source: NodeName, mut state: StorePull) {
        let Some(replica) = replica_of(self.engine.as_ref()) else { return };
        let queries = state.next_queries(replica);
        if queries.is_empty() {
            return self.begin_next_pull();
        }
        self.pulls.request += 1;
        self.peers.tell(source, &Frame::Pull(self.pulls.request, queries));
        let deadline = self.clock.now() + self.exchanges.pause.times(TIMEOUT_INTERVALS);
        self.pulls.running = Some(RunningPull { source, state, deadline });
    }

    pub(super) fn handle_pull(&mut self, from: NodeName, request: u64, queries: &[RangeQuery]) {
        let Some(mut reply) = replica_of(self.engine.as_ref()).and_then(|replica| PullReply::to(queries, replica))
        else {
            return self.peers.disconnect(from, "received an invalid request for missing writes");
        };
        for key in reply.conflicts.drain(..).filter(|key| self.pulls.reported_conflicts.insert(key.clone())) {
            (self.remarks)(&format!(
                "error: `{}` has another result on {}, and neither value is newer, because a data directory was replaced by \
                 an old copy. Put the right value again",
                printed::typed(&Operation::Get { key }),
                from.in_words()
            ));
        }
        let now = self.clock.now();
        // As when they were issued, writes may leave before they are durable.
        if let Some(message) = reply.take_message() {
            self.peers.send(now, from, &message);
        }
        self.peers.send_frame(now, from, Frame::PullAnswer(request, reply.answers).to_bytes().into());
    }

    pub(super) fn handle_pull_answer(&mut self, from: NodeName, request: u64, answers: &[RangeAnswer]) {
        let is_latest = request == self.pulls.request;
        if let Some(mut pull) = self.pulls.running.take_if(|pull| is_latest && pull.source == from) {
            pull.state.take_answers(answers);
            self.continue_pull(from, pull.state);
        }
    }
}
