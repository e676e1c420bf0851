//! The offers that a supervisor gets with the line of its step: further lines, or its next timers. See [`BATCH_MARK`].

use std::collections::VecDeque;

use splitbrain_core::wire::supervisor::BATCH_MARK;

/// The most bytes that are offered. Any pipe has room for them, so the master never waits for a supervisor that writes.
const MAX_OFFERED_BYTES: usize = 2_048;

/// The offers to one supervisor.
#[derive(Default)]
pub(super) struct Batch {
    /// The lines whose steps the master has not reached.
    offered: VecDeque<Vec<u8>>,
    /// The line that offers timers instead, until it is sent.
    timer_line: Vec<u8>,
    has_offered_timers: bool,
    /// Whether the supervisor has gone on with the next offered step.
    pub is_ahead: bool,
}

impl Batch {
    /// Adds a line, if there is room for it.
    pub fn offer(&mut self, line: Vec<u8>) -> bool {
        let has_room = self.offered.iter().map(Vec::len).sum::<usize>() + line.len() <= MAX_OFFERED_BYTES;
        if has_room {
            self.offered.push_back(line);
        }
        has_room
    }

    /// Adds the line that offers timers.
    pub fn offer_timers(&mut self, line: Vec<u8>) {
        self.timer_line = line;
        self.has_offered_timers = true;
    }

    pub fn has_offers(&self) -> bool {
        !self.offered.is_empty() || self.has_offered_timers
    }

    /// Begins the step of `line`, and returns the bytes that must be sent for it.
    pub fn begin_step(&mut self, line: &[u8], is_timer: bool) -> Vec<u8> {
        let mut bytes = std::mem::take(&mut self.timer_line);
        if std::mem::take(&mut self.is_ahead) {
            let was_offered = match self.offered.pop_front() {
                Some(offered) => offered == line,
                None => is_timer,
            };
            assert!(was_offered, "a node was offered another input");
            return bytes;
        }
        // Each line but the last gets a mark, which says that another one follows.
        let mut last = line;
        for next in &self.offered {
            bytes.extend_from_slice(BATCH_MARK);
            bytes.extend_from_slice(last);
            last = next;
        }
        bytes.extend_from_slice(last);
        bytes
    }

    /// Forgets the offers if the supervisor has declined them.
    pub fn end_step(&mut self) {
        if !self.is_ahead {
            self.offered.clear();
            self.has_offered_timers = false;
        }
    }
}
