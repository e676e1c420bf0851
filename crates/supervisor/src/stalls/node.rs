//! What stalls keep for a node.

use splitbrain_core::base::{Draw, NodeName, Time};
use splitbrain_core::fault::{Stall, ThreadPlan};

use crate::stalls::code_file::CodeFiles;
use crate::stalls::policy::StallPolicy;

/// The stalls of a node whose script has the option `threads`.
pub struct Stalls {
    pub(super) policy: StallPolicy,
    pub(super) files: CodeFiles,
    /// The stalls that the master does not know yet.
    pub unreported: Vec<Stall>,
}

impl Stalls {
    pub fn new(node: NodeName, plan: &ThreadPlan, key: Draw, start: (u64, Time)) -> Self {
        let policy = StallPolicy::new(node, plan, key, start);
        Self { policy, files: CodeFiles::default(), unreported: Vec::new() }
    }
}
