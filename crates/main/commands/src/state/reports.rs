//! Records the output and findings of commands, each for the command that caused it.
//!
//! A command may be interrupted: by a `when` command whose condition comes true, or by a wrong answer to a workload.
//! Reports during the interruption belong to the other command.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use splitbrain_core::base::{NodeName, limits};
use splitbrain_core::finding::{Code, Finding, Severity};
use splitbrain_core::ledger::chain::{verify, verify_links};
use splitbrain_core::trace::{FailureKind, Problem, ScriptEvent};
use splitbrain_core::wire::drive::{DriveResponse, DriveStatus};
use splitbrain_core::wire::{Completion, ErrorCode, printed};
use splitbrain_core::wording::{CommandFailure, RunWarning};
use splitbrain_script::Phase;
use splitbrain_system::{OperationTicket, StartedCommands, quoted};

use crate::judge::{FailureDetails, ProgramFailure, RenderedViolation, ScriptFailure};
use crate::state::fired_calls::describe_fired_calls;
use crate::state::{Experiment, OperationCommand};
use splitbrain_orchestrator::{RunError, ShownBlock, StackDigest};
use splitbrain_proxy::FaultId;

/// A command, by its line number and its text.
pub type CommandName = (usize, String);

/// The reports of the current command.
#[derive(Debug, Default)]
pub struct Reports {
    /// The current command. `None` at the end of the run.
    current: Option<CommandName>,
    /// Set while a command after `!` is executed.
    expected_failure: Option<ExpectedFailure>,
    /// Set while a command after `must` is executed.
    pub(super) expects_success: bool,
    /// Set while a command after `may` is executed.
    is_optional: bool,
    /// Whether no line follows the current one.
    is_last_line: bool,
    /// Set while faults without effect are reported, which may be from other commands of the current line.
    pub(super) is_about_earlier_command: bool,
    /// Whether a command has failed since this was last reset. `must` checks it.
    has_failed: bool,
    /// The output of a line of a `par` block. It is printed when all earlier lines have printed theirs. `None` while no
    /// output is kept back.
    buffer: Option<Vec<BufferedOutput>>,
    /// The details of the failure that the current command is about to report.
    pub(super) details: Option<FailureDetails>,
    /// What else may explain that failure, line by line.
    possible_causes: Vec<String>,
    /// The names of the workloads whose kinds of requests servers have got, from any command.
    tested_workloads: BTreeSet<&'static str>,
    /// What a test gets back, while its orders run. An observer could not collect this, because reruns mute the trace.
    pub(super) response: Option<DriveResponse>,
    /// The files in the run directory with output of which the user has seen only the end.
    pub(super) partly_shown_files: Vec<String>,
    /// For the line and text of each repeated or included command: its latest origin, and how often it has run.
    pub(super) origins: BTreeMap<(usize, String), (Box<str>, usize)>,
}

impl Reports {
    pub(super) fn add_to_response(&mut self, text: impl fmt::Display) {
        if let Some(response) = &mut self.response {
            response.lines.push(text.to_string());
        }
    }

    pub(super) fn fail_response(&mut self, text: impl fmt::Display) {
        self.add_to_response(text);
        if let Some(response) = &mut self.response {
            response.status = DriveStatus::Conflict;
        }
    }
}

/// One piece of output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandOutput {
    /// A line on standard output.
    Printed(String),
    /// A line in the transcript only.
    Transcribed(String),
    /// The state of servers.
    Snapshot {
        /// The line number of the command in the script.
        line: usize,
        name: String,
        text: String,
    },
}

impl CommandOutput {
    fn with_escaped_tabs(self) -> Self {
        match self {
            Self::Printed(text) if text.contains('\t') => Self::Printed(printed::on_one_line(&text).into_owned()),
            other => other,
        }
    }

    /// Returns the trace event that records this output.
    pub fn event(&self) -> ScriptEvent<'_> {
        match self {
            Self::Printed(text) => ScriptEvent::Printed { text },
            Self::Transcribed(text) => ScriptEvent::Answered { text },
            Self::Snapshot { line, name, text } => ScriptEvent::Snapshot { line: *line, name, text },
        }
    }
}

/// Output of a line of a `par` block, kept until it is that line's turn.
#[derive(Debug)]
pub enum BufferedOutput {
    Output(CommandOutput),
    /// The answer to an operation that the line has started. It may still have to be awaited.
    Answer(OperationTicket, OperationCommand),
    /// What commands at nodes print, which may still run.
    AtNodes(StartedCommands),
}

/// A command after `!`, which must fail, while it is executed.
#[derive(Debug, Default)]
pub struct ExpectedFailure {
    pub phase: Phase,
    pub has_failed: bool,
    /// The first lines of its output.
    pub shown: Vec<String>,
    /// How many lines of output it had.
    pub lines: usize,
}

/// The current command.
impl Experiment {
    /// Returns the command that is executed, or `None` at the end of the run.
    pub fn current(&self) -> Option<&CommandName> {
        self.reports.current.as_ref()
    }

    /// Returns the line of the command that is executed, or 0 at the end of the run.
    pub fn current_line(&self) -> usize {
        self.current().map_or(0, |(line, _)| *line)
    }

    /// Makes another command the current one. Returns the one before.
    pub fn set_current(&mut self, command: Option<CommandName>) -> Option<CommandName> {
        self.system.note_line(command.as_ref().map_or(0, |(line, _)| *line));
        self.explanations.subject = None;
        std::mem::replace(&mut self.reports.current, command)
    }

    /// Interrupts the current command for another one. Failures of the other command do not count for a `!` before the
    /// interrupted one.
    pub fn on_behalf_of<T>(
        &mut self,
        command: Option<CommandName>,
        act: impl FnOnce(&mut Self) -> Result<T, RunError>,
    ) -> Result<T, RunError> {
        let interrupted = self.set_current(command);
        let expected_failure = self.reports.expected_failure.take();
        let has_failed = self.reports.has_failed;
        let is_optional = std::mem::take(&mut self.reports.is_optional);
        let result = act(self);
        self.reports.expected_failure = expected_failure;
        self.reports.has_failed = has_failed;
        self.reports.is_optional = is_optional;
        // After an error the other command stays the current one, so that the message names it.
        let result = result?;
        self.set_current(interrupted);
        Ok(result)
    }

    /// Returns whether the current command may have no effect.
    pub fn is_optional(&self) -> bool {
        self.reports.is_optional
    }

    /// Calls `act`, whose misses are notes if it or the current command `is_optional`.
    pub fn optional_if<T>(&mut self, is_optional: bool, act: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.reports.is_optional;
        self.reports.is_optional |= is_optional;
        let result = act(self);
        self.reports.is_optional = outer;
        result
    }

    /// Calls `act` as a command after `must`. Returns whether it has failed.
    pub fn expecting_success(&mut self, act: impl FnOnce(&mut Self) -> Result<(), RunError>) -> Result<bool, RunError> {
        self.reports.has_failed = false;
        let outer = std::mem::replace(&mut self.reports.expects_success, true);
        let result = act(self);
        self.reports.expects_success = outer;
        result.map(|()| self.reports.has_failed)
    }

    /// Calls `act` as a command of this phase after `!`. Returns what it has done.
    pub fn expecting_failure(
        &mut self,
        phase: Phase,
        act: impl FnOnce(&mut Self) -> Result<(), RunError>,
    ) -> Result<ExpectedFailure, RunError> {
        self.reports.has_failed = false;
        self.reports.expected_failure = Some(ExpectedFailure { phase, ..ExpectedFailure::default() });
        let result = act(self);
        let expected = self.reports.expected_failure.take().expect("set above");
        result.map(|()| expected)
    }

    /// Calls `act` outside of the `!` of the current command. If it fails, that still counts for the `!`.
    pub fn outside_negation<T>(&mut self, act: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.reports.expected_failure.take();
        let result = act(self);
        self.reports.expected_failure = outer;
        if self.reports.has_failed {
            self.note_failure();
        }
        result
    }

    /// Calls `act` as a line of a `par` block. Returns its output, and whether it has failed.
    pub fn buffering(
        &mut self,
        act: impl FnOnce(&mut Self) -> Result<(), RunError>,
    ) -> Result<(Vec<BufferedOutput>, bool), RunError> {
        self.reports.buffer = Some(Vec::new());
        self.reports.has_failed = false;
        let result = act(self);
        // The buffer is taken even after an error: later output must not be kept back.
        let outputs = self.reports.buffer.take().unwrap_or_default();
        result.map(|()| (outputs, self.reports.has_failed))
    }

    /// Returns the output that is kept back, if the current command is a line of a `par` block.
    pub fn output_buffer(&mut self) -> Option<&mut Vec<BufferedOutput>> {
        self.reports.buffer.as_mut()
    }

    /// Collects what commands report from now on, as the response to a test.
    pub fn begin_response(&mut self) {
        self.reports.response = Some(DriveResponse::new(DriveStatus::Ok, ""));
    }

    pub fn fail_response(&mut self, text: &str) {
        self.reports.fail_response(text);
    }

    pub fn has_failed_response(&self) -> bool {
        self.reports.response.as_ref().is_some_and(|response| response.status != DriveStatus::Ok)
    }

    pub fn take_response(&mut self) -> Option<DriveResponse> {
        self.reports.response.take()
    }

    /// Sets the details of the failure that the current command is about to report.
    pub fn set_failure_details(&mut self, details: FailureDetails) {
        self.reports.details = Some(details);
    }

    /// Sets what may explain the failure that the current command is about to report.
    pub fn set_possible_causes(&mut self, causes: Vec<String>) {
        self.reports.possible_causes = causes;
    }

    /// Notes that servers get the requests of the workload with this name.
    pub fn note_tested_workload(&mut self, name: &'static str) {
        self.reports.tested_workloads.insert(name);
    }

    pub fn tested_workloads(&self) -> &BTreeSet<&'static str> {
        &self.reports.tested_workloads
    }

    pub fn take_partly_shown_files(&mut self) -> Vec<String> {
        std::mem::take(&mut self.reports.partly_shown_files)
    }

    pub fn set_last_line(&mut self, is_last: bool) {
        self.reports.is_last_line = is_last;
    }

    /// Returns whether no line follows the current one.
    pub fn is_last_line(&self) -> bool {
        self.reports.is_last_line
    }

    /// Returns whether the current command must succeed.
    pub fn expects_success(&self) -> bool {
        self.reports.expects_success
    }

    /// Returns whether the current command must fail.
    pub fn expects_failure(&self) -> bool {
        self.reports.expected_failure.is_some()
    }

    /// Returns whether the current command must fail and takes no time. Everything that happens now is then its effect.
    pub fn expects_failure_now(&self) -> bool {
        self.reports.expected_failure.as_ref().is_some_and(|expected| expected.phase == Phase::Step)
    }
}

/// Output.
impl Experiment {
    /// Renders a message for people, in which nodes have their service names: `render(format_args!("{node} is down"))`.
    pub fn render(&self, message: impl fmt::Display) -> String {
        self.system.settings().services.render(message)
    }

    /// Calls a function that builds messages or findings, in which nodes have their service names.
    pub fn describe<T>(&self, build: impl FnOnce() -> T) -> T {
        self.system.settings().services.describe(build)
    }

    /// Prints a line on standard output. Control characters are escaped: otherwise a value that a user's own program
    /// sends could forge lines of a transcript.
    pub fn print(&mut self, text: &str) -> Result<(), RunError> {
        // A test splits its response at tabs, so those are escaped last.
        let fields: Vec<_> = text.split('\t').map(printed::on_one_line).collect();
        self.output(CommandOutput::Printed(fields.join("\t")))
    }

    /// Adds a line to the transcript, not to standard output.
    pub fn transcribe(&mut self, text: &str) -> Result<(), RunError> {
        self.output(CommandOutput::Transcribed(text.to_owned()))
    }

    /// Records output of a command: at once, or for a line of a `par` block when its turn comes. The output of a
    /// command that must fail goes to the transcript only.
    pub fn output(&mut self, output: CommandOutput) -> Result<(), RunError> {
        if !matches!(output, CommandOutput::Transcribed(_)) {
            self.judge.note_printed_output();
        }
        let output = if self.expects_failure() { output.with_escaped_tabs() } else { output };
        let output = match (&mut self.reports.expected_failure, output) {
            (Some(failure), CommandOutput::Printed(text) | CommandOutput::Transcribed(text)) => {
                failure.lines += 1;
                if failure.lines <= limits::STATE_LINES_SHOWN {
                    failure.shown.push(text.clone());
                }
                CommandOutput::Transcribed(text)
            }
            (_, output) => output,
        };
        match &mut self.reports.buffer {
            Some(buffer) => {
                buffer.push(BufferedOutput::Output(output));
                Ok(())
            }
            None => {
                if let CommandOutput::Printed(text) | CommandOutput::Snapshot { text, .. } = &output {
                    self.reports.add_to_response(text.trim_end_matches('\n'));
                }
                self.system.cluster_mut().record(output.with_escaped_tabs().event())
            }
        }
    }

    /// Warns that the current command is not executed. If it must fail, this counts as its failure instead.
    pub fn refuse(&mut self, warning: &RunWarning) -> Result<(), RunError> {
        self.refuse_with_details(warning, "")
    }

    /// [Refuses](Self::refuse) the current command. Transcripts omit `details`.
    pub fn refuse_with_details(&mut self, warning: &RunWarning, details: &str) -> Result<(), RunError> {
        self.note_failure();
        if self.expects_failure() {
            self.fail_as_expected(|| warning.finding())
        } else {
            self.warn_with_details(warning, details)
        }
    }

    /// [Refuses](Self::refuse) a command whose fault changes nothing, and suppresses the warning that the fault had no
    /// effect, which would say the same again.
    pub fn refuse_fault(&mut self, fault: FaultId, warning: &RunWarning) -> Result<(), RunError> {
        self.system.cluster_mut().note_fault_effect(fault);
        self.refuse(warning)
    }

    /// Reports a failure of the current command: the run continues, and fails at its end. If the command must fail,
    /// this counts as its failure instead. Between a crash at a call and its `crash` command, commands may fail.
    pub fn report_failure(&mut self, failure: &CommandFailure) -> Result<(), RunError> {
        // If the host cannot run the supervisor, the environment has failed, and not the server.
        if let CommandFailure::WritesNotReported(server) = failure {
            self.system
                .cluster()
                .check_host_supervises(*server, &self.render(format_args!("simulate the disk of {server}")))?;
        }
        let kind = match failure {
            CommandFailure::NotConverged(_, why, _) if why.has_different_states() => {
                FailureKind::Divergence { difference: self.render(why) }
            }
            _ => FailureKind::Command,
        };
        if self.is_explained_by_early_crash(failure) {
            self.judge.excuse_by_crash();
            return self.fail_as_expected(|| failure.finding());
        }
        if self.expects_failure() {
            self.system.node_commands_mut().certificate_error = None;
            return self.fail_as_expected(|| failure.finding());
        }
        let finding = self.describe(|| failure.finding());
        let program = match failure {
            CommandFailure::CrashLoop(..)
            | CommandFailure::ProgramCrashed(..)
            | CommandFailure::UnexpectedExit(..)
            | CommandFailure::ExitAfterInput(..) => Some(ProgramFailure::Exited),
            CommandFailure::NotReady(..) => Some(ProgramFailure::NotReady),
            _ => None,
        };
        if let Some(details) = FailureDetails::of_program(failure, &self.system.settings().services) {
            self.reports.details = Some(details);
        }
        self.report_rendered(&self.current_name(), RenderedViolation { finding, kind, problems: Vec::new() }, program)
    }

    /// Returns whether a server is down after a crash at a call, and that can cause this failure.
    pub(super) fn is_explained_by_early_crash(&self, failure: &CommandFailure) -> bool {
        // An `exec` is excused by the time at which it ended, which may be long before its failure is reported.
        let is_never_excused = matches!(
            failure,
            CommandFailure::ExecFailed(..)
                | CommandFailure::ExecTimedOut(..)
                | CommandFailure::ExecNodeDied(..)
                | CommandFailure::InvalidOrder(_)
                | CommandFailure::TestPaused(_)
                | CommandFailure::UnexpectedExit(..)
                | CommandFailure::ExitAfterInput(..)
                | CommandFailure::ProgramCrashed(..)
                | CommandFailure::AssertionFailed(..)
                | CommandFailure::WritesNotReported(_)
                | CommandFailure::OnlyForSupervised(..)
                | CommandFailure::OutputsNotKnown(_)
                | CommandFailure::FlipWithoutFile(_)
        );
        self.system.cluster().has_crashed_early() && !is_never_excused
    }

    /// [Reports](Self::report_failure) a response that does not fit its request.
    pub fn report_wrong_response(&mut self, problem: Problem) -> Result<(), RunError> {
        let finding = Finding::new(Code::WrongResponse, &problem.text);
        let violation = RenderedViolation { finding, kind: FailureKind::Command, problems: vec![problem] };
        self.report_rendered(&self.current_name(), violation, None)
    }

    /// Returns the name of the current command.
    pub fn current_name(&self) -> String {
        self.current().and_then(|(_, text)| text.split(' ').next()).unwrap_or_default().to_owned()
    }

    /// [Reports](Self::report_failure) a finding of any kind. `check` names a check of `verify`, a workload, or a
    /// command.
    pub fn report_rendered(
        &mut self,
        check: &str,
        violation: RenderedViolation,
        program: Option<ProgramFailure>,
    ) -> Result<(), RunError> {
        let RenderedViolation { finding, kind, mut problems } = violation;
        let certificate_error = self.system.node_commands_mut().certificate_error.take();
        let possible_causes = std::mem::take(&mut self.reports.possible_causes);
        if self.expects_failure() {
            return self.fail_as_expected(|| finding);
        }
        let message = finding.to_string();
        let symptom = self.system.with_service_names(|cluster| cluster.explain_by_sanitizers(&message));
        // The report of a sanitizer is the cause, and has been shortened already.
        let shown_symptom = if symptom != message {
            symptom.clone()
        } else if kind == FailureKind::Command {
            self.verbosity().shorten_logs(&message)
        } else {
            self.verbosity().shorten_problems(&message)
        };
        let services = &self.system.settings().services;
        let (hints, cause) = services.describe(|| self.hints.for_finding(self.system.cluster(), certificate_error));
        let losses = services.describe(|| self.hints.take_losses(self.system.cluster()));
        let mut causes: String = possible_causes.iter().chain(&losses).map(|line| format!("\n  {line}")).collect();
        causes += &hints;
        let text = &(symptom + &causes);
        let line = self.current_line();
        let operands = finding.operands;
        let mut finding = Finding::new(finding.code, text).at(line);
        finding.operands = operands;
        let check = check.to_owned();
        let summary = problems.first().and_then(|problem| problem.summary.clone());
        let mut details = self.take_details(&check, &kind);
        let is_new = self.count_message(line, text);
        let is_printed = is_new && self.verbosity().shows(Severity::Failure, self.has_failure());
        let is_about_operation = matches!(kind, FailureKind::Command | FailureKind::FailedProbe { .. });
        let subject = self.explanations.subject.take_if(|_| is_about_operation && program.is_none());
        if let (Some(subject), [problem]) = (&subject, &mut problems[..]) {
            problem.witnesses.extend(self.unseen_write(subject));
        }
        let shown = &problems[..problems.len().min(Problem::MAX_SHOWN)];
        let explanation = self.explain_failure(subject, problems.first(), program.is_none());
        let abridged = if is_printed {
            self.abridge_failure(line, &(shown_symptom + &causes), program.is_some(), &explanation)
        } else {
            String::new()
        };
        let is_hang = program == Some(ProgramFailure::NotReady);
        let stacks = if is_new { self.save_stacks(text, is_hang, None) } else { StackDigest::default() };
        details.hung = stacks.hung;
        details.losses = losses;
        details.fired_calls =
            describe_fired_calls(&self.intercepts.fired, self.system.cluster(), |node| self.render(node));
        details.follows_failed_load = self.judge.has_excused_load() && program.is_none() && check != "must";
        let origin = self.origin_note();
        let failure = ScriptFailure {
            finding,
            check,
            kind: kind.clone(),
            program,
            cause,
            origin,
            explanation: explanation.clone(),
            summary,
            details,
        };
        let explained: String = explanation.iter().map(|line| format!("\n  {line}")).collect();
        self.reports.fail_response(format_args!("failed: {failure}{explained}"));
        self.judge.add_failure(failure);
        self.system.cluster_mut().record(ScriptEvent::Finding {
            line,
            text,
            kind: &kind,
            problems: shown,
            explanation: &explanation,
            abridged: &abridged,
        })?;
        if is_printed {
            self.print_origin(line, text, false)?;
            self.print_digest(&stacks.text);
        }
        Ok(())
    }

    fn take_details(&mut self, check: &str, kind: &FailureKind) -> FailureDetails {
        if let (Some(details), FailureKind::Command) = (self.reports.details.take(), kind) {
            return details;
        }
        let mut details = FailureDetails::default();
        // A search may change the text of other lines while it shrinks.
        if let ("expect" | "must" | "!", Some((_, line))) = (check, self.current()) {
            details.identity.line.clone_from(line);
        }
        details
    }

    /// Reports a failure if the blockchain of a server is broken. A user's blocks may have any proof of work.
    pub fn verify_chain(&mut self, server: NodeName, blocks: &[ShownBlock]) -> Result<(), RunError> {
        let is_built_in = self.system.cluster().spec_of(server).is_none() && !self.system.settings().has_own_machine();
        let records = ShownBlock::records(blocks);
        let result = if is_built_in { verify(&records) } else { verify_links(&records) };
        match result {
            Ok(()) => Ok(()),
            Err(violation) => self.report_failure(&CommandFailure::BrokenChain(server, violation.to_string())),
        }
    }

    /// Notes that the current command failed, as it must. The transcript shows the code and the operands of the finding.
    pub fn fail_as_expected(&mut self, finding: impl FnOnce() -> Finding) -> Result<(), RunError> {
        self.note_failure();
        self.transcribe(&self.describe(finding).signature())
    }

    /// Notes that the current command failed. This has no effect unless the command follows `!` or `must`.
    pub fn note_failure(&mut self) {
        self.reports.has_failed = true;
        if let Some(expected) = &mut self.reports.expected_failure {
            expected.has_failed = true;
        }
    }

    /// Counts an operation that was not answered in time, unless it must fail. Reports a gap if it has not taken place,
    /// and nothing explains that.
    pub fn note_completion(&mut self, command: &OperationCommand, completion: &Completion) -> Result<(), RunError> {
        let Completion::Error(error) = completion else { return Ok(()) };
        if !completion.is_answered() {
            self.note_unanswered(command.line);
        }
        // These are the results of a sound store, or of the script's own connections.
        let is_result =
            matches!(error.code, ErrorCode::KEY_DOES_NOT_EXIST | ErrorCode::PRECONDITION_FAILED | ErrorCode::NO_SERVER);
        if is_result || command.is_expected_to_time_out || command.is_get() && completion.is_answered() {
            return Ok(());
        }
        let text = quoted(&command.text);
        if !error.code.is_definite() {
            return self.report_unless_explained(&format!("`{text}` has no result"), command.line, command.is_optional);
        }
        // A sound store may refuse some writes, for example in a conflict.
        if !self.is_failure_explained() {
            let message = format!("`{text}` was refused before any fault, and no write has succeeded");
            let gap = Finding::new(Code::NoWriteAccepted, message).at(command.line);
            self.judge.note_refusal(gap.excused_if(command.is_optional));
        }
        Ok(())
    }

    /// At the end of a run, reports a gap if the servers have refused all writes.
    pub fn report_refused_writes(&mut self) -> Result<(), RunError> {
        let gap = self.judge.take_refusal().filter(|_| !self.system.has_acknowledged_write());
        self.report_all(gap)
    }

    /// Counts a request of this line that was not answered in time, unless it must fail.
    pub fn note_unanswered(&mut self, line: usize) {
        if !self.expects_failure() {
            self.judge.note_unanswered(line);
        }
    }
}
