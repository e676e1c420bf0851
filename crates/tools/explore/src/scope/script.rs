//! Executes the transitions of a scope as lines of a script, and reports what the nodes did in the last one.

use std::any::Any;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::hash::Hash as _;
use std::rc::Rc;
use std::sync::Arc;

use splitbrain_core::base::{NodeName, Offset, Span, SystemError, Time};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::fault::ClockFault;
use splitbrain_core::finding::Finding;
use splitbrain_core::trace::{Event, EventHeader, Interest, Measure, NodeEvent, Observer, ServerActivity};
use splitbrain_core::wire::ServerRole;
use splitbrain_orchestrator::Interruption;
use splitbrain_protocols::gossip::{GossipBug, GossipServer};
use splitbrain_protocols::multi_paxos::{PaxosBug, PaxosServer};
use splitbrain_protocols::raft::{RaftBug, RaftServer};
use splitbrain_protocols::{BuggyServer, Consistency, Protocol};
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

use crate::action::{
    Action, ClusterSetup, CrashTrigger, KeyOperation, KeyRequest, LinkAction, SelectedLinks, SelectedNodes,
    ServerAction,
};
use crate::plan::Plan;
use crate::run::failure::{FirstFailure, ScheduleFailure};
use crate::run::gaps::is_lack_of_evidence;
use crate::run::live::{LiveRun, RunEnd};
use crate::run::server_invariant::ServerInvariant;
use crate::run::{ServersUnderTest, drive_schedule, run_watched_schedule};
use crate::scope::{MAX_OPERATIONS, MAX_SERVERS, Scope};

/// The only key of a scope.
const KEY: char = 'x';

/// One step of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Transition {
    pub action: ScopeAction,
    /// The message after which the server crashes within the step.
    pub crash_after: Option<Arc<CrashTrigger>>,
}

impl From<ScopeAction> for Transition {
    fn from(action: ScopeAction) -> Self {
        Self { action, crash_after: None }
    }
}

/// What a transition does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum ScopeAction {
    /// A client begins the operation with this number, from 1.
    Begin { client: Slot, server: Slot, number: u8, access: KeyAccess },
    /// The oldest message of a link arrives.
    Deliver { from: Slot, to: Slot },
    /// A link loses the messages on it.
    Lose { from: Slot, to: Slot },
    /// A server crashes, and restarts at once.
    Crash(Slot),
    /// The clock of a node jumps to its next timer.
    Timeout(Slot),
    /// A server is asked to lead.
    Nominate(Slot),
}

/// The kind of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum KeyAccess {
    Put,
    Get,
}

impl Transition {
    /// Returns the node that takes a step, or that would have got the lost messages.
    pub fn node(&self) -> Slot {
        match self.action {
            ScopeAction::Begin { client, .. } => client,
            ScopeAction::Deliver { to, .. } | ScopeAction::Lose { to, .. } => to,
            ScopeAction::Crash(node) | ScopeAction::Timeout(node) | ScopeAction::Nominate(node) => node,
        }
    }

    pub fn has_crash(&self) -> bool {
        self.crash_after.is_some() || matches!(self.action, ScopeAction::Crash(_))
    }

    /// Returns whether a server is nominated or has a timeout. Either usually makes all servers talk to each other.
    pub fn is_election(&self) -> bool {
        matches!(self.action, ScopeAction::Nominate(node) | ScopeAction::Timeout(node) if node.is_server())
    }

    pub fn faults(&self) -> u8 {
        let is_fault = !matches!(self.action, ScopeAction::Begin { .. } | ScopeAction::Deliver { .. });
        u8::from(is_fault) + u8::from(self.crash_after.is_some())
    }
}

/// A node in one byte, because a search copies and hashes many millions of states. Servers come before clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Slot(pub u8);

impl Slot {
    pub const COUNT: usize = (MAX_SERVERS + MAX_OPERATIONS) as usize;

    pub fn all() -> impl Iterator<Item = Self> {
        (0..MAX_SERVERS + MAX_OPERATIONS).map(Self)
    }

    pub fn servers(count: u8) -> impl Iterator<Item = Self> + Clone {
        (0..count).map(Self)
    }

    pub fn clients(count: u8) -> impl Iterator<Item = Self> + Clone {
        (MAX_SERVERS..MAX_SERVERS + count).map(Self)
    }

    pub fn of(name: NodeName) -> Self {
        let index = u8::try_from(name.number - 1).expect("a scope has few nodes");
        Self(if name.is_server() { index } else { MAX_SERVERS + index })
    }

    pub fn name(self) -> NodeName {
        match self.0.checked_sub(MAX_SERVERS) {
            Some(index) => NodeName::client(u32::from(index) + 1),
            None => NodeName::server(u32::from(self.0) + 1),
        }
    }

    pub fn is_server(self) -> bool {
        self.0 < MAX_SERVERS
    }

    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// Shows the whole state of a server's machine, or nothing if the machine is of another type.
#[derive(Clone, Copy, Debug)]
pub struct StateView(fn(&dyn Any) -> Option<&dyn Debug>);

impl StateView {
    /// Shows nothing, so that servers are compared by their inputs.
    pub const NONE: Self = Self(|_| None);

    /// Returns the view of machines of this type.
    #[must_use]
    pub fn of<M: Debug + 'static>() -> Self {
        Self(|machine| machine.downcast_ref::<M>().map(|machine| machine as &dyn Debug))
    }

    /// Returns the view of included servers.
    #[must_use]
    pub fn of_included(servers: ServersUnderTest) -> Self {
        // A bug around a node has state of its own, which is not in the machine.
        if servers.bug.is_some_and(|bug| bug.wraps_servers) {
            return Self::NONE;
        }
        Self(|machine| {
            let views = [
                Self::of::<RaftServer>(),
                Self::of::<PaxosServer>(),
                Self::of::<GossipServer>(),
                Self::of::<BuggyServer<RaftServer, RaftBug>>(),
                Self::of::<BuggyServer<PaxosServer, PaxosBug>>(),
                Self::of::<BuggyServer<GossipServer, GossipBug>>(),
            ];
            views.into_iter().find_map(|view| view.0(machine))
        })
    }
}

/// The servers whose scope is searched.
#[derive(Clone, Copy)]
pub struct ScopeSubject<'s> {
    /// The protocol, and the planted bug if there is one.
    pub servers: ServersUnderTest,
    /// How states of the servers are compared.
    pub view: StateView,
    /// What must hold in every state.
    pub invariants: &'s [ServerInvariant],
    /// Ends runs early.
    pub interruption: &'s Interruption,
    /// Sees the run of each schedule at its end, before time passes again.
    pub at_end: &'s (dyn Fn(&LiveRun) + Sync),
}

/// What follows the last transition of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Epilogue {
    /// Time passes again, and `verify all` judges the run.
    Verify,
    /// Time passes again while messages are still under way, and `verify all` judges the run.
    VerifyUnfinished,
    /// Nothing: the run is for the invariants of the states on its way.
    Nothing,
}

/// What the checks of some schedules without a failure have shown.
#[derive(Default)]
pub(super) struct ScheduleChecks {
    /// The checks of the schedules in which one of the servers had something to judge, if there were any.
    pub counts: Option<CheckCounts>,
    /// Why one of the schedules is undecided.
    pub doubt: Option<Finding>,
}

impl ScheduleChecks {
    /// Adds other schedules. The sum does not depend on their order.
    pub fn add(&mut self, other: Self) {
        if let Some(counts) = other.counts {
            self.counts.get_or_insert_default().add(&counts);
        }
        self.doubt = self.doubt.take().into_iter().chain(other.doubt).min();
    }
}

/// The script of a run that has failed, and its failure.
pub(super) type FailedScript = (Box<Plan>, Box<ScheduleFailure>);

impl ScopeSubject<'_> {
    pub(super) fn has_consensus(&self) -> bool {
        self.servers.protocol.consistency == Consistency::Consensus
    }

    /// Executes a schedule, with the invariants. Returns what its checks have shown, unless it fails.
    pub(super) fn judge(
        &self,
        scope: Scope,
        path: &[Transition],
        epilogue: Epilogue,
    ) -> Result<ScheduleChecks, FailedScript> {
        let mut checks = ScheduleChecks::default();
        let mut driver = |run: &mut LiveRun| {
            run.announce([&Action::VerifyAll])?;
            let mut writer = ScopeWriter::begin(run, self, scope)?;
            for transition in path {
                writer.take(transition)?;
            }
            match epilogue {
                Epilogue::Verify if writer.run.cluster().held_messages().next().is_some() => Err(diverged()),
                Epilogue::VerifyUnfinished => writer.end(),
                Epilogue::Verify => {
                    (self.at_end)(writer.run);
                    writer.end()?;
                    checks.counts = (run.runner.judgments() > 0).then(|| run.runner.checks().clone());
                    checks.doubt = run.doubts().find(|gap| !is_lack_of_evidence(gap)).cloned();
                    Ok(())
                }
                Epilogue::Nothing => Err(RunEnd::Abandoned),
            }
        };
        let watch = |found: &FirstFailure| ServerInvariant::watch(self.invariants, found);
        let (plan, failure) = drive_schedule(&mut driver, self.servers, self.interruption, &watch);
        failure.map_or(Ok(checks), |failure| Err((Box::new(plan), Box::new(failure))))
    }

    /// Executes a script as a user would, with the invariants.
    pub(super) fn run(&self, plan: &Plan) -> Option<ScheduleFailure> {
        let watch = |found: &FirstFailure| ServerInvariant::watch(self.invariants, found);
        run_watched_schedule(&plan.to_string(), self.servers, self.interruption, &watch).failure
    }

    /// Executes transitions, and returns the activity in the last one, with what `nodes` are like after it.
    /// Returns `None` if the run was interrupted.
    pub(super) fn probe(
        &self,
        scope: Scope,
        path: &[Transition],
        nodes: &[Slot],
    ) -> Result<Option<Activity>, FailedScript> {
        let (recorder, mut result) = (ActivityRecorder::default(), None);
        let mut driver = |run: &mut LiveRun| {
            let mut writer = ScopeWriter::begin(run, self, scope)?;
            for (index, transition) in path.iter().enumerate() {
                if index + 1 == path.len() {
                    recorder.0.replace(Some(Activity::default()));
                }
                writer.take(transition)?;
            }
            let observations = nodes.iter().map(|node| (*node, self.observe_node(run, *node))).collect();
            result = Some(Activity { observations, ..recorder.0.take().unwrap_or_default() });
            Err(RunEnd::Abandoned)
        };
        let watch = |_: &FirstFailure| Some(Box::new(recorder.clone()) as Box<dyn Observer>);
        let (plan, failure) = drive_schedule(&mut driver, self.servers, self.interruption, &watch);
        failure.map_or(Ok(result), |failure| Err((Box::new(plan), Box::new(failure))))
    }

    /// Returns what a node is like now.
    fn observe_node(&self, run: &LiveRun, node: Slot) -> NodeObservation {
        let (cluster, name) = (run.cluster(), node.name());
        let machine = if node.is_server() { cluster.machine(name).and_then(self.view.0) } else { None };
        let state = machine.map(|machine| {
            let mut hasher = Xxh3::new();
            format!("{machine:?}").hash(&mut hasher);
            cluster.hash_surroundings(name, &mut hasher);
            hasher.digest128()
        });
        let status = cluster.reported_status(name);
        NodeObservation {
            state,
            leads_in: if status.role == Some(ServerRole::Leader) { status.term } else { None },
            has_timer: cluster.time_to_timer(name).is_some(),
            is_busy: run.runner.is_busy(name),
        }
    }
}

/// What can be seen of a node between two transitions.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeObservation {
    /// The hash of the machine, the disk and the timers. `None` if the machine does not show its state.
    pub state: Option<u128>,
    /// The term in which the server says that it leads.
    pub leads_in: Option<u64>,
    pub has_timer: bool,
    /// Whether the client waits for an answer.
    pub is_busy: bool,
}

/// Writes the lines of a schedule into a run.
struct ScopeWriter<'r> {
    run: &'r mut LiveRun,
    scope: Scope,
    has_consensus: bool,
    /// The server that each client is joined to, unless the client has lost it.
    joined: BTreeMap<Slot, Slot>,
    /// The clients that have begun an operation.
    used: BTreeSet<Slot>,
    /// How far each clock has jumped ahead.
    jumps: BTreeMap<Slot, Span>,
}

impl<'r> ScopeWriter<'r> {
    /// Starts the cluster, and stops time.
    fn begin(run: &'r mut LiveRun, subject: &ScopeSubject<'_>, scope: Scope) -> Result<Self, RunEnd> {
        let Scope { servers, operations, .. } = scope;
        let (name, has_consensus) = (subject.servers.protocol.name, subject.has_consensus());
        // Scripts can name only the included protocols.
        let protocol = Protocol::named(name).map(|named| named.name);
        let cluster =
            ClusterSetup { clients: Some(operations.into()), servers: servers.into(), protocol, ..Default::default() };
        run.perform(Action::Cluster(cluster))?;
        run.perform(LinkAction::Delay { nodes: SelectedNodes::All, delay: Span(0), jitter: None })?;
        if has_consensus {
            run.perform(ServerAction::Nominate(NodeName::server(1)))?;
        }
        // The messages of the start are in flight with the usual delay.
        run.perform(Action::Wait(Span::milliseconds(10)))?;
        if has_consensus && run.cluster().leader().is_none() {
            // A user's machine may ignore `nominate`, and elect by its timers.
            run.wait_until(Span::seconds(2), &mut |cluster| cluster.leader().is_some())?;
        }
        run.perform(LinkAction::Hold(SelectedLinks::both_ways(SelectedNodes::All, SelectedNodes::All).into()))?;
        let joined = Slot::clients(operations).zip(Slot::servers(servers).cycle()).collect();
        Ok(Self { run, scope, has_consensus, joined, used: BTreeSet::new(), jumps: BTreeMap::new() })
    }

    fn take(&mut self, transition: &Transition) -> Result<(), RunEnd> {
        let node = transition.node().name();
        if let Some(trigger) = &transition.crash_after {
            self.run.perform(ServerAction::CrashAt(node, CrashTrigger::clone(trigger)))?;
        }
        // The messages to a server that crashes are not listed once it is dead.
        let waiting: Vec<_> =
            self.run.cluster().held_messages().filter(|held| held.to == node).map(|held| held.from).collect();
        match transition.action {
            ScopeAction::Begin { client, server, number, access } => {
                self.begin_operation(client, server, number, access)
            }
            ScopeAction::Deliver { from, .. } if !waiting.contains(&from.name()) => Err(diverged()),
            ScopeAction::Deliver { from, .. } => self.deliver(1, from.name(), node),
            ScopeAction::Lose { from, .. } => {
                let link = SelectedLinks::one_way(from.name(), node);
                self.run.perform(LinkAction::Cut(link.clone()))?;
                self.run.perform(LinkAction::Mend(link))
            }
            ScopeAction::Crash(_) => self.run.perform(ServerAction::Crash(node.into())),
            ScopeAction::Timeout(slot) => self.jump_to_timer(slot),
            ScopeAction::Nominate(_) => self.run.perform(ServerAction::Nominate(node)),
        }?;
        if self.run.cluster().messages_in_flight().next().is_some() {
            return Err(RunEnd::Invalid(format!("{node} sent a message to itself, which a scope search cannot delay")));
        }
        if transition.has_crash() { self.restart(transition, &waiting) } else { Ok(()) }
    }

    fn begin_operation(&mut self, client: Slot, server: Slot, number: u8, access: KeyAccess) -> Result<(), RunEnd> {
        // Under consensus a client turns to the server that answers, and `joinClient` with the same server as before
        // would not turn it back.
        if !self.used.insert(client) && self.has_consensus && self.joined.get(&client) == Some(&server) {
            self.join(client, Slot((server.0 + 1) % self.scope.servers))?;
        }
        self.join(client, server)?;
        let request = match access {
            KeyAccess::Put => KeyRequest::Put(number.into()),
            KeyAccess::Get => KeyRequest::Get,
        };
        let operation = KeyOperation { client: client.name(), key: KEY, request, async_id: Some(number.into()) };
        self.run.perform(Action::Operation(operation))
    }

    fn deliver(&mut self, count: usize, from: NodeName, to: NodeName) -> Result<(), RunEnd> {
        self.run.perform(LinkAction::DeliverNext { count, messages: SelectedLinks::one_way(from, to).into() })
    }

    fn join(&mut self, client: Slot, server: Slot) -> Result<(), RunEnd> {
        if self.joined.insert(client, server) == Some(server) {
            return Ok(());
        }
        self.run.perform(Action::Join(client.name(), server.name()))
    }

    fn jump_to_timer(&mut self, node: Slot) -> Result<(), RunEnd> {
        let jump = self.run.cluster().time_to_timer(node.name()).ok_or_else(diverged)?;
        self.jumps.entry(node).or_insert(Span(0)).0 += jump.0;
        self.run.perform(ServerAction::Clock(node.name(), ClockFault::Jump { offset: Offset::Ahead(jump) }))
    }

    /// Restarts the server that has crashed in a transition. `waiting` has the sender of each message that was held for
    /// it before.
    fn restart(&mut self, transition: &Transition, waiting: &[NodeName]) -> Result<(), RunEnd> {
        let (server, name) = (transition.node(), transition.node().name());
        if self.run.cluster().is_alive(name) {
            return Err(diverged());
        }
        // Messages to the last incarnation are lost here, or a later `deliver next` would count them.
        for senders in waiting.chunk_by(PartialEq::eq) {
            let is_delivered = transition.action == ScopeAction::Deliver { from: Slot::of(senders[0]), to: server };
            let left = senders.len() - usize::from(is_delivered);
            if left > 0 {
                self.deliver(left, senders[0], name)?;
            }
        }
        if !self.has_consensus {
            self.joined.retain(|_, joined| *joined != server);
        }
        self.run.perform(ServerAction::Restart(name.into()))
    }

    /// Heals all faults, and judges the run.
    fn end(mut self) -> Result<(), RunEnd> {
        self.run.perform(Action::RESET_NETWORK)?;
        // `verify` demands no progress while a clock is wrong.
        for (node, jump) in &self.jumps {
            self.run.perform(ServerAction::Clock(node.name(), ClockFault::Jump { offset: Offset::Back(*jump) }))?;
        }
        for (client, server) in Slot::clients(self.scope.operations).zip(Slot::servers(self.scope.servers).cycle()) {
            if !self.joined.contains_key(&client) {
                self.join(client, server)?;
            }
            let get = KeyOperation { client: client.name(), key: KEY, request: KeyRequest::Get, async_id: None };
            self.run.perform(Action::Operation(get))?;
        }
        self.run.perform(Action::VerifyAll)
    }
}

/// Returns the end of a run that does not do what earlier runs did.
fn diverged() -> RunEnd {
    let text = "a server behaved differently in the same state: it is nondeterministic, or `Debug` omits a field";
    RunEnd::Invalid(text.to_owned())
}

/// What the nodes did in a transition.
#[derive(Debug, Default)]
pub(super) struct Activity {
    /// The messages, in the order in which they were sent.
    pub sent: Vec<SeenMessage>,
    /// How many of the messages left before the last sync.
    pub before_sync: usize,
    /// The nodes that took a step.
    pub stepped: BTreeSet<Slot>,
    /// What the nodes of interest are like afterwards.
    pub observations: Vec<(Slot, NodeObservation)>,
}

/// A message that a node has sent.
#[derive(Debug)]
pub(super) struct SeenMessage {
    pub from: Slot,
    pub to: Slot,
    pub kind: String,
    /// The hash of the body.
    pub body: u128,
}

/// An observer that records the activity of nodes while it holds one. Clones share it.
#[derive(Clone, Default)]
struct ActivityRecorder(Rc<RefCell<Option<Activity>>>);

impl Observer for ActivityRecorder {
    fn observe(&mut self, _header: EventHeader, event: &Event<'_>) -> Result<(), SystemError> {
        if let (Event::Node(node, NodeEvent::Step { .. }), Some(activity)) = (event, &mut *self.0.borrow_mut()) {
            activity.stepped.insert(Slot::of(*node));
        }
        Ok(())
    }

    fn measure(&mut self, _at: Time, measure: &Measure<'_>) {
        if let (Measure::Sent { message, body }, Some(activity)) = (measure, &mut *self.0.borrow_mut()) {
            let mut bytes = Vec::new();
            body.encode(&mut bytes);
            let (from, to) = (Slot::of(message.from), Slot::of(message.to));
            activity.sent.push(SeenMessage { from, to, kind: message.kind.to_owned(), body: xxh3_128(&bytes) });
        }
    }

    fn interests(&self) -> &'static [Interest] {
        &[Interest::Measures, Interest::Servers]
    }

    fn watch(&mut self, _at: Time, _server: NodeName, done: &ServerActivity<'_>) {
        if let (ServerActivity::Synced, Some(activity)) = (done, &mut *self.0.borrow_mut()) {
            activity.before_sync = activity.sent.len();
        }
    }
}
