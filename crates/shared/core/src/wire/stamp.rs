//! The stamp of a write, by which the gossip store orders writes.

use serde::{Deserialize, Serialize};

use crate::base::{Incarnation, NodeName, limits};

/// The stamp of a write. Stamps are totally ordered: by Lamport clock, then server, then incarnation. No two writes
/// have the same stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Stamp {
    /// The issuing server's Lamport clock, from 1.
    pub clock: u64,
    /// The issuing server.
    pub server: NodeName,
    /// The incarnation in which the server issued the write.
    pub incarnation: Incarnation,
}

/// Checks that a run can reach this Lamport clock. A greater clock would leave none for later writes.
///
/// # Errors
/// The clock is greater than [`limits::GREATEST_CLOCK`].
pub fn check_clock(clock: u64) -> Result<(), ClockTooLarge> {
    if clock <= limits::GREATEST_CLOCK { Ok(()) } else { Err(ClockTooLarge { clock }) }
}

/// A Lamport clock that only a faulty node sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the Lamport clock {clock} is greater than {}, which no run reaches", limits::GREATEST_CLOCK)]
pub struct ClockTooLarge {
    clock: u64,
}
