//! The result of a run: its verdict, the checks and gaps on which that rests, and why the run stopped early.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use splitbrain_checker::workload::Service;
use splitbrain_core::base::{NodeName, Verdict};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::gap::{Gap, GapKind, Impact, WarningPolicy, verdict_with};
use splitbrain_core::trace::{Event, StopReason};
use splitbrain_core::wire::supervisor::NOT_STARTED;

use crate::judge::{ScriptFinding, UnansweredOperations};
use crate::run::Runner;
use crate::state::certificate_hint;
use splitbrain_orchestrator::{MessageStorm, Quoted, RunError};

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptOutcome {
    /// How the run ended, if warnings are allowed.
    pub verdict: Verdict,
    /// The findings, in the order in which checks reported them.
    pub findings: Vec<ScriptFinding>,
    /// Why the run stopped before its end, or `None` if it did not. The text may have several lines; all but the first
    /// begin with two spaces.
    pub stopped: Option<String>,
    /// Why the run stopped before its end, as data.
    pub stop_reason: Option<StopReason>,
    /// The last lines in the log of the node that has stopped the run. `stopped` quotes them.
    pub stop_log: Vec<String>,
    /// The operations that were not answered, and that the script did not expect to fail. `None` if there are none, or
    /// if the run stopped before its end. They do not change the verdict.
    pub unanswered: Option<UnansweredOperations>,
    /// A violation among the responses that no command has checked, in words. It is also the first of `gaps`.
    #[serde(skip)]
    pub forbidden_response: Option<String>,
    /// The first storm of messages, if there was one. It comes before whatever has stopped the run.
    pub storm: Option<MessageStorm>,
    /// The checks on which the verdict rests.
    pub checks: CheckCounts,
    /// For each name among the skipped ones, the first reason.
    pub skip_reasons: BTreeMap<String, String>,
    /// The checks that `verify all` has skipped, each with the reason.
    #[serde(skip)]
    pub omitted_checks: BTreeMap<&'static str, String>,
    /// What the run could not test, and its other warnings.
    pub gaps: Vec<Gap>,
    /// The lines with a warning that the client of an operation had no server.
    pub lines_without_server: BTreeSet<usize>,
    /// The number of messages among servers and services.
    pub server_messages: u64,
    /// The built-in services that servers have used, and that implement what clients asked of the servers.
    pub tested_services: BTreeSet<NodeName>,
    /// Whether a command has needed the leader of servers that report no role.
    pub lacks_roles: bool,
    /// Whether the run has used real time, from its beginning or later.
    pub uses_real_time: bool,
    /// Whether the run has a failure that `master debug` can repeat, with a program under the supervisor.
    #[serde(skip)]
    pub is_debuggable: bool,
    /// How many workloads were undecided only because no write was acknowledged.
    #[serde(skip)]
    pub unacknowledged_workloads: u64,
    /// How many commands have failed because of a crash at a call.
    #[serde(skip)]
    pub failures_excused_by_crash: u64,
    /// The files in the run directory with output of which the user has seen only the end.
    #[serde(skip)]
    pub partly_shown_files: Vec<String>,
}

impl ScriptOutcome {
    /// Returns the verdict if warnings are allowed. With `is_strict`, every operation must have a response, and
    /// one that the servers' promise allows.
    #[must_use]
    pub fn verdict_under(&self, is_strict: bool) -> Verdict {
        let mut verdict = self.verdict;
        if is_strict && self.unanswered.is_some() {
            verdict = verdict.max(Verdict::Undecided);
        }
        if is_strict && self.forbidden_response.is_some() {
            verdict = verdict.max(Verdict::Failed);
        }
        verdict
    }

    /// Drops the warnings that a client had no server at these lines, because a golden transcript expects that result.
    pub fn expect_missing_servers(&mut self, lines: &BTreeSet<usize>) {
        let is_expected = |gap: &Gap| gap.kind == GapKind::Other && gap.line.is_some_and(|line| lines.contains(&line));
        self.gaps.retain(|gap| gap.is_undecided() || !is_expected(gap));
    }

    /// Notes that the output is compared with a golden file. Truncated output then makes the run undecided, because
    /// the comparison cannot see the rest.
    pub fn note_golden_file(&mut self) {
        for gap in &mut self.gaps {
            if gap.kind == GapKind::TruncatedOutput {
                gap.impact = Impact::Undecided;
            }
        }
        self.verdict = verdict_with(self.verdict, &self.gaps, WarningPolicy::Allow);
    }
}

impl Runner {
    /// Returns the result of a run that has [ended](Self::end), or that has stopped with an error.
    pub fn outcome(&mut self, result: &Result<(), RunError>) -> ScriptOutcome {
        // Errors are ignored here: if standard error is closed, nobody can be told. The error of a node needs no hints,
        // because it shows the log.
        if matches!(result, Err(RunError::Limit(_) | RunError::Interrupted)) {
            let hints = self.experiment.hints.take_rest(&self.experiment.cluster);
            let _ = self.report_gaps(hints);
        }
        // This comes first, because a sanitizer report that the error quotes needs no warning of its own.
        let stopped = result.as_ref().err().map(|error| self.explain(error));
        let _ = self.experiment.report_last_gaps();
        let mut outcome = ScriptOutcome {
            verdict: self.verdict(),
            findings: self.experiment.judge.findings().to_vec(),
            stopped,
            stop_log: Vec::new(),
            partly_shown_files: Vec::new(),
            stop_reason: result.as_ref().err().map(RunError::stop_reason),
            unanswered: None,
            forbidden_response: self.experiment.judge.forbidden_response().map(str::to_owned),
            storm: self.cluster().conduct().storm.clone(),
            checks: self.checks().clone(),
            skip_reasons: self.experiment.judge.skip_reasons().clone(),
            omitted_checks: self.experiment.judge.omissions(),
            gaps: self.gaps().to_vec(),
            lines_without_server: self.experiment.judge.lines_without_server().clone(),
            server_messages: self.cluster().server_messages(),
            tested_services: self.tested_services(),
            lacks_roles: self.experiment.election_wait.lacks_roles,
            is_debuggable: self.is_debuggable(result.as_ref().err()),
            uses_real_time: self.cluster().goes_by_wall_clock(),
            unacknowledged_workloads: self.experiment.judge.unacknowledged_workloads(),
            failures_excused_by_crash: self.experiment.judge.failures_excused_by_crash(),
        };
        if let Some(violation) = &outcome.forbidden_response {
            let first_lines: Vec<_> = violation.lines().map(str::trim).take(2).collect();
            // Reports take the first warning as the cause of a failure.
            outcome.gaps.insert(0, Gap::warning(GapKind::Other, first_lines.join(" ")));
        }
        match result {
            Ok(()) => outcome.unanswered = self.unanswered(),
            Err(error) => {
                if let RunError::Node(failure) = error {
                    let log = failure.stderr.iter().map(String::as_str);
                    outcome.stop_log = self.cluster().conduct().sanitizers.without_legend(log);
                }
                outcome.verdict = outcome.verdict.max(error.verdict());
                // An error is ignored here: if standard output is closed, nobody can be told.
                let _ = self.record_stop(error);
            }
        }
        outcome
    }

    /// Returns whether `master debug` can repeat a failure of this run.
    fn is_debuggable(&self, error: Option<&RunError>) -> bool {
        let cluster = self.cluster();
        let is_stop_debuggable = match error {
            Some(RunError::Node(failure)) => !failure.stderr.iter().any(|line| line.starts_with(NOT_STARTED)),
            Some(RunError::Limit(_)) => true,
            Some(RunError::System(_) | RunError::Interrupted | RunError::Cancelled | RunError::Abandoned) | None => {
                false
            }
        };
        (self.has_findings() || is_stop_debuggable)
            && !cluster.goes_by_wall_clock()
            && cluster.node_names().iter().any(|node| cluster.capabilities(*node).supervisor)
    }

    /// Returns the built-in services to which the servers may have delegated the work under test.
    fn tested_services(&self) -> BTreeSet<NodeName> {
        let workloads = &self.experiment.reports.tested_workloads;
        let mut services = self.cluster().used_services();
        services.retain(|service| workloads.iter().any(|workload| Service::implements(*service, workload)));
        services
    }

    /// Records in the trace that the run stops early, with the reason in one line.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn record_stop(&mut self, error: &RunError) -> Result<(), RunError> {
        let reason = match error {
            // The full message contains paths, which differ between machines. It is printed on standard error only.
            RunError::System(_) | RunError::Abandoned => "the environment failed".to_owned(),
            RunError::Node(_) | RunError::Limit(_) | RunError::Interrupted | RunError::Cancelled => error.to_string(),
        };
        let text = reason.lines().next().unwrap_or_default();
        self.experiment.cluster.record(Event::Stopped { text, reason: error.stop_reason() })
    }

    /// Saves the stacks of programs, and prints those that may explain why the run cannot continue.
    pub fn print_stacks(&self, error: &RunError) {
        self.experiment.print_last_stacks(error);
    }

    /// Returns why the run cannot continue, in words for the user, with the command that was being executed.
    #[must_use]
    pub fn explain(&mut self, error: &RunError) -> String {
        let cluster = &self.experiment.cluster;
        let services = &self.experiment.settings.services;
        let hint = services.describe(|| match error {
            RunError::Limit(_) | RunError::Interrupted | RunError::Cancelled => {
                cluster.flood().or_else(|| cluster.conduct().storm.as_ref().map(MessageStorm::with_hint))
            }
            RunError::Node(_) => cluster.node_with_certificate_error().map(|node| certificate_hint(cluster, node)),
            RunError::System(_) | RunError::Abandoned => None,
        });
        let hint = hint.map_or_else(String::new, |hint| format!("\n  {hint}"));
        let error = services.describe(|| self.experiment.cluster.explain_by_sanitizers(&error.to_string()));
        match self.experiment.current() {
            Some((line, text)) => {
                let text = Quoted::new(text.as_bytes());
                let origin = self.experiment.origin_note().map(|note| format!("\n  {note}")).unwrap_or_default();
                format!("{error}{hint}\n  while executing {}:{line}: {text}{origin}", self.script_name)
            }
            None => format!("{error}{hint}\n  at the end of the run"),
        }
    }

    /// Returns the operations so far that were not answered, and that the script did not expect to fail. Returns `None`
    /// if there are none.
    #[must_use]
    pub fn unanswered(&self) -> Option<UnansweredOperations> {
        self.experiment.judge.unanswered(&self.script_name)
    }

    /// Returns the names of the checks and workloads that have held.
    pub fn passed_checks(&self) -> impl Iterator<Item = &'static str> {
        self.experiment.judge.passed_checks()
    }

    /// Returns how often a check has decided with evidence about the servers.
    #[must_use]
    pub fn judgments(&self) -> u64 {
        self.experiment.judge.judgments()
    }

    /// Returns the results of the checks so far.
    #[must_use]
    pub fn checks(&self) -> &CheckCounts {
        self.experiment.judge.counts()
    }

    /// Returns whether a check has failed so far.
    #[must_use]
    pub fn has_findings(&self) -> bool {
        !self.experiment.judge.findings().is_empty()
    }

    /// Returns the worst verdict so far.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.experiment.judge.verdict()
    }

    /// Returns what the run could not test so far.
    #[must_use]
    pub fn gaps(&self) -> &[Gap] {
        self.experiment.judge.gaps()
    }
}
