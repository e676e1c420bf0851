//! Executes the commands of a script, one after the other, on an [`Experiment`].

mod activity;
mod first_election;
mod reruns;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use splitbrain_checker::workload::Service;
use splitbrain_core::base::{NodeName, Span, Time, Verdict};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::fault::UnusedFault;
use splitbrain_core::gap::{Gap, GapKind, Impact, WarningPolicy, verdict_with};
use splitbrain_core::trace::{Event, Observer, ScriptEvent, Sink, StopReason, Trace};
use splitbrain_core::wire::control::Revision;
use splitbrain_core::wire::supervisor::NOT_STARTED;
use splitbrain_core::wording::{NoEffect, RunWarning};
use splitbrain_protocols::{Consistency, Protocol};
use splitbrain_script::{Diagnostic, Nested, Phase};

use crate::check::{check_arguments, check_command, needs_leader};
use crate::command::{Script, Statement};
use crate::commands::concurrency::{end_operations, run_block};
use crate::commands::load::await_service;
use crate::commands::networks::faults_in_words;
use crate::commands::programs::detect_leader;
use crate::commands::stalls::check_stalled_node;
use crate::commands::workloads::{finish_workload, judge_so_far};
use crate::execution::{await_compared_outputs, await_consoles, execute, report_held_exits, settle};
use crate::final_gaps::{moved_file_gaps, report_final_gaps};
use crate::inspection::names;
use crate::membership::{check_join, deferred_node};
use crate::output::{PlainOutput, SnapshotOutput, Warnings, shows_warnings_twice};
use crate::run::first_election::await_first_election;
use crate::service_check::{check_listed_services, check_roles, check_service};
use crate::state::{
    DEFAULT_SEED, Evidence, Experiment, GapLog, PendingWhen, ScriptFinding, ServiceGoal, Settings,
    UnansweredOperations, WorkloadRun, certificate_hint,
};
use crate::summary::LinkFaults;
use crate::transcript::Transcript;
use splitbrain_orchestrator::{Interruption, MessageStorm, Quoted, RunError, ServerProgram, SimulatedCluster, Spawner};

/// The most nodes that are started together if each joins by a command of its own.
const JOINS_TOGETHER: usize = 16;

/// The form of the output on standard output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputForm {
    /// Only what commands print.
    Plain,
    /// Every command with its time and its effects.
    Transcript,
}

/// What happens to the rest of a script after a finding, such as an expectation that failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnFinding {
    /// The run continues, and fails at its end.
    Continue,
    /// The rest of the script is not executed.
    SkipRest,
}

/// How a command of the prompt has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommandProgress {
    /// It has done all of its work.
    Finished,
    /// Ctrl-C has ended it.
    Cancelled {
        /// The virtual time that has passed in the command.
        after: Span,
    },
}

/// The options of a run.
pub struct RunOptions {
    /// The seed of the command line. It takes precedence over the seed of the script.
    pub seed: Option<u64>,
    /// The protocol of the command line. It takes precedence over the protocols of the script.
    pub protocol: Option<&'static Protocol>,
    /// The form of the output on `out`.
    pub form: OutputForm,
    /// Whether snapshots are written to `out` too.
    pub snapshots: SnapshotOutput,
    /// Whether the run continues after a finding.
    pub on_finding: OnFinding,
    /// Starts nodes, as processes or in memory.
    pub spawner: Box<dyn Spawner>,
    /// Tells the run when to stop early.
    pub interruption: Interruption,
    /// Standard output.
    pub out: Sink,
    /// Standard error.
    pub err: Sink,
}

impl RunOptions {
    /// Returns the options of a run that prints nothing, and in which the script chooses the seed and the protocol.
    #[must_use]
    pub fn silent(spawner: Box<dyn Spawner>, interruption: &Interruption) -> Self {
        Self {
            seed: None,
            protocol: None,
            form: OutputForm::Plain,
            snapshots: SnapshotOutput::Printed,
            on_finding: OnFinding::Continue,
            spawner,
            interruption: interruption.clone(),
            out: Sink::new("standard output", std::io::sink()),
            err: Sink::new("standard error", std::io::sink()),
        }
    }
}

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
    /// The consistency that the servers promise to clients, if no command of the script has checked the answers. `None`
    /// also if the script damaged too many disks for any promise, or if the run stopped before its end.
    pub unjudged_promise: Option<Consistency>,
    /// The first storm of messages, if there was one. It comes before whatever has stopped the run.
    pub storm: Option<MessageStorm>,
    /// The checks on which the verdict rests.
    pub checks: CheckCounts,
    /// The checks that `verify all` has skipped, each with the reason.
    #[serde(skip)]
    pub omitted_checks: BTreeMap<&'static str, String>,
    /// What the run could not test, and its other warnings.
    pub gaps: Vec<Gap>,
    /// The number of messages among servers and services.
    pub server_messages: u64,
    /// The built-in services that servers have used, and that implement what clients asked of the servers.
    pub tested_services: BTreeSet<NodeName>,
    /// Whether the run could differ under another [`Revision`] of the built-in protocols, and for no other reason.
    /// A run in real time can differ at random.
    pub depends_on_revision: bool,
    /// Whether a role has waited for the first election, which it does under no earlier [`Revision`].
    pub has_awaited_election: bool,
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
}

impl ScriptOutcome {
    /// Notes that the output of the run is compared with a golden file, which therefore rests on what was cut off.
    pub fn note_golden_file(&mut self) {
        for gap in &mut self.gaps {
            if gap.kind == GapKind::TruncatedOutput {
                gap.impact = Impact::Undecided;
            }
        }
        self.verdict = verdict_with(self.verdict, &self.gaps, WarningPolicy::Allow);
    }
}

/// Runs a whole script, and reports every error to the user. `observers` also get the events of the trace.
pub fn run_script(script: &Script, options: RunOptions, observers: Vec<Box<dyn Observer>>) -> ScriptOutcome {
    run_script_with_promises(script, options, observers, BTreeMap::new())
}

/// Runs a whole script as [`run_script`] does, with [other checks](Runner::set_promises) in `verify all`.
pub fn run_script_with_promises(
    script: &Script,
    options: RunOptions,
    observers: Vec<Box<dyn Observer>>,
    promises: BTreeMap<&'static str, bool>,
) -> ScriptOutcome {
    run_configured(script, options, observers, move |runner| runner.set_promises(&promises))
}

/// Runs a whole script as [`run_script`] does, with the rules of `revision` in the built-in servers. The trace of an
/// earlier revision cannot be replayed.
pub fn run_script_in_revision(
    script: &Script,
    options: RunOptions,
    observers: Vec<Box<dyn Observer>>,
    revision: Revision,
) -> ScriptOutcome {
    run_configured(script, options, observers, |runner| runner.experiment.cluster.revision = revision)
}

fn run_configured(
    script: &Script,
    options: RunOptions,
    observers: Vec<Box<dyn Observer>>,
    configure: impl FnOnce(&mut Runner),
) -> ScriptOutcome {
    let (err, on_finding) = (options.err.clone(), options.on_finding);
    let mut runner = Runner::new(options, &script.source_name);
    configure(&mut runner);
    for observer in observers {
        runner.add_observer(observer);
    }
    run_to_end(runner, script, on_finding, &err)
}

fn run_to_end(mut runner: Runner, script: &Script, on_finding: OnFinding, err: &Sink) -> ScriptOutcome {
    let _run = runner.cluster().interruption.waits().begin_run();
    let result = runner.with_reruns(|runner| {
        runner.prepare(&script.statements);
        runner.run_all(script, on_finding)?;
        runner.end()
    });
    let has_reader_left = matches!(&result, Err(RunError::System(error)) if error.is_closed_output());
    let outcome = runner.outcome(&result);
    if !has_reader_left && let Some(reason) = outcome.stopped.as_ref() {
        // An error is ignored here: if standard error is closed, nobody can be told.
        let _ = err.line(format_args!("error: {reason}"));
    }
    if let Err(error) = &result {
        runner.print_stacks(error);
    }
    outcome
}

/// A call that has changed a run.
type RunnerCall = Box<dyn Fn(&mut Runner) -> Result<(), RunError>>;

/// Executes commands, one after the other. A public method that changes the run must do so through `run/reruns.rs`.
pub struct Runner {
    experiment: Experiment,
    script_name: String,
    /// Set once [`Runner::warn_of_absent_majority`] has done its check.
    has_checked_majority: bool,
    /// The choices of the command line.
    seed: Option<u64>,
    protocol: Option<&'static Protocol>,
    /// What another attempt has to repeat. `None` if there can be none, and during a call.
    calls: Option<Vec<RunnerCall>>,
}

impl Runner {
    /// Creates a runner for a run that has not begun.
    #[must_use]
    pub fn new(options: RunOptions, script_name: &str) -> Self {
        let RunOptions { seed, protocol, form, snapshots, on_finding: _, spawner, interruption, out, err } = options;
        let (mut trace, gaps) = (Trace::default(), GapLog::new(err.clone(), script_name));
        // A transcript contains the warnings too. On a terminal the user would see them twice.
        if form == OutputForm::Plain || !shows_warnings_twice(&out, &err) {
            trace.add(Box::new(Warnings::new(err, script_name, gaps.source.clone())));
        }
        match form {
            OutputForm::Plain => trace.add(Box::new(PlainOutput::new(out, snapshots))),
            OutputForm::Transcript => trace.add(Box::new(Transcript::new(out, snapshots))),
        }
        // An earlier run may have left its position.
        interruption.waits().note_line(0);
        interruption.waits().note_time(Time(0));
        let calls = spawner.loops().is_some().then(Vec::new);
        let cluster = SimulatedCluster::new(seed.unwrap_or(DEFAULT_SEED), spawner, trace, interruption);
        let experiment = Experiment::new(cluster, Settings::new(seed, protocol), gaps);
        Self { experiment, script_name: script_name.to_owned(), has_checked_majority: false, seed, protocol, calls }
    }

    /// Adds checks to `verify all` (`true`) and takes others from it, by name.
    pub fn set_promises(&mut self, promises: &BTreeMap<&'static str, bool>) {
        self.configure(promises, |experiment, promises| experiment.settings.promises.clone_from(promises));
    }

    /// Stops publishing the position of the run. The threads of a search would contend for it at every step.
    pub fn hide_position(&mut self) {
        self.experiment.cluster.hides_position = true;
    }

    /// Adds an observer of the trace.
    pub fn add_observer(&mut self, observer: Box<dyn Observer>) {
        self.experiment.cluster.trace.add(observer);
    }

    /// Collects what must be known before the first command runs: the members, and the largest delay, from which
    /// timeouts are computed.
    pub fn prepare(&mut self, statements: &[Statement]) {
        self.configure(statements, Self::prepare_experiment);
    }

    fn prepare_experiment(experiment: &mut Experiment, statements: &[Statement]) {
        for statement in statements.iter().flat_map(Statement::and_nested) {
            statement.action.prepare(&mut experiment.settings);
        }
        let Experiment { evidence, settings, cluster, .. } = experiment;
        cluster.may_have_disks = settings.wants_disks;
        cluster.follows_startup_output = settings.compares_outputs;
        cluster.crashes_at_calls.append(&mut settings.crashes_at_calls);
        // Evidence proves something only if it covers the whole run, so the observers are added before the first node
        // starts or not at all.
        if settings.wants_evidence && evidence.is_none() && cluster.node_names().is_empty() {
            *evidence = Some(Evidence::begin(cluster));
        }
        if settings.counts_messages && cluster.node_names().is_empty() {
            cluster.sent_messages.get_or_insert_default();
        }
    }

    /// Returns the error in a command under the protocols that servers run now, if there is one.
    #[must_use]
    pub fn check(&self, statement: &Statement) -> Option<Diagnostic> {
        let error = check_arguments(statement).or_else(|| check_join(&self.experiment, statement));
        let Settings { server_program, services, members, role_servers, .. } = &self.experiment.settings;
        let error = error.or_else(|| check_service(statement, server_program.spec(), services));
        let error = error
            .or_else(|| check_stalled_node(statement, services))
            .or_else(|| check_listed_services(statement, services));
        let error = error.or_else(|| check_roles(statement, services, members, role_servers.is_some()));
        error.or_else(|| match self.experiment.settings.server_program {
            ServerProgram::Protocol(_) => check_command(statement, &self.experiment.settings.protocols),
            // The roles and message types of a user's own program are unknown.
            ServerProgram::User(_) => None,
        })
    }

    /// Returns the line with which a script does what this command does now, if that is another line. A script allows
    /// for its delays from the beginning, but the nodes of this run have started without knowing of this one.
    #[must_use]
    pub fn line_without_lookahead(&self, statement: &Statement) -> Option<String> {
        let known = &self.experiment.settings;
        let mut ahead = Settings::default();
        for one in statement.and_nested() {
            one.action.prepare(&mut ahead);
        }
        let is_larger =
            ahead.largest_link_delay > known.largest_link_delay || ahead.largest_disk_delay > known.largest_disk_delay;
        let is_late = known.timeout.is_none() && !self.experiment.servers.is_empty();
        (is_larger && is_late).then(|| format!("{} lookahead=off", statement.canonical()))
    }

    /// Returns the node that a command joins, if the command must be prepared together with the joins that follow it.
    #[must_use]
    pub fn deferred_node(&self, statement: &Statement) -> Option<NodeName> {
        deferred_node(&self.experiment, statement)
    }

    /// Executes one [prepared](Self::prepare) command, and then everything that is due at the same instant.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn run(&mut self, statement: &Statement) -> Result<(), RunError> {
        self.perform(statement, |runner, statement| runner.run_followed_by(statement, None))
    }

    /// Executes a command as [`run`](Self::run) does, and lets Ctrl-C end it if it waits. Operations and workloads that
    /// it has begun continue. Commands that start nodes cannot be cancelled: later commands rely on these nodes.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn run_until_cancelled(&mut self, statement: &Statement) -> Result<CommandProgress, RunError> {
        let (interruption, begin) = (self.cluster().interruption.clone(), self.cluster().now());
        interruption.waits().reset_notice_delay();
        let _run = interruption.waits().begin_run();
        if statement.and_nested().all(takes_time) {
            interruption.cancellation().allow();
        }
        self.experiment.cluster.attempts.is_interactive = true;
        let result = self.perform(statement, |runner, statement| {
            runner.run(statement)?;
            runner.experiment.report_sanitizer_gaps()
        });
        if !interruption.cancellation().forbid() {
            return result.map(|()| CommandProgress::Finished);
        }
        self.experiment.cluster.attempts.was_cancelled = true;
        // A check that Ctrl-C has ended returns no error: it is undecided.
        if !matches!(result, Err(RunError::Cancelled)) {
            result?;
        }
        let experiment = &mut self.experiment;
        experiment.set_current(Some((statement.place.line, statement.canonical())));
        settle(experiment)?;
        let now = experiment.cluster.now();
        experiment.warn(&RunWarning::Cancelled(now))?;
        experiment.cluster.record(ScriptEvent::Settled)?;
        Ok(CommandProgress::Cancelled { after: now - begin })
    }

    /// Executes a command, and then everything that is due at the same instant. `next` is the following command, if it
    /// is known: consecutive `async` commands may be settled together.
    fn run_followed_by(&mut self, statement: &Statement, next: Option<&Statement>) -> Result<(), RunError> {
        let phase = statement.command.phase;
        if phase == Phase::End {
            return Ok(());
        }
        self.experiment.note_origin(statement);
        // In a fault period, a search puts its own commands between the script's.
        if !statement.action.facts().may_precede_expected_exit && !self.experiment.fault_periods.is_open {
            report_held_exits(&mut self.experiment)?;
        }
        // `cluster` may still choose the seed, so it records the beginning itself.
        if phase.is_step() {
            self.experiment.begin()?;
        }
        if phase == Phase::BlockEnd {
            // The transcript shows `end` after the lines of its block, so `run_block` records it.
            self.experiment.set_current(Some((statement.place.line, statement.canonical())));
        } else if let Some(lines) = &mut self.experiment.block {
            lines.push(statement.clone());
            return Ok(());
        } else {
            self.experiment.begin_command(statement)?;
        }
        let _wait = self.cluster().interruption.begin_wait(|| {
            format!(
                "`{}` ({}:{})",
                Quoted::new(statement.canonical().as_bytes()),
                self.script_name,
                statement.place.line
            )
        });
        self.warn_of_absent_majority(statement)?;
        // Servers that use TCP or UDP do not report their roles, so the leader is determined again for each command
        // that needs it.
        if self.experiment.settings.leader_command.is_some() && statement.and_nested().any(needs_leader) {
            detect_leader(&mut self.experiment)?;
        }
        await_first_election(&mut self.experiment, statement)?;
        let begin = self.cluster().now();
        execute(&mut self.experiment, statement)?;
        self.experiment.election_wait.has_script_waited |= takes_time(statement) && self.cluster().now() > begin;
        // In a fault period the next fault must be able to interrupt what a typed line has started.
        if !self.experiment.fault_periods.is_open {
            await_consoles(&mut self.experiment)?;
        }
        // In a real-time run, consecutive `async` commands are settled together, so that their clients work at
        // the same time. Every other command finds all earlier operations begun.
        let begins_operation = |statement: &Statement| statement.command.nested == Some(Nested::Operation);
        let is_one_of_several = begins_operation(statement) && next.is_some_and(begins_operation);
        if !(is_one_of_several && self.experiment.cluster.may_delay_events()) {
            settle(&mut self.experiment)?;
        }
        self.experiment.report_checked_gaps()?;
        self.experiment.cluster.record(ScriptEvent::Settled)
    }

    /// Executes all commands. With [`OnFinding::SkipRest`] it stops after the first finding.
    fn run_all(&mut self, script: &Script, on_finding: OnFinding) -> Result<(), RunError> {
        let statements = &script.statements;
        self.report_gaps(script.warnings.gaps())?;
        if statements.is_empty() {
            self.report_gaps([Gap::warning(GapKind::NoEvidence, "the script contains no commands")])?;
        }
        // The index of the first command that `start_together` has not examined yet.
        let mut unseen = 0;
        for (index, statement) in statements.iter().enumerate() {
            if index == unseen {
                unseen += self.start_together(&statements[index..]).max(1);
            }
            let next = statements.get(index + 1);
            self.run_followed_by(statement, next)?;
            if on_finding == OnFinding::SkipRest
                && self.has_findings()
                && let Some(next) = next
            {
                if let Some((err, script)) = self.experiment.error_output() {
                    let line = next.place.line;
                    err.line(format_args!("stopped: {script}:{line}: skipping the rest of the script (--fail-fast)"))?;
                }
                break;
            }
        }
        Ok(())
    }

    /// Starts the processes of several nodes at once, if `statements` begins with commands that each join a node.
    /// Returns the number of these commands, at most [`JOINS_TOGETHER`].
    ///
    /// Only included protocols start early. User programs start when they join, because they may build
    /// themselves at their start, or share a resource.
    fn start_together(&mut self, statements: &[Statement]) -> usize {
        let joining = statements.iter().map_while(|statement| statement.action.facts().joins).take(JOINS_TOGETHER);
        let joining: Vec<_> = joining.collect();
        let Experiment { cluster, settings, .. } = &mut self.experiment;
        let known = cluster.node_names();
        let new: BTreeSet<_> = joining.iter().copied().filter(|name| !known.contains(name)).collect();
        if new.len() > 1
            && let program @ ServerProgram::Protocol(_) = &settings.server_program
        {
            // An error is ignored here, because the command that joins the node runs into it again.
            let _ = cluster.prepare(&Vec::from_iter(new), program);
        }
        joining.len()
    }

    /// Warns if no majority of the members has joined when time first passes, because nothing can be decided until
    /// then.
    fn warn_of_absent_majority(&mut self, statement: &Statement) -> Result<(), RunError> {
        let lets_time_pass = statement.and_nested().any(takes_time);
        if !lets_time_pass || std::mem::replace(&mut self.has_checked_majority, true) {
            return Ok(());
        }
        let (joined, members) = (&self.experiment.servers, self.experiment.members());
        if self.experiment.consistency() == Consistency::Eventual
            || members.is_empty()
            || joined.len() * 2 > members.len()
        {
            return Ok(());
        }
        let later: Vec<_> = members.iter().filter(|member| !joined.contains(member)).copied().collect();
        let (later, count) = (names(&later), members.len());
        self.experiment.warn(&RunWarning::MajorityJoinsLater(count, later))
    }

    /// Waits for all operations and the workload, warns of faults without effect, and ends all nodes and the trace.
    ///
    /// # Errors
    /// If the run cannot continue, or if a user's program had died unnoticed or did not exit as it should.
    pub fn end(&mut self) -> Result<(), RunError> {
        self.with_reruns(Self::end_attempt)
    }

    fn end_attempt(&mut self) -> Result<(), RunError> {
        let experiment = &mut self.experiment;
        let _wait = experiment.cluster.interruption.begin_wait(|| match &experiment.workloads.running {
            Some(run) => {
                format!("the workload {}: requests until {} s, final requests, check", run.kind.name, run.until)
            }
            None => "the last operations to finish and the nodes to exit".to_owned(),
        });
        experiment.set_current(None);
        experiment.begin()?;
        if experiment.block.is_some() {
            run_block(experiment)?;
        }
        await_consoles(experiment)?;
        await_compared_outputs(experiment)?;
        end_operations(experiment)?;
        finish_workload(experiment)?;
        report_held_exits(experiment)?;
        // Faults may have an effect until the last operation ends, so they are checked after it.
        let mut unused = unused_conditions(experiment);
        unused.extend(experiment.cluster.unused_faults());
        unused.sort_by_key(|unused| unused.line);
        experiment.warn_of_unused(unused)?;
        report_final_gaps(experiment)?;
        let hints = experiment.hints.take_rest(&experiment.cluster);
        experiment.report_gaps(hints)?;
        let silent = experiment.cluster.confirm_starts()?;
        if !silent.is_empty() {
            let silent = experiment.settings.services.describe(|| names(&silent));
            let text = format!("the run ended without a response to `init` from {silent}");
            experiment.report_gap(Gap::warning(GapKind::Other, text))?;
        }
        experiment.report_last_gaps()?;
        // An undecided run has saved no stacks yet, and a process may have crashed since the last finding.
        if self.verdict() != Verdict::Passed {
            self.experiment.print_stacks("", false);
        }
        self.shut_down()?;
        let moved_files = moved_file_gaps(&self.experiment);
        self.experiment.report_gaps(moved_files)?;
        // Programs may have written more while they exited.
        self.experiment.report_sanitizer_gaps()
    }

    /// Ends all nodes and the trace, without waiting for anything.
    ///
    /// # Errors
    /// If a user's program had died unnoticed or did not exit as it should.
    pub fn shut_down(&mut self) -> Result<(), RunError> {
        self.experiment.cluster.shut_down()
    }

    /// Returns the result of a run that has [ended](Self::end), or that has stopped with an error.
    pub fn outcome(&mut self, result: &Result<(), RunError>) -> ScriptOutcome {
        // Errors are ignored here: if standard error is closed, nobody can be told. The error of a node needs no hints,
        // because it shows the log.
        if matches!(result, Err(RunError::Limit(_) | RunError::Interrupted)) {
            let hints = self.experiment.hints.take_rest(&self.experiment.cluster);
            let _ = self.report_gaps(hints);
        }
        // What the error shows needs no warning.
        let stopped = result.as_ref().err().map(|error| self.explain(error));
        let _ = self.experiment.report_last_gaps();
        let mut outcome = ScriptOutcome {
            verdict: self.verdict(),
            findings: self.experiment.reports.findings.clone(),
            stopped,
            stop_log: Vec::new(),
            stop_reason: result.as_ref().err().map(RunError::stop_reason),
            unanswered: None,
            unjudged_promise: None,
            storm: self.cluster().conduct.storm.clone(),
            checks: self.checks().clone(),
            omitted_checks: self.experiment.reports.checks.omissions().clone(),
            gaps: self.gaps().to_vec(),
            server_messages: self.cluster().endpoints.server_messages,
            tested_services: self.tested_services(),
            depends_on_revision: self.cluster().depends_on_revision && !self.cluster().goes_by_wall_clock(),
            has_awaited_election: self.experiment.election_wait.has_waited,
            is_debuggable: self.is_debuggable(result.as_ref().err()),
            uses_real_time: self.cluster().goes_by_wall_clock(),
            unacknowledged_workloads: self.experiment.reports.unacknowledged_workloads,
            failures_excused_by_crash: self.experiment.reports.failures_excused_by_crash,
        };
        match result {
            Ok(()) => {
                outcome.unanswered = self.unanswered();
                outcome.unjudged_promise = self.unjudged_promise();
            }
            Err(error) => {
                if let RunError::Node(failure) = error {
                    let log = failure.stderr.iter().map(String::as_str);
                    outcome.stop_log = self.cluster().conduct.sanitizers.without_legend(log);
                }
                outcome.verdict = outcome.verdict.max(error.verdict());
                // An error is ignored here: if standard output is closed, nobody can be told.
                let _ = self.record_stop(error);
            }
        }
        outcome
    }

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

    fn tested_services(&self) -> BTreeSet<NodeName> {
        let (mut services, tested) = (self.cluster().used_services(), &self.experiment.reports.tested_workloads);
        services.retain(|service| tested.iter().any(|workload| Service::implements(*service, workload)));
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
                cluster.flood().or_else(|| cluster.conduct.storm.as_ref().map(MessageStorm::with_hint))
            }
            RunError::Node(_) => cluster.node_with_certificate_error().map(|node| certificate_hint(cluster, node)),
            RunError::System(_) | RunError::Abandoned => None,
        });
        let hint = hint.map_or_else(String::new, |hint| format!("\n  {hint}"));
        let error = services.describe(|| self.experiment.cluster.conduct.sanitizers.explain(&error.to_string()));
        match self.experiment.current() {
            Some((line, text)) => {
                let text = Quoted::new(text.as_bytes());
                let origin = self.experiment.origin_note().map(|note| format!("\n  {note}")).unwrap_or_default();
                format!("{error}{hint}\n  while executing {}:{line}: {text}{origin}", self.script_name)
            }
            None => format!("{error}{hint}\n  at the end of the run"),
        }
    }

    /// Returns the number of events that nodes have handled so far: control messages, messages and timers. All outputs
    /// of a node in response to an event belong to that event.
    #[must_use]
    pub fn events(&self) -> u64 {
        self.experiment.cluster.step_count()
    }

    /// Returns the operations so far that were not answered, and that the script did not expect to fail. Returns `None`
    /// if there are none.
    #[must_use]
    pub fn unanswered(&self) -> Option<UnansweredOperations> {
        let lines = &self.experiment.reports.unanswered;
        let first = format!("{}:{}", self.script_name, lines.iter().min()?);
        Some(UnansweredOperations { count: lines.len() as u64, first })
    }

    /// Returns the consistency that servers promise to clients, unless a command has checked the answers or the script
    /// has damaged too many disks for any promise. Servers that use TCP promise nothing, and other clients write there.
    fn unjudged_promise(&self) -> Option<Consistency> {
        let experiment = &self.experiment;
        let has_network = experiment.settings.server_program.networked().is_some();
        if has_network || experiment.reports.has_judged_answers || experiment.has_lost_disks() {
            return None;
        }
        Some(experiment.consistency())
    }

    /// Collects evidence from the beginning of the run, although no command needs it yet. The prompt does this, because
    /// `verify` or `expect messages` may be typed later.
    pub fn expect_verify(&mut self) {
        self.configure(&(), |Experiment { settings, .. }, ()| {
            settings.wants_evidence = true;
            settings.counts_messages = true;
            settings.counts_since_operations = true;
        });
    }

    /// Simulates the disks of supervised servers from their start, although no command needs that yet. The prompt and
    /// searches do this, because they do not know their later commands.
    pub fn expect_disk_faults(&mut self, may_fail_reads: bool) {
        self.configure(&may_fail_reads, |Experiment { settings, cluster, .. }, may_fail_reads| {
            (settings.wants_disks, cluster.may_have_disks) = (true, true);
            settings.may_fail_reads |= may_fail_reads;
        });
    }

    /// Returns the faults that are in force on links.
    #[must_use]
    pub fn link_faults(&self) -> LinkFaults {
        let links = self.experiment.cluster.link_states();
        let in_words = links.into_iter().map(|(ends, state)| (ends, faults_in_words(&state)));
        in_words.filter(|(_, faults)| !faults.is_empty()).collect()
    }

    /// Returns the cluster.
    #[must_use]
    pub fn cluster(&self) -> &SimulatedCluster {
        &self.experiment.cluster
    }

    /// Returns whether a client has an operation that has not ended.
    #[must_use]
    pub fn is_busy(&self, client: NodeName) -> bool {
        self.experiment.operations.is_busy(client)
    }

    /// Returns whether a client may ask any server.
    #[must_use]
    pub fn has_server(&self, client: NodeName) -> bool {
        !self.experiment.servers_of(client).is_empty()
    }

    /// Returns the running workload.
    #[must_use]
    pub fn workload(&self) -> Option<&WorkloadRun> {
        self.experiment.workloads.running.as_ref()
    }

    /// Does what `probe` does, but returns whether it has passed instead of failing the run.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn await_service(&mut self, goal: &ServiceGoal, limit: Span) -> Result<bool, RunError> {
        self.perform(&(goal.clone(), limit), |runner, (goal, limit)| {
            Ok(runner.workload().is_some() && await_service(&mut runner.experiment, goal, *limit)?.is_none())
        })
    }

    /// Returns whether a workload runs whose answers can be checked before its end.
    #[must_use]
    pub fn judges_workload_so_far(&self) -> bool {
        self.experiment.workloads.running.as_ref().is_some_and(|run| !run.workload.measures_the_end())
    }

    /// Reports a finding if the running workload has got an answer that is impossible whatever follows.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn judge_workload_so_far(&mut self) -> Result<(), RunError> {
        self.perform(&(), |runner, ()| judge_so_far(&mut runner.experiment))
    }

    /// Returns the names of the checks and workloads that have held.
    pub fn passed_checks(&self) -> impl Iterator<Item = &'static str> {
        self.experiment.reports.passed_checks.iter().copied()
    }

    /// Returns how often a check has decided with evidence about the servers.
    #[must_use]
    pub fn judgments(&self) -> u64 {
        self.experiment.reports.checks.judgments()
    }

    /// Returns the results of the checks so far.
    #[must_use]
    pub fn checks(&self) -> &CheckCounts {
        self.experiment.reports.checks.counts()
    }

    /// Returns whether a check has failed so far.
    #[must_use]
    pub fn has_findings(&self) -> bool {
        !self.experiment.reports.findings.is_empty()
    }

    /// Returns the worst verdict so far.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let of_checks = if self.has_findings() { Verdict::Failed } else { Verdict::Passed };
        verdict_with(of_checks, self.gaps(), WarningPolicy::Allow)
    }

    /// Returns what the run could not test so far.
    #[must_use]
    pub fn gaps(&self) -> &[Gap] {
        &self.experiment.gaps.listed
    }

    /// Forgets all gaps but the first `count`, because their command will not be in the script.
    pub fn truncate_gaps(&mut self, count: usize) {
        self.configure(&count, |experiment, count| experiment.gaps.truncate(*count));
    }

    /// Reports gaps that were found outside the run, such as in the text of its script.
    ///
    /// # Errors
    /// If standard error cannot be written.
    pub fn report_gaps(&mut self, gaps: impl IntoIterator<Item = Gap>) -> Result<(), RunError> {
        self.perform(&Vec::from_iter(gaps), |runner, gaps| runner.experiment.report_gaps(gaps.clone()))
    }
}

/// Returns whether a command lets time pass for another reason than the start of a node.
fn takes_time(statement: &Statement) -> bool {
    match statement.command.phase {
        Phase::Operation | Phase::TakesTime | Phase::BlockEnd => true,
        Phase::Setting | Phase::ClusterSetup | Phase::Step | Phase::Block | Phase::End => false,
    }
}

/// Returns a warning for each `when` command whose condition was never true.
fn unused_conditions(experiment: &Experiment) -> Vec<UnusedFault> {
    let unused = |when: &PendingWhen| {
        UnusedFault::new(when.statement.place.line, "when", NoEffect::NeverTrue(when.condition.to_string()))
    };
    experiment.conditions.values().map(unused).collect()
}
