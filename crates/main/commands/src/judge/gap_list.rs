//! The gaps of a run, each once and in the order of their reports.

use std::collections::BTreeSet;

use splitbrain_core::gap::{Gap, Impact};

/// The most gaps that a run lists. After that it only lists the first gap of each kind and impact.
const MAX_GAPS: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct GapList {
    listed: Vec<Gap>,
    known: BTreeSet<Gap>,
    /// The gaps that wait for a later check, each with the number of checks before it.
    pending: Vec<(Gap, u64)>,
    /// The number of checks before the current command. A check may end before the gap that it has met is reported.
    earlier_checks: u64,
}

impl GapList {
    pub fn listed(&self) -> &[Gap] {
        &self.listed
    }

    /// Lists a gap, unless it is known, there are too many, or its impact is not known yet. Returns whether it did.
    pub fn add(&mut self, gap: &Gap) -> bool {
        if gap.impact == Impact::LaterChecks {
            if self.pending.len() < MAX_GAPS {
                self.pending.push((gap.clone(), self.earlier_checks));
            }
            return false;
        }
        let is_alike = |other: &Gap| other.kind == gap.kind && other.impact == gap.impact;
        if self.listed.len() >= MAX_GAPS && self.listed.iter().any(is_alike) {
            return false;
        }
        let is_new = self.known.insert(gap.clone());
        if is_new {
            self.listed.push(gap.clone());
        }
        is_new
    }

    /// Forgets all gaps but the first `count`.
    pub fn truncate(&mut self, count: usize) {
        for gap in self.listed.drain(count..) {
            self.known.remove(&gap);
        }
    }

    /// Takes the pending gaps that a check has followed, now that there have been `checks` in all.
    pub fn take_checked(&mut self, checks: u64) -> Vec<Gap> {
        self.earlier_checks = checks;
        let count = self.pending.partition_point(|(_, before)| *before < checks);
        self.take_first_pending(count, Impact::Undecided)
    }

    /// Takes all pending gaps, and gives them this impact.
    pub fn take_pending(&mut self, impact: Impact) -> Vec<Gap> {
        self.take_first_pending(self.pending.len(), impact)
    }

    fn take_first_pending(&mut self, count: usize, impact: Impact) -> Vec<Gap> {
        let mut gaps: Vec<_> = self.pending.drain(..count).map(|(gap, _)| gap).collect();
        for gap in &mut gaps {
            gap.impact = impact;
        }
        gaps
    }
}
