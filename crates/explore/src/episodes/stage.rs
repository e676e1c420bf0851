//! What episodes are made of: waits that walk through a fault window, changes of the load, and active faults.

use splitbrain_core::base::{NodeName, Rng, Span, Time};
use splitbrain_core::fault::DiskFault;
use splitbrain_sim::experiment::{EachServes, ServiceGoal, WaitEnd};

use crate::action::{Action, LinkAction, SelectedLinks, ServerAction};
use crate::episodes::activity::ActivityObserver;
use crate::nemesis::program::takes_time;
use crate::nemesis::table::{FaultKinds, RESETS};
use crate::nemesis::testbed::ClusterShape;
use crate::plan::Plan;
use crate::plan::windows::FaultSlot;
use crate::run::live::{LiveRun, RunEnd};
use crate::run::traffic::{Cue, TrafficObserver};

pub const MILLISECOND: Span = Span::milliseconds(1);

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

/// The rates of a workload that the schedule steers, in thousandths of a request per second.
#[derive(Clone, Copy)]
pub struct LoadRates {
    pub busy: u64,
    pub current: Option<u64>,
}

/// A run inside a fault window.
pub struct Stage<'r> {
    pub run: &'r mut LiveRun,
    pub plan: &'r Plan,
    pub shape: &'r ClusterShape,
    pub kinds: &'r FaultKinds,
    pub rng: Rng,
    pub traffic: TrafficObserver,
    pub observer: ActivityObserver,
    /// About how long a failover takes.
    pub scale: Span,
    /// How long the servers take from their start until they serve.
    pub startup: Span,
    /// The delay of links without a fault.
    pub latency: Span,
    /// What the servers serve without faults, if that is known.
    pub goal: Option<ServiceGoal>,
    pub load: Option<LoadRates>,
    /// How many requests are sent in one failover time while nothing changes.
    pub idle_requests: u64,
    /// Whether the supervisors trap reads, which slows them down.
    pub may_fail_reads: bool,
    /// The slots that remain, the current one first. Empty if the window lasts as long as its episodes.
    pub slots: Vec<FaultSlot>,
    /// The active faults, oldest first.
    pub active: Vec<Action>,
    /// The servers that faults have hit in this window. Others are down because the script says so.
    pub hit: Vec<NodeName>,
    /// The servers whose syncs may have failed. Their page cache has data that the disk lacks, which a restarted program
    /// cannot know. So their machines are rebooted.
    pub with_failed_syncs: Vec<NodeName>,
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
    pub fn draw_time(&mut self, least: Span, most: Span) -> Span {
        let least = least.max(MILLISECOND).0;
        let most = most.0.max(least + 1);
        let from = least << self.rng.below(u64::from(((most - 1) / least).ilog2()) + 1);
        rounded(Span(from + self.rng.below(from.min(most - from))))
    }

    pub fn wait(&mut self, time: Span) -> Result<(), Halt> {
        self.wait_until(time, &mut |_| false)
    }

    /// Waits until a condition holds, at most for `longest`. Executes the user's lines that are due meanwhile.
    pub fn wait_until(&mut self, longest: Span, is_reached: &mut WaitEnd<'_>) -> Result<(), Halt> {
        let until = self.now() + rounded(longest);
        while self.now() < until && !is_reached(self.run.cluster()) {
            let begin = self.now();
            let time = self.slots.first().map_or(until - begin, |slot| slot.time.min(until - begin));
            if time == Span(0) {
                // A period without waits would otherwise pass within one fault.
                if self.enter_next_slot()? && self.rng.one_in(2) {
                    break;
                }
                continue;
            }
            self.run.wait_until(time, is_reached)?;
            let waited = self.now() - begin;
            if let Some(slot) = self.slots.first_mut() {
                slot.time.0 = slot.time.0.saturating_sub(waited.0);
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

    /// Waits for a cue, and then for up to two round trips.
    pub fn await_cue(&mut self, cue: Cue, limit: Span) -> Result<(), Halt> {
        let traffic = self.traffic.clone();
        self.lower_load(self.scale)?;
        traffic.wait_for(cue, Vec::new());
        self.wait_until(limit, &mut |_| traffic.is_reached())?;
        self.wait_some_hops()
    }

    /// Waits until servers have done a few things that they rarely do.
    pub fn await_rare_event(&mut self, limit: Span) -> Result<(), Halt> {
        let observer = self.observer.clone();
        let awaited = observer.rare_instants() + 1 + self.rng.below(4);
        self.lower_load(self.scale)?;
        self.wait_until(limit, &mut |_| observer.rare_instants() >= awaited)?;
        self.wait_some_hops()
    }

    /// Waits until a server that has returned gets data from a peer, and then for a few of its disk calls.
    pub fn await_catch_up(&mut self, server: NodeName) -> Result<(), Halt> {
        let (observer, limit) = (self.observer.clone(), self.scale.times(3));
        self.lower_load(self.scale)?;
        let before = observer.arrivals_at(server);
        // The first ones open a connection.
        let awaited = before + 2 + self.rng.below(4);
        self.wait_until(limit, &mut |_| observer.arrivals_at(server) >= awaited)?;
        for _ in 0..self.rng.below(5) {
            let calls = self.run.cluster().disk_calls(server);
            self.wait_until(self.scale, &mut |cluster| cluster.disk_calls(server) > calls)?;
        }
        Ok(())
    }

    fn wait_some_hops(&mut self) -> Result<(), Halt> {
        let hops = self.rng.one_of(&[0, 0, 1, 1, 2, 3, 4]);
        self.wait(self.latency.times(hops))
    }
}

/// Load.
impl Stage<'_> {
    fn set_rate(&mut self, rate: u64) -> Result<(), Halt> {
        let Some(load) = &mut self.load else { return Ok(()) };
        let rate = two_digits(rate).clamp(1, load.busy);
        if load.current.replace(rate) != Some(rate) {
            self.run.perform(Action::Load(Some(rate)))?;
        }
        Ok(())
    }

    pub fn raise_load(&mut self) -> Result<(), Halt> {
        self.set_rate(u64::MAX)
    }

    fn lower_load(&mut self, period: Span) -> Result<(), Halt> {
        self.set_rate(self.idle_requests * 1_000_000_000 / period.0)
    }

    /// Returns how long so many requests take at the high rate. Other load gets a share of a failover time.
    pub fn time_for(&self, requests: u64) -> Span {
        Span(self.load.map_or(self.scale.0 / 100, |load| 1_000_000_000 / load.busy) * requests)
    }

    /// Sends about so many requests at the high rate.
    pub fn burst(&mut self, requests: u64) -> Result<(), Halt> {
        self.raise_load()?;
        self.wait(self.burst_time(requests))
    }

    /// A user's low rate must not make every fault a long one.
    pub fn burst_time(&self, requests: u64) -> Span {
        self.time_for(requests).min(self.scale.times(4).max(Span::seconds(2)))
    }

    /// Lets the rest of a window pass, if the script has set its time.
    pub fn idle_to_end(&mut self) -> Result<(), Halt> {
        while self.time_left().is_some() {
            self.idle(self.scale)?;
        }
        Ok(())
    }

    /// Waits with few requests.
    pub fn idle(&mut self, time: Span) -> Result<(), Halt> {
        self.lower_load(self.scale.max(Span(time.0 / 3)))?;
        self.wait(time)
    }

    /// Raises the load, and waits for a moment at which a request is being executed.
    pub fn await_requests_in_flight(&mut self) -> Result<(), Halt> {
        let (requests, observer) = (2 + self.rng.below(8), self.observer.clone());
        self.burst(requests)?;
        let before = observer.activity();
        self.wait_until(self.time_for(20).min(self.scale), &mut |_| observer.activity() > before)?;
        self.wait_some_hops()
    }

    fn sent_requests(&self) -> usize {
        self.run.runner.workload().map_or(0, |workload| workload.operations.len())
    }

    /// Waits until a new write succeeds, which shows the end of a failover. Returns whether one has.
    pub fn await_write(&mut self, limit: Span) -> Result<bool, Halt> {
        let (first, until) = (self.sent_requests(), self.now() + limit);
        while self.now() < until {
            self.idle(Span(self.scale.0 / 8))?;
            if self.run.runner.workload().is_some_and(|workload| !workload.serving(first, false).is_empty()) {
                self.run.count("faults under which writes succeeded");
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Waits until the servers serve as they do without faults, and returns whether they do. TCP's backoff may take as
    /// long again as the faults have.
    pub fn rest(&mut self, fault_time: Span) -> Result<bool, Halt> {
        let (first, begin) = (self.sent_requests(), self.now());
        let limit = (self.scale + self.startup).times(4) + fault_time + Span::seconds(5);
        // These requests meet servers that have not caught up yet.
        self.burst(8)?;
        let is_served = loop {
            let (Some(goal), Some(workload)) = (&self.goal, self.run.runner.workload()) else {
                let time = self.draw_time(Span(self.scale.0 / 2), self.scale.times(3));
                self.idle(time)?;
                break true;
            };
            let (is_served, elapsed) = (workload.missing_service(first, goal).is_empty(), self.now() - begin);
            if is_served || elapsed > limit {
                break is_served;
            }
            self.lower_load(if elapsed > self.scale.times(4) { Span(limit.0 / 4) } else { self.scale })?;
            self.wait(Span(self.scale.0.max(elapsed.0) / 4))?;
            // The damage of a disk error may end a server only now.
            self.restart_exited()?;
        };
        // A backup may still be catching up, although the primary serves.
        if self.goal.is_some() && self.rng.one_in(3) {
            self.idle(self.scale)?;
        }
        self.run.probe_workload()?;
        Ok(is_served)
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
        self.active.push(fault.clone());
        self.perform(fault)
    }

    pub fn has_disk_error(&self) -> bool {
        use ServerAction::{Disk, FailFiles};
        self.active
            .iter()
            .any(|it| matches!(it, Action::Server(Disk(_, DiskFault::Full | DiskFault::Fail(_)) | FailFiles(..))))
    }

    pub fn heal_all(&mut self) -> Result<(), Halt> {
        for fault in std::mem::take(&mut self.active) {
            if let Action::Server(action) = &fault {
                let (servers, cluster) = (action.targets().among(&self.shape.servers), self.run.cluster());
                self.hit.extend(&servers);
                match action {
                    ServerAction::Pause(_) if !servers.iter().any(|server| cluster.is_paused(*server)) => continue,
                    ServerAction::CrashAt(server, _) if cluster.has_pending_crash(*server) => {
                        self.perform(ServerAction::CancelCrash((*server).into()))?;
                    }
                    _ => {}
                }
            }
            // Otherwise TCP would deliver everything that the cut has lost.
            if let Action::Link(LinkAction::Cut(links)) = &fault
                && self.shape.has_packets
                && self.kinds.contains(&RESETS)
                && self.rng.one_in(2)
            {
                self.perform(LinkAction::ResetConnections(SelectedLinks { is_one_way: false, ..links.clone() }))?;
            }
            if let Some(heal) = fault.undo() {
                self.perform(heal)?;
            }
        }
        self.restart_exited()
    }

    fn restart_exited(&mut self) -> Result<(), Halt> {
        self.restart(self.hit.clone())
    }

    /// Restarts those of these servers that are down. Nobody waits for them, because they may need a quorum.
    pub fn restart(&mut self, mut servers: Vec<NodeName>) -> Result<(), Halt> {
        servers.retain(|server| !self.run.cluster().runs_program(*server));
        servers.sort_unstable();
        servers.dedup();
        for &server in &servers {
            if self.with_failed_syncs.contains(&server) && self.run.cluster().is_alive(server) {
                self.perform(ServerAction::Crash(server.into()))?;
            }
        }
        if servers.is_empty() { Ok(()) } else { self.perform(ServerAction::RestartWithoutWait(servers.into())) }
    }

    pub fn others(&self, one: NodeName) -> Vec<NodeName> {
        self.shape.servers.iter().copied().filter(|server| *server != one).collect()
    }

    /// Returns the leader that `role` names. Without it, this is the only server that takes writes, or the busiest one.
    pub fn find_leader(&mut self) -> Result<Option<NodeName>, Halt> {
        const RECENT_REQUESTS: usize = 30;
        let mut statements = self.run.plan.lines.iter().filter_map(|line| line.statement());
        // The command of `role` may block until its time limit at a faulty server.
        if self.active.is_empty() && statements.any(|statement| statement.action.facts().tells_leader) {
            self.perform(Action::PrintLeader)?;
            return Ok(self.run.cluster().leader().filter(|leader| self.shape.servers.contains(leader)));
        }
        let first = self.sent_requests().saturating_sub(RECENT_REQUESTS);
        let writers = self.run.runner.workload().map(|workload| workload.serving(first, false)).unwrap_or_default();
        let is_sole_writer =
            writers.len() == 1 && self.goal.as_ref().is_some_and(|goal| goal.each != Some(EachServes::All));
        let leader = if is_sole_writer { writers.first().copied() } else { self.observer.busiest(&self.shape.servers) };
        Ok(leader.filter(|leader| self.shape.servers.contains(leader)))
    }
}

/// Rounds a time to whole milliseconds and two digits, which keeps scripts readable.
pub fn rounded(time: Span) -> Span {
    Span::milliseconds(two_digits(time.0.div_ceil(MILLISECOND.0)))
}

fn two_digits(number: u64) -> u64 {
    number - number % 10_u64.pow(number.max(10).ilog10() - 1)
}
