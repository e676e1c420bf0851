//! The watchdog: a thread that kills a node which does not finish its step in time.
//!
//! The watchdog wakes up at regular ticks. A node that is in the same step for all ticks of the limit is killed. The
//! master, blocked on the pipe of that node, then reads the end of the pipe. Counting ticks spares the master a look at
//! the clock in each step.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use splitbrain_core::base::log_target::PROCESSES;
use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_orchestrator::{Activity, Interruption, Waits};

use crate::activity::activity_below;
use crate::node_process::NodeProcess;
use crate::timer_thread::TimerThread;

/// What helps a supervised program whose step is slow.
const BUSY_STEP: &str = "; computing takes no virtual time, so let a miner sleep between its attempts";

/// The least number of ticks in the limit of a step.
const TICKS: u32 = 20;
/// The longest tick. With a longer one the user would hear late of a node that hangs.
const LONGEST_TICK: Duration = Duration::from_secs(1);

/// The state that the master and the watchdog share.
#[derive(Debug, Default)]
struct WatchState {
    /// A counter that grows at the beginning and at the end of each step, so it is odd during a step.
    phase: AtomicU64,
    /// The node that works. The watchdog reads this only in long steps, so the master practically never waits for the
    /// lock.
    node: Mutex<Option<(NodeName, NodeProcess)>>,
    /// The node that the watchdog has killed last, and what it did then.
    killed: Mutex<Option<(NodeProcess, Activity)>>,
}

/// The step that the watchdog saw at its last tick.
#[derive(Default)]
struct SeenStep {
    phase: u64,
    /// The time since the tick at which the step was first seen.
    lasted: Duration,
    /// Whether the user knows that the run waits for this step.
    is_reported: bool,
}

/// The watchdog of one cluster. Dropping it ends the thread.
#[derive(Debug)]
pub struct Watchdog {
    watched: Arc<WatchState>,
    /// How long a step may take.
    pub limit: Duration,
    waits: Waits,
    _thread: TimerThread,
}

impl Watchdog {
    /// Starts the thread. A step may take `limit` of wall time, and a long one is told to the user.
    ///
    /// # Errors
    /// No thread can be started.
    pub fn start(limit: Duration, interruption: Interruption) -> Result<Self, SystemError> {
        let watched = Arc::new(WatchState::default());
        let shared = Arc::clone(&watched);
        let waits = interruption.waits().clone();
        let tick = LONGEST_TICK.min(limit / TICKS);
        let thread = TimerThread::start(move |sleep| {
            let mut seen = SeenStep::default();
            while sleep(tick) {
                if shared.tick(&mut seen, tick) {
                    shared.handle_long_step(&mut seen, tick, limit, &interruption);
                }
            }
        });
        let thread = thread.map_err(SystemError::while_trying(|| "start the node watchdog".to_owned()))?;
        Ok(Self { watched, limit, waits, _thread: thread })
    }

    /// Notes that a node begins a step.
    pub fn begin(&self, name: NodeName, process: NodeProcess) {
        self.waits.note_computing(Some(name));
        set(&self.watched.node, Some((name, process)));
        // The step of a node on localhost begins twice if ports have changed.
        self.watched.phase.fetch_or(1, Ordering::Release);
    }

    /// Notes that the step is over, because the node has finished it or has died. Nothing happens between two steps.
    pub fn end(&self) {
        self.waits.note_computing(None);
        // Only this thread changes the phase, so nothing can happen between the two lines.
        if self.watched.phase.load(Ordering::Relaxed) % 2 == 1 {
            self.watched.phase.fetch_add(1, Ordering::Release);
        }
    }

    /// Returns whether the watchdog has killed this node.
    #[must_use]
    pub fn has_killed(&self, process: NodeProcess) -> bool {
        get(&self.watched.killed).is_some_and(|(killed, _)| killed == process)
    }

    /// Returns what the last node did when the watchdog killed it.
    #[must_use]
    pub fn last_activity(&self) -> Activity {
        get(&self.watched.killed).map_or(Activity::Unknown, |(_, activity)| activity)
    }
}

fn get<T: Copy>(shared: &Mutex<T>) -> T {
    *shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn set<T>(shared: &Mutex<T>, value: T) {
    *shared.lock().unwrap_or_else(PoisonError::into_inner) = value;
}

impl WatchState {
    /// Counts a tick. Returns whether a node is in the same step as at the last one.
    fn tick(&self, seen: &mut SeenStep, tick: Duration) -> bool {
        let phase = self.phase.load(Ordering::Acquire);
        let is_same_step = phase % 2 == 1 && phase == seen.phase;
        if is_same_step {
            seen.lasted += tick;
        } else {
            *seen = SeenStep { phase, ..SeenStep::default() };
        }
        is_same_step
    }

    /// Kills the node at the tick that reaches the limit. Before that, tells the user of the step.
    fn handle_long_step(&self, seen: &mut SeenStep, tick: Duration, limit: Duration, interruption: &Interruption) {
        let Some((name, process)) = get(&self.node) else { return };
        let activity = || match process {
            NodeProcess::Guard(guard) => activity_below(guard),
            NodeProcess::Node(_) => Activity::Waits,
        };
        if seen.lasted < limit {
            log::debug!(target: PROCESSES, "{name} is silent: {:?}", activity());
            let awaited = || {
                let advice = if activity() == Activity::Computes { BUSY_STEP } else { "" };
                format!("{name} to finish a step; the limit is {} s (--step-limit){advice}", limit.as_secs())
            };
            // The step began up to a tick before it was first seen.
            if !seen.is_reported {
                seen.is_reported = interruption.waits().tell_if_long(seen.lasted + tick, awaited);
            }
        } else if seen.lasted - tick < limit {
            log::warn!(target: PROCESSES, "{name} has exceeded the step limit");
            set(&self.killed, Some((process, activity())));
            interruption.prepare_kill();
            process.end();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_that_begins_twice_is_timed() {
        let watchdog = Watchdog::start(Duration::MAX, Interruption::default()).unwrap();
        for _ in 0..2 {
            watchdog.begin("s1".parse().unwrap(), NodeProcess::Node(nix::unistd::Pid::this()));
        }
        let mut seen = SeenStep::default();
        assert_eq!([(); 2].map(|()| watchdog.watched.tick(&mut seen, LONGEST_TICK)), [false, true]);
    }
}
