//! Reports what a run could not test. Every warning passes through here to the judge, so no report can miss one.
//!
//! A [`RunWarning`] is also an event, and appears in transcripts. Any other gap is not, so golden files and trace hashes
//! do not depend on it.

use std::cell::RefCell;
use std::rc::Rc;

use splitbrain_core::fault::UnusedFault;
use splitbrain_core::gap::{Gap, Impact};
use splitbrain_core::trace::{ScriptEvent, Sink};
use splitbrain_core::wording::RunWarning;

use crate::state::{Experiment, MessageSource, MessageTally};
use splitbrain_orchestrator::RunError;

/// Where gaps are printed.
#[derive(Default)]
pub struct GapOutput {
    /// Standard error, and the name of the script.
    output: Option<(Sink, String)>,
    /// Whether standard error goes to the same place as the output of commands.
    pub is_beside_output: bool,
    /// The warnings and failures that are events. Notes follow only the first of equal ones.
    pub(super) annotated: MessageTally,
    /// The source of the latest of them, shared with the observer that prints them.
    pub source: Rc<RefCell<MessageSource>>,
}

impl GapOutput {
    /// Creates an output that prints gaps to `err`.
    pub fn new(err: Sink, script_name: &str) -> Self {
        Self { output: Some((err, script_name.to_owned())), ..Self::default() }
    }

    /// Returns the same output, to which nothing has been printed.
    pub fn for_next_attempt(&self) -> Self {
        Self {
            output: self.output.clone(),
            is_beside_output: self.is_beside_output,
            source: Rc::clone(&self.source),
            ..Self::default()
        }
    }
}

/// Gaps that are not events.
impl Experiment {
    /// Returns standard error and the name of the script, unless an earlier attempt has printed this part of the run.
    pub fn error_output(&self) -> Option<&(Sink, String)> {
        if self.cluster.is_repeating() { None } else { self.gap_output.output.as_ref() }
    }

    /// Reports a gap, by default at the current command. A message that names servers is [rendered](Self::render).
    pub fn report_gap(&mut self, mut gap: Gap) -> Result<(), RunError> {
        gap.line = gap.line.or(self.current().map(|(line, _)| *line));
        self.report_gaps([gap])
    }

    /// Reports gaps that do not belong to the current command.
    pub fn report_gaps(&mut self, gaps: impl IntoIterator<Item = Gap>) -> Result<(), RunError> {
        for gap in gaps {
            // A warning here may be about the host, which must not reach the trace by way of a test.
            if gap.impact == Impact::Undecided {
                self.reports.fail_response(format_args!("undecided: {}", gap.message));
            }
            if self.judge.add_gap(&gap) {
                self.cluster.publish_gap(&gap);
                if let Some((err, script)) = self.error_output() {
                    err.line(gap.in_script(script))?;
                }
                if let Some(line) = gap.line {
                    self.print_origin(line, &gap.message, false)?;
                }
            }
        }
        Ok(())
    }

    /// Reports the gaps that the cluster has found since the last call.
    pub fn report_cluster_gaps(&mut self) -> Result<(), RunError> {
        for gap in self.cluster.take_gaps() {
            self.report_gap(gap)?;
        }
        Ok(())
    }

    /// Warns of the reports of sanitizers that no failure has shown.
    pub fn report_sanitizer_gaps(&mut self) -> Result<(), RunError> {
        let gaps = self.settings.services.describe(|| self.cluster.take_sanitizer_gaps());
        self.report_gaps(gaps)
    }

    /// Reports the gaps that programs can cause until they have exited.
    pub fn report_gaps_of_programs(&mut self) -> Result<(), RunError> {
        let gaps = self.cluster.gaps_after_wipes();
        self.report_gaps(gaps)?;
        self.report_sanitizer_gaps()
    }

    /// Reports the pending gaps that a check has followed, at the end of a command.
    pub fn report_checked_gaps(&mut self) -> Result<(), RunError> {
        let gaps = self.judge.take_checked_gaps();
        self.report_gaps(gaps)
    }

    /// Reports all remaining gaps, at the end of the run.
    pub fn report_last_gaps(&mut self) -> Result<(), RunError> {
        // Some fallbacks matter only because of what a node has done since its start.
        self.report_gaps(self.cluster.host_fallbacks())?;
        self.report_gaps_of_programs()?;
        self.report_cluster_gaps()?;
        self.report_checked_gaps()?;
        let gaps = self.judge.take_unchecked_gaps(self.cluster.assertions().can_fail());
        self.report_gaps(gaps)
    }
}

/// Warnings that are events.
impl Experiment {
    /// Warns the user. The run continues.
    pub fn warn(&mut self, warning: &RunWarning) -> Result<(), RunError> {
        self.warn_with_details(warning, "")
    }

    /// Warns the user. Transcripts omit `details`, such as a line number or a line of a node's log.
    pub fn warn_with_details(&mut self, warning: &RunWarning, details: &str) -> Result<(), RunError> {
        self.warn_at(self.current_line(), warning, details)
    }

    /// Warns of faults that had no effect, each at the line of the command that set it.
    pub fn warn_of_unused(&mut self, faults: impl IntoIterator<Item = UnusedFault>) -> Result<(), RunError> {
        for UnusedFault { line, warning, was_probed } in faults {
            if was_probed {
                // Released golden files have no warning here, so it is not an event.
                let message = self.render(format_args!("{warning}; let time pass before the check, as with `wait 1s`"));
                self.report_gaps([Gap::warning(warning.gap_kind(), message).at(line)])?;
            } else {
                self.warn_at(line, &warning, "")?;
            }
        }
        Ok(())
    }

    /// Tells the user of an expected result. The transcript shows it like a warning, but it is no gap.
    pub fn note_result(&mut self, result: &RunWarning, details: &str) -> Result<(), RunError> {
        self.record_warning(self.current_line(), result, details, &[], true)
    }

    /// Warns the user, with further lines that only the terminal shows.
    pub fn warn_with_explanation(
        &mut self,
        warning: &RunWarning,
        details: &str,
        explanation: &[String],
    ) -> Result<(), RunError> {
        self.record_warning(self.current_line(), warning, details, explanation, warning.is_advice())
    }

    /// Prints a note on the current command, with further lines. It is no event, and no gap.
    pub fn print_note(&mut self, text: &str, explanation: &[String]) -> Result<(), RunError> {
        let line = self.current_line();
        if !self.count_message(line, text) {
            return Ok(());
        }
        let explanation = self.explanations.abridge(line, explanation);
        if let Some((err, script)) = self.error_output() {
            err.line(format_args!("note: {script}:{line}: {text}{explanation}"))?;
        }
        Ok(())
    }

    pub(super) fn warn_at(&mut self, line: usize, warning: &RunWarning, details: &str) -> Result<(), RunError> {
        self.record_warning(line, warning, details, &[], warning.is_advice())
    }

    fn record_warning(
        &mut self,
        line: usize,
        warning: &RunWarning,
        details: &str,
        explanation: &[String],
        is_note: bool,
    ) -> Result<(), RunError> {
        let display = &self.render(warning);
        let message = if details.is_empty() { display.clone() } else { format!("{display}; {details}") };
        let is_undecided = matches!(warning, RunWarning::Undecided(..));
        if is_note {
            self.reports.add_to_response(format_args!("note: {display}"));
        } else if is_undecided {
            self.judge.add_gap(&Gap::new(warning.gap_kind(), Impact::Undecided, message.clone()).at(line));
            self.reports.fail_response(format_args!("undecided: {display}"));
        } else {
            self.judge.add_gap(&Gap::warning(warning.gap_kind(), message.clone()).at(line));
            self.reports.add_to_response(format_args!("warning: {display}"));
        }
        let is_printed = self.count_message(line, &message);
        let explanation = &if is_printed { self.explanations.abridge(line, explanation) } else { String::new() };
        self.cluster.record(ScriptEvent::Warning {
            line,
            warning,
            display,
            details,
            explanation,
            is_undecided,
            is_note,
        })?;
        if is_printed {
            let is_about_earlier_command = matches!(warning, RunWarning::Unused(..) | RunWarning::AtNode(..));
            self.print_origin(line, &message, is_about_earlier_command)?;
        }
        Ok(())
    }
}
