//! The state of a run, which commands read and change.
//!
//! An [`Experiment`] holds the cluster and what only the script knows: the servers of each client, pending operations,
//! and `when` commands that wait for their condition. All output of commands goes through its methods in `reports.rs`.
//!
//! Deliberately missing: functions that let time pass. They are in `execution.rs`, a layer above.

mod active_faults;
mod client_links;
mod compared_outputs;
mod conclusions;
mod evidence;
mod explanations;
mod failure_details;
mod findings;
mod fired_calls;
mod hints;
mod intercepts;
mod late_responses;
mod message_tally;
mod monitors;
mod node_commands;
mod operations;
mod origins;
mod output_tails;
mod read_back;
mod replicas;
mod reports;
mod restarts;
mod role_choices;
mod service;
mod sessions;
mod settings;
mod stacks;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

pub use client_links::ClientLinks;
pub use evidence::Evidence;
pub use explanations::Explanations;
pub use findings::GapOutput;
pub use hints::{Hints, certificate_hint};
pub use intercepts::{InterceptCommand, Intercepts};
pub use message_tally::{MessageSource, MessageTally};
pub use node_commands::{
    CommandEnd, CommandSpec, CommandTicket, EndedCommand, NodeCommands, StartedCommands, cached_test_gap,
};
pub use operations::{NamedOperation, OperationCommand, OperationTicket, PendingOperations, Requirement};
pub use read_back::{PlannedRead, ReadBack, Retries};
pub use reports::{BufferedOutput, CommandName, CommandOutput, ExpectedFailure};
pub use restarts::PolicyRestarts;
pub use role_choices::{ChoicePurpose, Contradiction, RoleChoice, RoleChoices, ServerCondition, is_random};
pub use service::{EachServes, MissingService, ServiceGoal};
pub use sessions::{Sessions, fill_in_pattern};
pub use settings::{DEFAULT_SEED, DELAYS_IN_A_TIMEOUT, Settings};
pub use workload::{FinishedWorkload, Pace, WorkloadClient, WorkloadRun, Workloads};

use splitbrain_checker::history::Moment;
use splitbrain_core::base::log_target::SCRIPT;
use splitbrain_core::base::{NodeName, Span, Time, limits};
use splitbrain_core::fault::UnusedFault;
use splitbrain_core::trace::{Event, ScriptEvent};
use splitbrain_core::wire::control::Control;
use splitbrain_core::wording::{CommandFailure, NoEffect, RunWarning};
use splitbrain_protocols::Consistency;
use splitbrain_script::WhenCondition;

use crate::command::Statement;
use crate::judge::Judge;
use crate::state::compared_outputs::ComparedOutputs;
use crate::state::reports::Reports;
use crate::system::{DumpFacts, ReadingCaller};
use splitbrain_orchestrator::{
    RequestKinds, RunError, SentMessages, ServerProgram, SimulatedCluster, StartConfig, WatchId,
};
use splitbrain_proxy::FaultId;

/// A run in progress.
#[derive(Default)]
pub struct Experiment {
    pub cluster: SimulatedCluster,
    pub settings: Settings,
    /// All servers that ever joined, dead ones too.
    pub servers: BTreeSet<NodeName>,
    /// The servers for which each name of the script stands.
    pub server_names: Rc<BTreeMap<String, Vec<NodeName>>>,
    pub role_choices: RoleChoices,
    pub election_wait: ElectionWait,
    /// The servers that did not respond when they were last asked for their role. They count as followers.
    pub unknown_roles: BTreeSet<NodeName>,
    pub client_links: ClientLinks,
    pub operations: PendingOperations,
    pub sessions: Sessions,
    /// Whether the script has run a command or typed a line, which may have written what the history does not show.
    pub has_other_writers: bool,
    pub node_commands: NodeCommands,
    /// The line of the last `exec`, if it printed different output on different servers, and nothing was typed since.
    pub differing_exec: Option<usize>,
    /// The test that `drive` has just started. The runner takes it, because it executes the orders.
    pub started_test: Option<StartedCommands>,
    pub workloads: Workloads,
    /// The `when` commands whose condition has not been true yet.
    pub conditions: BTreeMap<WatchId, PendingWhen>,
    /// The exits after typed lines that an `expect exit` may still claim.
    pub held_exits: Vec<HeldExit>,
    pub(super) compared_outputs: Option<ComparedOutputs>,
    monitor: Option<Monitor>,
    /// The lines of the open `par` block.
    pub block: Option<Vec<Statement>>,
    pub fault_periods: FaultPeriods,
    pub intercepts: Intercepts,
    pub restarts: PolicyRestarts,
    pub health_checks: Vec<HealthCheck>,
    /// Whether a health check has failed in the last `probe`.
    pub is_unhealthy: bool,
    /// When a fault last began or ended.
    pub last_fault: Option<Time>,
    pub repetitions: Repetitions,
    /// The evidence of the run so far, if a command will check it.
    pub evidence: Option<Evidence>,
    pub reports: Reports,
    pub judge: Judge,
    pub gap_output: GapOutput,
    pub dumps: DumpFacts,
    pub reading_caller: Option<ReadingCaller>,
    /// For the line and text of each repeated or included command: its latest origin, and how often it has run.
    origins: BTreeMap<(usize, String), (Box<str>, usize)>,
    pub hints: Hints,
    pub explanations: Explanations,
    /// Whether the last `run` has the option `disk`, until the user is warned of a server that ignores it.
    pub checks_disk_option: bool,
    /// The last `run` line, until a node starts with its program.
    pub unused_run: Option<UnusedRun>,
    has_begun: bool,
}

/// A `run` line whose program no node has started.
pub struct UnusedRun {
    pub line: usize,
    /// If so, the script probably means to test an upgrade.
    pub is_followed_by_restart: bool,
}

/// A `when` command whose condition has not been true yet.
pub struct PendingWhen {
    pub condition: WhenCondition,
    pub statement: Statement,
    /// The servers of the names in the condition. A later `let` does not change them for the command.
    pub names: BTreeMap<String, Vec<NodeName>>,
}

/// A command that succeeds if the servers serve.
#[derive(Clone)]
pub struct HealthCheck {
    pub node: NodeName,
    pub words: Vec<String>,
    pub limit: Span,
    /// The line that has added it.
    pub origin: Option<CommandName>,
}

/// The wait of roles for the first election.
#[derive(Debug, Default)]
pub struct ElectionWait {
    /// Whether the script has let time pass for another reason than the start of a node.
    pub has_script_waited: bool,
    /// When the current command began, if its wait counts toward its `within`.
    pub began: Option<Time>,
    /// The messages that had been sent by then, if they are counted.
    pub earlier_messages: Option<SentMessages>,
    /// The time at which the last wait has ended without a leader, and its limit.
    pub expired: Option<(Time, Span)>,
    /// Whether a command has needed roles before any failure, and servers that cannot be asked had reported none.
    pub lacks_roles: bool,
}

/// A function that runs after every event and every triggered command. It must not let time pass.
pub type Monitor = Box<dyn FnMut(&mut Experiment) -> Result<(), RunError>>;

/// What has happened between `nemesis begin` and `nemesis end`.
#[derive(Debug, Default)]
pub struct FaultPeriods {
    /// Whether the current command is in a period.
    pub is_open: bool,
}

/// A program has exited while it responded to a typed line.
pub struct HeldExit {
    pub node: NodeName,
    /// The line number and text of the command that was running.
    pub command: Option<(usize, String)>,
    pub failure: CommandFailure,
}

/// Counters of commands that must behave differently each time, for example choose other random servers.
#[derive(Debug, Default)]
pub struct Repetitions {
    /// How often each command that selects random servers was executed, by its canonical text. Each execution chooses
    /// again.
    pub role_choices: BTreeMap<String, u64>,
    /// The number of rounds of `stabilize`, which identifies each round.
    pub stabilize_rounds: u64,
    /// The number of checks that clients make progress. Each check writes its number as a new value.
    pub progress_checks: u64,
}

impl Experiment {
    /// Creates a run on `cluster` that has not begun.
    pub fn new(cluster: SimulatedCluster, settings: Settings, gap_output: GapOutput) -> Self {
        Self { cluster, settings, gap_output, ..Self::default() }
    }

    /// Records the seed in the trace, once. The seed cannot be changed afterwards.
    pub fn begin(&mut self) -> Result<(), RunError> {
        if self.has_begun {
            return Ok(());
        }
        self.has_begun = true;
        self.cluster.record(Event::Begun { seed: self.cluster.seed() })
    }

    /// Records in the trace that a command begins.
    pub fn begin_command(&mut self, statement: &Statement) -> Result<(), RunError> {
        let text = statement.canonical_without_may();
        log::info!(target: SCRIPT, "t={} line {}: {text}", self.cluster.now(), statement.place.line);
        self.cluster.record(ScriptEvent::Command { line: statement.place.line, text: &text })?;
        self.set_current(Some((statement.place.line, text)));
        self.reports.details = None;
        Ok(())
    }

    /// Records in the trace that a check begins a step of its own.
    pub fn begin_stage(&mut self, text: &str) -> Result<(), RunError> {
        self.cluster.record(ScriptEvent::Stage { text })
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
            self.cluster.set_seed(self.settings.chosen_seed.unwrap_or(seed));
        }
    }
}

/// Nodes.
impl Experiment {
    /// Returns all servers that ever joined, in ascending order.
    pub fn servers(&self) -> Vec<NodeName> {
        self.servers.iter().copied().collect()
    }

    /// Returns the servers that take these requests, dead ones too, in ascending order.
    pub fn servers_taking(&self, kinds: RequestKinds) -> Vec<NodeName> {
        self.servers.iter().copied().filter(|server| self.takes(*server, kinds)).collect()
    }

    /// Returns whether a server takes these requests. A member that has not started yet may.
    pub fn takes(&self, server: NodeName, kinds: RequestKinds) -> bool {
        self.cluster.spec_of(server).is_none_or(|spec| spec.request_kinds() >= kinds)
    }

    /// Returns the consistency model of servers that start from now on.
    pub fn consistency(&self) -> Consistency {
        self.settings.server_program.consistency()
    }

    /// Returns the members that a node is told about when it starts. Under consensus the membership is fixed: it
    /// includes servers that the script starts later, which count as down until then.
    pub fn members(&self) -> Vec<NodeName> {
        self.members_under(self.consistency())
    }

    fn members_under(&self, consistency: Consistency) -> Vec<NodeName> {
        match consistency {
            Consistency::Eventual => self.servers(),
            Consistency::Consensus => self.settings.members.iter().copied().collect(),
        }
    }

    /// Returns whether the script has damaged so many disks that servers cannot keep their promises.
    pub fn has_lost_disks(&self) -> bool {
        let damaged = self.servers.iter().filter(|server| self.cluster.has_damaged_disk(**server)).count();
        if damaged == 0 {
            return false;
        }
        match self.consistency() {
            Consistency::Eventual => true,
            // A server that has lost its whole disk knows it, and no longer votes: a majority of intact servers is
            // enough. A server with gaps on its disk still votes. Two majorities may have only this server in common,
            // so a single one is too many.
            Consistency::Consensus => {
                damaged * 2 >= self.members().len()
                    || self.servers.iter().any(|server| self.cluster.has_gaps_on_disk(*server))
            }
        }
    }

    /// Tells the judge if the history has come this far with intact disks.
    pub fn note_intact_disks(&mut self) {
        if let Some(evidence) = &self.evidence
            && !self.has_lost_disks()
        {
            self.judge.note_intact_disks(Moment { number: evidence.position(), at: self.cluster.now() });
        }
    }

    /// Starts a node with the program that new servers run now.
    pub fn start(&mut self, node: NodeName) -> Result<(), RunError> {
        self.learn_agreement()?;
        let program = self.settings.server_program.clone();
        self.unused_run = None;
        self.start_with(node, &program)?;
        if self.checks_disk_option && node.is_server() && !self.cluster.has_program_disk(node) {
            self.checks_disk_option = false;
            self.warn(&RunWarning::DiskModelIgnored(node))?;
        }
        self.learn_agreement()
    }

    /// Starts a dead server again, with the program and the options of its own `run` line.
    pub fn restart(&mut self, server: NodeName) -> Result<(), RunError> {
        self.learn_agreement()?;
        let program = self.cluster.program_of(server).unwrap_or(&self.settings.server_program).clone();
        if let Some(run) = &mut self.unused_run {
            run.is_followed_by_restart = true;
        }
        self.start_with(server, &program)?;
        self.learn_agreement()
    }

    /// Restarts a server outside of a command.
    fn restart_and_introduce(&mut self, server: NodeName) -> Result<(), RunError> {
        self.restart(server)?;
        self.repeat_introduction(server)
    }

    /// Sends a server of the running workload the request with which that has begun, and does not wait for the response.
    pub fn repeat_introduction(&mut self, server: NodeName) -> Result<(), RunError> {
        let workloads = &mut self.workloads;
        let run = workloads.running.as_ref().filter(|run| run.servers().contains(&server));
        let Some(mut body) = run.and_then(|run| run.workload.introduction()) else { return Ok(()) };
        let Some(caller) = workloads.caller else { return Ok(()) };
        workloads.caller_messages += 1;
        body["msg_id"] = workloads.caller_messages.into();
        self.cluster.call(caller, server, &body, None)
    }

    fn start_with(&mut self, node: NodeName, program: &ServerProgram) -> Result<(), RunError> {
        let largest_delay = self.settings.largest_delay();
        let mut timeouts = self.settings.timeouts();
        if !node.is_server() && self.servers.iter().any(|server| self.cluster.runs_foreign_program(*server)) {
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
            config.members = self.members_under(agreement);
        }
        let was_virtual = !self.cluster.goes_by_wall_clock();
        let started = self.cluster.start(node, program, &config);
        // A fallback may explain why the start has failed.
        self.report_all(self.cluster.host_fallbacks())?;
        started?;
        // For a program with a network, real time was either chosen or reported as a fallback above.
        if was_virtual && program.networked().is_none() && self.cluster.goes_by_wall_clock() {
            self.warn(&RunWarning::SwitchToRealTime(node))?;
        }
        self.warn_of_ignored_date(node)
    }

    /// Warns once if the script has set the date, and a server that has just started does not see it.
    fn warn_of_ignored_date(&mut self, node: NodeName) -> Result<(), RunError> {
        let is_ignored = node.is_server() && self.cluster.is_alive(node) && !self.cluster.capabilities(node).supervisor;
        if is_ignored && let Some(line) = self.settings.date_line.take() {
            self.report(self.settings.services.describe(|| RunWarning::DateIgnored(node).finding()).at(line))?;
        }
        Ok(())
    }

    /// Returns the configuration that a server gets when it starts.
    pub fn start_config(&self) -> StartConfig {
        let timeouts = self.settings.timeouts();
        let Settings { protocol_options, may_fail_reads, .. } = self.settings;
        StartConfig { members: self.members(), timeouts, protocol_options, may_fail_reads }
    }

    /// Notes the consistency model of a user's servers as soon as one has reported it in `init_ok`. Under consensus the
    /// membership is fixed, so the servers that are alive then get the complete list of members. Until then they knew
    /// only the servers that had joined.
    fn learn_agreement(&mut self) -> Result<(), RunError> {
        if !self.settings.server_program.has_unknown_agreement() {
            return Ok(());
        }
        if let Some(spec) = self.settings.server_program.spec_mut() {
            spec.agreement = self.cluster.agreement();
        }
        let servers = self.members();
        if servers == self.servers() {
            return Ok(());
        }
        let members = Control::Members { servers };
        for &server in &self.servers {
            if self.cluster.is_alive(server) {
                self.cluster.control(server, &members)?;
            }
        }
        Ok(())
    }

    /// Returns the servers that a client may use. Under consensus, the first is the one that the client asks first.
    pub fn servers_of(&self, client: NodeName) -> Vec<NodeName> {
        match self.consistency() {
            Consistency::Eventual => self.client_links.servers_of(client),
            Consistency::Consensus => {
                let mut members = self.members();
                members.retain(|member| self.takes_operations(*member));
                self.client_links.members_of(client, &members)
            }
        }
    }

    /// Joins a client to a server, and tells the client.
    pub fn join(&mut self, client: NodeName, server: NodeName) -> Result<(), RunError> {
        self.client_links.join(client, server);
        self.sessions.forget_server_of(client);
        self.send_servers(client)
    }

    /// Tells a client which servers it may use.
    pub fn send_servers(&mut self, client: NodeName) -> Result<(), RunError> {
        let servers = self.servers_of(client);
        // A client that runs a user program may have been killed.
        if self.cluster.is_alive(client) { self.cluster.control(client, &Control::Attach { servers }) } else { Ok(()) }
    }

    /// Registers a command as the cause of network faults, and returns the id that these faults carry.
    pub fn fault_id(&mut self, statement: &Statement) -> FaultId {
        let line = statement.place.line;
        let text = statement.canonical_without_may();
        self.explanations.edit_journal(|journal| journal.faults.note_link_command((line, text.clone())));
        let is_optional = self.is_optional();
        self.cluster.register_fault(line, statement.typed_name, &text, is_optional)
    }
}
