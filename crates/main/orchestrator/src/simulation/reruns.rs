//! Abandons an attempt at a run when a supervisor finds a spin loop, and checks that the next attempt repeats it.
//!
//! The trace is muted from the step that has found the loop until the next attempt has taken that same step. So its
//! observers see one run. The caller makes the new attempt.
//!
//! Deliberately missing: checkpoints. Each attempt starts from the beginning.

use splitbrain_core::base::log_target::SCRIPT;
use splitbrain_core::base::{NodeName, Time};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::wire::loops::FoundLoop;
use splitbrain_core::wire::supervisor::SpinLoop;

use crate::hosts::LoopDiscovery;
use crate::run_error::RunError;
use crate::simulation::attempts::{AbandonedStep, Attempts};
use crate::simulation::state::SimulatedCluster;

/// How often a run may start again.
const MAX_RERUNS: usize = 16;

impl SimulatedCluster {
    /// Abandons this attempt, or else has the user warned.
    pub(super) fn note_found_loop(&mut self, node: NodeName, found: FoundLoop) -> Result<(), RunError> {
        let FoundLoop { place, description } = found;
        let mut discovery = LoopDiscovery { seed: self.seed, finder: node, place, next_steps: [].into() };
        for (name, other) in self.nodes.iter() {
            // The finder's current step is counted already, but will be repeated.
            let next_step = if name == node { other.steps } else { other.steps + 1 };
            discovery.next_steps.insert(name, (other.incarnation, next_step));
        }
        let was_preempted = self.conduct.spin_loops.keys().any(|it| matches!(it, SpinLoop::Preempted(_)));
        if !was_preempted {
            self.attempts.obstacle = self.obstacle_to_rerun(&discovery);
        }
        let location = description.as_deref().unwrap_or("at an unknown place");
        if was_preempted || self.attempts.obstacle.is_some() {
            log::info!(target: SCRIPT, "{node} t={} spins {location}; the run cannot start again", self.now);
            self.conduct.note_spin_loop(node, SpinLoop::Preempted(description));
            return Ok(());
        }
        log::info!(target: SCRIPT, "{node} t={} spins {location}; the run starts again", self.now);
        // An earlier attempt has passed a muted step without a breakpoint, so that step must not get one now.
        if self.attempts.goal.is_none() {
            self.spawner.loops().expect("there is no obstacle").discoveries().push(discovery);
            let digest = self.trace.digest.unwrap_or_default();
            self.attempts.goal = Some(AbandonedStep { node, number: self.steps.all, at: self.now, digest });
            self.trace.mute();
            self.show_rerun(Some(self.now));
        }
        self.attempts.is_abandoned = true;
        Err(RunError::Abandoned)
    }

    /// Returns why the run cannot start again for this loop, if there is a reason.
    fn obstacle_to_rerun(&self, discovery: &LoopDiscovery) -> Option<String> {
        let Some(loops) = self.spawner.loops() else { return Some("its nodes cannot be reset".to_owned()) };
        let known = loops.discoveries().clone();
        if self.goes_by_wall_clock() {
            Some("it uses real time".to_owned())
        } else if self.interruption.early_end().is_some() {
            Some("it is ending".to_owned())
        } else if self.attempts.was_cancelled || self.interruption.cancellation().is_requested() {
            Some("Ctrl-C has interrupted a command".to_owned())
        } else if known.contains(discovery) {
            Some("that has not helped".to_owned())
        } else if self.attempts.reruns.max(known.len()) >= MAX_RERUNS {
            Some(format!("it has reached the limit of {MAX_RERUNS} reruns"))
        } else {
            self.spawner.obstacle_to_rerun()
        }
    }

    /// Returns whether this attempt has found a spin loop, so that the run must start again.
    #[must_use]
    pub fn is_abandoned(&self) -> bool {
        self.attempts.is_abandoned
    }

    /// Returns whether this attempt repeats what observers and the user have seen in an earlier one.
    #[must_use]
    pub fn is_repeating(&self) -> bool {
        self.trace.is_muted()
    }

    /// Returns why the run did not start again for the first loop that was preempted.
    #[must_use]
    pub fn rerun_obstacle(&self) -> Option<&str> {
        self.attempts.obstacle.as_deref()
    }

    /// Notes that Ctrl-C has ended a command, at a moment that no attempt can repeat.
    pub fn note_cancellation(&mut self) {
        self.attempts.was_cancelled = true;
    }

    /// Removes what the nodes of the earlier attempt have left.
    ///
    /// # Errors
    /// If their files cannot be reset.
    pub fn reset_spawner(&mut self) -> Result<(), RunError> {
        Ok(self.spawner.reset()?)
    }

    /// Ends all nodes, and returns the cluster for the next attempt. Its spawner has yet to be reset.
    pub fn into_next_attempt(self, seed: u64) -> Self {
        let Self { spawner, mut trace, interruption, attempts, hides_position, .. } = self;
        trace.rewind();
        let attempts = Attempts { reruns: attempts.reruns + 1, is_abandoned: false, ..attempts };
        Self { attempts, hides_position, ..Self::new(seed, spawner, trace, interruption) }
    }

    /// Unmutes the trace if a supervised node has just taken the step in which the last attempt was abandoned.
    pub(super) fn check_rerun(&mut self, node: NodeName) -> Result<(), RunError> {
        let Some(goal) = self.attempts.goal else { return Ok(()) };
        if self.steps.all < goal.number {
            return Ok(());
        }
        let digest = self.trace.digest.unwrap_or_default();
        let is_same_step = node == goal.node && self.steps.all == goal.number && self.now == goal.at;
        if !is_same_step || digest.order != goal.digest.order {
            return Err(goal.divergence());
        }
        log::info!(target: SCRIPT, "{node} t={} is back in the step with the loop", self.now);
        self.end_rerun();
        let message = self.services.render(format_args!(
            "the run started again, because {node} counts while it waits in a loop; a sleep in that loop avoids this"
        ));
        self.unreported_gaps.push(Finding::new(Code::StartedAgain, message));
        if digest != goal.digest {
            let message = self.services.render(format_args!(
                "this run may not repeat: it started again for a spin loop of {node}, and the nodes wrote other bytes \
                 than before; the output up to {} s is that of the earlier attempt",
                goal.at
            ));
            self.unreported_gaps.push(Finding::new(Code::MayNotRepeat, message));
        }
        Ok(())
    }

    /// Unmutes the trace of an attempt that has ended too early, and returns the error that stops the run.
    pub fn give_up_rerun(&mut self, cause: Option<RunError>) -> RunError {
        let goal = self.attempts.goal.expect("the trace is muted");
        log::warn!(target: SCRIPT, "t={} the attempt has ended early: {cause:?}", self.now);
        self.end_rerun();
        // For observers, time never goes back.
        self.now = self.now.max(goal.at);
        match cause {
            Some(error @ RunError::System(_)) => error,
            Some(_) | None => self.interruption.early_end().unwrap_or_else(|| goal.divergence()),
        }
    }

    fn end_rerun(&mut self) {
        self.attempts.goal = None;
        self.trace.unmute();
        self.show_rerun(None);
    }

    fn show_rerun(&self, until: Option<Time>) {
        if !self.hides_position {
            self.interruption.waits().note_rerun(until);
        }
    }
}
