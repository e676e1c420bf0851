//! Steers the workload during episodes, and waits for what the servers make of it.
//!
//! Requests are most of the cost of a run, so they are sent only where their responses can tell something. Without a
//! workload that can be steered, only time passes.

use std::collections::BTreeMap;

use splitbrain_checker::history::Call;
use splitbrain_commands::LoadRequests;
use splitbrain_core::base::{NodeName, Span};
use splitbrain_orchestrator::SimulatedCluster;

use crate::action::{Action, LoadSetting};
use crate::faults::activity::ActivityObserver;
use crate::faults::stage::{Halt, SLOW_SYNC, Stage, two_digits};
use crate::run::traffic::Cue;

/// The most requests that are sent to make servers compact their files.
pub const MAX_COMPACTION_REQUESTS: u64 = 1_000;
/// The most writes that are sent to fill a page of a log.
pub const MAX_PAGE_REQUESTS: u64 = 200;

/// After each so many requests of a long burst, some write must have succeeded.
pub const BATCH_REQUESTS: u64 = 50;
/// The requests in one failover time while nothing is awaited.
const IDLE_REQUESTS: u64 = 3;
/// The requests that each server gets in one failover time while its service is awaited. Half of them are writes.
const POLL_REQUESTS: u64 = 8;

/// Requests.
impl Stage<'_> {
    /// Sets the rate, in thousandths of a request per second, but at most to the high rate.
    fn set_rate(&mut self, rate: u64) -> Result<(), Halt> {
        self.set_load(rate, LoadRequests::All)
    }

    fn set_load(&mut self, rate: u64, requests: LoadRequests) -> Result<(), Halt> {
        let Some(load) = &mut self.load else { return Ok(()) };
        let rate = two_digits(rate).clamp(1, load.busy_rate);
        let setting = LoadSetting { rate, servers: load.addressed.clone(), requests };
        if load.current.as_ref() != Some(&setting) {
            load.current = Some(setting.clone());
            self.run.perform(Action::Load(Some(setting)))?;
        }
        Ok(())
    }

    /// Sends the requests of the next rates only to these servers, or to all if none of them has clients.
    pub fn address(&mut self, servers: &[NodeName]) {
        if let (Some(load), Some(workload)) = (&mut self.load, self.run.runner.workload()) {
            let mut addressed = Vec::from_iter(workload.servers());
            addressed.retain(|server| servers.contains(server));
            let is_subset = !addressed.is_empty() && addressed.len() < workload.servers().len();
            load.addressed = if is_subset { Some(addressed) } else { None };
        }
    }

    pub fn address_all(&mut self) {
        self.address(&[]);
    }

    /// Returns how many servers get requests.
    fn addressed_count(&self) -> u64 {
        let addressed = self.load.as_ref().and_then(|load| load.addressed.as_ref()).unwrap_or(&self.shape.servers);
        addressed.iter().filter(|server| self.run.cluster().is_alive(**server)).count().max(1) as u64
    }

    /// Sets the rate to so many requests in a period.
    pub fn spread_load(&mut self, requests: u64, period: Span) -> Result<(), Halt> {
        self.set_rate(requests * 1_000_000_000 / period.0)
    }

    pub fn lower_load(&mut self) -> Result<(), Halt> {
        self.spread_load(IDLE_REQUESTS, self.scale)
    }

    /// Returns how long so many requests take at the high rate. Other load gets a share of a failover time.
    pub fn time_for(&self, requests: u64) -> Span {
        let interval_us = match &self.load {
            Some(load) => 1_000_000_000 / load.busy_rate,
            None => self.scale.0 / 100,
        };
        Span(interval_us * requests)
    }

    /// Sends about so many requests at the high rate.
    pub fn burst(&mut self, requests: u64) -> Result<(), Halt> {
        self.burst_of(requests, LoadRequests::All)
    }

    /// Sends about so many writes at the high rate.
    pub fn burst_writes(&mut self, writes: u64) -> Result<(), Halt> {
        self.burst_of(writes, LoadRequests::Writes)
    }

    fn burst_of(&mut self, requests: u64, kind: LoadRequests) -> Result<(), Halt> {
        self.set_load(u64::MAX, kind)?;
        // A user's low rate must not make every fault a long one.
        let limit = self.scale.times(4).max(Span::seconds(2));
        self.wait(self.time_for(requests).min(limit))
    }

    /// Sends each addressed server about so many reads, and as many writes.
    pub fn send_rounds(&mut self, rounds: u64) -> Result<(), Halt> {
        self.burst(2 * rounds * self.addressed_count() + 1)
    }

    /// Suspends the load, and lets healthy servers answer the last requests.
    pub fn drain(&mut self) -> Result<(), Halt> {
        self.set_rate(0)?;
        self.wait(self.latency.times(10))
    }

    /// Waits with few requests.
    pub fn idle(&mut self, time: Span) -> Result<(), Halt> {
        self.spread_load(IDLE_REQUESTS, self.scale.max(Span(time.0 / 6)))?;
        self.wait(time)
    }

    /// Lets the rest of a window pass, if the script has set its time.
    pub fn idle_to_end(&mut self) -> Result<(), Halt> {
        while self.time_left().is_some() {
            self.idle(self.scale)?;
        }
        Ok(())
    }
}

/// Moments for a fault.
impl Stage<'_> {
    /// Raises the load, and waits for a moment at which a request is being executed.
    pub fn await_requests_in_flight(&mut self) -> Result<(), Halt> {
        let requests = 2 + self.rng.below(5);
        let observer = self.observer.clone();
        self.burst(requests)?;
        let before = observer.activity();
        self.wait_until(self.time_for(20).min(self.scale), &mut |_| observer.activity() > before)?;
        self.wait_some_hops()
    }

    /// Waits for a cue, and then for up to two round trips.
    pub fn await_cue(&mut self, cue: Cue) -> Result<(), Halt> {
        let traffic = self.traffic.clone();
        self.lower_load()?;
        traffic.wait_for(cue, Vec::new());
        self.wait_until(self.scale.times(2), &mut |_| traffic.is_reached())?;
        self.wait_some_hops()
    }

    /// Waits until servers have done a few things that they rarely do.
    pub fn await_rare_event(&mut self) -> Result<(), Halt> {
        let observer = self.observer.clone();
        let awaited = observer.rare_events() + 1 + self.rng.below(4);
        self.lower_load()?;
        self.wait_until(self.scale.times(2), &mut |_| observer.rare_events() >= awaited)?;
        self.wait_some_hops()
    }

    /// Waits until an action that has just been ordered has got somewhere: often only its first messages are in flight.
    pub fn await_action_progress(&mut self) -> Result<(), Halt> {
        match self.rng.below(3) {
            0 => self.await_rare_event(),
            1 => {
                let time = self.draw_time(self.latency, self.scale);
                self.idle(time)
            }
            _ => {
                self.lower_load()?;
                self.wait(self.latency)?;
                self.wait_some_hops()
            }
        }
    }

    /// Sends writes until a full disk has refused one. Those that fit into the last page of a file still succeed.
    pub fn fill_last_pages(&mut self, servers: &[NodeName]) -> Result<(), Halt> {
        let has_failed = |cluster: &SimulatedCluster| servers.iter().any(|server| cluster.has_met_disk_error(*server));
        self.set_load(u64::MAX, LoadRequests::Writes)?;
        let limit = self.scale.times(4).max(Span::seconds(2));
        self.wait_until(self.time_for(MAX_PAGE_REQUESTS).min(limit), &mut |cluster| has_failed(cluster))
    }

    /// Sends requests until a server begins to compact its files, and returns that server. If that cannot be expected,
    /// sends a drawn number.
    pub fn await_compaction(&mut self) -> Result<Option<NodeName>, Halt> {
        if !self.compacts {
            let requests = self.rng.weighted(&[(2, 40), (1, 150)]);
            self.burst_writes(requests)?;
            return Ok(None);
        }
        let has_begun = self.send_until_more(MAX_COMPACTION_REQUESTS, ActivityObserver::rare_disk_calls)?;
        Ok(if has_begun { self.observer.last_rare_caller() } else { None })
    }

    /// Sends at most so many writes until a server makes a write that a crash can tear, and returns that server.
    pub fn await_tearable_write(&mut self, requests: u64) -> Result<Option<NodeName>, Halt> {
        let has_written = self.send_until_more(requests, ActivityObserver::tearable_writes)?;
        Ok(if has_written { self.observer.last_tearable_writer() } else { None })
    }

    /// Sends at most so many writes until a count grows, and returns whether it has. Ends early if no write succeeds.
    fn send_until_more(&mut self, requests: u64, count: fn(&ActivityObserver) -> u64) -> Result<bool, Halt> {
        let observer = self.observer.clone();
        let before = count(&observer);
        for _ in 0..requests / BATCH_REQUESTS {
            let first = self.sent_requests();
            self.set_load(u64::MAX, LoadRequests::Writes)?;
            self.wait_until(self.time_for(BATCH_REQUESTS), &mut |_| count(&observer) > before)?;
            if count(&observer) > before {
                return Ok(true);
            }
            if !self.has_written(first) {
                break;
            }
        }
        Ok(false)
    }

    /// Waits until a server that has returned stores data from a peer, and then for so many more steps with disk calls.
    pub fn await_catch_up(&mut self, server: NodeName, steps: u64) -> Result<(), Halt> {
        let observer = self.observer.clone();
        self.lower_load()?;
        // The first ones open a connection.
        let awaited = observer.arrivals_at(server) + 2;
        self.wait_until(self.scale.times(3) + self.startup, &mut |_| observer.arrivals_at(server) >= awaited)?;
        if !observer.stores_data(server) {
            return self.wait_some_hops();
        }
        self.await_disk_call(server, self.scale.times(2))?;
        self.await_disk_steps(server, steps)
    }

    /// Chooses how far a server gets in a sequence of slow syncs.
    pub fn choose_disk_steps(&mut self) -> u64 {
        self.rng.one_of(&[0, 0, 0, 1, 1, 2, 3, 6])
    }

    /// Lets a server take so many steps of a sequence of slow syncs.
    pub fn await_disk_steps(&mut self, server: NodeName, steps: u64) -> Result<(), Halt> {
        for _ in 0..steps {
            self.await_disk_call(server, SLOW_SYNC.times(2) + self.latency.times(4))?;
        }
        Ok(())
    }

    fn await_disk_call(&mut self, server: NodeName, limit: Span) -> Result<(), Halt> {
        let calls = self.run.cluster().disk_calls(server);
        self.wait_until(limit, &mut |cluster| cluster.disk_calls(server) > calls)
    }

    fn wait_some_hops(&mut self) -> Result<(), Halt> {
        let hops = self.rng.one_of(&[0, 0, 1, 1, 2, 3, 4]);
        self.wait(self.latency.times(hops))
    }
}

/// Responses.
impl Stage<'_> {
    fn sent_requests(&self) -> usize {
        self.run.runner.workload().map_or(0, |workload| workload.operations.len())
    }

    fn has_written(&self, first: usize) -> bool {
        self.run.runner.workload().is_some_and(|workload| !workload.serving(first, false).is_empty())
    }

    /// Sends a few requests. The longer a wait has lasted, the less its exact end matters.
    fn poll(&mut self, waited: Span) -> Result<(), Halt> {
        let period = self.scale.times((waited.0 / self.scale.0 + 1).next_power_of_two());
        self.spread_load(POLL_REQUESTS * self.addressed_count(), period)?;
        self.wait(Span(period.0 / POLL_REQUESTS / 2))
    }

    /// Waits until a new write succeeds, which shows the end of a failover. Returns whether one has.
    pub fn await_write(&mut self) -> Result<bool, Halt> {
        let first = self.sent_requests();
        let begin = self.now();
        while self.now() - begin < self.scale.times(2) + self.startup {
            self.poll(self.now() - begin)?;
            if self.has_written(first) {
                self.run.count("faults under which writes succeeded");
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Waits until the servers serve as they do without faults, and returns whether they do. TCP's backoff may take as
    /// long again as the faults have.
    pub fn rest(&mut self, fault_time: Span) -> Result<bool, Halt> {
        let first = self.sent_requests();
        let begin = self.now();
        let limit = (self.scale + self.startup).times(4) + fault_time + Span::seconds(5);
        // These requests meet servers that have not caught up yet.
        self.address_all();
        self.send_rounds(1)?;
        let is_served = loop {
            let (Some(goal), Some(workload)) = (&self.goal, self.run.runner.workload()) else {
                let time = self.draw_time(Span(self.scale.0 / 2), self.scale.times(3));
                self.idle(time)?;
                break true;
            };
            let missing = workload.missing_service(first, goal);
            let waited = self.now() - begin;
            if missing.is_empty() || waited > limit {
                break missing.is_empty();
            }
            let servers: Option<Vec<_>> = missing.iter().map(|missing| missing.server).collect();
            self.address(&servers.unwrap_or_default());
            let polled = self.sent_requests();
            self.poll(waited + self.scale)?;
            // One success suggests that the rest will follow.
            if self.run.runner.workload().is_some_and(|it| it.operations[polled..].iter().any(Call::shows_state)) {
                self.send_rounds(1)?;
                self.drain()?;
            }
            // The damage of a disk error may end a server only now.
            self.heal_all()?;
        };
        self.address_all();
        if self.goal.is_some() && is_served {
            // A backup may still be catching up, although the primary serves.
            let quarters = self.rng.one_of(&[0, 1, 2, 4]);
            self.idle(Span(self.scale.0 / 4 * quarters))?;
            self.send_rounds(1)?;
        }
        self.trigger = None;
        self.heal_all()?;
        self.run.probe_workload()?;
        Ok(is_served)
    }

    /// Returns the leader that `role` names, or else a guess.
    pub fn find_leader(&mut self) -> Result<Option<NodeName>, Halt> {
        let mut statements = self.run.plan.lines.iter().filter_map(|line| line.statement());
        // The command of `role` may block until its time limit at a faulty server.
        let is_healthy = self.active.is_empty() && self.hit.iter().all(|it| self.run.cluster().runs_program(*it));
        if is_healthy && statements.any(|statement| statement.action.facts().tells_leader) {
            self.perform(Action::PrintLeader)?;
            let leader = self.run.cluster().leader().filter(|leader| self.shape.servers.contains(leader));
            *self.has_role_named_leader.get_or_insert(false) |= leader.is_some();
            if leader.is_some() {
                return Ok(leader);
            }
        }
        Ok(self.guess_leader(&self.shape.servers))
    }

    /// Returns the one that has lately acknowledged writes fastest, because it forwards none, or else the busiest one.
    pub fn guess_leader(&self, servers: &[NodeName]) -> Option<NodeName> {
        let mut by_latency = BTreeMap::<Span, Vec<NodeName>>::new();
        if let Some(workload) = self.run.runner.workload() {
            let first = self.sent_requests().saturating_sub(8 * self.shape.servers.len());
            for call in workload.served(first, false).filter(|call| servers.contains(&call.asked())) {
                let latency = call.ended.map_or(Span(0), |ended| ended.at - call.begun.at);
                by_latency.entry(latency).or_default().push(call.asked());
            }
        }
        match by_latency.values().next() {
            Some(fastest) => self.observer.busiest(fastest).or(fastest.last().copied()),
            None => self.observer.busiest(servers),
        }
    }
}
