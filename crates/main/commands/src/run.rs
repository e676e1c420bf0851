//! Executes commands, one after the other, on an [`Experiment`].
//!
//! This file prepares, checks and executes one command. The modules below run whole scripts, end a run, and report
//! its state and its outcome.

mod activity;
mod ending;
mod first_election;
pub(super) mod options;
mod orders;
pub(super) mod outcome;
mod reruns;
pub(super) mod scripts;

use std::collections::BTreeMap;

use splitbrain_core::base::{NodeName, Span, Time};
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::{Observer, ScriptEvent, Sink, Trace};
use splitbrain_core::wording::RunWarning;
use splitbrain_protocols::{Consistency, Protocol};
use splitbrain_script::{Claim, Diagnostic, Nested, Phase};
use splitbrain_system::{DEFAULT_SEED, Settings, names};

use crate::check::{check_arguments, check_command, needs_leader};
use crate::command::Statement;
use crate::commands::drive::Drive;
use crate::commands::leaders::detect_leader;
use crate::commands::load::await_service;
use crate::commands::stalls::check_stalled_node;
use crate::commands::workloads::check_so_far;
use crate::execution::{await_consoles, execute, execute_with, report_held_exits, role_of_line, settle};
use crate::membership::{check_join, deferred_node};
use crate::order_parser::OrderParser;
use crate::output::{PlainOutput, TranscriptExplanations, Warnings, shows_warnings_twice};
use crate::run::first_election::await_first_election;
use crate::run::options::{OnFinding, OutputForm, RunOptions};
use crate::service_check::{check_listed_services, check_roles, check_service};
use crate::start_lines::type_start_lines;
use crate::state::{Experiment, GapOutput, ServiceGoal};
use crate::transcript::Transcript;
use splitbrain_orchestrator::{Quoted, RunError, ServerProgram, SimulatedCluster};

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

/// What follows a command.
#[derive(Clone, Copy)]
enum Sequel<'s> {
    Command(&'s Statement),
    /// The script ends.
    Nothing,
    /// The commands come one by one, as at the prompt.
    Unknown,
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
    on_finding: OnFinding,
    /// Observers write to this, but flush it only at the end of a command.
    out: Sink,
    /// Present if the script has `drive`.
    order_parser: Option<OrderParser>,
    /// What another attempt has to repeat. `None` if there can be none, and during a call.
    calls: Option<Vec<RunnerCall>>,
}

impl Runner {
    /// Creates a runner for a run that has not begun.
    #[must_use]
    pub fn new(options: RunOptions, script_name: &str) -> Self {
        Self::for_statements(options, script_name, &[])
    }

    /// Creates a runner whose output suits these statements.
    fn for_statements(options: RunOptions, script_name: &str, statements: &[Statement]) -> Self {
        let RunOptions {
            seed,
            protocol,
            form,
            snapshots,
            on_finding,
            verbosity,
            has_golden_files,
            spawner,
            interruption,
            out,
            err,
        } = options;
        let mut trace = Trace::default();
        let mut gap_output = GapOutput::new(err.clone(), script_name, verbosity);
        gap_output.is_beside_output = shows_warnings_twice(&out, &err);
        // A transcript contains the warnings too. On a terminal the user would see them twice.
        let has_own_warnings = form == OutputForm::Plain || !gap_output.is_beside_output;
        if has_own_warnings {
            trace.add(Box::new(Warnings::new(err.clone(), script_name, gap_output.source.clone(), verbosity)));
        }
        match form {
            OutputForm::Plain => trace.add(Box::new(PlainOutput::for_script(out.clone(), snapshots, statements))),
            OutputForm::Transcript => trace.add(Box::new(Transcript::new(out.clone(), snapshots))),
        }
        if !has_own_warnings {
            trace.add(Box::new(TranscriptExplanations { out: out.clone(), err }));
        }
        // An earlier run may have left its position.
        interruption.waits().note_line(0);
        interruption.waits().note_time(Time(0));
        // Only a supervisor can abandon an attempt, so other runs need not remember their calls.
        let calls = if spawner.loops().is_some() { Some(Vec::new()) } else { None };
        let cluster = SimulatedCluster::new(seed.unwrap_or(DEFAULT_SEED), spawner, trace, interruption);
        let experiment = Experiment::new(cluster, Settings::new(seed, protocol), gap_output);
        let mut runner = Self {
            experiment,
            script_name: script_name.to_owned(),
            has_checked_majority: false,
            seed,
            protocol,
            on_finding,
            out,
            order_parser: None,
            calls,
        };
        if has_golden_files {
            runner.configure(&(), |experiment, ()| experiment.judge_mut().expect_golden_files());
        }
        runner
    }

    /// Adds checks to `verify all` (`true`) and takes others from it, by name.
    pub fn set_promises(&mut self, promises: &BTreeMap<&'static str, bool>) {
        self.configure(promises, |experiment, promises| experiment.settings_mut().promises.clone_from(promises));
    }

    /// Stops publishing the position of the run. The threads of a search would contend for it at every step.
    pub fn hide_position(&mut self) {
        self.experiment.cluster_mut().hide_position();
    }

    /// Adds an observer of the trace.
    pub fn add_observer(&mut self, observer: Box<dyn Observer>) {
        self.experiment.cluster_mut().add_observer(observer);
    }

    /// Collects what must be known before the first command runs: the members, and the largest delay, from which
    /// timeouts are computed.
    pub fn prepare(&mut self, statements: &[Statement]) {
        self.configure_runner(statements, |runner, statements| {
            Self::prepare_experiment(&mut runner.experiment, statements);
            // A search prepares the whole script first, and then each line again.
            if runner.order_parser.is_none() {
                runner.order_parser = OrderParser::of_script(statements, runner.protocol);
            }
        });
    }

    fn prepare_experiment(experiment: &mut Experiment, statements: &[Statement]) {
        for statement in statements {
            experiment.judge_mut().plan_line(statement.place.line, role_of_line(statement));
        }
        for statement in statements.iter().flat_map(Statement::and_nested) {
            statement.action.prepare(experiment.settings_mut());
            if let Some((_, operation)) = statement.action.operation() {
                experiment.settings_mut().note_key(&operation.key().to_string());
            }
            let facts = statement.action.facts();
            if let Some(Claim::Get { key, .. } | Claim::Store { key, .. }) = facts.claim {
                experiment.settings_mut().note_key(key);
            }
            // A `run` line may precede the seed, and the trace begins with both.
            if let Some(seed) = facts.seed {
                experiment.set_seed(seed);
            }
            // Responses are checked at the end of the run, if no command does that.
            experiment.settings_mut().wants_evidence |= statement.command.phase == Phase::Operation;
        }
        // Evidence proves something only if it covers the whole run, so the observers are added before the first node
        // starts or not at all.
        let has_nodes = !experiment.cluster().node_names().is_empty();
        if experiment.settings().wants_evidence && !has_nodes {
            experiment.system_mut().begin_evidence();
        }
        if !has_nodes {
            experiment.begin_journal();
        }
        let crashes = std::mem::take(&mut experiment.settings_mut().crashes_at_calls);
        let Settings { wants_disks, has_wipe_command, follows_calls, compares_outputs, counts_messages, .. } =
            *experiment.settings();
        let cluster = experiment.cluster_mut();
        if wants_disks {
            cluster.simulate_disks();
        }
        if has_wipe_command {
            cluster.expect_wipe();
        }
        if follows_calls {
            cluster.follow_calls();
        }
        if compares_outputs {
            cluster.follow_startup_output();
        }
        cluster.expect_crashes(crashes);
        if counts_messages && !has_nodes {
            cluster.count_messages();
        }
    }

    /// Returns the error in a command under the protocols that servers run now, if there is one.
    #[must_use]
    pub fn check(&self, statement: &Statement) -> Option<Diagnostic> {
        let Settings { server_program, services, members, role_servers, protocols, .. } = self.experiment.settings();
        check_arguments(statement)
            .or_else(|| check_join(&self.experiment, statement))
            .or_else(|| check_service(statement, server_program.spec(), services))
            .or_else(|| check_stalled_node(statement, services))
            .or_else(|| check_listed_services(statement, services))
            .or_else(|| check_roles(statement, services, members, role_servers.is_some()))
            .or_else(|| match server_program {
                ServerProgram::Protocol(_) => check_command(statement, protocols),
                // The roles and message types of a user's own program are unknown.
                ServerProgram::User(_) => None,
            })
    }

    /// Returns the command with `lookahead=off`, if a saved script needs that to repeat this run. A script derives its
    /// timeouts from all of its delays, but nodes at the prompt have started before this delay was known.
    #[must_use]
    pub fn line_without_lookahead(&self, statement: &Statement) -> Option<String> {
        let known = self.experiment.settings();
        let mut ahead = Settings::default();
        for one in statement.and_nested() {
            one.action.prepare(&mut ahead);
        }
        let is_larger =
            ahead.largest_link_delay > known.largest_link_delay || ahead.largest_disk_delay > known.largest_disk_delay;
        let is_late = known.timeout.is_none() && !self.experiment.system().joined_servers().is_empty();
        if is_larger && is_late { Some(format!("{} lookahead=off", statement.canonical())) } else { None }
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
        self.perform(statement, |runner, statement| runner.run_followed_by(statement, Sequel::Unknown))
    }

    /// Does what [`run`](Self::run) does, for the last command of a script. A `verify all` then ends all faults.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn run_last(&mut self, statement: &Statement) -> Result<(), RunError> {
        self.perform(statement, |runner, statement| runner.run_followed_by(statement, Sequel::Nothing))
    }

    /// Executes a command as [`run`](Self::run) does, and lets Ctrl-C end it if it waits. Operations and workloads that
    /// it has begun continue. Commands that start nodes cannot be cancelled: later commands rely on these nodes.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn run_until_cancelled(&mut self, statement: &Statement) -> Result<CommandProgress, RunError> {
        let interruption = self.cluster().interruption().clone();
        let begin = self.cluster().now();
        interruption.waits().reset_notice_delay();
        let _run = interruption.waits().begin_run();
        if statement.and_nested().all(takes_time) {
            interruption.cancellation().allow();
        }
        let result = self.perform(statement, |runner, statement| {
            runner.run(statement)?;
            runner.experiment.report_sanitizer_gaps()?;
            runner.experiment.report_raised_gaps()
        });
        let was_cancelled = interruption.cancellation().forbid();
        if !was_cancelled {
            return result.map(|()| CommandProgress::Finished);
        }
        self.experiment.cluster_mut().note_cancellation();
        // A check that Ctrl-C has ended returns no error: it is undecided.
        if !matches!(result, Err(RunError::Cancelled)) {
            result?;
        }
        let experiment = &mut self.experiment;
        experiment.set_current(Some((statement.place.line, statement.canonical_without_may())));
        settle(experiment)?;
        let now = experiment.cluster().now();
        experiment.warn(&RunWarning::Cancelled(now))?;
        experiment.cluster_mut().record(ScriptEvent::Settled)?;
        Ok(CommandProgress::Cancelled { after: now - begin })
    }

    /// Executes a command, and then everything that is due at the same instant.
    fn run_followed_by(&mut self, statement: &Statement, sequel: Sequel<'_>) -> Result<(), RunError> {
        let phase = statement.command.phase;
        if phase == Phase::End {
            return Ok(());
        }
        self.experiment.note_origin(statement);
        self.experiment.set_last_line(matches!(sequel, Sequel::Nothing));
        // In a fault period, a search puts its own commands between the script's.
        if !statement.action.facts().may_precede_expected_exit && !self.experiment.faults().is_in_period {
            report_held_exits(&mut self.experiment)?;
        }
        // `cluster` may still choose the seed, so it records the beginning itself.
        if phase.is_step() {
            self.experiment.begin()?;
        }
        if phase == Phase::BlockEnd {
            // The transcript shows `end` after the lines of its block, so `run_block` records it.
            self.experiment.set_current(Some((statement.place.line, statement.canonical_without_may())));
        } else if let Some(lines) = self.experiment.block_mut() {
            lines.push(statement.clone());
            return Ok(());
        } else {
            self.experiment.begin_command(statement)?;
        }
        self.execute_and_settle(statement, sequel)
    }

    /// Executes a command whose beginning is recorded. Waits first for the leader that it needs, and afterwards for its
    /// immediate effects.
    fn execute_and_settle(&mut self, statement: &Statement, sequel: Sequel<'_>) -> Result<(), RunError> {
        let _wait = self.cluster().interruption().begin_wait(|| {
            let text = statement.canonical_without_may();
            format!("`{}` ({}:{})", Quoted::new(text.as_bytes()), self.script_name, statement.place.line)
        });
        self.warn_of_absent_majority(statement)?;
        // Servers that use TCP or UDP do not report their roles, so the leader is determined again for each command
        // that needs it.
        if self.experiment.settings().polls_leader() && statement.and_nested().any(needs_leader) {
            detect_leader(&mut self.experiment)?;
        }
        await_first_election(&mut self.experiment, statement)?;
        let begin = self.cluster().now();
        if let Some(drive) = statement.action.downcast::<Drive>() {
            let test = execute_with(&mut self.experiment, statement, |experiment| drive.start(experiment, statement))?;
            self.follow_test(statement, &test)?;
        } else {
            execute(&mut self.experiment, statement)?;
        }
        self.experiment.roles_mut().election_wait.has_script_waited |=
            takes_time(statement) && self.cluster().now() > begin;
        // In a fault period the next fault must be able to interrupt what a typed line has started.
        if !self.experiment.faults().is_in_period {
            await_consoles(&mut self.experiment)?;
        }
        type_start_lines(&mut self.experiment)?;
        // In a real-time run, consecutive `async` commands are settled together, so that their clients work at
        // the same time. Every other command finds all earlier operations begun.
        let begins_operation = |statement: &Statement| statement.command.nested == Some(Nested::Operation);
        let is_one_of_several =
            begins_operation(statement) && matches!(sequel, Sequel::Command(next) if begins_operation(next));
        if !(is_one_of_several && self.experiment.cluster().may_delay_events()) {
            settle(&mut self.experiment)?;
        }
        self.experiment.cluster_mut().record(ScriptEvent::Settled)
    }

    /// Warns if no majority of the members has joined when time first passes, because nothing can be decided until
    /// then.
    fn warn_of_absent_majority(&mut self, statement: &Statement) -> Result<(), RunError> {
        let lets_time_pass = statement.and_nested().any(takes_time);
        if !lets_time_pass || self.has_checked_majority {
            return Ok(());
        }
        self.has_checked_majority = true;
        let joined = self.experiment.system().joined_servers();
        let members = self.experiment.system().members();
        if self.experiment.consistency() == Consistency::Eventual
            || members.is_empty()
            || joined.len() * 2 > members.len()
        {
            return Ok(());
        }
        let later: Vec<_> = members.iter().filter(|member| !joined.contains(member)).copied().collect();
        self.experiment.warn(&RunWarning::MajorityJoinsLater(members.len(), names(&later)))
    }

    /// Collects evidence from the beginning of the run, although no command needs it yet. The prompt does this, because
    /// `verify` or `expect messages` may be typed later.
    pub fn expect_verify(&mut self) {
        self.configure(&(), |experiment, ()| experiment.settings_mut().expect_any_check());
    }

    /// Simulates the disks of supervised servers from their start, although no command needs that yet. The prompt and
    /// searches do this, because they do not know their later commands.
    pub fn expect_disk_faults(&mut self, may_fail_reads: bool) {
        self.configure(&may_fail_reads, |experiment, may_fail_reads| {
            experiment.settings_mut().wants_disks = true;
            experiment.cluster_mut().simulate_disks();
            experiment.settings_mut().may_fail_reads |= may_fail_reads;
        });
    }

    /// Keeps a [log](splitbrain_orchestrator::Interceptor::log) of the calls between programs.
    pub fn log_calls(&mut self) {
        self.configure(&(), |experiment, ()| {
            experiment.settings_mut().follows_calls = true;
            experiment.cluster_mut().log_calls();
        });
    }

    /// Returns whether a health check has failed in the last `probe`.
    #[must_use]
    pub fn is_unhealthy(&self) -> bool {
        self.experiment.health_checks().has_failed()
    }

    /// Returns the servers that have joined and have not been removed.
    #[must_use]
    pub fn servers(&self) -> Vec<NodeName> {
        self.experiment.system().servers()
    }

    /// Returns those of them that checks compare.
    #[must_use]
    pub fn replicas(&self) -> Vec<NodeName> {
        self.experiment.system().replicas()
    }

    /// Returns whether an action is still repeated in the background.
    #[must_use]
    pub fn has_pending_actions(&self) -> bool {
        !self.experiment.actions().pending.is_empty()
    }

    /// Returns the cluster.
    #[must_use]
    pub fn cluster(&self) -> &SimulatedCluster {
        self.experiment.cluster()
    }

    /// Does what `probe` does, but returns whether it has passed instead of failing the run.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn await_service(&mut self, goal: &ServiceGoal, limit: Span) -> Result<bool, RunError> {
        self.perform(&(goal.clone(), limit), |runner, (goal, limit)| {
            if runner.workload().is_none() {
                return Ok(false);
            }
            let missing = await_service(&mut runner.experiment, goal, *limit)?;
            Ok(missing.is_empty())
        })
    }

    /// Returns whether a workload runs whose answers can be checked before its end.
    #[must_use]
    pub fn judges_workload_so_far(&self) -> bool {
        self.experiment.workloads().running.as_ref().is_some_and(|run| !run.workload.measures_the_end())
    }

    /// Reports a failure if the running workload has got an answer that is impossible whatever follows.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn judge_workload_so_far(&mut self) -> Result<(), RunError> {
        self.perform(&(), |runner, ()| check_so_far(&mut runner.experiment))
    }

    /// Forgets all gaps but the first `count`, because their command will not be in the script.
    pub fn truncate_gaps(&mut self, count: usize) {
        self.configure(&count, |experiment, count| experiment.judge_mut().truncate_gaps(*count));
    }

    /// Reports gaps that were found outside the run, such as in the text of its script.
    ///
    /// # Errors
    /// If standard error cannot be written.
    pub fn report_all(&mut self, gaps: impl IntoIterator<Item = Finding>) -> Result<(), RunError> {
        self.perform(&Vec::from_iter(gaps), |runner, gaps| runner.experiment.report_all(gaps.clone()))
    }
}

/// Returns whether a command lets time pass for another reason than the start of a node.
fn takes_time(statement: &Statement) -> bool {
    match statement.command.phase {
        Phase::Operation | Phase::TakesTime | Phase::BlockEnd => true,
        Phase::Setting | Phase::ClusterSetup | Phase::Step | Phase::Block | Phase::End => false,
    }
}
