//! A cheap digest of the events so far, which shows whether a new attempt at a run has repeated the last one.

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::base::Time;
use crate::trace::{Event, NodeEvent, ScriptEvent};

/// The digest of the beginning of a trace. Unlike the trace hash, it formats nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PrefixDigest {
    /// The times of all events, and which of them are steps, printed lines and findings.
    pub order: u64,
    /// The bytes of those.
    pub content: u64,
}

impl PrefixDigest {
    pub(super) fn add(&mut self, at: Time, event: &Event<'_>) {
        let (kind, bytes): (u64, &[u8]) = match event {
            Event::Node(_, NodeEvent::Step { outputs, .. }) => (1, outputs),
            Event::Node(_, NodeEvent::Printed { text }) | Event::Script(ScriptEvent::Printed { text }) => {
                (2, text.as_bytes())
            }
            Event::Script(ScriptEvent::Finding { text, .. }) => (3, text.as_bytes()),
            _ => (0, &[]),
        };
        self.order = xxh3_64_with_seed(&at.0.to_le_bytes(), self.order ^ kind);
        self.content = xxh3_64_with_seed(bytes, self.content);
    }
}
