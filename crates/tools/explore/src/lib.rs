//! Searches for fault schedules under which servers violate a guarantee, and shrinks those that it finds.
//!
//! A *schedule* is the sequence of operations and faults of one seed. A [`Plan`] holds it as values, a *script* is its
//! text, and a *run* is one execution. In virtual time a seed determines its schedule, whatever the number of threads.
//!
//! Each module imports only from those before it:
//!
//! 1. `switches` says which faults and checks are on for state machines. `planted` has clusters with known bugs.
//!    `error` says why a search has no result.
//! 2. `action` has the commands that a search generates, each with its heal.
//! 3. `plan` compiles a user's script, finds its fault windows, and fills them.
//! 4. `run` executes a plan, or records one while it is generated, and classifies its failure.
//! 5. `faults` defines each fault, for both generators.
//! 6. `nemesis` generates rapid faults that aim at messages. `episodes` generates lasting faults for programs.
//!    `sweep` lists a fault of each kind for each call between programs.
//! 7. `shrink` removes what a failing plan does not need.
//! 8. `crash_points` lists and tests a power loss before each disk call.
//!    `failing_schedule` has the form in which users of the library get a [`ScheduleFailure`].
//! 9. `search` runs many seeds and reports on them. `scope` is a bounded model checker.
//!
//! Deliberately missing: guidance by coverage for state machines. Schedules that continued earlier ones found bugs no sooner.

mod action;
#[cfg(feature = "processes")]
mod crash_points;
mod episodes;
mod error;
mod failing_schedule;
mod faults;
#[cfg(test)]
mod invariant_tests;
mod nemesis;
mod plan;
pub mod planted;
mod run;
mod scope;
mod search;
mod shrink;
#[cfg(feature = "processes")]
mod sweep;
mod switches;

#[cfg(feature = "processes")]
pub use crash_points::{CrashReport, script::CrashScript};
#[cfg(feature = "processes")]
pub use episodes::schedule::Liveness;
pub use error::{SearchError, SearchSetupError};
pub use failing_schedule::{FailingSchedule, Flaw};
pub use faults::kinds::{FaultChoice, FaultKind, FaultKinds};
pub use nemesis::machines::{draw_schedule, script_of_seed};
pub use nemesis::program::{ProgramSchedule, replay_prefix};
pub use plan::{Plan, PlanLine};
pub use run::failure::{FailureCause, FirstFailure, ScheduleFailure};
pub use run::gaps::SearchGap;
pub use run::live::{LiveRun, RunEnd};
pub use run::load::LoadCounts;
pub use run::panics::{CaughtPanic, catch_quietly};
pub use run::server_invariant::ServerInvariant;
pub use run::tally::{NOTHING_JUDGED, SearchEvidence, Tally, TypeTally};
pub use run::{ScheduleOutcome, ServersUnderTest, drive_schedule, run_schedule, run_watched_schedule};
pub use scope::{Scope, ScopeEnd, ScopeOutcome, ScopeProgress, ScopeSearch, ScopeSubject, StateView, search_scope};
pub use search::{Search, SeedRange, search};
#[cfg(feature = "processes")]
pub use search::{
    accepted::AcceptedFailure,
    campaign::{Campaign, SearchSubject},
    context::{CampaignEvent, SearchContext},
    merge::merge,
    merge_error::{ShardFileError, ShardMergeError},
    points::{CrashSearch, MAX_CRASH_SEEDS},
    processes::is_same_on_processes,
    program::ProgramSearch,
    report::{NeededFaults, ReportedSchedule, SearchReport, SearchedPart},
    saving::{file_name, summary_of},
};
pub use shrink::Counterexample;
#[cfg(feature = "processes")]
pub use sweep::overview::SweepOverview;
pub use switches::{ScheduleCheck, ScheduleFault, SearchSwitches};
