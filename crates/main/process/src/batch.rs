//! The lines that a supervisor gets together with that of its step. See [`BATCH_MARK`].

use std::collections::VecDeque;

use splitbrain_core::wire::supervisor::BATCH_MARK;

/// The most bytes that are offered. Any pipe has room for them, so the master never waits for a supervisor that writes.
const MAX_OFFERED_BYTES: usize = 2_048;

/// The offers to one supervisor.
#[derive(Default)]
pub(super) struct Batch {
    /// The lines whose steps the master has not reached.
    offered: VecDeque<Vec<u8>>,
    /// Whether the supervisor has gone on with the first of them.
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

    pub fn has_offers(&self) -> bool {
        !self.offered.is_empty()
    }

    /// Begins the step of `line`, and returns the bytes that must be sent for it.
    pub fn begin_step(&mut self, line: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        if std::mem::take(&mut self.is_ahead) {
            assert_eq!(self.offered.pop_front().as_deref(), Some(line), "a node was offered another input");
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
        }
    }
}
