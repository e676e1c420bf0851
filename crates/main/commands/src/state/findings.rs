//! The one way by which a finding reaches the judge, the trace and the user.
//!
//! A finding whose source is the script is an event, and appears in transcripts. One that may depend on the host is only
//! printed, so that golden files and trace hashes do not depend on it.

use std::cell::RefCell;
use std::rc::Rc;

use splitbrain_core::fault::UnusedFault;
use splitbrain_core::finding::{Code, Finding, FindingClass, FindingSource, Severity};
use splitbrain_core::trace::{FailureKind, ScriptEvent, Sink};
use splitbrain_core::wording::{NoEffect, RunWarning};

use crate::judge::{LineRole, RenderedViolation};
use crate::state::{Experiment, MessageSource, MessageTally};
use crate::verbosity::Verbosity;
use splitbrain_orchestrator::{RunError, SimulatedCluster};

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
    pub(super) verbosity: Verbosity,
    /// The lines of the undecided findings that were not printed.
    pub(super) hidden_undecided: Vec<Option<usize>>,
    /// Whether a check has printed that it holds, after the run had failed.
    pub(super) has_pass_after_failure: bool,
}

impl GapOutput {
    /// Creates an output that prints gaps to `err`.
    pub fn new(err: Sink, script_name: &str, verbosity: Verbosity) -> Self {
        Self { output: Some((err, script_name.to_owned())), verbosity, ..Self::default() }
    }

    /// Returns the same output, to which nothing has been printed.
    pub fn for_next_attempt(&self) -> Self {
        Self {
            output: self.output.clone(),
            is_beside_output: self.is_beside_output,
            source: Rc::clone(&self.source),
            verbosity: self.verbosity,
            ..Self::default()
        }
    }
}

impl Experiment {
    /// Returns standard error and the name of the script, unless an earlier attempt has printed this part of the run.
    pub fn error_output(&self) -> Option<&(Sink, String)> {
        if self.system.cluster().is_repeating() { None } else { self.gap_output.output.as_ref() }
    }

    /// Returns how much standard error says.
    pub fn verbosity(&self) -> Verbosity {
        self.gap_output.verbosity
    }

    /// Reports a finding, by default at the current command. A message that names servers is [rendered](Self::render).
    pub fn report(&mut self, finding: Finding) -> Result<(), RunError> {
        self.report_with(finding, "", &[])
    }

    /// Reports findings that do not belong to the current command.
    pub fn report_all(&mut self, findings: impl IntoIterator<Item = Finding>) -> Result<(), RunError> {
        findings.into_iter().try_for_each(|finding| self.report_placed(finding, "", &[]))
    }

    /// Does what [`Self::report`] does. `details` follow the message, and may differ between runs, as a line of a log
    /// does. Only the terminal shows the lines of `explanation`.
    pub fn report_with(&mut self, finding: Finding, details: &str, explanation: &[String]) -> Result<(), RunError> {
        let placed = match finding.line {
            Some(_) => finding,
            None => finding.at(self.current_line()).excused_if(self.is_optional()),
        };
        self.report_placed(placed, details, explanation)
    }

    /// Reports what a command has not done as the script asks. The run continues.
    pub fn warn(&mut self, warning: &RunWarning) -> Result<(), RunError> {
        self.warn_with_details(warning, "")
    }

    /// Does what [`Self::warn`] does, with `details` as [`Self::report_with`] takes them.
    pub fn warn_with_details(&mut self, warning: &RunWarning, details: &str) -> Result<(), RunError> {
        self.report_with(self.describe(|| warning.finding()), details, &[])
    }

    /// Reports faults that had no effect, each at the line of the command that set it.
    pub fn warn_of_unused(&mut self, faults: impl IntoIterator<Item = UnusedFault>) -> Result<(), RunError> {
        self.reports.is_about_earlier_command = true;
        let result = faults.into_iter().try_for_each(|fault| self.warn_of_unused_fault(&fault));
        self.reports.is_about_earlier_command = false;
        result
    }

    fn warn_of_unused_fault(&mut self, fault: &UnusedFault) -> Result<(), RunError> {
        // Then a longer fault would not help.
        let is_due_to_silence =
            fault.reason == NoEffect::NoMessage && self.system.joined_servers().len() > 1 && self.are_programs_silent();
        let details = if is_due_to_silence { "no server has sent any to another so far" } else { "" };
        self.report_with(self.describe(|| fault.finding()), details, &[])
    }

    /// Reports that the operation in this line has failed as `what` says, unless the script expects that or a fault can
    /// explain it.
    pub fn report_unless_explained(&mut self, what: &str, line: usize, is_optional: bool) -> Result<(), RunError> {
        if self.is_failure_explained() {
            return Ok(());
        }
        let message = format!("{what}, although no fault had been injected; if it is meant to fail, put `!` before it");
        self.report(Finding::new(Code::FailedWithoutFault, message).at(line).excused_if(is_optional))
    }

    /// Returns whether the script says what to expect of an operation, or a fault can explain that it fails.
    pub(super) fn is_failure_explained(&self) -> bool {
        let lacks_members = self.system.members().len() > self.system.joined_servers().len();
        let is_required = self.expects_failure() || self.reports.expects_success;
        is_required || self.faults.last_change.is_some() || lacks_members || self.has_active_fault()
    }

    fn report_placed(&mut self, finding: Finding, details: &str, explanation: &[String]) -> Result<(), RunError> {
        if finding.severity == Severity::Failure {
            return self.report_failure_of_program(finding.with_details(details));
        }
        let finding = self.judge.weigh(finding);
        let details = &with_remedy(&finding, details);
        let whole = finding.clone().with_details(details);
        let is_new = self.judge.add(&whole);
        let is_event = finding.code.info().source == FindingSource::Script;
        // Anything less may be about the host, which must not reach the trace by way of a test.
        if finding.is_undecided() {
            self.reports.fail_response(format_args!("undecided: {finding}"));
        } else if is_event {
            self.reports.add_to_response(format_args!("{}: {finding}", finding.label()));
        }
        if !is_event {
            return if is_new { self.print_finding(&whole) } else { Ok(()) };
        }
        let line = finding.line.unwrap_or_default();
        let is_printed = self.count_message(line, &whole.to_string()) && self.admit(&whole);
        let explanation = &if is_printed { self.explanations.abridge(line, explanation) } else { String::new() };
        self.system.cluster_mut().record(ScriptEvent::Warning { finding: &finding, details, explanation })?;
        if is_printed {
            self.print_origin(line, &whole.message, self.reports.is_about_earlier_command)?;
        }
        Ok(())
    }

    /// Reports a failure that is no result of the current command, so that a `!` before that cannot claim it.
    fn report_failure_of_program(&mut self, finding: Finding) -> Result<(), RunError> {
        let check = finding.code.name();
        let violation = RenderedViolation { finding, kind: FailureKind::Command, problems: Vec::new() };
        self.on_behalf_of(self.current().cloned(), |experiment| experiment.report_rendered(check, violation, None))
    }

    /// Returns whether a finding is printed at the run's verbosity, and otherwise counts it.
    fn admit(&mut self, finding: &Finding) -> bool {
        let is_shown = self.gap_output.verbosity.shows(finding.severity, self.has_failure());
        if !is_shown && finding.is_undecided() {
            self.gap_output.hidden_undecided.push(finding.line);
        }
        is_shown
    }

    /// Prints a finding that is no event.
    fn print_finding(&mut self, finding: &Finding) -> Result<(), RunError> {
        self.system.cluster_mut().publish_gap(finding);
        if !self.admit(finding) {
            return Ok(());
        }
        if let Some((err, script)) = self.error_output() {
            err.line(finding.in_script(script))?;
        }
        match finding.line {
            Some(line) => self.print_origin(line, &finding.message, false),
            None => Ok(()),
        }
    }

    /// Reports the hints that cannot wait, because the run may never reach its end.
    pub fn report_urgent_hints(&mut self) -> Result<(), RunError> {
        let hints = self.hints.take_urgent(self.system.cluster());
        self.report_all(hints)
    }

    /// Reports the hints that no failure has shown.
    pub fn report_remaining_hints(&mut self) -> Result<(), RunError> {
        let hints = self.hints.take_rest(self.system.cluster());
        self.report_all(hints)
    }

    /// Returns whether standard error goes to the same place as the output of commands.
    pub fn has_errors_beside_output(&self) -> bool {
        self.gap_output.is_beside_output
    }

    /// Reports why a command has failed, unless the script expects that it does.
    pub fn report_or_expect(&mut self, finding: Finding) -> Result<(), RunError> {
        if self.expects_failure() { self.fail_as_expected(|| finding) } else { self.report(finding) }
    }

    /// Reports the gaps that the cluster has found since the last call.
    pub fn report_cluster_gaps(&mut self) -> Result<(), RunError> {
        for gap in self.system.cluster_mut().take_gaps() {
            self.report(gap)?;
        }
        Ok(())
    }

    /// Passes on the reports of sanitizers that no failure has shown.
    pub fn report_sanitizer_gaps(&mut self) -> Result<(), RunError> {
        let gaps = self.system.with_service_names(SimulatedCluster::take_sanitizer_reports);
        self.report_all(gaps)
    }

    /// Reports the gaps that programs can cause until they have exited.
    pub fn report_gaps_of_programs(&mut self) -> Result<(), RunError> {
        let gaps = self.system.cluster().gaps_after_wipes();
        self.report_all(gaps)?;
        self.report_sanitizer_gaps()
    }

    /// Notes how many operations got no response, at the end of a run.
    pub fn sum_up_unanswered(&mut self, script_name: &str) {
        if let Some(unanswered) = self.judge.unanswered(script_name) {
            self.judge.add(&Finding::new(Code::Unanswered, unanswered.to_string()));
        }
    }

    /// Reports all remaining gaps, at the end of the run.
    pub fn report_last_gaps(&mut self) -> Result<(), RunError> {
        // Some fallbacks matter only because of what a node has done since its start.
        self.report_all(self.system.cluster().host_fallbacks())?;
        self.report_gaps_of_programs()?;
        self.report_cluster_gaps()?;
        // Assertions are checks that run all the time.
        if self.system.cluster().assertions().can_fail() {
            self.judge.plan_line(0, LineRole::LastingCheck);
        }
        self.report_raised_gaps()
    }

    /// Reports the warnings again on which a check or output has come to rely.
    pub fn report_raised_gaps(&mut self) -> Result<(), RunError> {
        for finding in self.judge.weigh_again() {
            self.print_finding(&finding)?;
        }
        Ok(())
    }
}

/// Returns the details of a finding, and for a miss that keeps the run from passing, how to allow it.
fn with_remedy(finding: &Finding, details: &str) -> String {
    const REMEDY: &str = "if that is acceptable, put `may` before this line";
    let is_miss = finding.code.info().class == FindingClass::Miss && finding.may_be_excused();
    if !is_miss || !finding.is_undecided() || finding.line.is_none() || finding.code == Code::FailedWithoutFault {
        details.to_owned()
    } else if details.is_empty() {
        REMEDY.to_owned()
    } else {
        format!("{details}; {REMEDY}")
    }
}
