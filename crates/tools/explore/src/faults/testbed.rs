//! What the nemesis knows when it chooses a command: the cluster, the messages in flight, and the active faults.

use std::sync::Arc;

use splitbrain_core::base::{NodeName, Rng, Span};
use splitbrain_core::fault::DiskFault;
use splitbrain_core::trace::MessageName;
use splitbrain_core::wire::ServerRole;
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{Action, LinkAction, SelectedLinks, SelectedMessages, SelectedNodes, ServerAction};
use crate::faults::shape::ClusterShape;
use crate::run::live::{LiveRun, RunEnd};
use crate::run::traffic::{MessageHeader, TrafficObserver, TypeIndex};
use crate::switches::{ScheduleCheck, ScheduleFault};

/// The longest delay of a link, and of a disk. Together they stay below 50 ms, from where on timeouts would follow
/// them. Timeouts are fixed when nodes start, before the nemesis has chosen its faults.
pub const MAX_DELAY: Span = Span::milliseconds(20);

/// A run, with the RNG that chooses its next actions.
pub struct Testbed<'r> {
    pub run: &'r mut LiveRun,
    pub target: ClusterShape,
    /// About how long servers wait until they suspect a fault.
    pub timeout: Span,
    pub traffic: TrafficObserver,
    pub rng: Rng,
    /// For each active fault, the action that heals it.
    pub pending_heals: Vec<Action>,
    /// The message in flight that the next command is about.
    pub focus: Option<MessageHeader>,
    /// The line from which on a restart does not wait until its servers are ready.
    pub no_waits_from_line: Option<usize>,
    /// Whether a script can name each type of messages, by index.
    is_nameable: Vec<bool>,
}

impl<'r> Testbed<'r> {
    pub fn new(run: &'r mut LiveRun, target: ClusterShape, timeout: Span, traffic: TrafficObserver, rng: Rng) -> Self {
        Self {
            run,
            target,
            timeout,
            traffic,
            rng,
            pending_heals: Vec::new(),
            focus: None,
            no_waits_from_line: None,
            is_nameable: Vec::new(),
        }
    }

    pub fn cluster(&self) -> &SimulatedCluster {
        self.run.cluster()
    }

    /// Returns whether faults of this kind are switched on.
    pub fn draws(&self, fault: ScheduleFault) -> bool {
        self.target.machines.is_none_or(|switches| switches.draws(fault))
    }

    /// Returns whether a check is not switched off.
    pub fn allows(&self, check: ScheduleCheck) -> bool {
        self.target.machines.is_none_or(|switches| switches.allows(check))
    }

    /// Judges the run so far by a check that takes no time, unless it is switched off.
    pub fn probe(&mut self, check: ScheduleCheck) -> Result<(), RunEnd> {
        if self.allows(check) { self.run.probe(Action::Verify(check)) } else { Ok(()) }
    }

    pub fn perform(&mut self, action: impl Into<Action>) -> Result<(), RunEnd> {
        self.run.perform(action)
    }

    /// Executes a fault, which stays active until the nemesis executes its [undo](Action::undo).
    pub fn inject(&mut self, fault: impl Into<Action>) -> Result<(), RunEnd> {
        let fault = fault.into();
        if let Some(heal) = fault.undo()
            && !self.pending_heals.contains(&heal)
        {
            self.pending_heals.push(heal);
        }
        self.perform(fault)
    }

    /// Heals the active faults, oldest first. Dead servers stay dead.
    pub fn heal_active_faults(&mut self) -> Result<(), RunEnd> {
        for heal in std::mem::take(&mut self.pending_heals) {
            self.perform(heal)?;
        }
        Ok(())
    }

    /// Restarts dead servers. Programs first get their fast disks back, because a recovery with thousands of slow syncs
    /// would miss the limit for becoming ready.
    pub fn restart(&mut self, servers: SelectedNodes) -> Result<(), RunEnd> {
        if self.target.machines.is_none() {
            let is_restarted = |cluster: &SimulatedCluster, server| match &servers {
                SelectedNodes::All => !cluster.runs_program(server),
                SelectedNodes::Only(servers) => servers.contains(&server),
            };
            for server in self.servers_with(is_restarted) {
                let heal = ServerAction::Disk(server.into(), DiskFault::Heal).into();
                if let Some(index) = self.pending_heals.iter().position(|pending| *pending == heal) {
                    self.pending_heals.remove(index);
                    self.perform(heal)?;
                }
            }
        }
        let next_line = self.run.plan.lines.len() + 1;
        let waits = self.no_waits_from_line.is_none_or(|line| next_line < line);
        self.perform(if waits { ServerAction::Restart(servers) } else { ServerAction::RestartWithoutWait(servers) })
    }

    /// Returns those of these messages that faults can aim at.
    pub fn targetable<'m>(&self, messages: impl Iterator<Item = MessageName<'m>>) -> Vec<MessageHeader> {
        let ClusterShape { servers, clients, client_hosts, .. } = &self.target;
        let is_named = |node: &NodeName| [servers, clients, client_hosts].iter().any(|nodes| nodes.contains(node));
        let messages = messages.filter(|it| it.from != it.to && is_named(&it.from) && is_named(&it.to));
        messages.filter_map(|message| self.traffic.header(message)).collect()
    }

    /// Draws the message that the next command is about.
    pub fn choose_focus(&mut self) {
        let in_flight = self.targetable(self.cluster().messages_in_flight());
        self.focus = self.rng.any_of(&in_flight);
    }

    /// Returns the name of a type, unless a script cannot name it: programs choose their types freely.
    pub fn type_name(&mut self, kind: TypeIndex) -> Option<Arc<str>> {
        while self.is_nameable.len() <= kind {
            let name = self.traffic.name(self.is_nameable.len());
            let is_word = name.starts_with(|character: char| character.is_ascii_alphabetic())
                && name.chars().all(|character| character.is_ascii_alphanumeric() || "_-.".contains(character));
            let is_name = is_word && &*name != "next";
            let links = SelectedLinks::one_way(SelectedNodes::All, SelectedNodes::All);
            let hold = LinkAction::Hold(SelectedMessages { kind: Some(name), links });
            self.is_nameable.push(is_name && self.run.accepts(&hold.into()));
        }
        if self.is_nameable[kind] { Some(self.traffic.name(kind)) } else { None }
    }

    /// Draws a server: mostly one that is busy with the focus, or that says it leads.
    pub fn draw_target_server(&mut self) -> NodeName {
        let sender = self.focus.map(|focus| focus.from);
        let recipient = self.focus.map(|focus| focus.to);
        let candidates = [(3, sender), (2, recipient), (3, self.draw_claimed_leader()), (2, None)];
        match self.rng.weighted(&candidates) {
            Some(node) if node.is_server() => node,
            _ => self.rng.one_of(&self.target.servers),
        }
    }

    /// Draws one of the servers that say they lead. Some may have been deposed.
    fn draw_claimed_leader(&mut self) -> Option<NodeName> {
        let leaders =
            self.servers_with(|cluster, server| cluster.reported_status(server).role == Some(ServerRole::Leader));
        self.rng.any_of(&leaders).or_else(|| self.current_leader())
    }

    /// Returns the server that leads in the greatest term. Programs do not say who leads, so there it is a guess.
    pub fn current_leader(&self) -> Option<NodeName> {
        if self.target.machines.is_some() {
            return self.cluster().leader();
        }
        self.traffic.broadcaster().filter(|server| self.target.servers.contains(server))
    }

    /// Draws a server that runs, and knows less than another: it has an older term. One that still leads is preferred.
    pub fn draw_stale_server(&mut self) -> Option<NodeName> {
        let status = |server: &NodeName| self.cluster().reported_status(*server);
        let newest = self.target.servers.iter().map(|server| status(server).term).max()?;
        let outdated = self.servers_with(|cluster, server| cluster.is_alive(server) && status(&server).term < newest);
        let deposed = outdated.iter().copied().find(|server| status(server).role == Some(ServerRole::Leader));
        deposed.or_else(|| self.rng.any_of(&outdated))
    }

    pub fn servers_with(&self, is_meant: impl Fn(&SimulatedCluster, NodeName) -> bool) -> Vec<NodeName> {
        self.target.servers.iter().copied().filter(|server| is_meant(self.cluster(), *server)).collect()
    }

    /// Draws a server other than this one, or returns this one if there is no other.
    pub fn other_server(&mut self, one: NodeName) -> NodeName {
        let others = self.servers_with(|_, server| server != one);
        self.rng.any_of(&others).unwrap_or(one)
    }
}
