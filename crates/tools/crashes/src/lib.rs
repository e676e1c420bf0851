//! `master crashes`: runs a script for each point at which one of its servers can lose power.
//!
//! A *crash point* is the moment just before a disk call, or the script's own `crash` line after the last call. A
//! first run of each seed counts the calls. The report depends neither on the number of threads nor on their speed.
//!
//! `script.rs` checks the script and edits its plan, `runner.rs` runs it and records the disk events,
//! `evidence.rs` observes whether a check has examined the recovered data, `plan.rs` lists
//! the points of a seed, `sweep.rs` tests them on several threads, `outcomes.rs` chooses the runs of one point, and
//! `report.rs` groups the failures.
//!
//! Deliberately missing: shrinking, and points of several servers in one run.

mod evidence;
mod outcomes;
mod plan;
mod report;
mod runner;
mod script;
mod sweep;

pub use report::{CrashReport, PointGroup};
pub use script::CrashScript;
pub use sweep::{CrashSweep, MAX_SEEDS, SweepProgress};
