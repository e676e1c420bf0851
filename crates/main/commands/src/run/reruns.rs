//! Starts a run again when its cluster has abandoned an attempt, without the caller of the [`Runner`] noticing.
//!
//! The runner remembers each call that changes the run. A new attempt repeats these calls with a muted trace, and then
//! the call in progress. A run in memory remembers nothing, because it has no supervisors.

use std::borrow::Borrow;

use splitbrain_core::base::Span;
use splitbrain_system::{DEFAULT_SEED, Settings};

use crate::execution::{WaitEnd, settle, wait_until};
use crate::run::{Runner, RunnerCall};
use crate::state::Experiment;
use splitbrain_orchestrator::RunError;

impl Runner {
    /// Does what the command `wait` does, for `longest`, or until the next whole millisecond after an event after
    /// which `is_reached` holds.
    ///
    /// # Errors
    /// If the run cannot continue.
    pub fn wait_until(&mut self, longest: Span, is_reached: &mut WaitEnd<'_>) -> Result<(), RunError> {
        let mut answers = WaitAnswers::default();
        self.with_reruns(|runner| answers.wait(&mut runner.experiment, longest, is_reached))?;
        if let Some(calls) = &mut self.calls {
            calls.push(Box::new(move |runner| answers.clone().wait(&mut runner.experiment, longest, &mut |_| false)));
        }
        Ok(())
    }

    /// Makes a change in which no node takes a step, now and in all later attempts.
    pub(super) fn configure<A: ToOwned<Owned: 'static> + ?Sized + 'static>(
        &mut self,
        argument: &A,
        change: fn(&mut Experiment, &A),
    ) {
        self.configure_runner(argument, move |runner, argument| change(&mut runner.experiment, argument));
    }

    /// Like [`configure`](Self::configure), for a change that goes beyond the experiment.
    pub(super) fn configure_runner<A: ToOwned<Owned: 'static> + ?Sized + 'static>(
        &mut self,
        argument: &A,
        change: impl Fn(&mut Self, &A) + 'static,
    ) {
        change(self, argument);
        if let Some(calls) = &mut self.calls {
            let argument = argument.to_owned();
            calls.push(Box::new(move |runner| {
                change(runner, Borrow::borrow(&argument));
                Ok(())
            }));
        }
    }

    /// Makes a call, now and in all later attempts.
    pub(super) fn perform<A: Clone + 'static, T: 'static>(
        &mut self,
        argument: &A,
        call: fn(&mut Self, &A) -> Result<T, RunError>,
    ) -> Result<T, RunError> {
        let value = self.with_reruns(|runner| call(runner, argument))?;
        if let Some(calls) = &mut self.calls {
            let argument = argument.clone();
            calls.push(Box::new(move |runner| call(runner, &argument).map(drop)));
        }
        Ok(value)
    }

    /// Makes a call in as many attempts as it takes. The call is not remembered.
    pub(super) fn with_reruns<T>(
        &mut self,
        mut call: impl FnMut(&mut Self) -> Result<T, RunError>,
    ) -> Result<T, RunError> {
        // Calls within this one find no list, so they are neither remembered nor retried on their own.
        let Some(calls) = self.calls.take() else { return call(self) };
        let mut result = call(self);
        let mut reported = None;
        while self.cluster().is_abandoned() {
            let settings = Settings::new(self.seed, self.protocol);
            reported = Some(self.experiment.begin_next_attempt(self.seed.unwrap_or(DEFAULT_SEED), settings));
            self.has_checked_majority = false;
            self.order_parser = None;
            result = self.replay(&calls).and_then(|()| call(self));
        }
        self.calls = Some(calls);
        // The trace is still muted if the new attempt has not reached the point at which the last one was abandoned.
        if self.cluster().is_repeating()
            && let Some(judge) = reported
        {
            // The verdict must include the failures that the user has seen.
            self.experiment.judge_mut().restore_reported(judge);
            return Err(self.experiment.cluster_mut().give_up_rerun(result.err()));
        }
        result
    }

    /// Repeats the calls of earlier attempts on new nodes.
    fn replay(&mut self, calls: &[RunnerCall]) -> Result<(), RunError> {
        self.experiment.cluster_mut().reset_spawner()?;
        for call in calls {
            call(self)?;
        }
        Ok(())
    }
}

/// What the condition of a wait has answered. It cannot be asked again, because it may read observers of the trace.
#[derive(Clone, Default)]
struct WaitAnswers {
    count: u64,
    /// The number of the first answer that was `true`. Later ones do not move the end of the wait.
    first_reached: Option<u64>,
}

impl WaitAnswers {
    fn wait(
        &mut self,
        experiment: &mut Experiment,
        longest: Span,
        is_reached: &mut WaitEnd<'_>,
    ) -> Result<(), RunError> {
        let mut asked = 0;
        wait_until(experiment, longest, &mut |cluster| {
            asked += 1;
            if asked > self.count {
                self.count = asked;
                if is_reached(cluster) {
                    self.first_reached.get_or_insert(asked);
                }
            }
            self.first_reached == Some(asked)
        })?;
        settle(experiment)
    }
}
