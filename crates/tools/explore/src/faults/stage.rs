//! What episodes are made of: waits that walk through a fault window, and active faults.

use std::collections::BTreeSet;

use splitbrain_commands::{ServiceGoal, WaitEnd};
use splitbrain_core::base::{NodeName, Rng, Span, Time};
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{Action, LinkAction, LoadSetting, OperatorAction, SelectedLinks, ServerAction};
use crate::faults::activity::ActivityObserver;
use crate::faults::kinds::{FaultKinds, MEMBERS, RESETS};
use crate::faults::shape::ClusterShape;
use crate::plan::windows::FaultSlot;
use crate::plan::{Plan, takes_time};
use crate::run::live::{LiveRun, RunEnd};
use crate::run::traffic::TrafficObserver;

pub const MILLISECOND: Span = Span::milliseconds(1);
/// How long a sync takes while a fault is meant to come between the steps of a write.
pub const SLOW_SYNC: Span = Span::milliseconds(10);
/// With its jitter, a longer delay would lengthen the timeouts of clients in a saved script, but not in the search.
pub const MAX_EPISODE_DELAY: Span = Span::milliseconds(250);

/// Why an episode ends early.
pub enum Halt {
    /// The script gives the faults no more time.
    WindowOver,
    Run(RunEnd),
}

impl From<RunEnd> for Halt {
    fn from(end: RunEnd) -> Self {
        Self::Run(end)
    }
}

/// A workload that the schedule steers.
pub struct SteeredLoad {
    /// The high rate, in thousandths of a request per second.
    pub busy_rate: u64,
    /// The servers that the next rate applies to, unless it applies to all.
    pub addressed: Option<Vec<NodeName>>,
    pub current: Option<LoadSetting>,
}

/// Injects a fault that aims at a server.
pub type Injector = fn(&mut Stage<'_>, NodeName) -> Result<(), Halt>;

/// A fault that interrupts any wait when a server gets somewhere for the first time.
#[derive(Clone, Copy)]
pub struct EventTrigger {
    /// The index of the awaited new log line or disk call.
    pub new_event: Option<usize>,
    /// The index of the awaited `sometimes` or `reachable` assertion.
    pub assertion: usize,
    pub strike: Injector,
}

impl EventTrigger {
    fn target(&self, observer: &ActivityObserver, cluster: &SimulatedCluster) -> Option<NodeName> {
        let asserting = cluster.assertions().first_reached_at.get(self.assertion).copied();
        asserting.or_else(|| observer.server_of_new_event(self.new_event?))
    }
}

/// A run inside a fault window.
pub struct Stage<'r> {
    pub run: &'r mut LiveRun,
    pub plan: &'r Plan,
    /// Its servers are the present members.
    pub shape: ClusterShape,
    pub kinds: FaultKinds,
    pub rng: Rng,
    pub traffic: TrafficObserver,
    pub observer: ActivityObserver,
    /// About how long a failover takes.
    pub scale: Span,
    /// How long the servers take from their start until they serve.
    pub startup: Span,
    /// How long a message or a sync takes without a fault.
    pub latency: Span,
    /// What the servers serve without faults, if that is known.
    pub goal: Option<ServiceGoal>,
    pub load: Option<SteeredLoad>,
    /// Whether a burst of requests can make the servers compact their files.
    pub compacts: bool,
    /// `None` if the command of `role` has not run.
    pub has_role_named_leader: Option<bool>,
    /// How many episodes have begun, in all windows.
    pub episodes: u64,
    pub trigger: Option<EventTrigger>,
    /// Whether the supervisors trap reads, which slows them down.
    pub may_fail_reads: bool,
    /// The slots that remain, the current one first. Empty if the window lasts as long as its episodes.
    pub slots: Vec<FaultSlot>,
    /// The faults that need a heal other than a restart, oldest first.
    pub active: Vec<Action>,
    /// The actions of the whole run, oldest first.
    pub actions: Vec<OperatorAction>,
    /// The servers that faults have hit in this window. Others are down because the script says so.
    pub hit: BTreeSet<NodeName>,
    /// The servers that may have got a disk error since their start, after which they need not serve.
    pub needs_restart: BTreeSet<NodeName>,
    /// Those of them whose syncs may have failed. Their page cache has data that the disk lacks, which a restarted
    /// program cannot know. So their machines are rebooted.
    pub needs_reboot: BTreeSet<NodeName>,
}

/// Time.
impl Stage<'_> {
    pub fn now(&self) -> Time {
        self.run.cluster().now()
    }

    pub fn time_left(&self) -> Option<Span> {
        self.slots.iter().map(|slot| slot.time).reduce(|sum, time| sum + time)
    }

    /// Draws a time whose logarithm is about uniform.
    pub fn draw_time(&mut self, min: Span, max: Span) -> Span {
        let min = min.max(MILLISECOND).0;
        let max = max.0.max(min + 1);
        // Each doubling of `min` is equally likely, and so is each time within it.
        let doublings = u64::from(((max - 1) / min).ilog2());
        let from = min << self.rng.below(doublings + 1);
        let width = from.min(max - from);
        rounded(Span(from + self.rng.below(width)))
    }

    pub fn wait(&mut self, time: Span) -> Result<(), Halt> {
        self.wait_until(time, &mut |_| false)
    }

    /// Waits until a condition holds, at most for `longest`. Executes the user's lines that are due meanwhile.
    pub fn wait_until(&mut self, longest: Span, is_reached: &mut WaitEnd<'_>) -> Result<(), Halt> {
        let until = self.now() + rounded(longest);
        while self.now() < until && !is_reached(self.run.cluster()) {
            let begin = self.now();
            let mut time = until - begin;
            if let Some(slot) = self.slots.first() {
                time = time.min(slot.time);
            }
            if time == Span(0) {
                // A period without waits would otherwise pass within one fault.
                if self.enter_next_slot()? && self.rng.one_in(2) {
                    break;
                }
                continue;
            }
            let trigger = self.trigger;
            let observer = &self.observer;
            let target = |cluster: &SimulatedCluster| trigger?.target(observer, cluster);
            self.run.wait_until(time, &mut |cluster| is_reached(cluster) || target(cluster).is_some())?;
            let waited = self.now() - begin;
            if let Some(slot) = self.slots.first_mut() {
                slot.time.0 = slot.time.0.saturating_sub(waited.0);
            }
            let reached = target(self.run.cluster());
            self.follow_members();
            if let Some(server) = reached
                && let Some(trigger) = self.trigger.take()
                && self.shape.servers.contains(&server)
            {
                let lines = self.run.plan.lines.len();
                (trigger.strike)(self, server)?;
                if self.run.plan.lines.len() > lines {
                    self.run.count("faults at new events");
                }
            }
        }
        Ok(())
    }

    /// Executes the user's lines up to the next slot. Returns whether one of them may take time.
    fn enter_next_slot(&mut self) -> Result<bool, Halt> {
        let [current, next, ..] = self.slots[..] else { return Err(Halt::WindowOver) };
        let lines = &self.plan.lines[current.position..next.position];
        self.slots.remove(0);
        self.run.perform_lines(lines)?;
        Ok(lines.iter().any(takes_time))
    }
}

/// Faults.
impl Stage<'_> {
    pub fn perform(&mut self, action: impl Into<Action>) -> Result<(), Halt> {
        Ok(self.run.perform(action)?)
    }

    /// Executes a fault, which stays active until it is healed.
    pub fn inject(&mut self, fault: impl Into<Action>) -> Result<(), Halt> {
        let fault = fault.into();
        if let Action::Server(action) = &fault {
            let servers = action.targets().among(&self.shape.servers);
            if self.plan.permits_hang_after(action) {
                self.needs_restart.extend(&servers);
            }
            if action.fails_syncs() {
                self.needs_reboot.extend(&servers);
            }
            if action.facts().may_end_server {
                self.hit.extend(servers.into_iter().filter(|server| self.run.cluster().is_alive(*server)));
            }
        }
        if let Action::Operator(action) = &fault {
            self.actions.push(action.clone());
        }
        let performed = match &fault {
            Action::Server(action) => action
                .clone()
                .sparing(&self.run.dependencies, &self.shape.servers)
                .into_iter()
                .map(Action::from)
                .collect(),
            _ => vec![fault.clone()],
        };
        for action in performed {
            self.run.count(action.counted_as().expect("only faults are injected"));
        }
        if fault.undo().is_some() || matches!(fault, Action::Server(ServerAction::CrashAt(..))) {
            self.active.push(fault.clone());
        }
        self.perform(fault)
    }

    pub fn has_disk_error(&self) -> bool {
        self.active
            .iter()
            .any(|fault| matches!(fault, Action::Server(fault) if fault.fills_disk() || fault.fails_disk_calls()))
    }

    /// Heals the active faults, and restarts the servers that faults have ended.
    pub fn heal_all(&mut self) -> Result<(), Halt> {
        self.heal_from(0)?;
        self.restart(self.shape.servers.clone())
    }

    /// Heals `active[first..]`, but restarts no server.
    pub fn heal_from(&mut self, first: usize) -> Result<(), Halt> {
        while self.active.len() > first {
            self.heal(first)?;
        }
        Ok(())
    }

    /// Heals `active[index]`.
    pub fn heal(&mut self, index: usize) -> Result<(), Halt> {
        let fault = self.active.remove(index);
        let cluster = self.run.cluster();
        match &fault {
            Action::Server(ServerAction::Pause(paused))
                if !paused.clone().among(&self.shape.servers).iter().any(|server| cluster.is_paused(*server)) =>
            {
                return Ok(());
            }
            Action::Server(ServerAction::CrashAt(server, _)) if cluster.has_pending_crash(*server) => {
                self.perform(ServerAction::CancelCrash((*server).into()))?;
            }
            // A server that restarts itself, as PostgreSQL does, must fail again instead of trusting its page cache.
            Action::Server(action)
                if action.fails_syncs() && action.targets().among(&[]).iter().any(|it| cluster.runs_program(*it)) =>
            {
                self.drain()?;
                self.wait(self.startup)?;
            }
            // Otherwise TCP would deliver everything that the cut has lost.
            Action::Link(LinkAction::Cut(links)) if self.rng.one_in(2) => self.reset_connections(links)?,
            _ => {}
        }
        if let Some(heal) = fault.undo() {
            self.perform(heal)?;
        }
        Ok(())
    }

    /// Resets the TCP connections on these links, if the search may.
    pub fn reset_connections(&mut self, links: &SelectedLinks) -> Result<(), Halt> {
        if !self.shape.has_packets || !self.kinds.contains(&RESETS) {
            return Ok(());
        }
        self.run.count("connection resets");
        self.perform(LinkAction::ResetConnections(SelectedLinks { is_one_way: false, ..links.clone() }))
    }

    /// Restarts those of these servers that faults have ended. Nobody waits for them, because they may need a quorum.
    pub fn restart(&mut self, mut servers: Vec<NodeName>) -> Result<(), Halt> {
        servers.retain(|server| self.hit.contains(server) && !self.run.cluster().runs_program(*server));
        // The recovery gives these their next start.
        servers.retain(|server| !self.run.cluster().has_refused_start(*server));
        // The reboot after such a start would leave lock files without their contents.
        for fault in &self.active {
            if let Action::Server(action) = fault
                && action.fails_syncs()
            {
                servers.retain(|server| !action.targets().among(&[]).contains(server));
            }
        }
        // A script does not show that a server has exited, so its recovery would restart it once more.
        let mut with_disk_error = servers.clone();
        with_disk_error.retain(|server| self.needs_restart.contains(server));
        self.kill(&with_disk_error)?;
        if !self.has_disk_error() {
            self.needs_restart.retain(|server| !servers.contains(server));
            self.needs_reboot.retain(|server| !servers.contains(server));
        }
        if servers.is_empty() { Ok(()) } else { self.perform(ServerAction::RestartWithoutWait(servers.into())) }
    }

    /// Kills those of these servers that are alive, or crashes them if they need a reboot.
    pub fn kill(&mut self, servers: &[NodeName]) -> Result<(), Halt> {
        let alive = servers.iter().copied().filter(|server| self.run.cluster().is_alive(*server));
        let (crashed, killed): (Vec<_>, Vec<_>) = alive.partition(|server| self.needs_reboot.contains(server));
        if !crashed.is_empty() {
            self.inject(ServerAction::Crash(crashed.into()))?;
        }
        if killed.is_empty() { Ok(()) } else { self.inject(ServerAction::Kill(killed.into())) }
    }

    /// Lets later faults aim at the servers that the search has added, and spare those that it has removed.
    pub fn follow_members(&mut self) {
        if self.kinds.contains(&MEMBERS) && !self.actions.is_empty() {
            self.shape.servers = self.run.runner.servers();
        }
    }

    /// Returns the time within which the servers must recover.
    pub fn recovery_limit(&self) -> Span {
        self.plan.recovery.as_ref().expect("episodes have a recovery").limit
    }

    pub fn others(&self, one: NodeName) -> Vec<NodeName> {
        self.shape.servers.iter().copied().filter(|server| *server != one).collect()
    }

    pub fn is_cluster(&self) -> bool {
        self.shape.servers.len() > 1
    }
}

/// Rounds a time to whole milliseconds and two digits, which keeps scripts readable.
pub fn rounded(time: Span) -> Span {
    Span::milliseconds(two_digits(time.0.div_ceil(MILLISECOND.0)))
}

/// Rounds a number down to two significant digits.
pub fn two_digits(number: u64) -> u64 {
    let dropped_digits = number.max(10).ilog10() - 1;
    number - number % 10_u64.pow(dropped_digits)
}
