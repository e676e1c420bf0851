//! All that the verdict of a run rests on: checks, findings, and failures that a fault has excused.
//!
//! Only a [`Judge`] holds these facts. Commands add to them through its methods, and cannot take a finding back. Only a
//! search can, for a line that it leaves out of its script.
//!
//! Deliberately missing: output and the cluster. `state` puts facts into words, and records them in the trace.

mod checks;
mod excuses;
mod failures;
mod finding_list;
mod responses;
#[cfg(test)]
mod tests;
mod unanswered;

use std::collections::{BTreeMap, BTreeSet};

pub use checks::{CheckOutcome, CheckViolation, Examined, RenderedViolation, UndecidedCause};
pub use excuses::{ActiveFaults, CheckScope, Excuse, FailedAttempts, LinkFilter};
pub use failures::{FailureDetails, FailureIdentity, ProgramFailure, ScriptFailure};
pub use finding_list::LineRole;
pub use responses::{OtherWriter, ResponseCheck, by_key};
pub use unanswered::UnansweredOperations;

use splitbrain_checker::history::Moment;
use splitbrain_core::base::{Span, Verdict};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};

use crate::judge::finding_list::FindingList;

/// Why wrong responses prove nothing after [`Judge::has_surplus_response`].
pub const SURPLUS_RESPONSE: &str =
    "some responses look wrong, but a repeated one may have counted for another operation";

/// The findings of a run, and what its checks have covered.
#[derive(Debug, Default)]
pub struct Judge {
    counts: CheckCounts,
    skip_reasons: BTreeMap<String, String>,
    /// The number of all results, including those of checks after `!`.
    results: u64,
    /// How often a check has decided with evidence about the servers.
    judgments: u64,
    /// The names of the checks of `verify`, and of the workloads, that have held.
    passed_checks: BTreeSet<&'static str>,
    /// For each check that `verify all` has skipped, the first reason.
    omissions: BTreeMap<&'static str, String>,
    /// The position in the history up to which the responses to clients need no further check.
    responses_checked_until: Option<u64>,
    /// The position in the history at which a check has last found a wrong response.
    violation_found_at: u64,
    other_writers: Vec<OtherWriter>,
    /// The gap that the run has if no write is ever acknowledged.
    first_refusal: Option<Finding>,
    /// The time for a failover that `checkup` has found necessary, if the script allows less.
    needed_failover: Option<Span>,
    failures: Vec<ScriptFailure>,
    expects_wrong_data: bool,
    /// The findings that are no failures.
    others: FindingList,
    /// The lines of operations that were not answered in time although the script did not expect that.
    unanswered_lines: Vec<usize>,
    unacknowledged_workloads: u64,
    has_excused_load: bool,
    failures_excused_by_crash: u64,
    /// Whether a `when` command or an `intercept` has injected a fault during the current check.
    has_triggered_fault: bool,
    /// The last point of the history at which the servers had enough intact disks to keep their promises.
    disks_intact_at: Moment,
}

impl Judge {
    /// Returns all findings, the failures first.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.failures.iter().map(|failure| &failure.finding).chain(self.others.listed())
    }

    /// Returns the verdict so far, under the default policy.
    pub fn verdict(&self) -> Verdict {
        decide(self.findings(), None, VerdictPolicy::default())
    }

    /// Takes over the findings of an abandoned attempt, because the user has seen them.
    pub fn restore_reported(&mut self, abandoned: Self) {
        self.failures = abandoned.failures;
        self.others = abandoned.others;
    }
}

/// Checks.
impl Judge {
    /// Counts the result of the check `name`.
    pub fn count(&mut self, name: &str, outcome: &CheckOutcome) {
        self.results += 1;
        match outcome {
            CheckOutcome::Held(examined) => {
                self.counts.held += 1;
                self.judgments += u64::from(examined.is_sufficient());
            }
            CheckOutcome::Violated(_) => {
                self.counts.violated += 1;
                self.judgments += 1;
            }
            CheckOutcome::Undecided(_) => self.counts.undecided += 1,
            CheckOutcome::NotApplicable(reason) => {
                *self.counts.skipped.entry(name.to_owned()).or_default() += 1;
                self.skip_reasons.entry(name.to_owned()).or_insert_with(|| reason.clone());
            }
        }
    }

    /// Returns the first reason for each check that was skipped.
    pub fn skip_reasons(&self) -> &BTreeMap<String, String> {
        &self.skip_reasons
    }

    /// Notes the result of a command after `!`. It does not count, because the check is `!` itself.
    pub fn note_negated_result(&mut self) {
        self.results += 1;
    }

    pub fn counts(&self) -> &CheckCounts {
        &self.counts
    }

    /// Returns the number of all results, including those of checks after `!`.
    pub fn results(&self) -> u64 {
        self.results
    }

    /// Returns how often a check has decided with evidence about the servers.
    pub fn judgments(&self) -> u64 {
        self.judgments
    }

    pub fn note_printed_output(&mut self) {
        self.others.note_output();
    }

    /// Notes that a check of `verify`, or a workload, has held.
    pub fn note_pass(&mut self, name: &'static str) {
        self.passed_checks.insert(name);
    }

    pub fn passed_checks(&self) -> impl Iterator<Item = &'static str> {
        self.passed_checks.iter().copied()
    }

    /// Remembers why a check was skipped that the script does not name, so that the user can be told.
    pub fn note_omission(&mut self, name: &'static str, reason: &str) {
        self.omissions.entry(name).or_insert_with(|| reason.to_owned());
    }

    /// Notes an omission, and counts it once among the skipped checks, which all reports name.
    pub fn skip(&mut self, name: &'static str, reason: &str) {
        self.note_omission(name, reason);
        self.counts.skipped.entry(name.to_owned()).or_insert(1);
    }

    /// Returns why checks were skipped, apart from those that have failed in another way.
    pub fn omissions(&self) -> BTreeMap<&'static str, String> {
        let mut omissions = self.omissions.clone();
        omissions.retain(|name, _| self.failures.iter().all(|failure| failure.check != *name));
        omissions
    }

    /// Notes that the responses up to this position in the history keep the servers' promise.
    pub fn note_checked_responses(&mut self, position: u64) {
        self.responses_checked_until = self.responses_checked_until.max(Some(position));
    }

    /// Notes that a check has found a wrong response, so that the keys up to this position need no further one.
    pub fn note_wrong_response(&mut self, position: u64) {
        self.violation_found_at = position;
    }

    pub fn violation_found_at(&self) -> u64 {
        self.violation_found_at
    }

    /// Returns whether a history that ends at this position needs no further check.
    pub fn has_checked_responses(&self, position: u64) -> bool {
        self.responses_checked_until.is_some_and(|checked| checked >= position)
    }

    pub fn note_other_writer(&mut self, writer: OtherWriter) {
        self.other_writers.push(writer);
    }

    pub fn other_writers(&self) -> &[OtherWriter] {
        &self.other_writers
    }

    /// Keeps the gap about the first write that was refused without a fault.
    pub fn note_refusal(&mut self, gap: Finding) {
        self.first_refusal.get_or_insert(gap);
    }

    pub fn note_needed_failover(&mut self, time: Span) {
        self.needed_failover = Some(time);
    }

    pub fn needed_failover(&self) -> Option<Span> {
        self.needed_failover
    }

    pub fn take_refusal(&mut self) -> Option<Finding> {
        self.first_refusal.take()
    }
}

/// Findings.
impl Judge {
    pub fn add_failure(&mut self, failure: ScriptFailure) {
        self.failures.push(failure);
    }

    pub fn failures(&self) -> &[ScriptFailure] {
        &self.failures
    }

    /// Notes that a check after `!` has shown that the servers lose or falsify data.
    pub fn expect_wrong_data(&mut self) {
        self.expects_wrong_data = true;
    }

    pub fn expects_wrong_data(&self) -> bool {
        self.expects_wrong_data
    }

    /// Notes the next line that will run, so that a gap is known to matter when it is reported.
    pub fn plan_line(&mut self, line: usize, role: LineRole) {
        self.others.plan(line, role);
    }

    /// Notes that golden files check all output of the run.
    pub fn expect_golden_files(&mut self) {
        self.others.has_golden_files = true;
    }

    /// Returns a gap or a note with the severity that it has in this run.
    pub fn weigh(&self, finding: Finding) -> Finding {
        self.others.weigh(finding)
    }

    /// Takes a [weighed](Self::weigh) gap or note. Returns whether it is new.
    pub fn add(&mut self, finding: &Finding) -> bool {
        self.others.add(finding)
    }

    /// Returns the findings that are no failures.
    pub fn gaps_and_notes(&self) -> &[Finding] {
        self.others.listed()
    }

    /// Returns whether a console has repeated a response, which may then have counted for another operation.
    pub fn has_surplus_response(&self) -> bool {
        self.gaps_and_notes().iter().any(|finding| finding.code == Code::SurplusResponse)
    }

    /// Forgets all gaps and notes but the first `count`.
    pub fn truncate_gaps(&mut self, count: usize) {
        self.others.truncate(count);
    }

    /// Returns the warnings that have become undecided, because a check or output has followed that was not planned.
    pub fn weigh_again(&mut self) -> Vec<Finding> {
        self.others.weigh_again()
    }
}

/// Failures that do not fail the run.
impl Judge {
    /// Returns a fault that could explain why something in `scope` did not work.
    pub fn find_excuse(&self, faults: &ActiveFaults, scope: CheckScope<'_>) -> Option<Excuse> {
        // Only a check that has waited for many attempts knows that the fault came while it ran.
        let is_triggered = self.has_triggered_fault && scope.attempts == FailedAttempts::Many;
        faults.find_excuse(scope).or(is_triggered.then_some(Excuse::TriggeredFault))
    }

    /// Notes that a check begins, which earlier triggered faults do not excuse.
    pub fn begin_check(&mut self) {
        self.has_triggered_fault = false;
    }

    pub fn note_triggered_fault(&mut self) {
        self.has_triggered_fault = true;
    }

    /// Notes how far the history has come with intact disks. Their damage excuses no violation up to there.
    pub fn note_intact_disks(&mut self, moment: Moment) {
        self.disks_intact_at = moment;
    }

    pub fn disks_intact_at(&self) -> Moment {
        self.disks_intact_at
    }

    pub fn note_unanswered(&mut self, line: usize) {
        self.unanswered_lines.push(line);
    }

    /// Returns the operations that got no response although they should, if there are any.
    pub fn unanswered(&self, script_name: &str) -> Option<UnansweredOperations> {
        let first = format!("{script_name}:{}", self.unanswered_lines.iter().min()?);
        Some(UnansweredOperations { count: self.unanswered_lines.len() as u64, first })
    }

    /// Notes that a workload is undecided only because no write was acknowledged.
    pub fn note_unacknowledged_workload(&mut self) {
        self.unacknowledged_workloads += 1;
    }

    pub fn unacknowledged_workloads(&self) -> u64 {
        self.unacknowledged_workloads
    }

    /// Notes that a fault explains a failure of load.
    pub fn excuse_load(&mut self) {
        self.has_excused_load = true;
    }

    pub fn has_excused_load(&self) -> bool {
        self.has_excused_load
    }

    /// Notes that a command has failed because of a crash at a call.
    pub fn excuse_by_crash(&mut self) {
        self.failures_excused_by_crash += 1;
    }

    pub fn failures_excused_by_crash(&self) -> u64 {
        self.failures_excused_by_crash
    }
}
