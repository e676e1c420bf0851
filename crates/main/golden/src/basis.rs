//! What a pass rests on: the checks that held, and the golden files that were compared.
//!
//! [`Basis::pass`] is the only source of a [`Pass`], and a case cannot pass or be accepted without one.

use std::fmt;

use serde::{Deserialize, Serialize};
use splitbrain_core::base::{Verdict, counted};
use splitbrain_core::checks::CheckCounts;
use splitbrain_core::finding::{Code, Finding, VerdictPolicy, decide};

/// What was examined in one run, or in many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Basis {
    /// The results of the scripts' checks.
    pub checks: CheckCounts,
    /// How many golden files were compared with output. A file with only a header does not count.
    pub golden_files: u64,
}

/// Proof that a case has evidence, or else a warning that it has none, and that no gap forbids its pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pass(());

impl Basis {
    /// Adds what another run has examined.
    pub fn add(&mut self, other: &Self) {
        self.checks.add(&other.checks);
        self.golden_files += other.golden_files;
    }

    /// Returns a warning if nothing was examined.
    #[must_use]
    pub fn gap(&self) -> Option<Finding> {
        if self.checks.held > 0 || self.golden_files > 0 {
            return None;
        }
        let message = "no check held and no golden file was compared, so the pass shows only that the script ran; \
                       add a check that applies, or a golden file with its output";
        Some(Finding::new(Code::NothingChecked, message))
    }

    /// Decides whether a run without a failure passes. Adds a warning to its `gaps` if nothing was examined.
    pub(super) fn pass(&self, gaps: &mut Vec<Finding>, policy: VerdictPolicy) -> Option<Pass> {
        gaps.extend(self.gap());
        let verdict = decide(&*gaps, None, policy);
        if verdict == Verdict::Passed { Some(Pass(())) } else { None }
    }
}

/// Writes `5 checks held, 1 skipped (durable); 2 golden files compared`.
impl fmt::Display for Basis {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}; {} compared", self.checks, counted(self.golden_files, "golden file"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_has_evidence_or_a_warning() {
        for (held, golden_files, has_evidence) in [(0, 0, false), (1, 0, true), (0, 1, true), (2, 3, true)] {
            let mut basis = Basis { golden_files, ..Basis::default() };
            basis.checks.held = held;
            basis.checks.skipped.insert("durable".to_owned(), 1);
            let mut gaps = Vec::new();
            assert!(basis.pass(&mut gaps, VerdictPolicy::default()).is_some());
            assert_eq!(gaps.is_empty(), has_evidence, "{basis}");
            assert_eq!(
                basis
                    .pass(&mut Vec::new(), VerdictPolicy { denies_warnings: true, ..VerdictPolicy::default() })
                    .is_some(),
                has_evidence,
                "{basis}"
            );
        }
    }
}
