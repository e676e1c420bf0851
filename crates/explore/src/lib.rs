//! Searches for fault schedules under which servers violate a guarantee, and shrinks those that it finds.
//!
//! A *schedule* is the sequence of operations and faults of one seed, a *script* is its text, and a *run* is one
//! execution. In virtual time a seed determines its schedule, whatever the number of threads.
//!
//! A schedule is a list of values of the enum in `action`, and is generated while it runs (`live.rs`). `nemesis.rs`
//! chooses its moments, `operations.rs` its operations and `faults.rs` and `power.rs` its faults, by what `testbed.rs` knows of the
//! cluster and `traffic.rs` has learned of its messages. `schedule.rs` has the beginning and the end of a schedule for
//! state machines, and `program.rs` those for a user's program or script. `periods.rs` places faults
//! between the lines of a script that marks periods for them. `plan.rs` says which faults and checks are
//! on.
//!
//! `run.rs` executes one schedule or script, and `search.rs` many of them, on all CPUs, until one fails. `shrink.rs`
//! removes what a script does not need to fail, with the proposals of `simplification.rs`, and `stalls.rs` the stalls
//! of threads. `repeat.rs` counts how often
//! a script fails if that is not certain, and `headline.rs` says what a user would see of the failure. `panics.rs`
//! keeps the panics of all these runs from being printed.
//!
//! `states.rs` collects the abstract states of a run, and `coverage.rs` adds up those of a search.
//! `tally.rs` counts what was tried. `server_invariant.rs` has the invariants that users demand of their own servers.
//! `planted` has clusters with known bugs, which a search must find.
//!
//! `processes.rs` runs schedules on child processes. `report.rs` has the result of a search, and merges shards.
//!
//! `scope` is a bounded model checker: it checks every schedule of a small scope.
//!
//! Deliberately missing: guidance by coverage. Schedules that continued earlier ones found bugs no sooner.

mod action;
mod coverage;
mod faults;
mod gaps;
mod headline;
#[cfg(test)]
mod invariant_tests;
mod live;
mod nemesis;
mod operations;
mod panics;
mod periods;
mod plan;
pub mod planted;
mod power;
#[cfg(feature = "processes")]
mod processes;
mod program;
mod recovery;
mod repeat;
#[cfg(feature = "processes")]
mod report;
mod run;
mod schedule;
mod scope;
mod search;
mod server_invariant;
mod shrink;
mod simplification;
mod stalls;
mod states;
mod tally;
mod testbed;
mod traffic;

pub use coverage::Coverage;
pub use gaps::{GapTally, SearchGap};
pub use live::{LiveRun, RunEnd};
pub use panics::catch_quietly;
pub use plan::{ScheduleCheck, ScheduleFault, SchedulePlan};
#[cfg(feature = "processes")]
pub use processes::{ProgramRunner, is_same_on_processes};
pub use program::{ProgramFaults, ProgramSchedule, ProgramUnderTest, replay_prefix, without_seed};
pub use repeat::{FailureCount, WallRun};
#[cfg(feature = "processes")]
pub use report::{MergeError, ReportedSchedule, SearchReport, SearchedPart, UndecidedSearch, merge};
pub use run::{
    Driver, FirstFailure, Flaw, KIND_LIMIT_REACHED, KIND_NODE_FAULT, KIND_PANIC, Replay, RunConfig, ScheduleOutcome,
    ServersUnderTest, Watch, draw_schedule, drive_schedule, run_schedule, run_watched_schedule, script_of_seed,
};
pub use scope::{Scope, ScopeEnd, ScopeOutcome, ScopeProgress, ScopeSearch, ScopeSubject, StateView, search_scope};
pub use search::{FailingSchedule, FinishedSchedule, ScheduleRunner, Search, SeedRange, search};
pub use server_invariant::ServerInvariant;
pub use stalls::StallRecorder;
pub use states::{StateCode, StateObserver};
pub use tally::{AssertionTally, NOTHING_JUDGED, Tally, TypeTally};
