//! Writes reports of outcomes, for people, programs and CI systems.

use std::path::Path;

use splitbrain_console::{erase_progress, show_progress_bar};
use splitbrain_core::base::{SystemError, ToolError};

use crate::case::Case;
use crate::outcome::CaseOutcome;
use crate::suite::Summary;

mod description;
mod folding;
mod html;
mod human;
mod json;
mod junit;
mod markdown;
mod workflow;
mod workflow_escape;

pub use html::HtmlReporter;
pub use human::HumanReporter;
pub use json::JsonReporter;
pub use junit::JunitReporter;
pub use markdown::MarkdownReporter;
pub use workflow::WorkflowReporter;
pub use workflow_escape::WorkflowEscaper;

/// A report on the cases of a suite.
pub trait Reporter {
    /// Returns whether the outcomes of runs that did not pass must have their pages, which take time to draw.
    fn needs_pages(&self) -> bool {
        false
    }

    /// Begins the report. Called once, before the first case.
    ///
    /// # Errors
    /// The report cannot be written.
    fn begin(&mut self, _cases: &[Case]) -> Result<(), SystemError> {
        Ok(())
    }

    /// Reports that golden files are about to be written from a run with unanswered operations. Called in any order of
    /// cases.
    ///
    /// # Errors
    /// The report cannot be written.
    fn accepts(&mut self, _outcome: &CaseOutcome) -> Result<(), SystemError> {
        Ok(())
    }

    /// Reports the outcome of a case. Called in the order of the cases.
    ///
    /// # Errors
    /// The report cannot be written.
    fn outcome(&mut self, outcome: &CaseOutcome) -> Result<(), SystemError>;

    /// Ends the report. Called once, after the last case.
    ///
    /// # Errors
    /// The report cannot be written.
    fn end(&mut self, summary: &Summary) -> Result<(), SystemError>;
}

/// Returns the error that the report of `option` would replace a file that is no report.
fn foreign_file(option: &str, path: &Path) -> ToolError {
    ToolError::usage(format!(
        "{option} {}: the file exists and is not a `master test` report; choose another path, or remove the file",
        path.display()
    ))
}

/// Several reports, and a progress bar on standard error if that is a terminal.
pub struct Reporters {
    reports: Vec<Box<dyn Reporter>>,
    cases: u64,
    finished: u64,
    /// How many cases did not pass.
    failed: usize,
}

impl Reporters {
    /// Creates a group of reports, which are written in this order.
    #[must_use]
    pub fn new(reports: Vec<Box<dyn Reporter>>) -> Self {
        Self { reports, cases: 0, finished: 0, failed: 0 }
    }

    pub(super) fn need_pages(&self) -> bool {
        self.reports.iter().any(|report| report.needs_pages())
    }

    pub(super) fn begin(&mut self, cases: &[Case]) -> Result<(), SystemError> {
        self.cases = cases.len() as u64;
        self.each(|report| report.begin(cases))
    }

    /// Advances the progress bar when a case has finished. Called in any order of cases.
    pub(super) fn finished(&mut self, outcome: &CaseOutcome) {
        // A case with a proposal may still be accepted in the review.
        if outcome.status.is_failure() && outcome.proposal.is_none() {
            self.failed += 1;
        }
        self.finished += 1;
        self.show_progress();
    }

    fn show_progress(&self) {
        let Self { cases, finished, failed, .. } = *self;
        let failed = if failed > 0 { format!(", {failed} not passed") } else { String::new() };
        show_progress_bar(finished, cases, 30, &format!("{finished}/{cases} cases{failed}"));
    }

    pub(super) fn end(&mut self, summary: &Summary) -> Result<(), SystemError> {
        erase_progress();
        // A closed standard output, as after `| head`, must not cost the reports in files.
        let ends: Vec<_> = self.reports.iter_mut().map(|report| report.end(summary)).collect();
        ends.into_iter().collect()
    }

    /// Runs `call` for each report. The progress bar is hidden meanwhile, because reports may go to the same
    /// terminal.
    pub(super) fn each(
        &mut self,
        call: impl Fn(&mut dyn Reporter) -> Result<(), SystemError>,
    ) -> Result<(), SystemError> {
        erase_progress();
        for report in &mut self.reports {
            call(report.as_mut())?;
        }
        self.show_progress();
        Ok(())
    }
}
