//! What a campaign needs from each source of schedules: built-in protocols, random faults, calls and crash points.

use std::io;

use splitbrain_core::base::SystemError;

use crate::error::SearchError;
use crate::run::failure::FailureCause;
use crate::search::ScheduleRunner;
use crate::search::context::SearchContext;
use crate::search::report::{ReportedSchedule, SearchReport};
use crate::shrink::Counterexample;

/// A source of schedules, which are numbered by seeds.
pub(super) trait Generator: Sync {
    /// Returns the number of schedules that are known so far, unless every seed has one.
    fn count(&self) -> Option<u64> {
        None
    }

    /// Returns what executes the schedules of one thread.
    fn runner<'r>(&'r self, context: &'r SearchContext<'_>, worker: usize) -> ScheduleRunner<'r>;

    /// Shrinks a failure. Returns the name of its file, and its entry in the report.
    fn shrink(&self, found: Counterexample, context: &SearchContext<'_>) -> Result<NamedFailure, SearchError>;

    /// Adds to a report what only this generator knows.
    fn complete(&self, report: SearchReport, _context: &SearchContext<'_>) -> Result<SearchReport, SearchError> {
        Ok(report)
    }
}

/// A shrunk failure that is not saved yet.
pub(super) struct NamedFailure {
    pub file_name: String,
    pub reported: ReportedSchedule,
}

/// Returns the failure of a schedule, or the error that it is if it says nothing about the servers.
pub(super) fn blaming_servers(found: Counterexample) -> Result<Counterexample, SearchError> {
    match found.failure.cause {
        FailureCause::InvalidScript => Err(SearchError::Invalid(found.failure.text)),
        FailureCause::Environment => {
            let source = io::Error::other(found.failure.text);
            Err(SystemError { attempt: "run a schedule".to_owned(), source }.into())
        }
        _ => Ok(found),
    }
}
