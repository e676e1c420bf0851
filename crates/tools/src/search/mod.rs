//! The parts of `master explore` that the library does not need. `processes.rs` runs schedules with servers as
//! processes. `report.rs` has the result of a search, and merges the results of several machines.

mod processes;
mod report;

pub use processes::{ProgramRunner, is_same_on_processes};
pub use report::{MergeError, ReportedSchedule, SearchReport, SearchedPart, UndecidedSearch, merge};
