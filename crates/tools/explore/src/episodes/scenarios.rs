//! The outlines that episodes follow.
//!
//! Most bugs of replicated systems need two or three faults in a certain order, which independent draws rarely give. A
//! scenario fixes such an order, and leaves the servers, the kinds of faults and the times to the seed.

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::fault::DiskFault;

use crate::action::{SelectedNodes, ServerAction};
use crate::episodes::deck::FaultDeck;
use crate::faults::definition::Effect;
use crate::faults::kinds::{ACTIONS, ADDRESSES, CLOCKS, DAMAGE, DISKS, MEMBERS, NETWORK, PACKETS, POWER, UPGRADES};
use crate::faults::load::{BATCH_REQUESTS, MAX_PAGE_REQUESTS};
use crate::faults::stage::{Halt, Stage};
use crate::faults::{clocks, disks, leaders, network, power, restarts};
use crate::run::traffic::Cue;

/// The most faults that follow each other without a rest.
const MAX_STRIKES: usize = 5;
/// The longest outage, but at least 10 and at most 300 failover times. Most sessions and connections time out sooner.
const MAX_OUTAGE: Span = Span::seconds(100);
/// The requests in one failover time that overflow small queues and pools.
const BACKLOG_REQUESTS: u64 = 200;
/// The most crashes that aim at such writes. About one in three tears its write.
const MAX_TEARS: usize = 4;
/// The steps in which a follower installs a snapshot: it syncs its term, the file, the directory, and the log.
const CATCH_UP_STEPS: u64 = 4;
/// The writes that are sent to a leader which cannot commit them. Each blocks a client, as long as any is free.
const STUCK_WRITES: u64 = 12;

/// The outline of an episode.
pub struct Scenario {
    /// What the report of a search counts it as.
    pub name: &'static str,
    /// Injects the faults. It need not heal them.
    pub play: fn(&mut Episode<'_, '_>) -> Result<(), Halt>,
    /// Zero if the cluster or the kinds of faults rule it out.
    pub weight: fn(&Stage<'_>) -> u64,
}

pub static SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "random sequences",
        play: |episode| episode.strike_repeatedly(),
        // The others aim at a workload.
        weight: |stage| if stage.goal.is_some() { 20 } else { 100 },
    },
    Scenario {
        name: "deposed leaders",
        play: |episode| episode.depose_leader(),
        weight: |stage| if stage.is_cluster() && stage.kinds.contains(&NETWORK) { 34 } else { 0 },
    },
    Scenario {
        name: "diverging logs",
        play: |episode| episode.diverge_logs(),
        weight: |stage| {
            let applies = stage.load.is_some() && stage.is_cluster() && stage.kinds.contains(&NETWORK);
            if applies { 14 } else { 0 }
        },
    },
    Scenario {
        name: "failovers after faults",
        play: |episode| episode.fail_over_after_fault(),
        weight: |stage| if stage.load.is_some() && stage.is_cluster() && can_take_away(stage) { 14 } else { 0 },
    },
    Scenario {
        name: "changes of the quorum",
        play: |episode| episode.change_quorum(),
        weight: |stage| if stage.is_cluster() && restarts::can_end_servers(stage) { 16 } else { 0 },
    },
    Scenario {
        name: "interrupted catch-ups",
        play: |episode| episode.leave_follower_behind(),
        weight: |stage| if stage.is_cluster() && can_take_away(stage) { 7 } else { 0 },
    },
    Scenario {
        name: "bursts of writes",
        play: |episode| episode.force_compaction(),
        weight: |stage| if stage.compacts { 22 } else { 3 * u64::from(stage.load.is_some()) },
    },
    Scenario {
        name: "torn writes",
        play: |episode| episode.tear_writes(),
        weight: |stage| if stage.load.is_some() && stage.kinds.contains(&POWER) { 7 } else { 0 },
    },
    Scenario {
        name: "restarts after disk errors",
        play: |episode| episode.restart_after_disk_error(),
        weight: |stage| if stage.kinds.contains(&DISKS) { 14 } else { 0 },
    },
    Scenario {
        name: "late responses",
        play: |episode| episode.delay_responses(),
        weight: |stage| if stage.is_cluster() && stage.kinds.contains(&PACKETS) { 9 } else { 0 },
    },
    Scenario {
        name: "stalled leaders",
        play: |episode| episode.stall_leader(),
        weight: |stage| if stage.is_cluster() && stage.kinds.contains(&DISKS) { 6 } else { 0 },
    },
    Scenario {
        name: "maintenance",
        play: |episode| episode.maintain(),
        weight: |stage| {
            let kinds =
                [&ADDRESSES, &ACTIONS, &UPGRADES, &MEMBERS].into_iter().filter(|kind| stage.kinds.contains(kind));
            // Whoever asks for damage wants it in most schedules.
            30 * kinds.count() as u64 + 100 * u64::from(stage.kinds.contains(&DAMAGE))
        },
    },
    Scenario {
        name: "backlogs",
        play: |episode| episode.build_backlog(),
        weight: |stage| {
            let applies = stage.load.is_some() && stage.is_cluster() && stage.kinds.contains(&NETWORK);
            u64::from(applies) * if restarts::can_end_servers(stage) { 1 } else { 20 }
        },
    },
];

/// It is expensive, so a window has at most one.
pub static LONG_OUTAGE: Scenario =
    Scenario { name: "long outages", play: |episode| episode.cause_long_outage(), weight: |_| 0 };

fn can_take_away(stage: &Stage<'_>) -> bool {
    stage.kinds.contains(&NETWORK) || restarts::can_end_servers(stage)
}

/// What a scenario acts on.
pub struct Episode<'s, 'r> {
    pub stage: &'s mut Stage<'r>,
    pub faults: FaultDeck,
}

/// Scenarios.
impl Episode<'_, '_> {
    /// Injects any faults, often while the system reacts to the one before.
    fn strike_repeatedly(&mut self) -> Result<(), Halt> {
        let mut target = self.draw_target(None)?;
        self.stage.await_requests_in_flight()?;
        self.strike(target)?;
        self.wait_under_faults()?;
        // Without a workload nothing shows when the disk is used, so the server gets time to meet the error and its damage.
        if self.stage.goal.is_none() && self.stage.has_disk_error() && !self.stage.rng.one_in(3) {
            self.stage.idle(Span::seconds(1))?;
            self.stage.heal_all()?;
            return self.stage.idle(Span::seconds(2));
        }
        for _ in 1..MAX_STRIKES {
            if self.stage.rng.one_in(2) {
                break;
            }
            target = self.strike_again(target)?;
            self.wait_under_faults()?;
        }
        Ok(())
    }

    /// Separates the leader from the others until they take writes, and asks both sides. Finds stale reads, missing
    /// fencing, and requests of the old leader that end wrongly.
    fn depose_leader(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        let stage = &mut *self.stage;
        let others = stage.others(leader);
        // A stuck write may tell the leader of its isolation, or block the reads behind it.
        let has_stuck_writes = stage.rng.one_in(2);
        if has_stuck_writes {
            stage.await_requests_in_flight()?;
        } else {
            stage.drain()?;
        }
        leaders::silence(stage, leader, has_stuck_writes)?;
        stage.address(&others);
        self.disturb_failover(leader, has_stuck_writes)?;
        let stage = &mut *self.stage;
        if stage.await_write()? {
            stage.send_rounds(2)?;
        }
        if stage.rng.one_in(8) {
            let time = stage.draw_time(stage.scale, stage.scale.times(16));
            stage.idle(time)?;
        }
        if stage.active.len() <= 1 || !stage.rng.one_in(3) {
            stage.address(&[leader]);
            stage.send_rounds(3)?;
        }
        stage.address_all();
        if stage.active.len() > 1 {
            stage.heal(0)?;
            stage.send_rounds(2)?;
        }
        self.end_deposition(leader, has_stuck_writes)
    }

    /// May inject a second fault before anybody has noticed that the leader is gone.
    fn disturb_failover(&mut self, leader: NodeName, has_stuck_writes: bool) -> Result<(), Halt> {
        let stage = &mut *self.stage;
        let others = stage.others(leader);
        if stage.kinds.contains(&CLOCKS) && stage.rng.one_in(3) {
            clocks::skew_clocks(stage, leader)?;
        }
        match stage.rng.below(12) {
            0..=2 if has_stuck_writes => restarts::shut_down(stage, leader),
            3..=5 if has_stuck_writes => restarts::end_randomly(stage, vec![leader]),
            0..=6 => {
                let one = stage.rng.one_of(&others);
                restarts::bounce(stage, vec![one])
            }
            7 => restarts::bounce(stage, others),
            _ => Ok(()),
        }
    }

    /// Lets the old leader return, and may make the system rely on what it then has stored.
    fn end_deposition(&mut self, old_leader: NodeName, has_stuck_writes: bool) -> Result<(), Halt> {
        if !has_stuck_writes || self.stage.rng.one_in(3) {
            return Ok(());
        }
        let leader = self.leader()?;
        // Further writes would cover what late ones have done.
        self.stage.drain()?;
        self.stage.heal_all()?;
        let time = self.stage.draw_time(Span(self.stage.scale.0 / 16), self.stage.scale);
        self.stage.wait(time)?;
        if leader == old_leader || self.stage.rng.one_in(2) {
            return restarts::restart_cluster(self.stage);
        }
        self.take_away(leader)?;
        self.serve_under_faults()
    }

    /// Gives an isolated leader more writes than its successor gets, and lets it stand for election when that is gone.
    /// Finds wrong comparisons of logs, and conflicting entries that stay.
    fn diverge_logs(&mut self) -> Result<(), Halt> {
        let old_leader = self.leader()?;
        let stage = &mut *self.stage;
        let others = stage.others(old_leader);
        network::episode_partition(stage, old_leader)?;
        stage.address(&[old_leader]);
        stage.burst_writes(STUCK_WRITES)?;
        stage.address(&others);
        if !stage.await_write()? {
            return Ok(());
        }
        stage.drain()?;
        let new_leader = self.leader_among(&others);
        let stage = &mut *self.stage;
        if stage.rng.one_in(2) {
            // The old leader replaces some entries, and is then the only other one with the last write.
            let mut rest = others;
            rest.retain(|server| *server != new_leader);
            stage.heal_all()?;
            if let Some(follower) = stage.rng.any_of(&rest) {
                network::episode_partition(stage, follower)?;
            }
            stage.address(&[new_leader]);
            stage.await_write()?;
            stage.drain()?;
        }
        stage.heal_from(0)?;
        self.take_away(new_leader)?;
        self.serve_under_faults()
    }

    /// Writes under a fault that the leader survives, and then takes it away. Finds replicas that differ unnoticed.
    fn fail_over_after_fault(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        self.stage.address(&[leader]);
        self.stage.send_rounds(1)?;
        self.faults.strike(self.stage, leader, |effect| matches!(effect, Effect::Disturbs | Effect::DiskError))?;
        self.stage.burst_writes(3)?;
        if self.stage.has_disk_error() || self.stage.rng.one_in(2) {
            self.stage.heal_all()?;
            self.stage.burst_writes(2)?;
        }
        // Further writes would cover what these have done.
        self.stage.drain()?;
        self.stage.heal_all()?;
        self.take_away(leader)?;
        self.serve_under_faults()
    }

    /// Writes without one server, and then makes that server part of the only quorum. Finds votes for stale servers, and
    /// what a single replica forgets.
    fn change_quorum(&mut self) -> Result<(), Halt> {
        let absent = if self.stage.rng.one_in(4) { self.leader()? } else { self.follower()? };
        let others = self.stage.others(absent);
        self.take_away(absent)?;
        self.stage.send_rounds(1)?;
        self.stage.address(&others);
        self.stage.await_write()?;
        self.stage.send_rounds(2)?;
        let leader = self.leader()?;
        let stage = &mut *self.stage;
        if stage.rng.one_in(3) {
            power::slow_down_syncs(stage, others.clone().into())?;
        }
        stage.await_requests_in_flight()?;
        let last = if leader == absent || stage.rng.one_in(5) { stage.rng.one_of(&others) } else { leader };
        let ended = if stage.rng.one_in(3) { vec![last] } else { others };
        restarts::end_randomly(stage, ended)?;
        stage.heal_from(0)?;
        stage.restart(stage.others(last))?;
        self.serve_under_faults()
    }

    /// Lets a follower miss a few writes.
    fn leave_follower_behind(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        let target = self.follower()?;
        self.take_away(target)?;
        self.stage.address(&[leader]);
        self.interrupt_catch_up(target)
    }

    /// Makes the servers write a snapshot or switch to a new file. That takes many requests, so they serve two tests: a
    /// fault meets the compaction, and a follower that has missed it needs the snapshot.
    fn force_compaction(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        let mut absent = None;
        if self.stage.is_cluster() && !self.stage.rng.one_in(4) {
            let follower = self.follower()?;
            self.take_away(follower)?;
            self.stage.address(&[leader]);
            if self.stage.await_write()? {
                absent = Some(follower);
            } else {
                self.stage.heal_all()?;
                self.stage.await_write()?;
            }
        }
        let stage = &mut *self.stage;
        let present = absent.map_or_else(|| stage.shape.servers.clone(), |it| stage.others(it));
        let kept = stage.active.len();
        stage.address(&[leader]);
        if stage.kinds.contains(&DISKS) && stage.rng.one_in(2) {
            disks::fail_compaction(stage, &present)?;
            stage.await_compaction()?;
            stage.send_rounds(3)?;
        } else {
            power::slow_down_syncs(stage, present.clone().into())?;
            if let Some(server) = stage.await_compaction()? {
                let steps = stage.choose_disk_steps();
                stage.await_disk_steps(server, steps)?;
            }
        }
        if stage.has_disk_error() || !stage.rng.one_in(4) {
            restarts::end_abruptly(stage, present.clone())?;
        }
        stage.heal_from(kept)?;
        stage.address(&present);
        stage.restart(present)?;
        absent.map_or(Ok(()), |absent| self.interrupt_catch_up(absent))
    }

    /// Writes without an absent follower, lets it return, and hits it at several points while it catches up.
    fn interrupt_catch_up(&mut self, target: NodeName) -> Result<(), Halt> {
        if self.stage.await_write()? {
            self.stage.burst_writes(8)?;
        }
        let leader = self.leader()?;
        // A follower begins again after each interruption, until it has made some progress durable. So one that gets
        // a step further each time is hit just after that.
        let is_stepwise = self.stage.rng.one_in(2);
        let interruptions =
            if is_stepwise { CATCH_UP_STEPS } else { self.stage.rng.weighted(&[(1, 0), (2, 1), (2, 2), (1, 3)]) };
        for number in 0..interruptions {
            self.stage.heal_all()?;
            power::slow_down_syncs(self.stage, target.into())?;
            let steps = if is_stepwise { number } else { self.stage.choose_disk_steps() };
            self.stage.await_catch_up(target, steps)?;
            restarts::interrupt(self.stage, target)?;
        }
        self.stage.heal_all()?;
        // A new leader would cure a follower that is stuck.
        if self.stage.rng.one_in(2) || !self.stage.rest(self.stage.scale)? {
            return Ok(());
        }
        // Clients may see what the follower has received only if it takes over.
        if self.stage.rng.one_in(2) {
            restarts::bounce(self.stage, vec![target])?;
        }
        self.take_away(leader)?;
        self.serve_under_faults()
    }

    /// Lets the power fail during writes that span two pages. Finds recoveries that reject or accept a partial record,
    /// or that append behind it.
    fn tear_writes(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        let stage = &mut *self.stage;
        stage.address(&[leader]);
        power::slow_down_syncs(stage, SelectedNodes::All)?;
        let mut requests = MAX_PAGE_REQUESTS;
        for _ in 0..MAX_TEARS {
            let Some(server) = stage.await_tearable_write(requests)? else { break };
            stage.perform(ServerAction::Disk(server.into(), DiskFault::Torn))?;
            stage.inject(ServerAction::Crash(server.into()))?;
            stage.restart(vec![server])?;
            // The replicas are about to make the same write, and so is a server that has lost it.
            requests = BATCH_REQUESTS;
        }
        stage.heal_all()?;
        self.serve_under_faults()?;
        restarts::restart_cluster(self.stage)
    }

    /// Makes the servers serve from what they have stored during a disk error.
    fn restart_after_disk_error(&mut self) -> Result<(), Halt> {
        let target = self.draw_target(None)?;
        self.faults.strike(self.stage, target, |effect| effect == Effect::DiskError)?;
        // Later writes repair some damage, but are lost behind a hole in a log.
        if self.stage.rng.one_in(2) {
            self.stage.heal_all()?;
            self.serve_under_faults()?;
        }
        restarts::restart_cluster(self.stage)
    }

    /// Lets requests take effect while their responses are held. Finds wrong retries, and mixed-up responses.
    fn delay_responses(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        let stage = &mut *self.stage;
        stage.await_requests_in_flight()?;
        let links = network::hold_one_direction(stage, leader)?;
        stage.send_rounds(3)?;
        if !stage.rng.one_in(3) {
            let time = stage.draw_time(Span(stage.scale.0 / 3), stage.scale.times(3));
            stage.idle(time)?;
            stage.send_rounds(2)?;
        }
        if stage.rng.one_in(2) { stage.reset_connections(&links) } else { Ok(()) }
    }

    /// Blocks the leader in a sync, while its other threads and its connections stay alive. Finds wrong timeouts, and
    /// work that goes on after a failover.
    fn stall_leader(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        disks::episode_stalled_disk(self.stage, leader)?;
        self.stage.idle(self.stage.scale)?;
        self.serve_under_faults()
    }

    /// Keeps asking a leader that waits for a peer. Finds leaks, and queues that overflow.
    fn build_backlog(&mut self) -> Result<(), Halt> {
        let leader = self.leader()?;
        let target = if self.stage.rng.one_in(3) { leader } else { self.follower()? };
        self.faults.strike(self.stage, target, |effect| effect == Effect::Silences)?;
        self.stage.address(&[leader]);
        self.stage.spread_load(BACKLOG_REQUESTS, self.stage.scale)?;
        self.stage.wait(self.stage.scale)
    }

    /// Changes the members, the version, an address or a file, or performs an action.
    fn maintain(&mut self) -> Result<(), Halt> {
        let target = self.draw_target(None)?;
        self.faults.strike(self.stage, target, |effect| effect == Effect::Maintains)
    }

    /// Takes a server away for much longer than a failover takes.
    fn cause_long_outage(&mut self) -> Result<(), Halt> {
        let target = self.draw_target(None)?;
        let stage = &mut *self.stage;
        let (min, max) = match stage.time_left() {
            Some(left) => (Span(left.0 / 3), left),
            None => {
                let max = MAX_OUTAGE.clamp(stage.scale.times(10), stage.scale.times(300));
                (Span(max.0 / 3 * 2), max)
            }
        };
        let time = stage.draw_time(min, max);
        stage.await_requests_in_flight()?;
        self.take_away(target)?;
        self.stage.idle(time)?;
        self.stage.send_rounds(3)
    }
}

/// Steps that scenarios share.
impl Episode<'_, '_> {
    /// Injects any fault at once, and heals it after a while.
    pub fn strike_once(&mut self) -> Result<(), Halt> {
        let target = self.draw_target(None)?;
        self.strike(target)?;
        self.wait_under_faults()?;
        self.stage.heal_all()
    }

    fn strike(&mut self, target: NodeName) -> Result<(), Halt> {
        self.faults.strike(self.stage, target, |_| true)
    }

    fn take_away(&mut self, target: NodeName) -> Result<(), Halt> {
        let is_silenced = self.stage.kinds.contains(&NETWORK) && self.stage.rng.one_in(3);
        if !is_silenced && restarts::can_end_servers(self.stage) {
            return restarts::end_randomly(self.stage, vec![target]);
        }
        self.faults.strike(self.stage, target, |effect| effect == Effect::Silences)
    }

    /// Injects a further fault, and returns its target.
    fn strike_again(&mut self, last: NodeName) -> Result<NodeName, Halt> {
        let target = self.draw_target(Some(last))?;
        match self.stage.rng.below(7) {
            // Both faults are active.
            0..=2 => {}
            // The server that has missed something must take over at once.
            3 | 4 if target != last => self.stage.heal_all()?,
            // The fault meets the recovery from the earlier ones.
            _ => {
                self.stage.heal_all()?;
                self.await_reaction()?;
            }
        }
        self.strike(target)?;
        Ok(target)
    }

    /// Returns the leader, or any server if none is known.
    fn leader(&mut self) -> Result<NodeName, Halt> {
        let any = self.stage.rng.one_of(&self.stage.shape.servers);
        Ok(self.stage.find_leader()?.unwrap_or(any))
    }

    /// Returns the leader of a part of the cluster.
    fn leader_among(&mut self, servers: &[NodeName]) -> NodeName {
        let any = self.stage.rng.one_of(servers);
        self.stage.guess_leader(servers).unwrap_or(any)
    }

    /// Draws a server of a cluster that does not lead. One that stores data is more likely than a witness.
    fn follower(&mut self) -> Result<NodeName, Halt> {
        let leader = self.leader()?;
        let stage = &mut *self.stage;
        let weight = |server| if stage.observer.stores_data(server) { 4 } else { 1 };
        let peers = stage.shape.peers(leader);
        let followers = if peers.is_empty() { stage.others(leader) } else { peers };
        let followers: Vec<_> = followers.into_iter().map(|server| (weight(server), server)).collect();
        Ok(stage.rng.weighted(&followers))
    }

    fn draw_target(&mut self, last: Option<NodeName>) -> Result<NodeName, Halt> {
        let leader = self.leader()?;
        let stage = &mut *self.stage;
        let any = stage.rng.one_of(&stage.shape.servers);
        Ok(stage.rng.weighted(&[(5, leader), (3, last.unwrap_or(any)), (2, any)]))
    }

    /// Waits for a failover, and then asks all servers.
    fn serve_under_faults(&mut self) -> Result<(), Halt> {
        self.stage.address_all();
        if self.stage.await_write()? { self.stage.send_rounds(2) } else { Ok(()) }
    }

    /// Lets time pass under the active faults.
    fn wait_under_faults(&mut self) -> Result<(), Halt> {
        match self.stage.rng.below(10) {
            0 => Ok(()),
            1..=3 => self.await_reaction(),
            kind => {
                // These requests meet servers that have not noticed the fault.
                self.stage.send_rounds(1)?;
                if kind > 7 {
                    let time = self.stage.draw_time(self.stage.scale, self.stage.scale.times(3));
                    self.stage.idle(time)?;
                }
                self.serve_under_faults()
            }
        }
    }

    /// Waits until the servers are in the middle of reacting to the last change.
    fn await_reaction(&mut self) -> Result<(), Halt> {
        let stage = &mut *self.stage;
        match stage.rng.below(4) {
            0 => {
                let requests = 1 + stage.rng.below(12);
                stage.burst(requests)
            }
            1 => {
                let time = stage.draw_time(Span(stage.scale.0 / 20), stage.scale);
                stage.idle(time)
            }
            2 => {
                let rounds = 1 + stage.rng.below(4);
                stage.await_cue(Cue::NovelRounds(rounds))
            }
            _ => stage.await_rare_event(),
        }
    }
}
