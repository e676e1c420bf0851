//! Runs the attempts to shrink a failure of a program, within a limit of real time.

use std::cell::Cell;
use std::time::{Duration, Instant};

use splitbrain_core::base::SystemError;

use crate::search::context::{CampaignEvent, SearchContext};
use crate::search::processes::ProgramRunner;
use crate::shrink::Counterexample;

/// The real time that shrinking one failure may take by default.
const DEFAULT_LIMIT_SECONDS: u64 = 120;

/// The runs of shorter plans for one failure.
pub(super) struct ShrinkTrials<'t> {
    pub runner: &'t ProgramRunner,
    context: &'t SearchContext<'t>,
    begin: Instant,
    is_cut_short: Cell<bool>,
}

impl<'t> ShrinkTrials<'t> {
    pub fn new(runner: &'t ProgramRunner, context: &'t SearchContext<'t>) -> Self {
        Self { runner, context, begin: Instant::now(), is_cut_short: Cell::new(false) }
    }

    /// Counts an attempt, and returns whether there is time for it.
    pub fn admits_attempt(&self) -> bool {
        let limit = Duration::from_secs(self.context.shrink_limit.unwrap_or(DEFAULT_LIMIT_SECONDS));
        if self.begin.elapsed() >= limit {
            self.is_cut_short.set(true);
            return false;
        }
        (self.context.notify)(CampaignEvent::Attempt);
        true
    }
}

/// Tells the user that a failure is being shrunk, calls `shrink`, and warns if the limit has ended that.
pub(super) fn shrink_within_limit<T>(
    found: &Counterexample,
    context: &SearchContext<'_>,
    shrink: impl FnOnce(&ShrinkTrials<'_>) -> T,
) -> Result<T, SystemError> {
    (context.notify)(CampaignEvent::Shrinking(found));
    let runner = context.program_runner()?;
    let trials = ShrinkTrials::new(&runner, context);
    let shorter = shrink(&trials);
    if trials.is_cut_short.get() {
        context.warn(format!("the script for seed {} is not fully shrunk; raise --shrink-limit", found.seed));
    }
    Ok(shorter)
}
