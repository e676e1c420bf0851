//! What a leader knows of a follower: how much of the log it was sent, and has acknowledged.

use crate::replicated::Progress;

/// A follower, as its leader sees it. While the follower's log may differ from the leader's, the leader probes: it
/// sends one append at a time, until one is accepted. From then on it sends appends as soon as there are entries.
#[derive(Clone, Copy, Debug, Default)]
pub struct RaftFollower {
    /// The index after which the probing append begins; none once an append was accepted.
    pub probe: Option<u64>,
    /// The number of entries that the follower was sent, and has acknowledged.
    pub progress: Progress,
    /// The greatest commit index that the follower was sent.
    pub commit_sent: u64,
    /// Whether a long piece with committed entries was sent since the last heartbeat, and is not acknowledged.
    pub is_commit_due: bool,
    /// Whether the follower votes and counts for majorities. Once a learner, it never does again: a late message of an
    /// earlier incarnation must not change that.
    pub is_voter: bool,
    /// Whether entries that the follower was sent seem to be lost.
    is_stalled: bool,
    /// Whether a message of the follower has arrived since the leader last checked that a majority hears it.
    pub is_active: bool,
    /// Whether a message of the follower has arrived since the last heartbeat was sent.
    is_heard: bool,
}

impl RaftFollower {
    /// Creates a follower whose log is unknown. The first append begins after `index`.
    pub fn new(index: u64) -> Self {
        let progress = Progress::new(index, 0);
        Self { probe: Some(index), progress, is_voter: true, is_active: true, ..Self::default() }
    }

    /// Notes that a message of the follower has arrived, which tells whether the follower is a voter.
    pub fn hear(&mut self, is_voter: bool) {
        self.is_voter &= is_voter;
        self.is_active = true;
        self.is_heard = true;
    }

    /// Begins to probe: the next append shows whether the follower has the first `index` entries.
    pub fn start_probe(&mut self, index: u64) {
        self.probe = Some(index);
        self.progress.sent = index;
    }

    /// Notes that the follower has the first `index` entries of the leader's log.
    pub fn acknowledge(&mut self, index: u64) {
        self.probe = None;
        self.is_stalled = false;
        self.is_commit_due = false;
        // A late or duplicate acknowledgement must not move the follower back.
        self.progress.acknowledged = index.max(self.progress.acknowledged);
        self.progress.sent = self.progress.sent.max(self.progress.acknowledged);
    }

    /// Notes that the next heartbeat is sent. Entries that were sent a whole heartbeat interval ago, and are not
    /// acknowledged, seem to be lost.
    pub fn end_round(&mut self) {
        let is_behind = self.probe.is_some() || !self.progress.is_up_to_date();
        let is_heard = std::mem::take(&mut self.is_heard);
        self.is_stalled = is_behind && self.progress.is_stalled();
        self.progress.end_round(is_behind, is_heard);
    }

    /// Probes again if entries seem to be lost. Returns whether they do.
    pub fn restart_if_stalled(&mut self) -> bool {
        let is_stalled = std::mem::take(&mut self.is_stalled);
        if is_stalled {
            self.start_probe(self.probe.unwrap_or(self.progress.acknowledged));
        }
        is_stalled
    }

    /// Returns whether the follower can be sent new entries without waiting for an acknowledgement.
    pub fn can_pipeline(&self) -> bool {
        self.probe.is_none() && !self.is_stalled
    }
}
