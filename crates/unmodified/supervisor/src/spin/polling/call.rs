//! What a loop remembers of a call.

use std::hash::{DefaultHasher, Hash, Hasher as _};

/// A hash of what a call does. Pointers are left out, because a runtime may use new buffers in each round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fingerprint(u64);

impl Fingerprint {
    pub fn of(parts: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        parts.hash(&mut hasher);
        Self(hasher.finish())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Call {
    /// These two belong to any loop.
    ReadClock,
    Yield,
    /// It belongs to a loop that has made it recently.
    Request(Fingerprint),
    /// Likewise, whatever the bytes are. `lines` is 0 unless it goes to the node's output.
    Write {
        target: Fingerprint,
        bytes: Fingerprint,
        lines: u64,
    },
    /// It takes data from a stream, and so ends any loop.
    Input,
}
