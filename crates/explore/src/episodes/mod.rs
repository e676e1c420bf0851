//! Generates schedules of *episodes* for a user's program: faults that last as long as the system needs to react.
//!
//! An episode hits a server, keeps the fault for a drawn time, often strikes again while the system fails over or
//! recovers, heals everything, and rests until requests succeed. Times are multiples of the failover time that a
//! [calibration run](calibration) has measured. The load is high around each change and low between changes, so a
//! system with long timeouts costs no more than one with short ones.
//!
//! Deliberately missing: feedback from earlier runs. A seed names its run, so `--jobs` and shards change nothing.

pub mod activity;
pub mod calibration;
mod faults;
pub mod schedule;
mod stage;

use splitbrain_core::base::{NodeName, Span};

use crate::episodes::faults::{Effect, EpisodeFault};
use crate::episodes::stage::{Halt, Stage};
use crate::run::traffic::Cue;

/// The number of episodes with a rest, in a window whose time the script does not set.
const EPISODES: u64 = 5;
/// The most faults that follow each other without a rest.
const MAX_STRIKES: usize = 5;
/// Enough requests to make small systems compact their logs.
const MANY_REQUESTS: u64 = 300;
/// The longest outage, but at least 10 and at most 100 failover times. Most sessions and connections time out sooner.
const LONG_OUTAGE: Span = Span::seconds(100);

/// Chooses the episodes of one schedule.
struct Episodes<'s, 'r> {
    stage: &'s mut Stage<'r>,
    /// The faults of this schedule, with their weights.
    faults: Vec<(u64, &'static EpisodeFault)>,
}

impl Episodes<'_, '_> {
    /// Runs episodes until the window is over, or else a few of them. If the servers do not recover from one, no
    /// further restart may cure them before the liveness check.
    fn run_series(&mut self) -> Result<(), Halt> {
        let is_timed = self.stage.time_left().is_some();
        let long_outage_at = self.stage.rng.below(if is_timed { 4 } else { 4 * EPISODES });
        if is_timed && self.stage.rng.one_in(4) {
            // Only this fault can meet what the last line has started.
            let target = self.draw_target(None)?;
            self.strike(target)?;
            self.wait_under_faults()?;
            self.stage.heal_all()?;
        }
        for index in 0..if is_timed { u64::MAX } else { EPISODES } {
            let has_recovered = if index == long_outage_at { self.run_long_outage()? } else { self.run_one()? };
            if !has_recovered {
                return self.stage.idle_to_end();
            }
        }
        // No rest follows, so that the limit for the recovery counts from the end of a fault.
        if self.stage.rng.one_in(2) { faults::restart_cluster(self.stage) } else { self.run_faults() }
    }

    /// Runs one episode. Returns whether the system has recovered from it.
    fn run_one(&mut self) -> Result<bool, Halt> {
        let begin = self.stage.now();
        self.run_faults()?;
        self.stage.rest(self.stage.now() - begin)
    }

    /// Injects and heals the faults of one episode.
    fn run_faults(&mut self) -> Result<(), Halt> {
        self.stage.run.count("episodes");
        let mut target = self.draw_target(None)?;
        self.stage.await_requests_in_flight()?;
        match self.stage.rng.below(10) {
            _ if self.stage.shape.servers.len() == 1 => self.strike(target)?,
            0 | 1 => target = self.interrupt_catch_up()?,
            2..=4 => target = self.end_server_in_partition(target)?,
            _ => self.strike(target)?,
        }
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
        // Later writes would repair what a disk error has done.
        if self.stage.has_disk_error() && self.stage.rng.one_in(2) {
            return faults::restart_cluster(self.stage);
        }
        self.stage.heal_all()
    }

    /// Lets a follower miss many writes, and hits it while it catches up. Returns that server.
    fn interrupt_catch_up(&mut self) -> Result<NodeName, Halt> {
        let (leader, servers) = (self.stage.find_leader()?, &self.stage.shape.servers);
        let followers = leader.map_or_else(|| servers.clone(), |leader| self.stage.others(leader));
        let target = self.stage.rng.any_of(&followers).unwrap_or(servers[0]);
        self.strike_with(target, |effect| matches!(effect, Effect::Silences | Effect::Ends))?;
        if self.stage.await_write(self.stage.scale.times(2))? {
            let requests = self.stage.rng.one_of(&[40, 120, MANY_REQUESTS]);
            self.stage.burst(requests)?;
        }
        self.stage.heal_all()?;
        faults::slow_down_syncs(self.stage, target.into())?;
        self.stage.await_catch_up(target)?;
        self.strike_with(target, |effect| effect == Effect::Ends)?;
        Ok(target)
    }

    /// Ends a server before anybody has noticed a network fault, while requests are stuck. Returns that server.
    fn end_server_in_partition(&mut self, first: NodeName) -> Result<NodeName, Halt> {
        self.strike_with(first, |effect| matches!(effect, Effect::Silences | Effect::BlocksLinks))?;
        self.stage.burst(8)?;
        let any = self.stage.rng.one_of(&self.stage.shape.servers);
        let second = self.stage.rng.one_of(&[first, any, any]);
        self.strike_with(second, |effect| effect == Effect::Ends)?;
        if second != first && self.stage.rng.one_in(2) {
            self.stage.restart(vec![second])?;
        }
        Ok(second)
    }

    /// Takes a server away for much longer than a failover takes.
    fn run_long_outage(&mut self) -> Result<bool, Halt> {
        let (target, stage) = (self.draw_target(None)?, &mut *self.stage);
        let time = match stage.time_left() {
            Some(left) => stage.draw_time(Span(left.0 / 3), left),
            None => {
                stage.draw_time(stage.scale.times(5), LONG_OUTAGE.clamp(stage.scale.times(10), stage.scale.times(100)))
            }
        };
        stage.run.count("long outages");
        stage.await_requests_in_flight()?;
        self.strike_with(target, |effect| matches!(effect, Effect::Silences | Effect::Ends))?;
        let stage = &mut *self.stage;
        stage.idle(time)?;
        stage.burst(40)?;
        stage.heal_all()?;
        stage.rest(time)
    }

    fn strike(&mut self, target: NodeName) -> Result<(), Halt> {
        self.strike_with(target, |_| true)
    }

    /// Injects a fault with a wanted effect, or any fault if the search has none. Each fault becomes less likely with
    /// use, because runs are expensive and a few of them must cover all faults.
    fn strike_with(&mut self, target: NodeName, is_wanted: fn(Effect) -> bool) -> Result<(), Halt> {
        let has_wanted = self.faults.iter().any(|(_, fault)| is_wanted(fault.effect));
        let wanted = self.faults.iter().enumerate().filter(|(_, (_, fault))| !has_wanted || is_wanted(fault.effect));
        let weights: Vec<_> = wanted.map(|(index, (weight, _))| (*weight, index)).collect();
        let (weight, fault) = &mut self.faults[self.stage.rng.weighted(&weights)];
        *weight = weight.div_ceil(2);
        fault.inject(self.stage, target)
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

    fn draw_target(&mut self, last: Option<NodeName>) -> Result<NodeName, Halt> {
        let (leader, stage) = (self.stage.find_leader()?, &mut *self.stage);
        let any = stage.rng.one_of(&stage.shape.servers);
        Ok(stage.rng.weighted(&[(5, leader), (3, last), (2, None)]).unwrap_or(any))
    }

    /// Lets time pass under the active faults.
    fn wait_under_faults(&mut self) -> Result<(), Halt> {
        let stage = &mut *self.stage;
        match stage.rng.below(10) {
            0 => Ok(()),
            1 | 2 => self.await_reaction(),
            kind => {
                // These requests meet servers that have not noticed the fault.
                stage.burst(8)?;
                let is_served = stage.await_write(stage.scale.times(2))?;
                if kind > 6 {
                    let time = stage.draw_time(stage.scale, stage.scale.times(2));
                    stage.idle(time)?;
                }
                let requests = stage.rng.weighted(&[(4, 4), (8, 20), (u64::from(is_served), MANY_REQUESTS / 2)]);
                stage.burst(requests)
            }
        }
    }

    /// Waits until the servers are in the middle of reacting to the last change.
    fn await_reaction(&mut self) -> Result<(), Halt> {
        let stage = &mut *self.stage;
        let limit = stage.scale.times(2);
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
                stage.await_cue(Cue::NovelRounds(rounds), limit)
            }
            _ => stage.await_rare_event(limit),
        }
    }
}
