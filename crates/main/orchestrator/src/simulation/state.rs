//! The state of a simulated cluster, and the functions that read it without asking a node.

use std::collections::{BTreeMap, BTreeSet};

use splitbrain_core::base::{Date, Incarnation, NamedServices, NodeMap, NodeName, Span, SystemError, Time};
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::{
    Annotation, Connections, Event, Interest, Leader, MessageCounts, Observer, PrefixDigest, Trace,
};
use splitbrain_core::wire::{Digest, ServerRole};
use splitbrain_core::wording::CommandFailure;
use splitbrain_protocols::node::StepOutput;
use splitbrain_protocols::replicated::ReportedStatus;
use splitbrain_proxy::{OpenConnections, OrphanedConnections, PortTable, Proxy};

use crate::crash::CrashAtCall;
use crate::disk::NodeDisk;
use crate::hosts::{Host, HostedProcess, Interruption, Spawner};
use crate::protocol_error::{NodeFailure, ProtocolError};
use crate::queue::EventQueue;
use crate::relay::Relay;
use crate::run_error::{LimitReached, RunError};
use crate::simulation::assertions::Assertions;
use crate::simulation::attempts::Attempts;
use crate::simulation::call_traps::Interceptor;
use crate::simulation::conduct::Conduct;
use crate::simulation::endpoints::Endpoints;
use crate::simulation::held::HeldMessages;
use crate::simulation::link_usage::LinkUsage;
use crate::simulation::node::{NodeExit, SimulatedNode};
use crate::simulation::operations::Operations;
use crate::simulation::real_time::WallClockRun;
use crate::simulation::sent_messages::SentMessages;
use crate::simulation::stall_log::StallLog;
use crate::simulation::watches::Watches;

/// How late events may be in real time, so that operations that begin one after the other reach their clients
/// together.
const BATCHING_WINDOW: Span = Span::milliseconds(1);

/// A cluster: its nodes, their network, and the event queue that drives them.
#[derive(Default)]
pub struct SimulatedCluster {
    /// The seed of all randomness in the run.
    pub(super) seed: u64,
    /// The date that supervised nodes see at time 0.
    pub(super) start_date: Date,
    /// Whether the run simulates the disks of supervised programs.
    pub(super) may_have_disks: bool,
    /// Whether the script wipes a disk.
    pub(super) has_wipe_command: bool,
    /// Whether a check must know where the start-up output of programs ends.
    pub(super) follows_startup_output: bool,
    /// Whether a check reads the state of nodes after every event, so that no node may get an input early.
    pub(super) is_monitored: bool,
    /// The crashes at disk calls whose commands the script has not reached, in its order.
    pub(super) crashes_at_calls: Vec<CrashAtCall>,
    /// The services that have started, for the names in messages.
    pub(super) services: NamedServices,
    /// Starts the nodes.
    pub(super) spawner: Box<dyn Spawner>,
    /// Passes the events of the run to its observers.
    pub(super) trace: Trace,
    /// Ends the run early, after a signal or at the limit of wall time.
    pub(super) interruption: Interruption,
    /// Whether the line and the time are kept from the waits of `interruption`.
    pub(super) hides_position: bool,
    /// The time of the last event. In real time, [`SimulatedCluster::present`] may be later.
    pub(super) now: Time,
    /// `None` in virtual time. Set when a program starts that cannot run in virtual time.
    pub(super) wall_clock: Option<WallClockRun>,
    pub(super) queue: EventQueue,
    /// The links between the nodes, with their faults.
    pub(super) proxy: Proxy,
    pub(super) link_usage: LinkUsage,
    pub(super) nodes: NodeMap<SimulatedNode>,
    /// The disks of nodes whose processes [`SimulatedCluster::prepare`] has started, until the nodes start.
    pub(super) prepared_disks: BTreeMap<NodeName, NodeDisk>,
    /// All servers that any node was told of in `init`. Some may never have been started, but messages to them are
    /// allowed.
    pub(super) members: BTreeSet<NodeName>,
    pub(super) counted: CountedMessages,
    /// `None` unless a check will count messages.
    pub(super) sent_messages: Option<SentMessages>,
    pub(super) held: HeldMessages,
    /// The clients and services that the master emulates.
    pub(super) endpoints: Endpoints,
    /// The common errors that were noticed in users' programs.
    pub(super) conduct: Conduct,
    /// The state that is kept when the run starts again because of a spin loop.
    pub(super) attempts: Attempts,
    /// The assertions that programs have reported.
    pub(super) assertions: Assertions,
    /// The stalls of threads.
    pub(super) stalls: StallLog,
    /// The failed assertions and the crashes that the script has yet to report.
    pub(super) unreported_failures: Vec<CommandFailure>,
    /// The gaps that the script has yet to report.
    pub(super) unreported_gaps: Vec<Finding>,
    /// The TCP connections between programs in virtual time.
    pub(super) connections: Connections,
    /// The TCP connections that `reset` can end, in virtual and real time.
    pub(super) open_connections: OpenConnections,
    /// The ports of `network=localhost`, and the connections of its dead nodes.
    pub(super) ports: PortTable,
    pub(super) orphans: OrphanedConnections,
    pub(super) operations: Operations,
    pub(super) relay: Relay,
    /// The watches for messages and deaths of nodes.
    pub(super) watches: Watches,
    /// The calls between programs, and the traps for them.
    pub(super) calls: Interceptor,
    pub(super) numbers: LastNumbers,
    pub(super) steps: StepCounts,
    pub(super) ahead: AheadState,
    /// The nodes that have died since the last call of [`SimulatedCluster::take_exits`].
    pub(super) exits: Vec<NodeExit>,
    /// The nodes for whose response to a typed line, or for whose start on a terminal, the script waits.
    pub(super) awaited_consoles: BTreeSet<NodeName>,
    /// The leader at the last measurement.
    pub(super) measured_leader: Option<Leader>,
    /// The server that counts as the leader if several claim to lead, and their terms do not tell them apart.
    pub(super) preferred_leader: Option<NodeName>,
    /// The output of the last step, whose buffers the next step uses again. `None` while a node takes a step.
    pub(super) step_output: Option<Box<StepOutput>>,
}

/// The last numbers that were assigned. All numbers begin at 1.
#[derive(Debug, Default)]
pub(super) struct LastNumbers {
    /// The number of the last message between nodes.
    pub message: u64,
    /// The `msg_id` of the last control message.
    pub control: u64,
    /// The `msg_id` of the last question about a node's state. Questions are no events, so they must not change the
    /// `msg_id` of control messages.
    pub question: u64,
}

/// The counts of messages that were sent, duplicated, delivered and lost. `held` and `in_flight` stay 0 here, because
/// [`SimulatedCluster::message_counts`] reads them from the queue and the held messages.
#[derive(Debug, Default)]
pub(super) struct CountedMessages {
    pub all: MessageCounts,
    pub heartbeats: MessageCounts,
    /// The number of messages that each client has sent to servers.
    pub to_servers: BTreeMap<NodeName, u64>,
}

/// The numbers of steps that nodes have taken, for the limits of a run.
#[derive(Debug, Default)]
pub(super) struct StepCounts {
    pub all: u64,
    /// The steps since time last advanced.
    pub in_this_instant: u64,
}

/// The state that decides whether nodes may get inputs early.
#[derive(Debug, Default)]
pub(super) struct AheadState {
    /// Whether it is certain that all events that are due at an instant are executed before a server gets any other
    /// input.
    pub is_allowed: bool,
    /// In real time, the number of the next events that were examined already and could not be given early.
    pub events_to_skip: usize,
}

impl SimulatedCluster {
    /// Creates a cluster without nodes, at time 0.
    #[must_use]
    pub fn new(seed: u64, spawner: Box<dyn Spawner>, mut trace: Trace, interruption: Interruption) -> Self {
        // Only a run that may start again needs a digest, with which the next attempt is compared.
        trace.digest = if spawner.loops().is_some() { Some(PrefixDigest::default()) } else { None };
        let wall_clock = if spawner.run_begins_by_wall_clock() { Some(WallClockRun::from(Time(0))) } else { None };
        Self { seed, spawner, trace, interruption, wall_clock, ..Self::default() }
    }

    /// Returns the time of the last event, which is the current time in virtual time.
    #[must_use]
    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns the current time. In real time, that is later than [`SimulatedCluster::now`], because time has
    /// passed since the last event.
    #[must_use]
    pub fn present(&self) -> Time {
        match &self.wall_clock {
            Some(clock) => clock.now().max(self.now),
            None => self.now,
        }
    }

    /// Returns whether events that are due may wait until the next command has begun, so that several clients get their
    /// operations together. In virtual time they never wait.
    #[must_use]
    pub fn may_delay_events(&self) -> bool {
        self.wall_clock.as_ref().is_some_and(|clock| clock.now() < self.now + BATCHING_WINDOW)
    }

    /// Returns whether a node has died, an operation has ended or a watch was triggered, and the caller has not taken
    /// that yet.
    #[must_use]
    pub fn has_news(&self) -> bool {
        !self.exits.is_empty()
            || self.has_completions()
            || !self.watches.triggered.is_empty()
            || !self.unreported_failures.is_empty()
            || !self.unreported_gaps.is_empty()
    }

    /// Returns whether the run was interrupted or has reached its limit of wall time, or the command is cancelled.
    #[must_use]
    pub fn must_end(&self) -> bool {
        if self.interruption.early_end().is_some() {
            return true;
        }
        // A muted run repeats an earlier attempt, of which it must not skip any part.
        !self.is_repeating() && self.interruption.cancellation().notice()
    }

    /// Returns what ends the run early: a signal, or the limit of wall time.
    #[must_use]
    pub fn interruption(&self) -> &Interruption {
        &self.interruption
    }

    /// Publishes the line of the script at which the run is, unless its position is hidden.
    pub fn note_line(&self, line: usize) {
        if !self.hides_position {
            self.interruption.waits().note_line(line);
        }
    }

    /// Returns the number of steps that nodes have taken. Each message, timer and control message is the input of one
    /// step.
    #[must_use]
    pub fn step_count(&self) -> u64 {
        self.steps.all
    }

    /// Adds an observer of all events from now on.
    pub fn add_observer(&mut self, observer: Box<dyn Observer>) {
        self.trace.add(observer);
    }

    /// Adds an observer that each attempt at the run adds again. It gets events while the run repeats.
    pub fn add_observer_for_attempt(&mut self, observer: Box<dyn Observer>) {
        if observer.interests().contains(&Interest::LinkFaults) {
            self.proxy.registry.collect_changes();
        }
        self.trace.add_for_attempt(observer);
    }

    /// Returns whether an observer may save annotations. If none does, they need not be made.
    #[must_use]
    pub fn wants_annotations(&self) -> bool {
        self.trace.wants(Interest::Lines)
    }

    /// Adds a fact to the next event.
    pub fn annotate(&mut self, annotation: &Annotation) {
        self.trace.annotate(annotation);
    }

    /// Passes an event to all observers of the run.
    ///
    /// # Errors
    /// If an observer fails.
    pub fn record<'a>(&mut self, event: impl Into<Event<'a>>) -> Result<(), RunError> {
        // Observers are added before the first event, and that comes before the first fault.
        if self.trace.next_event() == 1 && self.trace.wants(Interest::LinkFaults) {
            self.proxy.registry.collect_changes();
        }
        let changes = self.proxy.registry.take_changes();
        if !changes.is_empty() {
            self.trace.note_link_faults(&changes);
        }
        Ok(self.trace.record(self.now, event.into())?)
    }
}

/// Nodes.
impl SimulatedCluster {
    /// Returns every node that was started at least once, in ascending order.
    #[must_use]
    pub fn node_names(&self) -> Vec<NodeName> {
        self.nodes.keys().collect()
    }

    /// Returns whether this node is alive. Paused nodes are.
    #[must_use]
    pub fn is_alive(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(SimulatedNode::is_alive)
    }

    /// Returns the present incarnation of a node, or `None` if the node is dead.
    #[must_use]
    pub fn incarnation(&self, name: NodeName) -> Option<Incarnation> {
        self.nodes.get(name).filter(|node| node.is_alive()).map(|node| node.incarnation)
    }

    /// Returns the digest of a server's store that the server reported last.
    #[must_use]
    pub fn digest(&self, name: NodeName) -> Option<Digest> {
        self.nodes.get(name).and_then(|node| node.digest)
    }

    /// Records the role of a server that does not report it, as far as the script has found it out.
    pub fn note_role(&mut self, name: NodeName, role: ServerRole, term: Option<u64>) {
        let node = self.node(name);
        node.note_role(role);
        node.status.term = term.or(node.status.term);
    }

    /// Returns whether a server is known to have led at any time.
    #[must_use]
    pub fn has_led(&self, name: NodeName) -> bool {
        self.nodes.get(name).is_some_and(|node| node.has_led)
    }

    /// Returns the last reported role, term and queue of a server.
    #[must_use]
    pub fn reported_status(&self, name: NodeName) -> ReportedStatus {
        self.nodes.get(name).map(|node| node.status).unwrap_or_default()
    }

    /// Returns the live server that reports that it leads. If several do, the one with the greatest term is the leader,
    /// because the others were deposed and do not know it yet.
    #[must_use]
    pub fn leader(&self) -> Option<NodeName> {
        let leaders = self.nodes.iter().filter(|(_, node)| node.status.role == Some(ServerRole::Leader));
        let (.., leader) =
            leaders.map(|(name, node)| (node.status.term, self.preferred_leader == Some(name), name)).max()?;
        Some(leader)
    }

    /// Chooses among servers that claim to lead without telling their terms.
    pub fn prefer_leader(&mut self, server: Option<NodeName>) {
        self.preferred_leader = server;
    }

    /// Returns a node that was started at least once.
    pub(super) fn node(&mut self, name: NodeName) -> &mut SimulatedNode {
        self.nodes.get_mut(name).expect("only nodes that were started are asked for")
    }

    /// Returns the host of a node, or `None` if the node is dead.
    pub(super) fn host(&self, name: NodeName) -> Option<&dyn Host> {
        self.nodes.get(name)?.host.as_deref()
    }

    /// Returns the process of a live node, unless the node is in memory.
    pub(super) fn process(&self, name: NodeName) -> Option<&dyn HostedProcess> {
        self.host(name)?.process()
    }

    /// Returns whether this incarnation of a node is alive. Clients and services that the master emulates always are.
    pub(super) fn is_incarnation_alive(&self, name: NodeName, incarnation: Incarnation) -> bool {
        match self.nodes.get(name) {
            Some(node) => node.is_alive() && node.incarnation == incarnation,
            None => self.endpoints.contains(name),
        }
    }

    /// Returns the error for a node that cannot be started. If the run ends early, that is the reason, because the
    /// processes that start nodes are killed too.
    pub(super) fn start_failure(&self, error: SystemError) -> RunError {
        self.interruption.early_end().unwrap_or_else(|| error.into())
    }

    /// Returns the error for a node that broke the protocol or died. The true reason may be that the run ends early,
    /// which kills all nodes, or that the disk of this machine is full.
    pub(super) fn node_failure(&self, name: NodeName, error: ProtocolError) -> RunError {
        match self.interruption.early_end() {
            Some(RunError::Limit(LimitReached::WallTime { seconds, .. })) => {
                return LimitReached::WallTime { seconds, busy: Some(name) }.into();
            }
            Some(interrupted) => return interrupted,
            None => {}
        }
        if let ProtocolError::HostRefused { attempt, cause } = error {
            return SystemError { attempt, source: std::io::Error::other(cause) }.into();
        }
        if let ProtocolError::NoSupervisor(why) = error {
            let attempt = self.services.render(format_args!("run {name} in virtual time"));
            return SystemError { attempt, source: std::io::Error::other(why) }.into();
        }
        let host = self.host(name);
        if let Some(full) = host.and_then(|host| host.process()?.full_disk()) {
            return full.into();
        }
        let error = self.with_listener(name, error);
        NodeFailure { node: name, error, stderr: host.map(|host| host.last_stderr_lines()).unwrap_or_default() }.into()
    }
}
