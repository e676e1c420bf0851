//! The result of a run: its verdict, the checks and gaps on which that rests, and why the run stopped early.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use splitbrain_checker::workload::Service;
use splitbrain_core::base::{NodeName, Span, Verdict};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::finding::{Finding, Severity, VerdictPolicy, decide};
use splitbrain_core::trace::{Event, StopReason};
use splitbrain_core::wire::printed::on_one_line;
use splitbrain_core::wire::supervisor::NOT_STARTED;

use crate::commands::verification::check_the_unchecked;
use crate::commands::workloads::check_so_far;
use crate::judge::{ScriptFailure, UnansweredOperations};
use crate::run::Runner;
use crate::state::certificate_hint;
use splitbrain_orchestrator::{Activity, LimitReached, MessageStorm, ProtocolError, Quoted, RunError};

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptOutcome {
    /// The verdict under the default policy.
    pub verdict: Verdict,
    /// The failures, in the order in which checks reported them.
    pub failures: Vec<ScriptFailure>,
    /// What the run could not test, and its warnings.
    pub gaps: Vec<Finding>,
    /// The results and the advice that the user was told.
    pub notes: Vec<Finding>,
    /// The notes on files that a passing run keeps to itself. They may explain a difference from a golden file.
    pub file_hints: Vec<Finding>,
    /// The verdict of the error that has stopped the run before its end.
    pub stop: Option<Verdict>,
    /// Why the run stopped before its end, or `None` if it did not. The text may have several lines; all but the first
    /// begin with two spaces.
    pub stopped: Option<String>,
    /// Why the run stopped before its end, as data.
    pub stop_reason: Option<StopReason>,
    /// The last lines in the log of the node that has stopped the run. `stopped` quotes them.
    pub stop_log: Vec<String>,
    /// The operations that were not answered, and that the script did not expect to fail. `None` if there are none, or
    /// if the run stopped before its end.
    pub unanswered: Option<UnansweredOperations>,
    /// The first storm of messages, if there was one. It comes before whatever has stopped the run.
    pub storm: Option<MessageStorm>,
    /// Where each node has last been seen to wait without blocking.
    #[serde(skip)]
    pub busy_waits: BTreeMap<NodeName, String>,
    /// The node that has stopped the run at the limit of real time for a step, while it needed the CPU.
    #[serde(skip)]
    pub slow_node: Option<NodeName>,
    /// The checks on which the verdict rests.
    pub checks: CheckCounts,
    /// For each name among the skipped ones, the first reason.
    pub skip_reasons: BTreeMap<String, String>,
    /// The checks that `verify all` has skipped, each with the reason.
    #[serde(skip)]
    pub omitted_checks: BTreeMap<&'static str, String>,
    /// The number of messages among servers and services.
    pub server_messages: u64,
    /// The built-in services that implement what clients asked of the servers, and that these have used although no
    /// `services` line had allowed it.
    pub tested_services: BTreeSet<NodeName>,
    /// Whether a command has needed the leader of servers that report no role.
    pub lacks_roles: bool,
    /// The servers that have refused to start on the files that a disk error has left.
    #[serde(skip)]
    pub refusing_servers: Vec<NodeName>,
    /// The time for a failover that `checkup` has found necessary, if the script allows less.
    pub needed_failover: Option<Span>,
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
    /// Returns all findings, the failures first.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.failures.iter().map(|failure| &failure.finding).chain(&self.gaps).chain(&self.notes)
    }

    /// Returns the verdict under a policy of the user.
    #[must_use]
    pub fn verdict_under(&self, policy: VerdictPolicy) -> Verdict {
        decide(self.findings(), self.stop, policy)
    }
}

impl Runner {
    /// Returns the result of a run that has [ended](Self::end), or that has stopped with an error.
    pub fn outcome(&mut self, result: &Result<(), RunError>) -> ScriptOutcome {
        // Errors are ignored here: if standard error is closed, nobody can be told. The error of a node needs no hints,
        // because it shows the log.
        if matches!(result, Err(RunError::Limit(_) | RunError::Interrupted)) {
            let _ = self.experiment.report_remaining_hints();
        }
        // This comes first, because a sanitizer report that the error quotes needs no failure of its own.
        let stopped = result.as_ref().err().map(|error| self.explain(error));
        let is_stopped = matches!(result, Err(RunError::Limit(_) | RunError::Node(_) | RunError::Interrupted));
        let cluster = self.cluster();
        let refusing_servers: Vec<_> =
            cluster.node_names().into_iter().filter(|node| cluster.has_refused_start(*node)).collect();
        // A search passes over a refusal to start, which must not hide the wrong responses before it.
        if is_stopped || !refusing_servers.is_empty() {
            let _ = self.judge_history_so_far();
        }
        let _ = self.experiment.report_last_gaps();
        let stop = result.as_ref().err().map(RunError::verdict);
        let mut file_hints = self.cluster().file_hints();
        if decide(self.experiment.judge().findings(), stop, VerdictPolicy::default()) != Verdict::Passed {
            let _ = self.experiment.report_all(file_hints.drain(..));
        }
        let judge = self.experiment.judge();
        let (notes, gaps) = judge.gaps_and_notes().iter().cloned().partition(|it| it.severity == Severity::Note);
        let mut outcome = ScriptOutcome {
            verdict: decide(judge.findings(), stop, VerdictPolicy::default()),
            failures: judge.failures().to_vec(),
            gaps,
            notes,
            file_hints,
            stop,
            stopped,
            stop_log: Vec::new(),
            partly_shown_files: Vec::new(),
            stop_reason: result.as_ref().err().map(RunError::stop_reason),
            unanswered: None,
            storm: self.cluster().conduct().storm.clone(),
            busy_waits: self.cluster().conduct().busy_waits.clone(),
            slow_node: result.as_ref().err().and_then(|error| self.slow_node(error)),
            checks: self.checks().clone(),
            skip_reasons: self.experiment.judge().skip_reasons().clone(),
            omitted_checks: self.experiment.judge().omissions(),
            server_messages: self.cluster().server_messages(),
            tested_services: self.tested_services(),
            lacks_roles: self.experiment.roles().election_wait.lacks_roles,
            refusing_servers,
            needed_failover: self.experiment.judge().needed_failover(),
            is_debuggable: self.is_debuggable(result.as_ref().err()),
            uses_real_time: self.cluster().goes_by_wall_clock(),
            unacknowledged_workloads: self.experiment.judge().unacknowledged_workloads(),
            failures_excused_by_crash: self.experiment.judge().failures_excused_by_crash(),
        };
        match result {
            Ok(()) => outcome.unanswered = self.unanswered(),
            Err(error) => {
                if let RunError::Node(failure) = error {
                    let log = failure.stderr.iter().map(String::as_str);
                    outcome.stop_log = self.cluster().conduct().sanitizers.without_legend(log);
                }
                // An error is ignored here: if standard output is closed, nobody can be told.
                let _ = self.record_stop(error);
            }
        }
        outcome
    }

    fn slow_node(&self, error: &RunError) -> Option<NodeName> {
        let RunError::Node(failure) = error else { return None };
        let ProtocolError::StepTimeout { activity, .. } = failure.error else { return None };
        // A supervised program cannot sleep in real time.
        let needs_cpu = activity == Activity::Computes || self.cluster().capabilities(failure.node).supervisor;
        needs_cpu.then_some(failure.node)
    }

    /// Returns the loop that may have used up a limit of real time, with the remedy.
    fn busy_wait_hint(&self, error: &RunError) -> Option<String> {
        let waits = &self.cluster().conduct().busy_waits;
        let (node, location) = match error {
            RunError::Limit(LimitReached::WallTime { busy: Some(node), .. }) => waits.get_key_value(node)?,
            RunError::Limit(LimitReached::WallTime { busy: None, .. }) => waits.first_key_value()?,
            _ => waits.get_key_value(&self.slow_node(error)?)?,
        };
        Some(format!(
            "{node} last waited without blocking {}; a sleep in that loop saves CPU time",
            on_one_line(location)
        ))
    }

    /// Judges the responses that clients have got, when the run cannot continue.
    fn judge_history_so_far(&mut self) -> Result<(), RunError> {
        // The command that was interrupted may be one that must fail.
        self.experiment.on_behalf_of(None, |experiment| {
            check_the_unchecked(experiment)?;
            if experiment.workloads().running.as_ref().is_some_and(|run| !run.workload.measures_the_end()) {
                check_so_far(experiment)?;
            }
            Ok(())
        })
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
        let workloads = self.experiment.tested_workloads();
        let mut services = self.cluster().services_used_by_default();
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
        self.experiment.cluster_mut().record(Event::Stopped { text, reason: error.stop_reason() })
    }

    /// Saves the stacks of programs, and prints those that may explain why the run cannot continue.
    pub fn print_stacks(&self, error: &RunError) {
        self.experiment.print_last_stacks(error);
    }

    /// Returns why the run cannot continue, in words for the user, with the command that was being executed.
    #[must_use]
    pub fn explain(&mut self, error: &RunError) -> String {
        let cluster = self.experiment.cluster();
        let services = &self.experiment.settings().services;
        let hint = services.describe(|| match error {
            RunError::Limit(_) | RunError::Interrupted | RunError::Cancelled => {
                cluster.flood().or_else(|| cluster.conduct().storm.as_ref().map(MessageStorm::with_hint))
            }
            RunError::Node(_) => cluster.node_with_certificate_error().map(|node| certificate_hint(cluster, node)),
            RunError::System(_) | RunError::Abandoned => None,
        });
        let hints = hint.into_iter().chain(services.describe(|| self.busy_wait_hint(error)));
        let hint: String = hints.map(|hint| format!("\n  {hint}")).collect();
        // A report that this shows gets no failure of its own, so the error must be one that fails the run.
        let error = self.experiment.system_mut().with_service_names(|cluster| match error {
            RunError::Node(_) => cluster.explain_by_sanitizers(&error.to_string()),
            _ => error.to_string(),
        });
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
        self.experiment.judge().unanswered(&self.script_name)
    }

    /// Returns the names of the checks and workloads that have held.
    pub fn passed_checks(&self) -> impl Iterator<Item = &'static str> {
        self.experiment.judge().passed_checks()
    }

    /// Returns how often a check has decided with evidence about the servers.
    #[must_use]
    pub fn judgments(&self) -> u64 {
        self.experiment.judge().judgments()
    }

    /// Returns the results of the checks so far.
    #[must_use]
    pub fn checks(&self) -> &CheckCounts {
        self.experiment.judge().counts()
    }

    /// Returns whether a check has failed so far.
    #[must_use]
    pub fn has_findings(&self) -> bool {
        !self.experiment.judge().failures().is_empty()
    }

    /// Returns the worst verdict so far.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.experiment.judge().verdict()
    }

    /// Returns the gaps and the notes so far.
    #[must_use]
    pub fn gaps(&self) -> &[Finding] {
        self.experiment.judge().gaps_and_notes()
    }
}
