//! The state of a run, which commands read and change.
//!
//! An [`Experiment`] holds the [`System`] and what only the script knows, such as its names and the `when` commands
//! that wait for their condition. Each part owns its facts. All output of commands goes through the methods in
//! `reports.rs`.
//!
//! Deliberately missing: functions that let time pass. They are in `execution.rs`, a layer above.

mod actions;
mod active_faults;
mod conclusions;
mod console_checks;
mod explanations;
mod failure_details;
mod findings;
mod fired_calls;
mod health_checks;
mod hidden_findings;
mod hints;
mod intercepts;
mod late_responses;
mod message_tally;
mod monitors;
mod operations;
mod origins;
mod output_tails;
mod program_choice;
mod reports;
mod restarts;
mod role_choices;
mod role_state;
mod service;
mod stacks;
mod workload;
mod workload_console;
mod workload_servers;

use std::collections::BTreeMap;

pub use actions::{ActionDefinition, ActionQueue, ActionTarget, MEMBER_PLACEHOLDER, Obstacle, PendingAction};
pub use console_checks::{ConsoleChecks, HeldExit};
pub use explanations::Explanations;
pub use findings::GapOutput;
pub use health_checks::{HealthCheck, HealthChecks};
pub use hints::{Hints, certificate_hint};
pub use intercepts::{InterceptCommand, Intercepts};
pub use message_tally::{MessageSource, MessageTally};
pub use operations::{NamedOperation, OperationCommand, Requirement, ScriptedOperations};
pub use program_choice::ProgramChoice;
pub use reports::{BufferedOutput, CommandName, CommandOutput, ExpectedFailure};
pub use restarts::PolicyRestarts;
pub use role_choices::{ChoicePurpose, Contradiction, RoleChoice, RoleChoices, ServerCondition, is_random};
pub use role_state::RoleState;
pub use service::{EachServes, MissingService, ProbePeriod, ServiceGoal};
pub use workload::{FinishedWorkload, LoadRequests, MAX_OF_ONE_KIND, Pace, WorkloadClient, WorkloadRun, Workloads};
pub use workload_console::WorkloadConsole;

use splitbrain_checker::history::Moment;
use splitbrain_core::base::log_target::SCRIPT;
use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::fault::UnusedFault;
use splitbrain_core::trace::{Event, ScriptEvent};
use splitbrain_core::wire::control::Control;
use splitbrain_core::wording::{NoEffect, RunWarning};
use splitbrain_protocols::Consistency;
use splitbrain_script::WhenCondition;

use crate::command::Statement;
use crate::judge::Judge;
use crate::state::reports::Reports;
use splitbrain_orchestrator::{RunError, ServerProgram, SimulatedCluster, StartConfig, WatchId};
use splitbrain_proxy::FaultId;
use splitbrain_system::{Settings, System};

/// A run in progress.
#[derive(Default)]
pub struct Experiment {
    system: System,
    roles: RoleState,
    operations: ScriptedOperations,
    /// The lines of the open `par` block.
    block: Option<Vec<Statement>>,
    workloads: Workloads,
    /// The `when` commands whose condition has not been true yet.
    conditions: BTreeMap<WatchId, PendingWhen>,
    consoles: ConsoleChecks,
    faults: FaultHistory,
    intercepts: Intercepts,
    upkeep: Upkeep,
    program_choice: ProgramChoice,
    judge: Judge,
    explanations: Explanations,
    monitor: Option<Monitor>,
    reports: Reports,
    gap_output: GapOutput,
    hints: Hints,
    has_begun: bool,
}

/// What an operator or a container runtime does to servers while time passes.
#[derive(Default)]
struct Upkeep {
    restarts: PolicyRestarts,
    actions: ActionQueue,
    health_checks: HealthChecks,
}

/// A `when` command whose condition has not been true yet.
pub struct PendingWhen {
    pub condition: WhenCondition,
    pub statement: Statement,
    /// The servers of the names in the condition. A later `let` does not change them for the command.
    pub names: BTreeMap<String, Vec<NodeName>>,
}

/// A function that runs after every event and every triggered command. It must not let time pass.
pub type Monitor = Box<dyn FnMut(&mut Experiment) -> Result<(), RunError>>;

/// What is known of the faults so far, beyond those in force.
#[derive(Debug, Default)]
pub struct FaultHistory {
    /// Whether the current command is between `nemesis begin` and `nemesis end`.
    pub is_in_period: bool,
    /// When a fault last began or ended.
    pub last_change: Option<Time>,
    /// When a fault other than an action was last injected.
    pub last_injection: Option<Time>,
}

impl Experiment {
    /// Creates a run on `cluster` that has not begun.
    pub fn new(cluster: SimulatedCluster, settings: Settings, gap_output: GapOutput) -> Self {
        Self { system: System::new(cluster, settings), gap_output, ..Self::default() }
    }

    /// Replaces an abandoned attempt by a run that has not begun. Returns the judge of that attempt.
    pub fn begin_next_attempt(&mut self, seed: u64, settings: Settings) -> Judge {
        let Self { system, judge, gap_output, .. } = std::mem::take(self);
        *self = Self::new(system.into_cluster().into_next_attempt(seed), settings, gap_output.for_next_attempt());
        judge
    }

    /// Records the seed in the trace, once. The seed cannot be changed afterwards.
    pub fn begin(&mut self) -> Result<(), RunError> {
        if self.has_begun {
            return Ok(());
        }
        self.has_begun = true;
        let seed = self.system.cluster().seed();
        self.system.cluster_mut().record(Event::Begun { seed })
    }

    /// Records in the trace that a command begins.
    pub fn begin_command(&mut self, statement: &Statement) -> Result<(), RunError> {
        let text = statement.canonical_without_may();
        log::info!(target: SCRIPT, "t={} line {}: {text}", self.system.cluster().now(), statement.place.line);
        self.system.cluster_mut().record(ScriptEvent::Command { line: statement.place.line, text: &text })?;
        self.set_current(Some((statement.place.line, text)));
        self.reports.details = None;
        Ok(())
    }

    /// Records in the trace that a check begins a step of its own.
    pub fn begin_stage(&mut self, text: &str) -> Result<(), RunError> {
        self.system.cluster_mut().record(ScriptEvent::Stage { text })
    }

    /// Drops the `when` commands whose condition was never true, and returns them as faults without effect.
    pub fn take_unused_conditions(&mut self) -> Vec<UnusedFault> {
        let unused = |when: PendingWhen| {
            let unused =
                UnusedFault::new(when.statement.place.line, "when", NoEffect::NeverTrue(when.condition.to_string()));
            UnusedFault { is_optional: when.statement.is_optional, ..unused }
        };
        std::mem::take(&mut self.conditions).into_values().map(unused).collect()
    }

    /// Sets the seed that the script chooses, unless the command line has one or the run has begun.
    pub fn set_seed(&mut self, seed: u64) {
        if !self.has_begun {
            let seed = self.system.settings().chosen_seed.unwrap_or(seed);
            self.system.cluster_mut().set_seed(seed);
        }
    }
}

/// The parts.
impl Experiment {
    pub fn system(&self) -> &System {
        &self.system
    }

    pub fn system_mut(&mut self) -> &mut System {
        &mut self.system
    }

    pub fn cluster(&self) -> &SimulatedCluster {
        self.system.cluster()
    }

    pub fn cluster_mut(&mut self) -> &mut SimulatedCluster {
        self.system.cluster_mut()
    }

    pub fn settings(&self) -> &Settings {
        self.system.settings()
    }

    pub fn settings_mut(&mut self) -> &mut Settings {
        self.system.settings_mut()
    }

    pub fn roles(&self) -> &RoleState {
        &self.roles
    }

    pub fn roles_mut(&mut self) -> &mut RoleState {
        &mut self.roles
    }

    pub fn operations(&self) -> &ScriptedOperations {
        &self.operations
    }

    pub fn operations_mut(&mut self) -> &mut ScriptedOperations {
        &mut self.operations
    }

    pub fn block(&self) -> Option<&[Statement]> {
        self.block.as_deref()
    }

    pub fn block_mut(&mut self) -> &mut Option<Vec<Statement>> {
        &mut self.block
    }

    pub fn workloads(&self) -> &Workloads {
        &self.workloads
    }

    pub fn workloads_mut(&mut self) -> &mut Workloads {
        &mut self.workloads
    }

    pub fn conditions(&self) -> &BTreeMap<WatchId, PendingWhen> {
        &self.conditions
    }

    pub fn conditions_mut(&mut self) -> &mut BTreeMap<WatchId, PendingWhen> {
        &mut self.conditions
    }

    pub fn consoles(&self) -> &ConsoleChecks {
        &self.consoles
    }

    pub fn consoles_mut(&mut self) -> &mut ConsoleChecks {
        &mut self.consoles
    }

    pub fn faults(&self) -> &FaultHistory {
        &self.faults
    }

    pub fn faults_mut(&mut self) -> &mut FaultHistory {
        &mut self.faults
    }

    pub fn intercepts(&self) -> &Intercepts {
        &self.intercepts
    }

    pub fn intercepts_mut(&mut self) -> &mut Intercepts {
        &mut self.intercepts
    }

    pub fn restarts(&self) -> &PolicyRestarts {
        &self.upkeep.restarts
    }

    pub fn restarts_mut(&mut self) -> &mut PolicyRestarts {
        &mut self.upkeep.restarts
    }

    pub fn actions(&self) -> &ActionQueue {
        &self.upkeep.actions
    }

    pub fn actions_mut(&mut self) -> &mut ActionQueue {
        &mut self.upkeep.actions
    }

    pub fn health_checks(&self) -> &HealthChecks {
        &self.upkeep.health_checks
    }

    pub fn health_checks_mut(&mut self) -> &mut HealthChecks {
        &mut self.upkeep.health_checks
    }

    pub fn program_choice(&self) -> &ProgramChoice {
        &self.program_choice
    }

    pub fn program_choice_mut(&mut self) -> &mut ProgramChoice {
        &mut self.program_choice
    }

    pub fn judge(&self) -> &Judge {
        &self.judge
    }

    pub fn judge_mut(&mut self) -> &mut Judge {
        &mut self.judge
    }

    pub fn explanations(&self) -> &Explanations {
        &self.explanations
    }

    pub fn explanations_mut(&mut self) -> &mut Explanations {
        &mut self.explanations
    }

    /// Returns the running workload, with the cluster to which it sends its requests.
    pub fn workload_and_cluster(&mut self) -> Option<(&mut WorkloadRun, &mut SimulatedCluster)> {
        Some((self.workloads.running.as_mut()?, self.system.cluster_mut()))
    }

    /// Returns the consistency model of servers that start from now on.
    pub fn consistency(&self) -> Consistency {
        self.system.consistency()
    }
}

/// Nodes.
impl Experiment {
    /// Returns whether the script has damaged so many disks that servers cannot keep their promises.
    pub fn has_lost_disks(&self) -> bool {
        let damaged = self
            .system
            .joined_servers()
            .iter()
            .filter(|server| self.system.cluster().has_damaged_disk(**server))
            .count();
        if damaged == 0 {
            return false;
        }
        match self.consistency() {
            Consistency::Eventual => true,
            // A server that has lost its whole disk knows it, and no longer votes: a majority of intact servers is
            // enough. A server with gaps on its disk still votes. Two majorities may have only this server in common,
            // so a single one is too many.
            Consistency::Consensus => {
                let cluster = self.system.cluster();
                let servers = self.system.joined_servers();
                let corrupt = servers.iter().filter(|server| cluster.has_corrupt_files(**server)).count();
                // A server with corrupt files may refuse to serve, but must not serve wrong data.
                let may_lose_data = if corrupt > 0 { damaged > 1 } else { damaged * 2 >= self.system.members().len() };
                may_lose_data || servers.iter().any(|server| cluster.has_gaps_on_disk(*server))
            }
        }
    }

    /// Tells the judge if the history has come this far with intact disks.
    pub fn note_intact_disks(&mut self) {
        if let Some(evidence) = self.system.evidence()
            && !self.has_lost_disks()
        {
            self.judge.note_intact_disks(Moment { number: evidence.position(), at: self.system.cluster().now() });
        }
    }

    /// Starts a node with the program that new servers run now.
    pub fn start(&mut self, node: NodeName) -> Result<(), RunError> {
        self.learn_agreement()?;
        let program = self.system.settings().server_program.clone();
        self.program_choice.note_start();
        self.start_with(node, &program)?;
        if node.is_server() && !self.system.cluster().has_program_disk(node) && self.program_choice.take_disk_option() {
            self.warn(&RunWarning::DiskModelIgnored(node))?;
        }
        self.learn_agreement()
    }

    /// Starts a dead server again, with the program and the options of its own `run` line.
    pub fn restart(&mut self, server: NodeName) -> Result<(), RunError> {
        self.learn_agreement()?;
        let program =
            self.system.cluster().program_of(server).unwrap_or(&self.system.settings().server_program).clone();
        self.program_choice.note_restart();
        self.start_with(server, &program)?;
        self.learn_agreement()
    }

    /// Restarts a server outside of a command.
    fn restart_and_introduce(&mut self, server: NodeName) -> Result<(), RunError> {
        self.restart(server)?;
        self.repeat_introduction(server)
    }

    /// Sends a server of the running workload the request with which that has begun, and does not wait for the
    /// response.
    pub fn repeat_introduction(&mut self, server: NodeName) -> Result<(), RunError> {
        let workloads = &mut self.workloads;
        let run = workloads.running.as_ref().filter(|run| run.servers().contains(&server));
        let Some(mut body) = run.and_then(|run| run.workload.introduction()) else { return Ok(()) };
        let Some(caller) = workloads.caller else { return Ok(()) };
        workloads.caller_messages += 1;
        body["msg_id"] = workloads.caller_messages.into();
        self.system.cluster_mut().call(caller, server, &body, None)
    }

    fn start_with(&mut self, node: NodeName, program: &ServerProgram) -> Result<(), RunError> {
        let largest_delay = self.system.settings().largest_delay();
        let mut timeouts = self.system.settings().timeouts();
        if !node.is_server()
            && self.system.joined_servers().iter().any(|server| self.system.cluster().runs_foreign_program(*server))
        {
            // A program for Maelstrom executes a repeated request twice, so its clients must not retry within the limit
            // of an operation. Under consensus they retry after a fifth of it all the same, so that a client of a dead
            // server reaches another one in time.
            timeouts.retry = match self.consistency() {
                Consistency::Eventual => limits::operation_limit(largest_delay),
                Consistency::Consensus => Span(limits::operation_limit(largest_delay).0 / 5),
            };
        }
        if node.is_server() && program.networked().is_none() {
            let shortest = self.explanations.election_timeout.get_or_insert(timeouts.election);
            *shortest = timeouts.election.min(*shortest);
        }
        let mut config = StartConfig { timeouts, ..self.start_config() };
        if let Some(agreement) = program.spec().and_then(|spec| spec.agreement) {
            config.members = self.system.members_under(agreement);
        }
        let was_virtual = !self.system.cluster().goes_by_wall_clock();
        let started = self.system.cluster_mut().start(node, program, &config);
        // A fallback may explain why the start has failed.
        self.report_all(self.system.cluster().host_fallbacks())?;
        started?;
        self.system.reconnect_clients(node)?;
        // For a program with a network, real time was either chosen or reported as a fallback above.
        if was_virtual && program.networked().is_none() && self.system.cluster().goes_by_wall_clock() {
            self.warn(&RunWarning::SwitchToRealTime(node))?;
        }
        self.warn_of_ignored_date(node)
    }

    /// Warns once if the script has set the date, and a server that has just started does not see it.
    fn warn_of_ignored_date(&mut self, node: NodeName) -> Result<(), RunError> {
        let is_ignored = node.is_server()
            && self.system.cluster().is_alive(node)
            && !self.system.cluster().capabilities(node).supervisor;
        if is_ignored && let Some(line) = self.system.settings_mut().date_line.take() {
            self.report(self.system.settings().services.describe(|| RunWarning::DateIgnored(node).finding()).at(line))?;
        }
        Ok(())
    }

    /// Returns the configuration that a server gets when it starts.
    pub fn start_config(&self) -> StartConfig {
        let timeouts = self.system.settings().timeouts();
        let Settings { protocol_options, may_fail_reads, .. } = *self.system.settings();
        StartConfig { members: self.system.members(), timeouts, protocol_options, may_fail_reads }
    }

    /// Notes the consistency model of a user's servers as soon as one has reported it in `init_ok`. Under consensus the
    /// membership is fixed, so the servers that are alive then get the complete list of members. Until then they knew
    /// only the servers that had joined.
    fn learn_agreement(&mut self) -> Result<(), RunError> {
        if !self.system.settings().server_program.has_unknown_agreement() {
            return Ok(());
        }
        let agreement = self.system.cluster().agreement();
        if let Some(spec) = self.system.settings_mut().server_program.spec_mut() {
            spec.agreement = agreement;
        }
        let servers = self.system.members();
        if servers == self.system.servers() {
            return Ok(());
        }
        let members = Control::Members { servers };
        for server in self.system.servers() {
            if self.system.cluster().is_alive(server) {
                self.system.cluster_mut().control(server, &members)?;
            }
        }
        Ok(())
    }

    /// Registers a command as the cause of network faults, and returns the id that these faults carry.
    pub fn fault_id(&mut self, statement: &Statement) -> FaultId {
        let line = statement.place.line;
        let text = statement.canonical_without_may();
        self.explanations.edit_journal(|journal| journal.faults.note_link_command((line, text.clone())));
        let is_optional = self.is_optional();
        self.system.cluster_mut().register_fault(line, statement.typed_name, &text, is_optional)
    }
}
