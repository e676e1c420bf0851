//! What stalls keep for a node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;

use splitbrain_core::base::{Draw, NodeName, Time};
use splitbrain_core::fault::{Stall, ThreadPlan};
use splitbrain_core::wire::supervisor::Observation;

use crate::code::file::CodeFiles;
use crate::ids::VirtualPid;
use crate::stalls::policy::{HitDecision, HitKey, PlaceName, StallPolicy};
use crate::thread::Thread;

/// The stalls of a node whose script has the option `threads`.
pub struct Stalls {
    pub(super) policy: StallPolicy,
    pub(super) files: CodeFiles,
    /// For each file that a process of a command has written, the other processes that could have run before that
    /// write. `None` without random stalls, and after the first report.
    pub(super) rival_writers: Option<BTreeMap<PathBuf, BTreeSet<VirtualPid>>>,
    /// The stalls and gaps that the master does not know yet.
    pub(super) unreported: Vec<Observation>,
}

impl Stalls {
    pub fn new(node: NodeName, plan: &ThreadPlan, key: Draw, incarnation: u64, start: Time) -> Self {
        let policy = StallPolicy::new(node, plan, key, incarnation, start);
        Self {
            policy,
            files: CodeFiles::default(),
            rival_writers: plan.is_random.then(BTreeMap::new),
            unreported: Vec::new(),
        }
    }

    /// Returns the stalls and gaps since the last call.
    pub fn take_observations(&mut self) -> impl Iterator<Item = Observation> {
        self.unreported.drain(..)
    }

    pub(super) fn report(&mut self, stall: Stall) {
        self.unreported.push(Observation::Stall(stall));
    }

    /// Counts a thread's arrival at a place, and asks the policy what follows.
    pub(super) fn count_hit(&mut self, thread: &mut Thread, place: &PlaceName) -> HitDecision {
        let count = thread.stalls.hits.entry(Rc::clone(place)).or_default();
        *count += 1;
        self.policy.on_hit(place, HitKey { thread: thread.virtual_tid.0 as u64, count: *count })
    }
}
