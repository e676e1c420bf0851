//! Names an exact point in the execution of a process, without counting instructions.
//!
//! A position is a moment, and the stops since then. Each stop is the next occurrence of its landmark, so a rerun that
//! waits for the same landmarks in turn ends at the same instruction, even in a loop whose registers recur.

use std::ops::Range;

use splitbrain_container::debug_link::{DebugStop, DebugStopCause, NodeMoment, StopPlan};

#[derive(Clone, Debug, Default)]
pub struct ExecutionPosition {
    pub moment: NodeMoment,
    pub landmarks: Vec<StopLandmark>,
}

#[derive(Clone, Debug)]
pub enum StopLandmark {
    /// The running thread arrives at this address.
    Arrival(u64),
    /// This memory changes.
    Change(Range<u64>),
}

impl From<NodeMoment> for ExecutionPosition {
    fn from(moment: NodeMoment) -> Self {
        Self { moment, landmarks: Vec::new() }
    }
}

impl ExecutionPosition {
    /// Moves on to a stop. If that is in a new moment, returns the last position in the old one.
    pub fn advance(&mut self, stop: &DebugStop) -> Option<Self> {
        let left = (stop.moment != self.moment).then(|| std::mem::replace(self, stop.moment.into()));
        match &stop.cause {
            DebugStopCause::Arrived => self.landmarks.push(StopLandmark::Arrival(stop.address)),
            DebugStopCause::Changed { ranges, is_before_moment: false } => {
                self.landmarks.push(StopLandmark::Change(ranges[0].clone()));
            }
            DebugStopCause::Changed { .. }
            | DebugStopCause::Reached
            | DebugStopCause::StepBlocked
            | DebugStopCause::Fault(_) => {}
        }
        left
    }
}

impl StopLandmark {
    pub fn is_at(&self, stop: &DebugStop) -> bool {
        match (self, &stop.cause) {
            (Self::Arrival(address), DebugStopCause::Arrived) => *address == stop.address,
            (Self::Change(range), DebugStopCause::Changed { ranges, is_before_moment: false }) => {
                ranges.contains(range)
            }
            _ => false,
        }
    }

    pub fn add_to(&self, plan: &mut StopPlan) {
        match self {
            // The code is known to be there, so it need not be compared.
            Self::Arrival(address) => _ = plan.breakpoints.insert(*address, Vec::new()),
            Self::Change(range) if plan.watched.contains(range) => {}
            Self::Change(range) => plan.watched.push(range.clone()),
        }
    }
}
