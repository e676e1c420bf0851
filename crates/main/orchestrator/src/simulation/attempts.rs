//! What a cluster knows of earlier attempts at its run.

use std::io;

use splitbrain_core::base::{NodeName, SystemError, Time};
use splitbrain_core::trace::PrefixDigest;

use crate::run_error::RunError;

/// What outlasts an attempt.
#[derive(Default)]
pub struct Attempts {
    pub(super) reruns: usize,
    /// Where the observers have stopped, while the trace is muted.
    pub(super) goal: Option<AbandonedStep>,
    /// Whether this attempt has found a spin loop, so that the run must start again.
    pub is_abandoned: bool,
    /// Whether Ctrl-C has ended a command, at a moment that no attempt can repeat.
    pub was_cancelled: bool,
    /// Why the run did not start again for the first loop that was preempted.
    pub obstacle: Option<String>,
}

/// The step in which an attempt was abandoned. The next attempt must reach it with the same trace.
#[derive(Clone, Copy)]
pub(super) struct AbandonedStep {
    pub(super) node: NodeName,
    /// Its number among the steps of all nodes.
    pub(super) number: u64,
    pub(super) at: Time,
    pub(super) digest: PrefixDigest,
}

impl AbandonedStep {
    /// Returns the error for an attempt that has not repeated the run up to this step.
    pub fn divergence(&self) -> RunError {
        let attempt = format!("repeat the run up to the spin loop of {} at {} s", self.node, self.at);
        let why = "the nodes behaved differently the second time; make the loop block or sleep, or see `Two runs of a \
                   script differ` in `master help manual troubleshooting`";
        SystemError { attempt, source: io::Error::other(why) }.into()
    }
}
