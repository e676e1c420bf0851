//! Decides whether to go on with a step that the master has offered, without a round trip.
//!
//! The master must not notice that the program is further than the run. So a batch ends at a step that has an event,
//! to which the master may react, or that has written to the log, which the master assigns to that step. A batch of
//! timers also ends at any other output.

use std::io;

use rustix::fs::{FileType, fstat};
use splitbrain_core::base::{NodeDate, Time};
use splitbrain_core::wire::envelope::{CLOCK, LineToNode};
use splitbrain_core::wire::supervisor::TimerOffer;

/// The body of the line with which the master wakes a supervisor.
const WAKE: &str = r#"{"type":"timer","id":"wake"}"#;

/// The steps that the master has offered to follow the present one.
#[derive(Default)]
pub struct Offers {
    /// The length of the log at the start of the batch. `None` outside a batch.
    log_before: Option<i64>,
    timers: Option<TimerOffer>,
    /// The step of a timer that has been accepted. The master sends no line for it.
    accepted_timer: Option<LineToNode<'static>>,
}

/// What decides whether a batch continues after a step.
pub struct FinishedStep {
    pub number: u64,
    pub now: Time,
    pub date: NodeDate,
    pub has_events: bool,
    /// Whether it has any line besides those for its timer and its end.
    pub has_output: bool,
    /// When the node needs its next step.
    pub deadline: Option<Time>,
}

impl Offers {
    pub fn add_timers(&mut self, offer: TimerOffer) {
        self.timers = Some(offer);
    }

    pub fn take_accepted_timer(&mut self) -> Option<LineToNode<'static>> {
        self.accepted_timer.take()
    }

    /// `is_followed` says whether the master has offered another line after that of the step.
    pub fn begin_step(&mut self, is_followed: bool) {
        if !is_followed && self.timers.is_none() {
            self.log_before = None;
        } else if self.log_before.is_none() {
            self.log_before = log_length();
        }
    }

    /// Returns whether the batch continues. Otherwise all offers are declined.
    pub fn accept_next(&mut self, step: &FinishedStep) -> bool {
        let has_next = match &mut self.timers {
            Some(offer) => {
                self.accepted_timer = next_timer(offer, step);
                self.accepted_timer.is_some()
            }
            None => self.log_before.is_some(),
        };
        let is_log_same = || self.log_before.is_some() && log_length() == self.log_before;
        let continues = has_next && !step.has_events && is_log_same();
        if !continues {
            *self = Self::default();
        }
        continues
    }
}

/// Takes the step of the timer that `step` has set out of an offer, if that covers it.
fn next_timer(offer: &mut TimerOffer, step: &FinishedStep) -> Option<LineToNode<'static>> {
    // The response to any output could come before the timer.
    if step.has_output {
        return None;
    }
    let now = step.deadline.filter(|deadline| step.now < *deadline && *deadline < offer.end)?;
    offer.steps = offer.steps.checked_sub(1)?;
    Some(LineToNode { src: CLOCK.into(), now: Some(now), step: Some(step.number + 1), date: step.date, body: WAKE })
}

/// Returns the length of the node's log, if this process has that file.
fn log_length() -> Option<i64> {
    let log = fstat(io::stderr()).ok()?;
    FileType::from_raw_mode(log.st_mode).is_file().then_some(log.st_size)
}
