//! Chooses the episodes of one fault window.

use splitbrain_core::base::Time;

use crate::action::Action;
use crate::episodes::deck::FaultDeck;
use crate::episodes::scenarios::{Episode, LONG_OUTAGE, SCENARIOS, Scenario};
use crate::faults::restarts;
use crate::faults::stage::{EventTrigger, Halt, Stage};

/// The number of episodes with a rest, in a window whose time the script does not set.
const EPISODES: u64 = 6;
/// In one of this many seeds, such a window has a long outage.
const LONG_OUTAGE_EVERY: u64 = 7;

/// Runs episodes until the window is over, or else a few of them. If the servers do not recover from one, no further
/// restart may cure them before the liveness check.
pub fn run(stage: &mut Stage<'_>, faults: FaultDeck, seed: u64) -> Result<(), Halt> {
    let is_timed = stage.time_left().is_some();
    let has_long_outage = is_timed || seed % LONG_OUTAGE_EVERY == 3;
    let long_outage_at = has_long_outage.then(|| stage.rng.below(4));
    let weights: Vec<_> = SCENARIOS.iter().map(|scenario| (scenario.weight)(stage)).collect();
    let mut episode = Episode { stage, faults };
    if is_timed && episode.stage.rng.one_in(4) {
        // Only this fault can meet what the last line has started.
        episode.strike_once()?;
    }
    for number in 0.. {
        let index = scenario_index(seed, episode.stage.episodes, &weights);
        let scenario = if Some(number) == long_outage_at { &LONG_OUTAGE } else { &SCENARIOS[index] };
        let begin = episode.stage.now();
        // No rest follows the last one, so that the limit for the recovery counts from the end of a fault.
        if number == EPISODES && !is_timed {
            return if episode.stage.rng.one_in(2) {
                restarts::restart_cluster(episode.stage)
            } else {
                play(&mut episode, scenario)
            };
        }
        play(&mut episode, scenario)?;
        if !recover(episode.stage, begin)? {
            break;
        }
    }
    episode.stage.idle_to_end()
}

/// Returns the scenario of an episode of a seed. Runs are expensive, so any few seeds must follow the weights, as random
/// choices do only in the long run. The multiples of these irrational numbers are spread evenly.
fn scenario_index(seed: u64, episode: u64, weights: &[u64]) -> usize {
    // Their fractional parts, times 2^64.
    const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
    const ROOT_OF_TWO: u64 = 0x6a09_e667_f3bc_c908;
    let fraction = seed.wrapping_mul(GOLDEN_RATIO).wrapping_add(episode.wrapping_mul(ROOT_OF_TWO)) >> 32;
    let position = (fraction * weights.iter().sum::<u64>()) >> 32;
    let mut end = 0;
    for (index, weight) in weights.iter().enumerate() {
        end += weight;
        if position < end {
            return index;
        }
    }
    unreachable!("random sequences always have a weight")
}

/// Rests after an episode, and returns whether the servers serve again. Those that have had a disk error are restarted
/// now, because a restart at the end of the window would also cure what later episodes have done.
fn recover(stage: &mut Stage<'_>, episode_begin: Time) -> Result<bool, Halt> {
    let fault_time = stage.now() - episode_begin;
    let is_served = stage.rest(fault_time)?;
    let mut servers = Vec::from_iter(stage.needs_restart.clone());
    servers.retain(|server| stage.run.cluster().is_alive(*server));
    if stage.plan.has_health_check() {
        stage.kill(&servers)?;
        stage.heal_all()?;
        stage.perform(Action::AwaitHealth)?;
        return Ok(!stage.run.runner.is_unhealthy() && (is_served || !servers.is_empty()));
    }
    // Without a workload, a server may not have met the damage yet.
    if servers.is_empty() || stage.goal.is_none() {
        return Ok(is_served);
    }
    stage.kill(&servers)?;
    stage.heal_all()?;
    stage.rest(fault_time)
}

/// Injects and heals the faults of one episode.
fn play(episode: &mut Episode<'_, '_>, scenario: &Scenario) -> Result<(), Halt> {
    let stage = &mut *episode.stage;
    stage.episodes += 1;
    stage.run.count("episodes");
    stage.run.count(scenario.name);
    let skipped = stage.rng.weighted(&[(3, Some(0)), (1, Some(1)), (1, Some(3)), (11, None)]);
    let assertions = stage.run.cluster().assertions().first_reached_at.len();
    stage.trigger = Some(EventTrigger {
        new_event: skipped.map(|skipped| stage.observer.new_events() + skipped),
        assertion: assertions + stage.rng.index(2),
        strike: restarts::interrupt,
    });
    (scenario.play)(episode)?;
    episode.stage.heal_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forty_seeds_or_episodes_in_a_row_follow_the_weights() {
        let weights = [20, 0, 12, 6, 2];
        for first in [0, 7, 1_000_003, u64::MAX - 40] {
            let mut of_seeds = [0_u64; 5];
            let mut of_episodes = [0_u64; 5];
            for number in first..first + 40 {
                of_seeds[scenario_index(number, 0, &weights)] += 1;
                of_episodes[scenario_index(1, number, &weights)] += 1;
            }
            for counts in [of_seeds, of_episodes] {
                assert_eq!(counts[1], 0);
                assert!(counts.iter().zip(weights).all(|(count, weight)| count.abs_diff(weight) <= 2), "{counts:?}");
            }
        }
    }
}
