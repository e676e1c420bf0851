//! Generates schedules of *episodes* for a user's program: faults that last as long as the system needs to react.
//!
//! An episode follows one of a few [scenarios], heals everything, and rests until requests succeed. Times are multiples
//! of the failover time that a [calibration run](calibration) has measured. The load is high around each change and
//! low between changes, so a system with long timeouts costs no more than one with short ones.
//!
//! Deliberately missing: feedback from other seeds. A run strikes as soon as a server does something that the
//! calibration has not seen. That needs no second run, and `--jobs` and shards change nothing.

pub mod calibration;
mod deck;
mod environment;
mod scenarios;
pub mod schedule;
mod series;
