//! The crash points of a script: each moment at which one of its servers can lose power.
//!
//! A *crash point* is the moment just before a disk call, or the script's own `crash` line after the last call. A
//! first run of each seed counts the calls. The results depend neither on the number of threads nor on their speed.
//!
//! `script.rs` checks the script and edits its plan, `runner.rs` runs it and records the disk events,
//! `evidence.rs` observes whether a check has examined the recovered data, `plan.rs` lists
//! the points of a seed, `outcomes.rs` chooses the runs of one point, `shrink.rs` removes the load that a failure does
//! not need, and `report.rs` groups the points that have not passed.
//!
//! Deliberately missing: points of several servers in one run.

pub mod evidence;
pub mod outcomes;
pub mod plan;
pub mod report;
pub mod runner;
pub mod script;
pub mod shrink;

pub use report::CrashReport;
